// WALReplay.swift: moving an image forward, by applying entries with the state machine of a member.
//
// Nothing here knows what a put or a transaction does. The image is written to a temporary database, and
// `StateMachine.apply` does the rest, exactly as in the cluster.
//
// DOUBT SPREADS. If the image may be wrong about a key, a transaction that compares this key may take the other branch.
// Then its writes are in doubt, too. And if it makes one revision more or less, all later revisions get other numbers,
// so that every later comparison of a revision is in doubt:
//
//     the cluster    hole: put a (rev 8)    put b (rev 9)    if b has revision 9, put b=2      succeeds
//     the replay                            put b (rev 8)    if b has revision 9, put b=2      would fail
//
// Kubernetes makes each write in this way, so one lost entry would undo all later ones. We therefore leave out the
// comparisons with revisions that we do not know, because a client expects its comparison to be true.
//
// A DISPUTED ENTRY is one that the replay rejects, although the cluster may have executed it. A replay stops there, as
// at a hole, because a database may know the result. Only the replay of step 3 continues, and doubts the entry's keys.
//
// READ NEXT  DataLossWarnings.swift

internal import Auth
internal import Backend
internal import BoltFile
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Leases
internal import MVCC
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import StateMachine
internal import Trace
internal import WriteAheadLog

extension Salvage {
    /// Applies the entries after the image, up to the first hole or disputed entry, or across all of them.
    func replay(_ start: StoreImage, crossingHoles: Bool = false, until limit: Int64? = nil) throws -> StoreImage {
        let first = start.position.index.next
        let slots = log.entries(
            from: first, to: crossingHoles ? log.lastIndex : log.intactRange(at: first)?.upperBound ?? .zero)
        guard !slots.isEmpty, start.revision < limit ?? .max else { return start }
        var start = start
        let rows = start.newestRows()
        if start.warnings.hasLostLeases { restoreLeases(of: rows, in: &start) }
        let database = try environment.makeDatabase()
        retainedStorage.append(database)
        var replay = try Replay(start, rows, try start.makeReplayBackend(rows, in: database, for: self), by: self)
        for (done, slot) in slots.enumerated() {
            guard replay.machine.store.revision.rawValue < limit ?? .max else { break }
            if done % 1024 == 0 { environment.progress("replaying the WAL", done, slots.count) }
            if let disputed = try replay.take(slot) {
                guard crossingHoles else { break }
                try replay.pass(disputed, in: slot)
            }
            if replay.machine.backend.isWorthCommitting { try database.commit(&replay.machine.backend) }
        }
        try database.commit(&replay.machine.backend)
        return try replay.result()
    }
}

private struct Replay: ~Copyable {
    var machine: StateMachine
    private var image: StoreImage
    private unowned let salvage: Salvage
    /// The keys that are known to exist. Only needed if keys may be missing.
    private var existing: Set<ByteView> = []
    /// The ranges and the leases whose keys a doubtful entry may have deleted.
    private var doubtfulSpans: Set<KeySpan> = []
    private var doubtfulLeases: Set<LeaseID> = []
    /// For each key, the last revision that a comparison has expected.
    private var expected: [ByteSlice: Revision] = [:]
    private var revoked: Set<LeaseID> = []
    /// Only to read the version of the cluster.
    private var announcements = Membership(clusterID: .none, ownID: .none)

    init(_ image: StoreImage, _ rows: [Row], _ backend: consuming Backend, by salvage: Salvage) throws {
        machine = try StateMachine(
            restoring: backend, membership: Membership(clusterID: .none, ownID: .none), seeds: .fixed, trace: .off)
        self.image = image
        self.salvage = salvage
        machine.auth.hashPassword = salvage.environment.hashPassword
        if !image.warnings.isEmpty { existing = Set(rows.lazy.filter { $0.isPut }.map(\.key)) }
    }

    private var revision: Int64 { machine.store.revision.rawValue }

    /// Applies an entry. If it is disputed, returns its effects and stays before it.
    mutating func take(_ slot: SalvagedEntry) throws -> EntryEffects? {
        let next = image.position.index.next
        let last = slot.integrity == .intact ? slot.index.previous : slot.index
        if next <= last { image.warnings.recordHole(next...last, at: revision) }
        let kind = (try? Command(slot.entry))?.kind ?? .unrecognized
        if !slot.isCommitted, kind.changesData, slot.integrity == .intact, !wouldBeCommitted(slot) {
            image.warnings.recordUncommitted(slot.index, at: revision)
        }
        if kind.changesData {
            let error = image.warnings.isEmpty ? try apply(slot.entry) : try applyToUncertainImage(slot)
            if let error, let effects = EntryEffects(slot.entry), try isDisputed(slot.entry, effects, error) {
                return effects
            }
        } else if slot.integrity == .intact {
            trackMembership(slot.entry, slot.isCommitted)
        }
        move(to: slot)
        return nil
    }

