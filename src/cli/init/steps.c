#include "cli/init/steps.h"

#include "base/shell_word.h"
#include "cli/init/settings.h"

#define VARIABLES "/etc/default/copse"
#define DATA      "/var/lib/copse"
#define WAIT      "status --wait 2m"
#define JOIN_MAX  16 /* as many members as --join takes */
/* Keeps a host without data from founding a cluster. */
#define NEVER_FOUND "echo COPSE_INITIAL_CLUSTER_STATE=existing >>" VARIABLES
/* Keeps the file $f of a host as $f.old, and prints it. */
#define KEEP_FILE "[ ! -e $f ] || { cp -p --backup=numbered $f $f.old; cat $f; }"

struct steps {
    struct buf *out;
    const struct planned_change *change;
    const char *dir;
};

/* ---- single commands ---- */

/* A machine has one service, so members that share a host are started by hand. */
static bool is_service(const struct steps *s, const struct planned_member *m)
{
    const struct member_list *list = &s->change->after;

    for (const struct planned_member *other = list->members; other < list->members + list->n;
         other++)
        if (strcmp(other->name, m->name) != 0 && strcmp(other->at.host, m->at.host) == 0)
            return false;
    return !planned_member_is_local(m);
}

/* Only for a service. A command that has single quotes must be safe in double ones. Without -n, ssh
 * would swallow the later commands if they are piped into a shell. */
static void on_host(const struct steps *s, const struct planned_member *m, const char *command)
{
    char quote = strchr(command, '\'') != NULL ? '"' : '\'';

    if (is_service(s, m))
        buf_printf(s->out, "  ssh -n %s %c%s%c\n", m->at.host, quote, command, quote);
}

/* Only for a member that is no service. */
static void by_hand(const struct steps *s, const struct planned_member *m, const char *task)
{
    if (!is_service(s, m))
        buf_printf(s->out, "  # %s: %s\n", m->name, task);
}

static void add_url(const struct steps *s, const struct planned_member *m, enum member_port port)
{
    buf_lit(s->out, " '");
    planned_member_url(s->out, m, port);
    buf_char(s->out, '\'');
}

/* Appends the last two words of an scp command. */
static void add_copy(const struct steps *s, const struct planned_member *m, const char *name)
{
    settings_path(s->out, s->dir, m->name, name);
    buf_printf(s->out, m->at.address_bytes == sizeof(struct in6_addr) ? " '[%s]'" : " %s",
               m->at.host);
    buf_lit(s->out, ":/etc/copse/");
}

/* Without -p, the host's umask could hide the certificates from the user copse. Before OpenSSH 9,
 * scp cannot copy "DIR/.". */
static void add_copy_of_all(const struct steps *s, const struct planned_member *m)
{
    buf_printf(s->out, "  ssh -n %s install -d /etc/copse && scp -rp ", m->at.host);
    add_copy(s, m, "*");
}

/* The operator may have edited copse.yaml on the host, and a lost line can open the member to
 * strangers. */
static void copy_files(const struct steps *s, const struct planned_member *m)
{
    if (!is_service(s, m))
        return;
    buf_printf(
        s->out,
        "\nThe next command keeps any copse.yaml and ca.pem of the host as *.old, and prints "
        "the lines that the new files lack.\nAdd the settings or CAs that you still need, "
        "but no old address, to the files of %s in %s before you go on.\nWithout a line such as "
        "trusted-ca-file, the member would admit more clients than before:\n\n"
        "  ssh -n %s 'for f in /etc/copse/copse.yaml /etc/copse/ca.pem; do " KEEP_FILE
        "; done' | grep -vxF -f ",
        m->name, s->dir, m->at.host);
    settings_path(s->out, s->dir, m->name, "copse.yaml -f ");
    settings_path(s->out, s->dir, m->name, "ca.pem | grep -v ^initial-cluster || true\n");
    add_copy_of_all(s, m);
    buf_char(s->out, '\n');
}

/* Appends the member to a list as --join takes it. */
static void add_peer(struct buf *peers, const struct planned_member *m)
{
    buf_add(peers, ",", peers->len > 0);
    if (m->at.ports[PEER_PORT] == MEMBER_CLIENT_PORT + 1)
        member_address_host(peers, &m->at);
    else
        planned_member_url(peers, m, PEER_PORT);
}

/* Runs a command that has a list of members between `before` and `after`. Frees `peers`. */
static void on_host_with_peers(const struct steps *s, const struct planned_member *m,
                               const char *before, struct buf *peers, const char *after)
{
    struct buf command = {0};

    buf_span(&command, span_of(before));
    shell_word(&command, buf_as_span(peers));
    buf_span(&command, span_of(after));
    on_host(s, m, buf_cstr(&command));
    buf_fini(&command);
    buf_fini(peers);
}

