// ScriptedRuns.swift: test runs that force a student's Raft through a rare order of events.
//
// It takes thousands of random runs before a leader is deposed, gets reelected and then receives just the wrong reply
// from its first term. A script goes there directly. It assumes nothing about the program's design: it partitions and
// heals the network, and delivers whatever was sent. Scripts have no assertions of their own. The checks are the same
// as in any other run, so a script can't fail a correct program.
//
// Each script belongs to the stage where its bug first becomes possible, and is repeated in all later stages. Random
// runs also branch off from any of its steps (PrefixSearch.swift). The examiner's output calls scripts "stories".
//
// Members are numbered from 1, and the comments call them n1, n2 and so on. ScriptActions.swift defines the actions.
//
// READ NEXT  ScriptActions.swift

/// A script that drives a new cluster into a situation where a particular bug would show.
struct ScriptedRun {
    /// The first stage that runs this script.
    let stage: Stage
    /// How many voters the cluster starts with.
    var voters = 3
    let play: (StudentCluster) -> Void

    /// The scripts for a stage. Their order determines their seeds.
    static func all(upTo stage: Stage) -> [ScriptedRun] {
        let groups = [elections, logs, snapshots, reads, changes, clients, leaderChanges]
        return groups.joined().filter { $0.stage <= stage }
    }

    // MARK: - Elections

    private static var elections: [ScriptedRun] { [competingCandidates, duplicateVotes, higherTermInReplies] }

    /// Two candidates ask n3 for its vote in the same term. It must only grant one, even if it restarts in between.
    private static var competingCandidates: ScriptedRun {
        ScriptedRun(stage: .elections) { cluster in
            cluster.performAll(.timeout(1), .timeout(2))
            cluster.elect(1, by: [3], campaigns: 0)
            cluster.performAll(.deliverAll)
            cluster.crashIfPersistent(3)
            cluster.redeliver(to: 3, newestFirst: true)
            cluster.crashIfPersistent(1)
            cluster.redeliver(to: 1, 2, 3)
        }
    }

    /// Votes reach n1 twice, and again in later terms. Counting those would give it a majority it doesn't have.
    private static var duplicateVotes: ScriptedRun {
        ScriptedRun(stage: .elections, voters: 5) { cluster in
            cluster.elect(1, by: [2], campaigns: 1)
            cluster.redeliver(to: 1)
            cluster.elect(1, by: [3], campaigns: 1)
            cluster.redeliver(to: 1)
            cluster.establishLeader(5, followers: [2, 3, 4])
            cluster.redeliver(to: 2, 3, 4, 1, 5)
        }
    }

