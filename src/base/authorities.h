/* The certificate authorities that the machine trusts. */
#pragma once

/* Returns the file that libcurl must be given to trust them, or NULL if it needs none or there is
 * none. A shared libcurl knows where its distribution keeps them. The static program does not. */
const char *authorities_file(void);
