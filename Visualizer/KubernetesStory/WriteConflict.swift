// WriteConflict.swift: finds writes that etcd rejected because someone else changed the object first.
//
// Kubernetes uses optimistic concurrency control. An object's resourceVersion is the etcd revision that last modified
// it, and the API server only stores an update if that hasn't changed since the writer read the object:
//
//     if mod_revision(key) = the writer's resourceVersion   then put   else get
//
// A failed transaction changes nothing, so it gets no revision and doesn't appear in a snapshot. We have two other ways
// to show one. Our own members record every comparison in their traces. And for any etcd, the history tells us what
// would have happened to a writer with a given resourceVersion.
//
// Failed comparisons aren't quite the same as Kubernetes' "409 Conflict" errors. If the API server already knows the
// newer object, it rejects the update by itself. And if a patch fails the comparison, it retries with the newer object.
//
// READ NEXT  StoryText.swift

import Bytes
import Disk
import Files
import Identifiers
import Trace

/// A transaction whose `mod_revision` comparison failed.
package struct WriteConflict: Hashable {
    let key: String
    /// The writer's resourceVersion. Zero for a creation.
    let expectedRevision: Int
    /// The key's `mod_revision`, or zero if the key didn't exist.
    let actualRevision: Int
    /// The store's revision at the time, as far as we know. It determines where the conflict goes in the story.
    let storeRevision: Int
    /// Whether the user asked what would happen, as opposed to a trace recording that it did.
    var isHypothetical = false

    private static let fileLimitBytes = 1 << 30
    /// The most trace lines that we search backward for the store's revision.
    private static let lookbackLines = 1000

    /// Returns the conflicts recorded in these trace files or directories, oldest first.
    package static func all(inTraces paths: [String]) throws(StoryError) -> [WriteConflict] {
        // Every member evaluates the same comparisons, so we use a set to remove the duplicates.
        var conflicts: Set<WriteConflict> = []
        let disk = FileSystem()
        for path in paths {
            do {
                guard try disk.status(of: path)?.isDirectory == true else {
                    conflicts.formUnion(all(in: try disk.contents(of: path, limit: fileLimitBytes)))
                    continue
                }
                let traceFiles = try disk.list(path).filter { $0.hasSuffix(".ndjson") }.sorted()
                for name in traceFiles {
                    // Ignore errors, since a running member may have deleted an old file after we listed it.
                    let trace = try? disk.contents(of: joinPath(path, name), limit: fileLimitBytes)
                    if let trace { conflicts.formUnion(all(in: trace)) }
                }
            } catch { throw StoryError("\(error)") }
        }
        return conflicts.sorted {
            ($0.storeRevision, $0.key, $0.expectedRevision) < ($1.storeRevision, $1.key, $1.expectedRevision)
        }
    }

    /// Finds the conflicts in one trace file, which has a JSON event on each line.
    private static func all(in trace: ByteSlice) -> [WriteConflict] {
        let failureSuffix: ByteSlice = #""holds":false}"#
        func decodeEvent(_ line: Range<Int>) -> Any? { try? TraceRecord(line: trace.view[line]).event.payload }

        var conflicts: [WriteConflict] = []
        var recentLines: [Range<Int>] = []
        var offset = 0
        while let length = trace.view.dropFirst(offset).firstIndex(of: UInt8(ascii: "\n")) {
            let line = offset..<offset + length
            offset = line.upperBound + 1
            if recentLines.count == lookbackLines { recentLines.removeFirst(lookbackLines / 2) }
            recentLines.append(line)

            // An hour's trace has millions of lines, so only decode those that end like a failed comparison.
            let suffixStart = length - failureSuffix.count
            guard suffixStart > 0, trace.view[line].dropFirst(suffixStart).starts(with: failureSuffix.view) else {
                continue
            }
            guard let comparison = decodeEvent(line) as? ComparisonEvaluated else { continue }
            let isVersionCheck = comparison.property == .modRevision && comparison.relation == .equal
            guard isVersionCheck, comparison.rangeEnd.isEmpty else { continue }

            // The event doesn't include the store's revision, so take it from the most recent write. If we can't find
            // one, the key's own revision is a lower bound.
            let lastWrite = recentLines.reversed().lazy.compactMap { decodeEvent($0) as? RevisionWritten }.first
            let actualRevision = Int(comparison.actual.number)
            let storeRevision = max(Int(lastWrite?.main.rawValue ?? 0), actualRevision)
            conflicts.append(
                WriteConflict(
                    key: comparison.key.slice.lossyText, expectedRevision: Int(comparison.wanted.number),
                    actualRevision: actualRevision, storeRevision: storeRevision))
        }
        return conflicts
    }

    /// The conflict that a writer holding this resourceVersion would run into after the object's next write. Throws if
    /// the history has no such write.
    static func hypothetical(_ version: Int, in writes: [Write]) throws(StoryError) -> WriteConflict {
        if let next = writes.first(where: { $0.previousRevision == version }) {
            let actual = next.isDeletion ? 0 : next.revision
            return WriteConflict(
                key: next.key, expectedRevision: version, actualRevision: actual, storeRevision: next.revision,
                isHypothetical: true)
        }
        guard let write = writes.first(where: { $0.revision == version && !$0.isDeletion }) else {
            throw StoryError("no object in this history has had the resourceVersion \(version)")
        }
        throw StoryError("there would be no conflict: this history has no write to \(write.subject) after \(version)")
    }
}

