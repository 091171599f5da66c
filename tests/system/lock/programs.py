#!/usr/bin/env python3
# suites: address
"""The programs that `lock` and `exec-watch` run: signals, descendants, and what is in their way."""
import contextlib
import os
import re
import resource
import select
import signal
import subprocess
import sys

from lib.background import Background, state_of
from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd, environment
from lib.plain_program import plain_program
from lib.probes import needs_process_ids

WORKER = "sh -c 'echo pid $$; exec sleep 600'"
# In the background, in another session, and in another process group.
FAMILY = f"{WORKER} & setsid {WORKER} & timeout 600 {WORKER}; true"


def lock(m, command, ttl_s=600, **how):
    return Background(m.ctl_words("lock", "--ttl", str(ttl_s), "/l", "--", "sh", "-c", command), **how)


def workers(client, count=3):
    client.says("pid ", count)
    pids = [int(pid) for pid in re.findall(r"pid (\d+)", client.text())]
    for pid in pids:
        wait_for(lambda: os.readlink("/proc/%d/exe" % pid).endswith("sleep"), "the worker does not start")
    return pids


def await_state(pids, state):
    wait_for(lambda: all(state_of(pid) == state for pid in pids), "processes are not in state " + state)


def test_stopped_job_does_not_go_on_after_the_ttl():
    command = f"trap '' TERM; trap 'echo continued' CONT; setsid {WORKER} & wait"
    # Its own session, so that no terminal is involved. The shell keeps its process group from being an orphan, which would not stop.
    with Member() as m:
        words = m.ctl_words("lock", "--ttl", "8", "/l", "--", "sh", "-c", "echo lock $PPID; " + command)
        with Background(["bash", "-c", 'set -m; "$@" & set +m; read -r', "bash", *words], stdin=subprocess.PIPE,
                        start_new_session=True) as shell, shell.stdin:
            pids = workers(shell, 1)
            holder = int(re.search(r"lock (\d+)", shell.text()).group(1))
            os.kill(holder, signal.SIGTSTP)
            await_state(pids + [holder], "T")
            wait_for(lambda: m.node("/l") is None, "the lock does not expire")
            os.kill(holder, signal.SIGCONT)
            shell.says("lost the lock")
            assert "continued\n" not in shell.text() and state_of(pids[0]) == "Z"


def test_lost_lock_ends_all_descendants():
    with Member() as m, lock(m, f"(trap '' TERM; setsid {WORKER} &); {FAMILY}", 12) as client:
        pids = workers(client, 4)
        m.ask("DELETE", "/v2/keys/l")
        assert client.ended() == 76 and {state_of(pid) for pid in pids} == {"Z"}


def test_job_is_ended_with_stderr_full_and_then_closed():
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writer, bytes(4096))
    os.set_blocking(writer, True)
    with Member() as m, lock(m, FAMILY, 12, stderr=writer) as client:
        os.close(writer)
        pids = workers(client)
        m.ask("DELETE", "/v2/keys/l")
        await_state(pids, "Z")
        os.close(reader)
        assert client.ended() == 76


def test_fatal_signals_end_the_whole_job():
    with Member() as m:
        for sig in signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGUSR1, signal.SIGPIPE, signal.SIGRTMIN:
            with lock(m, FAMILY) as client:
                pids = workers(client)
                client.send_signal(sig)
                assert client.ended() == -sig and {state_of(pid) for pid in pids} == {"Z"}, sig
            assert m.node("/l") is None


def test_reload_signals_spare_the_workers():
    with Member() as m, lock(m, f"trap 'echo reload' HUP USR1 USR2; {WORKER} & while :; do sleep 0.1; done") as client:
        pid, = workers(client, 1)
        for count, sig in enumerate((signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2), 1):
            client.send_signal(sig)
            client.says("reload", count)
        assert state_of(pid) != "Z" and m.node("/l")


def test_inherited_children_are_no_part_of_the_job():
    with Member() as m:
        words = m.ctl_words("lock", "--ttl", "600", "/l", "--", "sh", "-c", "kill -9 $$")
        with Background(["sh", "-c", 'sleep 600 & echo pid $!; exec "$@"', "sh", *words]) as client:
            assert client.ended() == -signal.SIGKILL
            pid, = workers(client, 1)
            os.kill(pid, signal.SIGKILL)


