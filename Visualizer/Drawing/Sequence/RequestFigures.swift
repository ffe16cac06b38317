// RequestFigures.swift: builds the figure for one client request, a write or a read.
//
// `History` has already followed the request through the members' traces and listed its steps. This file adds the text
// around them. The headline says what the client saw, and the summary explains it:
//
//     `put x 1` returned an error after 5 s. It took effect anyway.
//     A client that gets no OK can't know whether its write will take effect.
//
// The traces show more than the client could know, so we also report whether a failed write took effect and whether a
// read was stale. A request that was entered at a playground prompt gets a figure even if it never reached a member.
//
// READ NEXT  Waterfall.swift

import History
import Identifiers
import Trace

extension EpisodeFigure {
    /// The longest key, in characters, that a headline shows in full.
    private static let headlineKeyLimit = 48
    /// A transaction can be huge, so even `--details` only lists this many of its comparisons and key changes.
    private static let listedComparisonLimit = 20
    private static let listedChangeLimit = 8

    /// Builds the figure for the write or read that the user chose. Throws if there's no such request.
    static func ofRequest(_ kind: DiagramKind, _ request: DiagramRequest) throws(DiagramError) -> EpisodeFigure {
        let formatter = CaptionFormatter(request)
        let history = request.history

        // We may have the event in which a member received the request, the prompt's record of a request, or both.
        let (arrival, promptRequest) = request.chosenRequest(kind)
        var figure: EpisodeFigure
        if kind == .write, let events = arrival.flatMap(history.writeEvents) {
            figure = EpisodeFigure(WriteEpisode(events, in: history), formatter)
        } else if let events = arrival.flatMap(history.readEvents) {
            figure = EpisodeFigure(ReadEpisode(events, in: history), formatter)
        } else if let promptRequest {
            return EpisodeFigure(unrecorded: promptRequest, formatter)
        } else if history.requests(kind == .read ? ReadEpisode.methods : WriteEpisode.methods).isEmpty {
            throw DiagramError("these traces contain no \(kind.rawValue)")
        } else {
            throw DiagramError("no \(kind.rawValue) in these traces matches the filter")
        }

        // Someone at a prompt expects to see their own request, so tell them if this is a different one.
        if let promptRequest, arrival.flatMap(history.promptRequest) == nil {
            figure.summary.append(
                "Another client sent this \(kind.rawValue), after your `\(CaptionFormatter.command(promptRequest))`.")
        }
        return figure
    }

    /// Creates the figure for a request that was entered at a prompt but appears in no member's trace. It may still
    /// have arrived, because members delete their oldest trace files.
    private init(unrecorded request: PromptRequest, _ formatter: CaptionFormatter) {
        let command = CaptionFormatter.command(request)
        self.init(
            formatter.history.stepList(ofUnrecorded: request), formatter,
            headline: "`\(command)` \(request.reply.verb). Its arrival isn't in the traces.")
        client = Client(command: command, result: "")

        // Explain why it may not have arrived. The prompt records the messages of its own errors but not etcdctl's, so
        // a failure with a message came from the prompt itself.
        let target = stepList.steps[0].member
        if let obstacle = stepList.clusterStates.clusterState(at: stepList.origin).obstacle(of: target) {
            summary = [
                "The client tried only \(formatter.names[target]).", formatter.sentence(about: obstacle, of: target),
            ]
        } else if case .failure(let message) = request.reply, message != nil {
            summary = ["The prompt sends a request only when it has found a leader."]
        } else if request.reply.isFailure {
            summary = ["A member serves clients only if it is up and has seen a leader since starting."]
        }
    }

