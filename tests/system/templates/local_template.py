#!/usr/bin/env python3
# suites: address release release-thread
"""local_template.py [TEST...] - --local-template, in pull and render. Most cases use jq, which starts faster than Jinja."""
import json
import os
import signal

from lib.background import Background
from lib.harness import needs, wait_for
from lib.member import Member
from lib.plain_program import plain_program
from system.pull.helpers.machine import content
from system.templates.helpers.repository import Repository, main, needs_jinja

LOCAL = "--local-template", "t.jq"
LIVE = "--live", "pool=@/pool"
HEALTH = "--health", "! grep -qs bad dest", "--report", "@/status/m"


def write_template(r, word, pull=None):
    """The template prints the word and all values. `pull` gets SIGHUP."""
    needs("jq")
    (r.home / "t.jq").write_text('["%s", (.. | strings)] | join(" ")' % word)
    if pull:
        pull.send_signal(signal.SIGHUP)


def write_directory(r, files):
    for name, text in files.items():
        (r.home / "t" / name).parent.mkdir(parents=True, exist_ok=True)
        (r.home / "t" / name).write_text(text)


def arrives(r, text):
    wait_for(lambda: content(r.dest) == text.encode() + b"\n", "the file does not become " + text)


def report(r):
    return json.loads(r.member.get(r.key + "/status/m") or "{}")


def test_the_last_good_template_gets_live_data(r):
    write_template(r, "good")
    r.store({"pool/a": "a"})
    words = *LOCAL, *LIVE, *HEALTH, "--bake", "0"
    with r.watch(*words) as pull:
        pull.says("dest: index")
        wait_for(lambda: report(r), "no report")
        assert (report(r)["template"], [each["key"] for each in report(r)["inputs"]]) == ("t.jq", [r.key + "/pool"])
        for word, error, value in ('"', "jq command exited", "b"), ("bad", "refuses this change", "c"):
            write_template(r, word, pull)
            pull.says(error)
            r.store({"pool/a": value})
            arrives(r, "good " + value)
        pull.kill()
    r.store({"pool/a": "d"})
    with r.watch(*words) as pull:
        arrives(r, "good d")
        write_template(r, "better", pull)
        arrives(r, "better d")


def test_a_trial_survives_sighup_unless_the_template_has_changed(r):
    write_template(r, "old")
    r.store({"v": "one"})
    r.delivered(*LOCAL, *HEALTH, "--bake", "0", "@/v")
    (r.home / "v").write_text("two")
    with r.watch(*LOCAL, *HEALTH, "--bake", "1h", "@/v") as pull:
        wait_for(lambda: report(r).get("heartbeat") and report(r)["state"] == "current", "the machine is not current")
        with Background(r.member.ctl_words(*r.words(["push", "--canary", "1", "--reports", "@/status", "v", "@/v"])), cwd=r.home) as push:
            pull.says(": trying")
            arrives(r, "old two")
            r.dest.write_text("edited by hand")
            write_template(r, "old", pull)
            arrives(r, "old two")
            assert report(r)["trial"]["step"] == "trying"
            write_template(r, "new", pull)
            arrives(r, "new one")
            assert push.ended() != 0 and "stopped" in push.text() and r.member.get(r.key + "/v") == "one"


def test_an_edit_waits_for_the_lock(r):
    write_template(r, "old")
    r.store({"pool/a": "a"})
    with r.watch(*LOCAL, *LIVE, *HEALTH, "--bake", "0", "--lock", "@/lock") as pull:
        pull.says("dest: index")
        with Background(r.member.ctl_words("lock", r.key + "/lock", "--", "sh", "-c", "echo acquired; exec sleep 1000")) as holder:
            holder.says("acquired")
            waits = pull.text().count("waiting for the lock")
            write_template(r, "new", pull)
            pull.says("waiting for the lock", waits + 1)
            assert content(r.dest) == b"old a\n"
        arrives(r, "new a")


def test_it_is_read_only_at_the_start_and_at_sighup(r):
    write_template(r, "old")
    r.store({"pool/a": "a"})
    with r.watch(*LOCAL, *LIVE) as pull:
        arrives(r, "old a")
        write_template(r, "new")
        r.store({"pool/b": "b"})
        arrives(r, "old a b")
        (r.home / "t.jq").unlink()
        pull.send_signal(signal.SIGHUP)
        pull.says("--local-template t.jq: No such file or directory")
        r.store({"pool/b": None})
        arrives(r, "old a")
        write_template(r, "new", pull)
        arrives(r, "new a")


