"""Ways to read what a job of the sweep has left. A state is a dict, so that two can be compared item by item."""
import functools
import hashlib
import os
import re
import ssl
import subprocess
import time
from pathlib import Path

from lib.client import Client

STORE = Client("http://127.0.0.1:2379")  # the server that the commands talk to
TESTED = Client("http://127.0.0.1:12379")  # the server whose start is tested


def brief(data):
    return data.decode(errors="replace") if len(data) < 70 else f"{len(data)} bytes, {hashlib.sha256(data).hexdigest()[:8]}"


def keys(server=STORE):
    """Returns None if the server does not serve."""
    def below(node):
        yield node["key"], brief(node.get("value", "/").encode())
        for child in node.get("nodes", []):
            yield from below(child)
    response = server.try_ask("GET", "/v2/keys/app?recursive=true")
    if response.status == 404:
        return {"/app": "missing"}
    return dict(below(response.json["node"])) if response.status == 200 else None


def files(*patterns):
    """Returns a function that reads the contents, modes and ACLs of these files."""
    def describe(path):
        attributes = {name: os.getxattr(path, name) for name in os.listxattr(path)}
        return brief(path.read_bytes()) if path.is_file() else "/", oct(path.lstat().st_mode), attributes
    return lambda: {str(path): describe(path) for pattern in patterns for path in Path().glob(pattern)}


def stored(path):
    """Returns a function that reads the keys in a backup or a data directory."""
    return lambda: {path: brief(subprocess.run(["copse", "export", "--from", path], capture_output=True, check=False).stdout)}


@functools.cache
def names_and_days(certificate):
    """Returns None if the certificate is not whole."""
    done = subprocess.run(["openssl", "x509", "-noout", "-enddate", "-ext", "subjectAltName"], input=certificate,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        return None
    end, _, names = done.stdout.partition("\n")
    return names.split(), round((ssl.cert_time_to_seconds(end.removeprefix("notAfter=")) - time.time()) / 86400)


def init_directory():
    """Leaves out what is random: keys, passwords and their hashes."""
    def describe(path):
        if path.name == "cert.pem":
            return names_and_days(path.read_text())
        if path.suffix == ".pem" or path.name == "password":
            return path.stat().st_size > 0
        return brief(re.sub(b"auth-root-hash.*", b"", path.read_bytes()))
    return {str(path): describe(path) for path in Path().glob("prod/**/*") if path.is_file()}
