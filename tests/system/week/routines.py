#!/usr/bin/env python3
# suites: slow long
"""On ordinary days nothing fails, nothing stalls, and nothing is reported that is not so.

    routines.py [--jobs N] [--steps N] [--verbose] [SEED | FIRST-LAST]...

Three members and three machines go through the routines of the manual, beside a writer and a watch. No fault is injected. A seed
chooses the order of the steps, the member that is asked, whether the subject leads, whether a removed member is stopped or killed at
once, and whether a machine has long been broken. It does not repeat the timing. Without arguments, the first steps of one seed run.

- Every command ends with the status that the manual gives, at its first try, and waits only where the manual says so.
- No acknowledged write is lost, none is applied twice, and the writer sees no failure. A restore is an exception, and so
  is a write that a member has taken when it is removed: that one may end in doubt.
- `status` and `rollout` give no false alarm and no harmful advice.
- The logs have no error, and only the warnings that the step lists."""
import argparse
import json
import os
import random
import re
import signal
import subprocess
import sys
import traceback

from lib.background import Background
from lib.harness import Skipped, run
from lib.loader import LAUNCHER
from lib.member import copse, free_url
from lib.released_program import NEWEST, released_program
from system.week.helpers.ordinary_day import ELECTION_S, MACHINES, MEMBER_IS_AWAY, OrdinaryDay

SHORT_RUN = "--steps", "8", "1"  # an upgrade, an undo beside a broken machine, changes of members, and a restore
NEW_CLUSTER_ID_S = 30  # until running clients take it
LEASE_S = 13  # until a lock from the backup has expired

MEMBER_IS_REMOVED = r"warn (member\.removed|http\.drain) "  # it never learns the result of a write that it has just forwarded
ALL_ARE_AWAY = r"warn (http\.drain|leader\.missed) |^Error:  dest: .*(cluster is unavailable|server stopped)"
CLUSTER_ID_IS_NEW = r"^Warning: (\S+ belongs to another cluster, and is skipped|the cluster \w+ has not answered for 30 s)"
STEPS = []


def step(*warnings, hurries=False):
    """WARNINGS are patterns for what the logs may say. The writer HURRIES to meet a step that is over in a moment."""
    def register(function):
        function.warnings, function.hurries = warnings, hurries
        STEPS.append(function)
        return function
    return register


# ---- members: operate.md and repair.md ----

def restart(day, m):
    day.stop_member(m)
    day.check_status("unreachable", about=[m])
    day.writer.writes_again()
    day.start_member(m)
    day.all_come_up(m)


def add(day, m):
    said = day.type("root", "member", "add", m.name, m.peer, asked=day.asked())
    day.settings[m] = ["--initial-cluster-state", "existing", "--initial-cluster", re.search('ETCD_INITIAL_CLUSTER="(.*)"', said)[1]]
    day.check_status("unstarted", about=[m])
    day.start_member(m)
    day.addresses = [m.url for m in day.all]
    day.all_come_up(m)


def remove(day, m):
    """Clients still have its address. The operator may switch it off as soon as the command has ended."""
    ending = day.chance.choice([None, signal.SIGTERM, signal.SIGKILL])
    with day.writer.may_be_in_doubt():
        day.type("root", "member", "remove", m.name, asked=day.asked(m))
        if m.process and ending:
            m.signal(ending)
            day.story.append("  %s to %s" % (ending.name, m.name))
        day.check_status("unreachable", "no_leader", "no_status", about=[m])
        if m.process:
            with day.clock.limit("the end of " + m.name):
                assert m.ended() in (0, -signal.SIGKILL if ending == signal.SIGKILL else 0), "%s does not end cleanly" % m.name


def set_data_aside(day, m):
    day.story.append("  mv member old-... on " + m.name)
    os.rename(m.data + "/member", "%s/old-%d" % (m.data, len(day.story)))


@step(MEMBER_IS_AWAY, hurries=True)
def restart_a_member(day):
    restart(day, day.subject())


@step(MEMBER_IS_AWAY, hurries=True)
def add_a_member(day):
    add(day, day.more())


