"""Makes a failed assertion show its values. loader.py applies this to all Python files below tests/, and only in memory:

    assert m.get(key) == "1", why

becomes

    @0 = ...
    assert (@0 := m.get(key)) == "1", @explain('m.get(key) == "1"', why, @0)
    del @0

Nothing is evaluated twice or in another order. The ellipsis marks an operand that `and` or `or` has left out, and no variable of a
test can have such a name. pytest does the same, but only for tests that it runs itself."""
import ast
import os
import re

SHOWN_MAX = 1500  # characters of a value


def operands(test):
    """Yields (node, field, position) for each place in TEST whose value is worth showing, outer ones first. Variables are left
    out, because they can still be read after the failure."""
    def places(node, *fields):
        for field in fields:
            value = getattr(node, field)
            for position, child in enumerate(value) if isinstance(value, list) else [(None, value)]:
                yield child, (node, field, position)

    def calls_within(node):
        """In m.ask(...).status the whole response tells more than its status."""
        if isinstance(node, ast.Call):
            parts = places(node, "func", "args")
        else:
            parts = places(node, "value") if isinstance(node, (ast.Attribute, ast.Subscript)) else ()
        for child, place in parts:
            if isinstance(child, ast.Call) or isinstance(child, (ast.Attribute, ast.Subscript)) and place[1] == "args":
                yield place
            yield from calls_within(child)

    if isinstance(test, ast.BoolOp):
        for part in test.values:
            yield from operands(part)
    elif isinstance(test, (ast.Compare, ast.UnaryOp)):
        for child, place in places(test, *(("left", "comparators") if isinstance(test, ast.Compare) else ("operand",))):
            if not isinstance(child, (ast.Name, ast.Constant)):
                yield place
                yield from operands(child)
    else:
        yield from calls_within(test)


def node_at(parent, field, position):
    return getattr(parent, field) if position is None else getattr(parent, field)[position]


def rewrite(statement, lines):
    """Returns the statements that replace this assertion."""
    test = statement.test
    at = {name: getattr(test, name) for name in ("lineno", "col_offset", "end_lineno", "end_col_offset")}
    text = lines[test.lineno - 1:test.end_lineno]
    text[-1] = text[-1][:test.end_col_offset]
    text[0] = text[0][test.col_offset:]

    places = list(operands(test))
    for i, (parent, field, position) in enumerate(places):
        noted = ast.NamedExpr(ast.Name("@%d" % i, ast.Store(), **at), node_at(parent, field, position), **at)
        if position is None:
            setattr(parent, field, noted)
        else:
            getattr(parent, field)[position] = noted

    def names(use):
        return [ast.Name("@%d" % i, use, **at) for i in range(len(places))]

    facts = [ast.Constant(b"\n".join(text).decode(), **at), statement.msg or ast.Constant("", **at), *names(ast.Load())]
    statement.msg = ast.Call(ast.Name("@explain", ast.Load(), **at), facts, [], **at)
    if not places:
        return [statement]
    return [ast.Assign(names(ast.Store()), ast.Constant(..., **at), **at), statement, ast.Delete(names(ast.Del()), **at)]


def rewrite_within(node, lines):
    """Visits only statements, which is much faster than an ast.NodeTransformer."""
    for field in "body", "orelse", "finalbody", "handlers", "cases":
        block = getattr(node, field, ())
        for i in reversed(range(len(block))):
            if isinstance(block[i], ast.Assert):
                block[i:i + 1] = rewrite(block[i], lines)
            else:
                rewrite_within(block[i], lines)


def compile_with_values(source, path):
    tree = ast.parse(source, path)
    rewrite_within(tree, source.splitlines())
    return compile(tree, path, "exec", dont_inherit=True, optimize=0)


def shorten(text):
    if len(text) <= SHOWN_MAX:
        return text
    return "%s [%d more characters] %s" % (text[:SHOWN_MAX // 3], len(text) - SHOWN_MAX, text[-SHOWN_MAX * 2 // 3:])


def first_difference(left, right):
    """Returns lines that show where two long values begin to differ."""
    left, right = repr(left), repr(right)
    if left == right or min(len(left), len(right)) < 80:
        return []
    same = len(os.path.commonprefix([left, right]))
    return ["the sides differ from character %d on:" % same, *("  " + side[max(same - 30, 0):same + 70] for side in (left, right))]


def explain(frame, text, message, *noted):
    """Returns the message of the assertion TEXT, which has failed in FRAME. NOTED are the values of its operands()."""
    test = ast.parse("(%s)" % text, mode="eval").body
    variables = {**frame.f_globals, **frame.f_locals}
    values = {node_at(*place): value for place, value in zip(operands(test), noted) if value is not ...}
    for loop in (node for node in ast.walk(test) if isinstance(node, ast.comprehension)):
        for node in ast.walk(loop.target):
            variables.pop(getattr(node, "id", None), None)  # a variable of that name outside the loop is another one
    values.update({node: variables[node.id] for node in ast.walk(test) if isinstance(node, ast.Name) and node.id in variables})
    sides = [side for node in ast.walk(test) if isinstance(node, ast.Compare) for side in (node.left, *node.comparators)]

    message, lines = str(message), []
    for node, value in values.items():
        name, shown = ast.unparse(node), repr(value)
        is_dull = callable(value) or re.match(r"<module |<\S+ object .*at 0x", shown)
        is_in_message = len(shown) > 80 and str(value) in message
        line = "%s = %s" % (name, "(as above)" if is_in_message else shorten(shown))
        if name != shown and line not in lines and (node in sides or not is_dull):
            lines.append(line)
    values.update({side: side.value for side in sides if isinstance(side, ast.Constant)})
    for node in ast.walk(test):
        if isinstance(node, ast.Compare) and isinstance(node.ops[0], ast.Eq) and node.left in values and node.comparators[0] in values:
            lines += first_difference(values[node.left], values[node.comparators[0]])
    return "\n    ".join([message or ast.unparse(test), *lines])
