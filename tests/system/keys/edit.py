#!/usr/bin/env python3
# suites: address release
"""edit, with shell scripts as editors."""
import contextlib
import os
import pathlib
import pty
import shlex
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member, copse, environment
from lib.relay import Relay
from system.ctl.helpers.meddler import Meddler, Stepper, refusing
from system.ctl.helpers.typist import CTRL_D, Typist

ARMORED = "-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n-----END AGE ENCRYPTED FILE-----\n"


class Desk:
    """A server, and a TMPDIR with a blank in its name. In an editor's script, `ctl` is a client of that server."""

    def __init__(self, member, top):
        self.m, self.top, self.drafts = member, top, top / "t mp"
        self.drafts.mkdir()

    def variables(self, script, **more):
        (self.top / "editor").write_text('cd "%s"; ctl() { %s "$@" >/dev/null; }\n%s\n' % (self.top, shlex.join(self.m.ctl_words()), script))
        return environment(**{"VISUAL": "", "EDITOR": "sh %s/editor" % self.top, "TMPDIR": str(self.drafts), **more})

    def edit(self, key, script, status=0, **more):
        """Returns the messages. Nothing may be left behind."""
        said = self.m.ctl("edit", key, status=status, env=self.variables(script, **more)).stderr
        assert not list(self.drafts.iterdir()), said
        return said

    def refuses(self, key, text, status, before="", after="", **more):
        """Types TEXT, which must end up in a file that the error names. Returns the messages."""
        script = '%s\nprintf %%s %s >"$1"\n%s' % (before, shlex.quote(text), after)
        said = self.m.ctl("edit", key, status=status, env=self.variables(script, **more)).stderr
        [kept] = self.drafts.glob("*/*")
        assert kept.read_text() == text and str(kept) in said, said
        kept.unlink()
        kept.parent.rmdir()
        return said


@contextlib.contextmanager
def desk():
    with Member() as m, tempfile.TemporaryDirectory() as top:
        yield Desk(m, pathlib.Path(top))


def test_the_text_is_stored_with_its_ttl_and_nobody_else_can_read_the_file():
    with desk() as d:
        d.m.ctl("set", "--ttl", "1h", "/app/a.conf", "old")
        created = d.m.node("/app/a.conf")["createdIndex"]
        assert d.edit("app//a.conf", 'stat -c %a "$1" "${1%/*}" >seen; echo "${1##*.}" >>seen; cat "$1" >>seen; cp "$1" "$1~"; echo new >"$1"') == ""
        node = d.m.node("/app/a.conf")
        assert (node["value"], node["createdIndex"]) == ("new", created) and 3000 < node["ttl"] <= 3600
        assert (d.top / "seen").read_text().split() == ["600", "700", "conf", "old"]


def test_only_a_harmless_suffix_reaches_the_name_of_the_file():
    with desk() as d:
        for key, name in ("/a.mp3", "value.mp3"), ("/a.d/k", "value"), ("/a.$(b)", "value"), ("/a." + "x" * 300, "value"):
            d.edit(key, 'printf %s "${1##*/}" >"$1"')
            assert d.m.ctl("get", key).stdout == name + "\n"


def test_visual_wins_and_may_have_arguments_under_both_names():
    with desk() as d:
        d.m.put("/k", "a")
        d.edit("/k", "exit 1", VISUAL="sed -i 's/a/b c/'")
        assert d.m.get("/k") == "b c" and "ttl" not in d.m.node("/k")
        assert "VISUAL" in copse("etcdctl", "help", "edit")[1]


def test_a_line_end_stays_as_it_was():
    with desk() as d:
        for n, (old, saved, stored) in enumerate([("a\n", "b\n", "b\n"), ("a", "b\nc\n", "b\nc"), ("a\n", "b", "b"), (None, "b\n", "b"),
                                                  (None, "b\nc\n", "b\nc\n"), ("a\r\nb", "c\r\nb\r\n", "c\r\nb"),
                                                  ("a\r\n", "b\r\n", "b\r\n"), ("a\r", "b\r\n", "b\r")]):
            if old is not None:
                d.m.ctl("set", "/%d" % n, old)
            d.edit("/%d" % n, "printf '%s' >\"$1\"" % saved)
            assert d.m.get("/%d" % n) == stored


