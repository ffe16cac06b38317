// MemberCommands.swift: the commands that start, stop, add and remove members.
//
// Starting and stopping only affect a member's process: a stopped member still belongs to the cluster. Adding and
// removing are membership changes, which go through the leader and change how many votes make a quorum.
//
// `add` takes three steps so that it never reduces fault tolerance. A new voter would count toward the quorum size
// right away, but couldn't acknowledge writes until it had caught up. So it joins as a learner, which receives the Raft
// log but doesn't vote, and is promoted once it has nearly all the entries:
//
//     MemberAdd (learner)  -->  start the server  -->  MemberPromote, retried until the leader accepts
//
// Each command receives its arguments as `words`, which `Grammar` has already validated.
//
// READ NEXT  CrashRecorder.swift

import Commands
import Drawing
import EtcdAPI
import EtcdCaller
import Files
import Identifiers
import Protobuf

extension Session {
    private static let startupTimeout: Nanoseconds = .seconds(30)
    /// How long a removed member gets to exit by itself before we stop it.
    private static let removedMemberExitTimeout: Nanoseconds = .seconds(1)
    private static let membershipRetryTimeout: Nanoseconds = .seconds(10)
    private static let membershipRetryInterval: Nanoseconds = .milliseconds(200)

    /// Prints the status table, followed by the running load and any injected faults.
    func status(_ words: [String]) throws(PlaygroundError) {
        let rows = MemberStatus.table(client.health(of: cluster.members), isColored: isColored)
        printLine(rows.joined(separator: "\n"), isTable: true)
        if let load { printLine(load.report.statusLine) }
        var faultLines: [String] = []
        for member in cluster.members {
            guard let faults = try? activeFaults(of: member) else { continue }
            faultLines += faults.map { "\(member.name): \($0.effect)" }
        }
        for line in faultLines { printLine(line) }
    }

    // MARK: Starting

    /// Starts the named member, or all stopped members. Any words after the name are passed to the server as flags.
    func start(_ words: [String]) throws(PlaygroundError) {
        let members = words.isEmpty ? cluster.members : [try member(words[0])]
        let stopped = members.filter { $0.processID == nil }
        let extraFlags = Array(words.dropFirst())
        if stopped.isEmpty {
            guard extraFlags.isEmpty else { throw PlaygroundError("\(words[0]) is running; stop it first") }
            return printLine(words.isEmpty ? "All members are running." : "\(words[0]) is running.")
        }

        // Check every member before starting any, so that a taken port doesn't leave half a cluster running.
        for member in stopped { try member.requireFreePorts() }

        let startTime = SystemClock.monotonicNanoseconds
        for member in stopped { try member.start(endsWithCaller: ownsMembers, adding: extraFlags) }
        let names = stopped.map(\.name).joined(separator: ", ")

        // Don't wait on the live page, which has no Ctrl-C and shows the election as it happens anyway.
        if pageCommand != nil { return printLine("Started \(names).") }
        try waitUntilServing(stopped)
        let elapsed = Waterfall.formatDuration(Int64(SystemClock.monotonicNanoseconds - startTime))
        printLine("\(names) became ready in \(elapsed).")
    }

    /// Waits until each member knows who the leader is. If one exits instead, the error includes its last log line.
    private func waitUntilServing(_ members: [MemberProcess]) throws(PlaygroundError) {
        var waiting = members
        let areAllServing = try wait(upTo: Self.startupTimeout) { () throws(PlaygroundError) in
            waiting = client.statuses(of: waiting).filter { !$0.hasLeader }.map(\.member)
            for member in waiting where member.processID == nil {
                let reason = FormattedLogLine.last(of: member).map { "\n\($0.text)" } ?? ""
                throw PlaygroundError("\(member.name) has exited. Its logs are in \(member.logFile).\(reason)")
            }
            return waiting.isEmpty
        }
        if areAllServing { return }

        let names = waiting.map(\.name).joined(separator: ", ")
        if Keyboard.isInterrupted { throw PlaygroundError("stopped waiting for \(names) to become ready") }
        let subject = waiting.count == 1 ? "\(names) has" : "\(names) have"
        throw PlaygroundError("\(subject) no leader yet: more than half of the members must be running and connected")
    }

    // MARK: Stopping

    /// Crashes a member with SIGKILL.
    func kill(_ words: [String]) throws(PlaygroundError) {
        let member = try runningMember(words[0])
        CrashRecorder.record(crashOf: member.name, in: cluster) { member.kill() }
    }

    /// Kills a member and deletes its data, as if its disk had been lost. It stays in the cluster's member list.
    func wipe(_ words: [String]) throws(PlaygroundError) {
        let member = try member(words[0])
        if member.processID != nil { try kill(words) }
        if FileSystem().contains(member.dataDirectory) { try FileSystem().removeAll(member.dataDirectory) }
    }

    /// Gracefully shuts down the named member, or the whole cluster.
    func stop(_ words: [String]) throws(PlaygroundError) {
        if let name = words.first { try member(name).stop() } else { cluster.stop() }
    }

    func restart(_ words: [String]) throws(PlaygroundError) {
        let member = try member(words[0])
        member.stop()
        try start([member.name])
    }

    // MARK: Membership

