// ReadableValues.swift: values for people, in `get -w yaml` and `history`.
//
// Plain `get` prints the bytes of a value, as etcd's does. Those of Kubernetes are mostly protobuf, which a terminal cannot
// show and may even take for commands. The functions here decode them, and escape what is not text.
//
// READ NEXT  LeaseCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import GoText
internal import JSON
internal import Kubernetes

extension Printout {
    /// As kubectl does, it prints a `List` for a range, even if that has only one key.
    mutating func yaml(of entries: [KeyValue], isRange: Bool, hasValues: Bool) {
        let trees = entries.lazy.map { hasValues ? tree(of: $0) : .object([.init("key", .string($0.key.printable))]) }
        guard isRange else {
            for tree in trees { bytes.append(KubectlYAML.text(of: tree)) }
            return
        }
        line("apiVersion: v1\nitems:" + (entries.isEmpty ? " []" : ""))
        for tree in trees { bytes.append(KubectlYAML.text(of: .array([tree]))) }
        line("kind: List\nmetadata:\n  resourceVersion: \"\"")
    }
}

private func tree(of entry: KeyValue) -> JSONValue {
    let content: JSONValue.Member
    switch StoredValue(entry.value) {
    case .object(let object): return object.shown(at: entry.modRevision)
    case .encrypted(let value):
        content = .init(
            "encrypted",
            .object([.init("provider", .string(value.provider)), .init("keyName", .string(value.keyName))]))
    case .other:
        let text = entry.value.view.starts(with: "k8s\0") ? nil : entry.value.utf8Text
        content =
            text.map { .init("value", .string($0)) }
            ?? .init("bytes", .string(String(GoText.quoted(entry.value.view).dropFirst().dropLast())))
    }
    return .object([.init("key", .string(entry.key.printable)), content])
}

/// What `history` prints after the verb of a revision: the rest of that line, and the lines below it.
func differences(from old: ByteSlice?, to new: ByteSlice) -> String {
    switch StoredValue(new) {
    case .encrypted(let value): return "\n    \(value.summary)\n"
    case .other: return "\n" + changedLines(from: old, to: new)
    case .object(let object):
        guard let earlier = old.flatMap({ StoredValue($0).object }) else {
            let yaml = KubectlYAML.text(of: object.withoutWriters)
            return "  \(object.summary)\n"
                + yaml.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map { "    \($0)\n" }
                .joined()
        }
        let changes = object.changes(since: earlier).map { "    \($0)\n" }
        return "  \(object.summary)\n"
            + (changes.isEmpty ? "    no change other than in managedFields\n" : changes.joined())
    }
}

/// The whole value if it is short or new, otherwise only the lines that were removed and added.
private func changedLines(from old: ByteSlice?, to new: ByteSlice) -> String {
    guard let old, lines(new).count > 1 else { return lines(new).map { "    \($0)\n" }.joined() }
    return lines(new).difference(from: lines(old)).map { change in
        switch change {
        case .remove(_, let line, _): "  - \(line)\n"
        case .insert(_, let line, _): "  + \(line)\n"
        }
    }.joined()
}

/// A value that is not text is one line.
private func lines(_ value: ByteSlice) -> [String] {
    guard value.utf8Text != nil, value.view.firstIndex(of: 0) == nil else { return [value.printable] }
    return value.array.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map {
        ByteSlice(Array($0)).printable
    }
}
