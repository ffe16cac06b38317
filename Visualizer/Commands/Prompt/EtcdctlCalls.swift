// EtcdctlCalls.swift: turns commands into gRPC requests, and prints their responses as etcdctl would.
//
// An `EtcdctlCall` pairs an encoded request with a function that formats its response. It does no I/O: the playground
// sends it over a real connection, and the sandbox hands it to a simulated member. That way, a command can't mean one
// thing in the browser and another in the terminal.
//
// This file has the key-value and lease commands. OperatorCalls.swift adds `member` and `endpoint`.
//
// SHOWN BY   test_cluster_in_browser.py, which gives the same commands to etcdctl
// READ NEXT  KeyValueParsing.swift

package import Bytes
import Drawing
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
    /// A short label for the Raft log entry that the request creates, such as "x=1". Empty for reads, keepalives and
    /// operator commands.
    package let label: String
    /// What etcdctl prints for a response.
    package let formatResponse: (ByteSlice) throws(WireError) -> String
    /// For a call about one lease, the part of the output that follows the lease ID.
    package private(set) var leaseStatus: ((ByteSlice) throws(WireError) -> String)?

    package init(
        path: String, request: ByteSlice, label: String = "",
        formatResponse: @escaping (ByteSlice) throws(WireError) -> String
    ) {
        self.path = path
        self.request = request
        self.label = label
        self.formatResponse = formatResponse
    }

    /// Returns the ID of the newly granted lease, or nil if this call isn't a lease grant.
    package func grantedLease(in response: ByteSlice) -> LeaseID? {
        guard path == LeaseGrantRequest.path else { return nil }
        return try? LeaseGrantResponse(decoding: response).id
    }
}

// MARK: - Building calls

extension EtcdctlCall {
    /// The lease lifetimes that `lease grant` accepts, in seconds.
    private static let leaseTTLRange: ClosedRange<Int64> = 1...100_000

    /// Wraps a request. `formatLines` turns its decoded response into lines of output.
    package init<Request: UnaryRequest>(
        _ request: Request, label: String = "", formatLines: @escaping (Request.Response) -> [String]
    ) {
        self.init(path: Request.path, request: request.encoded(), label: label) { bytes throws(WireError) in
            formatLines(try Request.Response(decoding: bytes)).joined(separator: "\n")
        }
    }

    /// Builds the call for a command. `lastLease` is the most recently granted lease, which the user can call `last`.
    package init(_ command: PromptCommand, lastLease: LeaseID) throws(PromptError) {
        switch command.name {
        case "put":
            let put = try command.putRequest(lastLease: lastLease)
            self.init(put, label: "\(put.key.lossyText)=\(put.value.lossyText)") { (reply: PutResponse) in reply.lines }
        case "fill":
            let key = command.words[0]
            let value = String(repeating: "z", count: Int(command.words[1])!)
            let put = PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value))
            self.init(put, label: key) { (reply: PutResponse) in reply.lines }
        case "defrag":
            self.init(DefragmentRequest()) { (_: DefragmentResponse) in ["Finished defragmenting"] }
        case "get":
            self.init(command.rangeRequest) { (reply: RangeResponse) in reply.lines }
        case "del":
            let delete = command.deleteRequest
            self.init(delete, label: "del \(delete.key.lossyText)") { (reply: DeleteRangeResponse) in reply.lines }
        case "txn":
            let transaction = try command.transactionRequest(lastLease: lastLease)
            self.init(transaction, label: "txn") { (reply: TxnResponse) in reply.lines }
        case "compact":
            let revision = Revision(rawValue: try Grammar.number(command.words[0], in: 0...Int64.max))
            self.init(CompactionRequest(revision: revision), label: "compact") { (_: CompactionResponse) in
                ["compacted revision \(revision)"]
            }
        case "lease":
            self = try Self.lease(command, lastLease: lastLease)
        default:
            preconditionFailure("the table has a command that this prompt cannot execute")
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

    private static func lease(_ command: PromptCommand, lastLease: LeaseID) throws(PromptError) -> EtcdctlCall {
        let subcommand = command.words[0]
        let argument = command.words.dropFirst().joined()
        let hasArgument = !argument.isEmpty
        let needsArgument = subcommand != "list"
        guard hasArgument == needsArgument else {
            throw PromptError("usage: lease grant 5, lease list, or lease keep-alive|timetolive|revoke ID")
        }

        return switch subcommand {
        case "grant": grantLease(ttl: try Grammar.number(argument, in: leaseTTLRange))
        case "list": listLeases()
        case "keep-alive": keepAlive(try LeaseID(argument, last: lastLease))
        case "timetolive":
            timeToLive(of: try LeaseID(argument, last: lastLease), listsKeys: command.flags["--keys"] != nil)
        default: revoke(try LeaseID(argument, last: lastLease))
        }
    }

