// RunTimeline.swift: fills in a timeline from traces, with episodes, requests, leases, locks, watches and keys.
//
// Most things are added twice: as a bar for the slide, and as a note or two for the text.
//
// READ NEXT  TimelineText.swift

import Bytes
import Identifiers
import Trace
import TraceModel

extension Timeline {
    init(_ request: DiagramRequest) throws(DiagramError) {
        try request.requireKeys()
        let run = RunSummary(request.history)
        let words = ElectionFormatter(request, run.phases)
        let hasUntracedLeader = run.phases.contains { $0.value.leader.map(run.history.isInferred) == true }
        let hasSymptoms = run.history.membersWithoutSymptoms.isEmpty && !hasUntracedLeader
        try self.init(run.phases, request.names, request.filter, hasSymptoms: hasSymptoms)
        for event in run.pointFaults { addRemark(at: event, run.history) }
        for election in run.elections { addTransfers(of: election, run.history) }
        var numbers: [Int: Int] = [:]
        for episode in run.episodes {
            switch episode.kind {
            case .election: addElection(episode, run, words)
            case .replication: addCatchUp(episode, run)
            case .write, .read: numbers[episode.firstEvent(in: run.history) ?? -1] = episode.number
            }
        }
        let isShown = { [range] (one: Interval<RunRequest>) in
            one.clipped(to: range) != nil
                && one.value.received.map { request.filter.allows($0.key, upTo: $0.rangeEnd) } != false
        }
        let shown = run.requests.individual.filter(isShown)
        for one in shown { add(one, number: one.value.arrival.flatMap { numbers[$0] }, run) }
        add(run.requests.load.filter { range.contains($0.start) })
        for lease in newest(3, of: run.data.leases, "lease") { add(lease, run) }
        add(newest(8, of: run.data.contenders, "lock attempt"))
        for watch in newest(3, of: run.data.watches, "watcher") { add(watch) }
        addKeys(of: run.data, request.filter)

        addFailureCount(shown.map(\.value))
        addStaleReads(run.requests.stale.filter(isShown), among: shown, run)
        finishTexts(for: request)
    }

    private mutating func addFailureCount(_ single: [RunRequest]) {
        // A load's client retries some requests and never gets to send others, so its own count will differ from the members'.
        let count =
            single.count { $0.hasFailed && (load.isEmpty || $0.arrival != nil) }
            + load.count(where: \.value.reply.isFailure)
        let requests = Typography.pluralized(count, "request")
        if count > 0 { title += load.isEmpty ? " \(requests) failed." : " The members saw \(requests) fail." }
    }

    private mutating func addStaleReads(
        _ stale: [Interval<RunRequest>], among shown: [Interval<RunRequest>], _ run: RunSummary
    ) {
        let count = { (number: Int, kind: String) in
            " \(Typography.pluralized(number, kind + " read")) \(number == 1 ? "was" : "were") stale"
        }
        let allowed = stale.count { $0.value.received?.serializable == true }
        if allowed > 0 { title += count(allowed, "serializable") + ", which is allowed." }
        if allowed < stale.count { title += count(stale.count - allowed, "linearizable") + ", which is a violation." }

        // The reads of a load have no bars of their own, so we show the first stale one as an example.
        if let example = stale.first, !shown.contains(where: { $0.value.missed != nil }) {
            add(example, number: nil, run)
        }
    }

    private mutating func finishTexts(for request: DiagramRequest) {
        let words = CaptionFormatter(request)
        if let own = request.title { (title, summary) = (own, title) }
        if let warning = words.violationWarning { summary = warning }
        captions.sort { $0.number < $1.number }
        let untraced = words.list(members.filter(request.history.isInferred))
        if !untraced.isEmpty {
            footnotes.append("\(untraced) recorded no trace: roles are inferred, and requests are missing.")
        }
        let old = words.list(request.history.membersWithoutSymptoms)
        if !old.isEmpty {
            footnotes.append(
                "\(old) recorded no symptoms, so outages from stalls, lost messages or slow disks may be missing or too short, "
                    + "and a freeze can look like a crash.")
        }
        if let number = notes.filter({ range.contains($0.time) }).flatMap(\.numbers).max() {
            footnotes.append(
                request.isAtPrompt
                    ? "Open an episode with `draw \(number)`, or zoom in with `draw FROM-TO` (seconds)."
                    : "Open an episode with --episode \(number), or zoom in with --time FROM-TO (seconds).")
        }
    }

