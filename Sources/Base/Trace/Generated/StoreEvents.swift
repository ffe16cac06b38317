// StoreEvents.swift: the events of store.proto as Swift.
//
// Made by MessageGenerator; change Protos/store.proto instead, which also explains the events.

public import Identifiers

/// Why a transaction of the database file was committed.
package enum TraceCommitReason: UInt8, TraceWord {
    /// It was open for the usual time.
    case interval
    /// It contains many changes.
    case changes
    /// A snapshot needs all earlier changes on disk.
    case snapshot
    /// The start of a compaction must be on disk before any record is removed.
    case compaction
    /// The member shuts down.
    case stop
    /// A client downloads the whole database.
    case reader
    /// Pages that a defragmentation has moved must be on disk before their old places are free.
    case defragmentation
    /// A membership change must still be in effect after a restart.
    case membership

    package static let names: [StaticString] = [
        "interval",
        "changes",
        "snapshot",
        "compaction",
        "stop",
        "reader",
        "defragmentation",
        "membership",
    ]
}

/// What a revision does to its key.
@frozen
public enum TraceKeyChange: UInt8, TraceWord {
    /// Stores a value.
    case put
    /// Deletes the key. The record is a tombstone.
    case delete

    public static let names: [StaticString] = [
        "put",
        "delete",
    ]
}

/// The property of a key that a transaction compares.
package enum TraceProperty: UInt8, TraceWord {
    /// How many times the key was written since it was created.
    case version
    /// The revision that created the key.
    case createRevision
    /// The revision that changed the key last.
    case modRevision
    /// The value.
    case value
    /// The lease that the key is attached to.
    case lease

    package static let names: [StaticString] = [
        "version",
        "createRevision",
        "modRevision",
        "value",
        "lease",
    ]
}

/// How the property must relate to the operand in the request.
package enum TraceRelation: UInt8, TraceWord {
    /// It must be equal.
    case equal
    /// It must be greater.
    case greater
    /// It must be less.
    case less
    /// It must differ.
    case notEqual

    package static let names: [StaticString] = [
        "equal",
        "greater",
        "less",
        "notEqual",
    ]
}

/// A problem of one member that stops the writes of the whole cluster.
package enum TraceAlarm: UInt8, TraceWord {
    /// Its database has reached its quota.
    case nospace
    /// Its data differs from that of the other members.
    case corrupt

    package static let names: [StaticString] = [
        "nospace",
        "corrupt",
    ]
}

/// The log writer has synced the log. `write-durable` and everything that depends on it is caused by this event.
package struct LogSynced: EventPayload {
    package static var kind: EventKind { EventKind(80, "log-synced") }
    /// The last durable entry.
    package var index: LogIndex = .zero
    /// Its term.
    package var term: Term = .zero
    /// The number of bytes that this sync made durable.
    package var sizeBytes: Int = 0
    /// The last write that it includes, as `write-issued` numbers them.
    package var ticket: UInt64 = 0
    /// The number of records.
    package var records: Int = 0
    /// How long the sync took; 0 if that is unknown or no sync was needed.
    package var nanoseconds: UInt64 = 0

    package init() {}
    package init(
        index: LogIndex,
        term: Term,
        sizeBytes: Int,
        ticket: UInt64 = 0,
        records: Int = 0,
        nanoseconds: UInt64 = 0
    ) {
        self.index = index
        self.term = term
        self.sizeBytes = sizeBytes
        self.ticket = ticket
        self.records = records
        self.nanoseconds = nanoseconds
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("term", &term)
        visitor.field("size_bytes", &sizeBytes)
        visitor.field("ticket", &ticket)
        visitor.field("records", &records)
        visitor.field("nanoseconds", &nanoseconds)
    }
}

