"""A small company that runs copse as the manual says: three members, a CI job, two backends, and machines that pull."""
import collections
import json
import os
import pathlib
import re
import shutil

from lib.harness import Skipped, wait_for
from lib.member import PATIENT
from lib.procedure import printed_commands

MEMBERS = {"m1": "10.0.0.1", "m2": "10.0.0.2", "m3": "10.0.0.3"}
BACKENDS = {"app1": "10.0.0.11", "app2": "10.0.0.12"}
BALANCERS = {"prod/lb1": "10.0.0.21", "prod/lb2": "10.0.0.22", "prod/lb3": "10.0.0.23", "prod/lb4": "10.0.0.24", "stage/lb5": "10.0.0.25"}
ENDPOINTS = ",".join("https://%s:2379" % host for host in MEMBERS.values())
PATIENCE = 'copse() { command copse %s "$@"; }' % " ".join(PATIENT)
ROOT = ". prod/admin/env"
CI = "export COPSE_ENDPOINTS=%s COPSE_CLIENT_CA_FILE=prod/ca.pem COPSE_USERNAME=ci COPSE_PASSWORD_FILE=ci.password" % ENDPOINTS

NGINX = "user root; pid /var/lib/nginx/pid; events {}\nhttp { access_log off; %s }\n"
SITE = """upstream web { SERVERS}
server {
    listen 80; listen 443 ssl; ssl_certificate site/site.pem; ssl_certificate_key site/site.key;
    location / { proxy_pass http://web; }
    location /about { return 200 'ABOUT'; }
}
"""
TEMPLATES = {
    "j2": SITE.replace("SERVERS", "{% for b in backends.values() %}server {{ b }}:{{ site.port }}; {% endfor %}")
              .replace("ABOUT", "{{ site.name }} {{ site.release }} {{ site.note }}"),
    "jq": '"%s"' % SITE.replace("SERVERS", r'\(["server \(.backends[]):\(.site.port); "] | add)')
                       .replace("ABOUT", r"\(.site.name) \(.site.release) \(.site.note)")}
PULL = """endpoints: {endpoints}
ca-file: /etc/copse/ca.pem
username: {name}
password-file: /etc/copse/{name}.password
key: /cfg/defaults.yaml
layer: [/cfg/{environment}.yaml, /cfg/hosts/{name}.yaml]
optional: [/cfg/hosts/{name}.yaml]
live: [backends=/services/web]
report: /status/{environment}/{name}
"""
PULL_FOR_NGINX = """template: /cfg/nginx
decrypt: age -d -i /etc/copse/age.key
dest: /etc/nginx/site
check: nginx -t
reload: systemctl reload-or-restart nginx
health: curl -fsS localhost/ready
"""
REGISTER = """COPSE_ENDPOINTS={endpoints}
COPSE_CLIENT_CA_FILE=/etc/copse/ca.pem
COPSE_USERNAME={name}
COPSE_PASSWORD_FILE=/etc/copse/{name}.password
KEY=/services/web/{name}
VALUE={host}
OPTIONS="--health 'curl -fsS localhost:8080/ready'"
"""


def check_manual_shows(flags):
    manual = "".join(page.read_text() for page in pathlib.Path(os.environ["TOP_SRCDIR"], "doc").glob("*.md"))
    missing = [flag for flag in flags if not re.search(r"[ `]%s[ `\n]" % flag, manual)]
    assert not missing, "the manual does not show %s" % missing


