// RunStep.swift: the steps that drive a `SteppedCluster`, and the record of what each one did.
//
// The disaster search (Disasters.swift) describes a run as a list of steps, such as "n2 times out" or "n2's vote
// request reaches n3". Messages only arrive, and timeouts only fire, when a step says so. Each step becomes one
// numbered row in the final diagram.
//
// An impossible step, such as delivering a message that was never sent, does nothing. That makes every list of steps a
// valid run, so we can delete any step while shrinking, and replay the same list with a safety rule on and off.
//
// READ NEXT  SteppedCluster.swift

import Identifiers
import Raft
import RaftMessages

/// One input to the cluster: a timer, a message, a request or a fault.
enum RunStep: Hashable {
    /// A follower's or candidate's election timeout expires.
    case timeout(MemberID)
    /// A leader sends heartbeats.
    case heartbeat(MemberID)
    /// A message of this type arrives: the newest one in flight, or the one that is `age` messages older.
    case deliver(MessageType, from: MemberID, to: MemberID, age: Int)
    /// The most recently delivered snapshot is delivered again.
    case repeatSnapshot
    /// A member receives a request.
    case request(Call, at: MemberID)
    /// A member's disk stops completing writes. A healthy disk completes each write in the step that issues it. Only
    /// one disk can hang at a time.
    case hang(MemberID)
    /// A member loses everything that isn't on disk, and restarts immediately.
    case crash(MemberID)
    /// A member whose disk hangs crashes in the middle of writing, and restarts immediately. It keeps the entries that
    /// were waiting, but loses the hard state that follows them.
    case tear(MemberID)
    /// Three seconds pass, in which clocks tick and new messages arrive. One member may be paused meanwhile.
    case wait(paused: MemberID?)
    /// All faults end, the cluster stabilizes, and the client reads from every voter. In a run with a permanently dead
    /// disk, the client tries a put instead.
    case end

    var isFault: Bool {
        switch self {
        case .crash, .tear, .hang, .repeatSnapshot: true
        case .wait(let paused): paused != nil
        case .timeout, .heartbeat, .deliver, .request, .end: false
        }
    }

    /// A request from the client or an operator.
    enum Call: Hashable {
        /// Writes a new key. Keys are named x, y, z and so on.
        case put
        /// Reads all keys.
        case get
        /// Writes a new key with a lease.
        case lease
        /// Renews that lease.
        case renew
        /// Watches all keys, or resumes that watch after its last event.
        case watch
        /// Adds a voter to the cluster.
        case add(MemberID)
        /// Removes a member from the cluster.
        case remove(MemberID)
        /// Removes all other members in one joint change.
        case removeOthers
    }
}

/// The outcome of one step. Two runs diverge at the first step whose results differ.
struct StepResult: Equatable {
    var step = RunStep.end
    /// False if the step was impossible.
    var happened = true
    /// The last message delivered during the step, if any.
    var arrived: Message?
    /// The key that the step tried to write. Empty if there's none.
    var key = ""
    var sent: [Message] = []
    /// The number of messages delivered during `RunStep.wait` or `RunStep.end`.
    var arrivals = 0
    var replies: [ClientReply] = []
    /// Every member's state after the step, in ID order.
    var members: [MemberState] = []
}

/// A copy of the parts of a member's state that a report can show.
struct MemberState: Equatable {
    /// Nil if the member has stopped for good.
    var role: Raft.Role?
    var term = Term.zero
    var vote = MemberID.none
    /// The index of the last entry that a snapshot has replaced.
    var base = LogIndex.zero
    /// The keys in that snapshot.
    var snapshotKeys: [String] = []
    /// The last of the setup entries, which every founder has before the first step.
    var lastSetupIndex = LogIndex.zero
    /// The Raft log, omitting the setup entries.
    var entries: [Entry] = []
    var committed = LogIndex.zero
    /// The last entry that has been fsynced to the write-ahead log.
    var durable = LogIndex.zero
    /// The last applied entry whose changes have reached the database file.
    var saved = LogIndex.zero
    /// The voters according to this member. Nil if it has stopped.
    var voters: Raft.JointMajority?
    var revision = Revision.zero
    var diskHangs = false
    /// Whether the member has stopped applying entries because too many changes are waiting for the disk.
    var isCongested = false
    var wasRemoved = false

    func entry(at index: LogIndex) -> Entry? { entries.first { $0.index == index } }

    /// Whether `entry` is in the log, or its index is covered by the snapshot or the setup.
    func holds(_ entry: Entry) -> Bool { entry.index <= max(base, lastSetupIndex) || entries.contains(entry) }

    func isLeader(in term: Term) -> Bool { role == .leader && self.term == term }
}

/// The members of a stepped cluster have the IDs 1, 2, 3 and so on, and are named n1, n2 and n3.
extension MemberID {
    init(position: Int) { self.init(rawValue: UInt64(position + 1)) }

    /// The member's index in an array of all members.
    var position: Int { Int(rawValue) - 1 }
    var name: String { "n\(rawValue)" }
}
