// Palette.swift: the colours and line styles that the diagrams share, by meaning.
//
// A leader has the colour of its term, and a dashed arrow is always a response, so readers have to learn the
// signs only once. Pictures use the looks in this file, which combine colour and line style and are named by meaning.
// Some diagrams also define looks that no other diagram needs.
//
// COLOUR IS NEVER THE ONLY SIGN. About one man in twelve cannot tell red from green reliably, and people print
// diagrams in black and white. The hues come from the palette of Masataka Okabe and Kei Ito, which colour-blind
// readers can tell apart. In addition, each meaning has a second sign that is visible without colour:
//
//     role            width and outline of the bar: leader 20 wide, candidate 15, follower 9, down dotted and empty
//     message type    line: entries thick, votes medium, heartbeats dotted
//     direction       requests solid with a filled arrowhead, responses dashed with an open one (except in a
//                     space-time diagram, where all arrows are solid)
//     lost            a cross at the end
//     term            the number is always printed; the tint only makes it easier to find
//     an entry        dashed while it is only in memory, outlined on disk, thick or filled when it is committed
//
// The replay (Page.css) and the stage (Ring.css) have the same colour for each term, and the same signs for entries.
//
// READ NEXT  Typography.swift

import Identifiers
import Trace
import TraceModel

/// The shared colours and looks, by meaning.
package enum Palette {
    // Text.

    package static let headline = Color("#111111")
    package static let text = Color("#222222")
    /// Secondary text.
    package static let muted = Color("#555555", .muted)
    /// Text that only helps with orientation: column numbers, counts of folded events.
    package static let faint = Color("#777777", .muted)
    /// Decorative lines.
    package static let gridLine = Color("#BBBBBB")
    /// The background of table headers.
    package static let headerBackground = Color("#F4F4F4")
    package static let white = Color("#FFFFFF")

    // Meanings.

    /// Leadership, success, a quorum.
    package static let success = Color("#009E73", .success)
    /// The same for text.
    package static let successText = Color("#005F45", .success)
    /// Elections and votes.
    package static let vote = Color("#B87A00", .vote)
    /// The same for text.
    package static let voteText = Color("#8A5B00", .vote)
    /// Disk activity, and candidates.
    package static let disk = Color("#F6C65B")
    /// Log entries, and what is committed.
    package static let entry = Color("#0072B2", .entry)
    /// The same for backgrounds.
    package static let entryBackground = Color("#CFE3F3")
    package static let heartbeat = Color("#7A7A7A", .muted)
    package static let read = Color("#8B3F78", .read)
    /// The same for text.
    package static let readText = Color("#5E1F50", .read)
    /// The same for backgrounds.
    package static let readBackground = Color("#F3E3EE")
    /// Lost messages, rejections, deletions.
    package static let failure = Color("#D55E00", .failure)
    /// The same for text.
    package static let failureText = Color("#A34700", .failure)
    /// The same for backgrounds. The last two digits make it transparent, so that arrows stay visible.
    package static let failureBackground = Color("#D55E0014")
    package static let star = Color("#F0E442")

    // Bars of lanes.

    package static let leader = BoxStyle(
        fill: success, line: successText, barWidth: 20, glyph: "█", terminalColor: .success)
    package static let candidate = BoxStyle(fill: disk, line: vote, barWidth: 15, glyph: "▓", terminalColor: .vote)
    /// A member that asks whether it would win an election.
    package static let preCandidate = BoxStyle(
        fill: Color("#FFF4D6"), line: Color("#E69F00"), stroke: .dashed, barWidth: 13, glyph: "░", terminalColor: .vote)
    package static let follower = BoxStyle(fill: Color("#DCE9F5"), line: Color("#7FA8CC"))
    package static let learner = BoxStyle(
        fill: readBackground, line: read, stroke: .dashed, glyph: "┊", terminalColor: .read)
    /// A member that is not running.
    package static let down = BoxStyle(
        fill: white, line: Color("#8A8A8A"), stroke: .dotted, barWidth: 5, glyph: ":", terminalColor: .muted)
    /// A process that is suspended.
    package static let paused = BoxStyle(
        fill: headerBackground, line: faint, stroke: .dotted, glyph: "=", terminalColor: .muted)
    /// A client, or a part of a member that is idle.
    package static let idle = BoxStyle(
        fill: Color("#F0F0F0"), line: Color("#C9C9C9"), barWidth: 7, terminalColor: .muted)
    /// A part of a member that is working.
    package static let busy = BoxStyle(fill: entryBackground, line: entry, barWidth: 16, glyph: "┃")
    /// A disk that is writing or syncing.
    package static let syncing = BoxStyle(fill: disk, line: vote, barWidth: 16, glyph: "▒", terminalColor: .vote)
    /// The state machine applying entries.
    package static let applying = BoxStyle(
        fill: Color("#BFE6D8"), line: successText, barWidth: 16, glyph: "┃", terminalColor: .success)
    /// A read that is waiting.
    package static let waiting = BoxStyle(
        fill: readBackground, line: read, stroke: .dashed, barWidth: 14, glyph: "╎", terminalColor: .read)
    /// A read that is being served.
    package static let reading = BoxStyle(fill: read, line: readText, barWidth: 14, glyph: "┃", terminalColor: .read)

    // Boxes.

    package static let blank = BoxStyle(fill: white)
    /// The header of a lane.
    package static let laneHeader = BoxStyle(fill: headerBackground, line: Color("#999999"), isRounded: true)
    /// The background of what went wrong, and of what went right.
    package static let badOutcome = BoxStyle(fill: failureBackground, line: failure, isRounded: true)
    package static let goodOutcome = BoxStyle(fill: Color("#009E7314"), line: success, isRounded: true)
    /// The background of the step at which two futures part.
    package static let divergence = BoxStyle(fill: Color("#F0E44230"), line: vote, isRounded: true)

    // Arrows.

    package static let append = ArrowStyle(color: entry, width: 2)
    /// A request for a vote.
    package static let voteRequest = ArrowStyle(color: vote, width: 1.8)
    /// A heartbeat.
    package static let heartbeatArrow = ArrowStyle(color: heartbeat, width: 1.1, stroke: .dotted)
    /// A read, or a request for a read index.
    package static let readRequest = ArrowStyle(color: read, width: 1.8)
    package static let snapshot = ArrowStyle(color: successText, width: 2.6)
    /// A response that rejects a request.
    package static let rejection = ArrowStyle(color: failure, width: 1.5, stroke: .dashed, head: .vee)

    // Pictures of steps, whose colours are reserved for terms and faults.

    static let message = ArrowStyle(color: text, width: 1.3)
    /// A message that arrived too late to matter.
    static let lateMessage = Color("#858B94", .muted)
    static let longestWait = BoxStyle(fill: Color("#FFF8D6"))
    static let followerBackground = Color("#E4E8EE")
    static let fsync = BoxStyle(fill: white, line: text, lineWidth: 0.7)
    /// Something that a member did, as opposed to its state.
    static let action = BoxStyle.rounded(fill: white, line: muted)
    static let refusal = ArrowStyle(color: fault, width: 1.3)
    static let cross = ArrowStyle(color: fault, width: 1.8, head: .none)
    static let highlighted = BoxStyle(fill: Color("#FFF3B0"))
    /// The value that a key has now, and one that a compaction has removed.
    static let currentValue = BoxStyle.rounded(fill: Color("#CFEDE4"), line: success)
    static let compactedValue = BoxStyle.rounded(fill: white, line: gridLine, stroke: .dashed)
    static let lane = ArrowStyle(color: gridLine, width: 1, head: .none)
    static let divider = ArrowStyle(color: Color("#E6E6E6"), width: 0.6, head: .none)
    /// The red of the stage. Next to the colours of terms, `failure` would look like one of them.
    static let fault = Color("#C4332B", .failure)
    static let faulty = BoxStyle.rounded(fill: Color("#FDECEA"), line: fault)
    static let partitionLine = BoxStyle(fill: fault)

    // The timeline.

    /// A lease that is alive, or a lock that is held.
    static let held = BoxStyle(fill: Color("#CFEDE4"))
    static let value = BoxStyle(fill: Color("#E9EDF2"))
    static let rate = Color("#6CC3A8")
    static let outage = BoxStyle(fill: Color("#C4332B24"))
    static let axisBreak = BoxStyle(fill: Color("#00000012"))

    // Terms.

    /// An entry of a log. It is white and dashed until it is on disk.
    package static func entry(ofTerm term: UInt64, isCommitted: Bool, isDurable: Bool) -> BoxStyle {
        BoxStyle(
            fill: isDurable ? background(ofTerm: term) : white, line: outline(ofTerm: term),
            stroke: isDurable ? .solid : .dashed, lineWidth: isCommitted ? 2 : 0.8)
    }

    /// The light variant of a term's color.
    package static func background(ofTerm term: UInt64) -> Color { colors(ofTerm: term).background }

    /// The dark variant of a term's color.
    package static func outline(ofTerm term: UInt64) -> Color { colors(ofTerm: term).outline }

    private struct ColorPair {
        let background: Color
        let outline: Color
    }

    /// A new cluster starts in term 1 without a leader, so its first election is for term 2.
    private static let firstElectedTerm: UInt64 = 2
    private static let gray = ColorPair(background: Color("#E8E9EC"), outline: Color("#666C77"))
    private static let termColors = [
        ColorPair(background: Color("#D6E4FA"), outline: Color("#2563C9")),  // blue
        ColorPair(background: Color("#FBE3AE"), outline: Color("#AD5B00")),  // orange
        ColorPair(background: Color("#E6D8F5"), outline: Color("#7440A8")),  // purple
        ColorPair(background: Color("#E0ECC8"), outline: Color("#4D7016")),  // green
    ]

    /// Cycles through `termColors`, so that consecutive terms look different.
    private static func colors(ofTerm term: UInt64) -> ColorPair {
        guard term >= firstElectedTerm else { return gray }
        return termColors[Int((term - firstElectedTerm) % UInt64(termColors.count))]
    }

    // MARK: - Colors without a meaning

    private static let tints = [
        ColorPair(background: Color("#D7EBDD"), outline: Color("#2F7D4F")),  // green
        ColorPair(background: Color("#CFE3F3"), outline: Color("#0072B2")),  // blue
        ColorPair(background: Color("#FBE3AE"), outline: Color("#B87A00")),  // orange
        ColorPair(background: Color("#E9CFE0"), outline: Color("#8B3F78")),  // purple
    ]

    /// Four pairs of colours for things that only have to look different, used in turn.
    package static func tint(_ number: UInt64) -> (ground: Color, line: Color) {
        let colors = tints[Int(number % UInt64(tints.count))]
        return (colors.background, colors.outline)
    }
}

