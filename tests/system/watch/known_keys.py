#!/usr/bin/env python3
# suites: slow release-address
"""A lasting watcher knows its keys, so it misses no deletion. The programs of exec-watch take turns, and its index file has a key."""
import contextlib
import os
import pathlib
import re
import sys

from lib import quick_passwords
from lib.background import Background
from lib.harness import needs, run, wait_for
from lib.member import Etcd, Member, Proxy
from lib.relay import Relay
from system.watch.helpers.replace_store import replace_store

SHOW = "--", "sh", "-c", 'echo "$ETCD_WATCH_ACTION $ETCD_WATCH_KEY"; [ "$ETCD_WATCH_VALUE" != stop ]'
SHORT_HISTORY = "--history-events", "10"


def changes(text):
    return re.findall(r"^[a-zA-Z]+ /\S*$", text, re.MULTILINE)


def remove(m, key):
    assert m.ask("DELETE", "/v2/keys%s?recursive=true" % key).status == 200


def overrun(m, events=12):
    for _ in range(events):
        m.put("/other")


class Follower(Background):
    """An exec-watch of /app that has begun to watch. WRITER is the client that writes."""

    def __init__(self, m, *options, key="/app", user=None, writer=None):
        super().__init__(m.ctl_words(*(["-u", user] if user else []), "exec-watch", *options, key, *SHOW))
        self.writer, self.taken, self.marks = writer or m, 0, 0

    def __enter__(self):
        wait_for(lambda: self.writer.put("/app/mark") and "/app/mark" in self.text() or self.poll() is not None, "the watch")
        self.news()
        return self

    def news(self):
        """Returns what the program has got since the last call. The first mark may come in the middle of a state."""
        for _ in range(2):
            self.marks += 1
            self.writer.put("/app/mark%d" % self.marks)
            self.says("/app/mark%d\n" % self.marks)
        lines, taken = [line for line in changes(self.text()) if "/mark" not in line], self.taken
        self.taken = len(lines)
        return lines[taken:]


def catch_up(m, *options, key="/app"):
    """Runs exec-watch with an index file until it has saved all changes. Returns what the program has got, and all output."""
    index = pathlib.Path(m.dir, "index")
    last = m.put("/app/mark")
    with Background(m.ctl_words("exec-watch", "--index-file", str(index), *options, key, *SHOW)) as client:
        wait_for(lambda: client.poll() is not None or index.exists() and index.read_text(encoding="ascii").startswith("%d " % last), "the index")
        assert client.poll() is None
        return [line for line in changes(client.text()) if "/mark" not in line], client.text()


def fail(m, *options, key="/app"):
    return m.ctl("exec-watch", "--index-file", m.dir + "/index", *options, key, *SHOW, status=1)


# ---- keys that go with their directory ----

def check_removals(m, user=None, key="/app", client=None):
    for name in "old/a", "old/sub/b", "old/_hidden", "older/c", "plain":
        m.put("/app/" + name)
    with Follower(client or m, key=key, user=user, writer=m) as follower:
        m.put("/app/old/new")
        remove(m, "/app/old")
        assert sorted(follower.news()) == ["delete /app/old/a", "delete /app/old/new", "delete /app/old/sub/b", "set /app/old/new"]
        m.ask("PUT", "/v2/keys/app/older", "dir=true&prevExist=true&ttl=1")
        follower.says("expire")
        m.ask("PUT", "/v2/keys/app/plain", "dir=true")
        remove(m, "/app/plain")
        assert follower.news() == ["expire /app/older/c", "delete /app/plain"]
        assert "Warning" not in follower.text() and "Ignored" not in follower.text()


def test_keys_go_with_their_directory():
    with Member() as m:
        check_removals(m)


def test_keys_go_with_their_directory_in_etcd():
    needs("etcd")
    with Etcd() as etcd:
        etcd.enable_accounts(ann=(["/app/*"], []))
        check_removals(etcd, "ann:annpw")


def test_keys_go_with_their_directory_through_a_proxy_with_accounts():
    for patterns, key in (["/app", "/app/*"], "/app"), (["/app/*"], "/app/"), (["/app/*"], "/app"):
        with Member() as m, Proxy(of=[m]) as proxy:
            m.enable_accounts(ann=(patterns, []))
            check_removals(m, "ann:annpw", key, proxy)


def test_a_swap_deletes_only_the_keys_that_it_lacks():
    with Member() as m:
        m.enable_accounts(ann=(["/app/*"], []))
        for key in "/app/gone", "/app/stays", "/new/stays":
            m.put(key)
        with Follower(m, user="ann:annpw") as follower:
            m.ctl("mv", "--replace", "/new", "/app")
            assert [re.sub("^create", "set", line) for line in follower.news()] == ["delete /app/gone", "set /app/stays"]


