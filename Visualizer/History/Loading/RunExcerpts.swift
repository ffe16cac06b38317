// RunExcerpts.swift: reading a fixed amount of long traces, for the playground's live page and its replays.
//
// The live page keeps one reader, calls `update` as the files grow, and asks for an excerpt at the time it's showing.
// Every member gets an equal share of the excerpt's bytes. A busy member's share covers less time than a quiet one's,
// and we only know everything that happened where all the shares overlap:
//
//                         from a given time                   the newest events
//     n1 (busy)       ....[######].............           ...............[######]
//     n2              ....[############].......           .........[############]
//     n3              ....[#########]..........           ............[#########]
//     detailed range      [------]                                       [------>
//
// A playground's members run on one machine and share its clock, so we use wall-clock times as moments here.
//
// READ NEXT  TraceOutline.swift

package import Disk
import Trace

extension RunReader {
    /// Returns the outline plus about `bytes` of full detail starting at `moment`, or the newest events if that's nil.
    package mutating func excerpt(from moment: Int64?, bytes: Int) throws(DiskError) -> CausalHistory {
        var loader = loaderWithOutlines()
        var detailStart = moment ?? .min
        var detailEnd = Int64.max
        for trace in traces {
            // Read the member's share, and the few earlier events that tell us what state it was in.
            let share = byteRange(in: trace, from: moment, size: bytes / traces.count)
            try loader.load(share, of: trace, on: disk)
            for record in recentEvents.records(of: trace, before: share.lowerBound, on: disk) { loader.add(record) }

            // Narrow the detailed range to the overlap: the latest start, unless the caller chose one, and the
            // earliest end.
            if moment == nil, let start = startTime(of: share, in: trace) { detailStart = max(detailStart, start) }
            if let end = endTime(of: share, in: trace) { detailEnd = min(detailEnd, end) }
        }

        var history = loader.finish()
        history.detailedRange = detailStart...max(detailStart, detailEnd)
        return history
    }

    /// About `size` bytes of complete lines, starting at `moment` or, if that's nil, ending where the trace does.
    private func byteRange(in trace: TraceScanner, from moment: Int64?, size: Int) -> Range<Int> {
        let start: Int
        if let moment {
            start = trace.bytes(during: moment...moment, on: disk).lowerBound
        } else {
            start = trace.lineBoundary(from: max(0, trace.size - size), on: disk)
        }
        let end = trace.lineBoundary(from: min(trace.size, start + size), on: disk)
        return start..<max(start, end)
    }

    /// When a share starts. Nil if that's unknown, or if we skipped nothing before it.
    private func startTime(of share: Range<Int>, in trace: TraceScanner) -> Int64? {
        share.lowerBound > 0 ? trace.time(at: share.lowerBound, on: disk) : nil
    }

    /// When a share ends. Nil if that's unknown, or if we skipped nothing after it.
    private func endTime(of share: Range<Int>, in trace: TraceScanner) -> Int64? {
        share.upperBound < trace.size ? trace.time(at: share.upperBound, on: disk) : nil
    }
}

extension RecentEventCache {
    /// Finds the last few events before an excerpt, which tell us what to draw when it starts.
    static var forExcerpts: RecentEventCache {
        let kinds = [
            // The end of the Raft log, and how much of it is durable, committed and applied.
            EntriesAppended.kind, WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind,
            // What the latest entries did to the store.
            EntryApplied.kind, RevisionWritten.kind,
            // A leader's view of its followers, and the election timer.
            ProgressChanged.kind, TimeoutDrawn.kind,
        ]
        return RecentEventCache(kinds: kinds, countPerKind: 8)
    }
}
