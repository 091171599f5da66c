#!/usr/bin/env python3
# suites: quick
"""The changes that a stop has saved never take the memory that the next start needs."""
import sys

from lib.harness import run
from lib.member import Member

VALUE = "x" * 100000


def test_a_start_with_less_memory_prefers_its_log():
    with Member("--history-events", "1", "--max-memory", "4G") as m:
        assert m.stop() == 0
        m.start("--snapshot-count", "30")
        for _ in range(100):  # each keeps two values, so they save 20 MB
            m.put("/busy", VALUE)
        m.logs("snapshot.taken")
        assert m.stop() == 0
        m.start()
        for _ in range(330):  # refused writes fill the log, but add no change
            assert m.ask("PUT", "/v2/keys/noise?prevExist=true", "value=" + VALUE).status == 404
        assert m.stop() == 0
        m.start("--max-memory", "64M")
        assert m.get("/busy") == VALUE
        assert "do not fit into memory" in m.log()


if __name__ == "__main__":
    sys.exit(run())