def test_with_directories_a_removal_is_one_change():
    with Member(*SHORT_HISTORY) as m:
        m.put("/app/dir/a")
        catch_up(m, "-r", "--directories")
        remove(m, "/app/dir")
        assert catch_up(m, "-r", "--directories")[0] == ["delete /app/dir"]
        overrun(m)
        assert catch_up(m, "-r", "--directories")[0] == ["reset /app"]


def test_a_single_watch_sees_its_key_go_with_a_directory():
    with Member() as m:
        m.put("/app/k")
        with Background(m.ctl_words("watch", "/app/k")) as watch:
            wait_for(m.watchers, "the watch")
            remove(m, "/app")
            assert (watch.ended(), watch.text()) == (0, "PrevNode.Value: \n")


def test_etcd_adds_no_other_keys():
    needs("etcd")
    with Etcd() as etcd:
        after = "--after-index=%d" % etcd.put("/other")
        for key in "/k2", "/k":
            etcd.put(key, key)
        assert etcd.ctl("watch", after, "/k").stdout == "/k\n"
        with Background(etcd.ctl_words("watch", "--forever", after, "/k")) as watch:
            watch.says("/k\n")
            assert watch.text() == "/k\n"


def test_a_user_may_read_only_the_key():
    with Member() as m:
        after = "--after-index=%d" % m.put("/dir/k")
        m.put("/k", "stop")
        m.enable_accounts(ann=(["/k", "/dir"], []))
        m.user = "ann:annpw"
        assert m.ctl("watch", after, "/k").stdout == "stop\n"
        assert fail(m, key="/k").stdout == "get /k\n"
        for how in [], ["--forever"]:
            assert "110: " in m.ctl("watch", *how, "/dir", status=4).stderr


def test_a_single_watch_outlasts_the_removal_of_a_directory_without_keys():
    for user in None, "ann:annpw":
        with Member() as m:
            for directory in "empty", "nested/empty", "full/empty":
                m.ask("PUT", "/v2/keys/app/" + directory, "dir=true")
            for key in "hidden/_k", "full/sub/k":
                m.put("/app/" + key)
            if user:
                m.enable_accounts(ann=(["/app/*"], []))
            with Background(m.ctl_words(*(["-u", user] if user else []), "watch", "-r", "/app")) as watch:
                wait_for(m.watchers, "the watch")
                for directory in "empty", "nested", "hidden", "full":
                    remove(m, "/app/" + directory)
                assert (watch.ended(), watch.text()) == (0, "[delete] /app/full\nPrevNode.Value: \n")


def test_without_a_key_history_any_directory_may_have_had_keys():
    with Member() as m:
        m.ctl("history", "--off", "/")
        after = "--after-index=%d" % m.put("/app/dir/k")
        remove(m, "/app/dir")
        assert m.ctl("watch", after, "-r", "/app").stdout.startswith("[delete] /app/dir\n")


def test_a_removal_takes_no_key_with_a_similar_name():
    """In the order of bytes, some of these names lie between the directory and its keys."""
    with Member() as m:
        for name in "c/k", "d-/k", "d.", "d/a", "d/a-", "d/z/k", "d0", "dd/k":
            m.put("/app/" + name)
        with Follower(m) as follower:
            remove(m, "/app/d")
            assert follower.news() == ["delete /app/d/a", "delete /app/d/a-", "delete /app/d/z/k"]


# ---- gaps ----

class CutAfter(Relay):
    """Passes on responses until the text END, but only one that follows the text START, and is cut from then on."""

    def __init__(self, target, start, end):
        self.awaited = [start, end]
        super().__init__(target)

    def rewrite(self, data):
        at = 0
        while self.awaited and (at := data.find(self.awaited[0], at)) >= 0:
            at += len(self.awaited.pop(0))
            if not self.awaited:
                self.is_cut = True
                return data[:at]
        return data


def check_first_look(m, start, end):
    for name in "a", "dir/b", "dir/c":
        m.put("/app/" + name)
    with CutAfter(m.address, start, end) as link, Background(m.ctl_words("--endpoints", link.url, "exec-watch", "/app", *SHOW)) as client:
        wait_for(lambda: link.is_cut, "the first look")
        link.break_connections()
        m.put("/app/a")
        remove(m, "/app/dir/b")
        m.put("/app/new")
        link.heal()
        client.says("/app/new")
        assert changes(client.text()) == ["set /app/a", "delete /app/dir/b", "set /app/new"]


