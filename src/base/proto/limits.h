/* limits: the largest of everything that comes from outside or may queue up.
 * Each has a test at it and one beyond. */
#pragma once

/* Body of a PUT or POST form; more is 210 "http: POST too large", as etcd. */
#define LIMIT_FORM_BYTES 10485760
/* The longest line of a snapshot, or of an import: an event shows two values, each byte of them
 * escaped. */
#define LIMIT_LINE_BYTES (16 * (size_t)LIMIT_FORM_BYTES)
/* How far a too large body is still read off before the connection is cut. */
#define LIMIT_DRAIN_BYTES (LIMIT_FORM_BYTES + 262144)
/* Bytes of the bodies that a proxy keeps at a time; at most a quarter of its memory. */
#define LIMIT_BODIES_BYTES 268435456
/* A response up to this size is given to libmicrohttpd in one piece. */
#define LIMIT_BODY_SMALL_BYTES 65536
/* So long, a request waits for memory before it gets HTTP 503. copse's own client and etcd's give
 * up after 2 s, so they get the short wait. */
#define LIMIT_MEMORY_WAIT_MS       7000
#define LIMIT_MEMORY_SHORT_WAIT_MS 1000
/* A listing that leaves as a whole, since as many as can be are on their way in pieces: a larger
 * one is 503 then. At most a quarter of the bytes above. */
#define LIMIT_LISTING_BYTES 16777216
/* Key path after decoding; the request line is bounded by LIMIT_HEAD_BYTES anyway. */
#define LIMIT_PATH_BYTES 16384
/* Components of a key path. */
#define LIMIT_PATH_DEPTH 1024
/* The window of a counter: 100 years. The clock ends in the year 2262. */
#define LIMIT_WINDOW_S    UINT64_C(3153600000)
#define LIMIT_WINDOW_HINT "a whole number of seconds from 1 to 3153600000"
/* One component of a key path. */
#define LIMIT_NAME_BYTES 16384
/* Request line and headers, by default: 431, or 414 when the request line alone is longer. Each
 * header counts LIMIT_HEAD_COST more than its text. */
#define LIMIT_HEAD_BYTES     16384
#define LIMIT_HEAD_BYTES_MIN 2048
#define LIMIT_HEAD_BYTES_MAX 1048576
#define LIMIT_HEAD_COST      80
/* A connection's buffer is this much larger than the limit of a head. It also holds a copy of the
 * cookies, the trailers, and the head of the response. */
#define LIMIT_HEAD_EXTRA 5120
/* A request that leaves less of that buffer for the head of its response gets 431. */
#define LIMIT_HEAD_ROOM 1024
/* Pairs of query and form together; more are 210. */
#define LIMIT_PARAMS 4096
/* Writes that a watcher may miss while it reads nothing. It then continues from the history. Those
 * that are committed together count as one. */
#define LIMIT_WATCHER_WRITES 100
/* Seconds without a line after which /v2/watch says up to which index its client knows everything.
 */
#define LIMIT_WATCH_SILENT_S 15
/* The same with `pulse`. A client that has heard nothing for longer turns to another member. */
#define LIMIT_WATCH_PULSE_S 4
/* A classic watch outlasts an outage, but a member without a leader breaks it off after each so
 * many seconds: it may be cut off from a cluster that is well. */
#define LIMIT_WATCH_LEADERLESS_S 300
/* Keys and trees of one watch. */
#define LIMIT_WATCH_KEYS 100
/* Watches that begin in one turn of the engine, each of which may look at a block of events; the
 * others have to wait for the next turn. */
#define LIMIT_WATCHES_A_TURN 256
/* Events kept for waitIndex, by default and at most. */
#define LIMIT_HISTORY_EVENTS     1000
#define LIMIT_HISTORY_EVENTS_MAX 10000000
/* Bytes of their paths and JSON, by default; the newest is kept whatever its size. */
#define LIMIT_HISTORY_BYTES 268435456
/* Requests waiting for the engine; more are refused with 503. */
#define LIMIT_ENGINE_MAIL 65536
/* Payload of one log entry. */
#define LIMIT_ENTRY_BYTES (2 * LIMIT_FORM_BYTES)
/* Client connections, by default; also bounded by the descriptor limit. More are refused with 503.
 * Watches can be bounded below that (--max-watchers), with 503 too. */
#define LIMIT_CONNECTIONS 16384
/* Seconds a connection may be silent, by default; a head must be whole in that time, however it
 * trickles. */
#define LIMIT_IDLE_S 120
/* So long, a stopping server waits for a client that has just connected, gone on with its handshake
 * or got a response, because a request may follow at once. */
#define LIMIT_NEXT_REQUEST_MS 250
/* Seconds that a TLS handshake may take. Handshakes count as connections. */
#define LIMIT_HANDSHAKE_S 10
/* TLS clients beyond the limit of connections that get a handshake at a time, so that they can read
 * their 503. Further ones get only an alert. */
#define LIMIT_TLS_REFUSALS 64
/* Seconds in which what a client still sends is read off behind its last answer; such sockets at a
 * time in each worker: beyond that the oldest are closed. */
#define LIMIT_LINGER_S  10
#define LIMIT_LINGERING 1024
/* Bytes a second below which, after that time, a request's body or the reader of a listing is too
 * slow. */
