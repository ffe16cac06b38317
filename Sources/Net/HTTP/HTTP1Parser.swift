// HTTP1Parser.swift: a strict parser for HTTP/1.1.
//
// HTTP/1.1 consists of lines of text. If a proxy and a server disagree about where a request ends, the server may see a
// second request where the proxy saw a body. Because attackers use this to bypass the proxy's checks (request
// smuggling), this parser rejects everything ambiguous, even where the RFC allows servers to be tolerant:
//
//     GET /version HTTP/1.1\r\n            method, target and version, separated by single spaces
//     Host: localhost:2379\r\n             HTTP/1.1 requires exactly one Host
//     Content-Length: 12\r\n               digits only; not together with Transfer-Encoding
//     \r\n
//
// RULES (RFC 9112)
//     HTTP-P1  Lines end with CR LF. A single LF or CR is an error, and so is a field that continues on the next line.
//     HTTP-P2  A name is a token, directly followed by a colon. A value has no control characters.
//     HTTP-P3  The only supported Transfer-Encoding is `chunked`. A request that also has a Content-Length is rejected.
//     HTTP-P4  The size of the head, of each chunk's size line and of the trailers is limited.
//
// COST     One pass to find the end of the head, and one to parse it. Frequent requests come over HTTP/2 instead.
// SHOWN BY  HTTP1ServerTests, HTTP1ClientTests
// READ NEXT  HTTPStatus.swift

package import Bytes
package import HTTP2Session

/// The ASCII characters that separate the parts of a message.
private let tab: UInt8 = 9
private let lineFeed: UInt8 = 10
private let carriageReturn: UInt8 = 13
private let space: UInt8 = 32

/// Malformed input, and the status code with which a server responds to it.
package struct HTTP1Error: Error, Hashable, Sendable {
    package let status: Int
    package let reason: String

    static func bad(_ reason: String) -> HTTP1Error { HTTP1Error(status: 400, reason: reason) }
}

/// How the end of a body is found.
package enum BodyFraming: Hashable, Sendable {
    case none
    /// After this number of bytes.
    case length(Int)
    /// After a chunk of size 0.
    case chunked
    /// When the connection is closed. Only for responses.
    case untilClose
}

/// The properties of a message that its header fields determine.
package struct HTTP1Head {
    package var version = HTTPVersion.http11
    /// Only for responses.
    package var status = 0
    package var framing = BodyFraming.none
    /// Whether the connection can be used for another request.
    package var keepsAlive = true
    /// Whether the client waits for "100 Continue" before it sends the body.
    package var expectsContinue = false

    init() {}
}

/// Finds the end of a head (the start line and headers) as it arrives, examining each byte only once.
package struct HTTP1HeadFinder {
    /// How many bytes of the current head we've already examined.
    private var scanned = 0

    package init() {}

    /// Returns the offset after the empty line that ends the head, or nil if it has not arrived yet.
    package mutating func end(in bytes: ByteView, limit: Int) throws(HTTP1Error) -> Int? {
        while scanned < bytes.count {
            let byte = bytes[scanned]
            if byte == lineFeed {
                guard scanned > 0, bytes[scanned - 1] == carriageReturn else { throw .bad("a line ends without CR") }

                // Two line endings in a row (CR LF CR LF) end the head.
                if scanned >= 3, bytes[scanned - 2] == lineFeed {
                    let end = scanned + 1
                    scanned = 0
                    return end
                }
            } else if scanned > 0, bytes[scanned - 1] == carriageReturn {
                throw .bad("a CR without LF")
            }
            scanned += 1
            if scanned > limit { throw HTTP1Error(status: 431, reason: "the header fields exceed \(limit) bytes") }
        }
        return nil
    }
}

