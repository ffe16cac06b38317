// RequestFormatter.swift: formats client requests, keys and values in the style of etcdctl commands.
//
//     get x --rev=7        delete a/ --prefix        compact 6        put x
//
// A trace records a request's fields, but readers know requests by the commands they type, so diagrams show those. A
// key range that etcdctl has no option for is written `a … c`, which includes the first key and excludes the last.
//
// Keys and values can be long. Wherever a function takes a `limit`, each one is shortened to that many characters.
//
// READ NEXT  KubernetesFormatter.swift

import Bytes
import Identifiers
import Trace

enum RequestFormatter {
    /// How many characters of a key fit in `shortLabel`, on its own and after "del".
    private static let shortKeyLimit = 9
    private static let shortDeletedKeyLimit = 6

    // MARK: Requests

    /// Formats a request as a command. Empty if we know neither its method nor its key.
    static func commandLine(_ request: RequestReceived, limit: Int) -> String {
        let verb =
            switch request.method {
            case .range: "get"
            case .deleteRange: "delete"
            case .readOnlyTxn: "txn"
            case .memberChange: "change membership"
            case .other: ""
            case let other: "\(other)"
            }
        var words = [verb, keys(request.key.slice, request.rangeEnd.slice, limit: limit)]
        if request.method == .compact { words.append("\(request.revision.rawValue)") }
        if request.method == .range, request.revision != .zero { words.append("--rev=\(request.revision.rawValue)") }
        return words.filter { !$0.isEmpty }.joined(separator: " ")
    }

    /// Describes a request's arrival for the event list.
    static func received(_ request: RequestReceived) -> String {
        let command = commandLine(request, limit: KeyNames.sentenceLimit)
        return command.isEmpty ? "receives a request" : "receives the request: \(command)"
    }

    /// A label of a few characters, for a narrow cell. A put is shown as just its key.
    static func shortLabel(_ request: RequestReceived) -> String {
        switch request.method {
        case .deleteRange: "del \(key(request.key, limit: shortDeletedKeyLimit))"
        case .txn, .readOnlyTxn: "txn"
        case .compact, .lease, .auth: "\(request.method)"
        case .memberChange: "member"
        default: key(request.key, limit: shortKeyLimit)
        }
    }

    // MARK: Values

    /// Formats the value that a write stored, or as much of it as the trace recorded.
    static func value(_ written: RevisionWritten, limit: Int) -> String {
        value(written.value, fullSize: written.valueBytes, limit: limit)
    }

    /// Formats a value of `fullSize` bytes that starts with `recorded`.
    static func value(_ recorded: TraceBytes, fullSize: Int, limit: Int) -> String {
        if let label = KubernetesFormatter.value(recorded.slice) { return Typography.shortened(label, limit: limit) }
        guard fullSize > recorded.count else { return Typography.printable(recorded, limit: limit) }

        // We usually shorten text in the middle, but here that would pass off the last recorded bytes as the real end.
        return Typography.printable(recorded, limit: .max).prefix(limit - 1) + "…"
    }

    // MARK: Transactions

    /// Formats a transaction's comparison and its result: `if mod_revision(/a) = 280: no, it is 283`.
    static func comparison(_ compared: ComparisonEvaluated, limit: Int = KeyNames.sentenceLimit) -> String {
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
        let keys = keys(compared.key.slice, compared.rangeEnd.slice, limit: limit)
        let expected = operand(compared.wanted, of: compared, limit: limit)
        let result = "if \(property)(\(keys)) \(relation) \(expected): \(compared.holds ? "yes" : "no")"

        // For a single key, add what was actually there, unless a successful equality test has already said so.
        guard compared.rangeEnd.isEmpty else { return result }
        guard compared.exists else { return "\(result), the key does not exist" }
        if compared.holds, compared.relation == .equal { return result }
        return "\(result), it is \(operand(compared.actual, of: compared, limit: limit))"
    }

    /// Formats one side of a comparison. Lease IDs are in hexadecimal, as in etcdctl.
    private static func operand(_ operand: TraceOperand, of compared: ComparisonEvaluated, limit: Int) -> String {
        switch compared.property {
        case .value: "\"\(value(operand.value, fullSize: operand.number, limit: limit))\""
        case .lease: String(operand.number, radix: 16)
        case .createRevision, .modRevision, .version: String(operand.number)
        }
    }

    /// The branch that a transaction took: `else: 1 operation`.
    static func branch(_ decided: TxnDecided) -> String {
        let operations = decided.operations == 0 ? "nothing" : Typography.pluralized(decided.operations, "operation")
        return "\(decided.succeeded ? "then" : "else"): \(operations)"
    }

    // MARK: Keys

    /// Formats a key on its own. To keep several shortened keys distinct, use `KeyNames` instead.
    static func key(_ key: TraceBytes, limit: Int = KeyNames.sentenceLimit) -> String {
        KeyNames().name(key.slice, limit: limit)
    }

    /// Formats the key range from `key` up to but excluding `end`, or just `key` if `end` is empty.
    static func keys(_ key: ByteSlice, _ end: ByteSlice, limit: Int) -> String {
        let names = KeyNames()
        let name = names.name(key, limit: limit)
        guard !end.isEmpty else { return name }

        // In etcd's API, a zero byte as the end means there's no upper bound. As both ends, it means all keys.
        if isZeroByte(end) { return isZeroByte(key) ? "\"\" --prefix" : "\(name) --from-key" }
        if isEnd(end, ofPrefix: key) { return "\(name) --prefix" }
        return "\(name) … \(names.name(end, limit: limit))"
    }

    private static func isZeroByte(_ key: ByteSlice) -> Bool { key.count == 1 && key.view[0] == 0 }

    /// Whether `end` is `key` with its last byte incremented, so that the range holds exactly the keys starting with
    /// `key`.
    private static func isEnd(_ end: ByteSlice, ofPrefix key: ByteSlice) -> Bool {
        guard !key.isEmpty, end.count == key.count, key.view[key.count - 1] < UInt8.max else { return false }
        let last = key.count - 1
        return end.view.prefix(last) == key.view.prefix(last) && end.view[last] == key.view[last] + 1
    }
}
