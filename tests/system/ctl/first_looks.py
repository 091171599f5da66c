#!/usr/bin/env python3
# suites: slow release-address
"""Commands that a new user types, most of them mistakes. Each runs under the name copse, and under etcdctl or etcd.
Both must exit with the status of their row, and copse must use none of Go's phrases.

  first_looks.py --compare PROGRAM

also runs each with PROGRAM, and prints where the standard output differs, or the standard error of etcdctl and etcd."""
import concurrent.futures
import contextlib
import difflib
import os
import pty
import re
import socket
import subprocess
import sys
import tempfile
import typing

from lib.cluster import Cluster
from lib.harness import PATIENCE_S
from lib.member import PATIENT, Member, environment
from lib.own_network import NameServer, run_in_own_network

GO_PHRASES = ("client: ", "misconfigured", "error #", "dial tcp", "header timeout", "context deadline", "flag provided", "flag needs",
              "parse error", "invalid boolean", 'parse "', "first path segment", "invalid json", "protocol scheme", "etcd member",
              "remote error", "Please provide", "Provide a", "No help topic")
REFUSED = "cannot connect to 127.0.0.1:2379: connection refused"
DIAL = "dial tcp 127.0.0.1:2379: connect: connection refused"
DENIED = "Error:  110: The request requires user authentication (Insufficient credentials) [0]\n"
COUNT = "Error:  wrong number of arguments\nusage: copse "
OTHER_PROGRAM = None


class Row(typing.NamedTuple):
    words: str
    status: int
    plain: str = ""  # what the output of copse contains; "..." stands for any text
    etcd: str = ""  # the same under the other name
    etcd_status: typing.Optional[int] = None  # if it differs
    on_terminal: bool = True  # standard error


def execute(program, row, as_etcd, options, env):
    """Returns the exit status, standard output and standard error."""
    words = row.words.split()
    if words[0] == "serve":
        words = ["etcd", *words[1:]] if as_etcd else words
    else:
        words = [*(["etcdctl"] if as_etcd else []), *options, *words]
    ours, its = pty.openpty() if row.on_terminal else os.pipe()
    with open(ours, "rb", buffering=0) as errors, tempfile.TemporaryDirectory() as cwd:
        try:
            done = subprocess.run(["copse", *words], executable=program, input="", stdout=subprocess.PIPE, stderr=its, text=True, cwd=cwd,
                                  env=environment(**env), timeout=PATIENCE_S, start_new_session=True, check=False)
        finally:
            os.close(its)
        text = b""
        with contextlib.suppress(OSError):  # the end of a terminal
            while more := errors.read(4096):
                text += more
    return done.returncode, done.stdout, text.decode().replace("\r\n", "\n")


def compare(row, as_etcd, ours, theirs):
    for stream, name in [(1, "stdout"), (2, "stderr")][:1 + as_etcd]:
        lines = list(difflib.unified_diff(theirs[stream].splitlines(), ours[stream].splitlines(), n=0, lineterm=""))[2:]
        if lines:
            print("%s %s: %s differs\n  %s" % ("etcdctl" if as_etcd else "copse", row.words, name, "\n  ".join(lines[:6])))
    if ours[0] != theirs[0]:
        print("%s %s: status %d, not %d" % ("etcdctl" if as_etcd else "copse", row.words, ours[0], theirs[0]))


def fault(row, as_etcd, got):
    """Returns what is wrong with the result, or None."""
    status, out, errors = got
    wanted = row.etcd if as_etcd else row.plain
    if status != (row.etcd_status if as_etcd and row.etcd_status is not None else row.status):
        return "wrong exit status"
    if not re.search(".*".join(map(re.escape, wanted.split("..."))), out + errors, re.S):
        return "lacks " + wanted
    return None if as_etcd else next((phrase for phrase in GO_PHRASES if phrase in errors), None)


def check(row, as_etcd, options=(), scene=contextlib.nullcontext, tries=1, **env):
    """SCENE gives the context in which one run takes place."""
    def result_of(program):
        with scene():
            return execute(program, row, as_etcd, options, env)
    for _ in range(tries):
        got = result_of(os.environ["COPSE"])
        if not fault(row, as_etcd, got):
            break
    if OTHER_PROGRAM:
        compare(row, as_etcd, got, result_of(OTHER_PROGRAM))
    assert not fault(row, as_etcd, got), (fault(row, as_etcd, got), row.words, "etcdctl" if as_etcd else "copse", got)


def check_all(rows, jobs=1, **how):
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for done in [pool.submit(check, row, as_etcd, **how) for row in rows for as_etcd in (False, True)]:
            done.result()


def default_member():
    m = Member()
    m.url, m.peer = "http://127.0.0.1:2379", "http://127.0.0.1:2380"
    return m


