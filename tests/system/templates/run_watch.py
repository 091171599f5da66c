#!/usr/bin/env python3
# suites: address release
"""run_watch.py [TEST...] - run --watch restarts its program when the variables change, and at no other time."""
import contextlib
import os
import pathlib
import shlex
import signal
import sys

from lib.background import Background, state_of
from lib.cluster import Cluster
from lib.harness import needs, run, wait_for
from lib.member import Member, environment
from lib.probes import needs_process_ids, needs_tracing
from system.ctl.helpers.typist import CTRL_C, CTRL_Z, Typist

# A child of sh misses a signal that comes before its exec, and run waits for all children. So none of them may live long.
IDLE = "while :; do sleep 0.1 & wait; done"
# Says what it starts with, and which signals it gets.
SERVICE = """trap 'echo "[hup]"' HUP; trap 'echo "[term]"; exit 7' TERM
echo "[start $A]"; """ + IDLE
KEEPS_RUNNING = "keeps running with its present variables"


def watching(m, script=SERVICE, options=(), prefix=()):
    return Background([*prefix, *m.ctl_words("run", "--watch", *options, "/e", "--", "sh", "-c", script)], cwd=m.dir)


def events(client):
    return [line[1:-1] for line in client.text().splitlines() if line.startswith("[")]


def children_of(pid):
    return [int(word) for word in pathlib.Path("/proc/{0}/task/{0}/children".format(pid)).read_text().split()]


@contextlib.contextmanager
def member():
    with Member() as m:
        m.put("/e/A", "1")
        yield m


def test_an_outage_leaves_the_program_running():
    with member() as m, watching(m) as client:
        client.says("[start 1]")
        m.kill()
        client.says(KEEPS_RUNNING)
        m.start()
        m.put("/e/A", "2")
        client.says("[start 2]")
        assert events(client) == ["start 1", "term", "start 2"]


def test_it_follows_a_cluster_whose_members_fail_in_turn():
    with Cluster(3) as c:
        c.start()
        c.all[0].put("/e/A", "0")
        for m in c.all:
            m.has("/e/A", "0")
        words = [word for word in c.all[0].ctl_words("run", "--watch", "/e", "--", "sh", "-c", SERVICE) if word != "--no-sync"]
        with Background(words) as client:
            client.says("[start 0]")
            for n, m in enumerate(c.all, 1):
                m.kill()
                c.leader().insist("/e/A", str(n))
                client.says("[start %d]" % n)
                c.start(m)
            assert events(client) == ["start 0", "term", "start 1", "term", "start 2", "term", "start 3"]


def test_only_new_variables_restart_the_program():
    with member() as m, watching(m) as client:
        client.says("[start 1]")
        client.send_signal(signal.SIGHUP)
        client.says("[hup]")
        m.put("/e/A", "1")
        m.put("/e/9", "no variable can have this name")
        client.says("cannot begin with a digit")
        m.ask("DELETE", "/v2/keys/e?recursive=true")
        client.says("Key not found")
        m.put("/e/A", "2")
        client.says("[start 2]")
        client.terminate()
        assert client.ended() == 7
        assert events(client) == ["start 1", "hup", "term", "start 2", "term"]


def test_it_ends_as_the_program_does():
    with member() as m:
        m.ctl("run", "--watch", "/e", "--", "sh", "-c", "exit 9", status=9)
        m.ctl("run", "--watch", "/e", "--", "sh", "-c", "kill -KILL $$", status=-signal.SIGKILL)
        assert "missing" in m.ctl("run", "--watch", "/e", "--", "./missing", status=127).stderr
        assert m.ctl("run", "--watch", "/nothing", "--", "echo", "started", status=4).stdout == ""


def test_a_program_that_ignores_sigterm_is_killed_with_its_children():
    script = 'trap "" TERM; sleep 1000 & echo "[$A $$ $!]"; wait'
    with member() as m, watching(m, script, ["--command-timeout", "100ms"]) as client:
        client.says("[1 ")
        m.put("/e/A", "2")
        client.says("[2 ")
        first, second = (event.split()[1:] for event in events(client))
        assert "so it is killed" in client.text()
        assert [state_of(int(pid)) for pid in first] == ["Z", "Z"]
        client.kill()
        wait_for(lambda: all(state_of(int(pid)) == "Z" for pid in second), "the program outlives run")


def test_a_kill_just_after_the_start_takes_the_children_along():
    """strace holds run back at each new pipe, so the program is far ahead of whatever run does after the start."""
    needs_tracing()
    slow = "strace", "-o", "/dev/null", "-e", "trace=pipe2", "-e", "inject=pipe2:delay_exit=300000"
    with member() as m, watching(m, 'sleep 1000 & echo "[$!]"; kill -9 $PPID; wait', prefix=slow) as client:
        client.says("]")
        child, = events(client)
        wait_for(lambda: state_of(int(child)) == "Z", "the child outlives run")


