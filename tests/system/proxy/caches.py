#!/usr/bin/env python3
# suites: release
"""caches.py [ROW/COLUMN...] - commands behind real gateways that have a cache.

In each cell, a command runs through the gateway, so that the cache can store what it reads. Then the server's data changes, and the
command runs again. It must act on the new data."""
import contextlib
import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading

from lib import forks, quick_passwords
from lib.background import Background
from lib.client import Client
from lib.cluster import Cluster
from lib.gateway import haproxy, nginx
from lib.harness import PATIENCE_S, Skipped, cases, make_case, needs, run, wait_for
from lib.member import PATIENT, Member, Proxy, environment, free_url
from system.ui.browser import Browser, find_program

# ---- the rows ----

HAPROXY = """global
    nbthread 1
    maxconn 100
cache site
    total-max-size 4
listen copse
    mode http
    timeout connect 3m
    timeout client 3m
    timeout server 3m
    http-request cache-use site
    http-response cache-store site
    server m1 127.0.0.1:%d
    bind 127.0.0.1:%d
"""
CACHE = "proxy_cache_path cache keys_zone=site:1m; proxy_cache site;"
STORING = CACHE + "proxy_cache_valid 200 404 1h;"
FORCED = STORING + "proxy_ignore_headers Cache-Control Expires;"
LOCATION = "proxy_pass %s; proxy_http_version 1.1; proxy_set_header Host $http_host; proxy_read_timeout 1d;"


def caching_haproxy(server):
    """By default it stores only responses that have an ETag or a lifetime."""
    return haproxy(lambda port: HAPROXY % (server.port, port))


def caching_nginx(settings, location=LOCATION):
    """Any nginx with a cache drops If-None-Match, even if it stores nothing."""
    return lambda server: nginx(lambda port: "%s server { listen 127.0.0.1:%d; location / { %s } }" % (settings, port, location % server.url))


def with_proxy(row):
    """Puts copse's proxy between the gateway and the member."""
    @contextlib.contextmanager
    def start(server):
        with Proxy(*server.flags, of=[server]) as proxy, row(proxy) as front:
            yield front
    return start


def location_of_the_manual():
    page = pathlib.Path(os.environ["TOP_SRCDIR"], "doc/security.md").read_text(encoding="utf-8")
    return re.sub("https://[^;]*", "%s", re.search(r"location /copse/ \{(.*?)\}", page, re.S)[1])


# The last row has the manual's `location` in a site whose cache is forced.
ROWS = {"haproxy": caching_haproxy,
        "nginx_storing_nothing": caching_nginx(CACHE),
        "nginx_storing": caching_nginx(STORING),
        "nginx_forced": caching_nginx(FORCED),
        "nginx_forced_and_proxy": with_proxy(caching_nginx(FORCED)),
        "manual": caching_nginx(FORCED, location_of_the_manual())}


class Site:
    """A gateway of one row in front of the member `m`, and a directory in which the clients run."""

    def __init__(self, row, stack):
        self.row, self.keep = row, stack.enter_context
        self.top = pathlib.Path(self.keep(tempfile.TemporaryDirectory(prefix="copse-caches-")))
        self.m = self.front = None

    def start(self, *flags, member=None):
        self.m = member or self.keep(Member("--workers", "1", *flags))
        self.front = self.keep(ROWS[self.row](self.m))
        return self.m

    def words(self, *words):
        """Without --no-sync, the client would go past the gateway."""
        return [os.environ["COPSE"], *PATIENT, "--no-sync", "--endpoints", self.front.url, *(["-u", self.m.user] if self.m.user else []), *words]

    def ctl(self, *words, status=0, **how):
        """Runs a client through the gateway, and returns its output."""
        done = forks.run(self.words(*words), environment(), cwd=self.top, timeout=PATIENCE_S, **how)
        assert status in (None, done.returncode), done
        return done.stdout

    def background(self, *words):
        return Background(self.words(*words), cwd=self.top)

    def write(self, name, text):
        (self.top / name).parent.mkdir(exist_ok=True)
        (self.top / name).write_text(text, encoding="latin-1")

    def read(self, name):
        with contextlib.suppress(FileNotFoundError):
            return (self.top / name).read_text(encoding="latin-1")
        return None

    def values(self, directory):
        """What the member has there."""
        nodes = (self.m.node(directory + "?hidden") or {}).get("nodes", [])
        return {node["key"].removeprefix(directory + "/"): node["value"] for node in nodes}

    def each_mode(self):
        """Gives /app/mode one value after the other, past the gateway."""
        for mode in "old", "new":
            self.m.put("/app/mode", mode)
            yield mode