def test_help():
    options = "\n`copse help options` lists the options for connecting, such as --endpoints.\n"
    replacement = '"Replace a member" in repair.md..."Replace a member" in by-hand.md'
    check_all([
        Row("help", 0, "\nusage: copse ...\n  restore ", "\n  restore ...\n  --endpoints URLS "),
        Row("help get", 0, "\nusage: copse get [options] KEY...\n\nexamples:\n  copse get ...\noptions:...  --min-index INDEX ..." + options,
            "\nusage: etcdctl get [options] KEY\n...ignores extra arguments...\n  --sort "),
        Row("rm --help", 0, "allow KEY to be...  --force, -f ..." + options, "allow KEY to be...\n  --with-value "),
        Row("help member", 0, "\ncommands:\n  list ..." + options, "usage: etcdctl member COMMAND"),
        Row("member add -h", 0, "usage: copse member add [options] NAME PEER-URL\n\nexample:\n", "usage: etcdctl member add NAME PEER-URL\n"),
        Row("service continue-alone -h", 0, "usage: copse service continue-alone [options] --without HOSTS\n", "] --without HOSTS"),
        Row("help options", 0, "\n  --output, -o FORMAT ...(default simple)", "a member, before the command:\n"),
        Row("help options", 0, "\nvariables...\n  COPSE_USERNAME ...\n  COPSE_PASSWORD_FILE ...\n  COPSE_PASSWORD "),
        Row("help serve", 0, '(default "default")', "No help topic", 3),
        Row("help pull", 0, "\nwhat to read:\n  --layer [NAME=]KEY ", "\nwhat to read:\n"),
        Row("--version", 0, "API version: 2", "etcdctl version: "),
        Row("gte /a", 3, "Error:  unknown command 'gte'; did you mean get?\n`copse help` lists", "No help topic for 'gte'"),
        Row("put /a 1", 3, "'put'; did you mean set?\n"),
        Row("member ad", 3, "'ad'; did you mean add?\n`copse help member` lists"),
        Row("member replace m3", 3, "'replace'\n`copse init DIR --replace NAME` ..." + replacement, "No help topic for 'replace'\n"),
        Row("help member replace", 3, replacement, "usage: etcdctl member COMMAND", 0),
        Row("user replace", 3, "'replace'\n`copse help user` lists"),
        Row("member env", 3, "'env'\n`copse help member` lists"),
        Row("help nope", 3, "unknown command 'nope'\n"),
    ])


def test_short_help_fits_on_a_screen():
    short, whole = (execute(os.environ["COPSE"], Row(word, 0), False, (), {})[1] for word in ("--help", "help"))
    assert len(short.splitlines()) <= 24 and max(map(len, short.splitlines())) <= 80, short
    assert short.count("\n  copse ") == 3 and "change keys:\n  get set " in short.partition("commands that")[2], short
    assert " ".join(re.findall(r"^commands that .*\n((?:  .*\n)+)", short, re.M)).split() == re.findall(r"^  ([a-z-]+)", whole, re.M)
    for text in short, whole:
        assert text.count("setdir") == 1 and "\nalso, as in etcdctl: setdir updatedir rmdir cluster-health\n" in text


def test_no_server():
    NameServer().missing.add("db.invalid")
    outage = "Error:  the cluster is unavailable: ..." + REFUSED + "...\nIs the server running?"
    check_all([
        Row("get /a", 2, outage, "Error:  client: etcd cluster is unavailable or misconfigured; error #0: ..." + DIAL),
        Row("member list", 2, outage, DIAL),
        Row("status", 2, REFUSED + "...\nIs the server running?", REFUSED),
        Row("cluster-health", 4, "cluster may be unhealthy: failed to list members\n" + outage, "failed to list members"),
        Row("get", 2, outage + "..." + COUNT + "get [options] KEY...\n", DIAL),
        Row("pull /app out", 2, "out: the cluster is unavailable: ..." + REFUSED, REFUSED),
        Row("--endpoints 127.0.0.1:2390 get /a", 2, "Error:  the cluster is unavailable: cannot connect to 127.0.0.1:2390: connection refused\n"),
        Row("--endpoints db.invalid:2379 get /a", 2, "cannot look up db.invalid", "dial tcp: lookup db.invalid on "),
        Row("--endpoints htp://127.0.0.1:2379 get /a", 4, 'must begin with http or https, not "htp"', "unsupported protocol scheme"),
    ])


