// Sandbox.swift: a simulated cluster that you control one command at a time. START HERE.
//
// The sandbox lets you break a cluster in your browser and watch how it reacts. Each command is either an operator's
// action or a client request. The resulting trace and command output make up the "film", the data that the page shows:
//
//     "kill n1" -------> CommandDispatch.swift --> Cluster --> trace --.
//     "put x 1" -------> ClientCommands.swift ---------^                 +--> Animation.swift --> the page in the browser
//                           '--> what etcdctl would print -------'
//
// The stories, sandbox and challenges in Visualizer/Page/Browser all use this class. It never reads a real clock, so
// it's deterministic: the same setup and the same timestamped commands always produce the same run. The page keeps
// those commands in its URL, so a link is enough to reproduce a run.
//
// Network and disk latencies are about fifty times higher than in a data center, as if the members were on different
// continents. Otherwise, no single playback speed could show both a message in flight and an election timeout.
//
// SHOWN BY   SandboxTests, test_cluster_in_browser.py
// READ NEXT  Setup.swift

import Identifiers
import Member
import Prompts
import Raft
import Simulation
import TraceModel
import Watch

package final class Sandbox {
    /// A line that was entered, and its output so far. Times are in milliseconds.
    struct Line {
        let text: String
        let time: Int
        /// If the line is a request, the member it was sent to and a short label for its Raft log entry.
        var member: MemberID?
        var label = ""
        /// Whether `load`, `data` or `endpoint` has made this request. The prompt does not show it.
        var isAutomatic = false
        /// If the output is a table, its first row.
        var tableHeader = ""
        var outputs: [CommandOutput] = []
    }

    /// One-way network latency in milliseconds, both between members and between the client and a member.
    static let latency = 80
    static let syncTime = 60
    /// The default of etcdctl's `--command-timeout`.
    static let commandTimeout = 5000
    static let timeoutMessage = "context deadline exceeded"
    /// What to suggest when someone types a real command that the sandbox doesn't have.
    private static let missingCommands = [
        "etcd": "use `start n1`, or `start n1 --force-new-cluster`",
        "recover": "use `member remove` and `member add`, or `snapshot restore`",
        "salvage": "tutorial 17 runs it on real files",
    ]

    let setup: Setup
    let trace = ClusterTrace()
    let cluster: Cluster
    var lines: [Line] = []
    /// The line of each request that has reached its member, by the ID in the trace.
    var requests: [UInt64: Int] = [:]
    var load: RunningLoad?
    /// How many writes `load` and `data` have made.
    var automaticWrites = 0
    var lostWriteDetector = LostWriteDetector()
    var watches: [(stream: WatchStreamID, member: MemberID)] = []
    var diskAnimation = DiskAnimation()
    var inventoryRecorder = InventoryRecorder()
    var backups: [String: Backup] = [:]
    var lastLease = LeaseID.none
    /// The messages to drop on each link: those that arrive at `time`, or just the next one if `time` is nil.
    var drops: [(link: Link, time: Int?)] = []

    package init(_ setup: Setup) {
        self.setup = setup
        cluster = trace.cluster(setup.settings, seed: setup.seed)
        cluster.dropsOnDelivery = { [unowned self] link in isDropped(on: link) || isRefused(on: link) }
        inventoryRecorder.isEnabled = setup.style == .operated
        for id in cluster.ids { cluster.traceElectionTimeout(of: id) }
        cluster.reportConnections()
    }

    /// Lets the simulated time pass until `time`, in milliseconds.
    package func run(until time: Int) {
        while cluster.now < time {
            let next = min(time, diskAnimation.member == nil ? (cluster.now / 10 + 1) * 10 : cluster.now + 1)
            let recorded = trace.records.count
            cluster.run(until: next)
            if trace.records.count != recorded { recordInventory() }
            diskAnimation.captureFrame(cluster)
            if next % 10 == 0 { lostWriteDetector.check(cluster) }
            if next % 2000 == 0 { pruneOldEvents() }
        }
    }

    /// Executes a line of the prompt. What it prints, now or later, is part of the film.
    package func perform(_ text: String) {
        lines.append(Line(text: text, time: cluster.now))
        do throws(PromptError) {
            guard text.utf8.count <= 200 else { throw PromptError("a line can be at most 200 bytes here") }

            // The server's advice mentions this flag, so accept and ignore it. `start` does the equivalent
            // automatically.
            let words = try InputLine(text).completeWords().drop { $0 == "etcdctl" || $0 == "etcdutl" }
                .filter { $0 != "--initial-cluster-state=existing" }
            if let name = words.first, let advice = Self.missingCommands[name] {
                throw PromptError("this page has no `\(name)`; \(advice)")
            }
            let command = try grammar.parse(words)
            lines[lines.count - 1].tableHeader = command.tableHeader
            try dispatch(command)
            if let words = command.confirmation { print(words) }
        } catch { printError(error.description, as: .invalidCommand) }
        cluster.traceLinkChanges()
        cluster.reportConnections()
        cluster.run(for: 0)
        recordInventory()

        // A restore or replacement changes the member's ID, so look up the disk being displayed by member name.
        if let open = diskAnimation.member {
            diskAnimation.member = members(in: [cluster.name(of: open)]).first ?? open
        }
        diskAnimation.captureFrame(cluster)
    }

    /// What Tab could turn the last word into.
    package func completions(of line: String) -> [String] {
        grammar.completions(of: line)
    }

    /// Adds to the output of a line, by default of the last one.
    func print(_ text: String, as kind: CommandOutput.Kind = .text, detail: String? = nil, for line: Int? = nil) {
        let line = line ?? lines.count - 1
        let isTable = !kind.isError && !text.isEmpty && !lines[line].tableHeader.isEmpty
        let text = isTable ? table(of: text, titles: lines[line].tableHeader) : text
        lines[line].outputs.append(
            CommandOutput(time: cluster.now, kind: kind, text: text, detail: detail ?? text, isTable: isTable))
    }

    /// Prints an error in etcdctl's format.
    func printError(_ message: String, as kind: CommandOutput.Kind = .error, for line: Int? = nil) {
        print("Error: \(message)", as: kind, detail: message, for: line)
    }

    /// The members that have not learned of their removal, sorted by name.
    var currentMembers: [MemberID] {
        cluster.ids.filter { !cluster.member($0).wasRemoved }.sorted { cluster.name(of: $0) < cluster.name(of: $1) }
    }

    var grammar: Grammar {
        var grammar = Grammar(of: .sandbox, members: currentMembers.map(cluster.name))
        grammar.memberInRole = { role throws(PromptError) in self.cluster.name(of: try self.member(inRole: role)) }
        grammar.keys = { self.history.storedKeys }
        return grammar
    }

    /// The members that these words name.
    func members(in words: some Sequence<String>) -> [MemberID] {
        words.compactMap { word in currentMembers.first { cluster.name(of: $0) == word } }
    }

    /// The `leader`, or a `follower`.
    func member(inRole role: String) throws(PromptError) -> MemberID {
        let follower = currentMembers.first { cluster.member($0).isRunning && cluster.member($0).role == .follower }
        guard let id = role == "leader" ? cluster.leader : follower else {
            throw PromptError("there is no \(role) now")
        }
        return id
    }

    private func isDropped(on link: Link) -> Bool {
        let now = cluster.now
        drops.removeAll { $0.time ?? now < now }
        guard let position = drops.firstIndex(where: { $0.link == link && $0.time ?? now == now }) else { return false }
        if drops[position].time == nil { drops.remove(at: position) }
        return true
    }
}
