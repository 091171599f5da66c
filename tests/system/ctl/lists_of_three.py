#!/usr/bin/env python3
# suites: slow release-address
"""The lists that a user gives have three items here, and the odd one is in each position. membership/join.py does so for --join."""
import contextlib
import itertools
import json
import os
import pathlib
import ssl
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import Member, copse, environment
from lib.ports import refusing_port
from lib.positions import with_odd_one, with_odd_pair


def repeated(option, values):
    return [word for value in values for word in (option, value)]


def store(m, values):
    for key, value in values.items():
        m.put(key, value)


def values_of(export):
    return {line["key"]: line["value"] for line in map(json.loads, export.splitlines()) if "value" in line}


def stored(m, key):
    return values_of(m.ctl("export", "--hidden", key).stdout)


def init(top, *words, status=0):
    done = forks.run([os.environ["COPSE"], "init", "p", *words], environment(), cwd=top)
    assert done.returncode == status, done
    return done


def certified_hosts(top, member):
    certificate = ssl._ssl._test_decode_cert(os.path.join(top, "p", member, "cert.pem"))  # the only decoder in the standard library
    return {host for _, host in certificate["subjectAltName"]}


@contextlib.contextmanager
def checkout(*names):
    with tempfile.TemporaryDirectory() as top:
        for name in names:
            pathlib.Path(top, name).write_text(name, encoding="ascii")
        yield top


def test_init_refuses_a_bad_member(_):
    lists = [(members, reason) for odd, reason in (("admin=10.0.0.9", "uses the name admin"), ("m9=10.0.0.9:70000", "m9="))
             for members in with_odd_one(odd, "m1=10.0.0.1", "m2=10.0.0.2")]
    lists += [(members, "member m1 already") for members in with_odd_pair("m1=10.0.0.1", "m1=10.0.0.2", "m3=10.0.0.3")]
    lists += [(members, "uses ports") for members in with_odd_pair("m1=10.0.0.1", "m2=10.0.0.1:2380", "m3=10.0.0.3")]
    with tempfile.TemporaryDirectory() as top:
        for members, reason in lists:
            assert reason in init(top, *members, status=1).stderr and not os.listdir(top), members


def test_init_gives_extra_hosts_only_to_their_member(_):
    for members in with_odd_one("odd=10.0.0.9,a.test,b.test,c.test", "m1=10.0.0.1", "m2=10.0.0.2"):
        with tempfile.TemporaryDirectory() as top:
            init(top, *members, "--extra-hosts", "x.test,y.test,z.test")
            for name, own in ("odd", "abc"), ("m1", ""), ("m2", ""):
                assert {host[0] for host in certified_hosts(top, name) if host.endswith(".test")} == {*own, *"xyz"}, members
                settings = pathlib.Path(top, "p", name, "copse.yaml").read_text(encoding="utf-8")
                assert all(host in settings for host in ("10.0.0.1", "10.0.0.2", "10.0.0.9")), settings


def test_init_finds_a_member_that_it_has_written_before(_):
    with tempfile.TemporaryDirectory() as top:
        init(top, "m1=10.0.0.1", "m2=10.0.0.2", "m3=10.0.0.3")
        for i in 1, 2, 3:
            assert "member m%d already" % i in init(top, "m%d=10.0.0.9" % i, status=1).stderr
            assert "m%d uses ports" % i in init(top, "m9=10.0.0.%d" % i, status=1).stderr


def test_init_refuses_a_bad_extra_host(_):
    with tempfile.TemporaryDirectory() as top:
        for hosts in map(",".join, with_odd_one("no/host", "a.test", "b.test")):
            for words in ["m1=10.0.0.1," + hosts], ["m1=10.0.0.1", "--extra-hosts", hosts]:
                assert init(top, *words, status=1).stderr and not os.listdir(top), words


def test_export_refuses_a_missing_or_nested_directory(m):
    store(m, {"/e/a/in/k": "1", "/e/b/k": "2"})
    for directories in with_odd_one("/e/missing", "/e/a", "/e/b"):
        assert "/e/missing" in m.ctl("export", *directories, status=4).stderr
    for directories in with_odd_pair("/e/a", "/e/a/in", "/e/b"):
        done = m.ctl("export", *directories, status=1)
        assert "/e/a/in is inside /e/a" in done.stderr and not done.stdout


def test_export_finds_the_hidden_keys_of_each_directory(m):
    visible = {"/h/odd/k": "1", "/h/a/k": "2", "/h/b/k": "3"}
    store(m, {**visible, "/h/odd/_in/k": "4"})
    for directories in with_odd_one("/h/odd", "/h/a", "/h/b"):
        done = m.ctl("export", *directories, status=1)
        assert done.stdout == "" and "/h/odd/_in/k is a hidden key" in done.stderr
        assert values_of(m.ctl("export", "--hidden=false", *directories).stdout) == visible
    for directories in with_odd_pair("/h/odd", "/h/odd/_in", "/h/a"):
        done = m.ctl("export", *directories)
        assert values_of(done.stdout).keys() == {"/h/odd/k", "/h/odd/_in/k", "/h/a/k"}