def test_a_forgotten_port():
    advice = "connection refused...\nAn endpoint without a port means port 80...HOST:2379"
    with default_member():
        check_all([
            Row("--endpoints 127.0.0.1 get /a", 2, "127.0.0.1:80: " + advice, "dial tcp 127.0.0.1:80"),
            Row("--endpoints https://127.0.0.1,http://127.0.0.2/ status", 2, advice),
            Row("--endpoints [::1] get /a", 2, "HOST:2379"),
            Row("--endpoints 127.0.0.1 pull /app out", 2, advice),
            Row("--endpoints 127.0.0.1:80 get /a", 2, "Is the server running?"),
            Row("--endpoints 127.0.0.2,127.0.0.2:2379,127.0.0.3 get /a", 2, "Is the server running?"),
        ])


def test_options_arguments_and_keys():
    @contextlib.contextmanager
    def with_key():
        m.ask("PUT", "/v2/keys/d/k?value=v")
        yield

    with default_member() as m:
        check_all([
            Row("get --nope /a", 1, "Error:  unknown option --nope\n`copse get --help` lists", "flag provided but not defined: -nope"),
            Row("get /a --nope", 1, "Error:  unknown option --nope\n", "--nope is no option of this command"),
            Row("ls --recursiv", 1, "unknown option --recursiv; did you mean --recursive?"),
            Row("ls -X", 1, "unknown option -X\n"),
            Row("ls -R", 1, "unknown option -R; `-r`"),
            Row("rm -rf /d", 0, "", "not defined: -rf", 1),
            Row("rm -f /gone", 0, "", "not defined: -f", 1),
            Row("--endpoint-s x get /a", 1, "unknown option --endpoint-s; did you mean --endpoints?\n`copse help options` lists"),
            Row("set /a 1 --ttl", 1, "Error:  --ttl needs a value", 'invalid value "/a" for flag -ttl'),
            Row("set --ttl soon /a 1", 1, "Error:  --ttl takes a time such as", "parse error"),
            Row("set --swap-with-index x /a 1", 1, '--swap-with-index takes a whole number, not "x"', "parse error"),
            Row("ls --recursive=yes", 1, '--recursive takes true or false, not "yes"', "invalid boolean value"),
            Row("--timeout soon get /a", 1, "Error:  --timeout takes a time such as", "parse error"),
            Row("get", 1, COUNT + "get [options] KEY...\n", "Error:  key required\n"),
            Row("set /a", 1, "standard input is empty", "Error:  value required\n"),
            Row("set /a hello world", 1, "Put a value with spaces in quotes", "hello\n", 0),
            Row("exec-watch /a", 1, COUNT + "exec-watch [options] KEY", "Error:  key and command to exec required\n"),
            Row("push", 1, "copse push "),
            Row("pull /a", 1, "usage: copse pull [options] KEY DEST"),
            Row("lock", 1, "KEY -- COMMAND"),
            Row("user add", 1, COUNT + "user add [options] ", "Please provide a username"),
            Row("role grant r", 1, "with --path", "No path specified"),
            Row("member add m2", 1, COUNT + "member add [options] NAME PEER-URL\n", "Provide a name and a single member peerURL"),
            Row("member remove", 1, COUNT + "member remove ", "Provide a single member ID"),
            Row("member remove nope", 1, "nope"),
            Row("member add m2 127.0.0.1:2390", 1, "http://127.0.0.1:2390", "first path segment in URL cannot contain colon"),
            Row("-o yaml get /d/k", 1, "use simple, extended or json", "", 0),
            Row("get /nope", 4, "Error:  100: Key not found (/nope) [", "Error:  100: Key not found (/nope) ["),
            Row("get /d", 1, "/d: is a directory\n`copse ls` lists"),
            Row("rm /d", 4, "Error:  102: Not a file (/d) [...`copse rm -r`"),
            Row("mk /d/k 2", 4, "Error:  105: Key already exists (/d/k) [...`copse set`"),
            Row("set --swap-with-value x /d/k y", 4, "Error:  101: Compare failed ([x != v]) ["),
            Row("status", 0, "1 of 1 members up", "1 of 1 members up"),
            Row("--endpoints 127.0.0.1:2380 get /d/k", 4, "it may be a peer port\nGive the client port", "response is invalid json"),
        ], options=PATIENT, scene=with_key)
        check_all([
            Row("serve --nope", 2, "unknown flag --nope", "flag provided but not defined: -nope"),
            Row("serve --datadir x", 2, "--datadir; did you mean --data-dir?", "not defined: -datadir"),
            Row("serve --name", 2, "--name needs a value", "flag needs an argument: -name"),
            Row("serve --port 2379", 2, "unknown flag --port...--address", "not defined: -port"),
            Row("serve --data-dir two", 1, "Address already in use"),
            Row("serve --listen-client-urls 127.0.0.1:2379", 2, "--address", "--advertise-client-urls is required"),
            Row("serve --listen-client-urls http://127.0.0.1:2400", 2, "--address", "--advertise-client-urls is required"),
            Row("serve --config-file nope.yml", 2, "nope.yml: No such file"),
            Row("serve --max-memory lots", 2, "such as 512M"),
            Row("serve mydir", 2, "mydir"),
        ])


