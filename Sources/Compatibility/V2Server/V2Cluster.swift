// V2Cluster.swift: serves /v2/members, /v2/machines and /v2/stats.
//
// Reads are answered from this member's local state. Membership changes are translated into v3 calls, so they go
// through the same checks.
//
// This is the last file of the module.

internal import Bytes
internal import EtcdAPI
internal import EtcdServer
internal import EventLoop
internal import Files
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import Membership
internal import Peers
internal import ServerSettings
internal import V2API

extension V2Call {
    /// The response to a GET. `names` is the path after the resource.
    func report(_ resource: String, _ names: [String]) -> V2Response {
        let peers = server.member.membership.peers
        let leader = server.member.leader
        switch (resource, names) {
        case ("machines", []):
            return V2Response(200, text: peers.flatMap(\.clientURLs).sortedExactly().joined(separator: ", "))
        case ("members", []): return V2Response(members: peers.map(\.forJSON))
        case ("members", ["leader"]):
            guard let peer = server.member.membership[leader] else {
                return V2Response(503, message: "During election")
            }
            return V2Response(200, member: peer.forJSON)
        case ("members", _): return V2Response(404, message: "Not found")
        case ("stats", ["store"]): return service.counts.response(watchers: service.watchers.count)
        case ("stats", ["self"]):
            let now = SystemClock.wallNanoseconds
            return service.traffic.response(
                of: ClusterMember(id: server.member.id, name: server.settings.name),
                startedAt: server.metrics.startedAt,
                leader: leader, since: now - Int64(EventLoop.preciseNow - server.metrics.leaderSince), now: now)
        case ("stats", ["leader"]):
            guard server.member.isLeader else { return V2Response(403, message: "not current leader") }
            let failures = server.peers.members.map { ($0, server.peers.counters(of: $0).sendFailures) }
            return service.traffic.response(ofLeader: leader, failures: failures)
        default: return V2Response(404, text: "404 page not found\n")
        }
    }

    /// Adds (POST), updates (PUT) or removes (DELETE) a member. `names` is the path after /v2/members.
    func changeMembers(_ names: [String], _ body: ByteSlice) {
        do throws(V2Response) {
            switch method {
            case "POST":
                callMember(.memberAdd, MemberAddRequest(peerURLs: try urls(in: body))) { [self] in
                    respond(V2Response(201, member: $0.member ?? ClusterMember()))
                }
            case "PUT":
                let urls = try urls(in: body)
                callMember(.memberUpdate, MemberUpdateRequest(id: try member(names), peerURLs: urls)) { [self] _ in
                    respond(V2Response(204))
                }
            default:
                callMember(.memberRemove, MemberRemoveRequest(id: try member(names))) { [self] _ in
                    respond(V2Response(204))
                }
            }
        } catch { respond(error) }
    }

    /// Parses the hexadecimal member ID in the path. Throws unless it's a current member.
    private func member(_ names: [String]) throws(V2Response) -> MemberID {
        guard !names.isEmpty else { throw V2Response(405, text: "Method Not Allowed\n") }
        let name = names.joined(separator: "/")
        let id = UInt64(name, radix: 16).map { MemberID(rawValue: $0) } ?? .none
        if server.member.membership.removed.contains(id) {
            throw V2Response(410, message: "Member permanently removed: \(id)")
        }
        guard server.member.membership[id] != nil else { throw V2Response(404, message: "No such member: \(name)") }
        return id
    }

    /// Parses and validates the peer URLs in a request body.
    private func urls(in body: ByteSlice) throws(V2Response) -> [String] {
        let urls = try peerURLs(in: body, ofType: exchange.head["content-type"]?.lossyText ?? "")
        do { _ = try MemberURL.list(urls) } catch { throw V2Response(400, message: error.description) }
        return urls
    }
}

extension ClusterPeer {
    /// Like `message`, but with the text as it is, since it won't be encoded as protobuf.
    fileprivate var forJSON: ClusterMember {
        ClusterMember(id: id, name: name, peerURLs: peerURLs, clientURLs: clientURLs)
    }
}
