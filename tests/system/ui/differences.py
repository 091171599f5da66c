#!/usr/bin/env python3
# suites: release
"""differences.py [TEST...] - how the web page shows a change: in the history, before an undo, and in a conflict."""
import json
import random
import sys

from lib.member import Member
from system.ui.browser import CTRL
from system.ui.helpers.tab import Tab, go, look_at, main, put, retype

ROWS = "(diff => diff && [...diff.children].map(e => (e.dataset.line ?? '') + e.textContent.replace(/\\r?\\n$/, '')))"
GAP = ""
AS_JSON = "Compared as indented JSON."


def rows_of(page, before, after):
    """Each row begins with its line number."""
    return page.run("import('./differences.js').then(module => %s(module.differences(...%s)))" % (ROWS, json.dumps([before, after])))


def changes_of(page, before, after):
    return [row for row in rows_of(page, before, after) if row.lstrip("0123456789").startswith(("-", "+"))]


def check_everywhere(name, before, after, rows):
    def check(place, selector):
        assert page.wait("%s(document.querySelector('%s .diff'))" % (ROWS, selector)) == rows, place
        page.run("document.querySelector('%s .diff').scrollIntoView()" % selector)
        look_at(page, "diff-%s-%s" % (name, place))

    with Member() as server:
        put(server, "/app/k", before)
        assert server.ask("PUT", "/v2/history/app").status == 201
        put(server, "/app/k", after)
        with Tab(server, "#/app/k") as page:
            check("history", ".transaction")
            page.activate("button.edit")
            retype(page, "textarea", after)
            put(server, "/app/k", before)
            page.press("s", CTRL)
            check("conflict", ".effect")
        with Tab(server, "#/app") as page:
            page.click("button.undo")
            page.activate("dialog .values-switch")
            check("undo", "dialog")
            assert page.run("document.activeElement.ariaLabel") == "Message"


def test_json_on_one_line_is_compared_indented():
    before = json.dumps({"setting_%d" % n: n for n in range(45)})
    check_everywhere("json", before, before.replace(": 43", ": 8043"), [
        '43    "setting_41": 41,', '44    "setting_42": 42,', '45-   "setting_43": 43,', '45+   "setting_43": 8043,',
        '46    "setting_44": 44', "47  }", AS_JSON])


def test_a_change_has_line_numbers_and_context():
    before = "".join("server {\n  name web%d;\n  listen 80;\n}\n" % n for n in range(10))
    check_everywhere("file", before, "# shop\n" + before.replace("web7;\n  listen 80", "web7;\n  listen 81"), [
        "1+ # shop", "2  server {", "3    name web0;", GAP,
        "30  server {", "31    name web7;", "31-   listen 80;", "32+   listen 81;", "33  }", "34  server {"])


def test_a_long_line_shows_the_part_that_differs():
    long, short = "host," * 200, "host," * 8 + "…" + "host," * 8
    check_everywhere("long", long + "db1," + long, "# new\n" + long + "xy2;" + long,
                     ["1- " + short + "db1," + short, "1+ # new", "2+ " + short + "xy2;" + short])


def test_each_change_in_a_long_line_is_shown():
    before = ",".join("web%d:80" % n for n in range(300))
    after = before.replace("web3:", "db3:").replace("web150:80", "web150:443").replace("web298:80", "web298:99")
    with Member() as server, Tab(server) as page:
        old, new = rows_of(page, before, after)
        assert "web149:80,web150:80,web151" in old and "web149:80,web150:443,web151" in new and len(new) < 500
        many = [",".join("%s%d" % (name, n) for n in range(50)) for name in ("a", "b")]
        assert rows_of(page, *many) == ["1- " + many[0], "1+ " + many[1]]


def test_a_conflict_shows_both_changes():
    """The context of the user's own change must not push that of the colleague out of sight."""
    text = "".join("line %d\n" % n for n in range(30))
    with Member() as server:
        put(server, "/k", text)
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            retype(page, "textarea", text.replace("line 5", "mine"))
            put(server, "/k", text.replace("line 20", "theirs"))
            page.press("s", CTRL)
            page.wait_text("Your text would change 2 places")
            height = page.run("document.querySelector('.effect').scrollHeight")
            page.look(375)
            assert page.run("(box => box.scrollHeight === box.clientHeight)(document.querySelector('.effect'))")
            look_at(page, "diff-both")
            retype(page, "textarea", text)
            page.wait_text("Your text would change 1 place")
            assert page.run("document.querySelector('.effect').clientHeight") == height


def test_a_conflict_in_many_places_drops_its_context():
    text = "".join("line %d\n" % n for n in range(50))
    with Member() as server:
        put(server, "/k", text)
        with Tab(server, "#/k") as page:
            page.click("button.edit")
            retype(page, "textarea", text)
            put(server, "/k", text.replace("5\n", "5\ntheirs\n"))
            page.press("s", CTRL)
            page.wait_text("Your text would change 5 places")
            assert page.run("(box => box.scrollHeight - box.clientHeight)(document.querySelector('.effect'))") == 0
            look_at(page, "diff-many")


