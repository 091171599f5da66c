#!/usr/bin/env python3
# suites: slow
"""`copse service restore` names the true time of a backup, although the server had started with a wrong clock."""
import functools
import sys
import time

from system.service.helpers.hosts import listed, run_on_hosts
from system.time.helpers.wrong_clock import HOUR, check_time_of_backup, corrected_member, needs_faketime


@functools.cache
def backup():
    """Returns a time just before the backup, and its bytes."""
    began = time.time()
    with corrected_member(2 * HOUR) as (m, _):
        return began, m.ask("GET", "/v2/backup").body


def test_restore_names_the_true_time(site):
    began, content = backup()
    (site.lan.top / "backup").write_bytes(content)
    host = site.host()
    check_time_of_backup(host.must("copse service restore backup --initial-cluster " + listed([host])), began)


def main():
    needs_faketime()
    backup()  # it needs the compiler, which the hosts lack
    return run_on_hosts()


if __name__ == "__main__":
    sys.exit(main())
