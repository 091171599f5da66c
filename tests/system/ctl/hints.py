#!/usr/bin/env python3
# suites: quick release-address
"""A new user's first guesses get hints. Each hint is pasted into a shell, with its placeholders filled in."""
import json
import pathlib
import re
import sys

from lib.background import Background
from lib.harness import run, wait_for
from lib.member import Member, copse, environment
from lib.paste import AWKWARD, Shell, commands_in
from lib.plain_program import plain_program
from system.rollout.helpers.machines import on_a_terminal
from system.ctl.helpers.meddler import Stepper


def hints(m, message, **placeholders):
    """The commands in backticks, for the server m."""
    return [" ".join(["copse --endpoints", m.url, *(placeholders.get(word, word) for word in line.split())])
            for line in re.findall("`copse (?!help)(.*?)`", message)]


def test_commands_that_do_not_exist(shell, m):
    def pasted(guess, key="/app/port"):
        status, said = copse("etcdctl", guess)
        assert status == 3 and re.fullmatch(r"No help topic for '%s'(; did you mean \w+\?)?\n" % guess, said)
        assert not hints(m, copse("user", guess)[1])
        said = m.ctl(guess, key, status=3).stderr
        assert "did you mean" not in said
        command = "echo elected" if key == "/leader" else "printenv port"
        return [shell.types(line).stdout for line in hints(m, said, KEY=key, DIR="/app", TIME="9000", COMMAND=command,
                                                           FILE=m.dir + "/saved")]
    m.ctl("set", "/app/port", "80")
    assert pasted("env") == ["port=80\n", "80\n"]
    assert pasted("exec") == ["80\n"]
    saved = pathlib.Path(m.dir, "saved")
    assert pasted("snapshot") and saved.stat().st_size > 0
    assert pasted("refresh") and re.fullmatch(r'/app/port\t\d{4}\t"80"\n', *pasted("ttl"))
    m.ctl("set", "/app/port", "80")
    assert pasted("expire") and re.fullmatch(r'/app/port\t\d{4}\t"80"\n', *pasted("ttl"))
    status, elected = pasted("leader", "/leader")
    assert "leader" in status and [elected] == pasted("elect", "/leader") == ["elected\n"]
    assert pasted("unlock") and not m.node("/app/port")


def test_options_and_files_that_belong_to_another_command(shell, m):
    def pasted(*words, **placeholders):
        line = hints(m, m.ctl(*words, status=1).stderr, **placeholders)[0]
        return shell.types(line).stdout
    m.ctl("mset", "/other/b", "1")
    m.ctl("set", "/other/a", "2")
    for words in ["-t"], ["--time", "/other"], ["/other", "-lt"]:
        assert re.findall(r"(?m)^/other/\w", pasted("ls", *words, DIR="/other")) == ["/other/a", "/other/b"]
    for words in ["--refresh", "--ttl", "9", "/other/a"], ["/other/a", "v", "--refresh"]:
        assert pasted("set", *words, TIME="9000", KEY="/other/a") == "2\n" and m.node("/other/a")["ttl"] > 9
    for name, words in ("c", ["--if-absent", "/other/c", "v"]), ("d", ["/other/d", "v", "--nx"]):
        assert pasted("set", *words, KEY="/other/" + name, VALUE="new") == "new\n"
    for kind, text in ("yaml", "port: 80"), ("json", '{"port": 80}'), ("env", "port=80"):
        file = pathlib.Path(m.dir, "app." + kind)
        file.write_text(text, encoding="ascii")
        assert pasted("import", str(file), DIR="/" + kind) is not None and m.get("/%s/port" % kind) == "80"


def test_commands_of_redis(shell, m):
    def pasted(guess):
        said = m.ctl(guess, status=3).stderr
        assert "did you mean" not in said
        return [shell.types(line).stdout for line in hints(m, said, KEY="/redis/k", VALUE="5", DIR="/redis/jobs", JOB="job")]
    assert pasted("setnx") == ["5\n"] and pasted("decr") == ["4\n"] and pasted("mget") == ["4\n4\n"]
    for guess in "rpush", "lpop", "enqueue":
        assert pasted(guess) == ["job\n", "job\n"]


def test_a_refresh_removes_a_ttl_only_with_0(_, m):
    m.ask("PUT", "/v2/keys/k", "value=p%E4ss+%2B%25&ttl=3600")
    assert "needs --ttl" in m.ctl("update", "--refresh", "/k", status=1).stderr and "ttl" in m.node("/k")
    m.ctl("update", "-q", "--refresh", "--ttl", "0", "/k")
    assert "ttl" not in m.node("/k") and m.ask("GET", "/v2/keys/k?raw").body == b"p\xe4ss +%"
    assert "Key not found" in m.ctl("update", "--refresh", "--ttl", "0", "/none", status=4).stderr and not m.node("/none")
    with Stepper(m) as gateway:
        gateway.before("PUT /v2/keys/k", lambda: m.put("/k", "newer")).ctl("update", "--refresh", "--ttl", "0", "/k", status=4)
    assert m.get("/k") == "newer"


