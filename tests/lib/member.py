"""A server as a real process, and the command line client."""
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from lib import forks
from lib.client import Client
from lib.harness import PATIENCE_S, wait_for
from lib.ports import free_port

PATIENT = ("--timeout", "%ds" % PATIENCE_S, "--total-timeout", "%ds" % PATIENCE_S)
LEADERLESS_REFUSAL_S = 30


def free_url():
    return "http://127.0.0.1:%d" % free_port()


def environment(**variables):
    """Ours, without settings of the user who runs the tests."""
    return dict({k: v for k, v in os.environ.items() if not k.startswith(("ETCD", "COPSE_"))}, **variables)


def copse(*words):
    """Exit status and all output of the program. A client, which names its --endpoints first, is as patient as the tests."""
    done = forks.run([os.environ["COPSE"], *(PATIENT if words[0] == "--endpoints" else ()), *words], environment(), text=False)
    return done.returncode, (done.stdout + done.stderr).decode("utf-8", "replace")


def has_stopped(pid):
    try:
        states = [path.read_text().rpartition(") ")[2][0] for path in pathlib.Path("/proc/%d/task" % pid).glob("*/stat")]
    except OSError:  # a thread has just ended
        return False
    return all(state in "TtZ" for state in states)


class Member(Client):
    """A server that keeps its data directory and ports over restarts. `with` starts it, and checks at the end that it stops
    cleanly. FLAGS come last on its command line, PREFIX in front of it. Its files are in TOP, or in a directory of its own."""
    program = os.environ.get("COPSE")
    command = ["serve"]
    cluster_flag = "--initial-cluster"

    def __init__(self, *flags, top=None, name="default", program=None, prefix=(), **popen):
        super().__init__(free_url())
        self.flags, self.name, self.prefix, self.popen = list(flags), name, list(prefix), popen
        self.program = program or self.program
        self.dir, self.owns_dir = top or tempfile.mkdtemp(prefix="copse-test-"), top is None
        self.data = os.path.join(self.dir, "data" if name == "default" else name)
        self.log_path = os.path.join(self.dir, "log" if name == "default" else name + ".log")
        self.peer = free_url()
        self.process = None  # None unless it is meant to run
        self.stopped = None  # the last process that stop() has told to end
        self.unused_since = None  # the size of the log at the launch, until the test sends a request or a signal

    def __enter__(self):
        try:
            return self.wait_healthy() if self.process else self.start()
        except AssertionError:
            self.__exit__(AssertionError)
            raise

    def __exit__(self, kind=None, *_):
        died = self.process is not None and not self.is_running()
        code, log = self.stop(), self.log()
        if self.owns_dir:
            shutil.rmtree(self.dir)
        if kind or died or code:
            report = log.find("ERROR: ")  # of a sanitizer
            sys.stderr.write("---- %s (%s)\n%s\n" % (self.name, self.url, log[report:][:4000] if report >= 0 else log[-2500:]))
        assert kind or not (died or code), "%s ended with %d" % (self.name, code)

    def words(self, cluster, flags):
        return [*self.command, "--name", self.name, "--data-dir", self.data,
                "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
                "--listen-peer-urls", self.peer, "--initial-advertise-peer-urls", self.peer,
                self.cluster_flag, cluster or "%s=%s" % (self.name, self.peer), *self.flags, *flags]

    def launch(self, cluster=None, *flags, **variables):
        """Starts the process and does not wait. CLUSTER is the value of cluster_flag. FLAGS and VARIABLES are for this run."""
        assert not self.is_running()
        with open(self.log_path, "ab") as log:
            self.unused_since = log.tell()
            self.process = subprocess.Popen(self.prefix + [self.program] + self.words(cluster, flags), stdin=subprocess.DEVNULL,
                                            **{"stdout": log, "stderr": log, "env": environment(**variables), **self.popen})
        return self

    def start(self, *flags):
        """Starts a member that has no peers, or knows them from its data, and waits until it is healthy."""
        return self.launch(None, *flags).wait_healthy()

    def wait_healthy(self):
        wait_for(self.is_healthy, "%s finds no leader" % self.name)
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def connection(self, *args, **how):
        self.unused_since = None
        return super().connection(*args, **how)

    def try_ask(self, *request, **how):
        response, process = super().try_ask(*request, **how), self.process
        assert response.status or process in (None, self.stopped) or process.poll() in (None, -signal.SIGKILL), \
            "%s ended with %d: %s" % (self.name, process.returncode, self.log()[-2000:])
        return response

    def signal(self, number):
        """After SIGSTOP it returns only when all threads have stopped: on a busy machine, some go on working for a while."""
        self.unused_since = None
        self.process.send_signal(number)
        if number == signal.SIGSTOP:
            wait_for(lambda: has_stopped(self.process.pid), self.name + " does not stop")

    def ended(self):
        """Waits until it ends. Returns the exit status. If the test has not used the member since its launch, it expects the start
        to be refused, so this fails as soon as the member serves."""
        if self.unused_since is not None:
            self.refuses_to_serve(self.unused_since)
        assert forks.ends_within(self.process, PATIENCE_S), "%s does not end" % self.name
        code, self.process = self.process.returncode, None
        return code

    def refuses_to_serve(self, log_start):
        """A member opens its ports before it hears from its peers, who may yet tell it to go. So one that has no leader gets time."""
        def has_ended_or_serves():
            return forks.ends_within(self.process, 0.05) or forks.SERVING in pathlib.Path(self.log_path).read_bytes()[log_start:]

        wait_for(has_ended_or_serves, "%s neither starts nor ends" % self.name, pause_s=0.001)
        for _ in range(LEADERLESS_REFUSAL_S):
            was_healthy = self.is_running() and Client(self.url).try_ask("GET", "/health", timeout=1).status == 200
            if forks.ends_within(self.process, 3 if was_healthy else 1):
                return
            if was_healthy:
                break
        raise AssertionError("%s serves, but was expected to refuse its start" % self.name)

    def kill(self):
        self.signal(signal.SIGKILL)
        self.ended()

    def stop(self):
        """The exit status after SIGTERM, or None if it was not started."""
        if self.process is None:
            return None
        self.stopped = self.process
        self.signal(signal.SIGCONT)
        self.signal(signal.SIGTERM)
        try:
            return self.ended()
        except AssertionError:
            self.kill()
            raise

    def log(self):
        if not os.path.exists(self.log_path):
            return ""
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def logs(self, text):
        wait_for(lambda: text in self.log(), "%s does not log %s" % (self.name, text))

    def ctl_words(self, *words):
        """The command line of a client that asks only this server, as self.user."""
        return [os.environ["COPSE"], *PATIENT, "--no-sync", "--endpoints", self.url, *(["-u", self.user] if self.user else []), *words]

    def ctl(self, *words, status=0, **how):
        """Runs that client with forks.run, and checks its exit STATUS unless that is None."""
        done = forks.run(self.ctl_words(*words), **{"env": environment(), **how})
        assert status in (None, done.returncode), done
        return done

    def descriptors(self):
        """The number of its sockets. Files come and go as the log needs them."""
        count = 0
        for name in os.listdir("/proc/%d/fd" % self.process.pid):
            try:
                count += os.readlink("/proc/%d/fd/%s" % (self.process.pid, name)).startswith("socket:")
            except FileNotFoundError:
                pass  # closed meanwhile
        return count

    def resident_kib(self, field="VmRSS"):
        """The FIELD VmHWM is the peak."""
        with open("/proc/%d/status" % self.process.pid, encoding="ascii") as f:
            return next(int(line.split()[1]) for line in f if line.startswith(field))


