#!/usr/bin/env python3
# suites: address
"""`copse backup FILE` keeps a backup with a higher index, which may be the last copy of lost data."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from lib.backup_script import install_backup_script
from lib.harness import PATIENCE_S, run
from lib.member import Member, copse, environment
from lib.page import write_patient_copse


def with_index(m, index):
    """Returns a backup of M whose first line claims another index."""
    return m.ask("GET", "/v2/backup").body.replace(b',"index":%d,' % m.index(), b',"index":%d,' % index, 1)


def back_up_over(m, old):
    """Returns the warning and the kept bytes, or None if no file is kept."""
    path, kept = pathlib.Path(m.dir, "b.jsonl"), pathlib.Path(m.dir, "b.jsonl.kept")
    path.write_bytes(old)
    done = m.ctl("backup", path.name, cwd=m.dir)
    assert done.stdout.startswith("b.jsonl: index %d, " % m.index()) and path.stat().st_size == int(done.stdout.split()[-3]), done
    assert set(path.parent.glob("b.*")) <= {path, kept}
    return done.stderr, kept.read_bytes() if kept.is_file() else None


def run_timer(m, hour, status=0):
    """Returns the names of the files that the timer's script warns of. The backups are in m.dir."""
    env = environment(DIRECTORY=m.dir, COPSE_ENDPOINTS=m.url, HOUR=hour)
    done = subprocess.run(["copse-backup"], env=env, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    warned = re.findall(r"^<4>Warning: .*/([^/]+) may hold data that the server has lost", done.stderr, re.M)
    assert done.returncode == status and (warned or not done.stderr), done
    return warned


def lose_data(m):
    assert m.stop() == 0
    shutil.rmtree(m.data)
    m.start()


def test_the_timer_keeps_the_last_backup_before_each_loss(m):
    first, second = "latest-1.jsonl.kept", "latest-2.jsonl.kept"
    for hour, value in ("10", "yesterday"), ("08", "earlier"), ("09", "precious"):
        m.put("/a", value)
        assert not run_timer(m, hour)
    lose_data(m)
    assert run_timer(m, "10") == [first]
    m.put("/a", "lower-index")
    assert run_timer(m, "09") == [first]
    lose_data(m)
    assert run_timer(m, "09") == [first, second]
    assert m.stop() == 0
    assert run_timer(m, "09", status=2) == [first, second]
    for name, value in (first, "precious"), (second, "lower-index"):
        shutil.rmtree(m.data)
        assert copse("restore", os.path.join(m.dir, name), "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer)[0] == 0
        assert m.start().get("/a") == value and m.stop() == 0


def test_the_first_run_after_an_upgrade_keeps_the_hour_before_each_loss(m):
    top = pathlib.Path(m.dir)
    for indexes, kept in ((1, 900, 1000), [1000]), ((900, 1000, 1), [1000]), ((1000, 400, 500), [1000, 500]), ((1000, 500, 1), [1000, 500]):
        saved = {index: with_index(m, index) for index in indexes}
        for hour, index in enumerate(indexes, start=22):
            path = top / ("%02d.jsonl" % (hour % 24))
            path.write_bytes(saved[index])
            os.utime(path, (hour * 3600, hour * 3600))
        assert [(top / name).read_bytes() for name in run_timer(m, "00")] == [saved[index] for index in kept]
        for path in top.glob("latest*"):
            path.unlink()


def test_an_upgrade_without_a_loss_is_silent(m):
    m.ctl("backup", "08.jsonl", cwd=m.dir)
    assert not run_timer(m, "09")


def test_a_link_to_the_newest_hour_stops_no_backup(m):
    top, precious = pathlib.Path(m.dir), with_index(m, 500)
    (top / "08.jsonl").write_bytes(precious)
    (top / "latest.jsonl").symlink_to("08.jsonl")
    assert [(top / name).read_bytes() for name in run_timer(m, "08")] == [precious]


def test_the_file_of_an_interrupted_timer_costs_no_backup(m):
    top, older, newer = pathlib.Path(m.dir), with_index(m, 900), with_index(m, 500)
    (top / "latest.jsonl.kept").write_bytes(older)
    (top / "latest.jsonl").write_bytes(newer)
    assert [(top / name).read_bytes() for name in run_timer(m, "09")] == [older, newer]


def test_only_a_still_higher_index_replaces_the_kept_file(m):
    first, highest = with_index(m, 500), with_index(m, 501)
    warning, kept = back_up_over(m, first)
    assert kept == first and "has index 500" in warning and "kept as b.jsonl.kept. Delete b.jsonl.kept once" in warning, warning
    for index in 499, 500:
        warning, kept = back_up_over(m, with_index(m, index) + b"other")
        assert kept == first and "not kept, because b.jsonl.kept has index 500. Delete" in warning, warning
    warning, kept = back_up_over(m, highest)
    assert kept == highest and "in place of one with index 500" in warning, warning


def test_other_files_are_replaced_in_silence(m):
    for old in b"", b"text\n", b'{"key":"/a","index":500}\n', with_index(m, m.index()), with_index(m, m.index() - 1):
        assert back_up_over(m, old) == ("", None), old


def test_only_the_first_line_counts(m):
    cut_off = with_index(m, 500).partition(b"\n")[0]
    later_format = b'{"copse":"snapshot","format":99,"cluster":"0123456789abcdef","index":501,"new":true}\n'
    pathlib.Path(m.dir, "b.jsonl.kept").write_bytes(b"no backup")
    for old in cut_off, later_format:
        assert back_up_over(m, old)[1] == old


def test_a_file_that_cannot_be_kept_is_not_replaced(m):
    path, old = pathlib.Path(m.dir, "b.jsonl"), with_index(m, 500)
    path.write_bytes(old)
    pathlib.Path(m.dir, "b.jsonl.kept").mkdir()
    done = m.ctl("backup", path.name, cwd=m.dir, status=1)
    assert "rename b.jsonl to b.jsonl.kept" in done.stderr and not done.stdout and path.read_bytes() == old, done


def test_a_kept_file_that_cannot_be_read_stays(m):
    kept = pathlib.Path(m.dir, "b.jsonl.kept")
    kept.symlink_to(kept.name)  # which even root cannot read
    assert "not kept, because b.jsonl.kept cannot be read" in back_up_over(m, with_index(m, 500))[0] and kept.is_symlink()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as programs:
        install_backup_script(programs)
        write_patient_copse(programs + "/copse")
        date = pathlib.Path(programs, "date")
        date.write_text('#!/bin/sh\n[ "$1" = +%H ] && echo "$HOUR" || echo Thu\n', encoding="ascii")
        date.chmod(0o755)
        os.environ["PATH"] = programs + ":" + os.environ["PATH"]
        sys.exit(run(each=Member))
