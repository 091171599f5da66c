#!/usr/bin/env python3
# suites: release
"""cluster.py [TEST...] - the web page on three members, over TLS, through the proxy, and during an upgrade."""
import pathlib
import sys

from lib.cluster import Cluster
from lib.harness import wait_for
from lib.member import Member, Proxy, free_url
from lib.released_program import NEWEST, released_program
from system.alerts.helpers.certificate_files import Files
from system.pop.helpers import queues
from system.ui.browser import CTRL
from system.ui.helpers.jobs import add_job
from system.ui.helpers.tab import Tab, final_offers, go, look_at, main, put, retype, says, settle, sign_in, undo

LINKS = "[...document.querySelectorAll('.forgotten a')].map(e => e.href).sort()"


def make_forget(group, member, key="/f"):
    """After a crash, a member knows only the changes since its last snapshot."""
    def has_forgotten():
        for _ in range(40):
            member.insist("/filler", "x")
        member.logs("snapshot.taken")
        member.kill()
        group.start(member)
        return "X-Copse-Forgotten" in member.ask("GET", "/v2/history%s?quorum=true" % key).headers
    wait_for(has_forgotten, "the member keeps its changes")


def test_a_member_that_has_forgotten_leads_to_the_undo():
    with Cluster(3, "--snapshot-count", "20") as group:
        group.start()
        member = next(m for m in group.all if m is not group.leader())
        others = [m for m in group.all if m is not member]
        for key in "/f", "/d/old":
            member.insist(key, "1")
            member.ctl("rm", key)
        with Tab(member, "#/f") as page:
            assert final_offers(page).startswith("Undo this deletion") and page.run(LINKS) == []
        make_forget(group, member)
        member.insist("/d/new", "1")
        with Tab(member, "#/d") as page:
            page.wait_text("created /d/new")
            page.wait(LINKS + ".length === 2")
            go(page, "/f")
            page.wait("%s.join() === %r" % (LINKS, ",".join(sorted(m.url + "/ui/#/f" for m in others))))
            assert "hour" not in page.text()
            look_at(page, "forgotten")
        make_forget(group, others[1])
        with Proxy(of=group.all) as proxy:
            proxy.knows(group.all)
            member.insist("/d/new", "2")
            with Tab(proxy, "#/d") as page:
                page.wait("document.querySelector('.older')?.click(), document.body.textContent.includes('deleted /d/old')")
                assert page.run(LINKS) == []
        with Tab(others[0], "#/f") as page:
            undo(page, "Undo this deletion")
            member.has("/f", "1")


def opens(page, key):
    page.wait("document.querySelector('.heading h1')?.textContent.replace(/\\/$/, '') === %r" % key)


def do_the_main_actions(server, url):
    """SERVER is the member through which the test writes and checks."""
    with Tab(server, "#/app/k", expected=("status of 4", "valid SSL certificate"), url=url) as page:
        page.wait_text("Log in to this server.")
        sign_in(page, "ann", "annpw")
        page.wait("!document.getElementById('live').hidden")
        put(server, "/app/k", "theirs")
        says(page, "pre.value", "theirs")

        page.click("button.edit")
        retype(page, "textarea", "mine")
        page.press("Enter", CTRL)
        server.has("/app/k", "mine")
        page.wait("document.querySelector('.transaction')?.textContent.includes('+ mine')")
        undo(page, "Undo this change")
        server.has("/app/k", "theirs")

        page.click("#new-key")
        retype(page, "input.name", "/app/d/new")
        retype(page, "textarea", "fresh")
        page.press("Enter", CTRL)
        opens(page, "/app/d/new")
        for action, target in ("duplicate", "/app/d/copy"), ("rename", "/app/d/moved"):
            page.click("button." + action)
            retype(page, "dialog input", target)
            page.press("Enter")
            opens(page, target)
        server.has("/app/d/copy", None)

        path = pathlib.Path(server.dir, "downloads", "moved")
        path.unlink(missing_ok=True)
        page.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(path.parent))
        page.click("button.download")
        wait_for(lambda: path.exists() and path.read_text("ascii") == "fresh", "the download")
        path.write_text("uploaded", "ascii")
        page.choose_file(path)
        page.activate("dialog button.main")
        server.has("/app/d/moved", "uploaded")
        assert settle(page) is None

        retype(page, "#filter", "uploaded")
        page.wait("[...document.querySelectorAll('.row')].map(e => e.node.key).join() === '/app,/app/d,/app/d/moved'")
        page.press("Escape")
        go(page, "/app/d")
        page.click("button.sort")
        page.click("button.reverse")
        page.wait("[...document.querySelectorAll('.values a')].map(e => e.textContent).join() === 'new,moved'")
        page.click("button.danger")
        retype(page, "dialog input", "d")
        page.press("Enter")
        server.has("/app/d/new", None)
        undo(page, "Undo this deletion")
        server.has("/app/d/new", "fresh")
        page.click("nav [href='#members']")
        page.wait("document.getElementById('count').textContent === '3 of 3'")
    assert server.ask("DELETE", "/v2/keys/app/d?recursive=true").status == 200


