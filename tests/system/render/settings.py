#!/usr/bin/env python3
# suites: quick address
"""settings.py [TEST...] - one settings file for many machines: {host}, the words of YAML, and what the reload inherits."""
import json
import os
import shlex
import signal
import subprocess

from lib.background import Background
from lib.harness import wait_for
from lib.member import PATIENT, environment
from lib.probes import needs_host_names
from system.pull.helpers.machine import Machine, content
from system.push.helpers.work_tree import write
from system.templates.helpers.repository import main

PULL = "pull", "--config-file", "web.yaml"
BY_HOST = """key: "@/{host}/base"
layer: ["@/{host}/{host}", "@/{host}/none"]
optional: ["@/{host}/none"]
live: ["l=@/{host}/live"]
template: "@/{host}/t"
render: "cat $COPSE_TEMPLATE; tr -d ' \\\\n'; echo {host}"
report: "@/status/{host}"
dest: dest
"""


def settle(r, text):
    write(r.home, {"web.yaml": text.replace("@", r.key)})


def store_for(r, host):
    r.store({host + "/" + name: value for name, value in {"base/a": "1", host + "/b": host, "live/c": "3", "t": "T"}.items()})
    return b'T{"a":1,"b":"%s","l":{"c":3}}{host}\n' % host.encode()


def test_host_is_replaced(r):
    wanted = store_for(r, "lb2.example")
    settle(r, BY_HOST)
    done = r.ctl(*PULL, "--host", "lb2.example")
    assert content(r.dest) == wanted and r.member.get(r.key + "/status/lb2.example") and "{host}" not in done.stdout + done.stderr
    wanted = store_for(r, "lb3")
    settle(r, BY_HOST + "host: lb3\n")
    r.ctl(*PULL)
    assert content(r.dest) == wanted
    for name in "localhost", "LocalHost.localdomain", "..", "a/b", "a:b", "(none)":
        assert "{host} cannot be" in r.ctl(*PULL, "--host", name, status=1).stderr
    settle(r, "layer: [@/{host}]\n")
    assert "needs quotes" in r.ctl(*PULL, status=1).stderr
    settle(r, "key: @/lb3/t\ndest: to-{host}\n")
    assert "web.yaml:2: {host} is not replaced in this setting" in r.ctl(*PULL, status=1).stderr


def test_text_without_quotes_gets_advice(r):
    for line, advice in [
        *((line, "if a value is text that begins with %s, put it in quotes" % sign) for sign, line in [
            ("*", "exclude: *.ocsp"), ("*", "exclude: *cache"), ("*", "exclude: [a, '{b}', *.ocsp]"), ("*", "exclude:\n  - *.ocsp"),
            ("*", "mode: *=755\r"), ("[", "check: [ -s {} ] && true"), ("{", "report: {host}/web"), ("`", "reload: `which app` -s"),
            (">", "reload: >stamp"), ("%", "username: %H")]),
        ("reload: echo note: done", "if a value is text with a colon, put it in quotes"),
        ("health: ! grep -q bad dest", "text that begins with ! needs quotes"),
        ("layer: [/a,\n  /hosts/{host}.yaml]", "in [ ], a value with { needs quotes"),
        ('layer: ["/a",\n  "/b", /hosts/{host}.yaml]', "in [ ], a value with { needs quotes"),
        ("dest: a\n  key: b", None),
        ('reload: "a: \\q"', None),
    ]:
        settle(r, 'live: "a=/{host}"\n%s\n' % line)
        error = r.ctl(*PULL, status=1).stderr
        assert error.endswith("; %s\n" % advice) if advice else "quotes" not in error, (line, error)


def test_host_is_the_short_name_of_the_machine(r):
    def named(name, *words):
        return ["unshare", "-ru", "sh", "-c", 'hostname "$0" && exec "$@"', name, *words]
    needs_host_names()
    wanted = store_for(r, "lb2")
    settle(r, BY_HOST)
    with Background(named("lb2.example.com", *r.member.ctl_words(*PULL, "--watch")), cwd=r.home, env=r.env) as pull:
        pull.says("dest: {host} is lb2\n")
        wait_for(lambda: content(r.dest) == wanted, "the files of lb2 do not come")
        wanted = store_for(r, "lb3")
        subprocess.run(["nsenter", "-t", str(pull.pid), "-U", "-u", "--preserve-credentials", "hostname", "lb3"], check=True)
        pull.send_signal(signal.SIGHUP)
        wait_for(lambda: content(r.dest) == wanted, "SIGHUP does not read the name again")
    with Background(named("localhost.localdomain", *r.member.ctl_words(*PULL)), cwd=r.home, env=r.env) as pull:
        assert pull.ended() == 1 and '{host} cannot be "localhost"' in pull.text()


def test_a_variable_is_refused_in_what_pull_writes(r):
    r.store({"a": "1"})
    for line in "report: @/status/$HOSTNAME", "lock: @/locks/${GROUP}", "state-dir: $STATE_DIRECTORY":
        settle(r, "key: @/a\ndest: out\n%s\n" % line)
        assert "not expanded" in r.ctl(*PULL, status=1).stderr
    settle(r, "key: @/a\ndest: out-$USER\n")
    assert "not expanded" in r.ctl(*PULL, status=1).stderr
    r.fails(1, "variables are not expanded, but {host} is", "--report", "@/status/$HOSTNAME", "@/a")
    r.ctl("pull", "--report", "@/status/m$", "@/a", "$id.tsx")
    assert content(r.home / "$id.tsx") == b"1"


