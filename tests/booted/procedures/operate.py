"""The procedures of doc/operate.md, doc/by-hand.md and doc/proxy.md. For a cluster from `copse init`, most are the commands that init prints."""
import copy
import re

from booted.helpers.logins import SUDO_PASSWORD, add_user_with_sudo
from booted.helpers.systemd_machines import attempt, eventually, mark_this_boot, on, sh, ssh, write
from booted.procedures.site import ADMIN, MACHINE, Member
from booted.procedures.steps import WITH_SUDO, Printed, Steps, address_of, job, procedure, type_here


def as_member(host):
    """For the procedures that need only a host."""
    return Member("", address_of(host), "", "")


def addresses(members):
    """As init takes them."""
    return " ".join(m.name + "=" + m.host for m in members)


def install(site, host):
    with Steps(site, "install") as steps:
        steps.cast(m1=as_member(host))
        steps.type()


def reinstall(site, member):
    on(member.host, "systemctl disable --now copse && rm -rf /etc/copse /etc/default/copse /var/lib/copse* /srv/copse-wal "
       "/etc/systemd/system/copse.service.d /usr/local/bin/copse")
    install(site, member.host)


def run_another_server(host):
    """Makes it a used host, whose server still runs."""
    on(host, "echo COPSE_NAME=earlier >>/etc/default/copse && systemctl enable --now copse")
    eventually(ssh(host, "copse set /earlier 1"))


def reuse(site, host):
    with Steps(site, "reuse-host") as steps:
        steps.cast(hosts={"the used host": [host]})
        steps.type()


def set_up(site, kind):
    sh("cp /mnt/copse.tar.gz . && tar -x -f copse.tar.gz -C /usr/local --strip-components=1")
    for host in MACHINE, *site.servers:
        if site.uses_sudo:
            add_user_with_sudo(host, site.sudo_asks)
        install(site, host)
    if kind == "discovery":
        discover(site)
    elif kind == "urls":
        set_up_with_urls(site)
    elif kind == "by-hand-single":
        open_single_server(site)
    else:
        used = site.members[-1].host
        run_another_server(used)
        on(used, "echo COPSE_JOIN=10.0.0.99 >>/etc/default/copse && cd /etc/copse && echo name: earlier >copse.yaml && echo earlier >ca.pem && "
           "touch key.pem && echo COPSE_CONFIG_FILE=copse.yaml >service.env")
        reuse(site, used)
        if site.kind == "init":
            Printed(site, site.init_option + "prod " + addresses(site.members)).type()
        else:
            with Steps(site, "set-up-by-hand") as steps:
                steps.type()
        kept_ca = "ca.pem.old-*" if site.kind == "init" else "ca.pem"
        assert on(used, "cd /etc/copse && cat copse.yaml.old " + kept_ca) == "name: earlier\nearlier\n"


def discover(site):
    url = "http://%s:2379" % ADMIN
    sh("systemd-run -u registry copse serve --data-dir /var/lib/registry --listen-client-urls %s --advertise-client-urls %s" % (url, url))
    eventually("curl -fs %s/readyz" % url)
    with Steps(site, "discovery") as steps:
        steps.cast(texts={"TOKEN-URL": steps.type(1)[ADMIN].strip()})
        steps.type_rest()


def set_up_with_urls(site):
    for m in site.members:
        write(m.host, "/etc/default/copse", f"COPSE_NAME={m.name}\nCOPSE_LISTEN_PEER_URLS={m.peer_url}\n"
              f"COPSE_INITIAL_ADVERTISE_PEER_URLS={m.peer_url}\nCOPSE_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\n"
              f"COPSE_ADVERTISE_CLIENT_URLS={m.client_url}\n")
        on(m.host, "echo COPSE_INITIAL_CLUSTER=%s >>/etc/default/copse && systemctl enable --now copse"
           % ",".join(founder.name + "=" + founder.peer_url for founder in site.members))
    with Steps(site, "set-up-by-hand") as steps:
        steps.skip(1)
        steps.type_rest()


def open_single_server(site):
    """It gets no password and no timer, so that the procedures for those apply later."""
    for name, skipped in ("own-host", [3, 4]), ("open-server", []):
        with Steps(site, name) as steps:
            steps.cast(m1=site.members[0])
            steps.skip(*skipped)
            steps.type_rest()
    site.env["COPSE_ENDPOINTS"] = site.members[0].client_url


