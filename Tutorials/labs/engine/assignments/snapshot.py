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

HEADER_BYTES = 16
ELEMENT_BYTES = 16
SECTOR_BYTES = 512
HASH_BYTES = 32
REVISION_BYTES = 17

#: Follows the revision in the key of a deletion.
TOMBSTONE = b"t"

# bbolt's structures, all little-endian. `x` skips a byte that we don't need.
#: A page's ID (skipped), type and element count.
PAGE_HEADER = struct.Struct("<8xHH")
#: A meta page's magic number and version (skipped), and the page size.
META_PAGE_SIZE = struct.Struct("<8xI")
#: A meta page's root page, page count, transaction ID and checksum. The checksum covers everything before it.
META = struct.Struct("<16xQ16xQQQ")
CHECKSUMMED_BYTES = META.size - 8
#: The key's offset and size (skipped), and the child's page ID.
BRANCH_ELEMENT = struct.Struct("<8xQ")
#: Flags (skipped), the key's offset, the key's size and the value's size.
LEAF_ELEMENT = struct.Struct("<4xIII")
#: A bucket's root page and its sequence number (skipped).
BUCKET_HEADER = struct.Struct("<Q8x")

FNV_OFFSET_BASIS = 0xCBF29CE484222325
FNV_PRIME = 0x100000001B3

# The field numbers in mvccpb.KeyValue, and protobuf's wire types.
KEY_FIELD = 1
VALUE_FIELD = 5
LEASE_FIELD = 6
VARINT = 0
LENGTH_DELIMITED = 2
MAX_VARINT_BYTES = 10


class Unreadable(Exception):
    """Why a file can't be graded, in words for the student."""


class Value(NamedTuple):
    data: bytes
    has_lease: bool = False


class Meta(NamedTuple):
    transaction: int  # First, so that the newer meta page compares as greater.
    root: int
    page_count: int


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Unreadable(problem)


def has_magic(start: bytes) -> bool:
    """Whether a file starts like a bbolt database. Its first sector is enough to tell."""
    return start.startswith(struct.pack("<I", BBOLT_MAGIC), HEADER_BYTES)


def current_keys(snapshot: bytes) -> dict[bytes, Value]:
    """Returns the keys at the latest revision, or raises Unreadable.

    A database file without the hash is accepted too.
    """
    require(len(snapshot) <= MAX_BYTES, f"it is larger than {MAX_BYTES >> 20} MiB, so compact and defragment first")
    try:
        keys: dict[bytes, Value] = {}
        previous = b""
        for revision, message in Database(snapshot).bucket(b"key"):
            require(
                revision > previous and len(revision) in (REVISION_BYTES, REVISION_BYTES + 1),
                "its revisions are corrupt",
            )
            previous = revision
            key, value = key_value(message)
            if revision[REVISION_BYTES:] == TOMBSTONE:
                keys.pop(key, None)
            elif key:  # --bump-revision leaves an entry without a key
                keys[key] = value
        return keys
    except (struct.error, IndexError):
        raise Unreadable("it is truncated or corrupt") from None


