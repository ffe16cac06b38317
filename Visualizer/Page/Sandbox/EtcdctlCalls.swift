// EtcdctlCalls.swift: the commands of etcdctl as requests, and their responses as its output.
//
// etcdctl reads a transaction from several lines. Here it is one, with `;` between comparisons or operations:
//
//     txn value("x") = "1"; mod("y") < "9" then put y 2; del x else get x
//
// SHOWN BY   test_cluster_in_browser.py, which gives the same commands to etcdctl
// READ NEXT  AutomaticRequests.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

struct Call {
    let method: Member.Method
    let request: ByteSlice
    /// For the box of its entry.
    let label: String
    /// What etcdctl prints for a response.
    let printout: (ByteSlice) throws(WireError) -> String

    private init<Response: WireMessage>(
        _ method: Member.Method, _ request: some WireMessage, _ label: String, _ lines: @escaping (Response) -> [String]
    ) {
        self.method = method
        self.request = request.encoded()
        self.label = label
        printout = { bytes throws(WireError) in lines(try Response(decoding: bytes)).joined(separator: "\n") }
    }

    init(_ command: String, _ words: inout Words, lastLease: LeaseID) throws(Mistake) {
        switch command {
        case "put":
            let put = try words.put(lastLease)
            self.init(.put, put, "\(put.key.lossyText)=\(put.value.lossyText)") { (reply: PutResponse) in reply.lines }
        case "get": self.init(.range, try words.get(), "") { (reply: RangeResponse) in reply.lines }
        case "del":
            let delete = try words.delete()
            let label = "del \(delete.key.lossyText)"
            self.init(.deleteRange, delete, label) { (reply: DeleteRangeResponse) in reply.lines }
        case "txn": self.init(.txn, try words.transaction(lastLease), "txn") { (reply: TxnResponse) in reply.lines }
        case "compact":
            let revision = Revision(rawValue: try Words.number(words.take("a revision"), in: 0...Int64.max))
            self.init(.compact, CompactionRequest(revision: revision), "compact") { (_: CompactionResponse) in
                ["compacted revision \(revision)"]
            }
        default: self = try Self.lease(&words, lastLease)
        }
        try words.end()
    }

    private static func lease(_ words: inout Words, _ last: LeaseID) throws(Mistake) -> Call {
        let (wantsKeys, _) = (words.has("--keys"), words.has("--once"))
        let verb = try words.take("grant, keep-alive, timetolive, revoke or list")
        switch verb {
        case "grant":
            let ttl = try Words.number(words.take("a number of seconds"), in: 1...100_000)
            return Call(.leaseGrant, LeaseGrantRequest(ttl: ttl), "lease") { (reply: LeaseGrantResponse) in
                ["lease \(reply.id.padded) granted with TTL(\(reply.ttl)s)"]
            }
        case "list":
            return Call(.leaseLeases, LeaseLeasesRequest(), "") { (reply: LeaseLeasesResponse) in
                ["found \(reply.leases.count) leases"] + reply.leases.map { $0.id.padded }
            }
        case "keep-alive":
            let id = try LeaseID(words.take("a lease"), last: last)
            return Call(.leaseKeepAlive, LeaseKeepAliveRequest(id: id), "") { (reply: LeaseKeepAliveResponse) in
                ["lease \(id.padded) " + (reply.ttl > 0 ? "keepalived with TTL(\(reply.ttl))" : "expired or revoked.")]
            }
        case "timetolive":
            let request = LeaseTimeToLiveRequest(id: try LeaseID(words.take("a lease"), last: last), keys: wantsKeys)
            return Call(.leaseTimeToLive, request, "") { (reply: LeaseTimeToLiveResponse) in
                guard reply.ttl >= 0 else { return ["lease \(reply.id.padded) already expired"] }
                let keys = wantsKeys ? ", attached keys([\(reply.keys.map(\.lossyText).joined(separator: " "))])" : ""
                return [
                    "lease \(reply.id.padded) granted with TTL(\(reply.grantedTTL)s), remaining(\(reply.ttl)s)\(keys)"
                ]
            }
        case "revoke":
            let id = try LeaseID(words.take("a lease"), last: last)
            return Call(.leaseRevoke, LeaseRevokeRequest(id: id), "revoke") { (_: LeaseRevokeResponse) in
                ["lease \(id.padded) revoked"]
            }
        default: throw Mistake("after `lease` comes grant, keep-alive, timetolive, revoke or list, not `\(verb)`")
        }
    }
}

// MARK: - Requests

extension Words {
    fileprivate mutating func put(_ lastLease: LeaseID) throws(Mistake) -> PutRequest {
        let (lease, wantsOld) = (try LeaseID(value("--lease") ?? "0", last: lastLease), has("--prev-kv"))
        // As in the playground, the value can have several words.
        var words = [try take("a key"), try take("a value")]
        while !rest.isEmpty { words.append(try take("a value")) }
        let value = ByteSlice(utf8: words.dropFirst().joined(separator: " "))
        return PutRequest(key: ByteSlice(utf8: words[0]), value: value, lease: lease, prevKV: wantsOld)
    }

    fileprivate mutating func get() throws(Mistake) -> RangeRequest {
        var request = RangeRequest()
        let consistency = value("--consistency") ?? "l"
        guard consistency == "l" || consistency == "s" else { throw Mistake("--consistency is l or s") }
        (request.serializable, request.keysOnly) = (consistency == "s", has("--keys-only"))
        (request.revision, request.limit) = (Revision(rawValue: try number("--rev")), try number("--limit"))
        (request.key, request.rangeEnd) = try range()
        return request
    }

