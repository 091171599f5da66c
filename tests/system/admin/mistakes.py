#!/usr/bin/env python3
# suites: address
"""mistakes.py [TEST...] - the wrong file, or one that an editor has changed: the message names the cause."""
import bz2
import gzip
import lzma
import os
import pathlib
import shutil
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import Member, copse, environment, free_url
from system.admin.helpers.etcd_samples import unpack


def assert_refused(source, top, cause):
    target = pathlib.Path(top, "restored")
    for words in ["verify", str(source)], ["restore", str(source), "--data-dir", str(target)]:
        status, text = copse(*words)
        assert status == 1 and cause in text, (words, cause, text)
    assert not list(target.glob("*"))


def test_edited_backup():
    with Member() as m:
        m.put("/a", "%7D%0D%0A%20%0A%0A")
        saved = m.ask("GET", "/v2/backup").body
        path = pathlib.Path(m.dir, "backup.snap")
        for cause, edited in (("byte order mark", b"\xef\xbb\xbf" + saved),
                              ("UTF-16", b"\xff\xfe" + saved.decode().encode("utf-16-le")),
                              ("CRLF", saved.replace(b"\n", b"\r\n")),
                              ("blank lines", saved + b"\n"),
                              ("blank lines", b"\n" + saved),
                              ("spaces at the end", saved.replace(b"\n", b" \n", 2)),
                              ("last line end is missing", saved[:-1]),
                              ("checksum", saved.replace(b'"/a"', b'"/b"'))):
            path.write_bytes(edited)
            assert_refused(path, m.dir, cause)
        path.write_bytes(saved)
        assert copse("verify", str(path))[0] == 0


def test_a_packed_backup_is_not_called_damaged():
    with Member() as m:
        saved, path = m.ask("GET", "/v2/backup").body, pathlib.Path(m.dir, "saved")
        for program, module in ("gzip", gzip), ("bzip2", bz2), ("xz", lzma):
            path.write_bytes(module.compress(saved))
            assert_refused(path, m.dir, "is compressed with " + program)
            assert "damaged" not in copse("verify", str(path))[1]
        path.unlink()
        os.mkfifo(path)
        assert_refused(path, m.dir, "is a pipe")


def test_verify_says_that_authentication_is_disabled():
    def endings(name):
        m.ctl("backup", name + ".jsonl", cwd=m.dir)
        m.ctl("backup", "--data-dir", m.data, "--backup-dir", name, cwd=m.dir)
        runs = [forks.run([os.environ["COPSE"], "verify", source], environment(), m.dir) for source in (name + ".jsonl", name, m.data)]
        assert not any(done.returncode or done.stderr for done in runs), runs
        return [done.stdout.endswith("\nauthentication is disabled in this backup\nsound\n") for done in runs]

    with Member() as m:
        assert endings("open") == [True, True, False]
        m.enable_accounts()
        assert endings("closed") == [False, False, False]


def test_restore_beside_old_folders():
    with Member() as m:
        m.put("/a", "saved")
        assert m.stop() == 0
        data, saved = pathlib.Path(m.data), os.path.join(m.dir, "saved")
        assert copse("backup", "--data-dir", m.data, "--backup-dir", saved)[0] == 0
        (data / "member").rename(data / "old-1700000000")
        (data / "old-1700000001").mkdir()
        kept = sorted(data.glob("old-*/**/*"))
        restore = ["restore", saved, "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer]
        for name, make, remove in (("old-notes", pathlib.Path.touch, pathlib.Path.unlink), ("older", pathlib.Path.mkdir, pathlib.Path.rmdir)):
            make(data / name)
            status, text = copse(*restore)
            assert status == 2 and "there is %s in it" % name in text, text
            remove(data / name)
        status, text = copse("backup", "--data-dir", saved, "--backup-dir", m.data)
        assert status == 1 and "is not empty" in text, text
        status, text = copse(*restore)
        assert status == 0 and sorted(data.glob("old-*/**/*")) == kept, text
        assert m.start().ctl("get", "/a").stdout == "saved\n"


def test_a_backup_is_copied_over_old_data():
    with Member("--snapshot-count", "20") as m:
        saved = os.path.join(m.dir, "saved")
        assert copse("backup", "--data-dir", m.data, "--backup-dir", saved)[0] == 0
        for _ in range(20):
            m.put("/a")
        m.logs("snapshot.taken")
        assert m.stop() == 0
        shutil.copytree(saved, m.data, dirs_exist_ok=True)
        assert m.launch(None, "--force-new-cluster").ended() == 1
        assert "may be mixed here. A backup needs an empty directory" in m.log()


def test_words_of_the_offline_commands():
    with Member() as m:
        for n in range(12):
            m.put("/k%d" % n)
        for line in "restore x --nmae m1", "verify @ @", "verify @ --no-sync", "-o json dump @", "dump @ --from -1", "dump @ --log=maybe":
            assert copse(*line.replace("@", m.data).split())[0] == 2, line
        # They read no variable of the client or the server.
        env = environment(COPSE_ENDPOINTS="::", ETCDCTL_USERNAME="ann", COPSE_FENCE="/lock@1", COPSE_DATA_DIR="elsewhere", ETCD_NAME="other")
        for line, text in (("verify -- @", "sound\n"), ("dump -from 010 @ --to=18446744073709551615 --log", '"index":10,'),
                           ("backup --data-dir @ --backup-dir b1", ""), ("--no-sync backup --data-dir @ --backup-dir b2 --wal-dir= --debug", ""),
                           ("restore b1 --keep-index=false", "into default.copse"), ("restore --name m1 b2", "into m1.copse")):
            done = forks.run([os.environ["COPSE"], *line.replace("@", m.data).split()], env, m.dir)
            assert done.returncode == 0 and text in done.stdout and '"index":9,' not in done.stdout, done


def test_part_of_a_directory_of_etcd():
    with tempfile.TemporaryDirectory() as top:
        data = pathlib.Path(unpack("snapshots-3.4", top)).resolve()
        for pattern in "member", "member/snap", "member/wal", "member/snap/db", "member/snap/*.snap", "member/wal/*.wal":
            assert_refused(next(data.glob(pattern)), top, "give %s instead" % data)
        assert_refused(shutil.copy(data / "member/snap/db", top), top, "give etcd's data directory")


def test_wrong_key_file():
    https = free_url().replace("http:", "HTTPS:")
    with Member("--listen-peer-urls", https, "--peer-auto-tls") as m:
        assert m.stop() == 0
        certificate, key = (next(pathlib.Path(m.data).rglob(name)) for name in ("cert.pem", "key.pem"))
        given = pathlib.Path(m.dir, "given.pem")
        encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMAA=\n-----END ENCRYPTED PRIVATE KEY-----\n"
        for cause, cert_file, content in (("the file is empty", certificate, ""),
                                          ("a certificate rather than a key", certificate, certificate.read_text()),
                                          ("the key is encrypted", certificate, encrypted),
                                          ("no private key in PEM format", certificate, "hello"),
                                          ("swapped", key, certificate.read_text())):
            given.write_text(content)
            m.launch(None, "--peer-cert-file", str(cert_file), "--peer-key-file", str(given))
            assert m.ended() != 0 and cause in m.log(), m.log()


if __name__ == "__main__":
    sys.exit(run())
