// DiscoveryURL.swift: the first members of a cluster find each other through the v2 API of another one.
//
// This is the older form of DiscoveryService.swift. The URL names a directory, and each member creates a file in it:
//
//     curl http://10.0.0.9:2379/v2/keys/TOKEN/_config/size -XPUT -d value=3
//     etcd --discovery http://10.0.0.9:2379/v2/keys/TOKEN ...
//
//     /TOKEN/8e9e05c52164694d    m1=http://10.0.0.1:2380
//
// The files with the lowest createdIndex count. The URL is also the token of the new cluster, so etcd's members compute
// the same IDs as ours.
//
// SHOWN BY   Tests/Compatibility/test_v2_cluster.py

internal import Bytes
internal import EtcdServer
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import JSON
internal import Membership
internal import ServerSettings
internal import TLS

struct DiscoveryURL {
    private let loop = EventLoop()
    private let client: HTTPClient
    private let log: ServerLog
    private let directory: String
    private let ownID: MemberID
    /// This member as in `--initial-cluster`.
    private let ownEntry: String

    init(_ settings: Settings, _ log: ServerLog) throws(SettingsError) {
        let url = settings.discovery.url
        let parts = url.split(separator: "/").map(String.init)
        guard parts.count >= 2, ["http:", "https:"].contains(parts[0]), url.utf8.allSatisfy({ $0 > 32 && $0 < 127 }),
            let endpoint = Endpoint(parts[1]) ?? Endpoint(parts[1] + (parts[0] == "http:" ? ":80" : ":443"))
        else { throw Self.failure("invalid URL", "It must look like http://HOST:2379/v2/keys/TOKEN") }
        var tls: TLSContext?
        do {
            if parts[0] == "https:" {
                tls = try TLSContext(.client, files: TLSFiles(trustedCA: settings.discovery.trustedCA))
            }
        } catch { throw SettingsError("--discovery: \(error)") }
        client = HTTPClient(to: endpoint, tls: tls, on: loop)
        self.log = log
        directory = parts.dropFirst(2).map { "/" + $0 }.joined()
        let urls = settings.advertisePeers.map(\.description)
        ownID = Bootstrap.memberID(peerURLs: urls, token: url) { Digest.sha1.of($0) }
        ownEntry = urls.map { "\(settings.name)=\($0)" }.joined(separator: ",")
    }

    /// Registers this member, waits for the others, and returns the value for `--initial-cluster`.
    func join() throws(SettingsError) -> String {
        defer { client.close() }
        let size = try clusterSize()
        _ = try registered(size)
        // If the file exists, this member was interrupted while it waited, and keeps its place.
        let value = ownEntry.utf8.map { "%" + String(UInt16($0) + 256, radix: 16).dropFirst() }.joined()
        _ = try ask("PUT", "/\(ownID)?prevExist=false&value=\(value)", accepting: 412)
        while true {
            let (entries, index) = try registered(size)
            if entries.count == size { return entries.joined(separator: ",") }
            log.info("waiting for peers from discovery service") {
                $0.number("cluster-size", size)
                $0.number("found-peers", entries.count)
            }
            // However this ends, the next listing shows what has happened.
            _ = fetch("GET", "?wait=true&recursive=true&waitIndex=\(index + 1)")
        }
    }

    private func clusterSize() throws(SettingsError) -> Int {
        guard let text = try ask("GET", "/_config/size", accepting: 404).json["node"]?["value"]?.string else {
            throw Self.failure("size key not found", "Store the number of members at \(directory)/_config/size first")
        }
        guard let size = Int(text), size > 0 else {
            throw Self.failure("size key is bad", "\(directory)/_config/size must be a number above 0, and is \(text)")
        }
        return size
    }

    /// The first `size` members, and the index of the listing. Throws if others have taken all places.
    private func registered(_ size: Int) throws(SettingsError) -> (entries: [String], index: UInt64) {
        let (json, index) = try ask("GET", "")
        func order(_ node: JSONValue) -> UInt64 { node["createdIndex"]?.integer() ?? 0 }
        let first = (json["node"]?["nodes"]?.elements ?? []).sorted { order($0) < order($1) }.prefix(size)
        guard first.count < size || first.contains(where: { $0["key"]?.string?.hasSuffix("/\(ownID)") == true }) else {
            throw Self.failure(
                "cluster is full", "Add this member with `etcdctl member add`, or use a new URL for a new cluster")
        }
        return (first.map { $0["value"]?.string ?? "" }, index)
    }

    /// Repeats a request while the other cluster is unavailable, because it may be started later.
    private func ask(_ method: String, _ path: String, accepting other: Int = 200) throws(SettingsError) -> (
        json: JSONValue, index: UInt64
    ) {
        while true {
            switch fetch(method, path) {
            case .reply(let status, let fields, let body) where status < 500:
                guard status < 300 || status == other, let json = try? JSONValue(parsing: body.view),
                    let index = fields["x-etcd-index"].flatMap({ Int64($0.lossyText) }), index >= 0
                else {
                    throw Self.failure(
                        "bad discovery endpoint", "It responds with \(status) \(body.prefix(min(body.count, 200)))")
                }
                return (json, UInt64(index))
            case .reply(let status, _, _): pause(after: "status \(status)")
            case .failed(let why): pause(after: why)
            }
        }
    }

    private func fetch(_ method: String, _ path: String) -> HTTPReply {
        var reply: HTTPReply?
        let target = directory + path
        client.fetch(method, target.hasPrefix("/") ? target : "/" + target) { [loop] in
            reply = $0
            loop.stop()
        }
        while true {
            loop.run()
            if let reply { return reply }
        }
    }

    private func pause(after error: String) {
        log.warn("retry connecting to discovery service") { $0.text("error", error) }
        let timer = Timer(on: loop) { [loop] in loop.stop() }
        timer.start(after: 1_000_000_000)
        withExtendedLifetime(timer) { loop.run() }
    }

    private static func failure(_ reason: String, _ advice: String) -> SettingsError {
        SettingsError("failed to join discovery cluster (discovery: \(reason)). \(advice)")
    }
}