static void on_host_with_all(const struct steps *s, const struct planned_member *m,
                             const char *before, const char *after)
{
    const struct member_list *list = &s->change->after;
    struct buf peers = {0};

    for (size_t i = 0; i < list->n && i < JOIN_MAX; i++)
        add_peer(&peers, &list->members[i]);
    on_host_with_peers(s, m, before, &peers, after);
}

static void start(const struct steps *s, const struct planned_member *m)
{
    on_host(s, m, "systemctl enable --now copse");
    if (is_service(s, m))
        return;
    buf_lit(s->out, "  (cd ");
    settings_path(s->out, s->dir, "", m->name);
    buf_printf(s->out, " && copse serve --config-file copse.yaml) &  # on %s\n", m->at.host);
}

static void stop(const struct steps *s, const struct planned_member *m)
{
    on_host(s, m, "copse service disable");
    by_hand(s, m, "stop its server, if that runs");
}

static void set_data_aside(const struct steps *s, const struct planned_member *m)
{
    on_host(s, m, "copse service set-aside");
    by_hand(s, m, "move its data directory away, if it has one");
}

/* Begins a command that goes only to this member. */
static void ask(const struct steps *s, const struct planned_member *m)
{
    buf_lit(s->out, "  copse --no-sync --endpoints");
    add_url(s, m, CLIENT_PORT);
}

static void update_peer_url(const struct steps *s, const struct planned_member *asked,
                            const struct planned_member *m)
{
    ask(s, asked);
    buf_printf(s->out, " member update %s", m->name);
    add_url(s, m, PEER_PORT);
    buf_char(s->out, '\n');
}

/* ---- what all changes of members share ---- */

/* For a change that brings a host into the cluster. */
static void prepare_hosts(const struct steps *s, const struct planned_member *m)
{
    if (is_service(s, m))
        buf_lit(s->out,
                "Install copse on each new host, but do not start it. Members must reach each "
                "other's peer port, by default 2380.\n");
}

static void begin(const struct steps *s)
{
    const struct planned_change *c = s->change;

    buf_lit(s->out,
            "Only local files have changed. Run these commands one at a time and in one shell, "
            "because the first chooses the cluster.\nEach copse status waits for the members. "
            "Go on only if it succeeds.\nIf a host has a copse before 1.9.0, "
            "\"Repair without systemd\" in repair.md has the steps in place of copse service.\n"
            "If init has made only the certificates of this cluster, follow secure-later.md "
            "instead, because\nits copse.yaml would lock out your clients.\n");
    if (c->kind != CHANGE_REMOVE)
        prepare_hosts(s, &c->after.members[c->after.n - 1]);
    buf_lit(s->out, "\n  . ");
    settings_path(s->out, s->dir, "admin", "env\n");
    if (c->kind == CHANGE_REPLACE || (c->kind == CHANGE_MOVE && c->before.n >= 3))
        buf_printf(s->out,
                   "\nGo on only if the next command finds a majority, even though %s may be "
                   "down:\n\n  copse " WAIT " --without %s\n",
                   c->subject->name, c->subject->name);
}

/* An old name or address in the variables of a host would override its new files. */
static void give_settings(const struct steps *s, const struct planned_member *m)
{
    if (!is_service(s, m))
        return;
    if (change_is_new_address(s->change, m)) {
        buf_printf(s->out,
                   "\nStop any server on the host of %s, and delete any old name and address:\n\n",
                   m->name);
        stop(s, m);
        on_host(s, m,
                "[ ! -e " VARIABLES " ] || sed -i.$(date +%s) -E '/^\\s*(COPSE|ETCD)_"
                "(NAME|ADDRESS|FORCE|.*(PEER|CLIENT)_URLS)/d' " VARIABLES);
    }
    copy_files(s, m);
    on_host(s, m, NEVER_FOUND);
    buf_printf(s->out, "\nCheck that this names %s and", m->name);
    add_url(s, m, PEER_PORT);
    buf_lit(s->out,
            ". Otherwise delete the old name or address from the host's " VARIABLES ":\n\n");
    on_host(s, m, "copse service show");
}

