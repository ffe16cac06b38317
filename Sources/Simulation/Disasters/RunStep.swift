// RunStep.swift: the steps of a run, and what each one leaves.
//
// One step is one numbered row of the diagram. A message arrives only if a step says so, and a timeout fires only if a
// step says so. A step that is impossible, such as the arrival of a message that was never sent, does nothing.
// Any list of steps is therefore a run, with the rule and without it, and any step can be deleted.
//
// READ NEXT  SteppedCluster.swift

import Identifiers
import Raft
import RaftMessages

enum RunStep: Hashable {
    /// The election timeout of a member that does not lead.
    case timeout(MemberID)
    /// A leader sends heartbeats.
    case heartbeat(MemberID)
    /// A message of this type arrives: the newest one in flight, or the one that is `age` messages older.
    case deliver(MessageType, from: MemberID, to: MemberID, age: Int)
    /// The last snapshot that has arrived arrives again.
    case repeatSnapshot
    case request(Call, at: MemberID)
    /// A disk finishes no more writes. All other disks finish each write within its step.
    case hang(MemberID)
    /// A member loses what is not on its disk, and starts again at once.
    case crash(MemberID)
    /// Three seconds pass, in which clocks tick and new messages arrive. One member may be paused meanwhile.
    case wait(paused: MemberID?)
    /// All faults end, the cluster settles, and the client reads at every member.
    case end

    var isFault: Bool {
        switch self {
        case .crash, .hang, .repeatSnapshot: true
        case .wait(let paused): paused != nil
        case .timeout, .heartbeat, .deliver, .request, .end: false
        }
    }

    /// What a client or an operator asks for.
    enum Call: Hashable {
        /// Writes a new key. The keys of a run are x, y, z and so on.
        case put
        /// Reads all keys.
        case get
        /// Writes a new key with a lease.
        case lease
        case renew
        /// Watches all keys, or continues that watch after its last event.
        case watch
        case remove(MemberID)
        /// Removes all other members in one joint change.
        case removeOthers
    }
}

/// What a step has done.
struct StepResult: Equatable {
    var step = RunStep.end
    /// False if the step was impossible.
    var happened = true
    var arrived: Message?
    /// The key of a request.
    var key = ""
    var sent: [Message] = []
    /// How many messages have arrived during `RunStep.wait` or `RunStep.end`.
    var arrivals = 0
    var replies: [ClientReply] = []
    /// All members after the step.
    var members: [MemberState] = []
}

/// What a diagram may show of a member.
struct MemberState: Equatable {
    /// Nil if the member has stopped for good.
    var role: Raft.Role?
    var term = Term.zero
    var vote = MemberID.none
    /// A snapshot has replaced the entries up to here.
    var base = LogIndex.zero
    /// The keys in that snapshot.
    var snapshotKeys: [String] = []
    /// Without those that every member has before the first step.
    var entries: [Entry] = []
    var committed = LogIndex.zero
    var durable = LogIndex.zero
    /// The last entry in the database on disk.
    var saved = LogIndex.zero
    var voters: Raft.JointMajority?
    var revision = Revision.zero
    var diskHangs = false
    /// Whether so many changes wait for the disk that the member applies no more entries.
    var isCongested = false
    var wasRemoved = false

    func entry(at index: LogIndex) -> Entry? { entries.first { $0.index == index } }

    /// Whether `entry` is in the log, or its index is covered by the snapshot.
    func holds(_ entry: Entry) -> Bool { entry.index <= base || entries.contains(entry) }

    func isLeader(in term: Term) -> Bool { role == .leader && self.term == term }
}

/// The members of a stepped cluster have the IDs 1, 2 and 3, and are named n1, n2 and n3.
extension MemberID {
    init(position: Int) { self.init(rawValue: UInt64(position + 1)) }

    /// The member's index in an array of all members.
    var position: Int { Int(rawValue) - 1 }
    var name: String { "n\(rawValue)" }
}
