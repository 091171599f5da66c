"""The members, the machines and the operator of routines.py, and what is demanded of each step."""
import contextlib
import itertools
import json
import os
import re
import signal

from lib import forks
from lib.member import environment
from system.guards.helpers.operated import OperatedCluster
from system.rollout.helpers.machines import HEALTH, LOCK, RELOAD, Site
from system.week.helpers.company import check_manual_shows
from system.week.helpers.steady_load import IdleClock, Writer

MACHINES = "web1", "web2", "web3"
RIGHTS = {"root": "", "writer": "--write /writes", "backup": "--backup", "ci": "--write /web --read /locks --read /status",
          **{name: "--read /web --write /status/%s --write %s" % (name, LOCK) for name in MACHINES}}
# A busy machine causes no election, and a step that waits for one is too slow for the clock.
TIMING = ["--heartbeat-interval", "100", "--election-timeout", "5000"]
ELECTION_S = 10  # at most twice the timeout
HEAD_START_S = 3  # of unhealthy machines at the lock
ATTEMPT_S = 13  # of a broken machine: 10 s to start, and three failures
MEMBER_IS_AWAY = r"warn peer\.(down|unreachable) "
ELECTION_REMEDIES = "Wait for the election", "Other members have one", "If members have just changed, ask again. Otherwise check"
WATCH_SHOWS = r"\[create\] |\{"
BROKEN_SAYS = r"dest: (health|reload) command exited with status 1"


