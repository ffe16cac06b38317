// RaftOptions.swift: a member's timeouts, limits and feature switches.
//
// Options are fixed at startup. The defaults match etcd 3.5, except for `preventsElectionDeadlocks` and
// `maxProbeBytes`, which etcd doesn't have. This module has no clock, so durations are measured in ticks. If the caller
// ticks every 100 ms, 10 ticks make a second.
//
//     heartbeatTicks (1)     << electionTicks (10)
//     |--|--|--|--|--|--|    |------------ ... ------------|
//     between heartbeats       a follower campaigns after 10 to 19 ticks without one
//
// The election timeout is much longer than the heartbeat interval so that one late or lost heartbeat doesn't trigger an
// election (paper, 5.6).
//
// READ NEXT  RaftTracing.swift

extension Raft {
    /// How a leader makes sure it hasn't been deposed before it answers a read (Reads.swift).
    package enum ReadMode: Hashable, Sendable {
        /// Confirm with a round of heartbeats (ReadIndex). This is correct no matter how the clocks behave.
        case safe
        /// Trust that not enough time has passed for another leader to be elected. A clock that pauses or runs fast can
        /// cause stale reads. Requires `checkQuorum`.
        case leaseBased
    }

    /// A member's Raft options.
    package struct Options: Hashable, Sendable {
        /// The minimum election timeout. The actual timeout is random, from this value to just under twice as long.
        package var electionTicks = 10
        /// The leader's heartbeat interval.
        package var heartbeatTicks = 1
        /// Seeds the random election timeouts. Each member mixes in its own ID, so members that share a seed don't all
        /// time out together.
        package var seed: UInt64 = 1
        /// Whether a member asks for pre-votes before it starts a new term (thesis 9.6).
        package var preVote = true
        /// Whether a leader steps down after an election timeout without hearing from a quorum (thesis 6.2). This also
        /// makes members ignore candidates while they're hearing from a leader (thesis 4.2.3).
        package var checkQuorum = true
        /// How reads are made linearizable.
        package var readMode = ReadMode.safe
        /// The size limit for the entries in one message. An oversized entry gets a message to itself, and the
        /// bootstrap entries always share one (Safety.swift).
        package var maxMessageBytes = 1 << 20
        /// The size limit for the entries in a probe, an append that tests where a follower's log matches the leader's.
        /// An oversized entry waits until the probe has succeeded.
        var maxProbeBytes: Int { 1 << 10 }
        /// How many unacknowledged messages with entries the leader may have in flight to each follower.
        package var maxInflightMessages = 512
        /// The leader stops sending entries to a follower once this many bytes are in flight to it. The last message
        /// may overshoot the limit.
        package var maxInflightBytes = Int.max
        /// The size limit for entries that have been proposed but not yet applied. Beyond it, the leader rejects
        /// proposals (see Proposals.swift for the exceptions).
        package var maxUncommittedBytes = Int.max
        /// The size limit for the state machine's backlog of entries to apply. While the backlog is under the limit, it
        /// can always take one more entry, however large.
        package var maxApplyingBytes = 1 << 20
        /// Whether a follower forwards proposals to its leader.
        package var forwardsProposals = true
        /// Whether a leader steps down as soon as it applies its own removal or demotion to learner (thesis 4.2.2). If
        /// false, it stays on for at least one more election timeout (ConfigurationEntries.swift).
        package var stepsDownOnRemoval = false
        /// Whether the leader rejects a membership change while an earlier one is still unapplied. If false, the caller
        /// must make sure there's only one at a time.
        package var validatesChanges = true
        /// Turns on three safeguards that etcd lacks. Without them, membership changes can leave a cluster unable to
        /// elect a leader (Elections.swift). A member always answers a leader or candidate from a stale term, it
        /// reports its commit index when it requests or refuses a vote, and a removed leader stays until a voter knows
        /// about the removal.
        package var preventsElectionDeadlocks = true
        /// The bugs that a test has turned on deliberately (Flaws.swift). Always empty in the server.
        package var flaws: Flaws = []

        package init() {}

        /// An empty in-flight window with these limits, which is what each follower starts with.
        var emptyInflights: Inflights { Inflights(maxMessages: maxInflightMessages, maxBytes: maxInflightBytes) }

        /// Describes what's wrong with these options, or is nil if they're valid.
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
