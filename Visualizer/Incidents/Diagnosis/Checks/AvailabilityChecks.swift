// AvailabilityChecks.swift: finding members that became unavailable without logging why.
//
// A process that's killed or loses its machine can't log an error. Its log just ends, so we rely on what its peers and
// the kernel saw. A member can also be running but useless, because it has no leader or has fallen behind in applying
// writes. That shows up in its status.
//
// READ NEXT  TraceChecks.swift

import Drawing
import Evidence
import KnownMessages

/// The signs that a member's process died without logging why.
private struct ProcessDeath {
    let member: String
    let time: Double
    let firstSign: LoggedEvent
    let brokenConnections: [LoggedEvent]
    let startupLines: [LoggedEvent]
}

extension Diagnosis {
    /// Large reads up to this many seconds before a process died suggest that it ran out of memory.
    private static let memoryPressureSeconds = 10.0
    /// How many seconds apart the kernel's record of a kill and our estimate of its time can be.
    private static let killTimeTolerance = 10.0
    /// A member that's unreachable for less than this many seconds may just be restarting.
    private static let maxRestartSeconds = 30.0
    /// etcd rejects new writes when more than this many committed entries are waiting to be applied.
    private static let maxApplyBacklog = 5000

    // MARK: - Killed processes

    /// Reports members whose connections broke mid-response, or that restarted without having shut down.
    func findKilledProcesses() {
        let oomKills = evidence[.output]
            .mentioning("(etcd)", "task=etcd", "oom-kill'", "OOMKilled")
            .mentioning("ut of memory", "oom-kill", "OOMKilled")  // Matches both "Out" and "out".
            .filter { $0.context != .otherProgram }

        let deaths = evidence.members.compactMap(processDeath(of:))
        for death in deaths where !isBlamed(death.member) {
            // If the kernel recorded a kill, report it even though an earlier finding covers that time.
            let kills = oomKills.filter { victim(of: $0, among: deaths) == death.member }
            if isExplained(death.firstSign), kills.isEmpty { continue }

            let lastRequests = evidence[.slowRequest].between(death.time - Self.memoryPressureSeconds, death.time + 1)
            let largeReads = lastRequests.of(death.member).filter(\.isLargeRead)
            let election = replacementElection(
                of: death.member, during: [death.firstSign], since: death.time - Self.electionTimeout)
            reportKill(
                of: death.member,
                lastDeath: death.brokenConnections.last?.time ?? death.time,
                citations: [kills, largeReads, death.brokenConnections, citation(election?.event), death.startupLines],
                largeRead: largeReads.first,
                isConfirmedByKernel: !kills.isEmpty,
                electionNote: note(about: election))
        }
    }

    private func processDeath(of member: String) -> ProcessDeath? {
        let processes = evidence.processes.filter { $0.member == member }
        guard processes.last?.exitError == nil else { return nil }

        let restart = firstUncleanRestart(in: processes)
        let startupLines = restart?.newProcess[.launched] ?? []

        // `isPlannedDisconnect` also looks a second ahead. Cancel that out, or a quick restart would excuse the crash.
        let brokenConnections = connectionFailures(toReach: member).filter { failure in
            suggestsDeath(failure, of: processes) && !isPlannedDisconnect(failure.time - 1)
                && !isFromOldCluster(failure)
        }
        guard let firstSign = brokenConnections.first ?? startupLines.first,
            let time = brokenConnections.first?.time ?? restart?.oldProcess.end
        else { return nil }
        return ProcessDeath(
            member: member, time: time, firstSign: firstSign, brokenConnections: brokenConnections,
            startupLines: startupLines)
    }

    /// Whether a peer's connection failure looks like the sudden end of one of these processes.
    private func suggestsDeath(_ failure: LoggedEvent, of processes: [LoggedProcess]) -> Bool {
        // Go etcd ends its responses properly when it shuts down, so a truncated one is enough.
        if failure.mentions(["unexpected EOF"]) { return true }

        // Our server always just closes them. So we need the process's own log, and it must end without a shutdown.
        guard failure.mentions(["closed the connection before its response was complete"]) else { return false }
        guard let process = processes.last(where: { $0.start < failure.time }), !process[.ready].isEmpty else {
            return false
        }
        return process.end <= failure.time && process.events(of: [.stopping, .wasRemoved]).isEmpty
    }

    /// The member that a line about an out-of-memory kill refers to, or nil if we can't tell.
    private func victim(of oomKill: LoggedEvent, among deaths: [ProcessDeath]) -> String? {
        // Look for a member's host or pod name in the line, then in the command that printed it, then in the prompt.
        let context = "\(oomKill.message) \(oomKill["command"] ?? "") \(oomKill.member)"
        for word in context.split(whereSeparator: { " @:".contains($0) }) {
            if let member = evidence.members.first(where: { word == $0 || word == "etcd-\($0)" }) { return member }
        }

        // The line's time may be missing or in another time zone, so we only use it to choose between several deaths.
        if deaths.count == 1 { return deaths[0].member }
        let simultaneous = deaths.filter { abs($0.time - oomKill.time) <= Self.killTimeTolerance }
        return simultaneous.count == 1 ? simultaneous[0].member : nil
    }

