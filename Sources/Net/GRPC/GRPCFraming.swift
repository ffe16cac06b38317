// GRPCFraming.swift: how messages are separated within a body.
//
// The body of an HTTP request is a sequence of bytes without any structure. To mark where a message ends, gRPC puts
// five bytes before it:
//
//     0            1                     5                    5 + n
//     +------------+---------------------+--------------------+
//     | compressed?| length n, big-endian| message            |
//     +------------+---------------------+--------------------+
//
// Usually, a DATA frame contains exactly one message. The handler then reads it directly from the receive buffer,
// without a copy. Only messages that are split across frames are collected in a buffer.
//
// An oversized message is rejected as soon as its length arrives, before any of it is stored. For a compressed message,
// the limit also applies after decompression, because a kilobyte of gzip can expand to a megabyte.
//
// Errors have the same text as in the official gRPC libraries, because etcd's clients compare them.
//
// SHOWN BY  GRPCFramingTests
// READ NEXT  GRPCMetadata.swift

package import Bytes
internal import GzipCoding
internal import HTTP2Session

/// The size of a message's prefix: the compression flag and the 32-bit length.
private let prefixBytes = 5

/// How messages are compressed.
package enum GRPCEncoding: Sendable {
    /// Not compressed.
    case identity
    case gzip

    /// Parses a `grpc-encoding` field. Returns nil for an unsupported encoding.
    package init?(_ field: ByteView?) {
        guard let field, !field.isEmpty, !field.equals("identity") else {
            self = .identity
            return
        }
        guard field.equals("gzip") else { return nil }
        self = .gzip
    }
}

/// Extracts the messages from a body that arrives in parts.
package struct GRPCDeframer: ~Copyable {
    /// How much we allocate up front for a split message. Beyond that, the buffer only grows as bytes arrive.
    private static let maxPreallocatedBytes = 64 * 1024

    private let limit: Int
    private let encoding: GRPCEncoding
    /// The incomplete message received so far, including its prefix.
    private var partial = ByteBuffer()
    /// The size that `partial` has to reach: first just the prefix, then the prefix and the message.
    private var targetBytes = prefixBytes

    /// `limit` is the maximum size of a message after decompression, in bytes.
    package init(limit: Int, encoding: GRPCEncoding) {
        self.limit = limit
        self.encoding = encoding
    }

    /// The size of the incomplete message that is stored.
    package var heldBytes: Int { partial.count }

    /// The size that this message will have. Nil until its prefix is complete.
    var expectedBytes: Int? { partial.count >= prefixBytes ? targetBytes - prefixBytes : nil }

    /// Whether the received bytes end in the middle of a message.
    package var isMidMessage: Bool { !partial.isEmpty }

    /// If `bytes` consists of exactly one uncompressed message, returns that message. This is the case for nearly all
    /// requests.
    package func single(in bytes: ByteView) -> ByteView? {
        guard bytes.count >= prefixBytes, bytes[0] == 0, partial.isEmpty, bytes.count - prefixBytes <= limit,
            Int(bytes.bigEndian(at: 1, as: UInt32.self)) == bytes.count - prefixBytes
        else { return nil }
        return bytes.dropFirst(prefixBytes)
    }

    /// Processes `bytes` and calls `body` for each complete message. The message is valid until `body` returns. If
    /// `body` returns false, the rest of the bytes is discarded.
    package mutating func take(_ bytes: ByteView, _ body: (ByteView) -> Bool) throws(GRPCStatus) {
        var rest = bytes
        while true {
            if partial.isEmpty {
                // The common case: the complete message is in `rest`.
                guard rest.count >= prefixBytes else { break }
                let length = try messageLength(rest)
                guard rest.count - prefixBytes >= length else { break }
                let isCompressed = rest[0] == 1
                let message = rest[prefixBytes..<(prefixBytes + length)]
                rest = rest.dropFirst(prefixBytes + length)
                guard try deliver(message, isCompressed: isCompressed, body) else { return }
            } else {
                // Continue a split message. Once its prefix is complete, we know how much more to wait for.
                let part = rest.prefix(min(rest.count, targetBytes - partial.count))
                partial.append(part)
                rest = rest.dropFirst(part.count)
                guard partial.count == targetBytes else { return }
                if targetBytes == prefixBytes {
                    targetBytes = prefixBytes + (try messageLength(partial.view))
                    if targetBytes > prefixBytes { continue }
                }

                // The message is complete. Reset the buffer for the next one, and deliver it.
                let framed = partial.slice()
                partial = ByteBuffer()
                targetBytes = prefixBytes
                guard try deliver(framed.view.dropFirst(prefixBytes), isCompressed: framed[0] == 1, body) else {
                    return
                }
            }
        }

        // Keep the start of an incomplete message for the next call.
        guard !rest.isEmpty else { return }
        targetBytes = rest.count >= prefixBytes ? prefixBytes + (try messageLength(rest)) : prefixBytes
        partial.reserve(min(targetBytes, Self.maxPreallocatedBytes))
        partial.append(rest)
    }

    /// Validates the prefix at the start of `head` and returns the length it announces.
    private func messageLength(_ head: ByteView) throws(GRPCStatus) -> Int {
        guard head[0] <= 1 else {
            throw GRPCStatus(.internal, "grpc: received unexpected payload format \(head[0])")
        }
        if head[0] == 1, encoding == .identity {
            throw GRPCStatus(.internal, "grpc: compressed flag set with identity or empty encoding")
        }
        let length = Int(head.bigEndian(at: 1, as: UInt32.self))
        if length > limit {
            throw GRPCStatus(.resourceExhausted, "grpc: received message larger than max (\(length) vs. \(limit))")
        }
        return length
    }

    /// Decompresses the message if necessary, passes it to `body` and returns that closure's result.
    private func deliver(
        _ message: ByteView, isCompressed: Bool, _ body: (ByteView) -> Bool
    ) throws(GRPCStatus) -> Bool {
        guard isCompressed else { return body(message) }
        var plain = ByteBuffer()
        do throws(GzipError) {
            try Gzip.decompress(message, into: &plain, limit: limit)
        } catch {
            if case .tooLarge = error {
                throw GRPCStatus(
                    .resourceExhausted,
                    "grpc: received message after decompression larger than max (\(limit + 1) vs. \(limit))")
            }
            throw GRPCStatus(.internal, "grpc: failed to decompress the received message: \(error)")
        }
        let slice = plain.slice()
        return body(slice.view)
    }
}

