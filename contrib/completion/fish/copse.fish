# fish completion for copse: commands and options, and keys as the server lists them.

# The words of the line that are neither options nor, before the command, values of options: the command first.
function __copse_words
    set -l words
    set -l skip 0
    for word in (commandline -opc)[2..-1]
        if test $skip = 1
            set skip 0
        else if string match -qr -- '^(--(output|discovery-srv|peers|endpoint|endpoints|cert-file|key-file|ca-file|username|timeout|total-timeout|ttl|password-file|min-index|index-file|format|render|check|reload|report|owner|mode|interval|command-timeout|at|limit|keep|max-bytes|compact|with-value|with-index|swap-with-value|swap-with-index|lease|wait|value|after-index|roles|path|from|to|data-dir|wal-dir|backup-dir|backup-wal-dir|name|initial-cluster|initial-cluster-token|initial-advertise-peer-urls|message|canary|canary-on|reports|config-file|layer|live|optional|decrypt|template|health|grace|bake|heartbeat|change|days)|-[oDCum])$' $word
            set skip 1
        else if not string match -q -- '-*' $word
            set -a words $word
        end
    end
    string join \n -- $words
end

# Whether the command, with its subcommand, is one of those.
function __copse_at
    set -l words (__copse_words)
    contains -- "$words[1]" $argv; or contains -- "$words[1] $words[2]" $argv
end

function __copse_none
    test (count (__copse_words)) = 0
end

function __copse_group
    set -l words (__copse_words)
    test (count $words) = 1 -a "$words[1]" = $argv[1]
end

# The server as the line names it.
function __copse_asked
    set -l words (commandline -opc)
    echo $words[1]
    for i in (seq 2 (count $words))
        if string match -qr -- '^--(endpoints|endpoint|peers|cert-file|key-file|ca-file|username|password-file)=' $words[$i]; or test "$words[$i]" = --no-sync
            echo $words[$i]
        else if string match -qr -- '^(--(endpoints|endpoint|peers|cert-file|key-file|ca-file|username|password-file)|-[Cu])$' $words[$i]
            string join \n -- $words[$i] $words[(math $i + 1)]
        end
    end
end

function __copse_keys
    set -l asked (__copse_asked)
    set -l dir (string replace -r '[^/]*$' '' -- (commandline -ct))
    test -n "$dir"; or set dir /
    $asked --timeout 1s --total-timeout 1s ls -p --sort -- $dir 2>/dev/null </dev/null
end

complete -c copse -f

complete -c copse -n '__copse_none' -l debug -d 'output cURL commands which can be used to reproduce the request'
complete -c copse -n '__copse_none' -l no-sync -d 'don’t synchronize cluster information before sending request'
complete -c copse -n '__copse_none' -l output -s o -x -a 'simple extended json' -d 'output response in the given format (simple, extended or json)'
complete -c copse -n '__copse_none' -l discovery-srv -s D -x -d 'domain name to query for SRV records describing cluster endpoints'
complete -c copse -n '__copse_none' -l insecure-discovery -d 'accept insecure SRV records describing cluster endpoints'
complete -c copse -n '__copse_none' -l peers -s C -x -d 'DEPRECATED - "--endpoints" should be used instead'
complete -c copse -n '__copse_none' -l endpoint -x -d 'DEPRECATED - "--endpoints" should be used instead'
complete -c copse -n '__copse_none' -l endpoints -x -d 'a comma-delimited list of machine addresses in the cluster'
complete -c copse -n '__copse_none' -l cert-file -r -F -d 'identify HTTPS client using this SSL certificate file'
complete -c copse -n '__copse_none' -l key-file -r -F -d 'identify HTTPS client using this SSL key file'
complete -c copse -n '__copse_none' -l ca-file -r -F -d 'verify certificates of HTTPS-enabled servers using this CA bundle'
complete -c copse -n '__copse_none' -l username -s u -x -d 'provide username( -password) and prompt if password is not supplied.'
complete -c copse -n '__copse_none' -l password-file -r -F -d 'read the password from this file'
complete -c copse -n '__copse_none' -l timeout -x -d 'connection timeout per request'
complete -c copse -n '__copse_none' -l total-timeout -x -d 'timeout for the command execution (except watch)'
complete -c copse -n '__copse_none' -l help -s h -d 'show help'
complete -c copse -n '__copse_none' -l version -s v -d 'print the version'

