// RequestFormatter.swift: client requests in the form of etcdctl commands.
//
//     get x --rev=7        delete a/ --prefix        compact 6        put x
//
// Readers can type the same command to repeat the request. A range that etcdctl has no option for is shown with its
// two ends, `a … c`. The first key belongs to the range, the last one does not.
//
// READ NEXT  KubernetesFormatter.swift

import Bytes
import Identifiers
import Trace

enum RequestFormatter {
    /// A request with its key, which is shortened to `limit` characters.
    static func commandLine(_ request: RequestReceived, limit: Int = 20, among names: KeyNames = KeyNames()) -> String {
        let verb =
            switch request.method {
            case .range: "get"
            case .deleteRange: "delete"
            case .memberChange: "change membership"
            case .other: ""
            case let other: "\(other)"
            }
        var words = [verb, keys(request.key.slice, request.rangeEnd.slice, limit: limit, among: names)]
        if request.method == .compact { words.append("\(request.revision.rawValue)") }
        if request.method == .range, request.revision != .zero { words.append("--rev=\(request.revision.rawValue)") }
        return words.filter { !$0.isEmpty }.joined(separator: " ")
    }

    /// The same as a sentence for a list of events.
    static func received(_ request: RequestReceived) -> String {
        let words = commandLine(request, limit: KeyNames.sentenceLimit)
        return words.isEmpty ? "receives a request" : "receives the request: \(words)"
    }

    /// A request in a few letters, for a narrow cell. A put is shown as its key only.
    static func shortLabel(_ request: RequestReceived) -> String {
        switch request.method {
        case .deleteRange: "del \(key(request.key, limit: 6))"
        case .txn, .compact, .lease, .auth: "\(request.method)"
        case .memberChange: "member"
        default: key(request.key, limit: 9)
        }
    }

    /// The value that a write stored, as far as the trace contains it.
    static func value(_ written: RevisionWritten, limit: Int) -> String {
        value(written.value, of: written.valueBytes, limit: limit)
    }

    /// A trace has only the beginning of a long value. Leaving out the middle of that would show a false end.
    private static func value(_ beginning: TraceBytes, of sizeBytes: Int, limit: Int) -> String {
        if let words = KubernetesFormatter.value(beginning.slice) {
            return Typography.shortened(words, limit: limit)
        }
        guard sizeBytes > beginning.count else { return Typography.printable(beginning, limit: limit) }
        return Typography.printable(beginning, limit: .max).prefix(limit - 1) + "…"
    }

    /// A key that is shown without others.
    static func key(_ key: TraceBytes, limit: Int = KeyNames.sentenceLimit) -> String {
        KeyNames().name(key.slice, limit: limit)
    }

    /// A comparison and its result: `if mod_revision(/a) = 280: no, it is 283`.
    static func comparison(_ compared: ComparisonEvaluated, limit: Int = KeyNames.sentenceLimit) -> String {
        func text(_ operand: TraceOperand) -> String {
            guard compared.property == .value else {
                return String(operand.number, radix: compared.property == .lease ? 16 : 10)
            }
            return "\"\(value(operand.value, of: operand.number, limit: limit))\""
        }
        let property =
            switch compared.property {
            case .createRevision: "create_revision"
            case .modRevision: "mod_revision"
            case .version, .value, .lease: "\(compared.property)"
            }
        let relation =
            switch compared.relation {
            case .equal: "="
            case .greater: ">"
            case .less: "<"
            case .notEqual: "!="
            }
        let detail =
            !compared.rangeEnd.isEmpty
            ? ""
            : !compared.exists
                ? ", the key does not exist"
                : compared.holds && compared.relation == .equal ? "" : ", it is \(text(compared.actual))"
        let keys = keys(compared.key.slice, compared.rangeEnd.slice, limit: limit)
        return "if \(property)(\(keys)) \(relation) \(text(compared.wanted)): \(compared.holds ? "yes" : "no")\(detail)"
    }

    /// The branch that a transaction took: `else: 1 operation`.
    static func branch(_ decided: TxnDecided) -> String {
        let operations = decided.operations == 0 ? "nothing" : Typography.pluralized(decided.operations, "operation")
        return "\(decided.succeeded ? "then" : "else"): \(operations)"
    }

    /// One key, or a range of keys.
    static func keys(_ key: ByteSlice, _ end: ByteSlice, limit: Int, among names: KeyNames = KeyNames()) -> String {
        let name = names.name(key, limit: limit)
        guard !end.isEmpty else { return name }
        let isOpen = end.count == 1 && end.view[0] == 0
        if isOpen { return key.count == 1 && key.view[0] == 0 ? "\"\" --prefix" : "\(name) --from-key" }
        return isEnd(end, ofPrefix: key) ? "\(name) --prefix" : "\(name) … \(names.name(end, limit: limit))"
    }

    /// Whether a range contains exactly the keys that begin with `key`. Its end is then the same bytes with the last
    /// one increased by 1.
    private static func isEnd(_ end: ByteSlice, ofPrefix key: ByteSlice) -> Bool {
        guard !key.isEmpty, end.count == key.count, key.view[key.count - 1] < 255 else { return false }
        let last = key.count - 1
        return end.view.prefix(last) == key.view.prefix(last) && end.view[last] == key.view[last] + 1
    }
}
