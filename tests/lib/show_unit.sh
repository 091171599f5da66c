# shellcheck shell=sh
# Prints what `systemctl show $unit` would, with all properties that copse asks for. The stand-in for systemctl in lan.py reads this file.
# `copse service` asks many times a second while it waits, so this starts hardly any program, and is not a part of server_unit.py.
state=/var/lib/units/${unit:?}

# first_line FILE: sets `line`, which is empty if there is no such file.
first_line() {
    line=
    { IFS= read -r line <"$1"; } 2>/dev/null || :
}

# find_fragment NAME: sets `fragment` to the unit's own file.
find_fragment() {
    fragment=
    for top in /run /etc; do
        [ ! -e "$top/systemd/system/$1.service" ] || fragment=$top/systemd/system/$1.service
    done
}

# Prints what the service has logged since its last start.
log_of_this_run() {
    first_line "$state.offset"
    tail -c "+$((${line:-0} + 1))" "$state.log" 2>/dev/null || :
}

find_fragment "${unit%.socket}"
if [ -n "$fragment" ]; then echo LoadState=loaded; else echo LoadState=not-found; fi

# The server is ready when its log says so.
activity=inactive status=
if [ "$unit" = copse.socket ]; then
    [ ! -e /run/copse.socket ] || activity=active
elif [ -e "$state.pid" ]; then
    case $(log_of_this_run) in *server.serving*) activity=active ;; *) activity=activating ;; esac
elif [ -e "$state.status" ] && first_line "$state.status" && [ "$line" != 0 ]; then
    activity=failed status=$(log_of_this_run)
    status=${status##*"
"}
fi
printf 'ActiveState=%s\nSubState=\nJob=\nNRestarts=0\nStatusText=%s\n' "$activity" "${status#copse: }"

enabled=disabled
[ ! -e /etc/enabled ] || while read -r line; do [ "$line" != "$unit" ] || enabled=enabled; done </etc/enabled
echo "UnitFileState=$enabled"
first_line "$state.pid"
echo "MainPID=${line:-0}"
find_fragment "$unit"
first_line "$state.drop-ins"
printf 'FragmentPath=%s\nDropInPaths=%s\n' "$fragment" "$line"
if [ -e /run/copse.socket ]; then echo TriggeredBy=copse.socket; else echo TriggeredBy=; fi

user=
[ -z "$fragment" ] || user=$(grep -hs '^User=' "$fragment" "/etc/systemd/system/$unit.service.d"/* || :)
echo "User=${user##*User=}"