/// A transaction of the database file is committed: its changed pages are being written, and the next one has started.
package struct PagesIssued: EventPayload {
    package static var kind: EventKind { EventKind(81, "pages-issued") }
    /// The number of the transaction.
    package var transaction: UInt64 = 0
    /// The last log entry whose changes it contains.
    package var applied: LogIndex = .zero
    /// The number of writes; each covers adjacent pages.
    package var pages: Int = 0
    /// Their size.
    package var sizeBytes: Int = 0
    /// Why it was committed.
    package var why: TraceCommitReason = .interval

    package init() {}
    package init(
        transaction: UInt64,
        applied: LogIndex,
        pages: Int,
        sizeBytes: Int,
        why: TraceCommitReason
    ) {
        self.transaction = transaction
        self.applied = applied
        self.pages = pages
        self.sizeBytes = sizeBytes
        self.why = why
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("transaction", &transaction)
        visitor.field("applied", &applied)
        visitor.field("pages", &pages)
        visitor.field("size_bytes", &sizeBytes)
        visitor.field("why", &why)
    }
}

/// All pages of a transaction are on disk, the meta page included.
package struct PagesDurable: EventPayload {
    package static var kind: EventKind { EventKind(82, "pages-durable") }
    /// The number of the transaction.
    package var transaction: UInt64 = 0
    /// The number of bytes written.
    package var sizeBytes: Int = 0
    /// How long writing and syncing took; 0 if that is unknown.
    package var nanoseconds: UInt64 = 0

    package init() {}
    package init(
        transaction: UInt64,
        sizeBytes: Int,
        nanoseconds: UInt64
    ) {
        self.transaction = transaction
        self.sizeBytes = sizeBytes
        self.nanoseconds = nanoseconds
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("transaction", &transaction)
        visitor.field("size_bytes", &sizeBytes)
        visitor.field("nanoseconds", &nanoseconds)
    }
}

/// A snapshot of the state machine is durable, so earlier log entries are no longer needed.
package struct SnapshotStored: EventPayload {
    package static var kind: EventKind { EventKind(83, "snapshot-stored") }
    /// The last entry that it includes.
    package var index: LogIndex = .zero
    /// The term of that entry.
    package var term: Term = .zero
    /// The size of its file; 0 if that is unknown.
    package var sizeBytes: Int = 0

    package init() {}
    package init(
        index: LogIndex,
        term: Term,
        sizeBytes: Int
    ) {
        self.index = index
        self.term = term
        self.sizeBytes = sizeBytes
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("term", &term)
        visitor.field("size_bytes", &sizeBytes)
    }
}

/// The store has read its keys from the database file. This is the first event of the store in every epoch.
package struct StoreRestored: EventPayload {
    package static var kind: EventKind { EventKind(130, "store-restored") }
    /// The current revision.
    package var revision: Revision = .zero
    /// The revision up to which history was compacted.
    package var compacted: Revision = .zero
    /// The number of keys, including deleted ones whose history is still kept.
    package var keys: Int = 0
    /// The number of revisions in the file.
    package var revisions: Int = 0
    /// If nothing has changed since a restore with `--bump-revision`: the revision of that backup. Otherwise 0.
    package var bumpedFrom: Revision = .zero

    package init() {}
    package init(
        revision: Revision,
        compacted: Revision,
        keys: Int,
        revisions: Int,
        bumpedFrom: Revision = .zero
    ) {
        self.revision = revision
        self.compacted = compacted
        self.keys = keys
        self.revisions = revisions
        self.bumpedFrom = bumpedFrom
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("compacted", &compacted)
        visitor.field("keys", &keys)
        visitor.field("revisions", &revisions)
        visitor.field("bumped_from", &bumpedFrom)
    }
}

/// The event as readers return it, with keys of its own.
package typealias RevisionWritten = RevisionWrittenOf<TraceBytes>

/// A key was written or deleted: one record in the bucket `key`.
@frozen
public struct RevisionWrittenOf<Key: TraceKey>: FrequentEvent {
    @inlinable public static var kind: EventKind { EventKind(131, "revision-written") }
    /// The key.
    public var key: Key = Key()
    /// Whether it was written or deleted.
    public var change: TraceKeyChange = .put
    /// The revision of the store (main revision).
    public var main: Revision = .zero
    /// The position among the changes of this revision, counted from 0 (sub revision).
    public var sub: Int = 0
    /// The revision that created the key (`create_revision`); 0 for a deletion.
    public var create: Revision = .zero
    /// How many times the key was written since it was created; 0 for a deletion.
    public var version: Int = 0
    /// How many times the key was created, as far as its history is kept. 0 if the history is too long to count.
    public var generation: Int = 0
    /// The lease that the key is attached to.
    public var lease: LeaseID = .none
    /// The beginning of the value, for display.
    public var value: Key = Key()
    /// The size of the whole value.
    public var valueBytes: Int = 0

