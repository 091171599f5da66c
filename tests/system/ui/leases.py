#!/usr/bin/env python3
# suites: slow
"""leases.py [TEST...] - the web page marks the keys that a program holds, and ends no lease without a warning."""
import pathlib
import subprocess
import sys

from lib.harness import wait_for
from lib.member import Member
from system.ui.helpers.jobs import add_job, worker_of
from system.ui.helpers.tab import HIDE, SHOW, Tab, go, look_at, main, nodes_of, put, retype, says, settle

HOLDER = "pid 4711 on web1"
MARKED = "[...document.querySelectorAll('.row')].filter(e => e.lastChild.textContent.startsWith('held')).map(e => e.node.key).join()"


def hold(server, key, value=HOLDER):
    assert server.ask("POST", "/v2/leases" + key, "ttl=3600&value=" + value).status == 201


def bind(server, key, lease):
    assert server.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": "hunter2", "lease": lease}]}).status == 200


def test_held_keys_are_marked_and_name_their_holder():
    with Member() as server:
        hold(server, "/jobs/lock")
        hold(server, "/jobs/token", "hunter2")
        put(server, "/jobs/plain", "")
        with Tab(server, "#/jobs") as page:
            page.wait(MARKED + " === '/jobs/lock,/jobs/token'")
            bind(server, "/jobs/bound", "/jobs/lock")
            page.wait(MARKED + " === '/jobs/bound,/jobs/lock,/jobs/token'")
            says(page, "#rows", HOLDER)
            says(page, ".values", HOLDER + " (held)")
            assert "hunter2" not in page.text()
            look_at(page, "leases")
            go(page, "/jobs/bound")
            says(page, "#panel", "A program holds this key through the lease /jobs/lock: %s." % HOLDER)
            go(page, "/jobs/lock")
            says(page, "#panel", "A program holds this key: %s. Changing or deleting it ends the lease" % HOLDER)
            look_at(page, "lock")
            page.click("button.edit")
            says(page, ".editor", "A program holds this key")
            put(server, "/jobs/lock", HOLDER)
            page.wait(MARKED + " === '/jobs/token' && !document.querySelector('.editor').innerText.includes('A program holds')")


def test_a_running_job_names_its_worker():
    with Member() as server:
        job, waiting = add_job(server), add_job(server)
        before = server.node(job)
        with Tab(server, "#/jobs") as page:
            with worker_of(server, "/jobs") as worker:
                running = "A worker is running this job: %s." % worker
                says(page, "#rows", "held by " + worker)
                says(page, ".values", "(held)")
                assert page.run(MARKED) == job and "claim" not in page.run("document.querySelector('#rows').innerText + document.querySelector('.values').innerText")
                look_at(page, "queue")
                page.click("button.danger")
                says(page, "dialog", "A worker is running %s: %s." % (job, worker))
                page.press("Escape")
                go(page, job)
                says(page, "#panel", running + " A changed job runs a second time")
                page.click("button.danger")
                says(page, "dialog", running)
                page.press("Escape")
                page.click("button.rename")
                retype(page, "dialog input", "/other")
                page.press("Enter")
                assert settle(page).startswith("A worker is running this job.")
                page.press("Escape")
                page.click("button.edit")
                says(page, ".editor", running)
                retype(page, "input.time", "1h")
                page.activate(".editor button.main")
                says(page, "dialog", running)
                look_at(page, "running-job")
                page.press("Enter")
                assert settle(page) == "" and server.node(job) == before
                go(page, waiting)
                page.click("button.edit")
                page.type("b")
                page.activate(".editor button.main")
                server.has(waiting, "ab")
            page.wait(MARKED + " === ''")


def test_a_job_that_is_claimed_during_the_edit_is_not_saved_unasked():
    """The claim lies after the first page of the queue, and the page has not heard of it."""
    with Member() as server:
        job = add_job(server)
        then = [{"action": "set", "key": "/jobs/%020d" % (1000 + n), "value": "x"} for n in range(500)]
        assert server.ask("POST", "/v2/txn", {"then": then}).status == 200
        with Tab(server, "#" + job) as page:
            page.click("button.edit")
            page.type("b")
            page.run(HIDE)
            with worker_of(server, "/jobs") as worker:
                page.activate(".editor button.main")
                assert settle(page).startswith("Not saved. A program holds %s by now." % job) and server.get(job) == "a"
                page.run(SHOW)
                says(page, "#rows", "held by " + worker)
                page.activate(".editor button.main")
                page.activate("dialog button.danger")
                server.has(job, "ab")


