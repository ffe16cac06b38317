// DivergedLogs.swift: reading far enough back to show how a repaired Raft log came to differ from the leader's.
//
// A member that comes back from an outage lacks entries, or has some that were never committed. The leader repairs its
// log (RepairEpisode.swift), and a diagram shows the logs side by side, with each entry's term:
//
//     index           5  6  7  8  9
//     leader          1  1  2  2  2
//     n3              1  1  1  1           diverges at index 7
//
//     n3's trace      --- appends 5 to 8 ---|======== unavailable ========|--[### repair ###]--->
//                                                                                 window
//
// We only know an entry's term from the event that appended it, which may be minutes before the window that we read in
// full (RunWindows.swift). So we estimate the index at which the logs diverge, and search backward for the appends. The
// reader's budget doesn't limit this search.
//
// READ NEXT  RunExcerpts.swift

import Disk
import Identifiers
import Trace

extension RunReader {
    /// Every member's append events, from before the logs in `episode` diverged up to the start of `window`, which is
    /// the last window that the caller has read in full.
    func appendsSinceDivergence(in episode: Episode, before window: ClosedRange<Int64>) -> [TraceRecord] {
        guard let index = divergenceIndex(in: episode, during: window) else { return [] }
        return traces.flatMap { appends(in: $0, from: index, before: window) }
    }

    /// Estimates where the log that `episode` repairs began to differ from the leader's. Nil if there's no evidence.
    private func divergenceIndex(in episode: Episode, during window: ClosedRange<Int64>) -> LogIndex? {
        // The diagram is about the episode's first member (RepairEpisode.swift).
        let repairedMember = episode.members.first
        guard let position = outlines.firstIndex(where: { $0.member == repairedMember }) else { return nil }
        let trace = traces[position]
        let outline = outlines[position]

        // If the member merely fell behind, the logs part ways around the start of its last append before the outage.
        let outageStart = episode.unavailableSince ?? episode.start
        let appendedIndex = startOfLastAppend(in: trace, before: outageStart)

        // If it discarded entries within the window, the logs already differed at the first of those.
        let discardedIndex = firstDiscardedIndex(in: outline, during: window, clockOffset: trace.clockOffset)

        // An early estimate only costs extra reading, while a late one would miss terms that the diagram needs.
        let estimates = [appendedIndex, discardedIndex].compactMap { $0 }
        return estimates.min()
    }

    /// The index of the first entry in the last batch that a member appended before `moment`.
    private func startOfLastAppend(in trace: TraceScanner, before moment: Int64) -> LogIndex? {
        let offset = trace.bytes(during: moment...moment, on: disk).lowerBound
        guard let record = trace.last(of: [EntriesAppended.kind], before: offset, on: disk).last else { return nil }
        guard let appended = EntriesAppended.payload(of: record.event) else { return nil }
        return appended.first
    }

    /// The lowest index that a member removed from its log during `window`, or nil if it removed nothing.
    private func firstDiscardedIndex(in outline: TraceOutline, during window: ClosedRange<Int64>, clockOffset: Int64)
        -> LogIndex?
    {
        let recordsInWindow = outline.records.filter { record in
            let moment = (record.time?.wall ?? 0) &+ clockOffset
            return window.contains(moment)
        }
        let truncations = recordsInWindow.compactMap { EntriesTruncated.payload(of: $0.event) }
        return truncations.map { truncation in truncation.first }.min()
    }

    /// One member's append events from just before a log index up to the start of `window`, in no particular order.
    private func appends(in trace: TraceScanner, from index: LogIndex, before window: ClosedRange<Int64>)
        -> [TraceRecord]
    {
        let end = trace.bytes(during: window, on: disk).lowerBound
        var records: [TraceRecord] = []

        // Work backward through the files, and stop at the newest append that starts early enough.
        for file in trace.files.reversed() where file.bytes.lowerBound < end {
            let appends = trace.records(of: [EntriesAppended.kind], in: file.bytes.clamped(to: 0..<end), on: disk)
            if let oldestNeeded = appends.lastIndex(where: { startsEarlyEnough($0, for: index) }) {
                records += appends[oldestNeeded...]
                break
            }
            records += appends
        }
        return records
    }

    /// Whether an append starts at least two entries before `index`, so at 5 or lower if `index` is 7. That margin lets
    /// a diagram show entries on which the logs still agree, as well as those on which they differ.
    private func startsEarlyEnough(_ append: TraceRecord, for index: LogIndex) -> Bool {
        guard let appended = EntriesAppended.payload(of: append.event) else { return false }
        let entriesBeforeIndex = index - appended.first
        return entriesBeforeIndex >= 2
    }
}
