// SharedWatch.swift: fans out the events of one upstream watch to many of the proxy's watchers.
//
// Every watcher starts with its own upstream watch, so that a member checks its permissions, reports the current
// revision and sends any history it asked for. Then it moves to the primary watch, an equivalent one that's already
// running, and its own is closed.
//
// Both the watch and the watcher know `next`, the first revision whose events they have not received. A watcher may
// move if the other watch is not ahead of it, and skips the events that it already has (GRPCProxy-P2):
//
//     revision         7   8   9   10  11
//     shared watch     x   x   |                next = 9
//     watcher A        x   x   x   |            next = 10: it moves, and will skip 9
//     watcher B        x   |                    next = 8: it would miss 8, so it stays until it has caught up
//
// The proxy doesn't buffer events for slow clients. Their watchers leave the shared watch and later open a new one at
// `next`, catching up from the member's history.
//
// READ NEXT  ProxiedWatchCall.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import Identifiers
internal import Protobuf

/// What watchers must have in common to share a watch.
struct SharedWatchKey: Hashable {
    let caller: Caller
    /// The create request, with the fields that only concern one watcher normalized.
    let request: WatchCreateRequest

    init(_ original: WatchCreateRequest, of caller: Caller) {
        var request = original
        request.startRevision = .zero
        request.watchID = 0
        request.fragment = false
        // Progress notifications advance `next` even if the key rarely changes, so that compaction doesn't overtake it.
        request.progressNotify = true
        self.caller = caller
        self.request = request
    }
}

/// The proxy's registry of watches that can be shared.
final class SharedWatches {
    let client: EtcdCaller
    /// The watch that watchers with each key move to.
    fileprivate var primaries: [SharedWatchKey: SharedWatch] = [:]
    /// How many upstream watches sharing currently avoids.
    fileprivate(set) var savedWatches = 0
    /// How many events the members haven't had to send thanks to sharing.
    fileprivate(set) var savedEvents = 0

    init(_ client: EtcdCaller) { self.client = client }
}

/// One upstream watch on a member, and the client watchers that it feeds.
final class SharedWatch {
    /// How long a watch may be without a member that has a leader, in nanoseconds, before clients that require one get
    /// an error. It is longer than an election.
    private static let outageTimeout: UInt64 = 5_000_000_000

    private let registry: SharedWatches
    private let sharingKey: SharedWatchKey
    private let namespace: Namespace
    /// The watch on the cluster, which fails over between members. Nil once closed.
    private var upstream: Watcher?
    private var watchers: [ObjectIdentifier: ProxiedWatcher] = [:]
    /// The member's revision when it created the watch. Earlier events are history.
    private var creationRevision: Revision?
    /// Armed while no member serves the watch.
    private let outageDeadline = Deadline()

    private var next: Revision { upstream?.next ?? .zero }
    private var deadlines: TimingWheel { registry.client.loop.deadlines }

    /// Opens a watch for one watcher, from its `next`.
    static func open(for watcher: ProxiedWatcher, in namespace: Namespace, _ registry: SharedWatches) {
        let watch = SharedWatch(watcher.sharingKey, namespace, registry)
        var request = watcher.sharingKey.request
        request.startRevision = watcher.next
        watch.add(watcher)
        watch.beginOutage()
        watch.upstream = registry.client.watch(request, fields: watcher.sharingKey.caller.fields) { result in
            switch result {
            case .success(let response): watch.received(response)
            case .failure(let status): watch.failed(status)
            }
        }
        watch.upstream?.interrupted = { [weak watch] in watch?.beginOutage() }
        if watch.watchers.isEmpty { watch.close() }
    }

    private init(_ sharingKey: SharedWatchKey, _ namespace: Namespace, _ registry: SharedWatches) {
        self.sharingKey = sharingKey
        self.namespace = namespace
        self.registry = registry
    }

    // MARK: Watchers

    private func add(_ watcher: ProxiedWatcher) {
        if !watchers.isEmpty { registry.savedWatches += 1 }
        watchers[ObjectIdentifier(watcher)] = watcher
        watcher.source = self
    }

