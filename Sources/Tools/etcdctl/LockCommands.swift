// LockCommands.swift: `lock` and `elect`, which give shell scripts distributed locks and leader election.
//
// Both use a queue of keys under a shared prefix (EtcdAPI/LockQueue.swift). Each candidate creates a key, and the one
// with the oldest key holds the lock or is the leader. Every other candidate watches the key just ahead of its own. The
// keys are attached to leases, so a candidate that crashes leaves the queue when its lease expires.
//
// READ NEXT  ClusterCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import Identifiers
internal import Protobuf

let lockCommands = [
    Command(
        "lock", taking: "<lockname> [exec-command arg1 arg2 ...]", "Acquires a named lock",
        flags: [
            Flag("ttl", .integer, initial: "10", "seconds until the lock is released if etcdctl crashes")
        ],
        example: "etcdctl lock nightly-backup -- ./backup.sh",
        details: "Without an exec-command, the lock is held until etcdctl is interrupted.", run: lock),
    Command(
        "elect", taking: "<election-name> [proposal]", "Observes and participates in leader election",
        flags: [Flag("listen", short: "l", "observation mode")], example: "etcdctl elect scheduler node-1", run: elect),
]

/// Acquires the lock and holds it while the given program runs, or until interrupted if there's no program.
private func lock(_ invocation: Invocation) throws(CommandFailure) {
    guard !invocation.arguments.isEmpty else {
        throw CommandFailure("lock takes a lock name argument and an optional command to execute", .arguments)
    }
    let candidate = try Candidate(try Connection(invocation), ttl: invocation.integer("ttl"))
    let revision = try candidate.acquire(invocation.bytes(0))
    let program = Array(invocation.arguments.dropFirst())
    guard !program.isEmpty else { return try candidate.hold() }
    try candidate.hold(
        while: program, ["ETCD_LOCK_KEY": candidate.key.lossyText, "ETCD_LOCK_REV": "\(revision)"])
}

/// How long a crashed candidate can keep its place in an election.
private let electionTTLSeconds: Int64 = 60

/// Campaigns with a proposal and stays the leader until interrupted. With --listen, it only observes the election.
private func elect(_ invocation: Invocation) throws(CommandFailure) {
    guard (1...2).contains(invocation.arguments.count) else {
        throw CommandFailure("elect takes one election name argument and an optional proposal argument", .arguments)
    }
    if invocation.isOn("listen") {
        if invocation.arguments.count == 2 {
            invocation.warnThatGoRejects("a proposal together with --listen", instead: "Leave it out")
        }
        return try observe(try Connection(invocation), invocation.bytes(0))
    }
    guard invocation.arguments.count == 2 else {
        throw CommandFailure("no proposal argument but -l not set", .arguments)
    }
    let candidate = try Candidate(try Connection(invocation), ttl: electionTTLSeconds)
    _ = try candidate.acquire(invocation.bytes(0), value: invocation.bytes(1))
    try candidate.hold()
}

/// Prints each leader until the command is interrupted.
private func observe(_ connection: Connection, _ name: ByteSlice) throws(CommandFailure) {
    let client = connection.client

    // Responses and signals share one queue, where nil stands for a signal.
    let replies = Inbox<Result<ByteSlice, GRPCStatus>?>(of: client)
    let signals = [Signal.interrupt, .terminate].map { SignalWatch($0, on: client.loop) { replies.put(nil) } }
    defer { withExtendedLifetime(signals) {} }
    client.stream("/v3electionpb.Election/Observe", LeaderRequest(name: name)) {
        replies.put(.success(ByteSlice(copying: $0)))
    } ended: {
        replies.put(.failure($0))
    }
    while true {
        switch replies.next() {
        case .success(let message):
            guard let leader = try? LeaderResponse(decoding: message), let entry = leader.kv else { continue }
            connection.show(RangeResponse(header: leader.header, kvs: [entry], count: 1))
        case .failure(let status): throw CommandFailure(status)
        case nil: return
        }
    }
}

extension Connection {
    fileprivate func show(_ reply: RangeResponse) {
        let style = KeyStyle(invocation)
        invocation.show(reply, reply.header) {
            $0.fields(of: reply)
        } simple: {
            style.write(reply, to: &$0)
        }
    }
}

/// A contender for a lock or an election, which keeps its lease alive while it waits and while it holds the lock.
private final class Candidate {
    /// What a candidate may wait for. All events are in one queue, so a signal that arrives early is not missed.
    private enum Event {
        /// The process received SIGINT or SIGTERM.
        case signal
        case leaseLost(GRPCStatus)
        /// The key before this candidate's key was deleted. With an error, the watch of that key has failed.
        case predecessorWatchEnded(GRPCStatus?)
        case programEnded(code: Int32)
    }

    let connection: Connection
    private let lease: LeaseID
    /// Our key in the queue, set by `acquire`.
    private(set) var key = ByteSlice()
    private let events: Inbox<Event>
    /// Renews the lease in the background.
    private var keeper: LeaseKeeper?
    private var signals: [SignalWatch] = []
    private var isInterrupted = false