@step(MEMBER_IS_AWAY, MEMBER_IS_REMOVED, hurries=True)
def remove_a_member(day):
    m = day.subject()
    remove(day, m)
    day.all.remove(m)
    day.retired.append(m)
    day.writer.writes_again()
    day.addresses = [m.url for m in day.all]
    if len(day.all) < 3:
        add(day, day.more())


@step(MEMBER_IS_AWAY, hurries=True)
def move_a_member(day):
    m = day.subject()
    day.stop_member(m)
    old, m.data, m.peer, m.url = m.data, day.new_path(), free_url(), day.chance.choice([m.url, free_url()])
    os.rename(old, m.data)
    day.type("root", "member", "update", m.name, m.peer, asked=day.asked())
    day.check_status("unreachable", about=[m])
    day.start_member(m)
    day.addresses = [m.url for m in day.all]
    day.all_come_up(m)


@step(MEMBER_IS_AWAY, MEMBER_IS_REMOVED, hurries=True)
def replace_a_member(day):
    m = day.subject()
    if day.chance.random() < 0.3:
        day.stop_member(m)
    remove(day, m)
    set_data_aside(day, m)
    add(day, m)


def install(day, program):
    """The members one at a time, then the operator and the machines."""
    first = day.subject()
    day.writer.set_pace(True)
    for m in [first] + [m for m in day.all if m is not first]:
        m.program = program
        restart(day, m)
    day.writer.set_pace(False)
    day.program = program
    for name in MACHINES:
        day.stop_pull(name)
        day.start_pull(name)


@step(MEMBER_IS_AWAY)
def upgrade(day):
    """If the day has already had an upgrade, it goes back first."""
    if day.program != day.previous:
        day.story.append("  go back to the previous release")
        install(day, day.previous)
        day.check_logs([MEMBER_IS_AWAY], len(day.faults))
    day.story.append("  install this release")
    day.type("backup", "backup", "before-upgrade.jsonl", asked=day.asked())
    install(day, os.environ["COPSE"])


@step(MEMBER_IS_AWAY, ALL_ARE_AWAY, CLUSTER_ID_IS_NEW)
def back_up_and_restore(day):
    def cluster_id():
        return day.all[0].ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]

    old_id, pulls_stop = cluster_id(), day.chance.random() < 0.5
    said = day.type("backup", "backup", "monday.jsonl", asked=day.asked())
    if day.chance.random() < 0.3:
        day.follow(day.push())
        day.ports.pop()  # the backup lacks it
    for name in MACHINES if pulls_stop else ():
        day.stop_pull(name)
    with day.writer.restore_to(int(re.search(r"index (\d+)", said)[1])):
        for m in day.chance.sample(day.all, len(day.all)):
            day.stop_member(m)
        stays_inside = day.chance.random() < 0.5
        for m in day.chance.sample(day.all, len(day.all)):
            if stays_inside:
                set_data_aside(day, m)
            else:
                day.move_away(m.data + "/member")
            day.story.append("  copse restore on " + m.name)
            with day.clock.limit("restore"):
                code, text = copse("restore", str(day.site.dir / "monday.jsonl"), "--data-dir", m.data, "--name", m.name,
                                   "--initial-advertise-peer-urls", m.peer, "--initial-cluster", day.initial())
            assert code == 0, "restore has ended with %d: %s" % (code, text)
            day.start_member(m)
        day.all_come_up(*day.all, wait_s=ELECTION_S)
    if cluster_id() != old_id:  # the next backups would rightly keep these files, and warn
        for name in "monday.jsonl", "before-upgrade.jsonl":
            (day.site.dir / name).unlink(missing_ok=True)
    change = day.push()
    for name in MACHINES if pulls_stop else ():
        day.start_pull(name)
    day.follow(change, wait_s=(LEASE_S if day.broken else 0) + (0 if pulls_stop or cluster_id() == old_id else NEW_CLUSTER_ID_S))


# ---- accounts and machines: security.md, rollout.md and examples/deliver-from-git ----

