// ProcessTracker.swift: works out which server process wrote each line of a log file.
//
// One file can cover several members and many restarts, and we want one `LoggedProcess` per process. There are three
// clues. A log collector's prefix names the line's source: a host, pod or container (`LogLine.sourceName`). A startup
// message means that a new process has taken over that source. And when excerpts from several members are pasted
// together without prefixes, the member IDs in Raft's election messages tell them apart.
//
// READ NEXT  UnattributedMatch.swift

struct ProcessTracker {
    /// Lines logged this shortly before a startup message are assumed to come from the new process.
    private static let startupLeadSeconds = 1.0

    private(set) var processes: [LoggedProcess] = []
    /// The process that each source is currently logging. Lines without a prefix have the empty string as their source.
    private(set) var currentProcesses: [String: LoggedProcess] = [:]

    /// Returns the process that an event belongs to, starting a new one if necessary. The caller adds the event to it.
    mutating func process(for event: LoggedEvent, from source: String) -> LoggedProcess {
        // Some etcd versions log their flags just before the launch message. Together they're a single startup.
        let previous = currentProcesses[source]
        let isStartup = event.kind == .flags || (event.kind == .launched && previous?.events.last?.kind != .flags)

        let process: LoggedProcess
        if let previous, !isStartup {
            process = continueOrSwitchProcess(previous, for: event)
        } else {
            process = startProcess(with: event, from: source, after: previous)
        }
        currentProcesses[source] = process
        return process
    }

    private mutating func startProcess(with event: LoggedEvent, from source: String, after previous: LoggedProcess?)
        -> LoggedProcess
    {
        let process = LoggedProcess()
        if let previous {
            // The new process's first lines may have been credited to the old one, which would hide the downtime.
            if previous.end > event.time - Self.startupLeadSeconds, let lastEvent = previous.events.last {
                previous.end = lastEvent.time
            }

            // A process can fail before it logs its name, so assume it's the same member as before. If that member's
            // name is unknown too, its ID links the two processes.
            let previousName = previous.setting("name")
            process.member = previousName ?? previous.member
            if previousName == nil { process.id = previous.id }
        } else {
            process.member = Self.fallbackName(source: source, file: event.file)
        }

        if process.member == ServerLogParser.standardInputName { process.member = LoggedProcess.unnamedMember }
        if let nameFlag = event["args"]?.text(after: "\"--name=", until: "\"") { process.member = nameFlag }
        processes.append(process)
        return process
    }

    /// Names a member after its host, pod or container, or failing that, after its log file.
    private static func fallbackName(source: String, file: String) -> String {
        let fileName = file.split(separator: "/").last ?? ""
        let name = source.split(separator: " ").first ?? fileName
        return String(name.hasSuffix(".log") ? name.dropLast(".log".count) : name)
    }

    /// Returns `current`, unless the event is an election message that another member logged.
    private mutating func continueOrSwitchProcess(_ current: LoggedProcess, for event: LoggedEvent) -> LoggedProcess {
        guard LoggedEvent.Kind.elections.contains(event.kind), let id = event["id"] else { return current }
        let isCurrentIDKnown = !current.id.isEmpty && current.id != "0"
        guard isCurrentIDKnown, id != current.id else { return current }
        if let earlierProcess = processes.last(where: { $0.id == id }) { return earlierProcess }

        // The source turns out to mix several members, so its name identifies neither of them. Use their IDs instead.
        let process = LoggedProcess()
        process.id = id
        process.member = id
        current.member = current.id
        processes.append(process)
        return process
    }
}
