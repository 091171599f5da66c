#!/usr/bin/env python3
# suites: address release
"""How pull and render apply the modes of keys to files."""
import os
import shlex
import struct
import sys

from lib.acl import packed_acl
from lib.harness import needs, run, wait_for
from lib.probes import needs_other_users, skipped_if_refused
from system.pull.helpers.machine import REPORT, Machine, content
from system.templates.helpers.repository import needs_jinja

ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"
OWNER, USER, GROUP, MASK, OTHERS = 1, 2, 4, 16, 32
ENV = "--format", "env"


def store(m, **modes):
    for name, key_mode in modes.items():
        m.ctl("set", "--mode", key_mode, "/web/" + name, "value")


def mode(path):
    return "%o" % (path.stat().st_mode & 0o777)


def pulled(m, *options):
    m.pull(*options)
    return {path.name: mode(path) for path in m.dest.iterdir()} if m.dest.is_dir() else mode(m.dest)


def advice(error):
    return shlex.split(error.split(", add ")[1].split(". ")[0])


def test_pull_takes_away_only_the_x_that_it_has_set():
    for way in (), ("--in-place",), ("--shared",):
        with Machine() as m:
            store(m, later="644", theirs="644")
            m.pull(*way)
            (m.dest / "theirs").chmod(0o750)
            store(m, later="755", new="700", theirs="755")
            assert pulled(m, *way) == {"later": "755", "new": "700", "theirs": "750"}
            store(m, later="644", new="644", theirs="644")
            m.fails(6, "check command", *way, "--check", "false")
            assert mode(m.dest / "later") == "755"
            assert pulled(m, *way) == {"later": "644", "new": "600", "theirs": "750"}
            (m.dest / "later").chmod(0o755)
            assert pulled(m, *way)["later"] == "755"


def test_a_key_lets_no_more_users_run_a_program():
    with Machine() as m:
        store(m, run="755")
        m.pull()
        (m.dest / "run").chmod(0o744)
        assert pulled(m) == {"run": "744"}


def test_a_decrypted_file_gets_the_x_of_its_key_unless_a_mode_is_given():
    decrypt = "--decrypt", "cat"
    with Machine() as m:
        store(m, **{"run.age": "755", "data.age": "644"})
        assert pulled(m, *decrypt) == {"run": "700", "data": "600"}
        assert pulled(m, *decrypt, "--mode", "run=640") == {"run": "640", "data": "600"}
        assert pulled(m, *decrypt, "--mode", "600") == {"run": "600", "data": "600"}


def test_a_closed_file_that_returns_gets_no_x_of_its_old_key():
    with Machine() as m:
        store(m, stays="644", script="700", data="700", theirs="600")
        m.pull()
        (m.dest / "theirs").chmod(0o700)
        m.replace({"stays": "value"})
        m.pull()
        store(m, script="755", data="644", theirs="644")
        assert pulled(m) == {"stays": "644", "script": "700", "data": "600", "theirs": "700"}


def test_a_rollback_takes_the_x_of_a_single_file_away():
    with Machine() as m:
        m.store("value")
        assert pulled(m) == "644"
        m.ctl("set", "--mode", "755", "/web", "value")
        assert pulled(m) == "755"
        m.ctl("rollback", "/web")
        assert m.pull("--dry-run", "--diff").stdout == "dest: mode 755 -> 644\n"
        assert pulled(m, "--mode", "750") == "750" and pulled(m) == "640"


def test_an_x_that_a_failed_change_has_not_set_is_not_ours():
    with Machine() as m:
        store(m, a="644")
        m.pull()
        store(m, a="755")
        m.fails(6, "check command", "--check", "false")
        store(m, a="644")
        (m.dest / "a").chmod(0o755)
        assert pulled(m) == {"a": "755"}


def test_going_back_restores_the_x():
    health = "--bake", "0", "--health", "test -x dest/a"
    for first in (), health:  # the way back is made of the files in place, or of the keys
        with Machine() as m:
            store(m, a="755")
            m.pull(*first)
            store(m, a="644")
            m.pull(*health, status=6)
            assert mode(m.dest / "a") == "755"
            assert pulled(m) == {"a": "644"}


