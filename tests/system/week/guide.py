#!/usr/bin/env python3
# suites: slow long
"""doc/deliver-from-git.md, as it is typed. Scripts stand in for ssh and systemd here, so the sections that need the real ones are
left to tools/try-systemd."""
import re
import shutil
import sys

from lib import quick_passwords
from lib.harness import Skipped, run
from lib.lan import Impossible, Lan, script_of
from system.week.guide_page import HOSTS, read_guide, type_guide

NEED_SYSTEMD = "Install copse", "Get alerts and backups"
NGINX = "user root; pid /var/lib/nginx/pid; events {}\nhttp { access_log off; include conf.d/*.conf; }\n"


def unit_of_application():
    return re.search(r"<!-- file ../app.service -->\n```ini\n(.*?)```", read_guide(), re.S)[1]


def without_section(text, heading):
    """Keeps the numbers of the other lines."""
    text, found = re.subn(r"^## %s\n.*?(?=^## )" % heading, lambda m: "\n" * m.group().count("\n"), text, flags=re.M | re.S)
    assert found == 1, heading
    return text


def test_the_guide_works_as_typed(lan):
    text = read_guide()
    for heading in NEED_SYSTEMD:
        text = without_section(text, heading)
    type_guide(text, lan.top, lan.environment())


def main():
    missing = [name for name in ("nginx", "age", "git", "jq", "curl", "openssl") if not shutil.which(name)]
    if missing:
        raise Skipped("not installed: " + ", ".join(missing))
    quick_passwords.use()
    with Lan("".join("%s %s\n" % (address, host) for host, address in HOSTS.items())) as lan:
        lan.use_patient_copse()
        lan.write("etc/nginx/nginx.conf", NGINX)
        (lan.top / "etc/nginx/conf.d").mkdir()
        lan.write("units/app", "#!/bin/sh -e\n" + script_of(unit_of_application())).chmod(0o755)
        try:
            lan.connect()
            for host, address in HOSTS.items():
                (lan.add(host, address).dir / "lib/nginx").mkdir()
        except Impossible as why:
            raise Skipped(why)
        return run(args=[lan])


if __name__ == "__main__":
    sys.exit(main())