    /// Sets up the parts of the figure that are the same for writes and reads.
    private init(
        _ steps: StepList, _ request: ClientRequest, _ participants: Participants, _ client: Client,
        _ formatter: CaptionFormatter
    ) {
        let latency = formatter.latencyPhrase(of: request, steps)
        self.init(steps, formatter, headline: "`\(client.command)` \(request.reply.verb)\(latency).")
        self.client = client
        if request.reply.isFailure { self.client?.result = "error" }
        broadcaster = participants.leader

        // Order the lanes the way the request travels: the contacted member, the leader, and then the rest.
        let firstLanes = [participants.contacted, participants.leader]
        func rank(_ member: MemberID) -> Int { firstLanes.firstIndex(of: member) ?? firstLanes.count }
        members.sort { rank($0) < rank($1) }

        // If the reply could be missing from the trace, we can't claim that the client was kept waiting.
        let name = formatter.names[participants.contacted]
        if request.isReplyUnknown {
            headline = "`\(client.command)` has no reply on record."
            summary.append("\(name)'s trace may be incomplete, so we can't tell whether it replied.")
            stepList.unexplainedDelay = nil
            if formatter.history.firstEventAfterGap(following: request.arrival) != nil { stepList.longestWait = nil }
        } else if stepList.unexplainedDelay != nil, participants.lacksLeader {
            summary.append("\(name) knew of no leader when the request arrived.")
            stepList.unexplainedDelay = nil
        }

        // A stalled process records nothing, so the request may have sat in its socket for longer than any wait we saw.
        if let stallNanoseconds = request.stallBeforeArrival(in: steps.clusterStates) {
            let duration = CaptionFormatter.duration(stallNanoseconds)
            summary.append(
                "\(name) was stalled for about \(duration) just before it noticed the request, "
                    + "so the client may have waited that much longer than shown.")
            if let wait = steps.longestWait, wait.nanoseconds < stallNanoseconds { stepList.longestWait = nil }
        }

        if let warning = formatter.violationWarning { summary.append(warning) }
        if formatter.level == .details { notes.append("This is request \(request.number) on \(name).") }
    }

    // MARK: Writes

    private init(_ write: WriteEpisode, _ formatter: CaptionFormatter) {
        let client = Client(command: formatter.command(write), result: "OK")
        self.init(write.stepList, write.client, write.members, client, formatter)
        claims = write.claims
        headline += effect(of: write)
        if let missingMajority = missingMajority(of: write) {
            summary.append(missingMajority)
            if let commit = laterCommit(of: write) { summary.append(commit) }
            stepList.unexplainedDelay = nil
        } else if write.isReplacedByAlarm {
            let name = formatter.names[write.members.contacted]
            summary.append("It changed nothing. \(name) had no space for it, and raised the NOSPACE alarm instead.")
            stepList.unexplainedDelay = nil
        } else if let explanation = explanation(of: write) {
            summary.append(explanation)
        }

        if let decision = write.decision { describe(decision, of: write.events.request, reply: write.client.reply) }
        if formatter.level == .details { addDetails(of: write) }
    }

    /// Reports what a transaction compared, and which branch it ran as a result.
    private mutating func describe(_ decision: TransactionDecision, of request: RequestReceived, reply: ClientReply) {
        guard !decision.comparisons.isEmpty else { return }
        let branch = decision.branch
        if reply == .success {
            let key = RequestFormatter.key(request.key, limit: Self.headlineKeyLimit)
            let result = branch.succeeded ? "SUCCESS: its comparisons held" : "FAILURE: a comparison did not hold"
            headline = "The transaction on `\(key)` returned \(result)."
            if !branch.succeeded { client?.result = "FAILURE" }
        }

        // Evaluation stops at the first comparison that fails, so the last ones are the most informative.
        let limit = formatter.level == .details ? Self.listedComparisonLimit : 1
        summary += decision.comparisons.suffix(limit).map { "It checked \(RequestFormatter.comparison($0))." }
        summary.append("It ran the branch \(RequestFormatter.branch(branch)).")
    }

    /// A sentence to append to the headline if the reply doesn't tell whether the write took effect. Empty otherwise.
    private func effect(of write: WriteEpisode) -> String {
        if write.client.reply == .success { return write.isLost ? " Another entry replaced it anyway." : "" }
        return switch write.effect {
        case .applied where write.changes.isEmpty && [.txn, .deleteRange].contains(write.events.request.method):
            " It was applied, with no key change on record."
        case .applied: write.client.isReplyUnknown ? " It took effect." : " It took effect anyway."
        case .discarded: write.truncation == nil ? " It will never take effect." : " It was discarded."
        case .undecided where formatter.history.mayContinue: " The loaded traces show no effect."
        case .undecided: " The traces show no effect so far."
        case .notProposed, .refused: ""
        }
    }

    /// Explains why the leader that appended a write didn't commit it. Nil if it did, or may have.
    private func missingMajority(of write: WriteEpisode) -> String? {
        // This only needs explaining if the client got no OK, or if it took a later leader to commit the write.
        let needsExplaining = write.client.reply != .success || write.lateCommit != nil
        guard needsExplaining, !write.isCommitted, write.leaderEvents.index != .zero else { return nil }

        // A leader that was replaced while it was frozen steps down as soon as it runs again. Counting the copies that
        // it collected in that instant would suggest that the client had been waiting for disks.
        let leader = formatter.names[write.members.leader]
        if let successor = write.successorOfFrozenLeader(in: stepList.clusterStates) {
            return "By the time \(leader) ran again and added it to its log, "
                + "\(formatter.names[successor]) had been elected."
        }

        guard write.knowsAllHolders else { return nil }
        let opening = "As leader of term \(write.leaderEvents.term), \(leader)"
        let majority = write.members.majority
        if write.holders.isEmpty {
            return "\(opening) needed a copy on \(Typography.pluralized(majority, "disk")), and heard of none."
        }
        let fraction = "\(write.holders.count) of \(write.members.voters.count)"
        return "\(opening) only heard of a copy on \(fraction) disks, and needed \(majority)."
    }

