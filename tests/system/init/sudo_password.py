#!/usr/bin/env python3
# suites: quick
"""Pastes the recipe of doc/operate-rare.md for a sudo that asks for a password into bash, and into zsh if that is installed.
Scripts stand in for ssh and sudo, and record all that they see except sudo's password."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, run
from lib.member import environment
from lib.page import marked_block
from lib.procedure import Manual, printed_commands

RECIPE = marked_block(Manual().pages["operate-rare.md"], "tests/system/init/sudo_password.py")
PASSWORD = ' -n Secret7 \\n "$x" %s * '
SHELLS = [shell for shell in (["bash", "-O", "expand_aliases"], ["zsh", "-f"]) if shutil.which(shell[0])]
RECORD = '#!/bin/sh\n{ printf "%s\\n" "$*"; env; } >>seen\n'
SSH = """while :; do case $1 in -n) exec </dev/null ;; -*) ;; *) break ;; esac; shift; done
export REMOTE_HOST="$1"; shift
if [ "$REMOTE_HOST" = other ]; then cat >>seen; else bash -c "$*"; fi
"""
# Without a terminal, sudo remembers a password only for its parent process. The hosts of the manual print a command in place of running it.
SUDO = """[ "$REMOTE_HOST" != without-password ] || touch "ticket.$PPID"
if [ "$1" = -Svp ]; then
    [ -e "ticket.$PPID" ] || { cmp -s - password && touch "ticket.$PPID"; }
    exit
fi
[ "$1" = -n ] && rm "ticket.$PPID" || exit 1
shift
case $REMOTE_HOST in 10.*) printf '<%s>' "$@"; cat ;; *) "$@" ;; esac
"""


def paste(script, typed=PASSWORD):
    """Returns the output, which must be the same in each shell."""
    outputs = set()
    for shell in SHELLS:
        with tempfile.TemporaryDirectory() as directory:
            top = pathlib.Path(directory)
            for name, text in {"ssh": RECORD + SSH, "sudo": RECORD + SUDO, "password": PASSWORD + "\n", "script": script}.items():
                (top / name).write_text(text, "utf-8")
                (top / name).chmod(0o700)
            done = subprocess.run([*shell, "script"], cwd=top, env=environment(PATH=directory + ":" + os.environ["PATH"]),
                                  input=typed + "\n", capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            assert done.returncode == 0, done
            assert "Secret7" not in (top / "seen").read_text("utf-8", "replace") + done.stdout + done.stderr
            outputs.add(done.stdout.removeprefix("Password for sudo: \n"))
    assert len(outputs) == 1, outputs
    return outputs.pop()


def test_the_commands_of_a_move_reach_sudo_unchanged():
    with tempfile.TemporaryDirectory() as top:
        for words in ["m1=10.0.0.1"], ["--move", "m1=10.0.0.5"]:
            printed = subprocess.check_output([os.environ["COPSE"], "init", "prod", *words], cwd=top, env=environment(), text=True)
    script = "mkdir -p prod/admin\ntar() { echo files; }\n" + "\n".join(line for line in printed_commands(printed) if "SUDO" in line)
    expected = paste("""SUDO='show() { printf "<%s>" "$@"; cat; }; show'\n""" + script)
    assert "<install>files" in expected and "<--backup=numbered><sh><-c><tar -cPf" in expected
    assert paste(RECIPE + script) == expected


def test_data_and_exit_status_pass_whether_or_not_sudo_asks():
    script = "echo data | ssh $host ${SUDO-} cat; echo unread | ssh -n $host ${SUDO-} cat; ssh -n $host ${SUDO-} 'sh -c \"exit 7\"'; echo $?"
    for host in "asking", "without-password":
        assert paste(RECIPE + script.replace("$host", host)) == "data\n7\n"


def test_a_wrong_password_runs_nothing():
    assert paste(RECIPE + "cat password | ssh asking ${SUDO-} echo ran || echo refused", typed="wrong") == "refused\n"


def test_no_other_ssh_gets_the_password():
    others = "ssh other; ssh other cat; ssh -n other cat; ssh other sudo cat; ssh -n other sudo cat\n"
    assert paste(RECIPE + others + "SUDO=sudo\n" + others + "unset SUDO\n" + others) == ""


def test_the_recipe_works_beside_an_alias():
    assert paste("alias ssh='TERM=xterm ssh'\n" + RECIPE + "ssh -n asking ${SUDO-} echo ran") == "ran\n"


if __name__ == "__main__":
    sys.exit(run())
