// LogChangePanels.swift: the replication diagram with `--details`, which shows every change to a few log entries.
//
// The ordinary diagram has just a "Before" and an "After" panel (RepairFigure.swift). Here we replace them with a panel
// for each time a member gained or lost one of the entries or a leader committed one, and for the elections and faults
// in between. Each panel's heading says what happened, and a final panel shows where the members ended up.
//
// READ NEXT  StoredLogFigure.swift

import History
import Identifiers
import Trace

extension LogFigure {
    /// Replaces the panels and steps with a panel for each change in `excerpt`, the part of the run that the user
    /// chose.
    mutating func showEveryChange(_ excerpt: Excerpt) throws(DiagramError) {
        try excerpt.requireEntries(for: .replication)
        let finalState = history.state(at: history.cut(prefix: excerpt.range.upperBound)).replicas
        let finalLogs = excerpt.members.compactMap { finalState[$0] }
        guard let lastIndex = finalLogs.map(\.last).max() else {
            throw DiagramError("no log in these traces matches the filter")
        }

        // Keep the ordinary diagram's entries and headline, unless it had none or the filter asks for something else.
        var indexes = columns.compactMap(\.self)
        if indexes.isEmpty || DiagramKind.replication.needsDetails(for: excerpt.filter) {
            indexes = selectedIndexes(excerpt, upTo: lastIndex)
            headline = "The logs of \(formatter.list(excerpt.members))."
            summary = []
        }
        setColumns(indexes, last: lastIndex)

        // Show the changes to those entries. If there are too many, keep the latest.
        let selectedEvents = excerpt.events
        let changes = logs.changePoints(about: indexes).filter { change in
            let event = change.moment.event
            return selectedEvents.contains(event) && excerpt.members.contains(history.member(at: event))
        }
        stepList.steps = []
        panels = changes.suffix(excerpt.stepLimit).flatMap { change in
            changePanels(showing: change.moment, after: change.attempts, among: excerpt.members)
        }
        if let codeFinder { panelSteps = changes.suffix(excerpt.stepLimit).map { step(for: $0.moment, codeFinder) } }
        let endMoment = selectedEvents.map(history.moment).max() ?? 0
        panels.append(finalPanel(of: finalLogs, leader: finalState.values.leader, at: endMoment))

        // The ordinary diagram's notes were about the panels that we've just replaced.
        notes = []
        if columns.contains(nil) {
            notes.append("The logs have other entries that aren't drawn.")
            hints.append("--keys or --terms shows other entries.")
        }
        let omittedCount = changes.count - excerpt.stepLimit
        if omittedCount > 0 {
            notes.append("Omitted: \(Typography.pluralized(omittedCount, "earlier step")).")
            hints.append("--all shows the omitted steps.")
        }
    }

    /// Returns the highest log indexes that the filter selects, at most `columnLimit` of them.
    private func selectedIndexes(_ excerpt: Excerpt, upTo last: LogIndex) -> [LogIndex] {
        // A filter for keys selects individual entries. Any other shows the end of the log.
        if let selection = excerpt.selection { return selection.indexes.suffix(Int(columnLimit)) }
        let high = max(1, last.rawValue)
        let low = high - min(high, columnLimit) + 1
        return (low...high).map { LogIndex(rawValue: $0) }
    }

    /// Builds the panels for one change. `cluster` has the logs right after it, and `attempts` are the messages that
    /// led to it: the appends that the member rejected, and then the message that it accepted.
    private func changePanels(
        showing cluster: LogHistory.ClusterLogs, after attempts: [TraceMessage], among members: [MemberID]
    ) -> [Panel] {
        guard let log = cluster.state[history.member(at: cluster.event)] else { return [] }
        let name = formatter.names[log.member]

        // Each append gets a heading without any rows.
        let appendPanels = attempts.filter { $0.type == .app }.map { append in
            let verb = append == attempts.last ? "accepts" : "rejects"
            let sender = formatter.names[append.from]
            return Panel(heading: "\(name) \(verb) \(CaptionFormatter.previousEntry(append)) from \(sender).", rows: [])
        }

        // A new leader's log decides which of the others' entries will survive, so then we show them all. A fault only
        // needs its heading, and any other event shows the log that it changed.
        let description = EventFormatter(names: formatter.names).sentence(at: cluster.event, in: history)
        var shownLogs = [log]
        if description.glyph == .leadership {
            shownLogs = members.compactMap { cluster.state[$0] }
        } else if logs.isFault(cluster) {
            shownLogs = []
        }
        let rows = shownLogs.map { replica in
            row(
                of: replica, at: history.moment(of: cluster.event), comparedWith: cluster.state.values.leader ?? replica
            )
        }
        return appendPanels + [Panel(heading: "\(name) \(description.text).", rows: rows)]
    }

    private func step(for cluster: LogHistory.ClusterLogs, _ finder: CodeFinder) -> LogTable.Step {
        let member = history.member(at: cluster.event)
        let description = EventFormatter(names: formatter.names).sentence(at: cluster.event, in: history)
        return LogTable.Step(
            time: "", sentence: "\(formatter.names[member]) \(description.text).", color: Palette.text, pointer: nil,
            code: cluster.state[member].flatMap { finder.site(ofEvent: cluster.event, by: $0) })
    }

    private func finalPanel(of replicas: [Replica], leader: Replica?, at moment: Int64) -> Panel {
        let statuses = replicas.map { status(of: $0, leader: leader) }
        let rows = replicas.map { row(of: $0, at: moment, comparedWith: leader ?? $0) }
        return Panel(heading: "At the end: " + statuses.joined(separator: " "), rows: rows)
    }

    /// Reports a member's role and log indexes, and how far the leader believes it has replicated.
    private func status(of log: Replica, leader: Replica?) -> String {
        let role = log.activity == .running ? log.roleName : log.activity.rawValue
        if history.isInferred(log.member) {
            return "\(formatter.names[log.member]) was last seen as \(role) in term \(log.term)."
        }
        var text = "\(formatter.names[log.member]) is \(role) in term \(log.term), "
        text += "with commit \(log.commit), durable \(log.durable), applied \(log.applied)"
        if let leader, leader.member != log.member, let progress = leader.progress[log.member] {
            text += "; the leader tracks matchIndex \(progress.match), nextIndex \(progress.next)"
        }
        return text + "."
    }
}
