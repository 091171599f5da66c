#!/usr/bin/env python3
# suites: quick release-address
"""shapes.py [TEST...] - push and pull make one file where a name suggests one, a directory where it suggests one, or refuse."""
import subprocess

from system.pull.helpers.machine import content
from system.push.helpers.pushing import stored
from system.push.helpers.work_tree import write
from system.templates.helpers.repository import main

DOCUMENTS = {"app.yaml": "# kept\nport: 80\n", "list.json": "[1.10]", ".env": "PORT=80", "layer.yml": "a: !reset\nb/c: []\nd: 1"}


def refusal(r, *words):
    before = r.member.node(r.key + "?recursive=true")
    text = r.ctl("push", *words, status=1).stderr.replace(r.key, "@")
    assert r.member.node(r.key + "?recursive=true") == before
    return text


def test_a_document_stays_whole_under_its_own_suffix(r):
    write(r.home, DOCUMENTS)
    for name, text in DOCUMENTS.items():
        assert r.ctl("push", name, "@/" + name).stderr == ""
        assert r.delivered("@/" + name) == text.encode()
    r.ctl("push", "app.yaml", "@/other.YML")
    r.ctl("push", "app.yaml", "@/split")
    assert stored(r.member, r.key) == {**DOCUMENTS, "other.YML": DOCUMENTS["app.yaml"], "split": {"port": "80"}}


def test_a_document_that_stays_whole_is_checked(r):
    r.store({"app.yaml": "port: 80"})
    for text, error in ("port: [", "app.yaml:2: "), ("", "it has no values"), ("# nothing", "it has no values"):
        write(r.home, {"app.yaml": text})
        said = refusal(r, "app.yaml", "@/app.yaml")
        assert error in said and "--format raw" in said
        r.ctl("push", "--format", "raw", *(() if text else ("--allow-empty",)), "app.yaml", "@/app.yaml")
    r.ctl("push", "--allow-empty", "app.yaml", "@/empty.yaml")
    assert stored(r.member, r.key) == {"app.yaml": "# nothing", "empty.yaml": "# nothing"}


def test_a_source_that_cannot_be_read_is_not_taken_as_empty(r):
    r.store({"app.conf": "old"})
    words = r.member.ctl_words("push", "--allow-empty", "--format", "raw", "-", r.key + "/app.conf")
    with open(r.home / "app.conf", "wb") as write_only:
        done = subprocess.run(words, stdin=write_only, env=r.env, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "Bad file descriptor" in done.stderr and stored(r.member, r.key) == {"app.conf": "old"}


def test_an_excluded_setting_is_not_stored_with_its_file(r):
    write(r.home, {"app.yaml": "port: 80\npassword: secret"})
    assert "--exclude leaves nothing out" in refusal(r, "--exclude", "password", "app.yaml", "@/app.yaml")
    r.ctl("push", "--exclude", "password", "--format", "yaml", "app.yaml", "@/app.yaml")
    assert stored(r.member, r.key) == {"app.yaml": {"port": "80"}}


def test_a_split_document_stays_split_until_the_format_is_given(r):
    write(r.home, {"app.yaml": "port: 81"})
    r.store({"app.yaml/port": "80"})
    for options in [], ["--delete"]:
        assert "is a directory on the server; add --format" in refusal(r, *options, "app.yaml", "@/app.yaml")
    r.ctl("push", "--format", "yaml", "app.yaml", "@/app.yaml")
    assert stored(r.member, r.key) == {"app.yaml": {"port": "81"}}
    write(r.home, {"parts": {"app.yaml": {"port": "82"}}})
    r.ctl("push", "parts/app.yaml", "@/app.yaml")
    assert stored(r.member, r.key) == {"app.yaml": {"port": "82"}}
    r.ctl("push", "--format", "raw", "--delete", "app.yaml", "@/app.yaml")
    assert stored(r.member, r.key) == {"app.yaml": "port: 81"}


def test_push_makes_a_directory_with_the_name_of_a_document_only_by_choice(r):
    write(r.home, {"app.yaml": "port: 80"})
    r.store({"value.json": "{}", "there.json/port": "1"})
    for words in "app.yaml @/new.json", "--delete app.yaml @/value.json":
        assert "would become a directory of keys; add --format raw" in refusal(r, *words.split())
    for words in "app.yaml @/there.json", "app.yaml @/slash.yaml/", "--format yaml app.yaml @/new.json":
        assert r.ctl("push", *words.split()).stderr == ""
    assert stored(r.member, r.key) == {"value.json": "{}", **dict.fromkeys(["there.json", "slash.yaml", "new.json"], {"port": "80"})}


def test_a_key_that_ends_with_a_slash_gets_no_value(r):
    write(r.home, {"a.conf": "new"})
    r.store({"full/port": "80", "empty": {}, "value": "old"})
    for name in "full", "empty", "value", "missing":
        assert "to store the file in it, push to @/%s/a.conf;" % name in refusal(r, "--delete", "a.conf", "@/%s/" % name)
        r.ctl("push", "--delete", *(("--format", "raw") if name == "full" else ()), "a.conf", "@/" + name)
        assert r.member.get(r.key + "/" + name) == "new"


def test_pull_makes_a_directory_with_the_name_of_a_document_only_by_choice(r):
    r.store({"port": "80"})
    for name in "app.yaml", "app.json", "app.env":
        assert "would be a directory; for one file" in r.ctl("pull", "--reload", "touch reloaded", "@", name, status=1).stderr
    assert [path.name for path in r.home.glob("[!.]*")] == ["tmp"]
    for words in "@ conf.d", "@ app.yaml/", "@/port port.yaml", "--format json @ app.json":
        assert r.ctl("pull", *words.split()).stderr == "", words
    r.store({"port": "81"})
    r.ctl("pull", "@", "app.yaml")
    assert content(r.home / "app.yaml") == {"port": b"81"}


if __name__ == "__main__":
    main()
