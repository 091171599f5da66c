#!/usr/bin/env python3
# suites: slow address
"""settings.py [TEST...] - the settings with which etcd 2.3, 3.4 and 3.5 start: copse starts with them too, and those that mean
something here do what they say. Needs no network."""
import ctypes
import errno
import os
import re
import resource
import shutil
import socket
import struct
import subprocess
import sys
import tempfile

from lib import forks
from lib.harness import PATIENCE_S, Skipped, run, wait_for
from lib.member import Member
from lib.ports import free_port

NOBODY = 65534

# A settings file of etcd 3.5 with every section and every kind of value.
ETCD_FILE = """
name: 'default'
wal-dir:
quota-backend-bytes: 0
max-snapshots: 5
cors:
discovery-fallback: 'proxy'
proxy: 'off'
initial-cluster-token: 'etcd-cluster'
enable-grpc-gateway: true
experimental-snapshot-catch-up-entries: 5000
client-transport-security:
  cert-file:
  client-cert-file:
  client-cert-auth: false
  allowed-cn:
  allowed-hostname:
  auto-tls: false
peer-transport-security:
  key-file:
  client-key-file:
  allowed-cn:
  trusted-ca-file:
  max-wals: 7
socket-options:
  reuse-port: false
  reuse-address: true
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
auto-compaction-retention: "1"
"""


def serve(*words, env=None):
    """A start that is refused, or an option that ends at once."""
    return forks.run([os.environ["COPSE"], "serve", *words], dict(os.environ, **(env or {})))


def test_flags_of_etcd_are_taken():
    with Member("--experimental-enable-lease-checkpoint-persist", "--unsafe-no-fsync", "--socket-reuse-address",
                "--v2-deprecation=write-only", "--client-cert-file=x", env=dict(os.environ, ETCD_RAFT_READ_TIMEOUT="5s", ETCD_DATA_DRI="x")) as s:
        wait_for(lambda: "server.serving" in s.log(), "the end of the start")
        assert 'variable=ETCD_DATA_DRI reason="no flag has this name; did you mean --data-dir?"' in s.log(), s.log()
        told = re.findall(r"option\.no_effect flag=(\S+) reason=", s.log())
        assert sorted(told) == ["client-cert-file", "experimental-enable-lease-checkpoint-persist", "raft-read-timeout",
                                "socket-reuse-address", "unsafe-no-fsync", "v2-deprecation"], told


def test_files_of_etcd_are_taken():
    with tempfile.TemporaryDirectory() as top:
        path = os.path.join(top, "etcd.yaml")
        with open(path, "w") as f:
            f.write(ETCD_FILE)
        with Member("--config-file", path) as s:
            wait_for(lambda: "server.serving" in s.log(), "the end of the start")
            assert "flag=max-wals reason=\"it is in a section" in s.log(), s.log()


def test_clients_are_served_at_http_urls():
    port = free_port()
    with Member("--listen-client-http-urls", "http://127.0.0.1:%d" % port) as s:
        s.put("/a", "1")
        s.port = port
        assert s.ask("GET", "/v2/keys/a")[0] == 200


def test_ports_are_shared():
    port = free_port()
    with socket.socket() as other:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        other.bind(("127.0.0.1", port))
        url = ["--listen-client-urls", "http://127.0.0.1:%d" % port]
        others = ["--advertise-client-urls", "http://127.0.0.1:%d" % free_port()]
        with tempfile.TemporaryDirectory() as top:
            done = serve("--data-dir", top + "/d", *others, *url)
            assert done.returncode == 1 and "Address already in use" in done.stderr, done
        s = Member(*url, "--socket-reuse-port")
        s.port = port
        with s:
            s.put("/a")


