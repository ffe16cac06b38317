// EventFormatter.swift: a one-line description for every kind of trace event.
//
// Members record what they do as trace events (trace.proto). The event list, the browser replay and the simulator's
// transcripts show those events to people, using the descriptions in this file:
//
//     ◆  n2 reaches its election timeout in term 2
//     ★  n2 becomes leader in term 3
//
// Descriptions are short and start with a verb, so a page of them is easy to scan. The caller puts the member's name in
// front. Each also has a color, and a glyph that shows the kind of event even without color. Routine events are marked
// as minor, and the event list only counts those unless it's asked to show everything.
//
// READ NEXT  ReasonFormatter.swift

import Bytes
import History
package import Identifiers
package import Trace

/// A broad category of events. The raw value is the character that stands for it in a terminal.
enum EventGlyph: Character {
    case failure = "✕"
    case campaign = "◆"
    case leadership = "★"
    case storage = "▪"
    case entries = "+"
    case success = "✓"
    case receipt = "○"
    case loss = "●"
    case start = "▸"
    case question = "?"
    case other = "·"

    /// The symbol that stands for it in an image.
    var mark: Mark {
        switch self {
        case .leadership: .star
        case .campaign: .diamond
        case .failure: .cross
        case .storage, .entries, .success, .receipt, .loss, .start, .question, .other: .square
        }
    }
}

/// How to present one event.
struct EventDescription: Hashable, Sendable {
    var glyph: EventGlyph
    /// What happened, without the member's name.
    var text: String
    var color: TextColor
    /// Whether the event gets a line of its own in the event list. Minor events are only counted.
    var isMajor = true

    init(_ glyph: EventGlyph, _ text: String, _ color: TextColor = .plain) {
        self.glyph = glyph
        self.text = text
        self.color = color
    }

    static func minor(_ text: String, _ color: TextColor = .muted, glyph: EventGlyph = .other) -> EventDescription {
        var description = EventDescription(glyph, text, color)
        description.isMajor = false
        return description
    }
}

/// Describes trace events, referring to members by name.
struct EventFormatter: Sendable {
    let names: MemberNames

