"""Types the README of examples/deliver-from-git on the machines that the caller provides."""
import collections
import os
import pathlib
import socket
import threading

from lib import page
from lib.harness import PATIENCE_S

EXAMPLE = pathlib.Path(os.environ["TOP_SRCDIR"], "examples", "deliver-from-git")
HOSTS = {"m1": "10.0.0.1", "m2": "10.0.0.2", "m3": "10.0.0.3",
         "test1": "10.0.0.10", "web1": "10.0.0.11", "web2": "10.0.0.12", "web3": "10.0.0.13"}
GIT = {"GIT_CONFIG_GLOBAL": "/dev/null", "GIT_AUTHOR_NAME": "Ada", "GIT_AUTHOR_EMAIL": "ada@example.com",
       "GIT_COMMITTER_NAME": "Ada", "GIT_COMMITTER_EMAIL": "ada@example.com"}


def read_guide():
    return (EXAMPLE / "README.md").read_text(encoding="utf-8")


def application_answers(host):
    try:
        with socket.create_connection((HOSTS[host], 9000), PATIENCE_S) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return connection.recv(4096).startswith(b"HTTP/1.0 200")
    except ConnectionError:
        return False


def visit(is_over, served_by):
    """Asks the application of production ten times a second, from when both machines have it. Counts which ones answer."""
    while not is_over.wait(0.1):
        up = tuple(host for host in ("web1", "web2") if application_answers(host))
        if not up and application_answers("web1"):  # the machines have taken turns between the two requests
            up = ("web1",)
        if served_by or len(up) == 2:
            served_by[up] += 1


def type_text(text, directory, env):
    steps = page.steps_of(text)
    outputs, ended = page.outputs_of(steps, directory, {**env, **GIT}, page.SamePorts(), 5 * PATIENCE_S)
    wrong = page.wrong_steps(steps, outputs)
    for step, output in wrong:
        print("line %d: $ %s\n%s--- instead of\n%s" % (step.line, step.command, output, step.output))
    assert ended and not wrong, "%d of %d commands print something else" % (len(wrong), len(steps))


def type_guide(text, directory, env):
    """Also checks that the application restarts on both machines, but never on both at once."""
    is_over, served_by = threading.Event(), collections.Counter()
    visitor = threading.Thread(target=visit, args=(is_over, served_by))
    visitor.start()
    try:
        type_text(text, directory, env)
        assert visitor.is_alive()
    finally:
        is_over.set()
        visitor.join()
    web1_down, web2_down, both_down = served_by[("web2",)], served_by[("web1",)], served_by[()]
    print(f"visits: {served_by.total()}, with web1 down: {web1_down}, with web2 down: {web2_down}, with both down: {both_down}")
    assert web1_down > 0 and web2_down > 0 and both_down == 0, served_by