static void join(const struct steps *s, const struct planned_member *m)
{
    buf_printf(s->out, "\nLet %s join. It needs none of the variables that member add prints:\n\n",
               m->name);
    by_hand(s, m, "stop any old server, and move its data directory away");
    buf_printf(s->out, "  copse member add %s", m->name);
    add_url(s, m, PEER_PORT);
    buf_char(s->out, '\n');
    if (is_service(s, m))
        on_host_with_all(s, m, "copse service join ", "");
    else
        start(s, m);
    buf_lit(s->out, "  copse " WAIT "\n\nIf that fails, see \"A new member does not come up\" in "
                    "operate.md.\n");
}

static void update_endpoints(const struct steps *s)
{
    const struct planned_change *c = s->change;

    if (c->kind == CHANGE_REPLACE)
        return;
    buf_lit(s->out,
            "\nPut these endpoints into the settings of each client that has others, and restart "
            "those that reach no member.\n");
    settings_path(s->out, s->dir, "admin", "env");
    buf_lit(s->out, " has them already.\n\n  ");
    member_list_client_urls(s->out, &c->after);
    buf_char(s->out, '\n');
}

/* ---- procedures ---- */

static void prepare_addition(const struct steps *s)
{
    const struct planned_member *first = &s->change->after.members[0];

    if (change_outgrows_one(s->change)) {
        buf_printf(s->out,
                   "\nTell %s that it is no longer alone, or it would start a second cluster if it "
                   "lost its data:\n\n",
                   first->name);
        if (!s->change->cluster_exists) {
            buf_lit(s->out, "  sed -i -E 's/(initial-cluster-state\\W+)new/\\1existing/' ");
            settings_path(s->out, s->dir, first->name, "copse.yaml\n");
        }
        on_host_with_all(s, first, "echo COPSE_JOIN=", " >>" VARIABLES);
        on_host(s, first, "systemctl restart copse");
        by_hand(s, first, "restart its server with the new copse.yaml");
    } else {
        buf_lit(s->out, "\nCheck the present members. Start or remove any that is down:\n\n");
    }
    buf_lit(s->out, "  copse " WAIT "\n");
}

static void prepare_replacement(const struct steps *s)
{
    const struct planned_member *m = s->change->subject;

    buf_printf(s->out, "\nStop the old %s, and remove it:\n\n", m->name);
    stop(s, m);
    buf_printf(s->out, "  copse member remove %s\n", m->name);
}

static void leave_host(const struct steps *s, const struct planned_member *m)
{
    if (is_service(s, m))
        buf_printf(s->out,
                   "\nOnce the cluster works, delete any " DATA "/old-* on %s. Before you use that "
                   "address for another cluster,\ndelete it from COPSE_JOIN in the "
                   "members' " VARIABLES ", or they may refuse to start.\n",
                   m->at.host);
}

static void remove_member(const struct steps *s)
{
    const struct planned_member *m = s->change->subject;

    buf_printf(s->out,
               "\nStart or remove any other member that is down, and then remove %s.\nAfter a "
               "timeout, keep %s running and repeat the command, because the others may still "
               "need its vote:\n\n  copse member remove %s\n\nOnce that has succeeded, set its "
               "data aside, if its host still exists:\n\n",
               m->name, m->name, m->name);
    stop(s, m);
    set_data_aside(s, m);
    by_hand(s, m, "delete the directory in which it ran, if that is now empty");
    buf_lit(s->out, "  copse " WAIT "\n");
    leave_host(s, m);
}

static void move_data(const struct steps *s, const struct planned_member *old,
                      const struct planned_member *m)
{
    buf_printf(s->out,
               "\nIf only the address of the host changes, change it now, and skip the next group "
               "of commands.\nOtherwise move the data from %s to %s. Never start a copy beside "
               "the original,\nbecause both would vote as the same member",
               old->at.host, m->at.host);
    if (!is_service(s, old) || !is_service(s, m)) {
        buf_printf(s->out, ":\n\n  # %s: move its data directory, and leave no copy\n", m->name);
        return;
    }
    buf_lit(s->out, ". If the write-ahead log has its own disk, first mount one at the same path."
                    "\nFiles that the new host already had are kept as numbered copies, which find "
                    "lists:\n\n");
    stop(s, m);
    set_data_aside(s, m);
    on_host(s, old, "touch " VARIABLES); /* so that it replaces any file of the new host */
    buf_printf(s->out,
               "  ssh -n %s 'tar -cP /etc/copse " DATA "/member $(readlink " DATA
               "/member/wal) $(ls -d " VARIABLES " /etc/systemd/system/copse.service.d "
               "2>/dev/null)' | ssh %s tar -xP --backup=numbered\n",
               old->at.host, m->at.host);
    on_host(s, m, "systemctl daemon-reload && find /etc -name \"*.~*~\"");
    set_data_aside(s, old);
}

