// BootstrapQueries.swift: what a member with an empty data directory asks the members that already run.
//
//     GET /members              the members of the cluster. Sent to all other URLs in --initial-cluster
//     GET /version              the version that the cluster uses. Only to join a running cluster
//
// Membership/Joining.swift explains why. Members that start at the same time reject these requests immediately, so a
// new cluster does not wait for a timeout. ServerSettings/InitialCluster.swift uses the replies.
//
// READ NEXT  DNSDiscovery.swift

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import JSON
internal import Membership
internal import Peers
internal import ServerSettings

extension Peers {
    /// A response with HTTP status 200.
    struct SuccessfulReply {
        let headers: HeaderList
        let body: ByteSlice
    }

    /// Returns when all have replied or the time limit is reached. Call this before the loop runs.
    func queryRunningMembers(_ settings: Settings) throws(SettingsError) -> RunningMembers {
        var running = RunningMembers()
        let urls = try settings.otherPeers()
        let memberLists = fetchAll("/members", from: urls)
        running.replies = urls.compactMap { url in
            guard let reply = memberLists[url.exact] else { return nil }
            return RunningCluster(headers: reply.headers, body: reply.body)
        }

        guard settings.initialClusterState == "existing", let cluster = running.replies.first else { return running }
        let startedMembers = cluster.members.filter { !$0.clientURLs.isEmpty }
        let versionReplies = fetchAll("/version", from: startedMembers.flatMap(\.peerURLs))
        running.versions = versionReplies.values.compactMap { reply in
            guard let json = try? JSONValue(parsing: reply.body.view) else { return nil }
            return json["etcdcluster"]?.string
        }
        return running
    }

    /// The successful replies, by URL. Runs the event loop until all requests have ended, so it must not run already.
    func fetchAll(
        _ path: String, from urls: [String], body: ByteSlice? = nil, timeout: UInt64? = nil
    ) -> [ByteSlice: SuccessfulReply] {
        guard !urls.isEmpty else { return [:] }
        var replies: [ByteSlice: SuccessfulReply] = [:]
        var outstanding = urls.count
        for url in urls {
            fetch("GET", path, at: url, body: body, timeout: timeout ?? options.connectTimeout) { [loop] reply in
                if case .reply(status: 200, let headers, let body) = reply {
                    replies[url.exact] = SuccessfulReply(headers: headers, body: body)
                }
                outstanding -= 1
                if outstanding == 0 { loop.stop() }
            }
        }
        loop.run()
        return replies
    }
}

extension RunningCluster {
    /// Parses a response to GET /members. Returns nil if it's malformed or lists no members.
    init?(headers: HeaderList, body: ByteSlice) {
        self.init(members: body.view, clusterID: headers["x-etcd-cluster-id"]?.lossyText ?? "")
    }
}