    private static func grantLease(ttl: Int64) -> EtcdctlCall {
        let request = LeaseGrantRequest(ttl: ttl).encoded()
        return leaseCall(path: LeaseGrantRequest.path, request: request, label: "lease") { bytes throws(WireError) in
            let reply = try LeaseGrantResponse(decoding: bytes)
            return (reply.id, "granted with TTL(\(reply.ttl)s)")
        }
    }

    private static func listLeases() -> EtcdctlCall {
        EtcdctlCall(LeaseLeasesRequest()) { (reply: LeaseLeasesResponse) in
            ["found \(reply.leases.count) leases"] + reply.leases.map { $0.id.padded }
        }
    }

    private static func keepAlive(_ id: LeaseID) -> EtcdctlCall {
        leaseCall(path: keepAlivePath, request: LeaseKeepAliveRequest(id: id).encoded()) { bytes throws(WireError) in
            let ttl = try LeaseKeepAliveResponse(decoding: bytes).ttl
            return (id, ttl > 0 ? "keepalived with TTL(\(ttl))" : "expired or revoked.")
        }
    }

    private static func timeToLive(of id: LeaseID, listsKeys: Bool) -> EtcdctlCall {
        let request = LeaseTimeToLiveRequest(id: id, keys: listsKeys).encoded()
        return leaseCall(path: LeaseTimeToLiveRequest.path, request: request) { bytes throws(WireError) in
            let reply = try LeaseTimeToLiveResponse(decoding: bytes)
            guard reply.ttl >= 0 else { return (reply.id, "already expired") }

            var status = "granted with TTL(\(reply.grantedTTL)s), remaining(\(reply.ttl)s)"
            if listsKeys { status += ", attached keys([\(reply.keys.map(\.displayText).joined(separator: " "))])" }
            return (reply.id, status)
        }
    }

    private static func revoke(_ id: LeaseID) -> EtcdctlCall {
        let request = LeaseRevokeRequest(id: id).encoded()
        return leaseCall(path: LeaseRevokeRequest.path, request: request, label: "revoke") { bytes throws(WireError) in
            _ = try LeaseRevokeResponse(decoding: bytes)
            return (id, "revoked")
        }
    }
}

// MARK: - Formatting responses

/// The number of hex digits in a 64-bit ID. etcdctl pads lease, member and cluster IDs to this width.
let hexIDWidth = 16

extension String {
    /// Right-aligns the string in `width` characters. A longer string is unchanged.
    func leftPadded(to width: Int, with padding: String = " ") -> String {
        String(repeating: padding, count: Swift.max(0, width - count)) + self
    }
}

extension LeaseID {
    fileprivate var padded: String { description.leftPadded(to: hexIDWidth, with: "0") }
}

extension ByteSlice {
    /// The bytes as text. Unlike etcdctl, we escape binary data so that it can't garble the terminal.
    fileprivate var displayText: String {
        let text = lossyText
        let isPlainText = text.unicodeScalars.allSatisfy { scalar in
            if scalar == "\n" || scalar == "\t" { return true }
            let isControlCharacter = scalar.value < 0x20 || (0x7F...0x9F).contains(scalar.value)
            let replacesInvalidUTF8 = scalar.value == 0xFFFD
            return !isControlCharacter && !replacesInvalidUTF8
        }
        return isPlainText ? text : Typography.printable(self, limit: .max)
    }
}

extension KeyValue {
    /// The key and the value, each on its own line. A Kubernetes object is summarized.
    fileprivate var lines: [String] {
        guard let summary = KubernetesFormatter.value(value) else { return [key.displayText, value.displayText] }
        return [key.displayText, "(Kubernetes: \(summary))"]
    }
}

extension WatchResponse {
    /// The events as `etcdctl watch` prints them.
    package var formatted: String {
        var lines: [String] = []
        for event in events {
            lines.append(event.type == .put ? "PUT" : "DELETE")
            if let keyValue = event.kv { lines += keyValue.lines }
        }
        return lines.joined(separator: "\n")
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
        var lines = [succeeded ? "SUCCESS" : "FAILURE"]
        for operation in responses {
            lines.append("")
            switch operation.response {
            case .responsePut(let reply): lines += reply.lines
            case .responseRange(let reply): lines += reply.lines
            case .responseDeleteRange(let reply): lines += reply.lines
            default: break
            }
        }
        return lines
    }
}
