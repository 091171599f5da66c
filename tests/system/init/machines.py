#!/usr/bin/env python3
"""The example of doc/operate.md, as it is typed, on three machines.

A machine is a network and mount namespace inside the test's own network, so its address exists nowhere else. Small scripts
stand in for scp, ssh and systemctl. The last one does what the unit says."""
import contextlib
import ctypes
import os
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile

from guest import Guest
from lib.harness import run, wait_for
from lib.member import environment
from lib.own_network import own_network

HOSTS = {"10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.2", "db3.example.com": "10.0.0.3"}
PR_SET_CHILD_SUBREAPER = 36


def read(*names):
    with open(os.path.join(*names), encoding="utf-8") as f:
        return f.read()


def write(top, name, text):
    os.makedirs(os.path.dirname(os.path.join(top, name)), exist_ok=True)
    with open(os.path.join(top, name), "w", encoding="utf-8", opener=lambda path, flags: os.open(path, flags, 0o755)) as f:
        f.write(text)


def systemctl():
    shell = {"Environment": "export {0}", "EnvironmentFile": "test ! -e {0} || . {0}", "ExecStartPre": "{0}",
             "ExecStart": "{0} >/var/lib/log 2>&1 & echo $! >/var/lib/pid"}
    unit = read(os.environ["TOP_SRCDIR"], "contrib/systemd/copse.service.in").replace("@bindir@/", "")
    return "#!/bin/sh -ea\n" + "".join(shell[name].format(value) + "\n" for name, value in re.findall(r"^(\w+)=[-+]?(.*)", unit, re.M)
                                       if name in shell)


def sh(top, command):
    env = environment(PATH="%s/bin:%s:/usr/sbin:/sbin" % (top, os.environ["PATH"]), no_proxy="*")
    return subprocess.run(command, shell=True, cwd=top, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


def stop_service(top, host):
    if os.path.exists(os.path.join(top, host, "lib", "pid")):
        pid = int(read(top, host, "lib", "pid"))
        os.kill(pid, signal.SIGTERM)
        assert os.waitpid(pid, 0)[1] == 0, read(top, host, "lib", "log")


def make_machines(top, stack):
    """Returns why it is impossible, or None."""
    write(top, "etc/hosts", "10.0.0.3 db3.example.com\n")
    write(top, "etc/passwd", "copse:x:0:0::/:/bin/false\n")  # the namespace has only one user
    os.mkdir(os.path.join(top, "etc", "copse"))
    shutil.copy("/etc/ld.so.cache", os.path.join(top, "etc"))
    write(top, "bin/scp", '#!/bin/sh\nexec ssh "${3%%:*}" cp "$1" "$PWD/$2" "${3#*:}"\n')
    write(top, "bin/ssh", '#!/bin/sh\npid=$(cat "%s/$1/holder"); shift; exec nsenter -t "$pid" -n -m "$@"\n' % top)
    write(top, "bin/systemctl", systemctl())
    os.symlink(os.environ["COPSE"], os.path.join(top, "bin", "copse"))
    done = sh(top, "mount --bind etc /etc && ip link add lan type bridge && ip addr add 10.0.0.254/24 dev lan && ip link set lan up")
    for n, (host, address) in enumerate(HOSTS.items()):
        if done.returncode != 0:
            break
        holder = stack.enter_context(subprocess.Popen(["unshare", "-n", "-m", "sh", "-c", "echo; read -r _"], stdin=subprocess.PIPE,
                                                      stdout=subprocess.PIPE))
        if not holder.stdout.readline():
            return "unshare fails"
        write(top, host + "/holder", str(holder.pid))
        stack.callback(stop_service, top, host)
        done = sh(top, f"""set -e; mkdir {host}/etc {host}/lib
            ip link add port{n} type veth peer name eth0 netns {holder.pid}; ip link set port{n} master lan up
            ssh {host} sh -ec 'ip addr add {address}/24 dev eth0; ip link set eth0 up; ip link set lo up
                mount --bind {top}/{host}/etc /etc/copse; mount --bind {top}/{host}/lib /var/lib'""")
    return done.stderr if done.returncode != 0 else None


def the_example_works_as_typed(top):
    page = read(os.environ["TOP_SRCDIR"], "doc", "operate.md")
    init, copy, status = (re.search(r"^    (%s[^#\n]*)" % start, page, re.M).group(1).strip() for start in ("copse init", "scp -r", r"\. prod"))
    printed = sh(top, init).stdout
    starts = re.findall(r"^  (scp .*)", printed, re.M)
    assert len(starts) == 3 and starts[0] == copy and status in printed, printed
    tls = ssl.create_default_context(cafile=os.path.join(top, "prod", "ca.pem"))
    with contextlib.ExitStack() as guests:
        for host, start in zip(HOSTS, starts):
            guest = guests.enter_context(Guest("https://%s:2379" % host, tls))
            done = sh(top, start)
            assert done.returncode == 0, done
            guest.has_tried()
        wait_for(lambda: sh(top, status).stdout.startswith("3 of 3 members up"), "not all are up", pause_s=0.2)
        wait_for(lambda: sh(top, ". prod/admin/env && copse set /a 1 && copse ls").stdout == "1\n/a\n", "root cannot write", pause_s=0.2)


def main():
    with tempfile.TemporaryDirectory(prefix="copse-machines-") as top, contextlib.ExitStack() as stack:
        if not shutil.which("unshare") or not own_network(top):
            why = "the system allows no network of our own"
        else:
            assert ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0  # the services become our children
            why = make_machines(top, stack)
        if why is None:
            return run([the_example_works_as_typed], sys.argv[1:], args=[top])
        print("skipped: cannot make three machines: " + why)
        return 77


if __name__ == "__main__":
    sys.exit(main())