COLUMNS = {}


def column(function):
    COLUMNS[function.__name__.rstrip("_")] = function
    return function


# ---- commands that read before they write ----

THERE_AND_BACK = "good", "bad", "good"  # if a cache keeps the first state, the last change looks needless


@column
def push(site):
    site.start().put("/app/mode", "good")
    for mode in THERE_AND_BACK:
        site.write("app/mode", mode)
        site.ctl("push", "app", "/app")
        assert site.values("/app") == {"mode": mode}


@column
def push_of_bytes(site):
    """A value that is no UTF-8 needs a request of its own."""
    m = site.start()
    m.put("/blob", "%FFgood")
    for mode in THERE_AND_BACK:
        site.write("blob", "\xff" + mode)
        site.ctl("push", "blob", "/blob")
        assert m.ask("GET", "/v2/keys/blob?raw").body == b"\xff" + mode.encode()


@column
def push_delete(site):
    m = site.start()
    m.put("/app/mode", "good")
    site.write("app/mode", "good")
    site.ctl("push", "--delete", "app", "/app")
    m.put("/app/_extra")
    site.ctl("push", "--delete", "--dry-run", "--exit-code", "app", "/app", status=5)
    site.ctl("push", "--delete", "app", "/app")
    assert site.values("/app") == {"mode": "good"}


@column
def push_canary(site):
    """The machine is behind the gateway too."""
    m = site.start()
    m.put("/app/mode", "good")
    with site.background("pull", "--watch", "--interval", "0", "--report", "/status/web/a", "--check", "grep -q good {}/mode", "/app", "out"):
        wait_for(lambda: m.get("/status/web/a"), "there is no report")
        m.ctl("rollout", "--wait", "%ds" % PATIENCE_S)
        for mode, status, stored in ("good too", 0, "good too"), ("bad", 6, "good too"), ("good", 0, "good"):
            site.write("app/mode", mode)
            site.ctl("push", "--canary", "1", "app", "/app", status=status)
            assert site.values("/app") == {"mode": stored}
            m.ctl("rollout", "--wait", "%ds" % PATIENCE_S)
            assert site.read("out/mode") == stored


@column
def import_(site):
    site.start().put("/app/mode", "good")
    for mode in THERE_AND_BACK:
        site.ctl("import", input=json.dumps({"key": "/app/mode", "value": mode}))
        assert site.values("/app") == {"mode": mode}


@column
def import_delete(site):
    m = site.start()
    m.put("/app/mode", "good")
    lines = m.ctl("export", "/app").stdout
    site.ctl("import", "--delete", input=lines)
    m.put("/app/extra")
    site.ctl("import", "--delete", input=lines)
    assert site.values("/app") == {"mode": "good"}


@column
def cp(site):
    site.start()
    for mode in site.each_mode():
        site.ctl("cp", "-r", "--replace", "/app", "/copy")
        assert site.values("/copy") == {"mode": mode}


@column
def mv(site):
    site.start()
    for mode in site.each_mode():
        site.ctl("mv", "/app", "/" + mode)
        assert (site.values("/app"), site.values("/" + mode)) == ({}, {"mode": mode})


@column
def mv_of_a_lock(site):
    """Only the list of leases shows that a key is a lock, which must stay where it is."""
    m = site.start()
    m.put("/app/mode")
    site.ctl("mv", "/app", "/first")
    assert m.ask("POST", "/v2/leases/jobs/lock", "ttl=600&value=held").status == 201
    site.ctl("mv", "/jobs", "/second", status=1)
    assert site.values("/jobs") == {"lock": "held"}


@column
def rm_txn_and_incr(site):
    """They leave the reading to the server."""
    m = site.start()
    for count, mode in enumerate(site.each_mode(), 1):
        site.ctl("txn", input=json.dumps({"if": [{"key": "/app/mode", "value": mode}], "then": [{"action": "set", "key": "/seen", "value": mode}]}))
        site.ctl("incr", "/count")
        site.ctl("rm", "-rf", "/app")
        assert (m.get("/seen"), m.get("/count"), m.node("/app")) == (mode, str(count), None)


