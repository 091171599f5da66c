/* The file of --url-file: one line with a URL at which this machine can ask the server for /livez.
 * A health check reads it, because it does not see the server's flags. Every failure is only a
 * warning. Calls must not overlap. */
#pragma once

#include "server/serve/listeners.h"

struct url_file {
    const char *path;       /* borrowed; if it is empty, the functions do nothing */
    struct httpd *stand_in; /* or NULL */
    int stand_in_fd;
};

/* For a start that takes long: serves /livez on a free loopback port, and writes that URL. The
 * client ports stay closed meanwhile, so that clients turn to other members. */
void url_file_stand_in(struct url_file *f);
/* Writes the URL of the first of these sockets. */
void url_file_write(const struct url_file *f, const struct listen_set *clients);
/* Stops the stand-in, if there is one. */
void url_file_end_stand_in(struct url_file *f);