class Company:
    def __init__(self, lan, balancers, language, timing, patient=False):
        """LANGUAGE is that of the template. TIMING has lines for the settings of every pull. PATIENT is for a busy machine."""
        missing = [name for name in ("nginx", "age", "jq", "curl", "openssl") if not shutil.which(name)]
        if missing:
            raise Skipped("not installed: " + ", ".join(missing))
        self.lan, self.language, self.timing = lan, language, timing
        self.balancers = {name: BALANCERS[name] for name in balancers}
        self.patience = PATIENCE if patient else ":"
        self.typed = []
        self.pulls = []
        lan.connect()
        self.machines = {name: lan.add(host) for name, host in {**MEMBERS, **BACKENDS, **self.balancers}.items()}

    def type(self, command, who=None, status=0):
        """A line that the administrator types, or the CI job. Returns its output, and its errors too if it is meant to fail."""
        self.typed.append(command)
        done = self.lan.sh("%s; %s; %s" % (self.patience, who, command) if who else command)
        assert done.returncode == status, done
        return done.stdout + (done.stderr if status else "")

    def count(self):
        """What was typed since the last call. A line that is repeated for each machine counts once. The manual must show each flag."""
        lines = collections.Counter(re.sub(r"stage|prod|[\d.]+", "", line) for line in self.typed)
        own = [words for line in lines for words in re.findall(r"(?:^|[ '(])copse ([^&|;]*)", line) if words.strip()]
        flags = re.findall(r" (--?[a-z][a-z-]*)", " " + " ".join(own))
        check_manual_shows(flags)
        self.typed = []
        return "lines %d, different %d, of copse %d, flags %d" % (sum(lines.values()), len(lines), len(own), len(flags))

    def all_members_are_up(self):
        wait_for(lambda: self.lan.sh(ROOT + "; copse status").stdout.startswith("3 of 3 members up") and
                 self.lan.sh(ROOT + "; copse ls --quorum").returncode == 0, "not all members are up", pause_s=0.5)

    def leader(self):
        found = wait_for(lambda: re.search(r"^(m\d) +leader +up", self.lan.sh(ROOT + "; copse status").stdout, re.M), "no leader", pause_s=0.5)
        return self.machines[found.group(1)]

    def all_are_current(self, above=0):
        def all_have_reported():
            lines = self.type("copse rollout --wait 3m", CI)
            found = dict(re.findall(r"^(\S+) (\d+) current$", lines, re.M))
            return sorted(found) == sorted(self.pulls) and min(map(int, found.values())) > above

        wait_for(all_have_reported, "a machine does not report", pause_s=0.5)  # rollout knows only those that have

    def push(self, message, options="--canary 1 "):
        """Returns the index of the change."""
        return json.loads(self.type("copse -o json push --delete %s-m '%s' repo /cfg" % (options, message), CI))["change"]

    def start_members(self):
        printed = self.type("copse init prod " + " ".join(map("=".join, MEMBERS.items())))
        for line in printed_commands(printed)[:len(MEMBERS)]:
            self.type(line)
        self.all_members_are_up()
        self.type("copse status", ROOT)

    def add_account(self, name, host, rights):
        self.type(f"copse user add {name} {rights} --generate >{name}.password", ROOT)
        self.type(f"scp prod/ca.pem {name}.password {host}:/etc/copse/")

    def add_puller_account(self, report):
        self.add_account(report.split("/")[1], self.machines[report].host, "--read /cfg --read /services/web --write /status/" + report)

    def add_accounts(self):
        self.type("copse user add ci --write /cfg --read /services --read /status --generate >ci.password", ROOT)
        for report in self.balancers:
            self.add_puller_account(report)
        for name, host in BACKENDS.items():
            self.add_account(name, host, "--write /services/web/" + name)

    def write_repository(self):
        for name, text in {"defaults.yaml": "site: {name: none, port: 8080, release: 1, note: plain}\n",
                           "prod.yaml": "site: {name: prod}\n", "stage.yaml": "site: {name: stage}\n",
                           "hosts/lb2.yaml": "site: {note: special}\n",
                           "nginx/site.conf." + self.language: TEMPLATES[self.language]}.items():
            self.lan.write("repo/" + name, text)
        self.lan.must("openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site "
                      "-keyout site.key -out repo/nginx/site.pem")
        self.type("age-keygen -o age.key; age-keygen -y age.key >machines.txt")
        self.type("age -R machines.txt <site.key >repo/nginx/site.key.age")

    def start_nginx(self, host, configuration):
        self.lan.write(host + "/etc/nginx/nginx.conf", NGINX % configuration)
        self.lan.must(f"mkdir {host}/lib/nginx; ssh {host} systemctl enable --now nginx")

    def start_pull(self, report, settings):
        host = self.machines[report].host
        environment, name = report.split("/")
        self.lan.write(host + "/etc/copse/pull/web.yaml",
                       PULL.format(endpoints=ENDPOINTS, environment=environment, name=name) + settings + self.timing)
        self.type(f"ssh {host} systemctl enable --now copse-pull@web")
        self.pulls.append(report)

    def start_site(self):
        for name, host in BACKENDS.items():
            self.start_nginx(host, "server { listen 8080; return 200 %s; }" % name)
            self.lan.write(host + "/etc/copse/register/web.conf", REGISTER.format(endpoints=ENDPOINTS, name=name, host=host))
            self.type(f"ssh {host} systemctl enable --now copse-register@web")
        for report, host in self.balancers.items():
            self.start_nginx(host, "include site/*.conf;")
            self.type(f"scp age.key {host}:/etc/copse/")
            self.start_pull(report, PULL_FOR_NGINX)

    def print_logs(self):
        for name, machine in self.machines.items():
            for unit in machine.units():
                if unit != "nginx":
                    print("--- %s on %s\n%s" % (unit, name, "\n".join(machine.log(unit).splitlines()[-15:])))
