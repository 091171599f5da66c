#!/usr/bin/env python3
# suites: slow
"""While two clients push a repository, a live layer changes 100 times a second and members die, every round of pull sees exactly
one push, and rounds keep coming."""
import itertools
import os
import pathlib
import sys
import threading

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import copse

FILES = "base/a", "base/d/b", "prod/c", "host/e"
RECORD = 'echo $(cat dest/a dest/d/b dest/c dest/e dest/_* | tr -cd "a-z0-9\\n") $(cat dest/live/n) >>rounds'
PUSHES_A_PHASE = 4


def test_every_round_sees_one_push():
    with Cluster(3) as cluster:
        cluster.start()
        top, urls = pathlib.Path(cluster.top), ",".join(m.url for m in cluster.all)
        done = threading.Event()

        def push(client):
            """Each file has the name of the push. One is binary, and one has a new name each time."""
            for n in itertools.takewhile(lambda _: not done.wait(0.05), itertools.count()):
                name = "%s%d" % (client, n)
                for file in *FILES, "host/_" + name:
                    path = top / name / file
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_bytes(b"\xff" * (file == "prod/c") + name.encode() + b"\n")
                copse("--endpoints", urls, "push", "--delete", str(top / name), "/cfg")

        def change():
            for n in itertools.takewhile(lambda _: not done.wait(0.01), itertools.count()):
                cluster.all[n % 3].try_ask("PUT", "/v2/keys/services/n", "value=%d" % n)

        def rounds():
            text = (top / "rounds").read_text()
            return [line.split() for line in text.split("\n")[:-1]]

        def goes_on():
            before = len(rounds())
            wait_for(lambda: all(len({words[at] for words in rounds()[before:]}) > PUSHES_A_PHASE for at in (0, -1)), "rounds starve")

        (top / "rounds").touch()
        writers = [threading.Thread(target=push, args=(client,)) for client in "xy"] + [threading.Thread(target=change)]
        for writer in writers:
            writer.start()
        try:
            with Background([os.environ["COPSE"], "--endpoints", urls, "pull", "--watch", "--interval", "20ms", "--reload", RECORD,
                             "--layer", "/cfg/prod", "--layer", "/cfg/host", "--live", "live=/services", "/cfg/base", "dest"], cwd=top):
                goes_on()
                for m in cluster.all:  # so the leader dies, and the member that pull watches
                    m.kill()
                    goes_on()
                    cluster.start(m)
        finally:
            done.set()
            for writer in writers:
                writer.join()
        mixed = [words for words in rounds() if words[:-1] != words[:1] * (len(FILES) + 1)]
        assert not mixed, mixed
        print("%d rounds saw %d pushes" % (len(rounds()), len({words[0] for words in rounds()})))


if __name__ == "__main__":
    sys.exit(run())
