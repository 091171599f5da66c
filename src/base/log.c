/* log: a line is built in memory and leaves in one write, so lines of several threads never mix. */
#include "base/log.h"

#include "base/clock.h"
#include "base/hide_passwords.h"
#include "base/json/jsonw.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define READER_WAIT_MS 200 /* for a pipe to be read, before lines are left out */
#define NAMES          256 /* of members, present and removed */
#define NAME_BYTES     128 /* a longer one is cut */

static atomic_int least_level = LOG_INFO;
static atomic_int line_format = LOG_TEXT;
static atomic_int line_fds[LOG_FDS] = {STDERR_FILENO, -1, -1};
static pthread_mutex_t line_lock = PTHREAD_MUTEX_INITIALIZER; /* held while one is written */
static bool reader_stopped[LOG_FDS];                          /* guarded by it */

static const char *const level_names[] = {"debug", "info", "warn", "error"};
static const char *const journal_levels[] = {"<7>", "<6>", "<4>", "<3>"};

_Static_assert(CP_COUNT(level_names) == LOG_ERROR + 1, "a name for each level");
_Static_assert(CP_COUNT(journal_levels) == LOG_ERROR + 1, "a number for each level");

void log_set_level(enum log_level level)
{
    atomic_store_explicit(&least_level, (int)level, memory_order_relaxed);
}

enum log_level log_level(void)
{
    return (enum log_level)atomic_load_explicit(&least_level, memory_order_relaxed);
}

void log_set_format(enum log_format format)
{
    atomic_store_explicit(&line_format, (int)format, memory_order_relaxed);
}

int log_set_fd(int fd)
{
    for (unsigned i = 1; i < LOG_FDS; i++)
        atomic_store(&line_fds[i], -1);
    return atomic_exchange(&line_fds[0], fd);
}

void log_add_fd(int fd)
{
    unsigned i = 0;

    while (i < LOG_FDS - 1 && atomic_load(&line_fds[i]) >= 0)
        i++;
    atomic_store(&line_fds[i], fd);
}

int log_open_file(const char *path)
{
    int flags = O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK;
    int fd = open(path, O_WRONLY | flags, 0640);

    if (fd < 0 && errno == ENXIO) /* a named pipe that nobody reads yet */
        fd = open(path, O_RDWR | flags, 0640);
    return fd < 0 ? -errno : fd;
}

bool log_level_of(const char *word, enum log_level *level)
{
    for (unsigned i = 0; i < CP_COUNT(level_names); i++) {
        if (strcasecmp(word, level_names[i]) == 0) {
            *level = (enum log_level)i;
            return true;
        }
    }
    return false;
}

/* ---- text ---- */

static bool is_plain(unsigned char c)
{
    return c > ' ' && c < 0x7f && c != '"' && c != '\\' && c != '=';
}

/* How many bytes at P are a character that a terminal may be shown: not one of those beyond ASCII
 * that control it, and no piece of one. */
static size_t wide_len(const char *p, size_t left)
{
    size_t n = jsonw_wide_len((const unsigned char *)p, left);

    return n == 2 && (unsigned char)p[0] == 0xc2 && (unsigned char)p[1] < 0xa0 ? 0 : n;
}

static void add_quoted(struct buf *b, struct span text)
{
    buf_char(b, '"');
    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.ptr[i];
        size_t wide = c > 0x7f ? wide_len(text.ptr + i, text.len - i) : 0;

        if (wide > 0) {
            buf_add(b, text.ptr + i, wide);
            i += wide - 1;
        } else if (c == '\n') {
            buf_lit(b, "\\n");
        } else if (c < ' ' || c >= 0x7f) {
            buf_printf(b, "\\x%02x", c);
        } else {
            if (c == '"' || c == '\\')
                buf_char(b, '\\');
            buf_char(b, (char)c);
        }
    }
    buf_char(b, '"');
}

static void add_text(struct buf *b, struct span text)
{
    size_t plain = 0;

    while (plain < text.len && is_plain((unsigned char)text.ptr[plain]))
        plain++;
    if (plain == text.len && plain > 0)
        buf_span(b, text);
    else
        add_quoted(b, text);
}

