// LatencyChecks.swift: why requests were slow, and which of them were innocent.
//
// "apply request took too long" names the requests that waited, and rarely the one that made them wait. "Likely from
// slow disk" is written for every late heartbeat, whatever delayed it. Neither is believed here. A cause must account
// for the time that was lost:
//
//     syncs of the log took as long as the delays                the disk
//     a large request or maintenance ran meanwhile               that work (BlockingOperationChecks.swift)
//     heartbeats were late, although the syncs were fast         the processor if often, a paused machine if once
//
// READ NEXT  BlockingOperationChecks.swift

import Evidence

extension Diagnosis {
    /// etcd warns at 100 ms, which a shared machine exceeds now and then. At 300 ms it also logs the client's call.
    static let slowRequestThreshold = 0.3
    /// The default election timeout. A member that is blocked for so long can lose its leadership.
    static let electionTimeout = 1.0

    /// How long the leader could not send, for each time that it happened. etcd reports only what exceeds 200 ms.
    private func stalledSeconds(_ heartbeats: [Fact]) -> Double {
        heartbeats.totalSeconds + 0.2 * Double(heartbeats.count)
    }

    /// The election that replaced this member, during these facts or, by default, up to ten seconds before.
    func replacementElection(of member: String, during facts: [Fact], since: Double? = nil) -> (
        story: String, clue: [Fact]
    ) {
        let start = since ?? (facts.first?.time ?? 0) - 10
        let end = facts.last?.time ?? 0
        guard
            let change = elections.first(where: {
                $0.oldLeader == member && $0.fact.time > start && $0.fact.time < end + 5
            })
        else { return ("", []) }
        return (
            " The others missed its heartbeats and elected \(change.newLeader) at \(change.fact.timeOfDay).",
            [change.fact]
        )
    }

    // MARK: Disks

    static let diskAdvice: [Advice] = [
        .text("Find out what else is using this disk, and give etcd a fast, dedicated one:"),
        .command("iostat -x 1; pidstat -d 1"),
    ]

    func findSlowDisks() {
        // One member's slow disk doesn't explain another's, so we collect them all before reporting any.
        let slowSyncs = unexplained(evidence[.slowFsync])
        let name = "etcd_disk_wal_fsync_duration_seconds"
        for member in evidence.members {
            let syncs = slowSyncs.of(member)
            let late = evidence[.lateHeartbeat].of(member).distinctDelays.lasting(0.05)
            let page = recentMetrics(of: member)
            let count = page?[name + "_count"] ?? 0
            let sum = page?[name + "_sum"] ?? 0
            let slow = count - (page?[name + "_bucket{le=\"0.128\"}"] ?? 0)
            // etcd asks that 99% of the syncs take less than 10 ms. Here, several and over 1% took ten times as long,
            // and the mean is twice that limit.
            let isMeasured = slow >= max(5, count / 100) && sum > 0.02 * count
            // A healthy cluster survives one sync of a second or two.
            let isLogged = syncs.totalSeconds >= (clusterOverview.isHealthy ? 2 : 1)
            // A sync also seems slow if the process is not running, but then much time is lost outside of syncs.
            let isEnough = max(sum, syncs.totalSeconds) >= stalledSeconds(late) / 2
            guard isLogged || isMeasured, isEnough || !clusterOverview.hasMemberList,
                processorHogs(on: member).isEmpty
            else { continue }
            let time =
                syncs.longest.map { "up to \($0.seconds.asDuration)" } ?? "\((sum / count).asDuration) on average"
            let (election, clue) = replacementElection(of: member, during: (syncs + late).sortedByTime)
            let role =
                !late.isEmpty || !clue.isEmpty
                ? " As the leader, it waits for its WAL before sending, so its heartbeats were late." + election
                : evidence.members.count > 1
                    ? " A slow follower delays only its own clients, as long as a majority is fast." : ""
            let measured = page?.cite(
                name + "_sum",
                as: "\(Int(slow)) of \(Int(count)) fsyncs took over 128 ms; total fsync time was \(sum.asDuration)")
            report(
                Finding(
                    "The disk on \(member) is slow", about: [member],
                    story: "Write-ahead log (WAL) fsyncs on \(member) took \(time)." + role,
                    innocent: "The network, the other members, and the slow requests, which only waited.",
                    clues: [
                        syncs, measured ?? [], late, clue,
                        evidence[.slowRequest].of(member).lasting(Self.slowRequestThreshold),
                    ],
                    .stated("The member times every fsync."), against: isEnough ? [] : late,
                    missing: syncs.count == 1 && !isMeasured ? ["a second slow fsync, or metrics"] : [],
                    steps: Self.diskAdvice
                        + (late.isEmpty || !clue.isEmpty
                            ? [] : [.text("Until then:"), .command("etcdctl \(endpointsFlag(member)) move-leader ID")]))
            )
        }
    }

