"""Compares two values, and names the step of the case in which they differ."""


def same(got, want, where=""):
    assert got == want, "%sexpected %r, got %r" % (where and where + ": ", want, got)
