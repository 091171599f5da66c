#!/usr/bin/env python3
# suites: quick
"""Code that asks for an option by a misspelt name would get "not set". An assertion cannot catch that, because shared code asks for
options that some commands lack. So this test reads the source, and checks that each such name is in some table of options."""
import os
import pathlib
import re
import sys

from lib.harness import run

SOURCE = pathlib.Path(os.environ["TOP_SRCDIR"], "src")
# The functions that take a name, and the place of that argument. Those that pass their own argument on to them are found.
LOOKUPS = {"opts_get": 1, "opts_find": 1, "options_find": 0}
NAME = re.compile(r'"([a-z][a-z0-9-]*)"')
ROW = re.compile(r'(?:\.name = |_OPTION\()"([^"]+)"|\{"([^"]+)",\s+(?:NULL|"\w+"),\s+OPT_|\{GROUP_\w+, "([^"]+)"')
FUNCTION = re.compile(r"^(static )?[\w *]*?\b(\w+)\(([^;{}]*)\)\n\{\n(.*?)^\}", re.M | re.S)


def arguments_of(text):
    """TEXT begins after the opening parenthesis of a call."""
    arguments, depth = [""], 0
    for token in re.findall(r'"(?:\\.|[^"\\])*"|.', text, re.S):
        depth += (token == "(") - (token == ")")
        if depth < 0:
            break
        if token == "," and depth == 0:
            arguments.append("")
        else:
            arguments[-1] += token
    return [argument.strip() for argument in arguments]


def names_in(argument, text):
    """The argument has the names itself, or is an element of an array in this TEXT."""
    array = re.match(r"(\w+)\[", argument)
    rows = array and re.search(r"\b%s(?:\[\w*\])+ = \{(.*?)\};" % array[1], text, re.S)
    return NAME.findall(rows[1]) if rows else re.findall(r'"([^"]*)"', argument)


def asked_names(files):
    """(file, name) for each name that FILES ask for."""
    functions = [(file, *match) for file, text in files.items() if re.search("opts|options_find", text) for match in FUNCTION.findall(text)]
    asked, lookups = set(), [(None, name, place) for name, place in LOOKUPS.items()]
    for scope, lookup, place in lookups:  # the list grows on the way
        for file, is_static, function, parameters, body in functions:
            for call in re.finditer(r"\b%s\(" % lookup, body) if scope in (None, file) and lookup in body else ():
                argument = arguments_of(body[call.end():call.end() + 500])[place]
                asked.update((file, name) for name in names_in(argument, files[file]))
                own = [re.search(r"\w*$", parameter)[0] for parameter in arguments_of(parameters)]
                if (passed := re.sub(r"span_of\((\w+)\)", r"\1", argument)) in own:
                    found = file if is_static and file.endswith(".c") else None, function, own.index(passed)
                    lookups += [] if found in lookups else [found]
    return asked


def unknown_names(files):
    known = {"".join(row) for text in files.values() for row in ROW.findall(text)}
    return sorted((file, name) for file, name in asked_names(files) if name not in known)


def test_each_name_is_in_a_table(files):
    assert not unknown_names(files), unknown_names(files)


def test_misspelt_names_are_found(files):
    added = """
static bool is_given(const char *name, const struct opts *o)
{
    return opts_flag(o, name);
}

void run(const struct opts *o)
{
    static const char *const names[] = {"ttl", "in-array"};
    use(opts_int(o, "direct"), opts_text(o, f(1, 2) ? "ttl" : "chosen"), is_given("passed-on", o), opts_get(o, names[i]));
}
"""
    found = unknown_names({**files, "added.c": added})
    assert [name for file, name in found if file == "added.c"] == ["chosen", "direct", "in-array", "passed-on"], found


if __name__ == "__main__":
    sys.exit(run(args=[{str(path.relative_to(SOURCE)): path.read_text(encoding="utf-8") for path in SOURCE.rglob("*.[ch]")}]))
