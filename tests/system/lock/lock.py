#!/usr/bin/env python3
# suites: slow release-address long
"""`copse lock` when everything around it fails: connections, servers, leaders, the client itself. Its command ignores SIGTERM.
Also what COPSE_FENCE does to the other commands, and who has the terminal. Standard library only; the program is $COPSE.

  lock.py [NAME ...]"""
import json
import os
import pty
import signal
import subprocess
import sys
import tempfile
import threading

from lib import harness
from lib.background import Background, state_of
from lib.cluster import Cluster
from lib.forks import environment
from lib.harness import wait_for
from lib.member import Member
from lib.plain_program import plain_program
from lib.relay import Relay
from system.ctl.helpers.client_rig import PATIENT, Running

COPSE = os.path.abspath(os.environ.get("COPSE", "src/copse"))
LONG, SHORT = 15, 4  # times to live: one that a busy machine does not exceed, and one that is to be exceeded
STUBBORN = "trap '' TERM; echo $$; exec sleep 600"


class Link(Relay):
    """Counts the renewals of locks. While it is mute, it drops all responses."""
    renewals, is_mute = 0, False

    def rewrite(self, data):
        if self.is_mute:
            return b""
        self.renewals += b'"action":"renew"' in data
        return data


class Bench:
    """A cluster with a link to each member, and clients that use only those."""

    def __init__(self, members=1):
        self.group = Cluster(members)
        self.clients = []

    def __enter__(self):
        self.group.__enter__()
        try:
            self.group.start()
            self.links = [Link(m.address) for m in self.group.all]
        except BaseException:
            self.group.__exit__(*sys.exc_info())
            raise
        self.member = self.group.all[0]
        return self

    def __exit__(self, *error):
        for client in self.clients:
            client.process.send_signal(signal.SIGCONT)
            client.kill()
        for link in self.links:
            link.close()
        self.group.__exit__(*error)

    def client(self, *words, fence=None):
        env = {k: v for k, v in os.environ.items() if not k.startswith(("ETCDCTL_", "COPSE_"))}
        env["COPSE_ENDPOINTS"] = ",".join(link.url for link in self.links)
        if fence:
            env["COPSE_FENCE"] = fence
        client = Running([COPSE, "--no-sync"] + list(words), environment(words, env), "/", None)
        self.clients.append(client)
        return client

    def ask(self, *words, fence=None):
        """Exit status, output and errors of a command."""
        status, out, err = self.client(*PATIENT, *words, fence=fence).finish()
        return status, out.decode(), err.decode()

    def holder(self, ttl_s, command=STUBBORN, *options):
        """One that holds /lock, and the process id that its command says."""
        client = self.client("lock", "--ttl", str(ttl_s), *options, "/lock", "--", "sh", "-c", command)
        client.await_lines(1, 0)
        assert client.text["out"], "the command does not run: %r" % client.finish()[2]
        return client, int(client.text["out"].split()[0])

    def created(self):
        """The createdIndex of the lock, or None. A follower can lag behind the client, so this is a quorum read."""
        def answered():
            response = self.member.ask("GET", "/v2/keys/lock?quorum=true")
            return [response] if response.status in (200, 404) else None
        response, = wait_for(answered, "no quorum")
        return response.json["node"]["createdIndex"] if response.status == 200 else None

    def await_renewals(self, count):
        before = sum(link.renewals for link in self.links)
        wait_for(lambda: sum(link.renewals for link in self.links) >= before + count, "renewals")


def lost(client, pid, why):
    """The client ends its command, and says that the lock is lost."""
    status, _, err = client.finish()
    assert status == 76 and b"lost the lock /lock" in err and why in err, (status, err)
    assert state_of(pid) == "Z"


