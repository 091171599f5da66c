#!/usr/bin/env python3
# suites: address release long
"""`export` and `import`: trees copied between copse and etcd, in both directions; an import that is killed, refused or cut; and
what --delete must leave alone."""
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from urllib.parse import quote, urlencode, urlsplit

from lib import forks
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import PATIENT, Etcd, Member, copse
from lib.mock import Mock
from lib.plain_program import plain_program
from system.ctl.helpers.meddler import Meddler, refusing

COPSE = os.environ.get("COPSE")
NAMES = ["a", "b", "a-b", "x y", "é", "<&>", "%41", "\\u00fc", "\"", "1"]
VALUES = ["", "1", "two\nlines", "é\u2028\U0001f600", "<&>\"\\", "\x01\x7f", "\ufffd", "v" * 3000]


def kinds():
    """Pairs of servers to copy between."""
    if shutil.which("etcd") is None:
        print("no etcd here: only copse is tried")
        return [(Member, Member)]
    return [(Member, Member), (Etcd, Member), (Member, Etcd)]


def client(server, *words, text=None, status=0, env=None):
    """Output and messages of a command."""
    url = server if isinstance(server, str) else "http://127.0.0.1:%d" % server.port
    done = forks.run([COPSE, "--no-sync", "--endpoints", url] + list(words), env, input=text, timeout=PATIENCE_S)
    assert done.returncode == status, (words, done.returncode, done.stdout[-500:], done.stderr[-1000:])
    return done.stdout, done.stderr


def exported(server, *dirs):
    return client(server, "export", *dirs)[0]


def counts(line):
    """{"written": 3, ...} of the summary."""
    return {name: int(number) for number, name in (part.split() for part in line.strip().split(", "))}


def put(server, key, **form):
    status, body = server.ask("PUT", "/v2/keys" + quote(key), urlencode(form))
    assert status in (200, 201), (key, form, status, body)


def fill(server, rng, keys, names):
    """A random tree; where a name is taken by the other kind, the write is refused."""
    for _ in range(keys):
        key = "".join("/" + rng.choice(names) for _ in range(rng.randint(1, 4)))
        form = {"dir": "true"} if rng.random() < 0.2 else {"value": rng.choice(VALUES)}
        if rng.random() < 0.2:
            form["ttl"] = rng.randint(1000, 9000)
        server.ask("PUT", "/v2/keys" + quote(key), urlencode(form))


def shown(server):
    """All keys that listings show: value, kind, and whether they expire."""
    found, waiting = {}, [json.loads(server.ask("GET", "/v2/keys/?recursive=true")[1])["node"]]
    while waiting:
        node = waiting.pop()
        waiting += node.get("nodes", [])
        found[node.get("key", "/")] = (node.get("value"), node.get("dir"), "expiration" in node)
    return found


def test_random_trees():
    for seed, (kind, other) in enumerate(kinds()):
        rng = random.Random(seed)
        with kind() as a, other() as b:
            for _ in range(3):
                fill(a, rng, 60, NAMES + ["_h"])
                fill(b, rng, 40, NAMES)
                text = exported(a, "--hidden=false")
                preview = json.loads(client(b, "-o", "json", "import", "--delete", "--dry-run", text=text)[0])
                changes, done = preview.pop("changes"), counts(client(b, "import", "--delete", text=text)[0])
                assert preview == done and len(changes) == done["written"] + done["refreshed"] + done["deleted"], (preview, done)
                got, wanted = shown(b), shown(a)
                assert got == wanted, (seed, sorted(set(got.items()) ^ set(wanted.items()), key=str))
                again = counts(client(b, "import", "--delete", text=text)[0])
                assert (again["written"], again["refreshed"], again["deleted"]) == (0, 0, 0), again


def test_a_directory_with_a_nul_in_its_name_is_compared():
    text = "".join(json.dumps({"key": "/a\0b/" + name, "value": "1"}) + "\n" for name in "xy")
    with Member() as m:
        put(m, "/a", value="other")
        assert client(m, "import", text=text)[0].startswith("2 written")
        assert client(m, "import", text=text)[0].startswith("0 written")


def test_hidden_directories_are_named():
    with Member() as a, Member() as b:
        put(a, "/app/_secret/x", value="1")
        put(a, "/app/y", value="2")
        text = exported(a, "/app", "/app/_secret")
        assert [json.loads(line) for line in text.splitlines()] == [
            {"key": "/app/y", "value": "2"}, {"exported": "/app"},
            {"key": "/app/_secret/x", "value": "1"}, {"exported": "/app/_secret"}], text
        assert client(b, "import", text=text)[0].startswith("2 written")
        assert exported(b, "/app", "app/_secret/") == text
        assert "name only one of them" in client(a, "export", "/app", "/", status=1)[1]
        assert "Key not found" in client(a, "export", "/none", status=4)[1]


def test_an_import_spares_locks_behind_a_gateway_that_hides_the_leases():
    with Member() as m, refusing(m, "GET /v2/leases") as gateway:
        put(m, "/app/k", value="1")
        text = exported(m, "/app")
        put(m, "/app/run/old", value="1")
        assert m.ask("POST", "/v2/leases/app/run/lock", "ttl=900&value=held").status == 201
        done = gateway.ctl("import", "--delete", input=text)
        assert counts(done.stdout)["deleted"] == 1 and done.stderr == "not deleted, a lock or a registered service holds it: /app/run/lock\n"
        assert (m.get("/app/run/old"), m.get("/app/run/lock")) == (None, "held")