    /// If we have the logs of a majority, a restart of these members could elect the newest one, and commit all of it.
    private func wouldBeCommitted(_ slot: SalvagedEntry) -> Bool {
        guard slot.term >= image.position.term, !image.corruptBuckets.contains(.members) else { return false }
        let owners = salvage.log.memberLogs.filter { !$0.isTorn }.compactMap { $0.owner?.nodeID }
        let votes = image.peers.count { !$0.isLearner && owners.contains($0.id) }
        return image[.members].count == 1 || 2 * votes > image[.members].count
    }

    /// Leaves a disputed entry rejected.
    mutating func pass(_ effects: EntryEffects, in slot: SalvagedEntry) throws {
        _ = try propagateUncertainty(effects, isUnchecked: true)
        if effects.kind.changesUsers { image.warnings.hasLostUsers = true }
        move(to: slot)
    }

    private mutating func move(to slot: SalvagedEntry) {
        image.position = LogPosition(
            term: slot.integrity == .intact ? slot.term : image.position.term, index: slot.index)
    }

    /// Like `apply`, for an image with doubts.
    private mutating func applyToUncertainImage(_ slot: SalvagedEntry) throws -> APIError? {
        var entry = slot.entry
        guard let effects = EntryEffects(entry) else { return nil }
        if slot.integrity == .corrupt {
            for write in effects.writes where write.keys.isSingleKey { image.warnings.add(.lost, write.keys.key.view) }
            return nil
        }
        let isDoubtful = try propagateUncertainty(effects, isUnchecked: slot.integrity != .intact)
        if wasRejectedAsAnonymous(effects) { return nil }
        if effects.kind == .txn { rewriteUnknownRevisionComparisons(in: &entry) }
        let error = try apply(entry)
        if error == nil, !isDoubtful, !effects.isConditional, effects.leases.isEmpty, !machine.auth.isEnabled {
            for write in effects.writes where write.isInSuccessBranch && write.keys.isSingleKey {
                image.warnings.recordOverwrite(write.keys.key, isDeleted: write.put == nil)
            }
        }
        return error
    }

    private func isDisputed(_ entry: Entry, _ effects: EntryEffects, _ error: APIError) throws -> Bool {
        // A lost entry may have ended the alarm.
        if error == .noSpace || error == .corrupt { return !image.warnings.losses.isEmpty }
        guard [.permissionDenied, .authOldRevision, .userEmpty].contains(error) else { return false }
        // The permissions come from pages without a checksum, and no database shows what the entry has done.
        if !image.isVerified, effects.index > salvage.lastDatabaseIndex { return true }
        // Older versions of etcd let a transaction write, even if its user may not read or use a lease (AuthRules.swift).
        defer { withExtendedLifetime(entry) {} }
        let caller = try Command(entry).caller
        return effects.kind == .txn && effects.mayWrite
            && effects.writes.allSatisfy {
                machine.auth.rejection(of: caller, .write, $0.keys.key.view, $0.keys.end.view) == nil
            }
    }

    /// Whether the cluster has rejected the entry because auth was on, which the image no longer knows.
    private func wasRejectedAsAnonymous(_ effects: EntryEffects) -> Bool {
        guard image.warnings.hasLostUsers, !effects.hasUser, let first = salvage.logSummary.firstWithAuth else {
            return false
        }
        return (!effects.writes.isEmpty || effects.kind.changesUsers) && first < effects.index
            && salvage.log.isIntact(from: first, to: effects.index)
    }

    /// Returns why the entry was rejected. The temporary database counts its own entries, as we skip some and add others.
    private mutating func apply(_ entry: Entry) throws -> APIError? {
        var entry = entry
        var response = ByteBuffer()
        entry.index = machine.backend.applied.index.next
        let outcome = try machine.apply(try Command(entry), header: HeaderFields(), into: &response)
        withExtendedLifetime(entry) {}
        if case .rejected(let error) = outcome { return error }
        return nil
    }

    private mutating func trackMembership(_ entry: Entry, _ isCommitted: Bool) {
        if announcements.readAnnouncement(entry) != nil { image.version = announcements.version ?? image.version }
        guard entry.type != .normal else { return }
        guard entry.type == .confChange, let change = try? ConfChange(decoding: entry.data) else {
            image.corruptBuckets.insert(.members)
            return
        }
        let key = ByteSlice(utf8: "\(change.nodeID)")
        if change.type == .removeNode {
            if isCommitted { image[.members][key] = nil }
        } else if image[.members][key] == nil {
            image[.members][key] = change.context
        } else if change.type == .addNode, isCommitted, var peer = image.peers.first(where: { $0.id == change.nodeID })
        {
            peer.isLearner = false
            image[.members][key] = peer.json
        }
    }

    // MARK: Doubts

