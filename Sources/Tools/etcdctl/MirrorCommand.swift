// MirrorCommand.swift: `make-mirror`, which copies keys to another cluster and then keeps them up to date.
//
//     1. read all keys as they are at revision 100        put them into the other cluster
//     2. watch from revision 101                          apply each revision as one transaction
//
// The watch starts right after the revision that was copied, so no change is missed. It applies each revision
// atomically, so the destination doesn't see half a transaction. The exception is a revision with more changes than
// `--max-txn-ops`, such as a large range deletion, which has to be split.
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
internal import ToolConnection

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
            let reply = try source.call(request)

            // Pin the later pages to the first page's revision, so the copy is consistent despite concurrent writes.
            if request.revision == .zero { request.revision = reply.header?.revision ?? .zero }
            try write(reply.kvs.map { .requestPut(PutRequest(key: destinationKey($0.key), value: $0.value)) })
            guard reply.more, let last = reply.kvs.last else { return request.revision }
            // Appending a zero byte gives the smallest key after the last one we read.
            request.key = ByteSlice(last.key.array + [0])
        }
    }

    /// Replays watch events on the destination, grouped by revision.
    private func apply(_ events: [Event]) throws(CommandFailure) {
        var operations: [RequestOp.Request] = []
        var revision = Revision.zero
        for event in events {
            guard let entry = event.kv else { continue }
            if entry.modRevision != revision {
                try write(operations)
                operations = []
            }
            revision = entry.modRevision
            operations.append(
                event.type == .delete
                    ? .requestDeleteRange(DeleteRangeRequest(key: destinationKey(entry.key)))
                    : .requestPut(PutRequest(key: destinationKey(entry.key), value: entry.value)))
        }
        try write(operations)
    }

    private func destinationKey(_ key: ByteSlice) -> ByteSlice {
        ByteSlice(destinationPrefix.array + key.array.dropFirst(prefix.count))
    }

    /// Applies operations to the destination, in transactions of at most `maxTxnOperations` each.
    private func write(_ operations: [RequestOp.Request]) throws(CommandFailure) {
        for first in stride(from: 0, to: operations.count, by: maxTxnOperations) {
            let batch = operations[first..<min(first + maxTxnOperations, operations.count)]
            try destination.call(TxnRequest(success: batch.map { RequestOp(request: $0) }))
        }
        mirroredCount += operations.count
    }
}
