// ReplyParts.swift: a long message that has to be in memory as a whole.
//
// Ranges can be read again, but a list of all leases cannot, and JSON needs its whole message. In one buffer, all of it
// would be copied whenever the buffer grows, and each copy would delay other requests. Instead, it is a list of parts of
// about 256 KB. The sender takes them one by one, as fast as the client reads.
//
// READ NEXT  Costs.swift: what a write will cost.

package import Bytes
import Work

/// A completed part of a response.
package final class ReplyPart {
    package let bytes: ByteBuffer

    fileprivate init(_ bytes: consuming ByteBuffer) { self.bytes = bytes }
}

/// A response, or the part of it that is written and not taken yet.
package final class ReplyParts {
    /// The approximate size of one part.
    private static let partBytes = threshold(256 << 10, atLeast: 16)

    /// The last part. The response is appended to it.
    package var bytes = ByteBuffer()
    /// The completed parts. The first `taken` of them have been taken and are nil.
    private var full: [ReplyPart?] = []
    private var taken = 0
    private var fullBytes = 0

    package init() {}

    /// Splits a copy of a message into parts.
    package init(copying message: ByteView) {
        for start in stride(from: 0, to: message.count, by: Self.partBytes) {
            bytes.append(message[start..<min(start + Self.partBytes, message.count)])
            endPart()
        }
    }

    /// The size of everything that is left to take.
    package var byteCount: Int { fullBytes + bytes.count }

    // MARK: Writing

    /// Begins a new part if the last one is large enough.
    package func endPart() {
        guard bytes.count >= Self.partBytes else { return }
        let size = bytes.count
        closePart()
        // The next part will probably be about as large.
        bytes.reserve(min(size + size / 4, 8 * Self.partBytes))
    }

    private func closePart() {
        if !bytes.isEmpty { add(ReplyPart(exchange(&bytes, with: ByteBuffer()))) }
    }

    private func add(_ part: ReplyPart) {
        fullBytes += part.bytes.count
        full.append(part)
    }

    // MARK: Taking

    /// Returns the next part of a finished response, or nil if all parts have been taken.
    package func takePart() -> ReplyPart? {
        if taken < full.count {
            defer { taken += 1 }
            fullBytes -= full[taken]?.bytes.count ?? 0
            return full[taken].take()
        }
        return bytes.isEmpty ? nil : ReplyPart(exchange(&bytes, with: ByteBuffer()))
    }

    /// Appends the whole finished response. Only for short ones.
    package func takeAll(into buffer: inout ByteBuffer) {
        while taken < full.count, let part = takePart() { buffer.append(part.bytes.view) }
        buffer.append(bytes.view)
        bytes.removeAll()
    }
}
