// ReasonFormatter.swift: explains why an event happened, for the captions in the browser replay.
//
//     n2 reaches its election timeout    Because n2 heard nothing from its leader n1 for 1.2 s: n1 was paused
//     n2 -> n3  PreVote t3               Because n2 becomes pre-candidate, still in term 2
//
// `History` finds the earlier event that caused it (Causes.swift), and this file phrases that cause as a clause.
// Often the event's usual description will do (EventFormatter.swift). But a label like "ok · match 5" explains nothing,
// so messages, disk writes and faults have their own wording here, which says what they meant to the member.
//
// READ NEXT  ClusterFormatter.swift

import History
import Identifiers
import Trace

/// Why an event happened, as a sentence in two parts: `opening` followed by `clause`.
package struct Reason: Sendable {
    /// The history index of the event that caused it.
    package let cause: Int
    /// Such as `Because` or `It is lost because`.
    package let opening: String
    package let clause: String
    /// Whether we deduced the cause from the order of events, rather than finding it recorded in a trace.
    package let isInferred: Bool
}

/// Explains the events of one history, which are identified by their index in it.
struct ReasonFormatter {
    let history: CausalHistory
    let names: MemberNames

    /// Explains an event, or returns nil if its cause is unknown.
    func reason(for event: Int) -> Reason? {
        guard let cause = history.cause(of: event) else { return nil }
        var opening = "Because"
        var clause = causeClause(for: cause.event)
        switch cause.link {
        case .recorded, .inferred: clause = ruleClause(behind: event, after: cause.event) ?? clause
        case .loss: opening = "It is lost because"
        case .delay: opening = "It is delayed because"
        case .recovery: opening = "It gets through because"
        case .silence(let leader, let nanoseconds):
            // The cause is either the leader's last message or the fault that silenced it. Only a fault is worth
            // adding.
            let isFault = history.content(cause.event) == nil
            let duration = silenceDuration(nanoseconds)
            let silence = "\(memberName(at: event)) heard nothing from its leader \(names[leader]) for \(duration)"
            clause = isFault ? "\(silence): \(clause)" : silence
        }
        return Reason(cause: cause.event, opening: opening, clause: clause, isInferred: cause.link == .inferred)
    }

    private func silenceDuration(_ nanoseconds: Int64?) -> String {
        guard let nanoseconds else { return "too long" }
        let seconds = Double(nanoseconds) / 1e9
        let decimalPlaces = seconds < 1 ? 2 : 1
        return Typography.decimal(seconds, decimalPlaces) + " s"
    }

    /// States the Raft rule by which the message `cause` led to `event`, or returns nil if none applies. A leader
    /// doesn't commit just because it got an acknowledgment, for example, but because that one completed a majority.
    private func ruleClause(behind event: Int, after cause: Int) -> String? {
        guard let rule = history.rule(behind: event, after: cause), let message = history.content(cause) else {
            return nil
        }
        let sender = names[message.from]
        let name = memberName(at: event)
        return switch rule {
        case .majority(let index): "with \(sender)'s acknowledgment, a majority has stored entry \(index)"
        case .leaderCommit(let index): "\(sender) tells \(name) that the log is committed up to entry \(index)"
        case .upToDateLog: "\(causeClause(for: cause)), and \(sender)'s log is at least as up to date as \(name)'s"
        case .laterTerm(let term): "a message from \(sender) shows \(name) that term \(term) has started"
        case .conflict(let index): "the leader \(sender) has a different entry at index \(index)"
        }
    }

    private func memberName(at event: Int) -> String { names[history.member(at: event)] }

    /// Describes an event as a clause that can follow "because".
    private func causeClause(for event: Int) -> String {
        let record = history.record(at: event)
        let name = memberName(at: event)
        return switch record.event {
        case .faultInjected(let fault): faultClause(for: fault, at: name)
        case .memberStarted: "\(name) was started"
        case .memberStopped: "\(name) was stopped"
        case .timeoutFired: "\(name)'s election timeout has expired"
        case .writeDurable(let write): "\(name)'s disk has stored \(durableState(upTo: write.index))"
        case .logSynced(let sync): "\(name)'s disk has stored \(durableState(upTo: sync.index))"
        case .commitAdvanced(let advanced): "\(name) knows that its log is committed up to entry \(advanced.commit)"
        case .requestProposed(let proposed): "\(name) has proposed request \(proposed.request.rawValue)"
        case .raftMessageReceived(let received):
            "\(names[received.message.from]) \(Self.purpose(of: received.message, names))"
        default: "\(name) \(EventFormatter(names: names).sentence(record).text)"
        }
    }

    /// Says what a WAL write has made durable. `index` is zero if it only covered the term and vote.
    private func durableState(upTo index: LogIndex) -> String {
        "its term and vote" + (index == .zero ? "" : ", and its log up to entry \(index)")
    }

    private func faultClause(for fault: FaultInjected, at name: String) -> String {
        switch fault.fault {
        case .crash, .tornWrite: "\(name) has crashed"
        case .pause: "\(name) was paused"
        case .resume: "\(name) has resumed"
        case .linksCut: "\(name) was partitioned from \(names.sortedList(fault.unreachable))"
        case .linksHealed: "\(name)'s links were restored"
        case .diskSlow: "\(name)'s disk was slowed to \(fault.syncTime) ms per fsync"
        case .diskNormal: "\(name)'s disk works again"
        case .diskHangs: "\(name)'s disk was made to hang"
        case .diskFails: "\(name)'s disk was made to fail"
        case .messagesDisturbed: "at \(name), \(fault.what)"
        case .messagesNormal: "\(name)'s messages are no longer disrupted"
        }
    }

    /// Says what a message means, as a phrase to follow the sender's name: "asks n2 for its vote in term 3".
    static func purpose(of message: TraceMessage, _ names: MemberNames) -> String {
        let receiver = names[message.to]
        return switch message.type {
        case .preVote: "asks whether \(receiver) would vote for it in term \(message.term)"
        case .preVoteResp: "would \(message.reject ? "not " : "")vote for \(receiver)"
        case .vote: "asks \(receiver) for its vote in term \(message.term)"
        case .voteResp: message.reject ? "refuses to vote for \(receiver)" : "has voted for \(receiver)"
        case .app:
            if let (first, last) = message.indexBounds {
                "has sent \(receiver) \(EventFormatter(names: names).range(first, last))"
            } else {
                "tells \(receiver) that it is leader in term \(message.term) and has committed up to \(message.commit)"
            }
        case .appResp where message.hasOnlyTerm: "tells \(receiver) that it is in term \(message.term)"
        case .appResp:
            message.reject
                ? "tells \(receiver) that their logs differ at entry \(message.index)"
                : "has acknowledged \(receiver)'s log up to entry \(message.index)"
        case .heartbeat: "tells \(receiver) with a heartbeat that it is leader in term \(message.term)"
        case .heartbeatResp: "has answered a heartbeat from \(receiver)"
        case .snap: "has sent \(receiver) a snapshot up to entry \(message.snapshotIndex)"
        case .prop: "has forwarded a proposal to \(receiver)"
        case .transferLeader: "asks \(receiver) to transfer leadership"
        case .timeoutNow: "tells \(receiver) to start an election immediately"
        case .readIndex: "asks \(receiver) for the current commit index"
        case .readIndexResp: "tells \(receiver) that the commit index is \(message.index)"
        case .other: "has sent \(receiver) a message"
        }
    }
}
