#!/usr/bin/env python3
# suites: slow release-address
"""A write that is refused changes nothing. Each condition of rm, set and update is tried alone and inside a lock, because the client
sends a transaction there, and rm also with -f, which forgives only a missing key."""
import contextlib
import sys

from lib.background import Background
from lib.harness import run
from lib.member import Member, environment

COMPARE, MISSING, NOT_FILE, NOT_DIR, EXISTS, NOT_EMPTY = "101", "100", "102", "104", "105", "108"

# /k has the value v, and an index for which RIGHT stands. /dir has a key, and /empty has none.
CONDITIONS = [["value", "other"], ["index", "1"], ["value", "v", "index", "1"], ["value", "other", "index", "RIGHT"],
              ["value", ""], ["index", "0"], ["value", "", "index", "0"]]


def options(prefix, condition):
    return [word if i % 2 else prefix + word for i, word in enumerate(condition)]


REMOVALS = [
    *((["rm", *options("--with-", condition), "/k"], COMPARE) for condition in CONDITIONS),
    (["rm", "-r", "--with-value", "other", "/k"], COMPARE),
    (["rm", "-r", "--with-index", "1", "/k"], COMPARE),
    (["rm", "-r", "--with-value", "v", "/dir"], NOT_FILE, COMPARE),
    (["rm", "--dir", "--with-index", "1", "/empty"], NOT_FILE, COMPARE),
    (["rm", "-r", "--with-value", "", "/dir"], COMPARE),
    (["rm", "/empty"], NOT_FILE),
    (["rm", "--dir", "/dir"], NOT_EMPTY),
]
REMOVALS_OF_NOTHING = [
    (["rm", "/missing"], MISSING),
    (["rm", "--with-value", "", "/missing"], MISSING),
    (["rm", "--with-index", "0", "/missing"], MISSING),
    (["rm", "--with-value", "v", "/missing"], MISSING, COMPARE),
    (["rm", "--with-index", "RIGHT", "/missing"], MISSING, COMPARE),
]
WRITES = [
    *((["set", "--ttl", "999", *options("--swap-with-", condition), "/k", "new"], COMPARE) for condition in CONDITIONS),
    (["set", "--swap-with-value", "v", "/missing/k", "new"], MISSING, COMPARE),
    (["set", "--swap-with-index", "RIGHT", "/missing/k", "new"], MISSING, COMPARE),
    (["set", "--lease", "/missing", "/k", "new"], MISSING),
    (["set", "--lease", "/lock", "--swap-with-value", "other", "/k", "new"], COMPARE),
    (["set", "/empty", "new"], NOT_FILE),
    (["set", "/k/below", "new"], NOT_DIR),
    (["update", "/missing/k", "new"], MISSING),
    (["update", "--ttl", "999", "/dir", "new"], NOT_FILE),
    (["mk", "/k", "new"], EXISTS),
    (["rmdir", "/dir"], NOT_EMPTY),
]
# These would succeed if the lock were held.
ALLOWED = [["set", "/k", "new"], ["set", "--swap-with-value", "v", "/k", "new"], ["update", "/k", "new"], ["mk", "/new", "new"],
           ["rm", "/k"], ["rm", "-f", "/k"], ["rm", "-rf", "/dir"], ["rm", "-f", "--with-value", "v", "/k"],
           ["rm", "-f", "--with-index", "RIGHT", "/k"], ["rm", "-f", "/missing"], ["rm", "-f", "--with-value", "v", "/missing"],
           ["set", "--swap-with-value", "", "/new", "new"], ["set", "--swap-with-index", "0", "--lease", "/lock", "/new", "new"]]


class Site:
    """A server with some keys, and a lock that is held."""

    def __init__(self, member):
        self.member = member
        self.fence = "/lock@%d" % member.node("/lock")["createdIndex"]

    def reset(self):
        for key in "/k", "/dir", "/empty", "/missing", "/new":
            self.member.ask("DELETE", "/v2/keys%s?recursive=true" % key)
        self.member.put("/dir/k", "v")
        self.member.put("/empty", "&dir=true")
        self.index = self.member.put("/k", "v")

    def tree(self):
        """Has the indexes too, so it also shows a write of the same value."""
        return self.member.read("/v2/keys/?recursive=true&sorted=true")

    def ctl(self, words, fence, status):
        return self.member.ctl(*(str(self.index) if word == "RIGHT" else word for word in words), status=status,
                               env=environment(COPSE_FENCE=fence))

    def changes_nothing(self, words, fence, *codes):
        """WORDS must fail with one of the error CODES, or succeed if there are none."""
        before = self.tree()
        done = self.ctl(words, fence, None)
        assert self.tree() == before, done
        assert done.returncode == (4 if codes else 0) and not done.stdout, done
        assert done.stderr.startswith(tuple("Error:  %s:" % code for code in codes)) if codes else not done.stderr, done


def forced(words):
    return [words[0], "-f", *words[1:]]


def test_rm(site):
    for fence in "", site.fence:
        for words, *codes in REMOVALS + REMOVALS_OF_NOTHING:
            site.changes_nothing(words, fence, *codes)


def test_rm_with_force(site):
    for fence in "", site.fence:
        for words, *codes in REMOVALS:
            site.changes_nothing(forced(words), fence, *codes)
        for words, *_ in REMOVALS_OF_NOTHING:
            site.changes_nothing(forced(words), fence)


def test_set_and_update(site):
    for fence in "", site.fence:
        for words, *codes in WRITES:
            site.changes_nothing(words, fence, *codes)
    site.changes_nothing(["update", "--refresh", "--ttl", "999", "/missing"], "", MISSING)


def test_after_the_loss_of_the_lock(site):
    for words in ALLOWED:
        site.changes_nothing(words, "/lock@1", COMPARE)
        site.ctl(words, site.fence, 0)
        site.reset()


if __name__ == "__main__":
    with Member() as m, Background(m.ctl_words("lock", "--ttl", "3600", "/lock", "--", "sh", "-c", "echo held; exec sleep 3600")) as lock:
        lock.says("held")
        shared = Site(m)

        def fresh_site():
            shared.reset()
            return contextlib.nullcontext(shared)
        exit_status = run(each=fresh_site)
    sys.exit(exit_status)
