// Saving.swift: persists the membership in the backend.
//
// We rebuild the membership from the snapshot file and the Raft log, but etcd 3.6 and etcd's tools read it from the
// backend. To stay compatible with them, we keep these buckets up to date:
//
//     bucket members           a3e83f3a1a14fb1f  ->  the member as JSON
//     bucket members_removed   11e9f8c4d5a2b344  ->  removed
//     bucket cluster           clusterVersion    ->  3.7.0
//                              downgrade         ->  {"target-version":"3.6.0","enabled":true}
//     bucket meta              storageVersion    ->  the cluster version again, from 3.6 on
//
// Applying an entry changes the membership in memory and records what changed in `unsaved`. `save` then writes those
// changes in the same batch as the applied index, so a crash can't leave one on disk without the other.
//
// Startup needs two extra steps. Replayed entries that the backend already reflects must not be saved a second time
// (`forgetUnsaved`), and buckets left stale by etcd 3.5.1 have to be brought up to date (`repair`).
//
// READ NEXT  V2Membership.swift.

package import Backend
package import BoltFile
internal import Bytes
internal import Identifiers
internal import JSON

/// The downgrade state, as stored in the `cluster` bucket.
struct Downgrade: Hashable, Sendable {
    var target: String
    var isEnabled: Bool

    var json: ByteSlice {
        JSONWriter.object { json in
            json.key("target-version")
            json.string(target)
            json.key("enabled")
            json.bool(isEnabled)
        }
    }
}

/// Tracks the changes that haven't been written to the backend yet.
struct Unsaved: Hashable, Sendable {
    /// The members that were added, modified or removed.
    var ids: [MemberID] = []
    /// Whether the cluster version needs saving.
    var version = false
    var downgrade: Downgrade?

    var isEmpty: Bool { ids.isEmpty && !version && downgrade == nil }

    mutating func note(_ id: MemberID) { if !ids.contains(id) { ids.append(id) } }
}

private enum ClusterKey {
    static let version: ByteSlice = "clusterVersion"
    static let downgrade: ByteSlice = "downgrade"
    static let storageVersion: ByteSlice = "storageVersion"
    /// Not a key, but the value stored for each removed member's ID.
    static let removed: ByteSlice = "removed"
}

extension Membership {
    package var hasUnsaved: Bool { !unsaved.isEmpty }

    /// Marks all changes as saved without writing them.
    ///
    /// Call this instead of `save` when replaying an entry that the backend already reflects, since it may hold newer
    /// values. Saving entry 3 again, for example, could bring back a name that entry 900 had changed.
    package mutating func forgetUnsaved() { unsaved = Unsaved() }

    /// Writes the unsaved changes to the buckets. Call it in the same batch as the entry that made them.
    package mutating func save(to backend: inout Backend) throws(BoltError) {
        guard hasUnsaved else { return }
        for id in unsaved.ids { try save(id, to: &backend) }
        if unsaved.version, let version {
            let text = ByteSlice(utf8: version.description)
            try backend.put(ClusterKey.version.view, text.view, in: .cluster)
            try Self.setStorageVersion(version, in: &backend)
        }
        if let downgrade = unsaved.downgrade {
            let text = downgrade.json
            try backend.put(ClusterKey.downgrade.view, text.view, in: .cluster)
        }
        forgetUnsaved()
    }

    /// Writes a member's current state, or moves its ID to the removed members' bucket if it's no longer a member.
    private func save(_ id: MemberID, to backend: inout Backend) throws(BoltError) {
        let key = ByteSlice(utf8: id.description)
        if let peer = self[id] {
            let text = peer.json
            try backend.put(key.view, text.view, in: .members)
        } else {
            try backend.delete(key.view, in: .members)
            try backend.put(key.view, ClusterKey.removed.view, in: .membersRemoved)
        }
    }

    /// Makes the buckets match this membership, writing only the differences. Call it after replaying the Raft log at
    /// startup, or after replacing the database.
    ///
    /// This is needed because etcd 3.5.1 never updates a member in the buckets after adding it. Later etcd versions
    /// also fix that at startup.
    package mutating func repair(_ backend: inout Backend) throws(BoltError) {
        // The in-memory membership is the source of truth. Mark each member, removal or version that's missing or
        // different in the buckets as unsaved, then write them as we would any other change.
        for peer in peers {
            let key = ByteSlice(utf8: peer.id.description)
            let text = peer.json
            let isUpToDate = try backend.get(key.view, in: .members).map { $0 == text.view } ?? false
            if !isUpToDate { unsaved.note(peer.id) }
        }
        for id in removed {
            let key = ByteSlice(utf8: id.description)
            if try backend.get(key.view, in: .membersRemoved) == nil { unsaved.note(id) }
        }
        if let version {
            let text = ByteSlice(utf8: version.description)
            let isUpToDate = try backend.get(ClusterKey.version.view, in: .cluster).map { $0 == text.view } ?? false
            if !isUpToDate { unsaved.version = true }
            try Self.setStorageVersion(version, in: &backend)
        }
        try save(to: &backend)

        // Now go the other way and delete stored members that aren't in the cluster. Either etcd 3.5.1 failed to delete
        // them, or the database came from another cluster.
        let known = Set(peers.map(\.id.description.exact))
        for key in try Self.keys(of: .members, in: backend) where !known.contains(key) {
            try backend.delete(key.view, in: .members)
        }
    }

