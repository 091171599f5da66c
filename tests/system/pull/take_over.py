#!/usr/bin/env python3
# suites: slow
"""Types take-over.md on Debian's /etc/nginx, with a real nginx. The machine is a namespace, and a script plays systemctl."""
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile

from lib import page
from lib.background import Background
from lib.client import Client
from lib.harness import PATIENCE_S, Skipped, needs, run, wait_for
from lib.member import Member, environment
from lib.own_network import own_network_as_root
from lib.probes import needs_other_users, needs_overlays

PAGE = pathlib.Path(os.environ["TOP_SRCDIR"], "doc", "take-over.md")
SYSTEMCTL = """#!/bin/sh
case $* in
'reload nginx') nginx -s reload 2>/dev/null ;;
'enable --now copse-pull@nginx') copse pull --watch --config-file /etc/copse/pull/nginx.yaml >/run/pull.log 2>&1 & echo $! >/run/pull.pid ;;
'reload copse-pull@nginx') kill -HUP "$(cat /run/pull.pid)" ;;
*) echo "unknown: $*"; exit 1 ;;
esac
"""
MODULE = pathlib.Path("/etc/nginx/modules-enabled/50-mod-test.conf")
SITE = pathlib.Path("/etc/nginx/sites-available/default")


def find_package_files():
    """They are beside the program, whether that is installed or only unpacked."""
    files = pathlib.Path(shutil.which("nginx")).resolve().parents[2] / "etc/nginx"
    if not (files / "sites-available/default").exists() or set(os.listdir(files / "sites-enabled")) - {"default"}:
        raise Skipped("there is no untouched /etc/nginx of Debian")
    return files


def install(scratch):
    """Does what apt does, in mounts that no other process sees."""
    package = shutil.copytree(find_package_files(), scratch / "package", ignore=shutil.ignore_patterns("*-enabled"))
    for n, path in enumerate(("/etc", "/var/lib")):
        upper, work = scratch / ("upper%d" % n), scratch / ("work%d" % n)
        upper.mkdir(0o755)
        work.mkdir()
        subprocess.run(["mount", "-n", "-t", "overlay", "-o", "lowerdir=%s,upperdir=%s,workdir=%s" % (path, upper, work), "none", path], check=True)
    for path in "/run", "/var/log":
        subprocess.run(["mount", "-n", "-t", "tmpfs", "none", path], check=True)
    for path in "/etc/nginx", "/etc/copse":
        shutil.rmtree(path, ignore_errors=True)
    shutil.copytree(package, "/etc/nginx")
    for path in "/var/lib/nginx", "/var/log/nginx", "/etc/nginx/sites-enabled", MODULE.parent:
        os.makedirs(path, exist_ok=True)
    os.symlink(SITE, "/etc/nginx/sites-enabled/default")
    (scratch / "module.conf").touch()
    MODULE.symlink_to(scratch / "module.conf")
    try:
        socket.socket(socket.AF_INET6).close()
    except OSError:
        SITE.write_text(SITE.read_text("utf-8").replace("listen [::]", "# listen [::]"), "utf-8")


def test_the_page_gives_what_it_says(scratch):
    home, programs = scratch / "home", scratch / "bin"
    for directory in home, programs:
        directory.mkdir()
    (programs / "systemctl").write_text(SYSTEMCTL)
    (programs / "systemctl").chmod(0o755)
    page.write_patient_copse(programs / "copse")
    (home / ".gitconfig").write_text("[user]\nname = Ann\nemail = ann@example.com\n")
    with Member() as m, Background(["nginx", "-g", "daemon off;"]):
        wait_for(lambda: Client("http://127.0.0.1:80").try_ask("GET", "/").status in (200, 403, 404), "nginx does not serve")
        env = environment(PATH="%s:%s" % (programs, os.environ["PATH"]), HOME=str(home), COPSE_ENDPOINTS=m.url, no_proxy="*")
        steps = page.steps_of(PAGE.read_text("utf-8"))
        outputs, ended = page.outputs_of(steps, home, env, page.SamePorts(), PATIENCE_S)
        assert [(step.command, output) for step, output in page.wrong_steps(steps, outputs)] == [] and ended
    assert MODULE.is_symlink() and os.listdir("/etc/nginx/conf.d") == [] and not SITE.exists()


if __name__ == "__main__":
    needs("nginx", "git", "curl")
    needs_other_users()
    needs_overlays()
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="copse-take-over-") as top:
        if not own_network_as_root():
            raise Skipped("no network of its own")
        install(pathlib.Path(top))
        sys.exit(run(args=[pathlib.Path(top)]))
