"""Three members, the writes that they have acknowledged, and an operator who does what copse advises. For mistakes.py."""
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import wait_for
from lib.member import copse

OFFER_S = 1.5  # how long a write is offered to members that may have no leader; either outcome is right


def keys_in(text):
    return set(re.findall(r"write-\d+", text))


class OperatedCluster(Cluster):
    def __init__(self, chance):
        super().__init__(3)
        self.chance, self.story = chance, []
        self.settings = {m: [] for m in self.all}  # flags beside the usual ones
        self.log_starts = {}
        self.twin = None
        self.problems = None  # of the last status
        self.offered = 0
        self.acknowledged, self.backed_up = set(), set()
        self.given_up = set()  # by a command that says so, or by choosing a side

    def __exit__(self, kind, *_):
        if self.twin:
            self.twin.stop()
        super().__exit__(kind)

    # ---- what an operator can do ----

    def up(self, m, *flags):
        """Waits until the member answers, or has refused to start, or waits for its cluster."""
        self.log_starts[m] = len(m.log())
        awaited = "server.serving|bootstrap.waiting" if "--join" in self.flags else "server.serving"
        m.launch(self.initial(), *self.flags, *self.settings[m], *flags)
        wait_for(lambda: not m.is_running() or re.search(awaited, self.news(m)), "%s does not start" % m.name)

    def up_in_any_order(self):
        order = [m for m in self.chance.sample(self.all, 3) if m.process is None]
        for m in order:
            self.story.append("start " + m.name)
            self.up(m)
            self.offer_write(m, OFFER_S if len(self.running()) > 1 else 0)

    def down(self, *members):
        """All at once, so that no leader hands over."""
        members = members or self.all
        for m in members:
            if m.is_running():
                m.process.terminate()
        for m in members:
            if m.process:
                m.ended()

    def crash(self):
        """Kills all, but only once each has noted what it has applied: nothing covers the time before."""
        for m in self.running():
            if len(m.members()) == 1:  # it applies its whole log, and needs no note
                continue
            applied = int(m.ask("GET", "/v2/keys/").headers["X-Raft-Index"])
            note = Path(m.data, "member/lineage")
            wait_for(lambda n=note, a=applied: int.from_bytes(n.read_bytes()[:8], "little") >= a, "%s notes nothing" % m.name)
        self.story.append("crash")
        for m in self.running():
            m.kill()

    def end_all(self):
        self.chance.choice([self.down, self.crash])()

    def new_path(self):
        return tempfile.mkdtemp(dir=self.top) + "/data"

    def move_away(self, path):
        if os.path.exists(path):
            os.rename(path, self.new_path())

    def restore(self, backup, *members):
        for m in members:
            self.move_away(m.data)
            code, text = copse("restore", backup, "--data-dir", m.data, "--name", m.name, "--initial-cluster", self.initial(),
                               "--initial-advertise-peer-urls", m.peer)
            assert code == 0, text

    def replace(self, m):
        """Returns False if the others have no leader to do it."""
        through = next((other for other in self.serving() if other is not m), None)
        if through is None:
            return False
        self.story.append("replace " + m.name)
        self.down(m)
        self.move_away(m.data)

        def listed():
            return [row["id"] for row in through.members() if m.peer in row["peerURLs"]]
        for old in listed():
            wait_for(lambda old=old: through.ctl("member", "remove", old, status=None) and not listed(), "it is not removed")
        wait_for(lambda: through.ctl("member", "add", m.name, m.peer, status=None) and listed(), "it is not added")
        peers = [row["peerURLs"][0] for row in through.members()]
        self.settings[m] = ["--initial-cluster-state", "existing", "--initial-cluster",
                            ",".join("%s=%s" % (x.name, x.peer) for x in self.all if x.peer in peers)]
        self.up(m)
        m.wait_healthy()
        return True

    def rebuild_from(self, m, keeps_flag=False):
        self.story.append("rebuild from " + m.name)
        self.down()
        self.settings[m] = ["--force-new-cluster"] if keeps_flag else []
        self.up(m, "--force-new-cluster")
        m.wait_healthy()
        for other in self.all:
            wait_for(lambda other=other: other is m or self.replace(other), "there is no leader")

    # ---- writes, and where they are ----

    @staticmethod
    def ask(m, *request, **how):
        """Member.try_ask does not allow for a member that ends."""
        return Client(m.url).try_ask(*request, **how)

    def offer_write(self, m, patience_s=OFFER_S):
        end = time.monotonic() + patience_s
        while m.is_running():
            self.offered += 1
            key = "write-%d" % self.offered
            if self.ask(m, "PUT", "/v2/keys/" + key, "value=1", timeout=max(patience_s, 0.2)).status == 201:
                self.acknowledged.add(key)
                return True
            if time.monotonic() >= end:
                break
            time.sleep(0.1)
        return False

    def write(self, rounds=1):
        """Each running member takes a write, and has then applied all of them."""
        for m in self.running() * rounds:
            wait_for(lambda m=m: self.offer_write(m, 10), "%s takes no write" % m.name)
        for m in self.running():
            wait_for(lambda m=m: self.served(m) is not None, "%s does not serve" % m.name)

    def serving(self):
        return [m for m in self.running() if self.ask(m, "GET", "/health").status == 200]

    def served(self, m):
        response = self.ask(m, "GET", "/v2/keys/?quorum=true")
        return keys_in(response.text) & self.acknowledged if response.status == 200 else None

    def stored(self, m):
        """A dump of the directory itself would also show entries that were truncated."""
        copy = self.new_path()
        copse("backup", "--data-dir", m.data, "--backup-dir", copy)
        keys = keys_in(copse("dump", copy)[1]) & self.acknowledged
        shutil.rmtree(os.path.dirname(copy))
        return keys

    def news(self, m):
        return m.log()[self.log_starts[m]:]

    def status(self):
        """Returns the exit status and the JSON."""
        code, text = copse("--endpoints", ",".join(m.url for m in self.all), "-o", "json", "status")
        return code, json.loads(text) if code in (0, 5) else {"problems": []}

    # ---- following advice: each returns True if it has done something ----

    def follow_last_words(self, m):
        words = "\n".join(line for line in self.news(m).splitlines() if re.search("^copse:| error | member.removed ", line))
        assert words and m.process.returncode in (0, 1, 2), "%s has ended without advice" % m.name
        if command := re.search(r"to move it, (mv .*)", words):
            subprocess.run(command[1], shell=True, check=True)
        elif folder := re.search(r"two write-ahead logs, .* in --wal-dir (\S+), and either", words):  # this operator knows which is old
            self.move_away(folder[1])
        elif re.search("--force-new-cluster .* leave the flag out", words):
            self.settings[m] = []
        else:
            assert re.search("member add|add it again", words), words
            return self.replace(m)
        self.story.append("correct the start of " + m.name)
        self.up(m)
        return True

    def keep_side(self, m):
        """copse has said that the data differs. The other side's own writes stay in what is moved away."""
        self.given_up |= self.acknowledged - self.stored(m)

    def follow_problem(self, problem):
        kind, message = problem["kind"], problem["message"].split(" says: ")[-1]
        m = next((m for m in self.all if message.startswith((m.name + " ", m.url + " "))), None)
        others = [other for other in self.serving() if other is not m]
        if kind == "twin" and self.twin and self.twin.is_running():
            self.twin.stop()
        elif kind == "unreachable" and m is self.twin and not m.is_running() and others:
            self.replace(m)
            self.twin = None
        elif kind == "log_gone" and others:
            wait_for(lambda: m.ctl("backup", self.new_path(), status=None).returncode == 0, "no backup")
            self.replace(m)
        elif kind == "other_data" and self.chance.random() < 0.5:
            self.keep_side(m)
            self.rebuild_from(m)
        elif kind in ("other_data", "other_cluster") and others or kind == "other_members" and others and m in self.serving():
            self.keep_side(others[0])
            self.replace(m)
        elif kind == "no_leader" and len(self.running()) == 1 and "--force-new-cluster" in problem["remedy"]:
            self.keep_side(self.running()[0])
            self.rebuild_from(self.running()[0])
        else:
            return False
        self.story.append("(%s)" % kind)
        return True

    # ---- the goal ----

    def check_copies(self):
        def lost():
            return self.acknowledged.difference(self.given_up, *map(self.stored, self.all))
        wait_for(lambda: not lost(), "the only copy of a write is destroyed")

    def check_agreement(self):
        """Members that name the same members serve the same writes."""
        views = {}
        for m in self.serving():
            keys, members = self.served(m), self.ask(m, "GET", "/v2/members").body
            assert keys is None or views.setdefault(members, keys) == keys, "members serve different data"

    def is_mended(self):
        code, status = self.status()
        self.check_agreement()
        if code == 0:
            for m in self.serving():
                keys = self.served(m)
                assert keys is None or keys >= self.acknowledged - self.given_up, "status is 0, and a write is missing"
            if status["up"] == len(self.running()) == 3:
                return True
        if status["problems"] != self.problems:
            self.problems = status["problems"]
            self.check_copies()
        if not any(map(self.follow_problem, status["problems"])):
            any(self.follow_last_words(m) for m in self.all if m.process and not m.is_running())
        return False

    def mend(self):
        """Follows the advice until status is 0. Then its verdict must be true: one member can fail, and all can restart."""
        wait_for(self.is_mended, "the advice does not mend the cluster", pause_s=0.3)
        self.down(self.chance.choice(self.all))
        self.write()
        self.down()
        for m in self.all:
            self.up(m)
        self.write()
        for m in self.all:
            assert wait_for(lambda m=m: self.served(m), "no read") >= self.acknowledged - self.given_up, "a restart has lost a write"
