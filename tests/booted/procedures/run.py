"""The part `procedures` of tools/try-systemd: types procedures of the manual one after another on one cluster, so that each meets
what the others have left behind. After each, all hosts reboot, and the cluster, its writes and its clients are checked.

    run.py SEED                    six procedures on a kind of cluster that the seed draws
    run.py NAME[+NAME...]:KIND     these procedures, in this order; the name `all` stands for each that applies

A third field after KIND is the seed, which also draws the members that a procedure is typed for."""
import importlib
import random
import sys
import time

from booted.helpers.systemd_machines import attempt, ssh
from booted.procedures import operate
from booted.procedures.site import MACHINE, Site
from booted.procedures.steps import PROCEDURES, Steps

# How the settings are made, and how many members there are.
KINDS = {"init": ("init", 3), "init-plain": ("init", 3), "by-hand": ("by-hand", 3), "init-single": ("init", 1),
         "by-hand-single": ("by-hand", 1), "discovery": ("by-hand", 3), "urls": ("by-hand", 3)}
DRAWN = 6
CHANGE_THE_SIZE = ["add-member", "remove-member"]


def draw(site):
    """A cluster that has begun as a single member soon grows, because few procedures would apply otherwise."""
    for _ in range(DRAWN):
        names = [name for name in sorted(PROCEDURES) if PROCEDURES[name].applies(site)]
        yield "add-member" if len(site.members) < 3 and site.random.random() < 0.5 else site.random.choice(names)


def each_that_applies(site):
    """The cluster keeps its size for as long as some procedure applies to that size. A small one then grows."""
    left = [name for name in PROCEDURES if name not in CHANGE_THE_SIZE] + CHANGE_THE_SIZE
    while left:
        names = [name for name in left if PROCEDURES[name].applies(site)]
        if len(site.members) < 3 and names in ([], ["remove-member"]):
            yield "add-member"
        elif names:
            left.remove(names[0])
            yield names[0]
        else:
            print("not for this cluster: " + " ".join(left))
            return


def run(site, name):
    begin = time.monotonic()
    site.transcript.clear()
    assert PROCEDURES[name].applies(site), "the precondition of %s does not hold" % name
    if PROCEDURES[name].types:
        with Steps(site, PROCEDURES[name].types) as steps:
            PROCEDURES[name].run(site, steps)
    else:
        PROCEDURES[name].run(site)
    site.check_that_no_member_would_found()
    writes = site.check()
    print("ok   %s (%.0f s; then %d members, %d writes)" % (name, time.monotonic() - begin, len(site.members), writes))


def main(argument):
    for module in "repair", "security", "server", "upgrade":
        importlib.import_module("booted.procedures." + module)
    if argument.isdigit():
        names, kind, seed = None, random.Random(argument).choice(sorted(KINDS)), argument
    else:
        names, kind, seed, *_ = *argument.split(":"), "0", "0"
        if kind not in KINDS or not set(names.split("+")) <= {"all", *PROCEDURES}:
            sys.exit("The procedures are: all %s\nThe kinds are: %s" % (" ".join(PROCEDURES), " ".join(KINDS)))
    print("a cluster of the kind %s, seed %s" % (kind, seed))
    site = Site(*KINDS[kind], int(seed), is_plain=kind == "init-plain")
    try:
        operate.set_up(site, kind)
        site.check_that_no_member_would_found()
        site.start_clients()
        site.check_clients()
        for name in draw(site) if names is None else each_that_applies(site) if names == "all" else names.split("+"):
            run(site, name)
    except AssertionError:
        for host in *site.servers, MACHINE:
            print("--- %s\n%s" % (host, attempt(ssh(host, "journalctl -q -n 25 -u 'copse*' -u writer -u job")).stdout))
        print("--- what was typed\n%s\n--- copse status\n%s" % ("\n".join(site.transcript), attempt("copse status").stdout))
        raise


if __name__ == "__main__":
    main(*sys.argv[1:])
