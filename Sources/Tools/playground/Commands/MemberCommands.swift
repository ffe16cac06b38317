// MemberCommands.swift: starting, ending, adding and removing members.
//
// ADDING A MEMBER takes three steps, so that the cluster is never weaker in between. A new voter without data would
// count for the majority, but could not confirm any write. The new member therefore joins as a learner, which receives
// the log but does not vote, and is promoted when it has nearly all entries:
//
//     MemberAdd (learner)  -->  start the server  -->  MemberPromote, until the leader agrees
//
// READ NEXT  CrashRecorder.swift

import Diagrams
import EtcdAPI
import EtcdCaller
import Files
import Identifiers
import Prompts
import Protobuf

extension Session {
    func status(_ words: [String]) throws(PlaygroundError) {
        let rows = MemberStatus.table(client.health(of: cluster.members), isColored: isColored)
        printLine(rows.joined(separator: "\n"), isTable: true)
        if let load { printLine(load.report.statusLine) }
        for (member, effect) in faults() { printLine("\(member.name): \(effect)") }
    }

    // MARK: Starting

    /// `start n2`, or `start` for all members that are not running.
    func start(_ words: [String]) throws(PlaygroundError) {
        let members = words.isEmpty ? cluster.members : [try member(words[0])]
        let stopped = members.filter { $0.processID == nil }
        if stopped.isEmpty, words.count > 1 { throw PlaygroundError("\(words[0]) is running; stop it first") }
        if stopped.isEmpty { return printLine(words.isEmpty ? "All members are running." : "\(words[0]) is running.") }
        let begin = SystemClock.monotonicNanoseconds
        for member in stopped { try member.start(endsWithCaller: ownsMembers, adding: Array(words.dropFirst())) }
        let names = stopped.map(\.name).joined(separator: ", ")
        // The page shows when they have a leader, and has no Ctrl-C to end the wait.
        if pageCommand != nil { return printLine("Started \(names).") }
        try waitUntilServing(stopped)
        let time = Waterfall.formatDuration(Int64(SystemClock.monotonicNanoseconds - begin))
        printLine("\(names) became ready in \(time).")
    }

    /// Waits until the members know a leader. If one of them ends instead, shows the reason.
    func waitUntilServing(_ members: [MemberProcess]) throws(PlaygroundError) {
        var waiting = members
        let isDone = try wait(upTo: 30_000_000_000) { () throws(PlaygroundError) in
            waiting = client.statuses(of: waiting).filter { !$0.hasLeader }.map(\.member)
            for member in waiting where member.processID == nil {
                let reason = FormattedLogLine.last(of: member).map { "\n\($0.text)" } ?? ""
                throw PlaygroundError("\(member.name) has exited. Its logs are in \(member.logFile).\(reason)")
            }
            return waiting.isEmpty
        }
        if isDone { return }
        let names = waiting.map(\.name).joined(separator: ", ")
        if Keyboard.isInterrupted { throw PlaygroundError("stopped waiting for \(names) to become ready") }
        let list = waiting.count == 1 ? "\(names) has" : "\(names) have"
        throw PlaygroundError("\(list) no leader yet: more than half of the members must be running and connected")
    }

    // MARK: Ending

    func kill(_ words: [String]) throws(PlaygroundError) {
        let member = try runningMember(words[0])
        CrashRecorder.record(to: cluster, about: member.name) { member.kill() }
    }

    func wipe(_ words: [String]) throws(PlaygroundError) {
        let member = try member(words[0])
        if member.processID != nil { try kill(words) }
        if FileSystem().fileExists(member.dataDirectory) { try FileSystem().removeAll(member.dataDirectory) }
    }

    /// `stop n2`, or `stop` for the whole cluster.
    func stop(_ words: [String]) throws(PlaygroundError) {
        if let name = words.first { try member(name).stop() } else { cluster.stop() }
    }

    func restart(_ words: [String]) throws(PlaygroundError) {
        let member = try member(words[0])
        member.stop()
        try start([member.name])
    }

    // MARK: Membership