@column
def mkdir_p(site):
    m = site.start()
    m.put("/app/mode")
    site.ctl("mkdir", "-p", "/app")
    m.ask("DELETE", "/v2/keys/app?recursive=true")
    m.put("/app", "a value")
    site.ctl("mkdir", "-p", "/app", status=4)


@column
def rollback(site):
    m = site.start()
    site.ctl("history", "--keep", "1d", "/app")
    for mode in site.each_mode():
        m.put("/app/mode", "wrong")
        site.ctl("rollback", "/app")
        assert site.values("/app") == {"mode": mode}


@column
def lock(site):
    """It must wait for each holder, and notice when that one has gone."""
    m = site.start()
    for holder in "first", "second":
        assert m.ask("POST", "/v2/leases/lock", "ttl=600&value=" + holder).status == 201
        with site.background("lock", "--ttl", "600", "--value", "ours", "/lock", "--", *m.ctl_words("get", "/lock")) as ours:
            wait_for(lambda: m.watchers() > 0 or ours.poll() is not None, "it does not wait")
            assert m.ask("DELETE", "/v2/keys/lock?prevValue=" + holder).status == 200
            assert (ours.ended(), ours.text()) == (0, "ours\n")
        assert m.node("/lock") is None


@column
def register(site):
    """It takes over the key that a killed predecessor has left, and removes it at its end."""
    m = site.start()
    for address in "old:80", "new:80":
        assert m.ask("POST", "/v2/leases/web/a", "ttl=600&value=" + address).status == 201
        with site.background("register", "--ttl", "600", "/web/a", address) as successor:
            successor.says("is registered")
            assert m.get("/web/a") == address
        assert m.node("/web/a") is None


# ---- accounts and members ----

def readable_by(m, role):
    return m.read("/v2/auth/roles/" + role)["permissions"]["kv"]["read"]


@column
def user_grant(site):
    m = site.start()
    m.ctl("user", "add", "--read", "/app", "ann:annpw")
    granted = readable_by(m, "ann")
    site.ctl("user", "grant", "--read", "/app", "ann")
    m.ctl("role", "revoke", "--read", "--path", "/app/*", "ann")
    site.ctl("user", "grant", "--read", "/app", "ann")
    assert readable_by(m, "ann") == granted


@column
def user_add(site):
    """It must not replace the password of a user who exists."""
    site.start()
    site.ctl("user", "add", "--generate", "ann")
    site.ctl("user", "add", "--generate", "ann", status=1)


@column
def user_passwd(site):
    """It must not bring back a user who was removed."""
    m = site.start()
    m.ctl("user", "add", "ann:annpw")
    site.ctl("user", "passwd", "--generate", "ann")
    m.ctl("user", "remove", "ann")
    site.ctl("user", "passwd", "--generate", "ann", status=1)
    assert m.read("/v2/auth/users/ann") is None


@column
def role_add_and_grant(site):
    m = site.start()
    for _ in range(2):
        site.ctl("role", "add", "web")
        site.ctl("role", "grant", "--read", "--path", "/app/*", "web")
        assert readable_by(m, "web") == ["/app/*"]
        site.ctl("role", "remove", "web")
    m.ctl("role", "add", "db")
    site.ctl("role", "add", "db", status=1)
    m.ctl("role", "remove", "db")
    site.ctl("role", "add", "db")


@column
def member_add_and_remove(site):
    """The second member is replaced by another of the same name. Removing the first one again would succeed, and do nothing."""
    c = site.keep(Cluster(1))
    c.start()
    m = site.start(member=c.all[0])
    for _ in range(2):
        with tempfile.TemporaryDirectory() as top:
            joining = Member(top=top, name="m2")
            printed = site.ctl("member", "add", "m2", joining.peer)
            cluster = re.search('ETCD_INITIAL_CLUSTER="(.*)"', printed)[1]
            assert set(cluster.split(",")) == {"m1=" + m.peer, "m2=" + joining.peer}
            with joining.launch(cluster, "--initial-cluster-state", "existing"):
                wait_for(lambda: "m2" in [x["name"] for x in m.members()], "m2 does not publish itself")
                site.ctl("member", "remove", "m2")
                assert [x["name"] for x in m.members()] == ["m1"]
                joining.ended()