#define LIMIT_RATE 1024
/* An unanswered write: 5 s and twice the default election timeout, as etcd. */
#define LIMIT_DEADLINE_MS 7000
/* Seconds that a read may be told to wait for an index or a quorum. */
#define LIMIT_READ_TIMEOUT_S 86400
/* Members of a cluster, standbys included. */
#define LIMIT_MEMBERS 64
/* Ids of removed members that a cluster remembers; after that many it takes no new member. */
#define LIMIT_REMOVED 10000
/* A frame between members: one entry of the largest kind fits, and several small ones are sent
 * together up to LIMIT_APPEND_BYTES. A longer one ends the stream. */
#define LIMIT_FRAME_BYTES  (LIMIT_ENTRY_BYTES + 1048576)
#define LIMIT_APPEND_BYTES 1048576
/* Bytes that wait for one peer; more are dropped, and sent again later by consensus. */
#define LIMIT_PEER_QUEUE_BYTES (4 * LIMIT_FRAME_BYTES)
/* Bytes of frames from peers that wait for the engine: beyond, what consensus sends again is
 * dropped and forwarded writes are refused. Frames up to LIMIT_SMALL_FRAME (heartbeats, votes,
 * reads) are counted with them and always taken: LIMIT_ENGINE_MAIL bounds their number. */
#define LIMIT_ENGINE_FRAME_BYTES (4 * LIMIT_FRAME_BYTES)
#define LIMIT_SMALL_FRAME        1024
/* An answer of a discovery service. */
#define LIMIT_REGISTRY_BYTES 1048576
/* A configuration file. */
#define LIMIT_CONFIG_BYTES 1048576
/* An index or term in a data directory of etcd: far beyond real ones, and far from an overflow. */
#define LIMIT_ETCD_INDEX (UINT64_MAX / 2)
/* Users, and roles. */
#define LIMIT_ACCOUNTS 10000
/* Roles of a user; patterns of a role for reading, and for writing; members of a list in a request.
 */
#define LIMIT_ACCOUNT_LIST 1024
/* The name of a user or role; a pattern. */
#define LIMIT_ACCOUNT_NAME  256
#define LIMIT_PATTERN_BYTES 4096
/* A password: bcrypt takes no more into account. */
#define LIMIT_PASSWORD_BYTES 72
/* What is kept of it: crypt(3)'s text. */
#define LIMIT_HASH_BYTES 128
/* Connections that peers and strangers may have open at the peer URLs; more are closed at once. Two
 * a member do. Below 128, the number of ready sockets at which libmicrohttpd may oversleep. */
#define LIMIT_PEER_CONNECTIONS 120
/* Request line and headers there; the same memory then takes the body in. */
#define LIMIT_PEER_HEAD_BYTES 131072
/* Seconds until a request must have begun there, and from then until it must be a stream or a
 * snapshot, or have its answer. */
#define LIMIT_PEER_HEAD_S 10
/* The peer URLs that a stream names; those beyond are left out. */
#define LIMIT_PEER_URLS_BYTES 8192
/* Members whose last stream is remembered. */
#define LIMIT_PEER_SENDERS (2 * LIMIT_MEMBERS)
/* A snapshot on its way in; 413 beyond. */
#define LIMIT_SNAPSHOT_BYTES (INT64_C(1) << 40)
/* Of it, what may wait for the disk. */
#define LIMIT_SNAPSHOT_WAITING (4 * 1048576)
/* Passwords that wait to be proven or hashed; more are refused with 503. */
#define LIMIT_SECRETS 64
/* The same for random passwords. They have their own queue, and each takes a 64th of the time. */
#define LIMIT_QUICK_SECRETS 256
/* The shortest password that a client may declare to be random. */
#define LIMIT_RANDOM_PASSWORD_BYTES 32
/* Wrong passwords at a stretch, for one user name and from one address (of IPv6 its first 64 bits);
 * more are 429. One more is allowed after each of these times. */
#define LIMIT_WRONG_BY_USER    10
#define LIMIT_WRONG_USER_MS    1000
#define LIMIT_WRONG_BY_ADDRESS 50
#define LIMIT_WRONG_ADDRESS_MS 200
/* Seconds that a lease may ask for. */
#define LIMIT_LEASE_TTL_S 86400
/* Keys bound to one lease; one more is refused with 603. Tests take fewer. */
#ifndef LIMIT_LEASE_KEYS
#define LIMIT_LEASE_KEYS 500
#endif
/* Conditions of a transaction; more are 209. */
#define LIMIT_TXN_CONDITIONS 128
/* Bytes of all values that a transaction reads and replaces; more are refused with 604. Tests take
 * fewer. */
#ifndef LIMIT_TXN_ANSWER_BYTES
#define LIMIT_TXN_ANSWER_BYTES 67108864
#endif
/* Seconds that a trial lasts without a renewal. */
#define LIMIT_TRIAL_TTL_S 12
/* Trials at a time, and machines chosen for one; more are refused with 603. */
#define LIMIT_TRIALS         64
#define LIMIT_TRIAL_MACHINES 1000
/* Trials of one user without the role root. Guests count as one user. */
#define LIMIT_USER_TRIALS 32