def test_a_variable_in_an_optional_layer_is_refused(r):
    r.store({"base/a": "1"})
    for words in [], ["--layer", "@/$HOSTNAME"], ["--live", "l=@/$HOSTNAME"]:
        r.fails(4, "variables are not expanded, but {host} is", *words, "--optional", "@/$HOSTNAME", "@/base")
    r.store({"$present/b": "2"})
    for layer in "@/missing", "@/$present":
        r.warns([], "--layer", layer, "--optional", layer, "@/base")


def test_host_means_the_same_on_the_command_line(r):
    wanted = store_for(r, "lb2")
    layers = "--layer", "@/{host}/{host}", "--layer", "@/{host}/none", "--optional", "@/{host}/none", "--live", "l=@/{host}/live"
    words = *layers, "--template", "@/{host}/t", "--render", "cat $COPSE_TEMPLATE; tr -d ' \\n'; echo {host}"
    assert r.ctl("pull", "--host", "lb2", "--report", "@/status/{host}", *words, "@/{host}/base", "dest").stderr == ""
    assert content(r.dest) == wanted and json.loads(r.member.get(r.key + "/status/lb2"))["template"] == r.key + "/{host}/t"
    assert r.ctl("render", "--host", "lb2", *words, "@/{host}/base").stdout == wanted.decode()
    assert "name a machine with --host" in r.ctl("render", *words, "@/lb2/base", status=1).stderr
    done = r.ctl("run", "--host", "lb2", "--layer", "@/{host}/live", "@/{host}/base", "--", "sh", "-c", "echo $a $c {host}")
    assert (done.stdout, done.stderr) == ("1 3 {host}\n", "")
    assert "{host} cannot be" in r.ctl("run", "--host", "localhost", "@/{host}", "--", "true", status=1).stderr
    for words in (("pull", "--layer", "@/{host}/live", "--layer", "@/lb2/live", "@/lb2/base", "other"),
                  ("-u", "{host}:pw", "pull", "@/lb2/base", "other")):
        assert "{host} cannot be" in r.ctl(*words, "--host", "localhost", status=1).stderr and not (r.home / "other").exists()
    settle(r, "key: @/lb2/t\n")
    r.ctl("render", "--config-file", "web.yaml", "out-{host}")
    assert content(r.home / "out-{host}") == b"T"
    settle(r, "host: lb2\n")
    assert "dest: {host} is not replaced" in r.ctl(*PULL, "@/{host}/t", "to-{host}", status=1).stderr
    assert not (r.home / "to-{host}").exists()


def test_host_names_the_account_on_the_command_line(_):
    with Machine() as m:
        m.store({"a": "1"})
        m.enable_accounts(lb2=(["/web", "/web/*"], []))
        assert m.ctl("-u", "{host}:lb2pw", "run", "--host", "lb2", "/web", "--", "printenv", "a").stdout == "1\n"
        assert m.ctl("-u", "{host}:lb2pw", "pull", "--host", "lb2", "--format", "env", "/web", "-").stdout == "a=1\n"


def test_the_file_takes_what_the_servers_takes(r):
    r.store({"a": "1"})
    common = "key: @\ndest: '-'\nformat: env\nendpoints: [%s, %s]\nca-file:\nusername: ''\ncheck: ~\nlayer: null\n" % (r.member.url, r.member.url)
    for word, printed in ("yes", "A=1\n"), ("On", "A=1\n"), ("no", "a=1\n"), ("off", "a=1\n"), ("~", "a=1\n"):
        settle(r, common + "upcase: %s\n" % word)
        done = subprocess.run([os.environ["COPSE"], *PATIENT, *PULL], cwd=r.home, env=r.env, capture_output=True, text=True, check=False)
        assert (done.stdout, done.stderr) == (printed, ""), done
    for text, message in ("upcase: maybe", "takes true or false"), ("template:", "is empty; write ~"), ("key: ~", "key is missing"):
        settle(r, text)
        assert message in r.ctl(*PULL, status=1).stderr
    settle(r, "endpoints: [[a]]")
    assert "takes one value" in subprocess.run([os.environ["COPSE"], *PULL], cwd=r.home, capture_output=True, text=True, check=False).stderr


def test_only_the_reload_signs_in_as_the_machine(_):
    def pull(account, **variables):
        m.store({"a": str(m.reloads())})
        settings = {"endpoints": [m.url], "key": "/web", "dest": "dest", "render": "env >render.env; cat", "check": "env >check.env",
                    "reload": shlex.join([os.environ["COPSE"], *PATIENT]) + " lock /locks/web -- sh -c 'env >reload.env; echo >>reloads'"}
        write(m.home, {"web.yaml": json.dumps({**settings, **account}), "it's": "lb2pw\n"})
        subprocess.run([os.environ["COPSE"], *PATIENT, *PULL, "--host", "lb2"], cwd=m.home, env=environment(**variables), check=True,
                       stdout=subprocess.DEVNULL)
        assert all(b"COPSE_PASSWORD" not in content(m.home / name) for name in ("render.env", "check.env"))
        assert b"lb2pw" not in content(m.home / "reload.env")
        return content(m.home / "reload.env")
    with Machine() as m:
        m.enable_accounts(lb2=(["/web", "/web/*", "/locks/web"], ["/locks/web"]))
        pull({"username": "{host}", "password-file": "it's"})
        pull({"username": "lb2:lb2pw"})
        assert b"COPSE_USERNAME" not in pull({"username": "lb2:lb2pw"}, ETCDCTL_USERNAME="root:rootpw"), "a variable that is set stays"
        assert m.reloads() == 3


if __name__ == "__main__":
    main()
