#!/usr/bin/env python3
# suites: address release
"""cp and mv: what arrives, what is refused, and what happens beside other writers, lost responses and crashes."""
import json
import os
import pathlib
import re
import shlex
import sys
from urllib.parse import quote

from lib.client import Response
from lib.cluster import Cluster
from lib.harness import Skipped, needs, run, wait_for
from lib.loop import Loop, looping
from lib.member import Etcd, Member, environment
from lib.mock import Mock
from lib.paste import Shell, commands_in
from system.push.helpers.middlemen import behind_tls_proxy, relay


def nodes_of(node):
    yield node
    for child in node.get("nodes", ()):
        yield from nodes_of(child)


def tree(m, top):
    """The keys below TOP by their relative names: the value or None, and whether the key expires. None if TOP is missing."""
    response = m.ask("GET", "/v2/keys%s?recursive=true&hidden&quorum=true" % quote(top))
    assert response.status in (200, 404), response
    if response.status == 404:
        return None
    return {n["key"][len(top):]: (n.get("value"), "expiration" in n) for n in nodes_of(response.json["node"])}


def fill(m, top, count, value="v"):
    m.ctl("import", input="".join('{"key":"%s/k%d","value":"%s"}\n' % (top, n, value) for n in range(count)))


def refusal(m, *words, status=1, **how):
    index = m.index()
    done = m.ctl(*words, status=status, **how)
    assert "; nothing was written\n" in done.stderr and done.stdout == "" and m.index() == index, done
    return done.stderr


def preview(m, *words):
    index = m.index()
    done = m.ctl(*words, "--dry-run", "--diff")
    assert done.stderr == "" and m.index() == index, done
    return re.sub(r"\d+s\b", "Ns", done.stdout).splitlines()


def test_moves_beside_writers_and_a_crash():
    """On three members, whose leader is killed. Each read sees one whole tree with all acknowledged writes."""
    names, acknowledged = ["/top/a", "/top/b"], []

    def write():
        key = "/_w/%d" % len(acknowledged)
        for top in names:
            body = {"if": [{"key": top, "exists": True}], "then": [{"action": "set", "key": top + key, "value": "v"}]}
            if survivor.try_ask("POST", "/v2/txn", json.dumps(body)).status == 200:
                acknowledged.append(key)
                break
        seen = reader.count  # each write waits for some reads, so that it leaves the moves a chance
        wait_for(lambda: reader.count > seen + 3 or reader.stops or reader.error, "no reads")

    def read():
        wanted = {*acknowledged, *("/k%d" % n for n in range(50))}
        listing = survivor.read("/v2/keys/top?recursive=true&hidden&quorum=true")
        if listing:
            top, = listing["node"]["nodes"]
            assert wanted <= {n["key"][len(top["key"]):] for n in nodes_of(top)}, top
        return listing

    def move():
        done = survivor.ctl("--endpoints", ",".join(m.url for m in (leader, survivor)), "mv", *names, status=None)
        if done.returncode == 0 or "100: Key not found" in done.stderr:  # after an unknown outcome
            names[:] = names[::-1]
        else:
            assert "nothing was written" in done.stderr or "the outcome is unknown" in done.stderr, done
        moves.append(done.returncode == 0)

    def goes_on():
        before = sum(moves), len(acknowledged)
        wait_for(lambda: any(loop.error for loop in loops) or (sum(moves) > before[0] + 5 and len(acknowledged) > before[1] + 5),
                 "moves and writes")

    with Cluster(3) as cluster:
        cluster.start()
        leader, moves, reader = cluster.leader(), [], Loop(read)
        survivor = next(m for m in cluster.all if m is not leader)
        wait_for(lambda: survivor.ctl("import", input=json.dumps([{"key": "/top/a/k%d" % n, "value": "v"} for n in range(50)]),
                                      status=None).returncode == 0, "the import")
        with looping([reader, Loop(write), Loop(move)]) as loops:
            goes_on()
            leader.kill()
            goes_on()
        cluster.start(leader)
        survivor = leader
        wait_for(read, "the restarted member does not read")


def test_a_source_that_keeps_changing():
    def interfere(send):
        m.put("/a/_count", str(m.index()))
        return send()
    with Member() as m, relay(m, interfere) as through:
        m.put("/a/x")
        text = m.ctl(*through, "mv", "/a", "/b", status=4).stderr
        assert "/a keeps changing" in text and "nothing was written" in text and tree(m, "/b") is None, text


