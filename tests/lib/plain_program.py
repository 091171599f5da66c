"""For servers that are not what a test is about. Standard library only."""
import os


def plain_program(program=None):
    """PROGRAM, by default $COPSE, as ./bootstrap check has built it without a sanitizer: it takes a third of the time. PROGRAM itself
    where there is none that is newer than all sources."""
    program = program or os.environ["COPSE"]
    if os.environ.get("COPSE_SANITIZE", "no") == "no" or os.path.abspath(program) != os.path.abspath(os.environ["COPSE"]):
        return program
    plain = os.path.join(os.environ["TOP_BUILDDIR"], "..", "src", "copse")
    sources = os.path.join(os.environ["TOP_SRCDIR"], "src")
    if not os.access(plain, os.X_OK):  # it may be being linked right now, and becomes executable only at the end
        return program
    newest = max(os.path.getmtime(os.path.join(folder, name)) for folder, _, names in os.walk(sources) for name in names)
    return plain if os.path.getmtime(plain) > newest else program
