#!/usr/bin/env python3
"""doc/guide.md, as it is typed. Scripts stand in for ssh and systemd here, so the sections that need the real ones are left to
tools/try-systemd."""
import os
import pathlib
import re
import shutil
import sys

from lib import page, quick_passwords
from lib.harness import PATIENCE_S, run
from lib.lan import Impossible, Lan

HOSTS = {"m1": "10.0.0.1", "m2": "10.0.0.2", "m3": "10.0.0.3",
         "test1": "10.0.0.10", "web1": "10.0.0.11", "web2": "10.0.0.12", "web3": "10.0.0.13"}
NEED_SYSTEMD = "Install copse", "Get alerts and backups"
NGINX = "user root; pid /var/lib/nginx/pid; events {}\nhttp { access_log off; include conf.d/*.conf; }\n"
GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_AUTHOR_NAME": "Ada", "GIT_AUTHOR_EMAIL": "ada@example.com",
       "GIT_COMMITTER_NAME": "Ada", "GIT_COMMITTER_EMAIL": "ada@example.com"}


def read_guide():
    return pathlib.Path(os.environ["TOP_SRCDIR"], "doc", "guide.md").read_text(encoding="utf-8")


def type_guide(text, directory, env):
    steps = page.steps_of(text)
    outputs, ended = page.outputs_of(steps, directory, {**env, **GIT}, page.SamePorts(), 3 * PATIENCE_S)
    wrong = page.wrong_steps(steps, outputs)
    for step, output in wrong:
        print("guide.md:%d: $ %s\n%s--- instead of\n%s" % (step.line, step.command, output, step.output))
    assert ended and not wrong, "%d of %d commands print something else" % (len(wrong), len(steps))


def without_section(text, heading):
    """Keeps the numbers of the other lines."""
    text, found = re.subn(r"^## %s\n.*?(?=^## )" % heading, lambda m: "\n" * m.group().count("\n"), text, flags=re.M | re.S)
    assert found == 1, heading
    return text


def the_guide_works_as_typed(lan):
    text = read_guide()
    for heading in NEED_SYSTEMD:
        text = without_section(text, heading)
    type_guide(text, lan.top, lan.environment())


def main():
    missing = [name for name in ("nginx", "age", "git", "jq", "curl", "openssl") if not shutil.which(name)]
    if missing:
        print("skipped: not installed: " + ", ".join(missing))
        return 77
    quick_passwords.use()
    with Lan("".join("%s %s\n" % (address, host) for host, address in HOSTS.items())) as lan:
        (lan.top / "bin/copse").unlink()
        page.write_patient_copse(lan.top / "bin/copse")
        lan.write("etc/nginx/nginx.conf", NGINX)
        (lan.top / "etc/nginx/conf.d").mkdir()
        try:
            lan.connect()
            for host, address in HOSTS.items():
                (lan.add(host, address).dir / "lib/nginx").mkdir()
        except Impossible as why:
            print("skipped: %s" % why)
            return 77
        return run([the_guide_works_as_typed], sys.argv[1:], args=[lan])


if __name__ == "__main__":
    sys.exit(main())
