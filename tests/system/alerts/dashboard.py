#!/usr/bin/env python3
# suites: slow
"""The dashboard must work with the defaults of Grafana and Prometheus. Grafana itself does not run here."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.harness import needs, run

PANELS = json.loads(pathlib.Path(os.environ["TOP_SRCDIR"], "contrib/grafana/copse.json").read_text(encoding="utf-8"))["panels"]


def colour(title, value):
    """Without thresholds of its own, a panel is green below 80, and red from there."""
    (panel,) = [panel for panel in PANELS if panel["type"] == "stat" and panel["title"] == title]
    steps = panel["fieldConfig"]["defaults"]["thresholds"]["steps"]
    return [step["color"] for step in steps if step["value"] is None or step["value"] <= value][-1]


def check_queries(series, checks):
    """SERIES maps each name to its values, one a minute."""
    inputs = [{"series": name, "values": values} for name, values in series.items()]
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"tests": [{"interval": "1m", "input_series": inputs, "promql_expr_test": checks}]}, file)
        file.flush()
        subprocess.run(["promtool", "test", "rules", file.name], check=True)


def test_each_rate_has_data_if_prometheus_scrapes_once_a_minute():
    """$__rate_interval is at least four times the interval of the query, for which Grafana otherwise takes 15 s."""
    needs("promtool")
    rates = [target for panel in PANELS for target in panel.get("targets", []) if "$__rate_interval" in target["expr"]]
    intervals = [target.get("interval", "15s") for target in rates]
    windows = {"%d%s" % (4 * int(interval[:-1]), interval[-1]) for interval in intervals}
    checks = [{"expr": "count(rate(c[%s]))" % window, "eval_time": "10m7s", "exp_samples": [{"labels": "{}", "value": 1}]} for window in windows]
    assert checks
    check_queries({"c": "0+5x10"}, checks)


def test_members_up_counts_neither_a_proxy_nor_a_member_that_is_down():
    """A failed scrape sets `up` to 0, and ends the other series of its target. A member without a leader is still up."""
    needs("promtool")
    (query,) = [panel["targets"][0]["expr"].replace("$job", "copse") for panel in PANELS if panel["title"] == "Members up"]
    series = {'up{job="copse",instance="proxy"}': "1 1 1"}
    for name, up, has_leader in ("m1", "1 1 0", "1 0 stale"), ("m2", "1 1 0", "1 0 stale"), ("m3", "1 0 0", "1 stale"):
        series['up{job="copse",instance="%s"}' % name] = up
        series['etcd_server_has_leader{job="copse",instance="%s"}' % name] = has_leader
    check_queries(series, [{"expr": query, "eval_time": "%dm" % minute, "exp_samples": [{"labels": "{}", "value": count}]}
                           for minute, count in enumerate((3, 2, 0))])


def test_a_stat_panel_shows_only_the_present():
    """With a range query, it would show the last value of a series that has ended."""
    targets = [target for panel in PANELS if panel["type"] == "stat" for target in panel["targets"]]
    assert targets and all(target.get("instant") and not target.get("range") for target in targets)
    assert not any(target.get("instant") for panel in PANELS if panel["type"] == "timeseries" for target in panel["targets"])


def test_only_trouble_is_red():
    limits = {"Members up": (1, 0), "Leader known": (1, 0), "Age of these states": (299, 300)}
    for title, (good, bad) in limits.items():
        assert colour(title, good) != "red" and colour(title, bad) == "red", title
    for title in {panel["title"] for panel in PANELS if panel["type"] == "stat"} - limits.keys():
        assert "red" not in (colour(title, 0), colour(title, 1000000)), title


if __name__ == "__main__":
    sys.exit(run())
