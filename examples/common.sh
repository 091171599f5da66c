# common.sh - for the scripts beside it: which client and server they use, and how they end.
# Sourced, not run.
#
# COPSE is the client (copse). COPSE_URL names the servers, or COPSE_ENDPOINTS, divided by commas (http://127.0.0.1:2379).
# TTL is how many seconds after the death of a machine others may take over what it had (10).
# shellcheck shell=sh disable=SC2034
: "${COPSE:=copse}" "${TTL:=10}"
[ -z "${COPSE_URL:-}" ] || export COPSE_ENDPOINTS="$COPSE_URL"

# For short commands; `run` needs the program itself.
client() { "$COPSE" --no-sync "$@"; }

# complain MESSAGE: says its first line, but not again as long as it is the same. `complain ''` after a success.
complained=
complain() {
    message=${1%%
*}
    [ -z "$message" ] || [ "$message" = "$complained" ] || echo "${0##*/}: trying again: $message" >&2
    complained=$message
}

usage() { # LINES: those lines of the script say how it is called
    sed -n "$1s/^# //p" "$0" >&2
    exit 1
}

# terminate PID: sends SIGTERM to a child, or to its process group if it has one. A child that is still a copy of this shell
# can lose a signal, so it gets another.
terminate() {
    while cmp -s "/proc/$$/cmdline" "/proc/$1/cmdline" && kill "$1"; do sleep 0.1; done
    kill -- "-$1" || kill "$1" || :
} 2>/dev/null

# run COMMAND...: gives its status. A signal that ends the script first ends COMMAND.
ended=
run() {
    "$@" &
    status=0
    wait $! || status=$?
    ended=$!
    return "$status"
}

# Uses $! itself, because a signal can arrive before a variable is set to it.
end_beside() {
    [ "${!:-}" != "$ended" ] || return 0
    terminate $!
    wait $! 2>/dev/null || :
}

# change_after INDEX [--recursive] KEY: waits for it. Fails after TTL seconds: a server that is cut off tells nothing, and the
# next call may ask another one.
change_after() {
    run timeout --foreground "$TTL" "$COPSE" --no-sync watch --after-index "$@" >/dev/null 2>&1
}

trap end_beside EXIT
trap 'exit 143' TERM INT HUP
