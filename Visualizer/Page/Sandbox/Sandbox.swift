// Sandbox.swift: a simulated cluster that you control one command at a time. START HERE.
//
// The sandbox lets you break a cluster in your browser and watch how it reacts. Each command is either an operator's
// action or a client request. The resulting trace and command output make up the animation that the page shows:
//
//     "kill n1" --> CommandDispatch.swift --> Cluster --> trace --.
//     "put x 1" --> ClientCommands.swift -------^                 +--> Animation.swift --> the page in the browser
//                      '--> what etcdctl would print -------------'
//
// The stories, sandbox and challenges in JavaScript/Cluster all use this class. It never reads a real clock, so
// it's deterministic: the same setup and the same timestamped commands always produce the same run. The page keeps
// those commands in its URL, so a link is enough to reproduce a run.
//
// Network and disk latencies are about fifty times higher than in a data center, as if the members were on different
// continents. Otherwise, no single playback speed could show both a message in flight and an election timeout.
//
// SHOWN BY   SandboxTests, test_cluster_in_browser.py
// READ NEXT  Setup.swift

import Commands
import History
import Identifiers
import Member
import Raft
import Simulator
import Watch

package final class Sandbox {
    /// A line that was entered, and its output so far. Times are in milliseconds.
    struct Line {
        let text: String
        let time: Int
        /// If the line is a request, the member it was sent to and a short label for its Raft log entry.
        var member: MemberID?
        var label = ""
        /// Whether `load`, `data` or `endpoint` generated this request, in which case the prompt doesn't show it.
        var isAutomatic = false
        /// Whether the command created a new cluster from old data, by restoring a backup or forcing a start.
        var isRecovery = false
        /// When the command stops waiting for its result. Until that has arrived, it's the time of the next timeout or
        /// retry. The page hurries through this wait (FastForward.js).
        var pendingUntil = 0
        /// If the output is a table, its first row.
        var tableHeader = ""
        var outputs: [CommandOutput] = []
    }

    /// A `drop` command that's waiting for its message.
    struct PendingDrop {
        let link: Link
        /// Drops every message that arrives in this millisecond. If nil, drops just the next message.
        let time: Int?
    }

    /// One-way network latency in milliseconds, both between members and between the client and a member.
    static let latency = 80
    /// How long an fsync takes on a healthy disk, in milliseconds.
    static let syncTime = 60
    /// The milliseconds between two checks for lost writes. It's also the longest step that `run` takes.
    private static let checkInterval = 10
    /// The milliseconds between two prunings of the trace. Must be a multiple of `checkInterval`.
    private static let pruneInterval = 2000
    private static let maxLineBytes = 200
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
    /// Maps the ID that a request has in the trace to its index in `lines`, once it has reached its member.
    var lineByRequestID: [UInt64: Int] = [:]
    var load: RunningLoad?
    /// How many writes `load` and `data` have made.
    var automaticWrites = 0
    var lostWriteDetector = LostWriteDetector()
    var watches: [(stream: WatchStreamID, member: MemberID)] = []
    var diskAnimation = DiskAnimation()
    var inventoryRecorder = InventoryRecorder()
    /// The saved snapshots, by file name.
    var backups: [String: Backup] = [:]
    /// The most recently granted lease, which commands can refer to as `last`.
    var lastLease = LeaseID.none
    var pendingDrops: [PendingDrop] = []

    package init(_ setup: Setup) {
        self.setup = setup
        cluster = trace.cluster(setup.settings, seed: setup.seed)
        cluster.dropsOnDelivery = { [unowned self] link in consumeDrop(on: link) || rejectIfUnsafe(on: link) }
        inventoryRecorder.isEnabled = setup.style == .operated
        for id in cluster.ids { cluster.traceElectionTimeout(of: id) }
        cluster.reportConnections()
    }

    /// Advances the simulated clock to `time`, in milliseconds.
    package func run(until time: Int) {
        // The trace doesn't have everything that the page shows, so we run in short steps and inspect the members in
        // between. While the disk viewer is open, we stop every millisecond to catch its intermediate states.
        while cluster.now < time {
            let nextCheck = (cluster.now / Self.checkInterval + 1) * Self.checkInterval
            let isViewingDisk = diskAnimation.member != nil
            let stepEnd = min(time, isViewingDisk ? cluster.now + 1 : nextCheck)
            let previousRecordCount = trace.records.count
            cluster.run(until: stepEnd)

            if trace.records.count != previousRecordCount { recordInventory() }
            diskAnimation.captureFrame(cluster)
            if stepEnd % Self.checkInterval == 0 { lostWriteDetector.check(cluster) }
            if stepEnd % Self.pruneInterval == 0 { pruneOldEvents() }
        }
    }

    /// Executes a line entered at the prompt. Whatever it prints, now or later, becomes part of `animation`.
    package func perform(_ text: String) {
        lines.append(Line(text: text, time: cluster.now))
        do throws(PromptError) {
            let command = try parse(text)
            lines[lastLineIndex].tableHeader = command.tableHeader
            try dispatch(command)
            if let confirmation = command.confirmation { print(confirmation) }
        } catch {
            printError(error.description, as: .invalidCommand)
        }

        // Make the command's immediate effects visible without advancing the clock.
        cluster.traceLinkChanges()
        cluster.reportConnections()
        cluster.run(for: 0)
        recordInventory()

        // A restore or replacement changes the member's ID, so look up the disk being displayed by member name.
        if let viewedMember = diskAnimation.member {
            diskAnimation.member = members(in: [cluster.name(of: viewedMember)]).first ?? viewedMember
        }
        diskAnimation.captureFrame(cluster)
    }

    private func parse(_ text: String) throws(PromptError) -> PromptCommand {
        guard text.utf8.count <= Self.maxLineBytes else {
            throw PromptError("a line can be at most \(Self.maxLineBytes) bytes here")
        }

        // Accept commands copied from the server's advice: skip the tool's name, and ignore a flag whose effect `start`
        // provides automatically.
        let words = try InputLine(text).completeWords()
            .drop { $0 == "etcdctl" || $0 == "etcdutl" }
            .filter { $0 != "--initial-cluster-state=existing" }
        if let name = words.first, let advice = Self.missingCommands[name] {
            throw PromptError("this page has no `\(name)`; \(advice)")
        }
        return try grammar.parse(words)
    }

    /// Returns the Tab completions for the line's last word.
    package func completions(of line: String) -> [String] {
        grammar.completions(of: line)
    }

    /// The index of the newest line. A command that finishes later saves this, so it can print under its own line.
    var lastLineIndex: Int { lines.count - 1 }

    /// Appends output to the line with the given index, or by default to the newest one.
    func print(_ text: String, as kind: CommandOutput.Kind = .text, detail: String? = nil, for line: Int? = nil) {
        let line = line ?? lastLineIndex
        lines[line].pendingUntil = min(lines[line].pendingUntil, cluster.now)

        let isTable = !kind.isError && !text.isEmpty && !lines[line].tableHeader.isEmpty
        let text = isTable ? table(of: text, titles: lines[line].tableHeader) : text
        lines[line].outputs.append(
            CommandOutput(time: cluster.now, kind: kind, text: text, detail: detail ?? text, isTable: isTable))
    }

    /// Runs `body` after a delay, during which the command on `line` is pending unless it prints its result sooner.
    func wait(upTo milliseconds: Int, for line: Int, then body: @escaping () -> Void) {
        lines[line].pendingUntil = cluster.now + milliseconds
        cluster.schedule(after: milliseconds, body)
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
        grammar.keys = { self.history(of: .latest).storedKeys }
        return grammar
    }

    /// Looks up members by name, skipping any other words.
    func members(in words: some Sequence<String>) -> [MemberID] {
        words.compactMap { word in currentMembers.first { cluster.name(of: $0) == word } }
    }

    /// Returns the leader if `role` is "leader", and otherwise the first running follower.
    func member(inRole role: String) throws(PromptError) -> MemberID {
        let follower = currentMembers.first { cluster.member($0).isRunning && cluster.member($0).role == .follower }
        guard let id = role == "leader" ? cluster.leader : follower else {
            throw PromptError("there is no \(role) now")
        }
        return id
    }

    /// Decides whether a `drop` command applies to the message now arriving on `link`, and discards spent drops.
    private func consumeDrop(on link: Link) -> Bool {
        let now = cluster.now
        pendingDrops.removeAll { drop in
            guard let time = drop.time else { return false }
            return time < now
        }

        let index = pendingDrops.firstIndex { $0.link == link && ($0.time == nil || $0.time == now) }
        guard let index else { return false }
        if pendingDrops[index].time == nil { pendingDrops.remove(at: index) }
        return true
    }
}

/// Converts the simulator's unit of time to the trace's.
func nanoseconds(fromMilliseconds milliseconds: Int) -> Int64 { Int64(milliseconds) * 1_000_000 }