def test_fenced_commands():
    """They do and say what they do without a fence."""
    rows = [
        (["set", "/d/a", "1"], (0, "1\n")),
        (["set", "--ttl", "100", "--swap-with-value", "1", "/d/a", "2"], (0, "2\n")),
        (["set", "--swap-with-value", "1", "/d/a", "3"], (4, "")),
        (["mk", "/d/b", "x"], (0, "x\n")),
        (["mk", "/d/b", "x"], (4, "")),
        (["update", "/d/b", "y"], (0, "y\n")),
        (["update", "/d/c", "y"], (4, "")),
        (["mkdir", "/d/e"], (0, "")),
        (["setdir", "/d/f"], (0, "")),
        (["updatedir", "--ttl", "100", "/d/f"], (0, "")),
        (["rm", "--with-value", "x", "/d/b"], (4, "")),
        (["rm", "/d/b"], (0, "PrevNode.Value: y\n")),
        (["rm", "/d/e"], (4, "")),
        (["rmdir", "/d/e"], (0, "")),
        (["rm", "--recursive", "/d"], (0, "")),
        (["set", "d//a/", "1"], (0, "1\n")),
    ]
    with Bench() as b:
        b.holder(LONG)
        fence = "/lock@%d" % b.created()
        assert b.ask("update", "/lock", "still held")[0] == 0
        for words, wanted in rows:
            got = b.ask(*words, fence=fence)
            assert got[:2] == wanted, (words, got)
            got = b.ask(*words, fence="/lock@1\n" + fence)
            assert got[0] == 4 and "101: Compare failed (/lock [1 != " in got[2], (words, got)
        for words in ["mk", "--in-order", "/jobs", "1"], ["incr", "--window", "1h", "/counted"]:
            assert b.ask(*words, fence="/lock@1")[0] == 4 and b.ask(*words, fence=fence)[:2] == (0, "1\n")
        for words, why in ((["import"], "import cannot depend on COPSE_FENCE"),
                           (["member", "remove", "1"], "member cannot depend on COPSE_FENCE"),
                           (["set", b"/\xff", "1"], "not UTF-8")):
            status, out, err = b.ask(*words, fence=fence)
            assert (status, out) == (1, "") and why in err, (words, status, err)
        status, _, err = b.ask("set", "/k", "1", fence="nonsense")
        assert status == 1 and 'not "nonsense"' in err, (status, err)


def test_signals_are_passed_on():
    """The lock is kept until the command has ended, and all that it started."""
    command = "(trap 'echo told; read x <%s; echo done; exit' %s; echo $$; while :; do sleep 0.05; done); echo never"
    for sig in signal.SIGTERM, signal.SIGINT, signal.SIGHUP:
        with tempfile.TemporaryDirectory() as scratch, Bench() as b:
            pipe = os.path.join(scratch, "pipe")
            os.mkfifo(pipe)
            client, _ = b.holder(LONG, command % (pipe, sig.name[3:]))
            client.process.send_signal(sig)
            client.await_lines(2, 0)
            b.await_renewals(1)
            assert b.created()
            with open(pipe, "w", encoding="ascii") as f:
                f.write("\n")
            status, out, _ = client.finish()
            assert status == -sig and out.splitlines()[1:] == [b"told", b"done"], (status, out)
            assert b.created() is None


def test_client_is_frozen():
    with Bench() as b:
        client, pid = b.holder(LONG)
        fence = "/lock@%d" % b.created()
        assert b.ask("set", "/k", "1", fence=fence) == (0, "1\n", "")
        client.process.send_signal(signal.SIGSTOP)
        _, other = b.holder(LONG)  # waits until the lock has expired
        assert state_of(pid) != "Z"
        status, _, err = b.ask("set", "/k", "2", fence=fence)
        assert status == 4 and "101: Compare failed (/lock [" in err, (status, err)
        client.process.send_signal(signal.SIGCONT)
        lost(client, pid, b"")
        assert b.member.get("/k") == "1" and state_of(other) != "Z"


def test_client_is_killed():
    with Bench() as b:
        client, pid = b.holder(LONG)
        fence = "/lock@%d" % b.created()
        client.kill()
        wait_for(lambda: state_of(pid) == "Z", "the end of the command")
        b.holder(LONG)
        assert b.ask("rm", "/lock", fence=fence)[0] == 4


def test_killed_client_takes_the_process_group_along():
    with Bench() as b:
        client, child = b.holder(LONG, "trap '' TERM; sleep 600 & echo $!; wait")
        client.process.kill()
        wait_for(lambda: state_of(child) == "Z", "the end of the command's child")