def test_limits():
    with Member() as m:
        fill(m, "/a", 4096)
        m.ctl("cp", "-r", "/a", "/b")
        assert "has 4096 keys, and one transaction has room for 4095" in refusal(m, "mv", "/a", "/c")
        m.ask("DELETE", "/v2/keys/a/k0")
        assert "room for 4094" in refusal(m, "mv", "--replace", "/a", "/b")
        assert "room for 4094" in refusal(m, "mv", "--dry-run", "--replace", "/a", "/b")
        assert preview(m, "cp", "-r", "--replace", "/a", "/b") == ["- /b/k0"]
        m.ctl("mv", "/a", "/c")
        assert m.get("/c/k4095") == "v" and tree(m, "/a") is None
        assert m.ask("PUT", "/v2/keys/it's/_large?raw", b"\xff" * (8 << 20)).status == 201
        text = refusal(m, "mv", "/it's", "/new name")
        assert "the move of /it's is too large" in text and "10485760 bytes" in text, text
        assert '"Large copies" in copse-keys(1)' in text and not commands_in(text)


def test_the_recipes_for_large_copies():
    needs("jq")
    page = pathlib.Path(os.environ["TOP_SRCDIR"], "man/copse-keys.1").read_text(encoding="utf-8")
    section = page.split(".Ss Large copies")[1].split(".Ss")[0].replace("\\e", "\\")
    for start, key in ("copse export", "/_k"), ("copse get --raw", ""):
        (recipe,) = re.findall(r"(?s)\n\$ (%s .*?)\.Ed" % start, section)
        with Member() as m, Shell() as shell:
            line = 'copse() { %s "$@"; }; %s' % (shlex.join(m.ctl_words()), recipe)
            shell.types(line, status=4)
            assert tree(m, "/b") is None
            for value, status in ("%FF", 0), ("later", 4):
                m.put("/a" + key, value)
                shell.types(line, status=status)
                assert m.ask("GET", "/v2/keys/b%s?raw" % key).body == b"\xff"


def test_everything_arrives():
    with Member() as m:
        for key, value in {"plain": "1", "_dir/deep/_key": "2", "blank": "", "b c?%#é": "a%0Ab", "bytes": "%FF%00", "nul": "a%00b",
                           "brief": "3&ttl=900"}.items():
            m.put("/a/" + quote(key), value)
        m.ctl("mkdir", "/a/empty")
        m.ctl("mkdir", "--ttl", "900", "/a/fades")
        for job in "123":
            m.ctl("mk", "--in-order", "/a/queue", job)
        m.put("/ab/neighbour")
        wanted = tree(m, "/a")
        done = m.ctl("cp", "-r", "a/", "/copies//of/../a")
        assert done.stdout + done.stderr == "" and tree(m, "/copies/a") == tree(m, "/a") == wanted, done
        assert json.loads(m.ctl("-o", "json", "mv", "/a", "/abc").stdout) == {"written": 12, "index": m.index()}
        assert (tree(m, "/abc"), tree(m, "/a"), m.get("/ab/neighbour")) == (wanted, None, "x")
        assert [n["value"] for n in sorted(m.node("/abc/queue")["nodes"], key=lambda n: n["createdIndex"])] == list("123")
        assert 0 < m.node("/abc/brief")["ttl"] <= 900
        m.ctl("cp", "/abc/bytes", "/one")
        m.ctl("mv", "--", "/one", "-two")
        m.ctl("mv", "/abc/fades", "/three")
        assert m.ask("GET", "/v2/keys/-two?raw").body == b"\xff\0" and tree(m, "/three") == {"": (None, True)}
        assert tree(m, "/one") is None and tree(m, "/abc/fades") is None


def test_names():
    with Member() as m:
        m.put("/a/b/x")
        m.put("/value")
        m.ctl("mkdir", "/empty")
        for words, status, text in (
                ("cp /a /b", 1, "/a is a directory; add -r"), ("mv /a/b /empty/", 1, "such as /empty/b;"),
                ("mv --replace /value /a/.", 1, "such as /a/value;"), ("mv /a /", 1, "such as /a;"), ("mv /a ", 1, "the target is empty"),
                ("mv  /b", 1, "the source is empty"), ("mv /a/ /b/../a", 1, "both the source and the target"),
                ("mv /a /a/c", 1, "/a/c lies in the source /a"), ("cp -r / /b", 1, "/b lies in the source /;"),
                ("mv --replace /a/b /a", 1, "holds the source"), ("mv /a --force", 1, "--force is not an option"),
                ("mv /a /\udcff", 1, "is not UTF-8"), ("mv /a/b /a", 4, "105: Key already exists (/a)"),
                ("mv /a /empty", 4, "105: Key already exists (/empty)"), ("cp -r /a /value", 4, "that is free\n"),
                ("cp /value /a", 4, "such as /a/value\n"), ("mv /a/b/x /a", 4, "such as /a/x\n"),
                ("mv /none /b", 4, "100: Key not found (/none)"), ("mv /a /value/b", 4, "104: "), ("mv --replace /a /value/b", 4, "104: ")):
            command, *rest = words.split(" ")
            for options in [], ["--dry-run"]:
                assert text in refusal(m, command, *options, *rest, status=status), words
        for words in "mv /a", "mv /a /value /empty", "cp -r -f /a /b", "-o extended mv /a /b":
            m.ctl(*words.split(), status=1)
        assert m.get("/a/b/x") == "x"


