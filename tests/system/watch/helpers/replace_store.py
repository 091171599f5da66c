"""Gives a single server other data under the same address and cluster id."""
import shutil

from lib.member import copse


def replace_store(m, backup=None):
    """Wipes the member M, and restores BACKUP if one is given."""
    m.stop()
    shutil.rmtree(m.data)
    if backup:
        status, text = copse("restore", "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer, backup)
        assert status == 0, text
    m.start()


def pass_index(m, index):
    """Writes other keys until the index of M is above INDEX."""
    while m.put("/other") <= index:
        pass
