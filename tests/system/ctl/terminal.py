#!/usr/bin/env python3
# suites: address release
"""Passwords and Ctrl-C at a terminal, against a real server."""
import contextlib
import os
import pathlib
import signal
import sys

from lib import quick_passwords
from lib.harness import needs, run, wait_for
from lib.member import PATIENT, Member, environment
from lib.mock import Mock
from system.ctl.helpers.typist import CTRL_C, CTRL_D, ERASE, Typist

PROMPT, PASSWORD = "Password: ", "rootpw"
SHELLS = "bash", "sh"
# Each reads its data from standard input, and sets its key to "new".
READERS = {"/import": """echo '{"key":"/import","value":"new"}' >keys; copse -u root import <keys""",
           "/txn": """echo '{"then":[{"action":"set","key":"/txn","value":"new"}]}' | copse -u root txn""",
           "/push": "printf new | copse -u root push --format raw - /push"}


class Server(Member):
    """Has the key /k, and a directory in which scripts run."""

    def __enter__(self):
        super().__enter__().put("/k", "v")
        os.symlink(self.program, self.dir + "/etcdctl")
        return self

    def secure(self):
        self.enable_accounts()
        self.user = "root:" + PASSWORD

    def script(self, text, shell="bash"):
        commands = 'copse() { "$COPSE" %s "$@"; }; etcdctl() { ./etcdctl %s "$@"; }\n' % ((" ".join(PATIENT),) * 2)
        return Typist([shell, "-c", commands + text], cwd=self.dir, env=environment(COPSE_ENDPOINTS=self.url))

    def file(self, name):
        return pathlib.Path(self.dir, name)

    @contextlib.contextmanager
    def locked_job(self, job, shell="bash", redirection=""):
        """JOB prints "busy", and is then one process."""
        with self.script("copse lock --ttl 900 /lock -- bash -c '%s' %s; echo next $?" % (job, redirection), shell) as person:
            if redirection:
                person.types("line\n")
            person.sees("busy")
            wait_for(lambda: len(person.foreground()) == 2, "lock does not watch for Ctrl-C")
            yield person


def test_the_prompt_stays_out_of_the_output(m):
    m.secure()
    for line in "copse -u root get /k &>out", 'value=$(copse -u root get /k 2>&1); echo "$value" >out':
        with m.script(line) as person:
            assert person.sees(PROMPT).types(PASSWORD + "\n").ended() == 0
            assert (person.screen, m.file("out").read_text()) == (PROMPT + "\n", "v\n")


def test_what_is_typed_is_the_password(m):
    m.secure()
    for keys, status, text in (("rootpx" + ERASE + "w\n", 0, "v\n"), ("rootpx\n", 4, "The password is wrong. If you have lost it"),
                               (CTRL_D, 4, "No password was given")):
        with m.script("copse -u root get /k") as person:
            assert person.sees(PROMPT).types(keys).ended() == status and "rootp" not in person.screen
            assert text in person.screen and "user get" not in person.screen


def test_a_new_password_is_asked_for_once(m):
    m.secure()
    with m.script("copse -u root user passwd root >out") as person:
        assert person.sees(PROMPT).types(PASSWORD + "\n").sees("New password: ").types("second\n").ended() == 0
    m.user = "root:second"
    assert m.get("/k") == "v" and m.file("out").read_text() == "Password updated\n"


def test_a_piped_password_keeps_its_line_in_the_output(m):
    m.secure()
    with m.script("echo rootpw | copse -u root get /k >out && copse -u root get /k </dev/null") as person:
        assert person.ended() == 4 and m.file("out").read_text() == PROMPT + "\nv\n"