def test_a_key_and_live_data_fill_it_together(r):
    write_template(r, "list")
    r.store({"v/x": "old", "pool/a": "a"})
    assert r.printed(*LOCAL, *LIVE, "@/v") == "list old a\n"
    assert r.delivered(*LOCAL, *LIVE, "@/v") == b"list old a\n"
    with r.watch(*LOCAL, *LIVE, "@/v"):
        for change, text in ({"v/x": "new"}, "list new a"), ({"pool/b": "b"}, "list new a b"):
            r.store(change)
            arrives(r, text)


def test_what_an_editor_leaves_of_a_template_is_skipped(r):
    needs("jq")
    r.store({"v/x": "1"})
    left = [form % name for name in ("a.jq", "b.j2", "_part")
            for form in ("%s~", "%s.~12~", "%s.bak", "%s.save", "%s.save.1", "#%s#", ".#%s", ".%s.swp", ".%s.swo", ".%s.un~", ".%s.kate-swp")]
    copied = "c~", "c.bak", "#c#", ".#c", ".c.swp", "a.jq.txt"
    write_directory(r, dict.fromkeys([*left, *copied, ".env.jq", "sub/d.jq", "sub/d.jq~"], ".x"))
    for lock in "t/sub/.#d.jq", "t/.#plain":
        (r.home / lock).symlink_to("ann@host.4242:1700000000")
    assert r.delivered("--local-template", "t", "@/v") == {**dict.fromkeys(copied, b".x"), ".env": b"1\n", "sub": {"d": b"1\n"}}
    (r.home / "t/lost.jq").symlink_to("nowhere")
    r.fails(1, "lost.jq: cannot follow the link", "--local-template", "t", "@/v")


def test_a_new_file_is_executable_or_private_if_its_template_is(r):
    def modes(top):
        return {name: "%o" % ((r.home / top / name).stat().st_mode & 0o777) for name in wanted}

    needs("jq")
    r.store({"v/x": "1"})
    write_directory(r, {"a": "", "bin/run.jq": ".x", "group": "", "many.jq": '[$file, "d", "named", "text"]', "own": ""})
    for name, mode in ("a", 0o644), ("bin/run.jq", 0o755), ("group", 0o640), ("many.jq", 0o600), ("own", 0o700):
        (r.home / "t" / name).chmod(mode)
    words = "--local-template", "t", "@/v"
    wanted = {"a": "644", "bin/run": "755", "group": "640", "d/named": "600", "own": "700"}
    assert r.warnings(*words) == [] and r.ctl("render", *words, "rendered").stderr == ""
    assert modes("dest") == modes("rendered") == wanted
    (r.home / "t/a").chmod(0o700)
    r.ctl("pull", *words, "dest")
    assert modes("dest") == wanted, "existing files keep their modes"
    r.ctl("pull", "--mode", "644", *words, "chosen")
    assert set(modes("chosen").values()) == {"644"}
    r.ctl("pull", "--local-template", "t/bin/run.jq", "@/v", "single")
    assert (r.home / "single").stat().st_mode & 0o777 == 0o755


def test_a_private_include_is_not_published(r):
    needs_jinja()
    r.store({"v/x": "1"})
    write_directory(r, {"_common": "gzip", "app.j2": '{% include "_common" %}', "copied": "", "db.j2": "secret", "key": "secret"})
    for name in "db.j2", "key":
        (r.home / "t" / name).chmod(0o600)
    words = "--local-template", "t", "@/v"
    for mode in 0o644, 0o640, 0o600:
        (r.home / "t/_common").chmod(mode)
        r.ctl("pull", *words, str(mode))
        assert {path.name: path.stat().st_mode & 0o777 for path in (r.home / str(mode)).iterdir()} == \
            {"app": mode, "copied": 0o644, "db": 0o600, "key": 0o600}
    for name in "db.j2", "key":
        write_directory(r, {"app.j2": '{%% include "%s" %%}' % name})
        r.fails(6, "to include a closed file, begin its name with _", *words)