# ---- commands that deliver ----

@column
def pull(site):
    site.start()
    for mode in site.each_mode():
        site.ctl("pull", "/app", "out")
        site.ctl("pull", "/app/mode", "file")
        assert (site.read("out/mode"), site.read("file")) == (mode, mode)


@column
def pull_watch(site):
    """It is started twice, and follows a change each time."""
    m = site.start()
    for mode in site.each_mode():
        with site.background("pull", "--watch", "--interval", "0", "--lock", "/lock", "--reload", "cat out/mode >loaded", "/app", "out"):
            wait_for(lambda mode=mode: site.read("loaded") == mode, "it does not deliver " + mode)
            m.put("/app/mode", "later")
            wait_for(lambda: site.read("loaded") == "later", "it does not follow the change")


@column
def render(site):
    site.start()
    for mode in site.each_mode():
        assert json.loads(site.ctl("render", "--format", "json", "/app")) == {"mode": mode}


@column
def run_(site):
    site.start()
    for mode in site.each_mode():
        assert site.ctl("run", "/app", "--", "printenv", "mode") == mode + "\n"


@column
def rollout(site):
    m = site.start()
    for mode in site.each_mode():
        if mode == "new":
            site.ctl("rollout", status=5)
            site.ctl("rollout", "--wait", "1s", status=5)
        site.ctl("pull", "--report", "/status/web/a", "/app", "out")
        site.ctl("rollout", "--wait", "3m")
        m.ctl("rollout")


@column
def rollout_change(site):
    """It needs the key history to see that a later change has undone the one in question."""
    m = site.start()
    m.ctl("history", "--keep", "1d", "/app")
    m.put("/app/mode", "good")
    change = m.put("/app/mode", "bad")
    site.ctl("pull", "--report", "/status/web/a", "/app", "out")
    site.ctl("rollout", "--change", str(change))
    m.ctl("rollback", "/app")
    site.ctl("pull", "--report", "/status/web/a", "/app", "out")
    site.ctl("rollout", "--change", str(change), status=5)


@column
def watch(site):
    m = site.start()
    for mode in "old", "new":
        with site.background("watch", "/app/mode") as watcher:
            wait_for(lambda: m.watchers() > 0 or watcher.poll() is not None, "it does not wait")
            m.put("/app/mode", mode)
            assert (watcher.ended(), watcher.text()) == (0, mode + "\n")
        wait_for(lambda: m.watchers() == 0, "the watch stays")


@column
def export(site):
    site.start()
    for mode in site.each_mode():
        for options in [], ["--hidden"]:
            assert '"value":"%s"' % mode in site.ctl("export", *options, "/app")


@column
def du(site):
    site.start()
    for name in "first", "second":
        site.m.put("/app/%s/key" % name)
        assert "/app/" + name in site.ctl("du", "/app")


@column
def backup(site):
    site.start()
    for mode in site.each_mode():
        site.ctl("backup", "file")
        assert '"value":"%s"' % mode in site.ctl("export", "--from", "file", "/app")


@column
def history(site):
    site.start()
    site.ctl("history", "--keep", "1d", "/app")
    for mode in site.each_mode():
        assert mode in site.ctl("history", "/app")


@column
def get(site):
    site.start()
    for mode in site.each_mode():
        assert site.ctl("get", "/app/mode") == mode + "\n"


@column
def get_quorum(site):
    site.start()
    for mode in site.each_mode():
        for options in [], ["--raw"]:
            assert site.ctl("get", "--quorum", *options, "/app/mode").strip() == mode


# ---- checks of the servers ----

@column
def status_wait(site):
    m = site.start()
    site.ctl("status", "--wait", "3m")
    m.stop()
    site.ctl("status", "--wait", "1s", status=2)


@column
def alive(site):
    m = site.start()
    site.ctl("alive")
    m.stop()
    site.ctl("alive", status=1)


# ---- the web page ----

BROWSER_LOCK = threading.Lock()
AT_END = contextlib.ExitStack()


