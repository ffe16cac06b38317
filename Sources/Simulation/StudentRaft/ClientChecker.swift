// ClientChecker.swift: plays the clients of a student's Raft, and checks the replies they get.
//
// Replies must be linearizable: each request has to appear to take effect at one instant between being sent and being
// answered. Checking that usually means searching for a valid order. As in ReferenceHistory.swift, we don't have to,
// because the committed log gives us the order of the writes.
//
// Each put writes a unique value, so a read's result tells us which write it saw. The read is linearizable if that
// write is committed, and no client had seen a newer write to the key when the read was sent.
//
// In the retries stage, a put also carries a client ID and a sequence number. The client may send it several times, and
// only the first copy to be committed takes effect.
//
// READ NEXT  ScriptedRuns.swift

import JSON
import Simulator

/// The client requests of one run, and the history of committed puts that their replies must agree with.
final class ClientChecker {
    struct Request {
        enum Kind: String { case put, get, watch, change }

        let kind: Kind
        /// The member it was sent to.
        let member: Int
        var key = ""
        /// The new voters, or nil if this isn't a membership change.
        var members: [Int]?
        /// For a get, the revision to read, or 0 for the latest. For a watch, the first revision it hasn't received.
        var revision = 0
        /// The newest revision of the key that any client had seen when this request was sent.
        var minimumRevision = 0
        /// Whether it succeeded, or nil until the reply. A watch whose member has crashed counts as refused.
        var ok: Bool?
        var isCommitted = false
        /// For a put, the request ID of the first attempt. That's its own ID unless it's a retry.
        var originalID = 0
        /// For a put in the retries stage, its client, counting from 1. Otherwise 0.
        var client = 0
        /// The put's number among its client's puts.
        var sequence = 0
        var isRetry = false
        /// The position in `StudentCluster.sent` of the first message sent after this request.
        var firstMessage = 0
        /// The member's applied index when this request was sent.
        var applied = 0

        /// The unique value that a put and its retries write.
        var value: String { "v\(originalID)" }
    }

    struct CommittedPut {
        let revision: Int
        let key: String
        let value: String
    }

    /// As in etcd, an empty store is at revision 1 and each put adds one.
    private static let firstPutRevision = 2

    /// All requests so far. A request's ID is its position here, counting from 1.
    private(set) var requests: [Request] = []
    /// The puts that have taken effect, in log order.
    private var puts: [CommittedPut] = []
    /// For each key, the newest revision that a client has seen in a reply.
    private var newestSeenRevision: [String: Int] = [:]
    private let stage: Stage
    private let trace: StudentTrace?

    init(_ stage: Stage, trace: StudentTrace?) {
        self.stage = stage
        self.trace = trace
    }

    /// The request with this ID, or nil if there is none.
    subscript(id: Int) -> Request? { requests.indices.contains(id - 1) ? requests[id - 1] : nil }

    private var nextRevision: Int { Self.firstPutRevision + puts.count }

    // MARK: - Sending requests

    /// Records a new request and returns it as an input for `member`, whose current configuration is `voters`.
    func send(_ call: ClientCall, to member: Int, voters: [Int], firstMessage: Int, applied: Int) -> JSONValue {
        func revision(_ back: Int) -> Int { back == 0 ? 0 : max(1, nextRevision - back) }
        var request =
            switch call {
            case .put(let key): newPut(key, at: member)
            case .retryPut(let back): newRetry(of: originalPut(back: back)!, at: member)
            case .get(let key, let back): Request(kind: .get, member: member, key: key, revision: revision(back))
            case .watch(let key, let back): Request(kind: .watch, member: member, key: key, revision: revision(back))
            case .addOrRemove(let other):
                Request(kind: .change, member: member, members: Set(voters).symmetricDifference([other]).sorted())
            }
        request.firstMessage = firstMessage
        request.applied = applied
        request.minimumRevision = newestSeenRevision[request.key] ?? 0
        requests.append(request)
        trace?.request(requests.count, request)

        return .fields([
            "type": .string(request.kind.rawValue), "id": .int(requests.count),
            "key": request.kind == .change ? nil : .string(request.key),
            "value": request.kind == .put ? .string(request.value) : nil,
            "client": request.client > 0 ? .int(request.client) : nil,
            "sequence": request.client > 0 ? .int(request.sequence) : nil,
            "revision": request.revision > 0 ? .int(request.revision) : nil,
            "members": request.members.map { .array($0.map(JSONValue.int)) },
        ])
    }

