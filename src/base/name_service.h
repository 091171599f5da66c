/* Where the C library looks up the names of hosts, users and groups. */
#pragma once

/* Keeps the static program to the files in /etc and to DNS. A module that nsswitch.conf names would
 * load the machine's C library beside ours, and crash. Call it before the first look-up. */
void name_service_init(void);
