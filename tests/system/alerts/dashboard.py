#!/usr/bin/env python3
# suites: quick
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


def test_each_rate_has_data_if_prometheus_scrapes_once_a_minute():
    """$__rate_interval is at least four times the interval of the query, for which Grafana otherwise takes 15 s."""
    needs("promtool")
    rates = [target for panel in PANELS for target in panel.get("targets", []) if "$__rate_interval" in target["expr"]]
    intervals = [target.get("interval", "15s") for target in rates]
    windows = {"%d%s" % (4 * int(interval[:-1]), interval[-1]) for interval in intervals}
    checks = [{"expr": "count(rate(c[%s]))" % window, "eval_time": "10m7s", "exp_samples": [{"labels": "{}", "value": 1}]} for window in windows]
    assert checks
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"tests": [{"interval": "1m", "input_series": [{"series": "c", "values": "0+5x10"}], "promql_expr_test": checks}]}, file)
        file.flush()
        subprocess.run(["promtool", "test", "rules", file.name], check=True)


def test_only_trouble_is_red():
    limits = {"Members up": (1, 0), "Leader known": (1, 0), "Age of these states": (299, 300)}
    for title, (good, bad) in limits.items():
        assert colour(title, good) != "red" and colour(title, bad) == "red", title
    for title in {panel["title"] for panel in PANELS if panel["type"] == "stat"} - limits.keys():
        assert "red" not in (colour(title, 0), colour(title, 1000000)), title


if __name__ == "__main__":
    sys.exit(run())
