#!/usr/bin/env python3
# suites: slow thread release-address long
"""`copse pull --health`, and what a watching pull says of itself."""
import json
import os
import pty
import shutil
import signal
import subprocess
import sys

from lib.background import Background
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import environment
from system.pull.helpers.machine import REPORT, content
from system.pull.helpers.service import LONG, REFUSED, SERVICE, SHORT, WENT_BACK, Service


def test_slow_run_has_failed():
    with Service() as m:
        m.settle("good,")
        m.store("slow,")
        assert "5 s" in m.pull(*SERVICE[:2], "--health", "grep -q good loaded || sleep 600", *SHORT, status=6).stderr
        assert m.loads() == "good,slow,good,"


def test_three_failures_end_a_bake_in_a_row_or_not():
    with Service() as m:
        m.settle("good,")
        m.store("flaky,")
        flaky = "grep -q good loaded || { echo >>runs; test $(($(wc -l <runs) % 2)) = 0; }"
        with m.watch(*SERVICE[:2], "--health", flaky, *LONG, *REPORT):
            m.becomes("failed", WENT_BACK)
        assert content(m.home / "runs") == b"\n" * 5 and m.loads() == "good,flaky,good,"


def test_innocent_change_is_retried_only_while_health_passes():
    with Service() as m:
        m.settle("good,")
        with m.watch(*SERVICE[2:], "--reload", SERVICE[1] + " && { test -e once || touch once sick; }", *SHORT, *REPORT):
            index = m.store("new,")
            assert "refused" not in m.becomes("failed", "once more when the old files have passed", tries_again=True)
            probes = m.probes()
            wait_for(lambda: m.probes() > probes, "health is not asked again")
            assert m.loads() == "good,new,good,"
            (m.home / "sick").unlink()
            m.becomes("current", index=index)
            assert m.loads() == "good,new,good,new,"


def test_single_pull_on_a_sick_machine_tries_each_version_once():
    with Service() as m:
        good = m.settle("good,")
        (m.home / "sick").touch()
        new = m.store("new,")
        assert "the old files fail too" in m.pull(*SERVICE, *SHORT, *REPORT, status=6).stderr
        assert m.loads() == "good,new,good," and m.becomes("failed", index=good)["fails_since"] < new
        (m.home / "sick").unlink()
        m.pull(*SERVICE, *SHORT)
        m.store("bad,")
        with m.watch(*SERVICE, *SHORT, *REPORT, "--check", "! grep -q bad {}"):
            m.becomes("failed", "check command exited with status 1")
            assert m.loads() == "good,new,good,new,"


def test_password_that_comes_early_gets_another_turn():
    with Service() as m:
        m.settle("old,")
        (m.home / "password").write_text("old,")
        with m.watch("--health", "cmp loaded password", "--reload", SERVICE[1] + "; : >password", *SHORT, *REPORT):
            index = m.store("new,")
            wait_for(lambda: m.loads().startswith("old,new,old,new,"), "the new version gets no turn")
            report = m.becomes("failed", "take turns")
            assert report["unhealthy"]["since"] and not report["blames_change"] and "tries_again" not in report

            def accepts():
                (m.home / "password").write_text("new,")
                return m.report()["index"] == index
            wait_for(accepts, "the new version does not pass")


def test_two_pulls_with_one_report_notice_it():
    for rights in ["/web", "/status/m"], ["/web"]:
        with Service() as m:
            m.store("one")
            m.enable_accounts(ann=(rights, ["/status/m"]))
            words = m.ctl_words("-u", "ann:annpw", "pull", "--watch", "--heartbeat", "200ms", *REPORT, "/web")
            with Background([*words, "a"], cwd=m.home) as restarted:
                m.becomes("current")
                restarted.kill()
            writer = m.report()["writer"]
            with Background([*words, "a"], cwd=m.home) as first:
                wait_for(lambda m=m, writer=writer: m.report()["writer"] != writer, "no report after the restart")
                assert m.report()["state"] == "current" and "Error" not in first.text()
                with Background([*words, "b"], cwd=m.home) as second:
                    for pull in first, second:
                        pull.says("/status/m: another running pull writes this report too")
                    m.becomes("failed", "another running pull", two_writers=True, blames_change=False)
                assert "two_writers" not in m.becomes("current")


