#!/usr/bin/env python3
# suites: slow
"""doc/one-file.md, as it is typed. Scripts stand in for ssh and systemd."""
import sys

from lib import quick_passwords
from lib.harness import Skipped, run, wait_for
from lib.lan import Impossible, Lan
from system.week.one_file_page import MACHINES, type_page

APP = """#!/bin/sh
trap 'kill $!; exit 0' TERM
cat /etc/app.conf
sleep 3600 &
echo $$ >"$2"
wait
"""


def test_the_page_works_as_typed(lan):
    type_page(lan.top, lan.environment())
    loads = "workers = 4\nworkers = 8\nworkers = 4\n"
    assert all(lan.machines[host].log("app").startswith(loads) for host in MACHINES)
    wait_for(lambda: lan.machines["web3"].log("app") == loads + "workers = 4\n", "the restored file is not loaded")

    server = lan.machines["10.0.0.1"]
    lan.must("ssh 10.0.0.1 'systemctl stop copse && rm -r /var/lib/copse/* /var/lib/units/copse.log && systemctl start copse'")
    wait_for(lambda: server.pid("copse") is None, "the server runs without its data")
    assert "member.founded" not in server.log("copse"), server.log("copse")


def main():
    quick_passwords.use()
    with Lan() as lan:
        lan.use_patient_copse()
        lan.write("units/app", APP).chmod(0o755)
        try:
            lan.connect()
            lan.add("10.0.0.1")
            for host, address in MACHINES.items():
                lan.add(host, address)
        except Impossible as why:
            raise Skipped(why) from why
        return run(args=[lan])


if __name__ == "__main__":
    sys.exit(main())
