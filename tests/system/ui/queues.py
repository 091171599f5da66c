#!/usr/bin/env python3
# suites: slow
"""queues.py [TEST...] - the web page shows the jobs of a queue without their claims, and says when a job would stop or run again."""
import sys

from lib.member import Member
from system.ui.helpers.jobs import add_job, curl_worker_of, worker_of
from system.ui.helpers.tab import UNDO_OFFERS, Tab, final_offers, go, look_at, main, put, says, settle

WORKERS = worker_of, curl_worker_of


def test_claims_are_neither_counted_nor_listed():
    for worker in WORKERS:
        with Member() as server:
            job, _ = add_job(server), add_job(server)
            put(server, "/jobs/_note", "hidden, but no claim")
            with worker(server, "/jobs"), Tab(server, "#/jobs") as page:
                says(page, "#rows", "held")
                page.wait("document.querySelector('.heading + p')?.textContent === '3 keys'")
                page.wait_text("created " + job)
                assert "claim" not in page.text()
                page.click("button.danger")
                says(page, "dialog", "This deletes 3 keys.")
                says(page, "dialog", "A worker is running " + job)
                page.type("jobs")
                page.press("Enter")
                assert settle(page) is None and server.node(job) is None


def add_deep_job(server):
    """Its queue is /app/z/jobs. The page does not read that with /app, because it looks into only 20 directories."""
    for number in range(20):
        put(server, "/app/%d/key" % number, "a")
    return server.ask("POST", "/v2/keys/app/z/jobs", "value=a").json["node"]["key"]


def test_delete_warns_of_the_workers_of_a_queue_that_was_never_opened():
    for worker in WORKERS:
        with Member() as server:
            job = add_deep_job(server)
            with worker(server, "/app/z/jobs"), Tab(server, "#/app") as page:
                page.click("button.danger")
                says(page, "dialog", "This deletes 21 keys.")
                says(page, "dialog", "A worker is running " + job)
                page.type("app")
                page.press("Enter")
                assert settle(page) is None and server.node(job) is None
                go(page, "/app")
                page.wait_text("deleted /app/ (22 keys, counting hidden ones)")


def test_a_queue_is_not_renamed_under_its_worker():
    with Member() as server:
        job = add_job(server)
        with curl_worker_of(server, "/jobs"), Tab(server, "#/jobs") as page:
            page.click("button.rename")
            says(page, "dialog", "Rename /jobs")
            page.type("tasks")
            page.press("Enter")
            assert settle(page) == "A worker is running %s. Wait until it has ended." % job and server.get(job) == "a"


def test_an_undo_names_only_the_running_job_that_it_deletes():
    for worker in WORKERS:
        with Member() as server:
            running, waiting = add_job(server), add_job(server)
            with worker(server, "/jobs"), Tab(server, "#/jobs") as page:
                assert final_offers(page) == "Undo this change,Undo this change"
                for position, job in (0, waiting), (1, running):
                    page.activate("button.undo", position)
                    says(page, "dialog", "delete " + job)
                    text = page.run("document.querySelector('dialog').innerText")
                    assert ("A worker is running " + job in text) == ("does not stop the worker" in text) == (job == running)
                    look_at(page, "undo-job")
                    page.press("Escape")
                    settle(page)


def test_a_job_that_is_taken_during_the_question_is_not_undone():
    for worker in WORKERS:
        with Member() as server:
            job = add_job(server)
            with Tab(server, "#" + job) as page:
                page.click("button.undo")
                says(page, "dialog", "delete " + job)
                with worker(server, "/jobs"):
                    page.activate("dialog button.main")
                    assert settle(page).startswith("A program holds %s by now." % job) and server.get(job) == "a"


def test_a_job_that_has_ended_says_that_it_would_run_again():
    with Member() as server:
        job = add_job(server)
        with Tab(server, "#" + job) as page:
            page.click("button.edit")
            page.type("b")
            server.ctl("pop", "/jobs", "--", "true")
            page.activate(".editor button.main")
            said = settle(page)
            assert said.startswith("Not saved. This job has ended") and "run again" in said and server.node(job) is None
            go(page, "/jobs")
            page.wait(UNDO_OFFERS + ".startsWith('Undo this deletion')")
            page.activate("button.undo")
            says(page, "dialog", "A job that comes back runs again.")
            assert "claim" not in page.text()


if __name__ == "__main__":
    sys.exit(main())
