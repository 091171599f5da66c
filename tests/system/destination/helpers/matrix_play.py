"""Plays the combinations of matrix_cases.py with the real program, and lets matrix_oracle.py judge each push."""
import concurrent.futures
import contextlib
import fcntl
import fnmatch
import itertools
import json
import os
import re
import shutil
import signal
import stat
import struct
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from lib import forks
from lib.background import Background
from lib.harness import PATIENCE_S, Skipped, wait_for
from lib.member import Member, environment
from lib.plain_program import plain_program
from lib.probes import needs_other_user_who_reads_all
from system.destination.helpers.matrix_cases import IS_ROOT, Case
from system.destination.helpers.matrix_oracle import Keys, Node, Step, Tree, Violation, is_fair_refusal, judge, judge_dry_run, texts
from system.durable.helpers import fail_at_step

JOBS = 4
NOBODY, PLAIN_USER = 65534, 7
# The capability only lets it reach the program and its home.
AS_PLAIN_USER = ("setpriv", f"--reuid={PLAIN_USER}", f"--regid={PLAIN_USER}", "--clear-groups", "--inh-caps=+dac_read_search",
                 "--ambient-caps=+dac_read_search")
LATE_TEXT = "still\nlate\n"
LATE_EDITS = {"rename": "printf 'still\\nlate\\n' >draft; mv draft out/still", "append": "echo late >>out/still"}


def observe(top: Path, prefix: str = "") -> Tree:
    tree: Tree = {}
    for entry in sorted(os.scandir(top), key=lambda entry: entry.name):
        status, path = entry.stat(follow_symlinks=False), prefix + entry.name
        mode = stat.S_IMODE(status.st_mode)
        if entry.is_symlink():
            tree[path] = Node("link", os.readlink(entry), 0, status.st_uid)
        elif entry.is_dir():
            tree |= {path: Node("dir", "", mode, status.st_uid), **observe(Path(entry), path + "/")}
        else:
            tree[path] = Node("file", Path(entry).read_text(encoding="ascii"), mode, status.st_uid)
    return tree


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def act_by_hand(act: str, path: Path, far: Path) -> None:
    if act.endswith(".x"):
        path, act = path / "x", act.removesuffix(".x")
    was_dir = path.is_dir()
    if act in ("delete", "link", "dirlink", "swap"):
        remove(path)
    if act == "edit" or (act in ("widen", "chown") and not path.exists()):
        write(path, "by hand\n")
    if act in ("beside", "below"):
        write(path.with_suffix(".db") if act == "beside" else path / "z", "by hand\n")
    elif act == "swap":
        write(path if was_dir else path / "z", "by hand\n")
    elif act in ("link", "dirlink"):
        path.symlink_to(os.path.relpath(far / "x" if act == "link" else far, path.parent))
    elif act in ("widen", "narrow"):
        path.chmod((0o777 if was_dir else 0o666) & (0o777 if act == "widen" else 0o700))
    elif act == "chown":
        os.chown(path, NOBODY, -1)


def keys_of(case: Case, kind: str, version: str, conf: str) -> Keys:
    if case.twist == "single":
        return {"conf": f"{'secret' if kind == 'closed' else 'text'}-{conf}\n"}
    of_p = {"absent": {}, "open": {"p": f"text-{version}\n"}, "closed": {"p": f"secret-{version}\n"}, "dir": {"p/x": f"text-{version}\n"}}
    return {"conf": conf + "\n", "still": "still\n", **of_p[kind]}


def commands_of(case: Case) -> list[str]:
    """The check with {} builds a file beside its source, as postmap does."""
    staged = "{}" if case.twist == "single" else "{}/conf"
    late = f'case $v in good|bad) [ -e edited ] || {{ : >edited; {LATE_EDITS[case.twist]}; }}; esac; ' if case.twist in LATE_EDITS else ""
    is_good = late + '[ "${v%bad}" = "$v" ]'
    compiles = "" if case.twist == "single" else " || { echo bad >{}/p.db; false; }"
    if case.ending == "ok":
        return ["--check", f"read v <{staged}; {is_good}"] if late else []
    if case.ending == "check{}":
        return ["--check", f"read v <{staged}; {is_good}{compiles}", "--reload", "echo >>reloads"]
    if case.ending == "bake":
        return ["--health", f"read v <out/conf; {is_good}", "--bake", "1ms"]
    return ["--" + case.ending, f"read v <out/conf; {is_good}"]


