"""One table of machines and their commits, for `copse rollout` and for the page."""

import json

from system.push.helpers.work_tree import commit
from system.ui.helpers.machine_reports import report, store

HOSTS = ["/app/hosts/h%d" % n for n in range(20)]  # enough to be listed together
VALUES = ["/app/values/v%d" % n for n in range(16)]
SERVICES = ["/services/s%d" % n for n in range(16)]  # the first two have a push of their own
STAGES = "pushed", "written", "pushed again"
# The inputs of a machine, and its commit at each of the STAGES. It pulls before each, unless it is in LATE. A and B are the commits of the two
# pushes to /app, and T is that of another repository.
CASES = {
    "plain": (["/app/web"], "A", "A", "B"),
    "late": (["/app/web"], "A", "A", "A+"),  # the second push ends an exclusion, so the first is no longer sure
    "unaffected": (["/app/base"], "A", "A", "B"),
    "written": (["/app/host"], "A", "A+", "B"),
    "layer": (["/app/base", "/app/host"], "A", "A+", "B"),
    "late-layer": (["/app/base", "/app/web"], "A", "A", "B+"),
    "deleted-layer": (["/app/base", "/app/sites/a"], "A", "A+", "B"),
    "missing-layer": (["/app/base", "/app/sites/none/deep"], "A", "A+", "B"),
    "missing-elsewhere": (["/app/base", "/none"], "A", "A", "B"),
    "layer-without-git": (["/app/base", "/other"], "A+", "A+", "B+"),
    "layer-of-another-commit": (["/app/base", "/app/team"], "A+", "A+", "B+"),
    "layer-of-another-key": (["/app/base", "/copy"], "A", "A", "B+"),
    "live": (["/app/base", "live:/other"], "A", "A", "B"),
    "excluded": (["/app/dbé/main"], "", "", "B"),
    "late-excluded": (["/app/dbé/main"], "", "", "A+"),
    "excluded-layer": (["/app/base", "/app/dbé"], "A", "A", "B"),
    "team": (["/app/team"], "T", "T", "T"),
    "key-stays": (["/stays"], "A+", "A+", "A+"),
    "without-git": (["/other"], "", "", ""),
    **{"host%02d" % n: (["/app/base", key], "A", "A+", "B") for n, key in enumerate(HOSTS)},
    **{"value%02d" % n: (["/app/base", key], "A", "A" if n > 0 else "A+", "B") for n, key in enumerate(VALUES)},
    "service00": (SERVICES[:1], "A", "A", "A"),
    "service01": (SERVICES[1:2], "A", "A+", "A+"),
    **{"service%02d" % n: ([key], "", "", "") for n, key in enumerate(SERVICES[2:], 2)},
}
LATE = "late", "unaffected", "late-layer", "late-excluded"


def pull(m, names):
    def report_of(inputs):
        made = report(m, *(key.removeprefix("live:") for key in inputs))
        return {**made, "inputs": [{**one, "live": key.startswith("live:")} for key, one in zip(inputs, made["inputs"], strict=True)]}

    store(m, {name: report_of(CASES[name][0]) for name in names})


def stages(m):
    """Takes the Machine M through the STAGES, and yields the commit of each name for each."""

    def expected(stage):
        wanted = {name: case[1 + STAGES.index(stage)] for name, case in CASES.items()}
        return {name: ids.get(text[:1], "") + text[1:] for name, text in wanted.items()}

    files = {name: {"f": "1"} for name in ("web", "base", "host")}
    hosts = {key.rpartition("/")[2]: {"f": "1"} for key in HOSTS[1:]}
    files["values"] = {key.rpartition("/")[2]: "1" for key in VALUES}
    ids = {"A": commit(m.home / "repo", {**files, "hosts": hosts, "sites": {"a": "1", "b": "1"}, "dbé": {"main": "1"}})}
    ids["T"] = commit(m.home / "team", {"f": "1"}, "of the team")
    for key in "/other/f", "/stays/bob", "/app/dbé/main":
        m.ctl("set", key, "by hand")
    m.ctl("push", "--git", "team", "/app/team")
    m.ctl("push", "--git", "--exclude", "team", "--exclude", "[[:alpha:]]b?", "repo", "/app")
    for key in "/copy", "/stays", *SERVICES[:2]:
        m.ctl("push", "--git", "repo/base", key)
    pull(m, CASES)
    yield expected("pushed")

    m.ctl("set", "/app/host/f", "by hand")
    m.ctl("rm", "/app/sites/a")
    m.ctl("set", VALUES[0], "by hand")
    for key in HOSTS[1], SERVICES[1]:
        m.ctl("rm", key + "/f")
    pull(m, set(CASES) - set(LATE))
    yield expected("written")

    ids["B"] = commit(m.home / "repo", {"web": {"f": "2"}})
    m.ctl("push", "--git", "--exclude", "team", "repo", "/app")
    pull(m, set(CASES) - set(LATE))
    yield expected("pushed again")


def said_by_rollout(m, *options):
    machines = map(json.loads, m.ctl(*options, "-o", "json", "rollout", status=None).stdout.splitlines())
    return {one["name"]: one.get("commit", "")[:7] + "+" * one.get("differsFromCommit", False) for one in machines}
