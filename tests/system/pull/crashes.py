#!/usr/bin/env python3
# suites: slow long
"""`copse pull` is killed, or its disk fails, at each step of a round."""
import concurrent.futures
import errno
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading

from lib import forks
from lib.background import Background
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import PATIENT, environment, free_url
from system.durable.helpers import fail_at_step
from system.pull.helpers.machine import RELOAD, Machine, content


def pull_with_fault(library, words, home, step, error=0, **more):
    env = environment(LD_PRELOAD=library, STEP=str(step), STEP_ERRNO=str(error), **more)
    env["ASAN_OPTIONS"] = env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return subprocess.run(words, env=env, cwd=home, capture_output=True, text=True, timeout=PATIENCE_S, check=False)


def tree_of(version):
    """Versions differ in every value, and in one name."""
    return {"a": version, "d": {"b": version, version: version}}


def lines_of(version):
    return ["./a:" + version, "./d/b:" + version, "./d/%s:%s" % (version, version)]


def test_every_reload_sees_one_pushed_tree(library):
    """Two clients push and members die. One pull is killed at each step, and another one watches."""
    with Cluster(3, member=Machine) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.start()
        home, stop = cluster.all[0].home, threading.Event()
        client = [os.environ["COPSE"], *PATIENT, "--endpoints", ",".join(m.url for m in cluster.all)]
        turns = threading.Semaphore(0)

        def push(version):
            words = [*client, "push", "--delete", "--format", "json", "-", "/web"]
            return forks.run(words, environment(), input=json.dumps(tree_of(version))).returncode == 0

        def keep_pushing(name):
            for n in itertools.count():
                turns.acquire()
                if stop.is_set():
                    return
                push("%s%d" % (name, n))

        def pull(dest, *options):
            return [*client, "pull", *options, "--check", "true", "--reload", "cd %s && echo $(grep -r '' .) >>../%s.seen" % (dest, dest),
                    "/web", dest]

        def seen(dest):
            return [sorted(line.split()) for line in (content(home / (dest + ".seen")) or b"").decode().splitlines()]

        def is_killed_at(step):
            """None unless the round got that far, or replaced the files."""
            before = content(home / "killed")
            turns.release(2)
            status = pull_with_fault(library, pull("killed"), home, step).returncode
            assert status in (0, 2, 4, -signal.SIGKILL), status
            return "yes" if status < 0 else "no" if status == 0 and content(home / "killed") != before else None

        def pulls():
            return forks.run(pull("killed"), environment(), str(home)).returncode == 0

        with Background(pull("watched", "--watch", "--interval", "0"), cwd=home):
            pushers = [pool.submit(keep_pushing, name) for name in "xy"]
            try:
                for step in itertools.count(1):
                    victim = cluster.leader() if step % 10 == 0 else None
                    if victim:
                        turns.release(4)
                        victim.kill()
                    if wait_for(lambda: is_killed_at(step), "no round reaches step %d" % step) == "no":
                        break
                    wait_for(pulls, "pull does not recover")
                    if victim:
                        cluster.start(victim)
            finally:
                stop.set()
                turns.release(2)
            for pusher in pushers:
                pusher.result()
            wait_for(lambda: push("z"), "the last push fails")
            wait_for(pulls, "the last pull fails")
            wait_for(lambda: seen("watched")[-1:] == [lines_of("z")], "the last push does not arrive")
        assert step > 20 and seen("killed")[-1] == lines_of("z")
        for lines in seen("killed") + seen("watched"):
            assert lines == lines_of(lines[0].partition(":")[2]), lines


