/* Tells whether two paths lead to one file, also in processes with different mounts. */
#pragma once

#include <stdbool.h>
#include <sys/stat.h>

/* Both are 0 if the file cannot be found. */
struct file_id {
    dev_t device;
    ino_t inode;
};

static inline struct file_id file_id_of(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? (struct file_id){st.st_dev, st.st_ino} : (struct file_id){0};
}

static inline bool file_id_is_at(struct file_id id, const char *path)
{
    struct file_id found = file_id_of(path);

    return found.device == id.device && found.inode == id.inode;
}