    private func newPut(_ key: String, at member: Int) -> Request {
        var put = Request(kind: .put, member: member, key: key)
        put.originalID = requests.count + 1
        guard stage >= .retries else { return put }

        // A client only has one put outstanding at a time, so use the first one that isn't waiting.
        put.client = 1
        while isWaiting(client: put.client) { put.client += 1 }
        put.sequence = (latestPut(by: put.client)?.sequence ?? 0) + 1
        return put
    }

    private func latestPut(by client: Int) -> Request? {
        requests.filter { $0.client == client }.max { $0.sequence < $1.sequence }
    }

    /// Whether a client has sent a put for which no attempt has been acknowledged yet.
    private func isWaiting(client: Int) -> Bool {
        guard let latest = latestPut(by: client) else { return false }
        return !requests.contains { $0.originalID == latest.originalID && $0.ok == true }
    }

    private func newRetry(of put: Request, at member: Int) -> Request {
        var retry = Request(kind: .put, member: member, key: put.key)
        retry.originalID = put.originalID
        retry.client = put.client
        retry.sequence = put.sequence
        retry.isRetry = true
        return retry
    }

    /// The newest put if `back` is 1, the one before it if 2, and so on, ignoring retries. Nil if there are too few.
    func originalPut(back: Int) -> Request? {
        let originals = requests.filter { $0.kind == .put && !$0.isRetry }
        return originals.dropLast(back - 1).last
    }

    /// Ends the watches on a member that has crashed.
    func disconnect(_ member: Int) {
        for position in requests.indices where requests[position].member == member {
            if requests[position].kind == .watch { requests[position].ok = false }
        }
    }

    // MARK: - Commits

    /// The result of whichever attempt at this put was committed first, or nil if none has been.
    private func committedPut(for put: Request) -> CommittedPut? {
        puts.last { $0.value == put.value }
    }

    /// The value that a request wrote, or nil unless it's the one attempt at a put that took effect.
    func value(writtenBy id: Int) -> String? {
        guard let request = self[id], request.kind == .put, request.isCommitted else { return nil }
        return request.value
    }

    /// Records that the log entry holding request `id` was committed. Ignores empty entries and reads.
    func commit(_ id: Int) throws(CourseViolation) {
        guard let request = self[id], request.kind == .put || request.kind == .change else { return }

        // A put with a client ID may be in the log more than once. The state machine has to skip the duplicates.
        if request.client > 0, committedPut(for: request) != nil { return }

        if request.isCommitted {
            throw CourseViolation(cluster: .requestsAreAppliedOnce, "request \(id) is committed twice.")
        }
        if request.ok == false { throw refusedWriteViolation(id) }
        requests[id - 1].isCommitted = true
        if request.kind == .put {
            puts.append(CommittedPut(revision: nextRevision, key: request.key, value: request.value))
        }
    }

    private func refusedWriteViolation(_ id: Int) -> CourseViolation {
        CourseViolation(
            .refusedWritesHaveNoEffect,
            "request \(id) was refused, but is committed. Once a write is in a log, another leader may commit it: if "
                + "you do not know, do not reply.")
    }

    // MARK: - Replies

    /// Records a member's reply to request `id`, and checks it against the committed history.
    func receiveReply(to id: Int, from member: Int, ok: Bool, value: String, revision: Int) throws(CourseViolation) {
        guard let request = self[id], request.member == member, request.ok == nil, request.kind != .watch else {
            throw CourseViolation(
                .answersFollowTheProtocol,
                "n\(member) replies to request \(id), but no such client is waiting there. Only the member that "
                    + "received a request replies, and only once.")
        }
        requests[id - 1].ok = ok
        trace?.reply(id, request, ok: ok, revision: revision)

        // A refusal guarantees that the request never takes effect. `commit` catches it if it does so later.
        guard ok else {
            if request.isCommitted { throw refusedWriteViolation(id) }
            return
        }

        if request.kind == .get {
            try checkGetReply(request, id: id, value: value)
        } else {
            try checkWriteReply(request, id: id, value: value, revision: revision)
        }
    }

