#!/usr/bin/env python3
# suites: slow long
"""doc/deliver-from-git.md, as it is typed. Scripts stand in for ssh and systemd here, so the sections that need the real ones are
left to tools/try-systemd."""
import collections
import os
import pathlib
import re
import shutil
import socket
import sys
import threading

from lib import page, quick_passwords
from lib.harness import PATIENCE_S, Skipped, run
from lib.lan import Impossible, Lan, script_of

HOSTS = {"m1": "10.0.0.1", "m2": "10.0.0.2", "m3": "10.0.0.3",
         "test1": "10.0.0.10", "web1": "10.0.0.11", "web2": "10.0.0.12", "web3": "10.0.0.13"}
NEED_SYSTEMD = "Install copse", "Get alerts and backups"
NGINX = "user root; pid /var/lib/nginx/pid; events {}\nhttp { access_log off; include conf.d/*.conf; }\n"
GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_AUTHOR_NAME": "Ada", "GIT_AUTHOR_EMAIL": "ada@example.com",
       "GIT_COMMITTER_NAME": "Ada", "GIT_COMMITTER_EMAIL": "ada@example.com"}


def read_guide():
    return pathlib.Path(os.environ["TOP_SRCDIR"], "doc", "deliver-from-git.md").read_text(encoding="utf-8")


def unit_of_application():
    return re.search(r"<!-- file ../app.service -->\n```ini\n(.*?)```", read_guide(), re.S)[1]


def application_answers(host):
    try:
        with socket.create_connection((HOSTS[host], 9000), PATIENCE_S) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return connection.recv(4096).startswith(b"HTTP/1.0 200")
    except ConnectionError:
        return False


def visit(is_over, served_by):
    """Asks the application of production ten times a second, from when both machines have it. Counts which ones answer."""
    while not is_over.wait(0.1):
        up = tuple(host for host in ("web1", "web2") if application_answers(host))
        if not up and application_answers("web1"):  # the machines have taken turns between the two requests
            up = ("web1",)
        if served_by or len(up) == 2:
            served_by[up] += 1


def type_guide(text, directory, env):
    steps, is_over, served_by = page.steps_of(text), threading.Event(), collections.Counter()
    visitor = threading.Thread(target=visit, args=(is_over, served_by))
    visitor.start()
    try:
        outputs, ended = page.outputs_of(steps, directory, {**env, **GIT}, page.SamePorts(), 5 * PATIENCE_S)
        assert visitor.is_alive()
    finally:
        is_over.set()
        visitor.join()
    wrong = page.wrong_steps(steps, outputs)
    for step, output in wrong:
        print("deliver-from-git.md:%d: $ %s\n%s--- instead of\n%s" % (step.line, step.command, output, step.output))
    assert ended and not wrong, "%d of %d commands print something else" % (len(wrong), len(steps))
    web1_down, web2_down, both_down = served_by[("web2",)], served_by[("web1",)], served_by[()]
    print(f"visits: {served_by.total()}, with web1 down: {web1_down}, with web2 down: {web2_down}, with both down: {both_down}")
    assert web1_down > 0 and web2_down > 0 and both_down == 0, served_by


def without_section(text, heading):
    """Keeps the numbers of the other lines."""
    text, found = re.subn(r"^## %s\n.*?(?=^## )" % heading, lambda m: "\n" * m.group().count("\n"), text, flags=re.M | re.S)
    assert found == 1, heading
    return text


def test_the_guide_works_as_typed(lan):
    text = read_guide()
    for heading in NEED_SYSTEMD:
        text = without_section(text, heading)
    type_guide(text, lan.top, lan.environment())


def main():
    missing = [name for name in ("nginx", "age", "git", "jq", "curl", "openssl") if not shutil.which(name)]
    if missing:
        raise Skipped("not installed: " + ", ".join(missing))
    quick_passwords.use()
    with Lan("".join("%s %s\n" % (address, host) for host, address in HOSTS.items())) as lan:
        lan.use_patient_copse()
        lan.write("etc/nginx/nginx.conf", NGINX)
        (lan.top / "etc/nginx/conf.d").mkdir()
        lan.write("units/app", "#!/bin/sh -e\n" + script_of(unit_of_application())).chmod(0o755)
        try:
            lan.connect()
            for host, address in HOSTS.items():
                (lan.add(host, address).dir / "lib/nginx").mkdir()
        except Impossible as why:
            raise Skipped(why)
        return run(args=[lan])


if __name__ == "__main__":
    sys.exit(main())
