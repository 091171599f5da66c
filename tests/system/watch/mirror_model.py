#!/usr/bin/env python3
# suites: slow release-address
"""A program of exec-watch mirrors keys as files, while the keys change at random, the program fails, the watcher is killed, and the
server is wiped and restored. Whenever the watcher has caught up, the mirror must equal the store. The seed decides the steps, but
not how they overlap with the watcher. SEED=n runs one seed, and SEEDS=n that many."""
import os
import pathlib
import random
import signal
import subprocess
import sys

from lib.harness import PATIENCE_S, make_case, run, wait_for
from lib.member import Member, environment
from system.watch.helpers.replace_store import replace_store

STEPS = 120
HISTORY_EVENTS = 10
DIRECTORIES = "/app/d", "/app/d/e", "/app/f"
KEYS = [directory + name for directory in ("/app", *DIRECTORIES) for name in ("/a", "/b", "/c")]
FATES = "fail-before", "fail-after", "kill-before", "kill-after"
FAILED = 7

# The file `fate` says what befalls which call, counted from when the test has written it.
PROGRAM = """
calls=0 fate=
[ -e fate ] && read calls fate <fate && echo $((calls - 1)) $fate >fate
meet() {
    [ "$calls $fate" = "1 kill-$1" ] && kill -9 $PPID && exit
    [ "$calls $fate" = "1 fail-$1" ] && exit %d
}
meet before
case $ETCD_WATCH_ACTION in
delete) rm -f "mirror$ETCD_WATCH_KEY" ;;
*) printf %%s "$ETCD_WATCH_VALUE" >"mirror$ETCD_WATCH_KEY" ;;
esac
meet after
exit 0
""" % FAILED


def values_of(node):
    if "value" in node:
        return {node["key"]: node["value"]}
    return {key: value for child in node.get("nodes", []) for key, value in values_of(child).items()}


class Model:
    def __init__(self, m, seed):
        self.m, self.random, self.home = m, random.Random(seed), pathlib.Path(m.dir)
        self.steps, self.backups, self.watcher, self.marks = [], [], None, 0
        self.possible = set()  # the keys that the mirror can have
        self.wiped = set()  # those of them that may stay although the store lacks them, because nobody has deleted them
        for directory in DIRECTORIES:
            (self.home / ("mirror" + directory)).mkdir(parents=True)

    def stored(self):
        return values_of((self.m.read("/v2/keys/app?recursive=true") or {}).get("node", {}))

    def mirrored(self):
        top = self.home / "mirror"
        return {"/%s" % path.relative_to(top): path.read_text(encoding="ascii") for path in top.rglob("*") if path.is_file()}

    # ---- the store ----

    def write(self):
        for key in self.random.sample(KEYS, self.random.choice([1, 1, 2, 8])):
            self.possible.add(key)
            self.m.put(key, self.random.choice(["1", "2", "1&ttl=9000"]))  # few values, so that they come back

    def delete(self):
        for key in self.random.sample(KEYS, self.random.choice([1, 4])):
            self.m.ask("DELETE", "/v2/keys" + key)

    def remove_directory(self):
        self.m.ask("DELETE", "/v2/keys%s?recursive=true" % self.random.choice(["/app", *DIRECTORIES]))

    def overrun_history(self):
        assert self.m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/other/%d" % i} for i in range(HISTORY_EVENTS + 1)]}).status == 200

    def back_up(self):
        self.backups.append(str(self.home / ("backup%d" % len(self.backups))))
        self.m.ctl("backup", self.backups[-1])

    def restore(self):
        replace_store(self.m, self.random.choice(self.backups))
        self.possible |= set(self.stored())
        self.wiped = set()

    def wipe(self):
        replace_store(self.m)
        self.wiped |= self.possible

    # ---- the watcher ----

    def start(self):
        if self.watcher is None:
            words = self.m.ctl_words("exec-watch", "--index-file", "index", "/app", "--", "sh", "-c", PROGRAM)
            self.watcher = subprocess.Popen(words, cwd=self.home, env=environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                            stderr=subprocess.STDOUT, text=True)

    def kill(self):
        """Returns when its program has ended too, which shares the pipe."""
        if self.watcher is not None:
            watcher, self.watcher = self.watcher, None
            watcher.kill()
            output = watcher.communicate(timeout=PATIENCE_S)[0]
            self.steps.append("    the watcher ended with status %d: %r" % (watcher.returncode, output))
            assert watcher.returncode in (FAILED, -signal.SIGKILL)

    def catch_up(self):
        """Returns False if the watcher ends first. One mark can be handled in the middle of a pass, but the next one follows it."""
        self.start()
        path = self.home / "mirror/app/mark"
        for _ in range(2):
            self.marks += 1
            self.possible.add("/app/mark")
            self.m.put("/app/mark", str(self.marks))
            wait_for(lambda: self.watcher.poll() is not None or path.exists() and self.read_mark(path) == str(self.marks), "the mark")
        return self.watcher.poll() is None

    @staticmethod
    def read_mark(path):
        try:
            return path.read_text(encoding="ascii")
        except FileNotFoundError:  # it was removed with its directory
            return ""

    def stumble(self):
        self.kill()
        fate = "%d %s\n" % (self.random.randint(1, 5), self.random.choice(FATES))
        self.steps.append("    " + fate.strip())
        (self.home / "fate").write_text(fate, encoding="ascii")
        self.catch_up()
        self.kill()
        (self.home / "fate").unlink()

    def compare(self):
        assert self.catch_up()
        stored, mirrored = self.stored(), self.mirrored()
        assert {key: value for key, value in mirrored.items() if key in stored or key not in self.wiped} == stored
        self.possible, self.wiped = set(mirrored), set(mirrored) - set(stored)

    def resume(self):
        """A watcher that finds no server at its start exits, so this waits until it has one."""
        if self.watcher is None:
            assert self.catch_up()

    def walk(self):
        weights = {self.write: 8, self.delete: 5, self.remove_directory: 2, self.overrun_history: 4, self.back_up: 0.5, self.restore: 1.5,
                   self.wipe: 0.7, self.stumble: 7, self.kill: 1, self.resume: 1, self.compare: 3}
        first = [self.write, self.back_up, self.write, self.write, self.stumble, self.delete]
        for step in first + self.random.choices(list(weights), list(weights.values()), k=STEPS) + [self.compare]:
            self.steps.append(step.__name__)
            step()


def check(seed):
    with Member("--history-events", str(HISTORY_EVENTS)) as m:
        model = Model(m, seed)
        try:
            model.walk()
        except AssertionError:
            print("SEED=%d\n%s" % (seed, "\n".join(model.steps)))
            raise
        finally:
            model.kill()


if __name__ == "__main__":
    SEEDS = [int(os.environ["SEED"])] if "SEED" in os.environ else range(1, 1 + int(os.environ.get("SEEDS", "4")))
    sys.exit(run([make_case("seed_%d" % seed, check, seed) for seed in SEEDS], jobs=2))