def test_changes_during_a_first_look_that_is_cut_off_are_reported():
    for end in b"\r\n\r\n", b'"index":0}\n', b'"/app/dir/b"', b'"sync"':
        with Member() as m:
            check_first_look(m, b"x-ndjson", end)


def test_changes_during_a_first_look_that_is_cut_off_are_reported_by_etcd():
    needs("etcd")
    with Etcd() as etcd:
        check_first_look(etcd, b'"action":"get"', b'"/app/dir/b"')


def change_in_a_gap(m, events):
    m.ask("PUT", "/v2/keys/app/beat", "refresh=true&prevExist=true&ttl=900")
    remove(m, "/app/gone")
    remove(m, "/app/becomes")
    for key in "/app/becomes/dir", "/app/changed", "/app/_hidden":
        m.put(key)
    overrun(m, events)


def check_gap(m, events):
    m.ask("PUT", "/v2/keys/app/beat", "value=1&ttl=900")
    for name in "becomes", "changed", "gone/k", "stays":
        m.put("/app/" + name)
    with Relay(m.address) as link, Follower(m, "--endpoints", link.url) as follower:
        link.cut()
        change_in_a_gap(m, events)
        link.heal()
        news = follower.news()
        assert (sorted(news[:2]), sorted(news[2:])) == (["delete /app/becomes", "delete /app/gone/k"], ["set /app/becomes/dir", "set /app/changed"])
        assert "no longer known: the keys that differ" in follower.text()


def test_a_gap_becomes_the_difference():
    with Member(*SHORT_HISTORY) as m:
        check_gap(m, 12)


def test_a_gap_becomes_the_difference_in_etcd():
    needs("etcd")
    with Etcd() as etcd:
        check_gap(etcd, 1010)


def test_a_wipe_deletes_nothing_but_a_restore_does():
    with Member(*SHORT_HISTORY) as m:
        m.put("/app/saved")
        m.ctl("backup", m.dir + "/backup")
        m.put("/app/later")
        overrun(m)
        assert catch_up(m)[0] == ["get /app/later", "get /app/saved"]
        replace_store(m)
        assert catch_up(m)[0] == []
        overrun(m)
        news, text = catch_up(m)
        assert news == [] and "no longer known" in text
        replace_store(m, m.dir + "/backup")
        assert catch_up(m)[0] == ["delete /app/later"]
        m.put("/app/again")
        assert catch_up(m)[0] == ["set /app/again"]
        replace_store(m, m.dir + "/backup")
        m.put("/app/saved", "new")  # this time, the server falls behind the watcher
        assert catch_up(m)[0] == ["delete /app/again", "set /app/saved"]


# ---- programs ----

def test_programs_take_turns_and_skip_nothing():
    with Member() as m:
        after = "--after-index=%d" % m.index()
        for value in range(20):
            m.put("/k", str(value))
        script = 'mkdir "$0" || echo overlap; echo $ETCD_WATCH_VALUE; sleep 0.02; rmdir "$0"; echo done; false'
        with Background(m.ctl_words("exec-watch", after, "/k", "--", "sh", "-c", script, m.dir + "/turn")) as client:
            client.says("done", times=20)
            assert client.text() == "".join("%d\ndone\n" % value for value in range(20))


@contextlib.contextmanager
def etcdctl(m, *words):
    with Background(["etcdctl", *m.ctl_words("exec-watch", *words)[1:]], executable=os.environ["COPSE"]) as client:
        yield client


def test_etcdctl_does_not_change():
    with Member() as m:
        after = "--after-index=%d" % m.index()
        for key, value in ("/app/dir/k", "x" * 200000), ("/app/k", "a%00b"), ("/app/k", "caf%E9"):
            m.put(key, value)
        remove(m, "/app/dir")
        with etcdctl(m, after, "-r", "/app", "--", "sh", "-c", 'echo "<${ETCD_WATCH_VALUE-unset}>"; exec sleep 999') as client:
            for text in "<unset>", "<a>", "<caf", "is too large", "contains a NUL", "Ignored dir /app/dir change":
                client.says(text)
        m.put("/app/k", "stop")
        with etcdctl(m, "--index-file", m.dir + "/index", "/app/k", *SHOW) as client:
            assert client.ended() == 1 and client.text().endswith("The next start repeats this change.\n")
        with etcdctl(m, "--help") as client:
            client.says("report a removed directory, not its keys")


