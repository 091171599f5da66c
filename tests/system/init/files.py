#!/usr/bin/env python3
"""What copse init writes, refuses and leaves alone."""
import glob
import os
import shutil
import subprocess
import sys
import tempfile

from lib import forks
from lib.harness import run
from lib.member import environment


def init(top, *words, status=0):
    done = forks.run([os.environ["COPSE"], "init", *words], environment(), cwd=top)
    assert done.returncode == status, done
    return done


def contents(top):
    found = {}
    for name in glob.glob("**", root_dir=top, recursive=True):
        if os.path.isfile(os.path.join(top, name)):
            with open(os.path.join(top, name), encoding="utf-8") as f:
                found[name] = f.read()
    return found


def changed(before, after):
    return {name for name in {*before, *after} if before.get(name) != after.get(name)}


def lasts(top, name, days):
    words = ["openssl", "x509", "-in", name, "-noout", "-checkend", str(int(days * 86400))]
    return subprocess.run(words, cwd=top, capture_output=True, check=False).returncode == 0


def a_new_cluster(top):
    done = init(top, "p", "m1=10.0.0.1", "m2=[FD00:0::2]:3000", "m3=DB3.example.com:4000:5000")
    assert not done.stderr and "scp -r p/m1/. 10.0.0.1:/etc/copse/ && ssh 10.0.0.1 systemctl enable --now copse" in done.stdout, done
    files = contents(top)
    modes = {"p/ca.pem": 0o644, "p/admin/ca-key.pem": 0o600, "p/admin/password": 0o600, "p/admin/env": 0o600, "p/admin/members": 0o644}
    for m in "m1", "m2", "m3":
        modes.update({"p/%s/%s" % (m, name): 0o600 for name in ("key.pem", "copse.yaml")})
        modes.update({"p/%s/%s" % (m, name): 0o644 for name in ("ca.pem", "cert.pem", "service.env")})
    assert {name: os.stat(os.path.join(top, name)).st_mode & 0o777 for name in files} == modes
    assert os.stat(os.path.join(top, "p/admin")).st_mode & 0o777 == 0o700
    for secret in "p/admin/ca-key.pem", "p/admin/password", "p/m1/key.pem":
        assert [name for name, text in files.items() if files[secret].strip() in text] == [secret]
    assert "BEGIN EC PRIVATE KEY" in files["p/m1/key.pem"]
    for m, url in ("m1", "10.0.0.1:2380"), ("m2", "[fd00::2]:3001"), ("m3", "0.0.0.0:5000"):
        assert "\nlisten-peer-urls: https://%s\n" % url in files["p/%s/copse.yaml" % m]
    if not shutil.which("openssl"):
        print("skipped: no openssl")
        return
    for m, host in ("m1", "ip 10.0.0.1"), ("m2", "ip fd00::2"), ("m3", "hostname db3.example.com"):
        for purpose in "sslserver", "sslclient":
            subprocess.run("openssl verify -x509_strict -purpose %s -verify_%s -CAfile p/ca.pem p/%s/cert.pem" % (purpose, host, m),
                           shell=True, cwd=top, check=True, stdout=subprocess.DEVNULL)
    assert lasts(top, "p/m1/cert.pem", 3652) and not lasts(top, "p/m1/cert.pem", 3654)
    init(top, "p", "--renew", "--days", "30")
    assert lasts(top, "p/m1/cert.pem", 29) and not lasts(top, "p/m1/cert.pem", 31) and lasts(top, "p/ca.pem", 3652)


