#!/usr/bin/env python3
# suites: address release
"""render.py [TEST...] - copse render shows the files that push and pull would make."""
import json
import os
import random
import shutil
import subprocess

from lib import forks
from lib.harness import needs
from lib.member import Member
from lib.plain_program import plain_program
from system.pull.helpers.machine import content
from system.push.helpers.work_tree import commit, write
from system.templates.helpers.repository import main

SETTINGS = """key: @/defaults.yaml
layer: [@/prod.yaml, "@/hosts/{host}.yaml"]
optional: ["@/hosts/{host}.yaml"]
template: @/site
"""
REPO = {"defaults.yaml": "site: {port: 8080, debug: true}", "prod.yaml": "site: {debug: false}", "hosts": {"lb2.yaml": "site: {port: 8443}"},
        "site": {"site.conf.jq": '"# site\\nlisten \\(.site.port);"'}}
LB2 = "--config-file", "web.yaml", "--host", "lb2", "--from", "repo=@"


def prepare(r, more_settings=""):
    write(r.home, {"repo": REPO, "web.yaml": (SETTINGS + more_settings).replace("@", r.key)})


def offline(r, *words, status=0):
    """A render that fails if it so much as opens a session."""
    done = forks.run([os.environ["COPSE"], "--ca-file", "missing", "render", *r.words(words)], cwd=str(r.home), env=r.env)
    assert done.returncode == status and not list(r.tmp.iterdir()), done
    done.stdout, done.stderr = done.stdout.replace(r.key, "@"), done.stderr.replace(r.key, "@")
    return done


def generate(home, rng):
    """Writes a repository, and returns the options that read it."""
    def name():
        return rng.choice(["a", "b", "a-b", "a.b", "é", "x y", "0", "1", "_h", ".d"])

    def values(depth):
        return {name(): values(depth - 1) if depth and rng.random() < 0.4 else rng.choice([1, 1.5, "no", "", None, True, [1, "é"]])
                for _ in range(rng.randint(1, 4))}

    def files(depth):
        return {name(): files(depth - 1) if depth and rng.random() < 0.4 else rng.choice([{}, "", "text\r\n", rng.randbytes(50)])
                for _ in range(rng.randint(1, 4))}
    write(home, {"base.yaml": json.dumps(values(2)), "over.json": json.dumps(values(2)), "keys": {"k": "1", "list": {"0": "a", "1": "b"}},
                 "one": {**files(2), "file": "1"}, "two": files(2) | {"file": "2"},
                 "site": {**files(2), "all.jq": "tojson", "sub": {"names.jq": "keys[]"}, "file": b"\xff\0"}})
    (home / "site/link").symlink_to("../one/file")
    (home / "two/linked").symlink_to("../keys")
    layers = "--layer", "@/over.json", "--layer", "k=@/keys", "--layer", "@/missing", "--optional", "@/missing"
    return [(*layers, "--template", "@/site", "@/base.yaml"), (*layers, "--typed", "--format", "json", "@/base.yaml"),
            ("--layer", "@/two", "--mode", "file=750", "@/one"), ("@/site/file",), ("@",)]


def test_the_bytes_are_those_of_push_and_pull(r):
    def modes(top):
        return {path.relative_to(top): path.stat().st_mode for path in [top, *top.rglob("*")]}
    for seed in range(5):
        shutil.rmtree(r.home / "repo", ignore_errors=True)
        recipes = generate(r.home / "repo", random.Random(seed))
        r.ctl("push", "--delete", "--allow-empty", "--follow-links", "repo", "@")
        for n, words in enumerate(recipes):
            pulled, rendered = r.home / ("pulled%d-%d" % (seed, n)), r.home / ("rendered%d-%d" % (seed, n))
            r.ctl("pull", *words, str(pulled))
            offline(r, "--follow-links", "--from", "repo=@", *words, str(rendered))
            assert content(rendered) == content(pulled) is not None and modes(rendered) == modes(pulled), (seed, words)
        assert r.ctl("render", "--follow-links", "--from", "repo=@", "--diff", "--exit-code", *recipes[seed % len(recipes)]).stdout == ""


def test_printing(r):
    prepare(r)
    assert offline(r, *LB2).stdout == offline(r, *LB2, "-").stdout == "# site\nlisten 8443;\n"
    write(r.home / "repo/site", {"a": "no line end", "logo": b"\0\1", "empty": {}})
    assert offline(r, *LB2).stdout == ("==> a <==\nno line end\n\n==> empty/ <==\n\n==> logo <==\n(binary, 2 bytes)\n\n"
                                       "==> site.conf <==\n# site\nlisten 8443;\n")
    assert offline(r, "--from", "repo=@", "@/site/logo").stdout == "\0\1"


