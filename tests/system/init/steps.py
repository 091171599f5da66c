#!/usr/bin/env python3
# suites: quick
"""What copse init prints: the commands agree with those of the manual, and each warning stands at its step. repairs.py types them, and
tools/try-systemd does so on real hosts."""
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
PAGES = "operate.md", "repair.md", "backup.md", "security.md", "secure-later.md"
HOSTS = {"`m1`": [1], "`m2`": [2], "`m3`": [3], "`m4`": [4], "the old host": [2], "the new host": [5], "your computer": [None]}
TRUE = {"with three or more members", "if the host still exists", "if the address of `m1` is new"}
THREE = "m1=10.0.0.1 m2=10.0.0.2 m3=10.0.0.3"
LOG_IN = [".", "prod/admin/env"]


def written(name, numbers, hosts=None, true=frozenset()):
    """Yields the words of each command of these steps, as it is typed on your computer."""
    for number in numbers:
        for block in MANUAL.steps(name)[number - 1].blocks:
            for host in {**HOSTS, **(hosts or {})}[block.hosts] if set(block.conditions) <= TRUE | true else []:
                for line in re.sub(r"(?:([|&])| \\)\n +", r"\1 ", block.command).splitlines():
                    yield ["ssh", "-n", "10.0.0.%d" % host, line] if host else shlex.split(line)


def with_tls(commands):
    """For a procedure for plain settings. After init, admin/env has the endpoints, and the files have the addresses."""
    return [[word.replace("http:", "https:") for word in words] for words in commands
            if words[0] != "export" and not words[-1].startswith("sed -i -E '/(ADDRESS|URLS)=/")]


def whole(name, first=1):
    return list(written(name, range(first, len(MANUAL.steps(name)) + 1)))


def recast(commands, example, number):
    """Gives the commands for one member to another one. A list of members stays."""
    return [[word if "," in word else re.sub(r"\b(m|10\.0\.0\.)%d\b" % example, r"\g<1>%d" % number, word) for word in words]
            for words in commands]


def with_repetition(name, first=1):
    """For a procedure that says which steps to repeat for m3."""
    return whole(name, first) + recast(written(name, MANUAL.repeated(name)), 2, 3)


def settings_of(*hosts, are_new=False):
    """"Give a host its settings", after the step with init. A host with a new address is cleaned first, but it keeps its data until
    it joins."""
    commands = []
    for host in hosts:
        cleaning = written("reuse-host", [1, 2] if are_new else [], {"the used host": [host]})
        commands += [words for words in cleaning if words[-1] != "copse service set-aside"] + recast(whole("give-settings", 2), 3, host)
    return commands


def init(top, *words):
    done = forks.run([os.environ["COPSE"], *words], environment(), cwd=top)
    assert done.returncode == 0, done
    return done.stdout


def printed_by(top, members, change=None):
    printed = init(top, "init", "prod", *members.split())
    if change:
        printed = init(top, *change[1:])
    return [shlex.split(line) for line in re.findall(r"^  (?!https:|#)(.*)", printed, re.M)]


def compare(top, members, change, expected):
    printed = printed_by(top, members, ["copse", "init", "prod", *change.split()])
    for ours, manuals in itertools.zip_longest(printed, expected):
        assert ours == manuals, (ours, manuals, printed)


def test_add(top):
    compare(top, THREE, "--add m4=10.0.0.4", [LOG_IN, *settings_of(4, are_new=True), *with_tls(whole("add-member"))])


def test_add_to_a_single_member(top):
    prepare = written("add-member", [1, 2], true={"if it is the only member"})
    join = [[word.removesuffix(",10.0.0.4") for word in words]
            for words in with_tls(written("add-member", MANUAL.repeated("add-member")))]
    compare(top, "m1=10.0.0.1", "--add m2=10.0.0.2 m3=10.0.0.3",
            [LOG_IN, *settings_of(2, 3, are_new=True), *prepare, *recast(join, 4, 2), *recast(join, 4, 3)])


def test_remove(top):
    compare(top, THREE, "--remove m3", [LOG_IN, *with_tls(whole("remove-member"))])


