// MirrorCommand.swift: `make-mirror`, which copies keys to another cluster and then keeps them up to date.
//
//     1. read all keys as they are at revision 100        put them into the other cluster
//     2. watch from revision 101                          apply each revision as one transaction
//
// The watch starts right after the revision that was copied, so no change is missed. It applies each revision
// atomically, so the destination doesn't see half a transaction. The exception is a revision that has more changes
// than `--max-txn-ops`, such as a large range deletion, or that the destination rejects as too large. Those are split.
//
// READ NEXT  CheckCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import Identifiers
internal import TLS

let mirrorCommand = Command(
    "make-mirror", taking: "<destination>", "Makes a mirror at the destination etcd cluster",
    flags: [
        Flag("prefix", .text, "key-value prefix to mirror"),
        Flag("dest-prefix", .text, "destination prefix to mirror a prefix to a different prefix"),
        Flag("no-dest-prefix", "mirror key-values to the root of the destination cluster"),
        Flag("rev", .integer, "copy only the changes from this revision on, and not the existing keys"),
        Flag("max-txn-ops", .integer, initial: "128", "maximum number of operations in a transaction"),
        Flag("dest-cacert", .text, "verify certificates of the destination using this CA bundle"),
        Flag("dest-cert", .text, "identify secure client using this TLS certificate file"),
        Flag("dest-key", .text, "identify secure client using this TLS key file"),
        Flag("dest-user", .text, "username[:password] for the destination"),
        Flag("dest-password", .text, "password for the destination"),
        Flag("dest-insecure-transport", .boolean, initial: "true", "disable transport security for the destination"),
    ], formats: OutputFormat.etcdFormats, example: "etcdctl make-mirror --prefix=/config/ 10.1.0.1:2379"
) { (invocation) throws(CommandFailure) in
    guard invocation.arguments.count == 1 else {
        throw CommandFailure("make-mirror takes one destination argument", .arguments)
    }
    guard !invocation.isOn("no-dest-prefix") || invocation["dest-prefix"].isEmpty else {
        throw CommandFailure(
            "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one", .arguments)
    }
    try Mirror(invocation).run()
}

/// Copies the keys under a prefix from the source cluster to the destination.
private final class Mirror {
    private static let reportIntervalNanoseconds: UInt64 = 30_000_000_000
    private static let keysPerPage: Int64 = 1000
    /// The size of a transaction in the initial copy. It's safely below etcd's default request limit of 1.5 MiB.
    private static let copyBatchBytes = 1 << 20

    private let source: Connection
    private let destination: Connection
    private let prefix: ByteSlice
    /// Replaces `prefix` in every mirrored key.
    private let destinationPrefix: ByteSlice
    private let maxTxnOperations: Int
    /// The number of puts and deletes applied to the destination so far.
    private var mirroredCount = 0
    private let reportTimer = Deadline()

    init(_ invocation: Invocation) throws(CommandFailure) {
        source = try Connection(invocation)

        // Connect to the destination with the source's configuration, overridden by the --dest flags.
        var settings = source.client.settings
        let endpoint = invocation.arguments[0]
        let hasScheme = !ClientSettings.split(endpoint).scheme.isEmpty
        settings.endpoints = [
            hasScheme || invocation.isOn("dest-insecure-transport") ? endpoint : "https://\(endpoint)"
        ]
        // Clear the settings that only apply to the source cluster.
        settings.skipsVerification = false
        settings.serverName = nil
        settings.token = nil
        settings.tls = try TLSFiles(invocation, prefix: "dest-")
        settings.user = try ClientSettings.user(
            invocation["dest-user"], password: invocation.isGiven("dest-password") ? invocation["dest-password"] : nil)
        destination = try Connection(invocation, to: settings, besides: source.client)
        prefix = ShellWords.bytes(invocation["prefix"])
        if invocation.isOn("no-dest-prefix") {
            destinationPrefix = []
        } else {
            destinationPrefix = invocation["dest-prefix"].isEmpty ? prefix : ShellWords.bytes(invocation["dest-prefix"])
        }
        maxTxnOperations = max(1, Int(invocation.integer("max-txn-ops")))
    }

    /// Mirrors keys until a request or the watch fails.
    func run() throws(CommandFailure) {
        scheduleReport()

        // With a --rev above 1 (the revision of an empty store), skip the initial copy and only replay changes.
        let requestedRevision = revision("rev", source.invocation)
        let startRevision = requestedRevision.rawValue > 1 ? requestedRevision : try copyAll().next
        let (key, end) = prefixRange(prefix)
        let responses = Inbox<Result<WatchResponse, GRPCStatus>>(of: source.client)
        source.client.watch(WatchCreateRequest(key: key, rangeEnd: end, startRevision: startRevision)) {
            responses.put($0)
        }
        while true {
            switch responses.next() {
            case .success(let response): try apply(response.events)
            case .failure(let status): throw CommandFailure(status)
            }
        }
    }

    /// Prints the number of copied keys every 30 seconds.
    private func scheduleReport() {
        reportTimer.action = { [unowned self] in
            OutputBuffer.write { $0.line("\(mirroredCount)") }
            scheduleReport()
        }
        source.client.loop.deadlines.arm(reportTimer, after: Self.reportIntervalNanoseconds)
    }

