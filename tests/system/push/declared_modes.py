#!/usr/bin/env python3
# suites: address release
"""push guesses no mode: .copsemodes and --mode declare them, and a private file without a declaration reaches no open key."""
import json
import os
import re
import subprocess

from lib.harness import PATIENCE_S, Skipped, needs
from system.push.helpers.work_tree import commit, git, write
from system.templates.helpers.repository import main

UNDECLARED = "the file is private, but the key is open and no mode is declared: "
UNDECLARED_NEW = "the file is private, but no mode is declared: "


def save(r, files, top="src"):
    """A value is a mode, or a mode and a text."""
    for name, value in files.items():
        mode, text = value if isinstance(value, tuple) else (value, "text")
        path = r.home / top / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(mode)


def declare(r, text, directory="src"):
    write(r.home / directory, {".copsemodes": text})


def modes(r, key=""):
    def leaves(node):
        return [leaf for child in node.get("nodes", []) for leaf in leaves(child)] if node.get("dir") else [node]
    top = r.member.node(r.key + key + "?recursive=true&facts")
    return {leaf["key"][len(top["key"]) + 1:]: leaf.get("mode") for leaf in leaves(top)}


def said(r, *words, mask=0o022, status=0):
    """The standard error of a push under that umask."""
    if mask == 0o022:
        return r.ctl("push", *words, status=status).stderr.replace(r.key, "@")
    done = subprocess.run(r.member.ctl_words("push", *r.words(words)), cwd=r.home, env=r.env, umask=mask, text=True, capture_output=True,
                          check=False, timeout=PATIENCE_S)
    assert done.returncode == status, done
    return done.stderr.replace(r.key, "@")


def refused(r, message, *words, **how):
    def tree():
        return json.loads(r.member.ask("GET", "/v2/keys%s?recursive=true&facts" % r.key).body).get("node")
    before = tree()
    text = said(r, *words, status=1, **how)
    assert message in text and tree() == before, text
    return text


def advised_lines(text):
    return "".join(re.findall(r"(?m)^.* [0-7]{3}\n", text))


def test_a_fresh_clone_and_each_of_its_parts_get_the_same_modes(r):
    save(r, dict.fromkeys(["app.conf", "secrets/db", "secrets/a b", "bin/run", "web/site", "web/tls/key", "web/bin/x"], 0o644))
    save(r, {"secrets/v.yaml": (0o644, "password: x")})
    declare(r, "# Modes\nsecrets/\t600 # was 644\n\n/secrets/a b 0640\nbin 755\n")
    declare(r, "tls 600\nbin 644", "src/web")
    (r.home / "src/web/db").symlink_to("../secrets/db")
    commit(r.home / "src", {})
    git(r.home, "clone", "-q", "src", "ci")
    assert said(r, "--git", "ci", "@/all") == ""
    secrets = {"a b": "640", "db": "600", "v.yaml": "600"}
    assert modes(r, "/all") == {"app.conf": "644", "bin/run": "755", "web/site": "644", "web/tls/key": "600", "web/bin/x": "644",
                                "web/db": "600", **{"secrets/" + name: mode for name, mode in secrets.items()}}
    r.ctl("push", "ci/secrets", "@/part")
    assert modes(r, "/part") == secrets
    for source, key in ("ci/secrets/db", "db"), ("ci/web/db", "link"), ("ci/secrets/v.yaml", "v"):
        r.ctl("push", source, "@/one/" + key)
    assert modes(r, "/one") == {"db": "600", "link": "600", "v/password": "600"}
    declare(r, "run 700", "ci/bin")
    refused(r, "bin/.copsemodes: git does not track this", "--git", "ci", "@/all")
    r.ctl("push", "ci/bin", "@/bin")
    assert modes(r, "/bin") == {"run": "700"}


