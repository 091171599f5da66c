#!/usr/bin/env python3
# suites: quick
"""The command of the unit copse-backup, with a calendar that the test sets, and with the account and settings of doc/server.md."""
import os
import pathlib
import shutil
import subprocess
import sys

from lib.harness import run
from lib.lan import script_of
from lib.member import Member, environment, free_url
from lib.page import write_patient_copse
from lib.procedure import Manual

UNIT = pathlib.Path(os.environ["TOP_SRCDIR"], "contrib/systemd/copse-backup.service.in")


def script_of_unit():
    return script_of(UNIT.read_text(encoding="utf-8").replace("/etc/copse/", "./").replace("%%", "%"))


def test_thursdays_backup_is_still_there_on_monday():
    with Member() as m:
        top = pathlib.Path(m.dir)
        write_patient_copse(top / "copse")
        script = script_of_unit()

        def stand_in(name, command):
            (top / name).write_text("#!/bin/sh\n%s\n" % command)
            (top / name).chmod(0o755)

        def back_up(when, url=m.url):
            m.put("/written", when)
            stand_in("date", 'exec %s -d "%s" "$@"' % (shutil.which("date"), when))
            (top / "backup.conf").write_text("COPSE_ENDPOINTS=%s\nDIRECTORY='my backups'\n" % url)
            return subprocess.run(["sh", "-c", script, "sh", "", "pid"], cwd=top, check=False,
                                  env=environment(PATH="%s:%s" % (top, os.environ["PATH"]))).returncode

        def files():
            return {path.name: path.read_text() for path in (top / "my backups").iterdir()}

        for when in "Thursday 22:00", "Thursday 23:00", "Friday 23:00", "Monday 22:00":
            assert back_up(when) == 0
        kept = files()
        assert sorted(kept) == [name + ".jsonl" for name in ("22", "23", "Fri", "Mon", "Thu", "latest")], sorted(kept)
        assert "Thursday 23:00" in kept["Thu.jsonl"] and kept["23.jsonl"] == kept["Fri.jsonl"]
        assert back_up("Thursday 22:00", free_url()) != 0 and files() == kept
        stand_in("cp", 'echo half >"$2"; exit 1')
        assert back_up("Thursday 22:00") != 0 and files().keys() == kept.keys() and files()["Thu.jsonl"] == kept["Thu.jsonl"]


def test_the_settings_of_the_manual_work_on_a_server_with_a_password():
    manual = Manual()
    steps = manual.steps("set-password") + 2 * manual.steps("backup-timer")[:-1]  # it must work twice; the last step needs systemd
    with Member() as m:
        top = pathlib.Path(m.dir)
        write_patient_copse(top / "copse")
        env = environment(PATH="%s:%s" % (top, os.environ["PATH"]))
        typed = "".join(block.command for step in steps for block in step.blocks)
        typed = typed.replace("http://127.0.0.1:2379", m.url).replace("/etc/copse/", "./").replace("/var/backups/copse", "backups")
        subprocess.run(["sh", "-ec", typed], cwd=top, env={**env, "HOME": m.dir, "COPSE_ENDPOINTS": m.url}, check=True)
        subprocess.run(["sh", "-c", script_of_unit(), "sh", "", "pid"], cwd=top, env=env, check=True)
        assert len(list((top / "backups").glob("*.jsonl"))) == 3


if __name__ == "__main__":
    sys.exit(run())
