// KnownMessageChecks.swift: findings for log messages that the catalog already explains.
//
// Many faults need no detective work, because a message such as "address already in use" says what's wrong.
// `KnownMessages` has an entry for each known message, and these checks turn matching lines into findings. An entry's
// rank determines when in the diagnosis we consider it:
//
//     a cause that ended a process or shows in its files    early, since the other members' warnings follow from it
//     any other cause                                       after the checks that compare members
//     a hint or a symptom                                   last, and only if we've found nothing better
//
// An entry only matches a phrase, which could also appear in an unrelated line. So we're only certain of a cause if we
// recognize the rest of the line too (`LoggedEvent.Context`).
//
// READ NEXT  MembershipChecks.swift

import Drawing
import Evidence
import KnownMessages

/// What a known message is about. Lines with the same catalog entry and topic are repeats of one problem.
struct MessageTopic: Hashable, Comparable {
    /// A member or host. Nil if the entry isn't about one, or the line doesn't say which.
    var subject: String?
    var port: String?

    static func < (left: Self, right: Self) -> Bool {
        (left.subject ?? "", left.port ?? "") < (right.subject ?? "", right.port ?? "")
    }
}

/// Log lines that have the same catalog entry and topic.
private struct MessageGroup {
    let entry: KnownMessage
    let events: [LoggedEvent]
    /// Nil if the lines don't say who they're about.
    let subject: String?
}

extension Diagnosis {
    // MARK: - Fatal errors

    /// The errors that made processes exit, in time order.
    var fatalErrors: [LoggedEvent] { evidence.processes.compactMap(\.exitError).sortedByTime }

    /// Reports the known causes among fatal errors, and among the problems we found in data files and metrics.
    func findFailedStarts() {
        let failures = fatalErrors + evidence.warnings.filter { $0.kind == .measured }
        for failure in failures where !isBlamed(failure.member) {
            guard let entry = underlyingCause(of: failure), entry.rank == .cause else { continue }

            // A member in a crash loop logs the same error many times. Report it once, and cite all the repeats.
            let failureTopic = topic(of: entry, for: failure)
            if findings.contains(where: { $0.entry === entry && $0.topic == failureTopic }) { continue }
            let repeats = evidence.warnings.filter { $0.entry === entry && topic(of: entry, for: $0) == failureTopic }
            let events = failure.entry === entry ? repeats : [failure] + repeats
            report(entry, citing: events, failedMember: failure.member)
        }
    }

    /// The entry that explains a failure. That's the one it matches, unless the member's other lines reveal more.
    private func underlyingCause(of failure: LoggedEvent) -> KnownMessage? {
        // etcd mistakes some corruption for a torn write and truncates the WAL. Then it fails on the missing entries.
        if failure.entry?.name == "lost-entries", !evidence[.walRepaired].of(failure.member).isEmpty {
            return KnownMessages["log-damaged"]
        }

        // An older etcd fails in many ways on a newer version's data. So we suspect a downgrade, unless the error
        // states a cause that can be fixed without replacing the member.
        if let entry = failure.entry, entry.rank == .cause, entry.remedy != "replace" { return entry }
        let startups = (evidence[.configured] + evidence[.launched]).sortedByTime.between(0, failure.time)
        let minorVersions = startups.of(failure.member).compactMap { $0["etcd-version"]?.number(after: ".") }
        let wasDowngraded = minorVersions.last != minorVersions.max()
        return wasDowngraded ? KnownMessages["downgrade"] : failure.entry
    }

    // MARK: - Warnings

    /// Reports the remaining warnings that state a cause.
    func findStatedCauses() {
        for group in unexplainedGroups(ranked: .cause) {
            // Lines without a subject add nothing once we've reported the same message.
            if isReported(group.entry), group.subject == nil { continue }
            if isTransient(group) || isBlamed(group.subject ?? "") { continue }
            report(group.entry, citing: group.events)
        }
    }

    /// Whether the messages stopped soon enough that a healthy cluster could have logged them.
    private func isTransient(_ group: MessageGroup) -> Bool {
        // Messages about a removed peer are only normal right after its removal.
        if group.entry.name == "removed-peer",
            let removal = evidence[.memberRemoved].first(where: { peer(of: $0) == group.subject })
        {
            return group.events[group.events.count - 1].time - removal.time < group.entry.graceSeconds
        }
        return clusterOverview.isHealthy && group.events.timeSpan < group.entry.graceSeconds
    }

    /// If we have no cause yet, reports a message that narrows the fault down to a few possibilities.
    func findHints() {
        for group in unexplainedGroups(ranked: .hint) where outcome != .cause { reportIfSignificant(group) }
    }

    /// If we have no findings at all, reports a symptom, or failing that, a known message from another program.
    func findSymptoms() {
        let fromOtherPrograms = evidence.warnings.filter { $0.context == .otherProgram && $0.entry?.rank != .notice }
        let groups = unexplainedGroups(ranked: .symptom) + messageGroups(in: fromOtherPrograms)
        for group in groups where findings.isEmpty { reportIfSignificant(group) }
    }

