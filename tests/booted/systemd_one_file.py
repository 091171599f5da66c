"""The part `one-file` of tools/try-systemd: doc/one-file.md, as it is typed after doc/server.md, and the unit with a local template."""
import os

from booted.helpers.logins import as_reader, check_that_no_key_is_left, mix_logins, reader_environment
from booted.helpers.systemd_machines import INSTALL, eventually, on, reboot, run_steps, sh, ssh, write
from lib.procedure import Manual, chains_of
from system.week.helpers.lesson_pages import MACHINES, steps_of_one_file, type_steps

APP_UNIT = """[Service]
ExecStartPre=cp /etc/app.conf /run/loaded
ExecStart=sleep infinity
[Install]
WantedBy=multi-user.target
"""
UPSTREAM_YAML = """endpoints: https://10.0.0.1:2379
ca-file: /etc/copse/ca.pem
username: web2
password-file: /etc/copse/password
local-template: /etc/upstream.j2
live: backends=/site/backends
dest: /etc/upstream.conf
"""
HAS_LOADED_THE_FILE = "systemctl is-active app && grep -x 'workers = 4' /run/loaded"
IS_HOLDING = "pgrep -xf 'copse service receive'"


def the_page_works_as_typed() -> None:
    for host in "admin", "m1", *MACHINES:
        write(host, "/etc/systemd/system/app.service", APP_UNIT)
        on(host, INSTALL)
    mix_logins(["m1", *MACHINES])
    (start,) = chains_of(sh(Manual().steps("start-server")[0].blocks[0].command))
    sh(as_reader(start))
    type_steps(". prod/admin/env", steps_of_one_file("root-shell"), os.getcwd(), reader_environment())
    for host in MACHINES:
        eventually(ssh(host, HAS_LOADED_THE_FILE))
        assert on(host, "cd /etc/copse && stat -c '%U %a' password ca.pem pull") == "root 600\nroot 644\nroot 755\n"


def a_reload_reads_the_local_template_again() -> None:
    sh(". prod/admin/env && copse set /site/backends/a one")
    write("web2", "/etc/copse/pull/upstream.yaml", UPSTREAM_YAML)
    write("web2", "/etc/upstream.j2", "old {{ backends.a }}\n")
    on("web2", "systemctl start copse-pull@upstream")
    eventually(ssh("web2", "grep -x 'old one' /etc/upstream.conf"))
    write("web2", "/etc/upstream.j2", "new {{ backends.a }}\n")
    sh(". prod/admin/env && copse set /site/backends/a two")
    eventually(ssh("web2", "grep -x 'old two' /etc/upstream.conf"))
    on("web2", "systemctl reload copse-pull@upstream")
    eventually(ssh("web2", "grep -x 'new two' /etc/upstream.conf"))
    on("web2", "systemctl stop copse-pull@upstream")


def a_machine_boots_without_the_server() -> None:
    on("m1", "systemctl stop copse")
    on("web1", "systemctl enable app")
    reboot("web1")
    on("web1", HAS_LOADED_THE_FILE)


def a_key_that_nobody_installs_is_forgotten() -> None:
    """This takes two minutes."""
    sh(as_reader("tar -chf - -C prod/m1 . | ssh web3 copse service receive"))
    on("web3", IS_HOLDING)
    check_that_no_key_is_left(["m1", "web3"])
    eventually(ssh("web3", "! " + IS_HOLDING))
    assert "no files are waiting" in sh(as_reader("ssh -t web3 copse service install --received"), status=1)


if __name__ == "__main__":
    run_steps([the_page_works_as_typed, a_reload_reads_the_local_template_again, a_machine_boots_without_the_server,
               a_key_that_nobody_installs_is_forgotten], ("m1", *MACHINES))
