"""The procedures of doc/operate.md and doc/proxy.md. Those that other procedures link to take their member as an argument."""
from lib import page
from system.procedures.site import ADMIN, MACHINE, Member, succeeds
from system.procedures.steps import MANUAL, Steps, address_of, procedure, type_here
from system.week.systemd_machines import eventually, on, sh, write


def as_member(host):
    """For the procedures that need only a host."""
    return Member("", address_of(host), "", "")


def install(site, host):
    with Steps(site, "install") as steps:
        steps.cast(m1=as_member(host))
        steps.type()


def set_up(site, kind):
    sh("cp /mnt/copse.tar.gz . && tar -x -f copse.tar.gz -C /usr/local --strip-components=1")
    for host in MACHINE, *site.servers:
        install(site, host)
    if kind == "discovery":
        discover(site)
    elif kind == "urls":
        set_up_with_urls(site)
    elif kind == "plain-single":
        open_single_server(site)
    else:
        with Steps(site, "set-up" if site.kind == "init" else "set-up-plain") as steps:
            steps.type()


def discover(site):
    url = "http://%s:2379" % ADMIN
    sh("systemd-run -u registry copse serve --data-dir /var/lib/registry --listen-client-urls %s --advertise-client-urls %s" % (url, url))
    eventually("curl -fs %s/readyz" % url)
    with Steps(site, "discovery") as steps:
        steps.cast(texts={"TOKEN-URL": steps.type(1)[ADMIN].strip()})
        steps.skip(2)
        with Steps(site, "set-up-plain") as plain:
            plain.type(1)
            plain.skip(2, 3)
        steps.type(3, 4, 5)


def set_up_with_urls(site):
    for m in site.members:
        write(m.host, "/etc/default/copse", f"COPSE_NAME={m.name}\nCOPSE_LISTEN_PEER_URLS={m.peer_url}\n"
              f"COPSE_INITIAL_ADVERTISE_PEER_URLS={m.peer_url}\nCOPSE_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\n"
              f"COPSE_ADVERTISE_CLIENT_URLS={m.client_url}\n")
    with Steps(site, "set-up-plain") as steps:
        steps.skip(1)
        steps.type(2, 3)


def open_single_server(site):
    on(site.members[0].host, "systemctl enable --now copse")
    eventually("ssh %s copse set /motd hello" % site.members[0].host)
    section = MANUAL.pages["one-to-three.md"].partition("## Open the server")[2].partition("\n## ")[0]
    for step in page.steps_of(section):
        done = type_here(step.command)
        assert done.returncode == 0, done


def set_data_aside(_, steps, host):
    assert steps.name == "set-data-aside"
    steps.cast(m1=as_member(host))
    steps.type()
    on(address_of(host), "test ! -e /var/lib/copse/member")


def update_endpoints(site, steps):
    assert steps.name == "update-endpoints"
    known = on(MACHINE, "grep ^endpoints: /etc/copse/pull/web.yaml")
    steps.cast(conditions={"if its clients reach no member": not any(m.client_url in known for m in site.members)})
    steps.type()


def copy_files(_, steps, member):
    assert steps.name == "copy-files"
    steps.cast(m3=member)
    steps.type()


def join(site, steps, member, is_new):
    """A host that stays the same member gets no help, because the procedure must leave it its URLs and certificates."""
    assert steps.name == "join"
    lacks_address = is_new or not succeeds(member.host, "grep -qE '^COPSE_(ADDRESS|LISTEN_PEER_URLS)=' /etc/default/copse")
    steps.cast(m3=member, conditions={"if its host has had another name or address": is_new, "if it now lacks its name and address": lacks_address})
    steps.type(1, 2)
    for equip in site.equip if lacks_address else ():
        equip(member)
    steps.type(3)
    steps.follow(4, copy_files, member)
    steps.type(5, 6)


@procedure("own-wal-disk", when=lambda site: not all(site.has_wal_dir(m.host) for m in site.members))
def own_wal_disk(site, steps):
    for member in site.members:
        if not site.has_wal_dir(member.host):
            steps.cast(m1=member)
            steps.type()


@procedure("move-member")
def move_member(site, steps):
    old = site.random.choice(site.members)
    new = old.at(site.random.choice([site.other_address(old.host), *site.spare_hosts()]))
    asked = site.random.choice([m for m in site.members if m != old] or [old])
    steps.cast(m1=asked, m2=old, m5=new, hosts={"the new host": [new]}, conditions={"if `m2` has a `--wal-dir`": site.has_wal_dir(old.host)})
    steps.type(1, 2, 3, 4)
    if new.host in site.servers:
        steps.follow(5, set_data_aside)
        steps.type(6)
        steps.follow(7, set_data_aside)
    else:
        steps.skip(5, 6, 7)
        site.change_address(old.host)
    steps.follow(8, copy_files, new)
    steps.type(9)
    for equip in site.equip:
        equip(new)
    steps.type(10)
    site.members[site.members.index(old)] = new
    steps.follow(11, update_endpoints)


@procedure("begin-again", when=lambda site: site.has_first_password and site.accounts == (site.kind == "init"))
def begin_again(site, steps):
    steps.follow(1, set_data_aside)
    site.announce_loss(0)
    steps.type(2, 3, 4)
    if site.accounts:
        site.add_account()
    on(MACHINE, "systemctl try-restart 'copse-pull@*' 'copse-register@*'")


@procedure("remove-member", when=lambda site: len(site.members) > 1)
def remove_member(site, steps):
    member = site.random.choice(site.members)
    steps.cast(m3=member, conditions={"if the host still exists": True})
    steps.type(1, 2)
    site.members.remove(member)
    steps.follow(3, set_data_aside)
    steps.follow(4, update_endpoints)


@procedure("add-member", when=lambda site: site.spare_hosts())
def add_member(site, steps):
    new = site.new_member()
    steps.cast(m1=site.members[0], m3=new, conditions={"if it is the only member": len(site.members) == 1})
    steps.type(1, 2)
    steps.follow(3, set_data_aside)
    steps.type(4)
    site.members.append(new)
    steps.follow(5, join, new, True)
    steps.follow(6, update_endpoints)
