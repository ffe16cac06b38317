// WALReplay.swift: rolls a salvaged image forward by replaying entries from the write-ahead log (WAL).
//
// Salvage has no implementation of puts or transactions of its own. It writes the image to a temporary database and
// calls `StateMachine.apply`, just as a member does. Most of this file deals with images that may be wrong.
//
// Uncertainty propagates. If a transaction compares a key that may be wrong, it may take a different branch than it did
// in the cluster, so the keys that it writes become uncertain too. And if we create one revision more or fewer than the
// cluster did, all later revisions are renumbered, which affects every later comparison with a revision:
//
//     the cluster    hole: put a (rev 8)    put b (rev 9)    if b has revision 9, put b=2      succeeds
//     the replay                            put b (rev 8)    if b has revision 9, put b=2      would fail
//
// Kubernetes makes all its updates this way, so one lost entry could undo everything after it. We therefore drop
// comparisons with revisions that we don't know, on the grounds that a client expects its comparison to succeed.
//
// An entry is disputed if the replay rejects it even though the cluster may have executed it. We normally stop there,
// as we do at a hole (missing entries), because a database may have the real outcome. Only the final replay, step 3 in
// Salvage.swift, carries on and flags the entry's keys.
//
// READ NEXT  DataLossWarnings.swift

internal import Apply
internal import Auth
internal import Backend
internal import BoltFile
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import Trace
internal import WriteAheadLog

extension Salvage {
    private static let entriesPerProgressReport = 1024

    /// Applies the entries that follow `start`, up to revision `limit` if given. Stops at the first hole or disputed
    /// entry unless `crossingHoles` is set.
    func replay(_ start: StoreImage, crossingHoles: Bool = false, until limit: Int64? = nil) throws -> StoreImage {
        let firstIndex = start.position.index.next
        let lastIntactIndex = log.intactRange(at: firstIndex)?.upperBound ?? .zero
        let entries = log.entries(from: firstIndex, to: crossingHoles ? log.lastIndex : lastIntactIndex)
        let maxRevision = limit ?? .max
        guard !entries.isEmpty, start.revision < maxRevision else { return start }

        // Load the image into a temporary database. The new rows will point into it, so it has to stay alive.
        var start = start
        let rows = start.newestRows()
        if start.warnings.hasLostLeases { restoreLeases(of: rows, in: &start) }
        let database = try environment.makeDatabase()
        retainedStorage.append(database)
        let backend = try start.makeReplayBackend(rows, in: database, for: self)
        var replayer = try Replayer(start, newestRows: rows, backend: backend, salvage: self)

        for (done, entry) in entries.enumerated() {
            guard replayer.revision < maxRevision else { break }
            if done % Self.entriesPerProgressReport == 0 {
                environment.progress("replaying the WAL", done, entries.count)
            }
            if case .disputed(let effects) = try replayer.replay(entry) {
                guard crossingHoles else { break }
                try replayer.skipDisputed(entry, effects)
            }
            if replayer.machine.backend.isWorthCommitting { try database.commit(&replayer.machine.backend) }
        }
        try database.commit(&replayer.machine.backend)
        return try replayer.finish()
    }
}

/// Feeds entries to a state machine, and tracks which of the results may differ from the cluster's.
private struct Replayer: ~Copyable {
    enum Outcome {
        case advanced
        /// We rejected the entry, but the cluster may not have. The image's position hasn't moved.
        case disputed(EntryEffects)
    }

    var machine: StateMachine
    /// The position, warnings and members are kept up to date as we go, and `finish` fills in the rest.
    private var image: StoreImage
    private unowned let salvage: Salvage
    /// The keys that existed at the start. Only filled in if the image had warnings, since keys may then be missing.
    private var initialKeys: Set<ByteView> = []
    /// The key ranges that an uncertain entry may have deleted.
    private var uncertainRanges: Set<KeySpan> = []
    /// The leases that an uncertain entry may have revoked.
    private var uncertainLeases: Set<LeaseID> = []
    /// For each key, the revision in the last comparison that we assumed to be true.
    private var assumedRevisions: [ByteSlice: Revision] = [:]
    /// Leases that are missing because an entry revoked them, so we mustn't grant them again.
    private var revokedLeases: Set<LeaseID> = []
    /// Only used to decode the entries that announce the cluster version.
    private var versionReader = Membership(clusterID: .none, ownID: .none)

    init(_ image: StoreImage, newestRows: [Row], backend: consuming Backend, salvage: Salvage) throws {
        machine = try StateMachine(
            restoring: backend, membership: Membership(clusterID: .none, ownID: .none), seeds: .fixed, trace: .off)
        self.image = image
        self.salvage = salvage
        machine.auth.hashPassword = salvage.environment.hashPassword
        if !image.warnings.isEmpty { initialKeys = Set(newestRows.lazy.filter { $0.isPut }.map(\.key)) }
    }