    /// Replaces the stored members with this membership's, when a database is restored into a new cluster. Unlike
    /// `repair`, this also drops the old cluster's removed IDs.
    package mutating func replaceMembers(in backend: inout Backend) throws(BoltError) {
        for bucket in [BackendBucket.members, .membersRemoved] {
            for key in try Self.keys(of: bucket, in: backend) { try backend.delete(key.view, in: bucket) }
        }
        try repair(&backend)
    }

    /// Returns a copy of every key in `bucket`, so the caller can modify the bucket while looping over them.
    static func keys(
        of bucket: BackendBucket, in backend: borrowing Backend
    ) throws(BoltError) -> [ByteSlice] {
        var keys: [ByteSlice] = []
        var cursor = try backend.tree(bucket).cursor()
        try cursor.first()
        while cursor.isValid {
            keys.append(ByteSlice(copying: cursor.key))
            try cursor.next()
        }
        return keys
    }

    /// Whether the backend lists the local member.
    package func isStored(in backend: borrowing Backend) throws(BoltError) -> Bool {
        let key = ByteSlice(utf8: ownID.description)
        return try backend.get(key.view, in: .members) != nil
    }

    // MARK: Versions

    /// Sets the storage version, which records the etcd version that the database's format belongs to. Does nothing if
    /// `version` is the placeholder for an undecided cluster version.
    package static func setStorageVersion(_ version: ClusterVersion, in backend: inout Backend) throws(BoltError) {
        // The key was introduced in 3.6, so an older database is recognized by not having it. Going down to 3.5
        // therefore means deleting the key.
        let wanted = Release(version).has(.storageVersion) ? version : nil
        guard version.decided != nil, try storageVersion(in: backend) != wanted else { return }
        if let wanted {
            let text = ByteSlice(utf8: wanted.description)
            try backend.put(ClusterKey.storageVersion.view, text.view, in: .meta)
        } else {
            try backend.delete(ClusterKey.storageVersion.view, in: .meta)
        }
    }

    /// Returns the storage version, or nil for a database from etcd 3.5 or earlier.
    package static func storageVersion(in backend: borrowing Backend) throws(BoltError) -> ClusterVersion? {
        try backend.get(ClusterKey.storageVersion.view, in: .meta).flatMap { ClusterVersion($0.lossyText) }
    }

    /// Sets the cluster and storage versions in a database whose cluster hasn't started yet, such as a restored one.
    /// Any downgrade that the old cluster had in progress is dropped.
    package static func setVersionOfNewCluster(_ version: ClusterVersion, in backend: inout Backend) throws(BoltError) {
        let text = ByteSlice(utf8: version.description)
        try backend.put(ClusterKey.version.view, text.view, in: .cluster)
        if try storedDowngrade(in: backend) != nil { try backend.delete(ClusterKey.downgrade.view, in: .cluster) }
        try setStorageVersion(version, in: &backend)
    }

    /// Returns the cluster version stored in the backend, or nil if there isn't one yet. Check it before replaying the
    /// Raft log, because we must not modify a data directory that belongs to a newer version.
    package static func storedVersion(in backend: borrowing Backend) throws(BoltError) -> ClusterVersion? {
        let text = try backend.get(ClusterKey.version.view, in: .cluster)?.lossyText
        return text.flatMap { ClusterVersion($0) }
    }

    /// Returns the target version of the downgrade in progress, if any. This has to come from the backend, because
    /// snapshot files have no field for it.
    package static func storedDowngrade(in backend: borrowing Backend) throws(BoltError) -> ClusterVersion? {
        guard let text = try backend.get(ClusterKey.downgrade.view, in: .cluster),
            let downgrade = try? JSONValue(parsing: text), downgrade["enabled"]?.bool == true
        else { return nil }
        return downgrade["target-version"]?.string.flatMap { ClusterVersion($0) }
    }
}
