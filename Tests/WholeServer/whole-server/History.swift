// History.swift: compares the responses that clients received with the true history.
//
// One watcher, the observer, records every revision (Truth.swift of the simulator). Each response names its revision,
// so no search is needed to decide whether the keys are linearizable:
//
//     at once       The revision is not lower than any that a client knew before the request was sent.
//     at the end    A simple model executes the request at that revision, and gets the same response and changes.
//
// READ NEXT  OtherCalls.swift

import Bytes
import EtcdAPI
import Identifiers
import Raft
import SimulatedKernel
import Simulation

final class History {
    var truth = Truth()
    var raft = Raft.ClusterChecker()
    /// What the first member that applied an entry had afterwards.
    var states: [LogIndex: [Int]] = [:]
    /// The logs of all members, also of those that were replaced.
    var logs: [MemberID: SyncedLog] = [:]
    /// The highest revision that any client has seen.
    private(set) var highest: Int64 = 1
    /// The highest revision that any member has reached.
    var applied: Int64 = 1
    /// The highest revision at which a client has requested a compaction.
    var compacted: Int64 = 0
    private var checks: [() -> Void] = []

    func saw(_ revision: Int64, knowing minimum: Int64 = 0) {
        if revision < minimum {
            fail(
                .linearizableResponsesAreCurrent, "a response has revision \(revision), but \(minimum) was known before"
            )
        }
        highest = max(highest, revision)
    }

    /// The check runs when the observer has received everything.
    func later(_ check: @escaping () -> Void) { checks.append(check) }

    func checkAll() { for check in checks { check() } }

    func state(at revision: Int64) -> [String: KeyState] {
        guard let state = truth.state(at: revision) else {
            fail(
                .acknowledgedWritesAreKept,
                "a client has seen revision \(revision), but the last one is \(truth.revision)")
        }
        return state
    }

    /// Puts, deletions and ranges are recorded as transactions with one operation.
    func record(_ request: TxnRequest, _ response: TxnResponse, knowing minimum: Int64) {
        let revision = response.header.revisionNumber
        let wrote = response.responses.contains(where: \.changesKeys)
        saw(revision, knowing: wrote ? minimum + 1 : minimum)
        let client = kernel.process.name
        later { [self] in
            var model = Model(history: self, keys: state(at: wrote ? revision - 1 : revision), revision: revision)
            let expected = model.execute(request)
            guard expected == Outcome(response) else {
                fail(
                    .readsAreCorrect,
                    "at revision \(revision), \(client) got \(Outcome(response)) instead of \(expected)")
            }
            guard !wrote || model.changes == truth.changes(at: revision) else {
                fail(.acknowledgedWritesAreKept, "revision \(revision) is not the write of \(client): \(model.changes)")
            }
        }
    }
}

extension ResponseHeader? {
    var revisionNumber: Int64 { self?.revision.rawValue ?? 0 }
}

extension ResponseOp {
    fileprivate var changesKeys: Bool {
        switch response {
        case .responsePut: true
        case .responseDeleteRange(let deletion): deletion.deleted > 0
        default: false
        }
    }
}

extension KeyState {
    /// Keeps a summary of the value. Values that begin with `#` are never written twice, which `Truth` checks. Others,
    /// such as the empty value of a lock, are made unique here.
    init(summarizing kv: KeyValue) {
        let summary =
            "\(kv.value.prefix(min(8, kv.value.count)).lossyText) \(CRC32C.checksum(kv.value.view)) \(kv.lease)"
        let place = summary.hasPrefix("#") ? "" : " \(kv.key) \(kv.modRevision)"
        self.init(
            value: Array((summary + place).utf8), created: kv.createRevision.rawValue,
            modified: kv.modRevision.rawValue, version: kv.version)
    }
}

extension KeyChange {
    init(_ kv: KeyValue) { self.init(key: kv.key.lossyText, state: KeyState(summarizing: kv)) }

    init(_ event: Event) {
        let kv = event.kv ?? KeyValue()
        self.init(key: kv.key.lossyText, state: event.type == .put ? KeyState(summarizing: kv) : nil)
    }
}

/// The parts of a response that the model predicts.
private struct Outcome: Equatable {
    var succeeded: Bool
    /// For each operation: the keys that it returns, and how many it has found or deleted.
    var keys: [[KeyChange]] = []
    var counts: [Int64] = []

    mutating func add(_ found: [KeyChange], count: Int) {
        keys.append(found)
        counts.append(Int64(count))
    }
}

extension Outcome {
    init(_ response: TxnResponse) {
        self.init(succeeded: response.succeeded)
        for operation in response.responses {
            switch operation.response {
            case .responseRange(let range): add(range.kvs.map { KeyChange($0) }, count: Int(range.count))
            case .responsePut(let put): add(put.prevKV.map { [KeyChange($0)] } ?? [], count: 0)
            case .responseDeleteRange(let deletion):
                add(deletion.prevKVs.map { KeyChange($0) }, count: Int(deletion.deleted))
            default: add([], count: -1)
            }
        }
    }
}

/// A key-value store that executes one transaction.
private struct Model {
    let history: History
    var keys: [String: KeyState]
    let revision: Int64
    var changes: [KeyChange] = []

    mutating func execute(_ request: TxnRequest) -> Outcome {
        var outcome = Outcome(succeeded: request.compare.allSatisfy { isTrue($0) })
        for operation in outcome.succeeded ? request.success : request.failure {
            switch operation.request {
            case .requestRange(let range):
                let state = range.revision == .zero ? keys : history.state(at: range.revision.rawValue)
                var found = Self.find(range.key, range.rangeEnd, in: state)
                if range.sortOrder == .descend { found.reverse() }
                let limit = range.countOnly ? 0 : range.limit == 0 ? .max : Int(range.limit)
                outcome.add(Array(found.prefix(limit)), count: found.count)
            case .requestPut(let put):
                outcome.add(put.prevKV ? Self.find(put.key, "", in: keys) : [], count: 0)
                write(put)
            case .requestDeleteRange(let deletion):
                let found = Self.find(deletion.key, deletion.rangeEnd, in: keys)
                outcome.add(deletion.prevKV ? found : [], count: found.count)
                for old in found { apply(KeyChange(key: old.key, state: nil)) }
            default: break
            }
        }
        return outcome
    }

    /// The clients compare only revisions of the last change.
    private func isTrue(_ comparison: Compare) -> Bool {
        comparison.targetUnion == .modRevision(Revision(rawValue: keys[comparison.key.lossyText]?.modified ?? 0))
    }

    private mutating func write(_ put: PutRequest) {
        let old = keys[put.key.lossyText]
        let kv = KeyValue(
            key: put.key, createRevision: Revision(rawValue: old?.created ?? revision),
            modRevision: Revision(rawValue: revision), version: (old?.version ?? 0) + 1, value: put.value,
            lease: put.lease)
        apply(KeyChange(kv))
    }

    private mutating func apply(_ change: KeyChange) {
        keys[change.key] = change.state
        changes.append(change)
    }

    private static func find(_ start: ByteSlice, _ end: ByteSlice, in keys: [String: KeyState]) -> [KeyChange] {
        let (start, end) = (start.lossyText, end.lossyText)
        let found = keys.keys.filter { end.isEmpty ? $0 == start : $0 >= start && $0 < end }
        return found.sorted().map { KeyChange(key: $0, state: keys[$0]) }
    }
}
