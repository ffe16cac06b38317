// Bytes.swift: one type for each way to own bytes. START HERE.
//
// A database spends most of its time moving bytes: from a socket into a request, from there into the log, the store
// and the replies. Swift's `[UInt8]` would copy them, or at least count references, at each of these steps. This module
// has one type for each kind of ownership instead, so that most steps copy nothing:
//
//     ByteView      borrowed, read only      an address and a length; someone else keeps the memory alive
//     ByteSlice     shared, never changes    a part of a reference-counted block; keep it as long as you like
//     ByteBuffer    owned, grows             append at the end, consume at the beginning
//     ByteCursor    reads a view             numbers and byte runs in order, with an error at the first bad byte
//
// There are also types for special cases: memory that never moves (StableBytes, PageMemory), and a fast way to write
// the events of a trace (RecordCursor). The remaining files encode numbers as bytes (Varint) and text (Decimal, Hex),
// and compute checksums and hashes (Checksum, Fingerprint).
//
// This is also the place for unsafe code. Only this module, Containers and the wrappers of C libraries, in
// Sources/System and Visualizer/Drawing/Graphviz, may use pointers. All other modules use the types above, which check every
// access in release builds too.
//
// NOTATION. The head comments of all modules use the same labels. RULES lists what must always hold. Each rule has a
// name, such as Bytes-V1, by which other comments and error messages refer to it. COST estimates the most frequent
// operations, and SHOWN BY names the tests. A comment that begins with SAFETY explains why unsafe code is correct.
//
// READ NEXT  ByteView.swift. Each file then names the next one.
