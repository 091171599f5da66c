#include "deliver/report/wording.h"

#include "client/program/program_job.h"

static const struct phrase {
    const char *now, *released;
} phrases[] = {
    {PROGRAM_EXITED_TEXT, " ended with "},
    {PROGRAM_KILLED_TEXT, " ended with signal "},
    {WORDING_EDIT_STAYS, "the next round repairs it"},
    {WORDING_REFUSES, "refuses this change until an input changes or SIGHUP comes"},
    {WORDING_DEST_IS_FILE, "is a file, but the key is a directory; use --format or --render"},
    {WORDING_DEST_IS_DIRECTORY, "is a directory, but the content is one file"},
};

static const struct phrase *phrase_at(const char *text)
{
    for (size_t i = 0; i < CP_COUNT(phrases); i++) {
        if (strncmp(text, phrases[i].now, strlen(phrases[i].now)) == 0)
            return &phrases[i];
    }
    return NULL;
}

void wording_as_released(struct buf *out, const char *error)
{
    while (*error != '\0') {
        const struct phrase *phrase = phrase_at(error);

        buf_span(out, phrase != NULL ? span_of(phrase->released) : span_make(error, 1));
        error += phrase != NULL ? strlen(phrase->now) : 1;
    }
}
