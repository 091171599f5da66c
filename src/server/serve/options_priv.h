/* What the files of the settings share: the table (options_table.c), who fills it in (options.c,
 * options_file.c), what makes sense together (options_check.c), what is shown (options_show.c). */
#pragma once

#include "server/serve/options.h"

#define AT(field) offsetof(struct options, field)

enum option_group {
    GROUP_MEMBER,
    GROUP_CLUSTER,
    GROUP_SECURITY,
    GROUP_LOG,
    GROUP_LIMITS,
    GROUP_PROGRAM, /* for the command line only: no variable, no key */
    GROUP_IDLE,    /* etcd's, taken without effect: one line of the log says so */
    GROUP_REFUSED, /* etcd's, refused unless it has the value that changes nothing */
    GROUPS
};

enum option_type {
    OPTION_STRING,
    OPTION_UINT,
    OPTION_BOOL,
    OPTION_SIZE,    /* a size_t, written as for num_size */
    OPTION_SECONDS, /* an unsigned, written as for duration_read */
};

struct option_def {
    enum option_group group;
    const char *flag;
    enum option_type type;
    size_t at;            /* field of struct options; not for GROUP_IDLE and GROUP_REFUSED */
    const char *fallback; /* GROUP_REFUSED: the value that is accepted, or NULL */
    const char *argument; /* NULL: a bool */
    const char *text;     /* what it is; why it has no effect; why it is refused, and what to do */
    const char *key;      /* in etcd's file, where it is not the flag: "section.key", or several */
};

extern const struct option_def options_table[];
extern const size_t options_count;

/* Where a value comes from; a later one wins. */
enum option_source { FROM_DEFAULT, FROM_PACKAGE, FROM_FILE, FROM_ETCD_ENV, FROM_ENV, FROM_FLAG };

#define OPTIONS_VARIABLE_BYTES 80
/* Writes the name of D's variable in SOURCE, such as ETCD_DATA_DIR. False: it has none. */
bool options_variable(const struct option_def *d, enum option_source source,
                      char out[OPTIONS_VARIABLE_BYTES]);
/* Returns the name of the variable, the settings file or the flag. It may be in ROOM. */
const char *options_source_name(const struct options *o, size_t row, enum option_source source,
                                char room[OPTIONS_VARIABLE_BYTES]);
bool options_is_secret(const struct option_def *d);
/* The row of the setting at OFFSET of struct options. */
size_t options_row(size_t offset);
/* Goes back to the package's data directory if the data is there, and not in the user's. */
void options_keep_data_dir(struct options *o);

/* Row of the table, or NULL. */
const struct option_def *options_find(struct span flag);
/* "; did you mean --FLAG?" with PREFIX for the dashes, or "" when no flag is like GIVEN. */
#define OPTIONS_HINT_BYTES 128
void options_hint(char out[OPTIONS_HINT_BYTES], struct span given, const char *prefix);
/* Takes VALUE for D unless a better source has spoken; SPOKEN names the source in errors. Call it
 * for the best source first, so that a value that loses is never checked. */
int options_set(struct options *o, const struct option_def *d, const char *value,
                enum option_source source, const char *spoken, struct err *e) CP_MUST_CHECK;
/* Frees the string of SETTING, and gives it a copy of VALUE. */
void options_replace(char **setting, const char *value);
int options_read_file(struct options *o, const char *path, struct err *e) CP_MUST_CHECK;
/* Turns --address and --join into URLs. Call it before the other checks. */
int options_take_addresses(struct options *o, struct err *e) CP_MUST_CHECK;
/* Takes old names for new ones, too. */
int options_check_tls(struct options *o, struct err *e) CP_MUST_CHECK;
void options_check_fini(struct options *o);