def test_going_back_opens_what_the_change_has_closed():
    health = "--bake", "0", "--health", "test $(stat -c %a dest/a) = 644"
    for first in (), health:
        with Machine() as m:
            store(m, a="644")
            m.pull(*first)
            store(m, a="600")
            m.pull(*health, status=6)
            assert mode(m.dest / "a") == "644"


def test_a_closed_value_closes_a_new_rendered_file_as_far_as_it_is_closed():
    for key_mode, wanted in ("755", "644"), ("750", "640"), ("600", "600"):
        with Machine() as m:
            store(m, a="644", b=key_mode, c="644")
            m.ctl("render", *ENV, "/web", "rendered")
            assert [pulled(m, *ENV), pulled(m, *ENV), mode(m.home / "rendered")] == [wanted] * 3


def test_a_closed_value_closes_no_readable_file_until_a_mode_chooses():
    with Machine() as m:
        store(m, port="644")
        assert pulled(m, *ENV) == "644"
        store(m, password="640")
        for options in (), ("--dry-run", "--diff"), ("--health", "true"), ("--mode", "other=600"):
            m.fails(1, "has mode 644, but may now hold the closed value /web/password", *ENV, *options)
        m.fails(1, "would open it to others", *ENV, "--mode", "644")
        assert pulled(m, *ENV, "--mode", "./dest=644") == "644" and b"password" in content(m.dest)
        assert pulled(m, *ENV, *advice(m.pull(*ENV, status=1).stderr)) == "640" and pulled(m, *ENV) == "640"
        store(m, password="600")
        m.fails(1, "has mode 640", *ENV)  # a service may be in the group
        assert pulled(m, *ENV, "--mode", "600") == "600" and pulled(m, *ENV) == "600"


def test_a_closed_template_closes_its_file_without_a_choice():
    needs("jq")
    with Machine() as m:
        store(m, port="644")
        m.store({"conf.jq": ".port", "plain": "text"}, "/templates")
        assert pulled(m, "--template", "/templates") == {"conf": "644", "plain": "644"}
        store(m, password="600")
        m.fails(1, '"conf": has mode 644', "--template", "/templates")
        m.ctl("set", "--mode", "600", "/templates/conf.jq", ".port")
        assert pulled(m, "--template", "/templates") == {"conf": "600", "plain": "644"}


def test_a_closed_file_for_inclusion_counts_as_a_closed_value():
    needs("jq")
    options = "--template", "/templates"
    with Machine() as m:
        store(m, port="644")
        m.store({"conf.jq": 'include "_lib/login"; password', "_lib": {"login.jq": 'def password: "none";'}, "plain": "text"}, "/templates")
        assert pulled(m, *options) == {"conf": "644", "plain": "644"}
        m.ctl("set", "--mode", "600", "/templates/_lib/login.jq", 'def password: "secret";')
        m.fails(1, "may now hold the closed value /templates/_lib/login.jq", *options)
        (m.dest / "conf").unlink()
        assert pulled(m, *options) == {"conf": "600", "plain": "644"}


def test_a_closed_file_that_is_copied_closes_no_other_and_cannot_be_included():
    needs("jq")
    options = "--template", "/templates"
    with Machine() as m:
        store(m, port="644")
        m.store({"conf.jq": ".port"}, "/templates")
        m.ctl("set", "--mode", "600", "/templates/login.json", '"secret"')
        assert pulled(m, *options) == {"conf": "644", "login.json": "600"}
        m.store({"conf.jq": 'import "login" as $login; $login[0]', "plain": "text"}, "/templates")
        m.fails(6, "to include a closed or encrypted file, begin its name with _", *options)
        m.ctl("set", "--mode", "644", "/templates/login.json", '"public"')
        assert pulled(m, *options)["conf"] == "644" and content(m.dest)["conf"] == b"public\n"