    @inlinable public init() {}
    @inlinable public init(
        key: Key,
        change: TraceKeyChange,
        main: Revision,
        sub: Int,
        create: Revision,
        version: Int,
        generation: Int,
        lease: LeaseID = .none,
        value: Key = Key(),
        valueBytes: Int = 0
    ) {
        self.key = key
        self.change = change
        self.main = main
        self.sub = sub
        self.create = create
        self.version = version
        self.generation = generation
        self.lease = lease
        self.value = value
        self.valueBytes = valueBytes
    }

    @inlinable @inline(__always)
    public mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("key", &key)
        visitor.field("change", &change)
        visitor.field("main", &main)
        visitor.field("sub", &sub)
        visitor.field("create", &create)
        visitor.field("version", &version)
        visitor.field("generation", &generation)
        visitor.field("lease", &lease)
        visitor.field("value", &value)
        visitor.field("value_bytes", &valueBytes)
    }
}

/// Keys were read at one revision.
package struct RangeEvaluated: EventPayload {
    package static var kind: EventKind { EventKind(132, "range-evaluated") }
    /// The first key.
    package var key: TraceBytes = TraceBytes()
    /// The end of the range; empty for a single key.
    package var rangeEnd: TraceBytes = TraceBytes()
    /// The revision.
    package var revision: Revision = .zero
    /// The number of keys in the range.
    package var found: Int = 0
    /// The number of keys in the response.
    package var returned: Int = 0
    /// Whether the response leaves out the values.
    package var keysOnly: Bool = false
    /// The value that a read of a single key returned, if any. The values of a longer range aren't recorded.
    package var values: [TraceValue] = []

    package init() {}
    package init(
        key: TraceBytes,
        rangeEnd: TraceBytes,
        revision: Revision,
        found: Int,
        returned: Int,
        keysOnly: Bool = false,
        values: [TraceValue] = []
    ) {
        self.key = key
        self.rangeEnd = rangeEnd
        self.revision = revision
        self.found = found
        self.returned = returned
        self.keysOnly = keysOnly
        self.values = values
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("key", &key)
        visitor.field("range_end", &rangeEnd)
        visitor.field("revision", &revision)
        visitor.field("found", &found)
        visitor.field("returned", &returned)
        visitor.field("keys_only", &keysOnly)
        visitor.field("values", &values)
    }
}

/// The value of a key.
package struct TraceValue: FieldGroup {
    /// Its beginning, for display.
    package var value: TraceBytes = TraceBytes()
    /// Its whole size.
    package var valueBytes: Int = 0
    /// The revision that wrote it (`mod_revision`).
    package var modified: Revision = .zero

    package init() {}
    package init(
        value: TraceBytes,
        valueBytes: Int,
        modified: Revision
    ) {
        self.value = value
        self.valueBytes = valueBytes
        self.modified = modified
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("value", &value)
        visitor.field("value_bytes", &valueBytes)
        visitor.field("modified", &modified)
    }
}

/// One side of a comparison.
package struct TraceOperand: FieldGroup {
    /// The version, the revision or the lease. If values are compared, the size of the whole value.
    package var number: Int = 0
    /// If values are compared, the beginning of the value.
    package var value: TraceBytes = TraceBytes()

    package init() {}
    package init(
        number: Int,
        value: TraceBytes = TraceBytes()
    ) {
        self.number = number
        self.value = value
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("number", &number)
        visitor.field("value", &value)
    }
}