def test_large_logs_are_set_aside():
    with tempfile.TemporaryDirectory() as top:
        log = os.path.join(top, "copse.log")
        old = [os.path.join(top, "copse-2020-01-0%dT00-00-00.000.log" % day) for day in (1, 2, 3)]
        for path in old + [os.path.join(top, "copse-mine.log")]:
            open(path, "w").close()
        with open(log, "w") as f:
            f.truncate(1 << 20)
        with Member("--log-outputs", "stderr," + log, "--enable-log-rotation", "--log-rotation-config-json",
                    '{"maxsize": 1, "maxbackups": 2, "compress": false}') as s:
            wait_for(lambda: len(os.listdir(top)) == 4 and os.path.exists(log), "the old file to be set aside")
            s.process.send_signal(1)
            wait_for(lambda: "server.reread" in open(log).read(), "a line in the new file")
            wait_for(lambda: "server.reread" in s.log(), "the line on standard error")
        left = sorted(os.listdir(top))
        assert left[0] == os.path.basename(old[2]) and left[2:] == ["copse-mine.log", "copse.log"], left
        assert os.path.getsize(os.path.join(top, left[1])) >= 1 << 20, left


# How the logs of etcd 3.x and of 2.3 begin.
ETCD_LOGS = [bytes.fromhex("0400000000000084 0804100000000000 2000000000000000"), bytes.fromhex("0400000000000000 080410001f000000")]


def make_etcd_dir(path, head):
    os.makedirs(os.path.join(path, "member", "wal"))
    with open(os.path.join(path, "member", "wal", "%016x-%016x.wal" % (0, 0)), "wb") as f:
        f.write(head)


def test_directories_of_etcd_are_named():
    with tempfile.TemporaryDirectory() as top:
        for i, head in enumerate(ETCD_LOGS):
            old = os.path.join(top, "old%d.etcd" % i)
            make_etcd_dir(old, head)
            for words in (["serve", "--data-dir", old], ["serve", "--data-dir", old, "--wal-dir", top + "/w"], ["dump", old]):
                done = forks.run([os.environ["COPSE"], *words])
                advice = "%s belongs to etcd; run copse restore --as-member %s --data-dir NEW\n" % (old, old)
                assert done.returncode == 1 and advice in done.stderr, (words, done)
                assert "damaged" not in done.stdout + done.stderr, (words, done)
            assert sorted(os.listdir(top)) == ["old%d.etcd" % j for j in range(i + 1)]
        # Its log is elsewhere.
        apart = os.path.join(top, "apart.etcd")
        os.makedirs(os.path.join(apart, "member", "snap"))
        open(os.path.join(apart, "member", "snap", "db"), "w").close()
        done = serve("--data-dir", apart)
        assert done.returncode == 1 and "belongs to etcd" in done.stderr, done


def test_a_start_beside_data_of_etcd_needs_a_data_dir_and_says_so():
    with tempfile.TemporaryDirectory() as top:
        make_etcd_dir(os.path.join(top, "default.etcd"), ETCD_LOGS[0])
        for command in "serve", "etcd":
            for name, status in ("default", 2), ("other", 0):
                done = forks.run([os.environ["COPSE"], command, "--name", name, "--print-config"], cwd=top)
                assert done.returncode == status and ("default.etcd belongs to etcd" in done.stderr) == (status != 0), done
        for told in 1, 0:  # the second start has data of its own
            with Member("--data-dir", os.path.join(top, "default.copse")) as s:
                wait_for(lambda s=s: "server.serving" in s.log(), "the end of the start")
                assert s.log().count("datadir.etcd_beside etcd=%s/default.etcd" % top) == told, s.log()


def test_print_config_shows_the_policy_of_each_name_and_can_be_read_back():
    with tempfile.TemporaryDirectory() as top:
        def printed(command, *flags):
            done = forks.run([os.environ["COPSE"], command, *flags, "--print-config"], cwd=top)
            assert done.returncode == 0, done
            return done.stdout

        texts = {command: printed(command, "--name", "m1") for command in ("serve", "etcd")}
        for command, value in ("serve", "false"), ("etcd", "true"):
            policy = dict(re.findall(r"^# (\w+) = (\w+)$", texts[command], re.M))
            assert "checks_only_named_path" in policy and set(policy.values()) == {value}, policy
            for text in texts.values():  # a file does not carry the policy of the name that has printed it
                with open(os.path.join(top, "printed.yaml"), "w") as file:
                    file.write(text)
                assert printed(command, "--config-file", "printed.yaml") == texts[command]