def test_an_include_needs_a_directory(r):
    needs("jq")
    needs_jinja()
    files = {"a.j2": "{% include '_part' %}", "_part": "{{ x }}", "b.jq": '# uses f\ninclude "_lib"; f', "_lib.jq": "def f: .x;"}
    write_directory(r, files)
    r.store({"v/x": "1", **{"t/" + name: text for name, text in files.items()}})
    for option, directory in ("--local-template", "t/"), ("--template", "@/t/"):
        for name in "a.j2", "b.jq":
            r.fails(6, "give a directory of templates to %s\n" % option, option, directory + name, "@/v")
        assert r.delivered(option, directory, "@/v") == {"a": b"1", "b": b"1\n"}
    for text, path in ("{% include '_none' %}", "t"), ("{% include '/none/none' %}", "t/a.j2"), ("{{ none.x }}", "t/a.j2"):
        write_directory(r, {"a.j2": text})
        assert "single" not in r.fails(6, "t/a.j2:1: ", "--local-template", path, "@/v")


def test_an_only_live_input_may_be_missing(r):
    write_template(r, "list")
    words = *LOCAL, *LIVE, "--optional", "@/pool"
    assert r.printed(*words) == r.ctl("render", *words).stdout == "list\n"
    with r.watch(*words, "--report", "@/status/m"):
        arrives(r, "list")
        for change, text in ({"pool/a": "a"}, b"list a\n"), ({"pool": None}, b"list\n"), ({"pool/b": "b"}, b"list b\n"):
            wait_for(lambda: report(r), "no report")
            r.store(change)
            r.ctl("rollout", "--wait", "180", "@/status")
            assert content(r.dest) == text
    for key, status in ("pool/b", 1), ("pool", 4):
        r.store({key: None})
        r.fails(status, "the live input is empty; name it with --optional", *LOCAL, *LIVE)


def test_an_account_needs_only_the_live_directory(_):
    with Member(program=plain_program()) as m:
        r = Repository(m)
        write_template(r, "list")
        m.enable_accounts(lb=([r.key + "/pool", r.key + "/pool/*"], []))
        with r.watch("-u", "lb:lbpw", *LOCAL, *LIVE, "--optional", "@/pool"):
            arrives(r, "list")
            r.store({"pool/a": "a"})
            arrives(r, "list a")


def test_an_edit_does_not_ask_for_the_password_again(_):
    with Member(program=plain_program()) as m:
        r = Repository(m)
        write_template(r, "old")
        r.store({"pool/a": "a"})
        m.enable_accounts(lb=(["/*"], []))
        (r.home / "typed").write_text("lbpw\n")
        words = m.ctl_words("-u", "lb", "pull", "--watch", *LOCAL, *r.words(LIVE), "dest")
        with open(r.home / "typed", "rb") as typed, Background(words, cwd=r.home, env=r.env, stdin=typed) as pull:
            pull.says("dest: index")
            write_template(r, "new", pull)
            wait_for(lambda: pull.text().count("dest: ") > 1, "nothing follows SIGHUP")
            assert pull.text().count("Password") == 1
            r.store({"pool/a": "b"})
            arrives(r, "new b")


def test_templates_may_be_saved_on_windows(r):
    needs("jq")
    needs_jinja()
    (r.home / "_t/_parts").mkdir(parents=True)
    r.store({"v/x": "1"})
    files = {"a.j2": "#jinja2: trim_blocks: True\n{% call file('each') %}\n{% include '_parts/x' %}{% endcall %}\n",
             "_parts/x": "{{ x }}\n", "b.jq": ".\n| .x\n", "copied": "c\n"}
    for encoding in "utf-8-sig", "utf-16":
        for name, text in files.items():
            (r.home / "_t" / name).write_bytes(text.replace("\n", "\r\n").encode(encoding))
        assert r.delivered("--local-template", "_t", "@/v") == {"each": b"1\n", "b": b"1\n", "copied": content(r.home / "_t/copied")}
        assert r.printed("--local-template", "_t/b.jq", "@/v") == "1\n"
    assert r.delivered("--local-template", "_t", "--render", 'cat "$COPSE_TEMPLATE"', "@/v")["b"] == content(r.home / "_t/b.jq")
    (r.home / "_t/a.j2").write_bytes("{{ x }}".encode("utf-16-le"))
    r.fails(1, "save it as UTF-8", "--local-template", "_t", "@/v")


