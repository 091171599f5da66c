#!/usr/bin/env python3
# suites: address release
"""template_slips.py [TEST...] - at a terminal, push warns of what a template would get wrong. It stores the same keys in any case."""
import pathlib
import sys
import tempfile

from lib.harness import needs, run
from lib.member import Member
from system.push.helpers.pushing import stored
from system.push.helpers.work_tree import write
from system.rollout.helpers.machines import on_a_terminal

OF_WORDS = ("Warning: %s: a template gets a string, not a boolean, for %s; "
            "write false or true if the template tests the value, or put the word in quotes if it prints it")


class Source:
    """A directory in which the user works, and a key of its own."""

    def __init__(self, m, files):
        self.m = m
        self.home = pathlib.Path(tempfile.mkdtemp(dir=m.dir))
        self.key = "/" + self.home.name
        write(self.home, files)

    def warnings(self, *words):
        status, screen = on_a_terminal(self.m.ctl_words("push", *words, self.key), cwd=self.home)
        assert status == 0, screen
        return [line for line in screen.splitlines() if line.startswith("Warning")]

    def push_from_a_script(self, *words):
        return self.m.ctl("push", *words, self.key, cwd=self.home)

    def stored(self):
        return stored(self.m, self.key)


def test_words_get_one_line_and_are_stored_as_written(m):
    s = Source(m, {"v.yaml": "port: 80\na: Off\nb: [yes]\nc: {d: NO}\ne: on\nf: off\n"})
    keys = {"port": "80", "a": "Off", "b": {"0": "yes"}, "c": {"d": "NO"}, "e": "on", "f": "off"}
    expected = [OF_WORDS % ("v.yaml", "off (line 2), yes (line 3), no (line 4) and 2 more")]
    assert s.warnings("--dry-run", "v.yaml") == expected
    assert s.warnings("v.yaml") == expected and s.stored() == keys
    assert s.warnings("--exclude", "[a-cf]", "v.yaml") == [OF_WORDS % ("v.yaml", "on (line 5)")]
    assert s.push_from_a_script("v.yaml").stderr == "" and s.stored() == keys


def test_both_advised_spellings_end_the_warning_and_reach_the_template(m):
    needs("jq")
    s = Source(m, {"v.yaml": "maintenance: off\ngzip: on\n", "t.jq": '"\\(if .maintenance then "closed" else "open" end), gzip \\(.gzip)"'})

    def delivered():
        status, screen = on_a_terminal(m.ctl_words("pull", "--local-template", "t.jq", s.key, "dest"), cwd=s.home)
        assert status == 0 and "Warning" not in screen, screen
        return (s.home / "dest").read_text()
    assert s.warnings("v.yaml") == [OF_WORDS % ("v.yaml", "off (line 1), on (line 2)")]
    assert "tests it as a boolean" in m.ctl("pull", "--local-template", "t.jq", s.key, "dest", cwd=s.home, status=6).stderr
    write(s.home, {"v.yaml": 'maintenance: false\ngzip: "on"\n'})
    assert s.warnings("v.yaml") == []
    assert delivered() == "open, gzip on\n"


def test_words_that_are_meant_or_stay_in_their_file_get_no_warning(m):
    for name, text, words in (("v.yaml", "a: 'no'\nb: !!str off\nc: |-\n  yes\non: only\nd: no way\n", ["v.yaml"]),
                              ("v.json", '{"a": "no"}', ["v.json"]),
                              ("v.env", "A=no\n", ["v.env"]),
                              ("v.yaml", "a: no\n", ["--format", "raw", "v.yaml"]),
                              ("v.yaml", "a: no\n", ["."])):
        assert Source(m, {name: text}).warnings(*words) == [], (text, words)


def main():
    with Member() as m:
        return run(args=[m])


if __name__ == "__main__":
    sys.exit(main())
