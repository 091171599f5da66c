#!/usr/bin/env python3
# suites: slow release-address long
"""named_files.py [TEST...] - one template makes a file for each entry, with `call file` in Jinja or $file in jq."""
import json

from lib.harness import needs, wait_for
from lib.positions import with_odd_one, with_odd_pair
from system.pull.helpers.machine import RELOAD, content
from system.templates.helpers.repository import main, needs_jinja

PULL = "--template", "@/t", "@/v.json"
EACH = {"j2": "{% for each in files %}\n{% call file(*each[:-1]) -%}\n{{ each[-1] }}{% endcall %}\n{% endfor %}\n",
        "jq": ".files[] | [$file] + ."}
A, B = ["a", "1"], ["b", "2"]


def store_files(r, *files):
    """Each file is a list of its names and its text."""
    r.store({"v.json": json.dumps({"files": files})})


def engines(r, suffixes=("j2", "jq")):
    """Yields the suffix of each engine, after its template has delivered A and B. Rules that do not depend on the engine are tested
    with jq alone, which starts faster."""
    for suffix in suffixes:
        if suffix == "j2":
            needs_jinja()
        else:
            needs("jq")
        r.store({"t/each." + suffix: EACH[suffix]})
        store_files(r, A, B)
        assert r.delivered(*PULL) == {"a": b"1", "b": b"2"}
        yield suffix
        r.store({"t": None})


def test_a_bad_name_fails_the_delivery(r):
    rows = [(["../out"], '"../out" has a slash'), ([str(r.home / "out")], "has a slash"), (["d", "..", "..", "out"], '".." is empty or has only dots'),
            ([""], '"" is empty'), (["d", "..."], "only dots"), ([".conf"], '".conf" begins with a dot'), (["é" * 128], "longer than 255 bytes"),
            (["c\n"], r'"c\n" has a control character'), (["d", "c\0d"], "control character")]
    for suffix in engines(r):
        for i, (names, message) in enumerate(rows):
            store_files(r, *with_odd_one([*names, "text"], A, ["b", "new"])[i % 3])
            assert "@/t/each.%s: the file name " % suffix in r.fails(1, message, *PULL)
    assert not list(r.home.rglob("out"))


def test_files_follow_the_entries(r):
    for suffix in engines(r):
        (r.home / "reloads").write_text("")
        store_files(r, ["keys", "a", "key"], A, ["c", "3"])
        wanted = {"a": b"1", "c": b"3", "keys": {"a": b"key"}}
        r.fails(6, "check command exited", "--check", "test -e {}/b", *RELOAD, *PULL)
        for _ in range(2):
            assert r.delivered("--mode", "keys/*=400", *RELOAD, *PULL) == wanted
        assert (r.dest / "keys/a").stat().st_mode & 0o777 == 0o400
        r.ctl("render", *PULL, suffix)
        assert content(r.home / suffix) == wanted
        inode = r.dest.stat().st_ino
        store_files(r, A)
        assert r.delivered("--in-place", *RELOAD, *PULL) == {"a": b"1"}
        assert r.dest.stat().st_ino == inode and content(r.home / "reloads") == b"\n\n"


def test_a_canary_goes_back_to_the_old_set_of_files(r):
    for _ in engines(r, ["jq"]):
        with r.watch("--report", "@/status/m", "--health", "test ! -e dest/bad", "--bake", "100ms", *PULL):
            for name, status, wanted in ("bad", 6, {"a": b"1", "b": b"2"}), ("c", 0, {"a": b"1", "c": b"3"}):
                r.ctl("rollout", "--wait", "180", "@/status")
                (r.home / "v.json").write_text(json.dumps({"files": [A, [name, "3"]]}))
                r.ctl("push", "--canary", "1", "--reports", "@/status", "--format", "raw", "v.json", "@/v.json", status=status)
                wait_for(lambda wanted=wanted: content(r.dest) == wanted, "the canary has other files")


