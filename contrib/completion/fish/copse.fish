# fish completion for copse. The program says what to offer: see src/commands/complete.h.

function __copse_complete
    set -l words (commandline -opc)
    # fish has not expanded the tilde of ~/bin/copse or ~ann/bin/copse. These characters are safe to evaluate.
    if set -l parts (string match -r -- '^(~[\w.-]*)(/.*)' $words[1])
        set words[1] (eval echo $parts[2])$parts[3]
    end
    set -l word (commandline -ct | string unescape)
    set -l lines ($words[1] __complete $words[2..] "$word" 2>/dev/null </dev/null)
    set -l option (string match -r -- '^-[^=]*=' "$word")
    set -l typed (string replace -r -- '^-[^=]*=' '' "$word")
    set -l offers $lines[2..]
    test "$lines[1]" = words; or set offers (string match -- '/*' $offers) # without the prompt for a password
    switch "$lines[1]"
        case directories
            set offers (__fish_complete_directories "$typed")
        case '*files*'
            set -a offers (__fish_complete_path "$typed")
    end
    string match -q 'programs*' "$lines[1]"; and set -a offers (complete -C "$typed")
    string join \n -- "$option"$offers
end

complete -c copse -f -a '(__copse_complete)'
