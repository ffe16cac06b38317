// RecoveryAdvice.swift: deciding how a cluster that has lost quorum can continue from the directories that are left.
//
// Say we have the data directories of n1 and n2, and n3 is gone. Two of three is a majority, so restarting them should
// elect a leader that has every acknowledged write. But counting directories isn't enough: n2 may have been wiped, or
// the log may end with a change to the voters. So we hold the election on paper, and look at everyone who could win.
// The advice is the first of these that the directories support:
//
//     choose a history   A restore or a forced cluster may separate two of them (LogRanking.swift).
//     restart            Some member can win, and any that can has every entry that's known to be committed.
//     force              The newest log has all those entries, and its member can continue alone.
//     salvage            Some data is only in a directory that no member can continue from.
//
// A member that was rolled back to an old copy of its directory has forgotten entries that it acknowledged, and looks
// just like one that was slow. We only notice if another directory contradicts it. So the promise that a restart loses
// nothing assumes that there's no old copy, and `etcdutl recover` says so (OfflineData/LostQuorum.swift).
//
// READ NEXT  SurvivingDirectory.swift
// SHOWN BY   RecoverTests, which follows the advice after random disasters

package import Identifiers
package import Membership
internal import WriteAheadLog

/// What an operator should do with a cluster's surviving data directories.
package enum RecoveryAdvice {
    /// Decide which side of these splits to keep, and ask again without the other.
    case chooseHistory([HistorySplit])
    /// Start these members as usual. They'll elect a leader that has every acknowledged write.
    case restart([IntactMember])
    /// Start this member with `--force-new-cluster`. That keeps every write up to the index, but may lose later ones.
    case force(IntactMember, keepsThrough: LogIndex)
    /// Extract the data with `etcdutl salvage`.
    case salvage
    /// No directory has an entry from a leader, so there's nothing to recover.
    case nothingToRecover

    package init(_ directories: [SurvivingDirectory]) {
        switch LogRanking(directories) {
        case .unranked(let splits): self = .chooseHistory(splits)
        case .ranked(let newestFirst): self.init(directories, newestFirst)
        }
    }

    private init(_ directories: [SurvivingDirectory], _ newestFirst: [IntactMember]) {
        guard let newest = newestFirst.first, newest.hasKnownLeader else {
            self = directories.contains { $0.member == nil } ? .salvage : .nothingToRecover
            return
        }

        // Whatever we advise must keep each entry that some directory knows to be committed, even a corrupt one.
        func hasCommittedEntries(_ member: IntactMember) -> Bool {
            directories.allSatisfy { member.contains($0.committed) }
        }

        // We can't choose who wins the real election, so every possible winner has to be safe. It also needs a quorum
        // once it has committed the rest of its log, which may add or remove a voter.
        let election = PaperElection(newestFirst)
        let winners = election.possibleWinners
        let isSafe = winners.allSatisfy { hasCommittedEntries($0) && election.count(of: $0.latestMembers).isQuorum }
        if !winners.isEmpty, isSafe {
            self = .restart(election.participants)
        } else if newest.canBeForced, hasCommittedEntries(newest) {
            self = .force(newest, keepsThrough: directories.map(\.committed.index).max() ?? .zero)
        } else {
            self = .salvage
        }
    }
}

/// How many of a configuration's voters would vote.
package struct VoterCount: Equatable {
    package let present: Int
    package let total: Int

    package var needed: Int { total / 2 + 1 }
    package var isQuorum: Bool { present >= needed }
}

/// Predicts an election among the members that could be restarted.
package struct PaperElection {
    /// The members that may take part.
    package private(set) var participants: [IntactMember] = []

    package init(_ newestFirst: [IntactMember]) {
        for member in newestFirst {
            // A log without a leader's entries may be that of a wiped member, which would vote for anyone. A removed
            // member is turned away by the others. And two copies of one member only have one vote between them.
            let wasRemoved = newestFirst.contains { $0.committedMembers.wasRemoved(member.id) }
            let isDuplicate = participants.contains { $0.id == member.id }
            if member.hasKnownLeader, !wasRemoved, !isDuplicate { participants.append(member) }
        }
    }

    /// Counts the voters in `members` that take part.
    package func count(of members: Membership) -> VoterCount { count(of: members, among: participants) }

    /// The members that would win if they were the first to campaign.
    var possibleWinners: [IntactMember] {
        participants.filter { candidate in
            // A candidate asks the voters that it knows of, and gets a vote from each one whose log isn't newer than
            // its own (Raft paper, section 5.4.1).
            let members = candidate.committedMembers
            let supporters = participants.filter { !$0.hasNewerLog(than: candidate) }
            return members.voters.contains(candidate.id) && count(of: members, among: supporters).isQuorum
        }
    }

    private func count(of members: Membership, among present: [IntactMember]) -> VoterCount {
        let voters = members.voters
        return VoterCount(present: present.count { voters.contains($0.id) }, total: voters.count)
    }
}