def test_signal_while_the_lock_is_granted():
    """The waiter frees the lock, and starts no job."""
    with Bench() as b, tempfile.TemporaryDirectory() as scratch:
        gate, ran = threading.Event(), os.path.join(scratch, "ran")
        b.links[0].rewrite = lambda data: gate.wait() and data
        for command in "touch", "no-such-program":  # a signal that is passed on can end the first before it acts
            gate.clear()
            client = b.client(*PATIENT, "lock", "--ttl", "3000", "/lock", "--", command, ran)
            wait_for(b.created, "the grant")
            client.process.terminate()
            gate.set()
            assert client.finish() == (-signal.SIGTERM, b"", b"")
            assert b.created() is None and not os.path.exists(ran)


def test_debug_output_that_nobody_reads_holds_up_no_renewal():
    with Bench() as b:
        words = [COPSE, "--debug", "--no-sync", "--endpoints", b.links[0].url, "lock", "--ttl", str(LONG), "/lock", "--"]
        with Background([*words, "sh", "-c", "exec cat /dev/zero >&2"], stderr=subprocess.PIPE) as client, client.stderr:
            b.await_renewals(1)


def test_server_hangs():
    """The next one is asked while the first one is silent."""
    with Bench(3) as b:
        client, pid = b.holder(LONG)
        b.await_renewals(1)
        used = next(link for link in b.links if link.renewals)
        used.is_mute = True
        b.await_renewals(2)
        assert client.process.poll() is None and state_of(pid) != "Z"


def test_leader_is_new():
    with Bench(3) as b:
        client, pid = b.holder(LONG)
        number = b.created()
        leader = b.group.leader()
        old = leader.own_id()
        leader.process.send_signal(signal.SIGSTOP)
        b.member = next(m for m in b.group.all if m is not leader)
        wait_for(lambda: b.member.leader() not in (None, old), "another leader")
        b.await_renewals(2)
        assert b.created() == number and client.process.poll() is None and state_of(pid) != "Z", (number, client.text)
        leader.process.send_signal(signal.SIGCONT)


def test_server_is_restarted():
    with Bench() as b:
        client, pid = b.holder(LONG)
        number = b.created()
        b.member.kill()
        b.group.start()
        b.await_renewals(2)
        assert b.created() == number and client.process.poll() is None and state_of(pid) != "Z"


def test_connection_is_lost():
    with Bench() as b:
        client, pid = b.holder(LONG)
        b.links[0].break_connections()
        b.await_renewals(2)
        assert client.process.poll() is None and state_of(pid) != "Z"


def test_members_are_replaced():
    """The one that was known at first may go in the end. If its successor starts too slowly, the lock is lost: then again.
    So too if the new URL answers the client's one check too late, because the client then stays for ten minutes."""
    with Bench() as b:
        def advertise(link):
            b.group.flags[:] = ["--advertise-client-urls", link.url]
            b.member.stop()
            b.group.start()

        def is_followed():
            first, second = Link(b.member.address), Link(b.member.address)
            b.links += [first, second]
            advertise(first)
            env = dict(os.environ, COPSE_ENDPOINTS=first.url)
            client = Running([COPSE, "lock", "--ttl", str(SHORT), "/lock", "--", "sh", "-c", STUBBORN], env, "/", None)
            b.clients.append(client)
            client.await_lines(1, 0)
            advertise(second)
            wait_for(lambda: second.accepted or client.process.poll() is not None, "a check of the new URL")
            before = first.renewals
            wait_for(lambda: second.renewals or first.renewals > before + 2 or client.process.poll() is not None, "the next renewals")
            client.kill()
            return second.renewals

        wait_for(is_followed, "a lock that is held over a restart")


