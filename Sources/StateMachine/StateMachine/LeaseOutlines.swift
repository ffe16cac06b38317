// LeaseOutlines.swift: whether a user may renew a lease, without reading its keys.
//
// A renewal needs WRITE permission for all keys of the lease. But a lease may have a million keys, and the store may be
// in use on another thread (Member/Writes/Job.swift). While auth is enabled, each lease therefore has an OUTLINE: a few ranges
// that contain all of its keys.
//
//     keys       locks/a  locks/b  locks/c  ...  locks/z     services/web
//     outline    [---------------------------------]         []
//
// A user who may write the whole outline may write the keys. The reverse is not true: the ranges also contain keys that
// are not attached, or not any more. An outline can therefore allow a renewal, but only the keys can forbid one.
//
// COST     about 200 bytes for a lease with one key. Outlines are in memory only, and no command depends on them.
// READ NEXT  AuthCommands.swift
// SHOWN BY   LeasesInJobsTests

package import Auth
import Bytes
import Containers
import EtcdAPI
package import Identifiers
import Leases
import MVCC

struct LeaseOutlines {
    /// The keys from `first` up to and including `last`.
    fileprivate typealias Keys = (first: ByteSlice, last: ByteSlice)

    /// Each one is sorted, and its ranges do not overlap.
    fileprivate private(set) var outlines: GradualDictionary<LeaseID, [Keys]>

    private static let rangeLimit = 8
    /// A lease with a longer key has no outline, because outlines can outlive their keys, and no quota counts them.
    private static let longestKey = 1024

    /// Outlines all leases if auth is enabled, and none otherwise.
    init(of leases: Leases, in store: borrowing Store, _ auth: Auth) {
        outlines = GradualDictionary(seed: store.seed)
        guard auth.isEnabled else { return }
        for lease in leases.idsInParts.joined() {
            for (position, row) in leases.keys(of: lease).enumerated() {
                add(store.key(row), to: lease, isFirst: position == 0)
            }
        }
    }

    /// Extends an outline by a key, or begins a new one with the `isFirst` key.
    mutating func add(_ key: ByteView, to lease: LeaseID, isFirst: Bool) {
        guard key.count <= Self.longestKey else { return remove(lease) }
        if isFirst { outlines[lease] = [] }
        _ = outlines.update(lease) { ranges in
            let position = ranges.firstIndex { key <= $0.last.view } ?? ranges.count
            if position < ranges.count, ranges[position].first.view <= key { return }
            let copy = ByteSlice(copying: key)
            ranges.insert((copy, copy), at: position)
            if ranges.count > Self.rangeLimit { Self.joinClosest(&ranges) }
        }
    }

    mutating func remove(_ lease: LeaseID) { outlines[lease] = nil }

    /// Joins the neighbours with the longest common prefix, because permissions are usually given for prefixes.
    private static func joinClosest(_ ranges: inout [Keys]) {
        var closest = (position: 1, length: 0)
        for position in 1..<ranges.count {
            let (left, right) = (ranges[position - 1].last.view, ranges[position].first.view)
            var length = 0
            while length < min(left.count, right.count), left[length] == right[length] { length += 1 }
            if length > closest.length { closest = (position, length) }
        }
        let right = ranges.remove(at: closest.position)
        ranges[closest.position - 1].last = right.last
    }
}

/// The users and the outlines at one moment. It shares nothing that changes with the state machine.
package struct LeasePermissions {
    package let auth: Auth
    fileprivate let leases: Leases
    fileprivate let outlines: LeaseOutlines

    /// Whether the caller may renew or revoke this lease. False also if only its keys could tell.
    package func surelyAllow(_ caller: Caller, toChange lease: LeaseID) -> Bool {
        guard auth.isEnabled else { return true }
        guard auth.rejectionUnlessUser(caller) == nil else { return false }
        if auth.rejectionUnlessRoot(caller) == nil || leases[lease]?.keyCount ?? 0 == 0 { return true }
        guard let outline = outlines.outlines[lease] else { return false }
        return outline.allSatisfy { first, last in
            auth.rejection(of: caller, .write, last.view) == nil
                && auth.rejection(of: caller, .write, first.view, last.view) == nil
        }
    }
}

extension StateMachine {
    package var leasePermissions: LeasePermissions { LeasePermissions(auth: auth, leases: leases, outlines: outlines) }
}