def test_the_output_is_missing_or_an_empty_directory(r):
    prepare(r)
    for name in "empty", "for_one":
        (r.home / name).mkdir(0o700)
    for name in "missing", "empty":
        assert offline(r, *LB2, name).stdout == "" and content(r.home / name) == {"site.conf": b"# site\nlisten 8443;\n"}
    assert (r.home / "empty").stat().st_mode & 0o777 == 0o700 and not list(r.home.glob(".*"))
    for name in "for_one", "slash/":
        offline(r, *LB2, "--template", "@/site/site.conf.jq", name)
        assert list(content(r.home / name)) == ["site.conf"]
    (r.home / "link").symlink_to("nowhere")
    for name in "empty", "web.yaml", "link":
        assert "missing, or an empty directory" in offline(r, *LB2, name, status=1).stderr
    assert "no/out: " in offline(r, *LB2, "no/out", status=1).stderr
    write(r.home / "repo", {"prod.yaml": "{"})
    assert "@/prod.yaml:" in offline(r, *LB2, "failed", status=1).stderr and not (r.home / "failed").exists()


def test_the_settings_of_the_machine_are_not_used(r):
    prepare(r, "".join("%s: touch ran\n" % name for name in ("check", "reload", "health", "decrypt")) +
            "dest: dest\nowner: no-such-user\nreport: @/status/{host}\nwatch: yes\nbake: 1\n"
            "endpoints: [not a url]\nca-file: missing\nusername: '{host}'\npassword-file: missing\n")
    r.ctl("push", "repo", "@")
    assert r.ctl("render", *LB2[:4]).stdout == "# site\nlisten 8443;\n"
    assert sorted(path.name for path in r.home.iterdir()) == ["repo", "tmp", "web.yaml"] and r.member.node(r.key + "/status") is None
    for line, message in ("relaod: x", "did you mean reload?"), ("from: repo=/", 'unknown name "from"'), ("bake: soon", "takes a time"):
        prepare(r, line)
        assert message in offline(r, *LB2, status=1).stderr


def test_options_that_exclude_each_other_are_refused(r):
    prepare(r)
    assert "--upcase needs --format env" in offline(r, "--from", "repo=@", "--format", "json", "--upcase", "@", status=1).stderr


def test_a_placeholder_hides_no_error(r):
    needs("jq")
    prepare(r, "decrypt: touch ran\n")
    write(r.home / "repo", {"prod.yaml": "password: '-----BEGIN AGE ENCRYPTED FILE-----'", "site": {"site.conf.jq": 'error("no " + "luck")'}})
    assert "no luck" in offline(r, *LB2, status=6).stderr


def test_the_longest_key_wins_and_the_server_has_the_rest(r):
    def rendered(*words):
        return json.loads(r.ctl("render", "--typed", "--format", "json", *words).stdout)
    r.store({"cfg/old": "1", "cfg/kept.md": "2", "live/a": "3"})
    write(r.home, {"repo": {"a": "4", "sub": {"b": "5"}}, "a=b": {"c": "6"}, "doc.yaml": "d: [7]\nn: '8'", "empty": {}})
    assert rendered("--from", "a=b=@/cfg/sub", "--from", "repo=@/cfg/", "--live", "l=@/live", "@/cfg") == {"a": 4, "sub": {"c": 6}, "l": {"a": 3}}
    assert rendered("--from", "doc.yaml=@/cfg/x/y.yml", "--from", "doc.yaml=@/cfg/keys", "@/cfg") == {
        "old": 1, "kept.md": 2, "x": {"y.yml": {"d": [7], "n": "8"}}, "keys": {"d": [7], "n": 8}}
    assert rendered("--from", "repo=@/cfg", "--from", "empty=@/live", "--live", "l=@/live", "--optional", "@/live", "@/cfg")["l"] == {}
    assert rendered("--from", "repo=@/cfg", "--exclude", "*.md", "@/cfg/kept.md") == 2
    assert json.loads(offline(r, "--from", "repo=/", "--format", "json", "/").stdout) == {"a": "4", "sub": {"b": "5"}}
    assert "@/cfg/gone" in offline(r, "--from", "repo=@/cfg", "@/cfg/gone", status=4).stderr
    assert "the key is missing" in r.ctl("render", "@/nothing", status=4).stderr
    assert "at or below this one" in offline(r, "--from", "repo=@", "--from", "repo=@/a/b", "@", status=1).stderr
    done = r.ctl("render", "--from", "repo=@/cfg", "--exclude", "*.md", "--exclude", "sub", "--diff", "@/cfg")
    assert [line for line in done.stdout.splitlines() if line[:3] in ("---", "+++")] == ["--- /dev/null", "+++ a", "--- old", "+++ /dev/null"]