def clients_reach_no_member(site):
    known = on(MACHINE, "grep ^endpoints: /etc/copse/pull/web.yaml")
    return {"if its clients reach no member": not any(m.client_url in known for m in site.members)}


def update_endpoints(site):
    with Steps(site, "update-endpoints") as steps:
        steps.cast(conditions=clients_reach_no_member(site))
        steps.type()


def give_settings(site, member, old_host=None, names_all=False):
    """For a host that is new or reinstalled, or has had the address OLD_HOST. NAMES_ALL types the steps that are needed once
    if addresses have changed."""
    with Steps(site, "give-settings") as steps:
        steps.cast(m3=member, texts={"10.0.9.3": old_host or ""},
                   conditions={"if addresses have changed": names_all,
                               "if it is new or reinstalled": not old_host, "if only its address has changed": bool(old_host)})
        steps.type(1)
        for equip in site.equip:
            equip(member)
        steps.type_rest()


def join_in_turn(steps, members, example="m2"):
    """For a procedure in which EXAMPLE joins, and which says what to repeat for the next member."""
    numbers = steps.repeated()
    steps.type_before(numbers[0])
    steps.skip(*numbers)  # there may be no members
    for member in members:
        steps.cast(**{example: member})
        steps.type(*numbers)


def prepare_new_member(site):
    """Returns a member for a spare host, and counts it among the members. Only a used host is cleaned. After init, its old variables
    are left to the installation."""
    new = site.new_member()
    if not site.has_run_copse(new.host) and site.random.random() < 0.5:
        run_another_server(new.host)
    if site.has_run_copse(new.host) and site.kind == "init":
        on(new.host, "copse service disable && copse service set-aside")
    elif site.has_run_copse(new.host):
        reuse(site, new.host)
    site.members.append(new)
    if site.kind != "init":
        for equip in site.equip:
            equip(new)
    return new


@procedure("change-setting")
def change_setting(site, steps):
    """Takes the setting back afterwards, so that the files of former members do not differ by it."""
    steps.type(1)
    for member in site.members:
        steps.cast(m1=member)
        steps.type(*steps.repeated())
    eventually("test $(copse status | grep -c ' of 2 GiB') = %d" % len(site.members))
    for member in site.members:
        if site.kind == "init":
            sh("sed -i /^max-memory:/d prod/%s/copse.yaml" % member.name)
            steps.cast(m1=member, texts={"service install": "service install --overwrite"})
            steps.type(steps.number_of("service install"))
        else:
            on(member.host, "sed -i /^COPSE_MAX_MEMORY=/d /etc/default/copse")


@job("own-wal-disk", when=lambda site: not all(site.has_wal_dir(m.host) for m in site.members))
def own_wal_disk(site):
    """Later procedures then meet members that have a --wal-dir."""
    for member in site.members:
        if not site.has_wal_dir(member.host):
            on(member.host, """set -e; install -d -o copse -g copse -m 700 /srv/copse-wal
                mkdir -p /etc/systemd/system/copse.service.d
                printf '[Service]\\nReadWritePaths=/srv/copse-wal\\n' >/etc/systemd/system/copse.service.d/wal.conf
                systemctl daemon-reload; systemctl stop copse
                mv /var/lib/copse/member/wal/* /srv/copse-wal/; rmdir /var/lib/copse/member/wal
                echo COPSE_WAL_DIR=/srv/copse-wal >>/etc/default/copse; systemctl start copse""")
            site.wait_until_up()


def record_new_address(site, member):
    """Restarts a member that has its new settings, and updates the list of the cluster."""
    asked = site.random.choice([m for m in site.members if m != member] or [member])
    on(member.host, "systemctl restart --no-block copse")
    eventually("copse --no-sync --endpoints %s member update %s %s" % (asked.client_url, member.name, member.peer_url))
    update_endpoints(site)


@procedure("reboot-host")
def reboot_host(site, steps):
    steps.type(1)
    for member in site.members:
        steps.cast(m1=member)
        steps.type(2)
        mark_this_boot(member.host)
        attempt(ssh(member.host, "reboot"))
        steps.type(3)
        on(member.host, "test ! -e /run/old-boot")


@job("wrong-sudo-password", when=lambda site: site.sudo_asks)
def wrong_sudo_password(site):
    """The check after each job looks for the key."""
    (install,) = Printed(site, "prod --replace " + site.members[0].name).take(through="--dry-run")[-1:]
    refused = type_here(WITH_SUDO.replace(SUDO_PASSWORD, "wrong") + install)
    assert refused.returncode != 0 and "incorrect password" in refused.stdout, refused


