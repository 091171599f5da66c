#!/usr/bin/env python3
# suites: slow release-address
"""Watchers notice that the server was wiped or restored, also after its index has passed theirs."""
import json
import os
import pathlib
import shutil
import signal
import sys

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd, Proxy, copse, has_stopped
from system.watch.helpers.replace_store import pass_index, replace_store

HEADER = "X-Copse-Founding-Id"
GAP = 100_000_000


def founding_id(server):
    return server.ask("GET", "/v2/watch?key=/k&timeout=0").headers[HEADER]


def actions(server, since, named=None):
    response = server.ask("GET", "/v2/watch?key=/k&timeout=0&since=%s" % since, headers={HEADER: named} if named else {})
    return [json.loads(line)["action"] for line in response.text.splitlines()]


def wait_from(server, index, named=None):
    return server.ask("GET", "/v2/keys/k?wait=true&waitIndex=%d" % index, headers={HEADER: named} if named else {})


def test_restored_members_agree_whichever_starts_last():
    """Each has drawn an amount of its own, and in one of the rounds the last has the highest."""
    with Member() as old, Cluster(3) as group:
        old.put("/k", "saved")
        old.ctl("backup", old.dir + "/backup")
        for m in group.all:
            status, text = copse("restore", old.dir + "/backup", "--data-dir", m.data + ".restored", "--name", m.name,
                                 "--initial-cluster", group.initial(), "--initial-advertise-peer-urls", m.peer)
            assert status == 0, text
        for last in group.all:
            for m in group.all:
                shutil.copytree(m.data + ".restored", m.data)
            first = [m for m in group.all if m is not last]
            group.start(*first)
            first[0].insist("/new", "1")
            group.start(last)
            for m in group.all:
                m.has("/new", "1")
                assert m.node("/new") == first[0].node("/new") and m.get("/k") == "saved"
            assert len({founding_id(m) for m in group.all}) == 1
            for m in group.all:
                m.kill()
                shutil.rmtree(m.data)


def test_each_restore_has_indexes_of_its_own():
    """Each is of the backup of the one before, so the raises add up. 2**53 is 45 million times the largest."""
    with Member() as m:
        raises = set()
        for number in range(4):
            backup = "%s/backup%d" % (m.dir, number)
            saved = m.put("/k")
            m.ctl("backup", backup)
            replace_store(m, backup)
            raises.add((m.index() - saved) // 100)
            assert GAP < m.index() - saved < 2 * GAP
        assert len(raises) > 2


def test_curl_notices_a_second_restore():
    with Member() as m:
        m.ctl("backup", m.dir + "/backup")
        replace_store(m, m.dir + "/backup")
        seen = m.put("/k", "lost")
        replace_store(m, m.dir + "/backup")
        m.put("/k", "new")
        for _ in range(10):
            m.put("/other")
        assert actions(m, seen) == ["reset", "get", "sync"]
        assert wait_from(m, seen + 1).json["errorCode"] == 401


def test_curl_notices_that_another_member_was_forced_alone():
    with Cluster(2) as group:
        group.start()
        first, second = group.all
        first.insist("/k", "old")
        for m in group.all:
            m.has("/k", "old")
        for m in group.all:
            m.kill()
        first.launch(group.initial(), "--force-new-cluster", *group.flags)
        first.insist("/k", "lost")
        seen = first.index()
        first.kill()
        second.launch(group.initial(), "--force-new-cluster", *group.flags)
        second.insist("/k", "new")
        for _ in range(10):
            second.put("/other")
        assert actions(second, seen) == ["reset", "get", "sync"]
        assert wait_from(second, seen + 1).json["errorCode"] == 401


def test_an_index_of_another_founding_is_refused():
    with Member() as m, Proxy(of=[m]) as proxy:
        seen, old_id = m.put("/k", "lost"), founding_id(m)
        m.stop()
        m.start()
        assert founding_id(m) == old_id and actions(m, seen, old_id) == ["sync"]
        replace_store(m)
        pass_index(m, seen)
        m.put("/k", "new")
        new_id = founding_id(m)
        assert new_id != old_id and len(new_id) == 16
        wait_for(proxy.is_healthy, "the proxy")
        for server in m, proxy:
            assert actions(server, seen, old_id) == ["reset", "get", "sync"] and actions(server, "now", old_id) == ["sync"]
            refusal = wait_from(server, seen + 1, old_id)
            assert (refusal.json["errorCode"], refusal.headers[HEADER]) == (401, new_id)
            for named in new_id, new_id.upper(), None, "0", "no id", "1" * 17:
                assert actions(server, seen, named) == ["set", "sync"]
                assert wait_from(server, seen + 1, named).json["node"]["value"] == "new"


def test_a_read_names_the_id_only_when_asked():
    with Member() as m, NamedEtcd() as etcd:
        assert m.ask("GET", "/v2/keys/", headers={HEADER: "0"}).headers[HEADER] == founding_id(m)
        assert HEADER not in m.ask("GET", "/v2/keys/").headers
        response = wait_from(etcd, etcd.put("/k"), "1")
        assert response.status == 200 and HEADER not in response.headers


def wipe_and_refill(m):
    """Gives /k a new value, at an index that a watcher of the old data has passed."""
    seen = m.index()
    replace_store(m)
    assert m.put("/k", "new") <= seen
    pass_index(m, seen)


def test_running_watchers_notice_a_wipe():
    for words in ("watch", "--forever", "/k"), ("get", "--wait", "1h", "/k"):
        with Member() as m:
            pass_index(m, 10)
            with Background(m.ctl_words(*words)) as client:
                wait_for(m.watchers, "the watch")
                client.send_signal(signal.SIGSTOP)
                wait_for(lambda client=client: has_stopped(client.pid), "the client does not stop")
                wipe_and_refill(m)
                client.send_signal(signal.SIGCONT)
                client.says("new\n")


def test_an_index_file_keeps_the_id():
    for name in "copse", "etcdctl":
        with Member() as m:
            pass_index(m, 10)
            index = pathlib.Path(m.dir, "index")
            words = name, *m.ctl_words("exec-watch", "--index-file", str(index), "/k", "--", "printenv", "ETCD_WATCH_VALUE")[1:]
            with Background(words, executable=os.environ["COPSE"]):
                wait_for(lambda index=index: index.exists() and index.with_suffix(".keys").exists(), "the index file")
            wipe_and_refill(m)
            with Background(words, executable=os.environ["COPSE"]) as client:
                client.says("new\n")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
