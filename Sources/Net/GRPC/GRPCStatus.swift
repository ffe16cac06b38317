// GRPCStatus.swift: the result of a call.
//
// The HTTP status of a gRPC response is always 200. Whether the call itself succeeded is known only at its end, so its
// status follows the messages, in the trailers:
//
//     grpc-status: 5
//     grpc-message: etcdserver: requested lease not found
//
// A header field cannot contain arbitrary text. In the message, the percent sign and all characters other than
// printable ASCII are written as %XX. When decoding, a malformed escape is kept as it is.
//
// SHOWN BY  GRPCStatusTests
// READ NEXT  LocalCall.swift

package import Bytes
package import HTTP

/// The status codes of gRPC, with their numbers in the protocol.
package enum GRPCCode: Int, Sendable, CaseIterable {
    case ok = 0
    /// The client cancelled the call.
    case cancelled = 1
    /// An error for which there is no better code.
    case unknown = 2
    /// The request is invalid, whatever the state of the server.
    case invalidArgument = 3
    /// The deadline passed before the call was complete.
    case deadlineExceeded = 4
    case notFound = 5
    case alreadyExists = 6
    /// The client is authenticated, but not allowed to do this.
    case permissionDenied = 7
    /// A limit was reached, such as the size of the database or of a message.
    case resourceExhausted = 8
    /// The request is not possible in the current state of the server.
    case failedPrecondition = 9
    /// The call conflicted with another one.
    case aborted = 10
    /// The request is beyond the valid range, such as a revision in the future.
    case outOfRange = 11
    /// The server does not have this method.
    case unimplemented = 12
    /// An error in the server, or a violation of the protocol.
    case `internal` = 13
    /// The server cannot process the call now. The client may try again.
    case unavailable = 14
    /// Data was lost or is corrupt.
    case dataLoss = 15
    /// The client did not authenticate itself, or its credentials are invalid.
    case unauthenticated = 16

    /// The name in the error messages of Go clients.
    package var name: String { Self.names[rawValue] }

    private static let names = [
        "OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound", "AlreadyExists",
        "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted", "OutOfRange", "Unimplemented",
        "Internal", "Unavailable", "DataLoss", "Unauthenticated",
    ]
}

/// The result of a call, also used as an error.
package struct GRPCStatus: Error, Hashable, Sendable, CustomStringConvertible {
    package var code: GRPCCode
    /// If the call failed for lack of a connection, why the latest attempt to connect failed. Never sent on the wire.
    package var dialCause: CloseCause?
    /// etcd's clients compare some of these messages, so they must not be changed.
    package var message: String

    package init(_ code: GRPCCode, _ message: String = "", dialCause: CloseCause? = nil) {
        self.code = code
        self.message = message
        self.dialCause = dialCause
    }

    package static let ok = GRPCStatus(.ok)

    /// The status as Go clients print it.
    package var description: String { "rpc error: code = \(code.name) desc = \(message)" }

    /// The status for a response that is not gRPC, for example from a proxy.
    package static func ofHTTP(_ status: Int) -> GRPCStatus {
        let code: GRPCCode =
            switch status {
            case 400: .internal
            case 401: .unauthenticated
            case 403: .permissionDenied
            case 404: .unimplemented
            case 429, 502, 503, 504: .unavailable
            default: .unknown
            }
        return GRPCStatus(code, "unexpected HTTP status code received from server: \(status)")
    }
}

/// The encoding of `grpc-message`.
package enum PercentCoding {
    private static let digits = Array("0123456789ABCDEF".utf8)

    package static func encode(_ text: String) -> String {
        var result: [UInt8] = []
        for byte in text.utf8 {
            if byte >= UInt8(ascii: " "), byte <= UInt8(ascii: "~"), byte != UInt8(ascii: "%") {
                result.append(byte)
            } else {
                result += [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
            }
        }
        return String(decoding: result, as: UTF8.self)
    }

    /// Malformed escapes are kept as they are.
    package static func decode(_ field: ByteView) -> String {
        var result: [UInt8] = []
        var index = 0
        while index < field.count {
            if field[index] == UInt8(ascii: "%"), index + 2 < field.count,
                let high = Character(UnicodeScalar(field[index + 1])).hexDigitValue,
                let low = Character(UnicodeScalar(field[index + 2])).hexDigitValue
            {
                result.append(UInt8(high << 4 | low))
                index += 3
            } else {
                result.append(field[index])
                index += 1
            }
        }
        return String(decoding: result, as: UTF8.self)
    }
}
