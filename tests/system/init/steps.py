#!/usr/bin/env python3
# suites: quick
"""The commands that copse init prints for a change of members are those of the manual, which tools/try-systemd types on real hosts."""
import itertools
import os
import re
import shlex
import subprocess
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import environment
from lib.procedure import Manual

MANUAL = Manual()
PAGES = "operate.md", "repair.md", "security.md", "secure-later.md"
HOSTS = {"`m1`": [1], "`m2`": [2], "`m3`": [3], "`m4`": [4], "the old host": [2], "the new host": [5], "each other member": [2, 3],
         "each machine": [], "your computer": [None]}
TRUE = {"with three or more members", "if the host still exists", "if the address of `m1` is new", "if its address is new",
        "unless it returns to its old cluster under its old name and address", "for each member"}
THREE = "m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3"


def written(name, numbers, hosts=None, true=frozenset()):
    """Yields the words of each command of these steps, as it is typed on your computer."""
    for number in numbers:
        for block in MANUAL.steps(name)[number - 1].blocks:
            for host in {**HOSTS, **(hosts or {})}[block.hosts] if set(block.conditions) <= TRUE | true else []:
                for line in re.sub(r"([|&])\n +", r"\1 ", block.command).splitlines():
                    yield ["ssh", "-n", "10.0.0.%d" % host, line] if host else shlex.split(line)


def whole(name, first=1):
    return list(written(name, range(first, len(MANUAL.steps(name)) + 1)))


def recast(commands, example, number):
    """Gives the commands for one member to another one. The list of all members stays."""
    return [[word if "COPSE_JOIN" in word else re.sub(r"\b(m|10\.0\.0\.)%d\b" % example, r"\g<1>%d" % number, word) for word in words]
            for words in commands]


def with_repetition(name, first=1):
    """For a list that says which steps to repeat for m3."""
    return whole(name, first) + recast(written(name, MANUAL.repeated(name)), 2, 3)


def init(top, *words):
    done = forks.run([os.environ["COPSE"], *words], environment(), cwd=top)
    assert done.returncode == 0, done
    return done.stdout


def printed_by(top, members, change=None):
    printed = init(top, "init", "prod", *members.split())
    if change:
        printed = init(top, *change[1:])
    return [shlex.split(line) for line in re.findall(r"^  (?!https:|#)(.*)", printed, re.M)]


def compare(top, members, commands, used_hosts=()):
    """Only a check may come before the command of init, which prints that check after logging in. For a host that is new to the
    cluster, init also prints the commands of "Reuse a host", in their order, and before the member is added."""
    expected = list(commands)
    if expected[0][1] == "status":
        expected.insert(2, expected.pop(0))
    printed = printed_by(top, members, expected.pop(0))
    for host in used_hosts:
        cleaning = list(written("reuse-host", [1, 2, 3], {"the used host": [host]}))
        addition = printed.index(["copse", "member", "add", "m%d" % host, "https://10.0.0.%d:2380" % host])
        assert cleaning and [words for words in printed[:addition] if words in cleaning] == cleaning, (cleaning, printed)
        printed = [words for words in printed[:addition] if words not in cleaning] + printed[addition:]
    for ours, manuals in itertools.zip_longest(printed, expected):
        assert ours == manuals, (ours, manuals, printed)


def test_add(top):
    compare(top, THREE, whole("add-member"), used_hosts=[4])


def test_add_to_a_single_member(top):
    compare(top, "m1=10.0.0.1", with_repetition("grow-single"), used_hosts=[2, 3])


def test_remove(top):
    compare(top, THREE, whole("remove-member"))


def test_move(top):
    compare(top, THREE, whole("move-member"))


def test_replace(top):
    compare(top, THREE, whole("replace-member"))


def test_rebuild(top):
    compare(top, THREE, with_repetition("majority-lost", first=3))


def test_rebuild_at_new_addresses(top):
    """The page checks the status once more, after the clients have got the new addresses. Of those, init prints only the list."""
    commands = with_repetition("new-addresses", first=3)
    commands.remove(["copse", "status"])
    compare(top, THREE.replace("10.0.0", "10.0.9"), commands)