def test_only_a_misspelt_variable_that_would_leave_the_server_open_stops_it():
    for name, meant in (("COPSE_AUTH_ROOTHASH", "COPSE_AUTH_ROOT_HASH"), ("COPSE_auth_root_hash", "COPSE_AUTH_ROOT_HASH"),
                        ("COPSE_CLIENT_CERTS_AUTH", "COPSE_CLIENT_CERT_AUTH"), ("COPSE_PEER_TRUST_CA_FILE", "COPSE_PEER_TRUSTED_CA_FILE"),
                        ("COPSE_DEFAULT_TRUSTED_CAFILE", "COPSE_DEFAULT_TRUSTED_CA_FILE")):
        done = serve("--print-config", env={name: "x"})
        assert done.returncode == 2 and "unknown variable %s; did you mean %s?" % (name, meant) in done.stderr, done
        assert serve("--help", env={name: "x"}).returncode == serve("--version", env={name: "x"}).returncode == 0
    harmless = "COPSE_DATADIR", "COPSE_SERVICE_HOST", "COPSE_AUTH_USER", "COPSE_CLIENT_CRT_FILE", "COPSE_CLIENT_CA_FILE", "ETCD_AUTH_ROOTHASH"
    done = serve("--print-config", env={**dict.fromkeys(harmless, "x"), "COPSE_AUTH_ROOTHASH": "", "COPSE_CLIENT_CERT_AUTH": "false"})
    assert done.returncode == 0, done


def test_print_config_refuses_what_a_start_refuses():
    with tempfile.TemporaryDirectory() as top:
        data = ["--data-dir", top + "/d"]
        link = os.path.join(top, "link")
        os.symlink("/absent/place", link)
        url = ["--advertise-client-urls", "https://a:1", "--listen-client-urls", "https://127.0.0.1:%d" % free_port()]
        twice = "http://127.0.0.1:%d" % free_port()
        for flags, reason in ((["--log-level", "loud"], "use one of debug"),
                              (["--initial-cluster", "a=http://b:1"], "couldn't find local name"),
                              ([*url, "--cert-file", "/absent/c", "--key-file", "/absent/k"], "open /absent/"),
                              (["--peer-client-cert-file", "/absent/c", "--peer-client-key-file", "/absent/k"], "open /absent/"),
                              (["--access-log", "/absent/log"], "open /absent/log: No such file"),
                              (["--force-new-cluster"], "there is none in"),
                              (["--listen-metrics-urls", "http://no.such.host.invalid:1"], "--listen-metrics-urls takes addresses"),
                              (["--listen-peer-urls", twice, "--listen-metrics-urls", twice],
                               "which cannot serve both"),
                              (["--data-dir", link], "the target of this link does not exist: is its disk mounted?")):
            start = serve(*data, *flags)
            done = serve(*data, *flags, "--print-config")
            assert reason in start.stderr and reason in done.stderr, (flags, start, done)
            assert start.returncode == done.returncode != 0 and done.stdout == "", (flags, start, done)
        shutil.rmtree(top + "/d", ignore_errors=True)
        done = serve(*data, "--name", "m", "--print-config")
        assert done.returncode == 0 and "\nname: m\n" in done.stdout and os.listdir(top) == ["link"], done


def test_a_full_device_is_told():
    for flag in "--version", "--help", "--print-config":
        with open("/dev/full", "w") as full:
            done = subprocess.run([os.environ["COPSE"], "serve", flag], stdout=full, stderr=subprocess.PIPE, text=True,
                                  timeout=PATIENCE_S, check=False)
        assert done.returncode == 1 and "the output could not be written" in done.stderr, done