def test_the_holder_of_a_real_lock_is_not_masked():
    """The page knows the form of the value that the command writes."""
    with Member() as server, subprocess.Popen(server.ctl_words("lock", "/jobs/lock", "--", "cat"), stdin=subprocess.PIPE) as job:
        with Tab(server, "#/jobs") as page:
            page.wait(MARKED + " === '/jobs/lock'")
            says(page, "#rows", "pid %d on " % job.pid)
            page.click("button.danger")
            says(page, "dialog", "A program holds /jobs/lock: pid %d on " % job.pid)
            look_at(page, "real-lock")


def test_delete_and_upload_name_the_holder():
    with Member() as server:
        hold(server, "/jobs/lock")
        hold(server, "/jobs/token", "hunter2")
        put(server, "/jobs/plain", "")
        with Tab(server, "#/jobs") as page:
            page.click("button.danger")
            says(page, "dialog", "A program holds /jobs/lock: %s." % HOLDER)
            page.wait("document.querySelector('dialog').textContent.includes('/jobs/token: hunter2')")
            assert "hunter2" not in page.text()
            look_at(page, "delete-leases")
            page.press("Escape")
            go(page, "/jobs/token")
            says(page, "#panel", "A program holds this key")
            path = pathlib.Path(server.dir, "file")
            path.write_text("content", "ascii")
            page.choose_file(path)
            says(page, "dialog", "A program holds this key: hunter2.")
            page.press("Escape")
            for key, warns in ("/jobs/plain", False), ("/jobs/lock", True):
                go(page, key)
                says(page, "#panel h1", key)
                page.click("button.danger")
                says(page, "dialog", HOLDER if warns else key)
                assert ("a running job or service may stop" in page.text()) == warns
                page.activate("dialog button.danger")
                assert settle(page) is None and server.node(key) is None


def test_a_lock_that_is_taken_during_the_question_stays():
    for top, typed in ("/jobs/lock", ""), ("/jobs", "jobs"):
        with Member() as server:
            put(server, "/jobs/lock", HOLDER)
            with Tab(server, "#" + top) as page:
                page.click("button.danger")
                says(page, "dialog", "Delete " + top)
                page.type(typed)
                server.ctl("rm", "/jobs/lock")
                hold(server, "/jobs/lock")
                page.activate("dialog button.danger")
                assert settle(page).startswith("A program holds /jobs/lock by now.") and server.node("/jobs/lock")


def test_a_download_leaves_held_keys_out():
    with Member() as server, Member() as other:
        put(server, "/app/port", "80")
        hold(server, "/app/locks/deploy", "%FF")
        bind(server, "/app/bound", "/app/locks/deploy")
        with Tab(server, "#/app") as page:
            path = pathlib.Path(server.dir, "downloads", "app.json")
            page.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(path.parent))
            page.click("button.download")
            says(page, "dialog", "Downloaded app.json, without 2 keys with a lease: /app/bound, /app/locks/deploy")
            wait_for(lambda: path.exists() and path.stat().st_size, "the download")
        other.ctl("import", str(path))
        assert {key: node.get("value") for key, node in nodes_of(other, "/app").items()} == {"": None, "/locks": None, "/port": "80"}


def test_import_with_delete_restores_a_download_and_keeps_held_keys():
    with Member() as server:
        put(server, "/app/port", "80")
        hold(server, "/app/lock")
        with Tab(server) as page:
            page.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=server.dir)
            for top, name, kept in ("/app", "app.json", ["outside"]), ("/", "keys.json", []):
                go(page, top)
                says(page, ".heading h1", "Keys" if top == "/" else top)
                page.click("button.download")
                page.activate("dialog .cancel")
                path = pathlib.Path(server.dir, name)
                wait_for(lambda path=path: path.exists() and path.stat().st_size, "the download")
                for key in "/app/port", "/app/later", "/outside":
                    put(server, key, "wrong")
                server.ctl("import", "--delete", str(path))
                assert sorted(nodes_of(server)) == ["", "app", "app/lock", "app/port", *kept] and server.get("/app/port") == "80"
                server.ctl("rm", "-f", "/outside")
        path.write_text(server.ask("GET", "/v2/keys/app?recursive=true").body.decode(), "utf-8")  # it may be one page of many
        assert "may be cut off or filtered" in server.ctl("import", "--delete", str(path), status=1).stderr


if __name__ == "__main__":
    sys.exit(main())
