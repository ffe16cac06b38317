// Bytes.swift: borrowed, shared and owned bytes, for moving data without copying it. START HERE.
//
// A database spends most of its time moving bytes: from a socket into a request, and from there into the write-ahead
// log (WAL), the store and the responses. Swift's `[UInt8]` would copy them, or at least update a reference count, at
// every step. This module has a type for each kind of ownership instead, so most steps copy nothing:
//
//     ByteView      borrowed, read-only    a pointer and a length; someone else keeps the memory alive
//     ByteSlice     shared, immutable      part of a reference-counted block; keep it as long as you like
//     ByteBuffer    owned, growable        append at the back, consume from the front
//     ByteCursor    parses a view          reads numbers and byte strings in order, and fails at the first bad byte
//
// A few more types cover special cases, such as memory that never moves (StableBytes, PageMemory) and writing trace
// events quickly (RecordCursor). Other files encode numbers as bytes (Varint) or text (Decimal, Hex), and compute
// checksums and hashes (Checksum, Fingerprint).
//
// We keep unsafe code to a few modules. Apart from two test harnesses, pointers are only allowed here, in Containers,
// in EmbeddedFiles and in the C library wrappers (Sources/System and Visualizer/System/Graphviz). Everything else uses
// the types above, which bounds-check every access, even in release builds.
//
// File headers use the same labels throughout the project. RULES lists invariants, each with a name such as Bytes-V1
// that comments and error messages can cite. COST estimates the cost of frequent operations, and SHOWN BY names the
// tests. A comment that starts with SAFETY explains why a piece of unsafe code is correct.
//
// READ NEXT  ByteView.swift. From there, each file points to the next.
