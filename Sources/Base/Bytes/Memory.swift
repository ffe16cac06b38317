// Memory.swift: the libc function for comparing bytes.
//
// libc uses the widest vector instructions that the processor has, so it is faster than a loop in Swift. A search in
// the B+tree spends most of its time comparing keys.

internal import CChecksum

/// `memcmp`: negative, zero or positive, in the order of unsigned bytes.
@usableFromInline @unsafe
func compareMemory(_ left: UnsafeRawPointer, _ right: UnsafeRawPointer, _ count: Int) -> Int32 {
    if Poison.isOn {
        unsafe Poison.trapIfPoisoned(ByteView(unsafeStart: left, count: count))
        unsafe Poison.trapIfPoisoned(ByteView(unsafeStart: right, count: count))
    }
    return unsafe memcmp(left, right, count)
}
