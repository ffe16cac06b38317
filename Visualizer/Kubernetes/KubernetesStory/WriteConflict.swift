// WriteConflict.swift: the writes that did not happen.
//
// The API server stores an object only if no other client has changed it since the writer read it:
//
//     if mod_revision(key) = the writer's resourceVersion   then put   else get
//
// A transaction that fails changes nothing, so it has no revision, and no snapshot shows it. There are two ways to see
// one. The traces of our members record each comparison. And for any etcd, the history tells what a writer with a
// given resourceVersion would meet.
//
// Not every "409 Conflict" is a failed comparison: if the API server knows the newer object already, it refuses by
// itself. Not every failed comparison is a 409 either: for a patch, the API server tries again with the newer object.
//
// READ NEXT  StoryText.swift

import Bytes
import Disk
import Files
import Identifiers
import Trace

/// A comparison of `mod_revision` that did not hold.
package struct WriteConflict: Hashable {
    let key: String
    /// The writer's resourceVersion. Zero for a creation.
    let expectedRevision: Int
    /// Zero if the key did not exist.
    let actualRevision: Int
    /// The revision of the store at that time.
    let storeRevision: Int
    var isHypothetical = false

    /// All that these files or directories of traces have recorded. Every member makes the same comparisons.
    package static func all(inTraces paths: [String]) throws(StoryError) -> [WriteConflict] {
        let disk = FileSystem()
        var found: Set<WriteConflict> = []
        for path in paths {
            do {
                let isDirectory = try disk.status(of: path)?.isDirectory == true
                let files = isDirectory ? try disk.list(path).filter { $0.hasSuffix(".ndjson") }.sorted() : []
                // A running member may delete an old file meanwhile.
                for name in files {
                    let text = try? disk.contents(of: joinPath(path, name), limit: fileLimitBytes)
                    if let text { found.formUnion(all(in: text)) }
                }
                if !isDirectory { found.formUnion(all(in: try disk.contents(of: path, limit: fileLimitBytes))) }
            } catch { throw StoryError("\(error)") }
        }
        return found.sorted {
            ($0.storeRevision, $0.key, $0.expectedRevision) < ($1.storeRevision, $1.key, $1.expectedRevision)
        }
    }

    private static let fileLimitBytes = 1 << 30

    /// Decodes only the lines that it needs, because a trace of an hour has millions.
    private static func all(in text: ByteSlice) -> [WriteConflict] {
        let failure: ByteSlice = #""holds":false}"#
        var (found, start): ([WriteConflict], Int) = ([], 0)
        var recent: [Range<Int>] = []
        func event(_ line: Range<Int>) -> Any? { try? TraceRecord(line: text.view[line]).event.payload }
        while let length = text.view.dropFirst(start).firstIndex(of: UInt8(ascii: "\n")) {
            let line = start..<start + length
            start = line.upperBound + 1
            if recent.count == 1000 { recent.removeFirst(500) }
            recent.append(line)
            guard length > failure.count, text.view[line].dropFirst(length - failure.count).starts(with: failure.view),
                let check = event(line) as? ComparisonEvaluated,
                check.property == .modRevision, check.relation == .equal, check.rangeEnd.isEmpty
            else { continue }
            let written = recent.reversed().lazy.compactMap { event($0) as? RevisionWritten }.first
            let wanted = Int(check.wanted.number)
            let actual = Int(check.actual.number)
            let after = max(Int(written?.main.rawValue ?? 0), actual)
            found.append(
                WriteConflict(
                    key: check.key.slice.lossyText, expectedRevision: wanted, actualRevision: actual,
                    storeRevision: after))
        }
        return found
    }

    /// What a writer with this resourceVersion would meet after the next write of the object.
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
    /// Adds a step for a refusal, and the comparisons of the writes around it. Does nothing if the story does not have
    /// the write that was in the way, which also keeps out the traces of another cluster.
    mutating func insert(_ refusal: WriteConflict) {
        guard
            let winner = lastIndex(where: {
                $0.write.key == refusal.key && ($0.revision ?? .max) <= refusal.storeRevision
            }),
            case let write = self[winner].write, refusal.actualRevision == (write.isDeletion ? 0 : write.revision)
        else { return }
        let position = firstIndex { ($0.revision ?? 0) > refusal.storeRevision } ?? count
        var step = StoryStep(refusal, blockedBy: write)
        step.readStep = firstIndex { $0.revision == refusal.expectedRevision }
        if refusal.expectedRevision > 0 {
            showComparison(of: winner, readAt: firstIndex { $0.revision == write.previousRevision })
        }
        let next = self[position...].firstIndex { $0.write.key == refusal.key && $0.revision != nil }
        if !refusal.isHypothetical, refusal.expectedRevision > 0, refusal.actualRevision > 0, let next,
            self[next].write.revision - 10 <= refusal.storeRevision
        {
            step.writer = self[next].writer.inferred(
                "A comparison doesn't identify the writer. This one writes the key next, so it probably retried.")
            showComparison(of: next, readAt: position)
        }
        for index in indices {
            if let read = self[index].readStep, read > position { self[index].readStep = read + 1 }
        }
        insert(step, at: position)
    }

    private mutating func showComparison(of index: Int, readAt read: Int?) {
        let write = self[index].write
        guard let held = write.previousRevision else { return }
        self[index].heldVersion = held
        self[index].readStep = self[index].readStep ?? read
        self[index].detail =
            "Is mod_revision still \(held)? Yes"
            + (write.isDeletion ? "." : ", so etcd writes, and the resourceVersion becomes \(write.revision).")
    }
}

extension StoryStep {
    fileprivate init(_ refusal: WriteConflict, blockedBy write: Write) {
        let reason =
            refusal.isHypothetical ? "This write is hypothetical." : "A comparison doesn't identify the writer."
        self.init(write: write, revision: nil, writer: .unknown(reason), action: "")
        heldVersion = refusal.expectedRevision > 0 ? refusal.expectedRevision : nil
        let found = refusal.actualRevision == 0 ? "the key was deleted" : "it is \(refusal.actualRevision)"
        if refusal.isHypothetical {
            action = "with resourceVersion \(refusal.expectedRevision) could no longer write \(write.subject)"
            detail = "Hypothetical, not recorded. Is mod_revision still \(refusal.expectedRevision)? No, \(found)."
        } else if refusal.expectedRevision == 0 {
            action = "tries to create \(write.subject), which exists"
            detail = "Is mod_revision 0? No, \(found). Nothing is written, so there is no revision."
        } else {
            action = "tries to write \(write.subject) with resourceVersion \(refusal.expectedRevision): a conflict"
            detail =
                "Is mod_revision still \(refusal.expectedRevision)? No, \(found). Nothing is written, so there is no revision."
        }
    }
}