def test_an_unchanged_or_empty_text_is_not_written():
    with desk() as d:
        index = d.m.put("/k", "a")
        wait_for(lambda: "returned at once" in d.edit("/k", ":"), "the hint")
        assert d.edit("/k", 'sleep 2; echo >>"$1"') == "Nothing was written, because the text is unchanged.\n"
        assert d.edit("/k", ': >"$1"') == "Nothing was written, because the text is empty.\n"
        assert "unchanged" in d.edit("/missing", ":")
        assert d.m.index() == index


def test_nobodys_change_is_overwritten():
    with desk() as d:
        d.m.ctl("set", "--ttl", "1h", "/k", "old")
        d.edit("/k", 'ctl update --refresh --ttl 5h /k; echo beat >"$1"')
        assert d.m.get("/k") == "beat" and d.m.node("/k")["ttl"] > 3600
        assert "somebody else" in d.refuses("/k", "mine", 4, "ctl set /k theirs") and d.m.get("/k") == "theirs"
        assert "removed" in d.refuses("/k", "mine", 4, "ctl rm /k")
        assert "somebody else" in d.refuses("/k", "mine", 4, "ctl mk /k ''") and d.m.get("/k") == ""
        assert d.refuses("/new", "mine", 1, "ctl mkdir /new").count("Error: ") == 1


def test_a_change_just_before_the_write_is_noticed():
    def interfere(data):
        if b'"leases"' in data and (d.top / "saved").exists():  # the last response before the write
            (d.top / "saved").unlink()
            d.m.ctl(*words)
        return data
    with desk() as d, Relay(d.m.address, interfere) as relay:
        for words, status, value in (["update", "--refresh", "--ttl", "1h", "/k"], 0, "mine"), (["set", "/k", "theirs"], 4, "theirs"):
            d.m.put("/k", "old")
            done = d.m.ctl("--endpoints", relay.url, "edit", "/k", status=status, env=d.variables('echo mine >"$1"; touch saved'))
            assert done.stderr.count("Error: ") == (status != 0)
            assert d.m.get("/k") == value and not (d.top / "saved").exists()


def test_the_write_gives_up_if_the_key_is_refreshed_before_each_attempt():
    def refresh(line):
        if line.startswith("POST /v2/txn"):
            d.m.ask("PUT", "/v2/keys/k", "refresh=true&ttl=3600")
    with desk() as d, Meddler(d.m, refresh) as gateway:
        d.m.put("/k", "old")
        assert "nothing was written" in gateway.ctl("edit", "/k", status=4, env=d.variables('echo mine >"$1"')).stderr
        assert d.m.get("/k") == "old"


def test_a_failed_read_before_the_write_is_no_change_of_the_key():
    def refuse_after_saving(line):
        return (403, "") if line.startswith("GET /v2/keys") and (d.top / "saved").exists() else None
    with desk() as d, Meddler(d.m, refuse_after_saving) as gateway:
        d.m.put("/k", "old")
        said = gateway.ctl("edit", "/k", status=4, env=d.variables('echo mine >"$1"; touch saved')).stderr
        assert said.count("Error: ") == 1 and "Your text is in" in said and d.m.get("/k") == "old"


def test_a_list_of_leases_may_be_forbidden_but_must_not_fail():
    with desk() as d:
        d.m.put("/k", "old")
        for http_status, status, value in (500, 4, "old"), (403, 0, "mine"):
            with refusing(d.m, "GET /v2/leases", response=(http_status, "")) as gateway:
                gateway.ctl("edit", "/k", status=status, env=d.variables('echo mine >"$1"'))
            assert d.m.get("/k") == value


