#!/usr/bin/env python3
# suites: slow
"""No unit starts with defaults because systemd has ignored its file of variables, or a line of it."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from lib.harness import run
from lib.lan import CHECK_SETTINGS
from lib.positions import with_odd_one


def check(*texts, options=(), systemd=257, **variables):
    """Checks a file for each of TEXTS, of which that version of SYSTEMD has made these VARIABLES. None is a missing file. Returns the error."""
    with tempfile.TemporaryDirectory() as top:
        systemctl = pathlib.Path(top, "systemctl")
        systemctl.write_text("#!/bin/sh\necho 'systemd %s (%s.1-1)'; echo +PAM\n" % (systemd, systemd), encoding="ascii")
        systemctl.chmod(0o755)
        names = ["%d.conf" % n for n in range(len(texts))]
        for name, text in zip(names, texts):
            if text is not None:
                pathlib.Path(top, name).write_bytes(text)
        done = subprocess.run([CHECK_SETTINGS, *options, *names], cwd=top, check=False, capture_output=True, text=True,
                              env={"PATH": top + ":" + os.environ["PATH"], **variables})
    assert done.returncode == bool(done.stderr)
    return done.stderr


def test_each_unit_checks_all_its_files_before_it_starts():
    units = [path.read_text(encoding="utf-8") for path in CHECK_SETTINGS.parent.glob("*.service.in")]
    assert units
    for unit in units:
        checked = re.search(r"^ExecStartPre=\+?@pkglibexecdir@/copse-check-settings (--server )?(.*)", unit, re.M)
        assert bool(checked[1]) == ("/copse serve" in unit)
        assert checked[2].split() == re.findall(r"^EnvironmentFile=-?(.*)", unit, re.M)


def test_a_setting_that_has_not_arrived_is_named():
    for name, options in ("COPSE_ENDPOINTS", []), ("ETCDCTL_PEERS", []), ("DIRECTORY", []), ("COPSE_NAME", ["--server"]), ("ETCD_NAME", ["--server"]):
        line = name + "=a\n"
        texts = [(line + "X=\xe9\n").encode("latin-1"), line.encode("utf-16"), line.encode("utf-16-le"), line.encode("utf-8-sig")]
        for text in texts + [(before + line).encode() for before in ('X="a\\"\n', 'X="open\n', "X='open\r\n", "X=a\\\n", "# a\\\n")]:
            assert "has not read %s from 0.conf" % name in check(text, options=options)
        assert not check(line.encode(), options=options, **{name: "a"})


def test_a_drop_in_may_unset_a_name_or_replace_the_file():
    assert not check("# caf\xe9's server\nCOPSE_NAME=\"a\"\r\nOTHER=1\nCOPSE_JOIN='b'\n".encode(), options=["--server"])


def test_an_ignored_line_for_another_program_stops_nothing():
    assert not check(b"export ETCDCTL_API=2\n", options=["--server"])
    assert not check(b"export ETCD_NAME=a\n")
    for rest in b"=a,\\\nb", b'="a\nb"', b"":
        assert not check(b"export ETCD_NAME%s\nKEY=/a\n" % rest), rest
    assert "line 2 of" in check(b'export ETCD_NAME="open\nKEY=/a\n')


def test_an_old_systemd_continues_a_comment():
    text = b"KEY=/a\n#OPTIONS=--adopt \\\nOPTIONS=--shared\n"
    assert "line 3 of 0.conf for the rest of a comment" in check(text, systemd=253)
    assert not check(text, systemd=254) and not check(text, systemd="unknown")
    for end in b"\\\n#  --adopt", b"\\\n", b"\\\\", b"\\ ", b"\\\r":
        assert not check(b"#OPTIONS=--shared %s\nKEY=/a\n" % end, systemd=253), end


def test_a_default_of_the_unit_hides_no_lost_file():
    assert "line 2 is not UTF-8" in check(b"KEY=/a\nOPTIONS=caf\xe9\n", KEY="", OPTIONS="")
    assert "line 1 of" in check("OPTIONS=--shared\n".encode("utf-8-sig"), OPTIONS="")
    assert "line 2 is not UTF-8" in check(b"OPTIONS=--check \\\n caf\xe9\n", OPTIONS="")
    assert "null byte" in check(b"# \0\nOPTIONS=--shared\n", OPTIONS="")


def test_only_lines_that_systemd_takes_pass():
    for line in (b"export OPTIONS=--shared", b"export COPSE_NAME=a", b"Environment=A=1", b"EnvironmentFile=/a", b"VALUE: a", b"name: a=b",
                 b"[Service]", b"--check true", b"data-dir=/a", b"1A=b", b"=b", b"# a\rexport A=1"):
        for lines in with_odd_one(line, b"A='a'", b'B="b"'):
            for options in [], ["--server"]:
                assert "line %d of 0.conf" % (lines.index(line) + 1) in check(b"\n".join(lines), options=options, COPSE_NAME="a")


def test_a_value_may_have_several_lines():
    for value in b"'a\nb c'", b'"a\\"\nb c"', b"a \\\nb c", b"'a' \"\nb c\"", b"it's", b"'a\\'", b"a\\\\", b'a"b':
        assert not check(b" OPTIONS = %s\r\nX=1\n" % value), value
        assert "line %d of" % (2 + value.count(b"\n")) in check(b"OPTIONS=%s\nexport X=1\n" % value), value
    assert "line 2 of" in check(b"OPTIONS='open\nVALUE=a\n", VALUE="")
    assert not check(b"OPTIONS='open\n\n")


def test_an_open_quote_swallows_no_setting():
    for text, line in ((b'VALUE="a\nOPTIONS="--ttl 5"\n', 3), (b"VALUE='a\r\n\r\nOPTIONS=''\r\n", 4), (b'VALUE="a\nOPTIONS=--check "b"\n', 3),
                       (b'VALUE="a\nOPTIONS=--shared\n# not "this"\n', 3), (b'VALUE="a\n# a comment\nOPTIONS="b\nc"\n', 4)):
        error = check(b"KEY=/a\n" + text)
        assert "line %d of 0.conf" % line in error and "begins on line 2." in error, text
    for value in b'"a\nB=c"', b'"YWJj\nYWI=" \r', b"'a\nB=\"c\" d'", b'"a\nB=\\"c\\""', b'"a\nb"c', b'"a=1,\\\nb=2,"\\\nc=3':
        assert not check(b"VALUE=%s\nOPTIONS='a'b\n" % value), value


def test_a_missing_tool_fails_the_check():
    tools = "awk", "cut", "grep", "head", "sed", "tr"
    for missing in *tools, None:
        with tempfile.TemporaryDirectory() as path:
            for tool in set(tools) - {missing}:
                os.symlink(shutil.which(tool), os.path.join(path, tool))
            error = check(b"KEY=/a\n", PATH=path)
            assert "Install %s." % missing in error if missing else not error
            assert not check(None, PATH=path)


def test_each_file_counts():
    for texts in with_odd_one(b"X=\xe9\n", b"", None):
        assert "%d.conf" % texts.index(b"X=\xe9\n") in check(*texts)


def test_what_systemd_reads_passes():
    assert not check("\ufeff# COPSE_A=1\r\n\r\nX=caf\xe9 \U0001f333\r\n".encode())
    assert not check(b" # COPSE_A=caf\xe9\n;COPSE_B=1\nMY_COPSE_C=COPSE_D=\nCOPSE_E=\nX='a\nY=b'\n", COPSE_E="")


if __name__ == "__main__":
    sys.exit(run())
