#!/usr/bin/env python3
# suites: quick
"""Every block of commands in the manual is run by a test, or a comment above it says why it is not.

A block of commands is an indented block, or a fence whose language is a shell's or missing. Anything else, such as settings or
output, goes into a fence that names its language, `text` if there is no better one. These blocks count as run:

    ```console, unindented       by lib/page.py
    <!-- file PATH -->           by lib/page.py, which writes the block below it to a file
    ```sh in a procedure         by the test that names the procedure; see lib/procedure.py
    <!-- run by TEST -->         by that file, which must name the page

For any other, write <!-- not run: REASON --> above it.

A reader does not see the hidden lines of lib/page.py, so they must not create what an example needs. One that writes a key or a file
ends with a shell comment that says why the reader can do without it, such as `# plays the second terminal`."""
import os
import pathlib
import re
import sys

from lib.harness import run
from lib.page import marked_block
from lib.procedure import PROCEDURE

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
PAGES = [TOP / "README.md", *sorted(TOP.glob("doc/*.md")), *sorted(TOP.glob("examples/*/README.md"))]
SHELLS = "", "sh", "bash", "shell", "sh-session", "console"
WRITES = re.compile(r"\bcopse (set|mk|mkdir|incr|txn|push|import|backup|user add)\b|-X (PUT|POST)|\b(cp|mkdir|touch) |(?<![>2])>(?![>&]|/dev/null)")


def blocks_of(text):
    """Yields the line number, the first line and the comments directly above each block of commands."""
    comments, margins, state = [], [0], "gap"  # the margins are those of the open list items
    for number, line in enumerate(text.splitlines(), 1):
        words, indent = line.strip(), len(line) - len(line.lstrip())
        if state == "fence":
            state = "gap" if words == "```" else state
        elif not words:
            state = "gap" if state == "text" else state
        elif comment := re.fullmatch(r"<!-- (.*) -->", words):
            comments, state = [*comments, comment.group(1)], "gap"
        else:
            margins = [margin for margin in margins if margin <= indent]
            if state != "text" and indent >= margins[-1] + 4:
                if state == "gap":
                    yield number, line, comments
                state = "indented"
            elif words.startswith("```"):
                if words[3:] in SHELLS:
                    yield number, line, comments
                state = "fence"
            else:
                if item := re.match(r" *(\d+\.|-) ", line):
                    margins.append(item.end())
                state = "text"
            comments = []


def is_explained(comment, page, tests):
    runner = re.fullmatch(r"run by (\S+)", comment)
    return page in tests.get(runner.group(1), "") if runner else re.fullmatch(r"file \S+|not run: \S+ .+", comment)


def blocks_not_run(page, text, tests):
    """Returns their line numbers. TESTS has the text of each test by its path."""
    typed = set()
    for procedure in PROCEDURE.finditer(text):
        if any('"%s"' % procedure.group(1) in test for test in tests.values()):
            typed.update(range(text.count("\n", 0, procedure.start()) + 1, text.count("\n", 0, procedure.end()) + 1))
    return [number for number, first, comments in blocks_of(text)
            if first != "```console" and not (number in typed and first.strip() == "```sh")
            and not any(is_explained(comment, page, tests) for comment in comments)]


def hidden_writes(text):
    """Returns the line numbers of the hidden lines that write a key or a file without giving a reason."""
    return [number for number, line in enumerate(text.splitlines(), 1)
            if (hidden := re.fullmatch(r"<!-- \$ (.*) -->", line)) and WRITES.search(hidden[1]) and " # " not in hidden[1]]


def test_every_block_is_run_or_says_why_not():
    paths = [*TOP.glob("tests/system/**/*.py"), *TOP.glob("tests/booted/**/*.py"), *TOP.glob("tests/build/*"), *TOP.glob("tools/*")]
    tests = {str(path.relative_to(TOP)): path.read_text(encoding="utf-8") for path in paths if path.is_file()}
    assert len(PAGES) > 10
    not_run = ["%s:%d" % (page.relative_to(TOP), number)
               for page in PAGES for number in blocks_not_run(page.name, page.read_text(encoding="utf-8"), tests)]
    assert not not_run, "no test runs the blocks at %s. The top of tests/build/blocks.py says what to do" % ", ".join(not_run)


