#!/usr/bin/env python3
# suites: quick address
"""copse register, and the times that it shares with lock."""
import os
import pathlib
import signal
import socket
import sys

from lib import quick_passwords
from lib.background import Background, state_of
from lib.harness import Skipped, run, wait_for
from lib.member import Member
from lib.plain_program import plain_program


def register(m, key, value="v", *options, ttl="10m"):
    return Background(m.ctl_words("register", "--ttl", ttl, *options, key, value))


def lease_of(m, key):
    return next((lease for lease in m.read("/v2/leases")["leases"] if lease["key"] == key), None)


def killed_predecessor(m, key, value="v"):
    with register(m, key, value) as client:
        client.says("is registered")
        client.kill()
    return lease_of(m, key)


class Probe:
    """A health command that ends with the next status of a list, and with the last one from then on."""

    def __init__(self, m, name, *statuses):
        self.runs = os.path.join(m.dir, name)
        self.command = "echo >>%s; set -- %s; n=$(wc -l <%s); shift $((n < $# ? n - 1 : $# - 1)); exit $1" % (
            self.runs, " ".join(map(str, statuses)), self.runs)

    def has_begun(self, count):
        wait_for(lambda: os.path.exists(self.runs) and os.path.getsize(self.runs) >= count, "run %d of the probe" % count)


def test_failures_that_are_not_in_a_row_keep_the_key(m):
    probe = Probe(m, "flaky", 0, 1, 1, 0, 1, 0)
    with register(m, "/flaky", "v", "--health", probe.command) as client:
        probe.has_begun(6)
        assert client.text() == "/flaky is registered\n"


def test_probe_that_hangs_is_killed(m):
    path = m.dir + "/hangs"
    with register(m, "/hangs", "v", "--health", "test -e %s && exit 0; echo $$ >%s; exec sleep 600" % (path, path)) as client:
        client.says("is registered")
        with open(path, encoding="ascii") as f:
            pid = int(f.read())
        wait_for(lambda: state_of(pid) == "Z", "the end of the probe")


def test_outages_are_outlived(_):
    with Member() as m:
        m.stop()
        with register(m, "/k", ttl="2") as client:
            client.says("Waiting for the cluster")
            m.start()
            client.says("is registered")
            m.kill()
            client.says("Waiting for the cluster", 2)
            m.start()
            client.says("is registered", 2)
            m.has("/k", "v")
            m.stop()
            client.terminate()
            assert client.ended() == 2 and "cannot be removed" in client.text()


def test_key_goes_after_three_failures_and_returns(m):
    with register(m, "/back", "v", "--health", Probe(m, "back", 0, 7, 7, 7, 0).command) as client:
        client.says("is registered", 2)
        assert client.text().splitlines() == ["/back is registered", "The service has failed 3 times in a row: health command exited with status 7",
                                              "/back is removed", "/back is registered"]
        assert m.get("/back") == "v"


def test_removal_waits_for_the_servers(_):
    with Member() as m:
        with register(m, "/k", "v", "--health", "test ! -e %s/sick" % m.dir) as client:
            client.says("is registered")
            m.stop()
            os.mkdir(m.dir + "/sick")
            client.says("Waiting for the cluster")
            m.start()
            client.says("is removed")
            assert m.node("/k") is None


def test_unhealthy_successor_removes_the_key(m):
    killed_predecessor(m, "/sick")
    with register(m, "/sick", "v", "--health", "false") as client:
        client.says("/sick is removed")
        assert m.node("/sick") is None


def test_sigterm_removes_the_key(m):
    with register(m, "/term", "10.0.0.1:80 & ü") as client:
        client.says("/term is registered")
        assert m.get("/term") == "10.0.0.1:80 & ü" and lease_of(m, "/term")["ttl"] == 600
        client.terminate()
        assert client.ended() == 0 and m.node("/term") is None


def test_key_is_absent_until_the_first_pass(m):
    probe = Probe(m, "absent", 1)
    with register(m, "/absent", "v", "--health", probe.command) as client:
        probe.has_begun(2)
        assert m.node("/absent") is None
        client.terminate()
        assert client.ended() == 0 and "registered" not in client.text()


def test_deleted_key_returns(m):
    with register(m, "/deleted", ttl="3") as client:
        client.says("is registered")
        m.ask("DELETE", "/v2/keys/deleted")
        client.says("was removed or replaced")
        m.has("/deleted", "v")


def test_keys_of_others_are_left_alone(m):
    killed_predecessor(m, "/rival", "other")
    m.put("/plain", "v")
    for key, warning, value in ("/rival", "is held with another value", "other"), ("/plain", "is not a lease", "v"):
        with register(m, key) as client:
            client.says(warning)
        assert client.returncode == 0 and m.get(key) == value
    with register(m, "/plain") as client:
        client.says("is not a lease")
        m.ask("DELETE", "/v2/keys/plain")
        client.says("is registered")


