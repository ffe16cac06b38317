// RunWindows.swift: reading the part of long traces that a diagram of one episode needs.
//
// The period that the diagram is about is its focus. A focus can last minutes, which may be too much to decode. So we
// read every event in a window around its start and, if that doesn't reach far enough, in another around its end:
//
//     focus                  |-----------------------------------|
//     windows          [#####|#####]                         [###|###]
//
// Each window gets the reader's whole budget and is as wide as that allows, up to about nine minutes. So it's narrower
// where the cluster was busy. The focus and the windows are ranges of moments, not wall-clock times (RunReader.swift).
//
// READ NEXT  DivergedLogs.swift

package import Disk
import Identifiers
import Trace

extension RunReader {
    /// How far a window extends to each side even if that exceeds the budget: about 67 ms.
    private static var minRadius: Int64 { 1 << 26 }
    /// The first step by which we try to widen a window: about 137 s. All the steps add up to twice that.
    private static var maxRadiusStep: Int64 { 1 << 37 }
    /// Unless the first window reaches this far past the end of the focus, the end gets a window of its own.
    private static var marginAfterFocus: Int64 { 200_000_000 }
    /// The events that say how much of a member's Raft log is written, durable, committed and applied.
    private static var logProgressKinds: [EventKind] {
        [EntriesAppended.kind, WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind]
    }

    /// Returns the outline plus every event near the start and the end of `focus`, which is a period in `overview`.
    /// `episode` is the one to be drawn, or nil if the focus isn't one of the timeline's episodes. Only call this if
    /// `isOutlined`, since the overview of short traces already has every event.
    package func history(around focus: ClosedRange<Int64>, for episode: Episode?, in overview: CausalHistory)
        throws(DiskError) -> CausalHistory
    {
        // To find a moment in a member's files, we need its clock offset. Offsets change over a run, so the ones for
        // this focus go into a copy of the reader, where they can't affect later calls.
        var aligned = self
        for index in outlines.indices {
            guard let member = outlines[index].member else { continue }
            aligned.traces[index].clockOffset = overview.clockOffset(of: member, at: focus.lowerBound)
        }
        var history = try aligned.readWindows(around: focus, for: episode)

        // The commands entered at the playground's prompt aren't in the traces. Our caller added them to the overview.
        history.promptRequests = overview.promptRequests
        return history
    }

    /// Builds the history. Each trace's `clockOffset` must already be set for this focus.
    private func readWindows(around focus: ClosedRange<Int64>, for episode: Episode?) throws(DiskError) -> CausalHistory
    {
        var loader = loaderWithOutlines()
        let firstWindow = widestWindow(around: focus.lowerBound)
        let needsSecondWindow = firstWindow.upperBound < focus.upperBound + Self.marginAfterFocus
        let lastWindow = needsSecondWindow ? widestWindow(around: focus.upperBound) : firstWindow
        for trace in traces {
            try load(firstWindow, of: trace, into: &loader)
            if needsSecondWindow { try load(lastWindow, of: trace, into: &loader) }
        }

        // In a replication episode, a leader repairs a follower's log. The logs may have diverged long ago.
        if let episode, episode.kind == .replication {
            for record in appendsSinceDivergence(in: episode, before: lastWindow) { loader.add(record) }
        }

        var history = loader.finish()

        // This range spans both windows, so it includes any gap between them, of which we only have the outline.
        history.detailedRange = firstWindow.lowerBound...max(firstWindow.upperBound, lastWindow.upperBound)

        // Tell the diagram if the outcome may lie beyond what we've read, so it doesn't conclude that there was none.
        // The outline shows how every election and individual request ended, but not how a log repair did, and
        // without an episode we don't know which outcome the diagram is looking for.
        let outcomeNeedsDetail = episode == nil || episode?.kind == .replication
        let runOutlastsWindows = history.detailedRange.upperBound < history.span.upperBound
        history.mayContinue = outcomeNeedsDetail && runOutlastsWindows
        return history
    }

    /// Loads a member's events in `window`, along with the state of its Raft log when the window opens.
    private func load(_ window: ClosedRange<Int64>, of trace: TraceScanner, into loader: inout HistoryLoader)
        throws(DiskError)
    {
        let bytes = trace.bytes(during: window, on: disk)
        try loader.load(bytes, of: trace, on: disk)
        let logProgress = trace.last(of: Self.logProgressKinds, before: bytes.lowerBound, on: disk)
        for record in logProgress { loader.add(record) }
    }

    // MARK: - Choosing a window

    /// The widest window centered on `moment` whose events fit the budget, or the minimum window if none does.
    private func widestWindow(around moment: Int64) -> ClosedRange<Int64> {
        func window(radius: Int64) -> ClosedRange<Int64> { (moment - radius)...(moment + radius) }

        // Binary search: try widening by ever smaller steps, and keep each step that still fits.
        var radius = Self.minRadius
        var step = Self.maxRadiusStep
        while step >= Self.minRadius {
            if fitsBudget(window(radius: radius + step)) { radius += step }
            step /= 2
        }
        return window(radius: radius)
    }

    private func fitsBudget(_ window: ClosedRange<Int64>) -> Bool {
        let size = traces.reduce(0) { $0 + $1.bytes(during: window, on: disk).count }
        return size <= budget
    }
}
