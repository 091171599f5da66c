/* txn: sends a transaction that the user has written. */
#include "base/err.h"
#include "base/file.h"
#include "cli/keys/commands.h"
#include "cli/common/print.h"
#include "cli/common/transaction.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The object in the file, or NULL with the reason printed. */
static json_t *read_body(const char *name)
{
    bool is_file = strcmp(name, "-") != 0;
    int fd = is_file ? open(name, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    struct buf text = {0};
    json_error_t error;
    json_t *body = NULL;
    int rc = fd < 0 ? -errno : file_read_fd(fd, SIZE_MAX, &text);

    if (rc != 0) {
        fprintf(stderr, "Error:  read %s: %s\n", name, strerror(-rc));
    } else {
        body = json_loadb(text.ptr, text.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
        if (body == NULL)
            fprintf(stderr, "Error:  %s is no JSON: line %d: %s\n", name, error.line, error.text);
        else if (!json_is_object(body))
            fprintf(stderr, "Error:  %s must hold an object with `if`, `then` and `else`\n", name);
    }
    if (is_file && fd >= 0)
        close(fd);
    buf_fini(&text);
    if (body != NULL && !json_is_object(body)) {
        json_decref(body);
        body = NULL;
    }
    return body;
}

enum exit_status txn_run(struct session *s, const struct opts *o)
{
    if (o->args_count > 1)
        return session_refuse("txn takes one file: a transaction is one JSON object");

    struct http_reply reply = {0};
    struct fail f = {0};
    json_t *body = read_body(o->args_count > 0 ? o->args[0] : "-");

    if (body == NULL)
        return EXIT_ARGUMENTS;

    enum exit_status status = session_open(s, true);

    if (status == EXIT_FINE) {
        session_start_clock(s);

        int rc = transaction_send(s, body, &reply, &f);

        if (rc == 0)
            rc = reply_check(&reply, &f);
        if (rc != 0)
            status = session_fail(&f, rc == ERR_USAGE ? EXIT_ARGUMENTS : EXIT_SERVER);
        else
            print_out(&reply.body);
    }
    json_decref(body);
    http_reply_fini(&reply);
    fail_fini(&f);
    return status;
}