    /// Copies the existing keys page by page, all at the same revision, and returns that revision.
    private func copyAll() throws(CommandFailure) -> Revision {
        let (start, end) = prefixRange(prefix)
        var request = RangeRequest(key: start, rangeEnd: end, limit: Self.keysPerPage)
        while true {
            let reply = try readPage(&request)

            // Pin the later pages to the first page's revision, so the copy is consistent despite concurrent writes.
            if request.revision == .zero { request.revision = reply.header?.revision ?? .zero }
            let changes = reply.kvs.map { Change(key: destinationKey($0.key), value: $0.value) }
            try write(changes, maxBatchBytes: Self.copyBatchBytes)
            guard reply.more, let last = reply.kvs.last else { return request.revision }
            // Appending a zero byte gives the smallest key after the last one we read.
            request.key = ByteSlice(last.key.array + [0])
        }
    }

    /// Reads a page from the source. A thousand large values can be too much for one response or for the timeout, so if
    /// that may be why it failed, we lower the request's limit and try again.
    private func readPage(_ request: inout RangeRequest) throws(CommandFailure) -> RangeResponse {
        while true {
            do throws(GRPCStatus) {
                return try source.client.call(request)
            } catch {
                let mayBeTooLarge = error.code == .resourceExhausted || error.code == .deadlineExceeded
                guard mayBeTooLarge, request.limit >= 10 else { throw CommandFailure(error) }
                request.limit /= 10
            }
        }
    }

    /// Replays watch events on the destination, grouped by revision.
    private func apply(_ events: [Event]) throws(CommandFailure) {
        var changes: [Change] = []
        var revision = Revision.zero
        for event in events {
            guard let entry = event.kv else { continue }
            if entry.modRevision != revision {
                try write(revision: changes)
                changes = []
            }
            revision = entry.modRevision
            changes.append(Change(key: destinationKey(entry.key), value: event.type == .delete ? nil : entry.value))
        }
        try write(revision: changes)
    }

    private func destinationKey(_ key: ByteSlice) -> ByteSlice {
        ByteSlice(destinationPrefix.array + key.array.dropFirst(prefix.count))
    }

    /// Applies the changes of one source revision, in a single transaction if possible.
    private func write(revision changes: [Change]) throws(CommandFailure) {
        // A revision can both delete and put a key, but the destination would reject a transaction that does. Using two
        // would expose a state that never existed at the source, so we only send each key's last change.
        var seenKeys = Set<ByteSlice>()
        let lastChanges = changes.reversed().filter { seenKeys.insert($0.key).inserted }
        try write(Array(lastChanges.reversed()), maxBatchBytes: .max)
    }

    /// Applies changes in order, in batches of at most `maxTxnOperations` and `maxBatchBytes`. A change that's larger
    /// than that gets a batch of its own.
    private func write(_ changes: [Change], maxBatchBytes: Int) throws(CommandFailure) {
        var batch: [Change] = []
        var batchBytes = 0
        for change in changes {
            if batch.count == maxTxnOperations || batchBytes + change.byteCount > maxBatchBytes {
                try write(batch: batch[...])
                batch = []
                batchBytes = 0
            }
            batch.append(change)
            batchBytes += change.byteCount
        }
        try write(batch: batch[...])
    }

    /// Applies a batch in one request. We can't ask the destination for its limits, so if it rejects the request as too
    /// large, we send the two halves instead.
    private func write(batch: ArraySlice<Change>) throws(CommandFailure) {
        guard let first = batch.first else { return }
        do throws(GRPCStatus) {
            try send(batch)
            mirroredCount += batch.count
        } catch {
            guard error.isAboutRequestSize else { throw CommandFailure(error) }
            guard batch.count > 1 else {
                throw CommandFailure(
                    "cannot mirror the key \(first.key), which has \(first.byteCount) bytes with its value: "
                        + error.message,
                    hint: "Raise --max-request-bytes on the destination's members, and run make-mirror again.")
            }
            try write(batch: batch.prefix(batch.count / 2))
            try write(batch: batch.dropFirst(batch.count / 2))
        }
    }

    private func send(_ batch: ArraySlice<Change>) throws(GRPCStatus) {
        do {
            _ = try destination.client.call(TxnRequest(success: batch.map(\.operation)))
        } catch {
            // A transaction adds a few bytes, so a value that just fit in a put at the source needs a plain put too.
            guard error.isAboutRequestSize, batch.count == 1, let change = batch.first, let value = change.value else {
                throw error
            }
            _ = try destination.client.call(PutRequest(key: change.key, value: value))
        }
    }
}

/// A put or delete of one key at the destination.
private struct Change {
    let key: ByteSlice
    /// Nil for a delete.
    let value: ByteSlice?

    var byteCount: Int { key.count + (value?.count ?? 0) }

    var operation: RequestOp {
        guard let value else { return RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key))) }
        return RequestOp(request: .requestPut(PutRequest(key: key, value: value)))
    }
}

extension GRPCStatus {
    /// Whether a request was too large for the server or, before that, for gRPC, whose error has no code of its own.
    fileprivate var isAboutRequestSize: Bool {
        if apiError == .requestTooLarge || apiError == .tooManyOperations { return true }
        return code == .resourceExhausted && message.contains("larger than max")
    }
}