    // MARK: Processors

    func findStalledLeaders() {
        for member in evidence.members where !isBlamed(member) {
            let heartbeats = unexplained(evidence[.lateHeartbeat].of(member)).distinctDelays.lasting(0.1).filter {
                !isPlanned($0.time)
            }
            let bursts = heartbeats.bursts(gap: 10)
            let hogs = processorHogs(on: member)
            guard let late = bursts.max(by: { $0.totalSeconds < $1.totalSeconds }), let worst = late.longest else {
                // A member that lost its leadership at once, or never had it, sent no late heartbeats.
                let waits = evidence[.slowRequest].of(member).lasting(Self.slowRequestThreshold)
                if !hogs.isEmpty, !waits.isEmpty || elections.contains(where: { $0.oldLeader == member }) {
                    reportStarvation(of: member, [], waits: waits, hogs: hogs)
                }
                continue
            }
            let waits = evidence[.slowRequest].between(late[0].time - 1, late[late.count - 1].time + 15).of(member)
            if late.count <= 2, hogs.isEmpty, worst.seconds >= 1.5 * Self.electionTimeout {
                reportPause(of: member, seconds: worst.seconds + 0.2, until: worst)
            } else if !hogs.isEmpty || (late.count >= 3 && stalledSeconds(late) >= 2 * Self.electionTimeout)
                || (worst.seconds >= 0.5 && waits.lasting(0.5).distinctDelays.count >= 3)
            {
                reportStarvation(of: member, late, waits: waits, hogs: hogs)
            }
        }
    }

    /// The lines of a process list in which another program takes more than half of a processor.
    private func processorHogs(on member: String) -> [Fact] {
        var column: Int?
        return evidence[.output].of(member).filter { line in
            let words = line.message.split(separator: " ")
            column = words.firstIndex(of: "%CPU") ?? column
            return !line.mentions(["etcd"])
                && column.flatMap { words.dropFirst($0).first }.flatMap { Double($0) } ?? 0 > 50
        }
    }

    private func reportStarvation(of member: String, _ late: [Fact], waits: [Fact], hogs: [Fact]) {
        let page = recentMetrics(of: member)
        let name = "etcd_disk_wal_fsync_duration_seconds_sum"
        let (election, clue) = replacementElection(of: member, during: (late + hogs).sortedByTime)
        // A write is applied in memory. It is slow only if it waits for a commit of the database, which is the disk.
        let isDisk = page == nil && hogs.isEmpty && waits.mentioning("put:").count >= max(3, late.count / 3)
        let stalls = late.first.map {
            "Starting at \($0.timeOfDay), \(member) sent its heartbeats late \(pluralized(late.count, "time")), stalling for "
                + "\(stalledSeconds(late).asDuration) in total."
        }
        let syncs = page?[name] ?? .infinity
        let disk = syncs < stalledSeconds(late) / 2 ? " Its fsyncs took only \(syncs.asDuration) in total." : ""
        report(
            Finding(
                isDisk
                    ? "The disk on \(member) is slow"
                    : "\(late.isEmpty ? "" : "The leader ")\(member) was starved of CPU"
                        + (page == nil && hogs.isEmpty ? ", or its disk is slow" : ""), about: [member],
                story: (stalls ?? "Another process was hogging the CPU on \(member).") + disk + election,
                innocent: "The network, the requests and the disk (\"likely from slow disk\" is only etcd's guess).",
                clues: [
                    late, page?.cite(name, as: "fsyncs took \((page?[name] ?? 0).asDuration) in total") ?? [], hogs,
                    clue,
                    waits,
                ],
                .inferred("The member stalled repeatedly."), against: isDisk ? [] : evidence[.slowFsync].of(member),
                missing: page == nil && hogs.isEmpty ? ["metrics to tell a slow disk from a busy CPU"] : [],
                steps: [
                    .text(
                        "Find out what is competing with etcd on this machine. Stop it or lower its priority, and reserve "
                            + "a CPU core for etcd:"),
                    .command("top -b -n 1 | head -n 15; cat /proc/pressure/cpu /proc/pressure/io"),
                ]))
    }

