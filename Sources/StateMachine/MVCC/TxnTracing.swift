// TxnTracing.swift: tracing a transaction's comparisons.
//
// To show why a transaction took the branch it did, a diagram needs both the expected and the actual value of each
// comparison:
//
//     if mod_revision(/a) = 280: no, it is 283
//
// Turning on tracing must never change how a transaction runs. So instead of hooking into the comparison, this code
// looks the key up a second time. It doesn't modify the store and never throws.
//
// READ NEXT  StoreTracing.swift: the store's other trace events.

package import Bytes
package import EtcdAPI
package import Identifiers
import Protobuf
import Trace

extension Store {
    /// Reports a comparison and its result. The actual value is only included for a single key, not for a range.
    @inline(never)
    func report(_ compare: Compare.View, holds: Bool, at revision: Int64, _ reader: inout Reader) {
        guard let property = TraceProperty(compare.target), let relation = TraceRelation(compare.result) else { return }

        // This lookup isn't charged to the reader's work budget, or tracing would change where a long read pauses. If
        // it fails, we just drop the event.
        var actual: TraceOperand?
        if compare.rangeEnd.isEmpty, let found = index.find(compare.key, at: revision) {
            guard let keyValue = try? reader.uncountedKeyValue(found) else { return }
            actual = TraceOperand(property, of: keyValue)
        }
        trace.emit(
            ComparisonEvaluated(
                key: TraceBytes(compare.key), rangeEnd: TraceBytes(compare.rangeEnd), property: property,
                relation: relation, wanted: TraceOperand(property, in: compare), exists: actual != nil,
                actual: actual ?? TraceOperand(number: 0), holds: holds))
    }
}

extension TxnRequest.View {
    /// The key that labels this transaction in a trace. It comes from the first comparison or, failing that, the first
    /// put, range or delete in the success branch. Empty if there is neither.
    package var firstKey: ByteView {
        for comparison in compare { return comparison.key }
        for operation in success {
            switch operation.request {
            case .requestPut(let put): return put.key
            case .requestRange(let range): return range.key
            case .requestDeleteRange(let deletion): return deletion.key
            default: continue
            }
        }
        return ByteView()
    }

    /// The highest revision that one of the range requests asks for, or zero if they all want the latest.
    package var highestRequestedRevision: Revision {
        var highest = Revision.zero
        for branch in [success, failure] {
            for operation in branch {
                if case .requestRange(let range) = operation.request { highest = max(highest, range.revision) }
            }
        }
        return highest
    }
}

extension TraceOperand {
    /// The actual value of `property` in a stored key-value pair.
    fileprivate init(_ property: TraceProperty, of keyValue: KeyValue.View) {
        switch property {
        case .version: self.init(number: Int(clamping: keyValue.version))
        case .createRevision: self.init(number: Int(clamping: keyValue.createRevision.rawValue))
        case .modRevision: self.init(number: Int(clamping: keyValue.modRevision.rawValue))
        case .value: self.init(keyValue.value)
        case .lease: self.init(number: Int(clamping: keyValue.lease.rawValue))
        }
    }

    /// The value that a comparison expects. If the client supplied it for the wrong property (say, a version when
    /// comparing leases), it counts as 0 or an empty value.
    fileprivate init(_ property: TraceProperty, in compare: Compare.View) {
        switch (property, compare.targetUnion) {
        case (.version, .version(let version)): self.init(number: Int(clamping: version))
        case (.createRevision, .createRevision(let revision)), (.modRevision, .modRevision(let revision)):
            self.init(number: Int(clamping: revision.rawValue))
        case (.value, .value(let value)): self.init(value)
        case (.lease, .lease(let lease)): self.init(number: Int(clamping: lease.rawValue))
        default: self.init(number: 0)
        }
    }

    private init(_ value: ByteView) {
        self.init(number: value.count, value: TraceBytes(value, upTo: Store.tracedValueLimit))
    }
}

extension TraceProperty {
    fileprivate init?(_ target: Compare.CompareTarget) {
        switch target {
        case .version: self = .version
        case .create: self = .createRevision
        case .mod: self = .modRevision
        case .value: self = .value
        case .lease: self = .lease
        case .unrecognized: return nil
        }
    }
}

extension TraceRelation {
    fileprivate init?(_ result: Compare.CompareResult) {
        switch result {
        case .equal: self = .equal
        case .greater: self = .greater
        case .less: self = .less
        case .notEqual: self = .notEqual
        case .unrecognized: return nil
        }
    }
}
