// WatchingClients.swift: simulated clients that watch a key range and reconnect after failures.
//
// A watch streams every change in a key range, in revision order. If the connection breaks, the client opens a new
// watch on any member, starting just after the last revision it received. It should never miss an event or get one
// twice (Simulation-K4). The exception is compaction: if the revisions it needs have been discarded, the member cancels
// the watch and says where the remaining history begins.
//
// We check the order of events as they arrive, and their completeness at the end of the run (ResponseChecks.swift). The
// first watcher, called the observer, watches all keys and records the reference history (ReferenceHistory.swift).
//
// READ NEXT  LeaseClients.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Raft
import RandomGenerator
import Watch

/// A client that watches the keys from `from` up to, but not including, `to`.
final class WatchingClient {
    /// One watch event.
    struct Received: Hashable {
        var revision: Int64
        var change: KeyChange
    }

    let name: String
    let from: String
    let to: String
    /// The last revision it has received, or skipped because of compaction.
    var revision = ReferenceHistory.emptyRevision
    /// All events that it has received, in order.
    var received: [Received] = []
    /// The revisions it missed because a member reported them as compacted.
    var compactedRanges: [ClosedRange<Int64>] = []
    /// Its open watch stream, or nil while it's disconnected.
    var stream: WatchStreamID?
    /// The member it connected to most recently.
    var member: MemberID?

    init(_ name: String, from: String, to: String) {
        self.name = name
        self.from = from
        self.to = to
    }

    /// The request for a watch that starts after the last received revision.
    var request: ByteSlice {
        let create = WatchCreateRequest(
            key: ByteSlice(utf8: from), rangeEnd: ByteSlice(utf8: to),
            startRevision: Revision(rawValue: revision + 1))
        return WatchRequest(requestUnion: .createRequest(create)).encoded()
    }
}

extension Cluster {
    /// Connects a watcher to a random running voter. Does nothing if it's already connected or no voter is running.
    func resume(_ watcher: WatchingClient) {
        guard watcher.stream == nil else { return }
        let runningVoters = configuration.voters.all.filter { members[$0]?.isRunning == true }
        guard !runningVoters.isEmpty else { return }

        let voter = member(random.pick(runningVoters))
        let stream = allocateStreamID()
        watcher.stream = stream
        watcher.member = voter.id
        counts[.resumed] += 1

        let request = watcher.request
        turn(voter) { process, output in
            process.openWatch(stream)
            process.watchRequest(stream, request.view, from: .server, into: &output)
        }
    }

    /// Closes a watcher's stream, as if its connection had dropped. It can then resume on another member.
    func disconnect(_ watcher: WatchingClient) {
        guard let stream = watcher.stream, let id = watcher.member else { return }
        watcher.stream = nil
        turn(member(id)) { process, _ in process.closeWatch(stream) }
    }

    /// Passes an encoded `WatchResponse` to the client that owns the stream, if it's still connected.
    func receiveWatchResponse(_ bytes: ByteSlice, on stream: WatchStreamID, of member: SimulatedMember) {
        if let receive = externalClients.watches[stream] { return receive(bytes) }
        guard let watcher = watchers.first(where: { $0.stream == stream }) else { return }
        // A deliberate bug for tests: drop an occasional response.
        if settings.flaws.contains(.losesWatchMessage) {
            let dropsPerMille = 20
            if random.happens(perMille: dropsPerMille) { return }
        }

        let message: WatchResponse
        do {
            message = try WatchResponse(decoding: bytes)
        } catch {
            fail(.correctMembersKeepRunning, "a watch response of member \(member.id) cannot be decoded: \(error)")
            return
        }
        if message.canceled { return handleCancellation(of: watcher, message) }

        do {
            try recordEvents(message.events, for: watcher)
        } catch {
            fail(error)
        }
    }

    /// Skips a canceled watcher ahead to the oldest revision that's still available.
    private func handleCancellation(of watcher: WatchingClient, _ message: WatchResponse) {
        watcher.stream = nil

        // The only valid reason to cancel is that the next revision the watcher needs has been compacted.
        let oldestAvailable = message.compactRevision.rawValue
        guard oldestAvailable > watcher.revision + 1 else {
            return fail(
                .watchersMissNothing,
                "watcher \(watcher.name), which requested events from revision \(watcher.revision + 1) on, was "
                    + "canceled: \(message.cancelReason), compacted \(oldestAvailable)")
        }
        watcher.compactedRanges.append((watcher.revision + 1)...(oldestAvailable - 1))
        watcher.revision = oldestAvailable - 1
    }

    /// Records the events from one response, a revision at a time.
    private func recordEvents(_ events: [Event], for watcher: WatchingClient) throws(RuleViolation) {
        var position = 0
        while position < events.count {
            // A transaction or range deletion can change several keys at once, so gather all events with this revision.
            let revision = events[position].kv?.modRevision.rawValue ?? 0
            var changes: [KeyChange] = []
            while position < events.count {
                guard let keyValue = events[position].kv, keyValue.modRevision.rawValue == revision else { break }
                let state = events[position].type == .put ? KeyState(keyValue) : nil
                changes.append(KeyChange(key: keyValue.key.lossyText, state: state))
                position += 1
            }

            // Revisions must strictly increase, even across reconnects.
            guard revision > watcher.revision, !changes.isEmpty else {
                throw RuleViolation(
                    .watchersMissNothing,
                    "watcher \(watcher.name) received revision \(revision) after \(watcher.revision)")
            }
            counts[.watchEvents] += changes.count
            watcher.revision = revision
            watcher.received += changes.map { WatchingClient.Received(revision: revision, change: $0) }

            let isObserver = watcher === watchers.first
            if isObserver { try history.append(changes, at: revision) }
        }
    }
}