def test_an_import_asks_only_for_keys():
    """So it works behind a gateway that passes nothing else, whatever that answers, and for an account with one directory."""
    text = '{"key":"/app/a","value":"new","ttl":900}\n{"key":"/app/b","value":"old","ttl":900}\n{"exported":"/app"}\n'
    others = []
    with Member() as m, Meddler(m, lambda line: None if " /v2/keys" in line else others.append(line) or (502,)) as gateway:
        for key in "abc":
            put(m, "/app/" + key, value="old", ttl=300)
        m.enable_accounts(app=(["/app/*"], ["/app/*"]))
        done = gateway.ctl("-u", "app:apppw", "import", "--delete", input=text)
        assert (done.stdout, done.stderr, others) == ("1 written, 1 refreshed, 1 deleted, 0 unchanged, 0 expired\n", "", [])


def test_a_directory_of_hidden_keys_replaces_a_value():
    with Member() as m:
        put(m, "/app/d/_a", value="1")
        put(m, "/app/d/e/_b", value="2")
        text = exported(m, "--hidden", "/app")
        m.ctl("rm", "-r", "/app/d")
        put(m, "/app/d", value="in the way")
        assert "needs a directory there" in client(m, "import", text=text, status=1)[1]
        assert "Not a directory" in client(m, "import", text=text.splitlines()[0], status=4)[1] and m.get("/app/d") == "in the way"
        client(m, "import", "--delete", text=text)
        assert exported(m, "--hidden", "/app") == text


def test_an_export_goes_on_if_only_the_list_of_hidden_keys_is_forbidden():
    with Member() as m:
        put(m, "/app/k", value="1")
        for response, status in ((403, ""), 0), ((500, ""), 4):
            with Meddler(m, lambda line, response=response: response if "hidden" in line else None) as gateway:
                assert ("/app/k" in gateway.ctl("export", "/app", status=status).stdout) == (status == 0)


def test_hidden_keys_are_left_out_or_carried_by_choice():
    with Member() as a, Member() as b:
        client(a, *PATIENT, "history", "--keep", "1d", "/app")
        for key in "/app/certs/_.example.com.crt", "/app/_dir/x", "/app/y":
            put(a, key, value="1")
        at = str(a.put("/app/_dir/_bytes", "%FF"))
        for words, key in (["/app"], "/app/_dir/_bytes"), (["--at", at, "/app/y", "/app/certs"], "/app/certs/_.example.com.crt"):
            text, refusal = client(a, "export", *words, status=1)
            assert not text and key + " is a hidden key; add --hidden to export such keys, or --hidden=false" in refusal, refusal
            assert refusal.count("is a hidden key") == 1
        assert exported(a, "--hidden=false", "/app").count('"value"') == exported(a, "/app/y").count('"value"') == 1
        put(a, "/queue/job", value="1")
        assert a.ask("POST", "/v2/leases/queue/_lock", "ttl=900").status < 300
        put(a, "/queue/_copse-reserved", value="1")
        assert "/queue/job" in exported(a, "/queue")
        client(a, *PATIENT, "history", "--keep", "1d", "/queue")
        held = a.ask("POST", "/v2/leases/queue/_ended", "ttl=900").json["node"]["createdIndex"]
        assert a.ask("DELETE", "/v2/leases/queue/_ended?createdIndex=%d" % held).status == 200
        assert "/queue/job" in exported(a, "--at", str(held), "/queue")
        assert "name only one" in client(a, "export", "--hidden", "/app", "/app/_dir", status=1)[1]
        text, summary = client(a, "export", "--hidden", "/app")
        assert "4 lines; hidden keys (_name) included" in summary and exported(a, "--hidden", "--at", at, "/app") == text, summary
        assert client(b, "import", text=text)[0].startswith("4 written") and exported(b, "--hidden", "/app") == text
        put(b, "/app/_own", value="1")
        assert client(b, "import", "--delete", text=text)[0].startswith("0 written, 0 refreshed, 0 deleted")
    if shutil.which("etcd"):
        with Etcd() as etcd:
            put(etcd, "/app/_x", value="1")
            text, refusal = client(etcd, "export", "--hidden", status=4)
            assert not text and "cannot list hidden keys" in refusal, refusal
            assert "_x" not in exported(etcd)


def test_a_queue_above_the_index_is_refused():
    with Member() as b:
        def load(number, *options, name="%020d", status=0):
            text = json.dumps({"key": "/jobs/" + name % number, "value": "x"}) + "\n"
            return client(b, "import", *options, text=text, status=status)[1]
        assert load(b.index() + 1) == load(1000, name="%d") == load(1000, name="a%020d") == ""
        index = b.index()
        for options, name in ([], "%020d"), (["--dry-run"], "%020d"), ([], "%020d/part"):
            assert "looks like a job of a queue" in load(index + 2, *options, name=name, status=1) and b.index() == index
        assert load(1000, "--force") == load(1000) == "" and b.get("/jobs/%020d" % 1000) == "x"