class OrdinaryDay(OperatedCluster):
    def __init__(self, chance, previous):
        """PREVIOUS is the program of the previous release."""
        super().__init__(chance)
        self.previous = previous
        self.flags = [*TIMING, "--auth-guest", "closed", *chance.choice([[], ["--snapshot-count", "20"]])]
        self.broken = chance.choice([None, None, *MACHINES[::2]])
        self.fails_to_reload = chance.random() < 0.7
        self.writer_syncs = chance.random() < 0.7
        self.program = os.environ["COPSE"]  # of the operator
        self.addresses = [m.url for m in self.all]  # that clients are given
        self.retired, self.faults = [], []
        self.former_ids = set()  # of members that earlier steps have removed
        self.clients = {}  # the name of each pull and watch so far, and the addresses that it was given
        self.log_marks = {}  # how many lines of each log are checked
        self.new_ports = itertools.count(8000)
        self.ports = []  # the history of /web/port
        self.stack = contextlib.ExitStack()
        self.clock, self.writer, self.site = IdleClock(self.top + "/clock"), Writer(self), None

    def __exit__(self, *_):
        """The rigs need not hear of a failure: print_logs has said more than they would."""
        try:
            self.stack.close()
        finally:
            super().__exit__(None)

    def note(self, fault):
        """The seed fails, but goes on, so that this fault hides no other."""
        self.faults.append(fault)
        if self.story[-1] != "  FAULT: " + fault:
            self.story.append("  FAULT: " + fault)

    # ---- commands ----

    def password_file(self, user):
        return self.site.dir / (user + ".password")

    def account(self, user):
        return "%s:%s" % (user, self.password_file(user).read_text().strip())

    def connection(self, user, asked=None):
        """To the member ASKED, or to any."""
        alone = ["--no-sync"] if asked or user == "writer" and not self.writer_syncs else []
        account = ["-u", user, "--password-file", str(self.password_file(user))] if user else []
        return [*alone, "--endpoints", asked.url if asked else ",".join(self.addresses), *account]

    def words(self, user, *words, asked=None):
        program = None if user == "writer" or "status" in words else self.program  # these two are judged, so they are of this release
        return self.site.words(*words, program=program, connection=self.connection(user, asked))

    def run(self, user, *words, asked=None, wait_s=0):
        with self.clock.limit(" ".join(words), wait_s):
            return forks.run(self.words(user, *words, asked=asked), environment(), str(self.site.dir))

    def type(self, user, *words, is_told=True, status_of=lambda output: 0, **how):
        """Runs a command once, and returns its output. It must end with the STATUS_OF that output, and without a warning."""
        if is_told:
            self.story.append("  copse %s%s" % (" ".join(words), " (asks %s)" % how["asked"].name if how.get("asked") else ""))
            check_manual_shows(word for word in words if re.match("--?[a-z]", word))
        begin_s = self.clock.now_s
        done = self.run(user, *words, **how)
        if is_told and self.clock.now_s - begin_s >= 1:
            self.story.append("    after %.1f s" % (self.clock.now_s - begin_s))
        assert done.returncode == status_of(done.stdout), \
            "%s has ended with %d:\n%s%s" % (" ".join(words), done.returncode, done.stdout, done.stderr)
        assert "Warning" not in done.stderr, "%s says: %s" % (" ".join(words), done.stderr)
        self.check_advice(done.stderr)
        return done.stdout

    # ---- members ----

    def subject(self):
        leader = self.leader()
        followers = self.chance.sample([m for m in self.all if m is not leader], len(self.all) - 1)
        m = self.chance.choice([leader, followers[0]])
        self.story.append("  %s %s" % (m.name, "leads" if m is leader else "follows"))
        return m

    def asked(self, subject=None):
        """The subject, the leader, any member, or None for a client that knows all addresses."""
        running = [m for m in self.running() if m.url in self.addresses]
        leader = self.leader(running)
        any_member = running[int(self.chance.random() * len(running))]
        return self.chance.choice([subject if subject in running else any_member] * 2 + [leader, any_member, None])

    def start_member(self, m):
        self.story.append("  start " + m.name)
        with self.clock.limit("the start of " + m.name):
            self.up(m)
        assert m.is_running(), "%s does not start" % m.name

    def stop_member(self, m):
        """A leader that finds no majority to hand over to gives up after an election timeout."""
        self.story.append("  stop " + m.name)
        with self.clock.limit("the stop of " + m.name, ELECTION_S if len(self.running()) - 1 <= len(self.all) // 2 else 0):
            assert m.stop() == 0, "%s does not stop cleanly" % m.name

    def is_told_by_previous_release(self, problem, status):
        if problem["kind"] in ("other_members", "other_cluster", "no_status"):  # the client finds these
            return False
        teller, says, _ = problem["message"].partition(" says: ")
        names = [row["name"] for row in status["members"] if row["id"] == status["self"]]
        return any(m.program == self.previous and (m.url == teller if says else m.name in names or not names) for m in self.all)

    def check_status(self, *kinds, about=()):
        """Status may report problems of these KINDS with the members ABOUT, or from their view. Returns whether all members are up
        and have a vote."""
        done = self.run(None, "-o", "json", "status")
        assert done.returncode in (0, 5), done
        status = json.loads(done.stdout)
        assert (done.returncode == 5) == bool(status["problems"]), done
        names = {word for m in about for word in (m.name, m.url)}
        names |= {row["id"] for row in status["members"] if not row["name"] or row["name"] in names}
        is_true = {"even_members": status["total"] % 2 == 0, "versions": len({m.program for m in self.all}) > 1}
        problems = [problem for problem in status["problems"] if not is_true.get(problem["kind"])]
        for problem in problems:
            is_about_them = len(about) == len(self.all) or any(part.split()[0] in names for part in problem["message"].split(" says: "))
            is_election = problem["remedy"].startswith(ELECTION_REMEDIES)  # the end of a hand-over
            is_expected = problem["kind"] in kinds and is_about_them or is_election and about
            if not is_expected and not self.is_told_by_previous_release(problem, status):
                self.note("status gives a false alarm: %(kind)s: %(message)s. %(remedy)s" % problem)
        voters = [row["name"] for row in status["members"] if row["state"] == "up" and row["role"] in ("leader", "follower")]
        return not problems and sorted(voters) == sorted(m.name for m in self.all) and status["total"] == len(self.all)

    def all_come_up(self, *started, wait_s=0):
        """Waits until status shows all members up, as the manual says. A member that has just started has not heard from the others."""
        def are_up():
            return self.check_status("starting", "unknown", "unreachable", "unstarted", "no_leader", about=started)
        self.clock.wait_for(are_up, "a status with all members up", wait_s)

    # ---- machines ----

    def healthy(self):
        return [name for name in MACHINES if name != self.broken]

    def start_pull(self, name):
        self.story.append("  start the pull of " + name)
        options = "--format", "env", *HEALTH, "--reload", RELOAD[1] + "; test ! -e dead", "--lock", LOCK
        self.clients[self.site.start(name, *options, program=self.program, connection=self.connection(name))] = name, self.addresses

        def has_reported():
            said = self.run("ci", "-o", "json", "rollout", "/status/" + name).stdout
            return said and json.loads(said)["state"] != "gone"
        self.clock.wait_for(has_reported, "the first report of " + name)

    def stop_pull(self, name):
        self.story.append("  stop the pull of " + name)
        with self.clock.limit("the stop of " + name):
            self.site.pulls[name].terminate()
            self.site.file(name, "hold").unlink(missing_ok=True)
            assert self.site.pulls[name].ended() in (0, -signal.SIGTERM), "the pull of %s does not stop cleanly" % name

    def turns_s(self):
        """How long the machines may need for their turns at the lock. A healthy one gets a second."""
        return HEAD_START_S + len(MACHINES) + (ATTEMPT_S if self.broken else 0)

    def push(self, *options, wait_s=0):
        """Returns the index of the change."""
        self.ports.append(str(next(self.new_ports)))
        words = self.site.push_words(self.ports[-1], *options)
        return json.loads(self.type("ci", "-o", "json", *words, asked=self.asked(), wait_s=wait_s))["change"]

    def follow(self, change, wait_s=0):
        """The change must be good, and reach all healthy machines. One that cannot reload lacks it, so there is no verdict."""
        def status_of(output):
            is_stuck = self.broken and self.fails_to_reload and re.search(r"(?m)^%s \d+ (failed|behind)" % self.broken, output)
            return 5 if is_stuck and self.program != self.previous else 0
        self.check_rollout("current", "behind", "baking", "trying")
        self.type("ci", "rollout", "--change", str(change), "--wait", "2m", asked=self.asked(), wait_s=wait_s + self.turns_s(),
                  status_of=status_of)
        for name in self.healthy():
            assert self.site.loaded(name)[-1] == "port=" + self.ports[-1], "rollout is content, but %s lacks the change" % name

    @staticmethod
    def check_advice(said):
        assert "To free the lock" not in said, "harmful advice: " + said

    def check_rollout(self, *allowed):
        """Healthy machines must be in one of the ALLOWED states."""
        done = self.run("ci", "-o", "json", "rollout")
        states = {row["name"]: row["state"] for row in map(json.loads, done.stdout.splitlines())}
        assert sorted(states) == list(MACHINES) and done.returncode == (0 if set(states.values()) == {"current"} else 5), done
        assert all(states[name] in allowed for name in self.healthy()), "rollout gives a false alarm:\n" + done.stdout
        assert not self.broken or states[self.broken] in ("unhealthy", "failed", "behind", "baking"), \
            "rollout is wrong about the broken machine:\n" + done.stdout
        if self.broken:  # JSON has no advice
            self.check_advice(self.run("ci", "rollout").stderr)

    # ---- logs ----

    def news_of_step(self):
        """The name, the source and the new lines of each log."""
        logs = [(m.name, m, m.log()) for m in self.all + self.retired]
        logs += [(name, client, client.text()) for client, (name, _) in self.clients.items()]
        return [(name, source, text.split("\n")[self.log_marks.get(source, 0):-1]) for name, source, text in logs]

    def may_log(self, name, source, line, warnings):
        is_listed = any(re.search(pattern, line) for pattern in warnings)
        if source in self.clients:
            if len(set(self.clients[source][1]) & set(self.addresses)) < 2:  # it asks for the members only every 30 s
                is_listed |= MEMBER_IS_AWAY in warnings and "cluster is unavailable" in line
            return is_listed or re.match(WATCH_SHOWS + "|dest: ", line) or name == self.broken and re.search(BROKEN_SAYS, line)
        if any(former in line for former in self.former_ids):
            is_listed = False
        is_listed |= " log.left_out of=peer.stranger " in line  # counts repeats of a line, some seconds after it
        return "split" not in line and (re.match(r"\S+ info ", line) or is_listed and re.match(r"\S+ warn ", line))

    def check_logs(self, warnings, faults_before):
        """WARNINGS has a pattern for each warning that the step may cause."""
        news = self.news_of_step()
        for name, source, lines in news:
            for line in lines:
                if not self.may_log(name, source, line, warnings):
                    self.note("%s logs: %s" % (name, line))
        if len(self.faults) > faults_before:
            self.print_logs()
        for _, source, lines in news:
            self.log_marks[source] = self.log_marks.get(source, 0) + len(lines)

    def print_logs(self):
        for name, _, lines in self.news_of_step():
            lines = [line for line in lines if not re.match(WATCH_SHOWS, line)]
            if lines:
                print("---- %s, in this step\n%s" % (name, "\n".join(lines[-40:])))

    # ---- the day ----

    def set_up(self):
        self.story.append("set_up")
        self.stack.enter_context(self.clock)
        for m in self.all:
            self.start_member(m)
        self.site = self.stack.enter_context(Site(self.all[0]))
        self.all_come_up(*self.all, wait_s=ELECTION_S)
        for user, rights in RIGHTS.items():
            self.password_file(user).write_text(self.type(None, "user", "add", user, *rights.split(), "--generate", is_told=False))
        self.type(None, "auth", "enable")
        self.type("root", "history", "--keep", "90d", "/web")
        self.push()
        self.push()
        self.stack.enter_context(self.writer).start_watch()
        for name in MACHINES:
            self.start_pull(name)
        self.type("ci", "rollout", "--wait", "2m")
        if self.broken:
            self.story.append("  the service of %s has died%s" % (self.broken, ", and cannot be reloaded" if self.fails_to_reload else ""))
            self.stop_pull(self.broken)  # it would need a heartbeat to notice
            for name in ["sick", "dead"] if self.fails_to_reload else ["sick"]:
                self.site.file(self.broken, name).touch()
            self.start_pull(self.broken)
            self.clock.wait_for(lambda: " unhealthy " in self.run("ci", "rollout").stdout, "the news of the dead service", ATTEMPT_S)
        self.check_all([MEMBER_IS_AWAY])

    def reloads(self):
        return [self.site.loaded(name) for name in self.healthy()]

    def member_ids(self):
        return {m.own_id() for m in self.all}

    def check_all(self, warnings, faults_before=0):
        """What must hold after any step."""
        self.writer.check()
        assert self.check_status() and len(self.all) >= 3, "not all members are up"
        self.check_rollout("current")
        assert all(pull.poll() is None for pull in self.site.pulls.values()), "a pull has ended"
        self.check_logs(warnings, faults_before)

    def take(self, step):
        self.story.append(step.__name__)
        faults_before, ports, reloads, ids = len(self.faults), list(self.ports), self.reloads(), self.member_ids()
        self.writer.set_pace(step.hurries)
        step(self)
        self.writer.set_pace(False)
        self.former_ids -= self.member_ids()  # a restore can give them out again
        self.check_all(step.warnings, faults_before)
        assert self.ports != ports or self.reloads() == reloads, "a service was reloaded for nothing"
        self.former_ids |= ids - self.member_ids()
