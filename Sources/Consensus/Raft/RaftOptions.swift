// RaftOptions.swift: the timeouts, limits and switches of a member.
//
// All options are fixed when a member starts. The defaults are those of etcd 3.5, which lacks the option
// `preventsElectionDeadlocks`. Times are in ticks, because this module has no clock: if the caller steps a tick every
// 100 ms, 10 ticks are a second.
//
//     heartbeatTicks (1)     << electionTicks (10)
//     |--|--|--|--|--|--|    |------------ ... ------------|
//     between heartbeats       a follower campaigns after 10 to 19 ticks without one
//
// The timeout is much longer, because a follower should campaign only after it has missed several heartbeats (paper,
// 5.6).
//
// READ NEXT  RaftTracing.swift

extension Raft {
    /// How a leader verifies that it still leads before it answers a read (Reads.swift).
    package enum ReadMode: Hashable, Sendable {
        /// With a round of heartbeats. Correct with any clocks.
        case safe
        /// By time. A clock that stops or runs too fast makes reads outdated. Needs `checkQuorum`.
        case leaseBased
    }

    /// The settings of a member.
    package struct Options: Hashable, Sendable {
        /// A follower campaigns after at least this many ticks without a leader, and after less than twice as many.
        package var electionTicks = 10
        /// The ticks between two heartbeats of a leader.
        package var heartbeatTicks = 1
        /// The seed of the election timeouts. Each member combines it with its ID, so that members with equal seeds do
        /// not time out together.
        package var seed: UInt64 = 1
        /// Whether a member asks for pre-votes before it starts a new term (thesis 9.6).
        package var preVote = true
        /// Whether a leader steps down when no quorum has replied for an election timeout, and members that have a
        /// leader ignore candidates (thesis 6.2 and 4.2.3).
        package var checkQuorum = true
        /// How reads are made linearizable.
        package var readMode = ReadMode.safe
        /// The maximum bytes of entries in one message. A larger entry is sent alone.
        package var maxMessageBytes = 1 << 20
        /// The maximum bytes of entries in a probe. A larger entry waits until the probe has succeeded.
        var maxProbeBytes: Int { 1 << 10 }
        /// The maximum number of messages with entries in flight to one follower.
        package var maxInflightMessages = 512
        /// The leader sends a follower no more entries while at least this many bytes are in flight to it. The message
        /// that reaches the limit may exceed it.
        package var maxInflightBytes = Int.max
        /// The maximum bytes that are proposed and not yet applied. The leader rejects more (exceptions:
        /// Proposals.swift).
        package var maxUncommittedBytes = Int.max
        /// The maximum bytes of committed entries that the state machine receives before it has applied them. Below the
        /// limit, it can always receive one more entry, even if that exceeds the limit.
        package var maxApplyingBytes = 1 << 20
        /// Whether a follower forwards proposals to its leader.
        package var forwardsProposals = true
        /// Whether a leader steps down as soon as it has applied its removal or its change to a learner (thesis 4.2.2).
        /// If false, it leads for at least one more election timeout (ConfigurationEntries.swift).
        package var stepsDownOnRemoval = false
        /// Whether a leader rejects a membership change while another one is not applied. If false, the caller has to
        /// ensure that there is only one at a time.
        package var validatesChanges = true
        /// Whether a member replies to all requests of earlier terms, and reports its commit index when it rejects a
        /// vote. etcd does neither, so its clusters may fail to elect a leader after membership changes
        /// (Elections.swift).
        package var preventsElectionDeadlocks = true
        /// Mistakes that a test has switched on (Flaws.swift). Empty in the server.
        package var flaws: Flaws = []

        package init() {}

        var noInflights: Inflights { Inflights(maxMessages: maxInflightMessages, maxBytes: maxInflightBytes) }

        /// Why these options cannot work together, or nil.
        package var problem: String? {
            if heartbeatTicks < 1 { return "heartbeatTicks is \(heartbeatTicks), and must be at least 1" }
            if electionTicks <= heartbeatTicks {
                return "electionTicks (\(electionTicks)) must exceed heartbeatTicks (\(heartbeatTicks)), "
                    + "or followers campaign between two heartbeats of a healthy leader"
            }
            if maxInflightMessages < 1 {
                return "maxInflightMessages is \(maxInflightMessages), and must be at least 1"
            }
            if maxInflightBytes < maxMessageBytes, maxInflightBytes != Int.max {
                return "maxInflightBytes (\(maxInflightBytes)) must not be below maxMessageBytes (\(maxMessageBytes)), "
                    + "or a single full message exceeds it"
            }
            if readMode == .leaseBased, !checkQuorum {
                return "leaseBased reads need checkQuorum, or a deposed leader may answer reads indefinitely"
            }
            return nil
        }
    }
}
