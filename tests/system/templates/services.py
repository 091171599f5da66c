#!/usr/bin/env python3
# suites: slow
"""services.py [TEST...] - a repository reaches real programs: nginx, HAProxy and Prometheus."""
import json
import os
import signal
import ssl
import subprocess
import sys

from lib.background import Background
from lib.client import Client
from lib.harness import needs, run, wait_for
from lib.member import Member, environment
from lib.ports import free_port
from system.pull.helpers.machine import content
from system.templates.helpers.repository import Repository, needs_jinja

NGINX_CONF = """daemon off; pid nginx.pid; error_log stderr;
events {}
http {
    access_log off; client_body_temp_path nginx; proxy_temp_path nginx; fastcgi_temp_path nginx; uwsgi_temp_path nginx; scgi_temp_path nginx;
    include site/*.conf;
}
"""
SITE = """upstream web {
{% for address in backends.values() %}    server {{ address }};
{% endfor %}}
server {
    listen 127.0.0.1:{{ site.port }}{% if site.tls %} ssl{% endif %};
    ssl_certificate site/site.crt;
    ssl_certificate_key site/site.key;
    location / { return 200 "{{ site.greeting }}{% if site.debug %} debug{% endif %} {{ backends|length }}"; }
    location /version { proxy_pass http://web; }
}
"""
EACH_SITE = """{% for name, text in sites.items() %}
{% call file(name ~ ".conf") -%}
server { listen 127.0.0.1:{{ port }}; server_name {{ name }}; return 200 {{ text }}; }
{% endcall %}
{% endfor %}
"""
UPSTREAM = """upstream web { {% for b in backends.values() %}server 127.0.0.1:{{ (b|from_json).port }}; {% endfor %}}
server {
    listen 127.0.0.1:PORT;
    location / { return 200 "up: {{ backends|join(' ') }}"; }
    location /version { proxy_pass http://web; }
}
"""
PULL_YAML = """key: /cfg/defaults.yaml
layer: [/cfg/prod.yaml, /cfg/hosts/lb2.yaml]
optional: [/cfg/hosts/lb2.yaml]
live: [backends=/services/web]
template: /cfg/nginx
decrypt: age -d -i age.key
dest: site
check: nginx -e stderr -p "$PWD" -c nginx.conf -t
reload: test ! -s nginx.pid || nginx -e stderr -p "$PWD" -c nginx.conf -s reload
report: /status/web/lb2
"""
HAPROXY = r'''"defaults", "  mode http", (.timeouts | to_entries[] | "  timeout \(.key) \(.value)"),
"frontend web", "  bind 127.0.0.1:\(.port)", "  default_backend web",
if .maintenance then "  http-request return status 503" else empty end,
"backend web", "  http-response set-header X-Version \(.version)", (.backends | to_entries[] | "  server \(.key) \(.value)")
'''
PROMETHEUS = """global: {scrape_interval: 1m, external_labels: {zone: "010", stage: test}}
rule_files: []
scrape_configs:
  - &job {job_name: a, honor_labels: false, sample_limit: 1000, static_configs: [{targets: ["a:9100"]}]}
  - {<<: *job, job_name: b, params: {"match[]": ["{job='a/b'}"]}, relabel_configs: []}
"""


def push(r, files):
    for name, text in files.items():
        path = r.home / "repo" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.fsencode(text))
    assert r.ctl("push", "--delete", "repo", "/cfg").stderr == ""


def test_nginx_with_jinja_age_and_an_account():
    needs("nginx", "age", "age-keygen", "openssl")
    needs_jinja()
    with Member() as m:
        r, port = Repository(m), free_port()
        key = subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -keyout - -out site.crt "
                             "-addext subjectAltName=IP:127.0.0.1".split(), cwd=r.home, check=True, capture_output=True).stdout
        site = Client("https://127.0.0.1:%d" % port, tls=ssl.create_default_context(cafile=r.home / "site.crt"))

        def answers(text):
            wait_for(lambda: site.try_ask("GET", "/").body == text, "nginx does not answer %r" % text)
        inputs = ["/cfg/defaults.yaml", "/cfg/prod.yaml", "/cfg/hosts/lb2.yaml", "/cfg/nginx*", "/services/web*"]
        m.enable_accounts(lb2=(inputs, ["/status/web/lb2"]))
        m.put("/services/web/a", "127.0.0.1:%d" % m.port)
        push(r, {"defaults.yaml": "site: {port: %d, tls: false, debug: true, greeting: hello}" % port, "test.yaml": "a: 1",
                 "prod.yaml": "site:\n  tls: true\n  debug: false  # never here\n", "nginx/site.conf.j2": SITE,
                 "nginx/site.crt": content(r.home / "site.crt"), "nginx/site.key.age": r.encrypt(key)})
        (r.home / "nginx.conf").write_text(NGINX_CONF)
        (r.home / "web.yaml").write_text(PULL_YAML)
        machine = [os.environ["COPSE"], "--endpoints", m.url, "-u", "lb2:lb2pw", "pull"]
        with Background(machine + ["--watch", "--interval", "0", "--config-file", "web.yaml"], cwd=r.home, env=r.env):
            wait_for(lambda: json.loads(m.get("/status/web/lb2") or "{}").get("index"), "no first round")
            with Background(["nginx", "-e", "stderr", "-p", r.home, "-c", "nginx.conf"], cwd=r.home):
                answers(b"hello 1")
                assert site.ask("GET", "/version").json == m.read("/version")
                push(r, {"hosts/lb2.yaml": "site: {greeting: lb2}"})
                answers(b"lb2 1")
                m.put("/services/web/b", "127.0.0.1:%d" % m.port)
                answers(b"lb2 2")
                r.ctl("rollout", "--wait", "180", "/status/web")
                push(r, {"nginx/site.conf.j2": SITE + "nonsense;"})
                wait_for(lambda: "check command exited with status 1" in m.get("/status/web/lb2"), "no failed check")
                assert b"nonsense" not in content(r.home / "site/site.conf")
        assert content(r.home / "site/site.key") == key and (r.home / "site/site.key").stat().st_mode & 0o777 == 0o600
        forbidden = subprocess.run(machine + "--typed --format json --layer /cfg/test.yaml --optional /cfg/test.yaml /cfg/prod.yaml -".split(),
                                   env=environment(), capture_output=True, check=False)
        assert (forbidden.returncode, forbidden.stdout) == (4, b""), forbidden


