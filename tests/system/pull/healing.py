#!/usr/bin/env python3
# suites: slow release-address
"""A machine heals on ordinary days: after edits, with backends that come and go, at boot, and with a slow service."""
import os
import shutil
import signal
import sys

from lib.background import Background
from lib.client import Client
from lib.harness import Skipped, run, wait_for
from lib.ports import free_port
from system.pull.helpers.machine import REPORT, content
from system.pull.helpers.service import LONG, REFUSED, SERVICE, SHORT, WENT_BACK, Service

LIVE = "--live", "pool=/pool", "--render", "tr -d ' \n\"{}'; echo"
NGINX = "nginx -p . -c nginx.conf -e stderr"
NGINX_CONF = """daemon off; pid nginx.pid; error_log stderr crit; events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    server { listen 127.0.0.1:%d; include dest; }
}
"""


def test_bad_change_that_arrives_at_boot_is_not_kept():
    """The service is down when the change comes. One failed run before the change looks the same."""
    with Service() as m:
        m.settle("good,")
        (m.home / "sick").touch()
        m.store("bad,")
        with m.watch(*SERVICE[2:], "--reload", SERVICE[1] + "; rm -f sick", *SHORT, *REPORT):
            m.becomes("failed", REFUSED)
            assert m.loads() == "good,bad,good,bad,good,"


def test_slow_service_gets_its_change_and_a_hint():
    """After each reload, the first four runs fail."""
    slow = "--reload", SERVICE[1] + "; : >runs", "--health", "echo >>runs; test $(wc -l <runs) -gt 4", "--bake", "3"
    with Service() as m:
        m.settle("good,")
        (m.home / "runs").write_text("\n" * 4)
        with m.watch(*slow, *REPORT) as pull:
            m.becomes("current", index=m.store("new,"))
            assert m.loads() == "good,new,good,new," and "s to pass, so try --grace " in pull.text()


def test_current_means_healthy_now():
    with Service() as m:
        index = m.settle("good,")
        with m.watch(*SERVICE, *SHORT, *REPORT, "--heartbeat", "200ms") as pull:
            m.becomes("current", heartbeat=0.2)
            (m.home / "sick").touch()
            report = m.becomes("unhealthy", "health command exited with status 1", index=index)
            assert report["unhealthy"]["reason"] == "health command exited with status 1" and report["unhealthy"]["since"] > 1e9
            assert report["fails_since"] >= index
            pull.says("Error:  dest: health command exited with status 1")
            (m.home / "sick").unlink()
            assert not {"unhealthy", "fails_since"} & set(m.becomes("current")) and m.loads() == "good,"


def test_retired_backend_does_not_block_the_way_back():
    """nginx -t refuses a backend whose file is gone, as it refuses a name that no longer resolves."""
    if not all(map(shutil.which, ("nginx", "jq", "curl"))):
        raise Skipped("nginx, jq or curl is not installed")
    front = Client("http://127.0.0.1:%d" % free_port())
    template = '"include \\(.pool.x); return \\(.status) \\(.pool.x);"'
    with Service() as m:
        def serves(status, text):
            def is_served():
                answer = front.try_ask("GET", "/")
                return (answer.status, answer.text) == (status, text)
            wait_for(is_served, "nginx does not answer %d %s" % (status, text))
        for name in "old", "new":
            (m.home / name).touch()
        (m.home / "nginx.conf").write_text(NGINX_CONF % front.port)
        m.dest.write_text("return 200 first;")
        m.store({"web": {"status": "200"}, "pool": {"x": "old"}}, "")
        health = "test -e wait || curl -fsS --noproxy '*' " + front.url
        with Background(NGINX.split(), cwd=m.home):
            serves(200, "first")
            with m.watch("--live", "pool=/pool", "--render", "jq -r '%s'" % template, "--check", NGINX + " -t", "--reload",
                         NGINX + " -s reload", "--health", health, *SHORT, *REPORT):
                m.becomes("current")
            (m.home / "wait").touch()
            with m.watch("--live", "pool=/pool", "--render", "jq -r '%s'" % template, "--check", NGINX + " -t", "--reload",
                         NGINX + " -s reload", "--health", health, *LONG, *REPORT):
                m.store({"status": "502"})
                serves(502, "old")
                m.store({"x": "new"}, "/pool")
                serves(502, "new")
                (m.home / "old").unlink()
                (m.home / "wait").unlink()
                serves(200, "new")


