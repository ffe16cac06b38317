// ReportSections.swift: turning a diagnosis into the report that the user reads.
//
// Someone in the middle of an incident may only read the first few lines, so each finding starts with what happened.
// The evidence, our confidence and the advice follow. The report ends with what the diagnosis may have missed: warnings
// that no finding explains, any other crashes, and the kinds of evidence that we didn't have.
//
// READ NEXT  LogTimeline.swift

import Drawing
import Evidence
import KnownMessages

extension Diagnosis {
    // To keep the report short, anything beyond these limits is only counted.
    private static let maxMergedTitles = 5
    private static let maxWarningKinds = 10

    /// The report's headline, which answers the question "What happened?"
    package var title: String {
        let firstTitle = findings.first?.title
        let title =
            switch outcome {
            case .cause: firstTitle ?? ""
            case .healthy: "Nothing. The cluster is healthy"
            case .cannotTell: firstTitle.map { "Cannot tell. \($0)" } ?? "Cannot tell"
            }
        return Typography.printable(title)
    }

    package var incidentReport: IncidentReport {
        var report = IncidentReport()

        // Citations are numbered across all findings, matching the numbers in the diagram.
        var citationNumber = 0
        for (index, finding) in findings.enumerated() {
            addSummary(of: finding, isFirst: index == 0, to: &report)
            report.heading("EVIDENCE")
            for events in finding.citations {
                citationNumber += 1
                report.cite(events, label: "[\(citationNumber)] ")
            }
            addConfidence(of: finding, to: &report)
            addAdvice(for: finding, to: &report)
        }
        if findings.isEmpty { addObservations(to: &report) }

        addUnexplainedWarnings(to: &report)
        addOtherCrashes(to: &report)
        addEvidenceGaps(to: &report)
        return report
    }

    // MARK: - One finding

    private func addSummary(of finding: Finding, isFirst: Bool, to report: inout IncidentReport) {
        report.heading(isFirst ? "WHAT HAPPENED: " + title : "ALSO FOUND: " + finding.title)
        report.paragraph(finding.explanation)
        for event in finding.events { report.bullet(event) }
        if isFirst, let outageSummary { report.paragraph(outageSummary) }

        for mergedTitle in finding.mergedTitles.prefix(Self.maxMergedTitles) {
            report.paragraph("Same root cause: \(mergedTitle).")
        }
        let omittedCount = finding.mergedTitles.count - Self.maxMergedTitles
        if omittedCount > 0 { report.paragraph("And \(omittedCount) more like these.") }

        // A check rules out suspects without knowing about other faults, so we only trust that if there are none.
        if !finding.notAtFault.isEmpty, findings.count == 1, finding.mergedTitles.isEmpty {
            report.paragraph("Not at fault: " + finding.notAtFault)
        }
    }

    private func addConfidence(of finding: Finding, to report: inout IncidentReport) {
        let rating =
            switch finding.confidence {
            case .certain: "Certain"
            case .likely: "Likely"
            case .possible: "Possible"
            }
        let missing = finding.missingEvidence.isEmpty ? "" : " Missing: \(finding.missingEvidence.asEnglishList)."
        report.heading("HOW SURE")
        report.paragraph("\(rating). \(finding.confidenceReason)\(missing)")
        if !finding.counterevidence.isEmpty { report.cite(finding.counterevidence, label: "Counterevidence: ") }
    }

    private func addAdvice(for finding: Finding, to report: inout IncidentReport) {
        report.heading("WHAT TO DO")
        for step in advice(for: finding) {
            switch step {
            case .text(let text): report.paragraph(text)
            case .bullet(let text): report.bullet(text)
            case .command(let command): report.item("  $ " + command)
            }
        }
    }

    // MARK: - No findings

    var summaryWithoutFindings: String {
        outcome == .healthy
            ? "The sources show \(clusterOverview.members.asEnglishList) with a leader and no sign of trouble."
            : "The sources don't point to a cause, but they don't show that every member is healthy either."
    }