    /// Completes `missingMajority` for an entry that was committed after all. Nil if it wasn't.
    private func laterCommit(of write: WriteEpisode) -> String? {
        guard write.effect == .applied || write.effect == .refused else { return nil }
        let refusal = write.effect == .refused ? ", but it was refused when applied and changed nothing" : ""
        guard let commit = write.lateCommit else { return "It was committed later\(refusal)." }
        return "\(formatter.names[commit.leader]) committed it later, as leader of term \(commit.term)\(refusal)."
    }

    /// Explains how any other write ended, or returns nil if the steps say it all.
    private func explanation(of write: WriteEpisode) -> String? {
        if write.effect == .refused {
            guard write.wasRefusalReported else { return "It was refused when applied, so it changed nothing." }
            return "The error came only when the members applied the entry, so it changed nothing."
        }
        if write.client.reply == .success {
            guard write.isCommitted, formatter.level == .lecture, formatter.violationWarning == nil else { return nil }
            return "A write is acknowledged once a majority has it on disk and it has been applied."
        }
        if write.leaderEvents.index == .zero, write.effect != .applied { return "The traces show no log entry for it." }
        return write.client.isReplyUnknown
            ? nil : "A client that gets no OK can't know whether its write will take effect."
    }

    /// Adds the latency breakdown, the background write to the database file, and a note listing the changed keys.
    private mutating func addDetails(of write: WriteEpisode) {
        waterfall = Waterfall(write.events, in: formatter.history, formatter.names)
        if let step = write.databaseStep, stepList.steps.allSatisfy({ $0.instant < step.instant }) {
            stepList.steps.append(step)
        }

        let changes = write.changes
        guard !changes.isEmpty else { return }
        var records = changes.prefix(Self.listedChangeLimit).map { written in
            let kind = written.change == .put ? "version \(written.version)" : "tombstone"
            return "\(written.main).\(written.sub) \(RequestFormatter.key(written.key)) (\(kind))"
        }
        if changes.count > records.count { records.append("\(changes.count - records.count) more") }
        let watchers = Typography.pluralized(write.events.watchNotifications.count, "watcher")
        notes.append("The store added \(records.asEnglishList) in memory, and notified \(watchers).")
    }

    // MARK: Reads

    private init(_ read: ReadEpisode, _ formatter: CaptionFormatter) {
        let command = formatter.command(read.events.request, arrival: read.client.arrival)
        self.init(read.stepList, read.client, read.members, Client(command: command, result: "result"), formatter)
        claims = read.claims
        if formatter.level == .details { waterfall = Waterfall(read.events, in: formatter.history) }
        if let attempt = read.earlierAttempt { describeRetry(of: attempt, isSameClient: read.isFromPrompt) }

        if read.client.reply == .success {
            if let range = read.range { describeResult(range, of: read, command: "`\(command)`") }
            if let decision = read.decision { describe(decision, of: read.events.request, reply: read.client.reply) }
            if formatter.violationWarning == nil { summary += freshness(of: read) }
        } else if !read.client.isReplyUnknown, endedWithoutReadIndex(read) {
            let name = formatter.names[read.members.contacted]
            summary.append("\(name) had not confirmed that its data was up to date, so it returned none.")
        }
    }

    /// Tells how long a failed attempt kept the client waiting before this read.
    private mutating func describeRetry(of attempt: ReadEpisode, isSameClient: Bool) {
        let name = formatter.names[attempt.members.contacted]
        let wait = formatter.durationPhrase(" after ", attempt.client.end.moment - attempt.client.start.moment)
        if isSameClient {
            summary.append("\(name) rejected the first attempt\(wait), and the client retried automatically.")
        } else {
            summary.append("This may be a retry: \(name) had just rejected the same read\(wait).")
        }
    }

    /// Whether the read was still waiting to learn the leader's commit index (the read index) when its steps ended.
    private func endedWithoutReadIndex(_ read: ReadEpisode) -> Bool {
        guard read.events.queued != nil else { return false }
        guard let indexEvent = read.events.indexKnown else { return true }
        return !stepList.steps.contains { $0.event == indexEvent }
    }

