// HistoryLoader.swift: building a history from trace records that arrive in any order.
//
// A caller adds records from any number of files. Members may be interleaved, files may be out of order, and some
// records may be read twice. `finish` then turns them into a `CausalHistory`:
//
//     1  Group the events by boot (one process of one member) and sort each boot.      BootLayout.swift
//     2  Match the send event and the receive event of each message.                   MessageMatching.swift
//     3  Order the events so that causes come before their effects.                    CausalOrder.swift
//     4  If the traces span several clusters, give each a history of its own.          ClusterGrouping.swift
//     5  Deduce events that are missing from the traces, such as crashes,              UnrecordedEvents.swift
//        or everything done by a member that has no trace.                             InferredMembers.swift
//     6  If there were any, add them and build the history again.
//
// Clocks play no part in the causal order. Timestamps date the events, reveal that a trace ended early, and help to
// tell boots and clusters apart.
//
// COST     About 100 bytes per event while loading. The time is linear, except for sorting WAL writes and boots that
//          arrived out of order. See the benchmark `bench: a million events`.
// RULES    History-H1  Every stored record can be decoded again, because only records that were read without an
//                         error are stored.
//          History-H2  No input can make this code trap. People edit traces, and crashes cut them off.
// READ NEXT  CollectedRecords.swift

package import Bytes
import Identifiers
package import Trace

/// Which of a run's clusters to load.
package enum ClusterChoice: Hashable, Sendable {
    /// The one in use at the end. The rest go into its `otherHistories`.
    case latest
    /// Counting from 1. If there's no such cluster we load the latest, so the caller should check `cluster.number`.
    case number(Int)
    /// All boots together. That's only good for showing each member's state, since the clusters contradict each other.
    case all
}

