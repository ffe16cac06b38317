// Saving.swift: stores the membership in the database.
//
// etcd 3.6 and etcd's tools read the members from the database. These are the buckets:
//
//     bucket members           a3e83f3a1a14fb1f  ->  the member as JSON
//     bucket members_removed   11e9f8c4d5a2b344  ->  removed
//     bucket cluster           clusterVersion    ->  3.7.0
//                              downgrade         ->  {"target-version":"3.6.0","enabled":true}
//     bucket meta              storageVersion    ->  the cluster version again, from 3.6 on
//
// An entry first changes the membership in memory. `save` then writes the changes in the same batch as the index of the
// applied entry.
//
// AFTER A RESTART, the member applies its log again, including entries that the database already contains. For these,
// the caller uses `forgetUnsaved` instead of `save`. Otherwise, applying entry 3 again would bring back a name that
// entry 900 had changed.
//
// REPAIR. etcd 3.5.1 does not update members in the buckets after it has added them. Later versions correct this at
// startup, and so does `repair`. It compares the buckets with the membership and writes only the differences.
//
// READ NEXT  V2Membership.swift.

package import Backend
package import BoltFile
internal import Bytes
internal import Identifiers
internal import JSON

/// A downgrade as stored in the bucket `cluster`.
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

/// The changes that are not in the buckets yet.
struct Unsaved: Hashable, Sendable {
    var ids: [MemberID] = []
    var version = false
    var downgrade: Downgrade?

    var isEmpty: Bool { ids.isEmpty && !version && downgrade == nil }

    mutating func note(_ id: MemberID) { if !ids.contains(id) { ids.append(id) } }
}

private enum ClusterKey {
    static let version: ByteSlice = "clusterVersion"
    static let downgrade: ByteSlice = "downgrade"
    static let storageVersion: ByteSlice = "storageVersion"
    static let removed: ByteSlice = "removed"
}

extension Membership {
    package var hasUnsaved: Bool { !unsaved.isEmpty }

    /// Marks all changes as saved, because the database already contains them or newer ones.
    package mutating func forgetUnsaved() { unsaved = Unsaved() }

    /// Writes all changes to the buckets. Call it in the same batch as the entry that made them.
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

    /// Makes the buckets match this membership. Call it after the log has been applied at startup.
    package mutating func repair(_ backend: inout Backend) throws(BoltError) {
        for peer in peers {
            let key = ByteSlice(utf8: peer.id.description)
            let text = peer.json
            let stored = try backend.get(key.view, in: .members).map { $0 == text.view } ?? false
            if !stored { unsaved.note(peer.id) }
        }
        for id in removed {
            let key = ByteSlice(utf8: id.description)
            if try backend.get(key.view, in: .membersRemoved) == nil { unsaved.note(id) }
        }
        if let version {
            let text = ByteSlice(utf8: version.description)
            let stored = try backend.get(ClusterKey.version.view, in: .cluster).map { $0 == text.view } ?? false
            if !stored { unsaved.version = true }
            try Self.setStorageVersion(version, in: &backend)
        }
        try save(to: &backend)
        // Members that the log does not know: etcd 3.5.1 has not deleted them, or the database is from another cluster.
        let known = Set(peers.map(\.id.description.exact))
        for key in try Self.keys(of: .members, in: backend) where !known.contains(key) {
            try backend.delete(key.view, in: .members)
        }
    }

    /// Replaces the members in the buckets by these, because the database now belongs to another cluster.
    package mutating func replaceMembers(in backend: inout Backend) throws(BoltError) {
        for bucket in [BackendBucket.members, .membersRemoved] {
            for key in try Self.keys(of: bucket, in: backend) { try backend.delete(key.view, in: bucket) }
        }
        try repair(&backend)
    }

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

    /// Whether the database lists this member.
    package func isStored(in backend: borrowing Backend) throws(BoltError) -> Bool {
        let key = ByteSlice(utf8: ownID.description)
        return try backend.get(key.view, in: .members) != nil
    }

    // MARK: Versions

    /// Marks the database as one of this version, unless the version is not decided.
    package static func setStorageVersion(_ version: ClusterVersion, in backend: inout Backend) throws(BoltError) {
        let wanted = Release(version).has(.storageVersion) ? version : nil
        guard version.decided != nil, try storageVersion(in: backend) != wanted else { return }
        if let wanted {
            let text = ByteSlice(utf8: wanted.description)
            try backend.put(ClusterKey.storageVersion.view, text.view, in: .meta)
        } else {
            try backend.delete(ClusterKey.storageVersion.view, in: .meta)
        }
    }

    /// Nil for a database of 3.5 or earlier.
    package static func storageVersion(in backend: borrowing Backend) throws(BoltError) -> ClusterVersion? {
        try backend.get(ClusterKey.storageVersion.view, in: .meta).flatMap { ClusterVersion($0.lossyText) }
    }

    /// Chooses the version for a database whose cluster has not started yet, and forgets the old cluster's downgrade.
    package static func setVersionOfNewCluster(_ version: ClusterVersion, in backend: inout Backend) throws(BoltError) {
        let text = ByteSlice(utf8: version.description)
        try backend.put(ClusterKey.version.view, text.view, in: .cluster)
        if try storedDowngrade(in: backend) != nil { try backend.delete(ClusterKey.downgrade.view, in: .cluster) }
        try setStorageVersion(version, in: &backend)
    }

    /// The cluster version in the database; nil if there is no version yet. Check it before reading the log: a data
    /// directory of a later version must not be changed.
    package static func storedVersion(in backend: borrowing Backend) throws(BoltError) -> ClusterVersion? {
        let text = try backend.get(ClusterKey.version.view, in: .cluster)?.lossyText
        return text.flatMap { ClusterVersion($0) }
    }

    /// The target of the downgrade in progress. Only the database knows it, because snapshot files have no place for it.
    package static func storedDowngrade(in backend: borrowing Backend) throws(BoltError) -> ClusterVersion? {
        guard let text = try backend.get(ClusterKey.downgrade.view, in: .cluster),
            let downgrade = try? JSONValue(parsing: text), downgrade["enabled"]?.bool == true
        else { return nil }
        return downgrade["target-version"]?.string.flatMap { ClusterVersion($0) }
    }
}