    /// Puts what a successful read returned into the headline and onto the reply arrow.
    private mutating func describeResult(_ range: RangeEvaluated, of read: ReadEpisode, command: String) {
        let latency = formatter.latencyPhrase(of: read.client, stepList)
        let foundKeys = Typography.pluralized(range.found, "key")
        if range.found == 0, range.returned == 0 {
            let isSingleKey = range.rangeEnd.isEmpty
            let key = isSingleKey ? "`\(RequestFormatter.key(range.key, limit: Self.headlineKeyLimit))`" : "such a key"
            let readsLatestRevision = read.events.request.revision == .zero
            headline = "\(command) found\(latency) that \(key) \(readsLatestRevision ? "does" : "did") not exist."
            client?.result = "not found"
        } else if range.returned == 0 {
            headline = "\(command) counted \(foundKeys)\(latency), and returned only that count."
            client?.result = foundKeys
        } else if let returned = range.values.first {
            let value = CaptionFormatter.value(returned)
            headline = "\(command) returned `\(value)`\(latency)."
            client?.result = "\"\(value)\""
        } else {
            let isPartial = range.returned < range.found
            let keys = isPartial ? "\(range.returned) of \(foundKeys)" : Typography.pluralized(range.returned, "key")
            headline = "\(command) returned \(keys)\(latency)."
            client?.result = keys
        }
    }

    /// Says whether a read's result was up to date. A linearizable read (the default) has to see every write that was
    /// acknowledged before it began. A serializable one is served from the member's own data, which may lag behind.
    private func freshness(of read: ReadEpisode) -> [String] {
        let name = formatter.names[read.members.contacted]
        let request = read.events.request
        if let written = read.contradictedWrite {
            return ["That isn't what revision \(written.main) wrote, so \(name)'s data is probably corrupt."]
        }
        if let missed = read.missedWrite {
            let write = "`\(CaptionFormatter.command(missed.change))` (revision \(missed.change.main))"
            return [
                "The result was stale. It missed \(write), "
                    + "which \(formatter.names[missed.member]) had already acknowledged.",
                request.serializable ? "That's allowed for a serializable read." : "That violates linearizability.",
            ]
        }

        // We have no evidence that it missed a write, so describe what this kind of read guarantees.
        if request.method == .range, request.revision != .zero {
            return ["The client asked for data from a specific revision."]
        }
        if request.serializable {
            var sentences = ["For a serializable read, \(name) asked no other member, so the result may be stale."]
            if read.wasUpToDate { sentences.append("This time it was not: no member had a newer write.") }
            return sentences
        }
        if read.members.voters == [read.members.contacted] {
            return ["\(name) is the only voting member, so no other can have newer data."]
        }
        if !read.isConfirmed, !read.isLeaderRecorded {
            let leader = formatter.names[read.members.leader]
            return ["This was a linearizable read, but \(leader)'s part in it as the leader isn't in the traces."]
        }
        guard read.isConfirmed else {
            return ["The traces do not show that a majority confirmed the leader. Without that, a result can be stale."]
        }
        return [
            formatter.wording(
                "The result is up to date (linearizable).",
                or: "ReadIndex makes the read linearizable: it sees every write committed before it began.")
        ]
    }
}

extension ClientReply {
    fileprivate var verb: String {
        switch self {
        case .success: "succeeded"
        case .failure: "returned an error"
        case .missing: "got no reply"
        }
    }
}

extension CaptionFormatter {
    /// Returns " in 2 ms", or " after 2 ms" for an error. Empty if we don't know how long the client waited.
    fileprivate func latencyPhrase(of request: ClientRequest, _ steps: StepList) -> String {
        if request.stallBeforeArrival(in: steps.clusterStates) != nil { return "" }
        switch request.end.kind {
        case .noReply, .unknownReply: return ""
        default: break
        }

        // The member's own clock is more exact than the steps' times, so we prefer it. The exception is a reply that an
        // injected pause held back, because the member doesn't see that delay.
        var nanoseconds = request.end.moment - request.start.moment
        if let measured = history.elapsed(from: request.arrival, to: request.end.event), !wasReplyPaused(request) {
            nanoseconds = measured
        }

        // If the steps include an earlier attempt, the client has been waiting since then.
        let firstRequest = steps.steps.first { if case .request = $0.kind { true } else { false } }
        if let firstRequest { nanoseconds += request.start.moment - firstRequest.moment }
        return durationPhrase(request.reply.isFailure ? " after " : " in ", nanoseconds)
    }

    private func wasReplyPaused(_ request: ClientRequest) -> Bool {
        guard let replyEvent = request.end.event else { return false }
        return history.memberFaults(after: replyEvent).contains(where: history.isPause)
    }
}