def test_git_applies(r):
    needs("git")
    commit(r.home / "repo", {".gitignore": "*.key\n", "cfg": {"a": "1", "site.key": "secret"}})
    write(r.home, {"sample": "2"})
    done = offline(r, "--git", "--from", "repo/cfg=@", "--from", "sample=@/b", "--format", "env", "@")
    assert (done.stdout, done.stderr) == ("a=1\nb=2\n", "")
    assert "site.key: git ignores this" in offline(r, "--from", "repo/cfg=@", "@", status=1).stderr


def test_diff_shows_a_closed_file_only_if_it_is_asked_to(r):
    write(r.home, {"repo": {"values": {"db": "old-pecan"}, "site": {"db.jq": ".db", "gone": "pecan", "open": "1\n"}}})
    r.ctl("push", "--mode", "db=600", "--mode", "gone=640", "repo", "@")
    (r.home / "repo/site/gone").unlink()
    write(r.home / "repo", {"values": {"db": "new-pecan"}, ".copsemodes": "site/declared 600\n",
                            "site": {"new.jq": ".db", "declared": "pecan", "open": "2\n"}})
    words = "render", "--from", "repo=@", "--template", "@/site", "--diff", "--exit-code"
    text = r.ctl(*words, "@/values", status=5).stdout
    assert "pecan" not in text and "-1\n+2\n" in text and text.count("closed; --show-closed") == 4
    assert "+2" not in r.ctl(*words, "--mode", "open=600", "@/values", status=5).stdout
    assert r.ctl(*words, "--show-closed", "@/values", status=5).stdout.count("pecan") == 5
    assert "--show-closed needs --diff" in r.ctl("render", "--show-closed", "@", status=1).stderr


def test_diff(r):
    prepare(r, "live: [backends=@-live]\n")
    write(r.home / "repo/site", {"backends.jq": ".backends[]", "gone": "1\n", "logo": b"\xff", "end": "a\n"})
    write(r.home, {"sample": {"a": "10.0.0.1"}})
    words = "render", *LB2, "--from", "sample=@-live", "--diff"
    done = r.ctl(*words)
    assert "the stored inputs cannot be rendered, so all files are new" in done.stderr and done.stdout.count("--- /dev/null\n") == 4
    r.ctl("push", "repo", "@")
    r.ctl("set", "@-live/b", "10.0.0.2")
    assert r.ctl(*words, "--exit-code").stdout == "", "both sides have the same live data"
    (r.home / "repo/site/gone").unlink()
    write(r.home / "repo", {"hosts": {"lb2.yaml": "site: {port: 443}"}, "site": {"logo": b"\xfe", "end": "a", "new": ""}})
    assert r.ctl(*words).stdout == r.ctl(*words, "--exit-code", "out", status=5).stdout == """\
--- end
+++ end
@@ -1 +1 @@
-a
+a
\\ No newline at end of file
--- gone
+++ /dev/null
@@ -1 +0,0 @@
-1
Binary files logo and logo differ
--- site.conf
+++ site.conf
@@ -2 +2 @@
-listen 8443;
+listen 443;
diff --git new new
new file mode 100644
--- /dev/null
+++ new
"""
    assert content(r.home / "out/end") == b"a"


def test_patch_takes_the_diff(r):
    needs("patch")
    rng = random.Random(1)

    def texts():
        return {"f%d" % n: "".join(rng.choices(["a\n", "b\n", "c\r\n", "\n"], k=rng.randint(1, 12))) + rng.choice(["", "z"]) for n in range(60)}
    lines = ["%d\n" % n for n in range(9000)]
    write(r.home, {"old": texts() | {"long": "".join(lines), "other": "".join(lines)},
                   "new": texts() | {"long": "".join(["a\n", *lines[1:-1]]), "other": "".join(reversed(lines))}})
    r.ctl("push", "old", "@")
    with open(r.home / "diff", "wb") as diff:
        subprocess.run(r.member.ctl_words("render", "--from", "new=" + r.key, "--diff", r.key), cwd=r.home, stdout=diff, check=True)
    subprocess.run(["patch", "--binary", "-s", "-p0", "-i", "../diff"], cwd=r.home / "old", check=True)
    assert content(r.home / "old") == content(r.home / "new")
    assert b"+++ long\n@@ -1 +1 @@\n-0\n+a\n@@ -9000 +8999,0 @@\n-8999\n--- other\n" in content(r.home / "diff")