def test_import_deletes_in_each_exported_directory_and_nowhere_else(m):
    kept = {"/i/odd/k": "1", "/i/a/k": "2", "/i/b/k": "3", "/i/other/k": "4"}
    store(m, kept)
    for directories in with_odd_one("/i/odd", "/i/a", "/i/b"):
        export = m.ctl("export", *directories).stdout
        store(m, {"/i/odd/surplus": "x", "/i/odd/k": "changed"})
        m.ctl("import", "--delete", input=export)
        assert stored(m, "/i") == kept, directories


def test_import_does_not_empty_a_directory_whose_keys_were_renamed(m):
    before = {"/r/odd/k": "1", "/r/a/k": "2", "/r/b/k": "3"}
    store(m, before)
    for directories in with_odd_one("/r/odd", "/r/a", "/r/b"):
        renamed = m.ctl("export", *directories).stdout.replace('"key":"/r/odd', '"key":"/r/new')
        assert "would empty /r/odd" in m.ctl("import", "--delete", input=renamed, status=1).stderr and stored(m, "/r") == before


def test_import_empties_a_directory_that_was_exported_empty(m):
    before = {"/vacant/config/port": "1", "/vacant/version": "2"}
    store(m, before)
    m.ctl("mkdir", "/vacant/blocked")
    for keys in with_odd_one("/vacant/blocked", "/vacant/config", "/vacant/version"):
        exported = m.ctl("export", *keys).stdout
        m.put("/vacant/blocked/stale")
        m.ctl("import", "--delete", input=exported)
        assert m.ctl("export", *keys).stdout == exported


def test_import_writes_nothing_if_a_line_is_bad(m):
    store(m, {"/l/file": "1"})
    good = '{"key":"/l/a","value":"1"}', '{"key":"/l/z","value":"1"}'
    for odd in '{"key":"/l/m","value":1,', '{"key":"/l/file/below","value":"1"}':
        for lines in with_odd_one(odd, *good):
            assert m.ctl("import", input="\n".join(lines), status=None).returncode != 0 and stored(m, "/l") == {"/l/file": "1"}, lines
    for lines in with_odd_pair(good[0], good[0].replace("1", "2"), good[1]):
        assert "is already on line" in m.ctl("import", input="\n".join(lines), status=1).stderr
        assert stored(m, "/l") == {"/l/file": "1"}, lines


def test_the_only_live_endpoint_is_found(m):
    dead = ["http://127.0.0.1:%d" % refusing_port() for _ in range(2)]
    for endpoints in map(",".join, with_odd_one(m.url, *dead)):
        for options in [], ["--no-sync"]:
            value = endpoints + "".join(options)
            assert copse("--endpoints", endpoints, *options, "set", "/live", value) == (0, value + "\n")
            assert copse("--endpoints", endpoints, *options, "get", "/live") == (0, value + "\n")


def test_a_bad_endpoint_is_refused(m):
    for endpoints in map(",".join, with_odd_one("http://127.0.0.1:port", m.url, m.url)):
        code, text = copse("--endpoints", endpoints, "set", "/never", "x")
        assert code != 0 and "invalid port" in text and m.node("/never") is None


def test_the_later_layer_wins(m):
    """Each pair of layers has a key of its own, so the result shows their whole order."""
    store(m, {"/o/base/%s" % key: "base" for key in ("a", "b", "c", "ab", "ac", "bc", "none")})
    store(m, {"/o/%s/%s" % (layer, key): layer for key in ("a", "b", "c", "ab", "ac", "bc") for layer in key})
    for layers in itertools.permutations("abc"):
        done = m.ctl("pull", "--format", "json", *repeated("--layer", ["/o/" + layer for layer in layers]), "/o/base", "-")
        winners = {key: max(key, key=layers.index) for key in ("a", "b", "c", "ab", "ac", "bc")}
        assert json.loads(done.stdout) == {**winners, "none": "base"}, layers


def test_only_an_optional_layer_may_be_missing(m):
    store(m, {"/m/base/k": "1", "/m/a/a": "2", "/m/b/b": "3"})
    for layers in with_odd_one("/m/missing", "/m/a", "/m/b"):
        pull = ["pull", "--format", "json", *repeated("--layer", layers), "/m/base", "-"]
        done = m.ctl(*pull, *repeated("--optional", ["/m/a", "/m/b"]), status=None)
        assert done.returncode != 0 and "/m/missing" in done.stderr and not done.stdout
        for optional in with_odd_one("/m/missing", "/m/a", "/m/b"):
            assert json.loads(m.ctl(*pull, *repeated("--optional", optional)).stdout) == {"k": "1", "a": "2", "b": "3"}


