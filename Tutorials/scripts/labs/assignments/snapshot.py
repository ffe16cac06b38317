"""snapshot.py: reads the current keys from a snapshot that a student may have crafted.

A snapshot is a bbolt database followed by its SHA-256 hash. The database's `key` bucket is a B+tree that maps each
revision to a KeyValue message, so replaying it in order gives the current keys. We read the file rather than start a
server on it. That way authentication, alarms and lease expiry can't affect a grade, and we can bound the work: no page
is visited twice, and the entries together can't be larger than the file.
"""

import hashlib
import struct
from collections.abc import Iterator
from typing import NamedTuple

MAX_BYTES = 64 << 20
MAX_ENTRIES = 100_000
BBOLT_MAGIC = 0xED0CDAED

# Page types.
BRANCH = 1
LEAF = 2

# Sizes in bytes.
HEADER = 16
ELEMENT = 16
SECTOR = 512
HASH = 32
REVISION = 17

# The field numbers in mvccpb.KeyValue, and protobuf's wire types.
KEY_FIELD = 1
VALUE_FIELD = 5
LEASE_FIELD = 6
VARINT = 0
LENGTH_DELIMITED = 2


class Unreadable(Exception):
    """Why a file can't be graded, in words for the student."""


class Value(NamedTuple):
    data: bytes
    has_lease: bool = False


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Unreadable(problem)


def current_keys(snapshot: bytes) -> dict[bytes, Value]:
    """Returns the keys at the latest revision, or raises Unreadable.

    A database file without the hash is accepted too.
    """
    require(len(snapshot) <= MAX_BYTES, f"it is larger than {MAX_BYTES >> 20} MiB, so compact and defragment first")
    try:
        keys: dict[bytes, Value] = {}
        previous = b""
        for revision, message in Database(snapshot).bucket(b"key"):
            require(revision > previous and len(revision) in (REVISION, REVISION + 1), "its revisions are corrupt")
            previous = revision
            key, value = key_value(message)
            if revision[REVISION:] == b"t":  # a tombstone
                keys.pop(key, None)
            elif key:  # --bump-revision leaves an entry without a key
                keys[key] = value
        return keys
    except (struct.error, IndexError):
        raise Unreadable("it is truncated or corrupt") from None


