// ProxyDiscovery.swift: how clients find the proxies, and how a proxy finds the members.
//
// Many clients fetch the member list from their endpoint and then connect to every member. That would bypass the proxy,
// so it returns a list of proxies instead. By default it lists only itself. With `--resolver-prefix`, each proxy
// registers under a key whose lease it keeps alive, so the list includes all running proxies:
//
//     PREFIX/10.0.0.7:23790    {"Op":0,"Addr":"10.0.0.7:23790","Metadata":"{\"name\":\"host7\"}"}
//
// The format is that of the gRPC resolver in etcd's Go client.
//
// READ NEXT  ProxyRoutes.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EtcdServer
internal import EventLoop
internal import Files
internal import GRPC
internal import Identifiers
internal import JSON

final class ProxyDiscovery {
    private static let retryNanoseconds: UInt64 = 1_000_000_000

    private let client: EtcdCaller
    private let log: ServerLog
    /// What clients use to reach this proxy.
    private let address: String
    /// The key prefix under which proxies register, including the slash. Nil if registration is off.
    private let prefix: ByteSlice?
    private let hostName: String

    /// Whether member lists show proxies. With no advertised address, clients get the real members.
    var replacesMembers: Bool { !address.isEmpty }

    init(_ client: EtcdCaller, address: String, prefix: ByteSlice?, _ log: ServerLog) {
        self.client = client
        self.address = address
        self.prefix = prefix
        self.log = log
        hostName = ThisProcess.hostName
    }

    // MARK: The proxies

    /// Lists the registered proxies as if they were members, falling back to this proxy alone.
    func list(_ done: @escaping (MemberListResponse) -> Void) {
        let thisProxy = Self.member(hostName, at: address)
        guard let prefix else { return done(MemberListResponse(header: ResponseHeader(), members: [thisProxy])) }
        client.call(RangeRequest(key: prefix, rangeEnd: prefixRange(prefix).end, serializable: true)) { result in
            let reply = try? result.get()
            let proxies = reply?.kvs.compactMap { Self.member(in: $0.value) } ?? []
            done(
                MemberListResponse(
                    header: reply?.header ?? ResponseHeader(), members: proxies.isEmpty ? [thisProxy] : proxies))
        }
    }

    /// Parses a proxy's registration, or returns nil if it's malformed.
    private static func member(in value: ByteSlice) -> ClusterMember? {
        guard let json = try? JSONValue(parsing: value.view), let address = json["Addr"]?.string else { return nil }
        let metadata = json["Metadata"]?.string.flatMap { try? JSONValue(parsing: $0) }
        return member(metadata?["name"]?.string ?? "", at: address)
    }

    private static func member(_ name: String, at address: String) -> ClusterMember {
        ClusterMember(name: name, clientURLs: [address])
    }

    /// Registers this proxy with a TTL of `seconds`, and registers it again whenever the lease is lost.
    func register(seconds: Int64) {
        guard let prefix else { return }
        func failed(_ status: GRPCStatus) {
            log.warn("failed to register this proxy; trying again") { $0.error(status) }
            client.loop.deadlines.arm(Deadline { self.register(seconds: seconds) }, after: Self.retryNanoseconds)
        }

        // Grant a lease, attach our key to it and keep it alive. If any step fails, start over.
        client.call(LeaseGrantRequest(ttl: seconds)) { [self] result in
            guard case .success(let lease) = result else { return result.ifFailed(failed) }
            let key = ByteSlice(prefix.array + Array(address.utf8))
            client.call(PutRequest(key: key, value: registration, lease: lease.id)) { [self] result in
                guard case .success = result else { return result.ifFailed(failed) }
                log.info("registered session with lease") {
                    $0.text("addr", address)
                    $0.number("lease-ttl", seconds)
                }
                client.keepAlive(lease.id) { $0.ifFailed(failed) }
            }
        }
    }

    /// The value of this proxy's key. Its metadata is JSON nested in a string (see the example above).
    private var registration: ByteSlice {
        func text(_ members: [JSONValue.Member]) -> String {
            var writer = JSONWriter(escaping: .asGo)
            writer.value(.object(members))
            return writer.buffer.view.lossyText
        }
        let metadata = text([.init("name", .string(hostName))])
        return ByteSlice(
            utf8: text([
                .init("Op", .number("0")), .init("Addr", .string(address)), .init("Metadata", .string(metadata)),
            ]))
    }

    // MARK: The members

    /// Updates our endpoints to the voting members' client URLs every `interval` nanoseconds.
    func followMembers(every interval: UInt64) {
        let next = Deadline { [self] in
            client.call(MemberListRequest()) { [self] result in
                do { try updateEndpoints(result.get().members) } catch {
                    log.warn("failed to update the endpoints") { $0.error(error) }
                }
                followMembers(every: interval)
            }
        }
        client.loop.deadlines.arm(next, after: interval)
    }

    private func updateEndpoints(_ members: [ClusterMember]) throws {
        let urls = members.filter { !$0.isLearner }.flatMap(\.clientURLs).sortedExactly()
        guard urls.exact != client.settings.endpoints.exact else { return }
        try client.setEndpoints(urls)
        log.info("updated the endpoints") { $0.texts("endpoints", urls) }
    }
}

extension Result {
    fileprivate func ifFailed(_ body: (Failure) -> Void) { if case .failure(let error) = self { body(error) } }
}
