// Simulator.swift: a deterministic simulation of a whole cluster on one thread. START HERE.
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
//     this directory   the event queue, the network, the members, their turns, and their starts and crashes
//     Checks/          the invariants
//     Clients/         clients that read, write, watch, and hold leases and locks
//     Disk/            an in-memory disk that can lose unsynced data
//     RandomRuns/      runs whose requests and faults are drawn from the seed
//     Scenarios/       runs that follow a script
//
// COST       About 20 us per turn, including simulated disk I/O.
// READ NEXT  EventQueue.swift

import Bytes
import EtcdAPI
package import Identifiers
package import Member
import MemberStorage
package import Membership
package import Raft
import RaftMessages
import RandomGenerator
package import Trace
import Watch

/// Simulated members, the network between them, and their clients.
package final class Cluster {
    /// The cluster's size, timing and member options.
    package struct Settings: Sendable {
        /// The initial number of members. Their IDs are 1, 2, 3 and so on.
        package var size = 3
        /// If not empty, the cluster begins with these members instead, on the machines n1, n2 and so on.
        package var foundingMembers: [Bootstrap] = []
        /// An initial member that doesn't start together with the others. It stays down until `start` is called.
        var lateFounder: MemberID?
        /// The options shared by all members. Each start fills in the seed, name, client URLs and tick length.
        package var member = Member.Options()
        /// The network conditions at the start.
        package var conditions = NetworkConditions.reliable
        /// The tick interval in milliseconds, before any clock drift.
        package var tickTime = 100
        /// The range of fsync latencies, in milliseconds.
        package var syncTime = 1...3
        /// Custom member names. The default is "n" followed by the ID.
        package var names: [MemberID: String] = [:]
        /// Whether members publish their client URLs and the cluster version after the first election, as real ones do.
        /// Scenarios are easier to read without those log entries. If false, the version is known from the start.
        package var announces = true
        /// Whether members are restarted with other versions (VersionChanges.swift).
        var changesVersions = false
        /// Deliberate bugs in the simulated server, used to test the checks. Raft's are in `member.raft.flaws`.
        package var flaws: SimulatedMember.Flaws = []
        /// Whether the first invariant violation ends the run. Turn this off to watch a bug's consequences play out.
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

    /// Something that the simulator observes from outside the members. Scenarios list these in their transcripts.
    enum ExternalEvent {
        case lost(Message)
        /// A process crashed. `torn` is true if that happened in the middle of a disk operation.
        case crashed(MemberID, torn: Bool)
        case started(MemberID)
        /// A member stopped because it was removed from the cluster.
        case removed(MemberID)
        case replied(ClientRequest, ClientResponse)
        case rejected(ClientRequest, why: String)
    }

    /// A leadership transfer that an operator has requested.
    struct LeadershipTransfer {
        var target = MemberID.none
        /// The term that the target will lead if the transfer succeeds.
        var term = Term.zero
    }

    /// An event in the queue.
    struct QueuedEvent {
        /// The member to which the event happens, if any. While its process is paused, the event waits.
        var member: MemberID?
        /// Whether the event delivers a message. Only these can be dropped when a paused member's buffer is full.
        var isMessage = false
        var handle: () -> Void
    }

    /// A paused member drops incoming messages once it has this many events waiting.
    private static let pauseBufferLimit = 100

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
    /// Receives every member's trace events. Nil if the run isn't traced.
    let traceSink: (any TraceSink)?
    /// Matches sent messages with received ones in the trace, if there is one.
    var clusterTrace: ClusterTrace?
    /// Called for each lost message, crash, start, removal and client response.
    var onExternalEvent: ((ExternalEvent) -> Void)?
    /// Called just before a member's Raft receives a leader's snapshot.
    var onSnapshot: ((SimulatedMember) -> Void)?
    /// Called just before a member's Raft receives an append.
    var onAppend: ((SimulatedMember, Message) -> Void)?
    /// Returns true to drop a message before it reaches the network. Used for a scenario's `lose` command.
    var dropsOnSend: ((Message) -> Bool)?
    /// Returns true to drop a message just as it's about to arrive.
    package var dropsOnDelivery: ((Link) -> Bool)?
    /// All members, including those that are down or were removed.
    package internal(set) var members: [MemberID: SimulatedMember] = [:]
    var eventQueue = EventQueue<QueuedEvent>()
    /// An empty output that every turn reuses, to save allocations.
    var spareOutput = Member.Output()
    /// The bytes received so far for each large response that's sent in pieces.
    var partialResponses: [RequestID: [UInt8]] = [:]

    // MARK: State for the checks (ClusterChecks.swift)

    var raftChecker = Raft.ClusterChecker()
    /// The state that members had after applying each log entry. They must all agree on it.
    var statesByIndex: [LogIndex: ReplicatedState] = [:]
    /// The newest configuration that any member has applied.
    package internal(set) var configuration = Raft.Configuration()
    /// The highest applied index that the checks have seen. `configuration` is current as of this entry.
    var configurationIndex = LogIndex.zero
    var versions = VersionHistory()
    /// The most recent transfer request, kept so that we can count the transfers that succeed.
    var lastTransfer = LeadershipTransfer()

    // MARK: State for the clients (Clients.swift)

    var history = ReferenceHistory()
    /// The requests still waiting for a response, by request number.
    var openRequests: [UInt64: ClientRequest] = [:]
    /// The responses to check at the end of the run.
    var responses: [ClientResponse] = []
    /// The highest revision in any response so far (Simulation-K5).
    var highestRevision: Int64 = 1
    /// Each member's latest response to a hash request.
    var hashes: [MemberID: HashKVResponse] = [:]
    /// Every lease that a client has requested (LeaseClients.swift), in ID order, starting with ID 1.
    var leases: [HeldLease] = []
    /// The leases that exist after the newest entry that any member has applied.
    var newestLeases: [LeaseID] = []
    /// The completion handlers for lease renewals that were forwarded to the leader, by request number.
    var forwardedRenewals: [UInt64: (ForwardingStatus, _ body: ByteSlice) -> Void] = [:]
    /// The clients that share a lock, one per lease (LockClients.swift).
    var lockClients: [LockClient] = []
    /// The clients that watch keys. The first one is the observer (ReferenceHistory.swift).
    var watchers: [WatchingClient] = []
    /// The users that operators have created, indexed by user number (TemporaryUsers.swift).
    var temporaryUsers: [TemporaryUser] = []
    /// The temporary users that each member has successfully served.
    var servedUsers: [MemberID: Set<Int>] = [:]
    /// Clients whose responses go straight to the caller, unchecked by the simulator (ExternalClients.swift).
    var externalClients = ExternalClients()
    private var nextRequestNumber: UInt64 = 1
    private var nextStreamNumber: UInt64 = 1

    // MARK: Members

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

        if settings.foundingMembers.isEmpty {
            let initialMembers = (1...settings.size).map { peer(MemberID(rawValue: UInt64($0))) }
            for id in initialMembers.map(\.id) {
                create(id, initialMembers: initialMembers)
                if id != settings.lateFounder { start(id) }
            }
        } else {
            for (number, bootstrap) in zip(1..., settings.foundingMembers) {
                install(bootstrap, on: "n\(number)", with: newDisk())
                start(bootstrap.membership.ownID)
            }
        }
    }

    /// The IDs of all members, in ascending order.
    package var ids: [MemberID] { members.keys.sorted() }
    /// The simulated time in milliseconds.
    package var now: Int { eventQueue.now }
    /// The running leader with the highest term, or nil if there's none. A deposed leader may still think it leads.
    package var leader: MemberID? {
        let leaders = members.values.filter { $0.role == .leader && $0.isRunning }
        return leaders.max { $0.raft!.term < $1.raft!.term }?.id
    }

    /// Returns the member with this ID, which must exist.
    package func member(_ id: MemberID) -> SimulatedMember {
        guard let member = members[id] else { preconditionFailure("there is no member \(id)") }
        return member
    }

    // MARK: Time

    /// Executes all events until `time`, or until a rule is violated.
    package func run(until time: Int) {
        while firstViolation == nil, let event = eventQueue.popNext(until: time) { perform(event) }
    }

    /// Runs the simulation for `duration` milliseconds of simulated time.
    package func run(for duration: Int) { run(until: now + duration) }

    /// Schedules a call for `delay` milliseconds from now. It runs regardless of crashes and pauses.
    package func schedule(after delay: Int, _ call: @escaping () -> Void) {
        eventQueue.schedule(QueuedEvent(handle: call), after: delay)
    }

    /// Schedules work for a member's process. The work is skipped if that process has stopped or restarted by then.
    func schedule(after delay: Int, of member: SimulatedMember, _ work: @escaping (SimulatedMember) -> Void) {
        let generation = member.generation
        let event = QueuedEvent(member: member.id) { [unowned member] in
            if member.generation == generation, member.isUp { work(member) }
        }
        eventQueue.schedule(event, after: delay)
    }

    /// Schedules a member's next clock tick. Each tick schedules another, until the process ends.
    func scheduleTick(of member: SimulatedMember, after delay: Int) {
        schedule(after: delay, of: member) { [unowned self] member in
            // Clocks drift, so a member with a fast clock ticks at shorter intervals.
            let interval = settings.tickTime * SimulatedMember.exactClockRate / member.clockRatePerMille
            scheduleTick(of: member, after: interval)
            turn(member) { process, output in
                process.tick(into: &output)
                member.writes.tick()
            }
        }
    }

    /// Handles an event now, or buffers it if its member is paused.
    func perform(_ event: QueuedEvent) {
        if let id = event.member, let member = members[id], member.isPaused {
            // The kernel buffers what arrives for a paused process, up to a limit.
            if event.isMessage, member.bufferedEvents.count >= Self.pauseBufferLimit { return }
            member.bufferedEvents.append(event)
        } else {
            event.handle()
        }
    }

    // MARK: Violations

    /// Reports a violation, which ends the run. Only the first one is kept, and none if `checksRules` is off.
    func fail(_ violation: RuleViolation) {
        if firstViolation == nil, settings.checksRules { firstViolation = violation }
    }

    func fail(_ rule: RuleViolation.Rule, _ explanation: String) { fail(RuleViolation(rule, explanation)) }

    // MARK: Clients and operators

    /// Passes an operator's request to a member: `transferLeadership`, `campaign`, or a joint change.
    package func operate(_ id: MemberID, _ request: Raft.Input) {
        if case .transferLeadership(let target) = request, let raft = member(id).raft {
            lastTransfer = LeadershipTransfer(target: target, term: raft.term.next)
        }
        turn(member(id)) { process, output in process.operate(request, into: &output) }
    }

    /// Sends a client's put to a member.
    package func put(at id: MemberID, key: String, value: String) {
        sendRequest(.put(key: key, value: Array(value.utf8)), of: id)
    }

    /// Sends a client's linearizable read of one key to a member.
    package func read(at id: MemberID, key: String) {
        sendRequest(.read(from: key, to: "", serializable: false), of: id)
    }

    /// Returns a request number that's unique across the whole cluster.
    func allocateRequestNumber() -> UInt64 {
        defer { nextRequestNumber += 1 }
        return nextRequestNumber
    }

    func allocateStreamID() -> WatchStreamID {
        defer { nextStreamNumber += 1 }
        return WatchStreamID(rawValue: nextStreamNumber)
    }
}

/// Converts between the simulator's request numbers and a member's request IDs.
///
/// A member uses an ID's low 32 bits as a slot in its table of waiting requests. To keep that table small, we cycle
/// through 4,096 slots and move the rest of the number into the ID's high 32 bits.
extension RequestID {
    private static let slotBits: UInt64 = 12
    private static let slotMask: UInt64 = (1 << slotBits) - 1

    init(number: UInt64) {
        let cycle = number >> Self.slotBits
        self.init(rawValue: (cycle << 32) | (number & Self.slotMask))
    }

    var number: UInt64 {
        let cycle = rawValue >> 32
        return (cycle << Self.slotBits) | (rawValue & Self.slotMask)
    }
}
