"""Saves a file, pushes it, and reads what the server then has."""
import json
import pathlib


def push(m, tree, *flags, through=(), **how):
    return m.ctl(*through, "push", "--format", "json", *flags, "-", "/web", input=json.dumps(tree), **how)


def stored(m, key):
    """The tree of the server, as nested dicts."""
    def content(node):
        return {n["key"].rpartition("/")[2]: content(n) for n in node.get("nodes", [])} if node.get("dir") else node["value"]
    return content(m.node(key + "?recursive=true&hidden"))


def save(m, name, content):
    path = pathlib.Path(m.dir, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return str(path)
