#!/usr/bin/env python3
# suites: slow thread release-address
"""Files vanish under a running member that holds the only copy of the data."""
import glob
import os
import pathlib
import re
import shutil
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse


def refuses_writes(m):
    m.logs("wal.gone")
    wait_for(lambda: not m.is_healthy(), "it stays healthy")
    response = m.ask("PUT", "/v2/keys/refused", "value=1")
    assert response.status == 500 and "copse backup" in response.text, response
    assert "has lost files of its log" in wait_for(lambda: m.ctl("status", status=None).stdout, "no status")


def test_a_lost_snapshot_is_written_again():
    """A restored member has its data only in the snapshot."""
    with Member() as m:
        m.put("/k", "kept")
        m.ctl("backup", m.dir + "/backup")
        m.stop()
        shutil.rmtree(m.data)
        assert copse("restore", m.dir + "/backup", "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer)[0] == 0
        m.start()
        for taken in 1, 2:  # the second one is of the same entry
            os.rename(m.data + "/member/snap", "%s/snap%d" % (m.dir, taken))
            wait_for(lambda taken=taken: m.log().count("snapshot.taken index") >= taken, "no snapshot is written")
        m.kill()
        assert m.start().get("/k") == "kept"


def test_a_replaced_log_stops_writes_until_it_is_back():
    with Member() as m:
        m.put("/k", "kept")
        segment, = glob.glob(m.data + "/member/wal/*.wal")
        os.link(segment, m.dir + "/original")
        os.rename(shutil.copy(segment, m.dir + "/copy"), segment)
        refuses_writes(m)
        assert m.get("/k") == "kept"
        os.rename(m.dir + "/original", segment)
        m.insist("/k", "later")
        m.kill()
        assert m.start().get("/k") == "later"


def test_an_older_segment_counts_too():
    with Member() as m:
        for _ in range(3):
            m.put("/k", "x" * 500000)
        os.remove(min(glob.glob(m.data + "/member/wal/*.wal")))
        refuses_writes(m)
        assert m.stop() == 0
        records = [line for line in copse("dump", "--log", m.data)[1].split("\n") if '"record"' in line]
        assert '"record":"entry"' in records[-1], "the stop has sealed a log that is gone"


def test_a_full_segment_does_not_end_the_member():
    with Member() as m:
        m.put("/k", "x" * 900000)
        wait_for(lambda: glob.glob(m.data + "/member/wal/*.tmp"), "no segment is prepared")
        os.rename(m.data, m.dir + "/away")
        assert m.ask("PUT", "/v2/keys/k", "value=" + "y" * 900000).status == 500
        refuses_writes(m)
        m.ctl("backup", m.dir + "/backup")


def test_the_keys_can_be_saved_although_users_forbid_a_backup():
    with Member() as m, Member() as new:
        m.put("/k", "kept")
        m.put("/_hidden/k", "kept too")
        m.ctl("user", "add", "ann:annpw")
        os.rename(m.data, m.dir + "/away")
        refuses_writes(m)
        refused = m.ctl("backup", m.dir + "/backup", status=None)
        assert refused.returncode != 0 and "lacks the accounts, and copse import loads it" in refused.stderr
        advised = re.search("the output of copse (.*) instead", refused.stderr)[1].split()
        pathlib.Path(m.dir, "rescue").write_text(m.ctl(*advised).stdout, encoding="utf-8")
        new.ctl("import", m.dir + "/rescue")
        assert (new.get("/k"), new.get("/_hidden/k")) == ("kept", "kept too")


def test_a_backup_works_after_all_directories_are_deleted():
    with Cluster(3) as c:
        c.start()
        for m in c.all:
            m.insist("/k", "precious")
        for m in c.all:
            os.rename(m.data, m.data + ".away")
        for m in c.all:
            m.logs("wal.gone")
        wait_for(lambda: c.all[0].ctl("backup", c.top + "/backup", status=None).returncode == 0, "no backup")
        with open(c.top + "/backup", encoding="utf-8") as f:
            assert "precious" in f.read()


if __name__ == "__main__":
    sys.exit(run(jobs=3))
