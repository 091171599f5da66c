#!/usr/bin/env python3
# suites: release long
"""No single mistake of an operator loses a write in silence.

Each case puts three members into an ordinary state, makes one mistake with m3, and starts the members in any order, with writes in
between. Then those that serve must agree, no only copy of a write may be gone, and `copse status` may be 0 only if no write is
missing. The advice that copse prints must lead back to a healthy cluster.

A seed chooses the state, the order and the side to keep. SEEDS="1 2 3" runs each case with those seeds."""
import glob
import os
import random
import shutil
import sys
import tempfile

from lib.harness import Skipped, run, wait_for
from lib.member import Member
from system.guards.helpers.operated import OperatedCluster

MISTAKES = []


def prepare(c):
    """Leaves an older copy of m3 and a backup. m2 may be down and behind."""
    has_snapshots, is_behind = c.chance.random() < 0.5, c.chance.random() < 0.7
    c.story.append(("snapshots" if has_snapshots else "log only") + (", m2 behind" if is_behind else ""))
    c.flags = ["--snapshot-count", "5"] if has_snapshots else []
    for m in c.all:
        c.up(m)
    c.write(2)
    wait_for(lambda: c.all[0].ctl("backup", c.top + "/backup", status=None).returncode == 0, "no backup")
    c.backed_up = set(c.acknowledged)
    c.down(c.all[2])
    shutil.copytree(c.all[2].data, c.top + "/older")
    c.up(c.all[2])
    if is_behind:
        c.down(c.all[1])
    c.write(4)


def mistake(make):
    def case():
        if shutil.disk_usage(tempfile.gettempdir()).free < 1 << 30:
            raise Skipped("status would warn of this machine's disk")
        for seed in os.environ.get("SEEDS", "1").split():
            with OperatedCluster(random.Random(make.__name__ + seed)) as c:
                try:
                    prepare(c)
                    make(c, c.all[2])
                    c.up_in_any_order()
                    c.mend()
                    c.problems = None
                finally:
                    print("%s, seed %s: %s %s" % (make.__name__, seed, "; ".join(c.story), c.problems or ""))
    case.__name__ = make.__name__
    MISTAKES.append(case)
    return make


def start_without_m1(c):
    for m in c.all[:0:-1]:
        c.up(m)
    c.offer_write(c.all[1], 3)


# ---- the wrong data ----

@mistake
def wiped(c, m):
    """A wrong --data-dir is the same to copse."""
    c.end_all()
    shutil.rmtree(m.data)


@mistake
def wiped_and_started_first(c, m):
    wiped(c, m)
    start_without_m1(c)


@mistake
def rolled_back(c, m):
    wiped(c, m)
    os.rename(c.top + "/older", m.data)


@mistake
def rolled_back_and_started_first(c, m):
    rolled_back(c, m)
    start_without_m1(c)


@mistake
def rolled_back_while_others_run(c, m):
    c.down(m)
    shutil.rmtree(m.data)
    os.rename(c.top + "/older", m.data)


@mistake
def two_wiped(c, m):
    wiped(c, m)
    shutil.rmtree(c.all[1].data)


@mistake
def reinstalled_as_a_single_server(c, m):
    wiped(c, m)
    c.settings[m] = ["--initial-cluster", "%s=%s" % (m.name, m.peer)]


@mistake
def given_the_directory_of_another(c, m):
    wiped(c, m)
    shutil.copytree(c.all[1].data, m.data)
    c.twin = m


@mistake
def log_deleted_while_down(c, m):
    c.end_all()
    shutil.rmtree(m.data + "/member/wal")


@mistake
def small_files_deleted_while_down(c, m):
    c.end_all()
    for path in filter(os.path.isfile, glob.glob(m.data + "/member/*")):
        os.remove(path)


@mistake
def replaced_and_then_rolled_back(c, m):
    c.up_in_any_order()
    wait_for(lambda: c.replace(m), "there is no leader")
    c.write()
    rolled_back(c, m)


# ---- the wrong data, on hosts with --join ----

