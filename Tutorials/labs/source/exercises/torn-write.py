"""# Recognize a torn write

While starting up, a member has found a record with a bad checksum in its write-ahead log (WAL). Return true if this
could be a torn write, one that was interrupted by a power failure. The member may then discard the record. If you
return false, it reports corruption and refuses to start.

The file was filled with zeros before the write. A disk writes each 512-byte sector either completely or not at all, and
sectors start at file offsets that are multiples of 512. A record can start and end anywhere within a sector.

You can use:

    body.count, body[i]            the record's bytes, indexed from 0
    body[i..<j].isAllZero          also true for an empty range
    offset                         the file offset of body[0]
    sectorBytes, min(a, b), a % b
"""

from labs.source import workloads

CHAPTER = "wal.md"
PLAYER = "LogPlayer.swift"
FUNCTIONS = {"hasZeroSector": ("Sources/Storage/WriteAheadLog/Frame.swift", "return false")}
HINTS = [
    "Split the body at sector boundaries. The record is torn if any one piece is all zeros.",
    "The first piece is at most `sectorBytes - offset % sectorBytes` bytes long, and the last one stops at the end of "
    "the body.",
]
PROMISES = """
# A member starts after a power failure that has left one sector unwritten.
record 512 2048
zeros 1024 1536
classify => torn

# A record that was written completely is never removed, even if some of its bytes are zero.
record 512 1536
zeros 1025 1536
classify => corrupt

# Sectors are counted from the beginning of the file, and not from the beginning of the record.
record 200 2000
zeros 712 1224
classify => corrupt
zeros 512 1024
classify => torn

# The missing sector may contain only the last or the first bytes of the record.
record 200 1040
zeros 1024 1040
classify => torn
record 1000 2000
zeros 1000 1024
classify => torn
"""
OTHER_STYLE = {
    "hasZeroSector": """
    let sectors = Dictionary(grouping: 0..<body.count) { (offset + $0) / sectorBytes }
    return sectors.values.contains { piece in piece.allSatisfy { body[$0] == 0 } }"""
}
MISTAKES = {
    "beginning of the file": ("(offset + $0)", "$0"),
    "only the last": ("piece in", "piece in piece.count == sectorBytes &&"),
}


def random_record(random):
    """A record is torn if, and only if, its part of some sector is all zeros."""

    def near_boundary(sector):
        return max(0, 512 * sector + random.choice([0, 0, 0, -1, 1, -2, 2, random.randrange(512)]))

    first = random.choice([0, 1, 2, 7, 1000])
    count = random.choice([0, 1, 1, 2, 3, 12])
    start, end = sorted([near_boundary(first), near_boundary(first + count)])
    written = set(range(start, end))
    yield f"record {start} {end}"
    for sector in random.choices(range(first - 1, first + count + 1), k=random.randint(1, 2)):
        zeros = range(max(start, near_boundary(sector)), min(end, near_boundary(sector + 1)))
        # Sometimes one byte in the middle isn't zero.
        gap = random.choice([len(zeros), len(zeros), random.randint(0, len(zeros))])
        for part in filter(None, [zeros[:gap], zeros[gap + 1 :]]):
            written -= set(part)
            yield f"zeros {part.start} {part.stop}"
    is_torn = {offset // 512 for offset in written} != {offset // 512 for offset in range(start, end)}
    yield f"classify => {'torn' if is_torn else 'corrupt'}"


RANDOM = {workloads.cases(random_record, 1500): 1}
