#!/usr/bin/env python3
# suites: address release
"""restore --as-member on directories that etcd has written: what it prints, what it refuses, and the warnings without it.
tests/system/week/move.py moves running clusters."""
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from lib.harness import needs, run
from lib.member import Etcd, Member, environment
from system.admin.helpers.etcd_samples import answers, check_accounts, check_events, check_keys, copse, index_of, unpack


class Stopped(tempfile.TemporaryDirectory):
    """The directories of a stopped cluster. m3 was stopped first, and lacks writes."""

    def __enter__(self):
        self.top, self.made = pathlib.Path(self.name), 0
        self.m1, self.m2, self.m3 = (str(pathlib.Path(unpack("cluster-3.4", self.name), m)) for m in ("m1", "m2", "m3"))
        return self

    def new(self):
        self.made += 1
        return str(self.top / str(self.made))

    def backup(self, source):
        backup = self.new()
        copse("backup", "--data-dir", source, "--backup-dir", backup)
        return backup

    def restore(self, *words):
        """Returns the new directory, and the result of the command."""
        new = self.new()
        return pathlib.Path(new), copse("restore", *words, "--data-dir", new)

    def refusal(self, *words, status=1):
        new = self.new()
        done = copse("restore", *words, "--data-dir", new, status=status)
        assert done.stdout == "" and not pathlib.Path(new, "member").exists(), done
        return done.stderr


def founding_id(directory):
    return (directory / "member/restore-id").read_text()


def test_an_empty_server_is_refused_only_if_it_never_had_a_key(c):
    needs("etcd")
    with Etcd() as etcd:
        assert etcd.stop() == 0
        assert "has never had a v2 key" in c.refusal("--as-member", etcd.data)
        etcd.start().insist("/lock", "held")
        assert etcd.ask("DELETE", "/v2/keys/lock").status == 200 and etcd.stop() == 0
        c.restore("--as-member", etcd.data)


def test_v3_keys_stay_behind_only_with_the_option(c):
    needs("etcd", "etcdctl")
    with Etcd() as etcd:
        etcd.insist("/k", "v2")
        subprocess.run(["etcdctl", "--endpoints", etcd.url, "put", "k", "v3"], env=environment(ETCDCTL_API="3"), check=True, capture_output=True)
        assert etcd.stop() == 0
        assert "v3 writes" in c.restore(etcd.data)[1].stderr  # a copy, which replaces no member
        assert "--leave-v3-keys" in copse("verify", etcd.data).stderr
        for words in ["--as-member", etcd.data], [c.backup(etcd.data), "--as-member", etcd.data]:
            assert "add --leave-v3-keys" in c.refusal(*words)
            assert "v3" not in c.restore(*words, "--leave-v3-keys")[1].stderr


def test_backup_and_restore_name_the_same_index(c):
    with Member() as m:
        index, file, directory = m.put("/k"), c.new(), c.new()
        assert "index %d," % index in m.ctl("backup", file).stdout
        assert " index=%d" % index in copse("backup", "--data-dir", m.data, "--backup-dir", directory).stderr
        for words in [file], [file, "--keep-index"], [directory]:
            assert "restored up to index %d " % index in c.restore(*words)[1].stdout


def test_errors_about_the_new_directory_name_its_option(c):
    backup = c.backup(c.m1)
    used = str(c.restore(backup)[0])
    for words, status in (([c.new()], 2), (["--data-dir", used], 2), (["--data-dir", used, "--as-member", c.m1], 2),
                          (["--data-dir", used + "/member/restore-id"], 1)):
        assert "--data-dir" in copse("restore", backup, *words, status=status).stderr


