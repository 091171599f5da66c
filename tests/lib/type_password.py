"""type_password.py PASSWORD COMMAND... runs the command at a terminal, and plays the user who answers sudo's question.
It prints the output without that question."""
import contextlib
import os
import pty
import re
import sys

PROMPT = b"[sudo] password for "


def main(password, *command):
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvp(command[0], command)
    shown, answered = b"", 0
    with contextlib.suppress(OSError):  # the terminal has been closed
        while piece := os.read(terminal, 4096):
            shown += piece
            if shown.count(PROMPT) > answered:
                answered += 1
                os.write(terminal, password.encode() + b"\n")
    sys.stdout.buffer.write(re.sub(re.escape(PROMPT) + rb"\w+: \n?", b"", shown.replace(b"\r", b"")))
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
