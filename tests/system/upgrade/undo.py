#!/usr/bin/env python3
# suites: slow
"""Until an upgrade is finished, a rollback stores nothing that a release of feature level 5 cannot read. Its changes keep their kinds after that."""
import sys

from lib.harness import run
from lib.member import Member
from lib.released_program import LEVEL_5, released_program
from system.upgrade.helpers.mixed_versions import upgraded_member


def test_rollbacks_before_and_after_the_end_of_an_upgrade():
    def restart(program):
        assert m.stop() == 0
        m.program = program
        m.start()

    def check():
        assert "itself a rollback" in m.ctl("rollback", "/app/port", status=4).stderr
        assert "the only copy" in m.ctl("rollback", "/app/new", status=4).stderr
    with upgraded_member() as m:
        m.ctl("history", "--keep", "1d", "/app")
        for value in "80&ttl=6000", "81&ttl=6000":
            m.put("/app/port", value)
        assert "at most 1014 bytes" in m.ctl("rollback", "-m", "x" * 1015, "/app/port", status=4).stderr
        m.ctl("rollback", "-m", "x" * 1014, "/app/port")
        m.put("/app/old")
        m.ctl("mv", "/app/old", "/app/new")
        check()
        assert b'"kind"' not in m.ask("GET", "/v2/backup").body
        restart(released_program(LEVEL_5))
        assert m.get("/app/port") == "80" and m.get("/app/new") == "x"

        restart(Member.program)
        m.ctl("member", "finish-upgrade")
        check()
        m.put("/app/later")
        m.ctl("rollback", "-m", "x" * 1024, "/app/later")


if __name__ == "__main__":
    sys.exit(run())