    private func reportIfSignificant(_ group: MessageGroup) {
        // Healthy members log hints and symptoms now and then. If all are healthy, only outside observations count.
        var events = group.events
        if clusterOverview.isHealthy { events = events.filter { [.output, .measured, .status].contains($0.kind) } }
        if !events.isEmpty { report(group.entry, citing: events) }
    }

    /// The warnings and errors that neither a finding nor a planned operation accounts for.
    var unexplainedWarnings: [LoggedEvent] {
        evidence.warnings.filter { event in
            guard needsExplanation(event) else { return false }

            // A shutdown is only worth mentioning if the member never came back.
            if event.kind == .stopping { return evidence[.launched].of(event.member).first(after: event.time) == nil }

            // A planned operation excuses the members' warnings around that time, but not errors or client output.
            let isExcusable = !event.isSevere && event.kind != .output && event.time != 0
            return !isExcusable || !isPlanned(event.time)
        }
    }

    /// Whether a warning may be about etcd, isn't known to be harmless, and isn't covered by a finding.
    private func needsExplanation(_ warning: LoggedEvent) -> Bool {
        guard !isExplained(warning), warning.context != .otherProgram else { return false }
        guard let entry = warning.entry else { return true }
        return entry.rank != .notice && !isReported(entry)
    }

    // MARK: - Grouping lines

    private func unexplainedGroups(ranked rank: KnownMessage.Rank) -> [MessageGroup] {
        // A stated cause counts even during a planned operation.
        let warnings = rank == .cause ? evidence.warnings.filter(needsExplanation) : unexplainedWarnings
        return messageGroups(in: warnings.filter { $0.entry?.rank == rank })
    }

    /// Groups lines in the order of their entries' ranks. Within an entry, groups that have a subject come first.
    private func messageGroups(in events: [LoggedEvent]) -> [MessageGroup] {
        let eventsByEntry = Dictionary(grouping: events) { $0.entry?.name }
        return KnownMessages.ranked.flatMap { entry in
            let matches = eventsByEntry[entry.name] ?? []
            let groups = matches.grouped { topic(of: entry, for: $0) }.map { group in
                MessageGroup(entry: entry, events: group.events, subject: group.key.subject)
            }
            return groups.filter { $0.subject != nil } + groups.filter { $0.subject == nil }
        }
    }

    private func topic(of entry: KnownMessage, for event: LoggedEvent) -> MessageTopic {
        var topic = MessageTopic(subject: subject(of: entry, in: event))
        if entry.hasPortPlaceholder, let address = event.error.text(after: "listen tcp ") {
            topic.port = address.split(separator: ":").last.map(String.init)
        }
        return topic
    }

    /// The member or host that the entry's title refers to. Nil if the line doesn't say.
    private func subject(of entry: KnownMessage, in event: LoggedEvent) -> String? {
        // For a client's line, `member` is the client's own machine. For a failed status request, it's the endpoint.
        let isFromClient = event.kind == .output || event.kind == .status
        let subject: String? =
            switch entry.subjectPlaceholder {
            case "member": isFromClient ? nil : event.member
            case "peer": peer(of: event)
            case "sender": event["remote-addr"].map { evidence.name(of: $0.host) }
            case "host": event.error.text(after: "lookup ", until: " :") ?? event["host"]?.host
            default: nil
            }
        return subject == "" ? nil : subject
    }

    /// Fills in the entry's title template with the subject and port from a log line.
    func title(of entry: KnownMessage, for event: LoggedEvent) -> String {
        let topic = topic(of: entry, for: event)
        var values: [String: String] = [:]
        if let placeholder = entry.subjectPlaceholder { values[placeholder] = topic.subject }
        if let host = values["sender"], !evidence.members.contains(host) { values["sender"] = "A client on \(host)" }
        values["port"] = topic.port.map { "port \($0)" }
        return entry.title(values)
    }

    // MARK: - Building the finding

