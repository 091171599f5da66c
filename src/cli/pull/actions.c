/* The actions of the machine that work on files: see actions.h. */
#include "cli/pull/actions.h"

#include "base/mem.h"

#include <errno.h>
#include <stdio.h>

static struct machine_event done(enum machine_outcome outcome)
{
    return (struct machine_event){.kind = EVENT_DONE, .outcome = outcome};
}

static struct machine_event failed(struct actions *a, enum exit_status status)
{
    return (struct machine_event){
        .kind = EVENT_DONE, .outcome = OUTCOME_FAILED, .status = status, .why = &a->why};
}

/* ---- inputs ---- */

static const struct inputs *inputs_in(const struct link_news *read, uint64_t version)
{
    if (read != NULL && read->event.read.version == version)
        return read->real;
    return read != NULL && read->event.read.trial_version == version ? read->trial : NULL;
}

/* Returns NULL if they are not known. */
static const struct inputs *inputs_in_place(struct actions *a, const struct machine *m)
{
    uint64_t version = m->memory.version;
    const struct inputs *inputs = inputs_in(a->newest, version);

    if (inputs == NULL)
        inputs = inputs_in(a->earlier, version);
    if (inputs != NULL || !m->has_way_back || m->way_back_version != version)
        return inputs;
    if (a->way_back.files == NULL &&
        way_back_read(a->delivery.destination.work, &a->way_back, &a->why) != 0)
        way_back_fini(&a->way_back); /* going back would report it */
    return a->way_back.inputs;
}

void actions_take_read(struct actions *a, const struct machine *m, struct link_news *read)
{
    uint64_t version = m->memory.version;

    if (inputs_in(a->newest, version) != NULL && inputs_in(read, version) == NULL) {
        link_news_free(a->earlier);
        a->earlier = a->newest;
    } else {
        link_news_free(a->newest);
    }
    a->newest = read;
}

/* Returns false if the inputs in place are not known. */
static bool merge_live(struct actions *a, const struct machine *m, struct inputs *out)
{
    const struct inputs *in_place = inputs_in_place(a, m);
    bool is_trial = m->memory.standing == STANDING_TRIAL && a->newest->trial != NULL;
    const struct inputs *newest = is_trial ? a->newest->trial : a->newest->real;

    if (in_place == NULL || in_place->count != newest->count)
        return false;
    for (size_t i = 0; i < newest->count; i++) {
        if (!span_eq(in_place->items[i].key, newest->items[i].key)) /* the options have changed */
            return false;
        a->merged[i] = (a->settings->recipe.is_live[i] ? newest : in_place)->items[i];
    }
    *out = (struct inputs){.items = a->merged, .count = newest->count, .index = newest->index};
    return true;
}

/* ---- a round ---- */

static void end_round(struct actions *a)
{
    rendering_fini(&a->rendering);
    a->rendering = (struct rendering){0};
    way_back_fini(&a->way_back);
}

static struct machine_event load_way_back(struct actions *a)
{
    int rc = delivery_open(&a->delivery, &a->why);

    if (rc != 0)
        return failed(a, EXIT_ARGUMENTS);
    rc = way_back_read(a->delivery.destination.work, &a->way_back, &a->why);
    if (rc == -ENOENT || rc == ERR_MALFORMED) {
        fprintf(stderr, "Warning: %s: %s; there is no way back\n", a->settings->dest, a->why.text);
        return (struct machine_event){.kind = EVENT_DONE, .lacks_way_back = true};
    }
    if (rc != 0)
        return failed(a, EXIT_ARGUMENTS);
    a->content = a->way_back.files->items[0].content;
    return done(OUTCOME_CHANGED);
}

static struct machine_event render(struct actions *a, const struct machine *m)
{
    enum machine_subject subject = m->round.subject;
    struct inputs merged;
    bool differs = true;

    end_round(a);
    if (subject == SUBJECT_WAY_BACK)
        return load_way_back(a);
    if (subject == SUBJECT_LIVE && !merge_live(a, m, &merged))
        return done(OUTCOME_MISSING);
    if (subject == SUBJECT_NEWEST && a->newest->why.text[0] != '\0') {
        a->why = a->newest->why;
        return failed(a, EXIT_SERVER);
    }

    const struct inputs *inputs = subject == SUBJECT_LIVE    ? &merged
                                  : subject == SUBJECT_TRIAL ? a->newest->trial
                                                             : a->newest->real;
    enum exit_status status = render_run(&a->renderer, inputs, &a->rendering, &a->why);

    if (status != EXIT_FINE)
        return failed(a, status);
    a->content = a->rendering.content;
    if (m->round.compares &&
        delivery_would_change(&a->delivery, a->content, &differs, &a->why) != 0)
        return failed(a, EXIT_ARGUMENTS);