def test_edit_during_the_bake_returns_as_an_edit_and_not_as_the_way_back():
    with Service() as m:
        m.store("good,")
        (m.home / "sick").touch()
        with m.watch(*SERVICE, *SHORT, *REPORT) as pull:
            m.becomes("baking")
            m.dest.write_text("edited,")
            (m.home / "sick").unlink()
            wait_for(lambda: m.report()["index"], "the bake does not pass")
            m.store("bad,")
            assert "SIGHUP" not in m.becomes("failed", REFUSED)["error"]
            assert m.loads() == "good,bad,edited,bad,edited,"
            m.store("good,")
            m.becomes("edited")
            pull.send_signal(signal.SIGHUP)
            m.becomes("current")
            assert m.dest.read_text() == "good,"


def test_going_back_restores_modes_and_owners():
    def rights():
        return {str(p.relative_to(m.dest)): (p.stat().st_mode & 0o7777, p.stat().st_uid, p.stat().st_gid) for p in m.dest.rglob("*")}
    service = "--health", "! grep -qs bad dest/conf", *SHORT
    good = {"conf": b"good", "private": {"password": bytes(range(256))}}
    with Service() as m:
        m.store(good)
        m.pull(*service)
        (m.dest / "private/password").chmod(0o600)
        (m.dest / "private").chmod(0o750)
        if os.geteuid() == 0:
            os.chown(m.dest / "private/password", 1234, 5678)
        before = rights()
        m.replace({"conf": "bad"})
        assert WENT_BACK in m.pull(*service, "--reload", "! grep -q bad dest/conf || chmod 666 dest/conf", status=6).stderr
        assert content(m.dest) == good and rights() == before
        m.pull(*service, "--mode", "password=640", status=6)
        assert content(m.dest) == good and rights() == {**before, "private/password": (0o640, *before["private/password"][1:])}


def test_going_back_says_that_it_cannot_read_the_saved_modes():
    service = "--health", "! grep -qs bad dest/conf", *SHORT
    with Service() as m:
        m.store({"conf": "good"})
        m.pull(*service)
        m.store({"conf": "bad"})
        assert "may not restore modes" not in m.pull(*service, status=6).stderr
        m.store({"conf": "bad again"})
        text = m.pull(*service, "--reload", "echo junk >.dest.copse/rights", status=6).stderr
        assert WENT_BACK in text and "rights is damaged; going back may not restore modes" in text
        assert content(m.dest) == {"conf": b"good"}


def test_going_back_over_two_changes_restores_the_mode_of_a_removed_file():
    health = "--health", "! grep -qs bad dest/conf"
    with Service() as m:
        m.store({"conf": "good", "run": "#!/bin/sh"})
        m.pull(*health, *SHORT)
        (m.dest / "run").chmod(0o755)
        m.replace({"conf": "not yet proven"})
        with m.watch(*health, *LONG):
            wait_for(lambda: content(m.dest) == {"conf": b"not yet proven"}, "the first change")
            m.store({"conf": "bad"})
            wait_for(lambda: content(m.dest) == {"conf": b"good", "run": b"#!/bin/sh"}, "pull does not go back")
        assert (m.dest / "run").stat().st_mode & 0o777 == 0o755


def test_newest_live_data_outlast_a_restart_without_servers():
    with Service() as m:
        m.store({"a": "1"}, "/pool")
        m.settle({"v": "good"}, *LIVE)
        m.store({"v": "bad"})
        with m.watch(*SERVICE, *LIVE, "--grace", "1h") as pull:
            pull.says("baking")
            m.store({"a": "2"}, "/pool")
            wait_for(lambda: m.loads().endswith("v:bad,pool:a:2\n"), "the live change does not arrive")
            pull.kill()
        m.stop()
        with m.watch(*SERVICE, *LIVE, *SHORT):
            wait_for(lambda: content(m.home / "loaded") == b"v:good,pool:a:2\n", "it does not go back with the newest live data")