def test_a_report_does_not_vouch_for_another_service_that_has_stopped():
    with Service() as m:
        m.store({"a": "1", "b": "1"})
        words = m.ctl_words("pull", "--watch", "--interval", "0", "--heartbeat", "1h", *REPORT)
        with Background([*words, "/web/a", "a"], cwd=m.home) as first:
            m.becomes("current", key="/web/a")
            with Background([*words, "/web/b", "b"], cwd=m.home) as second:
                m.becomes("current", key="/web/b")
                first.terminate()
                first.ended()
                for value in "2", "3":
                    index = m.put("/web/b", value)
                    m.becomes("failed", "another running pull has written this report, for other keys", key="/web/b", index=index)
                second.says("give each service its own --report, and restart both")
        with Background([*words, "/web/a", "a"], cwd=m.home):
            m.becomes("current", key="/web/a")


def test_an_imported_report_is_no_rival():
    with Service() as m:
        m.store("one")
        with m.watch("--heartbeat", "200ms", *REPORT):
            writer = m.becomes("current")["writer"]
            backup = m.ctl("export", "/status").stdout
        with m.watch("--heartbeat", "200ms", *REPORT) as pull:
            wait_for(lambda: m.report()["writer"] != writer, "no report after the restart")
            m.becomes("current")
            m.ctl("import", input=backup)
            report = wait_for(lambda: (now := m.report())["writer"] != writer and now, "the imported report stays")
            assert report["state"] == "current" and "another running pull" not in pull.text()


def test_state_that_cannot_be_written_is_named():
    with Service() as m:
        m.settle("good,")
        state = m.home.resolve() / ".dest.copse"
        (m.home / "next").write_text("new,")
        for name, what in ("rights", "save the way back: "), ("machine", ""):
            (state / (name + ".new")).mkdir()
            (state / "rights").unlink(missing_ok=True)
            with m.watch(*SERVICE, *SHORT, *REPORT):
                m.becomes("current", heartbeat=30)
                done = m.ctl("push", "--canary", "1", "next", "/web", status=5)
                assert "%swrite %s/%s: " % (what, state, name) in done.stdout + done.stderr, done
            (state / (name + ".new")).rmdir()
        assert m.loads() == "good,"


def test_trouble_with_the_directory_for_templates_blames_no_change():
    with Service() as m:
        m.store({"web": {"v": "1"}, "template": "text"}, "")
        scratch = m.home / "scratch"
        scratch.mkdir()
        with m.watch("--template", "/template", "--render", "! grep -q bad && echo fine", *REPORT, env=environment(TMPDIR=str(scratch))):
            m.becomes("current", template="/template")
            scratch.rmdir()
            m.store({"v": "2"})
            m.becomes("failed", "need a writable $TMPDIR", blames_change=False)
            scratch.mkdir()
            m.store({"v": "bad"})
            m.becomes("failed", "render command exited with status 1", blames_change=True)


def test_bad_change_is_refused_until_an_input_changes_or_sighup_comes():
    with Service() as m:
        good = m.settle("good,")
        with m.watch(*SERVICE, *SHORT, *REPORT) as pull:
            bad = m.store("bad,")
            m.becomes("failed", REFUSED, index=good, refused=bad)
            assert m.loads() == "good,bad,good,bad,good," and content(m.dest) == b"good," and "probed" not in json.dumps(m.report())
        m.ask("DELETE", "/v2/keys/status/m")
        assert REFUSED in m.pull(*SERVICE, *SHORT, status=6).stderr
        with m.watch(*SERVICE, *SHORT, *REPORT, "--report-output") as pull:
            m.becomes("failed", REFUSED, refused=bad)
            assert m.loads().count("bad") == 2
            pull.send_signal(signal.SIGHUP)
            m.becomes("failed", "health command exited with status 1: probed; went back, and refuses")
            assert m.loads() == "good," + "bad,good," * 4
            m.becomes("current", index=m.store("fixed,"))


def test_daemon_of_the_reload_can_write_after_pull_has_stopped():
    """The daemon also ends if the test fails, because its directory is then removed."""
    daemon = "(while [ -e dest ]; do sleep 0.05; done; echo output; echo errors >&2; touch survived) &"
    with Service() as m:
        index = m.store("good,")
        with m.watch("--reload", daemon, *REPORT, "--report-output") as pull:
            m.reports(index)
            pull.terminate()
            pull.ended()
            m.dest.unlink()
            wait_for((m.home / "survived").exists, "the daemon has died")
            wait_for(lambda: {"output", "errors"} <= set(pull.text().splitlines()), "the daemon's output is lost")