def test_move(top):
    *move, start, check = with_tls(whole("move-member"))
    copy = [[word.replace("m3", "m2").replace("10.0.0.3", "10.0.0.5") for word in words] for words in whole("give-settings", 2)[:2]]
    compare(top, THREE, "--move m2=10.0.0.5", [LOG_IN, *move, *copy, start, check])


def test_replace(top):
    check, *steps = whole("replace-member")
    compare(top, THREE, "--replace m3", [LOG_IN, check, *settings_of(3), *steps])


def test_rebuild(top):
    compare(top, THREE, "--rebuild m1 m2 m3", [LOG_IN, *settings_of(2, 3), *with_repetition("majority-lost", first=2)])


def test_rebuild_at_new_addresses(top):
    compare(top, THREE.replace("10.0.0", "10.0.9"), "--rebuild " + THREE,
            [LOG_IN, *settings_of(2, 3, 1, are_new=True), *with_repetition("majority-lost", first=2)])


def test_a_rebuild_goes_on_without_the_members_that_it_leaves_out(top):
    assert ["ssh", "-n", "10.0.0.2", "copse service continue-alone --without 10.0.0.3,10.0.0.1"] in printed_by(
        top, THREE, "copse init prod --rebuild m2 m3".split())


def test_the_steps_say_where_they_do_not_apply(top):
    init(top, "init", "prod", *THREE.split())
    printed = init(top, "init", "prod", "--replace", "m3")
    assert '"Repair without systemd" in repair.md' in printed and "\n## Repair without systemd\n" in MANUAL.pages["repair.md"]
    assert printed.index("would lock out your clients") < printed.index("scp")


def test_repairs_are_short(_):
    limits = {"replace-member": 5, "majority-lost": 6, "restore": 8, "give-settings": 3, "give-settings-plain": 3}
    assert all(len(MANUAL.steps(name)) <= limit for name, limit in limits.items())


def test_renew(top):
    """Each member is checked before the next one gets its files."""
    printed = printed_by(top, THREE, "copse init prod --renew".split())
    for_m1 = printed[:4]
    assert [words[0] for words in for_m1] == ["ssh", "scp", "ssh", "copse"] and "https://10.0.0.1:2379" in for_m1[-1]
    assert printed == [*for_m1, *recast(for_m1, 1, 2), *recast(for_m1, 1, 3)]


def test_set_up(top):
    for size in 1, 3:
        printed = printed_by(tempfile.mkdtemp(dir=top), " ".join(THREE.split()[:size]))
        (protect,) = with_tls(written("set-up-plain", [3], true={"for each member"}))
        starts, protections = ([recast([words], 1, n + 1)[0] for n in range(size)] for words in (printed[0], protect))
        assert printed == [*starts, [*LOG_IN, "&&", *"copse status --wait 2m".split()], *protections]
        assert "prod/m1/*" in printed[0] and "STATE=existing" in protect[-1]


def printed_for_each_change(top):
    """Returns the output of init for each change of three members, as the manual types it, and for some in other clusters."""
    pages = MANUAL.pages["operate.md"] + MANUAL.pages["security.md"]
    named = set(re.findall(r"copse init prod (--[^`>\n]+?|m1=[^`\n]+)\s*[`>\n]", pages))
    assert {change.split()[0] for change in named} == {"m1=10.0.0.1", "--add", "--remove", "--move", "--replace", "--rebuild", "--renew"}
    printed = {}
    for members, change in [*((THREE, change) for change in named - {THREE}), ("m1=10.0.0.1", "--move m1=10.0.0.5"),
                            ("m1=127.0.0.1", "--move m1=127.0.0.2"), ("m1=127.0.0.1", "--add m2=127.0.0.2")]:
        directory = tempfile.mkdtemp(dir=top)
        printed[members] = init(directory, "init", "prod", *members.split())
        printed[change] = init(directory, "init", "prod", *change.split())
    return printed


