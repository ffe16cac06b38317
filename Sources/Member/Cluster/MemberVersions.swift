// MemberVersions.swift: which etcd version this member acts as.
//
// An operator upgrades etcd by replacing its binary. This server covers three versions in one binary, so it has to
// choose which to announce. The choice matters: once every member announces a higher version, the leader raises the
// cluster version and older binaries can no longer run.
//
//     --cluster-version    the member finds    it announces
//     not set              a new cluster       3.7 until the cluster has a version, then that version
//     not set              a 3.5 cluster       3.5, so that you can still roll back to etcd 3.5
//     3.7                  a 3.5 cluster       3.6, then 3.7 once the cluster has reached 3.6
//     3.5                  a 3.6 cluster       nothing: it refuses to start
//
// Log entries outlive a version change, and that's a problem for announcements, the entries that publish a member's
// attributes or the cluster version. They come in an old (v2) and a new (v3) form (Release.swift). etcd 3.7 skips the
// old form that 3.5 writes (before 3.7.4, it panics), and etcd 3.6 panics on an entry that once raised the cluster to
// 3.7, even during replay. So after a version change, the member saves a snapshot and drops those entries. That keeps
// them from new followers, and from an etcd binary that takes over the data directory.
//
// RULES    Member-V1  without `--cluster-version`, a member never announces a version its cluster hasn't had. The
//              exceptions are before it knows the cluster version, and in a 3.4 cluster, where it announces 3.5.
//          Member-V2  once a member reports a storage version, that version of etcd can start from its data directory.
// READ NEXT  DisputedWrites.swift
// SHOWN BY   VersionTests, RandomFaultTests

import Apply
import Backend
import BoltFile
package import Identifiers
package import Membership
import RaftMessages

