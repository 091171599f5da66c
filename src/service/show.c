/* The subcommands that start no server: show, disable and set-aside. */
#include "server/serve/options_show.h"
#include "service/commands.h"
#include "service/host.h"

#include <inttypes.h>
#include <stdio.h>

static void print_last_write(const struct host *h)
{
    const char *name = h->options.name;

    if (h->data.state == DATA_NONE)
        printf("%s has no data\n", name);
    else if (h->data.state == DATA_DAMAGED)
        printf("%s has damaged data: %s\n", name, h->data.damage.text);
    else
        printf("%s has its last write at term %" PRIu64 ", index %" PRIu64 "\n", name,
               h->data.last_term, h->data.last_index);
}

int service_show(struct host *h, const struct opts *o CP_UNUSED)
{
    static const char *const activities[] = {[UNIT_STOPPED] = "is stopped",
                                             [UNIT_FAILED] = "has failed",
                                             [UNIT_STARTING] = "is starting",
                                             [UNIT_RUNNING] = "is running"};
    int rv = host_read_settings(h);

    if (rv != 0)
        return rv;
    options_print_given(&h->options, stdout);
    printf("\n%s %s, and is %s\n", h->options.name, activities[h->unit.activity],
           h->unit.is_enabled ? "enabled" : "disabled");
    printf("peer URL: %s\nclient URL: %s\ndata directory: %s\n",
           h->options.initial_advertise_peer_urls, h->options.advertise_client_urls, h->data_dir);
    rv = host_read_data(h);
    if (rv == 0)
        print_last_write(h);
    if (rv == 0 && h->process.report.problem.code != 0)
        rv = HOST_REFUSE(h, "the server cannot start with these settings: %s",
                         h->process.report.problem.text);
    return rv;
}

/* It must work whatever the settings are, so it reads them afterwards. */
int service_disable(struct host *h, const struct opts *o CP_UNUSED)
{
    int rv = host_begin_changes(h);

    if (rv != 0)
        return rv;
    printf("The server is stopped, also for the next boot. To undo that: systemctl enable --now "
           "%s\n",
           unit_names());
    host_end_changes();
    if (host_read_settings(h) == 0 && host_read_data(h) == 0)
        print_last_write(h);
    else
        fprintf(stderr, "Warning: its last write is unknown: %s\n%s", h->err.text,
                buf_cstr(&h->advice));
    return 0;
}

int service_set_aside(struct host *h, const struct opts *o CP_UNUSED)
{
    bool has_moved = false;
    int rv = host_read_stopped(h);

    if (rv == 0)
        rv = host_check_movable(h);
    if (rv == 0)
        rv = host_begin_changes(h);
    if (rv == 0)
        rv = host_set_aside(h, &has_moved);
    if (rv != 0)
        return rv;
    if (!has_moved)
        printf("%s has no data to set aside.\n", h->options.name);
    printf(
        "The service is disabled. To give it data again, use copse service join or copse service "
        "restore.\n");
    return 0;
}