def test_the_declarations_as_editors_save_them(r):
    save(r, {"a": 0o644, "é": 0o644, "c": 0o644})
    text = "a 600\n\n  é 640  \nc 755"
    for number, saved in enumerate([text.replace("\n", "\r\n"), "\ufeff" + text + "\n\n", text.replace("\n", "\r\n").encode("utf-16")]):
        declare(r, saved)
        commit(r.home / "src", {".gitattributes": ".copsemodes text\n"})
        r.ctl("push", "--git", "--exclude", ".gitattributes", "src", "@/%d" % number)
        assert modes(r, "/%d" % number) == {"a": "600", "é": "640", "c": "755"}


def test_a_mistaken_line_stops_every_push_below_it(r):
    save(r, {"secrets/db": 0o644, "web/a": 0o644})
    idle, syntax = "closes no file", "write a pattern, a blank and a mode"
    for text, message in [("secrts/* 600", idle), ("src/secrets 600", idle), ("secrets 600\n* 644", idle), ("secrets=600", syntax),
                          ("secrets 6000", syntax), ("600", syntax), ("600 secrets", syntax), ("secrets none", syntax),
                          ("secrets\0x 600", syntax), ("a" * 256 + " 644", "a pattern can have 255 bytes"),
                          ("secrets 440", "cannot hold the mode 440; write 640 here, and set the exact mode on the machines with pull --mode"),
                          ("secrets 664", "cannot hold the mode 664; write 644")]:
        declare(r, text)
        for source in "src", "src/web/a":
            assert "/src/.copsemodes:1: " in refused(r, message, source, "@")
    declare(r, "secrets 600\nsecrets/db 640\n*.sh 755\n" + "a" * 255 + " 644\n")
    assert said(r, "src/web", "@/web") == said(r, "--exclude", "secrets", "src", "@/rest") == ""


def test_the_search_for_a_file_that_a_line_closes_follows_one_link(r):
    save(r, {"a": 0o644, "sub/b": 0o644})
    (r.home / "src/loop").symlink_to(".")
    (r.home / "src/sub/up").symlink_to("..")
    declare(r, "loop/sub/b 600")
    r.ctl("push", "src/a", "@")
    declare(r, "loop/sub/up/a 600")
    refused(r, "closes no file", "src/a", "@")
    save(r, {".git/config": 0o644, "s.copsemodes": 0o644})  # the second has no say over the names that begin with s
    for name in "config", ".copsemodes":
        declare(r, name + " 600")
        refused(r, "closes no file", "src/a", "@")
    declare(r, "b", "src/sub")
    assert "closes no file" not in refused(r, "sub/.copsemodes:1: write a pattern", "src/a", "@")


def test_a_declaration_needs_no_git_above_the_checkout_and_no_mode_on_disk(r):
    save(r, {"a": 0o644, "public": 0o600})
    commit(r.home / "src", {})
    declare(r, "a 600\npublic 644", ".")
    for option in "--git", "--ignore-modes":
        assert said(r, option, "src", "@/" + option) == ""
        assert modes(r, "/" + option) == {"a": "600", "public": "644"}


def test_declarations_that_cannot_be_read_are_not_taken_for_missing(r):
    save(r, {"a": 0o644})
    path = r.home / "src/.copsemodes"
    for make, message in ((lambda: path.symlink_to("missing"), "No such file"), (lambda: os.mkfifo(path), "must be a regular file"),
                          (lambda: path.write_bytes(b"\xff\xfea"), "save it as UTF-8"),
                          (lambda: path.write_text("a 600\n" * 4097), ":4097: there can be 4096 patterns")):
        make()
        refused(r, message, "src", "@")
        path.unlink()
    declare(r, "# a comment\n" + "a 600\n" * 4096)
    r.ctl("push", "src", "@")


def test_the_declarations_of_a_stranger_in_a_shared_directory_do_not_count(r):
    if os.geteuid() != 0:
        raise Skipped("only root can give a file away")
    save(r, {"src/a": 0o600}, "shared")
    declare(r, "a 644", "shared")
    for number, (author, owner, mode, wanted) in enumerate([(7, 0, 0o1777, "600"), (7, 0, 0o755, "644"), (0, 7, 0o1777, "644"), (7, 7, 0o1777, "644")]):
        os.chown(r.home / "shared/.copsemodes", author, -1)
        os.chown(r.home / "shared", owner, -1)
        (r.home / "shared").chmod(mode)
        r.ctl("push", "shared/src", "@/%d" % number)
        assert modes(r, "/%d" % number) == {"a": wanted}