def test_bytes_are_carried():
    """etcd cannot send them, and no server lists such names: those keys are named, and left alone."""
    for kind, _ in kinds()[:2]:
        with kind() as a, Member() as b:
            a.put("/bytes", "%FF%00%0A")
            a.put("/d/%FFname")
            b.put("/bytes", "own")
            text, messages = client(a, "export", status=4)
            assert "the export lacks the keys" in messages
            notes = client(b, "import", "--delete", text=text)[1]
            for key in ["/d/\ufffdname"] + ["/bytes"] * (kind is Etcd):
                assert "left out, not UTF-8: %s\n" % key in messages and "omits it: %s\n" % key in notes, (messages, notes)
            assert b.ask("GET", "/v2/keys/bytes?raw").body == (b"own" if kind is Etcd else b"\xff\0\n")
            assert client(b, "import", text=text)[0].startswith("0 written")


def test_the_largest_values_are_carried():
    """They do not fit into a form. etcd must refuse them, and not store an empty value."""
    values = {"/text": b"x" * (10 << 20), "/escaped": b"\xff" + b"&" * (4 << 20)}
    with Member() as a, Member() as b:
        for key, value in values.items():
            assert a.ask("PUT", "/v2/keys%s?raw&ttl=9000" % key, value).status < 300
        text = a.ctl("export").stdout
        b.ctl("import", input=text)
        assert all(b.ask("GET", "/v2/keys%s?raw" % key).body == value for key, value in values.items())
        assert "ttl" in b.node("/text")
        beyond = json.dumps({"key": "/beyond", "value": "x" * ((10 << 20) + 1)})
        check_refusal(b, '{"key":"/a","value":"1"}\n%s\n{"exported":"/"}' % beyond, "line 2: the value of /beyond is larger than 10 MiB")
    if Etcd.program:
        with Etcd() as etcd:
            assert etcd.ctl("import", input=text, status=None).returncode != 0
            assert list(shown(etcd)) == ["/"]


def test_input_as_people_save_it():
    with Member() as m:
        for key, value in ("/a/b", "é\U0001f600\r\n"), ("/a/long", "v" * 600000), ("/c", ""):
            put(m, key, value=value)
        put(m, "/empty", dir="true")
        text, path = exported(m), pathlib.Path(m.dir, "saved")
        lines = [json.loads(line) for line in text.splitlines()]
        untidy = "\ufeff\r\n" + text.replace("\n", " \r\n \r\n")
        for saved in (untidy.encode(), untidy.encode("utf-16-le"), json.dumps(lines, indent=2).encode(),
                      "\n".join(json.dumps(line, indent=2) for line in lines).encode(), m.ask("GET", "/v2/keys/?recursive=true").body):
            path.write_bytes(saved)
            assert client(m, "import", str(path))[0] == "0 written, 0 refreshed, 0 deleted, 4 unchanged, 0 expired\n", saved[:80]
        for other in (m.ask("GET", "/v2/backup").text, '[{"key":"a/b","flags":0,"value":"MQ=="}]', '{\n "port": 80\n}', "port: 80",
                      m.ask("GET", "/v2/keys/?recursive=true&keys").text, m.ask("GET", "/v2/keys/?depth=1").text,
                      m.ask("DELETE", "/v2/keys/c").text):
            path.write_text(other, encoding="utf-8")
            assert "import takes lines such as" in client(m, "import", str(path), status=1)[1], other[:80]
        for encoding in "utf-8-sig", "utf-16":
            path.write_text('\r\n{"then": [{"action": "set", "key": "/t", "value": "%s"}]} \r\n' % encoding, encoding=encoding)
            client(m, "txn", str(path))
            assert m.get("/t") == encoding


def test_many_keys_go_in_transactions():
    """Also deletions and keys with a ttl. Binary values go alone."""
    text = "".join('{"key":"/k%d","value":"%d","ttl":900}\n' % (n, n) for n in range(300)) + '{"key":"/k1b","value64":"/w=="}'
    with Member() as m:
        out, requests = client(m, "--debug", "import", text=text)
        assert (counts(out)["written"], requests.count("-X POST"), requests.count("-X PUT")) == (301, 3, 1), out
        assert all(node == (key[2:], None, True) for key, node in shown(m).items() if key[2:].isdigit())
        out, requests = client(m, "--debug", "import", "--delete", text='{"exported":"/"}')
        assert (counts(out)["deleted"], requests.count("-X POST"), list(shown(m))) == (301, 3, ["/"]), out


def test_escapes_count_for_the_size_of_a_transaction():
    """A control character takes six bytes in JSON, and nginx refuses more than 1 MiB by default."""
    def gateway(request):
        sizes[request.command].append(len(request.body))
        response = server.ask(request.command, request.path, request.body or None, dict(request.headers))
        request.reply(response.status, response.text)

    values = {"/%03d" % n: "\1" * (2000 + n) for n in range(300)}
    text = "".join(json.dumps({"key": key, "value": value}) for key, value in values.items()) + '{"key":"/100b","value64":"/w=="}'
    sizes = {"GET": [], "POST": [], "PUT": []}
    with Member() as server, Mock(gateway) as mock:
        assert counts(client(mock.url, *PATIENT, "import", text=text)[0])["written"] == 301
        assert {node["key"]: node["value"] for node in server.node("/")["nodes"] if node["key"] != "/100b"} == values
    assert max(sizes["POST"]) <= 512 << 10 and len(sizes["PUT"]) == 1, sizes


