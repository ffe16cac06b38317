// Scenario.swift: runs a scripted scenario and writes its transcript.
//
// A scenario is a script that controls a simulated cluster. Its transcript is built from the events that the members
// report, so it shows what Raft really did rather than what the author expected. Here's a shortened example:
//
//     > elect n1
//          0  n1 becomes pre-candidate, still in term 1
//          2  n2 grants n1 its pre-vote
//          4  n1 becomes candidate in term 2 and votes for itself
//          7  n2 grants n1 its vote
//         10  n1 becomes leader in term 2
//
// The numbers are simulated milliseconds. The transcript only shows changes, so routine heartbeats don't appear. The
// trace, which diagrams are drawn from, has every event. These are full etcd members and `put` sends a real request, so
// the trace also covers keys, revisions and database writes.
//
// A scenario stops with an error if the cluster violates an invariant or an `expect` command fails.
//
// By default, every message takes exactly 2 ms and every fsync 1 ms. The seed decides when the clocks tick, and
// therefore when heartbeats are sent and elections time out. It also decides what `conditions rough` does to messages,
// and which data survives `crash A torn`. If none of those come into play, every seed gives the same transcript.
//
// READ NEXT  ScenarioCommands.swift

import Bytes
import EtcdAPI
package import Identifiers
import Member
import Protobuf
import Raft
import RaftMessages
package import Trace

