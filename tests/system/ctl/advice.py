#!/usr/bin/env python3
# suites: slow release-address
"""Advised commands are pasted beside a second server. They must reach the server of the message, and show no password.

The advice of push is in tests/system/push/advice.py."""
import json
import pathlib
import shlex
import sys

from lib import quick_passwords
from lib.background import Background
from lib.harness import run, wait_for
from lib.member import PATIENT, Member, NamedEtcd, free_url
from lib.paste import AWKWARD, Shell, commands_in
from lib.ports import refusing_port
from system.push.helpers.middlemen import behind_tls_proxy

KEY = "/" + AWKWARD


def make_expiring_directory(m):
    m.ctl("setdir", "--ttl", "900", KEY)
    m.ctl("set", KEY + "/k", "1")


def test_grants(shell):
    with Member() as m:
        m.put("/shut/k")
        m.put("/shut/other")
        m.put("/pulled/k")
        m.enable_accounts()
        m.ctl("user", "add", "--", "-%s:pw" % AWKWARD)
        for words in (["set", KEY, "1"], ["ls", "-r", "/shut"], ["cp", "-r", "/shut", "/b 1%"], ["rm", "-r", "/shut/"],
                      ["backup", m.dir + "/backup"], ["pull", "/pulled", m.dir + "/pulled"]):
            words = ["-u", "-%s:pw" % AWKWARD, *words]
            if "cp" in words:  # one grant must cover all keys of the target
                m.ctl("user", "grant", "--read", words[-1], "--", "-" + AWKWARD)
            said = m.ctl(*words, status=4).stderr
            assert "all keys" in said and ":pw" not in said
            shell.pastes(said, typed="rootpw")
            m.ctl(*words)


def test_a_user_that_exists(shell):
    with Member() as m:
        m.enable_accounts()
        m.ctl("user", "add", AWKWARD + ":old")
        grant, passwd = commands_in(m.ctl("user", "add", "--generate", "--write", KEY, AWKWARD, status=1).stderr)
        shell.types(grant, typed="rootpw")
        password = shell.types(passwd, typed="rootpw").stdout.split()[-1]
        m.ctl("-u", AWKWARD + ":" + password, "set", KEY, "1")


def test_the_role_of_a_removed_user(shell):
    with Member() as m:
        m.enable_accounts()
        add = "user", "add", "--generate", "--read", KEY, AWKWARD
        m.ctl(*add)
        m.ctl("user", "remove", AWKWARD)
        others = "a", "b", "c"
        for user in others:
            m.ctl("user", "add", "--generate", user)
        for user in others:
            m.ctl("user", "grant", "--roles", AWKWARD, user)
            assert not commands_in(m.ctl(*add, status=1).stderr)
            m.ctl("user", "revoke", "--roles", AWKWARD, user)
        shell.pastes(m.ctl(*add, status=1).stderr, typed="rootpw")
        m.ctl(*add)


def test_open_guests(shell):
    with Member() as m:
        m.put("/k")
        m.ctl("user", "add", "root:rootpw")
        m.ctl("role", "add", "guest")
        m.ctl("role", "grant", "--path", "/*", "--readwrite", "guest")
        for said in m.ctl("auth", "enable").stderr, m.ctl("status", status=None).stderr:
            assert m.get("/k") == "x"
            shell.pastes(said[said.index("Warning: whoever"):], typed="rootpw")
            assert m.ask("GET", "/v2/keys/k").status == 401
            m.ctl("-u", "root:rootpw", "role", "grant", "--path", "/*", "--readwrite", "guest")


def test_guests_that_were_meant_to_read(shell):
    with Member() as m:
        m.put("/k")
        m.ctl("user", "add", "root:rootpw")
        m.ctl("auth", "enable")
        revoke = "-u", "root:rootpw", "role", "revoke", "--path", "/*", "--write", "guest"
        shell.pastes(m.ctl(*revoke, status=1).stderr, typed="rootpw")
        m.ctl(*revoke)
        assert (m.get("/k"), m.ask("DELETE", "/v2/keys/k").status) == ("x", 401)


def test_each_way_to_name_the_cluster(shell):
    with Member() as m:
        for way in ("copse --endpoints %s", "COPSE_ENDPOINTS=%s copse", "COPSE_ENDPOINTS= ETCDCTL_PEERS=%s copse",
                    "COPSE_ENDPOINTS= copse -C %s", "etcdctl --endpoints %s"):
            make_expiring_directory(m)
            line = way % m.url + " " + shlex.join([*PATIENT, "mv", "--replace", KEY, "/moved"])
            shell.pastes(shell.types(line, status=1).stderr)
            shell.types(line)


def test_tls_and_a_password_file(shell):
    m, proxy, over_tls = behind_tls_proxy()
    with m, proxy:
        make_expiring_directory(m)
        m.enable_accounts()
        file = pathlib.Path(m.dir, AWKWARD)
        file.write_text("rootpw", encoding="ascii")
        words = [*over_tls, "-u", "root", "--password-file", str(file), "cp", "-r", KEY, "/copy"]
        said = m.ctl(*words, status=1).stderr
        assert "--no-sync" in said and "rootpw" not in said
        shell.pastes(said)
        m.ctl(*words)