@step(r"warn auth\.wrong_password ")
def change_a_password(day):
    user = day.chance.choice(["root", "ci", *MACHINES])
    day.password_file(user).write_text(day.type("root", "user", "passwd", "--generate", user, asked=day.asked()))
    day.follow(day.push())


@step()
def deploy(day):
    """The job for CI, once or twice in a row."""
    for _ in range(day.chance.choice([1, 2])):
        day.follow(day.push("--canary", "1", wait_s=day.turns_s()))


@step()
def undo(day):
    said = day.type("ci", "-o", "json", "rollback", "-m", "customers are confused", "/web", asked=day.asked())
    day.ports.append(day.ports[-2])
    day.follow(json.loads(said)["index"])


@step()
def restart_a_pull(day):
    name = day.chance.choice(MACHINES)
    day.stop_pull(name)
    day.start_pull(name)


@step(r"^Note: dest: the lock \S+ stays for about")
def restart_a_canary(day):
    """The trial ends without a verdict, and the next one passes."""
    name = day.chance.choice(day.healthy())
    reloads = len(day.site.loaded(name))
    day.site.hold(name)
    day.story.append("  copse push --canary-on %s, in the background" % name)
    with Background(day.words("ci", *day.site.push_words(str(next(day.new_ports)), "--canary-on", name))) as push:
        day.clock.wait_for(lambda: len(day.site.loaded(name)) > reloads or push.poll() is not None, "the start of the trial", day.turns_s())
        day.stop_pull(name)
        day.start_pull(name)
        with day.clock.limit("push"):
            assert push.ended() == 5, "push has ended with %d, not 5:\n%s" % (push.returncode, push.text())
    day.follow(day.push("--canary-on", name, wait_s=day.turns_s()))


def walk(seed, options):
    chance = random.Random(seed)
    order = chance.sample(STEPS, len(STEPS))
    previous = released_program(NEWEST)
    with OrdinaryDay(chance, previous) as day:
        if chance.random() < 0.3:
            order.sort(key=lambda routine: routine is not upgrade)
        order = order[:options.steps]
        if upgrade in order[1:]:
            order.insert(0, upgrade)  # only a cluster that the previous release has founded can go back
        if upgrade in order:
            day.program = previous
            for m in day.all:
                m.program = previous
        try:
            day.set_up()
            for routine in order:
                day.chance = random.Random("%d %s" % (seed, routine.__name__))  # so that timing in one step changes no other
                day.take(routine)
        except Exception as e:
            traceback.print_exc(file=sys.stdout)
            day.print_logs()
            day.note(str(e))
        if day.faults or options.verbose:
            print("---- the steps of seed %d\n%s" % (seed, "\n".join(day.story)))
        assert not day.faults, day.faults[0]


def case(seed, options):
    """Seeds that run side by side each get a process, which keeps their output apart."""
    def in_process():
        words = [sys.executable, LAUNCHER, __file__, str(seed), "--steps", str(options.steps), *["--verbose"] * options.verbose]
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode == 77:
            raise Skipped(done.stdout)
        sys.stdout.write(re.sub(r"(?m)^(ok   seed_|FAIL seed_|\d+ passed, ).*\n", "", done.stdout))
        assert done.returncode == 0, "".join(re.findall(r"FAULT: (.*)", done.stdout)[:1])

    def here():
        walk(seed, options)
    test = in_process if options.jobs > 1 else here
    test.__name__ = "seed_%d" % seed
    return test


def seeds_of(word):
    first, _, last = word.partition("-")
    return range(int(first), int(last or first) + 1)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, default=1, help="how many seeds run side by side")
    parser.add_argument("--steps", type=int, default=len(STEPS), help="take only the first steps of each seed")
    parser.add_argument("--verbose", action="store_true", help="print the steps of a seed that passes, too")
    parser.add_argument("seeds", nargs="+", type=seeds_of)
    options = parser.parse_args(sys.argv[1:] or SHORT_RUN)
    return run([case(seed, options) for seeds in options.seeds for seed in seeds], [], jobs=options.jobs)


if __name__ == "__main__":
    sys.exit(main())