/// Interprets a scenario script against a simulated cluster.
package final class Scenario {
    // The two networks that the `conditions` command chooses between.
    private static let reliableNetwork = NetworkConditions(
        dropPerMille: 0, duplicatePerMille: 0, delay: 2...2, latePerMille: 0, lateDelay: 1...1)
    private static let roughNetwork = NetworkConditions(
        dropPerMille: 100, duplicatePerMille: 50, delay: 1...50, latePerMille: 50, lateDelay: 100...500)
    /// The `elect` command checks for a win every 10 ms, and gives up after one second.
    private static let electionPollInterval = 10
    private static let maxElectionPolls = 100
    private static let timeColumnWidth = 6

    /// The commands run so far, each followed by the events it led to.
    package private(set) var transcript: [String] = []
    /// Returns the transcript line for a trace event, given the members' names, or nil to omit it.
    package var describe: (TraceRecord, [MemberID: String]) -> String? = { _, _ in nil }
    /// Receives each transcript line other than the commands themselves, without its timestamp or indentation.
    package var onOutput: (OutputKind, String) -> Void = { _, _ in }
    /// The invariant violation that stopped the scenario, if any.
    package var violation: RuleViolation? { cluster?.firstViolation }

    /// What a transcript line is about.
    package enum OutputKind {
        /// A client's request succeeded.
        case reply
        case lostMessage
        case other
    }

    /// Nil until the `members` command creates it.
    private var cluster: Cluster?
    /// Members are numbered in the order in which the script introduces them.
    private var idsByName: [String: MemberID] = [:]
    private var settings = Cluster.Settings()
    private var seed: UInt64 = 1
    private var dropRules: [DropRule] = []
    private let externalSink: (any TraceSink)?
    private let whatIf: WhatIf?
    private var formatter = TranscriptFormatter()
    /// False until the cluster has been created, which keeps its startup events out of the transcript.
    private var isRecordingEvents = false

    /// A `lose` command that still has messages to drop.
    private struct DropRule {
        var remainingCount: Int
        let type: MessageType
        /// Nil matches every link.
        let link: Link?

        func matches(_ message: Message) -> Bool {
            guard message.type == type else { return false }
            return link == nil || link == Link(from: message.from, to: message.to)
        }
    }

    /// Why a command failed. `perform` adds the line number.
    private struct Failure: Error {
        let reason: String
    }

    /// Creates a scenario with no cluster yet. `sink` receives every member's trace events. A `ClusterTrace` also
    /// matches sent messages with received ones. `whatIf` records the messages and crashes, and may skip one.
    package init(tracingTo sink: (any TraceSink)? = nil, whatIf: WhatIf? = nil) {
        self.whatIf = whatIf
        externalSink = sink

        // Keep transcripts short and predictable: fixed latencies, no log entries that announce client URLs, and in
        // practice no snapshots unless the script asks for them.
        settings.conditions = Self.reliableNetwork
        settings.syncTime = 1...1
        settings.announces = false
        settings.member.snapshotCount = 100_000
        settings.member.keptEntries = 0
    }

    /// Parses and runs a script, and returns the transcript. Throws on a syntax error or at the first command that
    /// fails, in which case `transcript` has everything that happened until then.
    package func run(_ script: String) throws(ScenarioError) -> [String] {
        for command in try ScenarioCommand.parse(script) { try perform(command) }
        return transcript
    }

    /// Runs one command. Throws if it fails, or if the cluster has violated an invariant.
    package func perform(_ command: ScenarioCommand) throws(ScenarioError) {
        transcript.append("> \(command.text)")
        whatIf?.line = command.line

        do throws(Failure) {
            try execute(command.action)
        } catch {
            // Once a what-if run has skipped its event, the script's assumptions may no longer hold. That's the result
            // we're after, so record it and carry on.
            guard let whatIf, whatIf.hasSkipped else { throw ScenarioError(line: command.line, reason: error.reason) }
            whatIf.failedCommands.append("`\(command.text)`: \(error.reason)")
        }
        if let violation { throw ScenarioError(line: command.line, reason: "\(violation)") }
    }

    // MARK: - Dispatching commands

    private func execute(_ action: ScenarioCommand.Action) throws(Failure) {
        switch action {
        case .seed, .option, .snapshots: try applySetting(action)
        case .members(let names): try createCluster(of: names)
        case .expectLeader(let name): try expectLeader(name, in: existingCluster())
        case .expectRole(let role, let names): try expectRole(role, of: names, in: existingCluster())
        case .expectValue(let key, let value, let names):
            try expectValue(value, for: key, on: names, in: existingCluster())
        case .expectCommit(let index, let names): try expectCommitIndex(index, on: names, in: existingCluster())
        case .expectVoters(let names): try expectVoters(names, in: existingCluster())
        default:
            let cluster = try existingCluster()
            try executeOperation(action, in: cluster)

            // Process the events that are due immediately, so that the transcript lists them under this command.
            cluster.run(for: 0)
        }
    }

    /// Runs a command that advances time, prints something or sends a request. Any other is passed to `executeFault`.
    private func executeOperation(_ action: ScenarioCommand.Action, in cluster: Cluster) throws(Failure) {
        switch action {
        case .tick(let count): cluster.run(for: count * settings.tickTime)
        case .run(let milliseconds): cluster.run(for: milliseconds)
        case .show: showMembers(of: cluster)
        case .say(let text): recordRemark(text)
        case .campaign(let name): cluster.operate(try id(name), .campaign)
        case .elect(let name): try elect(name, in: cluster)
        case .put(let name, let key, let value): cluster.put(at: try id(name), key: key, value: value)
        case .read(let name, let key): cluster.read(at: try id(name), key: key)
        case .get(let name, let key, let revision):
            let request = RangeRequest(key: ByteSlice(utf8: key), revision: Revision(rawValue: Int64(revision)))
            try call(.range, request, at: name, in: cluster)
        case .txn(let name, let puts):
            let requests = puts.map { PutRequest(key: ByteSlice(utf8: $0.key), value: ByteSlice(utf8: $0.value)) }
            let operations = requests.map { RequestOp(request: .requestPut($0)) }
            try call(.txn, TxnRequest(success: operations), at: name, in: cluster)
        case .delete(let name, let key):
            try call(.deleteRange, DeleteRangeRequest(key: ByteSlice(utf8: key)), at: name, in: cluster)
        case .compact(let name, let revision):
            try call(.compact, CompactionRequest(revision: Revision(rawValue: Int64(revision))), at: name, in: cluster)
        case .transfer(let from, let to): cluster.operate(try id(from), .transferLeadership(to: try id(to)))
        case .change(let name, let changes, let transition):
            try changeMembership(at: name, changes, transition, in: cluster)
        case .leave(let name):
            // An empty change asks Raft to leave the joint configuration.
            cluster.operate(try id(name), .proposeChange(.several(ConfChangeV2())))
        default: try executeFault(action, in: cluster)
        }
    }

    /// Sends a request as an external client (ExternalClients.swift). The transcript only shows its reply if it fails.
    private func call(
        _ method: Member.Method, _ request: some WireMessage, at name: String, in cluster: Cluster
    ) throws(Failure) {
        _ = cluster.call(method, request.encoded(), at: try id(name)) { [unowned self] reply in
            if case .error(let reason) = reply { recordEvent("the client of \(name) receives an error: \(reason)") }
        }
    }

    /// Runs a command that starts or ends a network, process or disk fault.
    private func executeFault(_ action: ScenarioCommand.Action, in cluster: Cluster) throws(Failure) {
        switch action {
        case .conditions(.reliable): cluster.network.conditions = Self.reliableNetwork
        case .conditions(.rough): cluster.network.conditions = Self.roughNetwork
        case .partition(let nameGroups):
            var groups: [[MemberID]] = []
            for names in nameGroups { groups.append(try ids(names)) }
            cluster.network.partition(groups)
            cluster.traceLinkChanges()
        case .cut(let from, let to):
            cluster.network.cut(Link(from: try id(from), to: try id(to)))
            cluster.traceLinkChanges()
        case .heal:
            cluster.network.heal()
            cluster.traceLinkChanges()
        case .lose(let count, let keyword, let from, let to):
            try addDropRule(count: count, keyword: keyword, from: from, to: to)

        case .crash(let name, let torn):
            if let whatIf, whatIf.skips("\(name)-crash", at: cluster.now) { return }
            if torn {
                cluster.crashWhileWriting(try id(name), after: 1)
            } else {
                cluster.crash(try id(name), .synced)
            }
        case .restart(let name):
            let id = try id(name)
            guard !cluster.member(id).isUp else { throw Failure(reason: "\(name) is already running") }
            cluster.start(id)
        case .pause(let name): cluster.pause(try id(name))
        case .resume(let name): cluster.resume(try id(name))
        case .disk(let name, let syncTime): cluster.setSyncTime(of: try id(name), syncTime ?? settings.syncTime)
        default: preconditionFailure("a command without a meaning: \(action)")
        }
    }

    // MARK: - Setting up the cluster

    private func applySetting(_ setting: ScenarioCommand.Action) throws(Failure) {
        guard cluster == nil else {
            throw Failure(reason: "put this before `members`: it cannot change while the cluster runs")
        }
        switch setting {
        case .seed(let value): seed = value
        case .option(.preVote, let isOn): settings.member.raft.preVote = isOn
        case .option(.checkQuorum, let isOn): settings.member.raft.checkQuorum = isOn
        case .option(.leaseRead, let isOn): settings.member.raft.readMode = isOn ? .leaseBased : .safe
        case .snapshots(let count): settings.member.snapshotCount = count
        default: preconditionFailure("not a setting: \(setting)")
        }
    }

    private func createCluster(of names: [String]) throws(Failure) {
        guard cluster == nil else { throw Failure(reason: "the cluster already exists: add members with `change`") }
        for name in names { _ = registerMember(name) }
        settings.size = names.count
        settings.names = formatter.names
        let cluster = Cluster(settings, seed: seed, tracingTo: makeTraceSink(), whatIf: whatIf)
        self.cluster = cluster

        (externalSink as? ClusterTrace)?.attach(to: cluster)
        cluster.onExternalEvent = { [unowned self] event in recordExternalEvent(event) }
        cluster.dropsOnSend = { [unowned self] message in applyDropRules(to: message) || applyWhatIf(to: message) }
        isRecordingEvents = true
    }

    /// Returns the ID for a member name, assigning the next free one if the name is new.
    private func registerMember(_ name: String) -> MemberID {
        if let id = idsByName[name] { return id }
        let id = MemberID(rawValue: UInt64(idsByName.count + 1))
        idsByName[name] = id
        formatter.names[id] = name
        cluster?.settings.names[id] = name
        return id
    }

    // MARK: - Elections and membership changes

    /// Makes a member campaign, and runs the cluster until it has won.
    private func elect(_ name: String, in cluster: Cluster) throws(Failure) {
        let id = try id(name)
        cluster.operate(id, .campaign)
        for _ in 0..<Self.maxElectionPolls where cluster.firstViolation == nil {
            if cluster.member(id).role == .leader { return }
            cluster.run(for: Self.electionPollInterval)
        }

        // If a violation cut the wait short, `perform` reports that instead.
        if cluster.firstViolation == nil { throw Failure(reason: "\(name) is still not the leader after one second") }
    }

    private func changeMembership(
        at name: String, _ changes: [ScenarioCommand.MemberChange], _ transition: ConfChangeTransition,
        in cluster: Cluster
    ) throws(Failure) {
        let steps = changes.map { ConfChangeSingle(type: $0.type, nodeID: registerMember($0.member)) }
        if steps.count == 1, transition == .auto {
            return cluster.changeMembership(at: try id(name), steps[0].type, steps[0].nodeID)
        }

        // Anything else needs joint consensus (thesis 4.3), which etcd's API doesn't offer. So we create the new
        // members ourselves and propose the change directly to Raft.
        for step in steps where cluster.members[step.nodeID] == nil { cluster.add(step.nodeID) }
        let change = ConfChangeV2(transition: transition, changes: steps)
        cluster.operate(try id(name), .proposeChange(.several(change)))
    }

    // MARK: - Dropping messages

    private func addDropRule(count: Int, keyword: String, from: String?, to: String?) throws(Failure) {
        guard let type = TranscriptFormatter.messageTypes.first(where: { $0.keyword == keyword })?.type else {
            let validKeywords = TranscriptFormatter.messageTypes.map(\.keyword).joined(separator: ", ")
            throw Failure(reason: "`\(keyword)` is not a message type: \(validKeywords)")
        }
        var link: Link?
        if let from, let to { link = Link(from: try id(from), to: try id(to)) }
        if count > 0 { dropRules.append(DropRule(remainingCount: count, type: type, link: link)) }
    }

    /// Returns whether a `lose` command drops this message, and if so, counts it against that command.
    private func applyDropRules(to message: Message) -> Bool {
        guard let index = dropRules.firstIndex(where: { $0.matches(message) }) else { return false }
        dropRules[index].remainingCount -= 1
        if dropRules[index].remainingCount == 0 { dropRules.remove(at: index) }
        return true
    }

    /// Records the message as a skippable event (WhatIf.swift), and returns whether this run drops it.
    private func applyWhatIf(to message: Message) -> Bool {
        guard let whatIf, let cluster else { return false }

        // Ignore a message that wouldn't arrive anyway, since dropping it would change nothing.
        guard cluster.members[message.to]?.isUp == true else { return false }
        guard !cluster.network.isCut(from: message.from, to: message.to) else { return false }

        let keyword = TranscriptFormatter.keyword(for: message.type) ?? "message"
        let eventKind = "\(formatter.name(message.from))-\(formatter.name(message.to))-\(keyword)"
        return whatIf.skips(eventKind, at: cluster.now)
    }

    // MARK: - Expectations

    /// Checks who the leader is. A nil `name` expects there to be none.
    private func expectLeader(_ name: String?, in cluster: Cluster) throws(Failure) {
        let leaderName = cluster.leader.map { formatter.name($0) }
        if leaderName == name { return }
        guard let leaderName else { throw Failure(reason: "there is no leader") }
        throw Failure(reason: "\(leaderName) is the leader")
    }

    private func expectRole(_ role: ScenarioCommand.Role, of names: [String], in cluster: Cluster) throws(Failure) {
        for name in names {
            let actual = ScenarioCommand.Role(of: cluster.member(try id(name)))
            if actual != role { throw Failure(reason: "\(name) is \(actual.rawValue), not \(role.rawValue)") }
        }
    }

    private func expectValue(_ value: String, for key: String, on names: [String], in cluster: Cluster) throws(Failure)
    {
        for name in names {
            let actual = cluster.member(try id(name)).values[key]
            if actual != value { throw Failure(reason: "\(key) is \(actual ?? "nothing") on \(name), not \(value)") }
        }
    }

    private func expectCommitIndex(_ index: UInt64, on names: [String], in cluster: Cluster) throws(Failure) {
        for name in names {
            guard let actual = cluster.member(try id(name)).raft?.log.committed else {
                throw Failure(reason: "\(name) has committed nothing: it is down")
            }
            if actual.rawValue != index { throw Failure(reason: "\(name) has committed \(actual)") }
        }
    }

    /// Checks that these are the voters, with no joint change in progress. Followers can lag behind, so we only ask
    /// them if there's no leader.
    private func expectVoters(_ names: [String], in cluster: Cluster) throws(Failure) {
        let expected = try ids(names).sorted()
        let leaders = cluster.members.values.filter { $0.role == .leader }
        let membersToCheck = leaders.isEmpty ? Array(cluster.members.values) : leaders

        for member in membersToCheck {
            guard let voters = member.raft?.configuration.voters else { continue }
            if voters.incoming.members != expected || voters.isJoint {
                throw Failure(reason: "\(formatter.name(member.id)) says the voters are \(formatter.format(voters))")
            }
        }
    }

    // MARK: - The transcript

    private func showMembers(of cluster: Cluster) {
        for member in cluster.members.values.sorted(by: { $0.id < $1.id }) {
            recordRemark(formatter.statusLine(member))
        }
    }

    /// Returns a sink that sends the members' trace events to the transcript, and to the caller's sink if there is one.
    private func makeTraceSink() -> any TraceSink {
        let transcriptSink = TraceSubscriber { [unowned self] record in recordEvent(describe(record, formatter.names)) }
        guard let externalSink else { return transcriptSink }
        return TraceFanOut([transcriptSink, externalSink])
    }

    private func recordRemark(_ text: String) {
        transcript.append("   " + text)
        onOutput(.other, text)
    }

    private func recordExternalEvent(_ event: Cluster.ExternalEvent) {
        let kind: OutputKind =
            switch event {
            case .replied: .reply
            case .lost: .lostMessage
            case .crashed, .started, .removed, .rejected: .other
            }
        recordEvent(formatter.format(event), kind: kind)
    }

    /// Appends a timestamped line to the transcript, unless `text` is nil.
    private func recordEvent(_ text: String?, kind: OutputKind = .other) {
        guard let text, isRecordingEvents else { return }
        let time = String(cluster?.now ?? 0)
        let padding = String(repeating: " ", count: max(0, Self.timeColumnWidth - time.count))
        transcript.append(padding + time + "  " + text)
        onOutput(kind, text)
    }

    // MARK: - Lookups

    private func existingCluster() throws(Failure) -> Cluster {
        guard let cluster else { throw Failure(reason: "there is no cluster yet: start with `members n1 n2 n3`") }
        return cluster
    }

    private func id(_ name: String) throws(Failure) -> MemberID {
        guard let id = idsByName[name] else {
            let knownNames = idsByName.keys.sorted().joined(separator: ", ")
            throw Failure(reason: "there is no member `\(name)`, only \(knownNames)")
        }
        return id
    }

    private func ids(_ names: [String]) throws(Failure) -> [MemberID] {
        var ids: [MemberID] = []
        for name in names { ids.append(try id(name)) }
        return ids
    }
}