def test_grace_comes_first_and_a_change_does_not_wait_for_it():
    with Service() as m:
        good = m.settle("good,")
        with m.watch(*SERVICE, "--grace", "1h", *REPORT):
            m.becomes("baking", index=good, read=m.store("one,"))
            wait_for(lambda: m.loads() == "good,one,", "no reload")
            probes = m.probes()
            m.store("two,")
            wait_for(lambda: m.loads() == "good,one,two,", "the change waits")
            assert m.probes() == probes and m.report()["index"] == good


def test_reload_that_fails_once_gets_a_second_attempt():
    with Service() as m:
        m.settle("good,")
        with m.watch(*SERVICE[2:], "--reload", "{ test -e once || ! touch once; } && " + SERVICE[1], *SHORT, *REPORT) as pull:
            m.becomes("current", index=m.store("new,"))
            assert m.loads() == "good,good,new," and "reload command exited with status 1; went back" in pull.text()


def test_first_version_stays_until_it_passes():
    with Service() as m:
        (m.home / "sick").touch()
        index = m.store("first,")
        with m.watch(*SERVICE, *SHORT, *REPORT):
            m.becomes("failed", "the files stay", index=0)
            (m.home / "sick").unlink()
            m.becomes("current", index=index)
            assert m.loads() == "first,"


def test_files_from_before_the_first_round_are_a_way_back():
    with Service() as m:
        m.dest.write_bytes(b"by hand\xff,")
        m.store("bad,")
        m.pull(*SERVICE, *SHORT, status=6)
        assert content(m.dest) == content(m.home / "loaded") == b"by hand\xff,"
        m.dest.unlink()
        shutil.rmtree(m.home / ".dest.copse")
        m.pull("--health", "! test -e dest", *SHORT, status=6)
        assert content(m.dest) is None


def test_live_change_restarts_no_bake_and_lifts_no_refusal():
    live = "--live", "pool=/pool", "--render", "tr -d ' \n\"{}'; echo"
    with Service() as m:
        m.store({"a": "1"}, "/pool")
        good = m.settle({"v": "good"}, *live)
        with m.watch(*SERVICE, *SHORT, *REPORT, *live, "--heartbeat", "1h"):
            m.becomes("current", heartbeat=3600)
            wait_for(m.watchers, "pull does not watch")
            probes = m.probes()
            index = m.store({"a": "2"}, "/pool")
            wait_for(lambda: m.report()["index"] >= index > good, "the live change does not arrive")
            assert m.probes() == probes
            m.store({"v": "bad"})
            refused = m.becomes("failed", REFUSED)["refused"]
        with m.watch(*SERVICE, *SHORT, *REPORT, *live):
            m.store({"a": "3"}, "/pool")
            wait_for(lambda: content(m.home / "loaded") == b"v:good,pool:a:3\n", "the way back gets no live change")
            m.becomes("failed", REFUSED, refused=refused)
            assert m.loads().count("bad") == 2


def test_killed_during_the_bake_it_goes_back_without_a_server():
    with Service() as m:
        m.settle("good,")
        m.store("bad,")
        with m.watch(*SERVICE, "--grace", "1h") as pull:
            pull.says("baking")
            pull.kill()
        m.stop()
        with m.watch(*SERVICE, *SHORT):
            wait_for(lambda: m.loads() == "good,bad,good,", "it does not go back")


def test_killed_during_the_reload_it_begins_again():
    with Service() as m:
        m.settle("good,")
        m.store("bad,")
        m.pull(*SERVICE[2:], "--reload", "kill -9 $PPID", *SHORT, status=-signal.SIGKILL)
        assert content(m.dest) == b"bad,"
        assert WENT_BACK in m.pull(*SERVICE, *SHORT, status=6).stderr and m.loads() == "good,good,bad,good,"


def test_without_health_nothing_is_kept_and_damage_is_no_obstacle():
    with Service() as m:
        state = m.home / ".dest.copse"
        m.store("plain,")
        m.pull()
        assert not {"machine", "way-back"} & set(content(state))
        m.settle("good,")
        assert {os.stat(state / name).st_mode & 0o777 for name in ("machine", "way-back")} == {0o600}
        for name in "machine", "way-back":
            (state / name).write_bytes(content(state / name)[:9] + b"\n")
        m.store("next,")
        assert m.pull(*SERVICE, *SHORT).stderr.count("Warning") == 2
        m.store("bad,")
        m.pull()
        assert content(m.dest) == b"bad," and "way-back" not in content(state)