def test_saved_files_return_when_a_local_template_is_to_blame():
    template = "--render", "cat template; tr -dc 0-9"
    with Service() as m:
        (m.home / "template").write_text("good")
        m.settle({"v": "1"}, *template)
        (m.home / "template").write_text("bad")
        with m.watch(*SERVICE, *SHORT, *REPORT, *template) as pull:
            m.becomes("failed", REFUSED)
            m.becomes("failed", REFUSED, refused=m.store({"v": "2"}))
            assert m.loads() == "good1" + "bad1good1" * 2 + "bad2good1" * 2
            (m.home / "template").write_text("mended")
            pull.send_signal(signal.SIGHUP)
            m.becomes("current")
            assert content(m.dest) == b"mended2"


def test_whole_tree_can_be_a_way_back():
    with Service() as m:
        def pull(status):
            m.ctl("pull", "--health", "! grep -qs bad dest/web/v", *SHORT, "/", "dest", status=status)
        m.store({"v": "good"})
        pull(0)
        m.store({"v": "bad"})
        pull(6)
        assert content(m.dest) == {"web": {"v": b"good"}}


def test_stop_during_a_reload_blames_no_version():
    with Service() as m:
        m.settle("good,")
        options = *SERVICE[2:], "--reload", SERVICE[1] + "; ! grep -q bad dest || test -e go || sleep 600", *SHORT, *REPORT
        m.store("bad,")
        with m.watch(*options):
            wait_for(lambda: m.loads() == "good,bad,", "no reload")
        assert m.loads() == "good,bad,good,"
        (m.home / "go").touch()
        with m.watch(*options):
            m.becomes("failed", REFUSED)
            assert m.loads() == "good," + "bad,good," * 3


def test_deleted_files_return_at_a_start_without_servers():
    with Service() as m:
        m.settle("good,")
        m.stop()
        m.dest.unlink()
        m.pull(*SERVICE, *SHORT, status=2)
        assert content(m.dest) == b"good,"


def test_empty_live_input_is_not_the_fault_of_a_trial():
    with Service() as m:
        m.store({"web": {"v": "1"}, "pool": {"a": "1"}}, "")
        with m.watch(*SERVICE, *SHORT, *REPORT, *LIVE):
            m.becomes("current")
            m.ask("DELETE", "/v2/keys/pool/a")
            m.becomes("failed", "the live input is empty")
            (m.home / "web.json").write_text('{"v": "2"}')
            done = m.ctl("push", "--canary", "1", "web.json", "/web", status=5)
            text = done.stdout + done.stderr
            assert "the live input is empty" in text and "failed" not in text.splitlines()[0], text


def test_files_that_were_put_back_by_hand_are_reloaded():
    with Service() as m:
        m.settle("good,")
        with m.watch(*SERVICE[:2], "--health", "test ! -e judge || ! grep -q bad loaded", *LONG, *REPORT):
            m.becomes("baking", read=m.store("bad,"))
            m.dest.write_text("good,")
            (m.home / "judge").touch()
            m.becomes("failed", WENT_BACK)
            assert m.loads() == "good,bad,good,"


def test_local_template_is_found_out_although_live_data_have_changed():
    template = "--live", "pool=/pool", "--render", "cat template; tr -dc 0-9"
    with Service() as m:
        (m.home / "template").write_text("good")
        m.store({"a": "1"}, "/pool")
        m.settle({"v": "1"}, *template)
        (m.home / "template").write_text("bad")
        m.store({"a": "2"}, "/pool")
        assert "get no live data" in m.pull(*SERVICE, *SHORT, *template, status=6).stderr and m.loads() == "good11bad12good11"


def test_failed_check_names_an_empty_live_input():
    with Service() as m:
        m.store({"v": "1"})
        done = m.pull(*LIVE, "--optional", "/pool", "--check", "grep -q pool:. {}", status=6)
        assert 'check command exited with status 1; "/pool": the live input is empty' in done.stderr


if __name__ == "__main__":
    sys.exit(run(jobs=8))
