#!/usr/bin/env python3
# suites: slow
"""queues.py [TEST...] - the web page lists and manages the jobs of a queue without their hidden keys, and says when a job would stop or run again."""
import re
import sys

from lib.member import Member
from system.pop.helpers import queues
from system.ui.helpers.jobs import add_job, curl_worker_of, worker_of
from system.ui.helpers.tab import UNDO_OFFERS, Tab, final_offers, go, look_at, main, nodes_of, put, retype, says, settle, show_values, undo

WORKERS = worker_of, curl_worker_of
ROWS = "[...document.querySelectorAll('.jobs tr:has(td)')].map(row => Object.fromEntries([...row.cells].map(cell => [cell.title, cell.textContent])))"
VALUES = "[...document.querySelectorAll('.job-value')].map(cell => cell.textContent).join()"


def settle_job(server, fields):
    """Takes the next job, and sends FIELDS to its receipt."""
    assert server.ask("PUT", queues.hold(server, "ttl=3600&worker=w", "/jobs")[1], fields).status < 300


def wait_until_gone(page, job):
    """Until then, the page may take JOB for running, and ask about that."""
    page.wait("import('./jobs.js').then(async jobs => (await jobs.refreshJobs([%r]), !jobs.knownJob(%r)))" % (job, job))


def open_list(page, state):
    """Returns its rows, each by the titles of the columns. That of the buttons has none."""
    page.click(".queue ." + state)
    page.wait("document.querySelector('.queue .%s').ariaPressed === 'true'" % state)
    return page.run(ROWS)


def test_a_queue_shows_its_numbers_and_jobs_and_retries_the_failed_ones():
    with Member() as server:
        failed, delayed, running, waiting = (add_job(server) for _ in range(4))
        settle_job(server, "failed=true&reason=<b>no such user</b>")
        settle_job(server, "delay=7100&reason=mail server is down")
        with curl_worker_of(server, "/jobs"), Tab(server, "#/jobs") as page:
            says(page, ".queue", "Queue: 1 waiting, 1 running, 1 delayed, 1 failed")
            page.wait_text("The oldest waiting job has waited for ")
            for state, job, age, rest in (
                    ("waiting", waiting, "Waiting for", {"": "Delete"}),
                    ("running", running, "Running for", {"Attempts": "1", "Worker": "mailer-7", "": "Delete"}),
                    ("failed", failed, "Failed", {"Last failure": "<b>no such user</b>", "": "RetryDelete"}),
                    ("delayed", delayed, "Delayed for", {"Attempts": "1", "Last worker": "w", "Last failure": "mail server is down", "": "Run nowDelete"})):
                [row] = open_list(page, state)
                assert re.fullmatch(r"\d+ (s|min).*", row.pop(age)) and row.pop("Due in", "").startswith("1 h") == (state == "delayed")
                assert row == {"Job": job.removeprefix("/jobs/").lstrip("0"), "Value": "a", **rest}
            says(page, "#rows", "due in 1 h")
            page.look(375)
            page.run("document.querySelector('.queue').scrollIntoView()")
            look_at(page, "queue")
            for job, text in ((delayed, "It has had 1 attempt. Last failure: mail server is down"), (running, "this job: mailer-7."),
                              (running, "This is attempt 1."), (waiting, "This job waits for a worker."),
                              (failed.replace("/0", "/failed/0"), "This job has failed. Last failure: <b>no such user</b>")):
                go(page, job)
                says(page, "#panel", text)
            go(page, "/jobs/failed")
            page.click("button.retry")
            says(page, "dialog", "This moves 1 job back into the queue")
            assert queues.numbers(server, "/jobs") == [1, 1, 1, 1]
            page.activate("dialog button.main")
            assert settle(page) is None and queues.numbers(server, "/jobs") == [2, 1, 1, 0]
            go(page, "/jobs")
            says(page, ".queue", "Queue: 2 waiting, 1 running, 1 delayed, 0 failed")
            assert not page.run("!!document.querySelector('.retry')")


