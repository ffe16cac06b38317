// KnownMessageChecks.swift: findings that need no reasoning, because the catalogue says what a line means.
//
// One rule serves all entries. The rank of an entry decides when it is tried:
//
//     a cause that ended a process, or that is in its files      early: the other members' warnings only follow
//     any other cause                                            after the rules that compare members
//     a hint or a symptom                                        last, and only if nothing else was found
//
// A phrase is only a part of a line. A cause is certain only if the rest of the line, its `Fact.Context`, is known too.
//
// READ NEXT  MembershipChecks.swift

import Catalogue
import Evidence

extension Diagnosis {
    /// The errors that ended processes.
    var fatalErrors: [Fact] { evidence.runs.compactMap(\.exitError).sortedByTime }

    func findFailedStarts() {
        for failure in fatalErrors + evidence.warnings.filter({ $0.kind == .measured }) where !isBlamed(failure.member)
        {
            guard let entry = meaning(of: failure), entry.rank == .cause,
                !findings.contains(where: { $0.title == title(entry, failure) })
            else { continue }
            let same = evidence.warnings.filter { $0.entry === entry && title(entry, $0) == title(entry, failure) }
            report(entry, failure.entry === entry ? same : [failure] + same, ending: failure.member)
        }
    }

    /// Two causes end in the words of others, and only the lines before tell them apart.
    private func meaning(of failure: Fact) -> KnownMessage? {
        // etcd mistakes some corruption for an interrupted write, and cuts the log there. Then it misses entries.
        if failure.entry?.name == "lost-entries", !evidence[.walRepaired].of(failure.member).isEmpty {
            return Catalogue["log-damaged"]
        }
        // An older version fails in many ways on newer data.
        let starts = (evidence[.configured] + evidence[.launched]).sortedByTime.between(0, failure.time)
        let minors = starts.of(failure.member).compactMap { $0["etcd-version"]?.number(after: ".") }
        let isVague = failure.entry.map { $0.rank != .cause || $0.remedy == "replace" } ?? true
        return isVague && minors.last ?? 0 < minors.max() ?? 0 ? Catalogue["downgrade"] : failure.entry
    }

    func findStatedCauses() {
        for (entry, facts) in openComplaints(.cause) where !isReported(entry) || culprit(entry, facts[0]) != nil {
            if !isPassing(entry, facts), !isBlamed(culprit(entry, facts[0]) ?? "") { report(entry, facts) }
        }
    }

    /// Whether a healthy cluster writes such lines, too. After a removal, it does so only for a moment.
    private func isPassing(_ entry: KnownMessage, _ facts: [Fact]) -> Bool {
        let removal = evidence[.memberRemoved].first { peer(of: $0) == culprit(entry, facts[0]) }
        guard entry.name == "removed-peer", let removal else {
            return clusterOverview.isHealthy && facts.timeSpan < entry.graceSeconds
        }
        return facts[facts.count - 1].time - removal.time < entry.graceSeconds
    }

    /// Healthy members write hints now and then. If all are healthy, only the trouble of a client counts.
    func findHints() {
        for (entry, facts) in openComplaints(.hint) where outcome != .cause { reportIfItCounts(entry, facts) }
    }

    func findSymptoms() {
        let foreign = evidence.warnings.filter { $0.context == .otherProgram && $0.entry?.rank != .notice }
        for (entry, facts) in openComplaints(.symptom) + byEntry(foreign) where findings.isEmpty {
            reportIfItCounts(entry, facts)
        }
    }

    private func reportIfItCounts(_ entry: KnownMessage, _ facts: [Fact]) {
        let counting = facts.filter { !clusterOverview.isHealthy || [.output, .measured, .status].contains($0.kind) }
        if !counting.isEmpty { report(entry, counting) }
    }

    /// The lines of one rank that nothing explains yet.
    private func openComplaints(_ rank: KnownMessage.Rank) -> [(KnownMessage, [Fact])] {
        let open = rank == .cause ? evidence.warnings.filter(isOpen) : unexplainedWarnings
        return byEntry(open.filter { $0.entry?.rank == rank })
    }

    /// Groups lines by their entry, and by the member that it names.
    private func byEntry(_ facts: [Fact]) -> [(KnownMessage, [Fact])] {
        let byEntry = Dictionary(grouping: facts) { $0.entry?.name }
        return Catalogue.ranked.flatMap { entry in
            let groups = (byEntry[entry.name] ?? []).grouped { title(entry, $0) }.map { (entry, $0.facts) }
            return groups.filter { culprit(entry, $0.1[0]) != nil } + groups.filter { culprit(entry, $0.1[0]) == nil }
        }
    }

    private func isOpen(_ fact: Fact) -> Bool {
        !isExplained(fact) && fact.context != .otherProgram
            && (fact.entry.map { $0.rank != .notice && !isReported($0) } ?? true)
    }

