"""What a member tells others must be on its disk by then: an acknowledged write, a vote, entries that it has accepted, a snapshot.

src/storage/disk/README.md describes the records of the write-ahead log, and src/cluster/wire/frame.h the messages between members.
"""
import re
import struct

STATE, ENTRY, MARK = 2, 3, 4
VOTE, VOTE_RESULT, APPEND_RESULT = 1, 2, 4
GRANTED, PRE_VOTE = 1, 2
SEGMENT_HEAD_BYTES = 96
# The tests put such a word at the start of each value, where strace shows it.
VALUE = re.compile(rb"value-\d+-")


def records_of(data, offset):
    """(type, first number, second number) of each record that begins in these bytes of a segment."""
    at = max(SEGMENT_HEAD_BYTES - offset, 0)
    while at + 40 <= len(data):
        size, _, _, own_offset, kind, first, second = struct.unpack_from("<4x4IB3x2Q", data, at)
        if own_offset != offset + at:
            return
        yield kind, first, second
        at += 24 + (size + 7) // 8 * 8


def messages_of(data):
    """(type, from, to, term, the rest) of each Raft message in chunks of a stream to another member."""
    while head := re.match(rb"([0-9a-f]+)\r\n", data):
        end = head.end() + int(head[1], 16)
        frames, data = data[head.end():end], data[end + 2:]
        while len(frames) >= 48:
            size, frame_type, sender, receiver, kind, term = struct.unpack_from("<I4xB3x2QB3xQ", frames)
            if frame_type == 1:
                yield kind, sender, receiver, term, frames[48:8 + size]
            frames = frames[8 + size:]


class Claims:
    """SEEN has the kinds of claims that were checked. The cluster must have at most two voters, so that each one stores a write
    before it is acknowledged."""

    def __init__(self, disk):
        self.disk, self.seen = disk, set()
        self.synced = {}  # the writes to each segment, by its sequence number
        self.is_alone = self.serves = False

    def take(self, call, synced):
        for write in synced:
            if (match := re.search(r"/([0-9a-f]{16})(\.tmp|-[0-9a-f]{16}\.wal)$", write.path)) and any(write.data):
                self.synced.setdefault(match[1], []).append(write)
        if call.kind == "send":
            self.check_response(call.data)
            for message in messages_of(call.data):
                self.check_message(*message)
        elif call.kind == "say":
            self.check_log_line(call.data)

    def has_file(self, pattern):
        return any(re.search(pattern, path) and self.disk.has_name(path) for path in self.disk.existing)

    def writes(self):
        """Those in segments that have their final name."""
        return [w for sequence, writes in self.synced.items() if self.has_file(r"/%s-\w+\.wal$" % sequence) for w in writes]

    def records(self):
        return [record for write in self.writes() for record in records_of(write.data, write.number)]

    def has_snapshot(self, index):
        return self.has_file(r"/snap/%016x-\w+\.jsonl$" % index)

    def last_index(self):
        return max((index for kind, index, _ in self.records() if kind == ENTRY or kind == MARK and self.has_snapshot(index)), default=0)

    def claim(self, kind, is_true, *details):
        assert is_true, "%s %s is not on the disk. The log has %s" % (kind, details, self.records())
        self.seen.add(kind)

    def check_response(self, data):
        if (value := VALUE.search(data)) and b'{"action":"set"' in data:
            self.claim("write", any(value[0] in write.data for write in self.writes()), value[0])

    def check_message(self, kind, sender, receiver, term, rest):
        if kind == VOTE and not rest[16] & PRE_VOTE:
            self.claim("own vote", (STATE, term, sender) in self.records(), term)
        elif kind == VOTE_RESULT and rest[0] == GRANTED:
            self.claim("vote", (STATE, term, receiver) in self.records(), term)
        elif kind == APPEND_RESULT:
            rejected, index = struct.unpack("<2Q", rest)
            if rejected == 0:
                self.claim("entry", index <= self.last_index(), index)

    def check_log_line(self, line):
        if match := re.search(rb" snapshot\.(taken|received) .*?index=(\d+)", line):
            self.claim("snapshot", self.has_snapshot(int(match[2])), match[2])
        elif b" member.founded " in line:
            self.claim("founding", self.last_index() > 0)
        elif not self.disk.has_failed:  # a member alone may start on a full disk
            self.check_start(line)

    def check_start(self, line):
        """A member alone votes for itself, and counts its first entries as committed, before it serves."""
        self.is_alone = self.is_alone or b" members.quorum voters=1 " in line and not self.serves
        self.serves = self.serves or b" server.serving " in line
        if b" member.replayed " in line and any(kind == MARK for kind, _, _ in self.records()):
            self.seen.add("mark at the start")
        if self.is_alone and b" member.replayed " in line:
            self.claim("vote at the start", self.terms_with_votes())
        elif b" member.forced_alone " in line or self.is_alone and b" server.serving " in line:
            last = max(self.terms_with_votes(), default=None)
            self.claim("entries at the start", any(kind == ENTRY and term == last for kind, _, term in self.records()))

    def terms_with_votes(self):
        return [term for kind, term, vote in self.records() if kind == STATE and vote != 0]
