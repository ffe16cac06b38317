// GRPCMetadata.swift: parses and formats the header that carries a call's deadline.
//
// gRPC calls a request's header fields its metadata. Applications define most of them, but gRPC reserves the names that
// start with "grpc-". One of those tells the server when to give up:
//
//     grpc-timeout: 4999m      how long the caller will wait: up to eight digits and a unit
//
// It's a duration rather than a timestamp, so it works even if the two machines' clocks disagree.
//
// Fields that end in `-bin` contain base64-encoded bytes. etcd's clients don't send any, so we don't decode them.
//
// SHOWN BY  GRPCMetadataTests
// READ NEXT  GRPCStatus.swift

package import Bytes
internal import HTTP2Session

/// The `grpc-timeout` field.
package enum GRPCTimeout {
    /// The letter of each unit, and its length in nanoseconds.
    private static let units: [(letter: Character, nanoseconds: UInt64)] = [
        ("n", 1), ("u", 1_000), ("m", 1_000_000), ("S", 1_000_000_000), ("M", 60_000_000_000), ("H", 3_600_000_000_000),
    ]

    /// Returns the timeout in nanoseconds, or nil if the field is malformed.
    package static func parse(_ field: ByteView) -> UInt64? {
        // Expect one to eight digits, followed by a one-letter unit.
        guard field.count >= 2, field.count <= 9, let number = field.prefix(field.count - 1).decimal,
            let unit = units.first(where: { $0.letter.asciiValue == field[field.count - 1] })
        else { return nil }
        // 99,999,999 hours exceed 64 bits of nanoseconds. Any timeout that long is as good as none.
        let (product, overflow) = UInt64(number).multipliedReportingOverflow(by: unit.nanoseconds)
        return overflow ? UInt64.max >> 1 : product
    }

    /// Formats a timeout in the smallest unit for which eight digits are enough.
    package static func format(_ nanoseconds: UInt64) -> String {
        for (letter, unit) in units {
            // Round up, so that the server's deadline is not earlier than the client's.
            let number = nanoseconds / unit + (nanoseconds % unit == 0 ? 0 : 1)
            if number < 100_000_000 { return "\(number)\(letter)" }
        }
        return "99999999H"
    }
}
