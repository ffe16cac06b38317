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
internal import ToolConnection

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

/// The pause between progress requests while we replay a deleted key's history.
private let progressPollNanoseconds: UInt64 = 100_000_000
/// How many progress notifications without any events it takes to conclude that there are none.
private let maxProgressPolls = 5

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
///
/// A watch from an early revision replays past events, but we have to know when to stop. If the key exists, we stop at
/// its latest revision. If it was deleted, we request a progress notification, which the member sends once the watch
/// has caught up. Before 3.5.8, though, etcd sends it immediately. So we watch again from the last event we received,
/// until nothing new turns up:
///
///     watch from 1    events 2, 3    progress       Is 3 the last one?
///     watch from 3    events 3, 5    progress       No. Is it 5?
///     watch from 5    event 5        progress       Yes.
private func allEvents(
    of key: ByteSlice, _ connection: Connection
) throws(CommandFailure) -> (compacted: Revision, events: [Event]) {
    let current = try connection.call(RangeRequest(key: key))
    let newest = current.kvs.first?.modRevision
    var compacted = Revision.zero
    var start: Revision = 1
    var events: [Event] = []
    while true {
        if let newest, start > newest { break }
        let (oldest, replayed) = try replayEvents(key, from: start, current, connection.client)
        if let oldest {
            // Watch again from the oldest revision that still exists.
            compacted = oldest
            start = oldest
            events = []
            continue
        }

        // Each repeated watch begins with the last event we already have, so skip that one. We're done once a watch
        // finds nothing newer or reaches the key's current version.
        let startsWithDuplicate = replayed.first?.kv?.modRevision == events.last?.kv?.modRevision
        events += replayed.dropFirst(startsWithDuplicate ? 1 : 0)
        guard let last = replayed.last?.kv?.modRevision, last != start, last != newest else { break }
        start = last
    }
    return (compacted, events)
}

/// Collects events from `start` until the watch reaches the key's current version or reports that it has caught up. If
/// `start` has been compacted, it returns the oldest available revision instead.
private func replayEvents(
    _ key: ByteSlice, from start: Revision, _ current: RangeResponse, _ client: EtcdCaller
) throws(CommandFailure) -> (oldest: Revision?, events: [Event]) {
    let responses = Inbox<Result<WatchResponse, GRPCStatus>>(of: client)
    let watcher = client.watch(WatchCreateRequest(key: key, startRevision: start)) { responses.put($0) }
    let progressTimer = Deadline()
    progressTimer.action = {
        // etcd doesn't create watchers while it's reading past events. So we wait for a throwaway watcher to be
        // created, which means any such read has finished, and only then request progress.
        var probe: Watcher?
        probe = client.watch(WatchCreateRequest(key: key)) { _ in
            probe?.cancel()
            watcher.requestProgress()
            client.loop.deadlines.arm(progressTimer, after: progressPollNanoseconds)
        }
    }

    // We only need progress notifications for a deleted key. Otherwise its current revision tells us when to stop.
    if current.kvs.isEmpty { client.loop.deadlines.arm(progressTimer, after: 0) }
    defer {
        client.loop.deadlines.cancel(progressTimer)
        watcher.cancel()
    }
    var events: [Event] = []
    var notifications = 0
    while true {
        switch responses.next() {
        case .failure(let status):
            guard let oldest = watcher.lastResponse?.compactRevision, oldest > .zero else {
                throw CommandFailure(status)
            }
            return (oldest, [])
        case .success(let response) where !response.events.isEmpty:
            events += response.events
            guard let newest = current.kvs.first?.modRevision, let last = events.last?.kv?.modRevision else { continue }
            if last >= newest { return (nil, events) }
        case .success(let response):
            // A follower may not have the latest revision yet.
            let isCurrent = (response.header?.revision ?? .zero) >= (current.header?.revision ?? .zero)
            guard !response.created, isCurrent else { continue }
            notifications += 1
            // etcd may take 0.1 seconds to start replaying, so poll several times before concluding there are no
            // events.
            if !events.isEmpty || notifications == maxProgressPolls { return (nil, events) }
        }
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