def test_little_is_under_way():
    """More would hold up the heartbeats and locks of a cluster with slow links. A larger value goes alone."""
    def slow_link(request):
        if request.body:
            under_way.append(len(request.body))
            moments.append(under_way.copy())
            wait_for(lambda: len(moments) > 1, "the client sends one write at a time")
            time.sleep(0.2)
            under_way.remove(len(request.body))
        response = server.ask(request.command, request.path, request.body or None, dict(request.headers))
        request.reply(response.status, response.text)

    for sizes in [20000] * 250, [300000] * 20:  # in transactions, and one by one
        sizes[len(sizes) // 2] = 3 << 20
        text = "".join('{"key":"/%03d","value":"%s"}' % (n, "v" * size) for n, size in enumerate(sizes))
        under_way, moments = [], []
        with Member() as server, Mock(slow_link) as mock:
            client(mock.url, *PATIENT, "import", text=text)
            assert [len(node["value"]) for node in server.node("/?sorted=true")["nodes"]] == sizes
        assert max(sum(bodies) for bodies in moments if len(bodies) > 1) < 2400000


def test_the_past_is_exported():
    """Also after backup and restore."""
    with Member() as m:
        m.ask("PUT", "/v2/history/app")
        m.put("/app/text", "1")
        index, then = str(m.put("/app/bytes", "%FF")), exported(m, "/app")
        m.ask("DELETE", "/v2/keys/app?recursive=true")
        assert exported(m, "--at", index, "/app") == then
        assert client(m, "export", "--at", "soon", status=1)[0] == client(m, "export", "--at", "1", "/", status=4)[0] == ""
        backup, restored = m.dir + "/backup", m.dir + "/restored"
        assert copse("backup", "--data-dir", m.data, "--backup-dir", backup)[0] == 0
        assert "history in it: 1 rules, 3 changes" in copse("verify", backup)[1]
        assert copse("restore", backup, "--data-dir", restored)[0] == 0
        with Member("--data-dir", restored) as other:
            assert exported(other, "--at", index, "/app") == then


def test_only_the_rest_is_written():
    with Member() as a, Member() as b:
        for n in range(20):
            put(a, "/k%d" % n, value=n)
        put(a, "/brief", value="v", ttl=1000)
        put(a, "/d", dir="true", ttl=1000)
        put(a, "/d/x", value="v")
        first = counts(client(b, "import", text=exported(a))[0])
        assert first == {"written": 23, "refreshed": 0, "deleted": 0, "unchanged": 0, "expired": 0}, first
        put(a, "/k1", value="new")
        put(a, "/brief", ttl=5000, refresh="true", prevExist="true")
        put(a, "/d", dir="true", prevExist="true")
        a.ask("DELETE", "/v2/keys/k2")
        lines = exported(a)
        later = counts(client(b, "import", "--delete", text=lines)[0])
        assert later == {"written": 1, "refreshed": 2, "deleted": 1, "unchanged": 19, "expired": 0}, later
        assert shown(a) == shown(b)
        old = '{"key":"/old","value":"","expiration":"2001-01-01T00:00:00Z"}\n'
        assert counts(client(b, "import", text=old)[0])["expired"] == 1


def test_dry_run():
    with Member() as m:
        for key in "changes", "gains", "kind/x", "old", "same", "_hidden":
            put(m, "/app/" + key, value="1")
        put(m, "/app/dir", dir="true", ttl=900)
        for key in "keeps", "loses":
            put(m, "/app/" + key, value="1", ttl=900)
        lines = [{"key": "/app/" + key, "value": value, **more} for key, value, more in (
            ("_hidden", "2", {}), ("changes", "2", {}), ("dir/new", "1", {"ttl": 900}), ("gains", "1", {"ttl": 900}), ("kind", "1", {}),
            ("keeps", "2", {"expiration": m.node("/app/keeps")["expiration"]}), ("loses", "1", {}), ("same", "1", {}))]
        text, before = json.dumps(lines + [{"exported": "/app"}]), m.index()
        out, messages = client(m, "import", "--delete", "--dry-run", "--diff", text=text)
        assert re.sub(r"\d{3}s", "Ns", out).splitlines() == [
            '~ /app/_hidden "1" -> "2"', '~ /app/changes "1" -> "2"', "~ /app/dir (TTL Ns -> none)", '+ /app/dir/new "1" (TTL Ns)',
            '~ /app/gains "1" (TTL none -> Ns)', '~ /app/keeps "1" -> "2"', "- /app/kind", '+ /app/kind "1"', "- /app/kind/x",
            '~ /app/loses "1" (TTL Ns -> none)', "- /app/old"] and messages == "", (out, messages)
        assert "/app/kind is a directory" in client(m, "import", "--dry-run", text=text, status=1)[1]
        assert m.index() == before


def test_killed_half_way():
    """What an import leaves behind is no obstacle to the next one."""
    keys = 3000
    text = "".join('{"key":"/d%d/k%d","value":"%s"}\n' % (n % 50, n, "v" * 100) for n in range(keys)) + '{"exported":"/"}\n'
    with Member() as b, tempfile.TemporaryFile() as f:
        put(b, "/old", value="1")
        f.write(text.encode())
        f.seek(0)
        importer = subprocess.Popen([COPSE, "--endpoints", "http://127.0.0.1:%d" % b.port, "import", "--delete"], stdin=f,
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(lambda: len(shown(b)) > 10, "the first keys")
        importer.kill()
        importer.wait()
        got = counts(client(b, "import", "--delete", text=text)[0])
        assert got["written"] + got["unchanged"] == keys, got
        assert got["unchanged"] > 0 and len(shown(b)) == keys + 51, got


def test_bad_input_changes_nothing():
    """Each message says which line, and that nothing was written."""
    good = '{"key":"/new","value":"1"}\n'
    with Member() as b:
        put(b, "/a", value="1")
        put(b, "/d/x", value="1")
        before = b.index()
        for words, text, message in (
                ((), good + '{"key":"/b","value":"1",}', "line 2: invalid character '}'"),
                ((), good + '{"key":"/b","val', "line 2: unexpected end of JSON input"),
                ((), good + '{"key":"/b","valu":"1"}', 'line 2: unknown member "valu"'),
                ((), good + good, "line 2: /new is already on line 1"),
                ((), good + '{"key":"/d","value":"1"}', "line 2: on the server /d is a directory, but the input needs a file"),
                ((), good + '{"key":"/a/b","value":"1"}', "line 2: on the server /a is a file"),
                (("--delete",), "", "--delete needs the complete output of copse export"),
                (("--delete",), good, "--delete needs the complete output of copse export"),
                (("/no/such/file",), "", "open /no/such/file: No such file or directory")):
            _, messages = client(b, "import", *words, text=text, status=1)
            assert message in messages and messages.endswith("; nothing was written\n") and '"exported"' not in messages, messages
        for empty in "", " \n", "[]":
            assert "the input is empty" in client(b, "import", text=empty, status=1)[1]
        assert b.index() == before


def test_renamed_keys_do_not_empty_their_source():
    with Member() as m:
        put(m, "/qa", dir="true", ttl=9000)
        for key in "/qa/host", "/other/host", "/motd":
            put(m, key, value="1")
        text, before = exported(m, "/qa", "/other", "/motd"), m.index()
        for old, new in ('"key":"/qa', '"key":"/qa2'), ("/qa/", "/dev/"):  # the second leaves the line of /qa itself
            refusal = client(m, "import", "--delete", text=text.replace(old, new), status=1)[1]
            assert "would empty /qa:" in refusal and "copse mv" in refusal, refusal
        assert client(m, "import", "--delete", text=text)[1] == "" and m.index() == before
        client(m, "import", text=text.replace("/qa/", "/dev/"))
        client(m, "import", "--delete", text=text.replace("/qa", "/test"))
        assert [m.get(top + "/host") for top in ("/qa", "/dev", "/test")] == ["1"] * 3
        expired = '{"key":"/dev/host","value":"1","expiration":"2001-01-01T00:00:00Z"} {"exported":"/dev"} {"key":"/motd","value":"1"}'
        for top, text in ("/dev", expired), ("/test", '{"key":"/test","dir":true} {"exported":"/test"}'):
            assert client(m, "import", "--delete", text=text)[1] == "" and m.get(top + "/host") is None


def test_many_joined_exports_are_checked_quickly():
    """The check for renamed keys must not compare each key with each exported directory."""
    def processor_s(text):
        with tempfile.TemporaryFile("w+") as file:
            file.write(text)
            file.seek(0)
            with subprocess.Popen([COPSE, "import", "--delete"], stdin=file, stderr=subprocess.PIPE, text=True) as p:
                assert "would empty /gone:" in p.stderr.read()
                usage = os.wait4(p.pid, 0)[2]
        return usage.ru_utime + usage.ru_stime

    keys = "".join('{"key":"/d%05d/k","value":""}\n' % i for i in range(20000)) + '{"key":"/outside","value":""}\n'
    ends, gone = "".join('{"exported":"/d%05d"}\n' % i for i in range(20000)), '{"exported":"/gone"}\n'
    assert processor_s(keys + ends + gone) < 10 * processor_s(keys + gone) + 0.5


def test_delete_stays_within():
    """Only what a complete listing shows to be gone is deleted, and nothing that somebody has just written."""
    with Member() as a, Member() as b:
        put(a, "/app/x", value="1")
        for key in "/app/x", "/app/old/y", "/app/_hidden/z", "/app/dir/_z", "/other":
            put(b, key, value="1")
        out, messages = client(b, "import", "--delete", text=exported(a, "/app"))
        assert counts(out)["deleted"] == 2, out
        assert messages == "not deleted: /app/dir: not empty; keys that begin with _ are not listed\n", messages
        assert b.ask("GET", "/v2/keys/app/_hidden/z")[0] == 200 and b.ask("GET", "/v2/keys/other")[0] == 200


def take_lease(server, key):
    assert server.ask("POST", "/v2/leases" + key, "ttl=900&value=holder").status == 201


def check_refusal(server, text, reason):
    """Both the import and its dry run refuse TEXT, and nothing is written."""
    index = server.index()
    for dry_run in ["--dry-run"], []:
        out, messages = client(server, "import", "--delete", *dry_run, text=text, status=1)
        assert out == "" and reason in messages and messages.endswith("; nothing was written\n"), messages
    assert server.index() == index


def test_live_leases_are_not_overwritten():
    with Member() as m:
        take_lease(m, "/app/lock")
        m.ctl("set", "--lease", "/app/lock", "/app/bound", "1")
        put(m, "/app/session", value="1", ttl=900)
        text, held = exported(m, "/app"), [m.node("/app/lock"), m.node("/app/bound")]
        edited = text.replace('"1"', '"2"')
        note = "not written, a lock or a registered service holds it: /app/bound\n"
        assert client(m, "import", "--dry-run", "--diff", text=edited) == ('~ /app/session "1" -> "2"\n', note)
        assert client(m, "import", text=edited) == ("1 written, 0 refreshed, 0 deleted, 2 unchanged, 0 expired\n", note)
        assert [m.node("/app/lock"), m.node("/app/bound")] == held

        client(m, "import", text=text.replace("/app", "/copy"))
        assert "ttl" in m.node("/copy/lock")
        client(m, "import", "--delete", text='{"key":"/app/lock","value":"permanent"}\n{"exported":"/app"}')
        assert m.get("/app/lock") == "permanent"


def test_a_directory_with_a_lease_in_it_gets_its_ttl():
    with Member() as m:
        take_lease(m, "/app/lock")
        client(m, "import", text='{"key":"/app","dir":true,"ttl":900}')
        assert "ttl" in m.node("/app") and m.get("/app/lock") == "holder"


def test_live_leases_are_not_deleted():
    mark = '{"exported":"/app"}\n'
    with Member() as m:
        take_lease(m, "/app/up/web1")
        for key in "/app/up/web", "/app/up/web10":
            put(m, key, value="1", ttl=900)
        for key in "/app/up", "/app/up/web1/port":
            check_refusal(m, '{"key":"%s","value":"1"}\n' % key + mark, "a lock or a registered service is in the way")
        out, messages = client(m, "import", "--delete", text=mark)
        assert counts(out)["deleted"] == 2 and m.get("/app/up/web1") == "holder"
        assert messages == "not deleted, a lock or a registered service holds it: /app/up/web1\n"


def test_a_value_replaces_a_directory_wholly_or_not_at_all():
    text = "".join('{"key":"/_app/%s","value":"1"}\n' % name for name in "abc") + '{"exported":"/_app"}'
    for kind in {a for a, _ in kinds()}:
        with kind() as server:
            for key in "a/x", "b/deep/x", "c/x_y", "_beside":
                put(server, "/_app/" + key, value="old")
            obstacles = {"a/_note": "/_app/a/_note, whose name is hidden", "b/deep/_note": "/_app/b/deep/_note", "c/%FF": "not UTF-8"}
            for key, reason in obstacles.items() if kind is Member else ():
                assert server.ask("PUT", "/v2/keys/_app/" + key, "value=1").status == 201
                check_refusal(server, text, reason)
                assert server.ask("DELETE", "/v2/keys/_app/" + key).status == 200
            client(server, "import", "--delete", text=text)
            assert [server.get("/_app/" + name) for name in ("a", "b", "c", "_beside")] == ["1", "1", "1", "old"]


def test_refused_by_the_server():
    with Member("--auth-guest", "open") as b:
        lines = ['{"key":"/k%d","value":"1"}\n' % n for n in range(300)]
        lines[17] = '{"key":"/%s","value":"1"}\n' % ("x" * 17000)
        _, messages = client(b, "import", text="".join(lines) + '{"exported":"/"}', status=4)
        assert "Error:  line 18: the server responded with HTTP status 414: " in messages and " of 300 lines done; run it again after the fix\n" in messages, messages
        user = json.dumps({"user": "root", "password": "r"})
        assert b.ask("PUT", "/v2/auth/users/root", user)[0] == 201 and b.ask("PUT", "/v2/auth/enable")[0] == 200
        b.ask("PUT", "/v2/auth/roles/guest", json.dumps({"role": "guest", "revoke": {"kv": {"read": [], "write": ["/*"]}}}),
              {"Authorization": "Basic cm9vdDpy"})
        _, messages = client(b, "import", text='{"key":"/denied","value":"1"}\n', status=4)
        assert "line 1: 110: The request requires user authentication" in messages, messages
        client("http://127.0.0.1:%d" % b.port, "--username", "root:r", "import", text='{"key":"/denied","value":"1"}\n')


def test_few_connections():
    """A server that refuses most of them gets its keys over the others."""
    text = "".join('{"key":"/k%d","value":"1"}\n' % n for n in range(2000))
    with Member("--max-connections", "20") as b:
        assert client(b, "import", text=text)[0].startswith("2000 written")


def test_rights_to_one_directory():
    """They suffice to copy it."""
    root = {"Authorization": "Basic cm9vdDpy"}
    for kind in {a for a, _ in kinds()}:
        with kind() as s:
            put(s, "/app/x", value="1")
            put(s, "/motd", value="hi")
            assert exported(s, "/motd") == '{"key":"/motd","value":"hi"}\n'
            s.ask("PUT", "/v2/auth/users/root", json.dumps({"user": "root", "password": "r"}))
            s.ask("PUT", "/v2/auth/roles/app", json.dumps({"role": "app", "permissions": {"kv": {"read": ["/app/*"], "write": ["/app/*"]}}}))
            s.ask("PUT", "/v2/auth/users/al", json.dumps({"user": "al", "password": "p", "roles": ["app"]}))
            assert s.ask("PUT", "/v2/auth/enable", "")[0] == 200
            assert s.ask("DELETE", "/v2/auth/roles/guest", headers=root)[0] == 200
            text = client(s, "--username", "al:p", "export", "/app")[0]
            assert text == '{"key":"/app/x","value":"1"}\n{"exported":"/app"}\n', text
            text = '{"key":"/app/y","value":"2"}\n' + text
            assert client(s, "--username", "al:p", "import", "--delete", text=text)[0].startswith("1 written")
            assert "110: " in client(s, "--username", "al:p", "export", status=4)[1]


# ---- servers that are none


class Pages(Mock):
    """Answers with PAGES, by path; changes are counted, and after CHANGES of them the connection is closed without an answer."""
    keeps_connections = True

    def __init__(self, pages, changes=0):
        self.pages, self.changes, self.seen = pages, changes, []
        self.raw, self.raw_closes = None, True  # what a change gets instead; whether the connection ends then
        self.piece_bytes = 7  # RAW is sent in such pieces
        self.ended = threading.Event()  # until it is set, the connection stays open after RAW
        self.ended.set()
        self.lock = threading.Lock()
        super().__init__()

    def answer(self, request):
        if request.command == "GET":
            status, body = self.pages.get(urlsplit(request.path).path.rstrip("/"), (404, "404 page not found\n"))
            request.reply(status, json.dumps(body) if not isinstance(body, str) else body)
            return
        if request.command != "PUT":
            request.send_error(501)
            return
        with self.lock:
            self.seen.append(request.path)
            lost = len(self.seen) > self.changes
        if self.raw is not None:
            for at in range(0, len(self.raw), self.piece_bytes):
                request.wfile.write(self.raw[at:at + self.piece_bytes])
            self.ended.wait(PATIENCE_S)
            request.close_connection = self.raw_closes
        elif lost:
            request.close_connection = True
        else:
            request.reply(201, '{"action":"set","node":{}}')


MISSING = 404, {"errorCode": 100, "message": "Key not found", "cause": "/", "index": 1}


def test_no_write_is_sent_twice():
    """Kept connections end without an answer: nobody knows whether the write was made. Also through a proxy."""
    text = "".join('{"key":"/k%d","value":"1"}\n' % n for n in range(1000))
    for by_proxy in False, True:
        with Pages({"/v2/keys": MISSING}, changes=500) as mock:
            url = "http://behind.invalid:2379" if by_proxy else mock.url
            _, messages = client(url, "import", text=text, status=4, env=dict(os.environ, HTTP_PROXY=mock.url))
            assert "closed the connection without an answer" in messages and " of 1000 lines done; " in messages, messages
            assert len(mock.seen) > 500 and len(set(mock.seen)) == len(mock.seen), sorted(mock.seen)[:20]
            assert by_proxy == mock.seen[0].startswith(url), mock.seen[0]


def test_a_refused_ttl_does_not_stop_the_rest():
    """etcd 3.5 refuses each update of a directory. Here one is to get a TTL, and the other to lose it."""
    with Member() as server:
        def like_3_5(request):
            if "dir=true&prevExist=true" in request.path:
                request.reply(500, '{"errorCode":300,"message":"Raft Internal Error","cause":"nodePath /1/d : Not a file ()","index":0}')
            else:
                response = server.ask(request.command, request.path, request.body or None)
                request.reply(response.status, response.text)
        put(server, "/gets/old", value="1")
        put(server, "/loses", dir="true", ttl=9000)
        text = '{"key":"/gets","dir":true,"ttl":9000} {"key":"/gets/a","value":"1"} {"key":"/loses/b","value":"2"} {"exported":"/"}'
        with Mock(like_3_5) as mock:
            messages = client(mock.url, *PATIENT, "import", "--delete", text=text, status=4)[1]
        assert "TTL not changed: /gets\n" in messages and "TTL not changed: /loses\n" in messages, messages
        assert [server.get(key) for key in ("/gets/a", "/loses/b", "/gets/old")] == ["1", "2", None]


def test_the_last_connection_retries_thirty_times():
    for count, status, value in (30, 0, "1"), (31, 4, None):
        with Member() as server:
            def busy(request, refusals=iter(range(1, count + 1)), server=server):
                if request.command == "PUT" and next(refusals, 0):
                    request.reply(503, '{"errorCode":300,"message":"x","cause":"etcdserver: too many requests"}', ("Retry-After", "0"))
                else:
                    response = server.ask(request.command, request.path, request.body or None)
                    request.reply(response.status, response.text)
            with Mock(busy) as mock:
                client(mock.url, *PATIENT, "import", text='{"key":"/k","value":"1"}', status=status)
            assert server.get("/k") == value


def test_a_retry_does_not_bring_back_an_expired_directory():
    with Member() as server:
        def is_gone():
            return server.ask("GET", "/v2/keys/d").status == 404

        def busy(request):
            if request.command == "PUT" and request.path == "/v2/keys/d/k" and not is_gone():
                wait_for(is_gone, "the directory does not expire")
                request.reply(503, '{"errorCode":300,"message":"x","cause":"etcdserver: too many requests"}', ("Retry-After", "0"))
            else:
                response = server.ask(request.command, request.path, request.body or None)
                request.reply(response.status, response.text)
        with Mock(busy) as mock:
            soon = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 5))
            text = '{"key":"/d","dir":true,"expiration":"%s"}{"key":"/d/k","value":"1"}{"key":"/other","value":"2"}' % soon
            got = counts(client(mock.url, *PATIENT, "import", text=text)[0])
        assert got["expired"] >= 1 and got["expired"] + got["written"] == 3, got
        assert (server.get("/d/k"), server.get("/other")) == (None, "2")