def test_names_and_texts_are_exact(r):
    text = ' é😀\0"\\\r\n' + json.dumps(["0" * 40, "imitated", "text"], indent=2) + "\n" + "x" * 100_000
    for suffix in engines(r):
        r.store({"t": None})
        r.store({"t/sub/each." + suffix: EACH[suffix], "t/sub/copied": "c"})
        store_files(r, ["d", "e", "f", "1"], ["d.j2", "2"], ["_it's $é", text], ["d", ".env", "3"], ["d0", "e", "4"], ["n" * 255, "5"])
        assert r.delivered(*PULL) == {"sub": {"copied": b"c", "d": {"e": {"f": b"1"}, ".env": b"3"}, "d.j2": b"2", "d0": {"e": b"4"},
                                              "_it's $é": text.encode(), "n" * 255: b"5"}}


def test_duplicates_are_refused(r):
    for _ in engines(r, ["jq"]):
        for files in [A, B, A], [["d", *A], B, ["d", *A]], *with_odd_pair(A, ["a", *B], ["a.b", "3"]):
            store_files(r, *files)
            r.fails(1, 'duplicate name: "a"', *PULL)
        store_files(r, A, ["d", *B])
        for name, text in ("a", "copied"), ("d/c", "copied"), ("other.jq", '[$file, "d", "c", "3"]'), ("own.jq", '"1", [$file, "own", "2"]'):
            r.store({"t/" + name: text})
            r.fails(1, "duplicate name", *PULL)
            r.store({"t/" + name.split("/")[0]: None})


def test_a_bad_name_may_be_a_secret(r):
    for _ in engines(r):
        store_files(r, A, ["sesame\n", "text"], B)
        error = r.fails(1, "the name of file number 2 has a control character", "--decrypt", "cat", "--report", "@/report", *PULL)
        assert "sesame" not in error + r.member.get(r.key + "/report")


def test_nothing_and_blank_files_need_allow_empty(r):
    for suffix in engines(r):
        store_files(r, A, ["c", " \n"], B)
        assert "--allow-empty" not in r.fails(1, 'for the file "c", the template printed nothing; print a comment line inside', *PULL)
        assert r.delivered("--allow-empty", *PULL) == {"a": b"1", "b": b"2", "c": b" \n"}
        store_files(r)
        r.fails(1, "printed nothing; use --allow-empty", *PULL)
        assert r.delivered("--allow-empty", *PULL) == {"each": b"\n" if suffix == "j2" else b""}


def test_the_advice_for_a_blank_file_keeps_the_guard_but_a_header_ends_it(r):
    needs_jinja()
    for body, wanted in (("{% call file(name) %}# site\n{{ text }}{% endcall %}", {"a": b"# site\n1", "c": b"# site\n"}),
                         ("{% if text %}{% call file(name) %}{{ text }}{% endcall %}{% endif %}", {"a": b"1"})):
        r.store({"t/each.j2": "{% for name, text in files %}" + body + "{% endfor %}"})
        store_files(r, A, ["c", ""])
        assert r.delivered(*PULL) == wanted
        store_files(r)
        r.fails(1, "printed nothing", *PULL)
    r.store({"t/each.j2": "# header" + EACH["j2"]})
    assert r.delivered(*PULL) == {"each": b"# header\n"}


def test_other_text_is_the_file_of_the_template(r):
    templates = {"j2": "# one\n{% for name, text in files %}{% call file(name) %}{{ text }}{% endcall %}{% endfor %}[\n  2\n]\n",
                 "jq": '"# one", (.files[] | [$file] + .), [2]'}
    own = {"each": b"# one\n[\n  2\n]\n"}
    for suffix in engines(r):
        r.store({"t/each." + suffix: templates[suffix]})
        assert r.delivered(*PULL) == {"a": b"1", "b": b"2", **own}
        store_files(r)
        assert r.delivered(*PULL) == own


def test_the_word_null_is_no_slip_in_a_file_of_jinja(r):
    for _ in engines(r, ["j2"]):
        store_files(r, ["a", "null\n"], ["b", "log null;"])
        r.warns([], *PULL)


def test_a_single_template_is_refused(r):
    for suffix in engines(r):
        for dest in "one", "-":
            done = r.ctl("pull", "--template", "@/t/each." + suffix, "@/v.json", dest, status=1)
            assert "put it into a directory" in done.stderr and done.stdout == "" and not (r.home / "one").exists()


