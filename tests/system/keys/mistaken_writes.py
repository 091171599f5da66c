#!/usr/bin/env python3
# suites: address release
"""A slip that would write something else than was meant is refused, a harmless one gets one line of warning, and a correct command gets
none. Also ls -l, update --refresh, mkdir -p, and input that is too long."""
import json
import os
import pty
import re
import select
import subprocess
import sys
import tempfile
import threading

from lib.background import Background
from lib.harness import PATIENCE_S, run, wait_for
from lib.member import Member, NamedEtcd, copse, environment
from lib.mock import Mock
from lib.plain_program import plain_program


def etcdctl(m, *words, **how):
    return subprocess.run([m.dir + "/etcdctl", *m.ctl_words(*words)[1:]], capture_output=True, text=True, env=environment(), check=True, **how)


def check_warning(done, advice):
    assert re.fullmatch("Warning: .*\n", done.stderr) and advice in done.stderr, done


def with_input(m, stdin, *words):
    return subprocess.run(m.ctl_words(*words), stdin=stdin, capture_output=True, text=True, env=environment(), check=False)


def test_a_word_for_standard_input_is_refused_beside_input(m):
    index = m.put("/w", "old")
    for word in "-", "--stdin", "--file":
        for command, key in ("set", "/w"), ("update", "/w"), ("mk", "/w-new"):
            assert "leave the word out" in m.ctl(command, key, word, input="piped", status=1).stderr
            with open(__file__, encoding="utf-8") as file:
                assert with_input(m, file, command, key, word).returncode == 1
    assert m.index() == index


def test_a_removal_refuses_two_final_slashes(m):
    m.ctl("mset", "/two/a/k", "1", "/two/b/k", "1", "/two/c/k", "1")
    m.ctl("mkdir", "/two/empty")
    for words in (["rm", "-r", "/two//"], ["rm", "-rf", "/two///"], ["rm", "-r", "/two/a", "/two//"], ["rmdir", "/two/empty//"],
                  ["rm", "-r", "--match", "a", "/two//"], ["rm", "-r", "--dry-run", "/two//"]):
        assert "ends in two slashes" in m.ctl(*words, status=1).stderr
    assert m.ctl("ls", "--sort", "/two//").stdout.split() == ["/two/a", "/two/b", "/two/c", "/two/empty"]
    m.ctl("rm", "-r", "/two/a/", "//two//b")
    etcdctl(m, "rm", "-r", "/two/c//")
    assert m.ctl("ls", "/two").stdout == "/two/empty\n"


def test_a_dash_is_a_value_after_two_dashes_or_without_input(m):
    for done in (m.ctl("set", "/w", "--", "-", input="text"), etcdctl(m, "set", "/w", "-", input="text"),
                 with_input(m, subprocess.DEVNULL, "set", "/w", "-")):
        assert (done.stdout, done.stderr) == ("-\n", ""), done


def test_mset_takes_a_dash_as_set_does(m):
    index = m.put("/w", "old")
    for words in "/w -", "/other 1 /w -", "/w - -- /other -1":
        assert "`copse set KEY`" in m.ctl("mset", *words.split(), input="piped", status=1).stderr
    assert m.index() == index
    m.ctl("mset", "--", "/w", "-", input="piped")
    assert with_input(m, subprocess.DEVNULL, "mset", "/other", "-").returncode == 0
    assert (m.get("/w"), m.get("/other")) == ("-", "-")


def test_an_option_of_ours_is_a_value_only_after_two_dashes(m):
    for word, advice in ("--dry-run", "no dry run"), ("--raw", "leave the option out"), ("--debug", "before the key"), ("-u", "before the key"):
        index = m.put("/option", "old")
        for command in "set", "mk", "update", "register":
            done = with_input(m, subprocess.DEVNULL, command, "/option", word)
            assert done.returncode == 1 and advice in done.stderr and m.index() == index, done
        for done in m.ctl("set", "/option", "--", word), etcdctl(m, "set", "/option", word):
            assert (done.stdout, done.stderr) == (word + "\n", ""), done
    assert "sesame" not in m.ctl("set", "/option", "--username=ann:sesame", status=1).stderr


def test_the_options_of_other_programs_are_values(m):
    for word in "--verbose", "--port=80", "-5", "--timeout=30s --retries=3", "--debug --port 80":
        done = m.ctl("set", "/flags", word, input="not read")
        assert (done.stdout, done.stderr) == (word + "\n", ""), done


