// Palette.swift: the colors and styles that the diagrams share, named by what they mean.
//
// Readers should only have to learn the visual conventions once: a leader is drawn in its term's color, a dashed arrow
// is a response, and so on. Diagrams therefore take their styles from here, unless no other diagram needs them.
//
// Color is never the only cue, because about one man in twelve can't reliably tell red from green, and people print in
// black and white. The hues come from Masataka Okabe and Kei Ito's colorblind-safe palette, and each meaning has a
// second cue that works without color:
//
//     role            the member's bar is widest for a leader, narrow for a follower, dotted and empty when it's down
//     message type    thick lines for log entries, medium for votes, dotted for heartbeats
//     direction       requests are solid with a filled arrowhead, responses dashed with an open one (except in a
//                     space-time diagram, where all arrows are solid)
//     lost message    the arrow ends in a cross
//     term            the number is always printed, and the color only makes it easier to find
//     log entry       dashed while it's only in memory, solid once it's on disk, thick or filled once it's committed
//
// The browser pages (Page.css and Ring.css) use the same term colors and the same cues for log entries.
//
// READ NEXT  Typography.swift

import History
import Identifiers
import Trace

package enum Palette {
    // MARK: - Neutral colors

    package static let headline = Color("#111111")
    package static let text = Color("#222222")
    /// Secondary text.
    package static let muted = Color("#555555", .muted)
    /// Incidental text, such as column numbers and counts of collapsed events.
    package static let faint = Color("#777777", .muted)
    package static let gridLine = Color("#BBBBBB")
    package static let headerBackground = Color("#F4F4F4")
    package static let white = Color("#FFFFFF")

    // MARK: - Colors with a meaning
    //
    // Several of these come with a darker variant for text and a lighter one for backgrounds.

    /// Leadership, success, a quorum.
    package static let success = Color("#009E73", .success)
    package static let successText = Color("#005F45", .success)
    /// Elections and votes.
    package static let vote = Color("#B87A00", .vote)
    package static let voteText = Color("#8A5B00", .vote)
    /// Disk activity, and candidates.
    package static let disk = Color("#F6C65B")
    /// Log entries and commits.
    package static let entry = Color("#0072B2", .entry)
    package static let entryBackground = Color("#CFE3F3")
    package static let heartbeat = Color("#7A7A7A", .muted)
    package static let read = Color("#8B3F78", .read)
    package static let readText = Color("#5E1F50", .read)
    package static let readBackground = Color("#F3E3EE")
    /// Lost messages, rejections, deletions.
    package static let failure = Color("#D55E00", .failure)
    package static let failureText = Color("#A34700", .failure)
    /// Translucent, so that the arrows underneath stay visible.
    package static let failureBackground = Color("#D55E0014")
    /// The star that marks an election win.
    package static let star = Color("#F0E442")

    // MARK: - Bars that show a member's role or activity over time

    package static let leader = BoxStyle(
        fill: success, line: successText, barWidth: 20, glyph: "█", terminalColor: .success)
    package static let candidate = BoxStyle(fill: disk, line: vote, barWidth: 15, glyph: "▓", terminalColor: .vote)
    /// A member running a pre-vote, a dry run to find out whether it could win an election.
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
    /// A client, or an idle component of a member.
    package static let idle = BoxStyle(
        fill: Color("#F0F0F0"), line: Color("#C9C9C9"), barWidth: 7, terminalColor: .muted)
    /// A component that's doing work.
    package static let busy = BoxStyle(fill: entryBackground, line: entry, barWidth: 16, glyph: "┃")
    /// A disk write or fsync.
    package static let syncing = BoxStyle(fill: disk, line: vote, barWidth: 16, glyph: "▒", terminalColor: .vote)
    /// The state machine applying entries.
    package static let applying = BoxStyle(
        fill: Color("#BFE6D8"), line: successText, barWidth: 16, glyph: "┃", terminalColor: .success)
    /// A read that is waiting.
    package static let waiting = BoxStyle(
        fill: readBackground, line: read, stroke: .dashed, barWidth: 14, glyph: "╎", terminalColor: .read)
    /// A read that is being served.
    package static let reading = BoxStyle(fill: read, line: readText, barWidth: 14, glyph: "┃", terminalColor: .read)

    // MARK: - Boxes

    /// Hides whatever is behind a label.
    package static let blank = BoxStyle(fill: white)
    /// The box with a member's name at the start of its lane (its row or column).
    package static let laneHeader = BoxStyle(fill: headerBackground, line: Color("#999999"), isRounded: true)
    package static let badOutcome = BoxStyle(fill: failureBackground, line: failure, isRounded: true)
    package static let goodOutcome = BoxStyle(fill: Color("#009E7314"), line: success, isRounded: true)
    /// Highlights the step at which two alternative runs diverge.
    package static let divergence = BoxStyle(fill: Color("#F0E44230"), line: vote, isRounded: true)

    // MARK: - Arrows, by message type

    package static let append = ArrowStyle(color: entry, width: 2)
    package static let voteRequest = ArrowStyle(color: vote, width: 1.8)
    package static let heartbeatArrow = ArrowStyle(color: heartbeat, width: 1.1, stroke: .dotted)
    /// A read, or a request for a read index.
    package static let readRequest = ArrowStyle(color: read, width: 1.8)
    package static let snapshot = ArrowStyle(color: successText, width: 2.6)
    /// A response that rejects a request.
    package static let rejection = ArrowStyle(color: failure, width: 1.5, stroke: .dashed, head: .vee)

    // MARK: - Step-by-step diagrams
    //
    // These reserve color for terms, outcomes and faults, so ordinary messages are black.

    static let message = ArrowStyle(color: text, width: 1.3)
    /// A message that arrived too late to matter, or isn't known to have arrived.
    static let lateMessage = Color("#858B94", .muted)
    static let longestWait = BoxStyle(fill: Color("#FFF8D6"))
    static let followerBackground = Color("#E4E8EE")
    static let fsync = BoxStyle(fill: white, line: text, lineWidth: 0.7)
    /// Something that a member did, as opposed to its state.
    static let action = BoxStyle.rounded(fill: white, line: muted)
    /// A message that rejects a request.
    static let refusal = ArrowStyle(color: fault, width: 1.3)
    /// The two strokes of the cross that marks a lost message.
    static let cross = ArrowStyle(color: fault, width: 1.8, head: .none)
    static let highlighted = BoxStyle(fill: Color("#FFF3B0"))
    /// A function below a diagram, and the strip with its name.
    static let codeCard = BoxStyle(fill: Color("#FAFBFC"), line: Color("#D9DEE5"), lineWidth: 0.6)
    static let codeHeader = BoxStyle(fill: Color("#EEF1F5"), line: Color("#D9DEE5"), lineWidth: 0.6)
    /// A successful step or request.
    static let succeeded = BoxStyle.rounded(fill: Color("#CFEDE4"), line: success)
    /// A request with no known outcome, or a wait for a lock.
    static let undecided = BoxStyle.rounded(fill: white, line: gridLine, stroke: .dashed)
    static let lane = ArrowStyle(color: gridLine, width: 1, head: .none)
    static let divider = ArrowStyle(color: Color("#E6E6E6"), width: 0.6, head: .none)
    /// The same red as in the browser's cluster view. The orange of `failure` could be mistaken for a term's color.
    static let fault = Color("#C4332B", .failure)
    static let faulty = BoxStyle.rounded(fill: Color("#FDECEA"), line: fault)
    /// The part of a Raft log that's torn or corrupt on disk.
    static let damagedLog = BoxStyle(fill: Color("#FDECEA"), line: fault, stroke: .dashed, lineWidth: 0.8)
    static let partitionLine = BoxStyle(fill: fault)

    // MARK: - The table of revisions

    static let latestValue = BoxStyle.rounded(fill: Color("#007F5F"), line: nil)
    static let oldValue = BoxStyle.rounded(fill: Color("#D3EFE6"), line: Color("#6CC3A8"))
    static let compactedValue = BoxStyle.rounded(fill: white, line: Color("#999999"), stroke: .dashed)
    static let compactedRevisions = BoxStyle(fill: Color("#EDEEF0"))
    static let compactionLine = BoxStyle(fill: text)
    static let columnLine = BoxStyle(fill: Color("#E0E0E0"))

    // MARK: - The timeline

    /// A lease that is alive, or a lock that is held.
    static let held = BoxStyle(fill: Color("#CFEDE4"))
    /// The lifetime of a key's value or of a watch.
    static let value = BoxStyle(fill: Color("#E9EDF2"))
    /// Successful requests in the throughput chart.
    static let throughput = Color("#6CC3A8")
    /// Reads in the latency plot. They're lighter than the writes, so that the two differ without color too.
    static let readLatency = Color("#C9A0BE")
    /// The range from the median latency up to the highest.
    static let latencyTail = BoxStyle(fill: entryBackground)
    /// The lifetime of a cluster, in a run that has several.
    static let cluster = BoxStyle(fill: white, line: faint, lineWidth: 0.6)
    static let backupLine = ArrowStyle(color: entry, width: 1, stroke: .dashed, head: .none)
    static let outage = BoxStyle(fill: Color("#C4332B24"))
    static let axisBreak = BoxStyle(fill: Color("#00000012"))

    // MARK: - Raft terms

    /// The style of a log entry. It's white and dashed until it's on disk, and gets a thick outline once committed.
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

    /// Returns a background and an outline color for numbered things that only need to look different from each other.
    package static func tint(_ number: UInt64) -> (background: Color, line: Color) {
        let colors = tints[Int(number % UInt64(tints.count))]
        return (colors.background, colors.outline)
    }
}

extension Replica {
    private var isLearner: Bool { configuration.learners.contains(member) }

    /// The style of the bar that shows this member's role. Leaders and candidates take their term's color.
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
    /// The canvas color with the same meaning as this terminal color.
    package var canvasColor: Color {
        switch self {
        case .plain, .bold, .highlight: Palette.text
        case .muted: Palette.faint
        case .success: Palette.successText
        case .vote: Palette.voteText
        case .entry: Palette.entry
        case .read: Palette.read
        case .failure: Palette.failure
        }
    }
}
