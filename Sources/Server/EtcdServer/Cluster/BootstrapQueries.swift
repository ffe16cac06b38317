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
    /// Returns when all have replied or the time limit is reached. Call this before the loop runs.
    func queryRunningMembers(_ settings: Settings) throws(SettingsError) -> RunningMembers {
        var running = RunningMembers()
        let urls = try settings.otherPeers()
        let lists = fetchAll(to: "/members", from: urls)
        running.replies = urls.compactMap { lists[$0.exact] }.compactMap { fields, body in
            RunningCluster(members: body.view, clusterID: fields["x-etcd-cluster-id"]?.lossyText ?? "")
        }
        guard settings.initialClusterState == "existing", let cluster = running.replies.first else { return running }
        let members = cluster.members.filter { !$0.clientURLs.isEmpty }.flatMap(\.peerURLs)
        running.versions = fetchAll(to: "/version", from: members).values.compactMap { _, body in
            (try? JSONValue(parsing: body.view))?["etcdcluster"]?.string
        }
        return running
    }

    /// The successful replies, by URL. Runs the event loop until all requests have ended, so it must not run already.
    func fetchAll(
        to path: String, from urls: [String], body: ByteSlice? = nil, timeout: UInt64? = nil
    ) -> [ByteSlice: (fields: HeaderList, body: ByteSlice)] {
        guard !urls.isEmpty else { return [:] }
        var replies: [ByteSlice: (fields: HeaderList, body: ByteSlice)] = [:]
        var missing = urls.count
        for url in urls {
            fetch("GET", path, at: url, body: body, timeout: timeout ?? options.connectTimeout) { [loop] reply in
                if case .reply(200, let fields, let body) = reply { replies[url.exact] = (fields, body) }
                missing -= 1
                if missing == 0 { loop.stop() }
            }
        }
        loop.run()
        return replies
    }
}