    /// Checks the acknowledgement of a put or a membership change. For a put, `value` is the key's previous value.
    private func checkWriteReply(_ request: Request, id: Int, value: String, revision: Int) throws(CourseViolation) {
        let member = request.member
        guard request.isCommitted || committedPut(for: request) != nil else {
            throw CourseViolation(
                cluster: .acknowledgedWritesAreKept,
                "n\(member) acknowledges request \(id), which is not committed. Reply after `apply`, and only if the "
                    + "entry still holds this request.")
        }

        // A client that has moved on to its next put ignores this reply, so its contents don't matter.
        let isAwaited = !requests.contains { $0.client == request.client && $0.sequence > request.sequence }
        guard let put = committedPut(for: request), isAwaited else { return }

        // A retry must get the same result as the attempt that took effect.
        if request.originalID != id, revision != put.revision {
            throw CourseViolation(
                cluster: .requestsAreAppliedOnce,
                "put \(id) repeats put \(request.originalID), which has revision \(put.revision), but n\(member) "
                    + "replies with revision \(revision). Remember each client's last put and its reply, and include "
                    + "them in snapshots.")
        }

        // The client now knows about this write, so later reads must not return anything older.
        newestSeenRevision[put.key] = max(newestSeenRevision[put.key] ?? 0, put.revision)
        try expect(value, of: put.key, at: put.revision - 1, "n\(member) says that put \(id) has replaced")
        guard stage < .store || revision == put.revision else {
            throw CourseViolation(
                cluster: .revisionsHaveNoGaps, "put \(id) has revision \(put.revision), not \(revision).")
        }
    }

    /// Throws unless `key` had `value` at `revision`. A missing key reads as "". `claim` starts the explanation.
    private func expect(_ value: String, of key: String, at revision: Int, _ claim: String) throws(CourseViolation) {
        let expected = puts.last { $0.key == key && $0.revision <= revision }?.value ?? ""
        guard value != expected else { return }
        throw CourseViolation(
            cluster: .readsAreCorrect, "\(claim) \"\(value)\", but the key \(key) had \"\(expected)\".")
    }

    /// Checks that a get returned the value at the revision it asked for, or else a linearizable one.
    private func checkGetReply(_ request: Request, id: Int, value: String) throws(CourseViolation) {
        let key = request.key
        let claim = "n\(request.member) answers get \(id) with"
        if request.revision > 0 { return try expect(value, of: key, at: request.revision, claim) }

        // Work out which put the get saw. An empty value means that it saw none.
        let sourceRevision = value.isEmpty ? 0 : puts.last { $0.key == key && $0.value == value }?.revision
        guard let sourceRevision else {
            throw CourseViolation(
                cluster: .readsAreCorrect, "\(claim) \"\(value)\", which no committed put wrote to \(key).")
        }

        // The read is stale if any client had already seen a newer value.
        guard sourceRevision >= request.minimumRevision else {
            let newerPut = puts[request.minimumRevision - Self.firstPutRevision]
            throw CourseViolation(
                cluster: .linearizableResponsesAreCurrent,
                "\(claim) \"\(value)\", but a client knew of \"\(newerPut.value)\" before the get was "
                    + "sent. A leader may have been replaced, and a new one may not know yet what is committed.")
        }
        newestSeenRevision[key] = max(newestSeenRevision[key] ?? 0, sourceRevision)
    }

    // MARK: - Watches

    /// The change that a watch must receive next. Nil if it's up to date, has ended or isn't a watch.
    func nextEvent(of watch: Request) -> CommittedPut? {
        guard watch.kind == .watch, watch.ok == nil else { return nil }
        return puts.first { $0.key == watch.key && $0.revision >= watch.revision }
    }

    /// Checks that an event is exactly the next one for watch `id`, so none is skipped, repeated or reordered.
    func receiveEvent(of id: Int, from member: Int, value: String, revision: Int) throws(CourseViolation) {
        var next: CommittedPut?
        if let watch = self[id], watch.member == member { next = nextEvent(of: watch) }
        guard let next, next.revision == revision, next.value == value else {
            let expected = next.map { "\"\($0.value)\" at revision \($0.revision)" } ?? "nothing"
            throw CourseViolation(
                cluster: .watchersMissNothing,
                "n\(member) sends watch \(id) \"\(value)\" at revision \(revision), but \(expected) is expected.")
        }
        requests[id - 1].revision = revision + 1
        trace?.event(member, watch: id, revision: revision)
    }
}