def test_idle_connections_do_not_prolong_a_refusal():
    refusals = []
    with Member() as server:
        def busy(request):
            if request.command == "PUT":
                refusals.append(request.path)
                request.reply(503, '{"errorCode":300,"message":"x","cause":"etcdserver: too many requests"}')
            else:
                response = server.ask(request.command, request.path, request.body or None)
                request.reply(response.status, response.text)
        text = "".join('{"key":"/%d","value":"%s"}' % (n, "v" * (1 if n else 300000)) for n in range(300))
        with Mock(busy) as mock:
            client(mock.url, *PATIENT, "import", text=text, status=4)
        assert 1 < len(refusals) < 10, len(refusals)


def test_response_without_a_body():
    """It is complete although the connection stays open."""
    with Pages({"/v2/keys/k": MISSING}) as mock:
        mock.raw, mock.raw_closes = b"HTTP/1.1 204 No Content\r\n\r\n", False
        assert "status 204" in client(mock.url, "import", text='{"key":"/k","value":"1"}\n', status=4)[1]


def test_refused_before_it_was_sent():
    """A server may answer without reading a large value. It may then close the connection at once."""
    for lingers in True, False:
        with Pages({"/v2/keys/k": MISSING}) as mock:
            mock.raw, mock.reads_bodies = b"HTTP/1.1 413 x\r\nContent-Length: 5\r\nConnection: close\r\n\r\nlarge", False
            if lingers:
                mock.ended.clear()
            else:  # if the reset comes after a part of a line, that part is lost inside libcurl
                mock.piece_bytes = len(mock.raw)
            _, messages = client(mock.url, "import", text='{"key":"/k","value":"%s"}\n' % ("v" * 8000000), status=4)
            mock.ended.set()
            assert "status 413: large" in messages and len(mock.seen) == 1, (lingers, messages, mock.seen)