    func add(_ words: [String]) throws(PlaygroundError) {
        let member = MemberProcess(cluster.nextMemberNumber, of: cluster)
        guard member.number < 50 else { throw PlaygroundError("this cluster has run out of ports; start a new one") }
        if try entry(of: member) == nil {
            try retrying(.unhealthy) { () throws(PlaygroundError) in
                try callLeader(MemberAddRequest(peerURLs: [member.peerURL], isLearner: true))
            }
        }
        try member.create(among: cluster.members + [member], state: "existing")
        try member.start(endsWithCaller: ownsMembers)
        printLine("\(member.name) has joined as a learner: it receives the log, but does not vote.")
        try waitUntilServing([member])
        guard let id = try entry(of: member)?.id else {
            throw PlaygroundError("\(member.name) was removed in the meantime")
        }
        try retrying(.learnerNotReady) { () throws(PlaygroundError) in try callLeader(MemberPromoteRequest(id: id)) }
        printLine("\(member.name) has caught up and is now a voter.")
    }

    func remove(_ words: [String]) throws(PlaygroundError) {
        let member = try member(words[0])
        if let entry = try entry(of: member) {
            try retrying(.unhealthy) { () throws(PlaygroundError) in try callLeader(MemberRemoveRequest(id: entry.id)) }
        }
        try discard(member)
        printLine("\(member.name) was removed from the cluster, and its data was deleted.")
    }

    /// `member add`, `promote`, `remove` and `list`: the steps of `add` and `remove`, one at a time.
    func changeMembers(_ command: PromptCommand) throws(PlaygroundError) {
        var ids: [String: MemberID] = [:]
        for member in cluster.members where ["promote", "remove"].contains(command.words[0]) {
            ids[member.name] = try entry(of: member)?.id
        }
        let name = command.words.last ?? ""
        let all = cluster.members
        let new = MemberProcess(Int(name.dropFirst()) ?? 0, of: cluster)
        let call = try wrapParseErrors { () throws(PromptError) in
            try EtcdctlCall.member(command, ids: ids) { _ throws(PromptError) in
                guard new.name == name, (1..<50).contains(new.number) else {
                    throw PromptError("the members here are called n1 to n49")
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
            printLine("The playground has deleted \(gone.name)'s data directory.")
        }
    }

    /// Cleans up after a member that has been removed from the cluster.
    private func discard(_ member: MemberProcess) throws(PlaygroundError) {
        // It ends by itself when it learns that it was removed.
        if !wait(upTo: 1_000_000_000, until: { member.processID == nil }) { member.stop() }
        try member.remove()
    }

    /// The member in the cluster's own list. After Ctrl-C, the list and the directories can differ, so `add` and
    /// `remove` continue where the last attempt has ended.
    private func entry(of member: MemberProcess) throws(PlaygroundError) -> ClusterMember? {
        let list = try callLeader(MemberListRequest(linearizable: true))
        return (try? MemberListResponse(decoding: list))?.members.first { $0.peerURLs.contains(member.peerURL) }
    }

    func transfer(_ words: [String]) throws(PlaygroundError) {
        let leader = try leader()
        let target = try member(words.first ?? "follower")
        guard target.name != leader.member.name else { throw PlaygroundError("\(target.name) is already the leader") }
        guard let status = client.statuses(of: [target]).first, status.id != .none else {
            throw PlaygroundError("\(target.name) does not respond")
        }
        try callLeader(MoveLeaderRequest(targetID: status.id))
        printLine("\(leader.member.name) has made \(target.name) the leader.")
    }

    /// Repeats a membership change for up to ten seconds while the leader rejects it with this error. The reason may
    /// pass: the leader accepts a new member once it has been connected to enough voters for five seconds, and a
    /// promotion once the learner has nearly all entries.
    private func retrying<Result>(
        _ rejection: APIError, _ body: () throws(PlaygroundError) -> Result
    ) throws(PlaygroundError) {
        var last: PlaygroundError?
        let isDone = try wait(upTo: 10_000_000_000, every: 200_000_000) { () throws(PlaygroundError) in
            do throws(PlaygroundError) { _ = try body() } catch {
                guard error.apiError == rejection else { throw error }
                last = error
                return false
            }
            return true
        }
        if !isDone, let last { throw last }
    }
}

extension LocalCluster {
    /// Stops all members at the same time.
    func stop() {
        let processes = members.compactMap(\.processID)
        for member in members { member.terminate() }
        // A second SIGTERM would make a member exit at once, without finishing its shutdown.
        _ = wait(upTo: 5_000_000_000) { processes.allSatisfy(ChildProcess.hasEnded) }
        for member in members { member.kill() }
    }
}
