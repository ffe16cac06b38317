// ImageWriting.swift: writes a salvaged `StoreImage` to a real database.
//
// An image is an in-memory list of rows (stored changes to keys) that point into the source files. Salvage needs it in
// etcd's database format for two purposes: as a temporary database to replay log entries on (WALReplay.swift), and as
// the final output (SalvageResult.swift). A store can be gigabytes in size, so both are committed in batches.
//
// READ NEXT  RecoveryAdvice.swift

internal import Backend
internal import BoltFile
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Protobuf

extension StoreImage {
    /// The keys in the `meta` bucket that hold the last requested and the last finished compaction.
    static let scheduledCompactionKey: ByteSlice = "scheduledCompactRev"
    static let finishedCompactionKey: ByteSlice = "finishedCompactRev"
    /// The buckets that carry over to the recovered cluster. Alarms don't, because they refer to the old members.
    static let copiedBuckets = authBuckets + [.lease]
    private static let rowsPerProgressReport = 1024

    /// Writes `rows` and the image's leases and auth data to an empty database. Rows for which `needsValue` is false
    /// get an empty value. The caller has to commit the returned backend.
    func fill(
        _ database: any DatabaseOutput, with rows: [Row], needsValue: (Row) -> Bool = { _ in true },
        progress: (_ done: Int) -> Void
    ) throws -> Backend {
        var backend = try database.backend(Backend.Limits())
        for (done, row) in rows.enumerated() {
            if done % Self.rowsPerProgressReport == 0 { progress(done) }
            if needsValue(row) {
                try backend.putRow(row.stored, row.bytes)
            } else {
                let stripped = row.encodedWithoutValue
                try withExtendedLifetime(stripped) { try backend.putRow(row.stored, stripped.view) }
            }
            if backend.isWorthCommitting { try database.commit(&backend) }
        }
        for bucket in Self.copiedBuckets { try backend.putAll(self[bucket], in: bucket) }
        return backend
    }

    /// Builds a database on which the state machine will behave as the cluster's did, given each key's newest row.
    func makeReplayBackend(_ rows: [Row], in database: any DatabaseOutput, for salvage: Salvage) throws -> Backend {
        // To keep the database small, only copy the values that some log entry reads.
        var backend = try fill(
            database, with: rows,
            needsValue: { row in salvage.logSummary.readsValue(of: row.key) },
            progress: { done in salvage.environment.progress("copying the keys", done, rows.count) })

        // The replay does need the alarms, so that it rejects the same writes as the cluster.
        try backend.putAll(self[.alarm], in: .alarm)

        // The store takes its revision from the last row, so add an empty placeholder if that row is too old.
        if revision > max(1, rows.last?.main ?? 1) {
            try backend.putRow(StoredKey(KeyRevision(first: revision)), ByteView())
        }
        let compaction = min(scheduledCompaction, revision)
        try backend.putCompactionRevisions(scheduled: compaction, finished: compaction)
        return backend
    }
}

extension Row {
    fileprivate var encodedWithoutValue: ByteSlice {
        let keyValue = keyValue
        return KeyValue(
            key: ByteSlice(copying: key), createRevision: keyValue.createRevision, modRevision: keyValue.modRevision,
            version: keyValue.version, lease: keyValue.lease
        ).encoded()
    }
}

extension Backend {
    /// Changed pages stay in memory until they're committed, so this trades memory use against the number of commits.
    private static let salvageBatchBytes = 48 << 20

    var isWorthCommitting: Bool { file.residentBytes > Self.salvageBatchBytes }

    /// Records how far the store has been compacted. A negative revision means no compaction, and isn't stored.
    mutating func putCompactionRevisions(scheduled: Int64, finished: Int64) throws(BoltError) {
        if scheduled >= 0 { try putMetaRevision(scheduled, forKey: StoreImage.scheduledCompactionKey) }
        if finished >= 0 { try putMetaRevision(finished, forKey: StoreImage.finishedCompactionKey) }
    }

    private mutating func putMetaRevision(_ revision: Int64, forKey key: ByteSlice) throws(BoltError) {
        let value = StoredKey(KeyRevision(first: revision)).bytes
        try value.withView { (value) throws(BoltError) in try put(key.view, value, in: .meta) }
    }

    fileprivate mutating func putRow(_ stored: StoredKey, _ value: ByteView) throws(BoltError) {
        let key = stored.bytes
        try key.withView { (key) throws(BoltError) in try put(key, value, in: .key) }
    }

    fileprivate mutating func putAll(_ contents: BucketContents, in bucket: BackendBucket) throws(BoltError) {
        for (key, value) in contents.sorted(by: { $0.key < $1.key }) { try put(key.view, value.view, in: bucket) }
    }

    /// Returns a copy of every key-value pair in the bucket.
    func contents(of bucket: BackendBucket) throws(BoltError) -> BucketContents {
        var cursor = try tree(bucket).cursor()
        var contents = BucketContents()
        try cursor.first()
        while cursor.isValid {
            contents[ByteSlice(copying: cursor.key)] = ByteSlice(copying: cursor.value)
            try cursor.next()
        }
        return contents
    }
}
