/* Logs warnings about settings with which a server runs, but probably not as its user meant. */
#pragma once

#include "api/api.h"
#include "server/serve/bootstrap.h"

struct warnings {
    const struct options *options;
    const struct bootstrap *bootstrap;
    const struct api *api;
    bool peer_port_is_open; /* other machines can call it without a certificate */
    bool address_is_open;   /* --address lets other machines call the client port without TLS */
    bool has_moved;         /* member.moved was logged */
    bool has_outgrown;      /* member.would_found was logged */
};

void warnings_of_few_descriptors(unsigned limit);
void warnings_of_old_data(const struct warnings *w);
void warnings_of_outgrown_settings(struct warnings *w);
void warnings_of_new_address(struct warnings *w);
/* Engine thread. */
void warnings_of_open_access(const struct warnings *w, const struct accounts *accounts);