    /// Describes an event other than a Raft message. For a rejected vote, pass the reason as `rejection` if you know
    /// it. Otherwise we only give a reason if the event itself shows one.
    func sentence(_ record: TraceRecord, rejection: VoteRejection? = nil) -> EventDescription {
        var rejectionReason: String {
            if let rejection { return ": " + explanation(of: rejection) }
            guard let reason = VoteRejection(record.event, by: nil), reason != .unexplained else { return "" }
            return ": " + explanation(of: reason)
        }

        // This switch has no `default`, so a new event doesn't compile until it has a description.
        return switch record.event {
        // The trace itself, the member's process and its role.
        case .gap(let gap):
            EventDescription(
                .question, "events \(gap.first.rawValue) to \(gap.last.rawValue) were not recorded", .failure)
        case .idleRemoved: .minor("was idle; its heartbeats were removed from the trace")
        case .memberStarted(let started):
            EventDescription(.start, "starts" + (started.version.isEmpty ? "" : " (\(started.version))"), .muted)
        case .memberStopped(let stopped): EventDescription(.failure, "stops: \(stopped.reason)", .failure)
        case .faultInjected(let injected): describeFault(injected)
        case .symptomObserved(let report): .minor(describeSymptom(report))
        case .raftStarted(let started):
            EventDescription(
                .start, "restores term \(started.term), log up to \(started.last), commit \(started.commit)", .muted)
        case .roleChanged(let changed): describeRole(changed)
        case .leaderKnown(let known):
            known.leader == .none
                ? .minor("has no leader")
                : EventDescription(.other, "follows \(names[known.leader]) in term \(known.term)", .entry)
        case .timeoutDrawn(let drawn): .minor("sets its election timeout to \(drawn.ticks) ticks")
        case .timeoutFired(let fired):
            EventDescription(
                .campaign, "reaches its election timeout in term \(fired.term)", .vote)
        case .quorumLost:
            EventDescription(
                .failure, "has not heard from a majority for an election timeout", .failure)
        case .diskOverdue: EventDescription(.failure, "has waited too long for its disk", .failure)

        // Votes.
        case .voteDecided(let reply) where reply.candidate == record.member: .minor("votes for itself", .vote)
        case .voteDecided(let reply) where reply.granted:
            EventDescription(.storage, "grants \(names[reply.candidate]) its \(reply.pre ? "pre-" : "")vote", .vote)
        case .voteDecided(let reply):
            EventDescription(.failure, "rejects \(names[reply.candidate])\(rejectionReason)", .failure)
        case .voteIgnored(let ignored):
            EventDescription(
                .failure, "ignores the vote request from \(names[ignored.candidate])\(rejectionReason)", .failure)
        case .voteCounted(let counted):
            EventDescription(
                .other,
                "counts \(ballot(counted, at: record.member)): \(counted.yes) granted, \(counted.no) rejected", .vote)

        // The Raft log.
        case .entriesAppended(let appended):
            EventDescription(
                .entries, "appends \(range(appended.first, appended.last)) of term \(terms(of: appended))", .entry)
        case .entriesTruncated(let truncated):
            EventDescription(.failure, "truncates its log from entry \(truncated.first) on", .failure)
        case .commitAdvanced(let commit): EventDescription(.success, "commits up to \(commit.commit)", .success)
        case .writeIssued(let write) where write.first == .zero: .minor("writes its term and vote", glyph: .storage)
        case .writeIssued(let write): .minor("writes \(range(write.first, write.last))", glyph: .storage)
        case .writeDurable(let write):
            .minor("learns that its log is durable up to \(write.index)", .vote, glyph: .storage)
        case .logSynced(let synced):
            .minor("has fsynced its WAL up to \(synced.index)", .vote, glyph: .storage)
        case .applyIssued: .minor("passes entries to the state machine")
        case .entriesApplied(let applied): .minor("has applied up to \(applied.applied)")
        case .snapshotRestored(let snapshot):
            EventDescription(.storage, "replaces its log with the snapshot at \(snapshot.index)", .success)
        case .logCompacted(let log):
            EventDescription(.storage, "compacts its log: it now starts at \(log.first)", .muted)

        // Membership, replication progress, read indexes and leadership transfers.
        case .changeProposed(let change):
            EventDescription(.entries, "proposes entry \(change.index): \(changes(change))", .entry)
        case .configurationChanged(let changed):
            EventDescription(.success, "has the configuration: \(configuration(changed.configuration))", .success)
        case .progressChanged(let progress):
            .minor(
                "tracks \(names[progress.peer]): match \(progress.match), next \(progress.next), \(progress.mode)"
            )
        case .raftMessageTransmitted: .minor("writes a message to its connection")
        case .memberNamed(let named): .minor("learns that \(named.peer) is \(Typography.printable(named.name))")
        case .proposalRejected(let rejected):
            EventDescription(.failure, "rejects a proposal: \(rejected.why)", .failure)
        case .readRoundStarted(let round):
            EventDescription(
                .other,
                "confirms its leadership for \(Typography.pluralized(round.reads, "read")): round \(round.round)",
                .read)
        case .readRoundConfirmed(let round):
            EventDescription(.success, "is still the leader: a majority replied to round \(round.round)", .read)
        case .readConfirmed(let read):
            EventDescription(
                .success,
                read.peer == record.member
                    ? "has the read index \(read.index)" : "gives \(names[read.peer]) the read index \(read.index)",
                .read)
        case .transferChanged(let transfer):
            transfer.target == .none
                ? .minor("ends the leadership transfer")
                : EventDescription(.leadership, "transfers leadership to \(names[transfer.target])", .success)

        // Watchers, each named by its stream and its number on that stream.
        case .watcherCreated(let created):
            .minor(
                "creates watcher \(created.stream).\(created.watcher) on "
                    + RequestFormatter.keys(created.key.slice, created.rangeEnd.slice, limit: KeyNames.sentenceLimit),
                .read)
        case .watchEventsSent(let sent):
            .minor(
                "sends watcher \(sent.stream).\(sent.watcher) a response with "
                    + "\(Typography.pluralized(sent.events, "change")), up to revision \(sent.revision)", .read)
        case .watchProgressSent(let sent):
            .minor(
                "tells watcher \(sent.stream).\(sent.watcher) that it has all changes up to revision \(sent.revision)",
                .read)
        case .watcherFellBehind(let lagging):
            .minor(
                "cannot send to watcher \(lagging.stream).\(lagging.watcher), "
                    + "which needs revision \(lagging.next) next",
                .read)
        case .watcherCaughtUp(let caughtUp):
            .minor(
                "has sent watcher \(caughtUp.stream).\(caughtUp.watcher) all it missed, "
                    + "up to revision \(caughtUp.revision)",
                .read)
        case .watcherCancelled(let cancelled): .minor("cancels watcher \(cancelled.stream).\(cancelled.watcher)", .read)
        case .watchStreamBlocked(let blocked):
            .minor("waits until the client reads from watch stream \(blocked.stream)", .read)
        case .watchStreamDrained(let drained): .minor("can send on watch stream \(drained.stream) again", .read)

        // Reads.
        case .readQueued(let queued):
            .minor("queues read \(queued.request.rawValue) to wait for the current commit index", .read)
        case .readIndexRequested(let batch):
            .minor("needs the current commit index for \(Typography.pluralized(batch.reads, "read"))", .read)
        case .readIndexKnown(let known):
            .minor("knows that its reads must see the log up to entry \(known.index)", .read)
        case .rangeEvaluated(let range):
            .minor(
                "reads \(RequestFormatter.keys(range.key.slice, range.rangeEnd.slice, limit: KeyNames.sentenceLimit)) "
                    + "at revision \(range.revision): " + Typography.pluralized(range.found, "key"), .read)
        case .comparisonEvaluated(let compared): .minor("checks " + RequestFormatter.comparison(compared), .read)
        case .hashComputed(let hash): .minor("computes the hash of its keys up to revision \(hash.revision)", .read)

        // Keys, leases and the database file.
        case .revisionWritten(let written):
            .minor(
                "\(written.change == .put ? "writes" : "deletes") \(RequestFormatter.key(written.key)) at revision "
                    + "\(written.main).\(written.sub)", .entry)
        case .txnDecided(let decided):
            .minor("takes the transaction's branch " + RequestFormatter.branch(decided), .entry)
        case .storeRestored(let store):
            .minor(
                "finds \(Typography.pluralized(store.keys, "key")) in its database, at revision \(store.revision)",
                .entry)
        case .pagesIssued(let pages): .minor("writes its database up to entry \(pages.applied)", .entry)
        case .pagesDurable(let pages): .minor("has fsynced batch \(pages.transaction) of its database", .entry)
        case .snapshotStored(let snapshot): .minor("stores a snapshot up to entry \(snapshot.index)", .entry)
        case .compactionScheduled(let compaction):
            .minor("schedules a compaction up to revision \(compaction.revision)", .entry)
        case .compactionIndexDone(let index):
            .minor("has compacted its index: \(Typography.pluralized(index.keys, "key")) left", .entry)
        case .compactionStep(let step):
            .minor("removes \(Typography.pluralized(step.removed.count, "old revision"))", .entry)
        case .compactionDone(let done): .minor("has compacted up to revision \(done.revision)", .entry)
        case .alarmChanged(let alarm):
            .minor("\(alarm.active ? "raises" : "clears") the \("\(alarm.alarm)".uppercased()) alarm", .entry)
        case .authChanged(let auth):
            .minor("changes users or roles; authentication is \(auth.enabled ? "on" : "off")", .entry)
        case .leaseGranted(let granted): .minor("grants \(lease(granted.lease)) for \(granted.ttl) s", .entry)
        case .leaseRenewed(let renewed): .minor("renews \(lease(renewed.lease))", .entry)
        case .leaseRevoked(let revoked): .minor("revokes \(lease(revoked.lease))", .entry)

        // Clients.
        case .connectionOpened(let opened): .minor("accepts connection \(opened.connection)")
        case .connectionClosed(let closed): .minor("sees connection \(closed.connection) end: \(closed.why)")
        case .requestReceived(let request): EventDescription(.question, RequestFormatter.received(request), .read)
        case .requestProposed(let proposed) where proposed.index == .zero:
            .minor("forwards request \(proposed.request.rawValue) to the leader", .entry)
        case .requestProposed(let proposed):
            .minor("proposes request \(proposed.request.rawValue) as entry \(proposed.index)@\(proposed.term)", .entry)
        case .entryApplied(let applied): .minor("applies entry \(applied.index)@\(applied.term)")
        case .responsesSent(let sent): .minor("sends \(Typography.pluralized(sent.responses, "response"))")
        case .requestCompleted(let replied) where replied.code != 0:
            EventDescription(
                .failure, "replies to request \(replied.request.rawValue) with error \(replied.code)", .failure)
        case .requestCompleted(let replied):
            EventDescription(.success, "replies to request \(replied.request.rawValue)", .success)
        case .requestRejected(let rejected):
            EventDescription(.failure, "rejects request \(rejected.request.rawValue): \(rejected.why)", .failure)
        case .requestCancelled(let cancelled):
            .minor("learns that the client has given up on request \(cancelled.request.rawValue)")

        // Messages are drawn as arrows, with labels from `MessageFormatter`.
        case .raftMessageSent, .raftMessageReceived: .minor("\(record.event.kind.name)")
        }
    }