extension Replica {
    private var isLearner: Bool { configuration.learners.contains(member) }

    /// The look of the member's bar.
    var barStyle: BoxStyle {
        switch role {
        case .leader: recolored(Palette.leader, fill: Palette.outline(ofTerm: term.rawValue))
        case .candidate: recolored(Palette.candidate, fill: Palette.background(ofTerm: term.rawValue))
        case .preCandidate: Palette.preCandidate
        case .follower: isLearner ? Palette.learner : Palette.follower
        }
    }

    /// Returns `style` with a new fill, outlined in the color of this member's term.
    private func recolored(_ style: BoxStyle, fill: Color) -> BoxStyle {
        var style = style
        style.fill = fill
        style.line = Palette.outline(ofTerm: term.rawValue)
        return style
    }

    /// The member's role as it appears in labels.
    var roleName: String {
        if role == .preCandidate { return "pre-candidate" }
        return isLearner ? "learner" : "\(role)"
    }
}

extension TextColor {
    /// The colour of the same meaning on a canvas.
    package var canvasColor: Color {
        switch self {
        case .plain, .bold: Palette.text
        case .muted: Palette.faint
        case .success: Palette.successText
        case .vote: Palette.voteText
        case .entry: Palette.entry
        case .read: Palette.read
        case .failure: Palette.failure
        }
    }
}