    var revision: Int64 { machine.store.revision.rawValue }

    // MARK: - Applying entries

    /// Processes the next entry that we have, which may come after a hole.
    mutating func replay(_ salvaged: SalvagedEntry) throws -> Outcome {
        // Report any entries that we skipped to get here. If this one isn't intact, it counts as part of the hole.
        let isIntact = salvaged.integrity == .intact
        let firstMissing = image.position.index.next
        let lastMissing = isIntact ? salvaged.index.previous : salvaged.index
        if firstMissing <= lastMissing { image.warnings.recordHole(firstMissing...lastMissing, at: revision) }

        let kind = (try? Command(salvaged.entry))?.kind ?? .unrecognized
        if kind.changesData {
            if isIntact, !salvaged.isCommitted, !wouldBeCommitted(salvaged) {
                image.warnings.recordUncommitted(salvaged.index, at: revision)
            }
            let rejection = image.warnings.isEmpty ? try apply(salvaged.entry) : try applyToUncertainImage(salvaged)
            if let rejection, let effects = EntryEffects(salvaged.entry) {
                if try isDisputed(salvaged.entry, effects, rejection) { return .disputed(effects) }
            }
        } else if isIntact {
            trackMembership(salvaged.entry, isCommitted: salvaged.isCommitted)
        }
        advance(to: salvaged)
        return .advanced
    }

    /// Moves past a disputed entry, leaving it rejected but flagging whatever it would have changed.
    mutating func skipDisputed(_ salvaged: SalvagedEntry, _ effects: EntryEffects) throws {
        _ = try propagateUncertainty(effects, isEntryUncertain: true)
        if effects.kind.changesAuth { image.warnings.hasLostUsers = true }
        advance(to: salvaged)
    }

    private mutating func advance(to salvaged: SalvagedEntry) {
        let term = salvaged.integrity == .intact ? salvaged.term : image.position.term
        image.position = LogPosition(term: term, index: salvaged.index)
    }

    /// Runs an entry through the state machine. Returns the reason if it was rejected, and otherwise nil.
    private mutating func apply(_ entry: Entry) throws -> APIError? {
        // We skip some entries and insert others, so the temporary database has its own consecutive numbering.
        var entry = entry
        entry.index = machine.backend.applied.index.next
        var response = ByteBuffer()
        let outcome = try machine.apply(try Command(entry), header: HeaderFields(), into: &response)
        withExtendedLifetime(entry) {}
        if case .rejected(let error) = outcome { return error }
        return nil
    }

    /// Whether we can treat an uncommitted entry as committed. If we have the logs of a majority, restarting those
    /// members could have elected the most up-to-date one, which would then have committed its whole log.
    private func wouldBeCommitted(_ salvaged: SalvagedEntry) -> Bool {
        guard salvaged.term >= image.position.term, !image.corruptBuckets.contains(.members) else { return false }
        let logOwners = salvage.log.memberLogs.filter { !$0.isTorn }.compactMap { $0.owner?.nodeID }
        let votes = image.peers.count { !$0.isLearner && logOwners.contains($0.id) }
        let memberCount = image[.members].count
        return memberCount == 1 || 2 * votes > memberCount
    }

    /// Whether the cluster may have executed an entry that we rejected.
    private func isDisputed(_ entry: Entry, _ effects: EntryEffects, _ rejection: APIError) throws -> Bool {
        // These two errors come from an alarm, which a lost entry may have cleared.
        if rejection == .noSpace || rejection == .corrupt { return !image.warnings.losses.isEmpty }
        guard [.permissionDenied, .authOldRevision, .userEmpty].contains(rejection) else { return false }

        // Permissions from pages without checksums may be corrupt, and no database is recent enough to show the
        // outcome.
        if !image.isVerified, effects.index > salvage.lastDatabaseIndex { return true }

        // Older etcd versions let a transaction write even if its user lacks permission for its reads or leases
        // (AuthRules.swift). So the rejection is only certain if one of the writes themselves is forbidden.
        defer { withExtendedLifetime(entry) {} }
        let caller = try Command(entry).caller
        guard effects.kind == .txn, effects.mayWrite else { return false }
        return effects.writes.allSatisfy { write in
            machine.auth.rejection(of: caller, .write, write.keys.key.view, write.keys.end.view) == nil
        }
    }