def test_a_command_that_has_read_its_data_asks_when_it_is_refused(m):
    m.secure()
    for key, line in READERS.items():
        with m.script(line + " >out") as person:
            assert person.sees(PROMPT).types(PASSWORD + "\n").ended() == 0
        assert m.get(key) == "new" and PROMPT not in m.file("out").read_text()
    with m.script("printf new | copse -u root render --diff --from -=/k /k") as person:
        assert person.sees(PROMPT).types(PASSWORD + "\n").sees("+new").ended() == 0
    with m.script(READERS["/push"]) as person:
        assert person.sees(PROMPT).types("wrong\n").ended() == 4 and person.screen.count(PROMPT) == 1


def test_nobody_is_asked_for_an_open_server(m):
    for key, line in READERS.items():
        with m.script(line + " >out") as person:
            assert person.ended() == 0 and PROMPT not in person.screen
        first, result = m.file("out").read_text().splitlines()
        assert m.get(key) == "new" and first == PROMPT and result


def test_nobody_is_asked_in_the_background_or_without_standard_error(m):
    m.secure()
    for line in "%s >out 2>errors", "set -m; %s >out & wait $!":
        with m.script(line % READERS["/txn"]) as person:
            assert person.ended() == 4 and PROMPT not in person.screen and PROMPT in m.file("out").read_text()


def test_typing_does_not_count_against_the_time_limit(m):
    """A mock, because a server on a busy machine could use up the limit to check the password."""
    def answer(request):
        is_empty = request.headers["Authorization"] == "Basic cm9vdDo="
        request.reply(*((401, '{"errorCode":110}') if is_empty else (200, '{"succeeded":true}')))

    with Mock(answer) as mock, m.script("%s --no-sync --endpoints %s --total-timeout 10s" % (READERS["/txn"], mock.url)) as person:
        person.sees(PROMPT)
        m.ctl("set", "--ttl", "11", "/limit", "x")
        wait_for(lambda: m.ask("GET", "/v2/keys/limit").status == 404, "the limit does not pass")
        assert person.types(PASSWORD + "\n").ended() == 0


def test_typing_a_value_does_not_count_against_the_time_limit(m):
    with Mock(lambda request: request.reply(200, '{"action":"set","node":{"key":"/k"}}')) as mock, \
            m.script("copse --no-sync --endpoints %s --total-timeout 10s set /k" % mock.url) as person:
        person.sees("Reading the value")
        m.ctl("set", "--ttl", "11", "/limit", "x")
        wait_for(lambda: m.ask("GET", "/v2/keys/limit").status == 404, "the limit does not pass")
        assert person.types("new\n" + CTRL_D).ended() == 0


def test_a_value_never_loses_its_first_line_to_the_password(m):
    m.file("value").write_text("one\ntwo")
    m.file("pw").write_text(PASSWORD)
    m.ctl("set", "/k", "old")
    for line in ("copse -u root set /k <value", "cat value | copse -u root update /k", "copse -u root mk --in-order /q <value",
                 "copse -u root --password-file /dev/stdin set /k <pw", "copse -u root --password-file /dev/stdin push --format raw - /k <pw"):
        with m.script(line) as person:
            assert person.ended() == 1 and "would both come from standard input" in person.screen and m.get("/k") == "old"
    for line, stored in (("copse -u root set /k x <value", "x"), ("etcdctl -u root set /k <value", "two"),
                         ("copse -u root set /k <value --password-file pw", "one\ntwo")):
        with m.script(line) as person:
            assert person.ended() == 0 and m.get("/k") == stored and "standard input" not in person.screen


def test_a_value_may_follow_a_password_that_the_server_checks(m):
    m.secure()
    with m.script(r"printf 'one\ntwo' | copse -u root set /k") as person:
        assert person.ended() == 4 and "was taken as the password" in person.screen and m.get("/k") == "v"
    with m.script(r"printf '%s\none\ntwo' | copse -u root set /k" % PASSWORD) as person:
        assert person.ended() == 0 and "standard input" not in person.screen and m.get("/k") == "one\ntwo"