def test_a_directory_may_be_a_volume_of_kubernetes(r):
    needs_jinja()
    real = r.home / "t/..2027"
    real.mkdir(parents=True)
    (r.home / "t/..data").symlink_to(real.name)
    for name, text in {"a.j2": "{% call file('each') %}{% include '_part' %}{% endcall %}", "_part": "{{ x }}", "b.json": "{", "c~": ""}.items():
        (real / name).write_text(text)
        (r.home / "t" / name).symlink_to("..data/" + name)
    r.store({"v/x": "1"})
    for path in "t", str(r.home / "t") + "//":
        assert r.delivered("--local-template", path, "--health", "true", "--bake", "0", "@/v") == {"each": b"1", "b.json": b"{", "c~": b""}
    (real / "a.j2").write_text("\n{{ y }}")
    r.fails(6, "t/a.j2:2: ", "--local-template", "t/", "@/v")


def test_templates_and_values_are_decrypted(r):
    needs("jq", "age", "age-keygen")
    (r.home / "t.jq.age").write_bytes(r.encrypt('"open " + .word'))
    r.store({"v/word.age": r.encrypt("sesame")})
    assert r.delivered("--local-template", "t.jq.age", "--decrypt", "age -d -i age.key", "@/v") == b"open sesame\n"
    assert r.dest.stat().st_mode & 0o777 == 0o600


def test_render_and_the_settings_file(r):
    write_template(r, "list")
    r.store({"pool/a": "a", "v/x": "old"})
    (r.home / "v.yaml").write_text("x: new")
    (r.home / "other.jq").write_text('"other"')
    (r.home / "pull.yaml").write_text("local-template: t.jq\nlive: pool=%s/pool\ndest: dest" % r.key)
    settings = "--config-file", "pull.yaml"
    r.ctl("pull", *settings)
    r.ctl("render", *settings, "out")
    assert content(r.dest) == content(r.home / "out") == b"list a\n"
    assert r.ctl("render", *settings, "--local-template", "other.jq").stdout == "other\n"
    assert r.ctl("render", *LOCAL, *LIVE, "--from", "v.yaml=@/v", "--diff", "@/v").stdout.endswith("-list old a\n+list new a\n")
    r.fails(1, "give both KEY and DEST, or neither", *settings)
    assert "key is missing" in r.ctl("pull", *settings, "--layer", "@/v", status=1).stderr


def test_mistakes_keep_the_old_files(r):
    write_template(r, "list")
    r.store({"pool/a": "a"})
    r.delivered(*LOCAL, *LIVE)
    os.mkfifo(r.home / "pipe")
    (r.home / "loop").symlink_to("loop")
    for path, message in ("none", "none: No such file"), ("-", "./-: No such file"), ("loop", "loop: "), ("pipe", "must be a regular"), ("", "is empty"):
        r.fails(1, "--local-template " + message, "--local-template=" + path, *LIVE)
    for option in "--template=@/t", "--format=json", "--typed=false":
        assert "--local-template" in r.fails(1, "exclude each other", *LOCAL, *LIVE, option)
    assert "unknown option" in r.ctl("pull", *LOCAL, *LIVE, "dest", "--wacth", status=1).stderr
    for words in LOCAL, (*LOCAL, *LIVE, "--layer", "@/pool"), (*LIVE, "--template", "@/t"):
        assert "only with --local-template" in r.fails(1, "usage: copse pull [options] KEY DEST", *words)
        refusal = r.ctl("render", *words, status=1).stderr
        assert "give a key" in refusal and "only with --local-template" in refusal


def test_the_destination_must_be_outside_the_template(r):
    write_template(r, "list")
    r.store({"v": "a"})
    for name in "t", "parts":
        (r.home / name).mkdir()
    (r.home / "t/link").symlink_to("../parts")
    before = content(r.home)
    for path, dest in ("t.jq", "t/../t.jq"), ("t", "t/"), ("t", "t/out"), (".", "out"), ("t", "parts/out"):
        for command in "pull", "render":
            assert "must be outside --local-template" in r.ctl(command, "--local-template", path, "@/v", dest, status=1).stderr
    assert content(r.home) == before


if __name__ == "__main__":
    main()
