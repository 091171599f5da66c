"""POSIX access control lists, in the form that their extended attributes have."""
import struct


def packed_acl(entries):
    """Each of ENTRIES has a tag, permission bits, and the id of a user or group, or -1."""
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