def test_each_member_keeps_its_identity(c):
    backup, founding_ids, clusters = c.backup(c.m1), set(), set()
    for name, own in ("m1", c.m1), ("m2", c.m2), ("m3", c.m3):
        member = re.search(r"member (\w+):", copse("verify", own).stdout).group(1)
        new, done = c.restore(backup, "--as-member", own)
        found = re.fullmatch(r'restored up to index \d+ into \S+: member %s of cluster (\w+)\n\nETCD_NAME="%s"\n'
                             r'ETCD_INITIAL_ADVERTISE_PEER_URLS="(\S+)"\nETCD_INITIAL_CLUSTER="(\S+)"\nETCD_INITIAL_CLUSTER_STATE="existing"\n'
                             % (member, name), done.stdout)
        assert found and "%s=%s" % (name, found.group(2)) in found.group(3).split(","), done
        founding_ids.add(founding_id(new))
        clusters.add(found.group(1, 3))
    assert len(founding_ids) == len(clusters) == 1, (founding_ids, clusters)
    assert founding_id(c.restore(c.backup(c.m1), "--as-member", c.m1)[0]) not in founding_ids
    assert founding_id(c.restore(backup, "--keep-index")[0]) not in founding_ids


def test_a_single_server_of_etcd_2(c):
    new, done = c.restore("--as-member", unpack("snapshots-2.3", c.name))
    want, (member, cluster) = answers("snapshots-2.3"), re.search(r"member (\w+) of cluster (\w+)", done.stdout).groups()
    with Member("--data-dir", str(new), "--initial-cluster-state", "existing") as s:
        assert (s.own_id(), s.ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]) == (member, cluster)
        assert index_of(s) == want["index"][0]["index"] + 1  # the member has published its new URL
        check_keys(s, want["key"])
        check_events(s, want)
        check_accounts(s, want)
        assert s.ask("GET", "/v2/status").json["featureLevel"] == 6


def test_a_newer_directory_refuses_unless_its_data_is_the_same(c):
    assert "is newer than the backup" in c.refusal(c.backup(c.m3), "--as-member", c.m1)

    def record_at(backup, term, entry, same_data):
        """Returns what m2 says to a backup that claims to end there."""
        record = pathlib.Path(backup, "member/etcd-cluster")
        text = re.sub(r'"entry":\d+,"term":\d+', '"entry":%d,"term":%d' % (entry, term), record.read_text())
        record.write_text(text if same_data else re.sub(r'"digest":\d+', '"digest":1', text))
        return c.refusal(backup, "--as-member", c.m2)

    # A record that passes the comparison is then found not to fit the backup's data.
    for term, entry, same_data, is_newer in (4, 10**6, False, True), (5, 1, False, True), (6, 1, False, False), (4, 1, True, False):
        said = record_at(c.backup(c.m1), term, entry, same_data)
        assert ("is newer than the backup" if is_newer else "has changed since it was made") in said, (term, entry, said)


def test_wrong_sources_are_refused(c):
    backup, single = c.backup(c.m1), unpack("log-3.4", c.name)
    assert "etcd has 3 members, and all must start from the same backup" in c.refusal("--as-member", c.m1)
    assert "make the backup on a member of that cluster" in c.refusal(c.backup(single), "--as-member", c.m1)
    assert "is not a data directory of etcd" in c.refusal(backup, "--as-member", backup)
    assert "No such file" in c.refusal(backup, "--as-member", c.new()) and "No such file" in c.refusal(c.new(), "--as-member", c.m1)
    for source in c.m1, c.backup(backup), next(pathlib.Path(backup).glob("member/snap/*")):
        assert "has no record of etcd's members" in c.refusal(str(source), "--as-member", c.m1), source


def test_a_damaged_record_is_refused(c):
    backup = c.backup(c.m1)
    record = pathlib.Path(backup, "member/etcd-cluster")
    text = record.read_text()
    first, second = re.findall(r'"peerURLs":\["(.*?)"', text)[:2]
    for damaged, message in (("", "is damaged"), (text[:-9], "is damaged"), (text + " " * 2**21, "too large"),
                             (text.replace('"peerURLs":["http:', '"peerURLs":["unix:'), "no members that copse can use"),
                             (text.replace(first, second), "the same id or peer URL")):
        record.write_text(damaged)
        assert message in c.refusal(backup, "--as-member", c.m1), message


