#!/usr/bin/env python3
# suites: slow release-address long
"""The Tab key in bash, zsh and fish, on a terminal, with the scripts of contrib/completion and the keys of a server."""
import os
import pty
import select
import shutil
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, needs, run, wait_for
from lib.member import PATIENT, Member
from system.ctl.helpers.client_rig import DEAD, Api

SCRIPTS = os.path.join(os.environ["TOP_SRCDIR"], "contrib", "completion")
# A line as it is typed, then | and what Tab adds. ASK is copse with the address of the server.
LINES = r"""
copse v|erify
~/bin/copse v|erify
copse updated|ir
copse user rem|ove
copse help rollb|ack
copse user help pa|sswd
copse --no-s|ync
copse role grant --readw|rite
copse backup --backup-w|al-dir
copse serve --data-d|ir
copse rm --dir --di|
copse rm --f|orce
copse push --exclude a --excl|ude
copse --output e|xtended
copse --output=e|xtended
copse push --format y|aml
copse pull --format y|
ASK get /d|ir/
ASK get /dir/o|ne
ASK get /dir/t|wo\ words
ASK get /dir/two\ w|ords
ASK get /dir/a:|b
ASK -o json watch --after-index 7 /d|ir/
ASK push --delete sett|ings.yaml
ASK push --format raw file /d|ir/
ASK pull --mode 600 /k sett|ings.yaml
ASK pull --layer /d|ir/
ASK pull --layer=/d|ir/
ASK rollout /d|ir/
ASK export /k /d|ir/
ASK cp -r /d|ir/
ASK mv --replace /k /d|ir/
ASK user add ci --write /d|ir/
ASK role grant ci --write --pa|th
ASK set /k /d|
ASK cluster-health /d|
ASK lock /k -- cops|e
ASK lock /k -- cat sett|ings.yaml
ASK lock /k -- cat --tt|
copse --endpoints DEAD get /d|
copse --endpoints DEAD -u ann get Pass|
copse --ca-file sett|ings.yaml
copse init st|ate/
copse dump st|ate/
copse restore --data-dir s|tate/
copse backup --backup-dir s|tate/
copse backup sett|ings.yaml
copse verify sett|ings.yaml
copse restore sett|ings.yaml
copse get --no-s|ync
copse get -o js|on
copse get --no-sync --endpoints URL /dir/o|ne
copse serve --config-file sett|ings.yaml
""".strip().splitlines()
# The key /sign/CODE/a?b has this character in place of the question mark, and CODE as its value. The offers are lines with
# tabs between their fields, so a key is cut at those two characters.
SIGNS = [code for code in range(1, 128) if not chr(code).isalnum() and chr(code) not in "/\n\t"]
# What is typed, and the value of the key that Tab must make of it. The key /end/CODE/a? ends with its character.
QUOTED = [(mark + start % code, str(code)) for mark in "\"'" for code in b" !\"$'\\`&" for start in ("/sign/%d/", "/end/%d/")] + [
    ('"/dir/two w', "1"), ("'/dir/two w", "1"), ('/dir/two" w', "1"), ('"/dir/"t', "1"), ('"/dir/a:', "1"), ("/sign/39/a\\'", "39"),
    ('"/sign/39/a\'', "39"), ("'/sign/34/a\"", "34"), ('"/sign/34/a\\"', "34"), ('"/sign/92/a\\\\', "92"), ("/sign/39/a'", "39"),
    ('/sign/33/a"', "33")]
WITHOUT_SLASH = ["ASK get di|r/"]