    /// The last few intervals in the range. A footnote counts the rest.
    private mutating func newest<Value>(_ limit: Int, of all: [Interval<Value>], _ noun: String) -> [Interval<Value>] {
        let shown = all.filter { $0.clipped(to: range) != nil }
        if shown.count > limit {
            footnotes.append("No lane for \(Typography.pluralized(shown.count - limit, "older " + noun)).")
        }
        return shown.suffix(limit)
    }

    private mutating func addRemark(at event: Int, _ history: CausalHistory) {
        let member = history.member(at: event)
        let text = names[member] + " " + EventFormatter(names: names).sentence(at: event, in: history).text
        notes.append(
            Note(time: history.moment(of: event), text: Typography.printable(text), rank: .flag, members: [member]))
    }

    /// A transfer isn't always somebody's command, so we give its reason.
    private mutating func addTransfers(of election: ElectionEpisode, _ history: CausalHistory) {
        for stage in election.stages {
            guard let successor = election.transferTarget(in: stage) else { continue }
            let reason =
                switch election.stepDownReason(of: stage) {
                case .clientRequest: " on request"
                case .stopping: " before it stops"
                case .overdueDisk: " because of its disk"
                default: ""
                }
            let member = history.member(at: stage.events[0])
            let text =
                "\(names[member]) \(election.isFailedTransfer(stage) ? "fails to hand" : "hands") over to \(names[successor])\(reason)"
            notes.insert(
                Note(time: history.moment(of: stage.events[0]), text: text, rank: .flag, members: [member]), at: 0)
        }
    }

    // MARK: Episodes

    /// Puts an episode's number on the closest note about a member, or on a new note if there's none.
    private mutating func mark(
        _ episode: Episode, _ caption: String, topic: String? = nil, about member: MemberID, at time: Int64,
        else text: String
    ) {
        let distance = { (note: Note) in (abs(note.time - time), note.rank == .flag ? 0 : 1) }
        let near = notes.indices.filter {
            abs(notes[$0].time - time) < 200_000_000 && notes[$0].members.contains(member)
                && (episode.kind == .election || notes[$0].rank == .flag)
        }
        let index = near.min { distance(notes[$0]) < distance(notes[$1]) } ?? notes.count
        if index == notes.count { notes.append(Note(time: time, text: text)) }
        notes[index].numbers.append(episode.number)
        notes[index].rank = .flag
        if range.contains(notes[index].time), !caption.isEmpty {
            captions.append((episode.number, topic ?? episode.kind.rawValue, caption))
        }
    }

    private mutating func addElection(_ episode: Episode, _ run: RunSummary, _ words: ElectionFormatter) {
        guard let election = run.elections.containing(episode, in: run.history) else { return }
        let caption = election.isShutdown ? "" : words.headline(of: election)

        // The number goes on the first thing that went wrong, or else on the election itself.
        if let step = election.backgroundSteps(words.changes).first(where: {
            $0.moment <= episode.end && $0.change?.isRecovery != true
        }) {
            var member = step.change?.members.first ?? step.member
            if case .membership(let change?, _) = step.kind { member = change.member }
            let text = String(words.plain.caption(of: step).sentence.dropLast())
            return mark(episode, caption, topic: election.topic, about: member, at: step.moment, else: text)
        }
        let event = (election.election ?? election.stages[0]).events[0]
        let member = run.history.member(at: event)
        mark(
            episode, caption, topic: election.topic, about: member, at: run.history.moment(of: event),
            else: "\(names[member]) campaigns")
    }

    private mutating func addCatchUp(_ episode: Episode, _ run: RunSummary) {
        let name = names[episode.members[0]]
        let discards = "\(name) discards uncommitted entries"
        guard let since = episode.unavailableSince else {
            let caption = "\(name) discarded entries that the new leader didn't have."
            notes.append(Note(time: episode.start, text: discards, rank: .flag, members: episode.members))
            return mark(episode, caption, about: episode.members[0], at: episode.start, else: discards)
        }
        let before = run.phases.last { $0.start < episode.start }?.value.members[episode.members[0]]
        let isOfDisk = before?.disk != nil || before?.impairment == .waitingForDisk
        let verb = before?.presence == .running && isOfDisk ? "'s disk recovered" : " rejoined"
        var caption = "\(name)\(verb) after \(Self.duration(episode.start - since))"
        caption +=
            episode.discards ? ". It had to discard uncommitted entries." : ". Entries were written in that time."
        if before?.presence == .notStarted { caption = "\(name) joined, and needed the whole log." }
        mark(episode, caption, about: episode.members[0], at: episode.start, else: "\(name) can reach a leader again")
        if episode.discards { notes.append(Note(time: episode.end, text: discards)) }
    }

