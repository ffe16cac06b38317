// TLAExport.swift: exports a history so it can be checked against the TLA+ specification of etcd's Raft.
//
// etcd's Raft repository includes a specification of the algorithm in TLA+, a language for describing which state
// transitions a system may make. That gives us an independent test of our implementation. The specification's checker
// reads one trace file with every member's transitions, causes before effects, and verifies that each line is an
// allowed step. Our events don't map one-to-one onto those steps, so we track each member's state and translate:
//
//     CausalHistory  -->  event  -->  MemberState  -->  zero or more lines (TLALine.swift)
//
//     TLAEvents.swift            role changes, appends, commits and membership changes
//     TLABoots.swift             starts and restarts
//     TLAMessages.swift          sending and receiving
//     TLAReconstruction.swift    steps that a member must have taken, but didn't record
//
// This file holds the state they share and drives the translation. Wherever our members behave differently from the
// specification, the function that writes the lines explains why the translation is valid. See `writeReady` for the
// most important case. Anything the specification can't express is reported in `warnings`.
//
// SHOWN BY   TLAExportTests, which include a small checker of their own.
// READ NEXT  TLAEvents.swift

package import Bytes
package import History
import Identifiers
import JSON
import Trace

/// A history, translated into a trace for the specification's checker. Events are indexes into the history.
package struct TLAExport: ~Copyable {
    /// Things that happened but that the specification doesn't model, in order and without duplicates. Its checker
    /// stops when it reaches one. Examples are:
    ///
    ///   - unrecorded steps that we can't reconstruct from the other members' messages
    ///   - joint configurations, which change several members at once
    ///   - messages that arrive twice
    ///   - a term that a member learns from a message that has no line, such as a rejected pre-vote
    ///   - a commit index that a member learns from a vote, or infers from a later membership change
    package private(set) var warnings: [String] = []
    package private(set) var lineCount = 0

    /// The trace, one JSON object per line.
    package var text: ByteView { json.buffer.view }
    private var json = JSONWriter()

    let history: CausalHistory
    /// The configuration that results from each membership change in the history, by the index of its entry.
    private(set) var configurations: [LogIndex: TraceConfiguration] = [:]
    /// The send events of messages that were actually written to a connection.
    private(set) var transmitted: Set<Int> = []

    var members: [MemberID: MemberState] = [:]
    /// The members that have been named in a ChangeConf line.
    var membersNamedInChanges: Set<MemberID> = []
    /// The term of each entry committed so far.
    var committedTerms: [LogIndex: Term] = [:]
    /// In-flight messages, which have no Receive line yet, keyed by receiver and then by send event. If the send wasn't
    /// recorded, the receive event is the key instead.
    var inFlight: [MemberID: [Int: InFlightMessage]] = [:]
    /// Receive events with no recorded send, by sender. Each list is in reverse order, so the next event is last.
    var unmatchedReceives: [MemberID: [Int]] = [:]
    /// The send events of vote rejections that we omit from the trace. Their receive events are skipped too.
    var omittedSends: Set<Int> = []

    /// A message as the specification would send it, which sometimes differs from what our member sent.
    struct InFlightMessage {
        let message: TraceMessage
        /// The number of the line at which it was sent, counting from 1.
        let line: Int
        /// An append's entries, in case we have to reconstruct what its receiver did with them.
        let entries: [TraceEntry]
    }

    package init(_ history: CausalHistory) {
        self.history = history
        findConfigurationsAndTransmissions()

        let events = eventOrder().filter { !isInferred($0) }
        for event in events.reversed() where recordedSend(of: event) == nil {
            guard let received = history.payload(RaftMessageReceived.self, at: event) else { continue }
            unmatchedReceives[received.message.from, default: []].append(event)
        }

        for event in events { translate(event) }

        // The checker takes each member's initial state from its lines, so even one that never started needs a line.
        for id in membersNamedInChanges.subtracting(members.keys).sorted() {
            writeLine(.initState, for: MemberState(id))
        }
    }

    // MARK: - Reading the history

    /// Collects the facts that the translation may need before it reaches the events that report them.
    private mutating func findConfigurationsAndTransmissions() {
        let sendKind = EventKinds(RaftMessageSent.kind)
        for event in 0..<history.count {
            if let changed = history.payload(ConfigurationChanged.self, at: event), changed.index > .zero {
                configurations[changed.index] = changed.configuration
            } else if let transmission = history.payload(RaftMessageTransmitted.self, at: event) {
                guard let sendEvent = history.event(transmission.sent, inBoot: history.boot(of: event)) else {
                    continue
                }
                transmitted.insert(sendEvent)
            } else if history.isAny(of: sendKind, event), history.record(at: event).message != nil {
                // The send event itself records the message's position on a connection.
                transmitted.insert(event)
            }
        }
    }

    /// The order in which to translate events. Causal order relies on matching every receive to its send, so if any
    /// send is missing we use display order, which also takes timestamps into account.
    private func eventOrder() -> [Int] {
        let receiveKind = EventKinds(RaftMessageReceived.kind)
        let receives = (0..<history.count).filter { history.isAny(of: receiveKind, $0) }
        let hasEverySend = receives.allSatisfy { recordedSend(of: $0) != nil || isInferred($0) }
        return hasEverySend ? history.order.map(Int.init) : history.displayOrder().map(\.event)
    }

    /// Whether the history made up this event for a member that has no trace. We ignore those events, and reconstruct
    /// the member's steps by the specification's rules instead.
    private func isInferred(_ event: Int) -> Bool { history.boots[history.boot(of: event)].isInferred }

    /// The send event that matches a receive event, or nil if the sender didn't record it.
    func recordedSend(of receiveEvent: Int) -> Int? {
        guard let sendEvent = history.partner(of: receiveEvent), !isInferred(sendEvent) else { return nil }
        return sendEvent
    }

    // MARK: - Writing lines

    mutating func write(_ line: TLALine) {
        lineCount += 1
        line.write(to: &json, number: lineCount)
    }

    /// Writes a line with the member's current state.
    mutating func writeLine(_ name: TLAName, for member: MemberState, message: TraceMessage? = nil) {
        var line = member.line(name)
        line.message = message
        write(line)
    }

    /// Writes a Ready, the specification's step that makes a member's state durable and releases its messages. It's
    /// named after the batch of work that etcd's Raft library hands to its caller.
    ///
    /// Our members write and send in parallel (Raft/Durability.swift), so none of our events corresponds to Ready. We
    /// insert one wherever the specification needs it:
    ///
    ///     n1    Send a   Send b  [Ready]  next input           before the member's next input, if anything is pending
    ///     n1    Send a  [Ready]                  Send b        or earlier, just before another member receives a
    ///     n2                     Receive a
    ///
    /// That's valid for releasing messages, because nothing happens to the member between a Send and its next input. No
    /// other member can tell at which point in between the message was released.
    ///
    /// Durability only matters at a restart, when the specification's member recovers the state of its last Ready. The
    /// trace shows what our member really recovered, so we compare the two (TLABoots.swift). They can differ: only
    /// promises such as votes and acknowledgments wait for fsync, so our leader can send an entry and then lose it in a
    /// crash. The specification doesn't allow that, and we report it in `warnings`.
    mutating func writeReady(_ member: inout MemberState) {
        writeLine(.ready, for: member)
        member.lastReadyLine = lineCount
        member.markDurable()
    }

    // MARK: - Warnings

    mutating func warn(_ id: MemberID, _ problem: String) {
        let warning = "member \(id) \(problem)"
        if !warnings.contains(warning) { warnings.append(warning) }
    }

    mutating func warnOfJointConfiguration(_ id: MemberID, at index: LogIndex) {
        warn(id, "used a joint configuration at entry \(index); the specification changes one member at a time")
    }

    mutating func warnOfLostState(_ member: MemberState) {
        warn(
            member.id,
            "started boot \(member.epoch.rawValue) without something that it had already sent; in the specification, "
                + "everything is durable before a message leaves")
    }

    mutating func warnOfUnexplainedGap(_ id: MemberID) {
        let gap =
            history.isInferred(id)
            ? "recorded no trace" : "lost the last events of its trace, as happens when a process is killed"
        warn(id, gap + "; the other traces do not explain all it did")
    }

    mutating func warnOfStaleCommit(_ id: MemberID) {
        warn(id, "forgot its commit index in a restart and used an older one; in the specification it is durable")
    }
}