    /// Describes the event at an index in the history.
    func sentence(at event: Int, in history: CausalHistory) -> EventDescription { sentence(history.record(at: event)) }

    // MARK: Faults, roles and votes

    fileprivate func describeFault(_ fault: FaultInjected) -> EventDescription {
        // When a student's Raft is graded, the grader's remarks are recorded as faults (StudentTrace.swift).
        if fault.fault == .messagesDisturbed, case .remark(let remark) = fault.detail {
            return EventDescription(.failure, remark, .failure)
        }

        let text =
            switch fault.fault {
            case .crash: "crashes"
            case .tornWrite: "crashes in the middle of a write"
            case .pause: "is paused"
            case .resume: "resumes after a pause"
            case .linksCut: "is partitioned from \(names.sortedList(fault.unreachable))"
            case .linksHealed: "reaches all members again"
            case .diskSlow:
                "gets a slow disk: \(fault.syncTime) ms per fsync"
            case .diskNormal: "has a working disk again"
            case .diskHangs: "gets a hanging disk: fsync never returns"
            case .diskFails: "gets a disk that fails at the next fsync"
            case .messagesDisturbed:
                if case .delay(_, let milliseconds) = fault.detail, milliseconds == fault.delay {
                    "is delayed by \(milliseconds) ms each way"
                } else {
                    "gets a bad network: \(fault.what)"
                }
            case .messagesNormal:
                if case .delay(_, let milliseconds) = fault.detail {
                    "is no longer delayed by \(milliseconds) ms"
                } else {
                    "no longer has this fault: \(fault.what)"
                }
            }
        if fault.fault.endsFault { return EventDescription(.start, text, .success) }
        return EventDescription(.failure, text, .failure)
    }