def press_tab(server, shell, setup, lines):
    """SETUP loads the completion, and makes Ctrl-T print the line between << and >> and clear it."""
    needs(shell[0])
    with tempfile.TemporaryDirectory() as home:
        for folder in "bin", "state":
            os.mkdir(os.path.join(home, folder))
        os.symlink(os.environ["COPSE"], os.path.join(home, "bin", "copse"))
        for name, text in ("settings.yaml", ""), ("rc", setup):
            with open(os.path.join(home, name), "w", encoding="utf-8") as f:
                f.write(text)
        ours, theirs = pty.openpty()
        env = {"HOME": home, "PATH": home + "/bin:/usr/bin:/bin", "TERM": "xterm", "COLUMNS": "500", "LANG": "C.UTF-8"}
        os.makedirs(home + "/.local/share/fish/generated_completions")  # or fish reads all manual pages, in the background
        with subprocess.Popen(["setsid", "--ctty", shutil.which(shell[0]), *shell[1:]], stdin=theirs, stdout=theirs, stderr=theirs,
                              cwd=home, env=env) as process:
            os.close(theirs)

            def read_until(end):
                data = b""
                while end not in data:
                    assert select.select([ours], [], [], PATIENCE_S)[0], data
                    data += os.read(ours, 4096)
                return data.split(end)[0].decode()

            def complete(typed):
                os.write(ours, typed.encode() + b"\t\x14")
                return read_until(b">>").split("<<")[-1]

            def complete_from_server(typed):
                """Presses Tab again if it adds nothing, because the completion waits only one second for the server."""
                return wait_for(lambda: (got := complete(typed)).rstrip() != typed.rstrip() and got, "Tab adds nothing to " + typed)

            def enter(line):
                """Returns the output. It runs on the terminal, because only there does an exclamation mark have a meaning."""
                os.write(ours, line.encode() + b" >out 2>&1; printf '>%s' '>'\n")
                read_until(b">>")
                with open(home + "/out", encoding="utf-8") as out:
                    return out.read()

            try:
                os.write(ours, b"source ./rc\n")
                read_until(b"ready>")
                wrong = []
                for line in lines:
                    line = line.replace("ASK", "copse --no-sync --endpoint URL").replace("URL", server.url).replace("DEAD", DEAD)
                    typed, added = line.split("|")
                    got = complete_from_server(typed) if added and server.url in typed else complete(typed)
                    if got.rstrip() != line.replace("|", "") or got.endswith("/ "):
                        wrong.append((line, got))
                assert not wrong, wrong
                for typed, value in [("/sign/%d/" % code, str(code)) for code in SIGNS] + QUOTED:
                    got = complete_from_server("copse --no-sync --endpoint %s get %s" % (server.url, typed))
                    if (said := enter(got.replace("copse", " ".join(["copse", *PATIENT]), 1))) != value + "\n":
                        wrong.append((typed, got, said))
                assert not wrong, wrong
            finally:
                process.kill()
                os.close(ours)


def test_bash(server):
    press_tab(server, ["bash", "--norc"], f"""PS1='ready> '; source {SCRIPTS}/bash/copse
        bind -x '"\\C-t": echo "<<$READLINE_LINE>>"; READLINE_LINE='""", LINES + WITHOUT_SLASH)


def test_zsh(server):
    press_tab(server, ["zsh", "-f"], f"""PS1='ready> '; fpath=({SCRIPTS}/zsh $fpath); autoload compinit; compinit -u -D
        show() {{ print -r "<<$BUFFER>>"; BUFFER=; }}; zle -N show; bindkey '^T' show
        unsetopt auto_remove_slash""", LINES + WITHOUT_SLASH)


def test_fish(server):
    press_tab(server, ["fish", "--no-config"], f"""function fish_prompt; echo 'ready> '; end; source {SCRIPTS}/fish/copse.fish
        set fish_autosuggestion_enabled 0; bind \\ct 'echo "<<"(commandline)">>"; commandline ""'""", LINES)


def main():
    with Member() as server:
        for key in "/dir/one", "/dir/two%20words", "/dir/a:b", "/k":
            Api(server.url).ask("PUT", "/v2/keys" + key, "value=1")
        for code in SIGNS:
            server.put("/sign/%d/a%%%02Xb" % (code, code), str(code))
            server.put("/end/%d/a%%%02X" % (code, code), str(code))
        return run(args=(server,))


if __name__ == "__main__":
    sys.exit(main())
