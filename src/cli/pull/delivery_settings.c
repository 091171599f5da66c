/* The options that say how content reaches its destination. */
#include "cli/pull/delivery_settings.h"

#include "base/mem.h"
#include "base/num.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

/* `known` is the id that belongs to `name`, if there is one. */
static int read_id(const char *kind, const char *name, const id_t *known, id_t *out, struct err *e)
{
    uint64_t number = 0;

    if (known == NULL && (!num_u64(span_of(name), &number) || number >= (id_t)-1))
        return err_set(e, ERR_USAGE, "--owner: there is no %s \"%s\"", kind, name);
    *out = known != NULL ? *known : (id_t)number;
    return 0;
}

static int read_owner(const char *text, struct files_access *out, struct err *e)
{
    char *group = mem_strdup(text);
    char *user = strsep(&group, ":");
    int rc = 0;

    out->has_user = user[0] != '\0';
    out->has_group = group != NULL;
    if (out->has_user) {
        const struct passwd *entry = getpwnam(user);

        rc = read_id("user", user, entry != NULL ? &entry->pw_uid : NULL, &out->user, e);
    }
    if (rc == 0 && group != NULL) {
        const struct group *entry = getgrnam(group);

        rc = read_id("group", group, entry != NULL ? &entry->gr_gid : NULL, &out->group, e);
    }
    mem_free(user);
    return rc;
}

static int read_mode(const char *text, struct files_access *out, struct err *e)
{
    unsigned long mode = strtoul(text, NULL, 8);

    out->has_mode = text[0] != '\0';
    out->mode = (mode_t)mode;
    if (out->has_mode &&
        (text[strspn(text, "01234567")] != '\0' || mode < S_IRUSR || mode > ACCESSPERMS))
        return err_set(e, ERR_USAGE, "--mode must be an octal number from 400 to 777");
    return 0;
}

int delivery_settings_read(const struct opts *o, const char *dest, bool has_secrets,
                           struct delivery_settings *out, struct err *e)
{
    const char *mode = has_secrets && !opts_get(o, "mode")->set ? "600" : opts_text(o, "mode");

    *out = (struct delivery_settings){
        .dest = dest,
        .check = opts_get(o, "check")->text,
        .reload = opts_get(o, "reload")->text,
        .command_timeout_ms = opts_ms(o, "command-timeout"),
    };
    if (read_owner(opts_text(o, "owner"), &out->access, e) != 0)
        return ERR_USAGE;
    return read_mode(mode, &out->access, e);
}