def test_updatedir_erases_no_value(m):
    index = m.put("/file", "old")
    for env in environment(), environment(COPSE_FENCE="/file@%d" % index):
        for words in "/file", "--ttl 600 /file":
            assert "no directory" in m.ctl("updatedir", *words.split(), env=env, status=1).stderr and m.index() == index
    with NamedEtcd() as etcd:
        etcd.put("/file", "old")
        assert not etcdctl(m, "--endpoints", etcd.url, "updatedir", "/file").stderr and not etcd.node("/file").get("value")
    m.put("/file", "")
    m.put("/folder/k")
    for key in "/file", "/folder":
        assert not m.ctl("updatedir", "--ttl", "600", key).stderr and m.node(key)["ttl"] > 0


def test_only_the_latest_value_leads_to_a_refusal(m):
    """The member's own copy still has a value, where the majority has a directory. If it may not be read, the write is sent too."""
    def answer(request):
        if request.command == "GET" and "quorum=true" not in request.path:
            request.reply(200, '{"action":"get","node":{"key":"/k","value":"old"}}')
        elif request.command == "GET" and is_denied:
            request.reply(401, '{"errorCode":110,"message":"The request requires user authentication"}')
        else:
            methods.append(request.command)
            request.reply(200, '{"action":"update","node":{"key":"/k","dir":true}}')
    for is_denied in False, True:
        methods = []
        with Mock(answer) as server:
            assert not m.ctl("--endpoints", server.url, "updatedir", "/k").stderr and methods[-1] == "PUT"


def test_a_failed_read_stops_the_write_only_if_no_time_is_left(m):
    """A member that is cut off refuses the read at once, but holds a write until it has a leader. One that has paused is silent."""
    def answer(request):
        methods.append(request.command)
        if request.command != "GET":
            request.reply(200, '{"action":"update","node":{"key":"/k","dir":true}}')
        elif is_silent:
            request.rfile.read()  # until the client has given up
        else:
            request.reply(500, '{"errorCode":300,"message":"Raft Internal Error","cause":"etcdserver: no leader","index":0}')

    def writes(*options, status=None):
        m.ctl("--endpoints", server.url, *options, "updatedir", "/k", status=status)
        return "PUT" in methods

    methods = []
    with Mock(answer) as server:
        is_silent = True
        assert not writes("--total-timeout", "200ms", status=4)
        wait_for(lambda: writes("--timeout", "200ms"), "a write after the silence")  # on a busy machine, even connecting can time out
    methods = []
    with Mock(answer) as server:
        is_silent = False
        assert writes(status=0)


def test_incr_names_the_line_end(m):
    m.ctl("set", "/count", input="5\n")
    assert "line end" in m.ctl("incr", "/count", status=4).stderr
    m.ctl("set", "/count", "5")
    assert m.ctl("incr", "/count").stdout == "6\n"


def test_a_url_in_the_place_of_a_key_is_refused(m):
    index = m.put("/source", "1")
    urls = m.url + "/v2/keys/a", m.url.replace("http", "https") + "/v2/keys/a"
    for url in urls:
        for words in ["set", url, "1"], ["get", url], ["ls", url], ["rm", url], ["cp", "/source", url], ["mv", "/source", url]:
            assert "only what follows /v2/keys" in m.ctl(*words, status=1).stderr
        for words in ["get", "/source", url], ["get", "/source", "/source", url], ["export", "/source", url]:
            assert "only what follows /v2/keys" in m.ctl(*words, status=1).stderr
    assert m.index() == index and not etcdctl(m, "set", urls[0], "1").stderr
    for key in m.url + "/page", "/mirror/v2/keys/a":
        assert not m.ctl("set", key, urls[0]).stderr
        assert m.ctl("get", "/source", key).stdout == "1\n%s\n" % urls[0]


def test_a_star_is_no_pattern(m):
    m.put("/sessions/1")
    for env in environment(), environment(COPSE_FENCE="/sessions/1@%d" % m.index()):
        for words in "-rf /sessions/*", "/sessions/*":
            assert "* is no pattern" in m.ctl("rm", *words.split(), env=env, status=4).stderr
        for words in "-f /sessions/*", "-rf /sessions/*.example.com":
            check_warning(m.ctl("rm", *words.split(), env=env), "* is no pattern")
    m.put("/sessions/*")
    assert not m.ctl("rm", "-rf", "/sessions/*").stderr and m.node("/sessions/1")


