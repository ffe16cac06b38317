// V2Server.swift: what the requests of the v2 API share, on a server with `--enable-v2`.
//
// The module V2API decides what a request means. This folder makes the calls to the member:
//
//     V2Call        one HTTP request: its body, its user, its response; reads and waits
//     V2Writing     a write: look up, decide, commit, and repeat after a conflict
//     V2Space       compacts the history when the quota comes near
//     V2Feed        one v3 watch of the whole tree, which fills the history
//     V2Watchers    the clients that wait for an event
//     V2Cluster     members and statistics
//     V2Users       Basic authentication, and changes of users and roles
//
// READ NEXT  V2Call.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import Member
internal import ServerSettings
internal import V2API

final class V2Service {
    let watchers: V2Watchers
    let feed: V2Feed
    let passwords: V2Passwords
    let space: V2Space?
    var counts = StoreCounts()
    var traffic = PeerTraffic()
    /// For each path with a write in progress, the writes that wait for it.
    var waitingWrites: [NodePath: Queue<V2Write>] = [:]
    /// The accounts as the last request found them, so that the next one need not parse them.
    var accounts = Accounts()

    init(_ server: EtcdServer) {
        watchers = V2Watchers(on: server.loop)
        feed = V2Feed(of: server, watchers)
        passwords = V2Passwords(on: server.loop)
        space = V2Space(of: server, feed)
    }
}

extension EtcdServer {
    /// Call this when the member is ready.
    func startV2() {
        if settings.hasV2 { v2 = V2Service(self) }
        guard settings.forbidsV2Data else { return }
        let request = RangeRequest(
            key: V2Keys.all.lowerBound, rangeEnd: V2Keys.all.upperBound, limit: 1, serializable: true, keysOnly: true)
        ask(.range, request, as: .server, for: self) { [self] result in
            guard let found = try? result.get().decoded(as: RangeResponse.self), found.count > 0 else { return }
            ending.stopNow(
                "detected disallowed custom content in v2store for stage --v2-deprecation=\(settings.v2Deprecation). "
                    + "Start without this flag, and delete the keys with the prefix \(V2Keys.all.lowerBound.lossyText)")
        }
    }
}
