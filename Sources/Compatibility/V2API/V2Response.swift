// V2Response.swift: HTTP responses and errors of the v2 API.
//
// Clients expect one of two error formats, depending on the path:
//
//     /v2/keys      {"errorCode":100,"message":"Key not found","cause":"/color","index":7}
//     other paths   {"message":"No such member: 272e204152"}
//
// READ NEXT  NodeHistory.swift

package import Bytes
package import Identifiers
internal import JSON

/// A complete response. Functions throw it if it reports an error.
package struct V2Response: Error {
    package var status: Int
    /// The response headers.
    package var fields: [(String, String)]
    package var body: ByteSlice

    package init(_ status: Int, body: ByteSlice = ByteSlice(), type: String = "application/json") {
        self.status = status
        self.body = body
        fields = status == 204 ? [] : [("content-type", type)]
    }

    /// Writes a JSON object.
    init(_ status: Int = 200, endsLine: Bool = true, _ write: (inout JSONWriter) -> Void) {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        write(&json)
        json.endObject()
        var text = json.finish()
        if endsLine { text.append(UInt8(ascii: "\n")) }
        self.init(status, body: text.slice())
    }

    package init(_ status: Int, message: String) {
        self.init(status, endsLine: false) { $0.field("message", text: message) }
    }

    package init(_ status: Int, text: String) {
        self.init(status, body: ByteSlice(utf8: text), type: "text/plain; charset=utf-8")
    }

    /// A 405 response that lists the allowed methods.
    package init(allowing methods: [String]) {
        self.init(405, text: "Method Not Allowed\n")
        fields += [("allow", methods.joined(separator: ",")), ("x-content-type-options", "nosniff")]
    }

    /// Adds the X-Etcd-Index header, which tells the client where to start watching for later changes.
    func at(_ index: Revision) -> V2Response {
        var response = self
        response.fields.append(("x-etcd-index", "\(index)"))
        return response
    }
}

/// An error from /v2/keys. The codes are etcd's own, and aren't HTTP status codes.
package struct KeyError: Error {
    package enum Code: Int, Sendable {
        case notFound = 100, compareFailed = 101, notAFile = 102, notADirectory = 104, exists = 105
        case rootIsReadOnly = 107, notEmpty = 108, unauthorized = 110
        case previousValueRequired = 201, ttlNotANumber = 202, indexNotANumber = 203, invalidField = 209
        case invalidForm = 210, refreshWithValue = 211, refreshWithoutTTL = 212
        case raft = 300
        case historyCleared = 401
    }

    let code: Code
    /// Details for the client, such as the path that wasn't found.
    let cause: ByteSlice

    package init(_ code: Code, _ cause: ByteSlice) {
        self.code = code
        self.cause = cause
    }

    package static let tooLong = KeyError(
        .invalidField,
        ByteSlice(utf8: "a key has at most \(NodePath.maximumDepth) parts and \(NodePath.maximumBytes) bytes"))

    /// The HTTP response for this error. `index` is zero if the error doesn't depend on the store.
    package func response(at index: Revision = .zero) -> V2Response {
        let (status, message) = code.meaning
        return V2Response(status) { json in
            json.field("errorCode", number: code.rawValue)
            json.field("message", text: message)
            if !cause.isEmpty { json.field("cause", cause) }
            json.field("index", number: index.rawValue)
        }.at(index)
    }

    /// The response of a server without the v2 API. It has the form of an error, so that clients print its text.
    package static var notEnabled: V2Response {
        V2Response(404) { json in
            json.field("errorCode", number: Code.raft.rawValue)
            json.field("message", text: "The v2 API is not enabled")
            json.field("cause", text: "start the server with --enable-v2")
            json.field("index", number: 0)
        }
    }
}

extension KeyError.Code {
    /// The HTTP status and message that etcd uses for this code.
    fileprivate var meaning: (status: Int, message: String) {
        switch self {
        case .notFound: (404, "Key not found")
        case .compareFailed: (412, "Compare failed")
        case .notAFile: (403, "Not a file")
        case .notADirectory: (400, "Not a directory")
        case .exists: (412, "Key already exists")
        case .rootIsReadOnly: (400, "Root is read only")
        case .notEmpty: (403, "Directory not empty")
        case .unauthorized: (401, "The request requires user authentication")
        case .previousValueRequired: (400, "PrevValue is Required in POST form")
        case .ttlNotANumber: (400, "The given TTL in POST form is not a number")
        case .indexNotANumber: (400, "The given index in POST form is not a number")
        case .invalidField: (400, "Invalid field")
        case .invalidForm: (400, "Invalid POST form")
        case .refreshWithValue: (400, "Value provided on refresh")
        case .refreshWithoutTTL: (400, "A TTL must be provided on refresh")
        case .raft: (500, "Raft Internal Error")
        case .historyCleared: (400, "The event in requested index is outdated and cleared")
        }
    }
}
