#!/usr/bin/env python3
# suites: slow
"""What a browser does at the server's address, and on a page of another site. The server under the name localhost is that site."""
import contextlib
import json
import sys

from lib.member import Member
from system.ui.browser import Navigated
from system.ui.helpers.tab import Tab, main

POST = """{
    const form = Object.assign(document.createElement('form'), {method: 'POST', action: %s, innerHTML: '<input name=value value=x>'});
    document.body.append(form);
    form.submit();
}"""


def visit(page, address):
    page.go(address)
    page.wait("location.href === %s && !!document.body" % json.dumps(address))


def test_the_root_leads_to_the_page():
    with Member() as server, Tab(server) as page:
        visit(page, server.url + "/version")
        page.go(server.url + "/")
        page.wait("location.pathname === '/ui/'")
        assert server.ask("GET", "/")[0] == 404


def test_a_form_writes_only_where_it_may():
    with Member() as server, Tab(server, expected=("status of 4",)) as page:
        for site, text in ("localhost", "allow it with --cors"), ("127.0.0.1", '"action":"create"'):
            assert server.ask("GET", "/v2/keys/web")[0] == 404
            visit(page, "http://%s:%d/version" % (site, server.port))
            with contextlib.suppress(Navigated):
                page.run(POST % json.dumps(server.url + "/v2/keys/web"))
            page.wait_text(text)
        page.addresses.clear()


if __name__ == "__main__":
    sys.exit(main())