def test_the_new_program_gets_the_newest_variables_but_waits_for_no_silent_server():
    script = """trap 'echo "[term]"; until rm go 2>/dev/null; do sleep 0.05; done; exit 7' TERM
    echo "[start $A]"; """ + IDLE
    with member() as m, watching(m, script) as client:
        go = pathlib.Path(m.dir, "go")
        client.says("[start 1]")
        m.put("/e/A", "undone")
        client.says("[term]")
        m.put("/e/A", "2")
        go.touch()
        client.says("[start", 2)
        assert events(client) == ["start 1", "term", "start 2"]
        client.kill()
    words = "--timeout", "10s", "run", "--watch", "/e", "--", "sh", "-c", script
    with member() as m, Background([os.environ["COPSE"], "--endpoints", m.url, *words], cwd=m.dir) as client:
        client.says("[start 1]")
        m.put("/e/A", "2")
        client.says("[term]")
        m.signal(signal.SIGSTOP)
        try:
            pathlib.Path(m.dir, "go").touch()
            client.says("[start 2]")
        finally:
            m.signal(signal.SIGCONT)
        client.kill()


def test_sigwinch_reaches_the_program():
    with member() as m, watching(m, "trap 'exit 9' WINCH; " + SERVICE) as client:
        client.says("[start 1]")
        client.send_signal(signal.SIGWINCH)
        assert client.ended() == 9


def test_sigterm_during_a_restart_starts_no_program():
    script = """trap 'trap "" TERM; echo "[term]"; until [ -e go ]; do sleep 0.05; done; exit 7' TERM
    echo "[start $A]"; """ + IDLE
    with member() as m, watching(m, script, ["--command-timeout", "0"]) as client:
        client.says("[start 1]")
        m.put("/e/A", "2")
        client.says("[term]")
        client.terminate()
        pathlib.Path(m.dir, "go").touch()
        assert client.ended() == 7
        assert events(client) == ["start 1", "term"]


def test_a_slow_decrypt_hides_neither_an_end_nor_a_signal():
    decrypt = 'read -r text; if [ "$text" = slow ]; then echo "[decrypts]" >&2; read -r _ <gate; fi; echo "$text"'
    for ends_by_itself in True, False:
        with member() as m:
            os.mkfifo(os.path.join(m.dir, "gate"))
            m.put("/e/B.age", "quick")
            with watching(m, 'trap "exit 7" TERM; echo "[$$]"; ' + IDLE, ["--decrypt", decrypt]) as client:
                client.says("]")
                m.put("/e/B.age", "slow")
                with open(os.path.join(m.dir, "gate"), "w", encoding="ascii") as gate:
                    program = int(events(client)[0])
                    if ends_by_itself:
                        os.kill(program, signal.SIGTERM)
                        wait_for(lambda: state_of(program) == "Z", "the program does not end")
                        gate.close()
                    else:
                        client.terminate()
                    assert client.ended() == 7
                assert KEEPS_RUNNING not in client.text() and "restarted" not in client.text()


def test_as_process_1_it_reaps_orphans_and_obeys_sigterm():
    needs_process_ids()
    unshare = "unshare", "--map-root-user", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"
    orphans = "(while :; do (sleep 0 &); sleep 0.02; done) & "
    with member() as m, watching(m, orphans + SERVICE, prefix=unshare) as client:
        client.says("[start 1]")
        first, = children_of(client.pid)
        orphan = wait_for(lambda: children_of(first)[1:], "no orphan comes")[0]
        wait_for(lambda: orphan not in children_of(first), "an orphan stays a zombie")
        m.put("/e/A", "2")
        client.says("[start 2]")
        os.kill(first, signal.SIGTERM)
        assert client.ended() == 7
        assert events(client) == ["start 1", "term", "start 2", "term"] and KEEPS_RUNNING not in client.text()


def test_each_program_gets_the_terminal_and_ctrl_z_stops_both():
    needs("bash")
    with member() as m:
        pathlib.Path(m.dir, "asks").write_text('echo "up $A"; while read -r word; do echo "got $word$A"; done')
        line = shlex.join(m.ctl_words("run", "--watch", "/e", "--", "sh", "asks"))
        variables = environment(PS1="ready> ", TERM="dumb", HISTFILE="", LC_ALL="C")
        with Typist(["bash", "--norc", "-i", "-b"], cwd=m.dir, env=variables) as shell:
            shell.sees("ready> ").types(line + "\n").sees("up 1").types("a\n").sees("got a1")
            shell.types(CTRL_Z).sees("Stopped").sees("ready> ")
            wait_for(lambda: all(state_of(pid) == "T" for pid in shell.processes() if pid != shell.process.pid), "a process runs on")
            m.put("/e/A", "2")
            shell.types("fg\n").sees("up 2").types("b\n").sees("got b2")
            shell.types(CTRL_C).sees("ready> ").types("echo status $?\n").sees("status 130")
            assert set(shell.processes()) == {shell.process.pid}


if __name__ == "__main__":
    sys.exit(run(jobs=5))