/// Writes messages with their five-byte prefix.
package enum GRPCFramer {
    /// Larger messages are sent uncompressed, because zlib would need more than 5 ms.
    private static let maxCompressibleBytes = 128 * 1024

    /// Appends a message, which `write` produces. Returns its size before compression. Throws and appends nothing if
    /// its length does not fit into the prefix.
    @discardableResult
    package static func write(
        into output: inout ByteBuffer, encoding: GRPCEncoding = .identity, _ write: (inout ByteBuffer) -> Void
    ) throws(GRPCStatus) -> Int {
        // We don't know the length yet, so start with a placeholder prefix: uncompressed and empty.
        let start = output.count
        output.append(0)
        let lengthOffset = output.count
        output.append(bigEndian: UInt32(0))

        // An uncompressed message goes straight into the output, but gzip needs a temporary copy to read from.
        var plainLength: Int?
        if encoding == .gzip {
            var plain = ByteBuffer(capacity: 256)
            write(&plain)
            plainLength = plain.count
            if plain.count <= maxCompressibleBytes {
                output.overwrite(bigEndian: UInt8(1), at: start)
                Gzip.compress(plain.view, into: &output)
            } else {
                output.append(plain.view)
            }
        } else {
            write(&output)
        }

        // Fill in the length, which counts everything after its own four bytes.
        let length = output.count - lengthOffset - 4
        do throws(GRPCStatus) {
            output.overwrite(bigEndian: try prefixLength(length), at: lengthOffset)
        } catch {
            output.truncate(to: start)
            throw error
        }
        return plainLength ?? length
    }

    /// The length as the prefix stores it. Throws if it does not fit into four bytes.
    package static func prefixLength(_ bytes: Int) throws(GRPCStatus) -> UInt32 {
        guard let length = UInt32(exactly: bytes) else {
            throw GRPCStatus(.resourceExhausted, "grpc: message too large (\(bytes) bytes)")
        }
        return length
    }
}