    struct machine_event event = done(differs ? OUTCOME_CHANGED : OUTCOME_SAME);

    event.lacks_way_back =
        m->round.compares && m->has_way_back && way_back_is_missing(a->delivery.destination.work);
    return event;
}

static struct machine_event save(struct actions *a, const struct machine *m)
{
    struct inputs *files = NULL;
    int rc = delivery_read_current(&a->delivery, &files, &a->why);

    if (rc == 0)
        rc = way_back_write(a->delivery.destination.work, m->memory.version, files,
                            inputs_in_place(a, m), &a->why);
    inputs_free(files);
    if (rc == 0)
        return done(OUTCOME_SAME);
    err_wrap(&a->why, "save the way back");
    return failed(a, EXIT_ARGUMENTS);
}

static struct machine_event deliver(struct actions *a)
{
    struct delivery *d = &a->delivery;
    enum exit_status status = delivery_apply(d, a->content, &a->why);
    struct machine_event event = failed(a, status);

    end_round(a);
    a->has_replaced = a->has_replaced || d->has_replaced;
    if (status == EXIT_FINE)
        return done(d->has_replaced || d->has_reloaded ? OUTCOME_CHANGED : OUTCOME_SAME);
    if (d->last_line.len > 0) {
        err_add(&a->why, ": ");
        err_add(&a->why, buf_cstr(&d->last_line));
    }
    if (d->has_replaced || d->failed_step == DELIVERY_RELOAD)
        event.outcome = OUTCOME_RELOAD_FAILED;
    return event;
}

/* ---- the rest ---- */

static struct machine_event remember(struct actions *a, const struct machine *m)
{
    int rc = delivery_open(&a->delivery, &a->why);

    if (rc == 0)
        rc = kept_memory_write(a->delivery.destination.work, &m->memory, &a->why);
    if (rc == 0 && !m->has_way_back)
        rc = way_back_remove(a->delivery.destination.work, &a->why);
    if (rc == 0)
        return done(OUTCOME_SAME);
    fprintf(stderr, "Error:  %s: %s\n", a->settings->dest, a->why.text);
    return failed(a, EXIT_ARGUMENTS);
}

struct machine_event actions_perform(struct actions *a, const struct machine *m)
{
    static const enum machine_outcome inspected[] = {[DELIVERY_INTACT] = OUTCOME_SAME,
                                                     [DELIVERY_EDITED] = OUTCOME_CHANGED,
                                                     [DELIVERY_MISSING] = OUTCOME_MISSING};

    if (m->action == ACTION_REMEMBER)
        return remember(a, m);
    if (m->action == ACTION_INSPECT)
        return done(inspected[delivery_inspect(&a->delivery)]);
    if (m->action == ACTION_RENDER)
        return render(a, m);
    return m->action == ACTION_SAVE ? save(a, m) : deliver(a);
}

static void drop_inputs(struct actions *a)
{
    link_news_free(a->newest);
    link_news_free(a->earlier);
    a->newest = a->earlier = NULL;
}

int actions_rest(struct actions *a, const struct machine *m, struct err *e)
{
    if (m->round.step == ROUND_NONE)
        end_round(a);
    if (m->inputs == INPUTS_DROPPED && a->newest != NULL) {
        drop_inputs(a);
        mem_trim();
    }
    return machine_is_settled(m) ? delivery_set_index(&a->delivery, m->index, e) : 0;
}

int actions_open(struct actions *a, const struct pull_settings *settings, struct machine *m,
                 struct err *e)
{
    *a = (struct actions){
        .settings = settings,
        .delivery.settings = &settings->delivery,
        .renderer = {.recipe = &settings->recipe, .watches = settings->rules.watches},
    };
    *m = (struct machine){.rules = settings->rules};

    int rc = delivery_open(&a->delivery, e);

    if (rc != 0)
        return rc;
    m->index = a->delivery.destination.marks.index;

    /* Damaged state must not keep a fix from arriving. */
    if (kept_memory_read(a->delivery.destination.work, &m->memory, e) != 0)
        fprintf(stderr, "Warning: %s: %s; starting without it\n", settings->dest, e->text);
    rc = way_back_read(a->delivery.destination.work, &a->way_back, e);
    if (rc != 0 && rc != -ENOENT)
        fprintf(stderr, "Warning: %s: %s; there is no way back\n", settings->dest, e->text);
    m->has_way_back = rc == 0;
    m->way_back_version = a->way_back.version;
    way_back_fini(&a->way_back);
    return 0;
}

void actions_close(struct actions *a)
{
    end_round(a);
    drop_inputs(a);
    renderer_fini(&a->renderer);
    delivery_close(&a->delivery);
}
