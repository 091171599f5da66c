#!/usr/bin/env python3
"""What the client does better under the name copse, and as before under the name etcdctl."""
import json
import os
import subprocess
import sys

from lib.background import Background
from lib.client import Client
from lib.harness import run, wait_for
from lib.member import Member, copse, environment, free_url
from lib.plain_program import plain_program


def etcdctl(m, *words):
    return subprocess.run([m.dir + "/etcdctl", *m.ctl_words(*words)[1:]], capture_output=True, text=True, env=environment(), check=False)


def reads_have_a_quorum(m):
    m.put("/read", "v")
    for command in "get", "ls":
        assert "quorum=true" in m.ctl("--debug", command, "/read").stderr
        assert "quorum=false" in m.ctl("--debug", command, "--quorum=false", "/read").stderr
        assert "quorum=false" in etcdctl(m, "--debug", command, "/read").stderr
        assert "quorum=true&recursive=false&sorted=false\n" in m.ctl("--debug", command, "--consistent", "/read").stderr


def setdir_updates_a_ttl(m):
    lock = m.put("/lock")
    m.put("/dir/k", "v")
    for ttl, variables in (600, {}), (6000, {"COPSE_FENCE": "/lock@%d" % lock}):
        m.ctl("setdir", "--ttl", str(ttl), "/dir", env=environment(**variables))
        assert ttl / 2 < m.node("/dir")["ttl"] <= ttl and m.get("/dir/k") == "v"
    assert "102: " in m.ctl("setdir", "/dir", status=4).stderr and "102: " in etcdctl(m, "setdir", "--ttl", "600", "/dir").stderr


def an_unknown_option_gets_a_suggestion(m):
    for words, first, command in (
            ("get --qourum /k", "flag provided but not defined: -qourum; did you mean --quorum?", "get "),
            ("rm /k --recursiv", "--recursiv is no option of this command; did you mean --recursive?", "rm "),
            ("user add --generat=true x", "flag provided but not defined: -generat; did you mean --generate?", "user add "),
            ("get --no-snyc /k", "flag provided but not defined: -no-snyc; did you mean --no-sync, before the command?", "get "),
            ("get --no-sync /k", "flag provided but not defined: -no-sync: it stands before the command", "get "),
            ("--endpionts x get /k", "flag provided but not defined: -endpionts; did you mean --endpoints?", ""),
            ("get --bogus /k", "flag provided but not defined: -bogus", "get ")):
        done = m.ctl(*words.split(), status=1)
        assert (done.stdout, done.stderr) == ("", "%s\n`copse %s--help` lists the options.\n" % (first, command)), done


def the_output_format_may_follow_the_command(m):
    assert json.loads(m.ctl("status", "-o", "json", status=None).stdout)["total"] == 1
    m.ctl("set", "/dash", "-o")
    assert json.loads(m.ctl("get", "/dash", "--output=json").stdout)["node"]["value"] == "-o"


def version_and_help_are_easy_to_find(m):
    assert copse("version") == copse("--version")
    url, peer = free_url(), free_url()
    variables = ["COPSE_DATA_DIR=%s/bare" % m.dir, "COPSE_LISTEN_CLIENT_URLS=" + url, "COPSE_ADVERTISE_CLIENT_URLS=" + url,
                 "COPSE_LISTEN_PEER_URLS=" + peer]
    with Background(["env", *variables, Member.program]) as server:
        server.says("`copse help` lists the other commands")
        wait_for(Client(url).is_healthy, "the server")


def ssl_cert_file_names_the_authorities(m):
    certs = m.dir + "/certs/"
    subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", certs], check=True, capture_output=True)
    secure = Member("--cert-file", certs + "server.pem", "--key-file", certs + "server-key.pem", top=m.dir, name="secure")
    secure.url = secure.url.replace("http", "https")
    secure.launch()
    try:
        wait_for(lambda: secure.ctl("ls", env=environment(SSL_CERT_FILE=certs + "ca.pem"), status=None).returncode == 0, "a listing")
        assert "unknown authority" in secure.ctl("ls", env=environment(SSL_CERT_FILE=certs + "none"), status=4).stderr
        secure.ctl("--ca-file", certs + "ca.pem", "ls", env=environment(SSL_CERT_FILE=certs + "crl.pem"))
    finally:
        secure.stop()


if __name__ == "__main__":
    Member.program = plain_program()
    with Member() as member:
        os.symlink(os.environ["COPSE"], member.dir + "/etcdctl")
        failed = run([reads_have_a_quorum, setdir_updates_a_ttl, an_unknown_option_gets_a_suggestion,
                      the_output_format_may_follow_the_command, version_and_help_are_easy_to_find,
                      ssl_cert_file_names_the_authorities], sys.argv[1:], args=[member])
    sys.exit(failed)