def test_only_whoever_may_write_a_queue_can_retry():
    with Member() as server:
        add_job(server)
        settle_job(server, "failed=true")
        server.enable_accounts(guest=(["/jobs/*"], []))
        with Tab(server, "#/jobs") as page:
            says(page, ".queue", "0 delayed, 1 failed")
            page.wait(VALUES + " === 'a'")
            assert not page.run("!!document.querySelector('.retry, .wake, .drop')")


def test_the_running_jobs_of_many_queues_are_held():
    with Member() as server:
        jobs = [queues.add(server, "a", queue="/all/q%02d" % n) for n in range(25)]
        for n in range(25):
            queues.hold(server, "ttl=3600&worker=w%d" % n, "/all/q%02d" % n)
        with Tab(server, "#/all", height=1600) as page:
            page.wait("document.querySelector('.heading + p')?.textContent === '25 keys'")
            page.click("button.danger")
            says(page, "dialog", "This deletes 25 keys.")
            says(page, "dialog", "Workers are running 20 more jobs.")
            page.press("Escape")
            settle(page)
            retype(page, "#filter", "0000")
            page.wait("[...document.querySelectorAll('.row .ttl')].filter(e => e.textContent.startsWith('held by w')).length === 25")
            go(page, jobs[-1])
            says(page, "#panel", "A worker is running this job: w24.")


def test_going_back_asks_before_it_takes_jobs_along():
    def go_back(position):
        page.wait("!!document.querySelector('.restore') && !document.querySelector('dialog, .unchecked')")
        page.activate("button.restore", position)

    with Member() as server:
        put(server, "/app/port", "80")
        job = queues.add(server, "a", queue="/app/jobs")
        put(server, "/app/port", "81")
        with Tab(server, "#/app") as page:
            go_back(0)
            says(page, "dialog", "1 to write, 0 to delete")  # that leaves the job alone, so it asks nothing
            page.press("Escape")
            for is_included in False, True:
                go_back(-1)
                says(page, "dialog", "or delete jobs that wait, such as " + job)
                look_at(page, "take-jobs")
                page.activate("dialog .danger" if is_included else "dialog .cancel")
            says(page, "dialog", "1 to write, 1 to delete")
            assert server.get(job) == "a"
            page.activate("dialog button.main")
            assert settle(page) is None and (server.get("/app/port"), server.node(job)) == ("80", None)


def test_a_directory_named_failed_is_no_queue_and_is_asked_once():
    def refresh():
        page.run("import('./keys.js').then(keys => keys.refreshPanel())")
        return sum("/v2/pop/" in address for address in page.addresses)

    with Member() as server:
        put(server, "/builds/failed/web", "1")
        with Tab(server, "#/builds") as page:
            page.wait("!document.getElementById('live').hidden && !!document.querySelector('.values')")
            assert refresh() == refresh() and "Queue" not in page.text()
            queues.add(server, "a", queue="/builds")
            says(page, ".queue", "Queue: 1 waiting")


def test_claims_are_neither_counted_nor_listed():
    for worker in WORKERS:
        with Member() as server:
            job, _ = add_job(server), add_job(server)
            put(server, "/jobs/_note", "hidden, but no claim")
            with worker(server, "/jobs") as name, Tab(server, "#/jobs") as page:
                says(page, "#rows", "held by " + name)
                page.wait("document.querySelector('.heading + p')?.textContent === '3 keys'")
                page.wait_text("created " + job)
                assert "_copse" not in page.text()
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
                page.wait_text("deleted /app/ (21 keys)")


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
            follow_up = {"receipt": queues.hold(server, queue="/jobs")[1], "then": [{"action": "append", "key": "/jobs", "value": "next"}]}
            assert server.ask("POST", "/v2/txn", follow_up).status == 200
            server.ctl("pop", "/jobs")
            wait_until_gone(page, job)
            page.activate(".editor button.main")
            said = settle(page)
            assert said.startswith("Not saved. This job has ended") and "run again" in said and server.node(job) is None
            go(page, "/jobs")
            page.wait(UNDO_OFFERS + ".startsWith('Undo this deletion')")
            page.activate("button.undo")
            says(page, "dialog", "A job that comes back runs again.")
            assert "_copse" not in page.text()


