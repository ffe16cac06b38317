// Episode.swift: a part of a run that has a diagram of its own.
//
// A trace has far too many events to read, so we group the ones that belong together into episodes. There are four
// kinds, and each has a directory with everything that we work out about it:
//
//     election      Elections   ElectionEpisode   a disturbance, the campaigns that followed, and who led afterward
//     write         Writes      WriteEpisode      the client's reply, and the outcome of its log entry
//     read          Reads       ReadEpisode       who confirmed the leader, and the result
//     replication   Logs        RepairEpisode     a Raft log that differed from the leader's, and how it caught up
//
// (A log repair is called `replication` on the command line.) Those types hold what the traces show, and diagrams only
// present it. Outcomes are as of the end of the traces, and anything that the traces don't show is nil or has its own
// enum case. An `Episode` is just the entry by which the timeline lists one of them (RunSummary.swift). Health checks,
// background load and a lock's requests aren't listed.
//
// READ NEXT  EpisodeStep.swift

package import Identifiers
import Trace

/// A part of the run that has its own diagram. Its times are clock-corrected timestamps in nanoseconds.
package struct Episode: Sendable {
    package enum Kind: String, Sendable { case election, replication, write, read }

    /// Identifies an event by its process and sequence number. Unlike an index, it stays valid when more is loaded.
    struct Anchor: Sendable {
        let origin: TraceOrigin
        let sequence: EventSequence
    }

    package let kind: Kind
    /// Counted from 1. It's 0 for an episode that the timeline doesn't list, such as a catch-up that hasn't begun.
    package var number = 0
    /// The members it's about.
    package var members: [MemberID]
    /// The moment that identifies it: the first step of an election, a member's return or a request's arrival.
    package let start: Int64
    /// When the election was won or the request took effect.
    package var end: Int64
    /// For replication: when the members became unavailable, or nil if they only had to discard entries.
    package var unavailableSince: Int64?
    /// For replication: whether they had to discard entries.
    package var hasDiscardedEntries = false
    /// For replication: whether they are still unavailable when the traces end.
    package var isOngoing = false
    /// The event at `start`. It lets us find the episode again in a history that has more detail.
    var anchor: Anchor?

    package var period: ClosedRange<Int64> { start...max(start, end) }
}

extension Episode {
    /// Creates an episode that starts at `event`.
    package init(_ kind: Kind, of members: [MemberID], at event: Int, until end: Int64, in history: CausalHistory) {
        let record = history.record(at: event)
        let start = kind == .election ? history.moment(of: event) : history.recordedMoment(of: event)
        self.init(kind: kind, members: members, start: start, end: end)
        anchor = Anchor(origin: TraceOrigin(member: record.member, epoch: record.epoch), sequence: record.sequence)
    }

    /// Looks up the episode's first event. Returns nil if it has no anchor, or the history doesn't include that event.
    package func firstEvent(in history: CausalHistory) -> Int? {
        guard let anchor else { return nil }
        let boot = history.boots.firstIndex { $0.member == anchor.origin.member && $0.epoch == anchor.origin.epoch }
        guard let boot else { return nil }
        return history.event(anchor.sequence, inBoot: boot)
    }
}
