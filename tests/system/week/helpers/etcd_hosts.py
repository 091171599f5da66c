"""Hosts that run Debian's etcd, and an operator who types the procedures of doc/from-etcd.md on them."""
import re
from collections.abc import Callable, Iterable
from subprocess import CompletedProcess

from lib.harness import wait_for
from lib.procedure import Manual

MOVE, ANOTHER_BACKUP, GO_BACK = "move-from-etcd", "choose-another-backup", "go-back-to-etcd"
COPY_SETTINGS, CHECK_SETTINGS, STOP_ETCD, BACK_UP, RESTORE, START, STATUS = 2, 4, 6, 7, 8, 9, 10  # steps of the move
CONDITIONS = BY_VARIABLES, BY_SCRIPT, BY_FILE, WITH_TLS, WITH_PATRONI, SEVERAL, SINGLE, AFTER_WRITES, PLAIN, WITH_TIMER = (
    "if etcd is configured by variables", "if a shell script reads those variables", "if etcd has a `--config-file`", "if etcd uses TLS",
    "if you use Patroni", "if there are several members", "if it is the only member", "if copse has taken writes", "with hand-written settings",
    "if you have one")
COMPUTER = "your computer"
# A warning about a setting, except that the variables of the move win over the cluster in a settings file.
COMPLAINT = re.compile(r"discovery\.|option\.(?!overridden flag=initial-cluster\S* winner=\S+ ignored=/etc/copse/copse.yaml)")
TLS = {"CERT_FILE": "/etc/etcd/tls/cert.pem", "KEY_FILE": "/etc/etcd/tls/key.pem", "PEER_CERT_FILE": "/etc/etcd/tls/cert.pem",
       "PEER_KEY_FILE": "/etc/etcd/tls/key.pem", "PEER_TRUSTED_CA_FILE": "/etc/etcd/tls/ca.pem", "PEER_CLIENT_CERT_AUTH": "true"}


def url_settings(scheme: str, address: str) -> dict[str, str]:
    client, peer = f"{scheme}://{address}:2379", f"{scheme}://{address}:2380"
    return {"ENABLE_V2": "true", "LISTEN_CLIENT_URLS": client, "ADVERTISE_CLIENT_URLS": client, "LISTEN_PEER_URLS": peer,
            "INITIAL_ADVERTISE_PEER_URLS": peer}


def as_variables(settings: dict[str, str]) -> str:
    return "## etcd(1) daemon options\n" + "".join(f'ETCD_{name}="{value}"\n' for name, value in settings.items())


class Operator:
    """`run(host, command)` runs a block of the page. The last of `members` is the one on which the backup is made."""

    def __init__(self, run: Callable[[str, str], CompletedProcess], members: Iterable[str], *conditions: str):
        self.manual = Manual()
        self.run, self.members, self.conditions = run, list(members), set(conditions)
        self.own_conditions: dict[str, set[str]] = {}  # those that hold only on one host
        self.databases: list[str] = []
        self.texts: dict[str, str] = {}  # what this operator types in place of the page's text

    def commands(self, name: str, number: int) -> list[tuple[str, str, bool]]:
        """Returns the host, the command, and whether it is repeated until it succeeds."""
        hosts = {"each member": self.members, "the host that was stopped last": self.members[-1:], "the server": self.members,
                 "one database host": self.databases[:1], "each database host": self.databases, COMPUTER: [COMPUTER],
                 "each member that has lost its data": [], "the host of the backup timer": self.members[:1],
                 "each member that you can reach": self.members, "`m1`": self.members[:1], "`m2`": self.members[1:2], "`m3`": self.members[-1:]}
        texts = {"in m1 m2;": f"in {' '.join(self.members[:-1])};", "ssh -n m3": "ssh -n " + self.members[-1], **self.texts}
        found = []
        for block in self.manual.steps(name)[number - 1].blocks:
            assert set(block.conditions) <= set(CONDITIONS), block
            command = block.command
            for text, typed in texts.items():
                command = command.replace(text, typed)
            for host in hosts[block.hosts]:
                if set(block.conditions) <= self.conditions | self.own_conditions.get(host, set()):
                    found.append((host, command, block.waits))
        return found

    def attempt(self, name: str, number: int) -> dict[str, CompletedProcess]:
        """Types a step on all of its hosts, even if it fails on some."""
        return {host: self.run(host, command) for host, command, _ in self.commands(name, number)}

    def type(self, name: str, first: int = 1, last: int | None = None, on: Iterable[str] | None = None) -> str:
        """Types the steps from `first` to `last`, optionally only `on` some hosts. Returns all that they print."""
        printed = ""
        for step in self.manual.steps(name)[first - 1:last]:
            for host, command, waits in self.commands(name, step.number):
                if on is not None and host not in on:
                    continue
                if waits:
                    wait_for(lambda h=host, c=command: self.run(h, c).returncode == 0, command, pause_s=0.3)
                    continue
                done = self.run(host, command)
                assert done.returncode == 0, f"step {step.number} of {name} fails on {host}: {done}"
                printed += done.stdout + (done.stderr or "")
        return printed