def test_history(shell):
    """Such a server remembers nothing without a rule."""
    with NamedEtcd() as m:
        said = m.ctl("history", KEY, status=4).stderr
        assert "add --keep" in said and not commands_in(said)
        shell.types("echo 1 >k")
        for words in (["push", "-m", "why", shell.home, KEY], ["get", "--at", "1", KEY + "/k"], ["ls", "--at", "1", KEY],
                      ["export", "--at", "1", KEY], ["rollback", KEY]):
            said = m.ctl(*words, status=None).stderr
            assert "the option --keep" in said
            start, = commands_in(said)
            shell.types(start + " history --keep 30d " + shlex.quote(KEY))
            m.ctl("history", "--off", KEY)


def test_members(shell):
    with Member() as m:
        shell.pastes(m.ctl("member", "add", AWKWARD, "http://127.0.0.2:%d" % m.port).stderr)
        assert len(m.members()) == 1
        m.ctl("member", "add", "m2", free_url())
        done = wait_for(lambda: (done := m.ctl("status", status=None)) and "copse member remove" in done.stdout and done, "the remedy")
        start, = commands_in(done.stderr)
        remedy, = commands_in(done.stdout)
        shell.types(start + remedy.removeprefix("copse"))
        assert len(m.members()) == 1


def test_no_password_is_printed(shell):
    host = "127.0.0.1:%d" % refusing_port()
    lists = ("http://kim:sesame@" + host, "http://kim:sesame,sesame@" + host, "kim:sesame@" + host, "http://%s?password=sesame" % host,
             "http://%s/sesame@%s" % (host, host), "http://%s/?token=sesame" % host, 'kim:sesame "sesame@' + host,
             "kim:sesame?sesame@" + host, "http://sesame@" + host)
    with Member() as m:
        lines = ["--debug --endpoints '%s' %s" % (urls, command) for urls in lists for command in ("get /k", "status")]
        lines += ["-ukim:sesame get /k", "get -ukim:sesame /k", "get /k --password=sesame",
                  "--endpoints %s member add m2 http://kim:sesame@%s/path" % (m.url, host),
                  "--endpoints %s user passwd --generate kim:sesame" % m.url]
        for line in lines:
            for program in "copse ", "etcdctl ":
                done = shell.types(program + line, status=None)
                assert done.returncode != 0 and "sesame" not in done.stdout + done.stderr, done
        assert "sesame" not in m.ctl("--debug", "user", "add", "kim:sesame").stderr
        make_expiring_directory(m)
        said = m.ctl("--endpoints", m.url + "/?token=sesame", "mv", KEY, "/moved", status=1).stderr
        assert "sesame" not in said and "invalid endpoint" in shell.pastes(said, status=1).stderr


def test_nothing_unexamined_is_to_be_deleted(_):
    with Member() as m:
        m.put("/locks/other")
        with Background(m.ctl_words("register", "/locks", "1")) as register, Background(m.ctl_words("lock", "/locks", "--", "true")) as lock:
            register.says("is not a lease. Waiting until it has gone")
            lock.says("not a lock. Waiting until it has gone")
        for words in ["rm", "/locks/old-*"], ["set", "/locks/other/k", "1"]:
            assert "copse rm" not in m.ctl(*words, status=4).stderr


def test_only_options_that_the_command_takes_are_advised(shell):
    for line, status in ("restore --address a", 2), ("init --host a", 1), ("--host a init", 2), ("verify --endpionts a", 2):
        said = shell.types("copse " + line, status=status).stderr
        assert "unknown option" in said and "--endpoints" not in said
    for line in "--json get /k", "--no-sync --json get /k":
        said = shell.types("copse " + line, status=2).stderr
        assert "-o json" in said and "copse help options" in said
    assert "--data-dir" in shell.types("copse --datadir backup", status=2).stderr


def test_a_refused_slip_advises_a_refresh(shell):
    with Member() as m:
        m.ctl("set", KEY, "old")
        shell.pastes(m.ctl("updatedir", KEY, "--ttl", "15m", status=1).stderr)
        node = json.loads(m.ctl("-o", "json", "get", KEY).stdout)["node"]
        assert node["value"] == "old" and node["ttl"] > 0


def test_a_typed_server_beats_our_variables(shell):
    """Each line would otherwise write to the other server, or ask the DNS for an invalid name."""
    with Member() as m:
        for variable in "ENDPOINTS=$other", "ENDPOINT=$other", "PEERS=$other", "DISCOVERY_SRV=..", "ENDPOINTS=$other ETCDCTL_ENDPOINTS=$other":
            for option in "--endpoints", "--endpoint", "--peers", "-C":
                shell.types("other=$COPSE_ENDPOINTS; unset COPSE_ENDPOINTS; COPSE_%s copse %s %s %s incr /count" %
                            (variable, shlex.join(PATIENT), option, m.url))
        assert m.get("/count") == "20"
        for start, typed in [("etcdctl", m.url), ("COPSE_ENDPOINTS= ETCDCTL_ENDPOINTS=%s copse" % m.url, shell.other.url)]:
            assert shell.types("%s %s -C %s get /count" % (start, shlex.join(PATIENT), typed)).stdout == "20\n"


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=2, each=Shell))