class Database:
    """A read-only view of a bbolt file. Creating one verifies the hash, if there is one, and the meta pages."""

    def __init__(self, snapshot: bytes) -> None:
        require(snapshot[HEADER : HEADER + 4] == struct.pack("<I", BBOLT_MAGIC), "it isn't an etcd snapshot")
        self.data = memoryview(snapshot)

        # The database is a whole number of sectors, so the remainder shows whether a hash follows it.
        if len(snapshot) % SECTOR == HASH:
            self.data = self.data[:-HASH]
            require(hashlib.sha256(self.data).digest() == snapshot[-HASH:], "its hash doesn't match its contents")

        # Pages 0 and 1 are meta pages. The valid one with the higher transaction ID names the root.
        (self.page_size,) = struct.unpack_from("<I", self.data, HEADER + 8)
        metas = []
        for start in HEADER, self.page_size + HEADER:
            # After four 4-byte fields (magic, version, page size, flags) come the root page, its sequence, the freelist
            # page, the page count, the transaction ID, and a checksum of those 56 bytes.
            root, _, _, pages, transaction, checksum = struct.unpack_from("<6Q", self.data, start + 16)
            if checksum == fnv1a(self.data[start : start + 56]):
                metas.append((transaction, root, pages))
        require(metas and self.page_size >= SECTOR, "its meta pages are corrupt")
        _, self.root, pages = max(metas)
        require(len(self.data) % SECTOR == 0 and pages * self.page_size <= len(self.data), "it is truncated")
        self.visited: set[int] = set()

    def page(self, number: int) -> memoryview:
        """Returns the file from this page onward, since a page's contents can overflow into the following ones."""
        require(number not in self.visited, "it is corrupt: a page is referenced twice")
        self.visited.add(number)
        return self.data[number * self.page_size :]

    def bucket(self, name: bytes) -> Iterator[tuple[bytes, memoryview]]:
        """Returns the keys and values in a top-level bucket."""
        value = dict(self.entries(self.page(self.root))).get(name)
        if not value:
            raise Unreadable("it isn't an etcd snapshot")

        # The value starts with a 16-byte header: the bucket's root page and its sequence number.
        (root,) = struct.unpack_from("<Q", value)
        return self.entries(self.page(root) if root else value[16:])  # a small bucket is stored inline

    def entries(self, root: memoryview) -> Iterator[tuple[bytes, memoryview]]:
        """Yields a tree's keys and values from left to right."""
        stack = [root]
        element_count = 0
        payload_bytes = 0
        while stack:
            page = stack.pop()
            # In the page header, the type and element count follow the 8-byte page ID.
            kind, count = struct.unpack_from("<HH", page, 8)
            element_count += count
            require(kind in (BRANCH, LEAF), "a page is corrupt")
            require(element_count <= MAX_ENTRIES, f"it has more than {MAX_ENTRIES:,} entries, so compact first")
            elements = range(HEADER, HEADER + ELEMENT * count, ELEMENT)
            if kind == BRANCH:
                # An element's last 8 bytes are its child's page ID. Push in reverse to pop the leftmost first.
                stack += [self.page(struct.unpack_from("<Q", page, element + 8)[0]) for element in reversed(elements)]
                continue
            for element in elements:
                # Skip 4 bytes of flags. The key's offset is relative to the element, and the value follows the key.
                offset, key_size, value_size = struct.unpack_from("<3I", page, element + 4)
                payload_bytes += key_size + value_size
                require(payload_bytes <= len(self.data), "it is corrupt: its entries are larger than the file")
                key, rest = split(page[element + offset :], key_size)
                yield bytes(key), split(rest, value_size)[0]


def key_value(message: memoryview) -> tuple[bytes, Value]:
    """Decodes an mvccpb.KeyValue."""
    strings: dict[int, memoryview] = {}
    numbers: dict[int, int] = {}
    while message:
        # A tag has the wire type in its low 3 bits, and the field number above them.
        field, wire_type = divmod(message[0], 8)
        expected_type = LENGTH_DELIMITED if field in (KEY_FIELD, VALUE_FIELD) else VARINT
        is_known = KEY_FIELD <= field <= LEASE_FIELD
        is_repeated = field in strings or field in numbers
        require(is_known and not is_repeated and wire_type == expected_type, "a key-value pair is corrupt")
        number, message = varint(message[1:])
        if wire_type == LENGTH_DELIMITED:
            strings[field], message = split(message, number)
        else:
            numbers[field] = number
    value = Value(bytes(strings.get(VALUE_FIELD, b"")), has_lease=bool(numbers.get(LEASE_FIELD)))
    return bytes(strings.get(KEY_FIELD, b"")), value


def varint(data: memoryview) -> tuple[int, memoryview]:
    """Returns a protobuf varint and the bytes after it.

    Each byte holds 7 bits, lowest first, and its high bit says whether more follow. 64 bits take up to 10 bytes.
    """
    number = 0
    for index in range(10):
        number |= (data[index] & 0x7F) << 7 * index
        if data[index] < 0x80:
            return number, data[index + 1 :]
    raise Unreadable("a key-value pair is corrupt")


def split(data: memoryview, size: int) -> tuple[memoryview, memoryview]:
    require(size <= len(data), "a key-value pair is corrupt")
    return data[:size], data[size:]


def fnv1a(data: memoryview) -> int:
    """The 64-bit FNV-1a hash, which bbolt uses as its meta page checksum."""
    result = 0xCBF29CE484222325
    for byte in data:
        result = (result ^ byte) * 0x100000001B3 % 2**64
    return result
