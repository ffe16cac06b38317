// V2Server.swift: serves the legacy v2 API when the server runs with `--enable-v2`. START HERE.
//
// We emulate the v2 API on top of the v3 store. The V2API module works out what a request means, but does no I/O. This
// module connects it to the running server: it accepts HTTP requests, makes v3 calls to the local member and sends the
// responses.
//
//     V2Call        handles one HTTP request (body, credentials and response), including reads and waits
//     V2Write       runs a write: look up, decide, commit, and retry after a conflict
//     V2Compactor   compacts old revisions as the database nears its quota, since v2 clients never compact
//     V2Feed        follows the whole tree with one v3 watch, and records a history of recent events
//     V2Watchers    tracks the clients that are waiting for an event
//     V2Cluster     serves the member list and statistics
//
// READ NEXT  V2Call.swift

internal import Bytes
import Containers
internal import EtcdAPI
package import EtcdServer
internal import HTTP
internal import Identifiers
internal import Member
internal import ServerSettings
internal import V2API
internal import Watch

extension Compatibility {
    /// Plugs the v2 API into the server, or a stub if `--enable-v2` isn't set.
    package static var withV2API: Compatibility {
        Compatibility { server in
            if server.settings.forbidsV2Data { server.stopIfItHasV2Keys() }
            return server.settings.hasV2 ? V2Server(server) : DisabledV2()
        }
    }
}

final class V2Server: V2Service {
    let watchers: V2Watchers
    let feed: V2Feed
    /// Nil if the operator has configured a compaction retention.
    let compactor: V2Compactor?
    var requests = StoreCounts()
    var traffic = PeerTraffic()
    /// For each path with a write in progress, the writes that wait for it.
    var waitingWrites: [NodePath: Queue<V2Write>] = [:]

    init(_ server: EtcdServer) {
        watchers = V2Watchers(on: server.loop)
        feed = V2Feed(of: server, watchers)
        compactor = V2Compactor(of: server, feed)
        server.warnAboutLegacyAuth()
    }

    /// The request counters, combined with the expiries that the feed has seen.
    var counts: StoreCounts {
        var counts = requests
        counts.expiries = feed.expiries
        return counts
    }

    func serve(_ exchange: HTTPExchange, of server: EtcdServer, fields: [(String, String)]) -> Bool {
        guard let call = V2Call(exchange, of: server, self, fields: fields) else { return false }
        exchange.receiver = call
        return true
    }

    func receive(_ message: @autoclosure () -> InternalReply, on stream: WatchStreamID) {
        feed.receive(message(), on: stream)
    }

    func count(_ event: PeerEvent) {
        switch event {
        case .sentAppend(let peer): traffic.countAppend(to: peer)
        case .receivedAppend: traffic.receivedAppends += 1
        case .roundTrip(let time, let peer): traffic.add(roundTrip: time, to: peer)
        }
    }

    var metrics: V2Metrics { V2Metrics(counts, watchers: watchers.count) }
    func endWatches() { watchers.endAll() }
}

/// Stands in when the v2 API is off, and tells clients which flag enables it.
private final class DisabledV2: V2Service {
    let metrics = V2Metrics(StoreCounts(), watchers: 0)

    func serve(_ exchange: HTTPExchange, of server: EtcdServer, fields: [(String, String)]) -> Bool {
        let response = KeyError.notEnabled
        exchange.respond(response.status, response.fields + fields, body: response.body.view)
        return true
    }

    func receive(_ message: @autoclosure () -> InternalReply, on stream: WatchStreamID) {}
    func count(_ event: PeerEvent) {}
    func endWatches() {}
}

extension V2Metrics {
    fileprivate init(_ counts: StoreCounts, watchers: Int) {
        self.init()
        self.watchers = watchers
        expiries = counts.expiries
        watchRequests = counts.watchRequests
        reads = [("get", counts.total(.get) - counts.recursiveReads), ("getRecursive", counts.recursiveReads)]
        writes = StoreCounts.writes.map { ($0.rawValue, counts.total($0)) }
    }
}

extension EtcdServer {
    /// Warns if the data had v2 authentication enabled (LegacyAuth.swift). The server keeps running, because the
    /// operator needs the v3 API to follow the warning's advice.
    fileprivate func warnAboutLegacyAuth() {
        callMember(.txn, NodeLookup.readingRoot, as: .server, for: self) { [self] result in
            guard let response = try? result.get().decoded(as: TxnResponse.self) else { return }
            if NodeLookup(.root, response).legacyAuth.isEnabled { log.warn(LegacyAuth.refusal) }
        }
    }

    /// Enforces `--v2-deprecation` by stopping the server if the store has any v2 keys.
    fileprivate func stopIfItHasV2Keys() {
        let request = RangeRequest(
            key: V2Keys.all.lowerBound, rangeEnd: V2Keys.all.upperBound, limit: 1, serializable: true, keysOnly: true)
        callMember(.range, request, as: .server, for: self) { [self] result in
            guard let response = try? result.get().decoded(as: RangeResponse.self), response.count > 0 else { return }
            shutdown.stopNow(
                "detected disallowed custom content in v2store for stage --v2-deprecation=\(settings.v2Deprecation). "
                    + "Start without this flag, and delete the keys with the prefix \(V2Keys.all.lowerBound.lossyText)")
        }
    }
}