def test_each_warning_stands_at_its_step(top):
    """The manual has no steps for these changes, so the reader sees a warning only here."""
    printed = printed_for_each_change(top)
    for change, warning, next_command in (
            (THREE, "do not start it", "scp"),
            (THREE, "it would not join the others", "scp"),
            (THREE, "Never put this setting into a template", "STATE=existing"),
            (THREE, "Repeat a command that fails", "STATE=existing"),
            ("--add m4=10.0.0.4", "each other's peer port", "admin/env"),
            ("--add m4=10.0.0.4", "admit more clients", "grep -vxF"),
            ("--add m4=10.0.0.4", "Check that this names m4 and 'https://10.0.0.4:2380'", "service show"),
            ("--add m4=10.0.0.4", "Start or remove any that is down", "status --wait"),
            ("--remove m3", "any other member that is down", "member remove"),
            ("--remove m3", "keep m3 running", "member remove"),
            ("--remove m3", "delete it from COPSE_JOIN", "https://10.0.0.1:2379,"),
            ("--move m2=10.0.0.5", "while m2 still runs", "member update"),
            ("--move m2=10.0.0.5", "Never start a copy beside the original", "10.0.0.5 'copse service disable'"),
            ("--move m2=10.0.0.5", "first mount one", "10.0.0.5 'copse service disable'"),
            ("--move m2=10.0.0.5", "admit more clients", "grep -vxF"),
            ("--move m2=10.0.0.5", "Start m2 at its new address. If you use copse.socket", "systemctl enable"),
            ("--move m1=10.0.0.5", "takes no writes", "member update"),
            ("--move m2=10.0.0.5", "timer ran on a host that has left", "https://10.0.0.1:2379,"),
            ("--renew", "Add --cert-file and --key-file", "status | grep"),
            ("--renew", "would refuse everyone who relies on them", "grep -c BEGIN")):
        step = re.search(re.escape(warning) + r".*?\n  ([^\n]*)", printed[change], re.S)
        assert step and next_command in step[1], (warning, printed[change])


def test_each_heading_has_a_command(top):
    for change, printed in printed_for_each_change(top).items():
        assert not re.findall(r"^\S.*:\n(?!\n  \S)", printed, re.M), change


def test_ssh_leaves_the_input_of_a_script_alone(top):
    """Otherwise the first ssh swallows the commands after it, if they are piped into a shell."""
    texts = ["".join(re.findall(r"^ *```(?:sh|console)\n(.*?)^ *```$", page, re.M | re.S)) for page in MANUAL.pages.values()]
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
    stop_all = {"begin-again", "majority-lost", "restore", "choose-another-backup", "go-back-to-etcd"}
    only_member = {"add-member", "open-server", "restore-server", "new-address-single", "files-deleted"}
    no_member = {"remove-member", "reuse-host", "set-data-aside"}  # the cluster has let the host go
    checked = []
    for name, (_page, steps) in MANUAL.procedures.items():
        stops = re.search(r"service disable|systemctl (stop|(try-)?restart|disable --now) copse(?![-\w])", commands_of(steps))
        if stops and name not in stop_all | only_member | no_member:
            assert "copse status" in steps[0].blocks[0].command, name
            checked.append(name)
    assert {"replace-member", "move-member", "peer-tls"} <= set(checked), checked


def test_only_one_section_moves_data_by_hand(_):
    by_hand = re.search(r"^## Repair without systemd\n.*?^## ", MANUAL.pages["repair.md"], re.M | re.S)[0]
    assert [name for name, page in MANUAL.pages.items() if re.search("old-XXXX|has a `--wal-dir`[,*]", page.replace(by_hand, ""))] == []


def test_a_procedure_keeps_the_files_of_a_host_before_it_replaces_them(_):
    checked = []
    for name, (page, steps) in MANUAL.procedures.items():
        copy = re.search(r"scp .*(/\*|/ca\.pem) .*:/etc/copse/", commands_of(steps))
        if copy and page in PAGES:
            assert "cp -p --backup=numbered $f $f.old" in commands_of(steps)[:copy.start()], name
            checked.append(name)
    assert {"give-settings", "client-tls", "change-ca", "renew-clients"} <= set(checked), checked


if __name__ == "__main__":
    sys.exit(run(each=lambda: tempfile.TemporaryDirectory(prefix="copse-init-")))
