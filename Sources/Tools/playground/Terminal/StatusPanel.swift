// StatusPanel.swift: keeps a live status table at the bottom of the terminal.
//
// A terminal can restrict scrolling to some of its rows, called the scroll region. We give the upper rows to the prompt
// and draw the table below them:
//
//     playground> put color blue    }
//     OK                            }  the scroll region
//     playground> kill leader       }
//
//     MEMBER  ROLE     TERM         }  the panel, redrawn whenever it changes
//     n1      leader      2         }
//
// The main thread blocks on the keyboard, so a separate thread polls the members. Each redraw saves the cursor, draws
// and restores the cursor in a single write, so it can't interleave with the main thread's output.
//
// There's no panel if the terminal is too short or `TERM` is `dumb`, as it is with many screen readers. `status` still
// prints the table. In a narrow terminal, the panel is cut off on the right.
//
// READ NEXT  LineEditor.swift

import Commands
import EtcdCaller
import Files
import Synchronization

final class StatusPanel: Sendable {
    private static let refreshInterval: Nanoseconds = .milliseconds(250)
    /// The rows we need on top of one per member, for the rest of the panel and a usable prompt above it.
    private static let minExtraRows = 12

    private let shared: SharedState
    private let thread: WorkerThread

    /// The state that both the panel's thread and the prompt use.
    private final class SharedState: Sendable {
        let wakeup = BinarySemaphore()
        let isStopping = Atomic(false)
        /// The running load generator, if any. Its counters get an extra line in the panel.
        let load = Mutex<LoadGenerator?>(nil)
    }

    /// Starts showing the panel. Returns nil if the terminal can't display it.
    init?(of cluster: LocalCluster) {
        let isDumb = ThisProcess.environment.contains { $0.name == "TERM" && $0.value == "dumb" }
        guard !isDumb, let rows = StandardStream.output.rows else { return nil }
        guard rows >= cluster.members.count + Self.minExtraRows else { return nil }
        let shared = SharedState()
        self.shared = shared
        thread = WorkerThread(named: "panel") { Self.run(cluster, shared) }
    }

    func show(_ load: LoadGenerator?) { shared.load.withLock { $0 = load } }

    /// Erases the panel and restores normal scrolling.
    func close() {
        shared.isStopping.store(true, ordering: .releasing)
        shared.wakeup.signal()
        thread.join()
    }

    /// The body of the panel's thread.
    private static func run(_ cluster: LocalCluster, _ shared: SharedState) {
        guard let client = try? EtcdCaller(cluster.clientSettings) else { return }
        defer { client.close() }

        let output = StandardStream.output
        var shownLines: [String] = []
        var screenRows = 0
        while !shared.isStopping.load(ordering: .acquiring) {
            var lines = MemberStatus.table(client.health(of: cluster.members), isColored: Session.isColored)
            if let load = shared.load.withLock({ $0 }) { lines.append(load.report.statusLine) }

            // If the panel or the terminal has changed height, the scroll region has to move.
            let currentRows = output.rows ?? screenRows
            if lines.count != shownLines.count || currentRows != screenRows {
                screenRows = currentRows
                output.write(resizeSequence(from: shownLines.count, to: lines.count, screenRows: screenRows))
                shownLines = []
            }

            if lines != shownLines { output.write(drawSequence(for: lines, screenRows: screenRows)) }
            shownLines = lines
            _ = shared.wakeup.wait(upTo: refreshInterval)
        }
        output.write(resizeSequence(from: shownLines.count, to: 0, screenRows: screenRows))
    }

    /// Returns the output that erases the old panel and reserves room for a new one, with a blank row above it. A
    /// height of 0 means no panel.
    private static func resizeSequence(from oldHeight: Int, to newHeight: Int, screenRows: Int) -> String {
        var output = ""
        if oldHeight > 0 {
            let moveAbovePanel = EscapeCodes.moveToStart(ofRow: max(1, screenRows - oldHeight))
            output += EscapeCodes.preservingCursor(moveAbovePanel + EscapeCodes.eraseToEndOfScreen)
        }
        if newHeight == 0 { return output + EscapeCodes.preservingCursor(EscapeCodes.resetScrollRegion) }

        // The prompt may be in the rows we need. Moving down and back up scrolls it out of the way if so, and otherwise
        // changes nothing.
        let reservedRows = newHeight + 1
        output += String(repeating: EscapeCodes.moveDownOrScroll, count: reservedRows)
        output += EscapeCodes.moveUp(reservedRows)
        return output + EscapeCodes.preservingCursor(EscapeCodes.setScrollRegion(lastRow: screenRows - reservedRows))
    }

    /// Returns the output that draws `lines` at the bottom of the screen.
    private static func drawSequence(for lines: [String], screenRows: Int) -> String {
        // Turn wrapping off, so that a long line can't spill into the next row.
        var output = EscapeCodes.disableWrapping
        let firstRow = screenRows - lines.count + 1
        for (index, line) in lines.enumerated() {
            output += EscapeCodes.moveToStart(ofRow: firstRow + index) + EscapeCodes.eraseToEndOfLine + line
        }
        return EscapeCodes.preservingCursor(output + EscapeCodes.enableWrapping)
    }
}
