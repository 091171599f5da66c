# shellcheck shell=bash
# Functions for the setup of the jobs in sweep_jobs.py. Each job has its own network, so the ports are free.
tested=http://127.0.0.1:12379
peer=http://127.0.0.1:12380

copse() {
    case $1 in
    set | rm | export | pull | backup) command copse --timeout "${PATIENCE_S}s" --total-timeout "${PATIENCE_S}s" "$@" ;;
    *) command copse "$@" ;;
    esac
}

# fill SERVER... - runs the server until it has keys in a snapshot, and a later one in its log.
fill() {
    env "$@" &
    local pid=$!
    until curl -fs $tested/v2/keys/app/first -X PUT -d value=1; do
        kill -0 $pid
        sleep 0.1
    done
    curl -fs -X PUT "$tested/v2/keys/app/n?value=[1-25]"
    until compgen -G '*/member/snap/*.jsonl' || compgen -G 'etcd/member/snap/*.snap'; do sleep 0.1; done
    curl -fs $tested/v2/keys/app/last -X PUT -d value=2
    kill $pid
    wait $pid || true # etcd dies of the signal
}

# settings LINE... - writes the settings of the tested server.
settings() {
    printf '%s\n' "name: m1" "listen-client-urls: $tested" "advertise-client-urls: $tested" "listen-peer-urls: $peer" \
        "initial-advertise-peer-urls: $peer" "initial-cluster: m1=$peer" "$@" >copse.yaml
}

# data [LINE...] - leaves the directory `data` of a server with these further settings.
data() {
    settings "data-dir: data" "$@"
    fill copse serve --config-file copse.yaml --snapshot-count 20
}

# The unused space of the log is cut off, because each trial copies the directory.
etcd_data() {
    settings "data-dir: etcd" "enable-v2: true" "snapshot-count: 20"
    fill etcd --config-file copse.yaml
    rm -f etcd/member/wal/*.tmp
    truncate -s '<64K' etcd/member/wal/*.wal
}

source_tree() {
    mkdir -p src/sub
    echo new a >src/a
    echo new b >src/sub/b
    seq 9000 >src/long
    ln -s a src/link
    echo "sub 600" >src/.copsemodes
}

repository() {
    source_tree
    git -C src init --template=
    git -C src add .
    git -C src -c user.name=u -c user.email=u commit -m first
    touch src/untracked
}

templates() {
    mkdir -p templates/sub
    echo '"a is \(.a)"' >templates/a.conf.jq
    echo '"b is \(.sub.b), not null"' >templates/sub/b.conf.jq
    echo 'copied as it is' >templates/plain
    echo 'a is {{ a }}' >page.j2
}

change() {
    copse set /app/a 'new a'
    copse set /app/sub/c 'new c'
    copse rm /app/gone
}

# Leaves an index file, and later changes. The last one is of /app/stop.
fall_behind() {
    env copse --timeout "${PATIENCE_S}s" exec-watch --index-file index /app -- true &
    local pid=$!
    until grep -qs '^[1-9]' index; do  # it has 0 during the first pass
        kill -0 $pid
        sleep 0.1
    done
    kill $pid
    wait $pid || true
    copse rm -r /app/sub
    copse set /app/a 'new a'
    copse set /app/stop 1
}

# A later init must keep the lifetime, and the line that was added by hand.
cluster() {
    copse init prod --days 90 m1=127.0.0.1 m2=127.0.0.2 m3=127.0.0.3
    echo 'max-memory: 1GiB' | tee -a prod/m?/copse.yaml
}

large() {
    seq 130000 | tr '\n' ' '
}