def test_no_key_api():
    """An empty copy of it would pass for a backup."""
    with Pages({"/v2/keys": (200, {"status": "up"})}) as mock:
        for command in "export", "import":
            out, messages = client(mock.url, command, text='{"key":"/k","value":"1"}\n', status=4)
            assert out == "" and " the v2 API" in messages and not mock.seen, messages


def test_keys_with_leases():
    """They get the time that the lease is granted for."""
    tree = 200, {"node": {"dir": True, "nodes": [{"key": "/web1", "value": "", "modifiedIndex": 1},
                                                 {"key": "/web2", "value": "", "modifiedIndex": 2},
                                                 {"key": "/x", "value": "", "modifiedIndex": 3}]}}
    leases = 200, {"leases": [{"key": "/web2", "createdIndex": 2, "ttl": 30, "keys": ["/x"]}]}
    with Pages({"/v2/keys": tree, "/v2/leases": leases}) as mock:
        lines = [json.loads(line) for line in exported(mock.url).splitlines()]
        assert [line.get("ttl") for line in lines] == [None, 30, 30, None], lines
        mock.pages["/v2/leases"] = 401, "{}"
        client(mock.url, "export", status=4)


def test_import_needs_no_list_of_leases():
    tree = 200, {"node": {"key": "/x", "value": "1", "modifiedIndex": 1}}
    for status in 200, 401, 403, 404, 502:
        with Pages({"/v2/keys/x": tree, "/v2/leases": (status, "<html>")}, changes=1) as gateway:
            out, messages = client(gateway.url, "import", text='{"key":"/x","value":"2","ttl":900}')
            assert (counts(out)["written"], messages) == (1, "")


def test_slow_listings_are_waited_for():
    """As long as the server says its version meanwhile."""
    asked = threading.Event()

    class Slow(Pages):
        def answer(self, request):
            if request.path == "/version":
                asked.set()
            elif request.path.startswith("/v2/keys"):
                asked.wait(PATIENCE_S)
            super().answer(request)

    tree = 200, {"node": {"dir": True, "nodes": [{"key": "/x", "value": "1", "modifiedIndex": 1}]}}
    with Slow({"/v2/keys": tree, "/version": (200, "{}")}) as mock:
        assert '"/x"' in client(mock.url, "--timeout", "2s", "--total-timeout", "2s", "export")[0]
    assert asked.is_set()


if __name__ == "__main__":
    Member.program = plain_program()
    sys.exit(run())
