// MemberSettings.swift: translates the server's flags into options for the member and its storage.
//
// `Settings` follows etcd's flags, where durations are usually in nanoseconds and 0 or a negative number often has a
// special meaning. The member knows nothing about flags, so this file converts the units and fills in the defaults. It
// also supplies what a deterministic member can't get by itself: a clock, random seeds and salted password hashes.
// MemberLoader.swift then sets the options that depend on more than flags, such as `renewalConnections`.
//
// Many limits go through `threshold`, which in production just returns its first argument. The whole-server simulation
// substitutes smaller values, so that a few keys exercise the code written for millions (Thresholds.swift).
//
// READ NEXT  DefaultHost.swift

internal import Apply
internal import Backend
internal import Bcrypt
internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import MVCC
internal import Member
internal import MemberStorage
internal import Membership
internal import Raft
package import ServerSettings
internal import TLS
internal import Watch
internal import Work

private let nanosecondsPerMillisecond: Int64 = 1_000_000

extension Settings {
    /// The data directory: the value of `--data-dir`, or the default.
    package var directory: String { dataDirectory.isEmpty ? name + ".etcd" : dataDirectory }

    /// Describes where the member's files are and how to access them.
    func makeDataDirectory() -> DataDirectory<FileSystem> {
        var walPath = logDirectory
        while walPath.last == "/" { walPath.removeLast() }

        // The size of a write-ahead log (WAL) segment is rounded down to whole pages.
        let pageBytes = 4096
        let segmentPages = threshold(Int(logFileBytes) / pageBytes, atLeast: 1)
        return DataDirectory(
            directory, logDirectory: walPath.isEmpty ? nil : walPath, on: FileSystem(syncs: !skipsSyncs),
            reserving: databaseMappingBytes, segmentBytes: pageBytes * segmentPages)
    }

    /// The address space to reserve for memory-mapping the database. It's twice the quota, but at least 10 GiB (as in
    /// etcd) and at most 1 TiB, which is also what an unlimited quota gets.
    private var databaseMappingBytes: Int {
        let minimum = 10 << 30
        let maximum = 1 << 40
        if quotaBytes < 0 { return maximum }
        return max(minimum, 2 * min(quotaBytes, maximum / 2))
    }

    /// Builds the member's options, with fresh random seeds.
    func makeMemberOptions() -> Member.Options {
        var options = Member.Options()
        configureWorkLimits(&options)
        configureRaft(&options)
        options.raft.seed = Randomness.number()
        options.hashSeeds = HashSeeds(drawing: Randomness.number)
        configureClientLimits(&options)
        configureStorage(&options)
        configureLeases(&options)
        configureMembership(&options)
        configureAuth(&options)
        return options
    }

    /// Limits how much the member does at a time, so that it never blocks the event loop for long.
    private func configureWorkLimits(_ options: inout Member.Options) {
        options.work = WorkLimits { EventLoop.preciseNow }
        options.work.turn = threshold(options.work.turn, atLeast: 20)
        options.work.slice = threshold(options.work.slice, atLeast: 2)
        options.work.history = threshold(options.work.history, atLeast: 10)
        options.work.expensive = threshold(options.work.expensive, atLeast: 3)
    }

    /// Sets up elections and the flow control for replication.
    private func configureRaft(_ options: inout Member.Options) {
        options.tickMilliseconds = Int64(heartbeatMilliseconds)
        options.raft.electionTicks = electionTicks
        options.raft.preVote = preVote
        options.electsEarly = electsEarly
        options.shortensFirstElection = shortensFirstElection
        options.raft.maxMessageBytes = threshold(options.raft.maxMessageBytes, atLeast: 1)
        options.raft.maxApplyingBytes = threshold(options.raft.maxApplyingBytes, atLeast: 1)
        options.raft.maxInflightMessages = threshold(options.raft.maxInflightMessages, atLeast: 2)

        // Allow plenty of unacknowledged data per follower, because an etcd follower queues its acknowledgments behind
        // all the writes that it forwards.
        options.raft.maxInflightBytes = threshold(128 << 20, atLeast: 1 << 20)

        // If every disk hangs, nothing commits. Without this limit, new writes would pile up until memory ran out.
        options.raft.maxUncommittedBytes = threshold(128 << 20, atLeast: 2_000)
    }

