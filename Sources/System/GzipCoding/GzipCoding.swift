// GzipCoding.swift: gzip compression with a limit on the decompressed size.
//
// gRPC clients can compress their messages (`grpc-encoding: gzip`), which we support by wrapping zlib. gzip shrinks a
// run of zeros to a thousandth of its size, so a malicious client could exhaust the server's memory with a small
// message, known as a decompression bomb. To prevent that, decompression throws as soon as its output exceeds a limit.
//
// COST     Compression runs at 30 to 60 MB/s at level 6, and decompression at 300 MB/s. That only pays off on a slow
//          network, so the server only compresses responses for clients that compress their requests.

package import Bytes
internal import CZlib

package enum GzipError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The data is corrupt or isn't gzip.
    case malformed
    /// The data ends too early.
    case truncated
    /// The decompressed data is larger than `limit` bytes.
    case tooLarge(limit: Int)

    package var description: String {
        switch self {
        case .malformed: "these bytes are not gzip, or they are corrupt"
        case .truncated: "the gzip data ends in the middle"
        case .tooLarge(let limit): "the gzip data holds more than the limit of \(limit) bytes"
        }
    }
}

/// The gzip format (RFC 1952).
package enum Gzip {
    /// How much output space we give zlib per call.
    private static let chunkBytes = 16 * 1024

    /// Appends the compressed `bytes` to `output`. `level` is 1 (fastest) to 9 (smallest).
    package static func compress(_ bytes: ByteView, into output: inout ByteBuffer, level: Int = 6) {
        var stream = unsafe z_stream()
        // SAFETY: the stream is initialized here and freed by `defer`. zlib uses only the memory ranges set below.
        let initStatus = unsafe zlib_deflate_init_gzip(&stream, Int32(level))
        precondition(initStatus == Z_OK, "zlib could not start to compress: error \(initStatus)")
        defer { _ = unsafe deflateEnd(&stream) }
        unsafe bytes.withUnsafeBytes { source in
            unsafe stream.next_in = UnsafeMutablePointer(mutating: source.bindMemory(to: UInt8.self).baseAddress)
            unsafe stream.avail_in = UInt32(source.count)
            // SAFETY: zlib writes only to the `space` that it is given.
            var status = Z_OK
            // zlib has all the input, and returns Z_OK for as long as it needs more output space.
            while status == Z_OK {
                unsafe output.appendUnsafely(upTo: chunkBytes) { space in
                    unsafe stream.next_out = space.bindMemory(to: UInt8.self).baseAddress
                    unsafe stream.avail_out = UInt32(space.count)
                    status = unsafe deflate(&stream, Z_FINISH)
                    return unsafe space.count - Int(stream.avail_out)
                }
            }
            precondition(status == Z_STREAM_END, "zlib could not compress all bytes: error \(status)")
        }
    }

    /// Decompresses `bytes` and appends the result to `output`. Throws if the result is larger than `limit` bytes. If
    /// the data consists of several gzip members, their contents are concatenated, as RFC 1952 requires.
    package static func decompress(
        _ bytes: ByteView, into output: inout ByteBuffer, limit: Int
    ) throws(GzipError) {
        var stream = unsafe z_stream()
        // SAFETY: as above.
        let initStatus = unsafe zlib_inflate_init_gzip(&stream)
        precondition(initStatus == Z_OK, "zlib could not start to decompress: error \(initStatus)")
        defer { _ = unsafe inflateEnd(&stream) }
        let failure: GzipError? = unsafe bytes.withUnsafeBytes { source in
            unsafe stream.next_in = UnsafeMutablePointer(mutating: source.bindMemory(to: UInt8.self).baseAddress)
            unsafe stream.avail_in = UInt32(source.count)
            var total = 0
            while true {
                // Allow one byte more than the limit, in order to detect that it is exceeded.
                let space = min(chunkBytes, limit - total + 1)
                // SAFETY: zlib writes only to the `target` that it is given, and returns how many bytes are unused.
                var status = Z_OK
                unsafe output.appendUnsafely(upTo: space) { target in
                    unsafe stream.next_out = target.bindMemory(to: UInt8.self).baseAddress
                    unsafe stream.avail_out = UInt32(space)
                    status = unsafe inflate(&stream, Z_NO_FLUSH)
                    return unsafe space - Int(stream.avail_out)
                }
                total += unsafe space - Int(stream.avail_out)
                if total > limit { return .tooLarge(limit: limit) }
                // SAFETY: reads the counters of our own stream.
                switch status {
                case Z_STREAM_END:
                    // A gzip member has ended. Any remaining input must be another one.
                    if unsafe stream.avail_in == 0 { return nil }
                    if unsafe inflateReset(&stream) != Z_OK { return .malformed }
                // If zlib has output space but can't continue, the input ended in the middle of a member.
                case Z_OK: if unsafe stream.avail_in == 0, unsafe stream.avail_out > 0 { return .truncated }
                case Z_BUF_ERROR: return .truncated
                default: return .malformed
                }
            }
        }
        if let failure { throw failure }
    }
}