    /// Updates the image's cluster version and member list from an entry that the state machine doesn't see.
    private mutating func trackMembership(_ entry: Entry, isCommitted: Bool) {
        if versionReader.readAnnouncement(entry) != nil { image.version = versionReader.version ?? image.version }
        guard entry.type != .normal else { return }
        guard entry.type == .confChange, let change = try? ConfChange(decoding: entry.data) else {
            image.corruptBuckets.insert(.members)
            return
        }

        // An addition counts right away, but a removal or a learner's promotion only counts if it's committed.
        let memberKey = ByteSlice(utf8: "\(change.nodeID)")
        if change.type == .removeNode {
            if isCommitted { image[.members][memberKey] = nil }
        } else if image[.members][memberKey] == nil {
            image[.members][memberKey] = change.context
        } else if change.type == .addNode, isCommitted {
            guard var peer = image.peers.first(where: { $0.id == change.nodeID }) else { return }
            peer.isLearner = false
            image[.members][memberKey] = peer.json
        }
    }

    // MARK: - Replaying onto an uncertain image

    /// Like `apply`, for an image that has warnings. Also returns nil if it skips the entry.
    private mutating func applyToUncertainImage(_ salvaged: SalvagedEntry) throws -> APIError? {
        var entry = salvaged.entry
        guard let effects = EntryEffects(entry) else { return nil }

        // We never apply a corrupt entry, but it tells us which keys have probably lost a write.
        if salvaged.integrity == .corrupt {
            for write in effects.writes where write.keys.isSingleKey { image.warnings.add(.lost, write.keys.key.view) }
            return nil
        }

        let isOutcomeUncertain = try propagateUncertainty(effects, isEntryUncertain: salvaged.integrity != .intact)
        if wasRejectedAsAnonymous(effects) { return nil }
        if effects.kind == .txn { rewriteUnknownRevisionComparisons(in: &entry) }
        if let rejection = try apply(entry) { return rejection }

        // A write that depends on no keys, leases or permissions makes its key's value certain again.
        let isIndependent = !effects.isConditional && effects.leases.isEmpty && !machine.auth.isEnabled
        if !isOutcomeUncertain, isIndependent {
            for write in effects.writes where write.isInSuccessBranch && write.keys.isSingleKey {
                image.warnings.recordOverwrite(write.keys.key, isDeleted: write.put == nil)
            }
        }
        return nil
    }

    /// Whether the cluster must have rejected the entry for having no user. If the image has lost the fact that auth
    /// was enabled, our state machine would accept it.
    private func wasRejectedAsAnonymous(_ effects: EntryEffects) -> Bool {
        guard image.warnings.hasLostUsers, !effects.hasUser else { return false }
        guard let enabledSince = salvage.logSummary.authEnabledSince, enabledSince < effects.index else { return false }
        let needsUser = !effects.writes.isEmpty || effects.kind.changesAuth
        return needsUser && salvage.log.isIntact(from: enabledSince, to: effects.index)
    }

    /// Returns whether the entry's outcome may have been different in the cluster, and if so flags what it writes. Also
    /// grants any lost leases that it needs. `isEntryUncertain` means that the entry itself is unverified or disputed.
    private mutating func propagateUncertainty(_ effects: EntryEffects, isEntryUncertain: Bool) throws -> Bool {
        if let lease = effects.leaseGrant?.id { revokedLeases.remove(lease) }
        if let lease = effects.revokedLease { revokedLeases.insert(lease) }
        if image.warnings.hasLostLeases { try grantMissingLeases(effects.leases) }
        let isOutcomeUncertain = isEntryUncertain || dependsOnUncertainState(effects)

        // A deletion or revocation only creates a revision if it finds a key to delete. So even one that definitely ran
        // can throw off our numbering.
        let deletesUncertainKeys =
            effects.revokedLease != nil || effects.writes.contains { $0.put == nil && isUncertain($0.keys) }
        if (isOutcomeUncertain && effects.mayWrite) || deletesUncertainKeys {
            image.warnings.markRenumbered(after: revision)
        }
        guard isOutcomeUncertain else { return false }

        // Flag single keys now. For ranges and leases, `finish` looks up the keys.
        if let lease = effects.revokedLease { uncertainLeases.insert(lease) }
        for write in effects.writes {
            if write.keys.isSingleKey {
                image.warnings.add(.guessed, write.keys.key.view)
            } else {
                uncertainRanges.insert(write.keys)
            }
        }
        return true
    }

    /// Whether the entry's outcome depends on permissions, leases, revisions or keys that we may have wrong.
    private func dependsOnUncertainState(_ effects: EntryEffects) -> Bool {
        if image.warnings.hasLostUsers {
            let mayUseAuth = salvage.logSummary.hasUsers || effects.hasUser || machine.auth.isEnabled
            if mayUseAuth { return true }
        }
        if image.warnings.hasLostLeases, !effects.leases.isEmpty { return true }
        guard effects.isConditional else { return false }
        return image.warnings.renumberedAfter != nil || effects.comparedKeys.contains { isUncertain($0) }
    }