def test_replace():
    with Member() as m:
        for key in "/new/x", "/live/_old", "/value":
            m.put(key)
        wanted = tree(m, "/new")
        for target in "/missing", "/live", "/value":
            m.ctl("cp", "-r", "--replace", "/new", target)
            assert tree(m, target) == wanted
        m.ctl("mv", "--replace", "/new/x", "/live")
        assert m.get("/live") == "x"
        with relay(m, lambda send: (m.put("/value/late"), send())[1]) as through:
            assert "/value has changed" in m.ctl(*through, "mv", "--replace", "/live", "/value", status=4).stderr
        assert m.get("/value/late") == m.get("/live") == "x"


def test_a_dry_run_shows_what_differs():
    old = {"_hidden/x": "1", "a/same": "1", "a-b": "1", "grows": "1", "port": "80", "shrinks/x": "1", "stays": "1&ttl=9000",
           "%80": "1", "%C3%A9": "1", "%C3%BC": "1", "bytes": "%FE", "fades/x": "1"}
    new = {"a/same": "1", "a/z": "2&ttl=9000", "a-b": "1", "grows/x": "2", "port": "81", "shrinks": "2", "stays": "1", "%C3%A9": "1",
           "bytes": "%FF", "fades/x": "1"}
    with Member() as m:
        for words in "--ttl 9000 /live/fades", "/live/empty", "/staging/spare":
            m.ctl("mkdir", *words.split())
        for top, values in ("/live/", old), ("/staging/", new):
            for key, value in values.items():
                m.put(top + key, value)
        same_ttl = [{"action": "set", "key": top + "/brief", "value": "1", "ttl": 9000} for top in ("/live", "/staging")]
        assert m.ask("POST", "/v2/txn", {"then": same_ttl}).status == 200
        lines = ["- /live/_hidden/x", '+ /live/a/z "2" (TTL Ns)', "~ /live/bytes (1 byte) -> (1 byte)", "- /live/empty",
                 "~ /live/fades (TTL Ns -> none)", "- /live/grows", '+ /live/grows/x "2"', '~ /live/port "80" -> "81"', '+ /live/shrinks "2"',
                 "- /live/shrinks/x", "+ /live/spare", '~ /live/stays "1" (TTL Ns -> none)', "- /live/\ufffd", "- /live/ü"]
        assert preview(m, "cp", "-r", "--replace", "/staging", "/live") == lines
        assert preview(m, "mv", "--replace", "/staging", "/live") == [*lines, "- /staging"]
        assert preview(m, "mv", "/staging/grows", "/new/name") == ['+ /new/name/x "2"', "- /staging/grows"]
        assert preview(m, "cp", "--replace", "/staging/a-b", "/live/a-b") == []
        assert json.loads(*preview(m, "-o", "json", "mv", "--replace", "/staging/port", "/live/port")) == {"written": 1, "changes": [
            {"action": "update", "key": "/live/port", "value": "81", "prevValue": "80"}, {"action": "delete", "key": "/staging/port"}]}


def test_one_value_replaces_another_without_a_delete():
    with Member() as m:
        m.put("/new", "2")
        for command in "cp", "mv":
            index = m.put("/live", "1&ttl=900")
            m.ctl(command, "--replace", "/new", "/live")
            assert m.read("/v2/keys/live?wait=true&waitIndex=%d" % (index + 1))["action"] == "set"
            assert m.node("/live") == {"key": "/live", "value": "2", "createdIndex": index + 1, "modifiedIndex": index + 1}


