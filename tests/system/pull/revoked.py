#!/usr/bin/env python3
# suites: address release
"""With --allow-empty, a delivered directory of keys that is deleted counts as empty. A wiped server empties no machine."""
import json
import shutil
import signal
import sys

from lib.background import Background
from lib.harness import run, wait_for
from system.pull.helpers.machine import REPORT, Machine, content

KEYS = {"other": "1", "sudoers": {"ann": "ALL"}}
DELIVERED = {"ann": b"ALL"}


def pull(m, *options, key="/web/sudoers", **how):
    return m.ctl("pull", *options, key, "dest", **how)


def test_the_last_file_of_a_directory_is_revoked_through_a_trial():
    with Machine() as m:
        m.store(KEYS)
        words = m.ctl_words("pull", "--watch", "--interval", "0", "--allow-empty", *REPORT, "/web/sudoers", "dest")
        with Background(words, cwd=m.home):
            m.ctl("rollout", "--wait", "180")
            done = m.ctl("-o", "json", "push", "--delete", "--canary", "1", "--format", "json", "-", "/web", input='{"other": "1"}')
            m.ctl("rollout", "--wait", "180", "--change", str(json.loads(done.stdout)["change"]))
            m.ctl("rollout", "--wait", "180")
            assert content(m.dest) == {}
            m.store(KEYS)
            wait_for(lambda: content(m.dest) == DELIVERED, "the file does not return")


def test_without_the_option_the_error_names_it():
    for layers, left in ((), {}), (("--layer", "/more"), {"bob": b"1"}):
        with Machine() as m:
            m.store(KEYS)
            m.store({"bob": "1"}, "/more")
            pull(m, *layers)
            m.ctl("rm", "-r", "/web/sudoers")
            for dry in (), ("--dry-run", "--diff"):
                assert "use --allow-empty" in pull(m, *layers, *dry, status=4).stderr
            assert "--- ann\n+++ /dev/null" in pull(m, *layers, "--allow-empty", "--dry-run", "--diff").stdout
            assert content(m.dest) == {**DELIVERED, **left}
            for _ in range(2):
                pull(m, *layers, "--allow-empty")
                assert content(m.dest) == left


def test_it_takes_no_permission_for_the_parent():
    with Machine() as m:
        m.store(KEYS)
        for words in ("user", "add", "root:root"), ("user", "add", "m:m"), ("user", "grant", "--read", "/web/sudoers", "m"), ("auth", "enable"):
            m.ctl(*words)
        m.ctl("-u", "root:root", "role", "remove", "guest")
        pull(m, "--username", "m:m", "--allow-empty")
        m.ctl("-u", "root:root", "rm", "-r", "/web/sudoers")
        pull(m, "--username", "m:m", "--allow-empty")
        assert content(m.dest) == {}


def test_other_missing_keys_leave_the_files():
    with Machine() as m:
        m.store(KEYS)
        m.store(KEYS["sudoers"], "/top")
        pull(m, "--allow-empty")
        pull(m, "--allow-empty", key="/web/misspelt", status=4)
        m.ctl("pull", "--allow-empty", "/web/other", "file")
        m.ctl("rm", "/web/other")
        m.ctl("pull", "--allow-empty", "/web/other", "file", status=4)
        m.ctl("rm", "-r", "/web")
        assert "allow-empty" not in pull(m, "--allow-empty", status=4).stderr
        pull(m, "--allow-empty", key="/top")
        m.ctl("rm", "-r", "/top")
        pull(m, "--allow-empty", key="/top", status=4)
        assert content(m.dest) == DELIVERED and content(m.home / "file") == b"1"


def test_a_wiped_server_empties_no_machine_even_if_it_has_the_parent_again():
    with Machine() as m:
        m.store(KEYS)
        with Background(m.ctl_words("pull", "--watch", "--interval", "0", "--allow-empty", "/web/sudoers", "dest"), cwd=m.home) as watch:
            watch.says("index")
            watch.send_signal(signal.SIGSTOP)
            m.stop()
            shutil.rmtree(m.data)
            m.start()
            for n in range(10):
                m.store({"other": str(n)})
            watch.send_signal(signal.SIGCONT)
            watch.says("Key not found")
        pull(m, "--allow-empty", status=4)
        assert content(m.dest) == DELIVERED


if __name__ == "__main__":
    sys.exit(run(jobs=4))
