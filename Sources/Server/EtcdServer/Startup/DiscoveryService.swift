// DiscoveryService.swift: lets a new cluster's initial members find each other through an existing etcd cluster.
//
// Bootstrapping needs every member's peer URL, but those aren't always known in advance, for example when a cloud
// provider assigns the addresses. Another etcd cluster can then act as a registry. The operator picks a token, stores
// the new cluster's size under it, and starts every member with the same discovery flags:
//
//     etcdctl put /_etcd/registry/TOKEN/_config/size 3
//     etcd --discovery-token TOKEN --discovery-endpoints http://10.0.0.9:2379 ...
//
// Each member registers by writing a key named after its ID, then waits until enough members have done the same:
//
//     /_etcd/registry/TOKEN/members/8e9e05c52164694d    m1=http://10.0.0.1:2380       created at revision 7
//     /_etcd/registry/TOKEN/members/a3e83f3a1a14fb1f    m2=http://10.0.0.2:2380                           9
//     /_etcd/registry/TOKEN/members/74d663e011ffdb78    m3=http://10.0.0.3:2380                          12
//     /_etcd/registry/TOKEN/members/...                 m4=http://10.0.0.4:2380       too late           13
//
// If too many members register, the earliest ones form the cluster. Everyone sees the same creation revisions, so they
// agree on the list without talking to each other.
//
// READ NEXT  IdentityCheck.swift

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

/// A blocking client for the discovery service, used once during a new member's startup.
struct DiscoveryService {
    /// The members that had registered as of one revision.
    private struct Registrations {
        /// One key-value pair per member, oldest first.
        let members: [KeyValue]
        let revision: Revision
    }

    private let client: EtcdCaller
    private let log: ServerLog
    /// The prefix shared by all the keys for our token.
    private let prefix: String
    private let registrationKey: ByteSlice
    /// This member's name and peer URLs, in the format of `--initial-cluster`.
    private let registrationValue: String

    init(_ settings: Settings, _ log: ServerLog) throws(SettingsError) {
        do throws(ClientSettingsError) {
            client = try EtcdCaller(settings.discovery.clientSettings)
        } catch {
            throw SettingsError("--discovery-endpoints: \(error)")
        }
        self.log = log
        prefix = "/_etcd/registry/\(settings.discovery.token)"
        let urls = settings.advertisePeers.map(\.description)
        let id = Bootstrap.memberID(peerURLs: urls, token: settings.discovery.token) { Digest.sha1.of($0) }
        registrationKey = ByteSlice(utf8: "\(prefix)/members/\(id)")
        registrationValue = urls.map { "\(settings.name)=\($0)" }.joined(separator: ",")
    }

    /// Registers this member, waits for the others, and returns the value for `--initial-cluster`.
    func join() throws(SettingsError) -> String {
        defer { client.close() }
        let size = try fetchClusterSize()
        try checkClusterHasRoom(try fetchRegistrations(), size: size)
        _ = try callWithRetries(PutRequest(key: registrationKey, value: ByteSlice(utf8: registrationValue)))

        while true {
            // Check for room again, since another member may have taken the last slot just before we registered.
            let registrations = try fetchRegistrations()
            try checkClusterHasRoom(registrations, size: size)
            if registrations.members.count >= size {
                let initialMembers = registrations.members.prefix(size)
                return initialMembers.map(\.value.lossyText).joined(separator: ",")
            }

            log.info("waiting for peers from discovery service") {
                $0.number("cluster-size", size)
                $0.number("found-peers", registrations.members.count)
            }
            try waitForChange(after: registrations.revision)
        }
    }

    /// Reads the number of initial members, which the operator must have stored beforehand.
    private func fetchClusterSize() throws(SettingsError) -> Int {
        let key = "\(prefix)/_config/size"
        guard let sizeEntry = try callWithRetries(RangeRequest(key: ByteSlice(utf8: key))).kvs.first else {
            throw discoveryError("size key not found", "Store the number of members first: etcdctl put \(key) 3")
        }
        guard let size = Int(sizeEntry.value.lossyText), size > 0 else {
            throw discoveryError("size key is bad", "\(key) must be a number above 0, and is \(sizeEntry.value)")
        }
        return size
    }