def test_an_undo_in_many_places_drops_its_context():
    text = "".join("line %d\n" % n for n in range(50))
    with Member() as server:
        put(server, "/app/k", text)
        assert server.ask("PUT", "/v2/history/app").status == 201
        for changed, context in ([5], [3, 4, 6, 7]), ([5, 15, 25, 35], [4, 14, 24, 34]), (range(5, 45, 5), []):
            put(server, "/app/k", text)
            put(server, "/app/k", "".join("%s %d\n" % ("new" if n in changed else "line", n) for n in range(50)))
            with Tab(server, "#/app") as page:
                page.click("button.undo")
                page.wait_text("1 to write")
                page.click("dialog .values-switch")
                assert page.run("(box => box.scrollHeight - box.clientHeight)(document.querySelector('.plan'))") == 0
                shown = page.run("[...document.querySelectorAll('.plan div.hint')].filter(e => e.checkVisibility()).map(e => e.textContent.trim())")
                assert shown == ["line %d" % n for n in context]
                look_at(page, "diff-undo-%d" % len(changed))


def test_the_page_invents_no_past():
    with Member() as server:
        assert server.ask("PUT", "/v2/history/app").status == 201
        put(server, "/app/session", "1", ttl=900)
        with Tab(server, "#/app") as page:
            assert page.wait("document.querySelector('.no-undo')?.title").startswith("nothing to undo: ")
            assert not page.run("!!document.querySelector('button.undo')")
            go(page, "/never")
            page.wait_text("There is no such key.")


def test_lines_are_paired_by_their_names():
    marks = "import('./differences.js').then(module => [...module.differences(...%s).querySelectorAll('ins mark')].map(e => e.textContent))"
    with Member() as server, Tab(server) as page:
        for form in "a = %s\nb = %s\n", "server web1 %s;\nserver web2 %s;\n", '{"ä":"%s","ö":"%s","z":0}':
            assert page.run(marks % json.dumps([form % ("london", "paris"), form % ("paris", "london")])) == ["paris", "london"], form
        for prefix in "# ", "db_":
            moved = [prefix + "host = london\nport = 80\n", "host = london\n" + prefix + "port = 80\n"]
            assert page.run(marks % json.dumps(moved)) == ["", prefix]
        hosts = "10.0.%d.5 alpha.example.com\n10.0.%d.6 database.internal\n"
        assert page.run(marks % json.dumps([hosts % (1, 2), hosts % (2, 3)])) == ["2", "3"]


def test_a_large_conflict_leaves_room_to_edit():
    with Member() as server:
        put(server, "/k", "old\n" * 50)
        with Tab(server, "#/k", width=1366, height=620) as page:
            page.click("button.edit")
            retype(page, "textarea", "mine\n" * 50)
            put(server, "/k", "theirs\n" * 50)
            page.press("s", CTRL)
            page.wait_text("Your text would change")
            assert page.run("document.querySelector('textarea').clientHeight") >= 200


def test_indenting_hides_no_difference():
    with Member() as server, Tab(server) as page:
        for old, new in (("12345678901234567890", "12345678901234567891"), ("1.0", "1"), ("1e3", "1000"), ("0", "-0"),
                         ('"\\u00e9"', '"é"'), ('"\\/"', '"/"')):
            assert changes_of(page, '{"a":%s,"a":2}' % old, '{"a":%s,"a":2}' % new) == ['2-   "a": %s,' % old, '2+   "a": %s,' % new]
        assert changes_of(page, '{"a":1,"a":1}', '{"a":1}') == ['2-   "a": 1,']
        assert changes_of(page, '{"2":0,"1":0,"z":0}', '{"1":0,"2":0,"z":0}') == ['2-   "2": 0,', '3+   "2": 0,']
        assert rows_of(page, '["a b"]', '["a  b"]') == ["1  [", '2-   "a b"', '2+   "a ·b"', "3  ]", AS_JSON]
        assert rows_of(page, "[1,2]", "[1, 2]") == ["1- [1,2]", "1+ [1,·2]"]
        assert rows_of(page, "[1,2]", "[1,2") == ["1- [1,2]", "1+ [1,2"]
        assert rows_of(page, "[1,\n2]", "[1,\n3]") == ["1  [1,", "2- 2]", "2+ 3]"]
        assert rows_of(page, "[1, 2]", "[1, 2, 3]")[-1] == AS_JSON
        for after in "[1, 3]", "[1,3]\n", "\ufeff[1,3]", "[\n  1,\n  3\n]":
            assert rows_of(page, "[1,2]", after)[-1] == AS_JSON + " The white space differs too.", after


def test_short_json_shows_all_its_changes():
    before, after = (json.dumps({"web%d" % n: port for n in range(25)}) for port in (80, 81))
    with Member() as server, Tab(server) as page:
        assert rows_of(page, before, after) == ["1- " + before, "1+ " + after]


