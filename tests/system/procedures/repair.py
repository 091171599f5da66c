"""The procedures of doc/repair.md, each after its accident."""
import re

from system.procedures.operate import copy_files, install, join, set_data_aside, update_endpoints
from system.procedures.site import MACHINE
from system.procedures.steps import procedure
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


def replace(site, steps, member):
    steps.cast(m3=member)
    steps.type(1, 2)
    steps.follow(3, set_data_aside)
    steps.type(4)
    steps.follow(5, join, member, False)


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
    steps.type(1)
    last_entries = steps.type(2)
    chosen = chosen or newest(site, last_entries)
    others = [m for m in site.members if m != chosen]
    words = " ".join(m.name + "=" + m.host if have_moved else m.name for m in [chosen, *others])
    steps.cast(m1=chosen, texts={"m1 m2 m3": words},
               conditions={"if the address of `m1` is new": have_moved, "if the addresses differ from before": have_moved})
    steps.type(3)
    steps.follow(4, copy_files, chosen)
    steps.type(5, 6)
    steps.follow(7, update_endpoints)
    steps.skip(8)  # the part `move` has Patroni
    steps.follow(9, set_data_aside)
    site.members = [chosen]
    steps.skip(10)  # there may be no others
    for member in others:
        site.members.append(member)
        steps.follow(10, join, member, have_moved)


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
        site.members = [new]  # each member has its own old address to replace
        steps.cast(texts={"10.0.9.1": old.host})
        steps.type(1)
        for equip in site.equip:
            equip(new)
        moved.append(new)
    site.members = moved
    steps.follow(2, continue_alone, moved, None, True)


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
    steps.cast(m1=excluded, m2=others[0], conditions={"to keep the leader's data": keeps_leader, "to keep the data of `m1`": not keeps_leader})
    assert excluded.name in "".join(steps.type(1, status=5).values())
    steps.type(2)
    if not keeps_leader:
        on(MACHINE, "systemctl stop writer")  # so that the loss has a known end
    site.announce_loss(since)
    steps.follow(3, replace, excluded)
    steps.follow(4, continue_alone, site.members, excluded)
    on(MACHINE, "systemctl start writer")
    sh("copse rm /other-history", status=0 if keeps_leader else 4)


def restore(site, steps, backup, since=None, reinstalled=()):
    """SINCE is the time of the backup, if later writes are lost."""
    steps.cast(texts={"monday.jsonl": backup}, hosts={"each reinstalled member": reinstalled})
    steps.type(1)
    steps.follow(2, set_data_aside)
    if since is not None:
        site.announce_loss(since)
    steps.skip(7)  # the part `move` has Patroni
    steps.type(3, 4, 5, 6, 8)
    assert "/written" in "".join(steps.type(9).values())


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


def by_what_is_left(site):
    """The conditions of the procedures for one member with bad files."""
    sound = len(site.members) - 1
    return {"if the other members are a majority": sound > 1, "if a sound member is left but no majority": sound == 1,
            "if no sound member is left": sound == 0}


@procedure("files-deleted")
def files_deleted(site, steps):
    member = site.random.choice(site.members)
    on(member.host, "rm %s*.wal" % WAL)
    eventually("copse status | grep 'has lost files of its log'")
    steps.cast(m1=member, conditions=by_what_is_left(site))
    steps.type(1)
    steps.follow(2, replace, member)
    steps.follow(3, continue_alone, [m for m in site.members if m != member])
    steps.follow(4, restore, "rescue.jsonl")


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
    steps.cast(m1=member, conditions=by_what_is_left(site))
    assert "damaged at offset" in steps.type(1, status=1)[member.host]
    steps.follow(2, replace, member)
    steps.follow(3, continue_alone, [m for m in site.members if m != member])
    steps.type(4, status=1)
    steps.follow(5, restore, "salvaged.jsonl", since)
    on(member.host, "rm -rf salvaged")


@procedure("root-password", when=lambda site: site.accounts)
def root_password(site, steps):
    sh("echo forgotten | copse user passwd root")
    site.has_first_password = False
    steps.cast(m1=site.random.choice(site.members))
    steps.type()