def test_each_kind_of_block_is_judged():
    step = "1. **On `m1`**:\n\n   ```sh\n   a\n   ```\n"
    tests = {"reads.py": 'open("page.md"); type("typed")', "other.py": ""}
    for text, expected in (("Run:\n\n    a\n\n    b\n\nThen:\n\n    c\n", [3, 9]),
                           ("```\na\n```\n```sh\n\n    a\n```\n```text\n\n    a\n```\n", [1, 4]),
                           ("```console\n$ a\n```\n- Run:\n\n  ```console\n  $ a\n  ```\n", [6]),
                           ("1. One\n   - two\n\n     more of two\n\n         a\n", [6]),
                           ("<!-- not run: it needs Docker -->\n<!-- $ a -->\n\n    a\n\nThen:\n\n    b\n", [8]),
                           ("<!-- not run: -->\n    a\n", [2]),
                           ("<!-- file deploy -->\n```sh\na\n```\n", []),
                           ("<!-- run by reads.py -->\n    a\n<!-- run by other.py -->\n    b\n<!-- run by gone.py -->\n    c\n", [4, 6]),
                           ("<!-- procedure typed -->\n" + step + "\nThen:\n\n" + step, [12]),
                           ("<!-- procedure forgotten -->\n" + step, [4])):
        assert blocks_not_run("page.md", text, tests) == expected, (text, blocks_not_run("page.md", text, tests))


def test_a_test_gets_only_the_block_below_its_marker():
    def chosen(text):
        try:
            return marked_block(text, "a.py")
        except AssertionError:
            return None

    marker, block, other = "<!-- run by a.py -->\n", "```sh\nsafe\n```\n", "```sh\nharmful\n```\n"
    assert chosen(other + marker + block + other) == "safe\n"
    for text in other, "<!-- run by b.py -->\n" + other, marker + "Text.\n" + other, marker + other + marker + block:
        assert chosen(text) is None, text


def test_no_hidden_line_creates_what_an_example_needs():
    found = ["%s:%d" % (page.relative_to(TOP), number) for page in PAGES for number in hidden_writes(page.read_text(encoding="utf-8"))]
    assert not found, "show the reader the commands at %s. The top of tests/build/blocks.py has the exceptions" % ", ".join(found)


def test_each_kind_of_hidden_line_is_judged():
    for command in "copse set /a 1", "ssh m1 'copse push a /a'", "curl $url -X PUT", "echo 1 >a", "mkdir a":
        assert hidden_writes("Text.\n<!-- $ %s -->\n" % command) == [2], command
    for command in "until copse get /a >/dev/null 2>&1; do :; done", "echo 'bake: 1s' >>a.yaml", "copse set /a 1 & # plays the second terminal":
        assert not hidden_writes("<!-- $ %s -->\n" % command), command


def test_a_repeated_example_keeps_the_password_that_it_saved():
    """The shell empties the file before `user add` finds that the user exists, unless `set -C` stops it."""
    commands = [line for page in PAGES for line in page.read_text(encoding="utf-8").replace("\\\n", "").splitlines()
                if re.search(r"copse user add .*--generate >", line)]
    unguarded = [command for command in commands if "set -C; " not in command]
    assert commands and not unguarded, unguarded


def test_no_page_uses_a_fixed_name_in_tmp():
    """Another user could have put a file there first."""
    found = [line for page in PAGES for line in page.read_text(encoding="utf-8").splitlines() if re.search(r"(?<!\w)/tmp/\w", line)]
    assert not found, found


if __name__ == "__main__":
    sys.exit(run())
