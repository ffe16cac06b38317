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

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "wal.md"
PLAYER = "LogPlayer.swift"
FUNCTIONS = {"hasZeroSector": Stub("Sources/Storage/WriteAheadLog/Frame.swift", "return false")}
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
    "beginning of the file": Edit("(offset + $0)", "$0"),
    "only the last": Edit("piece in", "piece in piece.count == sectorBytes &&"),
}


SECTOR_BYTES = 512


def offset_near(random, sector):
    """Returns an offset that's usually at or next to the sector's start, where off-by-one errors show up."""
    distance = random.choice([0, 0, 0, -1, 1, -2, 2, random.randrange(SECTOR_BYTES)])
    return max(0, SECTOR_BYTES * sector + distance)


def ranges_to_zero(random, record, sector):
    """Returns ranges of offsets that roughly cover the record's part of a sector."""
    start = max(record.start, offset_near(random, sector))
    end = min(record.stop, offset_near(random, sector + 1))
    zeros = range(start, end)

    # Sometimes spare one byte in the middle.
    spared = random.choice([len(zeros), len(zeros), random.randint(0, len(zeros))])
    return [part for part in (zeros[:spared], zeros[spared + 1 :]) if part]


def sectors_of(offsets):
    return {offset // SECTOR_BYTES for offset in offsets}


def random_record(random):
    """A record is torn if, and only if, its part of some sector is all zeros."""
    first_sector = random.choice([0, 1, 2, 7, 1000])
    last_sector = first_sector + random.choice([0, 1, 1, 2, 3, 12])
    start, end = sorted([offset_near(random, first_sector), offset_near(random, last_sector)])
    record = range(start, end)
    yield f"record {start} {end}"

    nonzero_offsets = set(record)
    for sector in random.choices(range(first_sector - 1, last_sector + 1), k=random.randint(1, 2)):
        for zeros in ranges_to_zero(random, record, sector):
            nonzero_offsets -= set(zeros)
            yield f"zeros {zeros.start} {zeros.stop}"

    expected = "corrupt" if sectors_of(nonzero_offsets) == sectors_of(record) else "torn"
    yield f"classify => {expected}"


RANDOM = {workloads.cases(random_record, 1500): 1}