def test_nginx_gets_a_file_for_each_site():
    needs("nginx")
    needs_jinja()
    with Member() as m:
        r, port = Repository(m), free_port()
        web, nginx = Client("http://127.0.0.1:%d" % port), 'nginx -e stderr -p "$PWD" -c nginx.conf'

        def answers(host, text):
            wait_for(lambda: web.try_ask("GET", "/", headers={"Host": host}).body == text, "%s does not answer %r" % (host, text))
        r.store({"t/sites.j2": EACH_SITE, "v/port": str(port), "v/sites/a.example": "first", "v/sites/b.example": "second"})
        (r.home / "nginx.conf").write_text(NGINX_CONF.replace("site/", "dest/"))
        r.delivered("--template", "@/t", "@/v")
        with Background(["sh", "-c", "exec " + nginx], cwd=r.home):
            answers("b.example", b"second")
            with r.watch("--check", nginx + " -t", "--reload", "echo >>reloads; " + nginx + " -s reload", "--template", "@/t", "@/v") as pull:
                # The first round reloads too, because the pull before it did not.
                wait_for(lambda: content(r.home / "reloads") == b"\n", "the first round does not reload")
                (r.home / "reloads").unlink()
                r.store({"v/sites/b.example": None, "v/sites/c.example": "third"})
                answers("c.example", b"third")
                answers("b.example", b"first")  # the default site
                r.store({"v/sites/d.example": "too many words"})
                pull.says("check command exited with status 1")
        assert sorted(content(r.dest)) == ["a.example.conf", "c.example.conf"] and content(r.home / "reloads") == b"\n"


def test_nginx_follows_registered_backends_with_a_local_template():
    needs("nginx")
    needs_jinja()
    with Member() as m:
        r, port = Repository(m), free_port()
        web, nginx = Client("http://127.0.0.1:%d" % port), 'nginx -e stderr -p "$PWD" -c nginx.conf'
        template, good = r.home / "upstream.j2", UPSTREAM.replace("PORT", str(port))
        words = "--local-template", "upstream.j2", "--live", "backends=/services/web"

        def register(name):
            return Background(m.ctl_words("register", "/services/web/" + name, json.dumps({"port": m.port})))

        def answers(text):
            wait_for(lambda: web.try_ask("GET", "/").body == text, "nginx does not answer %r" % text)

        def edit(text):
            template.write_text(text)
            pull.send_signal(signal.SIGHUP)
        template.write_text(good)
        (r.home / "nginx.conf").write_text(NGINX_CONF.replace("site/*.conf", "dest"))
        with register("a"):
            wait_for(lambda: m.get("/services/web/a"), "no backend")
            r.delivered(*words)
            with Background(["sh", "-c", "exec " + nginx], cwd=r.home):
                answers(b"up: a")
                assert web.ask("GET", "/version").json == m.read("/version")
                with r.watch(*words, "--check", nginx + " -t", "--reload", nginx + " -s reload", "--health", "! grep -q down: dest",
                             "--bake", "0") as pull:
                    pull.says("dest: index")
                    for text, error in (good + "nonsense;", "check command exited"), (good.replace("up:", "down:"), "refuses this change"):
                        edit(text)
                        pull.says(error)
                        with register("b"):
                            answers(b"up: a b")
                        answers(b"up: a")
                    edit(good.replace("up:", "alive:"))
                    answers(b"alive: a")


def test_haproxy_with_jq():
    needs("haproxy", "jq")
    with Member() as m:
        r, port = Repository(m), free_port()
        m.put("/services/web/a", "127.0.0.1:%d" % m.port)
        push(r, {"defaults.yaml": "port: 80\nmaintenance: true\nversion: 1.10\ntimeouts: {connect: 3m, client: 3m}",
                 "prod.yaml": "port: %d\nmaintenance: false\ntimeouts: {server: 3m}" % port, "haproxy.cfg.jq": HAPROXY})
        r.delivered("--layer", "/cfg/prod.yaml", "--live", "backends=/services/web", "--template", "/cfg/haproxy.cfg.jq",
                    "--check", "haproxy -c -f {}", "/cfg/defaults.yaml")
        with Background(["haproxy", "-db", "-n", "20", "-f", r.dest]):
            proxy = Client("http://127.0.0.1:%d" % port)
            assert wait_for(lambda: proxy.read("/version"), "HAProxy does not answer") == m.read("/version")
            assert proxy.ask("GET", "/version").headers["X-Version"] == "1.10"


def test_prometheus_accepts_merged_layers():
    needs("promtool")
    with Member() as m:
        r = Repository(m)
        push(r, {"prometheus.yml": PROMETHEUS, "prod.yml": "global: {external_labels: {stage: prod}}"})
        merged = json.loads(r.delivered("--typed", "--format", "json", "--layer", "/cfg/prod.yml", "--check", "promtool check config {}",
                                        "/cfg/prometheus.yml"))
        assert merged["global"] == {"scrape_interval": "1m", "external_labels": {"zone": "010", "stage": "prod"}}


if __name__ == "__main__":
    sys.exit(run(jobs=3))
