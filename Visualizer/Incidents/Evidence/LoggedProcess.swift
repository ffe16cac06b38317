// LoggedProcess.swift: what one etcd process reported between its start and its last log line.
//
// A member's log can span many restarts, each with its own flags, version and reason for exiting. So we group its
// events (the relevant log lines, see LoggedEvent.swift) by process. Traces and live members describe processes too.
//
// READ NEXT  ClusterAssignment.swift

import History

/// One process of one member.
package final class LoggedProcess {
    /// What we call the member when a pasted log doesn't name it.
    package static let unnamedMember = "this member"

    /// Settings are logged at startup, so we only search this many events instead of all of them.
    private static let startupEventLimit = 16
    private static let startupKinds: [LoggedEvent.Kind] = [.launched, .configured, .identified]
    /// How long a process may keep logging after the error that ends it.
    private static let exitGraceSeconds = 2.0

    /// The member's name.
    package internal(set) var member = ""
    /// The member's ID in hex. Empty if the process exited before it knew its ID, or that part of the log is missing.
    package internal(set) var id = ""
    package internal(set) var origin = DataOrigin.kept
    /// The index of its cluster in `Evidence.clusters`.
    package internal(set) var cluster = 0
    /// The cluster that the traces put it in. Nil if it has no trace.
    var tracedCluster: RunCluster?
    package internal(set) var events: [LoggedEvent] = []
    /// The process's warnings and errors. Some of them are also in `events`.
    var warnings: [LoggedEvent] = []
    /// The Unix time of the last log line, whether or not it became an event.
    package internal(set) var end = 0.0
    /// Whether the timestamps have no time zone, as in etcd 3.4's legacy log format.
    var isLocalTime = false

    /// The Unix time of the first event.
    package var start: Double { events.first?.time ?? end }
    /// The etcd version, or an empty string if it's unknown.
    package var version: String { setting("etcd-version") ?? "" }

    package subscript(kind: LoggedEvent.Kind) -> [LoggedEvent] { events.filter { $0.kind == kind } }

    package func events(of kinds: [LoggedEvent.Kind]) -> [LoggedEvent] { events.filter { kinds.contains($0.kind) } }

    /// Returns a value that the process logged at startup, such as "name" or "data-dir".
    package func setting(_ name: String) -> String? {
        for event in events.prefix(Self.startupEventLimit) where Self.startupKinds.contains(event.kind) {
            if let value = event[name] { return value }
        }
        return nil
    }

    /// The revision that the process found in its database, if it logged that.
    package var initialRevision: Int? { self[.storeOpened].first?.revision }

    /// The revision at which the process stopped cleanly. Only our server logs it.
    package var finalRevision: Int? { self[.revisionSeen].last?.number("current-rev") }

    /// Whether the process ever knew a leader.
    package var hadLeader: Bool { events.contains { $0.kind == .leaderSeen } }

    /// The error that ended the process, if any.
    package var exitError: LoggedEvent? {
        // If the log carries on after a fatal error, another program must have written that line.
        let fatalLine = events.first { $0.kind == .fatal && $0.time >= end - Self.exitGraceSeconds }
        if let fatalLine { return fatalLine }

        // A removed member exits with the same message whether it was running at the time or started afterward. Only
        // the second case counts as a failure.
        let failedToStart = self[.ready].isEmpty && !self[.launched].isEmpty
        return failedToStart ? self[.wasRemoved].first : nil
    }
}
