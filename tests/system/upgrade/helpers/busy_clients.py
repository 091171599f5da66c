"""The commands that keep running while a cluster is upgraded, and the check that none of their work is lost or done twice.

A script changes keys below /app, and adds jobs to /jobs. A pull and an exec-watch follow /app, two workers run pop, and a third
takes jobs with curl.

  python3 -m system.upgrade.helpers.busy_clients DIRECTORY ENDPOINTS

serves a shell script. Each line of its input is the path of a program, which all clients then use, or is empty. It responds with `ok` once
each client has made progress. The line `check` makes it check their work, and exit.
"""
import collections
import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import sys
import time

from lib.background import Background
from lib.harness import wait_for
from lib.loop import Loop, looping
from lib.member import PATIENT, environment

LEAD_MAX = 100  # changes that the script may be ahead of exec-watch, so that all of them stay in the event history
KEYS_KEPT = 3
CLAIM_TTL = "30"  # longer than any election, because a worker that loses its claim may repeat the job
NO_JOB = 75
NO_FREE_JOB, RECEIPT_IS_USED = 611, 101


def lines_of(path):
    return path.read_text(encoding="ascii").splitlines() if path.exists() else []


class Script(Loop):
    """Adds a numbered key, removes an older one, and adds a job with that number."""

    def __init__(self, clients, pause_s):
        super().__init__()
        self.clients, self.pause_s = clients, pause_s
        self.acknowledged, self.uncertain = [], []  # as exec-watch prints them
        self.jobs, self.uncertain_jobs = [], []

    def change(self, action, *words):
        done = self.clients.run(self.clients.script_program, *words)
        (self.uncertain if done.returncode else self.acknowledged).append("%s %s" % (action, words[1]))

    def step(self):
        wait_for(lambda: self.stops or len(self.acknowledged) < len(self.clients.changes()) + LEAD_MAX, "exec-watch falls behind")
        number = self.count + 1
        self.change("create", "mk", "/app/%d" % number, "value")
        if number > KEYS_KEPT:
            self.change("delete", "rm", "/app/%d" % (number - KEYS_KEPT - 1))
        done = self.clients.run(self.clients.script_program, "mk", "--in-order", "/jobs", str(number))
        (self.uncertain_jobs if done.returncode else self.jobs).append(str(number))
        time.sleep(self.pause_s)

    def adds_a_key(self):
        """Returns a key that was added after the call."""
        start = len(self.acknowledged) + 1  # one change may be under way
        added = wait_for(lambda: [change for change in self.acknowledged[start:] if change.startswith("create ")], "no write is taken")
        return added[0].split()[1]


class Worker(Loop):
    """Takes one job after the other. Without a COMMAND, pop removes the job before it prints it."""

    def __init__(self, clients, program, *command):
        super().__init__()
        self.clients, self.program, self.command = clients, program, command

    def step(self):
        done = self.clients.run(self.program, "pop", "--wait", "1s", "--ttl", CLAIM_TTL, "/jobs", *self.command)
        self.clients.jobs_done.extend(done.stdout.split())
        if done.returncode not in (0, NO_JOB):
            self.clients.worker_errors.append(done.stderr)