    func reportPause(of member: String, seconds: Double, until end: Fact) {
        let (election, clue) = replacementElection(of: member, during: [end], since: end.time - seconds - 1)
        report(
            Finding(
                "The machine running \(member) was paused for \(seconds.asDuration)", about: [member],
                story:
                    "The leader \(member) did nothing at all until \(end.timeOfDay), then carried on as if no time had "
                    + "passed. This happens when a virtual machine or container is paused, or during a VM migration."
                    + election,
                innocent: "The disk and the network, since nothing was slow before or after.", clues: [clue, [end]],
                .inferred(
                    "A partitioned member would have kept logging, but a single hung fsync also looks like a pause."),
                steps: pauseAdvice(at: end.time - seconds)))
    }

    func pauseAdvice(at time: Double) -> [Advice] {
        [
            .text("Look for a VM migration, a VM snapshot or swapping around that time:"),
            .command("journalctl -k --since @\(Int(time) - 60)"),
        ]
    }

    // MARK: Networks

    func findSlowNetwork() {
        let name = "etcd_network_peer_round_trip_time_seconds"
        // The heartbeat interval of 100 ms is meant to be about one round trip. etcd reports a moving average, which is
        // far too low in the first minutes, so half of that is enough if many requests were slow, too.
        let limit = unexplained(evidence[.slowRequest]).count >= 10 ? 0.05 : 0.1
        let links = evidence.members.compactMap(recentMetrics(of:)).flatMap { page in
            page.names(beginning: name + "_sum").compactMap { sum -> (ends: [String], seconds: Double, clue: [Fact])? in
                let id = sum.text(after: "\"", until: "\"") ?? ""
                let other = evidence.name(of: id)
                let mean = page[sum] / max(1, page["\(name)_count{To=\"\(id)\"}"])
                guard mean >= limit, !isBlamed(other), !isBlamed(page.member) else { return nil }
                return (
                    [page.member, other], mean, page.cite(sum, as: "a round trip to \(other) takes \(mean.asDuration)")
                )
            }
        }
        guard let worst = links.max(by: { $0.seconds < $1.seconds }) else { return }
        let shared = worst.ends.filter { end in links.allSatisfy { $0.ends.contains(end) } }
        report(
            Finding(
                "The network link to \((shared.isEmpty ? worst.ends : shared).asEnglishList) is slow", about: shared,
                story: "A round trip between \(worst.ends.asEnglishList) takes \(worst.seconds.asDuration) or more. "
                    + "Every write and every linearizable read needs one between the leader and a majority.",
                innocent: "The requests that took too long.", clues: links.map(\.clue) + [evidence[.slowReadIndex]],
                .inferred("The members measure round-trip time, but an overloaded peer also responds late."),
                steps: [
                    .text("Measure the latency. If it's expected, raise --heartbeat-interval and --election-timeout."),
                    .command("mtr \(evidence.peerURLs[worst.ends[1]]?.host.shellQuoted ?? "HOST")"),
                ]))
    }
}
