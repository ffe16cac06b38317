// Simulation.swift: a deterministic simulation of a whole cluster on one thread. START HERE.
//
// Bugs in distributed systems often depend on unlucky timing, which makes them hard to reproduce. The simulator runs
// the real server's member code (Member.swift) but simulates the clocks, network and disks. Every random decision comes
// from one seed, so you can replay a failing run exactly.
//
// Everything that happens is an event in a queue: a clock ticks, a message arrives, an fsync completes, a client sends
// a request. A member handles each event in one turn (an event loop iteration) and returns effects, such as messages to
// send and data to write. Those become new events:
//
//     queue --> tick, message, request, fsync, backend commit step --> one turn of one member --> effects
//                                                                                                    |
//     queue <-- delayed messages, fsyncs, commit steps, another turn if there's work left <----------+
//
// We check invariants after every turn (ClusterChecks.swift) and compare every client response with what really
// happened (ReferenceHistory.swift). The first violation ends the run.
//
//     the cluster    EventQueue, RandomGenerator, Network, SimulatedMember, Processes, Machines
//     checks         SyncedState, ClusterChecks, DurabilityRules, RuleViolation
//     random runs    Clients, Guests, Responses, LeaseClients, LockClients, Truth, RandomFaults, VersionChanges, Counts
//     the disk       SimulatedDisk, SimulatedFile, FileImage, NameChanges, DiskFaults, ManualCorruption
//     scripted runs  Scenario, ScenarioCommands, ScenarioReading, Transcript, KnownScenarios, ClusterTrace, WhatIf
//     other clients  Visitors
//
// COST       About 20 us per turn, including simulated disk I/O.
// READ NEXT  EventQueue.swift

import BoltFile
import Bytes
import EtcdAPI
package import Identifiers
import MVCC
package import Member
import MemberStorage
package import Membership
import Protobuf
package import Raft
import RaftMessages
import RandomGenerator
package import Trace
import Watch
import Work