class Database:
    """A read-only view of a bbolt file. Creating one verifies the hash, if there is one, and the meta pages."""

    def __init__(self, snapshot: bytes) -> None:
        require(has_magic(snapshot), "it isn't an etcd snapshot")
        self.data = memoryview(snapshot)

        # The database is a whole number of sectors, so the remainder shows whether a hash follows it.
        if len(snapshot) % SECTOR_BYTES == HASH_BYTES:
            self.data = self.data[:-HASH_BYTES]
            require(hashlib.sha256(self.data).digest() == snapshot[-HASH_BYTES:], "its hash doesn't match its contents")

        (self.page_size,) = META_PAGE_SIZE.unpack_from(self.data, HEADER_BYTES)
        meta = self.current_meta()
        has_all_pages = meta.page_count * self.page_size <= len(self.data)
        require(has_all_pages and len(self.data) % SECTOR_BYTES == 0, "it is truncated")
        self.root = meta.root
        self.visited: set[int] = set()

    def current_meta(self) -> Meta:
        """Pages 0 and 1 are meta pages. Returns the valid one with the higher transaction ID."""
        metas = []
        for page_number in (0, 1):
            start = page_number * self.page_size + HEADER_BYTES
            root, page_count, transaction, checksum = META.unpack_from(self.data, start)
            if checksum == fnv1a(self.data[start : start + CHECKSUMMED_BYTES]):
                metas.append(Meta(transaction, root, page_count))
        require(metas and self.page_size >= SECTOR_BYTES, "its meta pages are corrupt")
        return max(metas)

    def page(self, number: int) -> memoryview:
        """Returns the file from this page onward, since a page's contents can overflow into the following ones."""
        require(number not in self.visited, "it is corrupt: a page is referenced twice")
        self.visited.add(number)
        return self.data[number * self.page_size :]

    def bucket(self, name: bytes) -> Iterator[tuple[bytes, memoryview]]:
        """Returns the keys and values in a top-level bucket."""
        buckets = dict(self.entries(self.page(self.root)))
        value = buckets.get(name)
        if not value:
            raise Unreadable("it isn't an etcd snapshot")

        (root,) = BUCKET_HEADER.unpack_from(value)
        if root == 0:
            # A small bucket has no page of its own. It's stored inline, after its header.
            return self.entries(value[BUCKET_HEADER.size :])
        return self.entries(self.page(root))

    def entries(self, root: memoryview) -> Iterator[tuple[bytes, memoryview]]:
        """Yields a tree's keys and values from left to right."""
        stack = [root]
        element_count = 0
        payload_bytes = 0
        while stack:
            page = stack.pop()
            kind, count = PAGE_HEADER.unpack_from(page)
            element_count += count
            require(kind in (BRANCH, LEAF), "a page is corrupt")
            require(element_count <= MAX_ENTRIES, f"it has more than {MAX_ENTRIES:,} entries, so compact first")
            elements = range(HEADER_BYTES, HEADER_BYTES + ELEMENT_BYTES * count, ELEMENT_BYTES)
            if kind == BRANCH:
                # Push the children in reverse, so that we pop the leftmost first.
                for element in reversed(elements):
                    (child,) = BRANCH_ELEMENT.unpack_from(page, element)
                    stack.append(self.page(child))
                continue
            for element in elements:
                # The key's offset is relative to the element, and the value follows the key.
                offset, key_size, value_size = LEAF_ELEMENT.unpack_from(page, element)
                payload_bytes += key_size + value_size
                require(payload_bytes <= len(self.data), "it is corrupt: its entries are larger than the file")
                key, rest = split(page[element + offset :], key_size)
                value, _ = split(rest, value_size)
                yield bytes(key), value


def key_value(message: memoryview) -> tuple[bytes, Value]:
    """Decodes an mvccpb.KeyValue."""
    strings: dict[int, memoryview] = {}
    numbers: dict[int, int] = {}
    while message:
        # A tag has the wire type in its low 3 bits, and the field number above them.
        field = message[0] >> 3
        wire_type = message[0] & 0b111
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
    for index in range(MAX_VARINT_BYTES):
        number |= (data[index] & 0x7F) << (7 * index)
        if data[index] < 0x80:
            return number, data[index + 1 :]
    raise Unreadable("a key-value pair is corrupt")


def split(data: memoryview, size: int) -> tuple[memoryview, memoryview]:
    require(size <= len(data), "a key-value pair is corrupt")
    return data[:size], data[size:]


def fnv1a(data: memoryview) -> int:
    """The 64-bit FNV-1a hash, which bbolt uses as its meta page checksum."""
    result = FNV_OFFSET_BASIS
    for byte in data:
        result = ((result ^ byte) * FNV_PRIME) % 2**64
    return result