package enum HTTP1Parser {
    private static let maxMethodBytes = 32

    /// Parses a request's head, up to and including the empty line. Appends its fields to `fields`.
    package static func request(_ bytes: ByteView, into fields: HeaderList) throws(HTTP1Error) -> HTTP1Head {
        var lines = HTTP1Lines(rest: bytes)

        // Split the request line at its two spaces, into the method, target and version.
        guard let line = lines.next(), let first = line.firstIndex(of: space) else { throw .bad("no request line") }
        let method = line.prefix(first)
        let afterMethod = line.dropFirst(first + 1)
        guard let second = afterMethod.firstIndex(of: space) else { throw .bad("no version in the request line") }
        let target = afterMethod.prefix(second)
        var head = HTTP1Head()
        head.version = try version(afterMethod.dropFirst(second + 1))
        guard isToken(method), method.count <= maxMethodBytes else { throw .bad("the method is not a token") }
        guard !target.isEmpty, isVisible(target) else { throw .bad("the target has forbidden characters") }
        fields.append(":method", method)
        let (path, authority) = try split(target, method)
        fields.append(":path", path)

        // As in HTTP/2, the pseudo-headers come first. One of them depends on Host, so we parse into a separate list.
        let regular = HeaderList()
        try Self.fields(&lines, into: regular)
        try interpret(regular, into: &head, isRequest: true)
        let host = regular["host"]
        if host == nil, head.version == .http11 { throw .bad("HTTP/1.1 requires a Host field") }
        if let name = authority ?? host { fields.append(":authority", name) }
        for field in regular { fields.append(name: field.name, value: field.value) }
        return head
    }

    /// Parses a response's head. Appends its fields to `fields`.
    package static func response(_ bytes: ByteView, into fields: HeaderList) throws(HTTP1Error) -> HTTP1Head {
        var lines = HTTP1Lines(rest: bytes)
        // In a status line such as "HTTP/1.1 200 OK", bytes 0 to 7 are the version and bytes 9 to 11 are the code.
        guard let line = lines.next(), line.count >= 12, line[8] == space else { throw .bad("no status line") }
        var head = HTTP1Head()
        head.version = try version(line.prefix(8))
        let digits = line[9..<12]
        guard let status = digits.decimal, status >= 100, line.count == 12 || line[12] == space else {
            throw .bad("no status in the status line")
        }
        head.status = status
        fields.append(":status", digits)
        try Self.fields(&lines, into: fields)
        try interpret(fields, into: &head, isRequest: false)
        return head
    }

    /// Parses trailers, which are fields without a first line.
    static func trailers(_ bytes: ByteView) throws(HTTP1Error) -> HeaderList {
        var lines = HTTP1Lines(rest: bytes)
        let list = HeaderList()
        try fields(&lines, into: list)
        return list
    }

    /// Parses the version. An unsupported HTTP version gets status 505, and anything else is a bad request.
    private static func version(_ text: ByteView) throws(HTTP1Error) -> HTTPVersion {
        if text.equals("HTTP/1.1") { return .http11 }
        if text.equals("HTTP/1.0") { return .http10 }
        throw HTTP1Error(
            status: text.prefix(min(text.count, 5)).equals("HTTP/") ? 505 : 400, reason: "unknown HTTP version")
    }

    /// Returns the path and the authority. A target is a path, an absolute URL (as sent to proxies), or `*` for
    /// OPTIONS.
    private static func split(_ target: ByteView, _ method: ByteView) throws(HTTP1Error) -> (ByteView, ByteView?) {
        if target[0] == UInt8(ascii: "/") { return (target, nil) }
        if target.equals("*"), method.equals("OPTIONS") { return (target, nil) }
        for scheme in ["http://", "https://"] as [StaticString] {
            let length = scheme.utf8CodeUnitCount
            guard target.count > length, target.prefix(length).equalsIgnoringCase(scheme) else { continue }
            let rest = target.dropFirst(length)
            let slash = rest.firstIndex(of: UInt8(ascii: "/")) ?? rest.count
            return (slash == rest.count ? ByteView(literal: "/") : rest.dropFirst(slash), rest.prefix(slash))
        }
        throw .bad("the target is neither a path nor a URL")
    }

    /// Parses "name: value" lines up to the first empty one (HTTP-P2).
    private static func fields(_ lines: inout HTTP1Lines, into list: HeaderList) throws(HTTP1Error) {
        var lowercaseName = ByteBuffer(capacity: 64)
        while let line = lines.next(), !line.isEmpty {
            guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { throw .bad("a field without a colon") }
            let name = line.prefix(colon)
            guard isToken(name) else { throw .bad("a field's name is not a token") }
            let value = trimmed(line.dropFirst(colon + 1))
            guard isFieldValue(value) else { throw .bad("a field's value has control characters") }

            // Store names in lowercase, as HTTP/2 does. Setting bit 0x20 lowercases an ASCII letter.
            lowercaseName.removeAll()
            for index in 0..<name.count {
                let byte = name[index]
                let isUppercase = byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z")
                lowercaseName.append(isUppercase ? byte | 0x20 : byte)
            }
            list.append(name: lowercaseName.view, value: value)
        }
    }

    /// Evaluates the fields that determine the length of the body and whether the connection stays open (HTTP-P3).
    private static func interpret(
        _ list: HeaderList, into head: inout HTTP1Head, isRequest: Bool
    ) throws(HTTP1Error) {
        var length: Int?
        var isChunked = false
        var hostCount = 0
        head.keepsAlive = head.version == .http11
        for field in list {
            if field.name.equals("content-length") {
                guard let number = field.value.decimal else { throw .bad("Content-Length is not a number") }
                if let length, length != number { throw .bad("two different Content-Lengths") }
                length = number
            } else if field.name.equals("transfer-encoding") {
                guard field.value.equalsIgnoringCase("chunked"), !isChunked else {
                    throw HTTP1Error(status: 501, reason: "the only supported transfer encoding is chunked")
                }
                guard head.version == .http11 else { throw .bad("HTTP/1.0 has no Transfer-Encoding") }
                isChunked = true
            } else if field.name.equals("host") {
                hostCount += 1
            } else if field.name.equals("connection") {
                forEachToken(of: field.value) { token in
                    if token.equalsIgnoringCase("close") { head.keepsAlive = false }
                    if token.equalsIgnoringCase("keep-alive"), head.version == .http10 { head.keepsAlive = true }
                }
            } else if field.name.equals("expect"), isRequest, head.version == .http11 {
                guard field.value.equalsIgnoringCase("100-continue") else {
                    throw HTTP1Error(status: 417, reason: "the only supported expectation is 100-continue")
                }
                head.expectsContinue = true
            }
        }

        // Reject ambiguous combinations, then decide how the body ends.
        if hostCount > 1 { throw .bad("more than one Host field") }
        if isChunked, length != nil { throw .bad("both Transfer-Encoding and Content-Length") }
        if isChunked {
            head.framing = .chunked
        } else if let length {
            head.framing = length == 0 ? .none : .length(length)
        } else {
            head.framing = isRequest ? .none : .untilClose
        }
    }

    /// Calls `body` with each element of a comma-separated list.
    static func forEachToken(of value: ByteView, _ body: (ByteView) -> Void) {
        var rest = value
        while !rest.isEmpty {
            let comma = rest.firstIndex(of: UInt8(ascii: ",")) ?? rest.count
            body(trimmed(rest.prefix(comma)))
            rest = rest.dropFirst(min(comma + 1, rest.count))
        }
    }

    /// Removes spaces and tabs at both ends.
    static func trimmed(_ view: ByteView) -> ByteView {
        var low = 0
        var high = view.count
        while low < high, view[low] == space || view[low] == tab { low += 1 }
        while high > low, view[high - 1] == space || view[high - 1] == tab { high -= 1 }
        return view[low..<high]
    }

    /// Whether the bytes form a token, HTTP's syntax for methods and header names (RFC 9110, 5.6.2).
    private static func isToken(_ view: ByteView) -> Bool {
        for index in 0..<view.count where !isTokenByte(view[index]) { return false }
        return !view.isEmpty
    }

    private static func isTokenByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        default: ByteView(literal: "!#$%&'*+-.^_`|~").firstIndex(of: byte) != nil
        }
    }

    private static func isVisible(_ view: ByteView) -> Bool {
        for index in 0..<view.count where view[index] <= space || view[index] > UInt8(ascii: "~") { return false }
        return true
    }

    private static func isFieldValue(_ view: ByteView) -> Bool {
        let delete: UInt8 = 127
        for index in 0..<view.count {
            let byte = view[index]
            if (byte < space && byte != tab) || byte == delete { return false }
        }
        return true
    }
}

