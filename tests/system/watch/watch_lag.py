#!/usr/bin/env python3
# suites: slow
"""exec-watch says when changes have been waiting for a minute, and then still handles each of them."""
import pathlib
import signal
import sys
import time

from lib.background import Background
from lib.harness import needs, run, wait_for
from lib.member import Etcd, Member

LAG = "have been waiting for a minute"


def test_one_line_names_setsid():
    """The program of /alone begins first and runs as long, but no change waits for it."""
    with Member() as m:
        gate = pathlib.Path(m.dir, "gate")
        script = "--", "sh", "-c", 'echo "<$ETCD_WATCH_VALUE>"; until [ -e "$0" ]; do sleep 0.2; done', str(gate)
        after = "--after-index=%d" % m.index()
        m.put("/alone", "1")
        with Background(m.ctl_words("exec-watch", after, "/alone", *script)) as alone:
            alone.says("<1>")
            with Background(m.ctl_words("exec-watch", after, "/k", *script)) as client:
                m.put("/k", "1")
                client.says("<1>")
                for value in "234":
                    m.put("/k", value)
                client.says(LAG)
                gate.touch()
                wait_for(lambda: "<4>" in client.text(), "the last change")
                first, warning, *rest = client.text().splitlines()
                assert [first, *rest] == ["<1>", "<2>", "<3>", "<4>"] and "`setsid -f`" in warning
            m.put("/alone", "2")
            alone.says("<2>")
            assert alone.text() == "<1>\n<2>\n"


def check_pause(m):
    """Only a new directory waits for the first program. A minute later, a change waits for a moment."""
    after = "--after-index=%d" % m.index()
    m.put("/app/k", "1")
    m.ask("PUT", "/v2/keys/app/dir", "dir=true")
    with Background(m.ctl_words("exec-watch", after, "/app", "--", "sh", "-c", 'echo "<$ETCD_WATCH_VALUE>"; sleep 2')) as client:
        client.says("<1>")
        time.sleep(63)
        client.send_signal(signal.SIGSTOP)
        for value in "23":
            m.put("/app/k", value)
        client.send_signal(signal.SIGCONT)
        client.says("<3>")
        assert LAG not in client.text()


def test_a_pause_is_no_lag():
    with Member() as m:
        check_pause(m)


def test_a_pause_is_no_lag_in_etcd():
    needs("etcd")
    with Etcd() as etcd:
        check_pause(etcd)


if __name__ == "__main__":
    sys.exit(run(jobs=3))