class NamedEtcd(Member):
    """Our server under the name etcd, where it accepts the slips that etcd accepts."""
    command = ["etcd"]


class Etcd(Member):
    """The real etcd. Its program is None where it is not installed."""
    program = shutil.which("etcd")
    command = ["--enable-v2"]

    def stop(self):
        """etcd ends itself with the signal."""
        code = super().stop()
        return 0 if code == -signal.SIGTERM else code


class Proxy(Member):
    """`with Proxy(of=MEMBERS)` runs --proxy in front of them."""
    mode = "on"

    def __init__(self, *flags, of=(), **how):
        super().__init__(*flags, **how)
        self.cluster = ",".join("%s=%s" % (m.name, m.peer) for m in of)

    def words(self, cluster, flags):
        return [*self.command, "--data-dir", self.data, "--listen-client-urls", self.url, "--proxy", self.mode,
                self.cluster_flag, cluster or self.cluster, *self.flags, *flags]

    def serves(self):
        wait_for(lambda: self.read("/v2/config/local/proxy"), "the proxy does not serve")

    def endpoints(self):
        return sorted(self.ask("GET", "/v2/config/local/proxy").json["endpoints"])

    def knows(self, members):
        wait_for(lambda: self.endpoints() == sorted(m.url for m in members), "the proxy does not know the members")


class EtcdProxy(Etcd, Proxy):
    command = []