def test_no_template_includes_one_that_is_more_closed():
    needs_jinja()
    options = "--template", "/templates"
    with Machine() as m:
        store(m, port="644")
        m.store({"conf.j2": "{{ port }}", "_part.j2": '{% include "db/login.j2" %}', "db": {"open.j2": "open"}}, "/templates")
        m.ctl("set", "--mode", "600", "/templates/db/login.j2", "secret")
        assert pulled(m, *options)["conf"] == "644"
        for name, key_mode in ("db/login.j2", "644"), ("./db/../db/login.j2", "644"), ("_part.j2", "644"), ("db/login.j2", "640"):
            m.ctl("set", "--mode", key_mode, "/templates/conf.j2", '{%% include "%s" ignore missing %%}' % name)
            m.fails(6, "to include a closed file, begin its name with _", *options)
        m.ctl("set", "--mode", "644", "/templates/conf.j2", '{% include "db/open.j2" %}')
        assert pulled(m, *options)["conf"] == "644" and content(m.dest)["conf"] == b"open"
        m.ctl("set", "--mode", "600", "/templates/conf.j2", '{% include "_part.j2" %}')
        assert pulled(m, *options)["conf"] == "600" and content(m.dest)["conf"] == b"secret"


def test_a_closed_file_that_is_copied_does_not_count_as_missing():
    needs_jinja()
    options = "--template", "/templates"
    with Machine() as m:
        store(m, port="644")
        m.ctl("set", "--mode", "600", "/templates/conf.j2", 'port{% include "login" ignore missing %}')
        assert pulled(m, *options) == {"conf": "600"}
        m.ctl("set", "--mode", "600", "/templates/login", "secret")
        m.fails(6, "to include a closed file, begin its name with _", *options)


def test_the_advice_for_a_general_mode_keeps_the_file_closed():
    with Machine() as m:
        store(m, a="644", b="600")
        assert "would open it" in m.ctl("render", "--mode", "644", "/web", "rendered", status=1).stderr
        assert pulled(m, "--mode", "644", *advice(m.pull("--mode", "644", status=1).stderr)) == {"a": "644", "b": "600"}


def acl_entries(path):
    return {tag: permissions for tag, permissions, _ in struct.iter_unpack("<HHI", os.getxattr(path, ACL)[4:])}


def test_a_key_closes_a_file_also_to_the_users_of_its_acl():
    acl = packed_acl([(OWNER, 7, -1), (USER, 4, 12345), (GROUP, 5, -1), (MASK, 5, -1), (OTHERS, 5, -1)])
    for way in (), ("--in-place",):
        with Machine() as m:
            with skipped_if_refused("ACLs in the temporary directory"):
                os.setxattr(m.home, DEFAULT_ACL, acl)
            store(m, old="644")
            m.pull(*way)
            assert acl_entries(m.dest / "old")[MASK] == 4
            store(m, old="600", new="600", group="640")
            assert pulled(m, *way) == {"old": "600", "new": "600", "group": "640"}
            for name, mask in ("old", 0), ("new", 0), ("group", 4):
                assert acl_entries(m.dest / name) == {OWNER: 6, USER: 4, GROUP: 5, MASK: mask, OTHERS: 0}
            assert m.pull(*way, "--dry-run", "--diff").stdout == ""


def test_the_owner_gets_a_closed_file_and_the_group_only_what_the_key_allows():
    needs_other_users()
    with Machine() as m:
        store(m, own="600", group="640", run="700")
        assert pulled(m, "--owner", "12345:12346") == {"own": "600", "group": "640", "run": "700"}
        assert {(path.stat().st_uid, path.stat().st_gid) for path in m.dest.iterdir()} == {(12345, 12346)}
        assert pulled(m, "--owner", "0:12346", "--mode", "640") == dict.fromkeys(("own", "group", "run"), "640")


def test_opening_the_file_of_a_closed_key_is_an_edit():
    with Machine() as m:
        store(m, plain="644", secret="600")
        m.put("/web/directory/file")
        with m.watch("--heartbeat", "100ms", *REPORT) as pull:
            pull.says("index")
            (m.dest / "plain").chmod(0o600)
            (m.dest / "secret").chmod(0o644)
            pull.says('"secret": changed by hand')
            wait_for(lambda: m.report().get("state") == "edited", "the report names no edit")
            assert '"plain"' not in pull.text() and '"directory"' not in pull.text()
            (m.dest / "secret").chmod(0o600)
            wait_for(lambda: m.report()["state"] == "current", "the report still names an edit")


def test_a_damaged_list_of_programs_stops_pull_until_it_is_removed():
    with Machine() as m:
        store(m, script="755")
        m.pull()
        programs = m.home / ".dest.copse/programs"
        programs.write_text("?")
        store(m, script="644")
        m.fails(1, "programs is damaged; remove it")
        programs.unlink()
        assert pulled(m) == {"script": "755"}


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4))