    /// Whether the image may be wrong about any of these keys. For a range, we always assume so.
    private func isUncertain(_ span: KeySpan) -> Bool {
        guard span.isSingleKey, image.warnings.outdatedUpTo == 0 else { return true }
        if image.warnings.keys[span.key] != nil { return true }

        // A key that the image didn't have may have been created in the lost revisions.
        return !image.warnings.losses.isEmpty && !initialKeys.contains(span.key.view)
    }

    /// Grants those of an entry's leases that don't exist. A client was using them, so we probably lost their grants.
    private mutating func grantMissingLeases(_ leases: [LeaseID]) throws {
        for lease in leases where !machine.leases.contains(lease) && !revokedLeases.contains(lease) {
            let grant = LeaseGrantRequest(ttl: salvage.ttl(of: lease), id: lease)
            _ = try apply(Entry(data: InternalRaftRequest(command: .leaseGrant(grant)).encoded()))
            image.warnings.restoredLeases.insert(lease)
        }
    }

    /// Replaces the revision comparisons that we can't evaluate with their likely results, as the file header explains.
    private mutating func rewriteUnknownRevisionComparisons(in entry: inout Entry) {
        guard var request = try? InternalRaftRequest(logged: entry.data) else { return }
        guard case .txn(var txn) = request.command else { return }

        var comparisons: [Compare] = []
        for comparison in txn.compare {
            guard let expected = unknownRevision(expectedBy: comparison) else {
                comparisons.append(comparison)
                continue
            }
            if expected > assumedRevisions[comparison.key, default: .zero] {
                // Assume that the comparison was true, by leaving it out.
                assumedRevisions[ByteSlice(copying: comparison.key.view)] = expected
            } else {
                // When two writers have read the same revision, the second one fails. No key has revision -1.
                comparisons.append(Compare(target: .mod, key: comparison.key, targetUnion: .modRevision(-1)))
            }
        }
        txn.compare = comparisons
        request.command = .txn(txn)
        entry.data = request.encoded()
    }

    /// Returns the revision that a comparison expects its key to have, if we can't tell whether the key had it.
    private func unknownRevision(expectedBy comparison: Compare) -> Revision? {
        guard comparison.result == .equal, comparison.target == .mod else { return nil }
        guard case .modRevision(let expected) = comparison.targetUnion, expected > .zero else { return nil }
        guard image.warnings.unknownRevisions.contains(where: { $0.contains(expected.rawValue) }) else { return nil }
        return isUncertain(KeySpan(key: comparison.key, end: comparison.rangeEnd)) ? expected : nil
    }

    // MARK: - The result

    /// Returns the updated image. Commit the temporary database first, because the new rows point into its file.
    mutating func finish() throws -> StoreImage {
        try appendNewRows()
        image.revision = revision
        image.scheduledCompaction = machine.store.compacted.rawValue
        for bucket in StoreImage.copiedBuckets + [.alarm] { image[bucket] = try machine.backend.contents(of: bucket) }

        // Flag the keys that an uncertain range deletion or lease revocation may have affected.
        if !uncertainRanges.isEmpty {
            for row in image.newestRows() where uncertainRanges.contains(where: { $0.contains(row.key) }) {
                image.warnings.add(.guessed, row.key)
            }
        }
        if !uncertainLeases.isEmpty {
            for row in image.rows where uncertainLeases.contains(row.keyValue.lease) {
                image.warnings.add(.guessed, row.key)
            }
        }
        return image
    }

    /// Adds the rows that the replay wrote. They're all still there, since we schedule compactions but never run them.
    private mutating func appendNewRows() throws {
        var cursor = try machine.backend.tree(.key).cursor()
        let firstNewKey = StoredKey(KeyRevision(first: image.revision + 1)).bytes
        try firstNewKey.withView { (key) throws(BoltError) in _ = try cursor.seek(key) }
        while cursor.isValid {
            if let stored = StoredKey(cursor.key), var row = Row(stored, cursor.value) {
                // The row's data came from the WAL, unless a put reused the value or lease that the image had.
                row.isVerified = image.isVerified || !salvage.logSummary.hasPartialPut(of: row.key)
                image.rows.append(row)
            }
            try cursor.next()
        }
    }
}

extension Command.Kind {
    /// Whether the state machine has to apply the command. Membership changes only go to `trackMembership`, because
    /// the recovered cluster gets new members.
    fileprivate var changesData: Bool {
        [.put, .deleteRange, .txn, .compaction, .leaseGrant, .leaseRevoke, .leaseCheckpoint, .alarm].contains(self)
            || changesAuth
    }
}
