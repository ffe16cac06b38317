// Poison.swift: making a stale view fail loudly in tests.
//
// A view that outlives its bytes usually keeps working, because they stay where they were until something else needs
// the memory. The bug passes every test, and then corrupts data under load. AddressSanitizer can't see it either, since
// we reuse most buffers and pages ourselves instead of freeing them.
//
// In a debug build with POISON_STALE_VIEWS=1 in the environment, as in Tests/run.sh, an owner overwrites its bytes with
// a recognizable pattern as soon as their views expire:
//
//     ByteBuffer       when bytes are consumed, truncated, moved or freed
//     ByteSlice        when the last slice of a block goes away
//     PageMemory       when a dirty page is dropped
//     BoltFile         when a page of a simulated file becomes reusable. A real file is never touched.
//     elsewhere        a key removed from a KeyArena, a cleared HeaderList, and a socket's read buffer
//
// Copying or comparing a poisoned view, or passing it to a system call, stops the process with a backtrace. That also
// keeps it from being written to a file. Other reads, such as a single byte, just return garbage.
//
// This can't catch everything. Once the memory has been reused, a stale view shows the new bytes instead of poison. And
// we only detect a view that is at least four bytes long and poisoned from start to end.
//
// SHOWN BY   PoisonTests
// READ NEXT  RecordCursor.swift, for writing trace records.

internal import CChecksum

public enum Poison {
    #if DEBUG
        // SAFETY: a variable's value is a C string, so it has at least one byte.
        public static let isOn = unsafe getenv("POISON_STALE_VIEWS")?.pointee == CChar(UInt8(ascii: "1"))
    #else
        /// A constant, so the optimizer removes every check from the release build.
        @inlinable public static var isOn: Bool { false }
    #endif

    /// Repeats every eight addresses. A single repeated byte would be too likely to turn up in test data.
    private static var pattern: UInt64 { 0xFEC1_DEAD_F5B7_C0DB }
    /// A shorter view could match the pattern by chance.
    private static var shortestDetected: Int { 4 }

    /// The eight bytes of the pattern that start at this address, as a little-endian number.
    private static func word(at address: UnsafeRawPointer) -> UInt64 {
        let shift = 8 * (UInt(bitPattern: address) % 8)
        return pattern >> shift | pattern << (64 - shift)
    }

    /// Poisons bytes whose views have just expired. The caller must own them, and they must be on the heap.
    @inlinable @unsafe
    public static func fill(_ start: UnsafeMutableRawPointer, count: Int) {
        if isOn { unsafe overwrite(start, count: count) }
    }

    /// Writes the pattern eight bytes at a time, and then the remainder byte by byte.
    @usableFromInline @inline(never) @unsafe
    static func overwrite(_ start: UnsafeMutableRawPointer, count: Int) {
        let patternWord = unsafe word(at: start).littleEndian
        for index in 0..<count / 8 {
            unsafe start.storeBytes(of: patternWord, toByteOffset: 8 &* index, as: UInt64.self)
        }
        for offset in count / 8 * 8..<count {
            let byte = unsafe UInt8(truncatingIfNeeded: word(at: start + offset))
            unsafe start.storeBytes(of: byte, toByteOffset: offset, as: UInt8.self)
        }
    }

    /// Stops the process if the whole view is poison and at least `shortestDetected` bytes long.
    @inlinable
    static func check(_ view: ByteView) {
        if isOn { trapIfPoisoned(view) }
    }

    @usableFromInline @inline(never)
    static func trapIfPoisoned(_ view: ByteView) {
        guard view.count >= shortestDetected else { return }
        for offset in 0..<view.count {
            // SAFETY: the address is only used as a number.
            if unsafe view[offset] != UInt8(truncatingIfNeeded: word(at: view.start + offset)) { return }
        }
        fatalError("Bytes-V1: a stale ByteView was used after its owner released the bytes (see Poison.swift)")
    }
}
