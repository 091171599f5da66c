#!/usr/bin/env python3
# suites: slow
"""EventSource on /v2/watch in Debian's headless Chromium: it continues where it was, without a word of ours. Skipped where there
is no Chromium. $COPSE is the program. Standard library only."""
import json
import sys

from lib.cluster import Cluster
from system.ui.helpers import tab

SCRIPT = """window.lines = []
            new EventSource("/v2/watch?tree=/s&since=now").onmessage = e => lines.push([+e.lastEventId, JSON.parse(e.data)]); 0"""


def test_it_continues():
    """Without a leader it gets errors, which must not stop it; then its member is killed. No event is missed or comes again."""
    with Cluster(3) as g:
        g.start()
        own, others = g.all[0], g.all[1:]
        page = tab.BROWSER.open(own.url + "/ui/")
        page.run(SCRIPT)
        page.wait("lines.length")
        own.insist("/s/a", "1")
        page.wait("lines.some(x => x[1].node)")
        for m in others:
            m.kill()
        page.wait("lines.filter(x => x[1].errorCode == 300).length > 1")
        g.start(*others)
        own.insist("/s/b", "2")
        page.wait("lines.some(x => x[1].node && x[1].node.key == '/s/b')")
        own.kill()
        others[0].insist("/s/c", "3")
        g.start(own)
        page.wait("lines.some(x => x[1].node && x[1].node.key == '/s/c')")
        lines = json.loads(page.run("JSON.stringify(lines)"))
        nodes = [line["node"] for _, line in lines if "node" in line]
        indexes = [node["modifiedIndex"] for node in nodes]
        assert {node["key"] for node in nodes} == {"/s/a", "/s/b", "/s/c"} and indexes == sorted(set(indexes)), lines
        assert lines[0][1]["action"] == "sync" and not any(line.get("action") == "reset" for _, line in lines), lines


if __name__ == "__main__":
    sys.exit(tab.main())