    // MARK: Requests

    private mutating func add(_ interval: Interval<RunRequest>, number: Int?, _ run: RunSummary) {
        let request = interval.value
        let isRoutine = request.outcome == .success && request.missed == nil && interval.length < 100_000_000
        let endpoint = request.arrival.map { names[run.history.member(at: $0)] } ?? request.promptRequest?.endpoints
        let via = isRoutine ? "" : endpoint.map { " via " + $0 } ?? ""
        let command = request.command
        let result = request.result(run.data, at: interval.end)
        let isObvious = request.outcome == .success && request.received?.method == .put
        let label = command + via + (isObvious ? "" : ": " + result)
        let look =
            request.hasFailed
            ? Palette.faulty : request.outcome == .success ? Palette.currentValue : Palette.compactedValue
        var labels = [
            CaptionFormatter.truncated(of: label, limit: 60), CaptionFormatter.truncated(of: command, limit: 16), "",
        ]
        if let missed = request.missed {
            let remark =
                "stale, missed " + CaptionFormatter.truncated(of: CaptionFormatter.command(missed.change), limit: 32)
            labels = ["\(labels[0]) (\(remark))", remark, "stale", ""]
        }
        requests.append(
            Interval(
                interval.start, interval.end, Bar(labels: labels, style: look, color: request.color, number: number)))
        let texts = [command, result + (request.missed == nil ? "" : " (stale)"), Self.duration(interval.length)]
        let style = request.hasFailed ? "failed" : request.outcome == .success ? "ok" : "open"
        var call = TimelineStrip.Item(.call, interval, member: endpoint ?? "", texts, style: style, number: number ?? 0)
        call.reply = TimelineStrip.Reply(kind: request.replyKind, detail: request.failureReason ?? texts[1])
        calls.append(call)

        let ink: TextColor = request.hasFailed ? .failure : request.missed == nil ? .plain : .vote
        let numbers = number.map { [$0] } ?? []
        let outcome =
            result + (interval.length < 100_000_000 ? "" : " after \(Self.duration(interval.length))")
            + effect(of: request)
        if let number, request.outcome != .success || request.missed != nil, let kind = request.episode?.kind {
            captions.append((number, kind.rawValue, "`\(command)`\(via): \(outcome)."))
        }
        if interval.length < 100_000_000 {
            let text = "\(command)\(via): \(outcome)"
            return notes.append(
                Note(time: interval.start, text: text, color: ink, rank: isRoutine ? .minor : .major, numbers: numbers))
        }
        let bracket = [notes.count]
        notes.append(
            Note(time: max(interval.start, range.lowerBound), text: command + via, numbers: numbers, brackets: bracket))
        notes.append(
            Note(
                time: interval.end, text: "\(command): \(outcome)", color: ink, brackets: bracket,
                endsWithLatency: effect(of: request).isEmpty))
    }

    /// What became of a write that wasn't acknowledged, or what a stale read missed.
    private func effect(of request: RunRequest) -> String {
        if let missed = request.missed?.change {
            return "; stale, missed \(CaptionFormatter.command(missed)) (revision \(missed.main))"
        }
        guard request.outcome != .success, request.isProposed else { return "" }
        guard let entry = request.entry else {
            return request.isDiscarded ? "; never committed" : "; no commit on record"
        }
        return entry.applied.code == 0 ? "; committed anyway at \(timestamp(entry.moment))" : ""
    }

    private mutating func add(_ all: [Interval<LoadRequest>]) {
        load = all
        // Clients may stop sending during an outage, but it's still the same load.
        let isBridged = { [outages] (index: Int) in
            outages.contains { $0.start <= all[index - 1].start && all[index].start < $0.end + 2_000_000_000 }
        }
        let starts = all.indices.filter {
            $0 == 0 || all[$0].start - all[$0 - 1].start > 3_000_000_000 && !isBridged($0)
        }
        for (first, end) in zip(starts, starts.dropFirst() + [all.count]) {
            let burst = all[first..<end]
            let seconds = Double(all[end - 1].start - all[first].start) / 1e9
            let counts = [true, false].map { isWrite in
                let count = burst.count { $0.value.isWrite == isWrite && $0.value.reply == .success }
                return Typography.pluralized(
                    seconds < 1 ? count : Int(Double(count) / seconds + 0.5), isWrite ? "write" : "read")
            }
            let failed = burst.count(where: \.value.reply.isFailure)
            let bracket = [notes.count]
            let rate = "load: \(CaptionFormatter.list(counts))\(seconds < 1 ? "" : " per second on average")"
            let total =
                "load up to here: \(Typography.pluralized(burst.count, "request")) reached a member, \(failed) failed there"
            notes.append(Note(time: all[first].start, text: rate, color: .entry, brackets: bracket))
            notes.append(Note(time: all[end - 1].start, text: total, color: .entry, brackets: bracket))
        }
    }