def test_an_endpoint_with_the_path_of_the_keys_is_refused(m):
    index = m.index()
    for path, key in ("/v2/keys", "/v2/keys/a"), ("/v2/keys/", "/v2/keys/a"), ("/v2/keys/app", "/app/v2/keys/a"):
        done = m.ctl("--endpoints", m.url + path, "set", "/a", "1", status=1)
        assert done.stderr == "Error:  remove %s from the endpoint. With it, /a would mean the key %s.\n" % (path, key)
    assert m.index() == index and not etcdctl(m, "--endpoints", m.url + "/v2/keys", "set", "/a", "1").stderr
    assert "from the endpoint" not in m.ctl("--endpoints", m.url + "/v2/keystore", "get", "/a", status=None).stderr


def test_a_command_says_that_it_waits_for_the_terminal(m):
    for words, typed in ("set /typed", b"text\n"), ("txn", b'{"then": [{"action": "set", "key": "/t", "value": "1"}]}\n'):
        ours, theirs = pty.openpty()
        with subprocess.Popen(m.ctl_words(*words.split()), stdin=theirs, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                              env=environment()) as client, open(ours, "wb", buffering=0) as keyboard:
            os.close(theirs)
            assert select.select([client.stderr], [], [], PATIENCE_S)[0] and "Ctrl-D" in client.stderr.readline()
            keyboard.write(typed + b"\x04")
            assert client.wait(PATIENCE_S) == 0 and not client.stderr.read()
    assert m.get("/typed") == "text\n" and not m.ctl("set", "/typed", input="piped").stderr


def test_words_of_other_programs_point_to_ours(m):
    for line in "--host h get /a", "--host=h --port 1 ls", "--no-sync --address h:1 member list":
        status, text = copse(*line.split())
        assert status == 2 and re.fullmatch(r"Error:  unknown option --\w+; did you mean --endpoints HOST:PORT\?\n", text), (status, text)
    assert "--endpoints" in m.ctl("get", "--host", "h", "/a", status=1).stderr and "--address" in copse("--host", "h")[1]
    for word, meant in {**dict.fromkeys(["tree", "find", "grep", "keys"], "ls -r -l"), "copy": "cp", "rename": "mv"}.items():
        assert "did you mean %s?" % meant in m.ctl(word, "/", status=3).stderr
    for line in "get -r /", "get / --recursive":
        assert "`copse ls -r -l`" in m.ctl(*line.split(), status=1).stderr


def test_short_options_can_be_joined(m):
    after = m.put("/joined/d/k", "v")
    for line in "-lr /joined", "/joined -rl", "-rl -o simple /joined", "-qr /joined -ll", "/joined -lr true":
        assert m.ctl("ls", *line.split()).stdout == m.ctl("ls", "-l", "-r", "/joined").stdout, line
    with Background(m.ctl_words("watch", "-rf", "--after-index", str(after), "/joined")) as client:
        for value in "first", "second":
            m.put("/joined/d/k", value)
            client.says(value)
    for line, unknown in ("-lh", "-lh"), ("-lo json", "-lo"), ("-lr --nope", "--nope"):
        assert "unknown option %s\n" % unknown in m.ctl("ls", *line.split(), status=1).stderr
    assert "not defined: -lr" in copse("etcdctl", "ls", "-lr")[1]
    assert m.ctl("set", "/joined/v", "-rf").stdout == "-rf\n"
    m.ctl("rm", "--with-value", "-rf", "-fr", "/joined/v")
    assert not m.node("/joined/v")
    assert "108: " in m.ctl("rm", "-dir", "/joined", status=4).stderr
    assert "102: " in m.ctl("rm", "-rf=false", "/joined", status=4).stderr
    m.ctl("rm", "--rf", "/joined")
    assert not m.node("/joined")


def test_get_prints_the_stored_bytes(m):
    def printed(*words):
        done = subprocess.run(m.ctl_words("get", *words, "/bytes"), capture_output=True, env=environment(), check=True)
        assert not done.stderr
        return done.stdout
    m.ctl("history", "--keep", "1d", "/bytes")
    before = m.put("/bytes", "old%FE")
    m.put("/bytes", "a%FF%00b")
    for words in [], ["--wait", "60"], ["--default", "x"], ["--quorum=false"]:
        assert printed(*words) == b"a\xff\0b\n"
    assert printed("-o", "extended").endswith(b"\n\na\xff\0b\n") and printed("--at", str(before)) == b"old\xfe\n"
    check_warning(m.ctl("get", "-o", "json", "/bytes"), "not UTF-8")
    done = etcdctl(m, "get", "/bytes")
    assert (done.stdout, done.stderr) == ("a\ufffd\0b\n", "")
    m.put("/bytes", "%EF%BF%BD%00%5Cufffd")
    done = m.ctl("get", "/bytes")
    assert (done.stdout, done.stderr) == ("\ufffd\0\\ufffd\n", ""), done