def test_each_pattern_of_push_excludes(m):
    with checkout("a.conf", "b.tmp") as top:
        for patterns in with_odd_one("*.tmp", "*.bak", "*.old"):
            store(m, {"/x/stays.tmp": "1", "/x/goes": "2"})
            m.ctl("push", "--delete", *repeated("--exclude", patterns), top, "/x")
            assert stored(m, "/x") == {"/x/a.conf": "a.conf", "/x/stays.tmp": "1"}, patterns


def test_each_pattern_of_pull_excludes_or_sets_a_mode(m):
    store(m, {"/p/run.sh": "1", "/p/plain": "2"})
    for patterns, modes in zip(with_odd_one("*.tmp", "*.bak", "*.old"), with_odd_one("*.sh=750", "*.key=600", "*.pem=640")):
        with checkout("own.tmp") as dest, tempfile.TemporaryDirectory() as state:
            m.ctl("pull", "--state-dir", state, *repeated("--exclude", patterns), *repeated("--mode", modes), "/p", dest)
            assert sorted(os.listdir(dest)) == ["own.tmp", "plain", "run.sh"], patterns
            assert os.stat(dest + "/run.sh").st_mode & 0o777 == 0o750, modes


def test_a_transaction_needs_each_condition_and_each_operation(m):
    before = {"/t/a": "1", "/t/b": "2", "/t/c": "3"}
    store(m, before)
    holding = [{"key": key, "value": value} for key, value in before.items()]
    writes = [{"action": "set", "key": key, "value": "new"} for key in ("/t/a", "/t/b")]
    refused = [{"if": tests, "then": writes} for tests in with_odd_one({"key": "/t/c", "value": "no"}, *holding[:2])]
    refused += [{"then": ops} for ops in with_odd_one({"action": "create", "key": "/t/c", "value": "new"}, *writes)]
    for transaction in refused:
        assert "/t/c" in m.ctl("txn", input=json.dumps(transaction), status=4).stderr and stored(m, "/t") == before, transaction


def test_a_write_needs_each_lock_of_the_fence(m):
    held = ["%s@%d" % (key, m.put(key)) for key in ("/f/a", "/f/b", "/f/c")]
    for locks in with_odd_one("/f/c@1", *held[:2]):
        m.ctl("set", "/f/k", "1", env=environment(COPSE_FENCE="\n".join(locks)), status=4)
        assert m.node("/f/k") is None, locks
    m.ctl("set", "/f/k", "1", env=environment(COPSE_FENCE="\n".join(held)))


def test_a_user_gets_and_loses_each_role(m):
    def roles():
        return sorted(role["role"] for role in m.read("/v2/auth/users/ann").get("roles") or [])

    m.ctl("user", "add", "ann:annpw")
    for role in "a", "b", "c", "other":
        m.ctl("role", "add", role)
    m.ctl("user", "grant", *repeated("--roles", "abc"), "ann")
    for names in with_odd_one("other", "a", "b"):
        assert m.ctl("user", "revoke", *repeated("--roles", names), "ann", status=None).returncode != 0 and roles() == ["a", "b", "c"]
    m.ctl("user", "revoke", *repeated("--roles", "abc"), "ann")
    assert roles() == []


def test_a_misspelt_role_is_named(m):
    m.ctl("user", "add", "bob:bobpw")
    m.ctl("role", "add", "deploy")
    for names in with_odd_one("deplyo", "root", "deploy"):
        done = m.ctl("user", "grant", *repeated("--roles", names), "bob")
        assert done.stderr.startswith("Warning: there is no role deplyo,") and done.stderr.count("\n") == 1
        m.ctl("user", "revoke", *repeated("--roles", names), "bob")


def test_the_server_refuses_a_bad_url(_):
    good = "http://127.0.0.1:1", "http://127.0.0.1:2"
    for flag in "--listen-client-urls", "--listen-peer-urls", "--listen-metrics-urls", "--advertise-client-urls", "--join":
        for urls in map(",".join, with_odd_one("ftp://127.0.0.1:3", *good)):
            code, text = copse("serve", "--print-config", "--advertise-client-urls", good[0], flag, urls)
            assert code == 2 and flag in text and "ftp://127.0.0.1:3" in text


def test_the_server_finds_itself_among_the_founders(_):
    own = "--name", "own", "--initial-advertise-peer-urls", "http://127.0.0.1:3"
    others = "a=http://127.0.0.1:1", "z=http://127.0.0.1:2"
    with tempfile.TemporaryDirectory() as top:
        def check(founders):
            return copse("serve", "--print-config", *own, "--data-dir", top + "/data", "--initial-cluster", ",".join(founders))

        for founders in with_odd_one("own=http://127.0.0.1:3", *others):
            assert check(founders)[0] == 0
        for founders in with_odd_one("own=http://127.0.0.1:4", *others) + with_odd_pair("own=" + own[3], "twin=" + own[3], others[0]):
            assert check(founders)[0] == 2


if __name__ == "__main__":
    with Member() as member:
        status = run(args=[member])
    sys.exit(status)