def test_only_a_declaration_closes_or_opens_a_key(r):
    save(r, {"open": 0o644, "db": 0o600, "group": 0o640, "run": 0o700})
    assert said(r, "src", "@") == ""
    assert modes(r) == {"open": "644", "db": "600", "group": "640", "run": "700"}
    save(r, {"db": (0o644, "new"), "group": (0o600, "new"), "run": 0o600})
    assert said(r, "src", "@") == "Mode of @/run: 700 -> 600\n"
    assert modes(r) == {"open": "644", "db": "600", "group": "640", "run": "600"}
    declare(r, "open 600\ndb 640")
    assert said(r, "src", "@").splitlines() == [
        "Mode of @/db: 600 -> 640; pull opens no file that exists, unless you give it a --mode", "Mode of @/open: 644 -> 600"]
    assert "Mode of @/open: 600 -> 644" in said(r, "--mode", "open=644", "src", "@")
    r.store({"was-dir/a": "1", "gone": "1"})
    save(r, {"run": 0o755, "was-dir": 0o600})
    assert "Mode of @/run: 600 -> 700\n" in said(r, "--delete", "src", "@") and modes(r)["was-dir"] == "600"


def test_a_private_file_is_not_written_into_an_open_key(r):
    """A script has rewritten it through mktemp, or it is a secret. The key may have a mode or none."""
    r.store({"none": "old"})
    r.ctl("set", "--mode", "644", "@/open", "old")
    save(r, {"none": 0o600, "open": 0o640, "other": 0o644})
    for options in (), ("--dry-run",), ("--canary", "1"):
        text = refused(r, UNDECLARED + "@/none, @/open;", *options, "src", "@")
    assert "Add --mode 600" in refused(r, UNDECLARED, "src/none", "@/none")
    declare(r, advised_lines(text))
    r.ctl("push", "src", "@")
    assert modes(r) == {"none": "600", "open": "640", "other": "644"}


def test_a_dry_run_shows_that_the_next_renewal_of_a_certificate_will_be_refused(r):
    r.store({"key.pem": "text"})
    save(r, {"key.pem": 0o600})
    for words in ("src", "@"), ("src/key.pem", "@/key.pem"):
        for options in ("--dry-run",), ():
            assert said(r, *options, *words).startswith("Warning: " + UNDECLARED + "@/key.pem; push will refuse the next change")
    assert modes(r) == {"key.pem": None}
    save(r, {"key.pem": (0o600, "renewed")})
    refused(r, UNDECLARED, "src/key.pem", "@/key.pem")
    assert said(r, "--ignore-modes", "src/key.pem", "@/key.pem") == "" and modes(r) == {"key.pem": None}
    assert said(r, "--mode", "600", "src/key.pem", "@/key.pem") == "Mode of @/key.pem: none -> 600\n"


def test_a_new_key_needs_a_line_if_git_the_umask_or_a_directory_has_closed_its_file(r):
    odd = "#odd #[1]\n\x7f "
    save(r, {"a": 0o644, odd: 0o600, " d/x\ty": 0o600})
    commit(r.home / "src", {})
    text = refused(r, UNDECLARED_NEW, "--git", "src", "@")
    assert advised_lines(refused(r, UNDECLARED_NEW, "src", "@", mask=0o077)) == advised_lines(text)
    assert "odd ?" in advised_lines(text) and "\x7f" not in text, "a blank in the middle stays"
    save(r, {"vpn/conf": 0o644})
    (r.home / "src").chmod(0o700)  # as mktemp -d makes it
    (r.home / "src/vpn").chmod(0o750)
    assert advised_lines(refused(r, UNDECLARED_NEW, "src", "@", mask=0o027)) == "vpn/conf 640\n"
    commit(r.home / "src", {".copsemodes": advised_lines(text) + "vpn/conf 640\n"})
    assert said(r, "--git", "src", "@") == ""
    assert modes(r) == {"a": "644", odd: "600", " d/x\ty": "600", "vpn/conf": "640"}