def names_in(server):
    """The jobs in /q and /q/failed, each as its directory and value."""
    return sorted(key.rpartition("/")[0] + "/" + node["value"] for key, node in nodes_of(server, "/q").items() if key.rpartition("/")[2].isdigit())


def test_an_undo_moves_a_job_back_whole():
    with Member() as server:
        first = queues.add(server, "a")
        queues.add(server, "b", "c")
        server.ctl("pop", "/q", "--", "false", status=None)
        with Tab(server, "#" + first.replace("/0", "/failed/0")) as page:
            undo(page, "Undo this change")
            assert names_in(server) == ["/a", "/b", "/c"] and queues.numbers(server) == [3, 0, 0, 0]
            says(page, ".heading h1", first)

            for _ in range(2):
                assert server.ask("PUT", queues.hold(server)[1], "failed=true&reason=down").status == 204
            server.ctl("queue", "--retry-failed", "/q")
            go(page, "/q/failed")
            says(page, ".heading h1", "/q/failed/")
            assert final_offers(page).startswith("Undo this change,Changed again later") and "Go back" not in page.text()
            page.activate("button.undo")
            says(page, "dialog", "Undo the change of /q at index")
            assert "never runs" not in page.text() and "runs again" not in page.text()
            look_at(page, "undo-retry")
            page.activate("dialog button.main")
            assert settle(page) is None and names_in(server) == ["/c", "/failed/a", "/failed/b"]
            assert [job["reason"] for job in queues.listed(server, "/q/failed")] == ["down", "down"]

            server.enable_accounts(guest=(["/q/failed/*"], ["/q/failed/*"]))
            assert server.ask("PUT", queues.hold(server)[1], "failed=true").status == 204
            page.wait("document.querySelector('.transaction :is(.undo, .no-undo)')?.title.endsWith('permission to read and write all of /q.')")


def test_an_edit_follows_its_job_and_asks_before_it_erases_a_reason():
    def save_and_follow(key, said):
        """Returns the key that the job has now."""
        wait_until_gone(page, key)
        page.activate(".editor button.main")
        assert settle(page).startswith("Not saved. This job %s while you were editing, and is now /q/" % said)
        assert "Create again" not in page.text()
        key = settle(page).split()[-1].rstrip(".")
        page.activate("button.follow")
        says(page, ".editor h1", key)
        return key

    with Member() as server:
        job = queues.add(server, "a")
        with Tab(server, "#" + job) as page:
            page.click("button.edit")
            page.type("b")
            for _ in range(2):
                assert server.ask("PUT", queues.hold(server)[1], "ttl=0").status == 204
            job = save_and_follow(job, "was put back into the queue")
            assert [job] == [listed["key"] for listed in queues.listed(server)]
            assert server.ask("PUT", queues.hold(server)[1], "failed=true&reason=no such user").status == 204
            failed = save_and_follow(job, "has failed")
            for answer, value in ("cancel", "a"), ("danger", "ab"):
                page.activate(".editor button.main")
                says(page, "dialog", "erases the reason of its last failure: no such user")
                page.activate("dialog ." + answer)
                assert bool(settle(page)) == ("reason" in queues.listed(server, "/q/failed")[0]) == (answer == "cancel")
                assert names_in(server) == ["/failed/" + value] and server.get(failed) == value

            page.click("button.edit")
            server.ctl("queue", "--retry-failed", "/q")
            server.ctl("history", "--off", "/")
            page.activate(".editor button.main")
            assert settle(page).endswith("Look for it first, or Create again may double it.")


