"""The part `one-file` of tools/try-systemd: doc/one-file.md, as it is typed after doc/server.md, and the unit with a local template."""
import os

from booted.helpers.systemd_machines import INSTALL, eventually, on, reboot, run_steps, sh, ssh, write
from lib.procedure import Manual, chains_of
from system.week.helpers.lesson_pages import MACHINES, steps_of, type_steps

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


def the_page_works_as_typed() -> None:
    for host in "admin", "m1", *MACHINES:
        write(host, "/etc/systemd/system/app.service", APP_UNIT)
        on(host, INSTALL)
    (start,) = chains_of(sh(Manual().steps("start-server")[0].blocks[0].command))
    sh(start)
    type_steps(". prod/admin/env", steps_of("one-file.md"), os.getcwd(), os.environ)
    for host in MACHINES:
        eventually(ssh(host, HAS_LOADED_THE_FILE))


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


if __name__ == "__main__":
    run_steps([the_page_works_as_typed, a_reload_reads_the_local_template_again, a_machine_boots_without_the_server], ("m1", *MACHINES))
