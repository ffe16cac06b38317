// RequestFigures.swift: the headlines of a write and a read.
//
// A headline says what the client saw. For a write, it adds what became of the entry if the client couldn't know.
//
// READ NEXT  ElectionFigure.swift

import Identifiers
import Trace
import TraceModel

extension EpisodeFigure {
    /// The figure of the write or read that the user chose.
    static func ofRequest(_ kind: DiagramKind, _ request: DiagramRequest) throws(DiagramError) -> EpisodeFigure {
        let words = CaptionFormatter(request)
        let history = request.history
        let (arrival, typed) = request.chosenRequest(kind)
        var figure: EpisodeFigure
        if kind == .write, let path = arrival.flatMap(history.writePath) {
            figure = EpisodeFigure(WriteEpisode(path, in: history), words)
        } else if let path = arrival.flatMap(history.readPath) {
            figure = EpisodeFigure(ReadEpisode(path, in: history), words)
        } else if let typed {
            return EpisodeFigure(unrecorded: typed, words)
        } else if history.requests(kind == .read ? [.range] : WriteEpisode.methods).isEmpty {
            throw DiagramError("these traces contain no \(kind.rawValue)")
        } else {
            throw DiagramError("no \(kind.rawValue) in these traces matches the filter")
        }
        if let typed, arrival.flatMap(history.promptRequest) == nil {
            figure.summary.append(
                "Another client sent this \(kind.rawValue), after your `\(CaptionFormatter.command(typed))`.")
        }
        return figure
    }

    private init(unrecorded typed: PromptRequest, _ words: CaptionFormatter) {
        let command = CaptionFormatter.command(typed)
        self.init(
            words.history.stepList(ofUnrecorded: typed), words,
            answer: "`\(command)` \(typed.reply.verb). No member recorded its arrival.")
        client = Client(command: command, result: "")

        // A prompt knows the message of its own errors, but not of etcdctl's.
        let tried = stepList.steps[0].member
        if let obstacle = stepList.phases.phase(at: stepList.origin).obstacle(of: tried) {
            summary = ["The client tried only \(words.names[tried]).", words.sentence(about: obstacle, of: tried)]
        } else if case .failure(_?) = typed.reply {
            summary = ["The prompt sends a request only when it has found a leader."]
        } else if typed.reply.isFailure {
            summary = ["A member serves clients only if it is up and has seen a leader since starting."]
        }
    }

    /// What a write and a read have in common.
    private init(
        _ list: StepList, _ request: ClientRequest, _ involved: Participants, _ client: Client,
        _ words: CaptionFormatter
    ) {
        self.init(list, words, answer: "`\(client.command)` \(request.reply.verb)\(words.time(of: request, list)).")
        self.client = client
        if request.reply.isFailure { self.client?.result = "error" }
        broadcaster = involved.leader
        let rank = { (member: MemberID) in [involved.contacted, involved.leader].firstIndex(of: member) ?? 2 }
        members.sort { rank($0) < rank($1) }

        if request.mayLackReply(in: words.history) {
            headline = "`\(client.command)` has no reply on record."
            self.stepList.longestWait = nil
        }

        let name = words.names[involved.contacted]
        if let stall = request.stallBeforeArrival(in: list.phases) {
            summary.append(
                "\(name) was stalled for about \(CaptionFormatter.duration(stall)) just before it noticed the request, so the client may have waited that much longer than shown."
            )
            if list.longestWait?.nanoseconds ?? 0 < stall { self.stepList.longestWait = nil }
        }
        if let warning = words.violationWarning { summary.append(warning) }
        if words.level == .details { notes.append("This is request \(request.number) on \(name).") }
    }

    // MARK: Writes

    private init(_ write: WriteEpisode, _ words: CaptionFormatter) {
        let decision = write.decision
        let client = Client(
            command: words.command(write), result: decision?.branch.succeeded == false ? "FAILURE" : "OK")
        self.init(write.stepList, write.client, write.members, client, words)
        claims = write.claims
        headline += effect(of: write)
        summary += explanation(of: write)

        if let decision, !decision.comparisons.isEmpty {
            let result =
                decision.branch.succeeded ? "SUCCESS: its comparisons held" : "FAILURE: a comparison did not hold"
            if write.client.reply == .success {
                headline =
                    "The transaction on `\(RequestFormatter.key(write.path.request.key, limit: 48))` returned \(result)."
            }

            // Evaluation stops at the first comparison that fails, so the last ones tell the most.
            let comparisons = decision.comparisons.suffix(words.level == .details ? 20 : 1)
            summary += comparisons.map { "It checked \(RequestFormatter.comparison($0))." }
            summary.append("It ran the branch \(RequestFormatter.branch(decision.branch)).")
        }
        if words.level == .details { addDetails(of: write) }
    }

    private func effect(of write: WriteEpisode) -> String {
        if write.client.reply == .success { return write.isLost ? " Another entry replaced it anyway." : "" }
        return switch write.effect {
        case .applied: " It took effect anyway."
        case .discarded: write.truncation == nil ? " It will never take effect." : " It was discarded."
        case .undecided where formatter.history.mayContinue: " The loaded traces show no effect."
        case .undecided: " It has not taken effect so far."
        case .notProposed, .refused: ""
        }
    }