    /// The bounds of the key range that holds the registrations. "0" is the character after "/", so the range covers
    /// exactly the keys under "members/".
    private var memberKeysStart: ByteSlice { ByteSlice(utf8: "\(prefix)/members/") }
    private var memberKeysEnd: ByteSlice { ByteSlice(utf8: "\(prefix)/members0") }

    private func fetchRegistrations() throws(SettingsError) -> Registrations {
        var request = RangeRequest(key: memberKeysStart)
        request.rangeEnd = memberKeysEnd
        request.sortTarget = .create
        request.sortOrder = .ascend
        let reply = try callWithRetries(request)
        return Registrations(members: reply.kvs, revision: reply.header?.revision ?? .zero)
    }

    /// Throws if other members have already filled the cluster.
    private func checkClusterHasRoom(_ registrations: Registrations, size: Int) throws(SettingsError) {
        let initialMembers = registrations.members.prefix(size)
        let includesThisMember = initialMembers.contains { $0.key == registrationKey }
        if initialMembers.count < size || includesThisMember { return }
        throw discoveryError(
            "cluster is full",
            "\(size) other members have registered with this token. Add this one with `etcdctl member add`, or use a new token "
                + "for a new cluster")
    }

    /// Blocks until a registration changes. The watch starts right after `revision`, so it can't miss a member that has
    /// registered since we read the list.
    private func waitForChange(after revision: Revision) throws(SettingsError) {
        var request = WatchCreateRequest(key: memberKeysStart)
        request.rangeEnd = memberKeysEnd
        request.startRevision = revision.next
        var watcher: Watcher?
        let result = client.wait { done in
            watcher = client.watch(request) { result in
                // Keep waiting after a response with no events, such as the one that confirms the watch was created.
                if case .success(let response) = result, response.events.isEmpty { return }
                done(result)
            }
        }
        watcher?.cancel()
        if case .failure(let status) = result { throw discoveryError(status.message, "Start this member again") }
    }

    /// Sends a request, retrying for as long as the discovery service is unavailable. It may simply not have started
    /// yet.
    private func callWithRetries<Request: UnaryRequest>(_ request: Request) throws(SettingsError) -> Request.Response {
        while true {
            do throws(GRPCStatus) {
                return try client.call(request)
            } catch {
                guard error.code == .unavailable || error.code == .deadlineExceeded else {
                    throw discoveryError(error.message, "Check the flags that begin with --discovery")
                }
                log.warn("retry connecting to discovery service") { $0.error(error) }
            }
        }
    }

    private func discoveryError(_ reason: String, _ advice: String) -> SettingsError {
        SettingsError("failed to join discovery cluster (discovery: \(reason)). \(advice)")
    }
}

extension Discovery {
    /// The shortest interval between keepalive pings, in nanoseconds. It matches the gRPC library that etcd uses.
    private static let minimumKeepaliveTime: UInt64 = 10_000_000_000

    /// The client configuration that the discovery flags describe. Negative durations count as zero.
    fileprivate var clientSettings: ClientSettings {
        let urls = endpoints.map { endpoint in
            let needsTLSScheme = !usesPlainText && !endpoint.contains("://")
            return needsTLSScheme ? "https://\(endpoint)" : endpoint
        }
        var settings = ClientSettings(endpoints: urls)
        settings.connectTimeout = UInt64(max(0, dialTimeout))
        settings.requestTimeout = UInt64(max(0, requestTimeout))
        settings.keepalive.time = max(Self.minimumKeepaliveTime, UInt64(max(0, keepaliveTime)))
        settings.keepalive.timeout = UInt64(max(0, keepaliveTimeout))
        settings.tls = TLSFiles(certificate: certificate, key: key, trustedCA: trustedCA)
        settings.skipsVerification = skipsVerification

        // The user is either "name:password", or just a name with the password in its own flag.
        if !user.isEmpty {
            let parts = user.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            let userPassword = parts.count == 2 && !parts[1].isEmpty ? parts[1] : password
            settings.user = (parts[0], userPassword)
        }
        return settings
    }
}
