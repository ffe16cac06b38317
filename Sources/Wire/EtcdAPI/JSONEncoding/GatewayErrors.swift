// GatewayErrors.swift: how the JSON gateway reports errors over HTTP.
//
// A failed call has a gRPC code and a message. The gateway converts the code to an HTTP status, and sends the original
// code and the message in the response body:
//
//     HTTP/1.1 400 Bad Request
//     {"error":"etcdserver: key is not provided","code":3,"message":"etcdserver: key is not provided"}
//
// The message is included twice because older clients read `error`. If a stream fails after it has started, the HTTP
// status has already been sent. The error is then the last line of the stream:
//
//     {"result":{...}}
//     {"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader","http_status":"Service Unavailable"}}
//
// This is the format of etcd 3.4 and 3.5. Version 3.6 omits `error` in the first case.

package import Bytes
import JSON

/// A failed call, as reported over HTTP.
package struct GatewayError: Hashable, Sendable {
    /// The gRPC code, 0 to 16.
    package var code: Int
    package var message: String

    package init(code: Int, message: String) {
        self.code = code
        self.message = message
    }

    /// The error for an invalid request body. The code is InvalidArgument (3) for a unary call and Unknown (2) for a
    /// stream.
    package init(_ rejection: GatewayRejection, inStream: Bool) {
        let code: APICode = inStream ? .unknown : .invalidArgument
        self.init(code: code.rawValue, message: rejection.description)
    }

    /// The HTTP status code.
    package var status: Int { Self.statuses[code] ?? 500 }

    /// The HTTP reason phrase, such as "Bad Request".
    package var reason: String { Self.reasons[status] ?? "Internal Server Error" }

    /// The HTTP status for each gRPC code.
    private static let statuses: [Int: Int] = [
        0: 200,  // OK
        1: 408,  // Canceled
        2: 500,  // Unknown
        3: 400,  // InvalidArgument
        4: 504,  // DeadlineExceeded
        5: 404,  // NotFound
        6: 409,  // AlreadyExists
        7: 403,  // PermissionDenied
        8: 429,  // ResourceExhausted
        9: 400,  // FailedPrecondition
        10: 409,  // Aborted
        11: 400,  // OutOfRange
        12: 501,  // Unimplemented
        13: 500,  // Internal
        14: 503,  // Unavailable
        15: 500,  // DataLoss
        16: 401,  // Unauthenticated
    ]

    private static let reasons: [Int: String] = [
        200: "OK", 400: "Bad Request", 401: "Unauthorized", 403: "Forbidden", 404: "Not Found",
        408: "Request Timeout", 409: "Conflict", 429: "Too Many Requests", 500: "Internal Server Error",
        501: "Not Implemented", 503: "Service Unavailable", 504: "Gateway Timeout",
    ]

    /// Appends the response body of a call that failed.
    package func write(into text: inout ByteBuffer) {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        json.key("error")
        json.string(message)
        if code != 0 {
            json.key("code")
            json.number(code)
        }
        json.key("message")
        json.string(message)
        json.endObject()
        text.append(json.buffer.view)
    }

    /// Appends the last line of a stream that failed after it had started.
    package func writeLine(into text: inout ByteBuffer) {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        json.key("error")
        json.beginObject()
        json.key("grpc_code")
        json.number(code)
        json.key("http_code")
        json.number(status)
        json.key("message")
        json.string(message)
        json.key("http_status")
        json.string(reason)
        json.endObject()
        json.endObject()
        text.append(json.buffer.view)
        text.append(UInt8(ascii: "\n"))
    }
}
