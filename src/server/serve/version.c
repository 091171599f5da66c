#include "server/serve/version.h"

#include "base/proto/compat.h"
#include "cluster/consensus/consensus.h"
#include "server/clients/http_server.h"

#include <crypt.h>
#include <curl/curl.h>
#include <gnutls/gnutls.h>
#include <jansson.h>
#include <unistring/version.h>
#include <yaml.h>

/* The build passes it. */
#ifndef COPSE_COMMIT
#define COPSE_COMMIT "unknown"
#endif

/* That one alone does not tell which version runs, only which one it was built with. */
#ifdef XCRYPT_VERSION_STR
#define CRYPT_VERSION "libxcrypt " XCRYPT_VERSION_STR " (built with)"
#else
#define CRYPT_VERSION "libcrypt of the C library"
#endif

void version_print(FILE *out)
{
    const curl_version_info_data *curl = curl_version_info(CURLVERSION_NOW);
    fprintf(out, "copse %s (commit %s)\n", COPSE_VERSION, COPSE_COMMIT);
    fprintf(out, "API version: 2\netcd Version: %s (what clients are told)\n", COMPAT_SERVER);
    fprintf(out, "features: tls auth cluster yaml systemd\n\n");
    fprintf(out, "libmicrohttpd %s\nlibraft %s\njansson %s\n", http_server_library_version(),
            consensus_library_version(), jansson_version_str());
    fprintf(out, "libcurl %s (%s)\nGnuTLS %s\nlibyaml %s\n" CRYPT_VERSION "\n", curl->version,
            curl->ssl_version != NULL ? curl->ssl_version : "no TLS", gnutls_check_version(NULL),
            yaml_get_version_string());
    fprintf(out, "libunistring %d.%d\n", _libunistring_version >> 16,
            (_libunistring_version >> 8) & 0xff);
#ifdef COPSE_STATIC
    fprintf(out, "\nstatic, with these packages of Debian:\n" COPSE_STATIC);
#endif
}
