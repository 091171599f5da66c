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
            return [(alert["alertname"], alert.get("machine")) for alert in query(prometheus, 'ALERTS{alertstate="firing"}')]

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


def check_timeline(series, *expected):
    """SERIES has values by the minute. Each of EXPECTED is an alert, perhaps with labels, a minute, and how many fire then."""
    test = {"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing",alertname="%s",%s}) or vector(0)' % alert.partition(" ")[::2],
                                  "eval_time": "%dm" % minute, "exp_samples": [{"value": count}]} for alert, minute, count in expected]}
    subprocess.run(["promtool", "test", "rules", "/dev/stdin"], input=json.dumps({"rule_files": [str(RULES)], "tests": [test]}), text=True, check=True)


def test_the_alerts_wait_as_long_as_they_say():
    """The machine is not current from minute 1 to minute 14. The file is last written at minute 20."""
    check_timeline({'copse_rollout_machine_current{machine="web1"}': "1 0x13 1x20", "copse_rollout_timestamp_seconds": "0+60x20 1200x20"},
                   ("CopseMachineNotCurrent", 10, 0), ("CopseMachineNotCurrent", 11, 1), ("CopseMachineNotCurrent", 15, 0),
                   ("CopseRolloutStale", 25, 0), ("CopseRolloutStale", 26, 1), ("CopseRolloutMissing", 30, 0))


def test_vanished_series_raise_an_alert():
    """The file for /status is away from minute 21 to minute 200. That for /other stays."""
    check_timeline({'copse_rollout_machine_current{machine="web1"}': "0x20 stale",
                    "copse_rollout_timestamp_seconds": "0+60x20 stale _x179 12060+60x10",
                    'copse_rollout_timestamp_seconds{reports="/other"}': "0+60x210"},
                   ("CopseMachineNotCurrent", 20, 1), ("CopseMachineNotCurrent", 21, 0), ("CopseRolloutMissing", 25, 0),
                   ("CopseRolloutMissing", 26, 1), ('CopseRolloutMissing reports=""', 200, 1), ("CopseRolloutMissing", 201, 0))
    check_timeline({'up{job="copse"}': "1x30"}, ("CopseRolloutMissing", 30, 0), ("CopseNoMachines", 30, 0))


def test_a_directory_without_machines_raises_an_alert():
    check_timeline({'copse_rollout_machines{state="current"}': "0x20", 'copse_rollout_machines{state="behind"}': "1x20",
                    'copse_rollout_machines{state="current",reports="/stauts"}': "0x20",
                    'copse_rollout_machines{state="behind",reports="/stauts"}': "0x20"},
                   ("CopseNoMachines", 9, 0), ("CopseNoMachines", 10, 1), ('CopseNoMachines reports="/stauts"', 10, 1))


def test_a_failing_member_raises_one_alert():
    """The disk of a hangs, b has no leader, the disk of c is full, and d restarts."""
    check_timeline({'copse_healthy{instance="a"}': "0x9", 'copse_healthy{instance="b"}': "0x9", 'copse_healthy{instance="c"}': "0x9",
                    'copse_healthy{instance="d"}': "1x4 0 1x4", 'etcd_server_has_leader{instance="a"}': "1x9",
                    'etcd_server_has_leader{instance="b"}': "0x9", 'copse_disk_full{instance="c"}': "1x9"},
                   ("CopseUnhealthy", 5, 1), ('CopseUnhealthy instance="a"', 5, 1))


def test_refused_watches_raise_an_alert():
    check_timeline({"copse_http_watches_refused_total": "0x4 3x15"},
                   ("CopseWatchesRefused", 4, 0), ("CopseWatchesRefused", 5, 1), ("CopseWatchesRefused", 15, 0))


def test_the_name_of_the_job_does_not_matter():
    check_timeline({'up{job="copse"}': "0x20", 'up{job="etcd"}': "0x20", 'up{job="node"}': "0x20", 'up{job="store"}': "1x4 0x15",
                    'copse_build_info{job="store"}': "1x4 stale"},
                   ("CopseDown", 2, 2), ('CopseDown job="etcd"', 2, 1), ('CopseDown job="store"', 20, 1), ('CopseDown job="node"', 20, 0))
    check_timeline({'copse_build_info{job="etcd"}': "1x9", 'process_open_fds{job="etcd"}': "9x9", 'process_max_fds{job="etcd"}': "10x9",
                    'process_open_fds{job="node"}': "9x9", 'process_max_fds{job="node"}': "10x9"},
                   ("CopseFewDescriptors", 9, 1), ('CopseFewDescriptors job="etcd"', 9, 1))


if __name__ == "__main__":
    needs("prometheus", "promtool", "prometheus-node-exporter")
    sys.exit(run())