def few_threads(top):
    """Run in the child: root is not held to the limit."""
    if os.getuid() == 0:
        os.chown(top, NOBODY, NOBODY)
        os.setgid(NOBODY)
        os.setuid(NOBODY)
    resource.setrlimit(resource.RLIMIT_NPROC, (1, 1))  # before setuid, other processes of that user would make exec fail


def test_a_limit_of_threads_is_named():
    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        raise Skipped("a sanitizer has threads of its own")
    with tempfile.TemporaryDirectory() as top, open(os.environ["COPSE"], "rb") as program:
        # The sources may be where only root can look.
        done = subprocess.run(["/proc/self/fd/%d" % program.fileno(), "serve", "--data-dir", top + "/d"], capture_output=True, text=True,
                              pass_fds=[program.fileno()], preexec_fn=lambda: few_threads(top), timeout=PATIENCE_S, check=False)
        assert done.returncode == 1 and "Resource temporarily unavailable; raise the limit of threads: ulimit -u" in done.stderr, done


def test_no_advice_takes_the_directory_of_another_user():
    if os.getuid() != 0:
        raise Skipped("it needs root")
    with tempfile.TemporaryDirectory() as top, open(os.environ["COPSE"], "rb") as program:
        def advice(**variables):
            return subprocess.run(["/proc/self/fd/%d" % program.fileno(), "serve", "--print-config"], capture_output=True, text=True,
                                  env=variables, pass_fds=[program.fileno()], user=NOBODY, group=NOBODY, extra_groups=[],
                                  timeout=PATIENCE_S, check=False).stderr

        os.chmod(top, 0o755)
        for name, owner, mode in ("etcd", 7, 0o700), ("open", 0, 0o755), ("open/member", 7, 0o700), ("restored", 0, 0o700):
            os.mkdir(top + "/" + name)
            os.chmod(top + "/" + name, mode)
            os.chown(top + "/" + name, owner, owner)
        for name in "etcd", "etcd/default", "open":
            said = advice(ETCD_DATA_DIR=top + "/" + name)
            assert "belongs to another user" in said and "chown" not in said, said
            assert "must own it" in said and "Set --data-dir" not in said, "another directory would be an empty, open store"
        assert "must own the data directory" in advice(ETCD_DATA_DIR=top + "/restored")
        assert "disk mounted?" in advice(ETCD_DATA_DIR=top + "/absent"), "an empty mount point belongs to root"

        os.makedirs(top + "/own/proxy/cluster.d")
        subprocess.run(["chown", "-R", str(NOBODY), top + "/own"], check=True)
        said = advice(ETCD_DATA_DIR=top + "/etcd/default", COPSE_DEFAULT_DATA_DIR=top + "/own")
        assert "remove the setting" in said and "To move" not in said, said


def forbid_clone3():
    """Run in the child: the filter of an old container runtime."""
    clone3, allow, fail_with = 435, 0x7fff0000, 0x50000
    load_number, jump_if_equal, result = 0x20, 0x15, 0x06
    steps = (load_number, 0, 0, 0), (jump_if_equal, 0, 1, clone3), (result, 0, 0, fail_with | errno.EPERM), (result, 0, 0, allow)
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    no_new_privileges, set_seccomp, as_filter = 38, 22, 2
    prctl = ctypes.CDLL(None).prctl
    assert prctl(no_new_privileges, 1, 0, 0, 0) == 0
    assert prctl(set_seccomp, as_filter, struct.pack("HP", len(steps), ctypes.addressof(code)), 0, 0) == 0


def test_a_seccomp_filter_is_named():
    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        raise Skipped("a sanitizer has threads of its own")
    m = Member(preexec_fn=forbid_clone3)
    try:
        m.launch()
        wait_for(lambda: not m.is_running() or "server.serving" in m.log(), "it neither starts nor ends")
        if m.is_running():
            raise Skipped("this C library does not use clone3")
        assert m.ended() == 1 and "Operation not permitted; a seccomp filter may forbid clone3" in m.log(), m.log()
    finally:
        m.__exit__()


if __name__ == "__main__":
    sys.exit(run())
