#!/usr/bin/env python3
# suites: quick
"""doc/api.md names each request that a server or a proxy serves, in the form `METHOD /path`, and none that is gone."""
import os
import pathlib
import re
import sys

from lib.harness import run
from lib.routes import routes

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
# Their handlers treat these paths differently from the rest of their route, which the tables do not show.
WITHIN_A_ROUTE = {("GET", "/v2/members/leader"), ("GET", "/v2/auth/users"), ("GET", "/v2/auth/roles"), ("POST", "/v2/auth/users/NAME")}


def named():
    """Returns the method and the path of each request on the page. In a path, a word in capitals stands for any name."""
    return set(re.findall(r"`([A-Z]+) (/[^`?\s]*)", (TOP / "doc/api.md").read_text(encoding="utf-8")))


def paths_without_a_table():
    """Those of the peer port, and those that a proxy serves itself."""
    files = "src/server/peer/pages.c", "src/server/peer/protocol.h", "src/server/proxy/pages.c"
    return {path for file in files for path in re.findall(r'"(/[\w/]+)"', (TOP / file).read_text(encoding="utf-8"))}


def requests_of_routes(requests):
    """Returns the method and the route for each of the REQUESTS that has one."""
    return {(method, path): (method, route) for method, path in requests for route, methods, has_below in routes()
            if method in methods and re.fullmatch(re.escape(route) + ("(/[A-Z]*)?" if has_below else ""), path)}


def test_each_route_is_named():
    served = {(method, route) for route, methods, _ in routes() for method in methods}
    missing = (served - set(requests_of_routes(named()).values())) | (WITHIN_A_ROUTE - named())
    assert not missing, "doc/api.md lacks " + ", ".join(map(" ".join, sorted(missing)))


def test_each_path_of_peers_and_proxies_is_named():
    assert len(paths_without_a_table()) > 5
    missing = paths_without_a_table() - {path for _, path in named()}
    assert not missing, "doc/api.md lacks " + ", ".join(sorted(missing))


def test_each_named_request_is_served():
    routed = {path for path, _, _ in routes()}
    others = paths_without_a_table() - routed
    gone = {request for request in named() - set(requests_of_routes(named())) - WITHIN_A_ROUTE if request[1] not in others}
    assert not gone, "doc/api.md still has " + ", ".join(map(" ".join, sorted(gone)))


if __name__ == "__main__":
    sys.exit(run())
