// SteppedCluster.swift: an in-memory cluster that only advances one explicit step at a time.
//
// The disaster search (Disasters.swift) needs runs that it can replay, edit and compare. So this cluster has no clock
// or network running on its own: `perform` carries out one `RunStep` and records the result. A message stays in flight
// until a step delivers it, and counts as lost if none does.
//
// Every run starts in the same way: n1 is the leader in term 2, the founders' logs are equal, and there are no keys.
//
// Elections work as in the Raft paper, without pre-votes and without ignoring candidates (Elections.swift). Those
// refinements only delay an election until the leader has been silent for a while, so they'd just make runs longer.
//
// READ NEXT  SteppedMember.swift

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Simulator
import Trace
import Watch

/// A few members, the network between them, and a client that checks their replies.
final class SteppedCluster {
    /// How long a `RunStep.wait` lasts.
    static let waitSeconds = 3
    private static let tickMilliseconds = 100
    private static let ticksPerWait = waitSeconds * 1000 / tickMilliseconds
    /// How long the final step waits for a stable leader. A flawed cluster may never get one.
    private static let maxTicksToStabilize = 300
    /// The limit for one call to `deliverAll`. Flawed members may reject each other's messages forever.
    private static let maxConsecutiveDeliveries = 40
    /// The names of the first keys written. Later ones are numbered.
    private static let keyNames = ["x", "y", "z", "w"]

    let members: [SteppedMember]
    let client: VerifyingClient
    /// The last log index before the first step. Setup appends one entry per founder and the first leader's empty one.
    let lastSetupIndex: LogIndex
    /// One result for each step performed so far.
    private(set) var results: [StepResult] = []
    /// The members' states before the first step.
    private(set) var initialStates: [MemberState] = []
    /// Messages that have been sent but not delivered, oldest first.
    private(set) var inFlight: [Envelope] = []
    /// The number of messages sent so far, which is also the next message's `Envelope.number`.
    private(set) var sentCount = 0

    private let rule: SafetyRule
    private let trace: ClusterTrace?
    /// What the current step has done so far.
    private var result = StepResult()
    /// The most recently delivered snapshot, kept for `RunStep.repeatSnapshot`.
    private var lastSnapshot: Envelope?
    private var keyCount = 0
    /// The simulated time in milliseconds. Each step adds one, on top of any ticks.
    private var now = 0 {
        didSet {
            client.now = now
            trace?.now = now
        }
    }

    /// Starts `size` members with the rule on or off, and performs `steps`.
    init(_ rule: SafetyRule, keepingRule: Bool, size: Int, after steps: [RunStep], tracingTo trace: ClusterTrace? = nil)
    {
        var (options, limits) = Self.settings(for: rule)
        if !keepingRule {
            options.raft.flaws = rule.raftFlaws
            options.flaws = rule.memberFlaws
        }

        let peers = (0..<size).map { Self.peer(MemberID(position: $0)) }
        let founders = rule.allows(.additionsAndTornWrites) ? Array(peers.dropLast()) : peers
        let client = VerifyingClient()
        members = peers.map { peer in
            options.name = peer.name
            let knownPeers = founders.contains(peer) ? founders : []
            let bootstrap = Bootstrap(own: peer.id, of: MemoryShell.cluster, peers: knownPeers)
            return SteppedMember(bootstrap, options: options, limits: limits, client: client, trace: trace)
        }
        lastSetupIndex = LogIndex(rawValue: UInt64(founders.count + 1))
        self.rule = rule
        self.client = client
        self.trace = trace

        // Reach the common starting state by electing n1.
        for member in members { member.start(at: now) }
        runTurn(members[0]) { $0.operate(.campaign, into: &$1) }
        deliverAll(since: 0)
        initialStates = states

        for step in steps { perform(step) }
    }

    private static func peer(_ id: MemberID) -> ClusterPeer {
        ClusterPeer(id: id, name: id.name, peerURLs: ["http://10.0.0.\(id.rawValue):2380"])
    }

    /// Returns the member configuration for the rule's search features. It's the same with the rule on and off.
    private static func settings(for rule: SafetyRule) -> (options: Member.Options, limits: Backend.Limits) {
        var options = Member.Options()
        var limits = Backend.Limits()
        options.raft.preVote = false
        options.raft.checkQuorum = false

        // Let the search make membership changes that the server would normally refuse.
        options.appliesJointChanges = true
        options.checksReconfiguration = false

        // Delay database commits by a second, so the commit timer only fires in steps where time passes.
        limits.intervalMilliseconds = 1000

        if rule.allows(.smallMessages) { options.raft.maxMessageBytes = 1 }
        if rule.allows(.snapshots) {
            options.snapshotCount = 0
            options.keptEntries = 0
        }
        if rule.allows(.deadDisk) {
            limits.batchesInFlight = 1
            limits.residentBytes = 0
        }
        return (options, limits)
    }

    subscript(id: MemberID) -> SteppedMember { members[id.position] }