    init(_ connection: Connection, ttl: Int64) throws(CommandFailure) {
        self.connection = connection

        // Count the TTL from when we send the request. The server starts counting later, so our estimate of the expiry
        // errs on the safe side.
        let requestTime = connection.client.loop.now
        let granted = try connection.call(LeaseGrantRequest(ttl: ttl))
        lease = granted.id
        events = Inbox(of: connection.client)
        let ttlNanoseconds = UInt64(max(0, granted.ttl)) * 1_000_000_000
        let expiry = requestTime + ttlNanoseconds
        keeper = connection.client.keepAlive(lease, until: expiry) { [events] in
            if case .failure(let status) = $0 { events.put(.leaseLost(status)) }
        }
        for signal in [Signal.interrupt, .terminate] {
            signals.append(
                SignalWatch(signal, on: connection.client.loop) { [unowned self] in
                    isInterrupted = true
                    events.put(.signal)
                })
        }
    }

    /// Waits for the lock. Returns the revision at which it was acquired.
    func acquire(_ name: ByteSlice, value: ByteSlice = []) throws(CommandFailure) -> Revision {
        // However we fail, leave the queue, or our key would block everyone behind it until the lease expires. That
        // includes a timeout while joining, since the key may have been created anyway.
        do throws(CommandFailure) { return try joinAndWait(name, value: value) } catch {
            release()
            throw error
        }
    }

    private func joinAndWait(_ name: ByteSlice, value: ByteSlice) throws(CommandFailure) -> Revision {
        var queueKey = LeaderKey(in: name, of: lease)
        queueKey.joined(try connection.call(queueKey.join(value)))
        key = queueKey.key
        let revision = try waitUntilFirst(queueKey)
        try stopIfInterrupted()

        // Print the key, unless `lock` is about to run a program, which gets it in an environment variable instead.
        if connection.invocation.arguments.count == 1 || connection.invocation.command?.name == "elect" {
            let stored = try connection.call(RangeRequest(key: key))
            guard stored.kvs.first?.createRevision == queueKey.rev else { throw deletedKeyFailure }
            connection.show(stored)
        }
        return revision
    }

    /// Blocks until our key is the oldest in the queue, and returns a revision at which it was.
    private func waitUntilFirst(_ queueKey: LeaderKey) throws(CommandFailure) -> Revision {
        while true {
            let reply = try connection.call(queueKey.checkPosition)
            let revision = reply.header?.revision ?? .zero
            switch QueuePosition(reply) {
            case .first: return revision
            case .gone: throw deletedKeyFailure
            case .behind(let predecessor): try waitForDeletion(of: predecessor.key, after: revision)
            }
        }
    }

    /// The error for a candidate that has lost its key.
    private var deletedKeyFailure: CommandFailure {
        CommandFailure(
            "the key \(key.lossyText) was deleted while the command waited for its turn, for example because its "
                + "lease expired. Run the command again")
    }

    /// Blocks until `key` may have been deleted. Throws on a signal, a lost lease or a failed watch.
    private func waitForDeletion(of key: ByteSlice, after revision: Revision) throws(CommandFailure) {
        let request = WatchCreateRequest(key: key, startRevision: revision.next)
        let watcher = connection.client.watch(request) { [events] result in
            switch result {
            case .success(let response):
                if response.events.contains(where: { $0.type == .delete }) { events.put(.predecessorWatchEnded(nil)) }
            // After a compaction we may have missed the deletion, so let the caller check the queue again.
            case .failure(let status): events.put(.predecessorWatchEnded(status.apiError == .compacted ? nil : status))
            }
        }
        defer { watcher.cancel() }
        switch events.next() {
        case .predecessorWatchEnded(nil), .programEnded: return
        case .signal: try stopIfInterrupted()
        case .predecessorWatchEnded(let status?), .leaseLost(let status): throw CommandFailure(status)
        }
    }

    private func stopIfInterrupted() throws(CommandFailure) {
        if isInterrupted { throw CommandFailure(APIError.contextCanceled.text) }
    }

    /// Keeps the lock until the command is interrupted.
    func hold() throws(CommandFailure) {
        while true {
            switch events.next() {
            case .signal: return release()
            case .leaseLost(let status): throw CommandFailure(Self.lockLostMessage(status))
            case .predecessorWatchEnded, .programEnded: continue
            }
        }
    }

    /// Runs a program while the lease is renewed, and releases the lock when it ends.
    func hold(while program: [String], _ variables: [String: String]) throws(CommandFailure) {
        defer { release() }
        let process = try startProgram(program, variables)
        connection.client.loop.offload({ ChildProcess.wait(for: process) }) { [events] in
            events.put(.programEnded(code: $0))
        }
        var hasLock = true
        while true {
            switch events.next() {
            case .programEnded(let code):
                // If we lost the lock, fail even if the program succeeded: it may have overlapped with the next holder.
                guard code != 0 || !hasLock else { return }
                throw CommandFailure(code == 0 ? "" : "exit status \(code)", exitCode: code == 0 ? 1 : code)
            case .leaseLost(let status):
                hasLock = false
                StandardStream.error.write("Error: \(Self.lockLostMessage(status)). The command is still running.\n")
            // Ctrl-C also reaches the program, which decides how to end.
            case .signal, .predecessorWatchEnded: continue
            }
        }
    }

    private static func lockLostMessage(_ status: GRPCStatus) -> String {
        "the lock was lost, because its lease could not be renewed (\(status.message))"
    }

    /// Revokes the lease, which deletes our key and wakes the next candidate.
    private func release() {
        keeper?.cancel()
        // If this fails, the key is deleted when the lease expires.
        _ = try? connection.call(LeaseRevokeRequest(id: lease))
    }
}
