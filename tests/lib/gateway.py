"""nginx and HAProxy as real processes. `with nginx(...) as front` gives a Client of it."""
import contextlib
import pathlib
import tempfile

from lib.background import Background
from lib.client import Client
from lib.harness import needs, wait_for
from lib.member import free_url

NGINX = """daemon off; master_process off; pid nginx.pid; events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    %s
}
"""


@contextlib.contextmanager
def gateway(command, text_for):
    needs(command[0])
    front = Client(free_url())
    with tempfile.TemporaryDirectory(prefix="copse-gateway-") as top:
        pathlib.Path(top, "conf").write_text(text_for(front.port), encoding="utf-8")
        with Background(command, cwd=top):
            wait_for(lambda: front.read("/version"), command[0] + " does not respond")
            yield front


def nginx(text_for):
    """text_for(PORT) returns the contents of its block `http`."""
    return gateway("nginx -p . -c conf -e stderr".split(), lambda port: NGINX % text_for(port))


def haproxy(text_for):
    """text_for(PORT) returns its configuration."""
    return gateway("haproxy -db -f conf".split(), text_for)
