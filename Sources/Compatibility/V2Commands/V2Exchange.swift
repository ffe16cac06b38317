// V2Exchange.swift: encodes etcdctl's v2 requests and decodes the responses.
//
// Requests for keys carry their conditions in the query and their value in a form. All other bodies are JSON:
//
//     PUT /v2/keys/color?prevValue=red     ttl=60&value=blue
//     POST /v2/members                     {"peerURLs":["http://10.0.0.4:2380"]}
//
// READ NEXT  V2KeyCommands.swift

internal import Bytes
internal import CommandTree
internal import HTTP2Session
internal import JSON

struct V2ClientRequest {
    let method: String
    /// The path and the query.
    let target: String
    private(set) var body: (type: String, text: String)?
    /// Whether this is a watch, which is exempt from timeouts.
    let waits: Bool

    /// Parameters whose value is nil are left out.
    init(_ method: String, _ path: String, query: [String: String?] = [:], form: [String: String?]? = nil) {
        self.method = method
        let parameters = Self.encoded(query)
        target = Self.escaped(Self.canonical(path), keeping: "/") + (parameters.isEmpty ? "" : "?" + parameters)
        body = form.map { ("application/x-www-form-urlencoded", Self.encoded($0)) }
        waits = query["wait"] != nil
    }

    init(_ method: String, _ path: String, json: JSONValue) {
        self.init(method, path)
        body = ("application/json", json.goText)
    }

    /// The path without `.`, `..` and repeated slashes. It begins with a slash, and keeps one at its end.
    static func canonical(_ path: String) -> String {
        var names: [Substring] = []
        for name in path.split(separator: "/") where name != "." {
            if name == ".." { _ = names.popLast() } else { names.append(name) }
        }
        return "/" + names.joined(separator: "/") + (path.hasSuffix("/") && !names.isEmpty ? "/" : "")
    }

    /// Form-encodes the parameters in alphabetical order, such as "ttl=60&value=light+blue".
    private static func encoded(_ parameters: [String: String?]) -> String {
        parameters.compactMapValues { $0 }.sorted { $0.key < $1.key }
            .map { "\($0.key)=" + escaped($0.value, keeping: " ").replacing(" ", with: "+") }.joined(separator: "&")
    }

    /// Percent-encodes everything except unreserved URL characters and `other`.
    private static func escaped(_ text: String, keeping other: Character) -> String {
        ShellWords.bytes(text).array.map { byte in
            let character = Character(Unicode.Scalar(byte))
            let isPlain =
                character.isASCII && (character.isLetter || character.isNumber) || "-._~".contains(character)
                || character == other
            return isPlain ? String(character) : "%" + hex(UInt32(byte), width: 2).uppercased()
        }.joined()
    }
}

struct V2ClientResponse {
    let status: Int
    /// The index of the latest change in the store.
    let index: String
    /// Whether the body is empty.
    let isEmpty: Bool
    /// Nil if the body is not JSON.
    let json: JSONValue?

    init(status: Int, _ fields: HeaderList, _ body: ByteSlice) {
        self.status = status
        index = fields.text("x-etcd-index") ?? "0"
        isEmpty = body.isEmpty
        json = try? JSONValue(parsing: body.view)
    }

    /// Returns the body of a successful (2xx) response from /v2/members, or throws the server's error message.
    @discardableResult
    func accepted() throws(V2Failure) -> JSONValue {
        guard status / 100 == 2 else { throw .request(json?["message"]?.string ?? "unexpected status code \(status)") }
        return json ?? .null
    }
}

extension JSONValue {
    init(texts: [String]) { self = .array(texts.map { .string($0) }) }

    /// Builds an object with the fields in the given order, omitting those that are nil.
    init(fields: KeyValuePairs<String, JSONValue?>) {
        self = .object(fields.compactMap { name, value in value.map { Member(name, $0) } })
    }

    /// A field that is missing counts as empty or zero, here and in the next two functions.
    func text(_ name: String) -> String { self[name]?.string ?? "" }
    func texts(_ name: String) -> [String] { self[name]?.elements?.compactMap(\.string) ?? [] }
    func number(_ name: String) -> Int64 { self[name]?.integer() ?? 0 }

    /// The value as compact JSON, escaped the way Go does it.
    var goText: String {
        var writer = JSONWriter(escaping: .asGo)
        writer.value(self)
        return writer.buffer.view.lossyText
    }
}
