#!/usr/bin/env python3
# suites: quick release-address
"""export --from prints what a restored server would export once its leases have run out."""
import pathlib
import sys

from lib.harness import run, wait_for
from lib.member import Member
from system.admin.helpers.etcd_samples import copse, unpack


def back_up(m):
    path = pathlib.Path(m.dir, "saved.jsonl")
    m.ctl("backup", str(path))
    return path


def test_it_prints_the_same_as_the_server(m):
    m.enable_accounts()
    for key in "/app/motd", "/app-2/port", "/app/only/_hidden", "/_top/a", "/app/odd%FF":
        m.put(key, "a%20%3Cb%3E%0A")
    assert m.ask("PUT", "/v2/keys/app/blob?raw", bytes(range(256)) * 300, {}).status == 201
    m.ctl("mkdir", "/app/spare")
    m.ctl("mkdir", "--ttl", "3600", "/app/timed")
    m.ctl("set", "--ttl", "3600", "/app/long", "1")
    saved, copy = str(back_up(m)), m.dir + "/copy"
    copse("backup", "--data-dir", m.data, "--backup-dir", copy)
    for words in ["--hidden=false"], ["--hidden"], ["--hidden=false", "app/"], ["/app/blob", "/app-2"], ["/", "/_top", "/app/only/_hidden"]:
        status = 0 if "/app/blob" in words else 4  # the others leave out the name that is not UTF-8
        wanted = m.ctl("export", *words, status=status)
        for source in saved, copy, m.data:
            done = copse("export", "--from", source, *words, status=status)
            assert (done.stdout, done.stderr) == (wanted.stdout, wanted.stderr), (source, words)
    assert "is a hidden key" in m.ctl("export", "--from", saved, status=1).stderr


def test_leases_and_expired_keys_are_left_out(m):
    m.put("/app/stays")
    m.ctl("history", "--keep", "1d", "/app")
    wanted = m.ctl("export").stdout
    for name in "abc":
        assert m.ask("POST", "/v2/leases/app/" + name, "ttl=600").status == 201
    assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/app/bound", "lease": "/app/b"}]}).status == 200

    def has_saved_a_short_key():
        m.ctl("set", "--ttl", "1", "/app/short", "1")
        saved = back_up(m)
        return m.ask("GET", "/v2/keys/app/short").status == 200 and str(saved)
    source = wait_for(has_saved_a_short_key, "the key expires before each backup")
    wait_for(lambda: copse("export", "--from", source).stdout == wanted, "temporary keys are exported")
    done = copse("export", "--from", source, "/app/stays", "/app/b", status=4)
    assert done.stdout == '{"key":"/app/stays","value":"x"}\n' and "/app/b is not in " + source in done.stderr, done


def test_it_undoes_a_removal(m):
    m.put("/app/_secret", "old")
    saved = str(back_up(m))
    m.ctl("rm", "-r", "/app")
    assert "copse export --from" in m.ctl("import", saved, status=1).stderr
    m.ctl("import", input=copse("export", "--from", saved, "--hidden", "/app").stdout)
    assert m.get("/app/_secret") == "old"


def test_a_directory_of_etcd(m):
    source, restored = unpack("snapshots-3.4", m.dir), m.dir + "/restored"
    copse("restore", source, "--data-dir", restored)
    with Member("--data-dir", restored) as server:
        wait_for(lambda: copse("export", "--from", source, "--hidden").stdout == server.ctl("export", "--hidden").stdout, "the keys differ")


def test_a_refusal_prints_no_key(m):
    m.put("/a", "hello")
    saved = back_up(m)
    whole = saved.read_bytes()
    for content, words, cause in ((whole, [""], "--from is empty"), (whole, [str(saved), "--at", "5"], "--at cannot"),
                                  (whole, [m.dir + "/missing"], "No such file"), (whole[:-20], [str(saved)], "cut off"),
                                  (whole.replace(b"hello", b"jello"), [str(saved)], "checksum")):
        saved.write_bytes(content)
        done = m.ctl("export", "--from", *words, status=1)
        assert cause in done.stderr and not done.stdout, done


if __name__ == "__main__":
    sys.exit(run(each=Member))
