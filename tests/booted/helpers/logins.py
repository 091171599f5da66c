"""The three logins with which the steps of the manual must work: root, sudo, and sudo that asks for a password.
The tests' own commands always log in as root."""
import itertools
import os
import pathlib
import socket
from collections.abc import Iterable

from booted.helpers.systemd_machines import on, write

SUDO_USER, SUDO_PASSWORD = "ada", "sesame"
READER = pathlib.Path("/opt/reader")
# root-shell HOST COMMAND plays a reader who logs in, runs `sudo -s` unless that login is root, and types the command.
PROGRAMS = {
    "ssh": f"""[ "$1" != -t ] || exec python3 -B -m lib.type_password {SUDO_PASSWORD} /usr/bin/ssh -F {READER}/config "$@"
exec /usr/bin/ssh -F {READER}/config "$@"
""",
    "scp": f'exec /usr/bin/scp -F {READER}/config "$@"\n',
    "root-shell": f"""home=$({READER}/ssh -n "$1" pwd)
printf 'cd %s\\n%s\\n' "$home" "$2" | /usr/bin/ssh "$1" 'sh -ec "$(cat)"'
"""}


def add_user_with_sudo(host: str, asks: bool) -> None:
    """Its sudo does not find copse, as on some systems, and remembers no password."""
    rule = "Defaults secure_path=/usr/sbin:/usr/bin:/sbin:/bin, timestamp_timeout=0\n%s ALL=%s ALL\n" % (SUDO_USER, "" if asks else "NOPASSWD:")
    on(host, "useradd -m {0} && cp -r .ssh ~{0}/ && chown -R {0} ~{0} && echo {0}:{1} | chpasswd".format(SUDO_USER, SUDO_PASSWORD))
    write(host, "/etc/sudoers.d/" + SUDO_USER, rule)


def mix_logins(hosts: Iterable[str]) -> None:
    """The hosts take turns: sudo with a password, root on a host that has no sudo, and sudo without a password."""
    config = ""
    for host, login in zip(hosts, itertools.cycle(["asks", "root", "sudo"])):
        if login == "root":
            on(host, "rm /usr/bin/sudo")
        else:
            add_user_with_sudo(host, asks=login == "asks")
            config += f"Host {host} {socket.gethostbyname(host)}\nUser {SUDO_USER}\n"
    READER.mkdir()
    (READER / "config").write_text("Include ~/.ssh/config\n" + config)
    for name, text in PROGRAMS.items():
        (READER / name).write_text("#!/bin/sh -e\n" + text)
        (READER / name).chmod(0o755)


def as_reader(command: str) -> str:
    """Returns a command line in which ssh and scp use the logins of mix_logins()."""
    return f"PATH={READER}:$PATH\n{command}"


def reader_environment() -> dict[str, str]:
    return {**os.environ, "PATH": f"{READER}:{os.environ['PATH']}"}


def check_that_no_key_is_left(hosts: Iterable[str]) -> None:
    for host in hosts:
        assert on(host, "grep -rlsaE --exclude-dir=.ssh 'PRIVATE KEY|AGE-SECRET-KEY' /home /root /tmp || :") == "", host
