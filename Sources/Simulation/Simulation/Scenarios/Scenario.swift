// Scenario.swift: runs a scripted scenario and writes its transcript.
//
// The commands of a scenario control a simulated cluster. The transcript consists of what the members report, so it
// shows what Raft really did, and not what the author of the scenario expected. The beginning of one, shortened:
//
//     > elect n1
//          0  n1 becomes pre-candidate, still in term 1
//          2  n2 grants n1 its pre-vote
//          4  n1 becomes candidate in term 2 and votes for itself
//          7  n2 grants n1 its vote
//         10  n1 becomes leader in term 2
//
// The numbers are simulated milliseconds. The transcript contains only changes, so heartbeats that change nothing do
// not appear. The trace contains every event, and diagrams are drawn from it.
//
// The members are complete, as in random runs: `put` sends a real put request, so the trace also shows keys, revisions
// and page batches. A scenario ends early if the cluster violates a rule, or if an `expect` command is not true. The
// error then says what is true instead.
//
// By default each message takes exactly 2 ms and each sync 1 ms. THE SEED decides when the clocks tick, and so when
// heartbeats are sent and elections time out. It also decides what `conditions rough` does to messages, and which data
// survives `crash A torn`. Without any of these, the transcript is the same for every seed.
//
// READ NEXT  ScenarioCommands.swift

package import Identifiers
import Member
import Protobuf
import Raft
import RaftMessages
package import Trace

