/* watch_socket: a watch whose client's socket has left libmicrohttpd. The connection lives on as a
 * second descriptor in the worker's epoll set; an event is one send of shared bytes; after the last
 * line the socket goes back and is an ordinary connection again. Against a suspended connection
 * that saves its pool and its place in the list that every resumption walks. */
#pragma once

#include "server/clients/client_watch.h"

/* Takes the socket of S from its connection, which libmicrohttpd must then close at once (it does
 * not shut it down). False when that cannot be: then nothing has changed. */
bool watch_socket_take(struct client_watch *s);
/* Sends what there is, as far as the socket takes it and others need not wait for long. S may be
 * gone afterwards. */
void watch_socket_flush(struct client_watch *s);
/* The same for N of them, up to SOCKET_BATCH_MAX, with fewer system calls. */
void watch_sockets_flush(struct client_watch *const *watches, unsigned n);
/* Sends what the socket takes at once, and closes. */
void watch_socket_end(struct client_watch *s);
/* Closes a blocked one whose client has taken nothing for the idle time-out. */
void watch_socket_cut_slow(struct client_watch *s);
