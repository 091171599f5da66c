#!/usr/bin/env python3
# suites: slow release-address
"""A curl command that --debug prints makes the same change when it is pasted into a shell, or none."""
import json
import subprocess
import sys

from lib.harness import needs, run
from lib.member import Member, environment, free_url

VALUE = "it's a & \"b\" $HOME `echo c` \\ \u00e9\n"


def last_command(m, *words, **how):
    return m.ctl("--debug", *words, **how).stderr.rpartition("cURL Command: ")[2].splitlines()[0]


def paste(command):
    needs("curl")
    return subprocess.run(["sh", "-c", command], capture_output=True, text=True, env=environment(no_proxy="*"), check=False)


def transaction(value):
    return json.dumps({"then": [{"action": "set", "key": "/t", "value": value}]})


def test_a_write_keeps_its_conditions_and_its_value(m):
    m.put("/k", "old")
    command = last_command(m, "update", "--ttl", "600", "/k", VALUE)
    m.put("/k", "old")
    paste(command)
    assert m.get("/k") == VALUE
    command = last_command(m, "set", "--swap-with-index", str(m.index()), "--swap-with-value", VALUE, "/k", "new")
    assert "it's a" in json.loads(paste(command).stdout)["cause"] and m.get("/k") == "new"


def test_the_shell_expands_nothing_in_json(m):
    for value, pasted in (VALUE, VALUE), (VALUE + "\x7f", "old"):
        command = last_command(m, "txn", input=transaction(value))
        m.put("/t", "old")
        paste(command)
        assert m.get("/t") == pasted


def test_json_is_sent_as_json(m):
    command = last_command(m, "member", "update", m.name, free_url())
    assert paste(command + " --fail").returncode == 0


if __name__ == "__main__":
    sys.exit(run(each=Member))