static void move_member(const struct steps *s)
{
    const struct member_list *list = &s->change->after;
    const struct planned_member *old = s->change->subject, *m = &list->members[list->n - 1];
    bool changes_host = strcmp(old->at.host, m->at.host) != 0;

    if (list->n < 3)
        buf_printf(s->out, "\nThe cluster takes no writes while %s moves.", m->name);
    buf_printf(s->out,
               "\nRecord the new address while %s still runs, because the majority may need its "
               "vote. Then stop it:\n\n",
               m->name);
    /* The update cuts the member off before it could respond, unless it is the only one. */
    update_peer_url(s, list->n > 1 ? &list->members[0] : old, m);
    stop(s, old);
    if (changes_host)
        move_data(s, old, m);
    copy_files(s, m);
    buf_printf(s->out, "\nStart %s at its new address%s:\n\n", m->name,
               is_service(s, m) ? ". If you use copse.socket, name that too" : "");
    start(s, m);
    buf_lit(s->out, "  copse " WAIT "\n");
    if (changes_host)
        leave_host(s, old);
}

/* A member that is left out must not run either. */
static void add_others(struct buf *peers, const struct planned_change *c)
{
    size_t n = 1;

    for (; n < c->after.n && n < JOIN_MAX; n++)
        add_peer(peers, &c->after.members[n]);
    for (const struct planned_member *m = c->before.members; m < c->before.members + c->before.n;
         m++)
        if (member_list_find(&c->after, span_of(m->name)) == NULL && n++ < JOIN_MAX)
            add_peer(peers, m);
}

static void continue_alone(const struct steps *s)
{
    const struct planned_member *m = &s->change->after.members[0];
    struct buf others = {0};

    if (change_is_new_address(s->change, m))
        give_settings(s, m);
    buf_printf(s->out,
               "\nAll members must be stopped and disabled, those without data first, as \"The "
               "majority is lost\" in repair.md says.\n"
               "Do not go on if %s has lost its disk, whatever it shows.\n"
               "Then let it continue alone. The writes that it lacks are lost:\n\n",
               m->name);
    if (!change_is_new_address(s->change, m) && is_service(s, m))
        buf_printf(s->out,
                   "  # %s keeps its files. If they have an old address, follow \"Copy a "
                   "member's files\" in operate.md.\n",
                   m->name);
    add_others(&others, s->change);
    if (is_service(s, m) && others.len > 0) {
        on_host_with_peers(s, m, "copse service continue-alone --without ", &others, "");
    } else {
        by_hand(s, m, "start its server once with --force-new-cluster, and stop it when it serves");
        start(s, m);
        ask(s, m);
        buf_lit(s->out, " " WAIT "\n");
        buf_fini(&others);
        if (is_service(s, m))
            buf_lit(s->out, "  # If it still lists other members, disable it again, and run there: "
                            "copse service continue-alone --without HOSTS\n");
    }
    /* The list may have a new address from an earlier run, of which the cluster knows nothing. */
    update_peer_url(s, m, m);
    buf_printf(s->out,
               "\nGo on only if %s is now the only member.\nIf you use Patroni, follow "
               "\"Restart Patroni\" in repair.md now, because the Raft term may be lower.\n",
               m->name);
}

static void change_members(const struct steps *s)
{
    static void (*const procedures[CHANGE_KINDS])(const struct steps *) = {
        [CHANGE_ADD] = prepare_addition,   [CHANGE_REPLACE] = prepare_replacement,
        [CHANGE_MOVE] = move_member,       [CHANGE_REMOVE] = remove_member,
        [CHANGE_REBUILD] = continue_alone,
    };
    const struct planned_change *c = s->change;

    begin(s);
    for (size_t i = c->first_joining; i < c->after.n; i++)
        give_settings(s, &c->after.members[i]);
    procedures[c->kind](s);
    for (size_t i = c->first_joining; i < c->after.n; i++)
        join(s, &c->after.members[i]);
    if (c->kind != CHANGE_ADD)
        buf_lit(s->out, "\nIf the backup timer ran on a host that has left the cluster or was "
                        "reinstalled, set it up again, as backup.md describes.\n");
    update_endpoints(s);
}

/* Founders that first start with the state "existing" elect no leader. The read shows that this
 * member is past that point, even if all commands are pasted at once. */
static void forbid_second_founding(const struct steps *s, const struct planned_member *m)
{
    by_hand(s, m, "set initial-cluster-state to existing in the copse.yaml with which it runs");
    if (!is_service(s, m))
        return;
    ask(s, m);
    buf_printf(s->out, " ls --quorum / && ssh -n %s '" NEVER_FOUND "'\n", m->at.host);
}

