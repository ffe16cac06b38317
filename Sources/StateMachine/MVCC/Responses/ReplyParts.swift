// ReplyParts.swift: buffering a long message that has to be held in memory in full.
//
// The store never buffers a long range response, because it can read the range twice: once to measure it and once to
// send it (Response.swift). That doesn't work for the list of all leases, or for a message that's converted to JSON.
//
// If we built such a message in a single buffer, we'd copy all of it every time the buffer grew, and each copy would
// hold up other requests. Instead, we build it as a list of parts of about 256 KB each. The sender then takes them one
// at a time, as fast as the client reads them.
//
// READ NEXT  Costs.swift: estimating the cost of a write.

package import Bytes
package import Work

/// A completed part of a response.
package final class ReplyPart {
    package let bytes: ByteBuffer

    fileprivate init(_ bytes: consuming ByteBuffer) { self.bytes = bytes }
}

/// A response stored as a queue of parts. The writer appends to `bytes` and calls `endPart` regularly. Once the
/// response is complete, the sender takes parts from the front.
package final class ReplyParts {
    /// The approximate size of one part.
    private static let partBytes = threshold(256 << 10, atLeast: 16)
    private static let shortBytes = threshold(128 << 10, atLeast: 512)

    /// The part that's currently being written.
    package var bytes = ByteBuffer()
    /// The completed parts. The first `taken` have been handed out, and are nil so that their memory can be freed.
    private var full: [ReplyPart?] = []
    private var taken = 0
    private var fullBytes = 0
    /// Whether `takeNext` has already reported the response's size.
    private var isAnnounced = false

    package init() {}

    /// Splits a copy of a message into parts.
    package init(copying message: ByteView) {
        for start in stride(from: 0, to: message.count, by: Self.partBytes) {
            bytes.append(message[start..<min(start + Self.partBytes, message.count)])
            endPart()
        }
    }

    /// Whether what's left is small enough to send all at once.
    package var isShort: Bool { byteCount <= Self.shortBytes }

    /// The number of bytes that haven't been taken yet.
    package var byteCount: Int { fullBytes + bytes.count }

    // MARK: Writing

    /// Starts a new part if the current one is full. A part can overshoot by whatever was appended since the last call.
    package func endPart() {
        guard bytes.count >= Self.partBytes else { return }
        let size = bytes.count
        fullBytes += size
        full.append(takeLastPart())

        // The next part will probably be about the same size, so reserve room now to avoid copying it as it grows.
        bytes.reserve(min(size + size / 4, 8 * Self.partBytes))
    }

    /// Inserts bytes at the start of the response. Must be called before any part has been taken.
    package func prepend(_ start: ByteSlice) {
        var part = ByteBuffer()
        part.append(start)
        fullBytes += start.count
        full.insert(ReplyPart(part), at: 0)
    }

    /// Moves `bytes` into a part without copying, leaving an empty buffer behind.
    private func takeLastPart() -> ReplyPart { ReplyPart(exchange(&bytes, with: ByteBuffer())) }

    // MARK: Taking

    /// Returns the next part of a finished response, or nil if all parts have been taken.
    package func takePart() -> ReplyPart? {
        if taken < full.count {
            let part = full[taken].take()
            taken += 1
            fullBytes -= part?.bytes.count ?? 0
            return part
        }
        return bytes.isEmpty ? nil : takeLastPart()
    }

    /// Appends the next piece of a finished response to `buffer`, following the same protocol as `Response`. A short
    /// response takes a single call. For a long one, the first call only reports the size, and each later call appends
    /// one part.
    package func takeNext(_ budget: inout Budget, into buffer: inout ByteBuffer) -> SliceOutput {
        let start = buffer.count
        defer { budget.spend(bytes: buffer.count - start) }
        if isShort, !isAnnounced {
            takeAll(into: &buffer)
            return .whole
        }
        if !isAnnounced {
            isAnnounced = true
            let largestPart = full.reduce(bytes.count) { max($0, $1?.bytes.count ?? 0) }
            return .size(byteCount, excess: largestPart)
        }
        if let part = takePart() { buffer.append(part.bytes.view) }
        return .piece(isLast: byteCount == 0)
    }

    /// Appends all of a finished response at once. Only use it for short responses, since it can't pause.
    package func takeAll(into buffer: inout ByteBuffer) {
        while taken < full.count, let part = takePart() { buffer.append(part.bytes.view) }
        buffer.append(bytes.view)
        bytes.removeAll()
    }
}
