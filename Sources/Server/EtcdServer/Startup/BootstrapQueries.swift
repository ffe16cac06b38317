// BootstrapQueries.swift: asks the running members about the cluster before a new member starts.
//
// A member with an empty data directory may be founding a cluster, joining one, or coming back after losing its data.
// Its flags can't be trusted to tell these apart (Membership/Joining.swift), so it queries the other members first:
//
//     GET /members     the member list and cluster ID, from every other URL in --initial-cluster
//     GET /version     the cluster version, only when joining an existing cluster
//
// Members that are still starting reject these requests immediately, so a new cluster doesn't have to wait for a
// timeout. ServerSettings/InitialCluster.swift decides what to do with the replies.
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

    /// Collects what the other members know about the cluster. Blocks until every request has finished or timed out, so
    /// call it before the event loop starts.
    func queryRunningMembers(_ settings: Settings) throws(SettingsError) -> RunningMembers {
        var running = RunningMembers()
        let urls = try settings.otherPeers()
        let memberLists = fetchAll("/members", from: urls)
        running.replies = urls.compactMap { url in
            guard let reply = memberLists[url.exact] else { return nil }
            return RunningCluster(headers: reply.headers, body: reply.body)
        }

        // A joining member also needs the cluster version. Members publish their client URLs when they first start, so
        // we skip any that don't have them.
        guard settings.initialClusterState == "existing", let cluster = running.replies.first else { return running }
        let startedMembers = cluster.members.filter { !$0.clientURLs.isEmpty }
        let versionReplies = fetchAll("/version", from: startedMembers.flatMap(\.peerURLs))
        running.versions = versionReplies.values.compactMap { reply in
            guard let json = try? JSONValue(parsing: reply.body.view) else { return nil }
            return json["etcdcluster"]?.string
        }
        return running
    }

    /// Sends a GET request to all the URLs in parallel and returns the successful replies, keyed by each URL's bytes
    /// (`exact`). `timeout` is in nanoseconds and defaults to the connect timeout.
    ///
    /// This runs the event loop until the last request ends, so the loop must not be running already.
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