def test_get_fails_if_the_server_cannot_send_the_bytes(m):
    def answer(request):
        if "raw=true" in request.path and raw_status == 404:
            request.reply(404, '{"errorCode":100,"message":"Key not found","cause":"/k","index":5}')
        else:
            request.reply(200, r'{"action":"get","node":{"key":"/k","value":"a\ufffd","modifiedIndex":4}}')
    with Mock(answer) as server:
        for raw_status in 200, 404:
            done = m.ctl("--endpoints", server.url, "get", "/k", status=4)
            assert done.stdout == "" and "is not UTF-8" in done.stderr, raw_status


def test_get_waits_for_the_bytes_of_a_new_key(m):
    def answer(request):
        if "wait=true" in request.path:
            is_written.set()
        if not is_written.is_set():
            request.reply(404, '{"errorCode":100,"message":"Key not found","cause":"/k","index":5}')
        elif "raw=true" in request.path:
            request.reply(200, "stored", ("ETag", '"6"'))
        else:
            request.reply(200, r'{"action":"set","node":{"key":"/k","value":"a\ufffd","modifiedIndex":6}}')
    is_written = threading.Event()
    with Mock(answer) as server:
        assert m.ctl("--endpoints", server.url, "get", "--wait", "1h", "/k").stdout == "stored\n"


def test_a_watch_that_would_wait_for_ever_is_refused_or_gets_a_warning(m):
    after = str(m.put("/dir/k"))
    assert "KEY -- PROGRAM" in m.ctl("exec-watch", "/dir/k", "true", status=1).stderr
    m.put("/dir/k", "new")
    with Background(m.ctl_words("exec-watch", "--after-index", after, "echo", "ran", "/dir/k")) as client:
        client.says("ran")
        assert client.text() == "ran\n"
    assert m.ctl("watch", "--after-index", after, "/dir").stdout == "[set] /dir/k\nnew\n"


def test_a_program_that_cannot_run_gets_a_warning_at_once(m):
    for program in "no-such-program", m.log_path:
        with Background(m.ctl_words("exec-watch", "/unchanged", "--", program)) as client:
            client.says('Warning: "%s" is not found or not executable.' % program)
            assert client.text().count("\n") == 1 and client.poll() is None


def test_a_watch_does_not_depend_on_its_check(m):
    """The check gets no response, or an error. The watch gets its event only after the check has arrived."""
    def answer(request):
        if "wait=true" in request.path:
            asked.wait(PATIENCE_S)
            request.reply(200, '{"action":"set","node":{"key":"/k","value":"new","modifiedIndex":5}}')
            return
        if fails:
            request.reply(500)
        asked.set()
        request.rfile.read(1)  # until the client leaves
    for fails in False, True:
        asked = threading.Event()
        with Mock(answer) as server:
            done = m.ctl("--endpoints", server.url, "--no-sync", "--timeout", "1h", "watch", "/k")
        assert (done.stdout, done.stderr) == ("new\n", "") and asked.is_set(), done


def test_a_long_list_has_one_line_for_each_key(m):
    m.ctl("history", "--keep", "1d", "/l")
    m.put("/l/a", "one%0D%0Atwo%09%1B%22")
    m.put("/l/b%0A", "")
    m.ctl("mkdir", "--ttl", "900", "/l/d")
    at = m.put("/l/d/k", "%7B%22ttl%22:1%7D&ttl=900")
    lines = [r'/l/a|-|"one\r\ntwo\t\x1b\""', r'"/l/b\n"|-|""', "/l/d|TTL", r'/l/d/k|TTL|"{\"ttl\":1}"']

    def listed(ttl, *words):
        return re.sub(ttl, "TTL", m.ctl("ls", "-l", "--sort", *words).stdout).replace("\t", "|").splitlines()
    assert listed(r"\b[89]\d\d\b", "-r", "/l") == lines
    assert listed(r"\b[89]\d\d\b", "-p", "/l") == [*lines[:2], "/l/d/|TTL"]
    assert listed("TTL", "/l/a") == lines[:1]
    m.ctl("rm", "-r", "/l")
    assert listed(r"\d{4}-[-\dT:.]+Z", "-r", "--at", str(at), "/l") == lines


