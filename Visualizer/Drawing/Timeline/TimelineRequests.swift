// TimelineRequests.swift: adds client requests and background load to a timeline.
//
// An individual request is added once for each layout: as a bar for the slide, an item for the web pages' strip and
// notes for the terminal. Routine requests are kept brief. For the others we also say which member was contacted and
// what really happened, since a write can take effect even though its client saw an error:
//
//     put x 1: revision 2
//     put y 2 via n1: failed (leader changed); committed anyway at 5.1 s
//
// Background load has too many requests to list, so we only summarize each burst of it.
//
// READ NEXT  TimelineStore.swift

import History
import Identifiers
import Trace

/// How many characters we show of each part of a request.
private enum RequestTextLimit {
    static let fullLabel = 60
    static let shortLabel = 16
    static let missedWrite = 32
    static let key = 32
    static let failureReason = 48
}

// MARK: - Individual requests

extension Timeline {
    /// A request, with the details that its bar, strip item and notes have in common.
    private struct DescribedRequest {
        /// Requests that take at least this long show their latency, and get separate notes for their start and end.
        private static let slowLatency = 100 * Timeline.millisecond

        let interval: Interval<RunRequest>
        let episodeNumber: Int?
        let command: String
        let result: String
        /// The member or endpoints that the client contacted, if we know.
        let endpoint: String?
        /// Set for an acknowledged write that a later cluster didn't inherit.
        let fate: WriteFate?
        /// The number of its cluster, if that isn't obvious.
        let cluster: Int?

        var request: RunRequest { interval.value }
        var isSlow: Bool { interval.length >= Self.slowLatency }
        var isRoutine: Bool { request.outcome == .success && !request.isStale && !isSlow }

        /// Its fate or its cluster, to be shown in parentheses. Empty if there's nothing to say.
        var remark: String { fate?.label ?? cluster.map { "cluster \($0)" } ?? "" }

        var endpointSuffix: String {
            guard !isRoutine, let endpoint else { return "" }
            return " via " + endpoint
        }
    }

    /// Adds all the clusters' requests and load, and counts those that went wrong in the title.
    mutating func addRequests(of clusters: [TimelineCluster]) {
        var shownRequests: [Interval<RunRequest>] = []
        var staleReads: [Interval<RunRequest>] = []
        for cluster in clusters {
            let individual = visibleRequests(cluster.run.requests.individual, cluster.request.filter).filter {
                request in
                // A cluster can't know whether a command that it has no record of went to another one.
                guard request.value.arrival == nil, let command = request.value.promptRequest else { return true }
                return !clusters.contains { $0.history.hasReceived(command) }
            }
            let episodeNumbers = cluster.episodeNumbersByArrival
            for interval in individual {
                addRequest(interval, episodeNumber: interval.value.arrival.flatMap { episodeNumbers[$0] }, in: cluster)
            }

            // If all the stale reads were part of the load, none has a bar yet, so we show the first as an example.
            let stale = visibleRequests(cluster.run.requests.stale, cluster.request.filter)
            if let example = stale.first, !individual.contains(where: \.value.isStale) {
                addRequest(example, episodeNumber: nil, in: cluster)
            }
            addLoad(of: cluster)
            shownRequests += individual
            staleReads += stale
        }
        load.sort { $0.start < $1.start }
        reportFailures(shownRequests: shownRequests)
        reportStaleReads(staleReads)
    }

    /// Returns the requests in the time range whose keys match the filter, or whose keys aren't in the traces.
    private func visibleRequests(_ requests: [Interval<RunRequest>], _ filter: Filter) -> [Interval<RunRequest>] {
        requests.filter { interval in
            guard isVisible(interval) else { return false }
            guard let received = interval.value.received else { return true }
            return filter.allows(received.key, upTo: received.rangeEnd)
        }
    }

    private mutating func addRequest(_ interval: Interval<RunRequest>, episodeNumber: Int?, in cluster: TimelineCluster)
    {
        let request = interval.value
        let contactedMember = request.arrival.map { cluster.names[cluster.history.member(at: $0)] }
        let described = DescribedRequest(
            interval: interval,
            episodeNumber: episodeNumber,
            command: request.command,
            result: request.result,
            endpoint: contactedMember ?? request.promptRequest?.endpoints,
            fate: cluster.fate(ofRevision: request.acknowledgedRevision),
            cluster: cluster.needsLabel && request.arrival != nil ? cluster.history.cluster?.number : nil)

        requests.append(Interval(interval.start, interval.end, Self.bar(for: described)))
        stripRequests.append(Self.stripItem(for: described))
        addNotesAndCaption(for: described)
    }

