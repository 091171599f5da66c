#include "base/authorities.h"

#include "base/base64.h"
#include "base/env.h"
#include "base/file.h"

#include <dirent.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX ((size_t)16 << 20)
#define BEGIN          "-----BEGIN CERTIFICATE-----"
#define END            "-----END CERTIFICATE-----"

static const char *const system_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* older RHEL */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",                                 /* Alpine */
    NULL,
};
static const char *const system_dirs[] = {"/etc/ssl/certs", "/etc/pki/tls/certs", NULL};

static struct authorities found;

static const char *first_readable(const char *const *paths)
{
    while (*paths != NULL && access(*paths, R_OK) != 0)
        paths++;
    return *paths;
}

/* Appends the certificates of a file that `bundle` lacks. Damaged text is left out, because libcurl
 * would refuse the whole bundle for it. */
static void add_file(struct buf *bundle, const char *path)
{
    struct buf text = {0}, der = {0};
    struct stat status;

    if (path == NULL || stat(path, &status) != 0 || !S_ISREG(status.st_mode) ||
        file_read(path, FILE_BYTES_MAX, &text) != 0)
        buf_clear(&text);
    for (const char *at = buf_cstr(&text), *end;
         (at = strstr(at, BEGIN)) != NULL && (end = strstr(at, END)) != NULL;) {
        at += strlen(BEGIN);

        struct span body = span_make(at, end > at ? (size_t)(end - at) : 0);

        buf_clear(&der);
        if (!span_contains(buf_as_span(bundle), body) &&
            base64_decode(&der, body, BASE64_LENIENT) && der.len > 0)
            buf_printf(bundle, BEGIN "%.*s" END "\n", (int)body.len, body.ptr);
    }
    buf_fini(&text);
    buf_fini(&der);
}

static void add_dirs(struct buf *bundle, struct span dirs)
{
    struct buf path = {0};

    while (dirs.len > 0) {
        buf_clear(&path);
        buf_span(&path, span_cut(&dirs, ':'));

        DIR *dir = opendir(buf_cstr(&path));
        size_t dir_bytes = path.len;

        if (dir == NULL)
            continue;
        for (const struct dirent *entry; (entry = readdir(dir)) != NULL; path.len = dir_bytes) {
            buf_printf(&path, "/%s", entry->d_name);
            add_file(bundle, buf_cstr(&path));
        }
        closedir(dir);
    }
    buf_fini(&path);
}

/* libcurl takes only one directory, and with OpenSSL only files with hashed names. So all
 * certificates go into one file in memory. Returns its path, or NULL, as when /proc is missing. */
static const char *keep_in_memory(struct span bundle)
{
    static char path[32];
    int fd = memfd_create("authorities", MFD_CLOEXEC);

    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    if (fd >= 0 && file_write_fd(fd, bundle) == 0 && access(path, R_OK) == 0)
        return path;
    if (fd >= 0)
        close(fd);
    return NULL;
}

static void find(void)
{
    const char *named = env_text("SSL_CERT_FILE"), *dirs = env_text("SSL_CERT_DIR");
    const char *system_file = first_readable(system_files);
    struct buf bundle = {0};

    add_file(&bundle, named);
    if (bundle.len > 0)
        found = (struct authorities){named, first_readable(system_dirs)};
#ifdef COPSE_STATIC
    else
        found.file = system_file;
#endif
    if (dirs[0] != '\0') {
        add_file(&bundle, named[0] == '\0' ? system_file : NULL);
        add_dirs(&bundle, span_of(dirs));

        const char *all = keep_in_memory(buf_as_span(&bundle));

        if (all != NULL)
            found = (struct authorities){all, NULL};
    }
    buf_fini(&bundle);
}

struct authorities authorities_find(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, find);
    return found;
}

void authorities_explain(struct buf *out)
{
    const char *named = env_text("SSL_CERT_FILE"), *dirs = env_text("SSL_CERT_DIR");
    struct buf bundle = {0};

    add_file(&bundle, named);
    if (named[0] != '\0')
        buf_printf(out, "; SSL_CERT_FILE is %s%s", named,
                   bundle.len > 0 ? "" : ", which is no readable file of certificates");
    if (dirs[0] != '\0')
        buf_printf(out, "; SSL_CERT_DIR is %s", dirs);
    buf_fini(&bundle);
}