    private func configureClientLimits(_ options: inout Member.Options) {
        options.requestLimitBytes = Int(maxRequestBytes)
        options.txnOperations = Int(maxTxnOperations)

        // Long reads, watchers and unread watch events may each use a quarter of the clients' memory budget. The member
        // enforces these limits itself, and divides each one among the connections.
        let quarterOfBudget = clientMemoryBytes / 4
        options.readBytes = threshold(quarterOfBudget, atLeast: 64 << 10)
        options.watches.watcherBytes = quarterOfBudget
        options.watches.totalBytes = threshold(quarterOfBudget, atLeast: 256 << 10)

        // As in etcd, a watcher gets at most ten progress notifications per second.
        let minProgressMilliseconds: Int64 = 100
        options.watches.progressMilliseconds = max(
            minProgressMilliseconds, watchProgressInterval / nanosecondsPerMillisecond)
    }

    /// Sets how much history the member keeps, and when it defragments its data and checks it for corruption.
    private func configureStorage(_ options: inout Member.Options) {
        options.snapshotCount = Int(snapshotCount)
        options.keptEntries = Int(keptEntries)
        options.catchUpBytes = Int(catchUpBytes)

        // A quota of 0 keeps the default, and a negative one means no limit.
        if quotaBytes != 0 { options.quotaBytes = quotaBytes < 0 ? .max : quotaBytes }
        options.quotaCountsPagesInUse = quotaCountsPagesInUse || compactsNearQuota
        switch try? retention() {
        case .everything, nil: break
        case .revisions(let count): options.retention = .revisions(count)
        case .period(let milliseconds): options.retention = .period(milliseconds)
        }

        options.defragmentsAbove = Int(backgroundDefragMegabytes) << 20
        options.defragmentsAtStartAbove = Int(bootstrapDefragMegabytes) << 20
        options.corruptCheckMilliseconds = dataCheckInterval / nanosecondsPerMillisecond
        options.compactionCheckMilliseconds =
            isOn(.compactHashCheck) ? compactionCheckInterval / nanosecondsPerMillisecond : 0
    }

    private func configureLeases(_ options: inout Member.Options) {
        options.checkpointsLeases = isOn(.leaseCheckpoint)
        options.storesLeaseCheckpoints = isOn(.leaseCheckpointPersist)
        options.renewsBeforeApplying = isOn(.fastLeaseKeepAlive)
        options.prefersRevocations = isOn(.priorityRequest)
    }

    private func configureMembership(_ options: inout Member.Options) {
        options.name = name
        options.clientURLs = advertiseClients.map(\.description)
        options.checksReconfiguration = strictReconfigCheck
        options.maxLearners = maxLearners
        options.version = version
        options.downgradeCheckMilliseconds =
            downgradeCheckInterval > 0 ? max(1, downgradeCheckInterval / nanosecondsPerMillisecond) : 0
    }

    private func configureAuth(_ options: inout Member.Options) {
        options.tokenMilliseconds = Int64(tokenSeconds == 0 ? Settings().tokenSeconds : tokenSeconds) * 1000
        let cost = bcryptCost
        options.hashPassword = { ByteSlice(utf8: Bcrypt.hash($0, cost: cost) ?? "") }
    }

    /// Whether the server compacts old revisions by itself as the database nears its quota. v2 API clients have no way
    /// to compact, so we do it for them unless the operator has configured auto-compaction.
    package var compactsNearQuota: Bool {
        guard case .everything? = try? retention() else { return false }
        return hasV2
    }

    /// How long the database batches changes, and how many, before it commits them. A flag of 0 keeps the default.
    var backendLimits: Backend.Limits {
        var limits = Backend.Limits()
        if batchInterval > 0 { limits.intervalMilliseconds = max(1, batchInterval / nanosecondsPerMillisecond) }
        if batchLimit > 0 { limits.changes = batchLimit }
        return limits
    }
}
