"""The commands that the sweep disturbs. To cover another one, add a line to JOBS."""
import dataclasses
import os
from collections.abc import Callable

from lib.harness import PATIENCE_S
from system.durable.helpers.sweep_states import files, init_directory, keys, stored

# Each job finds these in the store.
KEYS = {"/app/a": "old a", "/app/gone": "old", "/app/sub/b": "a value that outgrows a parser's first buffer",
        "/app/long": "0123456789" * 2000}
USUAL = "call path mode disk limit"


@dataclasses.dataclass
class Job:
    name: str
    command: str  # the words after `copse`
    setup: str = ""  # for bash, with the functions of sweep_setup.sh
    state: Callable[[], dict] = dict  # one of sweep_states.py
    troubles: str = USUAL  # names of KINDS in sweep_troubles.py
    needs: tuple = ()  # programs
    variables: dict = dataclasses.field(default_factory=dict)
    stdin: str = os.devnull
    host: str = "127.0.0.1"  # by which the command reaches the store
    acl: str = ""  # a file that gets an ACL after the setup
    fails: bool = False  # even if it is undisturbed
    varies: str = r"index \d+|lasts \d+ more"  # the part of the output that differs from run to run
    in_steps: bool = False  # a failure may leave some items of the state old and others new
    warning: str = ""  # a pattern for the message that excuses another result

    @property
    def verb(self):
        return self.command.split()[0]


ALL = USUAL + " malloc"
SERVE = "serve --config-file copse.yaml"
AUTO_TLS = SERVE + " --auto-tls --listen-client-urls http://127.0.0.1:12379,https://127.0.0.1:12381"
PULL_FILE = "pull --check 'test -s {}' --reload 'cp out ../../spare/loaded' /app/a out"
PULL_TREE = "pull --check 'test -s {}/a' --reload 'cp out/a ../../spare/loaded' /app out"
PULL_IN_PLACE = "pull --in-place --check 'test -s out/a' /app out"
PULL_HEALTH = "pull --health 'grep -q old out' --bake 0 /app/a out"
EXEC_WATCH = ("exec-watch --index-file index /app -- "
              "sh -c 'test $ETCD_WATCH_KEY != /app/stop && true >../../spare/$ETCD_WATCH_ACTION-${ETCD_WATCH_KEY##*/}'")
DELIVERED = files("out", "out/**/*", "../../spare/loaded")
KEPT = files("out", "out/**/*", ".out.copse/others/**/*.copy")
IDS = r"\b[0-9a-f]{12,16}\b|\d+ bytes"