/// Collects trace records and turns them into a `CausalHistory`.
package struct HistoryLoader: ~Copyable {
    package var cluster = ClusterChoice.latest
    /// Whether the run is over and the members recorded everything, as in a simulator scenario.
    package var isComplete = false
    /// Whether we're deliberately reading only part of the traces, so missing events are expected.
    package var isExcerpt = false
    /// The names of members that are known to be running. We don't take their silence for a crash.
    package var running: Set<String> = []
    /// The wall-clock time, in nanoseconds, at which exactly the members in `running` were running. Nil unless the
    /// members are on this machine and so share our clock.
    package var runningCheckedAt: Int64?

    /// The boots that went silent and were followed by a restart. They must have crashed, but we don't know when.
    var undatedCrashes: Set<TraceOrigin> = []
    /// The load requests that each member's outline has summarized, timed by its wall clock.
    var bulkRequests: [MemberID: [Interval<LoadRequest>]] = [:]
    private var records = CollectedRecords()
    private var bootNumbering = BootNumbering()
    private var clusters: [RunCluster] = []
    private var chosenCluster: RunCluster?

    package init() {}

    /// How many records have been added, including duplicates.
    package var count: Int { records.count }

    /// The problems found so far.
    package var problems: TraceProblems { records.problems }

    /// Decodes one line of a trace file and adds its record.
    package mutating func add(line: ByteView) throws(TraceLineError) {
        var record = try TraceRecord(line: line)
        bootNumbering.renumber(&record)
        add(record)
    }

    /// Adds a record. Its causes must be earlier events in the same boot, so any others are dropped as corrupt.
    package mutating func add(_ record: TraceRecord) {
        var record = record
        let invalidCause = record.causes.first { $0 >= record.sequence }
        if invalidCause != nil { record.causes.removeAll { $0 >= record.sequence } }
        records.append(record)

        if let invalidCause {
            records.noteProblem(at: Int32(records.count - 1)) { sequence in
                "the cause of event \(sequence) is \(invalidCause.rawValue), which is not earlier"
            }
        }
    }

    /// Reports a problem that the caller found, such as a line it couldn't decode.
    package mutating func note(_ problem: String) { records.problems.note(problem) }

    // MARK: - Building the history

    /// Builds the history from the added records, plus the events that can be deduced from them.
    package consuming func finish() -> CausalHistory {
        // Each build finds its problems anew. Going back to this list first avoids reporting them twice.
        let readingProblems = records.problems
        var combined = build()

        // We need a history to find the clusters, but from here on we look at one of them at a time.
        let grouping = ClusterGrouping(combined, records)
        clusters = ClusterBoundaries(grouping, in: combined, bulkRequests: bulkRequests).clusters
        chosenCluster = chooseCluster()
        guard let chosenCluster, clusters.count > 1 else {
            combined.clusters = clusters
            combined.cluster = chosenCluster
            return addingDeducedEvents(to: combined, readingProblems: readingProblems)
        }

        records.problems = readingProblems
        var chosen = history(of: chosenCluster, in: combined)
        for other in clusters where other.number != chosenCluster.number {
            let mayBeSource = other.number <= chosenCluster.source ?? 0
            guard mayBeSource || cluster == .latest else { continue }

            let otherHistory = history(of: other, in: combined)
            if mayBeSource { chosen.earlierHistories.append(otherHistory) }
            if cluster == .latest { chosen.otherHistories.append(otherHistory) }
        }
        return chosen
    }

    /// Builds the history of one of the clusters in `combined`, as if the traces had nothing else.
    private func history(of cluster: RunCluster, in combined: CausalHistory) -> CausalHistory {
        var loader = HistoryLoader()
        loader.isComplete = isComplete
        loader.isExcerpt = isExcerpt
        loader.running = runningMembers(of: cluster, in: combined)
        loader.runningCheckedAt = runningCheckedAt
        loader.records = records.keeping(cluster.boots)
        loader.clusters = clusters
        loader.chosenCluster = cluster

        let recorded = loader.build()
        return loader.addingDeducedEvents(to: recorded, readingProblems: records.problems)
    }

    private mutating func addingDeducedEvents(to recorded: CausalHistory, readingProblems: TraceProblems)
        -> CausalHistory
    {
        // Deducing missing events takes a finished history, so adding any means building it again.
        var history = recorded
        let addedRoles = addRoles(in: history)
        let addedCrashes = addCrashes(in: history)
        if addedRoles || addedCrashes {
            records.problems = readingProblems
            history = build()
        }

        // A member without a trace still shows up in the others' messages, which tell us much of what it did.
        let peers = Set(records.messages.map(\.peer))
        let untraced = peers.subtracting(history.boots.map(\.member)).subtracting([.none])
        if untraced.isEmpty { return history }
        let inferred = InferredMembers(untraced, in: history).records
        if inferred.isEmpty { return history }

        for record in inferred { add(record) }
        records.problems = readingProblems
        return build()
    }

    private func chooseCluster() -> RunCluster? {
        switch cluster {
        case .latest: clusters.latest
        case .number(let number): clusters.first { $0.number == number } ?? clusters.latest
        case .all: clusters.count > 1 ? nil : clusters.last
        }
    }

    /// A running member's name refers to its newest boot, which may be in another cluster.
    private func runningMembers(of cluster: RunCluster, in history: CausalHistory) -> Set<String> {
        running.filter { name in
            let boots = history.boots.indices.filter {
                history.firstPayload(MemberStarted.self, inBoot: $0)?.name == name
            }
            let newest = boots.max {
                history.wallTimes(ofBoot: $0).lowerBound < history.wallTimes(ofBoot: $1).lowerBound
            }
            return newest.map { cluster.boots.contains(history.boots[$0].origin) } ?? true
        }
    }

    /// Builds a history from exactly the records added so far.
    private mutating func build() -> CausalHistory {
        let layout = BootLayout(&records, isExcerpt: isExcerpt)
        let messages = MessageMatching(&records, layout: layout, isExcerpt: isExcerpt)

        var causalOrder = CausalOrder(boots: layout.boots, count: layout.count)
        messages.addDependencies(to: &causalOrder)
        let receivesInCycles = causalOrder.assignTimestamps()
        for event in receivesInCycles {
            records.noteProblem(at: layout.arrivals[event]) { sequence in
                "event \(sequence) received a message that it caused itself; its sending is ignored"
            }
        }

        // Copy the records into boot order, so that reading along a boot reads memory sequentially.
        var encoded = ByteBuffer(capacity: records.byteCount)
        var offsets: [Int] = [0]
        offsets.reserveCapacity(layout.count + 1)
        for arrival in layout.arrivals {
            encoded.append(records.bytes(at: arrival))
            offsets.append(encoded.count)
        }

        let times = validatedTimes(in: layout)
        let hasTimes = !times.isEmpty && !times.contains { $0 == nil }
        var history = CausalHistory(
            boots: layout.boots, order: causalOrder.sorted(), clusters: clusters, cluster: chosenCluster,
            problems: records.problems, truncatedMembers: messages.truncatedMembers,
            hasTimes: hasTimes, isComplete: isComplete, isExcerpt: isExcerpt,
            sequences: layout.sequences, kinds: layout.kinds, offsets: offsets, records: encoded.slice(),
            partners: messages.partners, dependencies: causalOrder.dependencies, lamport: causalOrder.timestamps,
            times: times, releases: messages.releases, transmissionsBySend: messages.transmissionsBySend,
            unrecordedSends: messages.unrecordedSends)
        analyze(&history)
        return history
    }

    /// Returns the timestamps in boot order, or an empty array if no event has one or any of them is implausible.
    private mutating func validatedTimes(in layout: BootLayout) -> [TraceTime?] {
        if records.times.isEmpty { return [] }
        let times = layout.arrivals.map { records.times[Int($0)] }
        guard let implausible = times.firstImplausible(in: layout.boots) else { return times }

        records.noteProblem(at: layout.arrivals[implausible]) { sequence in
            "the time of event \(sequence) is impossible, so all times are ignored"
        }
        return []
    }

    /// Fills in the history's derived properties. The order matters, since later steps use the results of earlier ones.
    private func analyze(_ history: inout CausalHistory) {
        history.eventsAfterGaps = history.findEventsAfterGaps()
        history.computeDisplayOrder(sharesClock: runningCheckedAt != nil)
        history.watchers = history.findWatchers()
        history.faults = history.findFaults()
        history.removals = history.findRemovals()
        history.roles = history.findRoles()
        history.symptoms = history.findSymptoms()
        history.gaps = history.findGaps()
        markUnexplainedEnds(in: &history)
        history.unfinishedBoots = Set(history.boots.indices.filter { mayHaveLostEnd(ofBoot: $0, in: history) })

        let newest = history.span.upperBound
        let bootsByMember = Dictionary(grouping: history.boots.indices) { history.boots[$0].member }
        for (member, boots) in bootsByMember {
            history.coverage[member] = Coverage(boots, in: history, newest: newest, isComplete: isComplete)
        }
    }
}