def test_tls():
    with contextlib.ExitStack() as stack:
        certs = stack.enter_context(tempfile.TemporaryDirectory())
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", certs], check=True, capture_output=True)
        stack.enter_context(default_member())
        for port, flags in (2479, []), (2579, ["--trusted-ca-file", "ca.pem"]):
            m = stack.push(Member("--cert-file", "server.pem", "--key-file", "server-key.pem", *flags, cwd=certs))
            m.url = "https://0.0.0.0:%d" % port
            m.flags += ["--advertise-client-urls", "https://127.0.0.1:%d" % port]
            m.launch().logs("server.serving")
        trusting = "--ca-file %s/ca.pem get /a" % certs
        check_all([
            Row("--endpoints https://127.0.0.1:2379 get /a", 4, "write http://"),
            Row("--endpoints 127.0.0.1:2479 get /a", 4, "Error:  the server expects https, not http\n", "invalid json"),
            Row("--endpoints https://127.0.0.1:2479 get /a", 4, "x509: certificate signed by unknown authority...--ca-file", "x509: "),
            Row("--endpoints https://127.0.0.2:2479 " + trusting, 4, "x509: certificate is valid for other names", "x509: "),
            Row("--endpoints https://127.0.0.1:2579 " + trusting, 4, "bad certificate...--cert-file", "remote error: tls: bad certificate"),
            Row("--endpoints https://127.0.0.1:2479 --ca-file no.pem get /a", 1, "cannot read the CA file no.pem: no such", "open no.pem: "),
        ], options=PATIENT)


def test_login():
    guest, wrong, right = (DENIED + text for text in ("Guests may not", "The password is wrong", "The password is correct"))
    with default_member() as m:
        for words in "user add root:pw", "user add al:pw", "auth enable", "-u root:pw role revoke guest --path /* --rw":
            m.ctl(*words.split())
        check_all([
            Row("get /d/k", 4, guest, guest),
            Row("-u al:bad get /d/k", 4, wrong, wrong),
            Row("-u al:pw get /d/k", 4, right, right),
            Row("get /d/k", 4, guest, DENIED, on_terminal=False),
            Row("-u al:bad get /d/k", 4, wrong, DENIED, on_terminal=False),
            Row("-u al:pw get /d/k", 4, right, DENIED, on_terminal=False),
            Row("user list", 1, "Insufficient credentials\nGuests may not"),
            Row("-u al get /d/k", 4, "Password: ..." + DENIED + "No password was given", "Password: ..." + wrong),
        ], options=PATIENT)


def test_timeouts():
    with socket.create_server(("127.0.0.1", 2379)):  # accepts connections, and never responds
        check_all([
            Row("get /d/k", 4, "http://127.0.0.1:2379 did not respond in time", "exceeded header timeout"),
            Row("--no-sync --endpoints 127.0.0.1:2379 set /a 1", 4, "in time; the change may have been made", "exceeded header timeout"),
            Row("--total-timeout 1s get /d/k", 2, "Error:  timed out waiting for a response\n", "Error:  context deadline exceeded\n"),
        ], jobs=6, tries=3)  # a stall of this machine can let the other time limit come first


def test_member_add():
    lines = 'ETCD_NAME="m2"\nETCD_INITIAL_CLUSTER="...\nETCD_INITIAL_CLUSTER_STATE="existing"\n'
    check_all([Row("member add m2 http://127.0.0.1:2390", 0, lines, lines)], options=PATIENT, scene=default_member)


def test_no_majority():
    with Cluster(3) as c:
        c.start()
        left = c.all[0]
        for m in c.all[1:]:
            m.kill()
        left.loses_leader()
        check_all([
            Row("set /a 2", 4, "\nThe member has no leader"),
            Row("get --quorum /a", 4, "the cluster is unavailable: ...\nThe member has no leader", "misconfigured"),
            Row("member list", 1, "the cluster is unavailable: ...\nThe member has no leader", "Failed to get leader:  client: "),
            Row("status", 5, "no leader, so writes fail", "no leader, so writes fail"),
        ], jobs=8, tries=5, COPSE_ENDPOINTS=left.url)  # after a stall, the client may not have heard of the member's condition


if __name__ == "__main__":
    if sys.argv[1:2] == ["--compare"]:
        OTHER_PROGRAM = os.path.abspath(sys.argv[2])
        del sys.argv[1:3]
    sys.exit(run_in_own_network())
