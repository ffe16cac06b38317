// EventListText.swift: formatting the event list for a terminal.
//
// Each of the list's lines (EventList.swift) has three parts: the time, one lane per member, and the description. When
// a description wraps, the lanes continue next to it, but the time and the event's glyph only appear on the first row:
//
//        ms  n1  n2  n3
//       124  █───○   │   n1 -> n2  Append 4@2
//            █   │   │   (+ 1 minor event)
//
// All widths are in terminal columns.
//
// READ NEXT  EventListCanvas.swift

import History

extension EventList {
    private static let timeWidth = 6
    private static let columnGap = 2
    private static let minLaneWidth = 4
    private static let maxLaneWidth = 8
    /// Descriptions get at least this much room, even if that makes the rows wider than the terminal.
    private static let minDescriptionWidth = 20

    /// Wide enough for the members' names, within limits.
    var laneWidth: Int {
        let longestName = names.members.map { TextPage.displayWidth(names[$0]) }.max() ?? 0
        return max(Self.minLaneWidth, min(Self.maxLaneWidth, longestName + Self.columnGap))
    }

    /// The members' names, aligned with their lanes.
    var laneHeader: String { members.map { TextPage.fitted(names[$0], laneWidth - 1) + " " }.joined() }

    func text(title: String, width: Int) -> TextPage {
        let roleLegend = "█ leader  ▓ candidate  ░ pre-candidate  │ follower  ┊ learner  : down  = paused"
        let subtitle = "\(timeColumnLegend); a message is shown where it arrives. \(roleLegend)"
        var page = TextPage(title, subtitle, width: width)

        // The descriptions get whatever the time and the lanes leave of the row.
        let laneWidth = laneWidth
        let descriptionStart = Self.timeWidth + Self.columnGap + laneWidth * members.count
        let descriptionWidth = max(Self.minDescriptionWidth, width - descriptionStart)

        page.line(Self.timeCell(history.hasTimes ? "ms" : "step") + laneHeader, .bold)

        for line in lines {
            let time = line.lane == nil ? ".." : timeLabel(line)
            for (row, description) in Self.descriptionRows(of: line, width: descriptionWidth).enumerated() {
                let isFirstRow = row == 0
                let timeSpan = TextSpan(Self.timeCell(isFirstRow ? time : ""), .muted)
                let lanes = laneSpans(for: line, laneWidth: laneWidth, showsEvent: isFirstRow)
                page.line([timeSpan] + lanes + description)
            }
        }
        return page
    }

    /// Right-aligns `text` in the time column.
    private static func timeCell(_ text: String) -> String {
        let padding = String(repeating: " ", count: max(0, timeWidth - text.count))
        return padding + text + String(repeating: " ", count: columnGap)
    }

    /// Wraps a line's description. Its note about collapsed events goes on the last row if it fits, or else below.
    private static func descriptionRows(of line: Line, width: Int) -> [[TextSpan]] {
        let wrappedText = TextPage.wrapped(line.text, width: width)
        var rows = wrappedText.map { [TextSpan($0, line.color)] }
        let lastRow = rows.count - 1
        if TextPage.displayWidth(wrappedText[lastRow] + line.collapsedNote) <= width {
            rows[lastRow].append(TextSpan(line.collapsedNote, .muted))
        } else {
            rows += TextPage.wrapped(line.collapsedNote, width: width).map { [TextSpan($0, .muted)] }
        }
        return rows
    }

    /// Draws one row of the lanes. They show the members' roles, plus the event itself if `showsEvent` is set.
    func laneSpans(for line: Line, laneWidth: Int, showsEvent: Bool) -> [TextSpan] {
        var spans: [TextSpan] = []
        for lane in members.indices {
            if showsEvent, line.lane == lane {
                spans.append(TextSpan(String(line.glyph.rawValue), line.color))
            } else if let role = line.laneStyles[lane] {
                spans.append(TextSpan(String(role.glyph), role.terminalColor))
            } else {
                spans.append(TextSpan(" "))
            }

            if showsEvent, let stroke = Self.messageStroke(of: line, rightOf: lane) {
                spans.append(TextSpan(String(repeating: stroke, count: laneWidth - 1), line.color))
            } else {
                spans.append(TextSpan(String(repeating: " ", count: laneWidth - 1)))
            }
        }
        return spans
    }

    /// Returns the character that draws a message across the gap to the right of `lane`, or nil if none crosses it.
    private static func messageStroke(of line: Line, rightOf lane: Int) -> Character? {
        guard let eventLane = line.lane, let arrow = line.arrow else { return nil }
        let crossedGaps = min(eventLane, arrow.peerLane)..<max(eventLane, arrow.peerLane)
        guard crossedGaps.contains(lane) else { return nil }
        return arrow.delivery == .received ? "─" : "╌"
    }
}
