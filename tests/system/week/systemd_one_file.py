"""The part `one-file` of tools/try-systemd: doc/one-file.md, as it is typed."""
import os

from system.week.one_file_page import MACHINES, type_page
from system.week.systemd_machines import INSTALL, eventually, on, reboot, run_steps, ssh, write

APP_UNIT = """[Service]
ExecStartPre=cp /etc/app.conf /run/loaded
ExecStart=sleep infinity
[Install]
WantedBy=multi-user.target
"""
HAS_LOADED_THE_FILE = "systemctl is-active app && grep -x 'workers = 4' /run/loaded"


def the_page_works_as_typed() -> None:
    for host in "admin", "m1", *MACHINES:
        write(host, "/etc/systemd/system/app.service", APP_UNIT)
        on(host, INSTALL)
    type_page(os.getcwd(), os.environ)
    for host in MACHINES:
        eventually(ssh(host, HAS_LOADED_THE_FILE))


def a_machine_boots_without_the_server() -> None:
    on("m1", "systemctl stop copse")
    on("web1", "systemctl enable app")
    reboot("web1")
    on("web1", HAS_LOADED_THE_FILE)


if __name__ == "__main__":
    run_steps([the_page_works_as_typed, a_machine_boots_without_the_server], ("m1", *MACHINES))