    var steps: [RunStep] { results.map(\.step) }

    /// The leader with the highest term.
    var leader: SteppedMember? { members.filter { $0.role == .leader }.max { $0.term < $1.term } }

    var states: [MemberState] { members.map { $0.state(after: lastSetupIndex) } }

    /// Whether a member became a leader in the last step.
    var hasJustElected: Bool {
        let previousStates = results.dropLast().last?.members ?? initialStates
        return zip(previousStates, states).contains { old, new in
            new.role == .leader && !old.isLeader(in: new.term)
        }
    }

    /// Returns the index of the first step that had a different result in `other`, which ran the same steps.
    func firstDifference(from other: SteppedCluster) -> Int? {
        results.indices.first { results[$0] != other.results[$0] }
    }

    // MARK: Steps

    /// Carries out a step and appends its outcome to `results`.
    func perform(_ step: RunStep) {
        result = StepResult(step: step)
        client.step = results.count
        now += 1

        let happened = attempt(step)
        result.happened = happened
        result.members = states
        swap(&result.replies, &client.replies)
        results.append(result)
    }

    /// Carries out a step, or returns false if it's impossible in the current state.
    private func attempt(_ step: RunStep) -> Bool {
        switch step {
        case .timeout(let id):
            guard let role = self[id].role, role != .leader else { return false }
            runTurn(self[id]) { $0.operate(.campaign, into: &$1) }
        case .heartbeat(let id):
            guard self[id].role == .leader else { return false }
            runTurn(self[id]) { $0.tick(into: &$1) }
        case .deliver(let type, let from, let to, let age):
            let positions = positions(of: type, from: from, to: to)
            guard let oldest = positions.first else { return false }

            // Skip the `age` newest matches. If there aren't that many, fall back to the oldest.
            let position = positions.dropLast(age).last ?? oldest
            return deliver(inFlight.remove(at: position))
        case .repeatSnapshot:
            guard let lastSnapshot else { return false }
            return deliver(lastSnapshot)
        case .request(let call, let id): return request(call, at: self[id])
        case .hang(let id):
            guard !members.contains(where: \.diskHangs) else { return false }
            self[id].diskHangs = true
            self[id].traceFault(.diskHangs)
        case .crash(let id): return crash(self[id])
        case .tear(let id):
            guard self[id].diskHangs else { return false }
            self[id].writePendingEntries()
            return crash(self[id])
        case .wait(let paused): wait(paused: paused)
        case .end: end()
        }
        return true
    }

    /// Crashes and restarts a member. Returns false if it has stopped for good.
    private func crash(_ member: SteppedMember) -> Bool {
        guard member.role != nil else { return false }
        if client.watchedMember == member.id { client.watchedMember = nil }
        member.start(at: now)
        runTurn(member)
        return true
    }

    /// Lets a member process `input` and any pending work, then puts the messages it sent in flight.
    private func runTurn(_ member: SteppedMember, _ input: (inout Member, inout Member.Output) -> Void = { _, _ in }) {
        member.runTurn(at: now, input)
        for var envelope in member.outbox {
            envelope.name = trace?.assignName(envelope.message)
            envelope.number = sentCount
            sentCount += 1
            inFlight.append(envelope)
            result.sent.append(envelope.message)
        }
        member.outbox.removeAll(keepingCapacity: true)
    }

    // MARK: Messages

    /// Returns the step that would deliver the message at `position` in `inFlight`.
    func delivery(at position: Int) -> RunStep {
        let message = inFlight[position].message
        let age = positions(of: message.type, from: message.from, to: message.to).count { $0 > position }
        return .deliver(message.type, from: message.from, to: message.to, age: age)
    }

    /// Returns the indexes of the matching messages in `inFlight`, oldest first.
    private func positions(of type: MessageType, from: MemberID, to: MemberID) -> [Int] {
        inFlight.indices.filter {
            inFlight[$0].message.type == type && inFlight[$0].message.from == from && inFlight[$0].message.to == to
        }
    }

    /// Hands a message to its receiver. Returns false if the receiver has stopped or has removed the sender.
    private func deliver(_ envelope: Envelope) -> Bool {
        let message = envelope.message
        let receiver = self[envelope.message.to]
        guard receiver.accepts(message) else { return false }
        if let database = envelope.database {
            receiver.disks.receivedDatabase = database
            lastSnapshot = envelope
        }

        result.arrived = message
        trace?.incomingMessage = envelope.name
        runTurn(receiver) { $0.received(message, into: &$1) }
        trace?.incomingMessage = nil
        return true
    }

    /// Delivers the messages numbered `firstNumber` and up, including any sent in response. Drops those addressed to
    /// the paused member, and whatever is left after `maxConsecutiveDeliveries`.
    private func deliverAll(since firstNumber: Int, except paused: MemberID? = nil) {
        for _ in 0..<Self.maxConsecutiveDeliveries {
            guard let position = inFlight.firstIndex(where: { $0.number >= firstNumber }) else { return }
            let envelope = inFlight.remove(at: position)
            guard envelope.message.to != paused else { continue }
            if deliver(envelope) { result.arrivals += 1 }
        }
        inFlight.removeAll { $0.number >= firstNumber }
    }

