"""The procedures of doc/repair.md, each after its accident."""
import re

from system.procedures.operate import clients_reach_no_member, install, join, join_in_turn
from system.procedures.site import MACHINE
from system.procedures.steps import Steps, procedure
from system.week.systemd_machines import attempt, eventually, on, sh, ssh

WAL = "/var/lib/copse/member/wal/"


def majority_of(site):
    return site.random.sample(site.members, len(site.members) // 2 + 1)


def lose_disk(site, member):
    """The enabled service starts again without data. Whatever it acknowledges then must be in the cluster later."""
    on(member.host, "systemctl stop copse && rm -rf /var/lib/copse/* /srv/copse-wal/*")
    attempt(ssh(member.host, "timeout 5 systemctl start copse"))  # it may serve, refuse, or go on waiting for its cluster


def reinstall(site, member):
    on(member.host, "systemctl disable --now copse && rm -rf /etc/copse /etc/default/copse /var/lib/copse /srv/copse-wal "
       "/etc/systemd/system/copse.service.d /usr/local/bin/copse")
    install(site, member.host)


def stop_one_by_one(site, members):
    """As in a real shutdown, the members that stop later have more writes."""
    for member in members:
        on(member.host, "systemctl stop copse")
        site.try_write()


def newest(site, last_entries):
    def term_and_index(member):
        index, term = re.fullmatch(r'"index":(\d+),"term":(\d+)', last_entries[member.host].splitlines()[-1]).groups()
        return int(term), int(index)
    return max((m for m in site.members if m.host in last_entries), key=term_and_index)


@procedure("no-leader")
def no_leader(site, steps):
    for member in majority_of(site):
        on(member.host, "systemctl stop copse")
    assert not site.try_write()
    steps.type()


def go_on_with(site, name, run, *arguments):
    """Types the list to which the text below another one sends the reader."""
    with Steps(site, name) as steps:
        run(site, steps, *arguments)


def replace(site, steps, member):
    steps.cast(m3=member)
    join(site, steps, sorted(steps.left), member, False)


@procedure("replace-member", when=lambda site: len(site.members) >= 3)
def replace_member(site, steps):
    member = site.members[0]  # the oldest is the likeliest to have settings that create a cluster
    if site.random.random() < 0.4:
        member = site.random.choice(site.members)
        reinstall(site, member)
    else:
        lose_disk(site, member)
        for _ in range(5):
            site.try_write(member)
    replace(site, steps, member)


def continue_alone(site, steps, with_data, chosen=None, have_moved=False):
    steps.cast(hosts={"each member that you can reach": site.members, "each member that has its data": with_data})
    compare = steps.number_of("copse dump")
    steps.type_before(compare)
    last_entries = steps.type(compare)
    chosen = chosen or newest(site, last_entries)
    site.members = [chosen, *(m for m in site.members if m != chosen)]  # the order in which init --rebuild must name them
    steps.cast(m1=chosen, conditions={"if the address of `m1` is new": have_moved, **clients_reach_no_member(site)})
    join_in_turn(site, steps, site.members[1:], have_moved)  # the part `move` has Patroni


@procedure("majority-lost", when=lambda site: len(site.members) >= 2)
def majority_lost(site, steps):
    lost = site.random.sample(site.members, (len(site.members) + 1) // 2)
    since = site.now()
    everyone = ",".join(m.name + "=" + m.peer_url for m in site.members)
    for member in lost:
        lose_disk(site, member)
        # The manual of 1.4.0 left these variables on a host that it had replaced.
        on(member.host, "printf 'ETCD_INITIAL_CLUSTER=%s\\nETCD_INITIAL_CLUSTER_STATE=existing\\n' >>/etc/default/copse" % everyone)
    site.announce_loss(since)
    continue_alone(site, steps, [m for m in site.members if m not in lost])


@procedure("new-addresses")
def new_addresses(site, steps):
    stop_one_by_one(site, site.random.sample(site.members, len(site.members)))
    moved = []
    for old in list(site.members):
        new = old.at(site.change_address(old.host))
        on(new.host, "systemctl start --no-block copse")
        if site.kind == "plain":
            site.members = [new]  # each member has its own old address to replace
            steps.cast(texts={"10.0.9.1": old.host})
            steps.type(1)
        for equip in site.equip:
            equip(new)
        moved.append(new)
    site.members = moved
    continue_alone(site, steps, moved, have_moved=True)


@procedure("different-histories", when=lambda site: len(site.members) >= 3)
def different_histories(site, steps):
    """All members but one are rolled back to a snapshot of their disks, and elect a leader while that one is down."""
    excluded = site.random.choice(site.members)
    others = [m for m in site.members if m != excluded]
    since = site.now()
    for member in others:
        on(member.host, "systemctl stop copse && tar -c -f disk.tar -C / $(cd / && ls -d var/lib/copse/member srv/copse-wal) && "
           "systemctl start copse")
        site.wait_until_up()
    assert site.try_write(excluded) or site.try_write(excluded)
    for member in excluded, *others:
        on(member.host, "systemctl stop copse")
    for member in others:
        on(member.host, "rm -rf /var/lib/copse/member /srv/copse-wal/* && tar -x -f disk.tar -C / && systemctl start copse")
    eventually("copse set /other-history 1")
    on(excluded.host, "systemctl start copse")
    eventually("copse status | grep 'its data differs'")

    keeps_leader = site.random.random() < 0.5
    steps.cast(m1=excluded, m2=others[0])
    assert excluded.name in "".join(steps.type(1, status=5).values())
    steps.type(2)
    if not keeps_leader:
        on(MACHINE, "systemctl stop writer")  # so that the loss has a known end
    site.announce_loss(since)
    if keeps_leader:
        go_on_with(site, "replace-member", replace, excluded)
    else:
        go_on_with(site, "majority-lost", continue_alone, site.members, excluded)
    on(MACHINE, "systemctl start writer")
    sh("copse rm /other-history", status=0 if keeps_leader else 4)


def restore(site, steps, backup, since=None, reinstalled=()):
    """SINCE is the time of the backup, if later writes are lost."""
    steps.cast(texts={"monday.jsonl": backup}, hosts={"each reinstalled member": reinstalled})
    steps.type(1, 2)
    if since is not None:
        site.announce_loss(since)
    check = steps.number_of("copse ls")
    steps.type_before(check)  # the part `move` has Patroni
    assert "/written" in "".join(steps.type(check).values())


@procedure("restore")
def restore_a_backup(site, steps):
    since = site.now()
    sh("copse backup monday.jsonl")
    site.try_write()
    reinstalled = [m for m in site.members if site.kind == "init" and site.random.random() < 0.5]
    for member in reinstalled:
        reinstall(site, member)
    restore(site, steps, "monday.jsonl", since, reinstalled)


@procedure("disk-full")
def disk_full(site, steps):
    """A small file system takes the place of the member's disks. A reboot would empty it, so the data goes back afterwards."""
    member = site.random.choice(site.members)
    on(member.host, """set -e; systemctl stop copse; mkdir -p /small; rm -rf /var/lib/copse/old-*
        directories=$(ls -d /var/lib/copse /srv/copse-wal || :)
        mount -t tmpfs -o size=$(($(du -cm $directories | tail -n 1 | cut -f 1) + 500))m tmpfs /small
        for d in $directories; do cp -a $d /small/; mount --bind /small/${d##*/} $d; done
        systemctl start copse""")
    site.wait_until_up()
    on(member.host, "! cat /dev/zero >/var/lib/copse/old-1")
    sh("head -c 500000 /dev/zero | tr '\\0' x >large")
    eventually("copse set /large <large >/dev/null; copse status | grep 'no disk space left'")
    site.try_write(member)
    steps.cast(m1=member)
    assert "wal.no_room" in steps.type(1)[member.host]
    steps.type(2, 3)
    eventually("copse --no-sync --endpoints %s set /large small" % member.client_url)
    on(member.host, """set -e; systemctl stop copse
        for d in $(ls -d /var/lib/copse /srv/copse-wal); do umount $d; rm -r $d; cp -a /small/${d##*/} $d; done
        umount /small; systemctl start copse""")
    site.wait_until_up()


def go_on_without(site, member):
    """Follows the table for one member with bad files, if a sound member is left."""
    sound = [m for m in site.members if m != member]
    if len(sound) > 1:
        go_on_with(site, "replace-member", replace, member)
    else:
        go_on_with(site, "majority-lost", continue_alone, sound)


@procedure("files-deleted")
def files_deleted(site, steps):
    member = site.random.choice(site.members)
    on(member.host, "rm %s*.wal" % WAL)
    eventually("copse status | grep 'has lost files of its log'")
    steps.cast(m1=member)
    steps.type(1)
    if len(site.members) > 1:
        go_on_without(site, member)
    else:
        go_on_with(site, "restore", restore, "rescue.jsonl")


@procedure("damaged-files")
def damaged_files(site, steps):
    member = site.random.choice(site.members)
    since = site.now()
    for _ in range(10):
        site.try_write()
    on(member.host, "systemctl stop copse")
    # The damage is in an entry that others follow, so it cannot pass for a write that a power failure has interrupted.
    entry = on(member.host, "copse dump --log /var/lib/copse | grep '\"record\":\"entry\"' | tail -n 8 | head -n 1")
    file, offset = re.match(r'{"file":"(.*?)","offset":(\d+)', entry).groups()
    on(member.host, "printf damaged | dd of=%s%s bs=1 seek=%d conv=notrunc" % (WAL, file, int(offset) + 24))
    assert attempt(ssh(member.host, "systemctl start copse")).returncode != 0
    steps.cast(m1=member)
    assert "damaged at offset" in steps.type(1, status=1)[member.host]
    if len(site.members) > 1:
        go_on_without(site, member)
        return
    with Steps(site, "salvage") as salvage:
        salvage.cast(m1=member)
        salvage.type(status=1)
    go_on_with(site, "restore", restore, "salvaged.jsonl", since)
    on(member.host, "rm -rf salvaged")


@procedure("root-password", when=lambda site: site.accounts)
def root_password(site, steps):
    sh("echo forgotten | copse user passwd root")
    site.has_first_password = False
    steps.cast(m1=site.random.choice(site.members))
    steps.type()