    /// Describes a problem that the member noticed by itself, or the end of one.
    private func describeSymptom(_ report: SymptomObserved) -> String {
        let time = "\(report.milliseconds) ms"
        let waitPhrase = report.active ? "has been waiting \(time) for" : "stops waiting, after \(time), for"
        let alarmVerb = report.active ? "has" : "no longer has"
        return switch report.symptom {
        case .peerSilent: "\(waitPhrase) a reply from \(names[report.peer])"
        case .leaderSilent: "\(waitPhrase) a heartbeat from \(names[report.peer])"
        case .connectionLost: "has lost its connections to \(names[report.peer])"
        case .processStalled: "runs again after stalling for \(time)"
        case .diskStalled: "\(waitPhrase) an fsync"
        case .commitsStalled: "\(waitPhrase) an entry to commit"
        case .applyStalled: "\(waitPhrase) an entry to be applied"
        case .transferStalled: "\(waitPhrase) its successor"
        case .nospaceAlarm: "\(alarmVerb) a NOSPACE alarm"
        case .corruptAlarm: "\(alarmVerb) a CORRUPT alarm"
        }
    }

    private func describeRole(_ changed: RoleChanged) -> EventDescription {
        switch changed.role {
        case .leader where !changed.isElection: .minor("leads term \(changed.term)", .success)
        case .leader: EventDescription(.leadership, "becomes leader in term \(changed.term)", .success)
        case .candidate:
            EventDescription(.campaign, "becomes candidate in term \(changed.term) and votes for itself", .vote)
        case .preCandidate: EventDescription(.campaign, "becomes pre-candidate, still in term \(changed.term)", .vote)
        case .follower:
            changed.leader == .none
                ? EventDescription(.other, "becomes follower in term \(changed.term)", .entry)
                : EventDescription(.other, "follows \(names[changed.leader]) in term \(changed.term)", .entry)
        }
    }

