// CodeSite.swift: the places in the server's source that decide what a diagram shows.
//
// A step such as "n2 refused n1" leads to a function, and usually to the line that produced this outcome. That's
// rarely where the event was recorded: `receiveVoteRequest` records a refusal, but `grantsVote` decides it.
//
// CodeFinder.swift works out each step's site. The diagrams then look up its source (CodeLocations.swift).
//
// RULES      History-C1  A site's function ran for every step that leads to it, and so did its line. If the traces
//                           don't say which line it was, the site has none.
// SHOWN BY   CodeTests
// READ NEXT  CodeFinder.swift

/// A function in the server, and possibly one of its lines. The browser's stories refer to these by name.
package enum CodeSite: String, CaseIterable, Sendable {
    // An election.
    case hearsLeader, followsLeader, learnsLeader, forgetsLeader, timesOut
    case startsPreVote, requestsPreVotes, campaignsOnRequest, campaigns, requestsVotes, countsVotes, loses, wins
    case grantsVote, hasNoVoteLeft, hasNewerLog, refusesVote, ignoresCandidate, answersCandidate, waitsForVoteFsync
    case rejectsOldTerm, seesCandidatesTerm, seesLeadersTerm, seesLaterTerm
    case losesQuorum, noticesHungDisk, yieldsToSuccessor, yieldsWithoutSuccessor, leavesAfterRemoval, transfers
    case changesMembership

    // Replication.
    case forwardsProposal, appendsProposal, appendsFirstEntry, sendsAppend, sendsSnapshot, sendsHeartbeats
    case handlesAppend, rejectsAppend, acceptsAppend, acknowledgesAppend, truncates, restoresSnapshot
    case answersHeartbeat, learnsCommitFromAppend, learnsCommitFromHeartbeat, commits
    case startsFsync, fsyncs, finishesFsync

    // A client's request.
    case admitsRequest, admitsPut, rejectsPut, admitsDelete, admitsTxn, admitsCompaction
    case admitsRead, queuesRead, readsAtOnce, deniesRead
    case appliesEntry, refusesEntry, acknowledgesWrite, reportsRefusal, timesOutWrite, writesDatabase
    case forwardsRead, startsReadRound, confirmsReadRound, sendsReadIndex, skipsReadIndex, learnsReadIndex
    case releasesRead, failsRead, servesRead, scansKeys

    // What a request is waiting for.
    case writeAwaitsLeader, writeAwaitsFsync, writeAwaitsQuorum, readAwaitsLeader, readAwaitsQuorum

    // The key-value store.
    case addsVersion, addsTombstone, runsTxn, compacts, expiresLease, revokesLease
    case choosesRevision, rejectsCompactedRead, rejectsFutureRead

    /// Whether a request has got no further than this.
    package var isWaiting: Bool {
        [.writeAwaitsLeader, .writeAwaitsFsync, .writeAwaitsQuorum, .readAwaitsLeader, .readAwaitsQuorum].contains(self)
    }
}