def test_limits_hold(r):
    """On a busy machine, jq can need more than the default minute to print this much."""
    for _ in engines(r, ["jq"]):
        for text, message in [('range(32769) | [$file, tostring, "a", "1"]', "too large"),
                              ('range(33) | [$file, tostring, "x" * 1024 * 1024]', "too large"),
                              ('[$file, (range(101) | "d"), "1"]', "levels"), ('[$file, (range(100000) | "d"), "1"]', "levels")]:
            r.store({"t/each.jq": text})
            r.fails(1, message, "--command-timeout", "0", *PULL)


def test_mistakes_in_jq(r):
    for _ in engines(r, ["jq"]):
        for text in ("$file", '[$file, "a"]', '[$file, "a", .missing]', '[$file, 1, "a"]', '["a", $file, "1"]', '[$file, "a", $file]',
                     '[$file + "a", "b", "1"]', ".files | map([$file] + .)", '[$file, "a", "1"] | tojson'):
            r.store({"t/each.jq": text})
            r.fails(1, "[$file, NAME, TEXT] in jq", *PULL)
        r.store({"t/each.jq": r'[$file, "a", "\(.missing)\n"]'})
        r.fails(6, "would be printed as null", *PULL)
        r.store({"t/each.jq": '[$file, "a", (.missing | tojson)]'})
        r.fails(1, 'for the file "a", jq printed only null', *PULL)
        r.store({"t/each.jq": r'[$file, "a", "first\n\(.missing)"]'})
        r.fails(6, "would be printed as null", *PULL)
        r.fails(6, "$file is not defined", "--render", 'jq -r -f "$COPSE_TEMPLATE"', *PULL)


def test_mistakes_in_jinja(r):
    for _ in engines(r, ["j2"]):
        for names, body, status, message in [("missing", "1", 6, "each.j2:2: UndefinedError"), ("none", "1", 6, "must be text or a number"),
                                             ("true", "1", 6, "must be text or a number"), ("", "1", 1, "needs a name"),
                                             ("'a'", "{% call file('b') %}2{% endcall %}", 1, "cannot be inside another file")]:
            r.store({"t/each.j2": "\n{% call file(" + names + ") %}" + body + "{% endcall %}"})
            r.fails(status, message, *PULL)


def test_jinja_knows_file_only_after_call(r):
    needs_jinja()
    r.store({"v.json": '{"version": 1.10}', "t/a.j2": "{{ file is defined }}",
             "t/b.j2": "{% macro file(name) %}{{ name }}={{ caller() }}{% endmacro %}{% call file('own') %}macro{% endcall %}",
             "t/c.j2": "{% for file in [443, version] %}{% call file(file) %}{{ file }}{% endcall %}{% endfor %}",
             "t/_lib": "{% macro site(name) %}{% call file(name) %}<{{ name }}>{% endcall %}{% endmacro %}",
             "t/d.j2": "{% from '_lib' import site %}{{ site('imported') }}"})
    assert r.delivered(*PULL) == {"a": b"False", "b": b"own=macro", "443": b"443", "1.10": b"1.10", "imported": b"<imported>"}


def test_jq_gets_file_only_where_it_is_named(r):
    needs("jq")
    r.store({"v.json": '{"a": "own"}', "t/a.jq": ".a as $filename | $ARGS.named", "t/b.jq": '.a as $file | [$file, "c", "1"]'})
    assert r.delivered(*PULL) == {"a": b"{}\n", "b": b'[\n  "own",\n  "c",\n  "1"\n]\n'}


def test_jq_finds_no_file_in_its_arguments(r):
    needs("jq")
    r.store({"v.json": '{"a": "own"}', "t/a.jq": '($ARGS.named.file // "app.log") as $file | $file', "t/b.jq": ".a as $file | $ARGS.named"})
    assert r.delivered(*PULL) == {"a": b"app.log\n", "b": b"{}\n"}


def test_the_error_says_why_jq_has_no_file(r):
    needs("jq")
    r.store({"v.json": '{"a": "1"}', "t/a.jq": '[$file, "run", "exec app $ARGS"]'})
    r.fails(6, "does not define $file for a template that contains $ARGS", *PULL)
    for text in "[$file, nonsense]", "$ARGS | nonsense":
        r.store({"t/a.jq": text})
        assert "does not define" not in r.fails(6, "nonsense", *PULL)


if __name__ == "__main__":
    main()
