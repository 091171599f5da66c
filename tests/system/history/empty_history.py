#!/usr/bin/env python3
# suites: address release
"""An empty list of changes says why it is empty."""
import sys

from lib import quick_passwords
from lib.harness import run
from lib.member import Member


def reason(m, target, **how):
    return m.read("/v2/history" + target, **how).get("empty", {}).get("reason")


def test_a_missing_key_and_a_forgotten_one():
    with Member() as m:
        m.put("/plain/port", "80")
        m.put("/ruled/port", "80")
        m.ctl("history", "--off", "/")
        m.ctl("history", "--keep", "1d", "/ruled")
        for directory, status in ("/plain", 4), ("/ruled", 0):
            assert (reason(m, directory + "/prot"), reason(m, directory + "/port")) == ("missing", "forgotten")
            done = m.ctl("history", directory + "/prot", status=status)
            assert directory + "/prot does not exist" in done.stderr and not done.stdout
            said = m.ctl("history", directory + "/port", status=status).stderr
            assert "exists, but its last change is not remembered" in said and "export --from" in said
            assert "export --from" in m.ctl("rollback", directory + "/port", status=4).stderr
        index = m.put("/ruled/_hidden")
        assert [reason(m, "/ruled" + query) for query in ("", "?hidden", "?before=%d" % index)] == ["hidden", None, None]
        assert m.ctl("history", "/ruled").stderr == ""


def test_a_change_of_accounts():
    with Member() as m:
        m.put("/team/old")
        m.ctl("history", "--off", "/")
        m.enable_accounts(ann=(["/team/*"], ["/team/*"]))
        for key in "/team/port", "/team/gone":
            m.put(key)
        m.ctl("rm", "/team/gone")
        m.change_accounts("roles/ann", {"role": "ann", "grant": {"kv": {"read": ["/more"]}}})
        names = "port", "gone", "never", "old"
        assert [reason(m, "/team/" + name, user="ann:annpw") for name in names] == ["accounts", "accounts", "accounts", "forgotten"]
        assert [reason(m, "/team/" + name) for name in names] == [None, None, "missing", "forgotten"]
        said = m.ctl("-u", "ann:annpw", "history", "/team/port", status=4).stderr
        assert "only root sees" in said and "not remembered" not in said


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=2))