def test_a_refresh_keeps_the_value_and_is_no_event(m):
    before = m.put("/beat", "up&ttl=600")
    assert m.ctl("update", "--refresh", "--ttl", "1h", "/beat", input="not read").stdout == "up\n" and m.node("/beat")["ttl"] > 600
    after = m.put("/beat", "next")
    assert json.loads(m.ctl("-o", "json", "watch", "--after-index", str(before), "/beat").stdout)["node"]["modifiedIndex"] == after
    assert "100: Key not found" in m.ctl("update", "--refresh", "--ttl", "60", "/none", status=4).stderr
    for words in "--refresh /beat", "--refresh --ttl 60 /beat value", "--ttl 60 /beat value --refresh":
        assert "--refresh needs --ttl" in m.ctl("update", *words.split(), status=1).stderr
    fenced = m.ctl("update", "--refresh", "--ttl", "60", "/beat", env=environment(COPSE_FENCE="/beat@%d" % after), status=1)
    assert "COPSE_FENCE" in fenced.stderr and m.index() == after, fenced


def test_refresh_after_the_key_is_the_option(m):
    index = m.put("/word", "old")
    assert "--refresh needs --ttl" in m.ctl("update", "/word", "--refresh", status=1).stderr
    assert "`copse update --refresh`" in m.ctl("set", "/word", "--refresh", "--ttl", "600", status=1).stderr and m.index() == index
    assert m.ctl("update", "/word", "--refresh", "--ttl", "600").stdout == "old\n" and m.node("/word")["ttl"] > 0
    for done in m.ctl("update", "--ttl", "600", "/word", "--", "--refresh"), etcdctl(m, "update", "/word", "--refresh"):
        assert (done.stdout, done.stderr) == ("--refresh\n", ""), done


def test_mkdir_p_leaves_a_directory_as_it_is(m):
    m.ctl("mkdir", "-p", "--ttl", "6000", "/p/dir")
    index = m.put("/p/dir/k", "v")
    for env in environment(), environment(COPSE_FENCE="/p/dir/k@%d" % index):
        for words in "-p /p/dir", "--parents --ttl 5 /p/dir/", "/ -p":
            done = m.ctl("mkdir", *words.split(), env=env)
            assert done.stdout + done.stderr == "", done
        for words, code in ("/p/dir", 105), ("-p /p/dir/k", 105), ("-p /p/dir/k/sub", 104):
            assert "Error:  %d: " % code in m.ctl("mkdir", *words.split(), env=env, status=4).stderr
    assert m.index() == index and m.node("/p/dir")["ttl"] > 5


def test_input_has_a_limit(m):
    largest = "x" * ((10 << 20) - len("value="))
    assert m.ctl("set", "/large", input=largest).stdout == "" and m.get("/large") == largest
    refusal = m.ctl("set", "/large", input=largest + "x", status=4).stderr
    assert "Error:  210: " in refusal and "10 MiB" in refusal, refusal
    assert "three bytes" in m.ctl("set", "/large", input="&" * (4 << 20), status=4).stderr
    m.ctl("rm", "/large")
    m.ctl("user", "add", "--generate", "ann")
    m.ctl("-u", "ann", "ls", input="x" * 4096 + "\n")
    too_long = "the password on standard input is longer than 4096 bytes\n"
    assert m.ctl("-u", "ann", "ls", input="x" * 4097 + "\n", status=1).stderr == "Error:  " + too_long
    for words, status, error in ("set /large", 4, refusal), ("user add bob", 1, too_long), ("user passwd ann", 1, too_long):
        with tempfile.TemporaryFile(buffering=0) as zeros:
            zeros.truncate(32 << 20)
            done = subprocess.run(m.ctl_words(*words.split()), stdin=zeros, capture_output=True, text=True, env=environment(), check=False)
            assert (done.returncode, done.stderr) == (status, error) and zeros.tell() < 11 << 20, done


if __name__ == "__main__":
    Member.program = plain_program()
    with Member() as member:
        os.symlink(os.environ["COPSE"], member.dir + "/etcdctl")
        failed = run(args=[member])
    sys.exit(failed)