    // MARK: Requests

    /// Sends a request to a member. Returns false if the member has stopped or the client can't make this request now:
    /// it has at most one lease and one watch.
    private func request(_ call: RunStep.Call, at member: SteppedMember) -> Bool {
        // Even an impossible write uses up a key, so later steps write the same keys with the rule on and off.
        let isWrite = call == .put || call == .lease
        let key = isWrite ? takeKey() : ""
        guard member.role != nil else { return false }

        switch call {
        case .lease where client.hasLease, .renew where !client.hasLease: return false
        case .put, .get, .lease, .renew:
            runTurn(member) { client.send(call, key: key, to: &$0, into: &$1) }
        case .watch:
            guard client.watchedMember == nil else { return false }
            client.watchedMember = member.id
            let stream = WatchStreamID(rawValue: 1)
            let request = client.watchRequest
            runTurn(member) {
                $0.openWatch(stream)
                $0.watchRequest(stream, request.view, from: .server, into: &$1)
            }
        case .add(let id):
            propose(.single(ConfChange(type: .addNode, nodeID: id, context: Self.peer(id).json)), at: member)
        case .remove(let id): propose(.single(ConfChange(type: .removeNode, nodeID: id)), at: member)
        case .removeOthers:
            let changes = members.filter { $0 !== member }.map { ConfChangeSingle(type: .removeNode, nodeID: $0.id) }
            propose(.several(ConfChangeV2(transition: .jointExplicit, changes: changes)), at: member)
        }
        return true
    }

    /// Returns the next unused key, and records it as the current step's key.
    private func takeKey() -> String {
        result.key = keyCount < Self.keyNames.count ? Self.keyNames[keyCount] : "k\(keyCount + 1)"
        keyCount += 1
        return result.key
    }

    private func propose(_ change: Raft.Change, at member: SteppedMember) {
        runTurn(member) { $0.operate(.proposeChange(change), into: &$1) }
    }

    // MARK: Time

    /// Lets the cluster run normally for `waitSeconds`. Messages that were already in flight stay undelivered.
    private func wait(paused: MemberID?) {
        if let paused { self[paused].traceFault(.pause) }
        let firstNumber = sentCount
        for _ in 0..<Self.ticksPerWait { tick(deliveringSince: firstNumber, except: paused) }
        if let paused { self[paused].traceFault(.resume) }
    }

    /// Advances the clock by one tick, then ticks each member and delivers the resulting messages.
    private func tick(deliveringSince firstNumber: Int, except paused: MemberID? = nil) {
        now += Self.tickMilliseconds
        let highestTermFirst = members.sorted { left, right in
            left.term == right.term ? left.id < right.id : left.term > right.term
        }
        for member in highestTermFirst where member.id != paused {
            runTurn(member) { $0.tick(into: &$1) }
            deliverAll(since: firstNumber, except: paused)
        }
    }

    // MARK: The final step

    /// Drops the messages in flight, lets the cluster recover, and has the client check what's left.
    private func end() {
        inFlight = []
        if rule.allows(.deadDisk) {
            checkAvailability()
        } else {
            healDisks()
            waitUntilStable()
            readFromEveryVoter()
        }
    }

    private func healDisks() {
        for member in members where member.diskHangs {
            member.diskHangs = false
            member.traceFault(.diskNormal)
            runTurn(member)
        }
    }

    /// Ticks until there's a leader that hasn't been removed and its heartbeats no longer change anything.
    private func waitUntilStable() {
        for _ in 0..<Self.maxTicksToStabilize {
            let previousStates = states
            tick(deliveringSince: 0)
            let hasLeader = members.contains { $0.role == .leader && $0.isVoter }
            if hasLeader, states == previousStates { return }
        }
    }

    private func readFromEveryVoter() {
        for member in members where member.isVoter {
            _ = request(.get, at: member)
            deliverAll(since: 0)
            let hasReplied = client.replies.contains { $0.member == member.id && $0.isForGet }
            if !hasReplied { client.replies.append(ClientReply(member: member.id, content: .noReply)) }
        }
    }

    /// Checks that the cluster still acknowledges a put even though one disk may be dead.
    private func checkAvailability() {
        // With one or two members, a dead disk leaves no healthy majority, so the client can't expect a reply.
        guard members.count > 2 else { return }
        wait(paused: nil)

        // Retry once, because it may take the first put for the leader to notice that its disk hangs.
        let maxAttempts = 2
        let key = takeKey()
        for attempt in 1...maxAttempts where !client.wasAcknowledged(key) {
            guard let leader else { return }
            runTurn(leader) { client.send(.put, key: key, to: &$0, into: &$1) }
            wait(paused: nil)
            if attempt == maxAttempts { client.expectReply(for: key, from: leader.id) }
        }
    }
}
