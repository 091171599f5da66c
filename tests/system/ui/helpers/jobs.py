"""Jobs in the queue /jobs, and workers that keep running them."""
import contextlib
import socket
import subprocess

from lib.harness import wait_for


@contextlib.contextmanager
def worker_of(server, queue):
    """Yields its name."""
    with subprocess.Popen(server.ctl_words("pop", "--ttl", "1h", queue, "--", "sleep", "1000")) as worker:
        try:
            wait_for(lambda: server.read("/v2/pop" + queue)["running"], "the claim")
            yield "pid %d on %s" % (worker.pid, socket.gethostname())
        finally:
            worker.terminate()


def add_job(server):
    return server.ask("POST", "/v2/keys/jobs", "value=a").json["node"]["key"]


@contextlib.contextmanager
def curl_worker_of(server, queue):
    """Yields its name."""
    assert server.ask("POST", "/v2/pop" + queue, "ttl=3600&worker=mailer-7").status == 200
    yield "mailer-7"