/* ---- names of members ---- */

static struct {
    pthread_mutex_t lock;
    unsigned added; /* when the table is full, the oldest name is replaced */
    struct member_name {
        uint64_t id;
        char text[NAME_BYTES];
    } table[NAMES];
} names = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct member_name *find_name_locked(uint64_t id)
{
    for (unsigned i = 0; i < NAMES && i < names.added; i++)
        if (names.table[i].id == id)
            return &names.table[i];
    return NULL;
}

void log_name_member(uint64_t id, struct span name)
{
    if (name.len == 0)
        return;
    pthread_mutex_lock(&names.lock);
    struct member_name *known = find_name_locked(id);
    if (known == NULL)
        known = &names.table[names.added++ % NAMES];
    *known = (struct member_name){.id = id};
    memcpy(known->text, name.ptr, name.len < NAME_BYTES ? name.len : NAME_BYTES - 1);
    pthread_mutex_unlock(&names.lock);
}

static void add_name(struct buf *b, uint64_t id, bool json)
{
    pthread_mutex_lock(&names.lock);
    const struct member_name *known = find_name_locked(id);
    if (known != NULL && json) {
        buf_lit(b, ",\"name\":");
        jsonw_str(b, span_of(known->text));
    } else if (known != NULL) {
        buf_lit(b, " name=");
        add_text(b, span_of(known->text));
    }
    pthread_mutex_unlock(&names.lock);
}

/* ---- both ---- */

static struct span string_of(const struct log_pair *pair)
{
    if (pair->str == NULL)
        return SPAN("");
    return pair->type == LOG_T_STR ? span_of(pair->str) : span_make(pair->str, pair->num);
}

static void add_value(struct buf *b, const struct log_pair *pair, bool json)
{
    switch (pair->type) {
    case LOG_T_STR:
    case LOG_T_SPAN:
        if (json)
            jsonw_str(b, string_of(pair));
        else
            add_text(b, string_of(pair));
        break;
    case LOG_T_U64:
        buf_u64(b, pair->num);
        break;
    case LOG_T_I64:
        buf_i64(b, (int64_t)pair->num);
        break;
    case LOG_T_HEX:
    case LOG_T_MEMBER:
        buf_printf(b, json ? "\"%llx\"" : "%llx", (unsigned long long)pair->num);
        if (pair->type == LOG_T_MEMBER)
            add_name(b, pair->num, json);
        break;
    }
}

static void render_json(struct buf *b, const char *level, const char *event,
                        const struct log_pair *pairs)
{
    buf_lit(b, "{\"time\":\"");
    jsonw_utc(b, clock_wall_ns(&clock_system), 3);
    buf_char(b, '"');
    if (level != NULL)
        buf_printf(b, ",\"level\":\"%s\"", level);
    buf_printf(b, ",\"event\":\"%s\"", event);
    for (; pairs->key != NULL; pairs++) {
        buf_printf(b, ",\"%s\":", pairs->key);
        add_value(b, pairs, true);
    }
    buf_lit(b, "}\n");
}

static void render_text(struct buf *b, const char *level, const char *event,
                        const struct log_pair *pairs)
{
    if (level != NULL) {
        buf_span(b, span_of(level));
        buf_char(b, ' ');
    }
    buf_span(b, span_of(event));
    for (; pairs->key != NULL; pairs++) {
        buf_printf(b, " %s=", pairs->key);
        add_value(b, pairs, false);
    }
    buf_char(b, '\n');
}

void log_render(struct buf *b, const char *level, const char *event, const struct log_pair *pairs)
{
    if (atomic_load_explicit(&line_format, memory_order_relaxed) == LOG_JSON) {
        render_json(b, level, event, pairs);
        return;
    }
    jsonw_utc(b, clock_wall_ns(&clock_system), 3);
    buf_char(b, ' ');
    render_text(b, level, event, pairs);
}

/* ---- events ---- */

static pthread_mutex_t sites_lock = PTHREAD_MUTEX_INITIALIZER; /* guards their periods */

