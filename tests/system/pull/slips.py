#!/usr/bin/env python3
# suites: address release
"""Commands that work, but not as the user has meant. People get a warning, under both names, but repeated jobs do not."""
import os
import sys

from lib.harness import run
from system.pull.helpers.machine import Machine
from system.rollout.helpers.machines import on_a_terminal

CHECK = "--check", "test -d {}"


def warnings(m, *words, as_etcdctl=False, status=0):
    """Returns the warnings that a terminal gets."""
    program, *rest = m.ctl_words(*words)
    ended, screen = on_a_terminal([program, *(["etcdctl"] if as_etcdctl else []), *rest], cwd=m.home)
    assert ended == status, screen
    return "".join(line for line in screen.splitlines(True) if line.startswith("Warning"))


def check_that_only_people_are_warned(m, *words):
    assert m.ctl(*words).stderr == ""
    assert warnings(m, *words, as_etcdctl=True) == warnings(m, *words)


def test_an_include_by_its_full_path():
    with Machine() as m:
        live = os.path.realpath(m.dir) + "/live"
        for number, line in enumerate(("events {} include %s/sites/*;", 'include "%s/zones";', 'include-toplevel: "%s/d/*.conf"',
                                       "\ufeffInclude %s/d/*.conf\r\n", "a\n\n\t$INCLUDE\t%s/zone", "include=%s/pool")):
            name = "abc"[number % 3]
            m.replace({"a": "1", "b": "2", "c": "3", name: line % live})
            assert '"/web/%s": includes files by their full path' % name in m.ctl("pull", *CHECK, "/web", live, status=6).stderr, line
        assert "full path" in m.ctl("pull", *CHECK, "/web", "../live", status=6).stderr and not os.path.exists(live)
        assert warnings(m, "pull", "--check", "true", "/web", live) == warnings(m, "pull", "/web", live) == ""
        assert warnings(m, "pull", *CHECK, "/web", live) == "", "the files are in place, so there is nothing to check"
        os.symlink(".", m.dir + "/link")
        m.replace({"a": "include %s/link/live/b" % m.dir})
        assert "full path" in m.ctl("pull", *CHECK, "/web", m.dir + "/link/live/", status=6).stderr


def test_the_way_back_may_include_by_a_full_path():
    with Machine() as m:
        live = m.dir + "/live"
        words = "--health", "grep -q include %s/a" % live, "--bake", "0", "/web", live
        m.store({"a": "include %s/b" % live})
        m.ctl("pull", *words)
        m.store({"a": "bad"})
        assert "full path" not in m.ctl("pull", *CHECK, *words, status=6).stderr
        assert (m.home / "../live/a").read_text().startswith("include")


def test_other_full_paths_are_harmless():
    with Machine() as m:
        live = os.path.realpath(m.dir) + "/live"
        lines = ("# include %s/a", "// include %s/a", " ; include=%s/a", "include a; # was %s/a", "include a; pid %s/pid;",
                 "include /usr%s/a", "include %s-local/*", "copy /usr/include %s/a", "include %s/local.conf;", "\0%s/\0")
        m.store({"main": "\n".join(line % live for line in lines)})
        assert warnings(m, "pull", *CHECK, "--exclude", "local.conf", "/web", live) == ""


def test_a_second_command_is_refused():
    with Machine() as m:
        m.store("one")
        for option in "--check", "--health", "--reload":
            said = m.pull(option, "touch first", option, "touch second", status=1).stderr
            assert "give %s only once, and join several commands with &&" % option in said
        assert "--check only once" in m.ctl("render", "--check", "false {}", "--check", "true {}", "/web", status=1).stderr
        assert "--health only once" in m.ctl("register", "--health", "false", "--health", "true", "/k", "v", status=1).stderr
        assert not list(m.home.iterdir())


def test_a_check_of_several_lines_says_which_failures_count():
    with Machine() as m:
        m.store("bad")
        lines = "grep -q good {}\ntest -s {}\n"
        for check in (lines, "# both\n\n" + lines, "true &&\n" + lines, "true\nset -e\n" + lines, "set -o pipefail\n" + lines,
                      "grep -e good {}\ntrue", "set one\n" + lines, "true &&\nset -e\n" + lines):
            assert "--check has several lines" in m.pull("--check", check, status=1).stderr, check
        for check in ("set -e\n" + lines, "# both\n  set -ue\n" + lines, "set -o errexit\n" + lines, "grep -q good {} &&\n\n  test -s {}\n",
                      "cat {} |\n grep -q \\\n good", "\ngrep -q good {}\n# done\n"):
            m.pull("--check", check, status=6)
        assert not m.dest.exists()
        m.pull("--check", "set +e\n" + lines, "--reload", "false\ntrue")
        assert m.dest.read_text() == "bad"


def test_an_option_may_be_overridden():
    with Machine() as m:
        m.store({"a": "1"})
        assert warnings(m, "pull", "--format", "json", "--format", "env", "--check", "true", "--check", "true", "/web", "dest") == ""
        (m.home / "pull.yaml").write_text("key: /web\ndest: other\ncheck: exit 1\n")
        assert warnings(m, "pull", "--config-file", "pull.yaml", "--check", "true") == ""


if __name__ == "__main__":
    sys.exit(run(jobs=4))