extension [StoryStep] {
    /// A write to the same key within this many revisions of a conflict is assumed to be the retry. A larger window
    /// would catch slower retries, but also more unrelated writes.
    private static let retryWindow = 10

    /// Inserts a step for the rejected write, and annotates the write that beat it and the retry, if any. Does nothing
    /// unless the story has the winning write, which also filters out traces from a different cluster.
    mutating func insert(_ conflict: WriteConflict) {
        let winnerIndex = lastIndex { $0.write.key == conflict.key && ($0.revision ?? .max) <= conflict.storeRevision }
        guard let winnerIndex else { return }
        let winner = self[winnerIndex].write
        guard conflict.actualRevision == (winner.isDeletion ? 0 : winner.revision) else { return }

        // Show where the loser and the winner each got their copy of the object.
        let position = firstIndex { ($0.revision ?? 0) > conflict.storeRevision } ?? count
        var rejected = StoryStep(conflict, blockedBy: winner)
        rejected.readStep = firstIndex { $0.revision == conflict.expectedRevision }
        if conflict.expectedRevision > 0 {
            showComparison(of: winnerIndex, readAt: firstIndex { $0.revision == winner.previousRevision })
        }

        // A retry tells us who the loser was. Its fresh copy comes from the failed transaction's "else get".
        if let retry = indexOfRetry(after: conflict, from: position) {
            rejected.writer = self[retry].writer.inferred(.probableRetry)
            showComparison(of: retry, readAt: position)
        }

        // Inserting shifts the later steps, so adjust the references to them.
        for index in indices {
            if let readStep = self[index].readStep, readStep > position { self[index].readStep = readStep + 1 }
        }
        insert(rejected, at: position)
    }

    /// Finds the step, at `position` or later, in which a rejected update was probably retried.
    private func indexOfRetry(after conflict: WriteConflict, from position: Int) -> Int? {
        let updatesExistingObject = conflict.expectedRevision > 0 && conflict.actualRevision > 0
        guard updatesExistingObject, !conflict.isHypothetical else { return nil }

        let nextWrite = self[position...].firstIndex { $0.write.key == conflict.key && !$0.isRejected }
        guard let nextWrite, self[nextWrite].write.revision - Self.retryWindow <= conflict.storeRevision else {
            return nil
        }
        return nextWrite
    }

    /// Annotates a successful write with the comparison it passed, and the step where its writer read the object.
    private mutating func showComparison(of index: Int, readAt readStep: Int?) {
        let write = self[index].write
        guard let heldVersion = write.previousRevision else { return }
        self[index].heldVersion = heldVersion
        self[index].readStep = self[index].readStep ?? readStep
        self[index].detail =
            "Is mod_revision still \(heldVersion)? Yes"
            + (write.isDeletion ? "." : ", so etcd writes, and the resourceVersion becomes \(write.revision).")
    }
}

extension StoryStep {
    /// Creates the step for a write that was rejected because `write` got there first.
    fileprivate init(_ conflict: WriteConflict, blockedBy write: Write) {
        let evidence: Writer.Evidence = conflict.isHypothetical ? .hypothetical : .failedComparison
        self.init(write: write, revision: nil, writer: .unknown(evidence), action: "")
        heldVersion = conflict.expectedRevision > 0 ? conflict.expectedRevision : nil

        let actualState = conflict.actualRevision == 0 ? "the key was deleted" : "it is \(conflict.actualRevision)"
        if conflict.isHypothetical {
            action = "with resourceVersion \(conflict.expectedRevision) could no longer write \(write.subject)"
            detail =
                "Hypothetical, not recorded. Is mod_revision still \(conflict.expectedRevision)? No, \(actualState)."
        } else if conflict.expectedRevision == 0 {
            action = "tries to create \(write.subject), which exists"
            detail = "Is mod_revision 0? No, \(actualState). Nothing is written, so there is no revision."
        } else {
            action = "tries to write \(write.subject) with resourceVersion \(conflict.expectedRevision): a conflict"
            detail =
                "Is mod_revision still \(conflict.expectedRevision)? No, \(actualState). "
                + "Nothing is written, so there is no revision."
        }
    }
}
