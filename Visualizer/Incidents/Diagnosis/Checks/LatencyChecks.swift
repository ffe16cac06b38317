// LatencyChecks.swift: telling a slow disk from a busy CPU, a paused machine or a slow network.
//
// etcd's latency warnings are misleading. "apply request took too long" names the requests that waited, and rarely the
// one they waited for. "likely from slow disk" appears for every late heartbeat, whatever delayed it. So we don't take
// either at face value, and look for a cause that accounts for the lost time:
//
//     write-ahead log (WAL) fsyncs account for the delays    the disk
//     a large request or maintenance ran at the time         that operation (BlockingOperationChecks.swift)
//     heartbeats were often late, despite fast fsyncs        CPU starvation
//     heartbeats were very late, but only once or twice      a paused machine
//     round trips between members are slow                   the network
//
// Most thresholds here are judgment calls. Lower ones would catch milder faults, but also flag the occasional hiccups
// of a healthy cluster. All durations are in seconds.
//
// READ NEXT  BlockingOperationChecks.swift

import Drawing
import Evidence

/// A member's fsync latency histogram. All zeros if we have no metrics for it.
private struct FsyncMetrics {
    private static let histogram = "etcd_disk_wal_fsync_duration_seconds"
    static let sumMetric = histogram + "_sum"

    let count: Double
    let totalSeconds: Double
    /// How many fsyncs took over 128 ms.
    let slowCount: Double
    private let scrape: MetricsScrape?

    init(_ scrape: MetricsScrape?) {
        count = scrape?[Self.histogram + "_count"] ?? 0
        totalSeconds = scrape?[Self.sumMetric] ?? 0
        slowCount = count - (scrape?[Self.histogram + "_bucket{le=\"0.128\"}"] ?? 0)
        self.scrape = scrape
    }

    /// etcd recommends that 99% of fsyncs take under 10 ms. We only call a disk slow if it misses that by far: at least
    /// 1% (and at least five) took over ten times as long, and the mean is over twice the limit.
    var showsSlowDisk: Bool {
        let minSlowCount = 5.0
        let maxMeanSeconds = 0.02
        return slowCount >= max(minSlowCount, count / 100) && totalSeconds > maxMeanSeconds * count
    }

    var citation: [LoggedEvent] {
        let summary =
            "\(Int(slowCount)) of \(Int(count)) fsyncs took over 128 ms; "
            + "total fsync time was \(totalSeconds.asDuration)"
        return scrape?.cite(Self.sumMetric, as: summary) ?? []
    }
}

/// A connection on which `member` measured slow round trips to `peer`.
private struct SlowLink {
    let member: String
    let peer: String
    let roundTripSeconds: Double
    let citation: [LoggedEvent]

    var ends: [String] { [member, peer] }
}

extension Diagnosis {
    /// A late heartbeat warning only reports how far the delay exceeded this allowance.
    private static let heartbeatAllowance = 0.2

    /// The total time for which the leader couldn't send, given one late heartbeat warning per stall.
    private func stalledSeconds(_ lateHeartbeats: [LoggedEvent]) -> Double {
        lateHeartbeats.totalSeconds + Self.heartbeatAllowance * Double(lateHeartbeats.count)
    }

    // MARK: - Disks

    static let diskAdvice: [Advice] = [
        .text("Find out what else is using this disk, and give etcd a fast, dedicated one:"),
        .command("iostat -x 1; pidstat -d 1"),
    ]

    /// Reports members whose logs or metrics show slow fsyncs.
    func findSlowDisks() {
        // A healthy cluster survives a single fsync of a second or two, so it takes more to report one there.
        let minLoggedSeconds = clusterOverview.isHealthy ? 2.0 : 1.0

        // One member's slow disk doesn't explain another's, so we collect all the warnings before reporting any.
        let allWarnings = unexplained(evidence[.slowFsync])
        for member in evidence.members {
            let slowFsyncs = allWarnings.of(member)
            let metrics = FsyncMetrics(recentMetrics(of: member))
            guard slowFsyncs.totalSeconds >= minLoggedSeconds || metrics.showsSlowDisk else { continue }
            reportDiskUnlessStarved(of: member, slowFsyncs: slowFsyncs, metrics: metrics)
        }
    }

