/* The files that `service install` has received, each beside what /etc/copse has under its name. */
#pragma once

#include "service/host.h"
#include "service/install/replace.h"

#define MEMBER_FILES_MAX 256 /* directories count too */
/* For the unpacked input and its rehearsal. It is in memory, and only root can enter it. */
#define MEMBER_FILES_WORK_DIR HELPER_DIR "/install"

struct member_file {
    char *name;  /* its path below /etc/copse */
    mode_t mode; /* with its type. What is in a private directory is private too */
    struct buf bytes;
    /* What the host has. */
    bool has_old;
    bool is_linked; /* it is a symbolic link, or below one */
    struct buf old;
    struct file_access old_access;
};

/* A directory comes before what is in it. */
struct member_files {
    unsigned n;
    struct member_file items[MEMBER_FILES_MAX];
};

/* Reads a tar archive from standard input. Call member_files_fini in any case. */
int member_files_receive(struct member_files *f, struct err *e) CP_MUST_CHECK;
/* Reads what the host has under the same names. */
int member_files_read_old(struct member_files *f, struct err *e) CP_MUST_CHECK;
/* Returns NULL if no such file was sent. */
const struct member_file *member_files_find(const struct member_files *f, const char *name);
/* Whether the host has that file already, with the same content. */
bool member_file_is_installed(const struct member_file *file);
/* If the installation would open /etc/copse, appends the host's own files that every user could
 * then read, each as a space and a word for the shell. */
int member_files_list_exposed(const struct member_files *f, const struct service_user *user,
                              struct buf *words, struct err *e) CP_MUST_CHECK;
/* Writes the files that differ into /etc/copse, and keeps the old ones. USER can read them. None of
 * them may be linked. */
int member_files_install(const struct member_files *f, const struct service_user *user,
                         struct err *e) CP_MUST_CHECK;
/* Creates the directory COPY with all that /etc/copse would have after that. */
int member_files_preview(const struct member_files *f, const struct service_user *user,
                         const char *copy, struct err *e) CP_MUST_CHECK;
void member_files_fini(struct member_files *f);
