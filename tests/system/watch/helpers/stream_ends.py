"""Reads a stream up to its end."""
import http.client


def read_to(s, end):
    got = b""
    while not got.endswith(end):
        more = s.recv(65536)
        assert more, got
        got += more
    return got


def is_broken_off(response):
    try:
        response.read()
    except http.client.IncompleteRead:
        return True
    return False