    // MARK: Leases, locks, watches and keys

    private mutating func add(_ life: Interval<StoreActivity.Lease>, _ run: RunSummary) {
        let lease = life.value
        let name = "lease \(lease.granted.lease.short)"
        // Renewals aren't in the log, so a new leader can't know how much time is left. It starts every lease's timer again.
        let restarts = run.elections.compactMap(\.election).map { run.history.moment(of: $0.events[0]) }
            .filter { life.start < $0 && $0 < life.end }
        var bars = zip([life.start] + restarts, restarts + [life.end]).map { start, end in
            let labels =
                start == life.start
                ? ["TTL \(lease.granted.ttl) s"] : ["TTL restarted by the new leader", "TTL restarted"]
            return Interval(start, end, Bar(labels: labels, style: Palette.held))
        }
        if let end = lease.end {
            bars[bars.count - 1].value.endLabel = "\(end.rawValue) after \(Self.duration(life.length))"
        }
        lanes.append(Lane(label: name, bars: bars, dots: lease.renewals))

        guard let end = lease.end, end != .revoked else { return }
        var reasons =
            ["TTL \(lease.granted.ttl) s"] + lease.renewals.suffix(1).map { "last renewed at \(timestamp($0))" }
        if let restart = restarts.last, restart > lease.renewals.last ?? .min {
            reasons.append("restarted by the new leader at \(timestamp(restart))")
        }
        let keys =
            lease.deleted.count == 1
            ? RequestFormatter.key(lease.deleted[0].key, limit: 24) : "\(lease.deleted.count) keys"
        let text = "\(name) \(end.rawValue) after \(Self.duration(life.length)) (\(reasons.joined(separator: ", ")))"
        notes.append(
            Note(time: life.end, text: text + (lease.deleted.isEmpty ? "" : ", deleting \(keys)"), color: .read))
    }

    /// Clients are named after their leases. Those that overlap get separate lanes.
    private mutating func add(_ contenders: [Interval<StoreActivity.LockContender>]) {
        for lock in Set(contenders.map(\.value.lock)).sorted() {
            let name = "lock " + KeyNames().name(lock, limit: 24)
            var packer = RowPacker(limit: .max)
            let first = lanes.count
            for stay in contenders where stay.value.lock == lock {
                let row = first + (packer.place(Double(stay.start)...Double(stay.end)) ?? 0)
                if row == lanes.count { lanes.append(Lane(label: row == first ? name : "", bars: [])) }
                let client = stay.value.lease.short
                let acquired = stay.value.acquired
                var steps: [(Int64, String)] = []
                if acquired != stay.start {
                    let bar = Bar(
                        labels: ["\(client) waits", "waits"], style: Palette.compactedValue, color: Palette.muted)
                    lanes[row].bars.append(Interval(stay.start, acquired ?? stay.end, bar))
                    steps.append((stay.start, "waits for"))
                }
                if let acquired {
                    lanes[row].bars.append(
                        Interval(acquired, stay.end, Bar(labels: ["\(client) holds", "holds"], style: Palette.held)))
                    steps.append((acquired, "holds"))
                }
                let verb = acquired == nil ? "waits for" : "holds"
                steps.append((stay.end, (stay.value.hasLeft ? "no longer " : "still ") + verb))
                let bracket = [notes.count]
                notes += steps.map {
                    Note(time: $0, text: "client \(client) \($1) \(name)", color: .read, brackets: bracket)
                }
            }
        }
    }

    private mutating func add(_ life: Interval<StoreActivity.Watch>) {
        let watch = life.value
        let name = "watch " + RequestFormatter.keys(watch.created.key.slice, watch.created.rangeEnd.slice, limit: 24)
        let bar = Interval(
            life.start, life.end, Bar(labels: ["at " + names[watch.member]], style: Palette.value, color: Palette.muted)
        )
        // A client that loses its member watches the same keys at another one, from the revision it had reached.
        let earlier = lanes.firstIndex { lane in
            lane.label == name && watch.created.start != .zero
                && abs(life.start - (lane.bars.last?.end ?? 0)) < 3_000_000_000
                && lane.bars.last?.end ?? 0 < range.upperBound
        }
        if earlier == nil { lanes.append(Lane(label: name, bars: [])) }
        lanes[earlier ?? lanes.count - 1].bars.append(bar)
        lanes[earlier ?? lanes.count - 1].dots += watch.deliveries.map(\.moment)
        let text = "\(name) \(earlier == nil ? "starts on" : "reconnects to") \(names[watch.member])"
        notes.append(Note(time: life.start, text: text, color: .muted, rank: .minor))
        notes += watch.deliveries.map {
            Note(time: $0.moment, text: "\(name) is sent revision \($0.sent.revision)", color: .muted, rank: .minor)
        }
    }

