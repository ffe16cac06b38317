// FieldChange.swift: a field-by-field diff between two versions of a Kubernetes object.
//
// Kubernetes always writes the whole object, even if it changes one number. Comparing the two trees finds that number:
//
//     spec.replicas 3 → 5
//     spec.nodeName (none) → cp1
//     status.conditions[Available].status False → True
//
// List elements are matched by their `name` or `type` if those are unique, so inserting an element doesn't look like a
// change to all the later ones. Otherwise they're matched by index. The order of named elements sometimes matters, as
// with init containers, so we report a reordering too.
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

    /// How much of each value `description` shows, in Unicode scalars.
    private static let excerptLength = 100
    /// How much of an excerpt comes before the first difference.
    private static let contextLength = 20

    /// The change on one line. Long values are cut down to the part where they start to differ.
    package var description: String {
        let before = old?.oneLine ?? "(none)"
        let after = new?.oneLine ?? "(none)"

        var start = 0
        if max(before.unicodeScalars.count, after.unicodeScalars.count) > Self.excerptLength {
            let commonPrefix = zip(before.unicodeScalars, after.unicodeScalars).prefix { $0 == $1 }
            start = max(0, commonPrefix.count - Self.contextLength)
        }
        return "\(path) \(Self.excerpt(of: before, from: start)) → \(Self.excerpt(of: after, from: start))"
    }

    private static func excerpt(of text: String, from start: Int) -> String {
        let excerpt = String(text.unicodeScalars.dropFirst(start)).clipped(to: excerptLength)
        return start > 0 ? "…" + excerpt : excerpt
    }
}

extension KubernetesObject {
    /// Returns the first `limit` changes and the total count. Ignores `managedFields`, which only records who made
    /// the changes.
    package func changes(since earlier: KubernetesObject, limit: Int) -> (first: [FieldChange], count: Int) {
        var changes: [FieldChange] = []
        var count = 0
        compare(earlier.withoutManagedFields, withoutManagedFields, at: "") { change in
            if count < limit { changes.append(change) }
            count += 1
        }
        return (changes, count)
    }
}

/// An object's member or a list's element.
private struct Child {
    /// The name or index that identifies it in both versions.
    let label: ByteSlice
    let value: JSONValue
}

/// Recursively reports every difference between two values. Nil means that the field is absent in that version.
private func compare(_ old: JSONValue?, _ new: JSONValue?, at path: String, report: (FieldChange) -> Void) {
    // For two objects or two lists, label the children so we can pair them up. Anything else is compared as a whole.
    let before: [Child]
    let after: [Child]
    var isList = false
    switch (old, new) {
    case (.object(let oldMembers)?, .object(let newMembers)?):
        before = oldMembers.map { Child(label: $0.name.exact, value: $0.value) }
        after = newMembers.map { Child(label: $0.name.exact, value: $0.value) }
    case (.array(let oldElements)?, .array(let newElements)?):
        isList = true
        if let oldByName = labeledByName(oldElements), let newByName = labeledByName(newElements) {
            before = oldByName
            after = newByName
            if let change = reordering(from: before.map(\.label), to: after.map(\.label), at: path) { report(change) }
        } else {
            before = labeledByIndex(oldElements)
            after = labeledByIndex(newElements)
        }
    default:
        // Swift considers different Unicode spellings of a string equal, so compare the bytes too.
        let isSame = old == new && old?.string?.exact == new?.string?.exact
        if !isSame { report(FieldChange(path: path, old: old, new: new)) }
        return
    }

    // Visit each label once: first the new version's, in order, and then the ones that were removed.
    let oldValues = valuesByLabel(before)
    let newValues = valuesByLabel(after)
    var visited: Set<ByteSlice> = []
    for label in (after + before).map(\.label) where visited.insert(label).inserted {
        let childPath = extendPath(path, with: label, isList: isList)
        compare(oldValues[label], newValues[label], at: childPath, report: report)
    }
}

/// Appends ".label" to a path, or "[label]" for a list element.
private func extendPath(_ path: String, with label: ByteSlice, isList: Bool) -> String {
    // Every change holds a copy of its path, so we bound the length to keep huge names from multiplying in memory.
    let maxPathBytes = 1_000
    let maxLabelBytes = 320
    guard path.utf8.count <= maxPathBytes else { return path }
    let name = label.count > maxLabelBytes ? label.prefix(maxLabelBytes).printable + "…" : label.printable

    if isList { return "\(path)[\(name)]" }
    return path.isEmpty ? name : "\(path).\(name)"
}

/// If a label is repeated, its last value wins.
private func valuesByLabel(_ children: [Child]) -> [ByteSlice: JSONValue] {
    var values = [ByteSlice: JSONValue](minimumCapacity: children.count)
    for child in children { values[child.label] = child.value }
    return values
}

private func labeledByIndex(_ elements: [JSONValue]) -> [Child] {
    elements.enumerated().map { index, element in Child(label: String(index).exact, value: element) }
}

/// Returns nil unless every element has a unique name or type.
private func labeledByName(_ elements: [JSONValue]) -> [Child]? {
    let names = elements.compactMap { ($0["name"] ?? $0["type"])?.string?.exact }
    guard Set(names).count == elements.count else { return nil }
    return zip(names, elements).map { name, element in Child(label: name, value: element) }
}

/// Returns a change if the names that appear in both lists are in a different order.
private func reordering(from old: [ByteSlice], to new: [ByteSlice], at path: String) -> FieldChange? {
    let commonNames = Set(old).intersection(new)
    let oldOrder = old.filter(commonNames.contains)
    let newOrder = new.filter(commonNames.contains)
    guard oldOrder != newOrder else { return nil }
    return FieldChange(
        path: path + " (order)",
        old: .array(oldOrder.map { .string($0.lossyText) }),
        new: .array(newOrder.map { .string($0.lossyText) }))
}

extension JSONValue {
    /// A compact form that's safe to print, such as `{name: web, ports: [80]}`.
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
