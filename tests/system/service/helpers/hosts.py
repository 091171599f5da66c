"""Hosts with copse.service for the tests of `copse service`, on the stand-in for systemd of lib/lan.py."""
import contextlib
import hashlib
import http.client
import itertools
import json
import os
import re
import shlex
import threading

from lib.harness import PATIENCE_S, Skipped, run, wait_for
from lib.lan import Lan
from lib.member import PATIENT
from lib.released_program import released_program

CLIENT = "copse " + shlex.join(PATIENT)


class Host:
    def __init__(self, lan, name, address):
        self.lan, self.name, self.address = lan, name, address
        self.machine = lan.add(address)
        self.data, self.variables = self.machine.dir / "lib/copse", self.machine.dir / "etc/default/copse"
        self.settings = self.machine.dir / "etc/copse"
        self.peer_url = "http://%s:2380" % address

    def sh(self, command):
        return self.lan.sh("ssh %s %s" % (self.address, shlex.quote("cd %s; %s" % (self.lan.top, command))))

    def must(self, command):
        done = self.sh(command)
        assert done.returncode == 0, (done, self.log())
        return done.stdout

    def log(self):
        return self.machine.log("copse")[-2000:] if "copse" in self.machine.units() else ""

    def set(self, *lines):
        with self.variables.open("a") as f:
            f.writelines(line + "\n" for line in lines)

    def drop_in(self, *lines):
        self.lan.write(self.address + "/etc/systemd/system/copse.service.d/test.conf", "\n".join(["[Service]", *lines, ""]))

    def start(self):
        self.must("systemctl enable --now copse")

    def disable(self):
        return self.must("copse service disable")

    def lose(self, files="member"):
        """Deletes data of a running server. It is moved away first, because the server replaces a lost snapshot, and rm would then
        find the directory filled again."""
        self.must("cd /var/lib/copse && mkdir lost && mv %s lost && rm -r lost" % files)

    def client(self, words):
        return self.lan.sh("%s --no-sync --endpoints http://%s:2379 %s" % (CLIENT, self.address, words))

    def until(self, words):
        """Returns the output of this client command, once it succeeds."""
        return wait_for(lambda: (done := self.client(words)).returncode == 0 and [done.stdout], words, pause_s=0.1)[0]

    def paste(self, message):
        """Runs the client commands that MESSAGE advises, unchanged, in a shell that is set to this server, which must not change."""
        before = self.until("member list")
        lines = re.findall(r"^  (copse (?!service).*)", message, re.M)
        assert lines, message
        for line in lines:
            script = "export COPSE_ENDPOINTS=http://%s:2379; %s" % (self.address, line)
            wait_for(lambda script=script: self.lan.sh(script).returncode == 0, line, pause_s=0.2)
        assert self.until("member list") == before

    def http(self, path):
        """Returns the headers and the JSON of a GET."""
        with contextlib.closing(http.client.HTTPConnection(self.address, 2379, timeout=PATIENCE_S)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.headers, json.load(response)

    def back_up(self):
        path = self.lan.top / ("backup-%s-%s" % (self.address, os.urandom(4).hex()))
        self.until("backup %s" % path)
        return path

    def state(self):
        """All that a refusal must leave alone. A running server writes its own files, so only the names at the top count there."""
        pid = self.machine.pid("copse")
        roots = [self.machine.dir / "etc"] + ([] if pid else [self.data])
        files = {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for root in roots for path in root.rglob("*") if path.is_file()}
        return pid, files, sorted(path.name for path in self.data.glob("*"))

    def refuses(self, words, *texts, prefix=""):
        """Returns the message. PREFIX comes before the command, such as a pipe."""
        before = self.state()
        done = self.sh(prefix + "copse service " + words)
        assert done.returncode == 1 and done.stdout == "" and all(text in done.stderr for text in texts), (texts, done)
        assert words == "show" or done.stderr.endswith("Nothing was changed.\n"), done
        assert self.state() == before
        return done.stderr


class Site:
    """Gives each case new hosts."""

    def __init__(self, lan):
        self.lan, self.numbers, self.lock = lan, itertools.count(1), threading.Lock()

    def host(self, name="m1", has_address=True):
        with self.lock:
            host = Host(self.lan, name, "10.0.0.%d" % next(self.numbers))
        if has_address:
            host.set("COPSE_NAME=" + name, "COPSE_ADDRESS=" + host.address)
        return host

    def server(self):
        """A single server with the key /k."""
        return self.cluster(1)[0]

    def cluster(self, size=3):
        """Running members with the key /k."""
        hosts = [self.host("m%d" % (n + 1)) for n in range(size)]
        for host in hosts:
            if size > 1:
                host.set("COPSE_INITIAL_CLUSTER=" + listed(hosts))
            host.start()
        hosts[0].until("set /k first")
        wait_until_whole(hosts)
        for host in hosts if size > 1 else []:
            host.set("COPSE_INITIAL_CLUSTER_STATE=existing")  # the last step of each set-up
        return hosts


def listed(hosts):
    return ",".join("%s=%s" % (host.name, host.peer_url) for host in hosts)


def addresses(hosts):
    return ",".join(host.address for host in hosts)


def wait_until_whole(hosts):
    """Each member knows that all have started."""
    for host in hosts:
        wait_for(lambda host=host: host.client("member list").stdout.count("clientURLs=http") == len(hosts), "a member has not started",
                 pause_s=0.1)


def run_on_hosts(release=None):
    """Runs the cases of the script, each with the site. RELEASE is an old version that a case needs."""
    if release:
        with contextlib.suppress(Skipped):
            released_program(release)  # the /etc of the hosts lacks the links that lead to the compiler
    with Lan() as lan:
        lan.connect()
        site = Site(lan)
        site.host()
        return run(args=[site], jobs=3)
