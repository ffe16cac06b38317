// WholeRun.swift: joining the clusters of a run, so that one timeline can show them all.
//
// Each cluster has a history of its own, because a new cluster reuses the old one's terms and revisions. But to an
// operator, a restore is something that happened to n1, n2 and n3. So we give each name a track, which shows whichever
// cluster's member last ran under that name. Member IDs are no help here, since a restore may change or repeat them.
//
//     n1      [ cluster 1 ][ down     ][ cluster 2                 ]
//     n2      [ cluster 1   ][ down     ][ cluster 2               ]
//     n1(3)                                    [ cluster 3 ][ down ]     a drill, whose name was already in use
//     writes               |-- outage ----|
//
// We can only find the outage after joining. On its own, the old cluster ends with an ordinary shutdown, and the new
// one begins with an ordinary election. Clusters exchange no messages, so all this relies on their wall clocks.
//
// SHOWN BY   test_several_clusters.py
// READ NEXT  HistoryLoader.swift

package import Identifiers

/// The states of all of a run's members over time, across its clusters.
package struct WholeRun {
    /// The members that share a row of the timeline.
    package struct Track: Hashable {
        /// Nil if the traces have no name for the member.
        package let name: String?
        /// Set if the name isn't enough to tell the member from another in its cluster.
        package var member: MemberID?
        /// Set if another cluster was using this cluster's names at the same time.
        package var cluster: Int?
    }

    package struct Cluster {
        package let summary: RunSummary
        /// The summary's cluster states, continued to the end of the whole run.
        package fileprivate(set) var clusterStates: [Interval<ClusterState>]
        /// Stands in for each member's ID in the whole run's cluster states.
        package fileprivate(set) var trackIDs: [MemberID: MemberID] = [:]
        /// `Int64.max` if it never had a leader.
        fileprivate let firstLeaderMoment: Int64

        package var history: CausalHistory { summary.history }
        package var number: Int { history.cluster?.number ?? 1 }
        package var start: Int64 { history.span.lowerBound }
        /// The periods in which any of its members was running.
        package var activePeriods: [Interval<Bool>] {
            clusterStates.periods { $0.members.values.contains(where: \.isUp) }
        }
    }

    /// Oldest first.
    package private(set) var clusters: [Cluster]
    package private(set) var tracks: [MemberID: Track] = [:]
    /// With several clusters, these are keyed by track. A single cluster's states stay as they are, and have no tracks.
    package private(set) var clusterStates: [Interval<ClusterState>] = []

    /// With `separatesReplacements`, a member that was removed and added again gets a second track.
    package init(_ history: CausalHistory, separatesReplacements: Bool) {
        clusters = history.wholeRun.map { history in
            let summary = RunSummary(history)
            let firstLed = summary.clusterStates.first { $0.value.newestLeader != nil }
            return Cluster(
                summary: summary, clusterStates: summary.clusterStates, firstLeaderMoment: firstLed?.start ?? .max)
        }
        guard clusters.count > 1 else {
            clusterStates = clusters[0].clusterStates
            return
        }

        let end = clusters.compactMap(\.clusterStates.last?.end).max() ?? 0
        for index in clusters.indices {
            clusters[index].clusterStates = clusterStates(of: index, until: end)
            assignTracks(to: index, separatesReplacements: separatesReplacements)
        }
        clusterStates = joinedStates(until: end)
    }

    // MARK: - After a cluster's last event

    /// If all of a cluster's members are killed at once, nobody is left to notice. Its history then ends with everyone
    /// running, and only the rest of the run shows that they weren't.
    private func clusterStates(of index: Int, until end: Int64) -> [Interval<ClusterState>] {
        let cluster = clusters[index]
        let lastEvent = cluster.history.span.upperBound
        var clusterStates = cluster.clusterStates
        guard var final = clusterStates.last?.value else { return clusterStates }
        clusterStates[clusterStates.count - 1].end = end
        guard hasEnded(index) else { return clusterStates }

        let laterNames = Set(clusters.dropFirst(index + 1).flatMap(\.history.names.values))
        for (member, state) in final.members where state.isUp {
            let isNameReused = cluster.history.names[member].map(laterNames.contains) == true
            let isKnown = !state.isInferred && cluster.history.cluster?.mayRunUnseen != true
            final.members[member] = MemberState(!isKnown ? .unknown : isNameReused ? .crashed : .silent)
        }

        // Members without a trace may have carried on, so we only claim an outage if we saw them all.
        final.leader = nil
        if !final.hasUnknownMember { final.outage = .noQuorum }
        clusterStates[clusterStates.count - 1].end = max(lastEvent, clusterStates[clusterStates.count - 1].start)
        return clusterStates + [Interval(clusterStates[clusterStates.count - 1].end, end, final)]
    }

    /// Whether the run clearly goes on without a cluster, as opposed to its traces being a little behind.
    private func hasEnded(_ index: Int) -> Bool {
        let lastEvent = clusters[index].history.span.upperBound
        return clusters.indices.contains { other in
            let span = clusters[other].history.span
            let beganAfterward = other > index && span.lowerBound > lastEvent - RunCluster.timeTolerance
            return beganAfterward || span.upperBound - lastEvent > RunCluster.endTolerance
        }
    }

    // MARK: - Tracks

    private mutating func assignTracks(to index: Int, separatesReplacements: Bool) {
        let cluster = clusters[index]
        let names = cluster.history.names
        let members = Set(cluster.clusterStates.flatMap(\.value.members.keys) + cluster.history.members).sorted()

        // If one name is taken, the whole cluster moves, so that its members stay next to each other.
        let isDisplaced = members.contains { member in
            clusters[..<index].contains { $0.hasNamesake(runningWith: member, of: cluster) }
        }
        for member in members {
            var track = Track(name: names[member], cluster: isDisplaced ? cluster.number : nil)
            let hasNamesake = members.contains { $0 != member && names[$0] == track.name }
            let isSeparate = separatesReplacements ? hasNamesake : cluster.hasNamesake(runningWith: member, of: cluster)
            if isSeparate || track.name == nil { track.member = member }

            let id = tracks.first { $0.value == track }?.key ?? MemberID(rawValue: UInt64(tracks.count + 1))
            tracks[id] = track
            clusters[index].trackIDs[member] = id
        }
    }

    // MARK: - Joining the cluster states

    private func joinedStates(until end: Int64) -> [Interval<ClusterState>] {
        let starts = Set(clusters.flatMap { $0.clusterStates.map(\.start) }).sorted()
        var occupants: [MemberID: Occupant] = [:]
        var joined: [Interval<ClusterState>] = []
        for (start, end) in zip(starts, starts.dropFirst() + [end]) {
            for cluster in clusters where cluster.start <= start {
                cluster.occupyTracks(&occupants, in: cluster.clusterStates.clusterState(at: start))
            }
            var clusterState = ClusterState()
            clusterState.members = occupants.mapValues(\.state)

            // Writes are available if any cluster accepts them.
            let candidates = clustersForClients(at: start).map {
                (cluster: $0, clusterState: $0.clusterStates.clusterState(at: start))
            }
            let withQuorum = candidates.filter { $0.clusterState.outage != .noQuorum }
            if let best = withQuorum.last(where: { !$0.clusterState.isOutage }) ?? withQuorum.last {
                clusterState.outage = best.clusterState.outage
                clusterState.leader = best.clusterState.leader.flatMap { best.cluster.trackIDs[$0] }
            } else {
                clusterState.outage = .noQuorum
            }
            joined.append(Interval(start, end, clusterState))
        }
        return joined.joined { $0 }
    }

    /// The clusters that clients may have been using at a moment. A new one counts from its first election on, and a
    /// drill never does.
    private func clustersForClients(at moment: Int64) -> [Cluster] {
        let established = clusters.filter { cluster in
            let isDrill = cluster.history.cluster?.isBesideOldCluster == true
            return !isDrill && (cluster.number == 1 || cluster.firstLeaderMoment <= moment)
        }

        // If we merely lost sight of a cluster, we give it the benefit of the doubt until another has taken over.
        return established.filter { cluster in
            cluster.clusterStates.clusterState(at: moment).leader != nil || moment < cluster.history.span.upperBound
                || cluster.number == established.last?.number
        }
    }
}