def test_the_directories_above_the_target_of_a_linked_source_do_not_count(r):
    """That is how certbot keeps its files."""
    save(r, {"archive/cert1.pem": 0o644, "archive/key1.pem": 0o600})
    (r.home / "src/archive").chmod(0o700)
    (r.home / "src/live").mkdir()
    for name in "cert", "key":
        (r.home / "src/live" / name).symlink_to("../archive/%s1.pem" % name)
        assert said(r, "src/live/" + name, "@/" + name) == ""
    assert modes(r) == {"cert": "644", "key": "600"}
    refused(r, UNDECLARED_NEW + "@/all/cert;", "--follow-links", "src/live", "@/all")


def test_a_file_below_a_directory_that_the_user_may_not_enter(r):
    """After sudo -u, the working directory is still in the home of root."""
    def push_locked_in(closed="src"):
        script = 'chmod 0 "$0" && "$@"; status=$?; chmod 700 "$0"; exit $status'
        limited = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
        words = r.member.ctl_words("push", "a", r.key + "/a")
        return subprocess.run(["sh", "-c", script, r.home / closed, *limited, *words], cwd=r.home / "src/work/sub", env=r.env, text=True,
                              capture_output=True, check=False, timeout=PATIENCE_S)
    if os.geteuid() == 0 and subprocess.run("setpriv --bounding-set=-dac_override true", shell=True, check=False).returncode != 0:
        raise Skipped("root cannot give up its right to enter all directories")
    save(r, {"work/sub/a": 0o640})
    done = push_locked_in()
    assert done.returncode == 0 and modes(r) == {"a": "640"}, done
    declare(r, "sub/a 600", "src/work")
    assert "a: Permission denied" in push_locked_in().stderr, "its declarations are not passed over"
    save(r, {"work/closed/b": 0o644})
    declare(r, "b 600", "src/work")
    assert "closes no file" in push_locked_in("src/work/closed").stderr


def test_the_advice_has_a_limit(r):
    save(r, {str(i): 0o600 for i in range(42)})
    text = refused(r, "That leaves out 2 files", "src", "@", mask=0o077)
    assert advised_lines(text).count("\n") == 40


def test_one_line_serves_an_author_with_a_strict_umask(r):
    r.ctl("set", "--mode", "600", "@/token", "old")
    save(r, {"a": 0o640, "run": 0o750, "db": 0o640, "token": 0o640, "key": 0o600, ".copsemodes": (0o640, "db 600\n* default\n")})
    assert said(r, "src", "@") == "Note: the file is private, but the new key is open: @/a, @/run\n"
    assert modes(r) == {"a": "644", "run": "755", "db": "600", "token": "600", "key": "600"}
    save(r, {"a": (0o640, "new"), ".copsemodes": (0o644, "* default")})
    refused(r, UNDECLARED + "@/a, @/run;", "src", "@")
    assert said(r, "src", "@", mask=0o027) == ""


def test_a_mode_for_all_files_opens_no_closed_key(r):
    save(r, {"a": 0o644, "db": 0o600})
    r.ctl("push", "src", "@")
    opens = "a mode for all files would open the closed @/db;"
    for mode in "644", "*=644", "**/*=755":
        refused(r, opens, "--mode", mode, "src", "@")
    declare(r, "* 644\n")
    declare(r, "* 644\n" + advised_lines(refused(r, opens, "src", "@")))
    for number, options in enumerate([(), ("--mode", "644"), ("--mode", "*=644")]):
        r.ctl("push", *options, "src", "@/%d" % number)
        assert modes(r, "/%d" % number) == {"a": "644", "db": "600"}
    for mode, key in ("644", "/db"), ("*=644", "/0/db"):
        r.ctl("push", "--mode", mode, "src/db", "@" + key)
        assert modes(r, key) == {"": "644"}
    for mode in "600", "640":
        r.ctl("push", "--mode", mode, "src", "@/1")
    save(r, {"v.yaml": (0o600, "a: 1")}, "other")
    r.ctl("push", "other/v.yaml", "@/v")
    refused(r, "as in NAME=600", "--mode", "644", "other/v.yaml", "@/v")
    r.ctl("push", "--mode", "a=644", "other/v.yaml", "@/v")