    private static func bar(for described: DescribedRequest) -> Bar {
        // A successful put's result is just a revision number, which isn't worth the space.
        let request = described.request
        let isSuccessfulPut = request.outcome == .success && request.received?.method == .put
        var text = described.command + described.endpointSuffix
        if !isSuccessfulPut { text += ": " + described.result }
        let fullLabel = Typography.truncated(text, limit: RequestTextLimit.fullLabel)

        // The last label is empty, so that a crowded slide can still draw the bare bar.
        let labels: [String]
        if let missed = request.missedWrite {
            let write = CaptionFormatter.command(missed.change)
            let warning = "stale, missed " + Typography.truncated(write, limit: RequestTextLimit.missedWrite)
            labels = ["\(fullLabel) (\(warning))", warning, "stale", ""]
        } else {
            let shortLabel = Typography.truncated(described.command, limit: RequestTextLimit.shortLabel)
            labels = [fullLabel, shortLabel, ""]
        }
        var bar = Bar(labels: labels, style: request.barStyle, color: request.barColor)
        bar.episodeNumber = described.episodeNumber
        bar.endLabel = described.remark
        if described.fate != nil {
            bar.style = Palette.faulty
            bar.color = Palette.fault
            bar.isStruckOut = described.fate == .lost
        }
        return bar
    }

    private static func stripItem(for described: DescribedRequest) -> TimelineStrip.Item {
        let request = described.request
        let result = described.result + (request.isStale ? " (stale)" : "")
        let texts = [described.command, result, duration(described.interval.length)]
        var item = TimelineStrip.Item(
            .call, described.interval, member: described.endpoint ?? "", texts, style: request.stripStyle,
            number: described.episodeNumber ?? 0)
        item.reply = TimelineStrip.Reply(kind: request.replyKind, detail: request.failureReason ?? result)
        return item
    }

    private mutating func addNotesAndCaption(for described: DescribedRequest) {
        let request = described.request
        let interval = described.interval
        let effect = hiddenEffect(of: request)
        var outcome = described.result
        if described.isSlow, request.outcome != .notRecorded { outcome += " after \(Self.duration(interval.length))" }
        if let effect { outcome += "; " + effect }
        if !described.remark.isEmpty { outcome += " (\(described.remark))" }
        let color = described.fate == nil ? request.noteColor : .failure

        let needsCaption = request.outcome != .success || request.isStale
        if needsCaption, let number = described.episodeNumber, let kind = request.episode?.kind {
            let text = "`\(described.command)`\(described.endpointSuffix): \(outcome)."
            captions.append(Caption(number: number, topic: kind.rawValue, text: text, isEssential: false))
        }

        var note = Note(time: interval.start, text: described.command + described.endpointSuffix)
        if let number = described.episodeNumber { note.episodeNumbers = [number] }
        if described.isSlow {
            // A bracket from the request's start to its end shows what happened while the client waited.
            note.time = max(interval.start, range.lowerBound)
            note.bracketID = nextBracketID
            let endNote = Note(
                time: interval.end, text: "\(described.command): \(outcome)", color: color, bracketID: note.bracketID,
                endsWithLatency: effect == nil && request.outcome != .notRecorded, isLostWrite: described.fate == .lost)
            notes += [note, endNote]
        } else {
            note.text += ": " + outcome
            note.color = color
            note.isLostWrite = described.fate == .lost
            note.rank = described.isRoutine && described.fate == nil ? .minor : .major
            notes.append(note)
        }
    }

    /// Describes what the client couldn't know: which write a stale read missed, or whether an unacknowledged write was
    /// committed. Returns nil if there's nothing to add.
    private func hiddenEffect(of request: RunRequest) -> String? {
        if let missed = request.missedWrite?.change {
            return "stale, missed \(CaptionFormatter.command(missed)) (revision \(missed.main))"
        }
        guard request.outcome != .success, request.isProposed else { return nil }
        guard let entry = request.entry else { return request.isDiscarded ? "never committed" : "no commit on record" }
        guard !entry.applied.refusesWrite else { return nil }
        return request.outcome == .notRecorded ? "took effect" : "committed anyway at \(timestamp(entry.moment))"
    }

    // MARK: - Totals for the headline

    /// Adds the number of failed requests to the title. The load must have been added already.
    private mutating func reportFailures(shownRequests: [Interval<RunRequest>]) {
        let failures = shownRequests.filter(\.value.hasFailed)
        if load.isEmpty {
            if !failures.isEmpty { title += " \(Typography.pluralized(failures.count, "request")) failed." }
            return
        }

        // A load generator retries some requests and never gets to send others, so its own count will differ from
        // ours. We only count failures that a member recorded, and say so.
        let count = failures.count { $0.value.arrival != nil } + load.count(where: \.value.reply.isFailure)
        if count > 0 { title += " The members saw \(Typography.pluralized(count, "request")) fail." }
    }