static void create_cluster(const struct steps *s)
{
    const struct member_list *list = &s->change->after;

    prepare_hosts(s, &list->members[0]);
    if (list->n > 1 && is_service(s, &list->members[0]))
        buf_lit(s->out,
                "If the service has run on a machine before, stop it there, and move " DATA
                "/member away.\nWith its old data, it would not join the others. The new cluster "
                "will not have those keys.\nAlso move away "
                "its copse.yaml and ca.pem in /etc/copse, which scp would replace,\nand delete "
                "any COPSE_JOIN and COPSE_INITIAL_CLUSTER_STATE from " VARIABLES
                ", or it would wait for its old cluster.\n\n");
    buf_lit(s->out, "Start the members, in any order. A service needs root:\n\n");
    for (const struct planned_member *m = list->members; m < list->members + list->n; m++) {
        if (!is_service(s, m)) {
            start(s, m);
            continue;
        }
        add_copy_of_all(s, m);
        /* enable --now would leave a server running that has the old settings. */
        buf_printf(s->out, " && ssh -n %s 'systemctl enable copse && systemctl restart copse'\n",
                   m->at.host);
    }
    buf_lit(s->out, "\nThen log in, and check that all members come up:\n\n  . ");
    settings_path(s->out, s->dir, "admin", "env");
    buf_lit(s->out, " && copse " WAIT "\n\nOnly then keep each member from founding a new, empty "
                    "cluster if it ever loses its data. Repeat a command that fails.\n"
                    "Never put this setting into a template for first starts, because such members "
                    "elect no leader:\n\n");
    for (const struct planned_member *m = list->members; m < list->members + list->n; m++)
        forbid_second_founding(s, m);
    buf_lit(s->out, "\nOther machines need only ");
    settings_path(s->out, s->dir, "", "ca.pem");
    buf_lit(s->out, ". Keep ");
    settings_path(s->out, s->dir, "", "admin");
    buf_lit(s->out,
            " safe: it has root's password and the key of the certificate authority (CA).\n");
}

/* The renewed CA differs from the old one in most lines, so only a count shows that the operator
 * has added another CA on the host. The check needs no leader, because the certificates of the
 * other members may have expired. It does not use admin/env, because the cluster may have only its
 * certificates from init. */
static void renew_member(const struct steps *s, const struct planned_member *m)
{
    buf_printf(s->out,
               "\nKeep the ca.pem of %s as ca.pem.old, and count the CAs in it and in the new "
               "file. If the first number is higher,\nadd the others to the new file before you "
               "go on, or %s would refuse everyone who relies on them:\n\n"
               "  ssh -n %s 'f=/etc/copse/ca.pem; " KEEP_FILE "' | grep -c BEGIN - ",
               m->name, m->name, m->at.host);
    settings_path(s->out, s->dir, m->name, "ca.pem\n");
    buf_printf(s->out,
               "\nCopy the files, and wait until %s logs tls.reloaded. Stop if it also logs "
               "tls.doubtful:\n\n  scp ",
               m->name);
    settings_path(s->out, s->dir, m->name, "cert.pem ");
    add_copy(s, m, "ca.pem");
    buf_char(s->out, '\n');
    on_host(s, m,
            "for i in $(seq 30); do sleep 1; journalctl -u copse --since \"@$(stat -c %Y "
            "/etc/copse/cert.pem)\" | grep -E \"tls.(reloaded|doubtful)\" && exit; done; "
            "exit 1");
    buf_lit(s->out,
            "\nCheck that clients accept the certificate. Write http if the client port "
            "has no TLS.\nAdd --cert-file and --key-file if it demands a client certificate:\n\n");
    ask(s, m);
    buf_lit(s->out, " --ca-file ");
    settings_path(s->out, s->dir, "", "ca.pem status | grep 'members up'\n");
}

static void renew(const struct steps *s)
{
    const struct member_list *list = &s->change->after;

    buf_lit(s->out, "Copy cert.pem and ca.pem to one member at a time, and go on only if each "
                    "command succeeds. No restart is needed.\n");
    for (const struct planned_member *m = list->members; m < list->members + list->n; m++)
        if (is_service(s, m))
            renew_member(s, m);
    buf_char(s->out, '\n');
}

void steps_write(struct buf *out, const struct planned_change *c, const char *dir)
{
    const struct steps s = {.out = out, .change = c, .dir = dir};

    if (c->before.n == 0)
        create_cluster(&s);
    else if (c->kind == CHANGE_RENEW)
        renew(&s);
    else
        change_members(&s);
}