def test_a_closing_mode_must_close_a_file(r):
    save(r, {"a": 0o644, "db": 0o644})
    for patterns in ("bd=600",), ("db=600", "d*=644"):
        refused(r, "closes no file", *(word for pattern in patterns for word in ("--mode", pattern)), "src", "@")
    assert said(r, "--mode", "d*=600", "--mode", "db=640", "--mode", "bin=755", "src", "@") == "Warning: --mode: no file matches bin\n"
    assert modes(r) == {"a": "644", "db": "640"}
    save(r, {"v.yaml": (0o644, "a: 1")})
    for source, key in ("db", "/one"), ("v.yaml", "/split"):  # the name of a source that is one file counts too
        refused(r, "closes no file", "--mode", "other=600", "src/" + source, "@" + key)
        r.ctl("push", "--mode", source + "=600", "src/" + source, "@" + key)
        assert list(modes(r, key).values()) == ["600"]
    refused(r, "closes no file", "--mode", "src=600", "src", "@")
    assert said(r, "--mode", "a=755", "src", "@/new") == ""


def test_the_x_comes_from_git_if_that_distrusts_the_disk(r):
    save(r, {"conf": 0o644, "run": 0o755})
    commit(r.home / "src", {})
    save(r, {"conf": 0o777, "run": 0o644})
    for setting, wanted in ("false", {"conf": "644", "run": "755"}), ("true", {"conf": "755", "run": "644"}):
        git(r.home / "src", "config", "core.fileMode", setting)
        r.ctl("push", "--git", "src", "@")
        assert modes(r) == wanted


def test_a_stream_has_no_mode(r):
    """Some shells pass a here-document in a private file that is deleted."""
    r.store({"a": "old"})
    save(r, {"a": 0o600})
    with open(r.home / "src/a", "rb") as file:
        (r.home / "src/a").unlink()
        for source in "-", "/dev/stdin", "/dev/fd/0":
            file.seek(0)
            subprocess.run(r.member.ctl_words("push", "--format", "raw", source, r.key + "/a"), stdin=file, capture_output=True, check=True)
    assert modes(r) == {"a": None}


def test_a_local_template_has_its_declared_mode(r):
    r.store({"x": "1"})
    save(r, {"a": 0o644, "db": 0o644, "run": 0o644, ".copsemodes": (0o644, "db 600\nrun 755")})
    r.ctl("pull", "--local-template", "src", "@", "dest")
    assert {path.name: path.stat().st_mode & 0o777 for path in r.dest.iterdir()} == {"a": 0o644, "db": 0o600, "run": 0o755}


def test_render_takes_no_file_for_closed_because_of_the_umask(r):
    """push closes no key for that either, so pull would accept these settings."""
    def render(*options):
        words = r.member.ctl_words("render", "--from", "src=/cfg", "--mode", "644", *options, "/cfg", "out")
        return subprocess.run(words, cwd=r.home, env=r.env, umask=0o027, text=True, capture_output=True, check=False, timeout=PATIENCE_S)
    save(r, {"a": 0o640, "db": 0o600})
    assert '"/cfg/db": is closed' in render().stderr
    assert render("--mode", "db=600").returncode == 0
    assert (r.home / "out/a").stat().st_mode & 0o777 == 0o644


if __name__ == "__main__":
    needs("git")
    os.umask(0o022)
    main()