def test_heartbeat_sees_edits_and_a_stop_is_reported():
    with Service() as m:
        index = m.store("one")
        with m.watch(*REPORT, "--heartbeat", "100ms") as pull:
            m.becomes("current", index=index)
            m.dest.write_text("by hand")
            m.becomes("edited", "changed by hand")
            m.dest.write_text("one")
            m.becomes("current")
            m.dest.write_text("by hand")
            m.becomes("edited")
            m.becomes("current", index=m.store("two"))
            m.dest.unlink()
            wait_for(lambda: content(m.dest) == b"two", "a deleted file starts no round")

            def stops():  # a busy machine may miss the time for the last report
                with m.watch("--report", "/status/other", dest="other") as other:
                    wait_for(lambda: m.report("/status/other").get("state") == "current", "no report")
                    other.terminate()
                    assert other.ended() == -signal.SIGTERM
                return m.report("/status/other")["state"] == "gone"
            wait_for(stops, "a stop is not reported")
            assert m.report("/status/other")["error"] and pull.poll() is None


def test_switched_link_moves_the_destination():
    with Service() as m:
        for name in "r1", "r2":
            (m.home / name).mkdir()
        (m.home / "current").symlink_to("r1")
        m.store("one")
        with m.watch("--heartbeat", "100ms", "--health", "true", *SHORT, *REPORT, dest="current/dest"):
            m.becomes("current")
            subprocess.run(["ln", "-sfn", "r2", "current"], cwd=m.home, check=True)
            wait_for(lambda: content(m.home / "r2/dest") == b"one", "the new place gets no file")
            m.becomes("current", index=m.store("two"))
            assert (content(m.home / "r1/dest"), content(m.home / "r2/dest")) == (b"one", b"two")


def test_hangup_of_a_terminal_ends_it():
    with Service() as m:
        m.store("one")
        outer, inner = pty.openpty()
        words = ["setsid", "--ctty", *m.ctl_words("pull", "--watch", *REPORT, "/web", "dest")]
        with subprocess.Popen(words, cwd=m.home, stdin=inner, stdout=subprocess.DEVNULL) as pull:
            try:
                m.becomes("current")
                m.dest.write_text("by hand")
                pull.send_signal(signal.SIGHUP)
                wait_for(lambda: content(m.dest) == b"one", "SIGHUP starts no round")
                os.close(outer)
                assert pull.wait(PATIENCE_S) == -signal.SIGHUP
            finally:
                pull.kill()
                os.close(inner)


def test_settings_come_from_a_file():
    with Service() as m:
        def write(text):
            (m.home / "web.yaml").write_text(text, newline="")

        def words(*options):
            return [m.program, "pull", "--config-file", "web.yaml", *options]

        def refuses(text, message):
            write(text)
            assert message in m.ctl("pull", "--config-file", "web.yaml", status=1).stderr, message
        refuses("key: /web\ndest: d\nrelaod: x\n", 'web.yaml:3: unknown name "relaod"; did you mean reload?')
        refuses("key: /web\ndest: d\nendpoint-s: x\n", "did you mean endpoints?")
        refuses("key: /web\n", "web.yaml: dest is missing")
        refuses("check:\n", 'web.yaml:1: "check" is empty')
        refuses("check: [a, b]\n", "takes one value")
        for text in "mode:\n  '*.sh': 755\n", "layer: {db: /db}\n", "live:\n  - up: /up\n":
            refuses(text, "takes a list, not a map; write each NAME: VALUE as - 'NAME=VALUE'")
        for text in "layer: {host}\n", "mode: {}\n", "live: [[a]]\n", "check: {a: b}\n":
            refuses(text, "put quotes around")
        refuses("bake: soon\n", "web.yaml:1: --bake takes a time")
        refuses("key: /a\nkey: /b\n", "web.yaml:2")
        refuses("- key\n", "NAME: VALUE")
        refuses("config-file: other\n", "another one")
        refuses("key: /web\ndest: d\nbake: 1\n", "--bake needs --health")
        refuses("#" * (1 << 20) + "\n", "larger than")
        refuses("#" * ((1 << 20) - 1) + "\n", "key is missing")

        m.store({"web": {"a": "1"}, "one": {"b": "2"}, "two": {"b": "3"}}, "")
        m.enable_accounts(ann=(["/web/*", "/one/*", "/two/*"], ["/status/m"]))
        (m.home / "password").write_text("annpw\n")
        common = "\ufeffendpoints: %s\r\nusername: ann\r\npassword-file: password\r\ntimeout: 180s\r\n\r\nkey: /web\r\nformat: env\r\n" % m.url
        write(common + "dest: dest\nlayer: [/one, /two]\nmode: 600\ninterval: 1h\n")
        with Background(words("--watch", "--interval", "0", *REPORT), cwd=m.home) as pull:
            m.becomes("current")
            assert content(m.dest) == b"a=1\nb=3\n" and m.dest.stat().st_mode & 0o777 == 0o600
            for count, wrong in enumerate(("dets: dest\n", "dest: missing/dest\n", "dest: dest\nca-file: missing\n"), 1):
                write(common + wrong)
                pull.send_signal(signal.SIGHUP)
                pull.says("the new settings are not in use", count)
            m.store({"a": "2"})
            wait_for(lambda: content(m.dest) == b"a=2\nb=3\n", "the old settings are lost")
            write(common + "dest: other\nlayer: /one\n")
            pull.send_signal(signal.SIGHUP)
            wait_for(lambda: content(m.home / "other") == b"a=2\nb=2\n", "the new settings are not read")