/// A transaction has evaluated one comparison. It evaluates them in order, and stops at the first that does not hold.
package struct ComparisonEvaluated: EventPayload {
    package static var kind: EventKind { EventKind(154, "comparison-evaluated") }
    /// The key, or the first key of the range.
    package var key: TraceBytes = TraceBytes()
    /// The end of the range; empty for a single key.
    package var rangeEnd: TraceBytes = TraceBytes()
    /// What is compared.
    package var property: TraceProperty = .version
    /// How it is compared.
    package var relation: TraceRelation = .equal
    /// The operand in the request.
    package var wanted: TraceOperand = TraceOperand()
    /// Whether a single key is compared, and exists.
    package var exists: Bool = false
    /// The property of that key, if it exists.
    package var actual: TraceOperand = TraceOperand()
    /// Whether the comparison holds. For a range, it must hold for every key.
    package var holds: Bool = false

    package init() {}
    package init(
        key: TraceBytes,
        rangeEnd: TraceBytes,
        property: TraceProperty,
        relation: TraceRelation,
        wanted: TraceOperand,
        exists: Bool,
        actual: TraceOperand,
        holds: Bool
    ) {
        self.key = key
        self.rangeEnd = rangeEnd
        self.property = property
        self.relation = relation
        self.wanted = wanted
        self.exists = exists
        self.actual = actual
        self.holds = holds
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("key", &key)
        visitor.field("range_end", &rangeEnd)
        visitor.field("property", &property)
        visitor.field("relation", &relation)
        visitor.field("wanted", &wanted)
        visitor.field("exists", &exists)
        visitor.field("actual", &actual)
        visitor.field("holds", &holds)
    }
}

/// A transaction has evaluated its comparisons. A transaction inside another one reports its own event.
package struct TxnDecided: EventPayload {
    package static var kind: EventKind { EventKind(133, "txn-decided") }
    /// The number of comparisons.
    package var compares: Int = 0
    /// Whether all of them hold.
    package var succeeded: Bool = false
    /// The number of operations in the branch that runs.
    package var operations: Int = 0

    package init() {}
    package init(
        compares: Int,
        succeeded: Bool,
        operations: Int
    ) {
        self.compares = compares
        self.succeeded = succeeded
        self.operations = operations
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("compares", &compares)
        visitor.field("succeeded", &succeeded)
        visitor.field("operations", &operations)
    }
}

/// A hash of all keys was computed. Members with the same history have the same hash.
package struct HashComputed: EventPayload {
    package static var kind: EventKind { EventKind(134, "hash-computed") }
    /// The last revision that it includes.
    package var revision: Revision = .zero
    /// The revision up to which history was compacted.
    package var compacted: Revision = .zero
    /// The hash.
    package var hash: UInt64 = 0

    package init() {}
    package init(
        revision: Revision,
        compacted: Revision,
        hash: UInt64
    ) {
        self.revision = revision
        self.compacted = compacted
        self.hash = hash
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("compacted", &compacted)
        visitor.field(hex: "hash", &hash)
    }
}

/// A compaction starts. From now on, reads at older revisions fail.
package struct CompactionScheduled: EventPayload {
    package static var kind: EventKind { EventKind(135, "compaction-scheduled") }
    /// The revision to compact up to.
    package var revision: Revision = .zero
    /// The revision of the previous compaction.
    package var before: Revision = .zero
    /// The newest revision.
    package var current: Revision = .zero

    package init() {}
    package init(
        revision: Revision,
        before: Revision,
        current: Revision
    ) {
        self.revision = revision
        self.before = before
        self.current = current
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("before", &before)
        visitor.field("current", &current)
    }
}

/// The key index was compacted. For each key it keeps the newest revision up to the compacted one, unless that is a
/// deletion, and all later revisions.
package struct CompactionIndexDone: EventPayload {
    package static var kind: EventKind { EventKind(136, "compaction-index-done") }
    /// The revision of the compaction.
    package var revision: Revision = .zero
    /// The number of keys that remain.
    package var keys: Int = 0
    /// The number of revisions up to the compacted one that are still needed.
    package var kept: Int = 0

    package init() {}
    package init(
        revision: Revision,
        keys: Int,
        kept: Int
    ) {
        self.revision = revision
        self.keys = keys
        self.kept = kept
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("keys", &keys)
        visitor.field("kept", &kept)
    }
}