    private func reportDiskUnlessStarved(of member: String, slowFsyncs: [LoggedEvent], metrics: FsyncMetrics) {
        let minHeartbeatDelay = 0.05
        let lateHeartbeats = evidence[.lateHeartbeat].of(member).distinctDelays.lasting(minHeartbeatDelay)

        // An fsync also looks slow if the process isn't getting CPU time, but then most of the time is lost elsewhere.
        // If we only have a log excerpt, without the member list, we report that as counterevidence instead.
        let explainsStalls = max(metrics.totalSeconds, slowFsyncs.totalSeconds) >= stalledSeconds(lateHeartbeats) / 2
        guard explainsStalls || !clusterOverview.hasMemberList, cpuHogs(on: member).isEmpty else { return }

        let worstLatency = slowFsyncs.longest.map { "up to \($0.seconds.asDuration)" }
        let latency = worstLatency ?? "\((metrics.totalSeconds / metrics.count).asDuration) on average"
        var explanation = "Write-ahead log (WAL) fsyncs on \(member) took \(latency)."
        var steps = Self.diskAdvice

        let election = replacementElection(of: member, during: (slowFsyncs + lateHeartbeats).sortedByTime)
        let wasLeader = !lateHeartbeats.isEmpty || election != nil
        if wasLeader {
            explanation += " As the leader, it waits for its WAL before sending, so its heartbeats were late."
            explanation += note(about: election)
            if election == nil {
                steps += [.text("Until then:"), .command("etcdctl \(endpointsFlag(member)) move-leader ID")]
            }
        } else if evidence.members.count > 1 {
            explanation += " A slow follower delays only its own clients, as long as a majority is fast."
        }

        let slowRequests = evidence[.slowRequest].of(member).lasting(Self.slowRequestThreshold)
        let mayBeOneOff = slowFsyncs.count == 1 && !metrics.showsSlowDisk
        report(
            Finding(
                "The disk on \(member) is slow",
                about: [member],
                explanation: explanation,
                notAtFault: "The network, the other members, and the slow requests, which only waited.",
                citations: [slowFsyncs, metrics.citation, lateHeartbeats, citation(election?.event), slowRequests],
                basis: .stated("The member times every fsync."),
                counterevidence: explainsStalls ? [] : lateHeartbeats,
                missingEvidence: mayBeOneOff ? ["a second slow fsync, or metrics"] : [],
                steps: steps,
                fault: .slowDisk))
    }

    // MARK: - CPU starvation and pauses

    /// How many delays it takes to count as a pattern rather than a one-off.
    private static let minRepeatedDelays = 3
    /// A one-off stall counts as a pause if it's comfortably long enough to trigger an election.
    private static let minPauseSeconds = 1.5 * electionTimeout
    /// How long after the last late heartbeat we still attribute slow requests to the stalls.
    private static let stallAftermathSeconds = 15.0

    private static let cpuAdvice: [Advice] = [
        .text(
            "Find out what is competing with etcd on this machine. Stop it or lower its priority, and reserve "
                + "a CPU core for etcd:"),
        .command("top -b -n 1 | head -n 15; cat /proc/pressure/cpu /proc/pressure/io"),
    ]

    /// Reports members that stalled when neither slow fsyncs nor an expensive operation explained it.
    func findStalledLeaders() {
        for member in evidence.members where !isBlamed(member) {
            let lateHeartbeats = worstBurstOfLateHeartbeats(from: member)
            let hogs = cpuHogs(on: member)
            guard let longestStall = lateHeartbeats.longest else {
                // A follower logs no late heartbeats, and neither does a leader that was replaced right away.
                let slowRequests = evidence[.slowRequest].of(member).lasting(Self.slowRequestThreshold)
                let wasAffected = !slowRequests.isEmpty || elections.contains { $0.oldLeader == member }
                if !hogs.isEmpty, wasAffected {
                    reportStarvation(of: member, lateHeartbeats: [], slowRequests: slowRequests, hogs: hogs)
                }
                continue
            }

            // One or two very long stalls suggest a pause. Repeated stalls or a competing process suggest starvation.
            let start = lateHeartbeats[0].time - 1
            let end = lateHeartbeats[lateHeartbeats.count - 1].time + Self.stallAftermathSeconds
            let slowRequests = evidence[.slowRequest].between(start, end).of(member)
            let isOneOff = lateHeartbeats.count < Self.minRepeatedDelays
            if isOneOff, hogs.isEmpty, longestStall.seconds >= Self.minPauseSeconds {
                reportPause(of: member, seconds: longestStall.seconds + Self.heartbeatAllowance, until: longestStall)
            } else if !hogs.isEmpty || showsRepeatedStalls(lateHeartbeats: lateHeartbeats, slowRequests: slowRequests) {
                reportStarvation(of: member, lateHeartbeats: lateHeartbeats, slowRequests: slowRequests, hogs: hogs)
            }
        }
    }