/// A member's own version, and what it knows about the cluster version.
package struct Versions: Sendable {
    /// The value of `--cluster-version`, if it's set.
    private let setting: ClusterVersion?
    /// The highest cluster version seen since startup. Initially it comes from the database or, failing that, the log.
    private var highestSeen: ClusterVersion?
    /// Whether this member is one of the cluster's initial members or has applied the entry that adds it.
    private var isMember: Bool
    /// The current cluster version. Nil until it has been decided and log replay has caught up with the database.
    package private(set) var cluster: ClusterVersion?
    /// Whether a leader of this cluster has set `cluster`. If not, it's nil or was inherited from a restored database.
    private var isAgreed = false
    /// The etcd version that can start from this data directory (Member-V2). It follows `cluster` as soon as
    /// `neededSnapshot` is on disk.
    package private(set) var storage: ClusterVersion?
    /// The target version, if a downgrade is in progress.
    package private(set) var downgrade: ClusterVersion?

    /// The log must be compacted through this index before etcd can read it, at the cluster version or the next one up.
    private(set) var lastOutdated = LogIndex.zero
    /// The member needs a snapshot at or after this index before it can report the new storage version.
    private(set) var neededSnapshot = LogIndex.zero

    /// For each release in `Release.all`, the index of the last applied entry that it couldn't read.
    private var lastUnreadable = Release.all.map { _ in LogIndex.zero }
    /// The cluster version as of the last applied entry. Unlike `cluster`, it passes through old values during replay.
    private var replayed: ClusterVersion?
    /// The index of the last entry that lowered the cluster version.
    private var lastDowngradeIndex = LogIndex.zero
    /// Whether we've seen an entry in the v2 form, a sign that the cluster has had members older than 3.6.
    private var hasV2Entries = false

    init(setting: ClusterVersion?, _ members: Membership, _ backend: borrowing Backend, log: [Entry]) throws(BoltError)
    {
        self.setting = setting

        // Peers can ask for our version before we've replayed the log, so start from what's on disk. Only trust the
        // database if it lists this member. One that's still joining may have just the early part of the cluster's
        // history, with a version that's long out of date.
        if try members.isStored(in: backend) { highestSeen = try Membership.storedVersion(in: backend)?.decided }

        // A cluster's initial members are added by the bootstrap entries, which have term 1.
        isMember = members.after(Array(log.prefix { $0.term.rawValue == 1 })).own != nil
        downgrade = try Membership.storedDowngrade(in: backend)
        replayed = members.agreedVersion
        guard highestSeen == nil else { return }

        // After a crash, the first announcements may have reached the WAL but not the database. Look for them there, or
        // we could mistake an existing cluster for a new one and announce too high a version.
        var logged = members.after(log)
        for entry in log where logged.readAnnouncement(entry) == .v2 { hasV2Entries = true }
        if logged.own != nil { highestSeen = logged.version?.decided }
    }

    /// The version this member reports to clients and peers.
    package var announced: Release {
        let lowest = ClusterVersion.supported.lowerBound
        let highest = ClusterVersion.supported.upperBound
        guard let highestSeen else {
            // We don't know the cluster version yet. Unless the operator chose one, an initial member that has seen no
            // sign of older peers announces the highest supported version. Any other member plays it safe and announces
            // the lowest, 3.5, so the leader can't raise the cluster version past that.
            return Release(setting ?? (isMember && !hasV2Entries ? highest : lowest))
        }

        // Without `--cluster-version`, stick to a version the cluster has had (Member-V1). With it, go at most one
        // minor version higher, since an upgrade must not skip one. Never announce less than the cluster version.
        let wanted = setting.map { min($0, highestSeen.next) } ?? highestSeen
        return Release(max(wanted, cluster ?? lowest, lowest))
    }

    /// The form in which this member publishes its attributes. While the cluster may have 3.4 members, that's the v2
    /// form, since they can't read any other.
    var form: Release.Form {
        let mayHaveOldMembers = (cluster ?? highestSeen).map { !Release($0).reads.contains(.v3) } ?? hasV2Entries
        return mayHaveOldMembers ? .v2 : announced.writes
    }

    /// Whether `--cluster-version` makes this member write v2 announcements that the given etcd version can't read. If
    /// so, it must not even follow a leader of that version, because the leader would commit them.
    package func excludes(_ version: ClusterVersion) -> Bool {
        setting != nil && announced.writes == .v2 && !Release(version).reads.contains(.v2)
    }

    /// Whether the given etcd version couldn't read an applied entry after `index`, or our next announcement.
    package func hasUnreadableEntries(for version: ClusterVersion, after index: LogIndex) -> Bool {
        let release = Release(version)

        // `form` isn't final until the cluster has a version, so until then only existing entries count.
        return cluster != nil && !release.reads.contains(form) || lastUnreadable(by: [release.version]) > index
    }

    private func lastUnreadable(by versions: [ClusterVersion]) -> LogIndex {
        zip(Release.all, lastUnreadable).filter { versions.contains($0.0.version) }.map { $0.1 }.max() ?? .zero
    }

    /// Records which etcd releases couldn't read the entry just applied. `version` is the cluster version after it.
    mutating func note(_ kind: Command.Kind, at index: LogIndex, leadingTo version: ClusterVersion?) {
        guard let form = kind.form else { return }
        if form == .v2 { hasV2Entries = true }

        // A release can't read an entry in a form that it lacks, or one that sets a cluster version above its own. A
        // v2 entry's kind doesn't tell us whether it sets the version, so we also check whether the version changed.
        let newVersion = kind == .clusterVersionSet || version != replayed ? version : nil
        for (row, release) in Release.all.enumerated() {
            if !release.reads.contains(form) || newVersion ?? .oldest > release.version { lastUnreadable[row] = index }
        }
        if let version, let replayed, version < replayed { lastDowngradeIndex = index }
    }

    /// Picks up the cluster version from `members`, and works out which snapshot it requires. `isCurrent` says whether
    /// the in-memory membership has caught up with the database.
    private mutating func follow(_ members: Membership, isCurrent: Bool) {
        replayed = members.agreedVersion

        // A member that's replaying its log or still joining passes through versions the cluster had in the past. It
        // must not act on those.
        guard isCurrent, members.own != nil else { return }
        isMember = true
        guard let version = members.version?.decided else { return }

        // Until a leader has set the version, forget what we've seen before, because a database restored from a backup
        // holds another cluster's version. After that, `highestSeen` only rises: as in etcd, a running member never
        // goes back to a lower version. A downgrade therefore lowers only the cluster version, and canceling it undoes
        // that as long as no member has been restarted (Downgrades.swift).
        highestSeen = isAgreed ? max(version, highestSeen ?? version) : version
        cluster = version
        isAgreed = !members.isVersionInherited

        // The log has to be readable by etcd at the cluster version, and at the next one so that an upgrade can start.
        // That takes a snapshot covering every entry either couldn't read. It must cover the last downgrade too, since
        // an earlier snapshot could itself contain the higher version. MemberSnapshots.swift saves it.
        lastOutdated = lastUnreadable(by: [version, version.next])
        neededSnapshot = max(lastOutdated, lastDowngradeIndex)
    }

    /// Advances the storage version if the snapshot on disk at `index` is recent enough. Returns whether it changed.
    mutating func noteSnapshot(at index: LogIndex) -> Bool {
        guard storage != cluster, index >= neededSnapshot else { return false }
        storage = cluster
        return true
    }
}

extension Command.Kind {
    /// The announcement form this command uses, or nil if it isn't an announcement.
    fileprivate var form: Release.Form? {
        switch self {
        case .v2: .v2
        case .clusterVersionSet, .clusterMemberAttrSet, .downgradeInfoSet: .v3
        default: nil
        }
    }
}

extension Versions {
    /// Brings `shared.versions` up to date and returns whether the cluster version changed. Call it whenever the
    /// membership may have changed, and when log replay ends.
    @discardableResult
    static func update(_ shared: inout SharedState, lastSnapshot: LogIndex) -> Bool {
        var versions = shared.versions
        versions.follow(shared.state.membership, isCurrent: shared.hasReplayed)
        versions.downgrade = (try? Membership.storedDowngrade(in: shared.state.backend)) ?? nil
        _ = versions.noteSnapshot(
            at: shared.options.flaws.contains(.reportsStorageEarly) ? shared.applied : lastSnapshot)
        let hasChanged = versions.cluster != shared.versions.cluster
        shared.versions = versions
        return hasChanged
    }
}
