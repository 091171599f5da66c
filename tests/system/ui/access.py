#!/usr/bin/env python3
# suites: slow
"""access.py [TEST...] - the web page does its daily work over TLS, and behind the reverse proxy of the manual."""
import re
import sys

from lib.gateway import nginx
from lib.member import Member, free_url
from lib.procedure import Manual
from system.alerts.helpers.certificate_files import Files
from system.ui.browser import CTRL
from system.ui.helpers.tab import Tab, main, put, retype, settle, sign_in, undo


def work(server, url):
    """Logs in, follows a change, edits, and undoes."""
    put(server, "/app/k", "old")
    server.enable_accounts(ann=(["/app/*"], ["/app/*"]))
    assert server.ask("PUT", "/v2/history/app").status == 201
    with Tab(server, "#/app/k", expected=("status of 4", "valid SSL certificate"), url=url) as page:
        page.wait_text("Log in to this server.")
        sign_in(page, "ann", "annpw")
        page.wait("!document.getElementById('live').hidden")
        put(server, "/app/k", "theirs")
        page.wait("document.querySelector('pre.value')?.textContent === 'theirs'")
        page.click("button.edit")
        retype(page, "textarea", "mine")
        page.press("Enter", CTRL)
        assert settle(page) is None and server.get("/app/k") == "mine"
        page.wait_text("+ mine")
        undo(page, "Undo this change")
        assert server.get("/app/k") == "theirs"


def test_over_tls():
    with Files() as files:
        files.issue("m", 30, by=files.issue("ca", 30), kind="server")
        server, url = Member(*files.identity("cert.pem", ["m"])), free_url().replace("http", "https")
        server.flags += ["--listen-client-urls", server.url + "," + url]
        with server:
            work(server, url)


def test_below_a_prefix_of_nginx():
    location = re.search(r"location /copse/ \{.*?\}", Manual().steps("nginx")[0].blocks[0].command, re.S)[0]
    with Member() as server:
        own = location.replace("https://10.0.0.1:2379", server.url)
        assert own != location
        text = "server { listen 127.0.0.1:%d; location = /version { proxy_pass %s; } %s }"  # the test waits for /version
        with nginx(lambda port: text % (port, server.url, own)) as front:
            work(server, front.url + "/copse")


if __name__ == "__main__":
    sys.exit(main())