class CurlWorker(Loop):
    """Takes jobs from /v2/pop with a receipt, at one member after the other. It is the same with every version, so it never restarts."""

    def __init__(self, clients):
        super().__init__()
        self.clients, self.jobs_done, variables = clients, [], clients.environment
        self.members, self.login = itertools.cycle(variables["COPSE_ENDPOINTS"].split(",")), []
        if "COPSE_USERNAME" in variables:
            password = lines_of(pathlib.Path(variables["COPSE_PASSWORD_FILE"]))[0]
            self.login = ["--cacert", variables["COPSE_CLIENT_CA_FILE"], "--user", variables["COPSE_USERNAME"] + ":" + password]

    def request(self, path, *options):
        """Returns the HTTP status and the body. Without a whole response, the status is 0."""
        done = subprocess.run(["curl", "-q", "-s", "--noproxy", "*", "--max-time", "10", "-w", "%{http_code}", *self.login, *options,
                               next(self.members) + path], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        status, body = 0 if done.returncode else int(done.stdout[-3:]), done.stdout[:-3]
        assert status in (0, 200, 204, 500, 503) or json.loads(body)["errorCode"] in (NO_FREE_JOB, RECEIPT_IS_USED), done
        return status, body

    def step(self):
        status, body = self.request("/v2/pop/jobs", "-d", "ttl=" + CLAIM_TTL, "-d", "timeout=1")
        if status != 200:
            return
        job, everyones = json.loads(body), self.clients.jobs_done
        self.jobs_done.append(job["node"]["value"])
        everyones.append(job["node"]["value"])
        count = len(everyones)
        wait_for(lambda: self.request(job["receipt"], "-X", "DELETE")[0] in (204, 404, 412), "no member takes the receipt")
        # A take that waits in the server could get every job, and leave none to pop.
        wait_for(lambda: self.stops or len(everyones) > count + 1, "pop takes no job")


class BusyClients(contextlib.ExitStack):
    """Their files are in HOME, and self.environment leads them to the cluster. The script waits PAUSE_S after each step."""

    def __init__(self, home, endpoints="", pause_s=0):
        super().__init__()
        self.home, self.environment = pathlib.Path(home), environment(COPSE_ENDPOINTS=endpoints)
        self.script, self.script_program, self.curl_worker = Script(self, pause_s), None, None
        self.services, self.watchers, self.restarts = self.enter_context(contextlib.ExitStack()), [], 0
        self.jobs_done, self.worker_errors = [], []

    def run(self, program, *words):
        return subprocess.run([program, *PATIENT, *words], env=self.environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, check=False)

    def start(self, program):
        self.script_program = program
        self.waits_for(lambda: self.run(program, "set", "/app/0", "value").returncode == 0, "no write is taken")
        self.start_services(program)
        self.waits_for(lambda: lines_of(self.home / "index") and self.changes(), "exec-watch does not start")
        self.curl_worker = CurlWorker(self)
        self.enter_context(looping([self.script, self.curl_worker]))
        self.go_on()

    def start_services(self, program):
        commands = [["pull", "--watch", "--interval", "0", "--health", "true", "--bake", "0", "--report", "/reports/app", "/app", "dest"],
                    ["exec-watch", "-r", "--index-file", "index", "/app", "--", "sh", "-c", "echo $ETCD_WATCH_ACTION $ETCD_WATCH_KEY >>changes"]]
        self.watchers = [self.services.enter_context(Background([program, *PATIENT, *words], cwd=self.home, env=self.environment))
                         for words in commands]
        self.services.enter_context(looping([Worker(self, program), Worker(self, program, "--", "cat")]))

    def switch_to(self, program):
        """Restarts pull, exec-watch and pop, which miss a change meanwhile. The script uses PROGRAM from then on."""
        self.services.close()
        self.restarts += 1
        self.script.adds_a_key()
        self.start_services(program)
        self.go_on()
        self.script_program = program
        self.go_on()

    def changes(self):
        return lines_of(self.home / "changes")

    def delivered(self):
        """Returns the names of the files, or none if pull is just replacing the directory."""
        try:
            return set(os.listdir(self.home / "dest"))
        except FileNotFoundError:
            return set()

    def waits_for(self, condition, what):
        def has_come_true():
            for watcher in self.watchers:
                assert watcher.poll() is None, watcher.text()
            return condition()
        return wait_for(has_come_true, what)

    def go_on(self):
        """Waits until the script, pull, exec-watch, pop and curl have each done something new."""
        key = self.script.adds_a_key()
        number = int(os.path.basename(key))
        self.waits_for(lambda: "create " + key in self.changes(), "exec-watch does not report " + key)
        self.waits_for(lambda: any(int(name) >= number for name in self.delivered()), "pull does not deliver " + key)
        by_curl = self.curl_worker.jobs_done
        self.waits_for(lambda: any(int(job) >= number for job in by_curl), "curl takes no job")
        self.waits_for(lambda: any(int(job) >= number and job not in by_curl for job in self.jobs_done), "pop takes no job")

    def stored(self, directory):
        done = self.run(self.script_program, "ls", "--quorum", directory)
        assert done.returncode == 0, done
        return {os.path.basename(key) for key in done.stdout.split()}

    def check_keys(self):
        script = self.script
        script.change("set", "set", "/app/last", "value")
        stored = self.stored("/app")
        self.waits_for(lambda: self.delivered() == stored, "pull delivers other files")
        self.waits_for(lambda: "set /app/last" in self.changes(), "exec-watch does not report the last change")

        # Each restart may repeat the change whose program it has interrupted.
        reported = [change for change, _ in itertools.groupby(self.changes())]
        assert [change for change in reported if change not in script.uncertain] == ["get /app/0", *script.acknowledged]
        assert len(self.changes()) - len(reported) <= self.restarts
        removed = {change.split()[1] for change in reported if change.startswith("delete ")}
        assert {"/app/" + name for name in stored} == {change.split()[1] for change in reported} - removed

    def check_jobs(self):
        self.waits_for(lambda: not self.stored("/jobs"), "jobs stay in the queue")
        self.services.close()
        self.curl_worker.finish()
        assert not [job for job, count in collections.Counter(self.jobs_done).items() if count > 1], self.worker_errors
        assert set(self.jobs_done) - set(self.script.uncertain_jobs) == set(self.script.jobs), self.worker_errors

    def check(self):
        """Stops the clients. Returns a summary of their work."""
        script = self.script
        script.finish()
        self.check_keys()
        self.check_jobs()
        return "%d writes were acknowledged and %d failed; %d jobs were done, %d of them with curl, and pop failed %d times" % (
            len(script.acknowledged + script.jobs), len(script.uncertain + script.uncertain_jobs), len(self.jobs_done),
            len(self.curl_worker.jobs_done), len(self.worker_errors))


def main(home, endpoints):
    with BusyClients(home, endpoints, pause_s=0.2) as clients:
        clients.start(sys.stdin.readline().strip())
        print("ok", flush=True)
        for line in map(str.strip, sys.stdin):
            if line == "check":
                print(clients.check(), file=sys.stderr)
                break
            if line:
                clients.switch_to(line)
            else:
                clients.go_on()
            print("ok", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
