// RunTracker.swift: works out which server process wrote each line of a log file.
//
// One file can cover several members and many restarts, and we want one `ProcessRun` per process. There are three
// clues. A log collector's prefix names the line's source: a host, pod or container (`LogLine.sourceName`). A startup
// message means that a new process has taken over that source. And when excerpts from several members are pasted
// together without prefixes, the member IDs in Raft's election messages tell them apart.
//
// READ NEXT  UnattributedMatch.swift

struct RunTracker {
    /// Lines logged this shortly before a startup message are assumed to come from the new process.
    private static let startupLeadSeconds = 1.0

    private(set) var runs: [ProcessRun] = []
    /// The run that each source is currently writing. Lines without a prefix have the empty string as their source.
    private(set) var currentRuns: [String: ProcessRun] = [:]

    /// Returns the run that a fact belongs to, starting a new one if necessary. The caller adds the fact to it.
    mutating func run(for fact: Fact, from source: String) -> ProcessRun {
        // Some etcd versions log their flags just before the launch message. Together they're a single startup.
        let previous = currentRuns[source]
        let isStartup = fact.kind == .flags || (fact.kind == .launched && previous?.facts.last?.kind != .flags)

        let run: ProcessRun
        if let previous, !isStartup {
            run = continueOrSwitchRun(previous, for: fact)
        } else {
            run = startRun(with: fact, from: source, after: previous)
        }
        currentRuns[source] = run
        return run
    }

    private mutating func startRun(with fact: Fact, from source: String, after previous: ProcessRun?) -> ProcessRun {
        let run = ProcessRun()
        if let previous {
            // The new process's first lines may have been credited to the old one, which would hide the downtime.
            if previous.end > fact.time - Self.startupLeadSeconds, let lastFact = previous.facts.last {
                previous.end = lastFact.time
            }

            // A process can fail before it logs its name, so assume it's the same member as before. If that member's
            // name is unknown too, its ID links the two runs.
            let previousName = previous.setting("name")
            run.member = previousName ?? previous.member
            if previousName == nil { run.id = previous.id }
        } else {
            run.member = Self.fallbackName(source: source, file: fact.file)
        }

        if run.member == ServerLogParser.standardInputName { run.member = ProcessRun.unnamedMember }
        if let nameFlag = fact["args"]?.text(after: "\"--name=", until: "\"") { run.member = nameFlag }
        runs.append(run)
        return run
    }

    /// Names a member after its host, pod or container, or failing that, after its log file.
    private static func fallbackName(source: String, file: String) -> String {
        let fileName = file.split(separator: "/").last ?? ""
        let name = source.split(separator: " ").first ?? fileName
        return String(name.hasSuffix(".log") ? name.dropLast(".log".count) : name)
    }

    /// Returns `current`, unless the fact is an election message that another member logged.
    private mutating func continueOrSwitchRun(_ current: ProcessRun, for fact: Fact) -> ProcessRun {
        guard Fact.Kind.elections.contains(fact.kind), let id = fact["id"] else { return current }
        let isCurrentIDKnown = !current.id.isEmpty && current.id != "0"
        guard isCurrentIDKnown, id != current.id else { return current }
        if let earlierRun = runs.last(where: { $0.id == id }) { return earlierRun }

        // The source turns out to mix several members, so its name identifies neither of them. Use their IDs instead.
        let run = ProcessRun()
        run.id = id
        run.member = id
        current.member = current.id
        runs.append(run)
        return run
    }
}