JOBS = [
    Job("serve", SERVE, "data"),
    Job("serve-wal-dir", SERVE, "data 'wal-dir: wal'"),
    Job("serve-first", SERVE, "settings 'data-dir: data'"),
    Job("serve-package-dir", SERVE, "data; settings 'data-dir: other'", troubles="path mode", fails=True,
        variables={"COPSE_DEFAULT_DATA_DIR": "data"}, warning=r"datadir\.unreadable"),
    Job("serve-auto-tls", AUTO_TLS, f"settings 'data-dir: data'; fill copse {AUTO_TLS} --snapshot-count 20", files("data/**/*.pem"),
        troubles="path mode", warning=r"tls\.self_signed_unreadable.*Permission denied"),
    Job("serve-refuses-etcd", SERVE, "etcd_data", files("etcd/member/*/*"), needs=("etcd",), fails=True),
    Job("serve-refuses-part", SERVE, "data; mv data/member data/member.part", fails=True),
    Job("serve-refuses-lost-log", SERVE, "data; rm -r data/member/wal", fails=True),

    Job("get", "get /app/sub/b", troubles=ALL),
    Job("get-by-name", "get /app/long", host="store.test"),
    Job("get-large", "get /large", "large | copse set /large", troubles="memory"),
    Job("ls", "ls -r --sort /app"),
    Job("export", "export /app"),
    Job("export-large", "export /large", "large | copse set /large/a", troubles="memory"),
    Job("watch", "watch --after-index 1 /app/long"),
    Job("exec-watch", EXEC_WATCH, "fall_behind", files("../../spare/*-*"), fails=True, in_steps=True),
    Job("set", "set /app/a", "seq 9000 >value", keys, stdin="value"),
    Job("edit", "edit /app/a", "", keys, variables={"VISUAL": "sed -i s/old/new/"}),
    Job("rm", "rm /app/a", "", keys, troubles="malloc"),
    Job("import", "import --delete saved", "copse export /app | sed 's/old a/a new and rather longer value/' >saved", keys,
        troubles=ALL),
    Job("import-large", "import saved", "large | copse set /app/a; copse export /app >saved", keys, troubles="memory"),

    Job("push-yaml", "push --delete app.yaml /app", r"printf 'a: new\nsub: {b: [1, 2]}\n' >app.yaml", keys, troubles=ALL),
    Job("push-tree", "push --delete src /app", "source_tree", keys),
    Job("push-git", "push --git --delete src /app", "repository", keys, needs=("git",)),
    Job("pull-file", PULL_FILE, f"copse {PULL_FILE}; chmod 600 out; change", DELIVERED, acl="out", in_steps=True),
    Job("pull-tree", PULL_TREE, f"copse {PULL_TREE}; chmod 600 out/a; change", DELIVERED, in_steps=True),
    Job("pull-in-place", PULL_IN_PLACE, f"copse {PULL_IN_PLACE}; change", DELIVERED, in_steps=True),
    Job("pull-shared", "pull --shared /app out", "copse pull --shared /app out; echo theirs >out/theirs; change", DELIVERED, in_steps=True),
    Job("pull-first", "pull --state-dir state /app/sub out", "", DELIVERED),
    Job("pull-keeps-edit", "pull /app out", "copse pull /app out; echo edit >out/a; change", KEPT, in_steps=True),
    Job("pull-adopts", "pull --adopt /app out", "mkdir -p out/old; echo old | tee out/a out/old/b", KEPT, in_steps=True),
    Job("pull-takes-x", "pull /app out", "copse set --mode 755 /app/a x; copse pull /app out; copse set --mode 644 /app/a x", DELIVERED),
    Job("kept", "kept out a", "mkdir out; echo old >out/a; copse pull --adopt /app out", troubles=ALL),
    Job("pull-json", "pull --format json /app/sub out", "", DELIVERED, troubles="malloc"),
    Job("pull-large", "pull /large out", "large | copse set /large", DELIVERED, troubles="memory"),
    Job("pull-goes-back", PULL_HEALTH, f"copse {PULL_HEALTH}; change", DELIVERED, troubles="sync disk", fails=True),
    Job("pull-refuses", PULL_HEALTH, f"copse {PULL_HEALTH}; change; copse {PULL_HEALTH} || copse {PULL_HEALTH} || true", DELIVERED,
        fails=True),
    Job("pull-moves-state", "pull --state-dir state /app out", "copse pull /app out; change", DELIVERED, troubles="call"),
    Job("pull-dry-run", "pull --dry-run --diff /app out", "copse pull /app out; change", DELIVERED),
    Job("render-jq", "render --local-template templates /app out", "templates", DELIVERED, needs=("jq",)),
    Job("render-file", "render /app/long out", "", DELIVERED, troubles="disk"),
    Job("render-refuses", "render /app out", "mkdir out; echo mine >out/mine", DELIVERED, troubles="path mode disk", fails=True),
    Job("render-jinja", "render --local-template page.j2 /app out", "templates", DELIVERED),

    Job("lock", f"lock --wait 0 --ttl {PATIENCE_S} /lock -- echo done"),
    Job("backup-file", "backup saved", "copse backup saved; change", stored("saved"), varies=IDS),
    Job("backup-dir", "backup --data-dir data --backup-dir new", "data", stored("new"), varies=IDS),
    Job("backup-salvage", "backup --salvage --data-dir data --backup-dir new", "data", stored("new"), varies=IDS,
        warning="input/output error, so all writes after entry"),
    Job("restore-file", "restore saved --data-dir new", "copse backup saved", stored("new")),
    Job("restore-dir", "restore data --data-dir new", "data", stored("new")),
    Job("verify-file", "verify saved", "copse backup saved"),
    Job("verify-dir", "verify data", "data"),
    Job("dump", "dump data", "data"),
    Job("export-from", "export --from data", "data"),
    Job("etcd-backup", "backup --data-dir etcd --backup-dir new", "etcd_data", stored("new"), needs=("etcd",), varies=IDS),
    Job("etcd-takeover", "restore saved --as-member etcd --data-dir new",
        "etcd_data; copse backup --data-dir etcd --backup-dir saved", stored("new"), needs=("etcd",)),

    Job("init", "init prod m1=127.0.0.1", "", init_directory),
    Job("init-add", "init prod --add m4=127.0.0.4", "cluster", init_directory, in_steps=True),
    Job("init-move", "init prod --move m2=127.0.0.5", "cluster", init_directory, in_steps=True),
    Job("init-replace", "init prod --replace m3=127.0.0.6", "cluster", init_directory, in_steps=True),
    Job("init-remove", "init prod --remove m3", "cluster",  # files of m3 may stay behind
        lambda: {path: file for path, file in init_directory().items() if "m3" not in path}, in_steps=True),
    Job("init-renew", "init prod --renew", "cluster", init_directory, in_steps=True),
]
