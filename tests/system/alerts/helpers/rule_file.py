"""The file of alert rules that copse ships for Prometheus."""
import os
import pathlib

RULES = pathlib.Path(os.environ["TOP_SRCDIR"], "contrib/prometheus/copse.rules.yml")
