"""Makes certificates and CAs whose dates and keys a test chooses."""
import contextlib
import os
import pathlib
import subprocess
import tempfile
import time

OPENSSL = """[ca]
default_ca = ca
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = policy
[policy]
commonName = supplied
[authority]
basicConstraints = critical, CA:true
[both]
subjectAltName = IP:127.0.0.1
extendedKeyUsage = serverAuth, clientAuth
[server]
subjectAltName = IP:127.0.0.1
extendedKeyUsage = serverAuth
[client]
subjectAltName = IP:127.0.0.1
extendedKeyUsage = clientAuth
[kubernetes]
subjectAltName = IP:127.0.0.1
keyUsage = keyEncipherment, dataEncipherment
[critical]
subjectAltName = IP:127.0.0.1
1.2.3.4 = critical, ASN1:NULL
[any]
basicConstraints = CA:false
"""
KEYS = {"rsa": ["RSA"], "ed": ["ED25519"]}  # by name; the others are ECDSA
MADE = {}  # see Files.reuse


class Files(contextlib.AbstractContextManager):
    """A directory of certificates. The name of each is that of its key, and after a dot anything: ca.old and ca.new share a key."""

    def __init__(self):
        self.directory = tempfile.TemporaryDirectory(prefix="copse-certificates-")
        self.top = pathlib.Path(self.directory.name)
        (self.top / "conf").write_text(OPENSSL)
        (self.top / "index").touch()

    def __exit__(self, *_):
        self.directory.cleanup()

    def openssl(self, *words):
        done = subprocess.run(["openssl", *words], cwd=self.top, capture_output=True, check=False)
        assert done.returncode == 0, done

    def reuse(self, name, make, variant=None):
        """Writes the file `name`, and returns its whole path. `make()` writes it only for the first case that asks for that variant,
        because the calls of openssl would take half of the time of this script."""
        path = self.top / name
        if (name, variant) not in MADE:
            make()
            MADE.setdefault((name, variant), path.read_bytes())  # another case may have been faster
        path.touch(0o600)
        if path.read_bytes() != MADE[name, variant]:  # a server would notice a needless write
            path.write_bytes(MADE[name, variant])
        return str(path)

    def key(self, name):
        stem = name.partition(".")[0]
        algorithm = KEYS.get(stem, ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"])
        return self.reuse(stem + ".key", lambda: self.openssl("genpkey", "-out", stem + ".key", "-algorithm", *algorithm))

    def issue(self, name, days_left, by=None, kind="authority", days_old=365):
        """The root CAs have the same common name, as they do after `copse init`, unless their name begins with "top"."""
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400)) for days in (-days_old, days_left))
        subject = name.partition(".")[0] if by or name.startswith("top") else "root"
        key = self.key(name)
        request = "%s-%s.csr" % (os.path.basename(key), subject)
        self.reuse(request, lambda: self.openssl("req", "-new", "-key", key, "-subj", "/CN=" + subject, "-out", request))
        self.openssl("ca", "-config", "conf", "-batch", "-notext", "-in", request, "-out", name, "-extensions", kind,
                     "-startdate", start, "-enddate", end, "-keyfile", self.key(by or name), *(["-cert", by] if by else ["-selfsign"]))
        return name

    def revoke(self, path, by, *names, lasts_s=9 * 86400):
        """Writes a list with `names` and all that were revoked before, and returns its whole path."""
        for how in *(["-revoke", name] for name in names), ["-gencrl", "-crlsec", str(lasts_s), "-out", "list"]:
            self.openssl("ca", "-config", "conf", "-cert", by, "-keyfile", self.key(by), *how)
        return self.join(path, "list")

    def join(self, path, *names):
        """Replaces the file at once, and returns its whole path."""
        (self.top / "next").write_text("".join((self.top / name).read_text() for name in names))
        return str((self.top / "next").rename(self.top / path))

    def identity(self, path, chain, prefix="--"):
        return [prefix + "cert-file", self.join(path, *chain), prefix + "key-file", self.key(chain[0])]

    def peer_flags(self, chain, authorities):
        return [*self.identity("cert.pem", chain, "--peer-"),
                *(["--peer-trusted-ca-file", self.join("ca.pem", *authorities)] if authorities else [])]