/// Obsolete records were removed from the database file. A compaction takes several steps, so that other requests do
/// not wait.
package struct CompactionStep: EventPayload {
    package static var kind: EventKind { EventKind(137, "compaction-step") }
    /// The revision of the compaction.
    package var revision: Revision = .zero
    /// The number of records that this step examined.
    package var examined: Int = 0
    /// The records that it removed.
    package var removed: [TraceRevision] = []

    package init() {}
    package init(
        revision: Revision,
        examined: Int,
        removed: [TraceRevision] = []
    ) {
        self.revision = revision
        self.examined = examined
        self.removed = removed
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("examined", &examined)
        visitor.field("removed", &removed)
    }
}

/// The key of one record in the bucket `key`.
package struct TraceRevision: FieldGroup {
    /// The revision of the store.
    package var main: Revision = .zero
    /// The position among the changes of that revision.
    package var sub: Int = 0

    package init() {}
    package init(
        main: Revision,
        sub: Int
    ) {
        self.main = main
        self.sub = sub
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("main", &main)
        visitor.field("sub", &sub)
    }
}

/// The compaction has removed all obsolete records.
package struct CompactionDone: EventPayload {
    package static var kind: EventKind { EventKind(138, "compaction-done") }
    /// The revision of the compaction.
    package var revision: Revision = .zero
    /// The number of records that it removed in total.
    package var removed: Int = 0

    package init() {}
    package init(
        revision: Revision,
        removed: Int
    ) {
        self.revision = revision
        self.removed = removed
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("removed", &removed)
    }
}

/// An alarm was raised or cleared. Every member emits this event when it applies the entry.
package struct AlarmChanged: EventPayload {
    package static var kind: EventKind { EventKind(150, "alarm-changed") }
    /// The member with the problem; "0" if it is unknown which one it is.
    package var subject: MemberID = .none
    /// The problem.
    package var alarm: TraceAlarm = .nospace
    /// Whether the alarm is active now.
    package var active: Bool = false

    package init() {}
    package init(
        subject: MemberID,
        alarm: TraceAlarm,
        active: Bool
    ) {
        self.subject = subject
        self.alarm = alarm
        self.active = active
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("subject", &subject)
        visitor.field("alarm", &alarm)
        visitor.field("active", &active)
    }
}

/// Users, roles or permissions have changed, or auth was enabled or disabled. Every member emits this event when it
/// applies the entry.
package struct AuthChanged: EventPayload {
    package static var kind: EventKind { EventKind(160, "auth-changed") }
    /// The auth revision, which counts these changes.
    package var revision: Int = 0
    /// Whether auth is enabled now.
    package var enabled: Bool = false

    package init() {}
    package init(
        revision: Int,
        enabled: Bool
    ) {
        self.revision = revision
        self.enabled = enabled
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("revision", &revision)
        visitor.field("enabled", &enabled)
    }
}

/// A lease was granted. Every member emits this event when it applies the entry.
package struct LeaseGranted: EventPayload {
    package static var kind: EventKind { EventKind(151, "lease-granted") }
    /// The new lease.
    package var lease: LeaseID = .none
    /// Its time to live, in seconds.
    package var ttl: Int = 0

    package init() {}
    package init(
        lease: LeaseID,
        ttl: Int
    ) {
        self.lease = lease
        self.ttl = ttl
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("lease", &lease)
        visitor.field("ttl", &ttl)
    }
}

/// The leader has restarted the time of a lease. The log does not contain renewals, so no other member emits this
/// event.
package struct LeaseRenewed: EventPayload {
    package static var kind: EventKind { EventKind(152, "lease-renewed") }
    /// The renewed lease.
    package var lease: LeaseID = .none

    package init() {}
    package init(
        lease: LeaseID
    ) {
        self.lease = lease
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("lease", &lease)
    }
}

/// A lease has ended, because it has expired or because a client has revoked it. Every member emits this event when it
/// applies the entry. The deletions of the lease's keys come before it.
package struct LeaseRevoked: EventPayload {
    package static var kind: EventKind { EventKind(153, "lease-revoked") }
    /// The lease, which does not exist any more.
    package var lease: LeaseID = .none

    package init() {}
    package init(
        lease: LeaseID
    ) {
        self.lease = lease
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("lease", &lease)
    }
}