def mistakes_leave_nothing_behind(top):
    for words, text in [
            ("", "Give a directory"), ("a=h b=i", "Give a directory"), ("p", "Give a directory"), ("p h", "NAME=HOST"), ("p a=", "NAME=HOST"),
            ("p a=https://h", "NAME=HOST"), ("p a=h:x", "NAME=HOST"), ("p a=[::1]:1:2:3", "NAME=HOST"), ("p a=[::1]1", "NAME=HOST"),
            ("p =h", "a name has"), ("p ../a=h", "a name has"), ("p a,b=h", "a name has"), ("p %s=h" % ("a" * 64), "a name has"),
            ("p admin=h", "choose another"), ("p a=10.0.0.256", "neither"), ("p a=h,b=i", "neither"), ("p a=-h", "neither"),
            ("p a=h..i", "neither"), ("p a=[::1", "neither"), ("p a=" + "h" * 64, "neither"), ("p a=" + "h." * 126 + "hh", "neither"),
            ("p a=0.0.0.0", "others reach"), ("p a=::", "others reach"), ("p a=224.0.0.1", "others reach"),
            ("p a=h:0", "ports go"), ("p a=h:65535", "ports go"), ("p a=h:5:5", "different ports"),
            ("p a=h a=h", "a member a already"), ("p a=h b=H:2380", "a uses ports 2379 and 2380"),
            ("p " + " ".join("m%d=h%d" % (i, i) for i in range(65)), "at most 64"),
            ("p a=h --days 0", "--days takes"), ("p a=h --days 36526", "--days takes"), ("p --renew", "no cluster"), ("p/q a=h", "create p/q")]:
        done = init(top, *words.split(), status=1)
        assert text in done.stderr and not done.stdout and not os.listdir(top), done
    assert "2 members survive no more" in init(top, "p", "a" * 63 + "=" + "h." * 126 + "h", "b=h:65534", "--days", "36525").stderr
    assert "loopback" in init(top, "q", "a=127.0.0.1", "b=h", "c=i").stderr
    assert "is not empty" in init(top, ".", "a=h", status=1).stderr


def later_runs_overwrite_only_certificates(top):
    init(top, "p", "a=h")
    os.mkdir(os.path.join(top, "p", "c"))
    before = contents(top)
    for words, text in (("a=h", "these members already"), ("a=i", "a member a already"), ("--renew a=h", "for all members"),
                        ("b=i c=j", "overwrites nothing")):
        assert text in init(top, "p", *words.split(), status=1).stderr
        assert contents(top) == before and not os.path.exists(os.path.join(top, "p", "b"))
    os.rmdir(os.path.join(top, "p", "c"))
    with open(os.path.join(top, "p/admin/members"), "w", encoding="utf-8-sig", newline="\r\n") as f:
        f.write(before["p/admin/members"] + "\n")
    assert "copse member add b 'https://i:2380'" in init(top, "p", "a=h", "b=i", "c=j").stdout
    after = contents(top)
    assert changed(before, after) & set(before) == {"p/admin/members"}
    assert "initial-cluster: a=https://h:2380,b=https://i:2380\ninitial-cluster-state: existing\n" in after["p/b/copse.yaml"]

    init(top, "p", "--renew")
    assert changed(after, contents(top)) == {"p/ca.pem"} | {"p/%s/%s.pem" % (m, name) for m in "abc" for name in ("ca", "cert")}
    os.remove(os.path.join(top, "p/c/key.pem"))
    after = contents(top)
    assert "Copy it back" in init(top, "p", "--renew", status=1).stderr and contents(top) == after
    shutil.copy(os.path.join(top, "p/a/key.pem"), os.path.join(top, "p/admin/ca-key.pem"))
    assert "do not match" in init(top, "p", "d=k", status=1).stderr


def addition_names_the_new_endpoints(top):
    init(top, "p", "a=h")
    assert init(top, "p", "b=i:4379").stdout.endswith("p/admin/env and on your machines, make them:\n\n  https://h:2379,https://i:4379\n")


def odd_directories_are_quoted(top):
    name = "it's $(a) b:c"
    sign_in = next(line for line in init(top, name + "/", "a=h").stdout.splitlines() if "admin/env" in line)
    done = subprocess.run(sign_in.replace("copse status", 'cd / && cat "$COPSE_PASSWORD_FILE" "$COPSE_CLIENT_CA_FILE"'), shell=True, cwd=top,
                          capture_output=True, text=True, check=True)
    assert done.stdout == contents(top)[name + "/admin/password"] + contents(top)[name + "/ca.pem"]


def in_new_directory(case):
    def test():
        with tempfile.TemporaryDirectory(prefix="copse-init-") as top:
            case(top)
    test.__name__ = case.__name__
    return test


if __name__ == "__main__":
    os.umask(0o077)
    CASES = [a_new_cluster, mistakes_leave_nothing_behind, later_runs_overwrite_only_certificates, addition_names_the_new_endpoints, odd_directories_are_quoted]
    sys.exit(run([in_new_directory(case) for case in CASES], sys.argv[1:]))