    /// Names the vote that a candidate counted, such as "the pre-vote from n2".
    private func ballot(_ counted: VoteCounted, at candidate: MemberID) -> String {
        var kind = "rejection"
        if counted.granted { kind = counted.pre ? "pre-vote" : "vote" }
        return counted.peer == candidate ? "its own \(kind)" : "the \(kind) from \(names[counted.peer])"
    }

    /// Says why a voter rejected or ignored a candidate.
    private func explanation(of rejection: VoteRejection) -> String {
        switch rejection {
        case .votedFor(let other, let term): "it voted for \(names[other]) in term \(term)"
        case .follows(let leader, let term): "it follows \(names[leader]) in term \(term)"
        case .staleLog(let term, let index): "its log, which ends at \(index)@\(term), is not up to date"
        case .unexplained: "the trace shows no reason"
        case .leads: "it is the leader"
        case .hearsLeader: "it heard from its leader recently"
        case .timerRestarted: "it waits for its leader once more"
        }
    }

    /// Describes a membership change that was made before the member's start, or that a later one has replaced.
    func describeOutdatedChange(_ changed: ConfigurationChanged) -> EventDescription {
        .minor("applies the earlier change in entry \(changed.index): \(configuration(changed.configuration))")
    }

    // MARK: Parts of descriptions

    /// `entry 5` or `entries 5 to 7`.
    func range(_ first: LogIndex, _ last: LogIndex) -> String {
        first == last ? "entry \(first)" : "entries \(first) to \(last)"
    }

    /// The distinct terms of the appended entries, such as `2, 3`.
    private func terms(of appended: EntriesAppended) -> String {
        Set(appended.entries.map(\.term)).sorted().map { "\($0)" }.joined(separator: ", ")
    }

    private func lease(_ id: LeaseID) -> String { "lease \(String(id.rawValue, radix: 16))" }

    /// Lists a configuration's voters and learners. A joint one, during a membership change, has two sets of voters.
    func configuration(_ configuration: TraceConfiguration) -> String {
        var text =
            configuration.outgoing.isEmpty
            ? "voters \(names.list(configuration.voters))"
            : "joint: majorities of \(names.list(configuration.outgoing)) AND of \(names.list(configuration.voters))"
        if !configuration.learners.isEmpty { text += ", learners \(names.list(configuration.learners))" }
        if !configuration.learnersNext.isEmpty { text += ", future learners \(names.list(configuration.learnersNext))" }
        return text
    }

    /// A membership change, such as `add n4, remove n2`.
    private func changes(_ proposal: ChangeProposed) -> String {
        if proposal.changes.isEmpty { return "leave the joint configuration" }
        let list = proposal.changes.map { change in
            switch change.kind {
            case .addVoter: "add \(names[change.member])"
            case .addLearner: "add learner \(names[change.member])"
            case .remove: "remove \(names[change.member])"
            case .update: "new peer URL for \(names[change.member])"
            }
        }
        return list.joined(separator: ", ") + (proposal.joint ? ", by joint consensus" : "")
    }
}

extension RaftStarted {
    /// The index of the last log entry that the member recovered from disk.
    var last: LogIndex { LogIndex(rawValue: first.rawValue &+ UInt64(entries.count) &- 1) }
}

extension TraceRecord {
    /// Describes the event, starting with the member's name, without needing a `CausalHistory`. Nil for a minor event.
    package func sentence(naming names: [MemberID: String]) -> String? {
        let formatter = EventFormatter(names: MemberNames(names))
        let description = formatter.sentence(self)
        return description.isMajor ? "\(formatter.names[member]) \(description.text)" : nil
    }

    /// Describes any event, leaving out the sentence's subject. For a received message, that subject is the sender.
    package func text(naming names: [MemberID: String]) -> String {
        let names = MemberNames(names)
        if case .raftMessageReceived(let received) = event {
            return ReasonFormatter.purpose(of: received.message, names)
        }
        return EventFormatter(names: names).sentence(self).text
    }
}

extension FaultInjected {
    /// What happens to the member, without its name, as in "is paused".
    package func caption(_ names: MemberNames) -> String { EventFormatter(names: names).describeFault(self).text }
}