def test_the_main_actions_on_a_follower_and_through_the_proxy_over_tls():
    with Files() as files, Cluster(3) as group:
        files.issue("m", 30, by=files.issue("ca", 30), kind="server")
        identity = files.identity("cert.pem", ["m"])
        urls = {}
        for m in group.all:
            urls[m] = free_url().replace("http", "https")
            m.flags += [*identity, "--listen-client-urls", m.url + "," + urls[m]]
        group.start()
        leader = group.leader()
        put(leader, "/app/k", "old")
        leader.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        do_the_main_actions(leader, next(urls[m] for m in group.all if m is not leader))
        proxy, url = Proxy(*identity, of=group.all), free_url().replace("http", "https")
        proxy.flags += ["--listen-client-urls", proxy.url + "," + url]
        with proxy:
            proxy.knows(group.all)
            put(leader, "/app/k", "old")
            do_the_main_actions(leader, url)


def test_the_link_to_a_member_that_remembers_keeps_tls_and_asks_for_the_login():
    def log_in():
        page.wait_text("Log in to this server.")
        sign_in(page, "ann", "annpw")

    with Files() as files, Cluster(3, "--snapshot-count", "20") as group:
        files.issue("m", 30, by=files.issue("ca", 30), kind="server")
        identity = files.identity("cert.pem", ["m"])
        urls = {m: free_url().replace("http", "https") for m in group.all}
        for m, url in urls.items():
            m.flags += [*identity, "--listen-client-urls", m.url + "," + url, "--advertise-client-urls", m.url + "," + url]
        group.start()
        leader = group.leader()
        member = next(m for m in group.all if m is not leader)
        leader.enable_accounts(ann=(["/app/*"], ["/app/*"]))
        for m in group.all:
            m.user = leader.user
        leader.insist("/app/f", "1")
        assert leader.ask("DELETE", "/v2/keys/app/f").status == 200
        make_forget(group, member, "/app/f")
        others = sorted(urls[m] + "/ui/#/app/f" for m in group.all if m is not member)
        tab = Tab(member, "#/app/f", expected=("status of 4", "valid SSL certificate"), url=urls[member])
        with tab as page:
            log_in()
            page.wait("%s.join() === %r" % (LINKS, ",".join(others)))
            assert "Undo this" not in page.text()
            link = page.run("document.querySelector('.forgotten a').href")
            tab.address = link.split("#")[0]
            page.activate(".forgotten a")
            page.wait("location.href === %r" % link)
            page.addresses.clear()  # those of the first member
            log_in()
            undo(page, "Undo this deletion")
            member.has("/app/f", "1")


def test_the_last_release_under_an_open_page_shows_the_numbers_and_no_rows():
    """During an upgrade, the proxy can turn to such a member."""
    def restart(program):
        server.stop()
        server.program = program
        server.start()

    old_program = released_program(NEWEST)
    with Member() as server:
        for _ in range(2):
            add_job(server)
            assert server.ask("PUT", queues.hold(server, queue="/jobs")[1], "failed=true").status == 204
        with Tab(server, "#/jobs", expected=("status of 4", "status of 5", "net::ERR_")) as page:
            page.activate(".jobs .wake")
            restart(old_program)
            page.activate("dialog .main")
            assert settle(page).startswith("The member that responds is too old") and queues.numbers(server, "/jobs") == [0, 0, 0, 2]
            page.activate("dialog .cancel")
            add_job(server)
            says(page, ".queue", "Queue: 1 waiting, 0 running, 0 delayed, 2 failed")
            says(page, ".unlisted", "The failed jobs cannot be listed. The member that responds is too old")
            assert not page.run("!!document.querySelector('.jobs')")
            restart(Member.program)
            page.wait("document.querySelectorAll('.jobs .wake').length === 2")


if __name__ == "__main__":
    sys.exit(main())