    /// Adds a member as a learner, starts it, and promotes it to a voter.
    func add(_ words: [String]) throws(PlaygroundError) {
        let member = MemberProcess(cluster.nextMemberNumber, of: cluster)
        guard member.number <= Ports.maxMemberNumber else {
            throw PlaygroundError("this cluster has run out of ports; start a new one")
        }
        try member.requireFreePorts()

        // An earlier `add` may have registered the member before it was interrupted by Ctrl-C.
        if try memberListEntry(of: member) == nil {
            try callLeader(MemberAddRequest(peerURLs: [member.peerURL], isLearner: true), retryingOn: .unhealthy)
        }

        try member.create(among: listedMembers(except: member) + [member], state: .existing)
        try member.start(endsWithCaller: ownsMembers)
        printLine("\(member.name) has joined as a learner: it receives the log, but does not vote.")

        try waitUntilServing([member])
        guard let id = try memberListEntry(of: member)?.id else {
            throw PlaygroundError("\(member.name) was removed in the meantime")
        }
        try callLeader(MemberPromoteRequest(id: id), retryingOn: .learnerNotReady)
        printLine("\(member.name) has caught up and is now a voter.")
    }

    /// Removes a member from the cluster and deletes its data.
    func remove(_ words: [String]) throws(PlaygroundError) {
        let member = try member(words[0])

        // If the member isn't listed, perhaps after an interrupted `remove`, only the cleanup is left to do.
        if let entry = try memberListEntry(of: member) {
            try callLeader(MemberRemoveRequest(id: entry.id), retryingOn: .unhealthy)
        }
        try discard(member)
        printLine("\(member.name) was removed from the cluster, and its data was deleted.")
    }

    /// Runs etcdctl's `member add`, `promote`, `remove` or `list`, which let you change the membership step by step.
    func changeMembers(_ command: PromptCommand) throws(PlaygroundError) {
        let subcommand = command.words[0]
        let target = command.words.last ?? ""

        // The API identifies existing members by ID, but we let the user type their names too.
        var idsByName: [String: MemberID] = [:]
        if subcommand == "promote" || subcommand == "remove" {
            for member in cluster.members { idsByName[member.name] = try memberListEntry(of: member)?.id }
        }

        // `member add` needs a peer URL, which follows from the number in a name like n4.
        let members = cluster.members
        let newMember = MemberProcess(Int(target.dropFirst()) ?? 0, of: cluster)
        let call = try wrapParseErrors { () throws(PromptError) in
            try EtcdctlCall.member(command, ids: idsByName) { _ throws(PromptError) in
                guard newMember.name == target, (1...Ports.maxMemberNumber).contains(newMember.number) else {
                    throw PromptError("the members here are called n1 to n\(Ports.maxMemberNumber)")
                }
                return newMember.peerURL
            }
        }

        // Get the list first, because adding a voter can cost the cluster its quorum until that member has started.
        let peers = subcommand == "add" ? try listedMembers(except: newMember) : []
        try perform(call, for: command)

        // The cluster has accepted the change, so update our own files to match.
        if subcommand == "add" {
            try newMember.create(among: peers + [newMember], state: .existing)
        } else if subcommand == "remove" {
            let removed = members.first { $0.name == target || idsByName[$0.name]?.description == target }
            guard let removed else { return }
            try discard(removed)
            printLine("The playground has deleted \(removed.name)'s data directory.")
        }
    }

    /// Cleans up after a member that has been removed from the cluster.
    private func discard(_ member: MemberProcess) throws(PlaygroundError) {
        // A member exits by itself once it learns that it's been removed.
        let hasExited = wait(upTo: Self.removedMemberExitTimeout) { member.processID == nil }
        if !hasExited { member.stop() }
        try member.remove()
    }

    /// The leader's member list. It can differ from our directories, for example after `--force-new-cluster`.
    private func memberList() throws(PlaygroundError) -> [ClusterMember] {
        let response = try callLeader(MemberListRequest(linearizable: true))
        return (try? MemberListResponse(decoding: response))?.members ?? []
    }

    /// Looks a member up in the leader's member list. Nil if it isn't listed.
    private func memberListEntry(of member: MemberProcess) throws(PlaygroundError) -> ClusterMember? {
        try memberList().first { $0.peerURLs.contains(member.peerURL) }
    }

    /// The peers that `newMember` must name in its --initial-cluster. It won't start unless they match the member list.
    private func listedMembers(except newMember: MemberProcess) throws(PlaygroundError) -> [MemberProcess] {
        let peerURLs = try memberList().flatMap(\.peerURLs)
        return cluster.members.filter { $0.name != newMember.name && peerURLs.contains($0.peerURL) }
    }

    /// Transfers leadership to the named member, or by default to any follower.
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

    /// Sends a membership change, retrying while the leader rejects it with `transientError`. The leader only accepts a
    /// new member once it's been connected to enough voters for five seconds, and a promotion once the learner has
    /// nearly caught up.
    private func callLeader(_ request: some UnaryRequest, retryingOn transientError: APIError) throws(PlaygroundError) {
        var lastError: PlaygroundError?
        func attempt() throws(PlaygroundError) -> Bool {
            do throws(PlaygroundError) {
                try callLeader(request)
                return true
            } catch {
                guard error.apiError == transientError else { throw error }
                lastError = error
                return false
            }
        }
        let wasAccepted = try wait(
            upTo: Self.membershipRetryTimeout, every: Self.membershipRetryInterval, until: attempt)
        if !wasAccepted, let lastError { throw lastError }
    }
}

extension LocalCluster {
    /// Shuts down all members in parallel, and kills any that take too long.
    func stop() {
        let processes = members.compactMap(\.processID)
        for member in members { member.terminate() }

        // We wait here instead of calling each member's `stop`, because a second SIGTERM would cut its shutdown short.
        _ = wait(upTo: MemberProcess.shutdownTimeout) { processes.allSatisfy(ChildProcess.hasEnded) }
        for member in members { member.kill() }
    }
}