def test_what_push_refuses_is_refused():
    with desk() as d:
        d.m.ctl("mset", "--", "/a.json", "{}", "/a.txt", "{}", "/secret", ARMORED)
        index = d.m.index()
        assert "/a.json:2: " in d.refuses("/a.json", '{"a": 1,\n"b" 2}', 1)
        assert "no values" in d.refuses("/new.yaml", "# a: 1", 1)
        assert "plain text" in d.refuses("/secret", "hunter2", 1)
        assert d.m.index() == index
        d.edit("/a.json", """echo '{"a": 1}' >"$1" """)
        d.edit("/a.txt", 'echo { >"$1"')
        d.edit("/secret", 'sed -i s/YWdl/bmV3/ "$1"')
        assert d.m.index() == index + 3


def test_at_a_terminal_a_refused_text_can_be_corrected():
    with desk() as d:
        ours, theirs = pty.openpty()
        script = """if [ -s "$1" ]; then echo '1}' >>"$1"; else echo '{"a":' >"$1"; fi"""
        os.write(ours, b"\n")
        subprocess.run(d.m.ctl_words("edit", "/a.json"), env=d.variables(script), stdin=theirs, stderr=theirs, timeout=PATIENCE_S, check=True)
        assert d.m.get("/a.json") == '{"a":\n1}\n' and not list(d.drafts.iterdir())
        os.close(ours)
        os.close(theirs)


def test_at_a_terminal_vi_is_the_default_and_the_question_can_be_declined():
    with desk() as d:
        (d.top / "vi").write_text('#!/bin/sh\necho { >"$1"\n')
        (d.top / "vi").chmod(0o755)
        env = d.variables("", EDITOR="", PATH="%s:%s" % (d.top, os.environ["PATH"]))
        with Typist(d.m.ctl_words("edit", "/a.json"), env=env) as user:
            assert user.sees("Press Enter").types(CTRL_D).sees("Your text is in").ended() == 1
        for redirection in "</dev/null", "2>/dev/null":  # nobody could answer the question, or see it
            with Typist(["sh", "-c", 'exec "$@" ' + redirection, "sh", *d.m.ctl_words("edit", "/a.json")], env={**env, "EDITOR": "vi"}) as user:
                assert user.ended() == 1 and "Press Enter" not in user.screen
        assert d.m.get("/a.json") is None


def test_ctrl_c_is_left_to_the_editor():
    with desk() as d:
        subprocess.run(d.m.ctl_words("edit", "/k"), env=d.variables('trap : INT; kill -INT 0; echo typed >"$1"'), start_new_session=True,
                       timeout=PATIENCE_S, check=True)
        assert d.m.get("/k") == "typed"


def test_no_failure_loses_typed_text():
    with desk() as d:
        index = d.m.put("/k", "old")
        assert "has failed" in d.refuses("/k", "mine", 1, after="exit 3")
        d.refuses("/k", "mine", 4, COPSE_FENCE="/lost@1")
        assert "has failed" in d.edit("/k", "", 1, EDITOR="/no/such/editor")
        for script, name in ('echo mine >"$1.swp"; kill -9 $$', "value.swp"), ('head -c 11000000 /dev/zero >"$1"', "value"):
            said = d.m.ctl("edit", "/k", status=1, env=d.variables(script)).stderr
            [kept] = d.drafts.glob("*/*")
            assert kept.name == name and str(kept.parent) in said
            kept.unlink()
        assert d.m.index() == index


def test_a_file_that_cannot_be_stored_is_an_error():
    with desk() as d:
        index = d.m.index()
        assert "No such file" in d.edit("/new", 'rm "$1"', 1)
        for text in r"caf\351", r"a\0":
            assert "UTF-8" in d.m.ctl("edit", "/new", status=1, env=d.variables("printf '%s' >\"$1\"" % text)).stderr
            [kept] = d.drafts.glob("*/*")
            kept.unlink()
        # JSON needs six bytes for each of these control characters.
        for size, reason in (11000000, "smaller than 10 MiB"), (2000000, "text is too large"):
            said = d.m.ctl("edit", "/new", status=1, env=d.variables('head -c %d /dev/zero | tr "\\0" "\\1" >"$1"' % size)).stderr
            [kept] = d.drafts.glob("*/*")
            assert reason in said and kept.stat().st_size == size
            kept.unlink()
        assert d.m.index() == index