    /// Adds the number of stale reads to the title. Only serializable reads are allowed to return old data.
    private mutating func reportStaleReads(_ staleReads: [Interval<RunRequest>]) {
        func clause(_ count: Int, _ noun: String) -> String {
            " \(Typography.pluralized(count, noun)) \(count == 1 ? "was" : "were") stale"
        }
        let serializableCount = staleReads.count { $0.value.received?.serializable == true }
        let linearizableCount = staleReads.count - serializableCount
        if serializableCount > 0 { title += clause(serializableCount, "serializable read") + ", which is allowed." }
        if linearizableCount > 0 { title += clause(linearizableCount, "linearizable read") + ", which is a violation." }
    }

    // MARK: - Background load

    /// A longer pause between requests ends a burst of load.
    private static let maxPauseInBurst = 3 * second
    /// How long after an outage clients may take to resume their burst.
    private static let maxResumeDelay = 2 * second

    /// We note a change in the median latency of writes if it's by more than this factor, and enough of them show it.
    private static let notableLatencyChange = (factor: Int64(3), writes: 5)

    /// Stores a cluster's load, and adds notes at both ends of each burst.
    private mutating func addLoad(of cluster: TimelineCluster) {
        let requests = cluster.run.requests.load.filter { range.contains($0.start) }
        load += requests

        let burstStarts = requests.indices.filter { index in
            index == 0 || isBetweenBursts(from: requests[index - 1].start, to: requests[index].start)
        }
        let burstEnds = burstStarts.dropFirst() + [requests.count]
        for (start, end) in zip(burstStarts, burstEnds) { addNotes(forBurst: requests[start..<end]) }
        addLatencyNotes(for: requests)

        let lost = requests.filter { cluster.fate(ofRevision: $0.value.revision) != nil }
        if let first = lost.first, let last = lost.last, let fate = cluster.fate(ofRevision: last.value.revision) {
            lostLoad.append(
                Interval(first.start, last.end, "\(Typography.pluralized(lost.count, "write")) \(fate.label)"))
        }
    }

    /// A terminal has no latency plot. Instead, we compare the writes before and after each fault or repair.
    private mutating func addLatencyNotes(for requests: [Interval<LoadRequest>]) {
        let writes = requests.filter { $0.value.isWrite && $0.value.reply == .success }
        let boundaries = notes.filter { $0.rank == .flag }.map(\.time).sorted()
        let periods = Dictionary(grouping: writes) { write in boundaries.partitioningIndex { $0 > write.start } }

        var previous: Int64?
        for (_, writes) in periods.sorted(by: { $0.key < $1.key })
        where writes.count >= Self.notableLatencyChange.writes {
            guard let median = writes.medianLength else { continue }
            defer { previous = median }
            guard let previous, max(median, previous) > Self.notableLatencyChange.factor * min(median, previous) else {
                continue
            }
            let text = "load: median write latency goes from \(Self.duration(previous)) to \(Self.duration(median))"
            notes.append(Note(time: writes[0].start, text: text, color: .entry, appearsInStrip: false))
        }
    }

    private func isBetweenBursts(from pauseStart: Int64, to pauseEnd: Int64) -> Bool {
        guard pauseEnd - pauseStart > Self.maxPauseInBurst else { return false }

        // Clients may stop sending during an outage, but it's still the same burst.
        return !outages.contains { $0.start <= pauseStart && pauseEnd < $0.end + Self.maxResumeDelay }
    }

    private mutating func addNotes(forBurst burst: ArraySlice<Interval<LoadRequest>>) {
        guard let start = burst.first?.start, let end = burst.last?.start else { return }

        // Report successful requests per second, or their totals if the burst didn't last a second.
        let seconds = Double(end - start) / Double(Self.second)
        let showsRate = seconds >= 1
        func amount(_ count: Int, _ noun: String) -> String {
            Typography.pluralized(showsRate ? Int(Double(count) / seconds + 0.5) : count, noun)
        }
        let writes = burst.count { $0.value.isWrite && $0.value.reply == .success }
        let reads = burst.count { !$0.value.isWrite && $0.value.reply == .success }
        var throughput = "load: \(amount(writes, "write")) and \(amount(reads, "read"))"
        if showsRate { throughput += " per second on average" }

        let received = Typography.pluralized(burst.count, "request")
        let failures = burst.count(where: \.value.reply.isFailure)
        let totals = "load up to here: \(received) reached a member, \(failures) failed there"

        // The strip shows load as a band, so it doesn't need these notes.
        let bracketID = nextBracketID
        notes.append(Note(time: start, text: throughput, color: .entry, bracketID: bracketID, appearsInStrip: false))
        notes.append(Note(time: end, text: totals, color: .entry, bracketID: bracketID, appearsInStrip: false))
    }
}

