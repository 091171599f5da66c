"""Types procedures of the manual for hand-written settings on three machines of lib/lan.py."""
import re
import shlex
from collections.abc import Iterable
from subprocess import CompletedProcess

from lib.harness import wait_for
from lib.lan import Lan
from lib.procedure import Block, Manual, has_worked

HOSTS = M1, M2, M3 = "10.0.0.1", "10.0.0.2", "10.0.0.3"
M4 = "10.0.0.4"
COMPUTER = "your computer"
NAMED = {COMPUTER: [COMPUTER], "`m1`": [M1], "`m2`": [M2], "`m3`": [M3], "`m4`": [M4],
         "each member": HOSTS, "the used host": HOSTS, "each member that you can reach": HOSTS,
         "each member that has lost its data": [M2, M3], "the host of the backup timer": [M1], "each machine": []}
TRUE = {"for each member", "if you have one", "with three or more members", "if the host still exists"}
FALSE = {"if the address of `m1` is new"}
# Each block has a shell of its own, so a file keeps its variables for the next one.
SHELL = """set -e
[ ! -e typed-variables ] || . ./typed-variables
trap 'export -p >typed-variables' EXIT
"""
# Of a machine's directories, /var/lib is its own, so that holds its home and its backups. Its systemctl does not wait for a unit.
STAND_INS = {"/var/backups": "/var/lib/backups", "systemctl start copse-backup": '"$LAN/units/copse-backup" "" /dev/null',
             "/tmp/": "/run/"}


def with_stand_ins(command: str) -> str:
    for text, stand_in in STAND_INS.items():
        command = command.replace(text, stand_in)
    return command


def recast(command: str, example: str, host: str) -> str:
    """Gives a command for the member at one address to another member. A list of members stays."""
    return re.sub(r"\S+", lambda word: word[0] if "," in word[0] else
                  re.sub(rf"\b(m|10\.0\.0\.){example[-1]}\b", rf"\g<1>{host[-1]}", word[0]), command)


class PlainHosts:
    def __init__(self, lan: Lan):
        self.lan, self.manual = lan, Manual()

    def attempt(self, host: str, command: str) -> CompletedProcess:
        script = SHELL + command
        return self.lan.sh(script if host == COMPUTER else f"ssh {host} " + shlex.quote(script))

    def must(self, host: str, command: str) -> str:
        done = self.attempt(host, command)
        assert has_worked(done), done
        return done.stdout

    def commands(self, block: Block) -> list[tuple[str, str]]:
        """Returns the host and the command for each time that the block is typed."""
        assert set(block.conditions) <= TRUE | FALSE, block
        if FALSE & set(block.conditions):
            return []
        command = with_stand_ins(block.command.replace("https:", "http:"))
        if "for each member" in block.conditions:
            return [(COMPUTER, recast(command, M1, host)) for host in HOSTS]
        return [(host, recast(command, M1, host) if block.hosts == "each member" else command) for host in NAMED[block.hosts]]

    def type(self, name: str, numbers: Iterable[int] = (), m2: str = M2) -> dict[str, str]:
        """Types these steps, or all. Returns what each host has printed last. `m2` plays the member of that name."""
        steps, printed = self.manual.steps(name), {}
        for step in [steps[number - 1] for number in numbers] or steps:
            for block in step.blocks:
                for turn in self.commands(block):
                    host, command = (recast(text, M2, m2) for text in turn)
                    if block.waits:
                        wait_for(lambda h=host, c=command: has_worked(self.attempt(h, c)), command, pause_s=0.2)
                    else:
                        done = self.attempt(host, command)
                        printed[host] = done.stdout
                        says = recast(block.says, M2, m2).replace("2 of 2", "{0} of {0}".format(HOSTS.index(m2) + 1))
                        assert has_worked(done) and says in done.stdout + done.stderr, (block, done)
        return printed