def test_no_answer_when_taking():
    with Bench() as b:
        b.links[0].is_mute = True
        client = b.client("--timeout", "1s", "lock", "--ttl", str(SHORT), "/lock", "--", "echo", "done")
        first = wait_for(b.created, "the key that is made without an answer")
        client.await_lines(0, 1)
        assert client.text["out"] == b"" and client.process.poll() is None, client.text
        wait_for(lambda: b.created() != first, "the end of that key")
        b.links[0].is_mute = False
        status, out, err = client.finish()
        assert (status, out) == (0, b"done\n") and b"Waiting for the cluster" in err, (status, out, err)


def test_waits_at_another_member():
    """One that is cut off never says that the lock is free. Whoever waits there asks the next one, without trying to take the lock."""
    with Bench() as b:
        def stats():
            return b.member.ask("GET", "/v2/stats/store").json

        b.links.append(Link(b.member.address))
        number = b.member.ask("POST", "/v2/leases/lock", "ttl=600").json["node"]["createdIndex"]
        client = b.client("lock", "--ttl", str(SHORT), "/lock", "--", "echo", "done")
        wait_for(lambda: stats()["watchers"] == 1, "one that waits")
        used, other = sorted(b.links, key=lambda link: not link.accepted)
        used.is_mute = True
        wait_for(lambda: other.accepted, "a question to the other one")
        assert b.member.ask("DELETE", "/v2/leases/lock?createdIndex=%d" % number)[0] == 200
        status, out, err = client.finish()
        assert (status, out) == (0, b"done\n"), (status, out, err)
        assert stats()["createFail"] == 1, stats()


def test_wait_is_over():
    with Bench() as b:
        _, pid = b.holder(LONG)
        for seconds, said in ("0", ""), ("1", "Error:  the lock /lock was not free within 1 s\n"):
            assert b.ask("lock", "--wait", seconds, "/lock", "--", "echo", "done") == (75, "", said)
        assert state_of(pid) != "Z"
        b.links[0].cut()
        status, out, err = b.ask("lock", "--wait", "0", "/lock", "--", "echo", "done")
        assert (status, out) == (75, "") and "Waiting" not in err and "Error:  " in err, (status, out, err)


def test_nobody_answers():
    with Bench() as b:
        client, pid = b.holder(SHORT)
        b.links[0].cut()
        lost(client, pid, b"no renewal in time")


def test_renewal_is_refused():
    with Bench() as b:
        client, pid = b.holder(LONG)
        b.member.ask("DELETE", "/v2/keys/lock")
        lost(client, pid, b"/lock: 100: Key not found")


def test_lock_is_overwritten():
    """A plain key has taken its place: the client does not take that away."""
    with Bench() as b:
        client, pid = b.holder(LONG)
        b.member.insist("/lock", "mine")
        lost(client, pid, b"/lock")
        assert b.member.get("/lock") == "mine"


def test_status_is_that_of_the_command():
    with Bench() as b:
        assert b.ask("lock", "--wait", str(2 ** 63 - 1), "/lock", "--", "sh", "-c", "exit 7")[0] == 7
        assert b.created() is None
        assert b.ask("lock", "/lock", "--", "sh", "-c", "kill -9 $$")[0] == -signal.SIGKILL
        status, _, err = b.ask("lock", "/lock", "--", "no-such-program")
        assert status == 127 and "no-such-program: No such file or directory" in err, (status, err)
        assert b.ask("lock", "/lock", "--", "/etc/passwd")[0] == 126
        assert b.created() is None


def test_files_are_not_passed_on():
    """Except those that we were given."""
    with Bench() as b:
        status, out, err = b.ask("lock", "/lock", "--", "sh", "-c", "ls /proc/$$/fd")
        assert (status, out.split()) == (0, ["0", "1", "2"]), (status, out, err)


def test_lock_within_a_lock():
    with Bench() as b:
        options = " ".join(["--no-sync", *PATIENT])
        inner = '"$0" %s lock /b -- sh -c \'echo "$COPSE_FENCE"; "$0" %s set /k 1\' "$0"' % (options, options)
        status, out, err = b.ask("lock", "/a", "--", "sh", "-c", inner, COPSE)
        lines = out.splitlines()
        assert status == 0 and len(lines) == 3 and lines[0].startswith("/a@") and lines[1].startswith("/b@"), (status, out, err)


