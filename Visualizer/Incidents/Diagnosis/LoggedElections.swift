// LoggedElections.swift: reconstructing elections, and the periods without a leader, from server logs.
//
// Each member logs when it loses its leader, campaigns to become one, or learns of a new one. Several checks need this
// history, so we summarize it once, in two ways. An `Election` is the cluster's view of who replaced whom, and a
// `LeaderlessInterval` is one member's view of how long it went without a leader.

import Evidence

/// A period in which one member had no leader. Times are in seconds since 1970.
struct LeaderlessInterval {
    let member: String
    /// The lines in which it lost its leader or campaigned. Never empty.
    let events: [LoggedEvent]
    let end: Double
    /// Whether the member's logs end before it finds a leader.
    let isOngoing: Bool
    /// False if the member was still waiting for its first leader.
    let hadLeader: Bool

    var start: Double { events[0].time }
    var seconds: Double { end - start }

    /// How many times the member campaigned. A pre-vote (a dry run) and the real vote after it count as one.
    var campaignCount: Int {
        let campaigns = events.filter { $0.kind == .campaign }
        let preVotes = campaigns.count(where: \.isPreVote)
        return max(preVotes, campaigns.count - preVotes)
    }

    /// Whether at least two elections have failed: either a third has begun, or there's been enough time for two.
    var isProlonged: Bool {
        let secondsForTwoElections = 5.0
        return campaignCount >= 3 || seconds >= secondsForTwoElections
    }

    static func all(in evidence: Evidence) -> [LeaderlessInterval] {
        var intervals: [LeaderlessInterval] = []
        var membersThatSawLeader: Set<String> = []
        let lastProcesses = evidence.lastProcessByMember

        for process in evidence.processes {
            var pendingEvents: [LoggedEvent] = []
            func endInterval(at end: Double, isOngoing: Bool) {
                guard !pendingEvents.isEmpty else { return }

                // If the start of the log is missing, assume that the member had a leader back then.
                let hadLeader = membersThatSawLeader.contains(process.member) || process[.launched].isEmpty
                intervals.append(
                    LeaderlessInterval(
                        member: process.member, events: pendingEvents, end: end, isOngoing: isOngoing,
                        hadLeader: hadLeader))
                pendingEvents = []
            }

            // An interval lasts until the member sees a leader or the process's log ends.
            for event in process.events(of: [.leaderLost, .campaign, .leaderSeen]) {
                if event.kind == .leaderSeen {
                    endInterval(at: event.time, isOngoing: false)
                    membersThatSawLeader.insert(process.member)
                } else {
                    pendingEvents.append(event)
                }
            }
            endInterval(at: process.end, isOngoing: lastProcesses[process.member] === process)
        }
        return intervals
    }
}

/// An election that produced a leader.
struct Election {
    /// The earliest line in which any member reported the result.
    let event: LoggedEvent
    /// The leader that the voters gave up on, which may have won again. Nil for a cluster's first election in the logs,
    /// and for a transfer.
    let oldLeader: String?
    let newLeader: String
    /// Whether the previous leader asked for this election, to hand over its leadership.
    let isTransfer: Bool

    var time: Double { event.time }

    /// A transfer is canceled if it takes an election timeout. We allow more than that for the election itself.
    private static let maxTransferSeconds = 5.0

    /// Returns the elections in time order.
    static func all(in evidence: Evidence) -> [Election] {
        var elections: [Election] = []
        var seenResults: Set<String> = []
        for event in evidence[.leaderSeen] {
            // Every member logs the same result, so skip the repeats. A new cluster can reuse the old one's terms.
            let result = "\(event.cluster ?? 0) \(event.peer) \(event["term"] ?? "")"
            guard seenResults.insert(result).inserted else { continue }

            let previous = elections.last { $0.event.cluster == event.cluster }
            let isTransfer = wasTransferred(event, in: evidence)
            elections.append(
                Election(
                    event: event, oldLeader: isTransfer ? nil : previous?.newLeader,
                    newLeader: evidence.name(of: event.peer), isTransfer: isTransfer))
        }
        return elections
    }

    /// Whether the leader of the previous term had asked this winner to take over. Either one may have logged it.
    private static func wasTransferred(_ result: LoggedEvent, in evidence: Evidence) -> Bool {
        guard let term = result.number("term"), term > 0 else { return false }
        let transfers = evidence[.transfer].between(result.time - maxTransferSeconds, result.time + maxTransferSeconds)
        return transfers.contains { transfer in
            let target = transfer["target"] ?? transfer["id"]
            return transfer.cluster == result.cluster && transfer.number("term") == term - 1 && target == result.peer
        }
    }
}

extension Diagnosis {
    /// Finds the election that ended `member`'s leadership around the time of `events`, which are the signs of a fault.
    /// Pass `since` if it's known when the fault began.
    func replacementElection(of member: String, during events: [LoggedEvent], since: Double? = nil) -> Election? {
        // A delay is only logged once it's over, so the election can come before the first sign as well as after.
        let secondsBefore = 10.0
        let secondsAfter = 5.0
        let firstTime = events.first?.time ?? 0
        let lastTime = events.last?.time ?? 0
        let start = since ?? (firstTime - secondsBefore)
        return elections.first { $0.oldLeader == member && $0.time > start && $0.time < lastTime + secondsAfter }
    }

    /// A sentence to append to a finding about the old leader. Empty if there was no election.
    func note(about election: Election?) -> String {
        guard let election else { return "" }
        if election.newLeader == election.oldLeader { return " It was elected again at \(election.event.timeOfDay)." }
        return " The others missed its heartbeats and elected \(election.newLeader) at \(election.event.timeOfDay)."
    }
}