/// The lines of a head. HTTP1HeadFinder has already checked the line ends.
private struct HTTP1Lines {
    var rest: ByteView

    mutating func next() -> ByteView? {
        guard let end = rest.firstIndex(of: carriageReturn) else { return nil }
        let line = rest.prefix(end)
        rest = rest.dropFirst(min(end + 2, rest.count))
        return line
    }
}

/// Decodes a chunked body that arrives in parts. Each chunk has its size in hexadecimal, CR LF, the data, CR LF. A
/// chunk of size 0 and the trailers end the body.
package struct ChunkDecoder {
    /// What the decoder expects next.
    private enum State: Hashable {
        case size
        /// Optional text after a semicolon on the size line, which we ignore.
        case sizeExtension
        case sizeLF
        case data
        case dataCR
        case dataLF
        case trailers
        case done
    }

    private static let sizeLineLimit = 256
    private static let trailerLimit = 8 * 1024
    private var state = State.size
    /// The chunk's size while we parse it, and then the number of data bytes still to come.
    private var remaining = 0
    /// How many digits of the size we've read.
    private var digits = 0
    /// How many bytes of the size line's extension we've skipped.
    private var lineBytes = 0
    private var trailerBytes: [UInt8] = []
    /// Set when the end of the body was reached. Nil if there were no trailers.
    package private(set) var trailers: HeaderList?

    package init() {}

    package var isDone: Bool { state == .done }

    /// Decodes `bytes`, passes the data to `body`, and returns the number of bytes used. That is all of them, unless
    /// the body ends before.
    package mutating func decode(_ bytes: ByteView, _ body: (ByteView) -> Void) throws(HTTP1Error) -> Int {
        var position = 0
        while position < bytes.count, state != .done {
            if state == .data {
                let length = min(remaining, bytes.count - position)
                body(bytes[position..<(position + length)])
                position += length
                remaining -= length
                if remaining == 0 { state = .dataCR }
            } else {
                try stepFraming(bytes[position])
                position += 1
            }
        }
        return position
    }

    /// Advances the state machine by one byte that isn't chunk data.
    private mutating func stepFraming(_ byte: UInt8) throws(HTTP1Error) {
        switch state {
        case .size: try stepSize(byte)
        case .sizeExtension:
            lineBytes += 1
            guard lineBytes < Self.sizeLineLimit, byte != lineFeed else {
                throw .bad("a chunk's size line is too long")
            }
            if byte == carriageReturn { state = .sizeLF }
        case .sizeLF:
            guard byte == lineFeed else { throw .bad("a chunk's size line ends without LF") }
            state = remaining == 0 ? .trailers : .data
        case .dataCR:
            guard byte == carriageReturn else { throw .bad("a chunk is longer than its size") }
            state = .dataLF
        case .dataLF:
            guard byte == lineFeed else { throw .bad("a chunk ends without LF") }
            state = .size
            remaining = 0
            digits = 0
            lineBytes = 0
        case .trailers: try stepTrailers(byte)
        case .data, .done: break
        }
    }

    private mutating func stepSize(_ byte: UInt8) throws(HTTP1Error) {
        if let digit = Character(UnicodeScalar(byte)).hexDigitValue, byte < 128 {
            digits += 1
            // Twelve hexadecimal digits allow 256 TiB, which is more than enough and cannot overflow.
            guard digits <= 12 else { throw .bad("a chunk's size is too large") }
            remaining = remaining << 4 | digit
        } else if digits > 0, byte == carriageReturn {
            state = .sizeLF
        } else if digits > 0, byte == UInt8(ascii: ";") {
            state = .sizeExtension
        } else {
            throw .bad("a chunk's size is not a hexadecimal number")
        }
    }

    /// Collects the trailers up to the empty line that ends them, then parses them.
    private mutating func stepTrailers(_ byte: UInt8) throws(HTTP1Error) {
        trailerBytes.append(byte)
        guard trailerBytes.count <= Self.trailerLimit else {
            throw HTTP1Error(status: 431, reason: "the trailers exceed \(Self.trailerLimit) bytes")
        }
        if byte == lineFeed {
            guard trailerBytes.dropLast().last == carriageReturn else { throw .bad("a trailer line ends without CR") }

            // A lone CR LF means there are no trailers.
            if trailerBytes.count == 2 {
                state = .done
            } else if trailerBytes.suffix(4).elementsEqual("\r\n\r\n".utf8) {
                let slice = ByteSlice(trailerBytes)
                trailers = try HTTP1Parser.trailers(slice.view)
                state = .done
            }
        }
    }
}
