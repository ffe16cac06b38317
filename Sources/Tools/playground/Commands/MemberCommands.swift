// MemberCommands.swift: starting, ending, adding and removing members.
//
// ADDING A MEMBER takes three steps, so that the cluster is never weaker in between. A new voter without data would
// count for the majority, but could not confirm any write. The new member therefore joins as a learner, which receives
// the log but does not vote, and is promoted when it has nearly all entries:
//
//     MemberAdd (learner)  -->  start the server  -->  MemberPromote, until the leader agrees
//
// READ NEXT  CrashReport.swift

import Diagrams
import EtcdAPI
import EtcdCaller
import Files
import Identifiers
import Prompts
import Protobuf

extension Session {
    func status(_ words: [String]) throws(Problem) {
        let rows = MemberStatus.table(client.health(of: cluster.members), isColored: isColored)
        say(rows.joined(separator: "\n"), isTable: true)
        if let load { say(load.report.line) }
        for (member, effect) in faults() { say("\(member.name): \(effect)") }
    }

    // MARK: Starting

    /// `start n2`, or `start` for all members that are not running.
    func start(_ words: [String]) throws(Problem) {
        let members = words.isEmpty ? cluster.members : [try member(words[0])]
        let stopped = members.filter { $0.process == nil }
        if stopped.isEmpty, words.count > 1 { throw Problem("\(words[0]) is running; stop it first") }
        if stopped.isEmpty { return say(words.isEmpty ? "All members are running." : "\(words[0]) is running.") }
        let begin = SystemClock.monotonicNanoseconds
        for member in stopped { try member.start(endsWithCaller: ownsMembers, adding: Array(words.dropFirst())) }
        let names = stopped.map(\.name).joined(separator: ", ")
        // The page shows when they have a leader, and has no Ctrl-C to end the wait.
        if page != nil { return say("Started \(names).") }
        try waitUntilServing(stopped)
        let time = Waterfall.spelled(Int64(SystemClock.monotonicNanoseconds - begin))
        say("\(names) became ready in \(time).")
    }

    /// Waits until the members know a leader. If one of them ends instead, shows the reason.
    func waitUntilServing(_ members: [Member]) throws(Problem) {
        var waiting = members
        let isDone = try wait(upTo: 30_000_000_000) { () throws(Problem) in
            waiting = client.statuses(of: waiting).filter { !$0.hasLeader }.map(\.member)
            for member in waiting where member.process == nil {
                let reason = LogLine.last(of: member).map { "\n\($0.text)" } ?? ""
                throw Problem("\(member.name) has exited. Its logs are in \(member.logFile).\(reason)")
            }
            return waiting.isEmpty
        }
        if isDone { return }
        let names = waiting.map(\.name).joined(separator: ", ")
        if Keyboard.isInterrupted { throw Problem("stopped waiting for \(names) to become ready") }
        let list = waiting.count == 1 ? "\(names) has" : "\(names) have"
        throw Problem("\(list) no leader yet: more than half of the members must be running and connected")
    }

    // MARK: Ending

    func kill(_ words: [String]) throws(Problem) {
        let member = try runningMember(words[0])
        CrashReport.add(to: cluster, about: member.name) { member.kill() }
    }

    func wipe(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        if member.process != nil { try kill(words) }
        if FileSystem().contains(member.dataDirectory) { try FileSystem().removeAll(member.dataDirectory) }
    }

    /// `stop n2`, or `stop` for the whole cluster.
    func stop(_ words: [String]) throws(Problem) {
        if let name = words.first { try member(name).stop() } else { cluster.stop() }
    }

    func restart(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        member.stop()
        try start([member.name])
    }

    // MARK: Membership

    func add(_ words: [String]) throws(Problem) {
        let member = Member(cluster.nextNumber, of: cluster)
        guard member.number < 50 else { throw Problem("this cluster has run out of ports; start a new one") }
        if try entry(of: member) == nil {
            try retrying(.unhealthy) { () throws(Problem) in
                try callLeader(MemberAddRequest(peerURLs: [member.peerURL], isLearner: true))
            }
        }
        try member.create(among: cluster.members + [member], state: "existing")
        try member.start(endsWithCaller: ownsMembers)
        say("\(member.name) has joined as a learner: it receives the log, but does not vote.")
        try waitUntilServing([member])
        guard let id = try entry(of: member)?.id else { throw Problem("\(member.name) was removed in the meantime") }
        try retrying(.learnerNotReady) { () throws(Problem) in try callLeader(MemberPromoteRequest(id: id)) }
        say("\(member.name) has caught up and is now a voter.")
    }