    /// Describes what the sources do show when no check has found anything.
    private func addObservations(to report: inout IncidentReport) {
        report.heading("WHAT HAPPENED: " + title)
        report.paragraph(summaryWithoutFindings)

        let membersWithData = Set(evidence.stores.filter { !$0.isSnapshot }.map(\.member)).sorted()
        let positions = lastLogPositions(of: membersWithData)
        if positions.count > 1 {
            report.paragraph("Of these data directories, \(positions[0].member)'s is the newest.")
        }
        for position in positions { report.cite([position.event]) }

        let savedStatuses = evidence.statuses.filter { !$0.isLive && outcome != .healthy }
        if savedStatuses.count > 1 { report.paragraph("There is no contradiction in what the members reported.") }
        for status in savedStatuses { report.cite([status.event]) }

        // Without a member list, the user has probably pasted a few warnings and wants to know if they're harmless.
        guard !clusterOverview.hasMemberList else { return }
        let notices = evidence.warnings.filter { $0.entry?.rank == .notice && $0.context <= .unknownProgram }
        for (_, events) in notices.grouped(by: { $0.entry?.name }) {
            report.cite(events)
            report.paragraph("Harmless. " + (events[0].entry?.meaning ?? ""))
        }
    }

    // MARK: - What the diagnosis may have missed

    private func addUnexplainedWarnings(to report: inout IncidentReport) {
        let groups = unexplainedWarnings.grouped { $0.entry?.name ?? $0.message.withoutDigits }
        guard !groups.isEmpty else { return }

        report.heading("NOT EXPLAINED")
        let severeFirst = groups.filter { $0.events[0].isSevere } + groups.filter { !$0.events[0].isSevere }
        for (_, events) in severeFirst.prefix(Self.maxWarningKinds) {
            report.cite(events)
            if let entry = events[0].entry { report.item("    = " + entry.title()) }
        }
        let omittedCount = groups.count - Self.maxWarningKinds
        if omittedCount > 0 {
            report.paragraph("And \(Typography.pluralized(omittedCount, "other kind")) of warnings.")
        }
    }

    /// Quotes every crash that isn't in the report yet. We normally assume that a warning just after a known fault is
    /// a consequence and omit it, but a crash is too important for that guess.
    private func addOtherCrashes(to report: inout IncidentReport) {
        let crashes = evidence.warnings.filter(\.isCrash)
        let alreadyQuoted = Set(report.quotedEvents.map(\.quote.withoutDigits))

        // After etcd's logger has written a panic, the Go runtime prints the message again.
        let duplicates = Set(crashes.map { "panic: " + $0.message })
        let remaining = crashes.filter {
            !alreadyQuoted.contains($0.quote.withoutDigits) && !duplicates.contains($0.message)
        }

        if !remaining.isEmpty { report.heading("OTHER FATAL ERRORS") }
        for (_, events) in remaining.grouped(by: { $0.quote.withoutDigits }) { report.cite(events) }
    }

    private func addEvidenceGaps(to report: inout IncidentReport) {
        var gaps: [String] = []
        if !clusterOverview.membersWithoutLogs.isEmpty {
            gaps.append("There are no logs from \(clusterOverview.membersWithoutLogs.asEnglishList).")
        }
        if !clusterOverview.hasMemberList { gaps.append("No source has the member list, which etcd logs at startup.") }
        if hasIncompleteTraces { gaps.append("Some traces are missing or lack symptoms, such as stalls.") }
        if evidence.metrics.isEmpty {
            gaps.append("The sources contain no metrics, which would show fsync latency, watchers and leases.")
        }
        if evidence.stores.isEmpty {
            gaps.append("The sources contain no data directories or snapshots, which would show the keys.")
        }
        if evidence.stores.count(where: \.isSnapshot) > 1 {
            gaps.append("This report doesn't compare snapshots. `etcdutl snapshot diff OLD NEW` does.")
        }
        if evidence[.output].isEmpty, evidence.statuses.allSatisfy(\.isLive) {
            gaps.append("The sources contain no client output, which would show errors that members don't log.")
        }
        gaps += evidence.sourceErrors.map { $0 + "." }

        if !gaps.isEmpty { report.heading("NOT SEEN") }
        for gap in gaps { report.paragraph(gap) }
    }
}

extension String {
    /// Used to recognize repeats of a log message that differ only in their numbers.
    fileprivate var withoutDigits: String { filter { !$0.isNumber } }
}
