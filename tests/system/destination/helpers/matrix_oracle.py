"""Judges one push by the invariants at the top of src/deliver/destination/destination.h, and names those that it violates."""
import itertools
import re
from collections.abc import Iterator
from typing import NamedTuple

from system.destination.helpers.matrix_cases import Case


class Node(NamedTuple):
    kind: str  # file, link or dir
    data: str  # the text of a file, or the target of a link
    mode: int
    owner: int

    def __repr__(self) -> str:
        return f"{self.kind}:{self.data.strip()}:{self.mode:o}:{self.owner}"


Tree = dict[str, Node]
Keys = dict[str, str]  # a value that begins with "secret" is closed
Violation = tuple[str, str]


def texts(tree: Tree) -> Keys:
    return {path: node.data for path, node in tree.items() if node.kind != "dir"}


def overlaps(a: str, b: str) -> bool:
    return a == b or a.startswith(b + "/") or b.startswith(a + "/")


class Step(NamedTuple):
    """One push, and what has come of it."""
    case: Case
    user: int  # of pull
    other: int  # the user of --owner
    far: Tree  # outside the destination, where links lead
    had: Keys  # as last delivered
    keys: Keys
    before: Tree
    after: Tree
    state: str  # of the report
    error: str
    keeps_edits: bool

    @property
    def is_refused(self) -> bool:
        return self.state == "failed" and "command exited" not in self.error

    @property
    def is_in_place(self) -> bool:
        """The files of a failed reload stay."""
        return self.state != "failed" or (self.case.ending == "reload" and not self.is_refused)

    @property
    def adopts(self) -> bool:
        return not self.had

    def is_due(self, path: str) -> bool:
        """Whether a key at, above or below the path must be written or removed."""
        return self.adopts or any(overlaps(path, key) and (self.had.get(key) != self.keys.get(key) or not self.keeps_edits)
                                  for key in self.had | self.keys)

    def with_options(self, node: Node) -> Node:
        if self.case.twist == "mode":
            return node._replace(mode=0o700 if node.kind == "dir" else 0o600)
        return node._replace(owner=self.other) if self.case.twist == "owner" else node


def may_stay_as(s: Step, path: str, keys: Keys) -> bool:
    """Whether a path that no change was to alter is the same. It may have been closed for its key, or have got what an option asks for."""
    old, new = s.before.get(path), s.after.get(path)
    if old is None or old == new:
        return old == new
    is_closed = keys.get(path, "").startswith("secret") or (s.case.twist == "mode" and path in keys)
    closed = old._replace(mode=old.mode & 0o700) if is_closed else old
    return new == closed or (new == s.with_options(closed) and any(overlaps(path, key) for key in keys))


def judge_failure(s: Step) -> Iterator[Violation]:
    for path in s.before | s.after:
        if not may_stay_as(s, path, s.had):
            yield "undone", f"{path}: {s.before.get(path)} -> {s.after.get(path)}"


def has_due_rights(s: Step, path: str, old: Node | None, new: Node) -> bool:
    if s.adopts and old and old.kind == "link":  # it passes on the rights of its target
        old = s.far["far/x" if old.data.endswith("x") else "far"]
    has_options = path in s.keys or ("shared" not in s.case.run and any(key.startswith(path + "/") for key in s.keys))
    if has_options and new != s.with_options(new):
        return False
    allowed = 0o700 if new.data.startswith("secret") else 0o777
    if old and old.kind == new.kind:  # a permission to write that was added to the file of pull ends
        was_added = new.kind == "file" and s.case.before != "absent" and s.case.run != "adopt"
        fine = [old._replace(data=new.data, mode=old.mode & allowed & ~lost) for lost in (0o022, 0o022 if was_added else 0)]
        return new in fine or new in map(s.with_options, fine)
    is_back = "chown" in s.case.act and new.mode == 0o600  # a private file gets its old rights
    usual = 0o755 if new.kind == "dir" else 0o644
    return new.mode & ~(usual & allowed) == 0 and (new.owner == s.with_options(new._replace(owner=s.user)).owner or is_back)


def judge_success(s: Step) -> Iterator[Violation]:
    for path in [*s.before, *s.after, *s.keys]:
        old, new, value = s.before.get(path), s.after.get(path), s.keys.get(path)
        is_added = not (s.adopts or any(overlaps(path, key) for key in s.keys) or any(key == path or key.startswith(path + "/") for key in s.had))
        if not s.is_due(path) or (is_added and old and old.kind != "dir"):
            if not may_stay_as(s, path, s.keys):
                yield "untouched", f"{path}: {old} -> {new}"
        elif value is not None and (new is None or new[:2] != ("file", value)):
            yield "delivered", f"{path} is {new}"
        elif new and (value is not None or new.kind == "dir"):
            if not has_due_rights(s, path, old, new):
                yield "rights", f"{path}: {old} -> {new}"
        elif new and (path in s.had or s.adopts or new != old):
            yield "delivered", f"{path} has no key, and is {new}"


def is_fair_refusal(s: Step) -> bool:
    """Only --shared may refuse, and only a path that a key needs and a person has taken."""
    named = re.match(r'"(.*?)": .*move it away', s.error)
    return "shared" in s.case.run and named is not None and any(
        overlaps(path, named[1]) and s.is_due(path) for path, _ in texts(s.before).items() - s.had.items())


def judge(s: Step) -> Iterator[Violation]:
    yield from judge_success(s) if s.is_in_place else judge_failure(s)
    for path, new in s.after.items():
        old = s.before.get(path)
        may_own = (new.owner == s.user or "chown" in s.case.act or s.case.run == "adopt" or s.case.twist == "owner"
                   or (old is not None and old.kind == "file" and old.owner == new.owner))
        is_as_left = new == old and not s.is_in_place
        if new.data.startswith("secret") and not is_as_left and (new.mode & 0o077 or not may_own):
            yield "closed", f"{path}: {old} -> {new}"
    files = {path: node[:2] for path, node in s.after.items() if node.kind != "dir" and (path in s.keys or "shared" not in s.case.run)}
    if s.state == "current" and files != {path: ("file", value) for path, value in s.keys.items()}:
        yield "honest", f"current with {s.after}"
    is_bad = s.keys["conf"].endswith("bad\n")
    if is_bad and s.state != "failed":
        yield "honest", f"a bad change is {s.state}"
    if s.state == "failed" and not (is_fair_refusal(s) if s.is_refused else is_bad):
        yield "freed", s.error


def judge_dry_run(s: Step, status: int, text: str) -> Iterator[Violation]:
    if re.search(r"^\+secret", text, re.M):
        yield "closed", "the dry run prints it"
    if (status != 0) != s.is_refused:
        yield "dry", f"it exits with {status}, but the real run is {s.state}"
    elif not s.is_refused:
        found = re.findall(r"^(?:--- (\S+)|\+\+\+ (\S+)|Files (\S+) and (\S+)|out/(\S+): )", text, re.M)
        named = {path.rstrip("/").removeprefix("out/") for path in itertools.chain(*found)} - {"", "/dev/null"}
        changed = {path for path in s.before | s.after if s.before.get(path) != s.after.get(path)}
        made_or_removed = {path for path in changed if not (path in s.before and path in s.after) and (s.before | s.after)[path].kind == "dir"}
        if named - made_or_removed != changed - made_or_removed:
            yield "dry", f"it names {sorted(named)}, but {sorted(changed - made_or_removed)} change"