def test_a_value_that_does_not_fit_on_the_disk_opens_no_editor():
    with desk() as d:
        d.m.put("/k", "x" * 5000)
        done = subprocess.run(["sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "sh", *d.m.ctl_words("edit", "/k")],
                              env=d.variables("touch ran"), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 1 and "File too large" in done.stderr
        assert not (d.top / "ran").exists() and not list(d.drafts.iterdir())


def test_a_reader_keeps_the_text_and_a_writer_needs_only_that_key():
    with desk() as d:
        d.m.put("/app/k", "old")
        d.m.enable_accounts(ann=(["/app/k"], ["/app/k"]), bob=(["/app/k"], []))
        d.m.user = "bob:bobpw"
        d.refuses("/app/k", "mine", 4)
        d.m.user = "ann:annpw"
        d.edit("/app/k", 'echo new >"$1"')
        assert d.m.get("/app/k") == "new"


def test_what_cannot_be_edited_opens_no_editor():
    with desk() as d:
        d.m.ctl("mset", "/dir/k", "\ufffd", "/latin", "p\udce4ss")
        assert d.m.ask("POST", "/v2/leases/lock?ttl=600&value=me").status == 201
        for key, status, reason in ("/dir", 1, "directory"), ("/", 1, "directory"), ("/latin", 1, "UTF-8"), ("/lock", 1, "running lock"), \
                                   ("/dir/k/below", 4, "104"), ("", 1, "usage"):
            assert reason in d.edit(key, "touch ran", status)
        d.m.put("/nul", "a%00b")
        for words, reason in (["edit", "/nul"], "UTF-8 text"), (["edit", "/\udcff"], "name of the key"), (["edit"], "usage"), \
                             (["-o", "json", "edit", "/k"], "no --output"):
            assert reason in d.m.ctl(*words, status=1, env=d.variables("touch ran")).stderr
        said = d.edit("/k", "touch ran", 1, TMPDIR="/no/such")
        assert "TMPDIR" in said and said.count("\n") == 1
        assert "needs a terminal" in d.edit("/k", "", 1, EDITOR="")
        assert not (d.top / "ran").exists()
        d.edit("/dir/k", 'echo x >>"$1"')
        assert d.m.get("/dir/k") == "\ufffdx"


def test_a_filter_keeps_the_ttl_and_runs_again_after_a_change():
    with Member() as m, Stepper(m) as gateway:
        m.put("/n", "5&ttl=3600")
        gateway.before("POST /v2/txn", lambda: m.put("/n", "10&ttl=3600"))
        gateway.ctl("edit", "/n", "--", "sh", "-c", "read -r n && echo $((n + 1))")
        assert m.get("/n") == "11" and m.node("/n")["ttl"] > 600
        m.ctl("edit", "/new", "--", "echo", "first")
        assert m.get("/new") == "first"


def test_a_bad_filter_changes_nothing():
    with Member() as m:
        index = m.put("/c.json", "[1]")
        for script in "echo [2]; exit 3", "true", "echo [", r"printf '\351'":
            m.ctl("edit", "/c.json", "--", "sh", "-c", script, status=1)
        for words in ["--"], ["sed", "s/1/2/"], ["--", "no-such-program"]:
            m.ctl("edit", "/c.json", *words, status=1)
        m.ctl("edit", "/c.json", "--", "cat")
        assert m.index() == index
        m.ctl("edit", "/c.json", "--", "sh", "-c", '"$@" rm -q /c.json; echo [2]', "sh", *m.ctl_words(), status=4)
        assert not m.node("/c.json")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