    /// Finds a process that came up and was later succeeded by another, without having logged a reason to exit.
    private func firstUncleanRestart(in processes: [LoggedProcess]) -> (
        oldProcess: LoggedProcess, newProcess: LoggedProcess
    )? {
        for (oldProcess, newProcess) in zip(processes, processes.dropFirst())
        where !isFromOldCluster(oldProcess.events[0]) {
            let endedSilently =
                oldProcess[.stopping].isEmpty && oldProcess[.wasRemoved].isEmpty && oldProcess.exitError == nil
            guard endedSilently, !oldProcess[.ready].isEmpty else { continue }
            if !newProcess[.launched].isEmpty, newProcess.start >= oldProcess.end { return (oldProcess, newProcess) }
        }
        return nil
    }

    /// Reports a dead process. We blame memory if the kernel says so, or if it was serving a large read at the time.
    func reportKill(
        of member: String, lastDeath: Double, citations: [[LoggedEvent]], largeRead: LoggedEvent? = nil,
        isConfirmedByKernel: Bool = false, electionNote: String
    ) {
        let isOutOfMemory = isConfirmedByKernel || largeRead != nil
        var explanation = "The etcd process on \(member) died without logging an error or shutting down."
        if let largeRead { explanation += " Just before that, it was serving large reads: \(largeRead.readSummary)." }
        if isOutOfMemory {
            explanation += " This is what happens when the kernel kills a process for exceeding its memory limit."
        }
        let advice =
            isOutOfMemory
            ? "Give etcd more memory, and have clients paginate large reads (--limit)."
            : "If it isn't running, restart it. It will recover from its WAL."

        // Many checks skip blamed members. Don't blame one that came back, since it can still have other faults.
        let hasRecovered = evidence[.ready].of(member).count > 1
        report(
            Finding(
                isOutOfMemory ? "\(member) ran out of memory and was killed" : "\(member) was killed or crashed",
                about: hasRecovered ? [] : [member],
                explanation: explanation + electionNote,
                notAtFault: "The other members. Lost connections and elections are only symptoms.",
                citations: citations,
                basis: isConfirmedByKernel
                    ? .stated("The kernel recorded it.")
                    : .inferred("Its connections broke or it restarted. Only the kernel log can say why."),
                steps: [
                    .text("On the machine running \(member):"),
                    .command("journalctl -k | grep -i 'out of memory'"),
                    .text(advice),
                ],
                fault: .killed(isOutOfMemory: isOutOfMemory, recoveredMember: hasRecovered ? member : nil),
                endTime: timeOfRecovery(of: member, after: lastDeath)))
    }

    // MARK: - Unreachable members

    /// Reports members that their peers still can't reach when the logs end, or that failed our status request.
    func findUnreachableMembers() {
        for member in evidence.members where !isBlamed(member) {
            let lastConnectTime = evidence[.peerActive].last { peer(of: $0) == member }?.time ?? 0
            let failures = connectionFailures(toReach: member).between(lastConnectTime, .infinity)
            guard failures.timeSpan >= Self.maxRestartSeconds, !isExplained(failures[0]) else { continue }

            // If the member logged a fatal error, or we only have a log excerpt, the error messages tell the user more.
            guard fatalErrors.of(member).isEmpty, clusterOverview.hasMemberList else { continue }
            reportUnreachable(member, citing: failures)
        }

        for status in evidence[.status] where status["error"] != nil {
            let hasSpecificError = status.entry?.rank == .cause || status.entry?.name == "wrong-protocol"
            if !hasSpecificError { reportUnreachable(status.member, citing: [status]) }
        }
    }

    func reportUnreachable(_ member: String, citing events: [LoggedEvent]) {
        let first = events[0]
        let since = first.seconds > 0 ? Timestamp(seconds: first.start).timeOfDay : first.timeOfDay
        report(
            Finding(
                "\(member) is not responding",
                about: [member],
                explanation: "\(member) has been unreachable since \(since) or earlier. Either it isn't running or "
                    + "its network is down. Until it's back, the cluster can tolerate one fewer failure.",
                citations: [events],
                basis: .inferred("Nothing from \(member) itself says why."),
                steps: [.text("On its machine:"), .command("systemctl status etcd; journalctl -u etcd -n 50")],
                fault: .unreachable))
    }

    // MARK: - Stuck members

    /// Reports members whose status shows no leader or a large apply backlog, unless we already have a cause.
    func findStuckMembers() {
        guard outcome != .cause else { return }
        let missingEvidence = ["a later status to show whether this persists"]

        let leaderless = evidence.statuses.filter(\.lacksLeader)
        if !leaderless.isEmpty {
            report(
                Finding(
                    "No leader is reported by \(leaderless.map(\.member).asEnglishList)",
                    explanation:
                        "A member can't accept writes without a leader. A brief gap is normal during an election.",
                    citations: leaderless.map { [$0.event] },
                    basis: .inferred("The status shows no leader."),
                    missingEvidence: missingEvidence,
                    steps: KnownMessages["no-majority"].advice))
        }

        for status in evidence.statuses {
            guard let committed = status.index, let applied = status.appliedIndex, applied > 0 else { continue }
            guard committed > applied, committed - applied > Self.maxApplyBacklog else { continue }
            report(
                Finding(
                    "\(status.member) is far behind in applying its log",
                    about: [status.member],
                    explanation: "It has applied \(applied) of \(committed) committed entries. It's either catching up "
                        + "or blocked by a request or its disk.",
                    citations: [[status.event]],
                    basis: .inferred("The two indexes are normally close."),
                    missingEvidence: missingEvidence,
                    steps: [
                        .text("Check whether its applied index is rising:"),
                        .command("etcdctl endpoint status --cluster -w table"),
                    ],
                    fault: .applyBacklog))
        }
    }
}
