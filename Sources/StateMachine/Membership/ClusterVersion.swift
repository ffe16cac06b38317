// ClusterVersion.swift: the etcd version whose features every member supports.
//
// During a rolling upgrade, members run different versions, yet all of them must be able to apply every log entry. So
// the cluster has a version of its own, which determines the features it can use. Normally that's the lowest major and
// minor version of any member. The database stores it with a patch number of zero, such as "3.5.0".
//
// The leader polls the members for their versions and calls `decide` to find out what to propose next. For example:
//
//     cluster version     downgrade to    member versions            step
//     none                                3.7.5  3.4.23  3.5.37      set 3.4
//     none                                3.7.5  no reply            set 3.0 as a placeholder
//     3.5                                 3.6.18  3.7.5              set 3.6
//     3.5                                 3.6.18  no reply           none
//     3.5                                 3.4.23                     none: only a downgrade lowers it
//     3.7                 3.6             3.7.5  3.7.5               set 3.6
//     3.6                 3.6             3.6.18  3.7.5              none
//     3.6                 3.6             3.6.18  3.6.18             end the downgrade
//
// READ NEXT  Release.swift.
// SHOWN BY  MembershipTests

/// The major and minor version of a cluster.
package struct ClusterVersion: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let major: Int
    package let minor: Int

    package init(major: Int, minor: Int) {
        self.major = major
        self.minor = minor
    }

    /// Parses a version such as "3.5.0", "3.5" or "3.5.1-rc.0", ignoring everything after the minor number. Returns nil
    /// if it's malformed.
    package init?(_ text: some StringProtocol) {
        let parts = text.split(separator: ".", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count >= 2, let major = Int(parts[0]), let minor = Int(parts[1]), major >= 0, minor >= 0 else {
            return nil
        }
        self.init(major: major, minor: minor)
    }

    /// The placeholder a new cluster uses until all members have reported their versions. Every etcd 3 supports it.
    package static let oldest = ClusterVersion(major: 3, minor: 0)

    /// This version, or nil if it's still the `oldest` placeholder.
    package var decided: ClusterVersion? { self > .oldest ? self : nil }

    package var next: ClusterVersion { ClusterVersion(major: major, minor: minor + 1) }
    package var previous: ClusterVersion { ClusterVersion(major: major, minor: minor - 1) }

    /// A change for the leader to propose through Raft.
    package enum Step: Hashable, Sendable {
        case set(ClusterVersion)
        /// Clears the downgrade target, because every member now runs that version.
        case endDowngrade
    }

    /// Returns what the leader should propose, or nil if there's nothing to do. `target` is nil unless a downgrade is
    /// in progress. `servers` holds each member's version, including the leader's, with nil for any that didn't reply.
    package static func decide(
        from current: ClusterVersion?, downgrade target: ClusterVersion?, servers: [ClusterVersion?]
    ) -> Step? {
        // A member that didn't reply could be running anything, so the minimum is only known if everyone replied.
        let lowest = servers.contains(nil) ? nil : servers.compactMap(\.self).min()

        // A new cluster gets a version right away, even if it's only the placeholder, so clients don't have to wait for
        // a missing member. Any later change needs a reply from everyone. Otherwise the leader could enable entries
        // that the missing member can't apply when it comes back.
        guard let current else { return .set(lowest ?? .oldest) }
        guard let lowest else { return nil }

        // Outside a downgrade, the version only goes up (Membership-U4), which happens once the last member has been
        // upgraded. The leader also ignores a downgrade while the version is still the placeholder, because a restored
        // database can carry over another cluster's downgrade target.
        guard let target, current.decided != nil else { return lowest > current ? .set(lowest) : nil }

        // In a downgrade, the cluster version changes before the binaries do. First the leader lowers it to the target,
        // provided that's exactly one minor version down and not every member runs something newer than `current`. Then
        // the operator restarts the members on the older version, and the downgrade ends when all of them report it.
        if current == target { return servers.allSatisfy { $0 == target } ? .endDowngrade : nil }
        return current == target.next && lowest <= current ? .set(target) : nil
    }

    package static func < (left: ClusterVersion, right: ClusterVersion) -> Bool {
        (left.major, left.minor) < (right.major, right.minor)
    }

    /// The version as operators type it, such as "3.5".
    package var short: String { "\(major).\(minor)" }

    /// The version as the database stores it, such as "3.5.0".
    package var description: String { "\(major).\(minor).0" }
}