    /// n1 only learns of a higher term from replies, first as a leader and then as a candidate. It must step down.
    private static var higherTermInReplies: ScriptedRun {
        ScriptedRun(stage: .elections) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.establishLeader(2, followers: [3])
            cluster.performAll(
                .partition([]), .heartbeat(1), .deliverAll, .partition([3]), .timeout(3), .timeout(3), .timeout(3))
            cluster.performAll(.deliverAll, .partition([]), .timeout(1), .deliverAll)
            cluster.redeliver(to: 1, 2, 3)
        }
    }

    // MARK: - Replication and log repair

    private static var logs: [ScriptedRun] {
        [duplicateAppends, oldEntriesReachMajority, longerButOlderLog, repliesFromEarlierTerm]
    }

    /// n2's repeated acknowledgements must only count once. Then old appends arrive after newer ones, and must not
    /// truncate the followers' logs.
    private static var duplicateAppends: ScriptedRun {
        ScriptedRun(stage: .replication, voters: 5) { cluster in
            cluster.establishLeader(1, followers: [2, 3, 4, 5])
            cluster.put(count: 3, at: 1, reaching: [2])
            cluster.redeliver(to: 2, 1)
            cluster.put(count: 2, at: 1, reaching: [2, 3])
            cluster.redeliver(to: 4, 3, 1, newestFirst: true)
        }
    }

    /// Figure 8 of the paper: a reelected leader copies entries from its old term to a majority, perhaps a few at a
    /// time. That alone doesn't commit them, since n3 could still win and overwrite them.
    private static var oldEntriesReachMajority: ScriptedRun {
        ScriptedRun(stage: .repair) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.put(count: 5, at: 1, reaching: [])
            cluster.elect(3, by: [2])
            cluster.establishLeader(1, followers: [2])
            cluster.exposeStateMachine(3)
        }
    }

    /// n1 has the longest log, but the others end in a newer term. It must lose the election and have its log repaired.
    private static var longerButOlderLog: ScriptedRun {
        ScriptedRun(stage: .repair) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.put(count: 4, at: 1, reaching: [])
            cluster.establishLeader(2, followers: [3])
            cluster.put(count: 2, at: 2, reaching: [3])
            cluster.elect(1, by: [3])
            cluster.establishLeader(3, followers: [2])
            cluster.exposeStateMachine(3)
            cluster.redeliver(to: 1, newestFirst: true)
            cluster.exposeStateMachine(1)
        }
    }

    /// n1's entries are overwritten and it's reelected. It must not count acknowledgements of the old entries toward
    /// the new ones at the same indexes.
    private static var repliesFromEarlierTerm: ScriptedRun {
        ScriptedRun(stage: .repair, voters: 5) { cluster in
            cluster.establishLeader(1, followers: [2, 3, 4, 5])
            cluster.put(count: 5, at: 1, reaching: [2])
            cluster.establishLeader(3, followers: [4, 5])
            cluster.put(count: 1, at: 3, reaching: [1, 4, 5])
            cluster.elect(1, by: [4, 5])
            cluster.put(count: 2, at: 1, reaching: [4])
            cluster.redeliver(to: 1, 2)
        }
    }

    // MARK: - Snapshots

    private static var snapshots: [ScriptedRun] {
        [
            duplicateSnapshot(hasNewerSnapshot: false),
            appendsOvertakeSnapshot(appliesEntries: false),
            snapshotReplacesLongerLog(restarts: false),
            duplicateSnapshot(hasNewerSnapshot: true),
            appendsOvertakeSnapshot(appliesEntries: true),
            snapshotReplacesLongerLog(restarts: true),
        ]
    }

    /// A snapshot reaches n3 again after it has applied later entries, or even taken a newer snapshot. It must not roll
    /// back.
    private static func duplicateSnapshot(hasNewerSnapshot: Bool) -> ScriptedRun {
        ScriptedRun(stage: .snapshots) { cluster in
            cluster.catchUpBySnapshot(3)
            cluster.put(count: 3, at: 1, reaching: [2, 3])
            if hasNewerSnapshot { cluster.performAll(.compact(3), .crash(3)) }
            cluster.redeliver(to: 3, only: .snapshot)
            cluster.put(count: 1, at: 1, reaching: [2, 3])
            cluster.redeliver(to: 3)
            cluster.exposeStateMachine(3)
        }
    }

    /// Delayed appends reach n3 before a snapshot does. By then it has acknowledged later entries, or even applied
    /// them, and has to keep them.
    private static func appendsOvertakeSnapshot(appliesEntries: Bool) -> ScriptedRun {
        ScriptedRun(stage: .snapshots) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.partition([3]), .request(.put("a"), at: 1), .request(.put("b"), at: 1))
            cluster.deliver(until: { cluster.checker.clients.requests.first?.ok == true })
            cluster.performAll(.compact(1), .heartbeat(1), .holdMessages)
            cluster.redeliver(to: 3, only: .append)
            if appliesEntries {
                cluster.performAll(.deliverAll)
                cluster.put(count: 3, at: 1, reaching: [2, 3])
            }
            cluster.redeliver(to: 3, only: .snapshot)
            cluster.performAll(appliesEntries ? .heartbeat(1) : .timeout(3), .deliverAll)
            cluster.exposeStateMachine(3)
        }
    }

    /// A snapshot replaces n3's longer log from an old term. Its sender is then deposed, and the snapshot arrives
    /// again.
    private static func snapshotReplacesLongerLog(restarts: Bool) -> ScriptedRun {
        ScriptedRun(stage: .snapshots) { cluster in
            cluster.establishLeader(3, followers: [1, 2])
            cluster.put(count: 6, at: 3, reaching: [])
            cluster.catchUpBySnapshot(3, untilSnapshot: true)
            cluster.performAll(restarts ? .crash(3) : .timeout(3))
            cluster.exposeStateMachine(3)
            cluster.redeliver(to: 3, 2)
        }
    }

    // MARK: - Reads

    private static var reads: [ScriptedRun] {
        [
            staleReadConfirmations(restarts: false),
            readOnNewLeader(holdsFirstAppends: false),
            overlappingReads(voters: 3),
            staleReadConfirmations(restarts: true),
            readOnNewLeader(holdsFirstAppends: true),
            overlappingReads(voters: 5),
        ]
    }

    /// n1 gets a read after it's been replaced. The replies that confirmed its earlier reads arrive again, including
    /// those from before its last election, and must not confirm this one.
    private static func staleReadConfirmations(restarts: Bool) -> ScriptedRun {
        ScriptedRun(stage: .reads) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            for _ in 0..<4 { cluster.performAll(.request(.get("a"), at: 1), .deliverAll) }
            if restarts { cluster.performAll(.crash(1)) } else { cluster.establishLeader(2, followers: [1, 3]) }
            cluster.establishLeader(1, followers: [2, 3])
            cluster.redeliver(to: 2, 3)
            cluster.performAll(.request(.get("a"), at: 1), .deliverAll)
            cluster.establishLeader(2, followers: [3])
            cluster.put(count: 1, at: 2, reaching: [3])
            cluster.performAll(.request(.get("a"), at: 1), .partition([]))
            cluster.redeliver(to: 1)
        }
    }

    /// n2 takes over without knowing that a put is committed. A follower that lacks the put confirms n2's leadership,
    /// but answering the read at that point would return a stale value.
    private static func readOnNewLeader(holdsFirstAppends: Bool) -> ScriptedRun {
        ScriptedRun(stage: .reads) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.partition([3]), .request(.put("a"), at: 1))
            cluster.deliver(until: { cluster.checker.clients.requests.last?.ok == true })
            cluster.elect(2, by: [3])
            if holdsFirstAppends { cluster.performAll(.holdMessages) }
            cluster.performAll(.request(.get("a"), at: 2), .heartbeat(2))
            cluster.deliver()
        }
    }

    /// A second get arrives while confirmations for the first are in flight. They're too old to confirm the second.
    private static func overlappingReads(voters: Int) -> ScriptedRun {
        ScriptedRun(stage: .reads, voters: voters) { cluster in
            cluster.establishLeader(1, followers: Array(cluster.ids.dropFirst()))
            cluster.performAll(.request(.get("a"), at: 1))
            cluster.deliver(until: { cluster.sent.last?.to == 1 })
            cluster.performAll(.request(.get("a"), at: 1))
            cluster.redeliver(to: 1)
        }
    }

    // MARK: - Membership changes

    private static var changes: [ScriptedRun] {
        [changesOnNewLeader, leaderRemovesItself, compactionDuringChange, removedMemberReplies, changeFromSnapshot]
    }

    /// A leader is asked for a change right after its election, and for another before the first can commit.
    private static var changesOnNewLeader: ScriptedRun {
        afterAddingAndRemovingMember { cluster in
            cluster.elect(2, by: [3])
            cluster.performAll(.request(.addOrRemove(4), at: 2), .request(.addOrRemove(1), at: 2), .deliverAll)
            cluster.performAll(.request(.addOrRemove(3), at: 2), .request(.addOrRemove(4), at: 2))
        }
    }

    /// The leader removes itself, and at first only one follower receives that entry.
    private static var leaderRemovesItself: ScriptedRun {
        afterAddingAndRemovingMember { cluster in
            cluster.performAll(
                .partition([1, 2]), .request(.addOrRemove(1), at: 1), .deliverAll, .partition([]), .heartbeat(1),
                .deliverAll)
            cluster.performAll(.request(.put("a"), at: 1), .deliverAll, .timeout(1), .deliverAll)
        }
    }

    /// n1 takes a snapshot while its log holds an uncommitted change, which is later overwritten. The change must not
    /// survive in the snapshot.
    private static var compactionDuringChange: ScriptedRun {
        afterAddingAndRemovingMember { cluster in
            cluster.performAll(.partition([1]), .request(.addOrRemove(3), at: 1), .deliverAll, .compact(1))
            cluster.establishLeader(2, followers: [3])
            cluster.put(count: 1, at: 2, reaching: [1, 3])
            cluster.establishLeader(1, followers: [3])
            cluster.put(count: 1, at: 1, reaching: [3])
            cluster.performAll(.compact(1), .crash(1), .crash(2))
        }
    }

    /// n4 has been removed, so its votes and acknowledgements must not count toward a quorum.
    private static var removedMemberReplies: ScriptedRun {
        afterAddingAndRemovingMember { cluster in
            cluster.put(count: 1, at: 1, reaching: [4])
            cluster.redeliver(to: 4, 1)
            cluster.elect(4, by: [2])
            cluster.elect(2, by: [4])
        }
    }

    /// n4 rejoins. n3 has to learn that from a snapshot, and n2 has to recover it from its disk.
    private static var changeFromSnapshot: ScriptedRun {
        afterAddingAndRemovingMember { cluster in
            cluster.performAll(.partition([3]), .request(.addOrRemove(4), at: 1), .deliverAll)
            cluster.catchUpBySnapshot(3, from: [2, 4])
            cluster.performAll(.crash(2))
            cluster.establishLeader(2, followers: [3])
            cluster.establishLeader(3, followers: [2])
        }
    }

    /// Builds a script in which leader n1 adds n4 and removes it again before `ending` runs.
    private static func afterAddingAndRemovingMember(_ ending: @escaping (StudentCluster) -> Void) -> ScriptedRun {
        ScriptedRun(stage: .membership) { cluster in
            // The removal shows whether the program uses a change before it is committed (QuorumChecks.swift).
            cluster.establishLeader(1, followers: [2, 3, 4])
            cluster.performAll(.request(.addOrRemove(4), at: 1), .deliverAll, .heartbeat(1), .deliverAll)
            cluster.performAll(.partition([1, 2]), .request(.addOrRemove(4), at: 1), .deliverAll)
            cluster.put(count: 1, at: 1, reaching: [2, 3, 4])
            ending(cluster)
        }
    }

    // MARK: - Watches and retries

    private static var clients: [ScriptedRun] {
        [watchAcrossSnapshot, duplicatePuts, retryAfterSnapshot(restarts: false), retryAfterSnapshot(restarts: true)]
    }

    /// The changes that n3's watches are waiting for arrive in a snapshot instead of as log entries.
    private static var watchAcrossSnapshot: ScriptedRun {
        ScriptedRun(stage: .store) { cluster in
            cluster.performAll(.request(.watch("a", back: 1), at: 3), .request(.watch("b", back: 1), at: 3))
            cluster.catchUpBySnapshot(3)
            cluster.performAll(.request(.watch("a", back: 3), at: 3))
            cluster.exposeStateMachine(3)
            cluster.performAll(.request(.get("a", back: 4), at: 3), .deliverAll)
        }
    }

    /// A put and its retry are both in the log before either is applied, and another retry follows the client's next
    /// put. The put must only take effect once.
    private static var duplicatePuts: ScriptedRun {
        ScriptedRun(stage: .retries) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.request(.put("a"), at: 1), .request(.retryPut(back: 1), at: 1), .deliverAll)
            cluster.performAll(
                .request(.put("a"), at: 1), .deliverAll, .request(.retryPut(back: 2), at: 1), .deliverAll)
            cluster.performAll(.request(.put("a"), at: 1), .request(.put("a"), at: 1), .deliverAll)
            cluster.performAll(.request(.retryPut(back: 2), at: 1), .deliverAll)
            cluster.exposeStateMachine(2)
        }
    }

    /// A new leader has to recognize a retry, although it only knows the original put from a snapshot.
    private static func retryAfterSnapshot(restarts: Bool) -> ScriptedRun {
        ScriptedRun(stage: .retries) { cluster in
            cluster.catchUpBySnapshot(3)
            if restarts { cluster.performAll(.crash(3)) }
            cluster.establishLeader(3, followers: [1, 2])
            cluster.performAll(.request(.retryPut(back: 1), at: 3), .deliverAll)
            cluster.exposeStateMachine(3)
        }
    }
}
