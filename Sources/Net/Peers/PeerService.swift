// PeerService.swift: validates and routes the HTTP requests that arrive on the peer port.
//
// This is the server side of the peer transport (Peers.swift). It handles these paths:
//
//     GET  /raft/stream/message/<ID>, /raft/stream/msgapp/<ID>     opens a stream to the sender (StreamWriter.swift)
//     POST /raft                                                   delivers one Raft message
//     POST /raft/snapshot                                          delivers a snapshot (SnapshotReceiver.swift)
//     anything else                                                isn't Raft traffic (PeerCall.swift)
//
// Raft trusts the messages it's given, so we first check for misconfigured and removed senders. The order of the
// checks, the status codes and the error texts all match etcd's, because etcd members log them and act on some of them.
// A stream request can fail in these ways, of which the first two apply unchanged to a POST:
//
//     412  incompatible version          One of the two members is too old for the other.
//     412  cluster ID mismatch           The sender belongs to another cluster, and was given the wrong URLs.
//     404  invalid path, invalid from    The path has an unknown stream name or a malformed member ID.
//     410  removed member                The sender has been removed from the cluster, and stops when it sees this.
//     404  error sender not found        We haven't applied the membership change that adds the sender yet.
//     412  to field mismatch             The sender expected a different member at this URL.
//
// SHOWN BY  PeerServiceTests, RealMemberTests
// READ NEXT  PeerRejection.swift

internal import Bytes
package import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import Trace

extension Peers: HTTPService {
    private static let streamPathPrefix = "/raft/stream/"

    /// Handles a request as soon as its headers have arrived.
    package func serve(_ exchange: HTTPExchange) {
        // The delegate is set once the member has started. Until then, we have no IDs to check a request against.
        if delegate == nil { return exchange.fail(PeerStatus.serviceUnavailable, "this member is not ready") }

        let path = exchange.path.lossyText
        if path.hasPrefix(Self.streamPathPrefix) {
            guard exchange.requireMethod("GET") else { return }
            openStream(exchange, path.dropFirst(Self.streamPathPrefix.utf8.count))
        } else if path == "/raft" {
            guard admitPost(exchange) else { return }
            receiveMessage(exchange)
        } else if path == "/raft/snapshot" {
            guard admitPost(exchange) else { return }
            receiveSnapshot(exchange)
        } else {
            serveCall(exchange, path)
        }
    }

    /// The response header that tells the sender which cluster it has reached.
    var clusterIDHeader: (String, String) { ("x-etcd-cluster-id", "\(identity.cluster)") }

    // MARK: The sender

    /// Checks the sender's version and cluster ID. Returns nil if both are acceptable.
    private func validateIdentity(in head: HeaderList) -> PeerRejection? {
        if !identity.isCompatible(with: head) {
            return PeerRejection(status: PeerStatus.preconditionFailed, reason: "incompatible version")
        }
        if head.text("x-etcd-cluster-id") != "\(identity.cluster)" {
            if let sender = sender(in: head) { checkClusterID(of: sender, head) }
            return PeerRejection(status: PeerStatus.preconditionFailed, reason: "cluster ID mismatch")
        }
        return nil
    }

    private func sender(in head: HeaderList) -> MemberID? {
        guard let text = head.text("x-server-from") else { return nil }
        return Self.parseMemberID(text)
    }

    private static func parseMemberID(_ hexadecimal: some StringProtocol) -> MemberID? {
        guard let number = UInt64(hexadecimal, radix: 16) else { return nil }
        return MemberID(rawValue: number)
    }

    /// If we don't know the sender yet, remembers the URLs in its headers so that Raft's replies can reach it by POST.
    private func addRemote(_ sender: MemberID, advertisedIn head: HeaderList) {
        guard let urls = head.text("x-peerurls"), !urls.isEmpty else { return }
        addRemote(sender, at: urls.split(separator: ",").map(String.init))
    }

    // MARK: Streams

    /// Accepts or rejects a stream request. `subpath` holds the stream's name and the sender's ID, separated by a
    /// slash.
    private func openStream(_ exchange: HTTPExchange, _ subpath: Substring) {
        let components = subpath.split(separator: "/", omittingEmptySubsequences: false)
        let kind = StreamKind.allCases.first { $0.name.exact == components[0].exact }
        let sender = components.count == 2 ? Self.parseMemberID(components[1]) : nil

        if let rejection = validateStreamRequest(exchange.head, kind: kind, sender: sender) {
            let headers = [clusterIDHeader, ("x-server-version", identity.version)]
            return exchange.fail(rejection.status, rejection.reason, headers)
        }

        guard let kind, let sender, let peer = self[sender] else { return }
        peer.implementation = PeerImplementation(of: exchange.head)
        peer.attach(StreamWriter(kind, to: peer, on: exchange))
    }

