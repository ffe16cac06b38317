// HistoryCommands.swift: commands that explore the keys and their history, and restore deleted keys.
//
// etcd keeps every key's old versions until a compaction removes them, so we can show how a key changed or bring it
// back. These commands are our own additions to etcdctl:
//
//     history color                  all versions of a key since the last compaction, with the differences
//     undelete /config/ --rev=100    restores the keys that existed at revision 100 and do not exist now
//     tree /config/                  the keys as a tree of directories
//     top                            which keys are written most, live
//
// READ NEXT  ReadableValues.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import Identifiers
internal import Kubernetes

let historyCommands = [
    Command(
        "history", taking: "<key>", "Shows every version of a key that still exists", formats: [.simple],
        example: "etcdctl history color", run: history),
    Command(
        "undelete", taking: "<prefix>", "Restores deleted keys from an earlier revision",
        flags: [
            Flag("rev", .integer, "a revision at which the keys still existed"),
            Flag("dry-run", "only print the keys that would be restored"),
        ], formats: [.simple], example: "etcdctl undelete /config/ --rev=100", run: undelete),
    Command(
        "tree", taking: "[prefix]", "Shows the keys as a tree of directories",
        flags: [Flag("depth", .integer, initial: "3", "how many levels to show, at most 100")], formats: [.simple],
        example: "etcdctl tree /config/", run: tree),
    Command(
        "top", taking: "[prefix]", "Shows which keys are written most, every second",
        flags: [
            Flag("depth", .integer, initial: "2", "how many path segments to group keys by"),
            Flag("count", .integer, "exit after this many seconds (0: never)"),
        ], formats: [.simple], example: "etcdctl top /registry/", run: top),
]

// MARK: - history

/// Prints each surviving version of a key, oldest first, as a diff against the one before.
private func history(_ invocation: Invocation) throws(CommandFailure) {
    let key = ShellWords.bytes(try name(invocation, "history command needs a key as its argument"))
    let connection = try Connection(invocation)
    let (compacted, events) = try allEvents(of: key, connection)
    // Start with the version that existed at the last compaction, unless the events already include it.
    var baseline = compacted > .zero ? try connection.call(RangeRequest(key: key, revision: compacted)).kvs.first : nil
    if baseline?.modRevision == events.first?.kv?.modRevision { baseline = nil }
    guard baseline != nil || !events.isEmpty else {
        throw CommandFailure("the key has no history since the last compaction")
    }
    if let baseline {
        let text = differences(from: nil, to: baseline.value)
        OutputBuffer.write { $0.bytes.append("revision \(baseline.modRevision)  put" + text) }
    }
    var previousValue = baseline?.value
    for event in events {
        let value = event.type == .delete ? nil : event.kv?.value

        // A key's version restarts at 1 whenever it's created.
        let putVerb = event.kv?.version == 1 ? "created" : "changed"
        let verb = value == nil ? "deleted" : putVerb
        let text = value.map { differences(from: previousValue, to: $0) } ?? "\n"
        OutputBuffer.write { $0.bytes.append("revision \(event.kv?.modRevision ?? .zero)  \(verb)" + text) }
        previousValue = value
    }
}

/// Returns a key's events since the last compaction, and that compaction's revision (zero if there was none).
private func allEvents(
    of key: ByteSlice, _ connection: Connection
) throws(CommandFailure) -> (compacted: Revision, events: [Event]) {
    // If the key exists, we know the revision of its last change.
    let current = try connection.call(RangeRequest(key: key))
    let end = current.kvs.first.map { ReplayEnd.change(at: $0.modRevision) } ?? .revision(current.header?.revision ?? 1)

    // Start at the first revision. If that has been compacted, start over from the oldest one that still exists.
    var compacted = Revision.zero
    while true {
        var events: [Event] = []
        let request = WatchCreateRequest(key: key, startRevision: max(1, compacted))
        do {
            let compaction = try connection.client.replay(request, through: end) { events.append($0) }
            guard let compaction else { return (compacted, events) }
            compacted = compaction
        } catch { throw CommandFailure(error) }
    }
}

// MARK: - undelete

/// Restores the keys that existed at --rev but are missing now. They get their old values, but not their leases.
private func undelete(_ invocation: Invocation) throws(CommandFailure) {
    let prefix = ShellWords.bytes(try name(invocation, "undelete command needs a prefix as its argument"))
    let revision = revision("rev", invocation)
    guard revision > .zero else {
        throw CommandFailure(
            "undelete command needs --rev, a revision at which the keys still existed", .arguments,
            hint: "`etcdctl history KEY` shows when a key was deleted.")
    }
    let connection = try Connection(invocation)
    let (start, end) = prefixRange(prefix)
    let currentKeys = Set(try connection.call(RangeRequest(key: start, rangeEnd: end, keysOnly: true)).kvs.map(\.key))
    let earlierEntries = try connection.call(RangeRequest(key: start, rangeEnd: end, revision: revision)).kvs
    var count = 0
    for entry in earlierEntries where !currentKeys.contains(entry.key) {
        if !invocation.isOn("dry-run") {
            // Use a transaction, so we don't overwrite a key that another client has created in the meantime.
            let isMissing = Compare(result: .equal, target: .version, key: entry.key, targetUnion: .version(0))
            let put = RequestOp(request: .requestPut(PutRequest(key: entry.key, value: entry.value)))
            guard try connection.call(TxnRequest(compare: [isMissing], success: [put])).succeeded else { continue }
        }
        count += 1
        OutputBuffer.write { $0.line(entry.key.printable) }
    }
    StandardStream.error.write("Keys \(invocation.isOn("dry-run") ? "that would be " : "")restored: \(count)\n")
}

