// EtcdctlCalls.swift: turns commands into gRPC requests, and prints their responses as etcdctl would.
//
// The playground sends a `EtcdctlCall` over a real connection and the sandbox hands it to a simulated member. Nothing else differs, so a
// command can't mean one thing in the browser and another in the terminal.
//
// etcdctl reads a transaction from several lines. Here it is one, with `;` between comparisons or operations:
//
//     txn value("x") = "1"; mod("y") < "9" then put y 2; del x else get x
//
// SHOWN BY   test_cluster_in_browser.py, which gives the same commands to etcdctl
// READ NEXT  OperatorCalls.swift

package import Bytes
import Diagrams
package import EtcdAPI
package import Identifiers
package import Protobuf

package struct EtcdctlCall {
    /// These two methods are streams, but we only ever send one message and read one reply.
    package static let keepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive"
    package static let snapshotPath = "/etcdserverpb.Maintenance/Snapshot"

    /// The gRPC method.
    package let path: String
    package let request: ByteSlice
    /// A few letters for its log entry. Empty if it doesn't create one.
    package let label: String
    /// What etcdctl prints for a response.
    package let formatResponse: (ByteSlice) throws(WireError) -> String
    /// For a call about one lease, the part of the output that follows the lease ID.
    package private(set) var leaseStatus: ((ByteSlice) throws(WireError) -> String)?

    package init(
        path: String, request: ByteSlice, label: String = "",
        printout: @escaping (ByteSlice) throws(WireError) -> String
    ) {
        self.path = path
        self.request = request
        self.label = label
        self.formatResponse = printout
    }

    /// The new lease, if this call asked for one.
    package func grantedLease(in response: ByteSlice) -> LeaseID? {
        path == LeaseGrantRequest.path ? (try? LeaseGrantResponse(decoding: response))?.id : nil
    }
}

extension EtcdctlCall {
    package init<Request: UnaryRequest>(
        _ request: Request, _ label: String, _ lines: @escaping (Request.Response) -> [String]
    ) {
        self.init(path: Request.path, request: request.encoded(), label: label) { bytes throws(WireError) in
            lines(try Request.Response(decoding: bytes)).joined(separator: "\n")
        }
    }

    package init(_ command: PromptCommand, lastLease: LeaseID) throws(PromptError) {
        switch command.name {
        case "put":
            let put = try command.put(lastLease)
            self.init(put, "\(put.key.lossyText)=\(put.value.lossyText)") { (reply: PutResponse) in reply.lines }
        case "fill":
            let value = String(repeating: "z", count: Int(command.words[1])!)
            let put = PutRequest(key: ByteSlice(utf8: command.words[0]), value: ByteSlice(utf8: value))
            self.init(put, command.words[0]) { (reply: PutResponse) in reply.lines }
        case "defrag":
            self.init(DefragmentRequest(), "") { (_: DefragmentResponse) in ["Finished defragmenting"] }
        case "get": self.init(command.get, "") { (reply: RangeResponse) in reply.lines }
        case "del":
            let delete = command.delete
            let label = "del \(delete.key.lossyText)"
            self.init(delete, label) { (reply: DeleteRangeResponse) in reply.lines }
        case "txn": self.init(try command.transaction(lastLease), "txn") { (reply: TxnResponse) in reply.lines }
        case "compact":
            let revision = Revision(rawValue: try Grammar.number(command.words[0], in: 0...Int64.max))
            self.init(CompactionRequest(revision: revision), "compact") { (_: CompactionResponse) in
                ["compacted revision \(revision)"]
            }
        case "lease": self = try Self.lease(command, lastLease)
        default: preconditionFailure("the table has a command that this prompt cannot execute")
        }
    }

