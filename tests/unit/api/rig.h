#pragma once

#include "api/api.h"
#include "fake_engine.h"
#include "test.h"

/* What the suites that need an engine ask, and its fixture. */
extern struct engine engine;
extern struct api api;
void api_setup(void);
void api_teardown(void);
/* Handles a request that needs no wait, or is a write. */
struct api_reply reply_to(const struct api_request *rq);
struct span body_of(const struct api_reply *r);

#define FORM_TYPE "application/x-www-form-urlencoded"

/* BYTES equal the text; WHAT names the row. */
void same_text(const char *what, struct span bytes, const char *text);
