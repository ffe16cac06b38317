// V2Server.swift: the old API, version 2, on a server with `--enable-v2`. START HERE.
//
// The module V2API decides what a request means. This module makes the calls to the member:
//
//     V2Call        one HTTP request: its body, its credentials, its response; reads and waits
//     V2Writing     a write: look up, decide, commit, and repeat after a conflict
//     V2Space       compacts the history when the quota comes near
//     V2Feed        one v3 watch of the whole tree, which fills the history
//     V2Watchers    the clients that wait for an event
//     V2Cluster     members and statistics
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
    let space: V2Space?
    var requests = StoreCounts()
    var traffic = PeerTraffic()
    /// For each path with a write in progress, the writes that wait for it.
    var waitingWrites: [NodePath: Queue<V2Write>] = [:]

    init(_ server: EtcdServer) {
        watchers = V2Watchers(on: server.loop)
        feed = V2Feed(of: server, watchers)
        space = V2Space(of: server, feed)
        server.warnAboutFormerAuth()
    }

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

/// Tells clients which flag is missing.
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
    /// The server keeps running, because the operator needs its v3 API to follow the advice.
    fileprivate func warnAboutFormerAuth() {
        ask(.txn, NodeLookup.readingRoot, as: .server, for: self) { [self] result in
            guard let response = try? result.get().decoded(as: TxnResponse.self) else { return }
            if NodeLookup(.root, response).formerAuth.isEnabled { log.warn(FormerAuth.refusal) }
        }
    }

    fileprivate func stopIfItHasV2Keys() {
        let request = RangeRequest(
            key: V2Keys.all.lowerBound, rangeEnd: V2Keys.all.upperBound, limit: 1, serializable: true, keysOnly: true)
        ask(.range, request, as: .server, for: self) { [self] result in
            guard let found = try? result.get().decoded(as: RangeResponse.self), found.count > 0 else { return }
            shutdown.stopNow(
                "detected disallowed custom content in v2store for stage --v2-deprecation=\(settings.v2Deprecation). "
                    + "Start without this flag, and delete the keys with the prefix \(V2Keys.all.lowerBound.lossyText)")
        }
    }
}
