#!/usr/bin/env python3
# suites: slow release-address
"""What a server tells its user to do works as it is printed, and shows no password."""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from lib.cluster import Cluster
from lib.harness import PATIENCE_S, Skipped, needs, run
from lib.member import Etcd, Member, NamedEtcd, Proxy, copse, free_url
from lib.paste import AWKWARD, Shell

NOBODY = 65534


def refusal(m, *flags):
    code, text = copse(*m.words(None, flags))
    assert code in (1, 2), text
    assert copse(*m.words(None, flags))[0] == code  # a service manager would retry
    return text.splitlines()[-1]


def logged(m, text, field):
    m.logs(text)
    return next(json.loads(line)[field] for line in m.log().splitlines() if text in line)


def test_member_add_reaches_only_the_cluster_that_was_asked():
    with Cluster(2) as c, Shell() as shell:
        first, new = c.all
        new.name = AWKWARD
        new.launch(None, "--join", first.peer, "--log-format", "json")
        guess = re.search("(copse member add .*) unless", logged(new, "no member of the cluster answers", "do"))[1]
        assert "invalid endpoint" in shell.types(guess, status=None).stderr
        assert new.stop() == 0
        first.start()
        new.launch(None, "--join", first.peer, "--log-format", "json")
        shell.pastes(logged(new, "has not been added", "reason"))
        new.wait_healthy()
        assert len(first.members()) == 2


def test_the_log_is_moved_and_no_command_is_cut_off():
    with Member(name=AWKWARD) as m, Shell() as shell:
        m.put("/k", "kept")
        assert m.stop() == 0
        assert refusal(m, "--wal-dir", m.dir + "/" + "long" * 40).endswith("leave the flag out")
        for target in m.data + " 1", m.data + " 2":
            shell.types(re.search(" mv .*", refusal(m, "--wal-dir", target))[0])
            assert m.start("--wal-dir", target).get("/k") == "kept"
            assert m.stop() == 0


def test_a_wrong_data_directory_does_not_lead_to_an_empty_store_unawares():
    with tempfile.TemporaryDirectory() as log, Member("--wal-dir", log) as m:
        assert m.stop() == 0
        assert "to start without any data, an empty --wal-dir" in refusal(m, "--data-dir", m.data + "-mistyped")


def test_the_data_of_etcd_is_taken_over():
    needs("etcd")
    with Etcd() as etcd, Shell() as shell:
        etcd.insist("/k", "kept")
        assert etcd.stop() == 0
        m = Member(top=etcd.dir, name=AWKWARD)
        os.rename(etcd.data, m.data)
        shell.pastes(refusal(m))
        assert "kept" in copse("dump", shell.home + "/NEW")[1]


def test_a_damaged_log_is_salvaged():
    with Member() as m, Shell() as shell:
        for value in "before", "broken", "after":
            m.put("/k", value)
        assert m.stop() == 0
        segment = next(path for path in pathlib.Path(m.data, "member/wal").iterdir() if b"broken" in path.read_bytes())
        segment.write_bytes(segment.read_bytes().replace(b"broken", b"BROKEN"))
        command = re.search("stop the service, and move .* (copse backup .*)", refusal(m))[1]
        os.rename(m.data, shell.home + "/MOVED")
        shell.types(command)
        assert "before" in copse("dump", shell.home + "/NEW")[1]


def test_chown_is_advised_only_for_the_directory_of_a_member():
    if os.getuid() != 0:
        raise Skipped("it needs root")
    with tempfile.TemporaryDirectory() as top, open(os.environ["COPSE"], "rb") as program, Shell() as shell:
        def check(directory):
            return subprocess.run(["/proc/self/fd/%d" % program.fileno(), "serve", "--print-config", "--data-dir", directory],
                                  capture_output=True, text=True, env={}, pass_fds=[program.fileno()], user=NOBODY, group=NOBODY,
                                  extra_groups=[], timeout=PATIENCE_S, check=False).stderr

        data = top + "/" + AWKWARD
        os.makedirs(data + "/member")
        for directory in top, data:
            os.chmod(directory, 0o755)
        assert "must own" in check(top) and "chown" not in check(top)
        shell.types(re.search("chown .*", check(data))[0])
        assert (os.stat(top).st_uid, os.stat(data + "/member").st_uid) == (0, NOBODY)


def test_no_message_has_the_password_of_a_url():
    url = free_url().replace("//", "//kim:sesame@")
    for name in "serve", "etcd":
        for word in (url, "-ukim:sesame", "--address=" + url, "--join=kim:sesame@127.0.0.1", "--initial-cluster=a=" + url,
                     "--discovery-proxy=" + url, "--listen-peer-urls=" + url + "/path"):
            code, text = copse(name, "--print-config", word)
            assert code == 2 and re.search("kim|hidden|may hold a password", text) and "sesame" not in text, text
    for flag in "--address=", "--join=", "--initial-cluster=default=", "--initial-advertise-peer-urls=":
        for mark in ',# "':
            code, text = copse("serve", "--print-config", flag + url.replace("@", mark + "sesame@") + "/path")
            assert code == 2 and "may hold a password" in text and "sesame" not in text, text
    for kind in Member, Proxy:
        with Cluster(1, member=kind) as c:
            m = c.all[0].launch("other=" + url, "--initial-cluster-state", "existing")
            m.logs("kim:")
            assert "sesame" not in m.log()


def test_under_the_name_etcd_a_redirected_write_keeps_its_value_and_its_condition():
    needs("curl")
    with NamedEtcd() as m, Proxy(of=[m]) as proxy, Shell() as shell:
        for server in m, proxy:
            m.put("/k", "first")
            curl = "curl -fsL --noproxy '*' -X PUT %s/v2/keys//k -d value=second -d prevExist=" % server.url
            shell.types(curl + "false", status=22)
            assert m.get("/k") == "first"
            shell.types(curl + "true")
            assert m.get("/k") == "second"
            status, body = server.ask("PUT", "/v2/keys//k", "value=third")
            assert status == 307 and body.startswith(b"nothing was written") and m.get("/k") == "second"
        assert re.search(r'(?m)^copse_.*code="307".* 6$', m.ask("GET", "/metrics").text)


if __name__ == "__main__":
    sys.exit(run())