    /// The series of unexplained late heartbeats with the highest total delay. Empty if there are none.
    private func worstBurstOfLateHeartbeats(from member: String) -> [LoggedEvent] {
        let minDelay = 0.1
        let maxGapWithinBurst = 10.0
        let delays = unexplained(evidence[.lateHeartbeat].of(member)).distinctDelays.lasting(minDelay)
        let bursts = delays.filter { !isPlanned($0.time) }.bursts(gap: maxGapWithinBurst)
        return bursts.max { $0.totalSeconds < $1.totalSeconds } ?? []
    }

    private func showsRepeatedStalls(lateHeartbeats: [LoggedEvent], slowRequests: [LoggedEvent]) -> Bool {
        let minTotalStall = 2 * Self.electionTimeout
        if lateHeartbeats.count >= Self.minRepeatedDelays, stalledSeconds(lateHeartbeats) >= minTotalStall {
            return true
        }

        // One long heartbeat delay is enough if requests were held up that long on several occasions.
        let longDelay = 0.5
        guard !lateHeartbeats.lasting(longDelay).isEmpty else { return false }
        return slowRequests.lasting(longDelay).distinctDelays.count >= Self.minRepeatedDelays
    }

    /// The rows of a process list, such as top's, in which a program other than etcd uses over half a CPU core.
    private func cpuHogs(on member: String) -> [LoggedEvent] {
        let maxPercent = 50.0
        var hogs: [LoggedEvent] = []
        var cpuColumn: Int?
        for line in evidence[.output].of(member) {
            let columns = line.message.split(separator: " ")
            if let headerPosition = columns.firstIndex(of: "%CPU") { cpuColumn = headerPosition }
            guard let cpuColumn, cpuColumn < columns.count, let percent = Double(columns[cpuColumn]) else { continue }
            if percent > maxPercent, !line.mentions(["etcd"]) { hogs.append(line) }
        }
        return hogs
    }

    private func reportStarvation(
        of member: String, lateHeartbeats: [LoggedEvent], slowRequests: [LoggedEvent], hogs: [LoggedEvent]
    ) {
        let scrape = recentMetrics(of: member)
        let fsyncSeconds = scrape?[FsyncMetrics.sumMetric]
        let fsyncSummary = "fsyncs took \((fsyncSeconds ?? 0).asDuration) in total"
        let fsyncCitation = scrape?.cite(FsyncMetrics.sumMetric, as: fsyncSummary) ?? []

        // Without metrics or a process list, we can't rule out the disk. Slow puts point to it, because a put is
        // applied in memory unless it has to wait for a database commit. We require one for every three stalls.
        let mayBeDisk = scrape == nil && hogs.isEmpty
        let minSlowPuts = max(Self.minRepeatedDelays, lateHeartbeats.count / 3)
        let isDisk = mayBeDisk && slowRequests.mentioning("put:").count >= minSlowPuts

        let wasLeader = !lateHeartbeats.isEmpty
        let subject = wasLeader ? "The leader \(member)" : member
        let caveat = mayBeDisk ? ", or its disk is slow" : ""
        let stalls = describeStalls(of: member, lateHeartbeats: lateHeartbeats, fsyncSeconds: fsyncSeconds)
        let election = replacementElection(of: member, during: (lateHeartbeats + hogs).sortedByTime)
        report(
            Finding(
                isDisk ? "The disk on \(member) is slow" : "\(subject) was starved of CPU\(caveat)",
                about: [member],
                explanation: stalls + note(about: election),
                notAtFault: "The network, the requests and the disk (\"likely from slow disk\" is only etcd's guess).",
                citations: [lateHeartbeats, fsyncCitation, hogs, citation(election?.event), slowRequests],
                basis: .inferred("The member stalled repeatedly."),
                counterevidence: isDisk ? [] : evidence[.slowFsync].of(member),
                missingEvidence: mayBeDisk ? ["metrics to tell a slow disk from a busy CPU"] : [],
                steps: isDisk ? Self.diskAdvice : Self.cpuAdvice,
                fault: isDisk ? .slowDisk : .cpuStarvation(ofLeader: wasLeader, mayBeDisk: mayBeDisk)))
    }