def test_patch_takes_odd_names_and_empty_files(r):
    needs("patch")
    names = "a b", " lead", "trail ", "é x", "t\tab", "line\nend", '"quoted"', "back\\slash", "back \\n", "esc\x1b\u0085", "plain"
    write(r.home, {"old": {"edit": dict.fromkeys(names, "1\n"), "gone": dict.fromkeys(names, "1\n") | {"z": "1"},
                           "gone empty": dict.fromkeys(names, "") | {"z": "1"}, "emptied": "1\n", "filled": ""},
                   "new": {"edit": dict.fromkeys(names, "2\n"), "gone": {"z": "1"}, "gone empty": {"z": "1"}, "emptied": "", "filled": "1\n",
                           "added": dict.fromkeys(names, "1\n"), "added empty": dict.fromkeys(names, ""), "directory": {}}})
    r.ctl("push", "old", "@")
    diff = r.ctl("render", "--from", "new=@", "--diff", "@").stdout
    subprocess.run(["patch", "-s", "-t", "-p0"], cwd=r.home / "old", input=diff.encode(), check=True)
    (r.home / "new/directory").rmdir()  # patch makes only files
    assert content(r.home / "old") == content(r.home / "new") and '--- "edit/é x"\n' in diff and "\x1b" not in diff


def test_a_from_that_changes_nothing_is_refused(r):
    r.store({"prod/site.yaml": "a: 1", "live/a": "1"})
    write(r.home, {"repo": {"site.yaml": "a: 2"}, "sample": {"a": "2"}})
    words = "--diff", "--exit-code", "--typed", "--format", "json", "--live", "l=@/live", "@/prod/site.yaml"
    for key in "@/staging", "@/pro", "@/prod/other.yaml":
        for more in (), ("--from", "repo=@/prod"):
            assert '"%s": this key of --from is no part of any input' % key in offline(r, "--from", "repo=" + key, *more, *words, status=1).stderr
    assert "--diff has nothing to compare" in offline(r, "--from", "sample=@/live", *words, status=1).stderr
    assert '+  "a": 2' in r.ctl("render", "--from", "repo=@/prod", "--from", "sample=@/live", *words, status=5).stdout


def test_a_file_that_push_refuses_is_refused(r):
    for big in b"x" * (11 << 20), b"\xff" * (8 << 20):  # base64 makes the second one too large
        write(r.home, {"repo": {"a": "1", "big": big}})
        assert "the push is too large" in r.ctl("push", "repo", "@", status=1).stderr
        assert '"@/big": the push is too large' in offline(r, "--from", "repo=@", "@/a", status=1).stderr
    write(r.home, {"repo": dict.fromkeys(["big", "too"], b"x" * (6 << 20))})
    assert offline(r, "--from", "repo=@", "@/a").stdout == "1", "these can be pushed one by one"


def test_diff_needs_only_the_right_to_read_and_takes_the_past(r):
    write(r.home, {"repo": {"a": "3\n"}})
    with Member(program=plain_program()) as m:
        m.ctl("history", "--keep", "1d", "/cfg")
        first = m.put("/cfg/a", "1%0A")
        m.put("/cfg/a", "2%0A")
        m.enable_accounts(ann=(["/cfg", "/cfg/*"], []))
        m.user = "ann:annpw"
        words = "render", "--from", "%s=/cfg" % (r.home / "repo"), "--diff"
        assert m.ctl(*words, "/cfg").stdout.endswith("-2\n+3\n")
        assert m.ctl(*words, "--at", str(first), "/cfg").stdout.endswith("-1\n+3\n")
        assert m.ctl(*words, "--layer", "/other", "--optional", "/other", "/cfg", status=4).stdout == ""
        assert m.stop() == 0
        assert m.ctl(*words, "/cfg", status=2).stdout == ""
        assert "give --from PATH=/cfg" in m.ctl("render", "/cfg", status=2).stderr


def test_explain(r):
    prepare(r)
    assert offline(r, *LB2, "--explain").stdout == "site.port   8443   @/hosts/lb2.yaml\nsite.debug  false  @/prod.yaml\n"
    write(r.home / "repo", {"prod.yaml": 'site: ~\nl: ["1", a b, "\\e", {}, word]', "hosts": {"lb2.yaml": "{}"}, "site": {"site.conf.jq": "("}})
    rows = [line.split()[:-1] for line in offline(r, *LB2, "--allow-empty", "--explain", status=6).stdout.splitlines()]
    assert rows == [["site", "null"], ["l.0", '"1"'], ["l.1", '"a', 'b"'], ["l.2", '"\\x1b"'], ["l.3", "{}"], ["l.4", "word"]], rows