def test_keys_that_cannot_go_along():
    with Member() as m:
        assert m.ask("POST", "/v2/leases/locks/_one", "ttl=900").status < 300
        m.ctl("set", "--lease", "/locks/_one", "/bound/x", "1")
        m.ctl("mkdir", "--ttl", "900", "/fades/d")
        for key in "/fades/d/_x", "/bytes/%FF", "/lock", "/locks-2/x":
            m.put(key)
        assert "/locks/_one is a lock" in refusal(m, "mv", "/locks", "/b")
        assert "/locks/_one is a lock" in refusal(m, "cp", "/locks/_one", "/b")
        assert "/locks/_one is a lock" in refusal(m, "cp", "--replace", "/lock", "/locks")
        assert "/bound/x is bound to the lease /locks/_one" in refusal(m, "cp", "-r", "/bound", "/b")
        assert "not UTF-8" in refusal(m, "mv", "/bytes", "/b")
        assert refusal(m, "mv", "/fades", "/b").endswith(" updatedir /fades/d\n")
        m.ctl("updatedir", "/fades/d")
        for source in "/fades", "/lock", "/locks-2":
            m.ctl("mv", source, "/b" + source)


def test_changes_during_the_command():
    def interfere(send):
        if others:
            assert m.ask(*others.pop()).status < 300
        return send()
    with Member() as m, relay(m, interfere) as through:
        m.put("/a%20[1/x")
        others = [("PUT", "/v2/keys/a%20[1/_late", "value=1")]
        m.ctl(*through, "mv", "/a [1", "/a")
        assert m.get("/a/_late") == "1"
        others = [("PUT", "/v2/keys/a%20[1", "value=1")]
        assert "105: " in m.ctl(*through, "mv", "/a", "/a [1", status=4).stderr
        others = [("POST", "/v2/leases/a/lock", "ttl=900")]
        assert "/a/lock is a lock" in m.ctl(*through, "mv", "/a", "/b", status=1).stderr


def test_lost_responses():
    """The command does not retry, and a transaction that arrives after a second run changes nothing."""
    with Member() as m:
        m.put("/a/x")
        delayed = []
        for source, target, lose, status in ("/a", "/b", delayed.append, 0), ("/b", "/c", lambda send: send() and None, 4):
            words = "mv", "--replace", source, target
            with relay(m, lose) as through:
                text = m.ctl(*through, "--debug", *words, status=4).stderr
            assert text.endswith("the outcome is unknown: all or nothing was written. Look at the target before you run the command again\n")
            assert text.count("-X POST") == 1 and "before you repeat" not in text, text
            m.ctl(*words, status=status)
            assert delayed[0]().status == 412 and m.get(target + "/x") == "x"
        full = Response(507, b'{"errorCode":606,"message":"Not enough memory","cause":"m1","index":1}')
        with relay(m, lambda _: full) as through:
            assert "606: " in refusal(m, *through, "mv", "/c", "/d", status=4)


def test_history_keeps_the_message():
    with Member() as m:
        m.put("/b/x")
        m.ctl("history", "--keep", "1d", "/kept")
        m.ctl("mv", "b/", "/kept//b")
        assert not m.ctl("cp", "-r", "/kept/b", "/d").stderr
        m.ctl("cp", "/d/x", "/kept/" + "é" * 600)
        m.ctl("mv", "/kept/b", "/e")
        history = m.ctl("history", "--messages", "/kept").stdout
        assert all(text in history for text in ("mv /b /kept/b", "cp /d/x /kept/éé", "mv /kept/b /e")), history


def test_fence():
    with Member() as m:
        m.put("/a/x")
        fenced = environment(COPSE_FENCE="/lock@%d" % m.put("/lock"))
        m.ctl("mv", "/a", "/b", env=fenced)
        m.ask("DELETE", "/v2/keys/lock")
        for command in ["mv"], ["cp", "-r"]:
            assert "101: Compare failed (/lock" in refusal(m, *command, "/b", "/a", env=fenced, status=4)
        assert "COPSE_FENCE must" in refusal(m, "mv", "/b", "/a", env=environment(COPSE_FENCE="x"))


def test_accounts_tls_and_proxy():
    m, p, over_tls = behind_tls_proxy()
    with m, p:
        for name in "/a/x", "/a/_bytes", "/motd":
            m.put(name, "%FF")
        own = ["/a", "/a/*", "/b", "/b/*", "/motd", "/news"]
        m.enable_accounts(ci=(own, own), reader=(own, ["/b/*"]), partial=(["/a", "/a/x", "/b/*"], own))
        through, wanted = [*over_tls, "-u"], tree(m, "/a")
        for user in "reader:readerpw", "partial:partialpw", "ci:wrong":
            assert "110: " in refusal(m, *through, user, "mv", "/a", "/b", status=4)
        p.ctl(*through, "reader:readerpw", "cp", "-r", "/a", "/b")
        assert preview(m, *through, "reader:readerpw", "mv", "--replace", "/a", "/b") == ["- /a"]
        p.ctl(*through, "ci:cipw", "mv", "--replace", "/a", "/b")
        p.ctl(*through, "ci:cipw", "mv", "/motd", "/news")
        assert (tree(m, "/b"), tree(m, "/a"), m.ask("GET", "/v2/keys/news?raw").body) == (wanted, None, b"\xff")