/// The member that a track is showing.
private struct Occupant {
    let member: MemberID
    let state: MemberState
}

extension WholeRun.Cluster {
    /// Whether one of our members ran at the same time as a different one with the same name.
    fileprivate func hasNamesake(runningWith member: MemberID, of other: Self) -> Bool {
        guard let name = other.history.names[member] else { return false }
        let namesakes = history.names.filter { $0.value == name && ($0.key != member || number != other.number) }
        let otherPeriods = other.clusterStates.periods { $0.members[member]?.isTraced == true }
        return namesakes.keys.contains { namesake in
            clusterStates.periods { $0.members[namesake]?.isTraced == true }.contains { period in
                otherPeriods.contains {
                    min($0.end, period.end) - max($0.start, period.start) > RunCluster.timeTolerance
                }
            }
        }
    }

    /// Updates the tracks that show our members. A member takes over a track by running while its occupant doesn't.
    fileprivate func occupyTracks(_ occupants: inout [MemberID: Occupant], in clusterState: ClusterState) {
        for (member, ownState) in clusterState.members.sorted(by: { $0.key < $1.key }) {
            guard let track = trackIDs[member] else { continue }
            if let occupant = occupants[track], occupant.member != member || occupant.state.cluster != number {
                let isOccupantRunning = occupant.state.isTraced || (occupant.state.isUp && ownState.isInferred)
                guard ownState.isUp, !isOccupantRunning else { continue }
            }

            var state = ownState
            state.cluster = number
            state.leader = trackIDs[state.leader] ?? .none
            state.unreachable = state.unreachable.compactMap { trackIDs[$0] }
            occupants[track] = Occupant(member: member, state: state)
        }
    }
}