    fileprivate mutating func delete() throws(Mistake) -> DeleteRangeRequest {
        let wantsOld = has("--prev-kv")
        let (key, end) = try range()
        return DeleteRangeRequest(key: key, rangeEnd: end, prevKV: wantsOld)
    }

    /// All remaining words: a key, two keys, or a prefix. The playground writes a prefix as `a*`.
    mutating func range() throws(Mistake) -> (key: ByteSlice, end: ByteSlice) {
        let hasFlag = has("--prefix")
        var key = Array(try take("a key").utf8)
        let hasStar = !hasFlag && key.last == UInt8(ascii: "*")
        if hasStar { key.removeLast() }
        let isPrefix = hasFlag || hasStar
        var last = isPrefix || rest.isEmpty ? [] : Array(try take("a key").utf8)
        try end()
        // UTF-8 does not contain the byte 255.
        if isPrefix { (key, last) = key.isEmpty ? ([0], [0]) : (key, key.dropLast() + [key[key.count - 1] + 1]) }
        return (ByteSlice(key), ByteSlice(last))
    }

    fileprivate mutating func transaction(_ lastLease: LeaseID) throws(Mistake) -> TxnRequest {
        guard rest.contains("then") else {
            throw Mistake("write it as: txn value(\"x\") = \"1\" then put y 2 else get x")
        }
        var (request, part, clause) = (TxnRequest(), "if", Words([]))
        for word in rest + [";"] {
            let isKeyword = word == "then" || word == "else"
            if !isKeyword, word != ";" { clause.rest.append(word.hasSuffix(";") ? String(word.dropLast()) : word) }
            if isKeyword || word.hasSuffix(";"), !clause.rest.isEmpty {
                switch part {
                case "if": request.compare.append(try clause.comparison())
                case "then": request.success.append(try clause.operation(lastLease))
                default: request.failure.append(try clause.operation(lastLease))
                }
            }
            if isKeyword { part = word }
        }
        rest = []
        return request
    }

    private mutating func operation(_ lastLease: LeaseID) throws(Mistake) -> RequestOp {
        switch try take("an operation") {
        case "put": RequestOp(request: .requestPut(try put(lastLease)))
        case "get": RequestOp(request: .requestRange(try get()))
        case "del": RequestOp(request: .requestDeleteRange(try delete()))
        case let other: throw Mistake("a transaction can put, get and del, but not `\(other)`")
        }
    }

    private mutating func comparison() throws(Mistake) -> Compare {
        let results: [String: Compare.CompareResult] = ["=": .equal, "!=": .notEqual, "<": .less, ">": .greater]
        guard rest.count == 3, rest[0].hasSuffix(")"), let open = rest[0].firstIndex(of: "("),
            let result = results[rest[1]]
        else { throw Mistake("a comparison looks like this: value(\"x\") = \"1\"") }
        defer { rest = [] }
        var compare = Compare(result: result, key: ByteSlice(utf8: String(rest[0][open...].dropFirst().dropLast())))
        // The trace has this number as an `Int`, which has 32 bits in the browser.
        func number() throws(Mistake) -> Int64 { try Self.number(rest[2], in: 0...Int64(Int32.max)) }
        (compare.target, compare.targetUnion) =
            switch String(rest[0][..<open]) {
            case "value", "val": (.value, .value(ByteSlice(utf8: rest[2])))
            case "version", "ver": (.version, .version(try number()))
            case "create", "c": (.create, .createRevision(Revision(rawValue: try number())))
            case "mod", "m": (.mod, .modRevision(Revision(rawValue: try number())))
            default: throw Mistake("a transaction can compare value, version, create and mod")
            }
        return compare
    }
}

extension LeaseID {
    /// A number in hexadecimal, or `last`.
    fileprivate init(_ word: String, last: LeaseID) throws(Mistake) {
        if word == "last", last == .none { throw Mistake("there is no lease yet; try `lease grant 5`") }
        guard let number = word == "last" ? last.rawValue : Int64(word, radix: 16) else {
            throw Mistake("`\(word)` is not the ID of a lease; `last` stands for the newest one")
        }
        self.init(rawValue: number)
    }

    fileprivate var padded: String { String(repeating: "0", count: max(0, 16 - description.count)) + description }
}

// MARK: - Output

extension KeyValue {
    var lines: [String] { [key.lossyText, value.lossyText] }
}

extension PutResponse {
    fileprivate var lines: [String] { ["OK"] + (prevKV?.lines ?? []) }
}

extension RangeResponse {
    fileprivate var lines: [String] { kvs.flatMap(\.lines) }
}

extension DeleteRangeResponse {
    fileprivate var lines: [String] { ["\(deleted)"] + prevKVs.flatMap(\.lines) }
}

extension TxnResponse {
    fileprivate var lines: [String] {
        [succeeded ? "SUCCESS" : "FAILURE"]
            + responses.flatMap { operation in
                switch operation.response {
                case .responsePut(let reply): [""] + reply.lines
                case .responseRange(let reply): [""] + reply.lines
                case .responseDeleteRange(let reply): [""] + reply.lines
                default: [""]
                }
            }
    }
}