    /// Detaches a watcher, and closes the upstream watch if that was the last one.
    func remove(_ watcher: ProxiedWatcher) {
        guard watchers.removeValue(forKey: ObjectIdentifier(watcher)) != nil else { return }
        watcher.source = nil
        if watchers.isEmpty { close() } else { registry.savedWatches -= 1 }
    }

    /// Visits each watcher that's still attached. It's safe for `body` to remove watchers.
    private func forEachWatcher(_ body: (ProxiedWatcher) -> Void) {
        for watcher in Array(watchers.values) where watcher.source === self { body(watcher) }
    }

    private func close() {
        if registry.primaries[sharingKey] === self { registry.primaries[sharingKey] = nil }
        let isServed = !outageDeadline.isArmed
        deadlines.cancel(outageDeadline)
        guard let upstream else { return }
        self.upstream = nil

        // If no member is serving the watch, its call may have only just started. Delay canceling it, so the member
        // doesn't mistake that for an attack.
        if isServed { return upstream.cancel() }
        deadlines.arm(Deadline { upstream.cancel() }, after: GRPCProxy.minimumCallDuration)
    }

    /// Moves our watchers to the primary watch if they'd miss no events there. If there's no primary, this watch
    /// becomes it, unless it's still replaying history that others would have to wait for.
    private func share(isCurrent: Bool) {
        guard !watchers.isEmpty else { return }
        guard let primary = registry.primaries[sharingKey] else {
            if isCurrent { registry.primaries[sharingKey] = self }
            return
        }
        guard primary !== self, primary.next <= next, !primary.outageDeadline.isArmed else { return }
        forEachWatcher { watcher in
            remove(watcher)
            primary.add(watcher)
            watcher.moved()
        }
    }

    // MARK: The member

    func requestProgress() { upstream?.requestProgress() }

    /// Fans out a member's response. After a creation or a batch of events, tries to merge with the primary watch.
    private func received(_ response: WatchResponse) {
        guard upstream != nil, let header = response.header else { return }
        if response.created {
            deadlines.cancel(outageDeadline)
            creationRevision = header.revision
            forEachWatcher { [next] in $0.created(header, next: next) }
            share(isCurrent: next == header.revision.next)
        } else if response.watchID == -1 {
            // This ID marks the response to a progress request.
            forEachWatcher { $0.receivedProgress(header) }
        } else {
            let batch = EventBatch(header, response.events.map(namespace.event))
            registry.savedEvents += batch.events.count * (watchers.count - 1)
            forEachWatcher { $0.deliver(batch) }
            share(isCurrent: next > creationRevision ?? .zero)
        }
    }

    /// Detaches all watchers after the upstream watch has ended for good.
    private func failed(_ status: GRPCStatus) {
        let response = upstream?.lastResponse
        let next = next
        if registry.primaries[sharingKey] === self { registry.primaries[sharingKey] = nil }
        forEachWatcher { watcher in
            remove(watcher)
            // A watcher that is ahead may need none of the revisions that were compacted.
            if status.apiError == .compacted, watcher.next > next { return watcher.open() }
            watcher.failed(status, response)
        }
    }

    /// Starts timing an outage. Until a member creates the watch, we notify the watchers every `outageTimeout`.
    private func beginOutage() {
        guard !outageDeadline.isArmed, !watchers.isEmpty else { return }
        outageDeadline.action = { [weak self] in
            self?.beginOutage()
            self?.forEachWatcher { $0.lacksLeader() }
        }
        deadlines.arm(outageDeadline, after: Self.outageTimeout)
    }
}

/// The events of one response. Without any, it is a progress notification.
final class EventBatch {
    let header: ResponseHeader
    let events: [Event]
    /// The response without a watch ID, which is encoded once for all watchers.
    private(set) lazy var encoded = WatchResponse(header: header, events: events).encoded()

    init(_ header: ResponseHeader, _ events: [Event]) {
        self.header = header
        self.events = events
    }
}