def test_a_get_of_a_directory_names_its_json(shell, m):
    m.put("/as-json/k", "1")
    for option in ["-r"], ["--json"], []:
        said = m.ctl("get", *option, "/as-json", status=1).stderr
        [line] = [line for line in hints(m, said, DIR="/as-json") if "pull" in line]
        assert json.loads(shell.types(line).stdout) == {"k": "1"}


def test_only_a_copy_onto_a_tree_names_replace(_, m):
    m.ctl("mset", "/from/k", "1", "/onto/k", "2")
    assert "--replace" in m.ctl("cp", "-r", "/from", "/onto", status=4).stderr
    for words in ["mv", "/from", "/onto"], ["cp", "/from/k", "/onto"]:
        assert "--replace" not in m.ctl(*words, status=4).stderr


def test_etcdctl_keeps_its_suggestions(*_):
    for guess in "env", "refresh", "ttl", "snapshot":
        assert copse("etcdctl", guess) == (3, "No help topic for '%s'\n" % guess)
    for guess, similar in ("expire", "export"), ("leader", "render"), ("unlock", "lock"), ("enqueue", "queue"):
        assert copse("etcdctl", guess) == (3, "No help topic for '%s'; did you mean %s?\n" % (guess, similar))


def test_options_of_other_programs(_, m):
    def corrected(line, guess):
        page = copse("etcdctl", line.split()[0], "--help")[1]
        assert ("`" in copse("etcdctl", *(line % guess).split())[1].replace(page, "")) == line.startswith("lock")
        said = m.ctl(*(line % guess).split(), status=1).stderr
        return (line % re.match("Error:  (?:unknown option %s|-n takes a number.*); `(.*?)`" % guess, said)[1]).split()
    m.put("/tree/d/k")
    for line, guess in ("ls %s /tree", "-R"), ("ls /tree %s", "-R"), ("ls %s /tree", "-lR"):
        assert m.ctl(*corrected(line, guess)).stdout == "/tree/d\n/tree/d/k\n"
    with Background(m.ctl_words("lock", "--ttl", "1h", "/held", "--", "sh", "-c", "echo acquired; exec sleep 1000")) as holder:
        holder.says("acquired")
        for line, guess in ("lock %s /held -- true", "-n"), ("lock /held %s -- true", "-n"), ("lock %s /held -- true", "--nonblock"):
            m.ctl(*corrected(line, guess), status=75)
    assert m.ctl("lock", "n", "--", "echo", "-n", "ran").stdout == "ran"


def test_register_with_a_command(shell, m):
    said = m.ctl("register", "/up", "a:80", "--", "sleep", "1", status=1).stderr
    line, = hints(m, said, KEY="/up", VALUE="a:80", COMMAND="copse --endpoints %s get /up" % m.url)
    assert "quotes" not in said and shell.types(line).stdout == "a:80\n" and not m.node("/up")
    for line in "register /up a b", "register -- /up a b", "set /up a -- b":
        assert "in quotes: 'a b'" in m.ctl(*line.split(), status=1).stderr


def test_watch_with_a_command(shell, m):
    words = "watch", "--after-index", str(m.put("/watched")), "/watched"
    m.put("/watched", "new")
    done = m.ctl(*words, "--", "sh", "-c", "true", status=1)
    assert done.stdout == "" and not hints(m, m.ctl(*words, "/other", status=1).stderr)
    line, = hints(m, done.stderr, KEY="/watched", COMMAND="echo has run")
    for guess in "watch --exec true /watched", "watch /watched --exec true", "watch --exec=true /watched":
        assert hints(m, m.ctl(*guess.split(), status=1).stderr, KEY="/watched", COMMAND="echo has run")[0] == line
    with Background(["sh", "-c", "exec " + line], env=shell.env) as watcher:
        wait_for(lambda: m.put("/watched") and "has run" in watcher.text(), "the command does not run")


def test_restore_says_that_it_has_only_made_a_directory(shell, m):
    def restore(*words):
        return on_a_terminal([m.ctl_words()[0], *words], cwd=shell.home, env=environment())
    m.put("/saved")
    m.ctl("backup", AWKWARD, cwd=shell.home)
    for source, target in (AWKWARD, "first"), ("first", "second"):
        status, said = restore("restore", source, "--data-dir", target)
        service, export = commands_in(said)
        assert status == 0 and "only made a data directory" in said
        assert "Stop all members" in shell.types(service).stdout and '"/saved"' in shell.types(export).stdout
    assert "changed no running server" in shell.types("copse restore first").stderr
    for option in "--data-dir fourth", "--name fifth":
        assert not shell.types("copse restore first " + option).stderr
    status, said = restore("restore", "first")
    assert status == 2 and "only made" not in said


if __name__ == "__main__":
    Member.program = plain_program()
    with Shell() as typed_into, Member() as member:
        failed = run(args=[typed_into, member])
    sys.exit(failed)