def test_a_value_that_fits_no_variable_stops_the_command():
    with Member() as m:
        for value in "x" * 200000, "a%00b", "caf%E9":
            words = "exec-watch", "--after-index=%d" % (m.put("/k", value) - 1), "/k"
            done = m.ctl(*words, "--", "echo", "ran", status=1)
            assert done.stdout == "" and "Add --no-value" in done.stderr and "--skip" not in done.stderr
            with Background(m.ctl_words(*words, "--no-value", "--", "sh", "-c", 'echo "<${ETCD_WATCH_VALUE-unset}>"')) as client:
                client.says("<unset>")


def test_a_replaced_byte_is_told_from_a_stored_replacement():
    """Both in a state and in a change."""
    with Member() as m:
        m.put("/app/stored", "%EF%BF%BD")
        m.put("/app/latin", "caf%E9")
        done = fail(m)
        assert '"/app/latin" is not UTF-8' in done.stderr
        assert catch_up(m, *skip_of(done))[0] == ["get /app/stored"]
        m.put("/app/stored", "%EF%BF%BD")
        assert catch_up(m)[0] == ["set /app/stored"]


def test_etcd_replaces_bytes_too():
    needs("etcd")
    with Etcd() as etcd:
        after = "--after-index=%d" % (etcd.put("/app/latin", "caf%E9") - 1)
        assert "is not UTF-8" in fail(etcd).stderr
        assert "is not UTF-8" in etcd.ctl("exec-watch", after, "/app", *SHOW, status=1).stderr


# ---- the index file ----

def test_names_outlast_a_restart():
    with Member(*SHORT_HISTORY) as m:
        for name in "dir/a", "gone", "stays":
            m.put("/app/" + name)
        catch_up(m)
        remove(m, "/app/dir")
        m.put("/app/late")
        assert catch_up(m)[0] == ["delete /app/dir/a", "set /app/late"]
        with open(m.dir + "/index.keys", "a", encoding="ascii") as keys:
            keys.write('[99,{"/app/half":')
        remove(m, "/app/gone")
        remove(m, "/app/late")
        overrun(m)
        assert catch_up(m)[0] == ["delete /app/gone", "delete /app/late"]


def test_a_crash_between_the_two_files_loses_no_names():
    with Member(*SHORT_HISTORY) as m:
        index = pathlib.Path(m.dir, "index")
        for name in "dir/a", "gone":
            m.put("/app/" + name)
        catch_up(m)
        remove(m, "/app/dir")
        os.mkdir(m.dir + "/index.new")
        assert fail(m).stdout == "delete /app/dir/a\n"
        os.rmdir(m.dir + "/index.new")
        remove(m, "/app/gone")
        assert catch_up(m)[0] == ["delete /app/gone"]
        earlier = index.read_bytes()
        m.put("/app/k")
        for _ in range(2):  # an index file that the user puts back is no crash
            assert catch_up(m)[0] == ["set /app/k"]
            index.write_bytes(earlier)


def attempt(m, fails_at, ending="exit 1"):
    """Runs exec-watch with an index file until its program has acted on the key FAILS_AT. Returns what the program has got."""
    script = 'echo "$ETCD_WATCH_ACTION $ETCD_WATCH_KEY"; [ "$ETCD_WATCH_KEY" != %s ] || %s' % (fails_at, ending)
    return changes(m.ctl("exec-watch", "--index-file", m.dir + "/index", "/app", "--", "sh", "-c", script, status=None).stdout)


def test_a_pass_goes_on_where_it_stopped():
    for ending in "exit 1", "kill -9 $PPID":
        with Member(*SHORT_HISTORY) as m:
            for name in "abcd":
                m.put("/app/dir/" + name)
            assert attempt(m, "/app/dir/b", ending) == ["get /app/dir/a", "get /app/dir/b"]
            assert catch_up(m)[0] == ["get /app/dir/b", "get /app/dir/c", "get /app/dir/d"]
            for name in "abc":
                m.put("/app/dir/" + name)
            overrun(m)
            assert attempt(m, "/app/dir/b", ending) == ["set /app/dir/a", "set /app/dir/b"]
            assert catch_up(m)[0] == ["set /app/dir/b", "set /app/dir/c"]
            remove(m, "/app/dir")
            assert attempt(m, "/app/dir/c", ending) == ["delete /app/dir/a", "delete /app/dir/b", "delete /app/dir/c"]
            assert catch_up(m)[0] == ["delete /app/dir/c", "delete /app/dir/d"]


def test_a_key_is_known_before_its_program_runs():
    for ending in "exit 1", "kill -9 $PPID":
        with Member(*SHORT_HISTORY) as m:
            for name in "abc":
                m.put("/app/" + name)
            attempt(m, "/app/b", ending)
            remove(m, "/app")
            news, text = catch_up(m)
            assert news == ["delete /app/a", "delete /app/b"] and "Warning" not in text
            m.put("/app/live")
            assert attempt(m, "/app/live", ending) == ["set /app/live"]
            remove(m, "/app/live")
            overrun(m)
            assert catch_up(m)[0] == ["delete /app/live"]