    /// Returns whether the entry may have had another effect in the cluster.
    private mutating func propagateUncertainty(_ effects: EntryEffects, isUnchecked: Bool) throws -> Bool {
        if let lease = effects.leaseGrant?.id { revoked.remove(lease) }
        if let lease = effects.revokedLease { revoked.insert(lease) }
        if image.warnings.hasLostLeases { try grantMissingLeases(effects.leases) }
        let mayBeRejected =
            (image.warnings.hasLostUsers && (salvage.logSummary.hasUsers || effects.hasUser || machine.auth.isEnabled))
            || (image.warnings.hasLostLeases && !effects.leases.isEmpty)
        let mayDiffer =
            effects.isConditional
            && (image.warnings.renumberedAfter != nil || effects.comparedKeys.contains { isUncertain($0) })
        let isDoubtful = isUnchecked || mayBeRejected || mayDiffer
        // A deletion makes a revision only if one of its keys exists.
        let mayCountWrong =
            effects.revokedLease != nil || effects.writes.contains { $0.put == nil && isUncertain($0.keys) }
        if (isDoubtful && effects.mayWrite) || mayCountWrong { image.warnings.markRenumbered(after: revision) }
        if isDoubtful, let lease = effects.revokedLease { doubtfulLeases.insert(lease) }
        for write in effects.writes where isDoubtful {
            if write.keys.isSingleKey {
                image.warnings.add(.guessed, write.keys.key.view)
            } else {
                doubtfulSpans.insert(write.keys)
            }
        }
        return isDoubtful
    }

    private func isUncertain(_ span: KeySpan) -> Bool {
        guard span.isSingleKey, image.warnings.outdatedUpTo == 0 else { return true }
        return image.warnings.keys[span.key] != nil
            || (!image.warnings.losses.isEmpty && !existing.contains(span.key.view))
    }

    /// A client has used these leases, so their grants are probably among what is lost.
    private mutating func grantMissingLeases(_ leases: [LeaseID]) throws {
        for lease in leases where !machine.leases.contains(lease) && !revoked.contains(lease) {
            let grant = LeaseGrantRequest(ttl: salvage.ttl(of: lease), id: lease)
            _ = try apply(Entry(data: InternalRaftRequest(command: .leaseGrant(grant)).encoded()))
            image.warnings.restoredLeases.insert(lease)
        }
    }

    private mutating func rewriteUnknownRevisionComparisons(in entry: inout Entry) {
        guard var request = try? InternalRaftRequest(decoding: entry.data), case .txn(var txn) = request.command else {
            return
        }
        txn.compare = txn.compare.compactMap { compare in
            guard compare.result == .equal, compare.target == .mod, case .modRevision(let number) = compare.targetUnion,
                image.warnings.unknownRevisions.contains(where: { $0.contains(number.rawValue) }), number > .zero,
                isUncertain(KeySpan(key: compare.key, end: compare.rangeEnd))
            else { return compare }
            // Of two writers that have read the same revision, the second one has failed.
            guard number > expected[compare.key] ?? .zero else {
                return Compare(target: .mod, key: compare.key, targetUnion: .modRevision(-1))
            }
            expected[ByteSlice(copying: compare.key.view)] = number
            return nil
        }
        request.command = .txn(txn)
        entry.data = request.encoded()
    }

    // MARK: The result

    /// Call it after a commit. The new rows refer to the temporary database. It has them all, because we only schedule
    /// compactions, and never run them.
    mutating func result() throws -> StoreImage {
        var cursor = try machine.backend.tree(.key).cursor()
        let first = StoredKey(KeyRevision(first: image.revision + 1)).bytes
        try first.withView { (key) throws(BoltError) in _ = try cursor.seek(key) }
        while cursor.isValid {
            if let stored = StoredKey(cursor.key), var row = Row(stored, cursor.value) {
                // A put can keep the old value.
                row.isVerified =
                    image.isVerified || !salvage.logSummary.partialPuts.keys.contains(ByteSlice(copying: row.key))
                image.rows.append(row)
            }
            try cursor.next()
        }
        image.revision = revision
        image.scheduledCompaction = machine.store.compacted.rawValue
        for bucket in StoreImage.copiedBuckets + [.alarm] { image[bucket] = try machine.backend.content(of: bucket) }
        for row in doubtfulSpans.isEmpty ? [] : image.newestRows() {
            if doubtfulSpans.contains(where: { $0.contains(row.key) }) { image.warnings.add(.guessed, row.key) }
        }
        for row in doubtfulLeases.isEmpty ? [] : image.rows where doubtfulLeases.contains(row.keyValue.lease) {
            image.warnings.add(.guessed, row.key)
        }
        return image
    }
}

extension Command.Kind {
    /// The members are not among the data, because the new cluster has others.
    fileprivate var changesData: Bool {
        [.put, .deleteRange, .txn, .compaction, .leaseGrant, .leaseRevoke, .leaseCheckpoint, .alarm].contains(self)
            || changesUsers
    }
}