def test_a_target_that_the_user_may_not_read():
    with Member() as m:
        m.put("/a/x")
        m.enable_accounts(ann=(["/a", "/a/*", "/b/*"], ["/b", "/b/*"]))  # the least that the condition of the transaction needs
        words = ["-u", "ann:annpw", "cp", "-r", "/a", "/b"]
        assert preview(m, *words) == ['+ /b/x "x"']
        m.ctl(*words)
        for options in [], ["--dry-run"]:
            assert "such as /b/a\n--replace overwrites" in refusal(m, *words, *options, status=4)


def test_other_servers_are_refused():
    def without_leases(request):
        response = Response(404, b"not found") if "leases" in request.path else m.ask("GET", request.path, headers=dict(request.headers))
        request.reply(response.status, response.body, ("ETag", '"4"'), ("X-Etcd-Index", "4"))
    with Member() as m, Mock(without_leases) as gateway:
        m.put("/a/x")
        said = refusal(m, "--endpoints", gateway.url, "mv", "/a", "/b", status=4)
        assert "cannot list its locks" in said and "let it pass /v2/leases" in said and "etcd" not in said
    if not Etcd.program:
        raise Skipped("no etcd")
    with Etcd() as etcd:
        etcd.put("/a/x")
        for words in "mv /a /b", "cp /a/x /b", "cp --replace /a/x /b", "mv --dry-run /a /b":
            assert "it is etcd" in refusal(etcd, *words.split(), status=4)


def test_replace_writes_only_what_differs():
    with Member() as m:
        m.ctl("mset", "/a/same", "1", "/a/port", "81", "/a/kind/x", "1", "/b/same", "1", "/b/port", "80", "/b/kind", "1", "/b/lost/x", "1")
        m.ctl("mkdir", "--ttl", "1h", "/b/fades")
        m.ctl("mset", "/a/fades/x", "1", "/b/fades/x", "1")
        same = m.node("/b/same")
        m.ctl("cp", "-r", "--replace", "/a", "/b")
        assert tree(m, "/b") == tree(m, "/a") and m.node("/b/same") == same
        index = m.index()
        m.ctl("cp", "-r", "--replace", "/a", "/b")
        assert m.index() == index


def test_replace_deletes_the_whole_target_if_one_step_cannot_name_its_keys():
    with Member() as m:
        m.put("/a/k", "1")
        m.put("/odd/%FF")
        fill(m, "/large", 4200)
        for target in "/odd", "/large":
            m.ctl("cp", "-r", "--replace", "/a", target)
            assert tree(m, target) == tree(m, "/a")


def test_diff_does_not_take_a_local_path_for_its_key():
    with Member() as m:
        m.ctl("mset", "/site/a", "1", "/copy/a", "1")
        os.mkdir(os.path.join(m.dir, "site"))
        for first in "site", "./site/":
            assert "push --dry-run --diff" in m.ctl("diff", first, "/site", cwd=m.dir, status=2).stderr
        for words in ("site", "/copy"), ("copy", "/copy"):
            assert m.ctl("diff", *words, cwd=m.dir).stdout == ""


def test_diff_has_the_statuses_of_diff():
    with Member() as m:
        m.ctl("mset", "/a/same", "1", "/a/_port", "80", "/b/same", "1", "/b/_port", "81", "/x", "\udcfe", "/y", "\udcff")
        assert m.ctl("diff", "/a/same", "/b/same").stdout == m.ctl("diff", "/", "/").stdout == ""
        assert m.ctl("diff", "/a", "/b", status=1).stdout == '~ /a/_port "80" -> "81"\n'
        assert len(json.loads(m.ctl("-o", "json", "diff", "/a", "/b", status=1).stdout)["changes"]) == 1
        m.ctl("diff", "/x", "/y", status=1)
        for words in ["/a", "/none"], ["/none", "/a"], ["/a"], ["", "/a"], ["/a", "/b", "/c"], ["/a", "--bogus"]:
            m.ctl("diff", *words, status=2)


if __name__ == "__main__":
    sys.exit(run(jobs=3))