def test_each_list_has_pages_and_an_empty_queue_has_zeros():
    def shows(first, last):
        page.wait("%s === %r" % (VALUES, ",".join("secret%d" % n for n in range(first, last + 1))))

    with Member() as server:
        keys = ["/q/failed/%020d" % n for n in range(1, 42)]
        assert server.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": key, "value": "secret%d" % n} for n, key in enumerate(keys)]}).status == 200
        queues.add(server, *["later&delay=3600"] * 20, "x" * 257)
        queues.hold(server)
        with Tab(server, "#/q/failed") as page:
            shows(0, 19)
            assert "secret" not in page.text()
            show_values(page)
            says(page, ".jobs", "secret19")
            look_at(page, "pages")
            for button, first, last in ("next", 20, 39), ("first", 0, 19), ("last", 40, 40), ("previous", 20, 39), ("next", 40, 40):
                page.activate(".pager .%s:enabled:not([aria-disabled])" % button)
                shows(first, last)
            says(page, ".pager", "Page 3 · 1 of 41 jobs")
            page.activate(".jobs a")
            says(page, "#panel", "This job has failed.")
            page.run("history.back()")
            shows(40, 40)
            server.ctl("rm", keys[-1])
            shows(20, 39)
            assert page.run("document.querySelector('.pager .next').disabled")
            assert [row["Value"] for row in open_list(page, "running")] == ["x" * 256 + " …"]
            assert len(open_list(page, "delayed")) == 20 and not page.run("!!document.querySelector('.pager')")
            assert open_list(page, "waiting") == [] and "There are no waiting jobs." in page.text()

            queues.add(server, "a", queue="/done")
            server.ctl("pop", "/done")
            go(page, "/done")
            says(page, ".queue", "Queue: 0 waiting, 0 running, 0 delayed, 0 failed")
            queues.add(server, "a&delay=3600", queue="/done")
            page.wait(VALUES + " === 'a'")


def test_one_job_is_retried_run_now_or_deleted():
    def act(button, position=0, meanwhile=lambda: None):
        """Returns the refusal, if any."""
        page.wait("!document.querySelector('[aria-disabled]')")
        page.activate(button, position)
        page.wait("!!document.querySelector('dialog')")
        meanwhile()
        page.activate("dialog :is(.main, .danger)")
        refusal = settle(page)
        if refusal:
            page.activate("dialog .cancel")
            settle(page)
        return refusal

    def take_early(key):
        assert server.ask("PUT", "/v2/pop/q", "retry=" + key).status == 204
        queues.hold(server)

    with Member() as server:
        failed = {value: queues.add(server, value).replace("/0", "/failed/0") for value in "abcd"}
        for _ in failed:
            assert server.ask("PUT", queues.hold(server)[1], "failed=true").status == 204
        delayed = {value: queues.add(server, value + "&delay=3600") for value in "wxyz"}
        with Tab(server, "#/q") as page:
            page.wait(VALUES + " === 'w,x,y,z'")
            assert act(".jobs .wake", 0, lambda: take_early(delayed["w"])) == "A worker is running this job by now."
            page.wait(VALUES + " === 'x,y,z'")
            assert act(".jobs .drop", 0, lambda: take_early(delayed["x"])).startswith("A program holds %s by now." % delayed["x"])
            page.wait(VALUES + " === 'y,z'")
            assert act(".jobs .wake", 1) is None and queues.numbers(server) == [1, 2, 1, 4]
            page.wait(VALUES + " === 'y'")

            open_list(page, "failed")
            assert act(".jobs .wake", 1) is None
            page.wait(VALUES + " === 'a,c,d'")
            assert act(".jobs .drop", 1, lambda: put(server, failed["c"], "C")) == "Somebody has changed this job. Cancel, and look again."
            page.wait(VALUES + " === 'a,C,d'")
            assert act(".jobs .drop", 1) is None and names_in(server) == ["/b", "/failed/a", "/failed/d", "/w", "/x", "/y", "/z"]

            go(page, failed["d"])
            says(page, "#panel", "This job has failed.")
            assert act(".wake") is None
            says(page, "#panel", "This job waits for a worker.")
            put(server, failed["a"].replace("/failed", ""), "namesake")
            go(page, "/q")
            page.wait(VALUES + " === 'a'")
            for button in ".jobs .wake", "button.retry":
                assert "has another job of this name" in act(button) and server.get(failed["a"]) == "a"


if __name__ == "__main__":
    sys.exit(main())
