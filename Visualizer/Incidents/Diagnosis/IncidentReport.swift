// IncidentReport.swift: the findings as text, for a terminal and for a web page.
//
// A reader in a hurry stops early, so the order is: what happened, the evidence, how sure it is, what to do. The last
// parts list the warnings that nothing explains, all other crashes, and what the sources could not show.
//
// Logs and keys can contain any bytes. Control characters are escaped before they reach a terminal.
//
// READ NEXT  LogTimeline.swift

import Catalogue
import Diagrams
import Evidence

package struct IncidentReport {
    private enum Block {
        case heading(String)
        case paragraph(String)
        case bullet(String)
        /// A line that must not be broken, and details below it.
        case item(String, String)
    }

    private var blocks: [Block] = []
    private var quoted: [Fact] = []

    mutating func heading(_ text: String) { blocks.append(.heading(Typography.printable(text))) }
    mutating func paragraph(_ text: String) { blocks.append(.paragraph(Typography.printable(text))) }
    mutating func bullet(_ text: String) { blocks.append(.bullet(Typography.printable(text))) }
    mutating func item(_ line: String, _ details: String) {
        blocks.append(
            .item(
                Typography.printable(line), Typography.printable(details.map { $0 == "\t" ? " " : String($0) }.joined())
            ))
    }

    mutating func cite(_ facts: [Fact], label: String = "") {
        let first = facts[0]
        let last = facts[facts.count - 1]
        let time = first.time == 0 ? "" : (first["is-later"] == nil ? "" : "after ") + first.timeOfDay
        let location = [label + first.file + (first.line > 0 ? ":\(first.line)" : ""), time, first.member]
        let more =
            facts.count == 1
            ? "" : "(and \(facts.count - 1) more\(last.timeOfDay == first.timeOfDay ? "" : " until \(last.timeOfDay)"))"
        item((location + [more]).filter { !$0.isEmpty }.joined(separator: "  "), first.quote)
        quoted.append(first)
    }

    /// Quotes each crash whose words are not on the page yet. A warning that comes just after a known fault counts as
    /// its consequence and is left out, but a crash is too important for that guess.
    fileprivate mutating func citeOtherCrashes(among facts: [Fact]) {
        let crashes = facts.filter(\.isCrash)
        let shown = Set(quoted.map(\.wording))
        // After etcd's logger has written a panic, Go repeats the message.
        let echoes = Set(crashes.map { "panic: " + $0.message })
        let others = crashes.filter { !shown.contains($0.wording) && !echoes.contains($0.message) }
        if !others.isEmpty { heading("OTHER FATAL ERRORS") }
        for (_, same) in others.grouped(by: { $0.wording }) { cite(same) }
    }

    package func text(width: Int) -> String {
        func indented(_ text: String, by depth: Int) -> [String] {
            text.isEmpty
                ? [] : TextPage.wrapped(text, width: width - depth).map { String(repeating: " ", count: depth) + $0 }
        }
        let lines = blocks.flatMap { block in
            switch block {
            case .heading(let text): ["", text]
            case .bullet(let text):
                indented(text, by: 4).enumerated().map { $0 == 0 ? "  - " + $1.dropFirst(4) : $1 }
            case .paragraph(let text): indented(text, by: 2)
            case .item(let line, let details): ["  " + line] + indented(details, by: 6)
            }
        }
        return lines.dropFirst().map { $0 + "\n" }.joined()
    }

    /// A page that needs no other file, with a diagram above the text.
    package func html(title: String, svg: String) -> String {
        func escaped(_ text: String) -> String {
            text.map { ["<": "&lt;", ">": "&gt;", "&": "&amp;"][$0] ?? String($0) }.joined()
        }
        let body = blocks.map { block in
            switch block {
            case .heading(let text): "<h2>\(escaped(text))</h2>"
            case .paragraph(let text): "<p>\(escaped(text))</p>"
            case .bullet(let text): "<p>- \(escaped(text))</p>"
            case .item(let line, let details):
                "<p><code>\(escaped(line))</code><br><small>\(escaped(details))</small></p>"
            }
        }
        return """
            <!DOCTYPE html>
            <html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
            <title>\(escaped(title))</title>
            <style>body { font: 16px/1.4 sans-serif; max-width: 60em; margin: 2em auto; padding: 0 1em }
            p { overflow-wrap: anywhere } svg { max-width: 100%; height: auto }
            h2 { font-size: 1em; margin-top: 2em }</style>
            \(svg.split(separator: "\n").drop { !$0.hasPrefix("<svg") }.joined(separator: "\n"))
            \(body.joined(separator: "\n"))
            </html>

            """
    }
}

extension Fact {
    /// What stays the same when a line is repeated.
    fileprivate var wording: String { quote.filter { !$0.isNumber } }
}

extension Diagnosis {
    package var title: String {
        let first = findings.first?.title
        let title =
            switch outcome {
            case .cause: first ?? ""
            case .healthy: "Nothing. The cluster is healthy"
            case .cannotTell: "Cannot tell" + (first.map { ". " + $0 } ?? "")
            }
        return Typography.printable(title)
    }

