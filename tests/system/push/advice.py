#!/usr/bin/env python3
# suites: slow release-address
"""advice.py [TEST...] - a user makes a mistake with push or pull, does what the message says, and reaches the goal.

The commands and options come from the messages, so advice that is refused, or leads elsewhere, fails here."""
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile

from lib.harness import needs, run, wait_for
from lib.member import environment
from lib.paste import AWKWARD, Shell, commands_in
from system.pull.helpers.machine import REPORT, Machine, content
from system.rollout.helpers.machines import on_a_terminal

YAML = r"printf '# kept\nport: 80\n' >app.yaml"
SPLIT = YAML + "; copse push --format yaml app.yaml /app.yaml"
HAS_YAML = "copse pull /app.yaml out && cmp app.yaml out"
REPO = "mkdir d; echo 1 >d/a"
GIT = REPO + "; git init -q d; git -C d add a"


class User:
    """Types into a shell, in an empty directory and with an empty store. The user's own lines name the server M."""

    def __init__(self, m, shell, setup):
        self.shell = shell
        self.function = 'copse() { %s "$@"; }\n' % shlex.join(m.ctl_words())
        shell.home = tempfile.mkdtemp(dir=m.dir)
        for node in m.node("/").get("nodes", []):
            m.ctl("rm", "-r", node["key"])
        self.does(setup)

    def types(self, line):
        return self.shell.types(self.function + line, status=None)

    def does(self, line):
        done = self.types(line)
        assert done.returncode == 0, (line, done.stderr)
        return done

    def is_told(self, line, pattern):
        said = self.types(line).stderr
        found = re.search(pattern, said, re.M)
        assert found, (line, said)
        return found.group(1)

    def follows(self, advice, goal):
        said = self.does(advice).stderr
        assert said == "", (advice, said)
        self.does(goal)


def test_commands_work_as_they_stand():
    name = "n=%s; " % shlex.quote(AWKWARD)
    with Machine() as m, Shell() as shell:
        for setup, push, goal in (
            ('echo 1 >"$n"; copse set "/d/$n/b" 1; copse set /d/other 1', ". /d", "copse push . /d; copse get /d/other"),
            ('mkdir "$n"; echo 1 >"$n/a"; copse set "/top/$n" 1', ". /top", "copse push . /top"),
            (REPO + '; copse mkdir --ttl 900 "/$n"', 'd "/$n"', 'copse push d "/$n"; copse get "/$n/a"'),
        ):
            user = User(m, shell, name + setup)
            said = user.types(name + "copse push --dry-run " + push).stderr
            assert said and not commands_in(said)
            shell.pastes(user.types(name + "copse push " + push).stderr)
            assert user.does(name + goal).stderr == ""
        shell.pastes(on_a_terminal(m.ctl_words("push", shell.home, "/new/" + AWKWARD))[1])
        m.ctl("history", "/new/" + AWKWARD)


def test_no_deletion_is_advised_past_canaries_or_of_a_lock():
    with Machine() as m, Shell() as shell:
        user = User(m, shell, REPO + "; copse set /d/a/b 1")
        refusal = "/d/a is a directory on the server, but a value in the source; nothing was written\n"
        assert user.types("copse push --canary 1 d /d").stderr == refusal
        assert m.ask("POST", "/v2/leases/d/a/_lock", "ttl=900").status < 300
        assert user.types("copse push d /d").stderr.endswith("it has excluded keys or a live lock; nothing was written\n")
        assert User(m, shell, REPO + "; copse set --ttl 900 /d/a/b 1").types("copse push d /d").stderr == refusal
        assert User(m, shell, REPO + "; copse set /d/a/_hidden 1").types("copse push d /d").stderr == refusal


def test_a_name_that_cannot_be_shown_deletes_no_other_key():
    with Machine() as m, Shell() as shell:
        user = User(m, shell, REPO + "; copse set '/d\x1b/a/b' 1; copse set /NAME/k kept")
        done = shell.pastes(user.types("copse push d '/d\x1b'").stderr, status=None)
        assert done.returncode != 0 and m.get("/NAME/k") == "kept"


def add_options(rows):
    """The options of the message go where the command has %s."""
    with Machine() as m, Shell() as shell:
        for setup, command, goal in rows:
            user = User(m, shell, setup)
            options = user.is_told(command % "", r";.*?((?: --format \w+| --[a-z-]+)+)")
            user.follows(command % options, goal)


def test_options_mend_the_command():
    add_options((
        ("echo '{\"a\": 1}' >app.json", "copse push %s app.json /app.yaml", "copse get /app.yaml"),
        (SPLIT, "copse push %s app.yaml /app.yaml", HAS_YAML),
        (SPLIT, "copse push --format raw %s app.yaml /app.yaml", HAS_YAML),
        (YAML + "; copse set /app old", "copse push %s app.yaml /app", "copse get /app | grep kept"),
        ("echo 'a: [' >app.yaml", "copse push %s app.yaml /app", "copse get /app"),
        ("echo '[1]' >app.yaml", "copse push %s app.yaml /app", "copse get /app"),
        ("echo 'a/b: 1' >app.yaml", "copse push %s app.yaml /app", "copse get /app"),
        ("echo A=1 >.env.prod; copse set /env/B 2", "copse push %s .env.prod /env", "copse get /env/A; copse get /env/B"),
        (REPO + "; copse set /d 1", "copse push %s d /d", "copse get /d/a"),
        ("mkdir d", "copse push %s d /d", "copse ls /d"),
        (":", "copse push --format raw %s - /k", "copse get /k"),
        (REPO + "; echo 2 >b; ln -s ../b d/b", "copse push %s d /d", "copse get /d/b"),
        (SPLIT + "; touch out", "copse pull %s /app.yaml out", "grep port out"),
        ("copse mkdir /d", "copse pull %s /d out", "test -d out"),
        (SPLIT, "copse pull --render true %s /app.yaml out", "test -f out"),
        (SPLIT + "; copse set /b.yaml 'port: 81'", "copse pull --format env --layer /b.yaml %s /app.yaml out", "grep 81 out"),
    ))


