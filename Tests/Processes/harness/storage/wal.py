"""wal.py: reads and rewrites the records of a WAL segment, to recreate what a crash can leave behind.

A record is an 8-byte length and then a protobuf message with a type, a running checksum and the data, padded to a
multiple of 8 bytes (Sources/Storage/WriteAheadLog/Segment.swift).
"""

from pathlib import Path
from typing import NamedTuple

from harness.storage.boltfile import crc32c

ENTRY = 2
HARD_STATE = 3
CHECKSUM = 4
SNAPSHOT = 5


class Record(NamedTuple):
    type: int
    data: bytes

    @property
    def term(self):
        """The term of an entry or a hard state."""
        return _fields(self.data).get(2 if self.type == ENTRY else 1, 0)

    @property
    def vote(self):
        """The member that a hard state has voted for, or 0."""
        return _fields(self.data).get(2, 0)

    @property
    def commit(self):
        """The commit index of a hard state."""
        return _fields(self.data).get(3, 0)


def hard_state(term, commit=0):
    """A hard state with no vote, and by default no committed entries."""
    return Record(HARD_STATE, b"\x08" + _varint(term) + (b"\x18" + _varint(commit) if commit else b""))


def snapshot(term, index):
    """The record of a snapshot that ends with this entry."""
    return Record(SNAPSHOT, b"\x08" + _varint(index) + b"\x10" + _varint(term))


def no_op(term, index):
    """An entry without data."""
    return Record(ENTRY, b"\x08\x00\x10" + _varint(term) + b"\x18" + _varint(index))


def read(member):
    """The records of a member whose WAL has only one segment, without the checksum records and sync marks."""
    data = _segment(member).read_bytes()
    records = []
    offset = 0
    while length := int.from_bytes(data[offset : offset + 7], "little"):
        fields = _fields(data[offset + 8 : offset + 8 + length])
        if fields[1] != CHECKSUM:
            records.append(Record(fields[1], fields.get(3, b"")))
        offset += 8 + length + -length % 8
    return records


def contains(member, text):
    """Whether these bytes are in the first megabyte of the member's only segment. The member may be running."""
    with open(_segment(member), "rb") as file:
        return text in file.read(1 << 20)


def write(member, records):
    """Replaces a stopped member's only segment with these records."""
    data = bytearray(_frame(bytes([0x08, CHECKSUM, 0x10, 0])))
    checksum = 0
    for record in records:
        checksum = crc32c(record.data, checksum)
        header = bytes([0x08, record.type, 0x10]) + _varint(checksum) + b"\x1a" + _varint(len(record.data))
        data += _frame(header + record.data)
    with open(_segment(member), "wb") as file:
        file.write(data)
        file.truncate(max(1 << 20, 2 * len(data)))


def _segment(member):
    (path,) = Path(member.directory).glob("member/wal/*.wal")
    return path


def _frame(message):
    padding = -len(message) % 8
    return len(message).to_bytes(7, "little") + bytes([padding and 0x80 | padding]) + message + bytes(padding)


def _varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _read_varint(data):
    """Returns the number at the start of these bytes, and the rest."""
    if data[0] < 0x80:
        return data[0], data[1:]
    high_bits, rest = _read_varint(data[1:])
    return high_bits << 7 | data[0] & 0x7F, rest


def _fields(message):
    """Decodes a protobuf message that only has integers and byte strings, by field number."""
    fields = {}
    while message:
        tag, message = _read_varint(message)
        value, message = _read_varint(message)
        if tag & 7 == 2:
            value, message = message[:value], message[value:]
        fields[tag >> 3] = value
    return fields