extension TimelineCluster {
    /// The episode number of each request that has one, keyed by its arrival event.
    fileprivate var episodeNumbersByArrival: [Int: Int] {
        var numbers: [Int: Int] = [:]
        for episode in run.episodes where isNumbered && (episode.kind == .write || episode.kind == .read) {
            if let arrival = episode.firstEvent(in: history) { numbers[arrival] = episode.number }
        }
        return numbers
    }
}

// MARK: - Styling and describing a request

extension RunRequest {
    fileprivate var hasFailed: Bool {
        switch outcome {
        case .failure, .cancelled, .memberEnded: true
        case .success, .pending, .notRecorded: false
        }
    }

    /// Whether this is a read that missed an earlier write.
    fileprivate var isStale: Bool { missedWrite != nil }

    fileprivate var barStyle: BoxStyle {
        if hasFailed { return Palette.faulty }
        return outcome == .success ? Palette.succeeded : Palette.undecided
    }

    fileprivate var barColor: Color {
        if hasFailed { return Palette.fault }
        if isStale { return Palette.voteText }
        return outcome == .success ? Palette.successText : Palette.muted
    }

    fileprivate var noteColor: TextColor {
        if hasFailed { return .failure }
        return isStale ? .vote : .plain
    }

    fileprivate var stripStyle: String {
        if hasFailed { return "failed" }
        return outcome == .success ? "ok" : "open"
    }

    /// The request in the style of an etcdctl command, from the most detailed source we have.
    fileprivate var command: String {
        // An applied log entry has details that the traced request lacks, such as a put's value.
        if let granted = entry?.granted { return "lease grant \(granted.ttl)" }
        if let revoked = entry?.revoked { return "lease revoke \(revoked.shortName)" }
        if received?.method == .put, let written = entry?.writes.first {
            let leaseSuffix = written.lease == .none ? "" : " with lease \(written.lease.shortName)"
            return CaptionFormatter.command(written) + leaseSuffix
        }

        // Next best is what the user entered at a prompt, except for transactions, which we describe from the trace.
        if let promptRequest, received == nil || promptRequest.method != .txn {
            return CaptionFormatter.command(promptRequest)
        }
        guard let received else { return "" }
        if received.method == .lease { return "lease grant or revoke" }
        let consistencyFlag = received.serializable ? " --consistency=s" : ""
        return RequestFormatter.commandLine(received, limit: RequestTextLimit.key) + consistencyFlag
    }

    fileprivate var replyKind: TimelineStrip.Reply.Kind {
        switch outcome {
        // The outcome has no status code, so we recognize a timeout by gRPC's standard message.
        case .failure(let message): message?.contains("deadline exceeded") == true ? .timeout : .error
        case .cancelled, .memberEnded: .noReply
        case .success, .pending, .notRecorded: .text
        }
    }

    /// Why the request failed, abbreviated. Nil if it didn't end with an error, or we don't know which one.
    fileprivate var failureReason: String? {
        guard case .failure(let message) = outcome else { return nil }
        guard let message else { return arrival == nil ? "no trace of its arrival" : nil }
        let prefix = "etcdserver: "
        let reason = Typography.printable(message.dropFirst(message.hasPrefix(prefix) ? prefix.count : 0))
        return Typography.truncated(reason, limit: RequestTextLimit.failureReason)
    }

    /// Describes the outcome as the client saw it.
    fileprivate var result: String {
        switch outcome {
        case .success: response
        case .failure: failureReason.map { "failed (\($0))" } ?? "failed"
        case .cancelled: "client gave up"
        case .memberEnded: "no reply before the member went down"
        case .pending: "still waiting"
        case .notRecorded: "reply not recorded"
        }
    }

    /// Summarizes a successful response.
    private var response: String {
        if let range, received?.method == .range {
            if let value = range.values.first { return CaptionFormatter.value(value) }
            if range.found == 0 { return "not found" }
            let keys = Typography.pluralized(range.found, "key")
            return range.returned < range.found ? "counted " + keys : keys
        }

        guard let entry else { return "OK" }
        if let granted = entry.granted { return granted.lease.shortName }
        if entry.decision?.succeeded == false { return "comparison failed" }
        if let written = entry.writes.first { return "revision \(written.main)" }
        return received?.method == .deleteRange ? "no such key" : "OK"
    }
}
