# what was recorded from etcd, asked of the program
dist_check_SCRIPTS += %D%/replay.py
SINGLE_THREADED_TESTS += %D%/replay.py
EXTRA_DIST += %D%/auth.jsonl %D%/keys.jsonl
# skipped where there is no etcd 3.4
dist_check_SCRIPTS += %D%/differential.py
PLAIN_TESTS += %D%/differential.py
# watches of many keys; tests/system/cluster/watch.py and tests/unit/server/clients show the thread sanitizer the same threads
dist_check_SCRIPTS += %D%/watch_many.py
SINGLE_THREADED_TESTS += %D%/watch_many.py
# what /v2/keys has beyond v2
dist_check_SCRIPTS += %D%/counters.py %D%/values.py
SINGLE_THREADED_TESTS += %D%/counters.py %D%/values.py
# transactions and leases
dist_check_SCRIPTS += %D%/txn.py
SINGLE_THREADED_TESTS += %D%/txn.py
# limits, slow clients, odd HTTP
dist_check_SCRIPTS += %D%/limits.py %D%/crowds.py %D%/memory.py %D%/slow.py %D%/edges.py
SINGLE_THREADED_TESTS += %D%/limits.py %D%/slow.py %D%/edges.py
PLAIN_TESTS += %D%/crowds.py %D%/memory.py

# the main job on real input, and a member's life
dist_check_SCRIPTS += %D%/life %D%/publish %D%/queue
PLAIN_TESTS += %D%/life %D%/publish %D%/queue
EXTRA_DIST += %D%/life.py %D%/publish.py
# backup over HTTP, and the server that comes of it
dist_check_SCRIPTS += %D%/backup.py
TESTS += %D%/backup.py
# copies between servers, etcd among them where there is one
dist_check_SCRIPTS += %D%/copies.py
SINGLE_THREADED_TESTS += %D%/copies.py
# many watchers, keys and writers
dist_check_SCRIPTS += %D%/scale.py
LOAD_TESTS += %D%/scale.py
# figures and health
dist_check_SCRIPTS += %D%/metrics.py
TESTS += %D%/metrics.py
# https; skipped where there is no openssl
dist_check_SCRIPTS += %D%/tls.py %D%/tls_clients.py %D%/tls_refusals.py %D%/tls_streams.py
TESTS += %D%/tls_refusals.py
SINGLE_THREADED_TESTS += %D%/tls.py %D%/tls_clients.py %D%/tls_streams.py
EXTRA_DIST += %D%/tls_server.py
# service manager and logs
dist_check_SCRIPTS += %D%/service.py
SINGLE_THREADED_TESTS += %D%/service.py
# addresses that meet, and both families
dist_check_SCRIPTS += %D%/listen.py
SINGLE_THREADED_TESTS += %D%/listen.py
# settings of etcd, and starts that are refused
dist_check_SCRIPTS += %D%/settings.py
SINGLE_THREADED_TESTS += %D%/settings.py
REDUCED_TESTS += %D%/settings.py
# accounts over a member's life
dist_check_SCRIPTS += %D%/auth.py
TESTS += %D%/auth.py
# documents and examples say what is
dist_check_SCRIPTS += %D%/docs.py
PLAIN_TESTS += %D%/docs.py
# every route for every kind of caller
dist_check_SCRIPTS += %D%/rights.py
SINGLE_THREADED_TESTS += %D%/rights.py
# the routes of history
dist_check_SCRIPTS += %D%/history.py
SINGLE_THREADED_TESTS += %D%/history.py
# the status while members fail
dist_check_SCRIPTS += %D%/status.py
PLAIN_TESTS += %D%/status.py
# history beside a model with full copies
dist_check_SCRIPTS += %D%/history_model.py
PLAIN_TESTS += %D%/history_model.py
# clients that leave at any moment
dist_check_SCRIPTS += %D%/leaving_clients.py
TESTS += %D%/leaving_clients.py
# odd requests beside a correct client
dist_check_SCRIPTS += %D%/odd_requests.py
SINGLE_THREADED_TESTS += %D%/odd_requests.py
# the variables of the image and the unit, and --url-file
dist_check_SCRIPTS += %D%/packaged.py
SINGLE_THREADED_TESTS += %D%/packaged.py