def test_wrong_options():
    with Service() as m:
        for *options, message in (("--grace", "1", "needs --health"), ("--heartbeat", "1", "needs --watch"), ("--health", "", "is empty"),
                                  ("--report-output", "needs --report"), ("--watch", "--heartbeat", "99ms", "at least 100ms"),
                                  ("--layer", "/status", *REPORT, "outside /status"), ("--health", "true", "--bake", "2d", "86400")):
            m.fails(1, message, *options)
        assert "needs a file" in m.ctl("pull", "--format", "json", "--health", "true", "/web", "-", status=1).stderr


def test_removed_state_gets_a_new_way_back():
    with Service() as m:
        m.store("good,")
        with m.watch(*SERVICE, *SHORT, *REPORT):
            m.becomes("current")
            shutil.rmtree(m.home / ".dest.copse")
            m.store("bad,")
            m.becomes("failed", REFUSED)
            assert m.loads() == "good,bad,good,bad,good,"


def test_edit_does_not_replace_a_lost_record():
    with Service() as m:
        m.settle("good,")
        m.store("next,")
        with m.watch(*SERVICE, "--grace", "1h") as pull:
            pull.says("baking")
        state = m.home / ".dest.copse"
        way_back = content(state / "way-back")
        (state / "candidate").unlink()
        m.dest.write_text("by hand,")
        m.stop()
        with m.watch(*SERVICE[:2], "--health", "echo >>runs", "--bake", "0"):
            wait_for(lambda: len(content(m.home / "runs") or b"") > 1, "it does not bake again")
        assert content(state / "way-back") == way_back


def test_fix_for_a_sick_machine_is_no_failure():
    with Service() as m:
        m.store("fix,")
        with m.watch(*SERVICE[:2], "--health", "echo >>probes; grep -qs fix loaded", *LONG, *REPORT) as pull:
            wait_for(lambda: m.probes() > 2, "no bake")
            assert m.becomes("baking")["error"] == "" and "Error" not in pull.text()


def test_content_that_breaks_the_reload_is_refused():
    with Service() as m:
        good = m.settle("good,")
        with m.watch(*SERVICE[2:], "--reload", SERVICE[1] + " && grep -q good dest", *SHORT, *REPORT):
            m.becomes("failed", "reload command exited with status 1; went back, and refuses", index=good, refused=m.store("new,"))
            assert m.loads() == "good,new,good,new,good,"


def test_single_pull_makes_the_second_attempt_in_its_next_run():
    with Service() as m:
        m.settle("good,")
        m.store("bad,")
        assert "went back, and the next pull tries" in m.pull(*SERVICE, *SHORT, status=6).stderr and m.loads() == "good,bad,good,"
        for _ in range(2):
            assert REFUSED in m.pull(*SERVICE, *SHORT, status=6).stderr and m.loads() == "good,bad,good,bad,good,"
        m.pull(*SERVICE[:2], *SHORT, "--health", "true")  # another option forgets the refusal


def test_baking_is_reported_only_once_the_change_is_in_place():
    with Service() as m:
        m.settle("good,")
        with m.watch(*SERVICE[2:], "--reload", SERVICE[1] + "; while test -e hold; do sleep 0.1; done", "--command-timeout", "0",
                     "--grace", "1h", *REPORT):
            wait_for(lambda: m.report().get("heartbeat"), "the watching pull does not report")
            before = m.becomes("current")
            (m.home / "hold").touch()
            index = m.store("new,")
            wait_for(lambda: m.loads() == "good,new,", "no reload")
            during_reload = m.report()
            (m.home / "hold").unlink()
            assert during_reload == before, "the health check before the change counts as a bake"
            m.becomes("baking", read=index)


if __name__ == "__main__":
    sys.exit(run(jobs=8))
