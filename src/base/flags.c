#include "base/flags.h"

#include "base/check.h"

bool flags_next(struct flags *f)
{
    if (f->next >= f->end)
        return false;
    f->word = *f->next++;
    f->kind = FLAGS_ARGUMENT;
    if (f->only_arguments || f->word[0] != '-' || f->word[1] == '\0')
        return true;
    const char *name = f->word + (f->word[1] == '-' ? 2 : 1);
    f->name = span_make(name, strcspn(name, "="));
    f->value = name[f->name.len] == '=' ? name + f->name.len + 1 : NULL;
    f->only_arguments = name[0] == '\0';
    f->kind = f->only_arguments ? FLAGS_DASHES : FLAGS_FLAG;
    return true;
}

bool flags_take_value(struct flags *f)
{
    if (f->value == NULL && f->next < f->end)
        f->value = *f->next++;
    return f->value != NULL;
}

const char *flags_plain_bool(const char *value)
{
    static const char *const words[][2] = {{"yes", "true"}, {"on", "true"},   {"y", "true"},
                                           {"no", "false"}, {"off", "false"}, {"n", "false"}};

    for (size_t i = 0; i < CP_COUNT(words); i++) {
        if (strcasecmp(value, words[i][0]) == 0)
            return words[i][1];
    }
    return value;
}