    private func describeStalls(of member: String, lateHeartbeats: [LoggedEvent], fsyncSeconds: Double?) -> String {
        let totalStall = stalledSeconds(lateHeartbeats)
        var description: String
        if let first = lateHeartbeats.first {
            description =
                "Starting at \(first.timeOfDay), \(member) sent its heartbeats late "
                + "\(Typography.pluralized(lateHeartbeats.count, "time")), stalling for \(totalStall.asDuration) in total."
        } else {
            description = "Another process was hogging the CPU on \(member)."
        }
        if let fsyncSeconds, fsyncSeconds < totalStall / 2 {
            description += " Its fsyncs took only \(fsyncSeconds.asDuration) in total."
        }
        return description
    }

    /// Reports that a leader didn't run for `seconds`. `wakeUp` is the line that it logged on resuming.
    func reportPause(of member: String, seconds: Double, until wakeUp: LoggedEvent) {
        let start = wakeUp.time - seconds
        let election = replacementElection(of: member, during: [wakeUp], since: start - Self.electionTimeout)
        let explanation =
            "The leader \(member) did nothing at all until \(wakeUp.timeOfDay), then carried on as if no time had "
            + "passed. This happens when a virtual machine or container is paused, or during a VM migration."
        report(
            Finding(
                "The machine running \(member) was paused for \(seconds.asDuration)",
                about: [member],
                explanation: explanation + note(about: election),
                notAtFault: "The disk and the network, since nothing was slow before or after.",
                citations: [citation(election?.event), [wakeUp]],
                basis: .inferred(
                    "A partitioned member would have kept logging, but a single hung fsync also looks like a pause."),
                steps: pauseAdvice(at: start),
                fault: .pause(roundedDuration: seconds.asDuration)))
    }

    func pauseAdvice(at time: Double) -> [Advice] {
        let minuteBefore = Int(time) - 60
        return [
            .text("Look for a VM migration, a VM snapshot or swapping around that time:"),
            .command("journalctl -k --since @\(minuteBefore)"),
        ]
    }

    // MARK: - The network

    /// Reports high round-trip times between members, and blames the members that all the slow links have in common.
    func findSlowNetwork() {
        // The heartbeat interval is meant to be about one round trip. etcd reports a moving average, which is far too
        // low in the first few minutes, so we halve the threshold if many requests were slow too.
        let heartbeatInterval = 0.1
        let manySlowRequests = 10
        let wereRequestsSlow = unexplained(evidence[.slowRequest]).count >= manySlowRequests
        let links = slowLinks(threshold: wereRequestsSlow ? heartbeatInterval / 2 : heartbeatInterval)
        guard let slowest = links.max(by: { $0.roundTripSeconds < $1.roundTripSeconds }) else { return }

        let commonEnds = slowest.ends.filter { member in links.allSatisfy { $0.ends.contains(member) } }
        let suspects = commonEnds.isEmpty ? slowest.ends : commonEnds
        let roundTrip = slowest.roundTripSeconds.asDuration
        report(
            Finding(
                "The network link to \(suspects.asEnglishList) is slow",
                about: commonEnds,
                explanation: "A round trip between \(slowest.ends.asEnglishList) takes \(roundTrip) or more. "
                    + "Every write and every linearizable read needs one between the leader and a majority.",
                notAtFault: "The requests that took too long.",
                citations: links.map(\.citation) + [evidence[.slowReadIndex]],
                basis: .inferred("The members measure round-trip time, but an overloaded peer also responds late."),
                steps: [
                    .text("Measure the latency. If it's expected, raise --heartbeat-interval and --election-timeout."),
                    .command("mtr \(evidence.peerURLs[slowest.peer]?.host.shellQuoted ?? "HOST")"),
                ]))
    }

    /// The links whose mean round-trip time reaches `threshold`, unless we've already blamed either end.
    private func slowLinks(threshold: Double) -> [SlowLink] {
        let histogram = "etcd_network_peer_round_trip_time_seconds"
        var links: [SlowLink] = []
        for scrape in evidence.members.compactMap(recentMetrics(of:)) {
            // There's one series per peer, labeled with its ID.
            for sumMetric in scrape.names(beginning: histogram + "_sum") {
                let peerID = sumMetric.text(after: "\"", until: "\"") ?? ""
                let peer = evidence.name(of: peerID)
                let mean = scrape[sumMetric] / max(1, scrape["\(histogram)_count{To=\"\(peerID)\"}"])
                guard mean >= threshold, !isBlamed(peer), !isBlamed(scrape.member) else { continue }

                let citation = scrape.cite(sumMetric, as: "a round trip to \(peer) takes \(mean.asDuration)")
                links.append(SlowLink(member: scrape.member, peer: peer, roundTripSeconds: mean, citation: citation))
            }
        }
        return links
    }
}
