// CourseSteps.swift: the steps that make up a test run of a student's Raft.
//
// Nothing happens between steps: a message only arrives, and a timer only fires, when a step says so. A run can
// therefore be repeated exactly from its list of steps.
//
// Steps refer to messages and revisions in relative terms, such as "the newest vote request from n1 to n2". That keeps
// them meaningful when shrinking deletes earlier steps from a failing run.
//
// READ NEXT  StudentProtocol.swift

/// One action of the simulator. Members are identified by their IDs, which start at 1.
enum Step: Equatable {
    /// Fires a member's election timer.
    case timeout(Int)
    /// Fires a leader's heartbeat timer.
    case heartbeat(Int)
    /// Delivers a message of this kind, even if it has been delivered before. An `age` of 0 selects the newest one, 1
    /// the one before it, and so on. If `crashAfter` is set, the receiver crashes after that many of its effects.
    case deliver(StudentMessage.Kind, from: Int, to: Int, age: Int, crashAfter: Int?)
    /// Sends a client request to a member.
    case request(ClientCall, at: Int)
    /// Crashes a member and immediately restarts it from its disk.
    case crash(Int)
    /// Tells a member to take a snapshot.
    case compact(Int)
    /// Cuts these members off from the rest, replacing any earlier partition. An empty list heals the network.
    case partition([Int])
    /// Delivers the oldest in-flight message, or drops it if it would cross the partition.
    case deliverNext
    /// Holds back all in-flight messages. From now on, only `deliver` can deliver them.
    case holdMessages
    /// Delivers messages in order, including any that are sent in response, until none is in flight.
    case deliverAll
    /// Runs the timers without healing the network. The side with a quorum must make progress (QuorumPartition.swift).
    case requireProgress
    /// Heals the network and runs the timers. The whole cluster must recover (LivenessPhase.swift).
    case livenessPhase

    /// A simpler step for shrinking to try instead, or nil if there is none. A delivery first loses its crash, and
    /// then moves to newer messages.
    var simplified: Step? {
        guard case .deliver(let kind, let from, let to, let age, let crashAfter) = self else { return nil }
        if crashAfter != nil { return .deliver(kind, from: from, to: to, age: age, crashAfter: nil) }
        if age > 0 { return .deliver(kind, from: from, to: to, age: age - 1, crashAfter: nil) }
        return nil
    }
}

/// A client request. `back` counts backward through history: 1 is the newest revision or put, 2 the one before it.
enum ClientCall: Equatable {
    /// Writes a unique value to this key.
    case put(String)
    /// Reads this key at a given revision, or reads its current value if `back` is 0.
    case get(String, back: Int = 0)
    /// Watches this key, starting at a given revision.
    case watch(String, back: Int)
    /// Removes this member if it's a voter, and adds it otherwise.
    case addOrRemove(Int)
    /// Sends an earlier put again, from the same client.
    case retryPut(back: Int)
}
