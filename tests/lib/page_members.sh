# page_members.sh - for the hidden commands of documents: does what their readers do with systemctl.
# shellcheck shell=sh
export COPSE_HEARTBEAT_INTERVAL=50 COPSE_ELECTION_TIMEOUT=500

# member NAME CLIENT-ADDRESS PEER-ADDRESS [FLAG...]: remembers the addresses, and starts it.
member() {
    name=$1
    echo "http://$2 http://$3" >"$name.urls"
    shift 3
    start "$name" "$@"
}

# start NAME [FLAG...]
start() {
    name=$1
    shift
    read -r client peer <"$name.urls"
    copse serve --name "$name" --data-dir "$name.copse" --listen-client-urls "$client" --advertise-client-urls "$client" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" "$@" 2>>"$name.log" &
    echo $! >"$name.pid"
}

# stop NAME...
stop() {
    for name; do
        read -r pid <"$name.pid"
        kill "$pid"
        wait "$pid"
        rm "$name.pid"
    done
}

# settled: each running member has a leader and all that was written. The client uses these members from now on.
settled() {
    urls=$(for file in *.pid; do cut -d' ' -f1 "${file%.pid}.urls"; done)
    for url in $urls $urls; do
        until curl -fs "$url/v2/keys/?quorum=true" && curl -fs "$url/v2/machines" | grep "$url"; do sleep 0.05; done
    done
    COPSE_ENDPOINTS=$(echo "$urls" | paste -sd,)
    export COPSE_ENDPOINTS
}

# healthy: as settled, and the members know that all is well with the others.
healthy() {
    settled
    until copse cluster-health; do sleep 0.1; done
}