def test_invisible_differences_are_spelled_out():
    with Member() as server, Tab(server) as page:
        for before, after, old, new in (("a", "a ", "a", "a·"), ("\ta", "    a", "→a", "····a"), ("a\n", "a\r\n", "a", "a<CR>"),
                                        ("a", "a\n", "a", "a↵"), ("a b", "a\u00a0b", "a·b", "a<U+00A0>b"), ("a", "\ufeffa", "a", "<U+FEFF>a"),
                                        ("é", "e\u0301", "é", "e<U+0301>"), ("\U000e0041", "\U000e0042", "<U+E0041>", "<U+E0042>")):
            assert changes_of(page, "top\n" + before, "top\n" + after) == ["2- " + old, "2+ " + new]
        assert rows_of(page, "[1]", "[1]") is False


def test_large_changes_are_cut():
    with Member() as server, Tab(server) as page:
        assert rows_of(page, None, "x" * 500) == ["1+ " + "x" * 500]
        assert rows_of(page, None, "x" * 501) == ["1+ " + "x" * 250 + "…" + "x" * 250]
        assert rows_of(page, "end", "x\n" * 40 + "end")[39:] == ["40+ x", "41  end"]
        assert rows_of(page, "end", "x\n" * 41 + "end")[39:] == ["40+ x", "and 1 more line"]
        assert rows_of(page, "x\n" * 50000, "y\n" * 50000)[39:] == ["20+ y", "and 99,960 more lines"]
        assert rows_of(page, "x\n" * 3000, "y\n" * 3000 + "x\n" * 3000)[39:] == ["40+ y", "and 2,960 more lines"]


def test_removed_lines_leave_room_for_added_ones():
    with Member() as server, Tab(server) as page:
        assert rows_of(page, json.dumps([80] * 150), "[443, 444]")[38:] == ["39-   80,", "2+   443,", "3+   444", "and 112 more lines", AS_JSON]
        assert rows_of(page, "x\n" * 50, "x\r\n" * 50)[19:21] == ["20- x", "1+ x<CR>"]
        assert rows_of(page, "x\n" * 39, "y")[38:] == ["39- x", "1+ y"]


def test_changes_far_apart_stay_apart():
    with Member() as server, Tab(server) as page:
        after = [n for n in range(5000) if n not in (10, 4990)]
        assert changes_of(page, json.dumps(list(range(5000))), json.dumps(after)) == ["12-   10,", "4992-   4990,"]


def test_a_rewritten_file_takes_few_comparisons():
    """A page of the history compares 20 versions, and the tab is frozen meanwhile."""
    with Member() as server, Tab(server) as page:
        reads = page.run("""import('./line_diff.js').then(({lineDiff}) => {
            let reads = 0;
            const counted = lines => new Proxy(lines, {get(_, name) {
                if (name === 'slice') return (...range) => counted(lines.slice(...range));
                if (name !== 'length') reads++;
                return lines[name];
            }});
            lineDiff(counted(Array(2000).fill('old')), Array(2000).fill('new'));
            return reads;
        })""")
        assert 2000 <= reads < 10000


def test_unchanged_lines_among_many_changes_are_not_counted():
    before, after = ("".join("host web%d\nport %d\n" % (n, port) for n in range(2000)) for port in (80, 81))
    with Member() as server, Tab(server) as page:
        assert rows_of(page, before, after)[-1] == "and 3,960 more lines"


def test_a_search_that_gives_up_hides_no_change():
    a, b = list(range(3000)), random.Random(1).sample(range(3000), 3000)
    with Member() as server, Tab(server) as page:
        places = page.run("import('./line_diff.js').then(module => module.lineDiff(%s, %s))" % (a, b))
    assert len(places[-1]["removed"]) > 2000
    assert patched(a, places) == b


def patched(lines, places):
    result = list(lines)
    for place in places:
        result[place["k"]:place["k"] + len(place["removed"])] = place["added"]
    return result


def common_length(a, b):
    """The length of the longest common subsequence."""
    row = [0] * (len(b) + 1)
    for item in a:
        above, row = row, [0]
        for k, other in enumerate(b):
            row.append(above[k] + 1 if item == other else max(above[k + 1], row[k]))
    return row[-1]


def test_the_fewest_changes_lead_from_one_text_to_the_other():
    rng = random.Random(1)
    pairs = [[rng.choices("abcdef"[:2 + n % 5], k=rng.randrange(16)) for _ in range(2)] for n in range(3000)]
    pairs += [[rng.choices(range(50), k=length) for length in lengths] for lengths in ((1000, 1000), (100, 10000), (10000, 100))]
    pairs.append([list(range(1000)), rng.sample(range(1000), 1000)])
    with Member() as server, Tab(server) as page:
        results = page.run("import('./line_diff.js').then(module => %s.map(pair => module.lineDiff(...pair)))" % json.dumps(pairs))
    for (a, b), places in zip(pairs, results, strict=True):
        assert patched(a, places) == b, a
        assert sum(len(place["removed"]) for place in places) == len(a) - common_length(a, b), (a, b)


if __name__ == "__main__":
    sys.exit(main())