    /// Why a write ended as it did. What didn't happen has no step.
    private func explanation(of write: WriteEpisode) -> [String] {
        if write.effect == .refused {
            return ["The error came only when the members applied the entry, so it changed nothing."]
        }
        if write.isCommitted {
            if write.client.reply != .success {
                return ["A client that gets no OK can't know whether its write will take effect."]
            }
            return formatter.level == .lecture && formatter.violationWarning == nil
                ? ["A write is acknowledged once a majority has it on disk and it has been applied."] : []
        }
        if write.client.reply == .success, write.lateCommit == nil { return [] }
        if write.leaderPath.index == .zero {
            return write.effect == .applied ? [] : ["The traces show no log entry for it."]
        }
        let share = "\(write.holders.count) of \(write.members.voters.count)"
        return [
            "As leader of term \(write.leaderPath.term), \(formatter.names[write.members.leader]) only heard of a copy on \(share) disks, and needed \(write.members.majority)."
        ]
    }

    private mutating func addDetails(of write: WriteEpisode) {
        waterfall = Waterfall(write.path, in: formatter.history, formatter.names)
        if let step = write.databaseStep, stepList.steps.allSatisfy({ $0.instant < step.instant }) {
            stepList.steps.append(step)
        }

        let changes = write.changes
        guard !changes.isEmpty else { return }
        var records = changes.prefix(8).map {
            "\($0.main).\($0.sub) \(RequestFormatter.key($0.key)) (\($0.change == .put ? "version \($0.version)" : "tombstone"))"
        }
        if changes.count > records.count { records.append("\(changes.count - records.count) more") }
        let watchers = Typography.pluralized(write.path.watched.count, "watcher")
        notes.append("The store added \(CaptionFormatter.list(records)) in memory, and notified \(watchers).")
    }

    // MARK: Reads

    private init(_ read: ReadEpisode, _ words: CaptionFormatter) {
        let command = words.command(read.path.request, arrival: read.client.arrival)
        self.init(read.stepList, read.client, read.members, Client(command: command, result: "result"), words)
        claims = read.claims
        if words.level == .details { waterfall = Waterfall(read.path, in: words.history) }

        guard read.client.reply == .success else {
            if read.path.queued != nil,
                !stepList.steps.contains(where: { $0.event != nil && $0.event == read.path.indexKnown })
            {
                summary.append(
                    "\(words.names[read.members.contacted]) had not confirmed that its data was up to date, so it returned none."
                )
            }
            return
        }
        if let range = read.range { describeResult(range, of: read, command: "`\(command)`") }
        if words.violationWarning == nil { summary += freshness(of: read) }
    }

    private mutating func describeResult(_ range: RangeEvaluated, of read: ReadEpisode, command: String) {
        let time = formatter.time(of: read.client, stepList)
        let found = Typography.pluralized(range.found, "key")
        if range.found == 0, range.returned == 0 {
            let key = range.rangeEnd.isEmpty ? "`\(RequestFormatter.key(range.key, limit: 48))`" : "such a key"
            headline =
                "\(command) found\(time) that \(key) \(read.path.request.revision == .zero ? "does" : "did") not exist."
            client?.result = "not found"
        } else if range.returned == 0 {
            headline = "\(command) counted \(found)\(time), and returned only that count."
            client?.result = found
        } else {
            let keys =
                range.returned < range.found
                ? "\(range.returned) of \(found)" : Typography.pluralized(range.returned, "key")
            let value = read.value.map { CaptionFormatter.value($0) }
            headline = "\(command) returned \(value.map { "`\($0)`" } ?? keys)\(time)."
            client?.result = value.map { "\"\($0)\"" } ?? keys
        }
    }

    private func freshness(of read: ReadEpisode) -> [String] {
        let name = formatter.names[read.members.contacted]
        let request = read.path.request
        if let missed = read.missed {
            let write = "`\(CaptionFormatter.command(missed.change))` (revision \(missed.change.main))"
            return [
                "The result was stale. It missed \(write), which \(formatter.names[missed.member]) had already acknowledged.",
                request.serializable ? "That's allowed for a serializable read." : "That violates linearizability.",
            ]
        }
        if request.revision != .zero { return ["The client asked for data from a specific revision."] }
        if request.serializable {
            return ["For a serializable read, \(name) asked no other member, so the result may be stale."]
                + (read.wasUpToDate ? ["This time it was not: no member had a newer write."] : [])
        }
        if read.members.voters == [read.members.contacted] {
            return ["\(name) is the only voting member, so no other can have newer data."]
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
    /// ` in 2 ms`, or nothing if we don't know how long the client waited.
    fileprivate func time(of request: ClientRequest, _ list: StepList) -> String {
        if request.stallBeforeArrival(in: list.phases) != nil { return "" }
        if case .noReply = request.end.kind { return "" }

        // The member's own clock is exact, except that it doesn't see an injected pause hold back the reply.
        let measured = history.elapsed(from: request.arrival, to: request.end.event)
        let wasPaused = request.end.event.map { history.ownFaults(after: $0).contains(where: history.isPause) } ?? false
        let shown = request.end.moment - request.start.moment
        return time(request.reply.isFailure ? " after " : " in ", wasPaused ? shown : measured ?? shown)
    }
}
