"""What goes on beside the steps of routines.py: a writer, a watch, and a clock that finds stalls."""
import contextlib
import json
import os
import threading
import time

from lib.background import Background
from lib.harness import wait_for

AT_ONCE_S = 4  # less than any time-out of the members, so whatever takes longer has waited for one
CALM_PAUSE_S, HURRIED_PAUSE_S = 0.7, 0.04  # between writes
JOBS_PER_PROCESSOR = 4  # as in ./bootstrap check
RESTORE_JUMP = 100_000_000


class Repeater(threading.Thread):
    """Calls turn() with pauses until the end of `with`."""

    def __init__(self, pause_s):
        super().__init__()
        self.pause_s, self.wakes, self.stops = pause_s, threading.Event(), False

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stops = True
        self.wakes.set()
        self.join()

    def run(self):
        while not self.stops:
            self.turn()
            if self.wakes.wait(self.pause_s):
                self.wakes.clear()


class IdleClock(Repeater):
    """Counts only its own pauses, and needs the processor and the disk between them. So it is slow on a busy machine, and stands
    still while the machine does. A command that is slow on this clock has been waiting."""

    def __init__(self, path):
        super().__init__(0.25)
        self.path, self.now_s = path, 0

    def turn(self):
        with open("/proc/loadavg", encoding="ascii") as f:
            runnable = int(f.read().split()[3].split("/")[0])
        # The scheduler favours a thread that sleeps, so a long queue slows commands more than it slows this clock.
        self.now_s += self.pause_s / max(1, runnable / (JOBS_PER_PROCESSOR * os.cpu_count()))
        end = time.thread_time() + 0.001
        while time.thread_time() < end:
            pass
        with open(self.path, "wb", buffering=0) as f:
            f.write(b"x")
            os.fdatasync(f.fileno())

    def check(self, what, begin_s, wait_s):
        """WAIT_S is how long the manual lets WHAT wait."""
        assert self.now_s - begin_s <= wait_s + AT_ONCE_S, "%s has taken %.1f s, and may wait %d s" % (what, self.now_s - begin_s, wait_s)

    @contextlib.contextmanager
    def limit(self, what, wait_s=0):
        begin_s = self.now_s
        yield
        self.check(what, begin_s, wait_s)

    def wait_for(self, condition, what, wait_s=0):
        begin_s = self.now_s
        wait_for(lambda: self.check(what, begin_s, wait_s) or condition(), what, pause_s=0.1 if wait_s == 0 else 0.3)


class Writer(Repeater):
    """Appends 1, 2, 3 and so on to /writes with the real client, and repeats none. A write that is applied twice makes two keys."""

    def __init__(self, day):
        super().__init__(CALM_PAUSE_S)
        self.day = day
        self.offered = 0
        self.acknowledged = {}  # the value at each index
        self.excused_up_to = 0  # a write with such a number may fail or wait
        self.doubted_up_to = 0  # a write with such a number may end without a known result
        self.lost = range(0)  # the indexes that a restore has dropped
        self.watch, self.watched_after = None, 0

    def turn(self):
        self.offered += 1
        try:
            said = self.day.type("writer", "-o", "json", "mk", "--in-order", "/writes", str(self.offered), is_told=False)
            self.acknowledged[json.loads(said)["node"]["modifiedIndex"]] = self.offered
        except Exception as e:  # for the test to see
            is_in_doubt = self.offered <= self.doubted_up_to and "the change may have been made" in str(e)
            if self.offered > self.excused_up_to and not is_in_doubt:
                self.day.note("the writer sees a failure: " + " ".join(str(e).split()))

    def writes_again(self):
        """Waits for a write that begins from now on. Returns its index."""
        offered = self.offered
        self.wakes.set()
        wait_for(lambda: offered < max(self.acknowledged.copy().values(), default=0), "no write is acknowledged")
        return max(self.acknowledged.copy())

    def set_pace(self, hurries):
        self.pause_s = HURRIED_PAUSE_S if hurries else CALM_PAUSE_S
        self.wakes.set()

    @contextlib.contextmanager
    def may_be_in_doubt(self):
        self.doubted_up_to = float("inf")
        yield
        self.doubted_up_to = self.offered

    @contextlib.contextmanager
    def restore_to(self, index):
        """Writes may fail in here, and those after the backup at INDEX are lost. The watch begins anew, as the manual demands."""
        self.check()
        self.watch.terminate()
        self.excused_up_to = float("inf")
        yield
        self.excused_up_to = self.offered
        self.lost = range(index + 1, RESTORE_JUMP)
        self.start_watch()

    def start_watch(self):
        self.watched_after = self.writes_again()
        words = self.day.words("writer", "-o", "json", "watch", "--forever", "--recursive", "--after-index", str(self.watched_after), "/writes")
        self.watch = self.day.site.enter_context(Background(words))
        self.day.clients[self.watch] = "the watch", self.day.addresses

    def watched(self):
        assert self.watch.poll() is None, "the watch has ended"
        nodes = [json.loads(line)["node"] for line in self.watch.text().split("\n")[:-1] if line.startswith("{")]
        return [(node["modifiedIndex"], int(node["value"])) for node in nodes]

    def check(self):
        """Every member has each acknowledged write once, and the watch has shown the same."""
        last = self.writes_again()
        wanted = {write for write in self.acknowledged.copy().items() if write[0] <= last and write[0] not in self.lost}
        for m in self.day.all:
            response = m.ask("GET", "/v2/keys/writes?quorum=true&sorted=true", user=self.day.account("root"))
            assert response.status == 200, (m.name, response)
            stored = [(node["modifiedIndex"], int(node["value"])) for node in response.json["node"]["nodes"]]
            assert wanted <= set(stored), "%s has lost the writes %s" % (m.name, sorted(wanted - set(stored)))
            assert len({value for _, value in stored}) == len(stored), "%s has applied a write twice: %s" % (m.name, stored)
        events = [write for write in stored if write[0] > self.watched_after]
        self.day.clock.wait_for(lambda: len(self.watched()) >= len(events), "the watch")
        assert self.watched()[:len(events)] == events, "the watch has shown other writes"
