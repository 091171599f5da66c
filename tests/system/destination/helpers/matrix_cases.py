"""The combinations that pull is tried on.

The destination has the files `conf`, which every push changes, and `still`, which none does, and the path `p`. A combination is named
BEFORE-AFTER/ACT/ENDING/RUN/TWIST: what the key of p was and becomes, what a person has done to p, how the change ends, how pull
runs, and what else is special. Two good pushes follow the change: the old keys, and the change mended.
"""
import itertools
import os
import random
from collections.abc import Iterator
from typing import NamedTuple

IS_ROOT = os.geteuid() == 0
KINDS = "absent", "open", "closed", "dir"
REPLACEMENTS = "delete", "widen", "narrow", "chown", "link", "dirlink", "swap"
ACTS = {  # one that ends in .x is done to p/x
    "absent": ("nothing", "beside", "edit", "widen", "chown", "link", "dirlink", "swap"),
    "open": ("nothing", "beside", "edit", *REPLACEMENTS),
    "closed": ("nothing", "beside", "edit", *(a for a in REPLACEMENTS if a != "narrow")),
    "dir": ("nothing", "beside", "below", *REPLACEMENTS, *(a + ".x" for a in ("edit", "delete", "widen", "chown", "link", "swap"))),
}
ENDINGS = "ok", "check{}", "check", "reload", "bake"
RUNS = "once", "shared", "in-place", "adopt", "watch", "watch+shared", "watch+in-place"
TWISTS = {
    "hangup": "SIGHUP comes after the act",
    "rename": "an editor replaces `still` during the check or the bake",
    "append": "the same, but it writes into the file",
    "mode": "pull has --mode 600",
    "owner": "pull has --owner",
    "user": "pull does not run as root",
}
EACH_TWIST = 150  # combinations; all of them would take hours


class Case(NamedTuple):
    before: str
    after: str
    act: str
    ending: str
    run: str
    twist: str = "plain"  # or one of TWISTS, or "single": the destination is the file `conf`, and the act is done to that

    def __str__(self) -> str:
        return f"{self.before}-{self.after}/{self.act}/{self.ending}/{self.run}/{self.twist}"

    @property
    def watches(self) -> bool:
        return "watch" in self.run

    def is_possible(self) -> bool:
        if self.twist == "hangup":
            return self.watches
        if self.twist in ("rename", "append"):
            return self.ending != "reload"
        if self.twist == "user":
            return IS_ROOT and "chown" not in self.act
        return IS_ROOT or self.twist != "owner"


# These are killed at each step of their change.
KILLED = (
    Case("open", "dir", "edit", "bake", "once"),
    Case("dir", "open", "below", "bake", "in-place"),
    Case("dir", "absent", "edit.x", "bake", "shared"),
    Case("open", "open", "swap", "check", "once"),
    Case("dir", "dir", "dirlink", "check", "adopt"),
    Case("closed", "dir", "link", "check", "in-place"),
    Case("open", "absent", "edit", "check", "shared"),
    Case("absent", "closed", "edit", "ok", "once"),
    Case("dir", "closed", "swap.x", "ok", "adopt"),
    Case("open", "dir", "beside", "ok", "shared"),
)


def plain_cases() -> Iterator[Case]:
    for before, after in itertools.product(KINDS, ("same", *KINDS)):
        for act, ending, run in itertools.product(ACTS[before], ENDINGS, RUNS):
            if (before, after) != ("absent", "absent") and (IS_ROOT or "chown" not in act):
                yield Case(before, after, act, ending, run)


def single_file_cases() -> list[Case]:
    """The deletion of a single file is no edit, so it is left out."""
    acts = "nothing", "edit", "widen", "narrow", "link", *(("chown",) if IS_ROOT else ())
    return [Case(before, after, act, ending, run, "single")
            for before, after, act, ending, run in itertools.product(KINDS[1:3], KINDS[1:3], acts, ENDINGS, ("once", "watch"))]


def sample(cases: list[Case], count: int, seed: str) -> list[Case]:
    return random.Random(seed).sample(cases, min(count, len(cases)))


def twisted_cases(count: int = EACH_TWIST) -> list[Case]:
    """COUNT combinations for each twist."""
    found = []
    for twist in TWISTS:
        cases = [case._replace(twist=twist) for case in plain_cases()]
        found += sample([case for case in cases if case.is_possible()], count, twist)
    return found