package final class Scenario {
    package private(set) var transcript: [String] = []
    /// Returns the line of the transcript for an event, given the names of the members.
    package var describe: (TraceRecord, [MemberID: String]) -> String? = { _, _ in nil }
    /// The cluster, which the command `members` creates.
    private var cluster: Cluster?
    /// The IDs of the members by name. They are numbered in the order in which the script mentions them.
    private var names: [String: MemberID] = [:]
    private var settings = Cluster.Settings()
    private var seed: UInt64 = 1
    private var losses: [DropRule] = []
    private let alsoTrace: (any TraceSink)?
    private let whatIf: WhatIf?
    private var wording = TranscriptFormatter()

    private struct DropRule {
        var count: Int
        let type: MessageType
        let link: Link?
    }

    /// Creates a scenario without a cluster. If there is a `sink`, it receives all events of all members. A
    /// `ClusterTrace` also identifies their messages. `whatIf` names the messages and crashes, or skips one of them.
    package init(tracingTo sink: (any TraceSink)? = nil, whatIf: WhatIf? = nil) {
        self.whatIf = whatIf
        alsoTrace = sink
        settings.conditions = NetworkConditions(
            dropPerMille: 0, doublePerMille: 0, delay: 2...2, latePerMille: 0, lateDelay: 1...1)
        settings.syncTime = 1...1
        settings.announces = false
        settings.member.snapshotCount = 100_000
        settings.member.keptEntries = 0
    }

    /// Runs a whole script and returns its transcript. Throws at the first line that is invalid or not true;
    /// `transcript` then contains everything up to that line.
    package func run(_ script: String) throws(ScenarioError) -> [String] {
        for command in try ScenarioCommand.parse(script) { try perform(command) }
        return transcript
    }

    package func perform(_ command: ScenarioCommand) throws(ScenarioError) {
        transcript.append("> \(command.text)")
        whatIf?.line = command.line
        do throws(Failure) { try execute(command.action) } catch {
            guard whatIf?.hasSkipped == true else { throw ScenarioError(line: command.line, reason: error.reason) }
            whatIf?.failedCommands.append("`\(command.text)`: \(error.reason)")
        }
        if let broken = cluster?.firstViolation { throw ScenarioError(line: command.line, reason: "\(broken)") }
    }

    private struct Failure: Error { let reason: String }

    // MARK: Commands

    private func execute(_ action: ScenarioCommand.Action) throws(Failure) {
        switch action {
        case .members(let initialMembers): return try found(initialMembers)
        case .seed, .option, .snapshots: return try set(action)
        case .expectLeader, .expectRole, .expectValue, .expectCommit, .expectVoters:
            return try check(action, try existingCluster())
        default: break
        }
        let cluster = try existingCluster()
        switch action {
        case .tick(let count): cluster.run(for: count * settings.tickTime)
        case .run(let time): cluster.run(for: time)
        case .heal:
            cluster.network.heal()
            cluster.traceLinkChanges()
        case .show: show(cluster)
        case .say(let text): transcript.append("   \(text)")
        case .conditions(let name): cluster.network.conditions = name == "reliable" ? settings.conditions : Self.rough
        case .partition(let groups):
            var parts: [[MemberID]] = []
            for group in groups { parts.append(try ids(group)) }
            cluster.network.partition(parts)
            cluster.traceLinkChanges()
        case .cut(let from, let to):
            cluster.network.cut(Link(from: try id(from), to: try id(to)))
            cluster.traceLinkChanges()
        case .lose(let count, let type, let from, let to): try lose(count, type, from, to)
        case .campaign(let name): cluster.operate(try id(name), .campaign)
        case .elect(let name): try elect(name, cluster)
        case .put(let name, let key, let value): cluster.put(at: try id(name), key: key, value: value)
        case .read(let name, let key): cluster.read(at: try id(name), key: key)
        case .transfer(let from, let to): cluster.operate(try id(from), .transferLeadership(to: try id(to)))
        case .leave(let name): cluster.operate(try id(name), .proposeChange(.several(ConfChangeV2())))
        case .change(let name, let changes, let transition): try change(at: name, changes, transition, cluster)
        default: try executeFault(action, cluster)
        }
        // Handle the events that are due now, so that the transcript shows them after this command.
        cluster.run(for: 0)
    }

    private func set(_ setting: ScenarioCommand.Action) throws(Failure) {
        guard cluster == nil else {
            throw Failure(reason: "put this before `members`: it cannot change while the cluster runs")
        }
        switch setting {
        case .seed(let value): seed = value
        case .option("prevote", let on): settings.member.raft.preVote = on
        case .option("checkquorum", let on): settings.member.raft.checkQuorum = on
        case .option(_, let on): settings.member.raft.readMode = on ? .leaseBased : .safe
        case .snapshots(let count): settings.member.snapshotCount = count
        default: preconditionFailure("not a setting: \(setting)")
        }
    }

    private func executeFault(_ action: ScenarioCommand.Action, _ cluster: Cluster) throws(Failure) {
        switch action {
        case .crash(let name, _) where whatIf?.skips("\(name)-crash", at: cluster.now) == true: break
        case .crash(let name, torn: false): cluster.crash(try id(name), .synced)
        case .crash(let name, torn: true):
            cluster.crashWhileWriting(try id(name), after: 1)
        case .restart(let name):
            let id = try id(name)
            guard !cluster.member(id).isUp else { throw Failure(reason: "\(name) is already running") }
            cluster.start(id)
        case .pause(let name): cluster.pause(try id(name))
        case .resume(let name): cluster.resume(try id(name))
        case .disk(let name, let time):
            cluster.setSyncTime(of: try id(name), time ?? settings.syncTime)
        default: preconditionFailure("a command without a meaning: \(action)")
        }
    }

    private func found(_ initialMembers: [String]) throws(Failure) {
        guard cluster == nil else { throw Failure(reason: "the cluster already exists: add members with `change`") }
        for name in initialMembers { _ = learn(name) }
        settings.size = initialMembers.count
        settings.names = wording.names
        let cluster = Cluster(settings, seed: seed, tracingTo: sink(), whatIf: whatIf)
        self.cluster = cluster
        (alsoTrace as? ClusterTrace)?.attach(to: cluster)
        cluster.onExternalEvent = { [unowned self] event in report(wording.format(for: event)) }
        cluster.dropsOnSend = { [unowned self] message in isLost(message) || isSkipped(message) }
        wording.isReporting = true
    }

    /// Returns the ID of a member. A name that is new in the script gets the next ID.
    private func learn(_ name: String) -> MemberID {
        if let id = names[name] { return id }
        let id = MemberID(rawValue: UInt64(names.count + 1))
        names[name] = id
        wording.names[id] = name
        cluster?.settings.names[id] = name
        return id
    }

    private func elect(_ name: String, _ cluster: Cluster) throws(Failure) {
        let id = try id(name)
        cluster.operate(id, .campaign)
        for _ in 0..<100 where cluster.firstViolation == nil {
            if cluster.member(id).role == .leader { return }
            cluster.run(for: 10)
        }
        if cluster.firstViolation == nil { throw Failure(reason: "\(name) is still not the leader after one second") }
    }

    private func change(
        at name: String, _ changes: [String], _ transition: ConfChangeTransition, _ cluster: Cluster
    ) throws(Failure) {
        let types: [Character: ConfChangeType] = ["+": .addNode, "-": .removeNode, "~": .addLearnerNode]
        let steps = changes.map { change in
            ConfChangeSingle(type: types[change.first!]!, nodeID: learn(String(change.dropFirst())))
        }
        if steps.count == 1, transition == .auto {
            return cluster.changeMembership(at: try id(name), steps[0].type, steps[0].nodeID)
        }
        for step in steps where cluster.members[step.nodeID] == nil { cluster.add(step.nodeID) }
        let change = ConfChangeV2(transition: transition, changes: steps)
        cluster.operate(try id(name), .proposeChange(.several(change)))
    }

    // MARK: Losses

    private static let rough = NetworkConditions(
        dropPerMille: 100, doublePerMille: 50, delay: 1...50, latePerMille: 50, lateDelay: 100...500)

    private func lose(_ count: Int, _ type: String, _ from: String?, _ to: String?) throws(Failure) {
        guard let type = TranscriptFormatter.messageTypes.first(where: { $0.word == type })?.type else {
            let known = TranscriptFormatter.messageTypes.map(\.word).joined(separator: ", ")
            throw Failure(reason: "`\(type)` is not a message type: \(known)")
        }
        var link: Link?
        if let from, let to { link = Link(from: try id(from), to: try id(to)) }
        losses.append(DropRule(count: count, type: type, link: link))
    }

    private func isLost(_ message: Message) -> Bool {
        let link = Link(from: message.from, to: message.to)
        guard
            let position = losses.firstIndex(where: { $0.type == message.type && ($0.link == nil || $0.link == link) })
        else { return false }
        losses[position].count -= 1
        if losses[position].count == 0 { losses.remove(at: position) }
        return true
    }

    /// Only a message that would arrive gets a name, because losing another one changes nothing.
    private func isSkipped(_ message: Message) -> Bool {
        guard let whatIf, let cluster, cluster.members[message.to]?.isUp == true,
            !cluster.network.cutLinks.contains(Link(from: message.from, to: message.to))
        else { return false }
        let type = TranscriptFormatter.messageTypes.first { $0.type == message.type }?.word ?? "message"
        return whatIf.skips("\(wording.name(message.from))-\(wording.name(message.to))-\(type)", at: cluster.now)
    }

    // MARK: Expectations

    private func check(_ action: ScenarioCommand.Action, _ cluster: Cluster) throws(Failure) {
        switch action {
        case .expectLeader(let name):
            let latest = cluster.leader.map { wording.name($0) }
            if latest != name {
                throw Failure(reason: "\(latest.map { "\($0) is the leader" } ?? "there is no leader")")
            }
        case .expectRole(let role, let list):
            for name in list {
                let found = wording.role(of: cluster.member(try id(name)))
                if found != role { throw Failure(reason: "\(name) is \(found), not \(role)") }
            }
        case .expectValue(let key, let value, let list):
            for name in list {
                let found = cluster.member(try id(name)).values[key]
                if found != value {
                    throw Failure(reason: "\(key) is \(found ?? "nothing") on \(name), not \(value)")
                }
            }
        case .expectCommit(let index, let list):
            for name in list {
                let found = cluster.member(try id(name)).raft?.log.committed
                if found?.rawValue != index {
                    throw Failure(reason: "\(name) has committed \(found.map { "\($0)" } ?? "nothing: it is down")")
                }
            }
        case .expectVoters(let list):
            let wanted = try ids(list).sorted()
            let leaders = cluster.members.values.filter { $0.role == .leader }
            for member in leaders.isEmpty ? Array(cluster.members.values) : leaders {
                guard let voters = member.raft?.configuration.voters,
                    voters.incoming.members != wanted || voters.isJoint
                else { continue }
                throw Failure(
                    reason: "\(wording.name(member.id)) says the voters are \(wording.format(for: voters))")
            }
        default: break
        }
    }

    private func show(_ cluster: Cluster) {
        for member in cluster.members.values.sorted(by: { $0.id < $1.id }) {
            transcript.append("   " + wording.statusLine(member))
        }
    }

    // MARK: Transcript

    private func sink() -> any TraceSink {
        let narration = TraceSubscriber { [unowned self] record in report(describe(record, wording.names)) }
        return alsoTrace.map { TraceFanOut([narration, $0]) } ?? narration
    }

    private func report(_ words: String?) {
        guard let words, wording.isReporting else { return }
        let time = String(cluster?.now ?? 0)
        transcript.append(String(repeating: " ", count: max(0, 6 - time.count)) + time + "  " + words)
    }

    private func existingCluster() throws(Failure) -> Cluster {
        guard let cluster else { throw Failure(reason: "there is no cluster yet: start with `members n1 n2 n3`") }
        return cluster
    }

    private func id(_ name: String) throws(Failure) -> MemberID {
        guard let id = names[name] else {
            throw Failure(
                reason: "there is no member `\(name)`, only \(names.keys.sorted().joined(separator: ", "))")
        }
        return id
    }

    private func ids(_ list: [String]) throws(Failure) -> [MemberID] {
        var ids: [MemberID] = []
        for name in list { ids.append(try id(name)) }
        return ids
    }
}
