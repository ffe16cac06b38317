// ReadableValues.swift: human-readable values and diffs for `get -w yaml` and `history`.
//
// Plain `get` prints a value's raw bytes, like the original etcdctl. Kubernetes stores most objects as protobuf, which
// is unreadable in a terminal and may even contain control sequences. The functions here decode those objects, and
// escape any other binary data.
//
// READ NEXT  LeaseCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import GoText
internal import JSON
internal import Kubernetes

extension OutputBuffer {
    /// Prints key-value pairs as YAML. Like kubectl, it wraps a range in a `List`, even if there's only one key. YAML
    /// can be many times larger than the stored value, so the entries are converted and written one at a time.
    static func writeYAML(of entries: [KeyValue], isRange: Bool, hasValues: Bool) {
        if isRange { write { $0.line("apiVersion: v1\nitems:" + (entries.isEmpty ? " []" : "")) } }
        for entry in entries {
            let tree = hasValues ? tree(of: entry) : .object([.init("key", .string(entry.key.printable))])
            write { $0.bytes.append(KubectlYAML.text(of: isRange ? .array([tree]) : tree)) }
        }
        if isRange { write { $0.line("kind: List\nmetadata:\n  resourceVersion: \"\"") } }
    }
}

/// Builds the document to print for an entry: the decoded Kubernetes object, or else the key and a form of its value.
private func tree(of entry: KeyValue) -> JSONValue {
    let content: JSONValue.Member
    switch StoredValue(entry.value) {
    case .object(let object): return object.shown(at: entry.modRevision)
    case .encrypted(let value):
        content = .init(
            "encrypted",
            .object([.init("provider", .string(value.provider)), .init("keyName", .string(value.keyName))]))
    case .other:
        // A value with the Kubernetes protobuf prefix is binary, even if it happens to be valid UTF-8.
        let text = entry.value.view.starts(with: "k8s\0") ? nil : entry.value.utf8Text
        if let text {
            content = .init("value", .string(text))
        } else {
            let escapedBytes = GoText.quoted(entry.value.view).dropFirst().dropLast()
            content = .init("bytes", .string(String(escapedBytes)))
        }
    }
    return .object([.init("key", .string(entry.key.printable)), content])
}

/// The most field changes that `history` lists for one revision of a Kubernetes object.
private let maxListedChanges = 1000

/// Describes how a value changed, or shows all of it if `old` is nil. The result continues the heading line that
/// `history` prints for the revision.
func differences(from old: ByteSlice?, to new: ByteSlice) -> String {
    switch StoredValue(new) {
    case .encrypted(let value): return "\n    \(value.summary)\n"
    case .other: return "\n" + changedLines(from: old, to: new)
    case .object(let object):
        // Show the whole object if there's no earlier version to compare it with. Otherwise list the changed fields.
        guard let earlier = old.flatMap({ StoredValue($0).object }) else {
            let yaml = KubectlYAML.text(of: object.withoutManagedFields).utf8
            let lines = yaml.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).dropLast()
            return "  \(object.summary)\n" + lines.map { "    \(Substring($0))\n" }.joined()
        }
        let (listed, count) = object.changes(since: earlier, limit: maxListedChanges)
        var changes = listed.map(\.description)
        if count == 0 { changes.append("no change other than in managedFields") }
        if count > listed.count { changes.append("and \(count - listed.count) more") }
        return "  \(object.summary)\n" + changes.map { "    \($0)\n" }.joined()
    }
}

/// Formats the removed and added lines, or the whole value if it's new or has only one line.
private func changedLines(from old: ByteSlice?, to new: ByteSlice) -> String {
    func text(_ lines: [ByteSlice], sign: String) -> String {
        lines.reduce(into: "") { $0 += "  \(sign) \($1.printable)\n" }
    }
    let after = lines(new)
    guard let old, after.count > 1 else { return text(after, sign: " ") }
    let difference = LineDifference(from: lines(old), to: after)
    return text(difference.removed, sign: "-") + text(difference.added, sign: "+")
}

/// Splits a value into lines. Binary data counts as a single line.
private func lines(_ value: ByteSlice) -> [ByteSlice] {
    guard value.utf8Text != nil, value.view.firstIndex(of: 0) == nil else { return [value] }
    var lines = [ByteSlice]()
    var rest = value
    while let end = rest.view.firstIndex(of: UInt8(ascii: "\n")) {
        lines.append(rest.prefix(end))
        rest = rest.dropFirst(end + 1)
    }
    return lines + [rest]
}

/// A line diff with bounded cost. Finding a minimal diff takes time and memory quadratic in the number of changes, so
/// beyond about a thousand changes, we report every line from the first change to the last as replaced.
private struct LineDifference {
    private static let maxChanges = 1000

    private(set) var removed: [ByteSlice]
    private(set) var added: [ByteSlice]

    init(from old: [ByteSlice], to new: [ByteSlice]) {
        // Trim the common prefix and suffix. What remains is a correct diff, though maybe not a minimal one.
        let prefixLength = zip(old, new).prefix { $0 == $1 }.count
        let suffixLength = zip(old[prefixLength...].reversed(), new[prefixLength...].reversed()).prefix { $0 == $1 }
            .count
        removed = Array(old[prefixLength...].dropLast(suffixLength))
        added = Array(new[prefixLength...].dropLast(suffixLength))

        // Try to minimize it, within a budget of comparisons: a quadratic term for the changes, and a linear one for
        // scanning the unchanged lines. If the budget runs out, we keep the diff above.
        guard abs(removed.count - added.count) <= Self.maxChanges else { return }
        var comparisonsLeft = Self.maxChanges * Self.maxChanges + 2 * removed.count
        let minimalDiff = added.difference(from: removed) { one, other in
            comparisonsLeft -= 1
            // The search cannot be canceled, but it ends quickly if all remaining lines seem equal.
            return comparisonsLeft < 0 || one == other
        }
        guard comparisonsLeft >= 0 else { return }
        removed = minimalDiff.removals.compactMap { if case .remove(_, let line, _) = $0 { line } else { nil } }
        added = minimalDiff.insertions.compactMap { if case .insert(_, let line, _) = $0 { line } else { nil } }
    }
}
