#!/usr/bin/env python3
# suites: slow release-address
"""The log level DEBUG shows which client sends which requests."""
import re
import sys

from lib import quick_passwords
from lib.client import Client, basic
from lib.harness import run, wait_for
from lib.member import Member


def set_level(member, level):
    assert member.ask("PUT", "/config/local/log", {"Level": level}).status == 204


def test_requests_are_logged_without_values_and_passwords():
    with Member() as m:
        m.enable_accounts(ann=(["/*"], ["/*"]))
        assert "http.request" not in m.log()
        set_level(m, "DEBUG")
        m.ask("PUT", "/v2/keys/a?prevValue=secret", "value=secret", user="ann:annpw")
        m.ask("PUT", "/v2/auth/users/bob", {"user": "bob", "password": "secret"})
        for user in "ann:secret", "secret", "a\nb:secret":
            m.ask("GET", "/v2/keys/b", user=user)
        m.ask("GET", m.url.replace("//", "//ann:secret@") + "/v2/keys/c")
        m.stream("/v2/keys/watched?wait=true", basic("ann:annpw")).close()
        m.ask("GET", "/v2/keys/" + "x" * 504)
        set_level(m, "INFO")
        m.put("/later")
        log = m.log()
        assert re.search(r"debug http.request client=127.0.0.1:\d+ user=ann method=PUT path=/v2/keys/a status=404\n", log), log
        assert "path=/v2/keys/watched " in log and "path=/v2/keys/" + "x" * 503 + " " in log, log
        assert not re.search("secret|annpw|rootpw|/later|^b", log, re.M), log


def test_a_flood_is_cut_short():
    with Member() as m, Client(m.url, keep=True) as client:
        set_level(m, "DEBUG")
        wait_for(lambda: all(client.read("/version") for _ in range(100)) and "log.left_out of=http.request" in m.log(), "all is logged")


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run())