def test_edits_and_added_files_survive_each_step(library):
    """After the kill, the keys stay or are reverted. A file that the killed pull has removed is no edit."""
    one = {"a": "1", "edited": "1", "deleted": "1", "leaves": "1", "d": {"b": "1"}}
    two = {**one, "a": "2", "leaves": {"c": "2"}}
    by_hand = {"edited": b"by hand", "a.dpkg-dist": b"theirs", "conf.d": {}, "d": {"b": b"1", ".b.swp": b"theirs"}}
    expected = {"/web/one": {"a": b"1", "leaves": b"1", **by_hand}, "/web/two": {"a": b"2", "leaves": {"c": b"2"}, **by_hand}}

    def is_killed(m, home, key, options, step=0):
        env = environment(LD_PRELOAD=library, STEP=str(step), STEP_ERRNO="0")
        env["ASAN_OPTIONS"] = env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        with Background(m.ctl_words("pull", "--watch", *options, key, "dest"), cwd=home, env=env) as pull:
            wait_for(lambda: pull.poll() is not None or "changed by hand" in pull.text(), "the round does not end")
            assert pull.returncode in (None, -signal.SIGKILL), pull.text()
            return pull.returncode is not None

    for options in (), ("--in-place", "--check", "true"):
        with Machine() as m:
            m.store({"one": one, "two": two})
            m.ctl("pull", "/web/one", "dest")
            (m.dest / "deleted").unlink()
            (m.dest / "conf.d").mkdir()
            for name, text in ("edited", "by hand"), ("a.dpkg-dist", "theirs"), ("d/.b.swp", "theirs"):
                (m.dest / name).write_text(text)
            for step in itertools.count(1):
                home = shutil.copytree(m.home, m.home.with_name("step %d" % step))
                if not is_killed(m, home, "/web/two", options, step):
                    break
                assert content(home / "dest/edited") == b"by hand" and content(home / "dest/a.dpkg-dist") == b"theirs", step
                key = "/web/two" if step % 3 == 0 else "/web/one"
                assert not is_killed(m, home, key, options) and content(home / "dest") == expected[key], (options, step)
            assert step > 20 and content(home / "dest") == expected["/web/two"]


def test_an_edit_survives_each_step_of_an_undo(library):
    """The check fails in place, so the directory is exchanged twice."""
    def ends_round(m, home, key, step=0):
        env = environment(LD_PRELOAD=library, STEP=str(step), STEP_ERRNO="0")
        env["ASAN_OPTIONS"] = env.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        with Background(m.ctl_words("pull", "--watch", "--check", "! grep -q bad dest/a", key, "dest"), cwd=home, env=env) as pull:
            wait_for(lambda: pull.poll() is not None or re.search("changed by hand|the cause may be", pull.text()), "the round does not end")
            return pull.returncode is None

    with Machine() as m:
        m.store({"one": {"a": "1", "edited": "1"}, "two": {"a": "bad", "edited": "1"}})
        m.ctl("pull", "/web/one", "dest")
        (m.dest / "edited").write_text("by hand")
        for step in itertools.count(1):
            home = shutil.copytree(m.home, m.home.with_name("step %d" % step))
            if ends_round(m, home, "/web/two", step):
                break
            assert ends_round(m, home, "/web/one") and content(home / "dest") == {"a": b"1", "edited": b"by hand"}, step
        assert step > 10


def test_state_and_excluded_files_survive_each_step(library):
    """The pull moves its state, delivers content that the check refuses, and undoes that."""
    good = {"a": b"good", "d": {"b": b"1", "b.ocsp": b"theirs"}}
    health = "--bake", "0", "--health", "true", "--exclude", "*.ocsp", *RELOAD
    with Machine() as m:
        m.store({"good": {"a": "good", "d": {"b": "1"}}, "bad": {"a": "bad"}})
        m.ctl("pull", *health, "/web/good", "dest")
        (m.dest / "d/b.ocsp").write_text("theirs")
        way_back = content(m.home / ".dest.copse/way-back")
        for where in "state", "dest":
            seen = []
            for step in itertools.count(1):
                done = pull_with_fault(library, m.ctl_words("pull", *health, "--state-dir", where, "--check", "false", "/web/bad", "dest"),
                                       m.home, step)
                seen.append(content(m.dest / "a"))
                m.ctl("--endpoints", free_url(), "pull", *health, "--state-dir", where, "/web/good", "dest", status=2)
                assert not (m.home / ".dest.copse").exists() and content(m.home / where / ".dest.copse/way-back") == way_back, done
                shutil.move(m.home / where / ".dest.copse", m.home)
                assert content(m.dest) == good, done
                m.ctl("pull", *health, "/web/good", "dest")
                assert m.reloads() == 1, done
                if done.returncode != -signal.SIGKILL:
                    break
            assert done.returncode == 6 and b"bad" in seen, (done, seen)


