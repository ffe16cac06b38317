// ByteInsertion.swift: inserting a length in front of bytes that were already written.
//
// A protobuf message is preceded by its length. If the whole message exists as a value, BackwardWriter.swift writes it
// in one pass. The response to a transaction is different: it grows while the transaction runs, and each of its read
// operations appends results directly from the store's pages. The length of a part is known only when the part is
// complete, so the part is written first and then moved up by the one to five bytes that its length takes:
//
//     ... | part part part |          insert(varint: 14, at: the offset of the part)
//     ... | 0e | part part part |
//
// COST     Moving the part, at about 10 GB per second, once per level of nesting.
// READ NEXT  ShortBytes.swift.

extension ByteBuffer {
    /// Inserts bytes at `position`, an offset from the first readable byte. The view must not point into this buffer.
    public mutating func insert(_ bytes: ByteView, at position: Int) {
        precondition(position >= 0 && position <= count, "Bytes-B1: inserting outside the buffer")
        reserve(bytes.count)
        guard bytes.count > 0 else { return }
        // SAFETY: reserve made space after the readable bytes, so the moved bytes stay inside the block. copyMemory
        // allows overlap. The view is of other memory.
        unsafe (base + head + position + bytes.count).copyMemory(
            from: base + head + position, byteCount: count - position)
        unsafe (base + head + position).copyMemory(from: bytes.start, byteCount: bytes.count)
        tail += bytes.count
    }

    /// Inserts a number as a varint: seven bits per byte, with the top bit set on all but the last (Varint.swift).
    public mutating func insert(varint number: UInt64, at position: Int) {
        var bytes = ShortBytes()
        var rest = number
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
        bytes.withView { insert($0, at: position) }
    }
}
