// RunReader.swift: reading only as much of long traces as a diagram needs.
//
// Every member writes a trace of what it does. To draw a diagram, we merge the traces into one list of events, called a
// history. But thirty seconds of heavy load leave 80 MB of traces, and decoding them all takes longer than anyone wants
// to wait. So when the traces exceed a budget, we read them at two levels of detail:
//
//     n1's trace   --o---o------o---[##########]---o-----o--->
//     n2's trace   --o----o-----o---[##########]---o------o-->
//
//     o       the outline: a few important events, such as role changes and faults (TraceOutline.swift)
//     [###]   a period in which we read every event
//
// The outline covers the whole run, and every history that we build from long traces includes it. That's how a diagram
// of one election can still mention a fault that began minutes earlier. The three entry points differ only in which
// period they read in full:
//
//     entry point   reads in full                        used for
//     `overview`    nothing, unless traces are short     the timeline of the whole run
//     `history`     around the start and end of a span   a diagram of one election or request (RunWindows.swift)
//     `excerpt`     from a given time, or the newest     the live page and replays (RunExcerpts.swift)
//
// Times are in nanoseconds. A trace has its member's wall-clock times, but members' clocks can disagree, so a history
// adds an offset to each member's times (DisplayOrder.swift). We call a corrected time a moment.
//
// READ NEXT  TraceFileName.swift

package import Disk
import Identifiers
import Trace

/// Builds histories from the trace files of one run, however long it was.
package struct RunReader<D: Disk> {
    /// Which cluster to show if the run had several, as it does after a restore.
    package var cluster = ClusterChoice.latest
    /// The names of the members that are known to be running, so that we don't take their silence for a crash.
    package var running: Set<String> = []
    /// The wall-clock time at which `running` was checked. Nil unless the members are on this machine.
    package var runningCheckedAt: Int64?

    let disk: D
    /// Roughly how many bytes we're willing to decode in full.
    let budget: Int
    /// Whether the outlines forget old requests, so that they stay small however long the run gets.
    private let hasBoundedOutlines: Bool

    // These arrays have one element per member, except that `outlines` is empty while the traces fit the budget.
    private var members: [Substring] = []
    var traces: [TraceScanner] = []
    private(set) var outlines: [TraceOutline] = []

    /// Saves each excerpt from searching the same files again (RunExcerpts.swift).
    var recentEvents = RecentEventCache.forExcerpts

    /// Whether the traces exceeded the budget, so that only an outline was read.
    package var isOutlined: Bool { !outlines.isEmpty }

    // MARK: - Opening the files

    /// `paths` must have the names that members give their files (TraceFileName.swift).
    package init(_ paths: [String], on disk: D, budget: Int = 6_000_000, hasBoundedOutlines: Bool = false)
        throws(DiskError)
    {
        self.disk = disk
        self.budget = budget
        self.hasBoundedOutlines = hasBoundedOutlines
        try update(paths)
    }

    /// Opens the trace files that a user gave us. Nil if they're too short to need an outline or we can't make one, in
    /// which case the caller should decode them in full.
    package static func outlining(_ files: [String], on disk: D) throws(DiskError) -> RunReader? {
        // We put files in order by their names, which doesn't work if someone has renamed one or passed two copies.
        let names = files.map { TraceFileName(path: $0) }
        let areWellFormed = names.allSatisfy(\.isWellFormed)
        let areUnique = Set(names).count == names.count
        guard areWellFormed, areUnique else { return nil }

        let reader = try RunReader(files, on: disk)
        return reader.isOutlined ? reader : nil
    }

    /// Catches up with files that have grown, appeared or been deleted.
    package mutating func update(_ paths: [String]) throws(DiskError) {
        // Join each member's files into one trace, oldest first. New members go at the end, so that the existing
        // outlines keep their indexes.
        let sortedPaths = paths.sorted { TraceFileName(path: $0) < TraceFileName(path: $1) }
        let pathsByMember = Dictionary(grouping: sortedPaths) { TraceFileName(path: $0).member }
        members += Set(pathsByMember.keys).subtracting(members).sorted()
        traces = try members.map { member throws(DiskError) in try TraceScanner(pathsByMember[member] ?? [], on: disk) }
        recentEvents.forgetFiles(notIn: paths)

        // Once the traces have outgrown the budget, we keep outlines for good. Each resumes where it left off.
        let totalSize = traces.reduce(0) { $0 + $1.size }
        guard isOutlined || totalSize > budget else { return }
        while outlines.count < traces.count { outlines.append(TraceOutline(isBounded: hasBoundedOutlines)) }
        for index in traces.indices { outlines[index].read(traces[index], on: disk) }
    }

    /// The wall-clock time up to which some member has deleted its trace. Nil if they all still have their first file.
    package var deletedUntil: Int64? {
        let trimmedTraces = traces.filter { trace in
            guard let oldest = trace.files.first else { return false }
            return !TraceFileName(path: oldest.path).isMembersFirstFile
        }
        return trimmedTraces.compactMap { $0.time(at: 0, on: disk) }.max()
    }

    // MARK: - Building histories

    /// Returns the whole run: every event if the traces are short, and otherwise the outline.
    package func overview() throws(DiskError) -> CausalHistory {
        var loader = loaderWithOutlines()
        if !isOutlined {
            for trace in traces { try loader.load(0..<trace.size, of: trace, on: disk) }
        }
        var history = loader.finish()
        addBulkRequests(to: &history)
        for index in history.otherHistories.indices { addBulkRequests(to: &history.otherHistories[index]) }
        return history
    }

    /// Adds the bulk requests of a load test, for which an outline keeps only a start, an end and an outcome.
    private func addBulkRequests(to history: inout CausalHistory) {
        let span = history.span
        for outline in outlines {
            guard let member = outline.member, history.members.contains(member) else { continue }

            // These requests aren't events, so the loader hasn't converted their wall-clock times to moments.
            let offset = history.clockOffset(of: member, at: span.upperBound)
            let corrected = outline.bulkRequests.map { Interval($0.start &+ offset, $0.end &+ offset, $0.value) }
            history.bulkRequests += corrected.filter { $0.start >= span.lowerBound && $0.end <= span.upperBound }
        }
    }

    /// Returns a loader that already contains the outlines, if there are any. Every entry point starts with this. The
    /// loader sorts its records and drops duplicates, so what we add may overlap the outlines and come in any order.
    func loaderWithOutlines() -> HistoryLoader {
        var loader = HistoryLoader()
        loader.cluster = cluster
        loader.running = running
        loader.runningCheckedAt = runningCheckedAt

        // An outline skips events on purpose. Without this flag, the loader would report them as lost.
        loader.isExcerpt = isOutlined
        for outline in outlines {
            if let member = outline.member { loader.bulkRequests[member] = outline.bulkRequests }
            for record in outline.records { loader.add(record) }
            for problem in outline.problems.list { loader.note(problem) }
        }
        return loader
    }
}
