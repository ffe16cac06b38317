// ClientResponses.swift: receiving the responses to requests, and the events of watches.
//
// The revision of a linearizable response is checked immediately. The content of every response is stored and checked
// at the end of the run (Clients.swift).
//
// READ NEXT  LeaseClients.swift

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import RandomGenerator
import Watch

extension Cluster {
    /// Receives the response to a request.
    func receive(_ bytes: ByteView, for number: UInt64) {
        if completeForwardedRenewal(bytes, for: number) { return }
        if let visitor = externalClients.calls.removeValue(forKey: number) {
            return visitor(.response(ByteSlice(copying: bytes)))
        }
        guard let request = openRequests.removeValue(forKey: number) else { return }
        do {
            let (revision, what) = try read(bytes, request)
            if request.isLinearizable, revision < request.minimumRevision {
                fail(
                    .linearizableResponsesAreCurrent,
                    "the response of member \(request.member) is of revision \(revision), although a client "
                        + "received a response of revision \(request.minimumRevision) before it sent the request")
            }
            highestRevision = max(highestRevision, revision)
            if let guest = request.user {
                check(request, of: guest, at: revision)
            } else {
                handleUserAdminResponse(request)
            }
            guard let what else { return }
            let response = ClientResponse(content: what, revision: revision, by: request.member)
            responses.append(response)
            onExternalEvent?(.replied(request, response))
        } catch {
            fail(.correctMembersKeepRunning, "a response of member \(request.member) cannot be decoded: \(error)")
        }
    }

    /// Receives an error, or the failure to reach the member.
    func reject(_ number: UInt64, _ why: String) {
        if completeForwardedRenewal(nil, for: number) { return }
        if let visitor = externalClients.calls.removeValue(forKey: number) { return visitor(.error(why)) }
        guard let request = openRequests.removeValue(forKey: number) else { return }
        counts[.rejected] += 1
        handleUserAdminResponse(request, why)
        onExternalEvent?(.rejected(request, why: why))
    }

    private func read(_ bytes: ByteView, _ request: ClientRequest) throws(WireError) -> (
        revision: Int64, what: ClientResponse.Content?
    ) {
        func revision(_ header: ResponseHeader?) -> Int64 { header?.revision.rawValue ?? 0 }
        switch request.kind {
        case .put(let key, let value, _):
            counts[.puts] += 1
            return (revision(try PutResponse(decoding: bytes).header), .written(key: key, value: value))
        case .delete(let from, let to):
            counts[.deletions] += 1
            let reply = try DeleteRangeResponse(decoding: bytes)
            return (revision(reply.header), .deleted(from: from, to: to, count: reply.deleted))
        case .compareAndSwap(let key, let modified, _):
            counts[.swaps] += 1
            let reply = try TxnResponse(decoding: bytes)
            return (
                revision(reply.header), .swapped(key: key, ifModified: modified, succeeded: reply.succeeded)
            )
        case .read(let from, let to, let serializable):
            if serializable { counts[.localReads] += 1 } else { counts[.reads] += 1 }
            let reply = try RangeResponse(decoding: bytes)
            var keys: [String: KeyState] = [:]
            for keyValue in reply.kvs { keys[keyValue.key.lossyText] = KeyState(keyValue) }
            return (revision(reply.header), .read(from: from, to: to, keys))
        case .grant(let lease, _):
            counts[.leases] += 1
            recordLeaseRenewal(lease, since: request.sentAt)
            return (revision(try LeaseGrantResponse(decoding: bytes).header), nil)
        case .renew(let lease):
            counts[.renewals] += 1
            let reply = try LeaseKeepAliveResponse(decoding: bytes)
            if reply.ttl > 0 {
                recordLeaseRenewal(lease, since: request.sentAt)
            } else {
                checkLeaseNotFound(lease, since: request.sentAt, by: request.member)
            }
            return (revision(reply.header), nil)
        case .compact:
            counts[.compactions] += 1
            return (revision(try CompactionResponse(decoding: bytes).header), nil)
        case .lock(let client, let step): return (revision(try receive(bytes, client, step)), nil)
        // The responses to both have the same fields.
        case .grantRole, .deleteUser: return (revision(try AuthUserDeleteResponse(decoding: bytes).header), nil)
        case .hash:
            let reply = try HashKVResponse(decoding: bytes)
            hashes[request.member] = reply
            return (revision(reply.header), nil)
        }
    }

    func receive(_ bytes: ByteSlice, on stream: WatchStreamID, of member: SimulatedMember) {
        if let visitor = externalClients.watches[stream] { return visitor(bytes) }
        guard let watcher = watchers.first(where: { $0.stream == stream }) else { return }
        if settings.flaws.contains(.losesWatchMessage), random.happens(perMille: 20) { return }
        do {
            let message = try WatchResponse(decoding: bytes)
            if message.canceled { return stopped(watcher, message) }
            do { try take(message.events, by: watcher) } catch { fail(error) }
        } catch {
            fail(.correctMembersKeepRunning, "a watch response of member \(member.id) cannot be decoded: \(error)")
        }
    }

    /// Handles the end of a watch whose next revisions were compacted. The response says from which revision it can
    /// continue.
    private func stopped(_ watcher: WatchingClient, _ message: WatchResponse) {
        watcher.stream = nil
        let first = message.compactRevision.rawValue
        guard first > watcher.revision + 1 else {
            return fail(
                .watchersMissNothing,
                "watcher \(watcher.name), which requested events from revision \(watcher.revision + 1) on, was "
                    + "canceled: \(message.cancelReason), compacted \(first)")
        }
        watcher.compactedRanges.append((watcher.revision + 1)...(first - 1))
        watcher.revision = first - 1
    }

    private func take(_ events: [Event], by watcher: WatchingClient) throws(RuleViolation) {
        var position = 0
        while position < events.count {
            let revision = events[position].kv?.modRevision.rawValue ?? 0
            var changes: [KeyChange] = []
            while position < events.count, let kv = events[position].kv, kv.modRevision.rawValue == revision {
                let state = events[position].type == .put ? KeyState(kv) : nil
                changes.append(KeyChange(key: kv.key.lossyText, state: state))
                position += 1
            }
            guard revision > watcher.revision, !changes.isEmpty else {
                throw RuleViolation(
                    .watchersMissNothing,
                    "watcher \(watcher.name) received revision \(revision) after \(watcher.revision)")
            }
            counts[.watchEvents] += changes.count
            watcher.revision = revision
            watcher.received += changes.map { WatchingClient.Received(revision: revision, change: $0) }
            if watcher === watchers.first { try history.append(changes, at: revision) }
        }
    }
}
