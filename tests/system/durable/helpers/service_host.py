"""The least that `copse service` needs of a host. Its systemctl starts no server, so that many runs are cheap."""
import os
import shutil
import subprocess

COPSE = os.path.abspath(os.environ["COPSE"])
UNIT = "[Service]\nEnvironmentFile=-/etc/copse/service.env\nEnvironmentFile=-/etc/default/copse\n"
SYSTEMCTL = """#!/bin/sh -e
case $* in
show*FragmentPath*) echo FragmentPath=/etc/copse.service ;;
show*copse-helper.service) echo "ExecStart={ path=$PROGRAM ; argv[]=$PROGRAM serve ; ignore_errors=no }" ;;
show*) [ ! -e /etc/systemd/system/runs ] || echo ActiveState=active ;;
'start copse-helper.service')
    set -a
    for file in $(sed -n 's/^EnvironmentFile=-*//p' /run/systemd/system/copse-helper.service); do [ ! -e "$file" ] || . "$file"; done
    [ ! -e /etc/copse/service.env ] || cd /etc/copse
    COPSE_SERVICE_HELPER=settings exec "$PROGRAM" serve >/run/copse-service/report ;;
'start --no-block copse.service') : >/etc/systemd/system/runs ;;
disable*) rm -f /etc/systemd/system/runs ;;
esac
"""


def make_host(top):
    """Returns the PATH and the mount commands with which a process becomes that host."""
    for name in "bin", "etc", "run/systemd/system":
        (top / name).mkdir(parents=True)
    shutil.copy("/etc/ld.so.cache", top / "etc")
    (top / "etc/copse.service").write_text(UNIT)
    (top / "bin/systemctl").write_text(SYSTEMCTL.replace("$PROGRAM", COPSE))
    (top / "bin/systemctl").chmod(0o755)
    return "%s/bin:%s" % (top, os.environ["PATH"]), "mount -n --bind %s/etc /etc && mount -n --bind %s/run /run" % (top, top)


def link_settings(etc, home):
    """Lets the directories that the commands change lead into HOME, where a bench watches them."""
    for name in "copse", "default", "systemd":
        (home / "etc" / name).mkdir(parents=True)
        (etc / name).unlink(missing_ok=True)
        (etc / name).symlink_to(home / "etc" / name)
    (home / "etc/systemd/system/multi-user.target.wants").mkdir(parents=True)


def prepare_install(bench):
    """Gives the host the leftovers of another server. Returns the path of an archive of prod/m1, which has a subdirectory."""
    (bench.home / "etc/default/copse").write_text("COPSE_NAME=old\nCOPSE_DATA_DIR=%s/data\n" % bench.top)
    (bench.home / "etc/copse/key.pem").write_text("the old key")
    script = '"$0" init prod m1=127.0.0.1; mkdir prod/m1/more; echo note >prod/m1/more/note; tar -cf m1.tar -C prod/m1 .'
    subprocess.run(["sh", "-ec", script, COPSE], cwd=bench.top, stdout=subprocess.DEVNULL, check=True)
    return bench.top / "m1.tar"
