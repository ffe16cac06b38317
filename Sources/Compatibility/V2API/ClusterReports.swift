// ClusterReports.swift: builds the JSON for /v2/members and /v2/stats.
//
// The statistics aren't replicated. Each member reports what it has counted since it started:
//
//     /v2/stats/store    the requests to /v2/keys that it has served, and the nodes that have expired
//     /v2/stats/self     its role, its leader, and the Append messages that it has sent and received
//     /v2/stats/leader   for each follower, the Append messages and the round-trip time
//
// READ NEXT  V2Server.swift

package import Bytes
package import EtcdAPI
internal import GoText
package import Identifiers
internal import JSON

extension V2Response {
    package init(members: [ClusterMember]) {
        self.init { json in
            json.key("members")
            json.array { json in
                for member in members { json.object { $0.fields(of: member) } }
            }
        }
    }

    package init(_ status: Int, member: ClusterMember) { self.init(status) { $0.fields(of: member) } }
}

extension JSONWriter {
    fileprivate mutating func fields(of member: ClusterMember) {
        field("id", text: "\(member.id)")
        field("name", text: member.name)
        key("peerURLs")
        value(.array(member.peerURLs.map { .string($0) }))
        key("clientURLs")
        value(.array(member.clientURLs.map { .string($0) }))
    }
}

/// Parses the peer URLs from a request to add or update a member. `type` is the request's Content-Type.
package func peerURLs(in body: ByteSlice, ofType type: String) throws(V2Response) -> [String] {
    let type = type.prefix { $0 != ";" }
    guard type.lowercased().split(separator: " ") == ["application/json"] else {
        throw V2Response(415, message: "Bad Content-Type \(type), accept application/json")
    }
    guard let fields = (try? JSONValue(parsing: body.view))?.members else {
        throw V2Response(400, message: "Invalid JSON in request body.")
    }
    // Go's JSON decoder matches field names case-insensitively, so we do too.
    let urls = fields.last { $0.name.lowercased() == "peerurls" }?.value.elements ?? []
    guard !urls.isEmpty, urls.allSatisfy({ $0.string != nil }) else {
        throw V2Response(400, message: "no valid URLs given")
    }
    return urls.compactMap(\.string)
}

/// The request counters behind /v2/stats/store.
package struct StoreCounts {
    private var successes: [NodeAction: Int] = [:]
    private var failures: [NodeAction: Int] = [:]
    package private(set) var recursiveReads = 0
    package var expiries = 0
    package var watchRequests = 0

    package static let writes: [NodeAction] = [.set, .delete, .update, .create, .compareAndSwap, .compareAndDelete]

    package init() {}

    package mutating func count(_ request: KeyRequest, _ response: V2Response) {
        if request.action == .get, request.isRecursive { recursiveReads += 1 }
        if response.status < 400 {
            successes[request.action, default: 0] += 1
        } else {
            failures[request.action, default: 0] += 1
        }
    }

    package func total(_ action: NodeAction) -> Int { successes[action, default: 0] + failures[action, default: 0] }

    /// Builds /v2/stats/store.
    package func response(watchers: Int) -> V2Response {
        V2Response(endsLine: false) { json in
            for action in [.get] + Self.writes {
                // etcd's field names are irregular: "getsSuccess" and "setsSuccess", but "deleteSuccess".
                let name = action.rawValue + (action == .get || action == .set ? "s" : "")
                for (outcome, counts) in [("Success", successes), ("Fail", failures)] {
                    json.key(text: name + outcome)
                    json.number(counts[action] ?? 0)
                }
            }
            json.field("expireCount", number: expiries)
            json.field("watchers", number: watchers)
        }
    }
}

/// The replication statistics behind /v2/stats/self and /v2/stats/leader.
package struct PeerTraffic {
    private struct Follower {
        var appends = 0

        // Statistics over the measured round-trip times, which are in milliseconds.
        var count = 0.0
        var last = 0.0
        var sum = 0.0
        var sumOfSquares = 0.0
        var minimum = 0.0
        var maximum = 0.0
    }

    private var followers: [MemberID: Follower] = [:]
    package var receivedAppends = 0

    package init() {}

    package mutating func countAppend(to member: MemberID) { followers[member, default: Follower()].appends += 1 }

    package mutating func add(roundTrip nanoseconds: UInt64, to member: MemberID) {
        var follower = followers[member] ?? Follower()
        follower.last = Double(nanoseconds) / 1e6
        follower.minimum = follower.count == 0 ? follower.last : min(follower.minimum, follower.last)
        follower.maximum = max(follower.maximum, follower.last)
        follower.count += 1
        follower.sum += follower.last
        follower.sumOfSquares += follower.last * follower.last
        followers[member] = follower
    }

    /// Builds /v2/stats/self. `since` is when the leader last changed. Times are in nanoseconds since 1970.
    package func response(
        of member: ClusterMember, startedAt: Int64, leader: MemberID, since: Int64, now: Int64
    ) -> V2Response {
        V2Response(endsLine: false) { json in
            json.field("name", text: member.name)
            json.field("id", text: "\(member.id)")
            json.field("state", text: leader == member.id ? "StateLeader" : "StateFollower")
            json.field("startTime", text: timeText(startedAt))
            json.key("leaderInfo")
            json.object {
                $0.field("leader", text: leader == .none ? "" : "\(leader)")
                $0.field("uptime", text: GoText.duration(now - since))
                $0.field("startTime", text: timeText(since))
            }
            json.field("recvAppendRequestCnt", number: receivedAppends)
            json.field("sendAppendRequestCnt", number: followers.values.reduce(0) { $0 + $1.appends })
        }
    }

    /// Builds /v2/stats/leader. `failures` has the number of messages that couldn't be sent to each follower.
    package func response(ofLeader leader: MemberID, failures: [(MemberID, UInt64)]) -> V2Response {
        let reports = failures.map { id, failures in
            let follower = followers[id] ?? Follower()
            let average = follower.sum / max(follower.count, 1)

            // The variance is the mean of the squares minus the squared mean. Rounding can make it slightly negative.
            let deviation = max(0, follower.sumOfSquares / max(follower.count, 1) - average * average).squareRoot()
            return """
                "\(id)":{"latency":{"current":\(follower.last),"average":\(average),"standardDeviation":\(deviation),\
                "minimum":\(follower.minimum),"maximum":\(follower.maximum)},\
                "counts":{"fail":\(failures),"success":\(follower.appends)}}
                """
        }
        let text = #"{"leader":"\#(leader)","followers":{\#(reports.joined(separator: ","))}}"#
        return V2Response(200, body: ByteSlice(utf8: text))
    }
}
