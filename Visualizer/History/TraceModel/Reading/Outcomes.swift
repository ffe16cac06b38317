// Outcomes.swift: the few later events that decide how an episode ends, if only a part of long traces is read.
//
// A write that timed out may take effect a minute later, and the winner of an election may be killed. A picture states the
// outcome at the end of the traces, so the rest is searched for such events, unless that would take too long. For an election,
// the same search also finds the steps before the part that is read.
//
// READ NEXT  LongTrace.swift

import Bytes
import Disk
import Identifiers
import Trace

extension HistoryLoader {
    /// How many files of each member are searched. Under a load, they cover about a minute.
    private static let searchedFiles = 50

    /// `read` has each trace with the bytes that were read. Returns whether the outcome is known now.
    mutating func addOutcome(
        of part: RecentPart, except prefix: String?, in read: [(trace: LongTrace, span: Range<Int>)], on disk: some Disk
    ) -> Bool {
        let unread = read.map { trace, span in trace.files.count { $0.bytes.upperBound > span.upperBound } }
        if unread.allSatisfy({ $0 == 0 }) { return true }
        guard unread.allSatisfy({ $0 <= Self.searchedFiles }) else { return false }
        switch part {
        case .election:
            for (trace, span) in read { addElectionSteps(of: trace, in: span.upperBound..<trace.size, on: disk) }
            return true
        case .request(let typed):
            for (trace, span) in read {
                guard let arrival = trace.arrival(of: typed, except: prefix, on: disk) else { continue }
                let kind = "request-proposed\",\"request\":\(arrival.sequence.rawValue),"
                let proposals = trace.records(of: [kind], in: span.lowerBound..<trace.size, on: disk)
                guard let proposal = proposals.first(where: { $0.epoch == arrival.epoch }) else { continue }
                add(proposal)
                for (other, span) in read { addApplications(of: proposal, in: other, after: span.upperBound, on: disk) }
            }
            return true
        case .write, .read, .repair: return false
        }
    }

    /// Adds the events from which `ElectionSteps` are made, but no messages.
    mutating func addElectionSteps(of trace: LongTrace, in span: Range<Int>, on disk: some Disk) {
        // A run that ends without a reason is taken for a crash at its last event.
        for record in trace.endsOfRuns(in: span, on: disk) { add(record) }
        for file in trace.files.filter({ $0.bytes.overlaps(span) }).suffix(Self.searchedFiles) {
            let bytes = file.bytes.clamped(to: span)
            let kinds = ["fault-injected", "role-changed", "configuration-changed", "member-stopped"]
            let steps = trace.records(of: kinds, in: bytes, on: disk)
            // Each kind costs a search, and the others occur only near these, or after a start.
            if steps.isEmpty, !file.path.hasSuffix("-000001.ndjson") { continue }
            let others = [
                "member-started", "raft-started", "leader-known", "quorum-lost", "disk-overdue", "transfer-changed",
            ]
            for var record in steps + trace.records(of: others, in: bytes, on: disk) {
                // Without the appends that follow, the log of a start would pass for the current one.
                if case .raftStarted(var started) = record.event {
                    started.entries = []
                    record.event = .raftStarted(started)
                }
                add(record)
            }
        }
    }

    /// The entry may be applied, or another one in its place. A follower that has forwarded it knows only its ID.
    private mutating func addApplications(
        of proposal: TraceRecord, in trace: LongTrace, after start: Int, on disk: some Disk
    ) {
        guard case .requestProposed(let entry) = proposal.event else { return }
        let field = BytePattern(
            entry.index == .zero ? "\"id\":\"\(String(entry.id, radix: 16))\"" : "\"index\":\(entry.index),")
        trace.scan(start..<trace.size, for: ["entry-applied"], on: disk) { line in
            if field.occurs(in: line) { try? add(line: line) }
        }
    }
}
