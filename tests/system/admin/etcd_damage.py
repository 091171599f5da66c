#!/usr/bin/env python3
# suites: address
"""etcd_damage.py [TEST...] - data directories of etcd that are damaged, incomplete, in use, or not what the user meant: each has a
message with the next step. Made from what etcd has written (tests/system/admin/etcd/)."""
import fcntl
import glob
import os
import re
import struct
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, run
from system.admin.helpers.etcd_samples import copse, unpack

NOBODY = 65534


def log_of(etcd_dir):
    return sorted(glob.glob(os.path.join(etcd_dir, "member", "wal", "*.wal")))[-1]


def records(path):
    """Where the records of a log of etcd 3 begin, and where the last one ends."""
    with open(path, "rb") as f:
        at, starts = 0, [0]
        while head := struct.unpack("<Q", f.read(8))[0]:
            at += 8 + (head & 2**56 - 1) + (head >> 56 & 7 if head >> 63 else 0)
            starts.append(f.seek(at))
    return starts


def change(path, at, data):
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(data)


def restore(etcd_dir, *words, status=0):
    """Gives what restore said on standard error, and that it made a directory only if it succeeded."""
    with tempfile.TemporaryDirectory() as top:
        new = os.path.join(top, "new")
        done = copse("restore", etcd_dir, "--data-dir", new, *words, status=status)
        assert os.path.exists(os.path.join(new, "member")) == (status == 0), done
        return done.stderr


def test_a_cut_snapshot():
    """Normal after kill -9: the one before it has all with the log."""
    with tempfile.TemporaryDirectory() as top:
        data = unpack("snapshots-3.4", top)
        sound = copse("verify", data).stdout
        older, newest = sorted(glob.glob(os.path.join(data, "member", "snap", "*.snap")))
        for size, why in (20000, "incomplete"), (0, "empty"):
            os.truncate(newest, size)
            done = copse("verify", data)
            assert done.stdout == sound and "%s: %s; the snapshot before it and the log are used" % (newest, why) in done.stderr, done
        os.remove(older)
        assert copse("verify", data).stdout == sound  # from the log alone


def test_an_incomplete_write():
    with tempfile.TemporaryDirectory() as top:
        data = unpack("log-3.4", top)
        log = log_of(data)
        *_, last, end = records(log)
        change(log, last + 12, bytes(end - last - 12))
        assert "%s: the last write, at offset %d, is incomplete and was ignored\n" % (log, last) in restore(data)


def test_damage_in_the_log():
    with tempfile.TemporaryDirectory() as top:
        data = unpack("log-3.4", top)
        log = log_of(data)
        starts = records(log)
        middle = starts[len(starts) // 2]
        change(log, middle, bytes(512))  # a sector that the disk has lost
        message = r"%s: damaged at offset %d; entries up to (\d+) are readable. " % (re.escape(log), middle)
        for error in restore(data, status=1), copse("verify", data, status=1).stderr:
            found = re.search(message + "Use another member's directory; if there is none, add --salvage\n", error)
            assert found, error
        assert copse("verify", data, status=1).stdout == "damaged\n"
        assert re.search(message + "All later writes are lost\n", restore(data, "--salvage")), message
        assert "log up to entry %s, " % found.group(1) in copse("verify", "--salvage", data).stdout
        change(log, 0, bytes(512))  # it still belongs to etcd
        assert "damaged at offset 0; entries up to 0 are readable" in restore(data, status=1)


def test_a_missing_entry():
    with tempfile.TemporaryDirectory() as top:
        data = unpack("backup-3.4", top)  # its log goes on from a snapshot
        for snapshot in glob.glob(os.path.join(data, "member", "snap", "*.snap")):
            os.remove(snapshot)
        message = "%s: entry 1 is missing; entries up to 0 are readable. Use another member's directory" % log_of(data)
        assert message in restore(data, status=1)


def test_a_member_of_several():
    with tempfile.TemporaryDirectory() as top:
        data = os.path.join(unpack("cluster-3.4", top), "m1")
        error = restore(data, "--name", "a", "--initial-cluster", "a=http://localhost:2380,b=http://localhost:22380", status=1)
        assert error.endswith("%s is the directory of one member; run copse backup --data-dir ETCD-DIR --backup-dir NEW on the host that "
                              "was stopped last, then restore NEW on every host with --as-member\n" % data), error


def test_etcd_is_running():
    with tempfile.TemporaryDirectory() as top:
        data = unpack("log-3.4", top)
        warning = "etcd is running: later writes are missing; stop it and run this again\n"
        for version in 2, 3:
            with open(log_of(data), "r+b") as f:
                if version == 2:
                    fcntl.flock(f, fcntl.LOCK_EX)
                else:  # a lock of the open file description
                    fcntl.fcntl(f, 37, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
                assert warning in restore(data), version
                backup = os.path.join(top, "backup%d" % version)
                assert warning in copse("backup", "--data-dir", data, "--backup-dir", backup).stderr, version
        assert warning not in restore(data)


def test_no_v2_data():
    with tempfile.TemporaryDirectory() as top:
        data = unpack("log-3.4", top)
        log = log_of(data)
        starts = records(log)
        change(log, starts[6], bytes(starts[-1] - starts[6]))  # etcd has started, and nobody has written
        message = "%s has no v2 data; copse cannot serve v3 keys\n" % data
        assert restore(data, status=1).endswith(message) and copse("verify", data, status=1).stderr.endswith(message)


def test_the_directory_above():
    with tempfile.TemporaryDirectory() as top:
        unpack("log-3.4", top)
        data = unpack("backup-3.4", top)
        message = "no member/wal in %s; did you mean %s?\n" % (top, data)
        assert message in restore(top, status=1) and message in copse("verify", top, status=1).stderr
        assert "there is no member/wal in it" in restore(tempfile.mkdtemp(dir=top), status=1)


def test_a_log_elsewhere():
    with tempfile.TemporaryDirectory() as top:
        data, log = unpack("snapshots-3.4", top), os.path.join(top, "log")
        sound = copse("verify", data).stdout
        os.rename(os.path.join(data, "member", "wal"), log)
        assert copse("verify", data, "--wal-dir", log).stdout == sound
        restore(data, "--wal-dir", log)
        copse("backup", "--data-dir", data, "--wal-dir", log, "--backup-dir", os.path.join(top, "backup"))
        assert "/member/wal: No such file or directory; if the log is elsewhere, add --wal-dir\n" in restore(data, status=1)
        os.mkdir(os.path.join(data, "member", "wal"))
        assert "/member/wal: there is no log; entries up to 82 are readable. Use another" in restore(data, status=1)
        assert "/member/wal: there is no log; entries up to 82 are readable. All later" in restore(data, "--salvage")


def test_a_directory_of_somebody_else():
    with tempfile.TemporaryDirectory() as top, open(os.environ["COPSE"], "rb") as program:
        data = unpack("log-3.4", top)
        os.chmod(top, 0o755)
        os.chmod(data, 0o700 if os.getuid() == 0 else 0)
        user = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.getuid() == 0 else {}
        done = subprocess.run(["/proc/self/fd/%d" % program.fileno(), "verify", data], capture_output=True, text=True, cwd="/",
                              pass_fds=[program.fileno()], timeout=PATIENCE_S, check=False, **user)
        os.chmod(data, 0o700)
        assert done.returncode == 1 and "open %s/member: Permission denied; run this as root" % data in done.stderr, done


if __name__ == "__main__":
    sys.exit(run())