    package var incidentReport: IncidentReport {
        var page = IncidentReport()
        var number = 0
        for (index, finding) in findings.enumerated() {
            page.heading(index == 0 ? "WHAT HAPPENED: " + title : "ALSO FOUND: " + finding.title)
            page.paragraph(finding.explanation)
            if index == 0, let outageSummary { page.paragraph(outageSummary) }
            for sign in finding.mergedTitles.prefix(5) { page.paragraph("Same root cause: \(sign).") }
            if finding.mergedTitles.count > 5 {
                page.paragraph("And \(finding.mergedTitles.count - 5) more like these.")
            }
            // A rule calls things innocent without knowing of other faults.
            if !finding.notAtFault.isEmpty, findings.count == 1, finding.mergedTitles.isEmpty {
                page.paragraph("Not at fault: " + finding.notAtFault)
            }
            page.heading("EVIDENCE")
            for facts in finding.citations {
                number += 1
                page.cite(facts, label: "[\(number)] ")
            }
            page.heading("HOW SURE")
            let missing = finding.missingEvidence.isEmpty ? "" : " Missing: \(finding.missingEvidence.asEnglishList)."
            page.paragraph(
                "\(["Certain", "Likely", "Possible"][finding.confidence.rawValue]). \(finding.reason)\(missing)")
            if !finding.counterevidence.isEmpty { page.cite(finding.counterevidence, label: "Counterevidence: ") }
            page.heading("WHAT TO DO")
            for step in advice(for: finding) {
                switch step {
                case .text(let text): page.paragraph(text)
                case .bullet(let text): page.bullet(text)
                case .command(let command): page.item("  $ " + command, "")
                }
            }
        }
        if findings.isEmpty {
            page.heading("WHAT HAPPENED: " + title)
            page.paragraph(summaryWithoutFindings)
            let ends = lastLogPositions(of: Set(evidence.stores.filter { !$0.isSnapshot }.map(\.member)).sorted())
            if ends.count > 1 { page.paragraph("Of these data directories, \(ends[0].member)'s is the newest.") }
            for end in ends { page.cite([end.fact]) }
            let printed = evidence.statuses.filter { !$0.isLive && outcome != .healthy }
            if printed.count > 1 { page.paragraph("There is no contradiction in what the members reported.") }
            for status in printed { page.cite([status.fact]) }
            // An operator who pastes a few warnings wants to know that they are harmless.
            let notices =
                clusterOverview.hasMemberList
                ? [] : evidence.warnings.filter { $0.entry?.rank == .notice && $0.context <= .unknownProgram }
            for (_, facts) in notices.grouped(by: { $0.entry?.name }) {
                page.cite(facts)
                page.paragraph("Harmless. " + (facts[0].entry?.meaning ?? ""))
            }
        }
        let warnings = unexplainedWarnings.grouped { $0.entry?.name ?? $0.message.filter { !$0.isNumber } }
        let sorted = warnings.filter { $0.facts[0].isSevere } + warnings.filter { !$0.facts[0].isSevere }
        if !sorted.isEmpty { page.heading("NOT EXPLAINED") }
        for (_, facts) in sorted.prefix(10) {
            page.cite(facts)
            if let entry = facts[0].entry { page.item("    = " + entry.title(), "") }
        }
        if sorted.count > 10 { page.paragraph("And \(pluralized(sorted.count - 10, "other kind")) of warnings.") }
        page.citeOtherCrashes(among: evidence.warnings)
        if !blindSpots.isEmpty { page.heading("NOT SEEN") }
        for text in blindSpots { page.paragraph(text) }
        return page
    }

    /// The story if there is no finding.
    var summaryWithoutFindings: String {
        outcome == .healthy
            ? "The sources show \(clusterOverview.members.asEnglishList) with a leader and no sign of trouble."
            : "The sources don't point to a cause, but they don't show that every member is healthy either."
    }

    private var blindSpots: [String] {
        let absent = [
            (evidence.metrics.isEmpty, "metrics, which would show fsync latency, watchers and leases"),
            (evidence.stores.isEmpty, "data directories or snapshots, which would show the keys"),
            (
                evidence[.output].isEmpty && evidence.statuses.allSatisfy(\.isLive),
                "client output, which would show errors that members don't log"
            ),
        ]
        return
            (clusterOverview.membersWithoutLogs.isEmpty
            ? [] : ["There are no logs from \(clusterOverview.membersWithoutLogs.asEnglishList)."])
            + (clusterOverview.hasMemberList ? [] : ["No source has the member list, which etcd logs at startup."])
            + (evidence.areTracesComplete == false ? ["Some traces are missing or lack symptoms, such as stalls."] : [])
            + absent.filter(\.0).map { "The sources contain no \($0.1)." } + evidence.sourceErrors.map { $0 + "." }
    }
}