/* May one more line leave here? *TOLD: how many did not before it, to be told with it. A period
 * begins with its first line. In fixed slots of the clock, two seldom lines could come at once. */
static bool admit(struct log_site *site, unsigned *told)
{
    uint64_t now_ms = clock_mono_ms();

    pthread_mutex_lock(&sites_lock);
    if (now_ms >= site->period_end_ms) {
        site->period_end_ms = now_ms + (site->seldom ? LOG_SELDOM_S * 1000 : 1000);
        site->lines_left = site->seldom ? 1 : LOG_LINES_A_SECOND;
    }
    bool admitted = site->lines_left > 0;
    site->lines_left -= admitted;
    pthread_mutex_unlock(&sites_lock);

    if (admitted)
        *told = atomic_exchange(&site->left_out, 0);
    else
        atomic_fetch_add_explicit(&site->left_out, 1, memory_order_relaxed);
    return admitted;
}

/* The line, with what was left out behind the pairs. */
static void render_event(struct buf *b, enum log_level level, const char *event,
                         const struct log_pair *pairs)
{
    if (atomic_load_explicit(&line_format, memory_order_relaxed) == LOG_JOURNAL) {
        buf_span(b, span_of(journal_levels[level]));
        render_text(b, level_names[level], event, pairs);
    } else {
        log_render(b, level_names[level], event, pairs);
    }
}

/* A pipe that is ready takes PIPE_BUF bytes without waiting. Its reader may have stopped for good,
 * which must not stop the server: then the line is left out, and false is given. */
static bool put_line(int fd, bool *stopped, struct span line)
{
    struct pollfd ready = {.fd = fd, .events = POLLOUT};

    while (line.len > 0) {
        int n = poll(&ready, 1, *stopped ? 0 : READER_WAIT_MS);

        if (n < 0 && errno == EINTR)
            continue;
        *stopped = n == 0;
        if (*stopped)
            return false;

        ssize_t written = write(fd, line.ptr, line.len < PIPE_BUF ? line.len : PIPE_BUF);

        if (written < 0 && errno != EINTR && errno != EAGAIN)
            break; /* there is nowhere to tell that standard error is gone */
        if (written > 0)
            line = span_from(line, (size_t)written);
    }
    return true;
}

/* False: somewhere it was left out. */
static bool put_line_everywhere(struct span line)
{
    bool whole = true;

    pthread_mutex_lock(&line_lock);
    for (unsigned i = 0; i < LOG_FDS; i++) {
        int fd = atomic_load_explicit(&line_fds[i], memory_order_relaxed);

        if (fd >= 0)
            whole = put_line(fd, &reader_stopped[i], line) && whole;
    }
    pthread_mutex_unlock(&line_lock);
    return whole;
}

void log_event(struct log_site *site, enum log_level level, const char *event,
               const struct log_pair *pairs)
{
    unsigned left_out;

    if (level < log_level() || !admit(site, &left_out))
        return;

    int saved_errno = errno;
    struct buf line = {0};

    if (left_out > 0)
        render_event(&line, level, "log.left_out",
                     (const struct log_pair[]){LOG_S("of", event), LOG_U("lines", left_out), {0}});
    render_event(&line, level, event, pairs);
    hide_passwords(&line);
    if (!put_line_everywhere(buf_as_span(&line)))
        atomic_fetch_add_explicit(&site->left_out, left_out + 1, memory_order_relaxed);
    buf_fini(&line);
    errno = saved_errno;
}

static bool is_warning(const struct log_library *library, const char *line)
{
    for (const char *const *text = library->warnings; *text != NULL; text++)
        if (strstr(line, *text) != NULL)
            return true;
    return false;
}

void log_of_library(void *library, const char *fmt, va_list args)
{
    const struct log_library *of = library;
    char line[256];

    if (vsnprintf(line, sizeof(line), fmt, args) < 0)
        return;
    line[strcspn(line, "\r\n")] = '\0';
    if (is_warning(of, line))
        log_warn(of->event, LOG_S("text", line), LOG_S("do", "nothing, unless clients fail"));
    else
        log_debug(of->event, LOG_S("text", line));
}