    /// A call that prints a lease's ID followed by its status.
    private static func leaseCall(
        path: String, request: ByteSlice, label: String = "",
        describe: @escaping (ByteSlice) throws(WireError) -> (id: LeaseID, status: String)
    ) -> EtcdctlCall {
        var call = EtcdctlCall(path: path, request: request, label: label) { bytes throws(WireError) in
            let lease = try describe(bytes)
            return "lease \(lease.id.padded) \(lease.status)"
        }
        call.leaseStatus = { bytes throws(WireError) in try describe(bytes).status }
        return call
    }

    private static func lease(_ command: PromptCommand, _ last: LeaseID) throws(PromptError) -> EtcdctlCall {
        let word = command.words.dropFirst().joined()
        let wantsKeys = command.flags["--keys"] != nil
        guard word.isEmpty == (command.words[0] == "list") else {
            throw PromptError("usage: lease grant 5, lease list, or lease keep-alive|timetolive|revoke ID")
        }
        switch command.words[0] {
        case "grant":
            let ttl = try Grammar.number(word, in: 1...100_000)
            let request = LeaseGrantRequest(ttl: ttl).encoded()
            return leaseCall(path: LeaseGrantRequest.path, request: request, label: "lease") {
                bytes throws(WireError) in
                let reply = try LeaseGrantResponse(decoding: bytes)
                return (reply.id, "granted with TTL(\(reply.ttl)s)")
            }
        case "list":
            return EtcdctlCall(LeaseLeasesRequest(), "") { (reply: LeaseLeasesResponse) in
                ["found \(reply.leases.count) leases"] + reply.leases.map { $0.id.padded }
            }
        case "keep-alive":
            let id = try LeaseID(word, last: last)
            return leaseCall(path: keepAlivePath, request: LeaseKeepAliveRequest(id: id).encoded()) {
                bytes throws(WireError) in
                let ttl = try LeaseKeepAliveResponse(decoding: bytes).ttl
                return (id, ttl > 0 ? "keepalived with TTL(\(ttl))" : "expired or revoked.")
            }
        case "timetolive":
            let request = LeaseTimeToLiveRequest(id: try LeaseID(word, last: last), keys: wantsKeys)
            return leaseCall(path: LeaseTimeToLiveRequest.path, request: request.encoded()) { bytes throws(WireError) in
                let reply = try LeaseTimeToLiveResponse(decoding: bytes)
                guard reply.ttl >= 0 else { return (reply.id, "already expired") }
                let keys = wantsKeys ? ", attached keys([\(reply.keys.map(\.shown).joined(separator: " "))])" : ""
                return (reply.id, "granted with TTL(\(reply.grantedTTL)s), remaining(\(reply.ttl)s)\(keys)")
            }
        default:
            let id = try LeaseID(word, last: last)
            let request = LeaseRevokeRequest(id: id).encoded()
            return leaseCall(path: LeaseRevokeRequest.path, request: request, label: "revoke") { _ in (id, "revoked")
            }
        }
    }
}

// MARK: - Requests

extension PromptCommand {

    fileprivate func put(_ lastLease: LeaseID) throws(PromptError) -> PutRequest {
        PutRequest(
            key: ByteSlice(utf8: words[0]), value: ByteSlice(utf8: words.dropFirst().joined(separator: " ")),
            lease: try LeaseID(flags["--lease"] ?? "0", last: lastLease), prevKV: flags["--prev-kv"] != nil)
    }

    fileprivate var get: RangeRequest {
        RangeRequest(
            key: keys.key, rangeEnd: keys.end, limit: Int64(flags["--limit"] ?? "") ?? 0, revision: revision,
            serializable: flags["--consistency"] == "s", keysOnly: flags["--keys-only"] != nil)
    }

    fileprivate var delete: DeleteRangeRequest {
        DeleteRangeRequest(key: keys.key, rangeEnd: keys.end, prevKV: flags["--prev-kv"] != nil)
    }

