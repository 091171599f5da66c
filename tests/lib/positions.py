"""Lists of three items. With fewer, code that looks only at the first or the last item passes a test."""
import itertools


def with_odd_one(odd, first, second):
    """Returns three lists, which have ODD in each position."""
    return [[odd, first, second], [first, odd, second], [first, second, odd]]


def with_odd_pair(one, other, plain):
    """Returns six lists, which have two items that do not go together in each pair of positions, and in both orders."""
    return [list(items) for items in itertools.permutations([one, other, plain])]
