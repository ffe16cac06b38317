// StatusPanel.swift: the table of members at the bottom of the terminal, always up to date.
//
// A program can tell the terminal to scroll only some of its lines. The prompt uses the upper ones, and the table stays
// below:
//
//     playground> put color blue    }
//     OK                            }  these lines scroll
//     playground> kill leader       }
//     ------------------------
//     MEMBER  ROLE     TERM      these are painted again when something has changed
//     n1      leader      2
//
// A thread of its own asks the members four times a second, because the main thread waits for the keyboard. To paint,
// it stores the position of the cursor, moves it, and restores it. All of that is a single write, so it never mixes
// with the output of the main thread.
//
// If the terminal has too few lines, or `TERM` is `dumb`, as in many screen readers' terminals, there is no table, and
// `status` prints it. If it is too narrow, the table is cut off at the right.
//
// READ NEXT  LineEditor.swift

import EtcdCaller
import Files
import Prompts
import Synchronization

final class StatusPanel: Sendable {
    private static let interval: UInt64 = 250_000_000
    private let shared: Shared
    private let thread: WorkerThread

    private final class Shared: Sendable {
        let alarm = BinarySemaphore()
        let isStopping = Atomic(false)
        /// The load in the background, whose numbers are a line of the panel.
        let load = Mutex<LoadGenerator?>(nil)
    }

    /// Nil if the terminal is not suitable.
    init?(of cluster: LocalCluster) {
        let isDumb = ThisProcess.environment.contains { $0.name == "TERM" && $0.value == "dumb" }
        guard !isDumb, let rows = StandardStream.output.rows, rows >= cluster.members.count + 12 else { return nil }
        let shared = Shared()
        self.shared = shared
        thread = WorkerThread(named: "panel") { Self.run(cluster, shared) }
    }

    func show(_ load: LoadGenerator?) { shared.load.withLock { $0 = load } }

    func close() {
        shared.isStopping.store(true, ordering: .releasing)
        shared.alarm.signal()
        thread.join()
    }

    private static func run(_ cluster: LocalCluster, _ shared: Shared) {
        guard let client = try? EtcdCaller(cluster.clientSettings) else { return }
        defer { client.close() }
        var (shown, height, rows): ([String], Int, Int) = ([], 0, 0)
        while !shared.isStopping.load(ordering: .acquiring) {
            var lines = MemberStatus.table(client.health(of: cluster.members), isColored: Session.isColored)
            if let load = shared.load.withLock({ $0 }) { lines.append(load.report.statusLine) }
            let current = StandardStream.output.rows ?? rows
            if lines.count != height || current != rows {
                StandardStream.output.write(reserve(lines.count, of: current, instead: height))
                height = lines.count
                rows = current
                shown = []
            }
            if lines != shown { StandardStream.output.write(paint(lines, at: rows)) }
            shown = lines
            _ = shared.alarm.wait(upTo: interval)
        }
        StandardStream.output.write(reserve(0, of: rows, instead: height))
    }

    /// Makes all lines scroll except the last `height` and an empty one above them.
    private static func reserve(_ height: Int, of rows: Int, instead old: Int) -> String {
        let erased = old > 0 ? "\u{1B}7\u{1B}[\(max(1, rows - old));1H\u{1B}[J\u{1B}8" : ""
        if height == 0 { return erased + "\u{1B}7\u{1B}[r\u{1B}8" }
        // ESC D moves the cursor down, and scrolls if the cursor is in the last line. Moving up again by the same
        // number of lines leaves the cursor above the panel.
        let space = String(repeating: "\u{1B}D", count: height + 1) + "\u{1B}[\(height + 1)A"
        return erased + space + "\u{1B}7\u{1B}[1;\(rows - height - 1)r\u{1B}8"
    }

    private static func paint(_ lines: [String], at rows: Int) -> String {
        // Without automatic line breaks (mode 7), a line cannot reach into the next one.
        var output = "\u{1B}7\u{1B}[?7l"
        for (number, line) in lines.enumerated() {
            output += "\u{1B}[\(rows - lines.count + number + 1);1H\u{1B}[K\(line)"
        }
        return output + "\u{1B}[?7h\u{1B}8"
    }
}
