#!/usr/bin/env python3
# suites: slow
"""Five nginx under a stream of requests: a wrong port that passes `nginx -t` fails requests on one of them only."""
import json
import sys
import threading
import time

from lib.background import Background
from lib.client import Client
from lib.harness import needs, run, wait_for
from lib.member import Member
from lib.ports import free_port
from system.rollout.helpers.machines import Site

NGINX = "nginx -p . -c nginx.conf -e stderr"
CONFIGURATION = """daemon off; pid nginx.pid; error_log stderr crit; events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    %s
}
"""
UPSTREAM = '"upstream web { server 127.0.0.1:\\(.port); }"'


def start_nginx(site, name, servers):
    site.file(name, "nginx.conf").write_text(CONFIGURATION % servers)
    site.enter_context(Background(NGINX.split(), cwd=site.dir / name))


def start_balancer(site, name, backend):
    front = Client("http://127.0.0.1:%d" % free_port())
    site.file(name, "dest").write_text("upstream web { server 127.0.0.1:%d; }\n" % backend)
    start_nginx(site, name, "include dest; server { listen 127.0.0.1:%d; location / { proxy_pass http://web; } }" % front.port)
    wait_for(lambda: front.try_ask("GET", "/").status == 200, "nginx does not serve")
    site.start(name, "--render", "jq -r '%s'" % UPSTREAM, "--check", NGINX + " -t", "--reload", NGINX + " -s reload",
               "--health", "curl -fsS --noproxy '*' %s/ready" % front.url, "--bake", "3s")
    return front


def test_wrong_port_stops_at_one_machine():
    old, new, wrong = (free_port() for _ in range(3))
    errors, done = [], threading.Event()

    def stream():
        while not done.wait(0.1):
            errors.extend((name, time.monotonic()) for name, front in fronts.items() if front.try_ask("GET", "/").status == 502)

    with Member() as m, Site(m) as site:
        index = m.put("/web/port", str(old))
        start_nginx(site, "backend", "".join("server { listen 127.0.0.1:%d; return 200 %d; }" % (port, port) for port in (old, new)))
        fronts = {"web/lb%d" % n: start_balancer(site, "web/lb%d" % n, old) for n in range(1, 6)}
        site.settles()
        requests = threading.Thread(target=stream)
        requests.start()
        try:
            lines = site.push(str(wrong), "--canary", "1", "-m", "a1b2c3 new backend port", status=6)
            assert [line for line in lines if "it never passed" not in line] == [  # an old worker may answer the first run
                "trying on web/lb1", "web/lb1 failed: health command exited with status 22", "web/lb1 is back at index %d" % index,
                "Error:  the change failed on 1 machine; nothing was written"]
            assert m.node("/web/port")["modifiedIndex"] == index
            assert site.push(str(new), "--canary", "1", "-m", "d4e5f6 the right port")[:2] == ["trying on web/lb1", "web/lb1 passed"]
            wait_for(lambda: all(json.loads(front.ask("GET", "/").text) == new for front in fronts.values()), "the new port is not served")
        finally:
            done.set()
            requests.join()
        assert {name for name, _ in errors} == {"web/lb1"}, errors
        print("requests failed for %.1f s" % (errors[-1][1] - errors[0][1]))


if __name__ == "__main__":
    needs("nginx", "jq", "curl")
    sys.exit(run())
