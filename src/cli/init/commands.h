/* copse init: writes the certificates and settings of a secure cluster. It needs no network.
 *
 *     DIR/ca.pem    the authority's certificate: all that clients need
 *     DIR/admin/    ca-key.pem, password, env, and members, which lists the members so far
 *     DIR/NAME/     copse.yaml, service.env, ca.pem, cert.pem and key.pem of one member
 *
 * init.c decides what to do, with member_list.h for who the members are. certificates.h and
 * settings.h make the content of the files, and folder.h writes them. */
#pragma once

#include "client/common/command.h"

extern const struct ctl_command init_commands[];