@job("change-address", when=lambda site: len(site.members) >= 3 or site.kind == "init" and len(site.members) == 1)
def change_address(site):
    """The change is either planned, or comes while the member runs."""
    old = site.random.choice(site.members)
    if site.random.random() < 0.5:
        on(old.host, "copse service disable" if site.kind == "init" else "systemctl stop copse")
    new = old.at(site.change_address(old.host))
    site.members[site.members.index(old)] = new
    if site.kind == "init":
        with Steps(site, "change-address-init") as steps:
            steps.printed("prod --move " + addresses([new])).type()
        update_endpoints(site)
        return
    give_settings(site, new, old_host=old.host, names_all=True)
    record_new_address(site, new)


@procedure("give-settings", when=lambda site: site.kind == "init")
def copy_files(site, steps):
    member, edit = site.random.choice(site.members), "max-connections: 777"
    on(member.host, "echo '%s' >>/etc/copse/copse.yaml" % edit)
    steps.cast(m3=member)
    steps.skip(1)  # as "Copy a member's files" says
    assert edit in steps.type(2, status=1)[ADMIN]
    steps.cast(texts={"service install": "service install --overwrite"})
    steps.type(2)
    assert edit in on(member.host, "cat /etc/copse/copse.yaml.old-*") and edit not in on(member.host, "cat /etc/copse/copse.yaml")


@procedure("reuse-host", when=lambda site: site.spare_hosts())
def reuse_host(site, steps):
    host = site.random.choice(site.spare_hosts())
    reinstall(site, as_member(host))
    run_another_server(host)
    steps.cast(hosts={"the used host": [host]})
    steps.type()
    on(host, "test ! -e /var/lib/copse/member && copse verify /var/lib/copse/old-*")


def remove(site, steps, member, member_id=None):
    command = "member remove " + (member_id or member.name)
    if site.kind == "init":
        printed = steps.printed("prod --remove " + member.name)
        printed.replace("member remove " + member.name, command)
        printed.type()
    else:
        steps.cast(m3=member, conditions={"if the host still exists": True},
                   texts={"member remove m3": command, "--without m3": "--without " + (member_id or member.name)})
        steps.type_rest()


@procedure("remove-member", when=lambda site: len(site.members) > 1)
def remove_member(site, steps):
    member = site.random.choice(site.members)
    if site.kind != "init":
        steps.cast(m3=member)
        steps.type(1)  # while it is among the endpoints
    site.members.remove(member)
    remove(site, steps, member)
    update_endpoints(site)


def add(site, steps, count=1):
    """Returns the new members."""
    present = copy.copy(site)
    present.members = list(site.members)
    new = [prepare_new_member(site) for _ in range(count)]
    if site.kind == "init":
        steps.printed("prod --add " + addresses(new)).type()
        return new
    if len(present.members) == 1:
        with Steps(site, "grow-single") as growth:
            growth.cast(m1=site.members[0])
            growth.type()
    Steps(present, "add-member").type(1)  # its endpoints lack the new members
    steps.skip(1)
    join_in_turn(steps, new, example="m4")
    return new


@procedure("add-member", when=lambda site: site.spare_hosts())
def add_member(site, steps):
    """A single server may stop at two members, so that later procedures meet that size too."""
    add(site, steps, site.random.choice([1, 2]) if len(site.members) == 1 else 1)
    update_endpoints(site)


@procedure("undo-addition", when=lambda site: site.spare_hosts(), types="remove-member")
def undo_addition(site, steps):
    """The member has either joined, or only been announced."""
    if len(site.members) > 1 and site.random.random() < 0.5:
        with Steps(site, "add-member") as addition:
            (new,) = add(site, addition)
        site.members.remove(new)
    elif site.kind == "init":
        new = prepare_new_member(site)
        site.members.remove(new)
        Printed(site, "prod --add %s=%s" % (new.name, new.host)).type(through="copse member add")
    else:
        new = site.new_member()
        sh("copse member add %s %s" % (new.name, new.peer_url))
    member_id = re.search(r"^(\w+).*peerURLs=" + re.escape(new.peer_url), sh("copse member list"), re.M)[1]
    remove(site, steps, new, member_id)