def test_inherited_children_are_spared_if_the_group_leader_is_outside_the_pid_namespace():
    unshare = pid_namespace()
    # The child ends by itself only after it has said that it is alive.
    script = """cd "$0"; mkfifo go alive
        sh -c '(read -r _ <go; echo spared >alive) & exec "$@"' sh "$@"
        echo >go; cat alive"""
    with Member() as m:
        words = m.ctl_words("lock", "--ttl", "600", "/l", "--", "sh", "-c", "kill -9 $$")
        with Background([*unshare, "sh", "-c", script, m.dir, *words]) as client:
            client.says("spared")


def pid_namespace():
    """The words that run a program as process 1."""
    needs_process_ids()
    return ["unshare", "--map-root-user", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]


def test_process_1_ends_at_sigterm():
    unshare = pid_namespace()
    with Member() as m:
        assert m.ask("POST", "/v2/leases/l", "ttl=600").status == 201
        for line in "watch /k", "rollout --wait 1h", "lock /l -- true", "cluster-health --forever":
            with Background([*unshare, *m.ctl_words("--debug", *line.split())]) as parent:
                parent.says("cURL")
                with open("/proc/{0}/task/{0}/children".format(parent.pid), encoding="ascii") as children:
                    os.kill(int(children.read()), signal.SIGTERM)
                assert parent.ended() == 128 + signal.SIGTERM, line


def test_waiting_lock_names_the_holder_on_a_terminal():
    with Member() as m:
        for value, more in ("web1", b", which is held by web1"), ("%1b", b', which is held by "\\x1b"'), ("", b""):
            assert m.ask("POST", "/v2/leases/l", "ttl=600&value=" + value).status == 201
            assert "Waiting" not in m.ctl("lock", "--wait", "100ms", "/l", "--", "true", status=75).stderr
            ours, its = os.openpty()
            with open(ours, "rb") as terminal, Background(m.ctl_words("lock", "/l", "--", "true"), stderr=its) as client:
                os.close(its)
                wait_for(lambda: select.select([terminal], [], [], 0)[0], "a message")
                assert terminal.readline() == b"Waiting for the lock /l%s\r\n" % more
                m.ask("DELETE", "/v2/keys/l")
                assert client.ended() == 0


def test_key_in_the_way_is_named():
    with Member() as m:
        m.put("/d/key")
        m.put("/expires", "x&ttl=600")
        for key, said in ("/d", "/d is a directory"), ("/d/key", "/d/key is an ordinary key without a TTL"):
            assert said in m.ctl("lock", "--wait", "0", key, "--", "true", status=75).stderr
        assert m.ctl("lock", "--wait", "0", "/expires", "--", "true", status=75).stderr == ""
        m.ask("POST", "/v2/leases/l", "ttl=600")
        with lock(m, "exit 7") as client:
            wait_for(m.watchers, "the client does not wait")
            m.put("/l")
            client.says("/l is an ordinary key")
            m.ask("DELETE", "/v2/keys/l")
            assert client.ended() == 7


def test_lock_is_given_back_after_a_restart():
    with Member() as m:
        with Background(m.ctl_words("--debug", "lock", "--ttl", "600", "/l", "--", "sh", "-c", "echo started; cat"),
                        stdin=subprocess.PIPE) as client:
            client.says("started")
            m.stop()
            client.stdin.close()
            client.says("DELETE", 2)
            m.start()
            assert client.ended() == 0 and m.node("/l") is None


def test_exec_watch_leaves_no_descendants():
    with Member() as m:
        m.put("/before")
        after = ["--after-index", str(m.put("/k") - 1)]
        for sig, status, options in ((signal.SIGINT, 0, after), (signal.SIGUSR1, -signal.SIGUSR1, after),
                                     (signal.SIGTERM, -signal.SIGTERM, ["--index-file", m.dir + "/index"])):
            with Background(m.ctl_words("exec-watch", *options, "/k", "--", "sh", "-c", FAMILY)) as client:
                pids = workers(client)
                client.send_signal(sig)
                assert client.ended() == status
                await_state(pids, "Z")


