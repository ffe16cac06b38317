// DiscoveryService.swift: the first members of a cluster find each other through another etcd cluster.
//
// This helps if the addresses are not known in advance, for example because a cloud provider assigns them. The
// operator chooses a token, stores the number of members, and starts all members with the same flags:
//
//     etcdctl put /_etcd/registry/TOKEN/_config/size 3
//     etcd --discovery-token TOKEN --discovery-endpoints http://10.0.0.9:2379 ...
//
// Each member adds a key with its ID, and waits until there are enough of them:
//
//     /_etcd/registry/TOKEN/members/8e9e05c52164694d    m1=http://10.0.0.1:2380       created at revision 7
//     /_etcd/registry/TOKEN/members/a3e83f3a1a14fb1f    m2=http://10.0.0.2:2380                           9
//     /_etcd/registry/TOKEN/members/74d663e011ffdb78    m3=http://10.0.0.3:2380                          12
//     /_etcd/registry/TOKEN/members/...                 m4=http://10.0.0.4:2380       too late           13
//
// If too many members register, the keys that were created first count. All members see the same revisions, so they
// agree on the list without any other communication.
//
// READ NEXT  InitialCorruptionCheck.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Membership
internal import Protobuf
internal import ServerSettings
internal import TLS

struct DiscoveryService {
    private typealias Registered = (keys: [KeyValue], revision: Revision)

    private let client: EtcdCaller
    private let log: ServerLog
    /// The keys of this cluster begin with this.
    private let prefix: String
    private let ownKey: ByteSlice
    /// This member as in `--initial-cluster`.
    private let ownEntry: String

    init(_ settings: Settings, _ log: ServerLog) throws(SettingsError) {
        do throws(ClientSettingsError) {
            client = try EtcdCaller(settings.discovery.clientSettings)
        } catch { throw SettingsError("--discovery-endpoints: \(error)") }
        self.log = log
        prefix = "/_etcd/registry/\(settings.discovery.token)"
        let urls = settings.advertisePeers.map(\.description)
        let id = Bootstrap.memberID(peerURLs: urls, token: settings.discovery.token) { Digest.sha1.of($0) }
        ownKey = ByteSlice(utf8: "\(prefix)/members/\(id)")
        ownEntry = urls.map { "\(settings.name)=\($0)" }.joined(separator: ",")
    }

    /// Registers this member, waits for the others, and returns the value for `--initial-cluster`.
    func join() throws(SettingsError) -> String {
        defer { client.close() }
        let size = try clusterSize()
        try checkClusterHasRoom(in: try registered(), size)
        _ = try ask(PutRequest(key: ownKey, value: ByteSlice(utf8: ownEntry)))
        while true {
            let registered = try registered()
            try checkClusterHasRoom(in: registered, size)
            if registered.keys.count >= size {
                return registered.keys.prefix(size).map(\.value.lossyText).joined(separator: ",")
            }
            log.info("waiting for peers from discovery service") {
                $0.number("cluster-size", size)
                $0.number("found-peers", registered.keys.count)
            }
            try waitForChange(after: registered.revision)
        }
    }

    private func clusterSize() throws(SettingsError) -> Int {
        let key = "\(prefix)/_config/size"
        guard let stored = try ask(RangeRequest(key: ByteSlice(utf8: key))).kvs.first else {
            throw failure("size key not found", "Store the number of members first: etcdctl put \(key) 3")
        }
        guard let size = Int(stored.value.lossyText), size > 0 else {
            throw failure("size key is bad", "\(key) must be a number above 0, and is \(stored.value)")
        }
        return size
    }

    /// The keys of the members, in the order in which they were created.
    private func registered() throws(SettingsError) -> Registered {
        var request = RangeRequest(key: ByteSlice(utf8: "\(prefix)/members/"))
        request.rangeEnd = ByteSlice(utf8: "\(prefix)/members0")
        request.sortTarget = .create
        request.sortOrder = .ascend
        let reply = try ask(request)
        return (reply.kvs, reply.header?.revision ?? .zero)
    }

    /// Throws if other members have already filled the cluster.
    private func checkClusterHasRoom(in registered: Registered, _ size: Int) throws(SettingsError) {
        let first = registered.keys.prefix(size)
        guard first.count == size, !first.contains(where: { $0.key == ownKey }) else { return }
        throw failure(
            "cluster is full",
            "\(size) other members have registered with this token. Add this one with `etcdctl member add`, or use a new token "
                + "for a new cluster")
    }

    private func waitForChange(after revision: Revision) throws(SettingsError) {
        var request = WatchCreateRequest(key: ByteSlice(utf8: "\(prefix)/members/"))
        request.rangeEnd = ByteSlice(utf8: "\(prefix)/members0")
        request.startRevision = revision.next
        var watcher: Watcher?
        let result = client.wait { done in
            watcher = client.watch(request) { result in
                if case .success(let response) = result, response.events.isEmpty { return }
                done(result)
            }
        }
        watcher?.cancel()
        if case .failure(let status) = result { throw failure(status.message, "Start this member again") }
    }

    /// Makes a call, and repeats it while the other cluster is unavailable, because it may be started later.
    private func ask<Request: UnaryRequest>(_ request: Request) throws(SettingsError) -> Request.Response {
        while true {
            do throws(GRPCStatus) {
                return try client.call(request)
            } catch {
                guard error.code == .unavailable || error.code == .deadlineExceeded else {
                    throw failure(error.message, "Check the flags that begin with --discovery")
                }
                log.warn("retry connecting to discovery service") { $0.error(error) }
            }
        }
    }

    private func failure(_ reason: String, _ advice: String) -> SettingsError {
        SettingsError("failed to join discovery cluster (discovery: \(reason)). \(advice)")
    }
}

extension Discovery {
    fileprivate var clientSettings: ClientSettings {
        var settings = ClientSettings(
            endpoints: endpoints.map { usesPlainText || $0.contains("://") ? $0 : "https://\($0)" })
        settings.connectTimeout = UInt64(max(0, dialTimeout))
        settings.requestTimeout = UInt64(max(0, requestTimeout))
        // Pings are at least 10 seconds apart, as in the gRPC library that etcd uses.
        settings.keepalive.time = UInt64(max(10_000_000_000, keepaliveTime))
        settings.keepalive.timeout = UInt64(max(0, keepaliveTimeout))
        settings.tls = TLSFiles(certificate: certificate, key: key, trustedCA: trustedCA)
        settings.skipsVerification = skipsVerification
        if !user.isEmpty {
            let parts = user.split(separator: ":", maxSplits: 1).map(String.init)
            settings.user = (parts[0], parts.count == 2 ? parts[1] : password)
        }
        return settings
    }
}