def test_refused_content_is_undone_without_a_server(library):
    no_server = [os.environ["COPSE"], *PATIENT, "--endpoints", free_url(), "pull", "/web", "dest"]
    tree, other = {"a": b"old", "b": b"old", "c": b"same"}, {"a": b"bad", "b": {"d": b"bad"}, "c": b"same"}
    for old, bad, *options in (None, b"bad"), (b"old", b"bad"), ({"a": b"old"}, {"b": b"bad"}), (tree, other, "--in-place"):
        with Machine() as m:
            if old:
                m.store(old)
                m.pull(*RELOAD)
            m.replace(bad)
            words = m.ctl_words("pull", *options, "--check", "false", *RELOAD, "/web", "dest")
            m.ctl("pull", *options, "--check", "false", "/web", "dest", status=6)  # so that all later rounds have the same steps
            seen = []
            for step in itertools.count(1):
                done = pull_with_fault(library, words, m.home, step)
                seen.append(content(m.dest))
                assert forks.run(no_server, environment(), str(m.home)).returncode == 2
                assert (options or seen[-1] in (old, bad)) and content(m.dest) == old, done
                if done.returncode != -signal.SIGKILL:
                    break
            m.replace(old or b"first")
            m.pull(*RELOAD)
            assert done.returncode == 6 and bad in seen and m.reloads() == 1, (done, seen)


def test_no_reload_is_forgotten(library):
    for error, is_dir, *how in ((0, False, "--check", "true {}"), (errno.ENOSPC, False, "--check", "true"), (errno.EIO, True, "--check", "true"),
                                (0, True, "--in-place")):
        with Machine() as m:
            errors = ""
            for step in itertools.count(1):
                old, new = content(m.dest), {str(step): b"x"} if is_dir else b"%d" % step
                options = *how, "--reload", "echo %d >reloaded" % step
                m.replace(new)
                done = pull_with_fault(library, m.ctl_words("pull", *options, "/web", "dest"), m.home, step, error)
                errors += done.stderr
                assert content(m.dest) in (old, new) or "--in-place" in how and content(m.dest) == {**old, **new}, done
                if "step: " not in done.stderr:
                    break
                assert done.returncode == (1 if error else -signal.SIGKILL) or "step: link " in done.stderr, done
                m.pull(*options)
                assert content(m.dest) == new and content(m.home / "reloaded") == b"%d\n" % step, done
            assert "step: rename " in errors


def test_file_system_without_exchange_and_links(library):
    with Machine() as m:
        def pull(key, check):
            words = m.ctl_words("pull", "--check", check, key, os.path.basename(key))
            return pull_with_fault(library, words, m.home, 0, PLAIN_FILE_SYSTEM="1")
        for old, new in (None, b"1"), (b"1", b"2"):
            m.store({"f": new, "d": {"a": new, "same": b"0"}})
            assert pull("/web/f", "false").returncode == pull("/web/d", "false").returncode == 6
            assert content(m.home / "f") == content(m.home / "d/a") == old
            assert pull("/web/f", "true").stderr == "" and ("one by one" in pull("/web/d", "true").stderr) == bool(old)
            assert content(m.home / "f") == new and content(m.home / "d") == {"a": new, "same": b"0"}


if __name__ == "__main__":
    with fail_at_step.compiled() as built:
        sys.exit(run(jobs=4, args=[built]))
