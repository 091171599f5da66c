/* fake: api and engine as the server sees them, without tree or log: an engine thread that answers,
 * holds or refuses as a test asks, and an api whose targets name the kind of answer.
 *
 *   /echo        method, content type, target and length of the body
 *   /size/N      N bytes in one reply       /list/N   N bytes in pieces       /fixed   static bytes
 *   /close-all   closes all connections of the worker, whatever they wait for
 *   /write       a proposal; the answer repeats the body
 *   /read/TARGET a quorum read, then as TARGET; before /write, it is a pause for memory
 *   /watch/KEY   a watch; ?stream, ?state of the key first, ?past=N events of history, ?bad refused
 */
#pragma once

#include "server/clients/http_server.h"

struct engine *fake_start(void);
void fake_stop(struct engine *e);
/* The engine keeps proposals and quorum reads to itself until it is told to go on. */
void fake_hold(struct engine *e, bool hold);
/* The next N proposals, quorum reads or watches find the engine full. */
void fake_refuse(struct engine *e, unsigned n);
/* N events of SIZE bytes for each watch of KEY, in one turn; returns once they are handed to the
 * server. */
void fake_emit(struct engine *e, const char *key, unsigned n, size_t size);
/* The same, and in that turn the watches are ended. */
void fake_end(struct engine *e, const char *key, unsigned n);
/* From now on the history is gone. */
void fake_forget(struct engine *e);
unsigned fake_watches(struct engine *e); /* watches it holds */
unsigned fake_waiting(struct engine *e); /* proposals and quorum reads it holds */
/* Adds N letters, from a to z again and again. */
void fake_letters(struct buf *b, size_t n);
unsigned fake_listings(void); /* not yet freed */
size_t fake_pieces(void);     /* of all listings */

extern struct http_server *fake_server; /* whose turn_end the engine calls */
