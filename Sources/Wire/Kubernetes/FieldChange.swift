// FieldChange.swift: what differs between two versions of an object.
//
// Kubernetes always writes the whole object, even if it changes one number. Comparing the two trees finds that number:
//
//     spec.replicas 3 → 5
//     spec.nodeName (none) → cp1
//     status.conditions[Available].status False → True
//
// Elements of a list are matched by their `name` or `type` if each has its own, so that a new first element does not
// look like a change of all others. Otherwise they are matched by position. The order of named elements matters
// sometimes, as with init containers, so a new order is a change, too.
//
// READ NEXT  KubectlYAML.swift

internal import Bytes
package import JSON

package struct FieldChange: Sendable, CustomStringConvertible {
    /// Such as `spec.containers[web].image`.
    package let path: String
    /// Nil if the field is new.
    package let old: JSONValue?
    /// Nil if the field was removed.
    package let new: JSONValue?

    /// One line. Of long values it has only the part where they begin to differ.
    package var description: String {
        let before = old?.oneLine ?? "(none)"
        let after = new?.oneLine ?? "(none)"
        let limit = 100
        let shared = zip(before.unicodeScalars, after.unicodeScalars).prefix { $0 == $1 }.count
        let skipped = max(before.unicodeScalars.count, after.unicodeScalars.count) > limit ? max(0, shared - 20) : 0
        func excerpt(_ text: String) -> String {
            let rest = text.unicodeScalars.dropFirst(skipped)
            return (skipped > 0 ? "…" : "") + String(rest.prefix(limit)) + (rest.count > limit ? "…" : "")
        }
        return "\(path) \(excerpt(before)) → \(excerpt(after))"
    }
}

extension KubernetesObject {
    /// The first `limit` changes. Leaves out `managedFields`, which only records who made these changes.
    package func changes(since earlier: KubernetesObject, limit: Int) -> (first: [FieldChange], count: Int) {
        var first = [FieldChange]()
        var count = 0
        compare(earlier.withoutWriters, withoutWriters, at: "") { change in
            if count < limit { first.append(change) }
            count += 1
        }
        return (first, count)
    }
}

private typealias Children = [(label: ByteSlice, value: JSONValue)]

private func compare(_ old: JSONValue?, _ new: JSONValue?, at path: String, report: (FieldChange) -> Void) {
    let before: Children
    let after: Children
    var isList = false
    switch (old, new) {
    case (.object(let first)?, .object(let second)?):
        before = first.map { ($0.name.exact, $0.value) }
        after = second.map { ($0.name.exact, $0.value) }
    case (.array(let first)?, .array(let second)?):
        isList = true
        if let one = named(first), let other = named(second) {
            before = one
            after = other
            if let change = reordering(from: one.map(\.label), to: other.map(\.label), at: path) { report(change) }
        } else {
            (before, after) = (numbered(first), numbered(second))
        }
    default:
        let isSame = old == new && old?.string?.exact == new?.string?.exact
        if !isSame { report(FieldChange(path: path, old: old, new: new)) }
        return
    }
    let olds = Dictionary(before) { $1 }
    let news = Dictionary(after) { $1 }
    var seen: Set<ByteSlice> = []
    for label in (after + before).map(\.label) where seen.insert(label).inserted {
        // Each change has a copy of its path, so a long name is shortened.
        let name = label.count > 320 ? label.prefix(320).printable + "…" : label.printable
        let step = isList ? "[\(name)]" : path.isEmpty ? name : ".\(name)"
        compare(olds[label], news[label], at: path.utf8.count > 1_000 ? path : path + step, report: report)
    }
}

private func numbered(_ elements: [JSONValue]) -> Children { elements.enumerated().map { ("\($0)".exact, $1) } }

/// Nil unless each element has a name of its own.
private func named(_ elements: [JSONValue]) -> Children? {
    let names = elements.compactMap { ($0["name"] ?? $0["type"])?.string?.exact }
    return Set(names).count == elements.count ? Array(zip(names, elements)) : nil
}

private func reordering(from old: [ByteSlice], to new: [ByteSlice], at path: String) -> FieldChange? {
    let kept = Set(old).intersection(new)
    let orders = [old, new].map { $0.filter(kept.contains) }
    guard orders[0] != orders[1] else { return nil }
    let lists = orders.map { JSONValue.array($0.map { .string($0.lossyText) }) }
    return FieldChange(path: path + " (order)", old: lists[0], new: lists[1])
}

extension JSONValue {
    /// Such as `{name: web, ports: [80]}`.
    package var oneLine: String {
        switch self {
        case .null: "null"
        case .bool(let value): "\(value)"
        case .number(let text): text
        case .string(let text): text.isEmpty ? "\"\"" : text.exact.printable
        case .array(let elements): "[" + elements.map(\.oneLine).joined(separator: ", ") + "]"
        case .object(let members):
            "{" + members.map { "\($0.name.exact.printable): \($0.value.oneLine)" }.joined(separator: ", ") + "}"
        }
    }
}
