"""The names of all metrics, taken from the source, because no single server shows all of them."""
import os
import pathlib
import re

METRIC = r"(?:copse|etcd|process|os)_[a-z0-9_]+"


def metrics_in_source():
    sources = [path.read_text() for path in pathlib.Path(os.environ["TOP_SRCDIR"], "src").rglob("*.c")]
    writers = [text for text in sources if re.search(r"\bmetric_(head|counter|gauge)\(", text)]
    return set(re.findall('"(%s)"' % METRIC, "".join(writers)))