    /// The warnings and errors that follow neither from a finding nor from what an operator did.
    var unexplainedWarnings: [Fact] {
        evidence.warnings.filter { fact in
            guard isOpen(fact) else { return false }
            // A member that was stopped and has not come back is news.
            if fact.kind == .stopping { return evidence[.launched].of(fact.member).first(after: fact.time) == nil }
            return fact.isSevere || fact.kind == .output || fact.time == 0 || !isPlanned(fact.time)
        }
    }

    /// The value for the placeholder in a title, if the line tells it.
    private func culprit(_ entry: KnownMessage, _ fact: Fact) -> String? {
        let value: String? =
            switch entry.subjectPlaceholder {
            // The line of a client names its own machine.
            case "member": [.output, .status].contains(fact.kind) ? nil : fact.member
            case "peer": peer(of: fact)
            case "sender": fact["remote-addr"].map { evidence.name(of: $0.host) }
            case "host": fact.error.text(after: "lookup ", until: " :") ?? fact["host"]?.host
            default: nil
            }
        return value == "" ? nil : value
    }

    func title(_ entry: KnownMessage, _ fact: Fact) -> String {
        var values = [String: String]()
        values[entry.subjectPlaceholder ?? ""] = culprit(entry, fact)
        if let host = values["sender"], !evidence.members.contains(host) { values["sender"] = "A client on \(host)" }
        values["port"] = fact.error.text(after: "listen tcp ")?.split(separator: ":").last.map { "port \($0)" }
        return entry.title(values)
    }

    func report(_ entry: KnownMessage, _ facts: [Fact], ending member: String? = nil) {
        let named = culprit(entry, facts[0]).map(evidence.name(of:))
        let blamed = Set([named, member].compactMap { $0 }.filter(evidence.members.contains)).sorted()
        let isBack = member.flatMap { evidence[.ready].of($0).first(after: facts[facts.count - 1].time) } != nil
        let typed = evidence[.command].last { $0.message == facts[0]["command"] && $0.line < facts[0].line }
        let context = facts.map(\.context).min() ?? .known
        let basis: Finding.Basis =
            switch entry.rank {
            case _ where context == .otherProgram: .symptom("Any program could have logged this message.")
            case .cause: .stated("The message says what is wrong.")
            case .hint: .inferred("This message has only a few causes. The most common is listed first.")
            case .symptom, .notice: .symptom("This message has many possible causes.")
            }
        report(
            Finding(
                title(entry, facts[0]) + (context == .otherProgram ? ", if this line is about etcd at all" : ""),
                about: blamed,
                story: entry.meaning + details(entry, facts[0]) + (isBack ? " Later it started successfully." : ""),
                clues: [citation(typed)]
                    + facts.grouped { $0.file + ($0.kind == .measured ? $0.message : "") }.prefix(3).map(\.facts)
                    + blamed.map { connectionFailures(toReach: $0).between(facts[0].time - 10, .infinity) },
                basis, missing: gaps(in: facts, of: entry, context), steps: steps(of: entry),
                remedy: entry.remedy.map { $0 == "rejoin" ? .rejoin(named ?? "") : .replace(named ?? "") }, entry: entry
            ))
    }

    /// What these lines lack to prove what their entry says.
    private func gaps(in facts: [Fact], of entry: KnownMessage, _ context: Fact.Context) -> [String] {
        if context >= .unknownProgram { return ["evidence that etcd or an etcd client logged it"] }
        if entry.rank != .cause { return ["evidence that narrows down the cause"] }
        if context == .unknownOperation { return ["evidence of how this failure affected the member"] }
        let isBrief = facts.timeSpan < entry.graceSeconds && facts.allSatisfy { $0.kind == .warning }
        return isBrief ? ["log lines showing that it persists"] : []
    }

    func steps(of entry: KnownMessage) -> [Advice] {
        let introduction = Advice.text(entry.causes.count > 1 ? "Check these common causes:" : "The usual cause:")
        return [introduction] + entry.causes.map(Advice.bullet) + entry.commands.map(Advice.command)
    }

    /// What the other lines of the member add.
    private func details(_ entry: KnownMessage, _ fact: Fact) -> String {
        let runs = evidence.runs.filter { $0.member == fact.member && $0.start <= fact.time }
        if entry.name == "downgrade", let now = runs.last?.version,
            let before = runs.last(where: { !["", now].contains($0.version) })?.version
        {
            return " It was running \(before) and is now running \(now)."
        }
        guard entry.name == "wrong-initial-cluster", let given = runs.last?.setting("initial-cluster") else {
            return ""
        }
        // The error contains the list of the cluster, in which each member has its peer URLs.
        let known = fact.error.split(separator: "&").compactMap { String($0).text(after: "PeerURLs:[", until: "] ") }
        let lacking = known.filter { !given.containsAny($0) }.map { evidence.name(of: $0.host) }
        let surplus = given.split(separator: ",").map(String.init).filter { !known.contains(where: $0.hasSuffix) }
        return (known.isEmpty || surplus.isEmpty ? "" : " The cluster does not know \(surplus.asEnglishList).")
            + (lacking.isEmpty ? "" : " The flag is missing the peer URL for \(lacking.asEnglishList).")
    }
}