def test_exec_watch_replaces_only_its_own_variables():
    with Member() as m:
        m.put("/k", "new")
        given = environment(ETCD_WATCH_VALUE="old", ETCD_WATCH_VALUES="kept", ETCD_WATCH_DIR="kept too")
        done = m.ctl("exec-watch", "--index-file", m.dir + "/index", "/k", "--", "printenv", "ETCD_WATCH_VALUE", "ETCD_WATCH_VALUES",
                     "ETCD_WATCH_DIR", "ETCD_WATCH_MISSING", env=given, status=1)
        assert done.stdout == "new\nkept\nkept too\n"


def test_the_error_for_a_missing_program_is_a_whole_line():
    with Member() as m:
        after = str(m.put("/k") - 1)
        for program, end in ("no-such-program", "$PATH\n"), ("/no/such/program", "directory\n"):
            assert m.ctl("exec-watch", "--after-index", after, "/k", "--", program, status=1).stderr.endswith(end)


def test_large_value_needs_an_option():
    most = 32 * resource.getpagesize() - len("ETCD_WATCH_VALUE=\0")
    with Member() as m:
        for name, value in ("a", "x" * most), ("b", "x" * (most + 1)), ("c", "end"):
            m.put("/d/" + name, value)
        words = ("exec-watch", "--index-file", m.dir + "/index", "/d", "--", "sh", "-c",
                 'echo ${ETCD_WATCH_VALUE+set} ${#ETCD_WATCH_VALUE}; [ $ETCD_WATCH_KEY != /d/c ]')
        done = m.ctl(*words, status=1)
        assert done.stdout == "set %d\n" % most and '"/d/b" is too large' in done.stderr and "--no-value" in done.stderr, done
        assert m.ctl(words[0], "--no-value", *words[1:], status=1).stdout == "0\n0\n"  # the pass goes on at /d/b
        m.put("/d/a", "a%00b")
        assert '"/d/a" has a NUL' in m.ctl(*words, status=1).stderr


def test_index_file_saved_by_an_editor():
    with Member() as m:
        index = m.put("/k")
        line = "%d %s" % (index, m.ask("DELETE", "/v2/keys/k").headers["X-Etcd-Cluster-Id"])
        m.put("/k")
        for text, out in ((line + "\r\n", "delete\n"), ("\ufeff\n" + line + " \t\n\n", "delete\n"), (line, "delete\n"),
                          (line + " x\n", ""), (line + "\n" + line, "")):
            with open(m.dir + "/index", "wb") as f:
                f.write(text.encode())
            done = m.ctl("exec-watch", "--index-file", f.name, "/k", "--", "sh", "-c", "echo $ETCD_WATCH_ACTION; false", status=1)
            assert done.stdout == out and (out or "is not an index file" in done.stderr), (text, done)


def test_program_of_exec_watch_has_no_input_and_can_be_killed():
    """A change whose program was killed has not been handled, so the next start runs the program for it again."""
    with Member() as m:
        m.put("/k", "1")
        for _ in range(2):
            done = m.ctl("exec-watch", "--index-file", m.dir + "/index", "/k", "--", "sh", "-c", "cat; echo $ETCD_WATCH_VALUE; kill -9 $$",
                         input="not for the program", status=128 + signal.SIGKILL)
            assert done.stdout == "1\n", done


def test_guest_with_an_exact_pattern_can_watch():
    with NamedEtcd() as m:
        m.put("/pub/a")
        m.enable_accounts(guest=(["/pub"], []))
        after = str(m.put("/pub/b") - 1)
        m.user = None
        for options in ("--after-index", after), ("--index-file", m.dir + "/index"):
            with Background(m.ctl_words("exec-watch", "-r", *options, "/pub", "--", "printenv", "ETCD_WATCH_KEY")) as client:
                client.says("/pub/b\n")


def test_lock_waits_until_a_full_server_has_room():
    with Member("--max-memory", "64M") as m:
        for size in 500000, 20000:
            while m.ask("POST", "/v2/keys/fill?noValueOnSuccess=true", "value=" + "x" * size).status == 201:
                pass
        words = "--value", "x" * 30000, "/l", "--", "true"
        assert "Not enough memory" in m.ctl("lock", "--wait", "0", *words, status=75).stderr
        with Background(m.ctl_words("lock", *words)) as client:
            client.says("Not enough memory")
            m.ask("DELETE", "/v2/keys/fill?recursive=true")
            assert client.ended() == 0


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    Member.program = plain_program()
    sys.exit(run(jobs=8))
