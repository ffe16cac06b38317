// MemberBars.swift: the labels, colors and terminal glyphs for a member's role and faults.
//
// The timeline and the diagrams of single elections and requests all show what state each member is in. They share
// these definitions, so that "LEADER, term 3" or "isolated" means the same everywhere. A bar's width isn't known until
// it's laid out, so each comes with several labels to choose from.
//
// READ NEXT  RunTimeline.swift

import History
import Identifiers
import Trace

extension MemberState {
    /// The bar for this state, or nil if the member hasn't started or has been removed.
    var bar: Timeline.Bar? {
        switch presence {
        case .removed, .notStarted:
            return nil
        case .unknown:
            return makeBar(["unknown", "?"], glyph: "?", .muted, fill: Palette.white, text: Palette.faint)
        case .crashed, .stopped:
            return makeBar(["down", "×"], glyph: "×", .failure, fill: Palette.headerBackground, text: Palette.fault)
        case .paused:
            return makeBar(
                [leads ? "paused leader" : "paused", "paused"], glyph: "=", .failure, fill: Palette.gridLine)
        case .silent:
            let labels = ["silent, and its trace has ended", "silent"]
            return makeBar(labels, glyph: "-", .failure, fill: Palette.headerBackground, text: Palette.fault)
        case .running:
            return runningBar
        }
    }

    /// The bar for a running member. A leader gets its term's dark color, and its followers the matching light one.
    private var runningBar: Timeline.Bar {
        if impairment == .stalled {
            let labels = [leads ? "stalled leader" : "stalled", "stalled"]
            return makeBar(labels, glyph: "z", .failure, fill: Palette.gridLine)
        }
        if leads {
            let labels = ["LEADER, term \(term)", "LEADER", "t\(term)"]
            let dark = Palette.outline(ofTerm: term.rawValue)
            return makeBar(labels, glyph: "█", .success, fill: dark, text: Palette.white)
        }
        if role == .candidate {
            return makeBar(["candidate, term \(term)", "candidate"], glyph: "▓", .vote, fill: Palette.disk)
        }
        if leader == .none {
            return makeBar(["no leader"], glyph: "░", .vote, fill: Palette.background(ofTerm: 0), text: Palette.muted)
        }

        let light = Palette.background(ofTerm: term.rawValue)
        if isLearner { return makeBar(["learner"], glyph: "┊", .read, fill: light) }
        return makeBar(["follower"], glyph: "│", .entry, fill: light)
    }

    /// Combines a state's appearance in a terminal (`glyph` and its color) with that on a slide (`fill` and `text`).
    private func makeBar(
        _ labels: [String], glyph: Character, _ glyphColor: TextColor, fill: Color, text: Color = Palette.text
    ) -> Timeline.Bar {
        var style = BoxStyle(fill: fill, lineWidth: 0.6, glyph: glyph, terminalColor: glyphColor)
        if !isUp {
            style.line = Palette.gridLine
            style.stroke = .dashed
        }

        // A state that we inferred from other members is drawn pale, so it always needs dark text.
        let textColor = isInferred ? Palette.text : text
        return Timeline.Bar(labels: labels, style: style.drawn(isInferred: isInferred), color: textColor)
    }
}

extension MemberNames {
    /// Returns a member's bar with any faults added to its labels, or nil if it isn't in the cluster.
    func bar(of member: MemberID, in clusterState: ClusterState) -> Timeline.Bar? {
        guard var bar = clusterState.members[member]?.bar else { return nil }
        if let fault = fault(of: member, in: clusterState) {
            // Try the two fullest role labels together with the fault. If that's too long, prefer the fault alone.
            let combined = bar.labels.prefix(2).map { role in "\(role), \(fault)" }
            bar.labels = combined + [fault] + bar.labels
        }
        return bar
    }

    /// Lists what's wrong with a member, such as "isolated, slow disk". Returns nil if it's healthy or down.
    func fault(of member: MemberID, in clusterState: ClusterState) -> String? {
        guard let state = clusterState.members[member], state.isUp else { return nil }
        var faults: [String] = []
        if let networkFault = connectivityFault(of: member, in: clusterState) { faults.append(networkFault) }
        if state.delay > 0 { faults.append("delay \(state.delay) ms") }
        if let disk = state.disk { faults.append(disk == .hangingDisk ? "disk hangs" : "slow disk") }

        // A stall already has a bar of its own.
        if let impairment = state.impairment, impairment != .stalled { faults.append(impairment.label) }
        return faults.isEmpty ? nil : faults.joined(separator: ", ")
    }

    private func connectivityFault(of member: MemberID, in clusterState: ClusterState) -> String? {
        if clusterState.isIsolated(member) { return "isolated" }
        if clusterState.isInMinority(member) { return "in a minority" }
        let unreachablePeers = sortedList(clusterState.lostLinks(of: member))
        return unreachablePeers.isEmpty ? nil : "no link to \(unreachablePeers)"
    }
}