    /// The keys that changed last.
    private mutating func addKeys(of data: StoreActivity, _ filter: Filter) {
        var filter = filter
        filter.hiddenKeys = [LoadRequest.prefix]
        let latest = data.keys.values.compactMap { $0.last { $0.clipped(to: range) != nil } }
            .filter { filter.allows(key: $0.value.key) }.sorted {
                ($0.value.main, $0.value.sub) < ($1.value.main, $1.value.sub)
            }
        for key in newest(3, of: latest, "key").map(\.value.key.slice).sorted() {
            let bars = (data.keys[key] ?? []).map { version in
                let value = CaptionFormatter.value(version.value)
                let put = Bar(labels: ["\(value) (revision \(version.value.main))", value], style: Palette.value)
                let deleted = Bar(
                    labels: ["deleted", "×"], style: BoxStyle(line: Palette.gridLine, lineWidth: 0.4),
                    color: Palette.faint)
                return Interval(version.start, version.end, version.value.change == .put ? put : deleted)
            }
            lanes.append(Lane(label: "key " + KeyNames().name(key, limit: 24), bars: bars))
        }
    }
}

extension ElectionEpisode {
    /// What to call the episode. Many faults and membership changes pass without an election.
    fileprivate var topic: String {
        if stages.contains(where: { $0.isElection || $0.isCampaign }) { return "election" }
        switch stages.first(where: \.isDisturbance)?.kind {
        case .membershipChange: return "membership"
        case .transfer: return "transfer"
        case nil where stages.contains(where: \.isStepDown) || oldLeader == nil: return "no leader"
        default: return "fault"
        }
    }
}

extension LeaseID {
    /// The last four digits of the ID that etcdctl prints.
    fileprivate var short: String { "…" + String(rawValue, radix: 16).suffix(4) }
}

extension RunRequest {
    fileprivate var hasFailed: Bool { ![.success, .pending, .notRecorded].contains(outcome) }

    fileprivate var color: Color {
        if hasFailed { return Palette.fault }
        if missed != nil { return Palette.voteText }
        return outcome == .success ? Palette.successText : Palette.muted
    }

    fileprivate var command: String {
        if let granted = entry?.granted { return "lease grant \(granted.ttl)" }
        if let revoked = entry?.revoked { return "lease revoke \(revoked.short)" }
        if received?.method == .put, let written = entry?.writes.first {
            return CaptionFormatter.command(written)
                + (written.lease == .none ? "" : " with lease \(written.lease.short)")
        }
        guard let received, promptRequest == nil || received.method == .txn else {
            return promptRequest.map(CaptionFormatter.command) ?? ""
        }
        if received.method == .lease { return "lease grant or revoke" }
        return RequestFormatter.commandLine(received, limit: 32) + (received.serializable ? " --consistency=s" : "")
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
        guard let message else { return arrival == nil ? "no member recorded it" : nil }
        let prefix = "etcdserver: "
        let reason = Typography.printable(message.dropFirst(message.hasPrefix(prefix) ? prefix.count : 0))
        return CaptionFormatter.truncated(of: reason, limit: 48)
    }

    /// What the client was told.
    fileprivate func result(_ data: StoreActivity, at moment: Int64) -> String {
        switch outcome {
        case .failure: return failureReason.map { "failed (\($0))" } ?? "failed"
        case .cancelled: return "client gave up"
        case .memberEnded: return "no reply before the member went down"
        case .pending: return "still waiting"
        case .notRecorded: return "reply not recorded"
        case .success: break
        }
        if let range, received?.method == .range {
            let count =
                range.found == 0
                ? "not found"
                : (range.returned < range.found ? "counted " : "") + Typography.pluralized(range.found, "key")
            return data.value(of: range, at: moment).map { CaptionFormatter.value($0) } ?? count
        }
        if let granted = entry?.granted { return granted.lease.short }
        if entry?.decision?.succeeded == false { return "comparison failed" }
        return entry?.writes.first.map { "revision \($0.main)" }
            ?? (received?.method == .deleteRange && entry != nil ? "no such key" : "OK")
    }
}