complete -c copse -n __copse_none -a serve -d 'start a member'
complete -c copse -n __copse_none -a help -d 'tell what a command does'
complete -c copse -n __copse_none -a cluster-health -d 'check the health of the etcd cluster'
complete -c copse -n __copse_none -a mk -d 'make a new key with a given value'
complete -c copse -n __copse_none -a mkdir -d 'make a new directory'
complete -c copse -n __copse_none -a rm -d 'remove a key or a directory'
complete -c copse -n __copse_none -a rmdir -d 'removes the key if it is an empty directory or a key-value pair'
complete -c copse -n __copse_none -a get -d 'retrieve the value of a key'
complete -c copse -n __copse_none -a ls -d 'retrieve a directory'
complete -c copse -n __copse_none -a set -d 'set the value of a key'
complete -c copse -n __copse_none -a setdir -d 'make a new directory, also in place of a key'
complete -c copse -n __copse_none -a update -d 'update an existing key with a given value'
complete -c copse -n __copse_none -a updatedir -d 'update an existing directory'
complete -c copse -n __copse_none -a watch -d 'watch a key for changes'
complete -c copse -n __copse_none -a exec-watch -d 'watch a key for changes and exec an executable'
complete -c copse -n __copse_none -a lock -d 'run a command while holding a lock'
complete -c copse -n __copse_none -a register -d 'keep a key while a service is healthy'
complete -c copse -n __copse_none -a init -d 'write the certificates and settings of a secure cluster'
complete -c copse -n __copse_none -a txn -d 'change several keys at once, if conditions hold'
complete -c copse -n __copse_none -a incr -d 'add a whole number, by default 1, to the value of a key'
complete -c copse -n __copse_none -a export -d 'write keys as lines of JSON'
complete -c copse -n __copse_none -a import -d 'make keys equal to exported lines'
complete -c copse -n __copse_none -a push -d 'store a file or directory as keys, in one step'
complete -c copse -n __copse_none -a pull -d 'write keys to a file or directory, check it, and reload a service'
complete -c copse -n __copse_none -a run -d 'start a program with keys as its environment'
complete -c copse -n __copse_none -a rollout -d 'show which machines have pulled the latest change'
complete -c copse -n __copse_none -a history -d 'show who changed a key, when, and what it was'
complete -c copse -n __copse_none -a rollback -d 'undo the last change, or go back to an earlier state'
complete -c copse -n __copse_none -a status -d 'show the members, and what needs action'
complete -c copse -n __copse_none -a member -d 'member add, remove and list subcommands'
complete -c copse -n __copse_none -a user -d 'user add, grant and revoke subcommands'
complete -c copse -n __copse_none -a role -d 'role add, grant and revoke subcommands'
complete -c copse -n __copse_none -a auth -d 'overall auth controls'
complete -c copse -n __copse_none -a verify -d 'read all of a data directory and say whether it is sound'
complete -c copse -n __copse_none -a dump -d 'log and snapshots of a data directory as lines of JSON'
complete -c copse -n __copse_none -a backup -d 'copy the state of a data directory, without its identity'
complete -c copse -n __copse_none -a restore -d 'make a new data directory from a backup, a snapshot or etcd\'s data'
complete -c copse -n '__copse_group member' -a list -d 'enumerate existing cluster members'
complete -c copse -n '__copse_group member' -a add -d 'add a new member to the etcd cluster'
complete -c copse -n '__copse_group member' -a remove -d 'remove an existing member from the etcd cluster'
complete -c copse -n '__copse_group member' -a update -d 'update an existing member in the etcd cluster'
complete -c copse -n '__copse_group user' -a add -d 'add a new user for the etcd cluster'
complete -c copse -n '__copse_group user' -a get -d 'get details for a user'
complete -c copse -n '__copse_group user' -a list -d 'list all current users'
complete -c copse -n '__copse_group user' -a remove -d 'remove a user for the etcd cluster'
complete -c copse -n '__copse_group user' -a grant -d 'grant roles to an etcd user'
complete -c copse -n '__copse_group user' -a revoke -d 'revoke roles for an etcd user'
complete -c copse -n '__copse_group user' -a passwd -d 'change password for a user'
complete -c copse -n '__copse_group role' -a add -d 'add a new role for the etcd cluster'
complete -c copse -n '__copse_group role' -a get -d 'get details for a role'
complete -c copse -n '__copse_group role' -a list -d 'list all roles'
complete -c copse -n '__copse_group role' -a remove -d 'remove a role from the etcd cluster'
complete -c copse -n '__copse_group role' -a grant -d 'grant path matches to an etcd role'
complete -c copse -n '__copse_group role' -a revoke -d 'revoke path matches for an etcd role'
complete -c copse -n '__copse_group auth' -a enable -d 'enable auth access controls'
complete -c copse -n '__copse_group auth' -a disable -d 'disable auth access controls'

