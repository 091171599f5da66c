#!/usr/bin/env python3
# suites: slow
"""The example of doc/operate.md, as it is typed, on three machines."""
import contextlib
import os
import pathlib
import re
import ssl
import sys

from guest import Guest
from lib.harness import Skipped, run, wait_for
from lib.lan import Impossible, Lan

HOSTS = {"10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.2", "db3.example.com": "10.0.0.3"}


def test_the_example_works_as_typed(lan):
    page = pathlib.Path(os.environ["TOP_SRCDIR"], "doc", "operate.md").read_text(encoding="utf-8")
    init, copy, status = (re.search(r"^    (%s[^#\n]*)" % start, page, re.M).group(1).strip() for start in ("copse init", r"ssh \S+ install", r"\. prod"))
    printed = lan.must(init)
    starts = re.findall(r"^  (ssh .*)", printed, re.M)
    assert len(starts) == 3 and starts[0] == copy and status in printed, printed
    tls = ssl.create_default_context(cafile=lan.top / "prod" / "ca.pem")
    with contextlib.ExitStack() as guests:
        for host, start in zip(HOSTS, starts):
            guest = guests.enter_context(Guest("https://%s:2379" % host, tls))
            lan.must("ssh %s rm -rf /etc/copse" % host)  # a fresh machine has none
            lan.must(start)
            guest.has_tried()
        wait_for(lambda: lan.sh(status).stdout.startswith("3 of 3 members up"), "not all are up", pause_s=0.2)
        wait_for(lambda: lan.sh(". prod/admin/env && copse set /a 1 && copse ls").stdout == "1\n/a\n", "root cannot write", pause_s=0.2)
    for host, machine in lan.machines.items():
        assert lan.sh("ssh %s systemctl stop copse" % host).returncode == 0, machine.log("copse")


def main():
    with Lan("10.0.0.3 db3.example.com\n") as lan:
        try:
            lan.connect()
            for host, address in HOSTS.items():
                lan.add(host, address)
        except Impossible as why:
            raise Skipped("cannot make three machines: %s" % why)
        return run(args=[lan])


if __name__ == "__main__":
    sys.exit(main())