    func remove(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        if let entry = try entry(of: member) {
            try retrying(.unhealthy) { () throws(Problem) in try callLeader(MemberRemoveRequest(id: entry.id)) }
        }
        try discard(member)
        say("\(member.name) was removed from the cluster, and its data was deleted.")
    }

    /// `member add`, `promote`, `remove` and `list`: the steps of `add` and `remove`, one at a time.
    func changeMembers(_ command: TypedCommand) throws(Problem) {
        var ids: [String: MemberID] = [:]
        for member in cluster.members where ["promote", "remove"].contains(command.words[0]) {
            ids[member.name] = try entry(of: member)?.id
        }
        let (name, all) = (command.words.last ?? "", cluster.members)
        let new = Member(Int(name.dropFirst()) ?? 0, of: cluster)
        let call = try checking { () throws(Mistake) in
            try Call.member(command, ids: ids) { _ throws(Mistake) in
                guard new.name == name, (1..<50).contains(new.number) else {
                    throw Mistake("the members here are called n1 to n49")
                }
                return new.peerURL
            }
        }
        try perform(call, for: command)
        if command.words[0] == "add" {
            try new.create(among: all.filter { $0.name != name } + [new], state: "existing")
        }
        if command.words[0] == "remove",
            let gone = all.first(where: { $0.name == name || ids[$0.name]?.description == name })
        {
            try discard(gone)
            say("The playground has deleted \(gone.name)'s data directory.")
        }
    }

    /// Cleans up after a member that has been removed from the cluster.
    private func discard(_ member: Member) throws(Problem) {
        // It ends by itself when it learns that it was removed.
        if !wait(upTo: 1_000_000_000, until: { member.process == nil }) { member.stop() }
        try member.remove()
    }

    /// The member in the cluster's own list. After Ctrl-C, the list and the directories can differ, so `add` and
    /// `remove` continue where the last attempt has ended.
    private func entry(of member: Member) throws(Problem) -> ClusterMember? {
        let list = try callLeader(MemberListRequest(linearizable: true))
        return (try? MemberListResponse(decoding: list))?.members.first { $0.peerURLs.contains(member.peerURL) }
    }

    func transfer(_ words: [String]) throws(Problem) {
        let leader = try leader()
        let target = try member(words.first ?? "follower")
        guard target.name != leader.member.name else { throw Problem("\(target.name) is already the leader") }
        guard let status = client.statuses(of: [target]).first, status.id != .none else {
            throw Problem("\(target.name) does not respond")
        }
        try callLeader(MoveLeaderRequest(targetID: status.id))
        say("\(leader.member.name) has made \(target.name) the leader.")
    }

    /// Repeats a membership change for up to ten seconds while the leader rejects it with this error. The reason may
    /// pass: the leader accepts a new member once it has been connected to enough voters for five seconds, and a
    /// promotion once the learner has nearly all entries.
    private func retrying<Result>(
        _ rejection: APIError, _ body: () throws(Problem) -> Result
    ) throws(Problem) {
        var last: Problem?
        let isDone = try wait(upTo: 10_000_000_000, every: 200_000_000) { () throws(Problem) in
            do throws(Problem) { _ = try body() } catch {
                guard error.apiError == rejection else { throw error }
                last = error
                return false
            }
            return true
        }
        if !isDone, let last { throw last }
    }
}

extension Cluster {
    /// Stops all members at the same time.
    func stop() {
        let processes = members.compactMap(\.process)
        for member in members { member.terminate() }
        // A second SIGTERM would make a member exit at once, without finishing its shutdown.
        _ = wait(upTo: 5_000_000_000) { processes.allSatisfy(ChildProcess.hasEnded) }
        for member in members { member.kill() }
    }
}