complete -c copse -n '__copse_at cluster-health' -l forever -s f -d 'forever check the health every 10 second until CTRL+C'
complete -c copse -n '__copse_at mk' -l in-order -d 'create in-order key under directory <key>'
complete -c copse -n '__copse_at mk' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at mkdir' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at rm' -l dir -d 'removes the key if it is an empty directory or a key-value pair'
complete -c copse -n '__copse_at rm' -l recursive -s r -d 'removes the key and all child keys(if it is a directory)'
complete -c copse -n '__copse_at rm' -l with-value -x -d 'previous value'
complete -c copse -n '__copse_at rm' -l with-index -x -d 'previous index'
complete -c copse -n '__copse_at get' -l sort -d 'returns result in sorted order'
complete -c copse -n '__copse_at get' -l quorum -s q -d 'require quorum for get request'
complete -c copse -n '__copse_at get' -l consistent -d 'the same as --quorum'
complete -c copse -n '__copse_at get' -l raw -d 'print exactly the bytes of the value'
complete -c copse -n '__copse_at get' -l min-index -x -d 'wait until the server has this index'
complete -c copse -n '__copse_at ls' -l sort -d 'returns result in sorted order'
complete -c copse -n '__copse_at ls' -l recursive -s r -d 'returns all key names recursively for the given path'
complete -c copse -n '__copse_at ls' -s p -d 'append slash (/) to directories'
complete -c copse -n '__copse_at ls' -l quorum -s q -d 'require quorum for get request'
complete -c copse -n '__copse_at ls' -l consistent -d 'the same as --quorum'
complete -c copse -n '__copse_at set' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at set' -l swap-with-value -x -d 'previous value'
complete -c copse -n '__copse_at set' -l swap-with-index -x -d 'previous index'
complete -c copse -n '__copse_at set' -l lease -x -a '(__copse_keys)' -d 'remove the key together with this lock'
complete -c copse -n '__copse_at setdir' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at update' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at incr' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at updatedir' -l ttl -x -d 'key time-to-live in seconds'
complete -c copse -n '__copse_at watch' -l forever -s f -d 'forever watch a key until CTRL+C'
complete -c copse -n '__copse_at watch' -l after-index -x -d 'watch after the given index'
complete -c copse -n '__copse_at watch' -l recursive -s r -d 'returns all values for key and child keys'
complete -c copse -n '__copse_at exec-watch' -l after-index -x -d 'watch after the given index'
complete -c copse -n '__copse_at exec-watch' -l index-file -r -F -d 'run one program at a time, and keep in this file how far it has come'
complete -c copse -n '__copse_at exec-watch' -l recursive -s r -d 'watch all values for key and child keys'
complete -c copse -n '__copse_at lock' -l ttl -x -d 'seconds after which the lock is free if its holder has died'
complete -c copse -n '__copse_at lock' -l wait -x -d 'seconds to wait for the lock; without it, for ever'
complete -c copse -n '__copse_at lock' -l value -x -d 'value of the key, for others to read'
complete -c copse -n '__copse_at register' -l health -x -d 'command that must succeed for the key to exist'
complete -c copse -n '__copse_at register' -l ttl -x -d 'time after which the key goes if this machine has died'
complete -c copse -n '__copse_at init' -l days -x -d 'how long the certificates last'
complete -c copse -n '__copse_at init' -l renew -d 'replace the certificates'
complete -c copse -n '__copse_at import' -l delete -d 'delete keys that a completely exported directory does not have'
complete -c copse -n '__copse_at push' -l format -x -a 'json env yaml raw' -d 'json, yaml, env, or raw for one value'
complete -c copse -n '__copse_at push' -l delete -d 'delete the keys that the source lacks'
complete -c copse -n '__copse_at push' -l allow-empty -d 'accept a source without values'
complete -c copse -n '__copse_at push' -l dry-run -d 'show the changes, and write nothing'
complete -c copse -n '__copse_at push' -l follow-links -d 'follow links to directories, and out of the source'
complete -c copse -n '__copse_at push' -l exit-code -d 'exit with 5 if a dry run finds changes'
complete -c copse -n '__copse_at push' -l keys -d 'show no values in a dry run'
complete -c copse -n '__copse_at push' -l message -s m -x -d 'say why'
complete -c copse -n '__copse_at push' -l canary -x -d 'first try the change on this many machines'
complete -c copse -n '__copse_at push' -l canary-on -x -d 'first try the change on this machine'
complete -c copse -n '__copse_at push' -l reports -x -a '(__copse_keys)' -d 'where the canaries have their reports'
complete -c copse -n '__copse_at push' -l wait -x -d 'end a trial that has not passed after this time'
complete -c copse -n '__copse_at pull' -l watch -d 'keep running, and deliver each change'
complete -c copse -n '__copse_at pull' -l format -x -a 'json env' -d 'write one file'
complete -c copse -n '__copse_at pull' -l upcase -d 'write the names of variables in capitals'
complete -c copse -n '__copse_at pull' -l render -x -d 'write the output of this command, which reads the keys as JSON'
complete -c copse -n '__copse_at pull' -l check -x -d 'keep the old content if this fails'
complete -c copse -n '__copse_at pull' -l reload -x -d 'run this after a change, until it succeeds'
complete -c copse -n '__copse_at pull' -l report -x -a '(__copse_keys)' -d 'store the result in this key, for rollout'
complete -c copse -n '__copse_at pull' -l owner -x -d 'owner and group of the files'
complete -c copse -n '__copse_at pull' -l mode -x -d 'mode of the files'
complete -c copse -n '__copse_at pull' -l allow-empty -d 'accept a directory without values, and an empty rendering'
complete -c copse -n '__copse_at pull' -l interval -x -d 'pause between rounds of --watch'
complete -c copse -n '__copse_at pull' -l command-timeout -x -d 'kill a command after this'
complete -c copse -n '__copse_at pull' -l at -x -d 'deliver the keys as they were'
complete -c copse -n '__copse_at pull' -l config-file -r -F -d 'read options, key and dest from this file'
complete -c copse -n '__copse_at pull' -l typed -d 'read documents, and keep types'
complete -c copse -n '__copse_at pull' -l layer -x -a '(__copse_keys)' -d 'merge this over the key'
complete -c copse -n '__copse_at pull' -l live -x -d 'a layer that changes by itself'
complete -c copse -n '__copse_at pull' -l optional -x -a '(__copse_keys)' -d 'this layer may be missing or empty'
complete -c copse -n '__copse_at pull' -l decrypt -x -d 'pass encrypted values through this command'
complete -c copse -n '__copse_at pull' -l template -x -a '(__copse_keys)' -d 'render this template, or a directory of them'
complete -c copse -n '__copse_at pull' -l in-place -d 'keep the directory, and replace its files one by one'
complete -c copse -n '__copse_at pull' -l health -x -d 'go back if this command fails after a change'
complete -c copse -n '__copse_at pull' -l grace -x -d 'wait this long before the health check'
complete -c copse -n '__copse_at pull' -l bake -x -d 'run the health check for this long'
complete -c copse -n '__copse_at pull' -l report-output -d 'report the last line of a failed command'
complete -c copse -n '__copse_at pull' -l heartbeat -x -d 'how often to look at the files and renew the report'
complete -c copse -n '__copse_at run' -l upcase -d 'write the names of variables in capitals'
complete -c copse -n '__copse_at run' -l allow-empty -d 'accept a directory without values'
complete -c copse -n '__copse_at run' -l typed -d 'read documents, and keep types'
complete -c copse -n '__copse_at run' -l layer -x -a '(__copse_keys)' -d 'merge this over the key'
complete -c copse -n '__copse_at run' -l live -x -d 'a layer that changes by itself'
complete -c copse -n '__copse_at run' -l optional -x -a '(__copse_keys)' -d 'this layer may be missing or empty'
complete -c copse -n '__copse_at run' -l decrypt -x -d 'pass encrypted values through this command'
complete -c copse -n '__copse_at run' -l command-timeout -x -d 'kill the command that decrypts after this'
complete -c copse -n '__copse_at rollout' -l wait -x -d 'wait this long for all machines to be current'
complete -c copse -n '__copse_at rollout' -l fail-fast -d 'stop waiting at any failure'
complete -c copse -n '__copse_at rollout' -l change -x -d 'judge only the change with this index'
complete -c copse -n '__copse_at rollout' -l metrics -d 'print the states for Prometheus'
complete -c copse -n '__copse_at history' -l limit -x -d 'show at most this many changes'
complete -c copse -n '__copse_at history' -l diff -d 'show the changed lines of long values'
complete -c copse -n '__copse_at history' -l messages -d 'show transactions with their messages, as on a terminal'
complete -c copse -n '__copse_at history' -l keep -x -d 'keep the history of this directory for so long, such as 90d'
complete -c copse -n '__copse_at history' -l max-bytes -x -d 'with --keep'
complete -c copse -n '__copse_at history' -l compact -x -d 'forget what is older than this index'
complete -c copse -n '__copse_at history' -l off -d 'forget the history, and keep none from now on'
complete -c copse -n '__copse_at rollback' -l to -x -d 'go back to this point'
complete -c copse -n '__copse_at rollback' -l dry-run -d 'show the changes, and write nothing'
complete -c copse -n '__copse_at rollback' -l in-steps -d 'use several transactions if one is too small'
complete -c copse -n '__copse_at rollback' -l change -x -d 'undo only the change that holds this index'
complete -c copse -n '__copse_at rollback' -l message -s m -x -d 'say why'
complete -c copse -n '__copse_at "user add"' -l read -x -a '(__copse_keys)' -d 'let the user read this directory'
complete -c copse -n '__copse_at "user add"' -l write -x -a '(__copse_keys)' -d 'let the user read and write this directory'
complete -c copse -n '__copse_at "user add"' -l generate -d 'make a random password, and print it once'
complete -c copse -n '__copse_at "user add"' -l backup -d 'let the user fetch backups'
complete -c copse -n '__copse_at "user passwd"' -l generate -d 'make a random password, and print it once'
complete -c copse -n '__copse_at get' -l at -x -d 'read the past'
complete -c copse -n '__copse_at ls' -l at -x -d 'read the past'
complete -c copse -n '__copse_at export' -l at -x -d 'read the past'
complete -c copse -n '__copse_at "user grant"' -l roles -x -d 'List of roles to grant or revoke'
complete -c copse -n '__copse_at "user revoke"' -l roles -x -d 'List of roles to grant or revoke'
complete -c copse -n '__copse_at "role grant"' -l path -x -d 'Path granted for the role to access'
complete -c copse -n '__copse_at "role grant"' -l read -d 'Grant read-only access'
complete -c copse -n '__copse_at "role grant"' -l write -d 'Grant write-only access'
complete -c copse -n '__copse_at "role grant"' -l readwrite -l rw -d 'Grant read-write access'
complete -c copse -n '__copse_at "role grant"' -l backup -d 'Grant the right to fetch backups'
complete -c copse -n '__copse_at "role revoke"' -l path -x -d 'Path revoked for the role to access'
complete -c copse -n '__copse_at "role revoke"' -l read -d 'Revoke read access'
complete -c copse -n '__copse_at "role revoke"' -l write -d 'Revoke write access'
complete -c copse -n '__copse_at "role revoke"' -l readwrite -l rw -d 'Revoke read-write access'
complete -c copse -n '__copse_at "role revoke"' -l backup -d 'Revoke the right to fetch backups'
complete -c copse -n '__copse_at dump' -l log -d 'only the log'
complete -c copse -n '__copse_at dump' -l snapshot -d 'only the snapshots'
complete -c copse -n '__copse_at dump' -l from -x -d 'of the log, only entries from this one on'
complete -c copse -n '__copse_at dump' -l to -x -d 'of the log, only entries up to this one'
complete -c copse -n '__copse_at backup' -l data-dir -x -a '(__fish_complete_directories)' -d 'what to back up'
complete -c copse -n '__copse_at backup' -l wal-dir -x -a '(__fish_complete_directories)' -d 'its log, where that is not in DIR/member/wal'
complete -c copse -n '__copse_at backup' -l salvage -d 'of a damaged etcd log, take what is before the damage'
complete -c copse -n '__copse_at backup' -l backup-dir -x -a '(__fish_complete_directories)' -d 'where to; empty or new'
complete -c copse -n '__copse_at backup' -l backup-wal-dir -x -a '(__fish_complete_directories)' -d 'where the log goes to, where not below the former'
complete -c copse -n '__copse_at backup' -l with-v3 -d 'refused: there is no v3 data'
complete -c copse -n '__copse_at restore' -l data-dir -x -a '(__fish_complete_directories)' -d 'where to; empty or new'
complete -c copse -n '__copse_at restore' -l wal-dir -x -a '(__fish_complete_directories)' -d 'log of the backup, where that is apart'
complete -c copse -n '__copse_at restore' -l keep-index -d 'for data that lost nothing: clients continue with their indexes'
complete -c copse -n '__copse_at restore' -l salvage -d 'of a damaged etcd log, take what is before the damage'
complete -c copse -n '__copse_at restore' -l name -x -d 'of the new member'
complete -c copse -n '__copse_at restore' -l initial-cluster -x -d 'all members of the new cluster'
complete -c copse -n '__copse_at restore' -l initial-cluster-token -x -d 'of the new cluster'
complete -c copse -n '__copse_at restore' -l initial-advertise-peer-urls -x -d 'of the new member'
complete -c copse -n '__copse_at verify' -l wal-dir -x -a '(__fish_complete_directories)' -d 'its log, where that is not in DIR/member/wal'
complete -c copse -n '__copse_at verify' -l salvage -d 'of a damaged etcd log, take what is before the damage'
complete -c copse -n '__copse_at dump' -a '(__fish_complete_directories)'
complete -c copse -n '__copse_at serve restore verify txn import push pull backup init' -F

complete -c copse -n '__copse_at mk mkdir rm rmdir get ls set setdir update updatedir watch exec-watch lock register incr export push pull run rollout history rollback' -a '(__copse_keys)'
complete -c copse -n '__copse_at help' -a 'cluster-health mk mkdir rm rmdir get ls set setdir update updatedir watch exec-watch lock register init txn incr export import push pull run rollout history rollback status member user role auth verify dump backup restore'
complete -c copse -n '__copse_at serve' -a "(copse serve --help 2>/dev/null | string match -rg '^  (--[a-z0-9-]+)')"