def test_check(r):
    prepare(r)
    done = offline(r, *LB2, "--check", "cd /; grep 8443 {}/site.conf")
    assert (done.stdout, done.stderr) == ("# site\nlisten 8443;\n", "listen 8443;\n")
    assert "check command exited with status 1" in offline(r, *LB2, "--check", "grep 9 {}/site.conf", "my out", status=6).stderr
    assert list(content(r.home / "my out")) == ["site.conf"]
    offline(r, *LB2, "--template", "@/site/site.conf.jq", "--check", 'test "$(basename {})" = site.conf')


def test_warnings_need_no_terminal(r):
    prepare(r)
    r.ctl("push", "repo", "@")
    write(r.home / "repo", {"prod.yaml": "site: {debug: 1.10}"})
    lines = offline(r, *LB2, "--host", "lb3", "--explain").stderr.splitlines()
    assert lines[0] == "Warning: @/hosts/lb3.yaml: this optional layer is missing" and len(lines) == 2 and "this number as a string" in lines[1]
    r.ctl("push", "repo", "@")
    prepare(r)
    assert r.ctl("render", *LB2, "--diff").stderr == "", "the stored side has a warning that the change mends"


def test_no_secret_is_shown_without_decrypt(r):
    needs("age")

    def encrypt_all(plain):
        armored = r.encrypt(plain, "--armor").decode()
        write(r.home / "repo", {"prod.yaml": json.dumps({"password": armored}), "db.yaml.age": r.encrypt("db: " + plain),
                                "site": {"site.conf.jq": ".password, .db", "site.key.age": r.encrypt(plain)}})
    prepare(r, "decrypt: touch ran; age -d -i age.key\n")
    encrypt_all("PLAIN-old")
    r.ctl("push", "repo", "@")
    write(r.home, {"sample.yaml": "db: sample"})
    layer = "--layer", "@/prod.yaml", "--layer", "@/db.yaml.age", "--optional", "@/prod.yaml"
    sample = *LB2, *layer, "--from", "sample.yaml=@/db.yaml.age"
    assert "give a plain sample with --from" in offline(r, *LB2, *layer, status=1).stderr
    assert r.ctl("render", *sample, "--diff", "--exit-code").stderr == ""
    encrypt_all("PLAIN-new")
    outputs = [r.ctl("render", *sample, *words) for words in ([], ["--diff"], ["--explain"], ["out", "--check", "cat {}/*"])]
    assert all("secret-" in done.stdout + done.stderr and "PLAIN" not in done.stdout + done.stderr for done in outputs), outputs
    assert outputs[1].stdout.count("\n-secret-") == outputs[1].stdout.count("\n+secret-") == 2 and "sample" not in outputs[1].stdout
    assert content(r.home / "out/site.conf").endswith(b"\nsample\n") and content(r.home / "out/site.key").startswith(b"secret-")
    assert not (r.home / "ran").exists()

    decrypted = r.ctl("render", *LB2, *layer, "--decrypt", "age -d -i age.key", "--diff").stdout
    assert "PLAIN" not in decrypted and decrypted.count("--show-closed") == 2
    offline(r, *LB2, *layer, "--decrypt", "age -d -i age.key", "plain")
    assert content(r.home / "plain") == {"site.conf": b"PLAIN-new\nPLAIN-new\n", "site.key": b"PLAIN-new"}
    assert (r.home / "plain/site.key").stat().st_mode & 0o777 == 0o600
    write(r.home / "repo/site", {"whole.jq.age": r.encrypt('"PLAIN"')})
    assert "encrypted as a whole" in offline(r, *sample, status=1).stderr


def test_wrong_options(r):
    prepare(r)
    for message, *words in [("give a key or a settings file",), ("give a key or a settings file", *LB2, "a", "b"), ("give a key", *LB2, ""),
                            ("name a machine with --host", *LB2[:2]),
                            ("--diff needs --from", "--diff", "@"), ("--git needs --from", "--git", "@"),
                            ("--exit-code needs --diff", *LB2, "--exit-code"), ("--check needs {}", *LB2, "--check", "true"),
                            ("--check is empty", *LB2, "--check", ""), ("this key twice", *LB2, "--from", "repo=@/"),
                            ("missing: No such file", "--from", "missing=@", "@"),
                            *(("--from takes PATH=KEY", "--from", word, "@") for word in ("", "repo", "=/a", "repo="))]:
        assert message in offline(r, *words, status=1).stderr, message
    assert "no --output" in r.ctl("-o", "json", "render", "@", status=1).stderr


if __name__ == "__main__":
    needs("jq")
    main()
