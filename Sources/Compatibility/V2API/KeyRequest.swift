// KeyRequest.swift: parses and validates a request to /v2/keys.
//
// The method and three fields select the action:
//
//                 prevExist=false   prevValue or prevIndex   prevExist=true   none of them
//     PUT         create            compareAndSwap           update           set
//     DELETE                        compareAndDelete                          delete
//     POST        always create, with a name that is greater than those of earlier POSTs
//
// Fields are validated in the same order as in etcd, so a request with several invalid fields gets the same error.
//
// READ NEXT  NodeLookup.swift

package import Bytes
internal import GoText

package struct KeyRequest: Sendable {
    package let method: String
    package let path: NodePath
    package private(set) var value = ByteSlice()
    private(set) var isDirectory = false
    package private(set) var isRecursive = false
    /// The prevValue condition. Empty if there is none.
    package private(set) var previousValue = ByteSlice()
    /// The prevIndex condition. Zero if there is none.
    private(set) var previousIndex: UInt64 = 0
    /// The prevExist condition. Nil if there is none.
    private(set) var mustExist: Bool?
    /// Whether to renew only the TTL, keeping the value and not notifying watchers.
    private(set) var refreshes = false
    /// The node's time to live in seconds, or nil if it's permanent.
    package private(set) var ttl: Int64?
    /// Whether a read must be linearizable.
    package private(set) var needsQuorum = false
    /// Whether this is a watch.
    package private(set) var waits = false
    /// The first index that the watch may report. Zero means "from now on".
    package private(set) var waitIndex: Int64 = 0
    /// Whether the watch stays open after its first event.
    package private(set) var streams = false
    /// Whether the client set noValueOnSuccess, to leave the nodes out of the response.
    package private(set) var omitsNodes = false

    /// A hundred years. The expiration must fit into 64 bits of nanoseconds.
    private static let maximumTTL: UInt64 = 100 * 365 * 86_400

    /// `forms` are the body and the query. If a field appears twice, the first one counts.
    package init(method: String, path: NodePath, forms: [ByteSlice]) throws(KeyError) {
        self.method = method
        self.path = path
        let form = try KeyForm(forms)
        previousIndex = try form.number("prevIndex", or: .indexNotANumber)
        waitIndex = Int64(clamping: try form.number("waitIndex", or: .indexNotANumber))
        isRecursive = try form.flag("recursive")
        // Listings are always sorted.
        _ = try form.flag("sorted")
        waits = try form.flag("wait")
        isDirectory = try form.flag("dir")
        needsQuorum = try form.flag("quorum")
        streams = try form.flag("stream")
        if waits, method != "GET" { throw KeyError(.invalidField, #""wait" can only be used with GET requests"#) }
        if form["prevValue"] == "" { throw KeyError(.previousValueRequired, #""prevValue" cannot be empty"#) }
        omitsNodes = try form.flag("noValueOnSuccess")
        if form["ttl"]?.isEmpty == false {
            ttl = Int64(min(try form.number("ttl", or: .ttlNotANumber), Self.maximumTTL))
        }
        if form["prevExist"] != nil { mustExist = try form.flag("prevExist", isQuoted: false) }
        refreshes = try form.flag("refresh", isQuoted: false)
        value = form["value"] ?? ""
        previousValue = form["prevValue"] ?? ""
        if refreshes, !value.isEmpty { throw KeyError(.refreshWithValue, "A value was provided on a refresh") }
        if refreshes, ttl == nil { throw KeyError(.refreshWithoutTTL, "No TTL value set") }

        // Generated names all have the same length, so any one will do for checking the path's limits.
        guard (isInOrder ? path.appending(NodeChange.name(at: 0)) : path).isWithinLimits else { throw .tooLong }
    }

    /// Whether the request creates a child of `path` with a generated, increasing name.
    package var isInOrder: Bool { method == "POST" }

    package var action: NodeAction {
        let compares = previousIndex > 0 || !previousValue.isEmpty
        switch method {
        case "POST": return .create
        case "PUT":
            if mustExist == false { return .create }
            if compares { return .compareAndSwap }
            return mustExist == nil ? .set : .update
        case "DELETE": return compares ? .compareAndDelete : .delete
        default: return .get
        }
    }

    /// Whether the request replaces a file, whatever it contains. Two such writes never conflict.
    package var isUnconditionalSet: Bool { action == .set && !isDirectory && !refreshes }
}

/// The fields parsed from `application/x-www-form-urlencoded` data.
private struct KeyForm {
    /// Other fields are not kept, so a form costs no more memory than its text.
    private static let names: Set<ByteSlice> = [
        "value", "dir", "ttl", "refresh", "prevValue", "prevIndex", "prevExist", "recursive", "sorted", "quorum",
        "wait", "waitIndex", "stream", "noValueOnSuccess",
    ]

    private var fields: [ByteSlice: ByteSlice] = [:]

    init(_ texts: [ByteSlice]) throws(KeyError) {
        for text in texts {
            for pair in text.parts(between: "&") {
                guard pair.view.firstIndex(of: UInt8(ascii: ";")) == nil else {
                    throw KeyError(.invalidForm, "invalid semicolon separator in query")
                }
                let end = pair.view.firstIndex(of: UInt8(ascii: "=")) ?? pair.count
                let name = try pair.prefix(end).percentDecoded(isForm: true)
                let value = try pair.dropFirst(min(end + 1, pair.count)).percentDecoded(isForm: true)
                if Self.names.contains(name), fields[name] == nil { fields[name] = value }
            }
        }
    }

    subscript(name: ByteSlice) -> ByteSlice? { fields[name] }

    /// Parses an unsigned integer field, which defaults to 0. Throws `code` if it's invalid.
    func number(_ name: String, or code: KeyError.Code) throws(KeyError) -> UInt64 {
        guard let text = fields[ByteSlice(utf8: name)]?.lossyText else { return 0 }
        guard text.first?.isNumber == true, let number = UInt64(text) else {
            throw KeyError(code, ByteSlice(utf8: "invalid value for \"\(name)\""))
        }
        return number
    }

    /// Parses a Boolean field, which defaults to false. `isQuoted` matches etcd's errors, which only quote some names.
    func flag(_ name: String, isQuoted: Bool = true) throws(KeyError) -> Bool {
        guard let text = fields[ByteSlice(utf8: name)]?.lossyText else { return false }
        guard let flag = GoValues.boolean(text) else {
            throw KeyError(.invalidField, ByteSlice(utf8: "invalid value for " + (isQuoted ? "\"\(name)\"" : name)))
        }
        return flag
    }
}

extension ByteSlice {
    /// Replaces `%41` with `A`, and in a form also `+` with a space.
    package func percentDecoded(isForm: Bool) throws(KeyError) -> ByteSlice {
        func digit(at position: Int) -> UInt8? {
            position < count ? Character(Unicode.Scalar(self[position])).hexDigitValue.map { UInt8($0) } : nil
        }
        var decoded = ByteBuffer(capacity: count)
        var position = 0
        while position < count {
            var byte = isForm && self[position] == UInt8(ascii: "+") ? UInt8(ascii: " ") : self[position]
            if byte == UInt8(ascii: "%") {
                guard let high = digit(at: position + 1), let low = digit(at: position + 2) else {
                    let escape = GoText.quoted(view[position..<Swift.min(position + 3, count)])
                    throw KeyError(.invalidForm, ByteSlice(utf8: "invalid URL escape \(escape)"))
                }
                byte = high << 4 | low
                position += 2
            }
            decoded.append(byte)
            position += 1
        }
        return decoded.slice()
    }
}