class Play:
    """One combination. With KILL, a preloaded library and a step, the pull of the change is killed at that step, and run again."""

    def __init__(self, case: Case, server: Member, kill: tuple[str, int] | None = None) -> None:
        self.case, self.server, self.kill = case, server, kill
        self.home = Path(tempfile.mkdtemp(dir=server.dir))
        self.out, self.key = self.home / "out", "/" + self.home.name.replace("_", "U")
        self.user = PLAIN_USER if case.twist == "user" else os.geteuid()
        self.other = NOBODY if self.user == 0 else self.user
        self.place = ["--state-dir", "state", "out/conf"] if case.twist == "single" else ["out"]
        self.watcher: Background | None = None
        self.pushed: Keys = {}
        self.had: Keys = {}
        self.foreign: Keys = {}  # what the person has made
        self.violations: list[Violation] = []
        self.was_killed = False
        self.keeps_edits = case.watches  # SIGHUP ends that until its round is no longer refused
        self.stack = contextlib.ExitStack()

    def words(self, *more: str) -> list[str]:
        options = ["--" + word for word in self.case.run.split("+") if word not in ("once", "watch")]
        options += {"mode": ["--mode", "600"], "owner": ["--owner", str(self.other)]}.get(self.case.twist, [])
        key = self.key + ("/app/conf" if self.case.twist == "single" else "/app")
        words = self.server.ctl_words("pull", *more, *options, *commands_of(self.case), *self.place[:-1], key, self.place[-1])
        return ["env", "ASAN_OPTIONS=detect_leaks=0", *AS_PLAIN_USER, *words] if self.case.twist == "user" else words

    def run(self, words: list[str]) -> Any:
        return forks.run(words, environment(), str(self.home))

    def push(self, keys: Keys) -> int:
        steps: list[dict[str, Any]] = [{"action": "delete", "key": f"{self.key}/app/p", "recursive": True} for path in self.pushed if path not in keys]
        steps += [{"action": "set", "key": f"{self.key}/app/{path}", "value": value, "mode": "600" if value.startswith("secret") else "644"}
                  for path, value in keys.items() if self.pushed.get(path) != value]
        self.pushed = keys
        return int(self.server.ask("POST", "/v2/txn", {"then": steps}).json["results"][-1]["node"]["modifiedIndex"])

    def pull_once(self, index: int) -> tuple[str, str]:
        done = self.run(self.words("--report", self.key + "/report"))
        node = self.server.ask("GET", f"/v2/keys{self.key}/report").json.get("node", {"modifiedIndex": 0})
        assert node["modifiedIndex"] > index, done
        report = json.loads(node["value"])
        if (done.returncode != 0) != (report["state"] == "failed"):
            self.violations.append(("honest", f"status {done.returncode}, {report['state']}"))
        return report["state"], report["error"]

    def pull(self, index: int) -> tuple[str, str]:
        """Returns the state and the error, once pull is done with the push of that index."""
        if not self.case.watches:
            return self.pull_once(index)
        if not self.watcher:
            words = self.words("--watch", "--interval", "0", "--report", self.key + "/report")
            self.watcher = self.stack.enter_context(Background(words, cwd=self.home))
        seen = index
        while True:
            node = self.server.ask("GET", f"/v2/keys{self.key}/report?wait=true&waitIndex={seen + 1}").json["node"]
            seen, report = node["modifiedIndex"], json.loads(node["value"])
            has_failed = report["state"] == "failed" and "once more" not in report["error"]
            is_done = report["state"] in ("current", "edited") and report["index"] >= index
            if report.get("read", 0) >= index and (has_failed or is_done):
                return report["state"], report["error"]

    @contextlib.contextmanager
    def turn(self) -> Iterator[None]:
        """Takes the lock of the directory as another pull would, because a watching pull retries a failed check in place."""
        def lock(command: int, kind: int) -> int:
            return int(struct.unpack("hhqqi4x", fcntl.fcntl(fd, command, struct.pack("hhqqi4x", kind, 0, 0, 1, 0)))[0])

        fd = os.open(self.out if self.case.twist == "single" else self.home, os.O_RDONLY)
        try:
            lock(fcntl.F_OFD_SETLK, fcntl.F_RDLCK)
            wait_for(lambda: lock(fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_UNLCK, "pull keeps the lock of its directory")
            yield
        finally:
            lock(fcntl.F_OFD_SETLK, fcntl.F_UNLCK)  # a child of another thread may have the descriptor for a moment
            os.close(fd)

    def look(self) -> tuple[Tree, Tree, dict[str, tuple[int, int]]]:
        """The destination, what is outside, and the inode and size of all that the service sees and of its count of reloads."""
        with self.turn():
            tree = observe(self.out)
            paths = [*(self.out / path for path in tree), *self.home.glob("reloads")]
            return tree, observe(self.home / "far", "far/"), {path.name: (path.lstat().st_ino, path.lstat().st_size) for path in paths}

    def is_kept(self, path: str, text: str) -> bool:
        return bool(self.run([os.environ["COPSE"], "kept", *self.place, path]).stdout.strip() == text.strip())

    def hang_up(self) -> None:
        assert self.watcher
        status = Path(f"/proc/{self.watcher.pid}/status")
        self.watcher.send_signal(signal.SIGHUP)
        wait_for(lambda: re.search(r"ShdPnd:\s0+\n", status.read_text(encoding="ascii")), "pull does not take the signal")

    def pull_until_killed(self, library: str, step: int) -> None:
        env = environment(LD_PRELOAD=library, STEP=str(step), STEP_ERRNO="0")
        env["ASAN_OPTIONS"] = env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        done = subprocess.run(self.words(), cwd=self.home, env=env, capture_output=True, timeout=PATIENCE_S, check=False)
        self.was_killed = done.returncode == -signal.SIGKILL

    def judge_late_edit(self, s: Step) -> Iterator[Violation]:
        """Under --watch, only the undo of a check in place may replace it."""
        stays = texts(s.after).get("still") == LATE_TEXT
        if not stays and not self.is_kept("still", LATE_TEXT):
            yield "kept", "the late edit is lost"
        if not stays and self.case.watches and self.case.ending != "check":
            yield "untouched", "the late edit is replaced"

    def step(self, name: str, keys: Keys) -> None:
        before, far, live = self.look()
        was_edited = (self.home / "edited").exists()
        if name == "hangup":
            self.hang_up()
            self.keeps_edits = False
        found: list[Violation] = []
        index, dry_run = self.push(keys), None
        if self.case.ending == "ok" and not self.case.watches:
            dry_run = self.run(self.words("--dry-run", "--diff"))
            if observe(self.out) != before:
                found.append(("dry", "it changes the files"))
        if name == "change" and self.kill:
            self.pull_until_killed(*self.kill)
        state, error = self.pull(index)
        after, far_after, live_after = self.look()
        far_top = {"far": Node("dir", "", 0o777, self.other)}
        s = Step(self.case, self.user, self.other, far | far_top, self.had, keys, before, after, state, error, self.keeps_edits)
        if (self.home / "edited").exists() and not was_edited:
            found += self.judge_late_edit(s)
            s = s._replace(after=after | {"still": before["still"]})
            live_after["still"] = live["still"]
            self.foreign["still"] = LATE_TEXT
        found += [*judge(s), *(judge_dry_run(s, dry_run.returncode, dry_run.stdout + dry_run.stderr) if dry_run else ())]
        if far_after != far:
            found.append(("untouched", f"the target of the link is now {far_after}"))
        if self.case.ending == "check{}" and not s.is_in_place and live_after != live:
            found.append(("unseen", " ".join(sorted({path for path, _ in live.items() ^ live_after.items()}))))
        found += [("kept", f"{path}: {before[path]}") for path, text in self.foreign.items()
                  if texts(after).get(path) != text and texts(before).get(path) == text and not self.is_kept(path, text)]
        if s.is_in_place:
            self.had, self.keeps_edits = keys, self.case.watches
        self.violations += [(rule, f"{name}: {what}") for rule, what in found]
        if name == "last" and is_fair_refusal(s):  # do as the error says
            remove(self.out / "p")
            self.step("cleared", keys | {"conf": "cleared\n"})

    def give_to_user(self, top: Path) -> None:
        for path in [top, *(top / path for path in observe(top))] if self.case.twist == "user" else []:
            os.chown(path, self.user, self.user, follow_symlinks=False)

    def prepare(self, old: Keys) -> None:
        write(self.home / "far/x", "far away\n")
        for name, mode in ("far", 0o777), ("far/x", 0o666):
            os.chown(self.home / name, self.other, -1)
            os.chmod(self.home / name, mode)
        if self.case.twist == "single":
            self.out.mkdir()
        for name, text in old.items() if self.case.run == "adopt" else ():
            write(self.out / name, text)
            (self.out / name).chmod(0o600 if text.startswith("secret") else 0o644)
        self.give_to_user(self.home)
        if self.case.run != "adopt":
            self.had, first = old, self.pull(self.push(old))
            assert first[0] == "current", first
        act_by_hand(self.case.act, self.out / ("conf" if self.case.twist == "single" else "p"), self.home / "far")
        self.give_to_user(self.out)
        self.foreign = dict(texts(observe(self.out)).items() - self.had.items())

    def play(self) -> None:
        case = self.case
        old = case.before, "1"
        new = old if case.after == "same" else (case.after, "2")
        later = (old, new) if case.watches else (new, old)  # a single pull ends all edits, so it must meet the mended change first
        with self.stack:
            self.prepare(keys_of(case, *old, "first"))
            if case.twist == "hangup":
                self.step("hangup", keys_of(case, *old, "hangup"))
            self.step("change", keys_of(case, *new, "good" if case.ending == "ok" else "bad"))
            if case.ending != "ok":
                self.step("next", keys_of(case, *later[0], "next"))
            self.step("last", keys_of(case, *(old if case.ending == "ok" else later[1]), "last"))
        shutil.rmtree(self.home)


def violations_of(case: Case, server: Member, kill: tuple[str, int] | None = None) -> tuple[list[str], bool]:
    """Prints and returns a line for each, and whether pull was killed."""
    play = Play(case, server, kill)
    name = f"{case}, killed at step {kill[1]}," if kill else str(case)
    try:
        play.play()
    except Exception as error:
        raise AssertionError(f"{name} has no verdict") from error
    lines = [f"{name} violates {rule}: {what}" for rule, what in play.violations]
    sys.stdout.write("".join(line + "\n" for line in lines))
    sys.stdout.flush()
    return lines, play.was_killed


def chosen(cases: list[Case]) -> list[Case]:
    """MATRIX in the environment can choose some by a pattern, such as 'dir-*/bake/watch/*'."""
    if IS_ROOT and any(case.twist == "user" for case in cases):
        try:
            needs_other_user_who_reads_all()
        except Skipped as why:
            print(f"left out: {why}")
            cases = [case for case in cases if case.twist != "user"]
    return [case for case in cases if fnmatch.fnmatchcase(str(case), os.environ.get("MATRIX", "*"))]


def check(cases: list[Case]) -> None:
    os.umask(0o022)
    cases = chosen(cases)
    found = []
    with Member(program=plain_program()) as server, concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        for count, (lines, _) in enumerate(pool.map(lambda case: violations_of(case, server), cases), 1):
            found += lines
            if count % 250 == 0 or count == len(cases):
                print(f"{count} of {len(cases)} combinations", flush=True)
    assert not found, found[0]


def check_with_kills(cases: list[Case], stride: int = 1) -> None:
    """Kills the change of each combination at each step, or at one of STRIDE steps."""
    def sweep(number: int) -> list[str]:
        found = []
        for step in itertools.count(1 + number % stride, stride):
            lines, was_killed = violations_of(cases[number], server, (library, step))
            found += lines
            if not was_killed:
                assert step > 10, cases[number]
                break
        return found

    os.umask(0o022)
    cases = chosen(cases)
    with fail_at_step.compiled() as library, Member(program=plain_program()) as server, concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        lines = list(itertools.chain(*pool.map(sweep, range(len(cases)))))
    assert not lines, lines[0]
