// CodeLocations.swift: where each site (CodeSite.swift) is in the server's source.
//
// The server has no markers for this. We name a function as the book's excerpts do, and a line by how it begins, so
// editing the code around them only takes a refresh. If a site's function is new, give it a block in ServerCode.md.
//
//     CodeSite --ServerCode.md--> ServerFunction --CodeTour--> text, image
//                                        '-------CodeRows.swift--> the page's code pane
//
// READ NEXT  ServerFunction.swift

package import History

extension CodeSite {
    /// The function's name in ServerCode.md, and how the line to highlight begins.
    package var location: (function: String, line: String?) {
        switch self {
        case .hearsLeader: ("Raft.follow", "electionElapsed = 0")
        case .followsLeader: ("Raft.follow", "becomeFollower(")
        case .learnsLeader: ("Raft.follow", "if leader != message.from")
        case .forgetsLeader: ("Raft.forgetLeader", "noteLeader(.none)")
        case .timesOut: ("Raft.tickAsFollower", "guard electionElapsed >= timeout")
        case .startsPreVote: ("Raft.campaign", "becomePreCandidate()")
        case .requestsPreVotes: ("Raft.campaign", "if role == .preCandidate")
        case .campaignsOnRequest: ("Raft.campaign", "guard options.preVote, !isTransfer")
        case .campaigns: ("Raft.startElection", "becomeCandidate()")
        case .requestsVotes: ("Raft.startElection", "requestVotes(")
        case .countsVotes: ("Raft.countVote", "switch quorumResult(")
        case .loses: ("Raft.countVote", "case .lost:")
        case .wins: ("Raft.countVote", "if role == .preCandidate")
        case .grantsVote: ("Raft.grantsVote", "return true")
        case .hasNoVoteLeft: ("Raft.grantsVote", "guard isFree")
        case .hasNewerLog: ("Raft.grantsVote", "guard candidatesLast.isAtLeastAsRecent")
        case .refusesVote: ("Raft.grantsVote", nil)
        case .ignoresCandidate: ("Raft.adoptTerm", "if hasLeader,")
        case .answersCandidate: ("Raft.receiveVoteRequest", "send(isReal")
        case .waitsForVoteFsync: ("Raft.send", "output.effects.append(.sendDeferred(")
        case .rejectsOldTerm: ("Raft.handle", "return rejectOldTerm(")
        case .seesCandidatesTerm: ("Raft.adoptTerm", "if message.type == .vote")
        case .seesLeadersTerm: ("Raft.adoptTerm", "becomeFollower(in: message.term, of: message.from)")
        case .seesLaterTerm: ("Raft.adoptTerm", "becomeFollower(in: message.term, of: .none)")
        case .losesQuorum: ("Raft.checkQuorum", "becomeFollower(")
        case .noticesHungDisk: ("Raft.yieldIfDiskHangs", "guard mustYield")
        case .yieldsToSuccessor: ("Raft.yieldIfDiskHangs", "transfer(to: successor")
        case .yieldsWithoutSuccessor: ("Raft.yieldIfDiskHangs", "becomeFollower(")
        case .leavesAfterRemoval: ("Raft.tickAsLeader", "stepDownIfRemovalIsKnown()")
        case .transfers: ("Raft.transfer", "setTransferee(target)")
        case .changesMembership: ("Raft.apply", nil)

        case .forwardsProposal: ("Raft.propose", "send(.prop")
        case .appendsProposal: ("Raft.propose", "appendOwn(")
        case .appendsFirstEntry: ("Raft.becomeLeader", "appendOwn(")
        case .sendsAppend: ("Raft.sendAppend", "send(.app")
        case .sendsSnapshot: ("Raft.sendAppend", "guard let previousTerm")
        case .sendsHeartbeats: ("Raft.broadcastHeartbeats", "send(.heartbeat")
        case .handlesAppend: ("Raft.receiveAppend", nil)
        case .rejectsAppend: ("Raft.receiveAppend", "guard log.contains(")
        case .acceptsAppend: ("Raft.receiveAppend", "merge(message.entries)")
        case .acknowledgesAppend: ("Raft.receiveAppend", "send(.appResp")
        case .truncates: ("Raft.merge", "log.truncate(")
        case .restoresSnapshot: ("Raft.restore", "log.restore(position)")
        case .answersHeartbeat: ("Raft.receiveHeartbeat", "send(.heartbeatResp")
        case .learnsCommitFromAppend: ("Raft.receiveAppend", "commit(through: min(")
        case .learnsCommitFromHeartbeat: ("Raft.receiveHeartbeat", "commit(through:")
        case .commits: ("Raft.committableIndex", "return log.term(at: index) == term")
        case .startsFsync, .writeAwaitsFsync: ("Raft.writeChanges", "output.effects.append(.persist(")
        case .fsyncs: ("WriteAheadLog.sync", "if offset >= limitBytes")
        case .finishesFsync: ("Raft.becameDurable", "log.markDurable(")

        case .admitsRequest: ("ServingHalf.request", nil)
        case .admitsPut: ("ServingHalf.put", nil)
        case .rejectsPut: ("ServingHalf.put", "return shared.reject(")
        case .admitsDelete: ("ServingHalf.deleteRange", nil)
        case .admitsTxn: ("ServingHalf.txn", nil)
        case .admitsCompaction: ("ServingHalf.compact", nil)
        case .admitsRead: ("ServingHalf.range", nil)
        case .queuesRead: ("ServingHalf.range", "return reads.add(")
        case .readsAtOnce: ("ServingHalf.range", "serveRange(")
        case .deniesRead: ("ServingHalf.serveRange", "if shared.isAuthEnabled")
        case .appliesEntry: ("StateMachine.apply", "outcome = try execute(")
        case .refusesEntry: ("StateMachine.apply", nil)
        case .acknowledgesWrite: ("ServingHalf.acknowledge", nil)
        case .reportsRefusal: ("ServingHalf.reply", "shared.reject(")
        case .timesOutWrite: ("Request.timeout", "case .entry:")
        case .writesDatabase: ("PageBatches.issueIfDue", nil)
        case .forwardsRead: ("Raft.forwardRead", "send(.readIndex")
        case .startsReadRound, .readAwaitsQuorum: ("Raft.beginRound", "broadcastHeartbeats(")
        case .confirmsReadRound: ("Raft.finishRoundIfConfirmed", "guard let newest")
        case .sendsReadIndex: ("Raft.deliverReadIndex", "send(.readIndexResp")
        case .skipsReadIndex: ("SharedState.canSkipReadIndex", "var canSkipReadIndex")
        case .learnsReadIndex: ("LinearizableReads.receiveReadIndex", "awaitingApply.append(")
        case .releasesRead: ("LinearizableReads.takeDue", "while areDue(")
        case .failsRead: ("LinearizableReads.fail", nil)
        case .servesRead: ("ServingHalf.serveRange", nil)
        case .scansKeys: ("Store.read", nil)

        case .writeAwaitsLeader:
            ("ProposalBatches.proposePending", "guard !pending.isEmpty, shared.raft.leader != .none")
        case .writeAwaitsQuorum: ("Raft.committableIndex", "let index = configuration.voters.committed")
        case .readAwaitsLeader: ("Raft.forwardRead", "guard role == .follower, leader != .none")

        case .addsVersion: ("Store.write", "try store(")
        case .addsTombstone: ("Store.delete", "try store(")
        case .runsTxn: ("Store.txn", "let result = try execute(")
        case .compacts: ("Store.compact", "let before = exchange(&compacted")
        case .expiresLease: ("LeaseExpiry.revokeExpired", "revoke(expired")
        case .revokesLease: ("StateMachine.revokeLease", "try state.store.deleteKeys(")
        case .choosesRevision: ("RangePlan.init", "at = request.revision")
        case .rejectsCompactedRead: ("RangePlan.init", "if at < compacted")
        case .rejectsFutureRead: ("RangePlan.init", "if at > current")
        }
    }

    package var function: ServerFunction {
        guard let function = ServerFunction.all.first(where: { $0.name == location.function }) else {
            preconditionFailure("ServerCode.md lacks \(location.function)")
        }
        return function
    }

    /// The number of the line to highlight, if there is one.
    package var line: Int? { location.line.flatMap { function.numbers(ofLinesStartingWith: $0).first } }

    /// Names the site next to a step: "Raft.grantsVote, Safety.swift:53".
    var label: String {
        let function = function
        let place = "\(function.name), \(function.fileName):\(line ?? function.declarationLine)"
        return isWaiting ? "Last waiting in \(place)" : place
    }
}