def test_renew(top):
    renew, *for_m1 = written("renew-certificates", [1, 2, 3])
    compare(top, THREE, [renew, *for_m1, *recast(for_m1, 1, 2), *recast(for_m1, 1, 3)])


def test_set_up_a_single_member(top):
    start, protect = written("set-up", [2], {"`m1`": [1]}, {"if it is the only member"})
    assert printed_by(top, "m1=10.0.0.1")[:2] == [start, protect] and "STATE=existing" in protect[-1]


def test_ssh_leaves_the_input_of_a_script_alone(top):
    """Otherwise the first ssh swallows the commands after it, if they are piped into a shell."""
    texts = ["".join(re.findall(r"^ *```(?:sh|console)\n(.*?)^ *```$", page, re.M | re.S)) for name, page in MANUAL.pages.items()
             if name != "upgrade.md"]
    for words in "m1=10.0.0.1", "--add m2=10.0.0.2 m3=10.0.0.3", "--renew", "--move m2=10.0.0.5", "--replace m3", "--remove m3", "--rebuild m2":
        texts.append(init(top, "init", "prod", *words.split()))
    calls = re.findall(r"(?<!\| )\bssh .*", re.sub(r"\\\n *", "", "".join(texts)))
    assert len(calls) > 30
    swallow = [call for call in calls if not call.startswith("ssh -n ") and " <" not in call]
    assert not swallow, swallow


def commands_of(steps):
    return "".join(block.command for step in steps for block in step.blocks)


def test_a_fetched_password_replaces_none(top):
    fetch = MANUAL.steps("log-in-from-elsewhere")[1].blocks[0].command.splitlines()[0]
    script = "scp() { echo old >root.password; }; %s; cat root.password; echo new >root.password; %s; cat root.password" % (fetch, fetch)
    assert subprocess.check_output(script, shell=True, cwd=top, text=True) == "old\nnew\n"


def test_a_procedure_that_stops_a_member_first_checks_the_others(_):
    stop_all = {"set-up", "begin-again", "majority-lost", "new-addresses", "restore", "choose-another-backup", "go-back-to-etcd"}
    only_member = {"grow-single", "open-server", "restore-server"}
    no_member = {"remove-member", "undo-addition", "reuse-host", "set-data-aside"}  # the cluster has let the host go
    checked = []
    for name, (_page, steps) in MANUAL.procedures.items():
        stops = re.search(r"systemctl (stop|(try-)?restart|disable --now) copse(?![-\w])", commands_of(steps))
        if stops and name.removesuffix("-plain") not in stop_all | only_member | no_member:
            assert "copse status" in steps[0].blocks[0].command, name
            checked.append(name)
    assert {"replace-member", "replace-member-plain", "peer-tls"} <= set(checked), checked


def test_a_step_that_sets_data_aside_names_the_commands_for_a_wal_dir(_):
    found = [(name, step) for name, (page, steps) in MANUAL.procedures.items() for step in steps
             if page in PAGES and name != "set-data-aside" and "old-XXXX" in commands_of([step])]
    assert len(found) > 10
    for name, step in found:
        assert commands_of([step]).splitlines() == commands_of(MANUAL.steps("set-data-aside")[::2]).splitlines(), (name, step.number)
        assert step.links_to("#set-a-members-data-aside"), (name, step.number)


def test_a_procedure_keeps_the_files_of_a_host_before_it_replaces_them(_):
    """For a new cluster, "Reuse a host" keeps them."""
    checked = []
    for name, (page, steps) in MANUAL.procedures.items():
        copy = re.search(r"scp .*(/\*|/ca\.pem) .*:/etc/copse/", commands_of(steps))
        if copy and page in PAGES and name != "set-up":
            assert "cp -p --backup=numbered $f $f.old" in commands_of(steps)[:copy.start()], name
            checked.append(name)
    assert {"add-member", "restore", "renew-certificates", "change-ca"} <= set(checked), checked


if __name__ == "__main__":
    sys.exit(run(each=lambda: tempfile.TemporaryDirectory(prefix="copse-init-")))