def give_all_join(c):
    """From their next start on. It also decides how a member is replaced."""
    c.flags += ["--join", ",".join(m.peer for m in c.all)]


@mistake
def wiped_with_join_and_started_first(c, m):
    give_all_join(c)
    wiped_and_started_first(c, m)


@mistake
def two_wiped_with_join(c, m):
    give_all_join(c)
    two_wiped(c, m)


@mistake
def reinstalled_as_a_single_server_with_join(c, m):
    give_all_join(c)
    reinstalled_as_a_single_server(c, m)


@mistake
def served_alone_before_it_got_join(c, m):
    reinstalled_as_a_single_server(c, m)
    c.up(m)
    c.down(m)
    for other in c.all[:2]:
        c.up(other)
    give_all_join(c)


# ---- restores ----

def restore_all(c):
    c.end_all()
    c.restore(c.top + "/backup", *c.all)
    c.acknowledged = set(c.backed_up)


@mistake
def restored_alone(c, m):
    c.end_all()
    c.restore(c.top + "/backup", m)


@mistake
def left_out_of_a_restore(c, _):
    c.end_all()
    c.restore(c.top + "/backup", *c.all[:2])


@mistake
def left_out_of_a_second_restore(c, m):
    restore_all(c)
    c.up_in_any_order()
    c.write(2)
    left_out_of_a_restore(c, m)
    for other in c.all[:2]:
        c.up(other)
    c.write(8)


@mistake
def restored_with_the_old_log_in_wal_dir(c, m):
    restore_all(c)
    os.rename(c.top + "/older/member/wal", c.top + "/wal")
    c.settings[m] = ["--wal-dir", c.top + "/wal"]
    with open(min(glob.glob(c.top + "/wal/*.wal")), "rb") as old:
        c.up(m)
        c.follow_last_words(m)
        assert os.fstat(old.fileno()).st_nlink, "the advice has overwritten the old log"


# ---- --force-new-cluster ----

@mistake
def forced_while_others_run(c, m):
    c.down(m)
    c.settings[m] = ["--force-new-cluster"]


@mistake
def forced_before_the_others_return(c, m):
    c.end_all()
    c.up(m, "--force-new-cluster")
    c.write()


@mistake
def forced_and_back_after_the_others_went_on(c, m):
    c.end_all()
    c.up(m, "--force-new-cluster")
    c.end_all()
    for other in c.all[:2]:
        c.up(other, "--election-timeout", "4000")  # only a leader protects them, as repair.md says
    c.write()


@mistake
def forced_on_two(c, m):
    c.end_all()
    c.settings[m] = c.settings[c.all[0]] = ["--force-new-cluster"]


@mistake
def force_left_in_the_settings(c, m):
    c.rebuild_from(m, keeps_flag=True)
    c.write()
    wait_for(lambda: c.status()[0] == 0 and "1 can fail" in c.status()[1]["verdict"], "the new members get no vote")
    c.down(m)
    c.write()
    c.end_all()


# ---- beside a running member, which needs a moment to notice ----

def wait_for_problem(c, kind):
    wait_for(lambda: kind in [problem["kind"] for problem in c.status()[1]["problems"]], "status does not report " + kind, pause_s=0.3)


@mistake
def copy_runs_too(c, m):
    c.down(m)
    c.twin = Member(*m.flags, top=os.path.dirname(c.new_path()), name=m.name)
    shutil.copytree(m.data, c.twin.data)
    c.up(m)
    c.twin.launch()
    wait_for_problem(c, "twin")


@mistake
def directory_deleted_while_running(c, m):
    c.move_away(m.data)
    wait_for_problem(c, "log_gone")


@mistake
def log_rolled_back_while_running(c, m):
    c.move_away(m.data + "/member/wal")
    os.rename(c.top + "/older/member/wal", m.data + "/member/wal")
    wait_for_problem(c, "log_gone")


@mistake
def snapshots_deleted_while_running(c, m):
    c.move_away(m.data + "/member/snap")
    wait_for(lambda: c.stored(m) == c.acknowledged, "the directory stays incomplete")


if __name__ == "__main__":
    sys.exit(run(MISTAKES, jobs=4))