    /// Runs the checks listed at the top of this file, and returns nil if they all pass. `kind` and `sender` are nil if
    /// they couldn't be parsed. An unknown sender is rejected, but is added as a remote.
    private func validateStreamRequest(_ head: HeaderList, kind: StreamKind?, sender: MemberID?) -> PeerRejection? {
        if let rejection = validateIdentity(in: head) { return rejection }
        guard kind != nil else { return PeerRejection(status: PeerStatus.notFound, reason: "invalid path") }
        guard let sender else { return PeerRejection(status: PeerStatus.notFound, reason: "invalid from") }
        if isRemoved(sender) { return .streamOfRemovedMember }
        guard let peer = self[sender], !peer.isRemote else {
            addRemote(sender, advertisedIn: head)
            return PeerRejection(status: PeerStatus.notFound, reason: "error sender not found")
        }
        guard head.text("x-raft-to") == "\(identity.member)" else {
            return PeerRejection(status: PeerStatus.preconditionFailed, reason: "to field mismatch")
        }
        return nil
    }

    // MARK: Posted messages and snapshots

    /// Checks a POST's method and headers, and records what they say about its sender. Returns false if it has rejected
    /// the request.
    private func admitPost(_ exchange: HTTPExchange) -> Bool {
        guard exchange.requireMethod("POST") else { return false }
        if let rejection = validateIdentity(in: exchange.head) {
            exchange.fail(rejection.status, rejection.reason, [clusterIDHeader])
            return false
        }
        if let sender = sender(in: exchange.head) {
            addRemote(sender, advertisedIn: exchange.head)
            self[sender]?.implementation = PeerImplementation(of: exchange.head)
        }
        return true
    }

    private func receiveSnapshot(_ exchange: HTTPExchange) {
        // Turn on backpressure, so the database arrives no faster than we can write it to disk.
        exchange.holdsBody = true
        exchange.receiver = SnapshotReceiver(for: self)
    }

    /// Waits for the whole request body, then decodes it as a Raft message and delivers it.
    private func receiveMessage(_ exchange: HTTPExchange) {
        exchange.receiver = BodyCollector(upTo: FrameReader.byteLimit) { [weak self] body in
            guard let self else { return exchange.reset(.cancel) }
            guard let message = try? Message(decoding: body) else {
                return exchange.fail(PeerStatus.badRequest, "error unmarshalling raft message", [clusterIDHeader])
            }

            // A snapshot message is useless without its database, so it has to use the snapshot endpoint.
            if message.type == .snap {
                return exchange.fail(PeerStatus.badRequest, "wrong raft message type", [clusterIDHeader])
            }
            if let rejection = validate(message) {
                return exchange.fail(rejection.status, rejection.reason, [clusterIDHeader])
            }

            self[message.from]?.counters.receivedBytes += UInt64(body.count)
            receive(message, as: MessageName(in: exchange.head))
            exchange.respond(PeerStatus.noContent, [clusterIDHeader])
        }
    }

    /// Checks a posted message's sender and recipient. Returns nil if both are acceptable.
    func validate(_ message: Message) -> PeerRejection? {
        // Like etcd, we accept message types that are only used inside a member, and then ignore them (`receive`).
        if message.isLocal { return nil }
        if isRemoved(message.from) {
            return PeerRejection(status: PeerStatus.internalServerError, reason: "error processing raft message")
        }
        guard message.to == identity.member else {
            return PeerRejection(status: PeerStatus.preconditionFailed, reason: "to field mismatch")
        }
        return nil
    }
}

extension MessageName {
    /// Reads a posted message's trace name from the request headers. Returns nil if there isn't one, as with etcd.
    init?(in head: HeaderList) {
        guard let connection = ConnectionID(in: head), let position = head["x-trace-position"]?.decimal else {
            return nil
        }
        self.init(connection, UInt64(position))
    }
}

extension HTTPLimits {
    /// The limits for the peer port. It doesn't serve gRPC, so it has no ping policy. A peer that reads nothing for 5
    /// seconds is disconnected, so that its streams can be reopened.
    package static var peers: HTTPLimits {
        var limits = HTTPLimits()
        limits.pings = nil
        limits.writeTime = 5_000_000_000
        return limits
    }
}
