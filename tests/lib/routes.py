"""The routes of the client port, read from the tables in src/api."""
import functools
import os
import pathlib
import re


@functools.cache
def routes():
    """Returns the path, the methods and whether it also serves the paths below, for each route. HEAD and OPTIONS are left out."""
    source = "".join(path.read_text(encoding="utf-8") for path in pathlib.Path(os.environ["TOP_SRCDIR"]).glob("src/api/*/*.c"))
    found = re.findall(r'\{\s*"(/[^"]*)",\s+\w+,\s+ACCESS_\w+,([^,]*),', source)
    assert found and len(found) == source.count("ACCESS_"), "a table of routes has a form that the tests cannot read"
    return [(path, ["GET", "PUT", "DELETE"] if "ANY_METHOD" in flags else re.findall(r"ROUTE_(GET|PUT|POST|DELETE|PATCH)\b", flags),
             "ROUTE_BELOW" in flags) for path, flags in found]
