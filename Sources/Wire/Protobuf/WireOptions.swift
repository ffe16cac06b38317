// WireOptions.swift: where protobuf decoders disagree, and which side to take.
//
// All members must read a log entry the same way, but they may not use the same decoder. Go etcd switched to another
// protobuf library in 3.7. The two agree about everything that an encoder normally writes, but not about odd input:
//
//     input                                         etcd 3.5 and 3.6        etcd 3.7
//     a known field with the wrong wire type        an error                an unknown field
//     a string that isn't UTF-8                     accepted                an error
//     an oversized number or field number           mostly accepted         an error
//     the same message twice in a `oneof`           the last one counts     the two are merged
//     a `range_end` that's present but empty        a range without end     a single key
//
// By default we read like 3.5, apart from the last row, where 3.5.37 and 3.6.18 have switched to a single key too.
// We're more lenient with what's already in the log, which we have to apply whoever wrote it, and stricter with what
// we're about to put there (Apply/Command.swift).
//
// READ NEXT  WireMessage.swift

/// Changes what a `WireReader` accepts.
@frozen
public struct WireOptions: OptionSet, Sendable {
    public let rawValue: UInt8

    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Treats a field with the wrong wire type as an unknown field.
    @inlinable public static var skipsWrongWireTypes: Self { Self(rawValue: 1) }
    /// Rejects a string that isn't valid UTF-8. This has no effect on views.
    @inlinable public static var requiresUTF8: Self { Self(rawValue: 2) }
    /// Rejects what another decoder might read differently: oversized numbers, a repeated `oneof` message, empty bytes,
    /// and unknown fields, since it might know them. This only works for views without strings.
    @inlinable public static var requiresPlainEncoding: Self { Self(rawValue: 4) }
}

extension WireReader {
    /// A tag or a length that takes more bytes than this is padded or oversized, at least in a request.
    @inlinable static var longestPlainVarint: Int { 4 }

    /// Calls `merge`, which reads fields until the end of the message. With `skipsWrongWireTypes`, it skips a field
    /// that `merge` rejects for its wire type, and calls `merge` again for the rest.
    @inlinable @inline(__always)
    mutating func readFields(with merge: (inout WireReader) throws(WireError) -> Void) throws(WireError) {
        while true {
            do throws(WireError) { return try merge(&self) } catch { try skipField(causing: error) }
        }
    }

    /// Skips the field whose tag was just read, if the options allow it. Otherwise, rethrows the error.
    @usableFromInline @inline(never)
    mutating func skipField(causing error: WireError) throws(WireError) {
        // A nested message skips its own fields, so this error can only be about one of ours.
        guard options.contains(.skipsWrongWireTypes), case .wrongWireType(let type, _) = error.kind else { throw error }
        try skip(WireField(number: error.field, wireType: type, offset: error.offset))
    }

    /// Throws if only plain encodings are allowed. Call it on finding something unusual at `offset`.
    @inlinable
    func checkUnusual(at offset: Int) throws(WireError) {
        if options.contains(.requiresPlainEncoding) { throw WireError(.unusualEncoding, at: offset) }
    }
}