def test_no_advice_gives_up_the_writes_of_copse(c):
    single = unpack("log-3.4", c.name)
    used, saved = c.backup(single), c.new()
    with Member("--data-dir", used, "--force-new-cluster") as server:
        server.put("/new")
        server.ctl("backup", saved)
    said = c.refusal(used, "--as-member", single)
    assert "may hold the only copy" in said and "remove" not in said, said
    assert "leave out --as-member" in c.refusal(saved, "--as-member", single)
    copse("export", "--from", str(c.restore(saved)[0]), "/new")


def test_the_advice_fits_a_single_server_and_a_cluster(c):
    single, backup = unpack("log-3.4", c.name), c.backup(c.m1)
    assert "For a single server, leave out the backup" in c.refusal(c.backup(single), "--as-member", single, "--salvage", status=2)
    c.restore("--as-member", single, "--salvage")
    record = pathlib.Path(backup, "member/etcd-cluster")
    record.write_text(record.read_text().replace('"peerURLs":["http:', '"peerURLs":["unix:'))
    assert "--initial-cluster on all hosts" in c.refusal(backup, "--as-member", c.m1)
    urls = {"a": "http://localhost:2380", "b": "http://localhost:22380"}
    members = ",".join("%s=%s" % member for member in urls.items())
    first, second = (c.restore(backup, "--name", name, "--initial-advertise-peer-urls", url, "--initial-cluster", members)[0]
                     for name, url in urls.items())
    assert founding_id(first) == founding_id(second)


def test_earlier_data_in_the_way_is_kept(c):
    single = unpack("log-3.4", c.name)
    new, _ = c.restore("--as-member", single)
    before, other = founding_id(new), pathlib.Path(c.new())
    (other / "notes").mkdir(parents=True)
    for directory, is_ours in (new, True), (single, False), (other, False):
        done = copse("restore", "--as-member", single, "--data-dir", str(directory), status=2)
        assert done.stdout == "" and "is not empty" in done.stderr and ("copse service set-aside" in done.stderr) == is_ours, done
    assert founding_id(new) == before


def test_wrong_options_are_refused(c):
    for option in "--name", "--initial-cluster", "--initial-cluster-token", "--initial-advertise-peer-urls":
        assert "remove " + option + "\n" in c.refusal("--as-member", c.m1, option, "x", status=2)
    assert "replace this member" in c.refusal("takeover", "--as-member", c.m1, "--salvage", status=2)
    assert "--as-member" in c.refusal(c.m1, "--as-member", "", status=2)
    assert "--data-dir" in copse("restore", "--as-member", c.m1, status=2).stderr
    assert "two" in c.refusal("one", "two", "--as-member", c.m1, status=2)


def test_a_restore_without_the_option_warns(c):
    alone, other_id = "etcd had 3 members, but this directory is a cluster of its own", "the cluster id is no longer"
    backup, single = c.backup(c.m1), unpack("log-3.4", c.name)
    for source in c.m1, backup:
        said = c.restore(source)[1].stderr
        assert alone in said and other_id in said, said
    said = c.restore(backup, "--name", "a", "--initial-cluster", "a=http://localhost:2380,b=http://localhost:22380")[1].stderr
    assert alone not in said and other_id in said, said
    url = re.search(r'PEER_URLS="(.*)"', c.restore("--as-member", single)[1].stdout).group(1)
    assert "--as-member" not in c.restore(single, "--initial-advertise-peer-urls", url)[1].stderr


def test_the_log_of_etcd_is_no_wal_dir(c):
    wal = shutil.move(pathlib.Path(c.m1, "member/wal"), c.top)
    for words in [], ["--print-config"]:
        done = copse("serve", "--data-dir", c.new(), "--wal-dir", wal, "--listen-client-urls", "http://127.0.0.1:0",
                     "--advertise-client-urls", "http://127.0.0.1:1", "--listen-peer-urls", "http://127.0.0.1:0", *words, status=2)
        assert "holds etcd's log. Leave it there" in done.stderr, done
    c.restore(c.backup(c.m2), "--as-member", c.m1, "--wal-dir", wal)


if __name__ == "__main__":
    sys.exit(run(each=Stopped))