/// Simulated members, the network between them, and their clients.
package final class Cluster {
    package struct Settings: Sendable {
        /// The number of members at the start. Their IDs are counted from 1.
        package var size = 3
        /// If not empty, the cluster begins with these members instead, on the machines n1, n2 and so on.
        package var foundingMembers: [Bootstrap] = []
        /// The options of every member. The seed, the name, the addresses and the length of a tick are set for each
        /// one.
        package var member = Member.Options()
        /// The network conditions at the start.
        package var conditions = NetworkConditions.reliable
        /// Milliseconds between two ticks of a clock that does not drift.
        package var tickTime = 100
        /// The range of fsync latencies, in milliseconds.
        package var syncTime = 1...3
        /// The names of some members. All others have the default name, the letter n followed by the ID.
        package var names: [MemberID: String] = [:]
        /// Whether members publish their addresses and the cluster version after the first election, as in a real
        /// cluster. Without these entries a scripted scenario is easier to read; the version is then known from the
        /// start.
        package var announces = true
        /// Whether members are restarted with other versions (VersionChanges.swift).
        var changesVersions = false
        /// Deliberate bugs in the code around every member (SimulatedMember.swift), to test the checks. Those of Raft
        /// are in `member.raft.flaws`.
        package var flaws: SimulatedMember.Flaws = []
        /// Whether the first violation of a rule ends the run. Without the checks, its consequences can be watched.
        package var checksRules = true

        /// Three members on a reliable network, which save a snapshot every 40 entries.
        package init() {
            member.snapshotCount = 40
            member.keptEntries = 10
            member.appliesJointChanges = true

            // Let random runs try unsafe membership changes too.
            member.checksReconfiguration = false
        }
    }

    /// Events outside of the members, for the transcript of a scenario.
    enum ExternalEvent {
        case lost(Message)
        /// A process crashed. `torn`: in the middle of a disk operation.
        case crashed(MemberID, torn: Bool)
        case started(MemberID)
        /// A member stopped because it was removed from the cluster.
        case removed(MemberID)
        case replied(ClientRequest, ClientResponse)
        case rejected(ClientRequest, why: String)
    }

    /// A message in flight. `name` identifies it in the traces of both members (ClusterTrace.swift).
    struct Delivery {
        var message: Message
        var name: MessageName?
        /// For a snapshot message: the database file.
        var database: ByteSlice?
    }

    /// An event in the queue.
    struct QueuedEvent {
        /// The member to which the event happens, if any. While its process is paused, the event waits.
        var member: MemberID?
        var isMessage = false
        var handle: () -> Void
    }

    var settings: Settings
    /// The network between the members.
    package var network: Network
    var random: RandomGenerator
    /// Replays the random choices from one run of a scenario in a second run.
    let whatIf: WhatIf?
    /// How often each kind of event happened.
    package internal(set) var counts = Counts<ClusterEvent>()
    /// The first rule that was violated. It ends the run.
    package internal(set) var firstViolation: RuleViolation?
    /// Receives the events of all members.
    let traceSink: (any TraceSink)?
    /// Identifies the messages, if a trace is recorded.
    var clusterTrace: ClusterTrace?
    /// Called for each event outside of the members.
    var onExternalEvent: ((ExternalEvent) -> Void)?
    /// Called just before a member's Raft receives a leader's snapshot.
    var onSnapshot: ((SimulatedMember) -> Void)?
    /// Decides whether to lose a message before it reaches the network. Used for a scenario's `lose`.
    var dropsOnSend: ((Message) -> Bool)?
    /// Decides whether to lose a message at the moment when it would arrive.
    package var dropsOnDelivery: ((Link) -> Bool)?
    /// All members, including those that are down or were removed.
    package internal(set) var members: [MemberID: SimulatedMember] = [:]
    var eventQueue = EventQueue<QueuedEvent>()
    /// An empty output. It is reused in each turn, which saves allocations.
    private var spare = Member.Output()
    /// The bytes received so far for each large response that's sent in pieces.
    private var pieces: [RequestID: [UInt8]] = [:]

    // State of the checks (ClusterChecks.swift).
    var raftChecker = Raft.ClusterChecker()
    var states: [LogIndex: ReplicatedState] = [:]
    /// The newest configuration that any member has applied, and the entry that it came from.
    package internal(set) var configuration = Raft.Configuration()
    var configurationIndex = LogIndex.zero
    var versions = VersionHistory()
    /// The last leadership transfer that was requested: the new leader, and its term if the transfer succeeds.
    var transfer = (target: MemberID.none, term: Term.zero)

    // Clients (Clients.swift).
    var history = ReferenceHistory()
    /// The requests that wait for a response.
    var openRequests: [UInt64: ClientRequest] = [:]
    /// The responses to check at the end of the run.
    var responses: [ClientResponse] = []
    /// The highest revision in any response so far (Simulation-K5).
    var highestRevision: Int64 = 1
    var hashes: [MemberID: HashKVResponse] = [:]
    /// All leases that clients have requested (LeaseClients.swift). Their IDs are counted from 1.
    var leases: [HeldLease] = []
    /// The leases that exist after the newest entry that any member has applied.
    var newestLeases: [LeaseID] = []
    /// Receives the HTTP status and body of a forwarded renewal.
    var forwardedLeases: [UInt64: (Int, ByteSlice) -> Void] = [:]
    /// The clients that share a lock, one per lease (LockClients.swift).
    var lockClients: [LockClient] = []
    /// The clients that watch keys. The first one is the observer (ReferenceHistory.swift).
    var watchers: [WatchingClient] = []
    /// The users that operators have created, and those whose requests each member has served (TemporaryUsers.swift).
    var temporaryUsers: [TemporaryUser] = []
    var servedUsers: [MemberID: Set<Int>] = [:]
    /// Clients whose responses go straight to the caller, unchecked by the simulator (ExternalClients.swift).
    var externalClients = ExternalClients()
    private var nextRequest: UInt64 = 1
    private var nextStream: UInt64 = 1

    /// Creates a cluster and starts its members. It has no leader yet.
    package init(
        _ settings: Settings = Settings(), seed: UInt64, tracingTo traceSink: (any TraceSink)? = nil,
        whatIf: WhatIf? = nil
    ) {
        self.whatIf = whatIf
        self.settings = settings
        self.traceSink = traceSink
        random = RandomGenerator(seed: seed)
        network = Network(conditions: settings.conditions, random: random.fork("network"))
        for (number, founder) in zip(1..., settings.foundingMembers) {
            install(founder, on: "n\(number)", with: newDisk())
            start(founder.membership.ownID)
        }
        guard settings.foundingMembers.isEmpty else { return }
        let initialMembers = (1...settings.size).map { peer(MemberID(rawValue: UInt64($0))) }
        for initialMember in initialMembers { add(initialMember.id, initialMembers: initialMembers) }
    }

    /// The IDs of all members, in ascending order.
    package var ids: [MemberID] { members.keys.sorted() }
    /// The simulated time in milliseconds.
    package var now: Int { eventQueue.now }
    /// The leader with the highest term, if any leader runs.
    package var leader: MemberID? {
        members.values.filter { $0.role == .leader && $0.isRunning }.max { $0.raft!.term < $1.raft!.term }?.id
    }

    package func member(_ id: MemberID) -> SimulatedMember {
        guard let member = members[id] else { preconditionFailure("there is no member \(id)") }
        return member
    }

    // MARK: Time

    /// Executes all events until `time`, or until a rule is violated.
    package func run(until time: Int) {
        while firstViolation == nil, let event = eventQueue.popNext(until: time) { perform(event) }
    }

    /// Executes all events of the next `duration` milliseconds.
    package func run(for duration: Int) { run(until: now + duration) }

    package func schedule(after delay: Int, _ call: @escaping () -> Void) {
        eventQueue.schedule(QueuedEvent(handle: call), after: delay)
    }

    /// Schedules work for a member's process. The work is skipped if that process has stopped or restarted by then.
    private func schedule(after delay: Int, of member: SimulatedMember, _ work: @escaping (SimulatedMember) -> Void) {
        let generation = member.generation
        let event = QueuedEvent(member: member.id) { [unowned member] in
            if member.generation == generation, member.isUp { work(member) }
        }
        eventQueue.schedule(event, after: delay)
    }

    private func schedule(after delay: Int, _ delivery: Delivery) {
        let event = QueuedEvent(member: delivery.message.to, isMessage: true) { [unowned self] in deliver(delivery) }
        eventQueue.schedule(event, after: delay)
    }

    /// Plans the next tick of a member's clock, and all later ones.
    func scheduleTick(of member: SimulatedMember, after delay: Int) {
        schedule(after: delay, of: member) { [unowned self] member in
            scheduleTick(of: member, after: settings.tickTime * 1000 / member.ticksPerMille)
            turn(member) {
                $0.tick(into: &$1)
                member.writes.tick()
            }
        }
    }

    func perform(_ event: QueuedEvent) {
        if let id = event.member, let member = members[id], member.isPaused {
            // The kernel buffers what arrives for a paused process, up to a limit.
            if event.isMessage, member.bufferedEvents.count >= 100 { return }
            member.bufferedEvents.append(event)
        } else {
            event.handle()
        }
    }

    // MARK: Turns

    /// Runs one turn of a member with one input, checks the member, and executes the effects.
    func turn(_ member: SimulatedMember, _ input: (inout Member, inout Member.Output) -> Void) {
        guard firstViolation == nil, member.isRunning else { return }
        counts[.turns] += 1
        var output = Member.Output()
        swap(&output, &spare)
        let before = stateBeforeTurn(of: member)
        member.member!.advance(toMilliseconds: Int64(now), into: &output)
        input(&member.member!, &output)
        member.member!.finishTurn(into: &output)
        member.recordDurablePages()
        if settings.checksRules { check(member, since: before) }
        checkWork(of: member)
        do throws(FatalStorageError) {
            for effect in output.effects { try execute(effect, of: member, output) }
            try member.writeLog()
            if member.wasRemoved { stopRemovedMember(member) } else { planNext(member) }
        } catch {
            member.failure = error.reason
            crash(member, randomCrashMode(), torn: member.disk.isCrashed || settings.checksRules)
        }
        output.removeAll()
        swap(&output, &spare)
    }

    private func checkWork(of member: SimulatedMember) {
        let work = member.member?.lastTurnWork ?? 0
        let limit = settings.member.work.longestTurn
        if work > limit {
            fail(.turnsAreShort, "a turn of member \(member.id) did \(work) units of work, and the limit is \(limit)")
        }
    }

    private func execute(
        _ effect: Member.Output.Effect, of member: SimulatedMember, _ output: borrowing Member.Output
    ) throws(FatalStorageError) {
        switch effect {
        case .persist(let write): member.queueWrite(write)
        case .send(let message, _): post(message, by: member)
        case .pages(let batch):
            counts[.batches] += 1
            member.pageWork.append(.commit(batch))
        case .reply(let id, let from, let count):
            receive(output.bytes.view[from..<(from + count)], for: id.number)
        case .measured(let id, _, _): continueResponse(id, with: ByteView(), at: member)
        case .piece(let id, let from, let count, let isLast):
            let piece = output.bytes.view[from..<(from + count)]
            guard isLast else { return continueResponse(id, with: piece, at: member) }
            let whole = ByteSlice((pieces.removeValue(forKey: id) ?? []) + piece.array)
            withExtendedLifetime(whole) { receive(whole.view, for: id.number) }
        case .reject(let id, let error): reject(id.number, "\(error.text)")
        case .malformed(let id, _), .unimplemented(let id): reject(id.number, "the request cannot be served")
        case .watch(let stream, let message):
            receive(message.takeWhole(), on: stream, of: member)
        case .saveSnapshot(let snapshot):
            counts[.snapshots] += 1
            member.writes.saveSnapshot(snapshot)
        case .stop(let reason):
            guard settings.checksRules else { throw FatalStorageError(reason: reason) }
            fail(.correctMembersKeepRunning, "member \(member.id) stopped: \(reason)")
        case .removed: member.wasRemoved = true
        case .requestVersions:
            let id = member.id
            schedule(after: 1) { [unowned self] in
                let replies = versionReplies(for: id)
                turn(self.member(id)) { $0.versionsReported(replies, into: &$1) }
            }
        case .compareHash(let own): compare(own, by: member)
        case .sendSnapshot(let offer): send(offer, by: member)
        case .restore(let snapshot):
            counts[.restores] += 1
            member.pageWork.append(.restore(snapshot))
        case .forwardLease(let id, _, let body): forwardLease(id, body, by: member)
        case .forwardPromotion(let id, _):
            // The member lost leadership while this request waited for a background job. Treat the forwarded request as
            // lost.
            schedule(after: 1, of: member) { [unowned self] member in
                turn(member) { $0.promotionForwarded(id, status: 0, body: ByteView(), into: &$1) }
            }
        case .releaseLog: try member.purge()
        case .defragmented: counts[.defragmentations] += 1
        case .job(let job):
            counts[.jobs] += 1
            schedule(job, of: member)
        case .pinned(let id, let version):
            let copy = Self.copy(of: version)
            withExtendedLifetime(copy) { receive(copy.view, for: id.number) }
            schedule(after: 0, of: member) { [unowned self] in turn($0) { member, _ in member.unpin(version) } }
        case .malformedWatch, .rejectWatch, .streamMessage, .password, .signToken:
            fail(.correctMembersKeepRunning, "member \(member.id) produced an unexpected effect: \(effect)")
        case .leadership, .membership, .ready, .compacted, .warn: break
        }
    }

    /// Keeps a piece of a long response, and soon asks for the next one.
    private func continueResponse(_ id: RequestID, with piece: ByteView, at member: SimulatedMember) {
        pieces[id] = piece.isEmpty ? [] : pieces[id, default: []] + piece.array
        schedule(after: 1, of: member) { [unowned self] in turn($0) { member, _ in member.continueStream(id) } }
    }

    /// Runs a job (an expensive background write) after a random delay. Most delays are short, but some are long enough
    /// for an election to finish or a snapshot to arrive in the meantime.
    private func schedule(_ job: Job, of member: SimulatedMember) {
        let duration = random.roll(40) == 0 ? random.roll(20 * settings.tickTime) : random.roll(3)
        schedule(after: duration, of: member) { [unowned self] member in
            job.run()
            turn(member) { $0.takeBack(job, into: &$1) }
        }
    }

    private func planNext(_ member: SimulatedMember) {
        let diskHangs = member.syncTime == SimulatedMember.infiniteSyncTime
        if member.needsSync, !member.isSyncing, !diskHangs, !member.isLogStalled {
            member.isSyncing = true
            schedule(after: random.roll(member.syncTime), of: member) { [unowned self] member in
                member.isSyncing = false
                useDisk(of: member, member.syncLog)
            }
        }

        // Members with odd IDs keep their backend on a separate disk, which still works when the WAL's disk hangs.
        let databaseHangs = diskHangs && member.id.rawValue % 2 == 0
        if !member.pageWork.isEmpty, !member.isWritingPages, !databaseHangs, !member.isDatabaseStalled {
            member.isWritingPages = true
            let delay = random.roll(diskHangs ? settings.syncTime : member.syncTime)
            schedule(after: delay, of: member) { [unowned self] member in
                member.isWritingPages = false
                useDisk(of: member, member.stepPages)
            }
        }
        guard let wake = member.member?.nextWakeMilliseconds else { return }
        let time = max(now, Int(clamping: wake))
        if let planned = member.nextTurnTime, planned <= time { return }
        member.nextTurnTime = time
        schedule(after: time - now, of: member) { [unowned self] member in
            member.nextTurnTime = nil
            turn(member) { _, _ in }
        }
    }

    /// Runs a turn in which the member's disk does some work. If the disk crashes during the work, the process ends.
    private func useDisk(
        of member: SimulatedMember, _ body: (inout Member, inout Member.Output) throws(FatalStorageError) -> Void
    ) {
        var failed = false
        turn(member) { (it, output) in
            do throws(FatalStorageError) { try body(&it, &output) } catch { failed = true }
        }
        if failed, member.isUp { crash(member, randomCrashMode(), torn: true) }
    }

    // MARK: Messages

    private func post(_ message: Message, by member: SimulatedMember) {
        checkDurability(of: message, by: member)
        let delivery = Delivery(message: message, name: clusterTrace?.assignName(message))
        // Raft tolerates messages that arrive twice, except for forwarded proposals, which would be written twice.
        // Between real members this cannot happen, because TCP delivers nothing twice.
        let copies = message.type == .prop ? 1 : 2
        for delay in delays(of: message, by: member).prefix(copies) { schedule(after: delay, delivery) }
    }

    /// The delay of each copy of a message that arrives.
    private func delays(of message: Message, by member: SimulatedMember) -> [Int] {
        let isLost = dropsOnSend?(message) == true
        let delays = isLost ? [] : network.send(over: Link(from: member.id, to: message.to))
        if delays.isEmpty {
            counts[.lost] += 1
            onExternalEvent?(.lost(message))
        }
        return delays
    }

    /// Sends a snapshot together with the database file. The sender learns whether it was delivered.
    private func send(_ offer: Member.Output.Offer, by member: SimulatedMember) {
        let message = offer.message
        let database = Self.copy(of: offer.version)
        let delivery = Delivery(message: message, name: clusterTrace?.assignName(message), database: database)
        let delay = delays(of: message, by: member).first
        if let delay { schedule(after: delay, delivery) }
        let isDelivered = delay != nil && members[message.to]?.isRunning == true
        let end = delay ?? network.conditions.lateDelay.upperBound
        schedule(after: end + 1, of: member) { [unowned self] member in
            turn(member) {
                $0.unpin(offer.version)
                $0.snapshotReported(to: message.to, delivered: isDelivered, into: &$1)
            }
        }
    }

    private static func copy(of version: FrozenVersion) -> ByteSlice {
        var stream = CopyStream(version)
        var database = ByteBuffer(capacity: stream.byteCount)
        while let piece = stream.next(upTo: 1 << 20) { database.append(piece) }
        return database.slice()
    }

    /// Requests the other members' hashes, as the server does over HTTP. A member that's busy with a background job
    /// doesn't reply.
    private func compare(_ own: KeyspaceHash, by member: SimulatedMember) {
        schedule(after: random.roll(1...50), of: member) { [unowned self] member in
            var hashes: [MemberID: HashReport] = [:]
            for id in member.member?.summary.membership.peers.map(\.id) ?? [] where id != member.id {
                guard !network.cutLinks.contains(Link(from: member.id, to: id)) else { continue }
                turn(self.member(id)) { (it, _) in
                    if !it.isBusyWithJob { hashes[id] = it.hashReport(at: own.revision) }
                }
            }
            counts[.comparisons] += hashes.count
            turn(member) { (it, _) in it.hashesReported(hashes, comparedWith: own) }
        }
    }

    private func deliver(_ delivery: Delivery) {
        if dropsOnDelivery?(Link(from: delivery.message.from, to: delivery.message.to)) == true { return }
        guard let member = members[delivery.message.to], member.isUp else { return }
        // As in etcd, a member rejects the messages of a removed member, which then stops.
        if member.member?.summary.membership.wasRemoved(delivery.message.from) == true {
            if let sender = members[delivery.message.from], sender.isUp { stopRemovedMember(sender) }
            return
        }
        counts[.messages] += 1
        if let database = delivery.database, let index = delivery.message.snapshot?.metadata.index {
            do throws(FatalStorageError) { try member.receive(database, of: index) } catch {
                return crash(member, randomCrashMode(), torn: true)
            }
            onSnapshot?(member)
        }
        clusterTrace?.incomingMessage = delivery.name
        turn(member) { $0.received(delivery.message, into: &$1) }
        clusterTrace?.incomingMessage = nil
    }

    /// Reports a violated rule. Only the first one is stored.
    func fail(_ violation: RuleViolation) {
        if firstViolation == nil, settings.checksRules { firstViolation = violation }
    }

    func fail(_ rule: RuleViolation.Rule, _ what: String) { fail(RuleViolation(rule, what)) }

    // MARK: Clients and operators

    /// Passes an operator's request to a member: `transferLeadership`, `campaign`, or a joint change.
    package func operate(_ id: MemberID, _ request: Raft.Input) {
        if case .transferLeadership(let target) = request, let raft = member(id).raft {
            transfer = (target, raft.term.next)
        }
        turn(member(id)) { $0.operate(request, into: &$1) }
    }

    /// Sends a client's put to a member.
    package func put(at id: MemberID, key: String, value: String) {
        sendRequest(.put(key: key, value: Array(value.utf8)), of: id)
    }

    /// Sends a client's linearizable read of one key to a member.
    package func read(at id: MemberID, key: String) {
        sendRequest(.read(from: key, to: "", serializable: false), of: id)
    }

    func allocateRequestNumber() -> UInt64 {
        defer { nextRequest += 1 }
        return nextRequest
    }

    func allocateStreamID() -> WatchStreamID {
        defer { nextStream += 1 }
        return WatchStreamID(rawValue: nextStream)
    }

    /// Sends a client's request to a member.
    func sendRequest(_ kind: ClientRequest.Kind, of id: MemberID, by guest: Int? = nil) {
        let member = self.member(id)
        let number = allocateRequestNumber()
        var request = ClientRequest(
            kind: kind, member: id, sentAt: now, minimumRevision: highestRevision, user: guest)
        if let guest, case .deleted = temporaryUsers[guest] { request.isForbidden = request.isLinearizable }
        openRequests[number] = request
        guard member.isRunning else { return reject(number, "the member is not running") }
        var sent = kind
        // The deliberate bug: the client requests a linearizable read, but the member gets a serializable one.
        if settings.flaws.contains(.readsLocally), case .read(let from, let to, false) = kind {
            sent = .read(from: from, to: to, serializable: true)
        }
        let (method, bytes) = sent.message
        let credentials = credentials(of: guest, at: id)
        turn(member) {
            $0.request(method, bytes.view, as: RequestID(number: number), from: credentials, into: &$1)
        }
    }

    /// Starts or resumes a client's watch on a random running voter, after the last revision the client received.
    func resume(_ watcher: WatchingClient) {
        guard watcher.stream == nil else { return }
        let running = configuration.voters.all.filter { members[$0]?.isRunning == true }
        guard !running.isEmpty else { return }
        let chosen = self.member(random.pick(running))
        let stream = allocateStreamID()
        watcher.stream = stream
        watcher.member = chosen.id
        counts[.resumed] += 1
        let request = watcher.request
        turn(chosen) {
            $0.openWatch(stream)
            $0.watchRequest(stream, request.view, from: .server, into: &$1)
        }
    }

    /// Ends the watch of a client, as if its connection were lost. It can then continue at another member.
    func disconnect(_ watcher: WatchingClient) {
        guard let stream = watcher.stream, let id = watcher.member else { return }
        watcher.stream = nil
        turn(member(id)) { (it, _) in it.closeWatch(stream) }
    }
}

extension RequestID {
    /// Gives consecutive numbers the slots 0 to 4,095 in turn, so that a member's table of requests stays small.
    init(number: UInt64) { self.init(rawValue: (number >> 12) << 32 | number & 4095) }

    var number: UInt64 { (rawValue >> 32) << 12 | rawValue & 4095 }
}