// MARK: - tree

private let maxTreeDepth: Int64 = 100

private func tree(_ invocation: Invocation) throws(CommandFailure) {
    let (start, end) = prefixRange(invocation.arguments.isEmpty ? [] : invocation.bytes(0))
    let reply = try Connection(invocation).call(RangeRequest(key: start, rangeEnd: end, keysOnly: true))
    let depth = Int(max(1, min(invocation.integer("depth"), maxTreeDepth)))
    OutputBuffer.write {
        writeDirectory(reply.kvs.map { pathSegments(in: $0.key, depth: depth)[...] }, "", depth, to: &$0)
    }
}

/// Splits a key at its first `depth` slashes.
private func pathSegments(in key: ByteSlice, depth: Int) -> [ArraySlice<UInt8>] {
    key.array.split(separator: UInt8(ascii: "/"), maxSplits: depth, omittingEmptySubsequences: false)
}

/// Prints one directory and, recursively, up to `depth` levels of its contents. Each key is given as its remaining path
/// segments. The keys are sorted, so those in the same subdirectory are adjacent.
private func writeDirectory(
    _ keys: [ArraySlice<ArraySlice<UInt8>>], _ indent: String, _ depth: Int, to output: inout OutputBuffer
) {
    var rest = keys[...]
    while let segment = rest.first?.first {
        let group = rest.prefix { $0.first == segment }
        rest = rest.dropFirst(group.count)

        // A name can be both a key and a directory, as with "a" and "a/b". It's then printed once as each.
        let descendants = group.map { $0.dropFirst() }.filter { !$0.isEmpty }
        let name = ByteSlice(Array(segment)).printable
        if descendants.count < group.count { output.line(indent + name) }
        guard !descendants.isEmpty else { continue }
        output.line("\(indent)\(name)/  (\(descendants.count) \(descendants.count == 1 ? "key" : "keys"))")
        if depth > 1 { writeDirectory(Array(descendants), indent + "    ", depth - 1, to: &output) }
    }
}

// MARK: - top

private let topRefreshNanoseconds: UInt64 = 1_000_000_000
private let maxTopRows = 20

/// Watches a prefix, and prints a table of the last second's writes, grouped by leading path segments.
private func top(_ invocation: Invocation) throws(CommandFailure) {
    let (start, end) = prefixRange(invocation.arguments.isEmpty ? [] : invocation.bytes(0))
    let client = try Connection(invocation).client
    let depth = Int(max(1, min(invocation.integer("depth"), .max - 1)))

    // Watch responses and timer ticks share one queue, where nil stands for a tick.
    let responses = Inbox<Result<WatchResponse, GRPCStatus>?>(of: client)
    client.watch(WatchCreateRequest(key: start, rangeEnd: end)) { responses.put($0) }
    let refreshTimer = Deadline()
    refreshTimer.action = {
        client.loop.deadlines.arm(refreshTimer, after: topRefreshNanoseconds)
        responses.put(nil)
    }
    client.loop.deadlines.arm(refreshTimer, after: topRefreshNanoseconds)
    var groups: [ByteSlice: (writes: Int, bytes: Int)] = [:]
    var secondsLeft = invocation.integer("count")
    while true {
        switch responses.next() {
        case .success(let response)?:
            for event in response.events {
                guard let entry = event.kv else { continue }

                // Group by the first `depth` segments, not counting the empty one before a leading slash.
                let parts = pathSegments(in: entry.key, depth: depth + 1)
                let groupSegments = parts.prefix(depth + (parts[0].isEmpty ? 1 : 0))
                let name = ByteSlice(Array(groupSegments.joined(separator: [UInt8(ascii: "/")])))
                groups[name, default: (0, 0)].writes += 1
                groups[name, default: (0, 0)].bytes += entry.key.count + entry.value.count
            }
        case .failure(let status)?: throw CommandFailure(status)
        case nil:
            // The timer fired. Show the busiest groups first, breaking ties by name.
            let rows = groups.sorted { ($1.value.writes, $0.key) < ($0.value.writes, $1.key) }.prefix(maxTopRows)
            OutputBuffer.write { output in
                // On a terminal, each table replaces the last one.
                if StandardStream.output.isTerminal { output.bytes.append("\u{1B}[H\u{1B}[2J") }
                output.table(
                    ["keys", "writes/s", "bytes/s"],
                    rows.map { [$0.key.printable, "\($0.value.writes)", GoText.size(Int64($0.value.bytes))] })
            }
            groups = [:]

            // With --count=0 the counter goes negative, so the command runs until it's interrupted.
            secondsLeft -= 1
            if secondsLeft == 0 { return }
        }
    }
}