@functools.cache
def browser():
    if not find_program():
        raise Skipped("there is no chromium-headless-shell here; Debian has it")
    return AT_END.enter_context(Browser())


@column
def page_rename(site):
    site.start()
    for mode in site.each_mode():
        with BROWSER_LOCK, contextlib.closing(browser().open(site.front.url + "/ui/#/app")) as page:
            page.click("button.rename")
            page.click("dialog input")
            page.run("document.activeElement.select()")
            page.type("/" + mode)
            page.press("Enter")
            page.wait("!document.querySelector('[aria-busy], dialog:not([open])')")
            assert not page.run("document.querySelector('dialog .error')?.textContent")
        assert (site.values("/app"), site.values("/" + mode)) == ({}, {"mode": mode})


# ---- a guest after root ----

PRIVATE = "/v2/keys/secret", "/v2/keys/secret?raw", "/v2/keys/?recursive=true", "/v2/backup", "/v2/auth/users", "/v2/history/"
ORIGINS = "http://a.example", "http://b.example"


def check_guest_after_root(site, headers):
    site.m.ctl("history", "--keep", "1d", "/")
    site.m.put("/secret")
    site.m.enable_accounts(ann=(["/app/*"], []))
    for path in PRIVATE:
        for user, status in ("root:rootpw", 200), (None, 401), ("ann:annpw", 401):
            assert site.front.ask("GET", path, headers=headers, user=user).status == status, (path, user)


@column
def guest(site):
    site.start()
    check_guest_after_root(site, {})


@column
def guest_with_cors(site):
    """A response that varies by two headers must name both in one line, because nginx 1.22 reads only the last."""
    site.start("--cors", ",".join(ORIGINS))
    check_guest_after_root(site, {"Origin": ORIGINS[0]})


@column
def origins(site):
    m = site.start("--cors", ",".join(ORIGINS))
    m.put("/open")
    for origin in None, *ORIGINS:
        response = site.front.ask("GET", "/v2/keys/open", headers={"Origin": origin} if origin else {})
        assert response.headers.get("Access-Control-Allow-Origin") == origin


# ---- the table ----

FORCED_ROWS = {"nginx_forced", "nginx_forced_and_proxy"}
# The rows that a column leaves out. Where only the gateway's settings can help, doc/security.md says so.
LEFT_OUT = {"get": {"nginx_storing", *FORCED_ROWS},  # some users cache plain reads on purpose
            "history": FORCED_ROWS,  # these requests have no random parameter
            "rollout_change": FORCED_ROWS,
            "alive": {"nginx_forced_and_proxy"}}  # no fault, because it asks whether the proxy lives


def test_the_manual_keeps_two_certificates_apart():
    """The gateway logs in with a certificate, so no header of the request tells a cache that the callers differ."""
    needs("openssl")
    with tempfile.TemporaryDirectory(prefix="copse-caches-") as top:
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", top], env=environment(DEV_CERTS="server=server root=root ann=ann"),
                       capture_output=True, check=True)
        https, ann = free_url().replace("http", "https"), Client(free_url())

        def server(port, user):
            return f"""server {{ listen 127.0.0.1:{port}; location / {{ {location_of_the_manual() % https} }}
                       proxy_ssl_certificate {top}/{user}.pem; proxy_ssl_certificate_key {top}/{user}-key.pem; }}"""
        m = Member("--cert-file", top + "/server.pem", "--key-file", top + "/server-key.pem", "--trusted-ca-file", top + "/ca.pem",
                   "--client-cert-auth")
        m.flags += ["--listen-client-urls", m.url + "," + https]
        with m, nginx(lambda port: FORCED + server(port, "root") + server(ann.port, "ann")) as root:
            m.put("/secret")
            m.enable_accounts(ann=(["/app/*"], []))
            assert [front.ask("GET", "/v2/keys/secret").status for front in (root, ann)] == [200, 401]


def check_cell(row, check):
    with contextlib.ExitStack() as stack:
        check(Site(row, stack))


def main():
    quick_passwords.use()
    cells = [make_case("%s/%s" % (row, name), check_cell, row, check)
             for name, check in COLUMNS.items() for row in ROWS if row not in LEFT_OUT.get(name, ())]
    with AT_END:
        return run(cells + cases(), jobs=4)


if __name__ == "__main__":
    sys.exit(main())
