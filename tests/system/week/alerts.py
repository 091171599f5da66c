#!/usr/bin/env python3
# suites: slow long
"""The alerts and the dashboard row for machines: from the unit copse-metrics, through node_exporter, to Prometheus."""
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.parse

from lib.background import Background
from lib.client import Client
from lib.harness import needs, run, wait_for
from lib.lan import script_of
from lib.member import Member, environment, free_url
from lib.page import write_patient_copse

CONTRIB = pathlib.Path(os.environ["TOP_SRCDIR"], "contrib")
RULES = CONTRIB / "prometheus/copse.rules.yml"
PROMETHEUS = """global: {scrape_interval: 200ms, evaluation_interval: 200ms}
rule_files: [rules.yml]
scrape_configs: [{job_name: node, static_configs: [{targets: ["%s"]}]}]
"""


def write_metrics(top, url):
    """Runs the command of the unit. Returns its exit status."""
    unit = (CONTRIB / "systemd/copse-metrics.service.in").read_text().replace("/etc/copse/", "./")
    (top / "metrics.conf").write_text("COPSE_ENDPOINTS=%s\nFILE=%s/copse.prom\n" % (url, top))
    return subprocess.run(["sh", "-c", script_of(unit), "sh", "", "pid"], cwd=top, check=False,
                          env=environment(PATH="%s:%s" % (top, os.environ["PATH"]))).returncode


def query(prometheus, expression):
    """The labels of each result."""
    response = prometheus.try_ask("GET", "/api/v1/query?query=" + urllib.parse.quote(expression))
    return [result["metric"] for result in response.json["data"]["result"]] if response.status == 200 else []


def test_the_alert_fires_and_ends():
    with contextlib.ExitStack() as stack:
        member = stack.enter_context(Member())
        top = pathlib.Path(member.dir)
        write_patient_copse(top / "copse")
        exporter, address = (free_url().removeprefix("http://") for _ in range(2))
        (top / "rules.yml").write_text(RULES.read_text().replace("for: 10m", "for: 400ms"))
        (top / "prometheus.yml").write_text(PROMETHEUS % exporter)
        stack.enter_context(Background(["prometheus-node-exporter", "--web.listen-address", exporter, "--collector.disable-defaults",
                                        "--collector.textfile", "--collector.textfile.directory", top]))
        stack.enter_context(Background(["prometheus", "--web.listen-address", address, "--config.file", "prometheus.yml",
                                        "--storage.tsdb.path", "series"], cwd=top))
        prometheus = Client("http://" + address)

        def pull(value, status):
            member.ctl("set", "/web", value)
            member.ctl("pull", "--check", "grep -q good {}", "--report", "/status/web1", "/web", str(top / "dest"), status=status)
            assert write_metrics(top, member.url) == 0

        def firing():
            """Asks for the present state. A query of the series ALERTS can return a sample that is up to five minutes old."""
            response = prometheus.try_ask("GET", "/api/v1/alerts")
            alerts = response.json["data"]["alerts"] if response.status == 200 else []
            return [(alert["labels"]["alertname"], alert["labels"].get("machine")) for alert in alerts if alert["state"] == "firing"]

        pull("bad", 6)
        wait_for(lambda: ("CopseMachineNotCurrent", "web1") in firing(), "the alert does not fire")
        panels = json.loads((CONTRIB / "grafana/copse.json").read_text())["panels"]
        plots = [target["expr"] for panel in panels for target in panel.get("targets", []) if "copse_rollout" in target["expr"]]
        assert len(plots) == 3 and all(query(prometheus, plot) for plot in plots), plots
        pull("good", 0)
        wait_for(lambda: ("CopseMachineNotCurrent", "web1") not in firing(), "the alert does not end")

        written = (top / "copse.prom").read_text()
        assert write_metrics(top, free_url()) == 2 and (top / "copse.prom").read_text() == written
        (top / "copse.prom").write_text(re.sub(r"^(copse_rollout_timestamp_seconds) .*", r"\1 1", written, flags=re.M))
        wait_for(lambda: ("CopseRolloutStale", None) in firing(), "nothing tells of the old file")


if __name__ == "__main__":
    needs("prometheus", "prometheus-node-exporter")
    sys.exit(run())