def test_key_with_a_lease():
    with Bench() as b:
        client, _ = b.holder(LONG, "echo $$; exec sleep 600")
        assert b.ask("set", "--lease", "lock/", "/bound", "1") == (0, "1\n", "")
        assert b.member.get("/bound") == "1"
        client.process.terminate()
        client.finish()
        assert b.member.get("/bound") is None
        status, _, err = b.ask("set", "--lease", "/lock", "/bound", "1")
        assert status == 4 and "100: Key not found (/lock)" in err, (status, err)


def test_transaction_of_a_file():
    with tempfile.TemporaryDirectory() as scratch, Bench() as b:
        path = os.path.join(scratch, "txn")

        def txn(body, fence=None):
            with open(path, "w", encoding="utf-8") as f:
                json.dump(body, f)
            return b.ask("txn", path, fence=fence)
        change = {"if": [{"key": "/a", "exists": False}], "then": [{"action": "set", "key": "/a", "value": "é\0"}]}
        status, out, err = txn(change)
        assert status == 0 and json.loads(out)["succeeded"] and b.member.get("/a") == "é\0", (status, out, err)
        status, _, err = txn(change)
        assert status == 4 and "101: Compare failed" in err, (status, err)
        status, out, _ = txn(dict(change, **{"else": []}))
        assert status == 0 and not json.loads(out)["succeeded"]
        status, _, err = txn(dict(change, **{"else": []}), "/lock@1")
        assert status == 1 and "`else`" in err, (status, err)
        status, _, err = txn({"then": []}, "/lock@1")
        assert status == 4 and "/lock" in err, (status, err)
        for command in "txn", "import":
            status, _, err = b.ask(command, path, path)
            assert status == 1 and "takes one file" in err, (status, err)
        status, _, err = b.ask("txn", "/dev/null")
        assert status == 1 and "is not valid JSON" in err, (status, err)


def on_a_terminal(b, script):
    """Runs SCRIPT in a shell with job control; gives its process id and the terminal."""
    pid, terminal = pty.fork()
    if pid == 0:
        try:
            os.environ.update(COPSE_ENDPOINTS=b.links[0].url, COPSE=COPSE)
            os.execvp("bash", ["bash", "--norc", "--noprofile", "-c", "set -m\n" + script])
        finally:
            os._exit(127)
    return pid, terminal


def read_terminal(terminal, wanted, shown=b""):
    """What comes behind WANTED."""
    while wanted not in shown:
        try:
            data = os.read(terminal, 4096)
        except OSError:  # the other side is closed
            data = b""
        assert data, "the terminal shows %r, not %r" % (shown, wanted)
        shown += data
    return shown.partition(wanted)[2]


def test_terminal_is_the_commands():
    """The command reads from it, Ctrl-Z stops the job, `fg` continues it, and Ctrl-C ends it and the script."""
    script = """"$COPSE" --no-sync lock --ttl %d /lock -- sh -c 'read x; echo "got $x by $$."; while read x; do :; done'
        echo stopped; fg >/dev/null; echo "not ended: $?" """ % (10 * LONG)
    with Bench() as b:
        pid, terminal = on_a_terminal(b, script)
        ended = None
        try:
            os.write(terminal, b"one\n")
            line = read_terminal(terminal, b"got one by ")
            shown = read_terminal(terminal, b".", line)
            command = int(line.partition(b".")[0])
            wait_for(lambda: os.tcgetpgrp(terminal) == command, "the command in the foreground")
            os.write(terminal, b"\x1a")
            read_terminal(terminal, b"stopped", shown)
            wait_for(lambda: os.tcgetpgrp(terminal) == command, "the command in the foreground again")
            os.write(terminal, b"\x03")
            ended = wait_for(lambda: os.waitpid(pid, os.WNOHANG)[0] and pid, "the end of the script")
            wait_for(lambda: b.created() is None, "the end of the lock")
        finally:
            if not ended:
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, 0)
            os.close(terminal)


if __name__ == "__main__":
    Member.program = plain_program()
    sys.exit(harness.run(jobs=12))  # they wait for renewals