def test_options_mend_the_push_of_a_checkout():
    needs("git")
    add_options([(GIT + "; echo key >d/.gitignore; echo 1 >d/key", "copse push --dry-run %s d /d >plan", "grep /d/a plan; ! grep key plan")])


def test_parts_of_commands_lead_to_the_goal():
    with Machine() as m, Shell() as shell:
        for setup, mistake, pattern, then, goal in (
            ("echo a >a.conf; copse mkdir /site", "copse push a.conf /site/", r"push to (\S+);", "copse push a.conf %s", "copse get /site/a.conf"),
            (SPLIT + "; touch out", "copse pull /app.yaml out", "push it again with (--format raw)", "copse push %s --delete app.yaml /app.yaml", HAS_YAML),
            (SPLIT + "; copse pull /app.yaml out; copse push --format raw --delete app.yaml /app.yaml", "copse pull /app.yaml out",
             r"(\w+): is .* move the directory away", "mv %s old", HAS_YAML),
            ("echo '{a: [], b: 1}' >app.yaml", "copse push app.yaml /app", r"push it (without --format) to a new key",
             "copse push app.yaml /app.yaml # %s", HAS_YAML),
            ("seq -f 'k%g: 1' 4097 >app.yaml", "copse push app.yaml /app", r"(--format \w+)", "copse push %s app.yaml /app.yaml", HAS_YAML),
            ("copse set /k v", "copse pull /k -", "run: (.*) KEY", "%s /k >out", "grep v out"),
            (SPLIT, "copse pull --layer /no /app.yaml out", r"name it with (\S+)", "copse pull --layer /no %s /no /app.yaml out", "test -d out"),
        ):
            user = User(m, shell, setup)
            user.follows(then % user.is_told(mistake, pattern), goal)


def test_no_other_command_is_advised_for_a_large_file():
    with Machine() as m, Shell() as shell:
        user = User(m, shell, "head -c 10000000 /dev/zero >big")  # set could send it, but has no dry run and no canaries
        assert user.is_told("copse push big /big", r"(?s)bytes\. (.*)") == "Compress or split the file; nothing was written\n"


def test_a_slash_after_a_directory_gets_no_warning():
    with Machine() as m, Shell() as shell:
        User(m, shell, REPO + ";" + YAML).follows("copse push d /d/; copse push app.yaml /app/", "copse get /d/a; copse get /app/port")


def test_an_edit_by_hand_is_undone_as_advised():
    with Machine() as m:
        index = m.store("one")
        with m.watch(*REPORT, "--heartbeat", "100ms") as pull:
            m.reports(index)
            m.dest.write_text("by hand")
            pull.says("changed by hand; an edit stays until")
            wait_for(lambda: m.report()["error"].startswith("changed by hand; an edit stays until"), "the edit is not reported")
            said = m.ctl("rollout", status=5)
            assert (said.stdout + said.stderr).count("send SIGHUP") == 1
            assert content(m.dest) == b"by hand"
            pull.send_signal(signal.Signals[re.search(r"send (SIG\w+)", pull.text()).group(1)])
            wait_for(lambda: content(m.dest) == b"one", "the edit stays")


def test_reports_have_the_words_of_the_log():
    with Machine() as m:
        def reported(*options):
            log, text = m.pull(*REPORT, *options, status=None).stderr, m.report()["error"]
            assert text in log and text in m.ctl("rollout", status=5).stdout, log
            return text
        m.store("one")
        assert reported("--check", "kill -9 $$") == "check command was killed by signal 9"
        m.dest.mkdir()
        assert reported().startswith("is a directory, but the content is one file; name a file in it")
        m.dest.rmdir()
        with m.watch(*REPORT, "--health", "grep -q one dest", "--bake", "100ms") as pull:
            pull.says("dest: index")
            m.store("two")
            refusal = "health command exited with status 1; went back, and refuses this change. Push a fix"
            pull.says(refusal)
            wait_for(lambda: m.report()["error"].startswith(refusal), "the refusal is not reported")
        m.replace({"a": "1"})
        assert reported().startswith("is a file, but the key is a directory; to write its keys as one file")


def test_pull_tells_people_whether_it_has_written():
    with Machine() as m, tempfile.TemporaryFile("w+") as journal:
        line, words = "dest: index %d" % m.store("one"), m.ctl_words("pull", "--health", "true", "--bake", "100ms", "/web", "dest")
        for end in ", written", ", unchanged":
            assert on_a_terminal(words, cwd=m.home)[1].splitlines()[-1] == line + end
        env = environment(JOURNAL_STREAM="{0.st_dev}:{0.st_ino}".format(os.fstat(journal.fileno())))
        subprocess.run(words, cwd=m.home, env=env, stdout=journal, check=True)
        journal.seek(0)
        assert journal.read() == line + ", unchanged\n"
        script = m.pull(env=env)
        assert (script.stdout, script.stderr) == (line + "\n", "")


if __name__ == "__main__":
    sys.exit(run())