def test_removing_the_index_file_ends_a_first_pass():
    with Member() as m:
        for name in "ab":
            m.put("/app/" + name)
        attempt(m, "/app/b")
        os.remove(m.dir + "/index")
        assert catch_up(m)[0] == ["get /app/a", "get /app/b"]


def test_an_index_file_of_release_3_works():
    """Its lines lack the founding id, which the first run adds."""
    with Member() as m:
        m.put("/app/dir/k")
        save_as_release_2(m)
        pathlib.Path(m.dir, "index.keys").write_text('"/app" tree\n[%d,{"/app/dir/k":1},0]\n' % m.index(), encoding="ascii")
        remove(m, "/app/dir")
        news, text = catch_up(m)
        assert news == ["delete /app/dir/k"] and "Warning" not in text
        seen = m.index()
        replace_store(m)
        m.put("/app/new")
        overrun(m, seen)
        assert catch_up(m)[0] == ["set /app/new"]


def save_as_release_2(m):
    cluster = m.ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]
    pathlib.Path(m.dir, "index").write_text("%d %s\n" % (m.index(), cluster), encoding="ascii")


def test_an_index_file_of_release_2_works():
    """That has only the index and the cluster, and refuses more. It leaves the names of a later release alone."""
    with Member(*SHORT_HISTORY) as m:
        for name in "first", "second":
            m.put("/app/%s/k" % name)
            save_as_release_2(m)
            m.put("/app/new")
            assert catch_up(m)[0] == ["set /app/new"]
            assert re.fullmatch(r"\d+ \w+\n", pathlib.Path(m.dir, "index").read_text(encoding="ascii"))
            remove(m, "/app/" + name)
            assert catch_up(m)[0] == ["delete /app/%s/k" % name]
        os.remove(m.dir + "/index.keys")
        m.put("/app/new", "changed")
        overrun(m)
        news, text = catch_up(m)
        assert news == ["set /app/new"] and "deletions are missed" in text


def test_an_index_file_is_refused_for_another_key():
    with Member() as m:
        catch_up(m)
        before = pathlib.Path(m.dir, "index").read_bytes()
        for key in "/", "/ap", "/app2", "/app/mark":
            assert "belongs to another watch" in fail(m, key=key).stderr
        assert pathlib.Path(m.dir, "index").read_bytes() == before
        m.put("/app/k", "x")
        assert catch_up(m, "-r", key="app//")[0] == ["set /app/k"]
        os.remove(m.dir + "/index")
        assert catch_up(m, key="/")[0] == ["get /app/k"]


def test_unreadable_names_are_not_missing():
    with Member() as m:
        save_as_release_2(m)
        os.mkdir(m.dir + "/index.keys")
        assert "index.keys: Is a directory" in fail(m).stderr


def test_a_watcher_notices_that_another_has_taken_its_file():
    with Member() as m, Follower(m, "--index-file", m.dir + "/index") as follower:
        pathlib.Path(m.dir, "index.keys").write_text('"/mail" tree\n', encoding="ascii")
        m.put("/app/k")
        assert follower.ended() == 1 and "belongs to another watch" in follower.text()


def skip_of(done):
    return re.search(r"unless you add (--skip \w+)\.\n", done.stderr)[1].split()


def test_a_failed_change_can_be_skipped():
    with Member() as m:
        catch_up(m)
        for key, value in ("/app/a", "stop"), ("/app/b", "a%00b"), ("/app/a", "corrected"):
            m.put(key, value)
        first = skip_of(fail(m))
        assert skip_of(fail(m)) == first
        second = skip_of(fail(m, *first))
        news, text = catch_up(m, *second)
        assert news == ["set /app/a"] and 'Skipped the action set of "/app/b"' in text
        m.put("/app/a", "stop")
        assert fail(m, *first, *second).stdout == "set /app/a\n"
        assert "--skip needs --index-file" in m.ctl("exec-watch", *first, "/app", *SHOW, status=1).stderr


def test_a_skip_takes_one_key_of_a_state_and_not_its_correction():
    with Member() as m:
        for name, value in ("a", "stop"), ("b", "stop"), ("c", "fine"):
            m.put("/app/" + name, value)
        first = skip_of(fail(m))
        second = skip_of(fail(m, *first))
        m.put("/app/a", "corrected")
        assert catch_up(m, *first, *second)[0] == ["get /app/a", "get /app/c"]


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=4))