    fileprivate func transaction(_ lastLease: LeaseID) throws(PromptError) -> TxnRequest {
        guard words.contains("then") else {
            throw PromptError("usage: txn value(\"x\") = \"1\" then put y 2 else get x")
        }
        var request = TxnRequest()
        var part = "if"
        var clause = [String]()
        for word in words + [";"] {
            let isKeyword = word == "then" || word == "else"
            if !isKeyword, word != ";" { clause.append(word.hasSuffix(";") ? String(word.dropLast()) : word) }
            if isKeyword || word.hasSuffix(";"), !clause.isEmpty {
                switch part {
                case "if": request.compare.append(try Self.comparison(clause))
                case "then": request.success.append(try Self.operation(clause, lastLease))
                default: request.failure.append(try Self.operation(clause, lastLease))
                }
                clause = []
            }
            if isKeyword { part = word }
        }
        return request
    }

    private static func operation(_ words: [String], _ lastLease: LeaseID) throws(PromptError) -> RequestOp {
        let parse = { () throws(PromptError) in try Grammar(of: .sandbox).parse(words) }
        return switch words[0] {
        case "put": RequestOp(request: .requestPut(try parse().put(lastLease)))
        case "get": RequestOp(request: .requestRange(try parse().get))
        case "del": RequestOp(request: .requestDeleteRange(try parse().delete))
        default: throw PromptError("a transaction can put, get and del, but not `\(words[0])`")
        }
    }

    private static func comparison(_ words: [String]) throws(PromptError) -> Compare {
        let results: [String: Compare.CompareResult] = ["=": .equal, "!=": .notEqual, "<": .less, ">": .greater]
        guard words.count == 3, words[0].hasSuffix(")"), let open = words[0].firstIndex(of: "("),
            let result = results[words[1]], !words.contains(where: Grammar.isFlag)
        else { throw PromptError("a comparison looks like this: value(\"x\") = \"1\"") }
        var compare = Compare(result: result, key: ByteSlice(utf8: String(words[0][open...].dropFirst().dropLast())))
        // The trace has this number as an `Int`, which has 32 bits in the browser.
        func number() throws(PromptError) -> Int64 { try Grammar.number(words[2], in: 0...Int64(Int32.max)) }
        (compare.target, compare.targetUnion) =
            switch String(words[0][..<open]) {
            case "value", "val": (.value, .value(ByteSlice(utf8: words[2])))
            case "version", "ver": (.version, .version(try number()))
            case "create", "c": (.create, .createRevision(Revision(rawValue: try number())))
            case "mod", "m": (.mod, .modRevision(Revision(rawValue: try number())))
            default: throw PromptError("a transaction can compare value, version, create and mod")
            }
        return compare
    }
}

extension LeaseID {
    /// A number in hexadecimal, or `last`.
    fileprivate init(_ word: String, last: LeaseID) throws(PromptError) {
        if word == "last", last == .none { throw PromptError("there is no lease yet; try `lease grant 5`") }
        guard let number = word == "last" ? last.rawValue : Int64(word, radix: 16) else {
            throw PromptError("`\(word)` is not a lease ID; use `last` for the newest one")
        }
        self.init(rawValue: number)
    }

    fileprivate var padded: String { String(repeating: "0", count: max(0, 16 - description.count)) + description }
}

// MARK: - Output

extension ByteSlice {
    /// Text as it is. Unlike etcdctl, we escape binary data so that it can't garble the terminal.
    fileprivate var shown: String {
        let text = lossyText
        let isPlain = text.unicodeScalars.allSatisfy {
            $0 == "\n" || $0 == "\t" || $0.value >= 32 && !(127..<160).contains($0.value) && $0.value != 0xFFFD
        }
        return isPlain ? text : Typography.printable(self, limit: .max)
    }
}

extension KeyValue {
    fileprivate var lines: [String] {
        [key.shown, KubernetesFormatter.value(value).map { "(Kubernetes: \($0))" } ?? value.shown]
    }
}

extension WatchResponse {
    package var formatted: String {
        events.flatMap { [$0.type == .put ? "PUT" : "DELETE"] + ($0.kv?.lines ?? []) }.joined(separator: "\n")
    }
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
