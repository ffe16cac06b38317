// PeerService.swift: responds to the requests of other members.
//
// The peer port serves these paths:
//
//     GET  /raft/stream/message/<ID>, /raft/stream/msgapp/<ID>     StreamWriter
//     POST /raft                                                   one message
//     POST /raft/snapshot                                          SnapshotReceiver
//     all others                                                   the owner, as a PeerCall
//
// Before a request is accepted, it is checked. The order of the checks, the status codes and the texts are those of
// etcd, because its members log them and act on some of them:
//
//     412  incompatible version          one of the two members is too old for the other
//     412  cluster ID mismatch           the member belongs to another cluster: it was started with wrong URLs
//     404  invalid path, invalid from    no such stream; no member ID
//     410  removed member                it was removed from the cluster and stops when it reads this
//     404  error sender not found        this member has not applied the change that adds the sender
//     412  to field mismatch             the URL belongs to another member than the sender believes
//
// SHOWN BY  CheckTests, RealMemberTests
// READ NEXT  PeerCall.swift

internal import Bytes
package import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import Trace

extension Peers: HTTPService {
    package func serve(_ exchange: HTTPExchange) {
        // A member that is still starting has no ID yet, so nothing can be checked.
        if delegate == nil { return exchange.fail(503, "this member is not ready") }
        let path = exchange.path.lossyText
        if path.hasPrefix("/raft/stream/") {
            guard exchange.requireMethod("GET") else { return }
            openStream(exchange, path.dropFirst("/raft/stream/".utf8.count))
        } else if path == "/raft" || path == "/raft/snapshot" {
            guard exchange.requireMethod("POST") else { return }
            if let (status, text) = rejection(to: exchange.head) {
                return exchange.fail(status, text, [clusterIDHeader])
            }
            addSender(of: exchange)
            if path == "/raft" { receiveMessage(exchange) } else { receiveSnapshot(exchange) }
        } else {
            serveCall(exchange, path)
        }
    }

    var clusterIDHeader: (String, String) { ("x-etcd-cluster-id", "\(identity.cluster)") }

    private func rejection(to head: HeaderList) -> (Int, String)? {
        if !identity.isCompatible(with: head) { return (412, "incompatible version") }
        if head.text("x-etcd-cluster-id") != "\(identity.cluster)" {
            if let sender = sender(in: head) { checkClusterID(of: sender, head) }
            return (412, "cluster ID mismatch")
        }
        return nil
    }

    // MARK: Streams

    private func openStream(_ exchange: HTTPExchange, _ path: Substring) {
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        let kind = StreamKind.allCases.first { $0.name.exact == parts[0].exact }
        let sender = parts.count == 2 ? UInt64(parts[1], radix: 16).map { MemberID(rawValue: $0) } : nil
        let objection = rejection(to: exchange.head) ?? rejection(to: exchange.head, kind, sender)
        if let (status, text) = objection {
            return exchange.fail(status, text, [clusterIDHeader, ("x-server-version", identity.version)])
        }
        guard let kind, let sender, let peer = self[sender] else { return }
        peer.implementation = PeerImplementation(of: exchange.head)
        peer.attach(StreamWriter(kind, to: peer, on: exchange))
    }

    private func rejection(to head: HeaderList, _ kind: StreamKind?, _ sender: MemberID?) -> (Int, String)? {
        guard kind != nil else { return (404, "invalid path") }
        guard let sender else { return (404, "invalid from") }
        if isRemoved(sender) { return (410, "removed member") }
        guard let peer = self[sender], !peer.isRemote else {
            addSender(sender, head)
            return (404, "error sender not found")
        }
        return head.text("x-raft-to") == "\(identity.member)" ? nil : (412, "to field mismatch")
    }

    private func addSender(of exchange: HTTPExchange) {
        guard let sender = sender(in: exchange.head) else { return }
        addSender(sender, exchange.head)
        self[sender]?.implementation = PeerImplementation(of: exchange.head)
    }

    private func sender(in head: HeaderList) -> MemberID? {
        head.text("x-server-from").flatMap { UInt64($0, radix: 16) }.map(MemberID.init(rawValue:))
    }

    /// Makes it possible to reply to a member that is not known yet.
    private func addSender(_ sender: MemberID, _ head: HeaderList) {
        guard let urls = head.text("x-peerurls"), !urls.isEmpty else { return }
        addRemote(sender, at: urls.split(separator: ",").map(String.init))
    }

    // MARK: Messages with POST requests

    private func receiveSnapshot(_ exchange: HTTPExchange) {
        exchange.holdsBody = true
        exchange.receiver = SnapshotReceiver(for: self)
    }

    private func receiveMessage(_ exchange: HTTPExchange) {
        exchange.receiver = BodyCollector(upTo: FrameReader.byteLimit) { [weak self] body in
            guard let self else { return exchange.reset(.cancel) }
            do throws(WireError) {
                let message = try Message(decoding: body)
                // Without its database, a snapshot is useless.
                if message.type == .snap { return exchange.fail(400, "wrong raft message type", [clusterIDHeader]) }
                if let (status, text) = rejection(to: message) { return exchange.fail(status, text, [clusterIDHeader]) }
                self[message.from]?.counters.receivedBytes += UInt64(body.count)
                receive(message, as: MessageName(in: exchange.head))
                exchange.respond(204, [clusterIDHeader])
            } catch {
                exchange.fail(400, "error unmarshalling raft message", [clusterIDHeader])
            }
        }
    }

    /// Messages that are only used inside a member pass this check. `receive` ignores them, as etcd does.
    func rejection(to message: Message) -> (Int, String)? {
        if message.isLocal { return nil }
        if isRemoved(message.from) { return (500, "error processing raft message") }
        return message.to == identity.member ? nil : (412, "to field mismatch")
    }
}

extension MessageName {
    /// The name of a message in a POST request. Nil if an etcd member sent it.
    init?(in head: HeaderList) {
        guard let connection = ConnectionID(in: head), let position = head["x-trace-position"]?.decimal else {
            return nil
        }
        self.init(connection, UInt64(position))
    }
}

extension HTTPExchange {
    /// Responds with an error in the format of Go's HTTP library.
    func fail(_ status: Int, _ text: String, _ fields: [(String, String)] = []) {
        let body = ByteSlice(utf8: text + "\n")
        let type = [("content-type", "text/plain; charset=utf-8"), ("x-content-type-options", "nosniff")]
        respond(status, type + fields, body: body.view)
    }

    /// Rejects the request if it has another method.
    func requireMethod(_ method: StaticString) -> Bool {
        if self.method.equals(method) { return true }
        fail(405, "Method Not Allowed", [("allow", "\(method)")])
        return false
    }
}

extension HTTPLimits {
    /// For the port that serves other members. There is no gRPC, and a member that reads nothing for 5 seconds is
    /// disconnected, so that its streams can be opened again.
    package static var peers: HTTPLimits {
        var limits = HTTPLimits()
        limits.pings = nil
        limits.writeTime = 5_000_000_000
        return limits
    }
}