    /// Reports what a catalog entry says about `events`. If the problem stopped a member, that's `failedMember`.
    func report(_ entry: KnownMessage, citing events: [LoggedEvent], failedMember: String? = nil) {
        let topic = topic(of: entry, for: events[0])
        let subjectName = topic.subject.map(evidence.name(of:))
        let blamedMembers = evidence.members.filter { $0 == subjectName || $0 == failedMember }
        let bestContext = events.map(\.context).min() ?? .known

        var title = title(of: entry, for: events[0])
        if bestContext == .otherProgram { title += ", if this line is about etcd at all" }

        var explanation = entry.meaning + details(of: entry, for: events[0])
        let recoveryTime = failedMember.flatMap { timeOfRecovery(of: $0, after: events[events.count - 1].time) }
        if recoveryTime != nil { explanation += " Later it started successfully." }

        let remedy: Remedy? =
            switch entry.remedy {
            case nil: nil
            case "rejoin": .rejoin(subjectName ?? "")
            default: .replace(subjectName ?? "")
            }

        // Many checks skip blamed members. Don't blame one that came back, since it can still have other faults.
        let hasRecovered = recoveryTime != nil
        report(
            Finding(
                title,
                about: hasRecovered ? [] : blamedMembers,
                explanation: explanation,
                citations: citations(for: events, blaming: blamedMembers, until: recoveryTime ?? .infinity),
                basis: basis(for: entry, context: bestContext),
                missingEvidence: missingEvidence(for: entry, in: events, context: bestContext),
                steps: entry.advice,
                remedy: hasRecovered ? nil : remedy,
                entry: entry,
                topic: topic,
                endTime: recoveryTime))
    }

    /// When a member next came up and found a leader. Nil if it never did.
    func timeOfRecovery(of member: String, after time: Double) -> Double? {
        let laterProcesses = evidence.processes.filter { $0.member == member && $0.start > time }
        return laterProcesses.first { $0.hadLeader && !$0[.ready].isEmpty && $0.exitError == nil }?.start
    }

    /// Cites the shell command that produced the lines, the lines themselves, and the resulting connection failures.
    private func citations(for events: [LoggedEvent], blaming members: [String], until end: Double) -> [[LoggedEvent]] {
        let maxSources = 3
        let lookbackSeconds = 10.0
        let first = events[0]
        let command = evidence[.command].last { $0.message == first["command"] && $0.line < first.line }

        // Lines from one file share a citation, but each measurement gets its own.
        let bySource = events.grouped { $0.kind == .measured ? $0.file + $0.message : $0.file }
        let failures = members.map { connectionFailures(toReach: $0).between(first.time - lookbackSeconds, end) }
        return [citation(command)] + bySource.prefix(maxSources).map(\.events) + failures
    }

    private func basis(for entry: KnownMessage, context: LoggedEvent.Context) -> Finding.Basis {
        if context == .otherProgram { return .symptom("Any program could have logged this message.") }
        return switch entry.rank {
        case .cause: .stated("The message says what is wrong.")
        case .hint: .inferred("This message has only a few causes. The most common is listed first.")
        case .symptom, .notice: .symptom("This message has many possible causes.")
        }
    }

    private func missingEvidence(for entry: KnownMessage, in events: [LoggedEvent], context: LoggedEvent.Context)
        -> [String]
    {
        if context >= .unknownProgram { return ["evidence that etcd or an etcd client logged it"] }
        if entry.rank != .cause { return ["evidence that narrows down the cause"] }
        if context == .unknownOperation { return ["evidence of how this failure affected the member"] }
        let isBrief = events.timeSpan < entry.graceSeconds && events.allSatisfy { $0.kind == .warning }
        return isBrief ? ["log lines showing that it persists"] : []
    }

    /// Extra sentences for the two entries where the member's startup lines tell us more. Empty for all others.
    private func details(of entry: KnownMessage, for event: LoggedEvent) -> String {
        let processes = evidence.processes.filter { $0.member == event.member && $0.start <= event.time }
        guard let currentProcess = processes.last else { return "" }

        if entry.name == "downgrade" {
            let version = currentProcess.version
            guard let earlierProcess = processes.last(where: { !$0.version.isEmpty && $0.version != version }) else {
                return ""
            }
            return " It was running \(earlierProcess.version) and is now running \(version)."
        }
        if entry.name == "wrong-initial-cluster", let flag = currentProcess.setting("initial-cluster") {
            return describeMismatch(initialCluster: flag, error: event.error)
        }
        return ""
    }

    /// Compares the --initial-cluster flag with the actual member list, which etcd includes in the error.
    private func describeMismatch(initialCluster: String, error: String) -> String {
        let actualURLs = error.split(separator: "&").compactMap { String($0).text(after: "PeerURLs:[", until: "] ") }
        guard !actualURLs.isEmpty else { return "" }
        let configuredMembers = initialCluster.split(separator: ",").map(String.init)
        let unknown = configuredMembers.filter { !actualURLs.contains(where: $0.hasSuffix) }
        let omitted = actualURLs.filter { !initialCluster.containsAny($0) }.map { evidence.name(of: $0.host) }

        var description = ""
        if !unknown.isEmpty { description += " The cluster does not know \(unknown.asEnglishList)." }
        if !omitted.isEmpty { description += " The flag is missing the peer URL for \(omitted.asEnglishList)." }
        return description
    }
}

extension KnownMessage {
    /// The entry's common causes, followed by the commands to investigate them with.
    var advice: [Advice] {
        let introduction = Advice.text(causes.count > 1 ? "Check these common causes:" : "The usual cause:")
        return [introduction] + causes.map(Advice.bullet) + commands.map(Advice.command)
    }
}