def test_a_program_never_loses_its_first_line_to_the_password(m):
    m.file("input").write_text("one\ntwo\n")
    m.file("blank").write_text("\ntwo\n")
    m.put("/env/A", "1")
    starts = "lock --wait 0 /job", "run /env", "run --watch /env"
    for start in starts:
        for name in "input", "blank":
            with m.script("copse -u root %s -- touch ran <%s" % (start, name)) as person:
                assert person.ended() == 1 and "would both come from standard input" in person.screen and not m.file("ran").exists()
        for line in "copse -u root %s -- cat </dev/null", ": | copse -u root %s -- cat", "echo pw | copse -u root --password-file /dev/stdin %s -- cat":
            with m.script(line % start) as person:
                assert person.ended() == 0
    m.secure()
    for start in starts:
        with m.script("{ echo %s; cat input; } | copse -u root %s -- cmp input" % (PASSWORD, start)) as person:
            assert person.ended() == 0


def test_ctrl_c_at_the_prompt_stops_the_script(m):
    m.secure()
    for shell in SHELLS:
        for line in "copse -u root get /k", "copse -u root pull --watch /k out", READERS["/txn"]:
            with m.script("for i in 1 2; do %s; done" % line, shell) as person:
                assert person.sees(PROMPT).types("secret" + CTRL_C).ended() == -signal.SIGINT and person.screen.strip() == PROMPT.strip()


def test_etcdctl_keeps_its_prompt(m):
    m.secure()
    with m.script("etcdctl -u root get /k | tee out") as person:
        assert person.sees(PROMPT).types(PASSWORD + "\n").ended() == 0 and m.file("out").read_text() == PROMPT + "\nv\n"
    with m.script("etcdctl -u root get /k; echo next $?") as person:
        assert person.sees(PROMPT).types("secret" + CTRL_C).ended() == 0 and person.screen == PROMPT + "next 255\n"


def test_only_a_typed_ctrl_c_fails_a_single_watch(m):
    for line, is_typed, goes_on in (("copse watch", True, False), ("copse watch", False, True), ("copse watch --forever", True, True),
                                    ("etcdctl watch", True, True)):
        wait_for(lambda: m.watchers() == 0, "the last watch stays")
        with m.script(line + " /go && echo deploy") as person:
            wait_for(lambda: m.watchers() == 1, "the watch does not begin")
            if is_typed:
                person.types(CTRL_C)
            else:
                os.kill(*(set(person.foreground()) - {person.process.pid}), signal.SIGINT)
            assert person.ended() == (0 if goes_on else -signal.SIGINT) and ("deploy" in person.screen) == goes_on


def test_ctrl_c_of_a_locked_job_stops_the_script(m):
    """With a redirection, the job gets the terminal only when it reads."""
    for shell in SHELLS:
        for first, redirection in ("", ""), ("read -r line; ", ">out"):
            with m.locked_job(first + "echo busy >&2; read -r never", shell, redirection) as person:
                assert person.types(CTRL_C).ended() == -signal.SIGINT and "next" not in person.screen
            assert m.ask("GET", "/v2/keys/lock").status == 404


def test_the_script_goes_on_after_a_signal_to_the_locked_job(m):
    for kill, number in (os.kill, signal.SIGINT), (os.killpg, signal.SIGINT), (os.killpg, signal.SIGKILL):
        with m.locked_job("echo busy; read -r never") as person:
            kill(os.tcgetpgrp(person.ours), number)
            assert person.sees("next %d" % (128 + number)).ended() == 0


def test_a_locked_job_that_handles_ctrl_c_decides(m):
    with m.locked_job('trap "exit 7" INT; echo busy; while :; do :; done') as person:
        assert person.types(CTRL_C).sees("next 7").ended() == 0


def test_the_script_learns_of_a_lost_lock_despite_ctrl_c(m):
    with m.locked_job("echo busy; read -r never") as person:
        m.ctl("rm", "/lock")
        assert person.types(CTRL_C).sees("next 76").ended() == 0


if __name__ == "__main__":
    quick_passwords.use()
    needs("setsid", *SHELLS)
    sys.exit(run(jobs=3, each=Server))
