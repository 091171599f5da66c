#!/usr/bin/env python3
# suites: quick
"""doc/monitor.md has a row for each metric and each alert, and no document names one that is gone. The metrics are taken
from the source, because no single server shows all of them."""
import os
import pathlib
import re
import sys

from lib.harness import run

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
METRIC = r"(?:copse|etcd|process|os)_[a-z0-9_]+"
ALERT = r"Copse[A-Z]\w+"


def metrics():
    sources = [path.read_text() for path in (TOP / "src").rglob("*.c")]
    writers = [text for text in sources if re.search(r"\bmetric_(head|counter|gauge)\(", text)]
    return set(re.findall('"(%s)"' % METRIC, "".join(writers)))


def alerts():
    return set(re.findall(r"- alert: (\w+)", (TOP / "contrib/prometheus/copse.rules.yml").read_text()))


def check_rows(pattern, existing, columns):
    listed = []
    for line in (TOP / "doc/monitor.md").read_text().splitlines():
        cells = [cell.strip() for cell in line.split("|")[1:-1]]
        names = re.findall("`(%s)[`{]" % pattern, cells[0]) if cells else []
        assert not names or (len(cells) == columns and all(cells)), "a cell is missing: " + line
        listed += names
    assert existing, "found none in the source"
    assert not existing - set(listed), "doc/monitor.md lacks %s" % sorted(existing - set(listed))
    assert not set(listed) - existing, "doc/monitor.md still has %s" % sorted(set(listed) - existing)
    assert len(listed) == len(existing), "listed twice: %s" % sorted({name for name in listed if listed.count(name) > 1})


def test_each_metric_has_its_meaning():
    check_rows(METRIC, metrics(), columns=2)


def test_each_alert_has_its_cause_and_remedy():
    check_rows(ALERT, alerts(), columns=3)


def test_documents_name_only_metrics_and_alerts_that_exist():
    existing = metrics() | alerts()
    for path in [TOP / "README.md", *(TOP / "doc").glob("*.md")]:
        gone = set(re.findall("`(%s|%s)[`{]" % (METRIC, ALERT), path.read_text())) - existing
        assert not gone, "%s names %s" % (path.name, sorted(gone))


if __name__ == "__main__":
    sys.exit(run())
