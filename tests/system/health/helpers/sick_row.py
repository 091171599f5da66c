"""sick_row.py WAY ROLE [--etcd] runs one row of sick.py, and prints its cells as JSON. A row has a process of its own, because it
needs its own network, and the Python that has Patroni's libraries."""
import atexit
import json
import logging
import sys

from lib import threads
from lib.client import Client
from lib.harness import Skipped, wait_for
from system.health.helpers.sick_site import STATUS_SERVER_EXITED, WAYS, Site, frozen, paused, slow_link

try:
    from system.health.helpers.sick_clients import Clients, PauseClients, ProxyClients, SlowFollowerClients, failure_of
except ModuleNotFoundError as missing:
    if missing.name not in ("etcd", "patroni"):
        raise
    raise Skipped(str(missing)) from None

RECOVERY_S = 90  # after a long silence, TCP takes up to a minute to send again


def check_recovery(site):
    member = Client(site.sick.url)
    assert site.sick.is_running(), "it has exited"
    wait_for(lambda: member.try_ask("PUT", "/v2/keys/again", "value=1", timeout=5).status in (200, 201) and
             member.try_ask("GET", "/health" if site.is_etcd else "/readyz", timeout=5).status == 200, "it does not serve", RECOVERY_S, 0.5)


def kind_of_clients(site, way, role):
    if site.silent_urls:
        return ProxyClients
    if way.fault is paused:
        return PauseClients
    return SlowFollowerClients if way.fault is slow_link and role == "follower" else Clients


def run_row(site, way, role):
    with site:
        site.start()
        if way.prepare:
            way.prepare(site)
        site.choose(role)
        clients = kind_of_clients(site, way, role)(site, way, responds=way.fault is not frozen)
        assert (site.cluster.leader() is site.sick) == (role == "leader"), "an election came before the fault"
        cells = clients.observe(way.fault(site))
        if not way.is_final:
            cells["serves again"] = failure_of(lambda: check_recovery(site))
            cells.update((cell, failure_of(check)) for cell, check in clients.cells_after_recovery().items())
        for m in site.cluster.all:
            print("---- %s%s\n%s" % (m.name, " (sick)" if m is site.sick else "", m.log()[-3000:]), file=sys.stderr)
        return cells


def main():
    logging.disable()
    atexit.unregister(threads.end_all)  # Patroni has a thread that cannot be ended
    site = Site("--etcd" in sys.argv)
    try:
        print(json.dumps(run_row(site, WAYS[sys.argv[1]], sys.argv[2])))
    finally:
        if site.exits:  # whatever else has failed is probably a consequence
            print(*site.exits, sep="\n", file=sys.stderr)
            sys.exit(STATUS_SERVER_EXITED)


if __name__ == "__main__":
    main()
