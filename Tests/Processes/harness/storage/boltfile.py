"""boltfile.py: reads an etcd database file, independent of our Swift code and of etcd.

This small reader of bbolt's format makes it possible to compare the files of two servers without trusting either of
them. Pages 0 and 1 are meta pages. The one with the higher transaction number contains the root. Other pages are
branches (flag 1) or leaves (flag 2). A leaf element with flag 1 contains a bucket, which is stored inline if its root
is page 0.
"""

import struct

#: Entries that etcd excludes from the hash over all buckets, because they depend on the log and differ between members.
UNHASHED = {(b"meta", b"consistent_index"), (b"meta", b"term")}
MAGIC = 0xED0CDAED
#: Sizes in bytes.
PAGE_HEADER = 16
ELEMENT = 16
BUCKET_HEADER = 16
BRANCH_PAGE_FLAG = 1
BUCKET_ELEMENT_FLAG = 1
CRC32C_POLYNOMIAL = 0x82F63B78

#: Page number, flags, element count, and the number of overflow pages that follow.
PAGE_HEADER_LAYOUT = "<QHHI"
#: Key offset, key size, and the child's page number.
BRANCH_ELEMENT_LAYOUT = "<IIQ"
#: Flags, key offset from this element, key size and value size. The value follows the key.
LEAF_ELEMENT_LAYOUT = "<IIII"
#: Magic, version, page size, flags, root page, root sequence, freelist page, page count, transaction ID and checksum.
META_LAYOUT = "<IIIIQQQQQQ"

# The lookup table for computing the CRC a byte at a time.
_remainders = []
for _byte in range(256):
    for _ in range(8):
        _byte = _byte >> 1 ^ (CRC32C_POLYNOMIAL if _byte & 1 else 0)
    _remainders.append(_byte)


def crc32c(data, crc=0):
    """The CRC-32C of these bytes, continued from a previous checksum."""
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc = _remainders[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def hash_of_all(entries):
    """The result that Maintenance.Hash must return for these entries: bucket names, keys and values, in order."""
    crc = 0
    for path in sorted(entries):
        if path not in UNHASHED:
            crc = crc32c(path[-1] if len(path) == 1 else path[-1] + entries[path], crc)
    return crc


def newest_meta(data):
    """Returns the page size, the root's page number and the page count from the newer meta page."""
    _magic, _version, page_size = struct.unpack_from("<III", data, PAGE_HEADER)
    metas = []
    for page in (0, 1):
        start = page * page_size + PAGE_HEADER
        magic, _, _, _, root, _, _, pages, transaction, _ = struct.unpack_from(META_LAYOUT, data, start)
        if magic == MAGIC:
            metas.append((transaction, root, pages))
    return page_size, *max(metas)[1:]


def space_usage(data):
    """Breaks down a file's bytes by what they're used for.

    Unused space counts as `padding` in a multi-page leaf, and as `gaps` in a single-page leaf.
    """
    page_size, root, page_count = newest_meta(data)
    parts = {"pairs": 0, "tree": 2 * page_size, "padding": 0, "gaps": 0}

    # Walk every reachable page. The meta pages, branch pages and leaf headers all count as `tree`.
    unvisited = [root]
    while unvisited:
        start = unvisited.pop() * page_size
        _, flags, count, overflow = struct.unpack_from(PAGE_HEADER_LAYOUT, data, start)
        headers = PAGE_HEADER + ELEMENT * count
        elements = range(start + PAGE_HEADER, start + headers, ELEMENT)
        unused = (overflow + 1) * page_size
        if flags & BRANCH_PAGE_FLAG:
            unvisited += [struct.unpack_from(BRANCH_ELEMENT_LAYOUT, data, element)[2] for element in elements]
            parts["tree"] += unused
            continue
        for element in elements:
            element_flags, key_offset, key_size, value_size = struct.unpack_from(LEAF_ELEMENT_LAYOUT, data, element)
            parts["pairs"] += key_size + value_size
            unused -= key_size + value_size
            value_start = element + key_offset + key_size
            # A bucket's value starts with its root page, or 0 if it's inline and so already counted.
            if element_flags & BUCKET_ELEMENT_FLAG and (bucket := struct.unpack_from("<Q", data, value_start)[0]):
                unvisited.append(bucket)
        parts["tree"] += headers
        parts["padding" if overflow else "gaps"] += unused - headers

    # Allocated pages that we didn't reach count as `free`, and the rest of the file as `reserved`.
    return parts | {
        "free": page_count * page_size - sum(parts.values()),
        "reserved": len(data) - page_count * page_size,
    }


def contents(data):
    """All keys and values of a file, by (bucket, key)."""
    page_size, root, _ = newest_meta(data)
    entries = {}

    def walk(page, path):
        """Collects the entries under the page at the start of `page`. `path` names the enclosing buckets."""
        _, flags, count, _ = struct.unpack_from(PAGE_HEADER_LAYOUT, page, 0)
        for index in range(count):
            element = PAGE_HEADER + ELEMENT * index
            if flags & BRANCH_PAGE_FLAG:
                walk(data[struct.unpack_from(BRANCH_ELEMENT_LAYOUT, page, element)[2] * page_size :], path)
                continue
            element_flags, key_offset, key_size, value_size = struct.unpack_from(LEAF_ELEMENT_LAYOUT, page, element)
            start = element + key_offset
            key = bytes(page[start : start + key_size])
            value = bytes(page[start + key_size : start + key_size + value_size])
            if not element_flags & BUCKET_ELEMENT_FLAG:
                entries[path + (key,)] = value
                continue
            # Descend into the bucket. An inline bucket's only leaf follows its header, inside the value.
            entries[path + (key,)] = b"(a bucket)"
            root = struct.unpack_from("<Q", value, 0)[0]
            walk(memoryview(value)[BUCKET_HEADER:] if root == 0 else data[root * page_size :], path + (key,))

    data = memoryview(data)
    walk(data[root * page_size :], ())
    return entries