def test_killed_predecessor_is_taken_over_without_a_gap(m):
    lease = killed_predecessor(m, "/heir")
    with register(m, "/heir") as client:
        client.says("is registered")
        assert lease_of(m, "/heir") == lease
    assert m.node("/heir") is None


def test_successor_gets_its_own_ttl(m):
    killed_predecessor(m, "/ttl")
    with register(m, "/ttl", ttl="1h") as client:
        client.says("is registered")
        assert lease_of(m, "/ttl")["ttl"] == 3600


def test_right_to_write_is_enough(_):
    with Member() as m:
        m.enable_accounts(guest=([], ["/services/*"]))
        root, m.user = m.user, None
        assert "110" in m.ctl("register", "/elsewhere", "v", status=4).stderr
        with register(m, "/services/a") as client:
            client.says("is registered")
            client.send_signal(signal.SIGINT)
            assert client.ended() == 0
        m.user = root
        assert m.node("/services/a") is None


def test_predecessor_leaves_the_key_to_its_successor(m):
    with register(m, "/relay") as old:
        old.says("is registered")
        lease = lease_of(m, "/relay")
        with register(m, "/relay") as new:
            new.says("is registered")
            assert "put {host} into the key" in new.text()
            old.terminate()
            assert old.ended() == 0 and "is left alone" in old.text() and lease_of(m, "/relay") == lease
    assert m.node("/relay") is None


def test_clone_gets_a_key_of_its_own(m):
    with register(m, "/clones/{host}", "{host}:80", "--host", "web1") as original:
        original.says("/clones/web1 is registered")
        node = m.node("/clones/web1")
        with register(m, "/clones/{host}", "{host}:80", "--host", "web2") as clone:
            clone.says("/clones/web2 is registered")
            assert m.get("/clones/web2") == "web2:80"
        assert m.node("/clones/web2") is None and m.node("/clones/web1")["modifiedIndex"] == node["modifiedIndex"]


def test_host_is_the_short_name_also_in_the_user(_):
    host = socket.gethostname().partition(".")[0]
    if host.lower() == "localhost":
        raise Skipped("this machine has no name")
    with Member() as m:
        m.enable_accounts(**{host: ([], ["/" + host])})
        m.user = "{host}:%spw" % host
        with register(m, "/{host}") as client:
            client.says("/%s is registered" % host)


def test_renewals_take_a_new_password_from_the_file(_):
    with Member() as m:
        m.enable_accounts(ann=([], ["/k"]))
        file = pathlib.Path(m.dir, "password")
        file.write_text("annpw\n")
        m.user = "ann:wrong"
        assert "check the password of the user ann" in m.ctl("register", "/k", "v", status=4).stderr
        m.user = "ann"
        with Background(m.ctl_words("--password-file", file, "register", "--ttl", "3", "/k", "v")) as client:
            client.says("is registered")
            m.user = "root:rootpw"
            m.signal(signal.SIGSTOP)  # an outage comes first, and must not hide the refusal
            client.says("Waiting for the cluster")
            client.send_signal(signal.SIGSTOP)
            m.signal(signal.SIGCONT)
            assert m.ask("PUT", "/v2/auth/users/ann", {"user": "ann", "password": "second"}).status == 200
            client.send_signal(signal.SIGCONT)
            client.says("Waiting for the cluster:  110")
            before = client.text().count("is registered")
            file.write_text("second\n")
            client.says("is registered", before + 1)


def test_wrong_arguments_are_refused(m):
    for words, text in ((["/k"], "usage: copse register"), (["", "v"], "usage: copse register"),
                        (["--health", "", "/k", "v"], "--health needs a command"), (["/k", "\udcff"], "must be UTF-8"),
                        (["--ttl", "0", "/k", "v"], "from 1 to 86400"), (["--ttl", "1d1s", "/k", "v"], "from 1 to 86400"),
                        (["--host", "localhost", "/{host}", "v"], 'cannot be "localhost"'), (["--host", "a/b", "/{host}", "v"], "cannot be"),
                        (["--host", "web1", "/k", "v"], "--host needs {host}"),
                        (["--ttl", "1500ms", "/k", "v"], "whole number of seconds")):
        assert text in m.ctl("register", *words, status=1).stderr, words


def test_lock_takes_times_with_units(m):
    m.ctl("lock", "--ttl", "1d", "--wait", "2s", "/units", "--", "true")
    m.ask("POST", "/v2/leases/units", "ttl=600")
    assert m.ctl("lock", "--wait", "250ms", "/units", "--", "true", status=75).stderr.endswith("not free within 0.25 s\n")


if __name__ == "__main__":
    quick_passwords.use()
    Member.program = plain_program()
    with Member() as shared:
        status = run(jobs=12, args=(shared,))
    sys.exit(status)
