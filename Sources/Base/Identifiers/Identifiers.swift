// Identifiers.swift: distinct types for terms, log indexes, revisions and IDs.
//
// A cluster member juggles many kinds of 64-bit number, and they're easy to mix up. A function with three `UInt64`
// parameters accepts them in any order, and that bug could go unnoticed until two members' data diverges. If the
// parameters are a `Term`, a `LogIndex` and a `MemberID`, the compiler catches it.
//
//     type        meaning                                   increases when             special value
//     Term        counts elections (Raft, section 5.1)      a member starts one        0: before any election
//     LogIndex    an entry's position in the Raft log       an entry is appended       0: before the first entry
//     Revision    version of the whole key space (MVCC)     a request changes keys     0: the latest, in requests
//     MemberID    a hash (see the type below)               never                      0: no member
//     ClusterID   hash of the initial members' IDs          never                      0: unknown
//     LeaseID     chosen by the server or the client        never                      0: no lease
//
// Don't confuse log indexes with revisions. A log entry that changes keys creates one revision, no matter how many keys
// it changes. Other entries, such as a membership change or a new leader's empty entry, don't create any. So the two
// numbers drift apart, and you can't compute one from the other.
//
// COST     Nothing at run time. Each type is as small and as fast as the integer it wraps.
// RULES    Identifiers-N1  Converting one kind of number to another takes an explicit `rawValue`.
//          Identifiers-N2  IDs are printed as in etcd, in hexadecimal without leading zeros. Terms, indexes and
//              revisions are printed in decimal.

/// A logical clock that counts elections. There is at most one leader per term (Raft, section 5.1).
@frozen
public struct Term: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public static var zero: Term { Term(rawValue: 0) }
    /// A member that starts an election increases its term to this one.
    @inlinable public var next: Term { Term(rawValue: rawValue + 1) }
    @inlinable public static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }
}

/// The position of an entry in the replicated log. The first entry has index 1.
@frozen
public struct LogIndex: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public static var zero: LogIndex { LogIndex(rawValue: 0) }
    @inlinable public var next: LogIndex { LogIndex(rawValue: rawValue + 1) }
    /// Traps at index 0.
    @inlinable public var previous: LogIndex { LogIndex(rawValue: rawValue - 1) }
    @inlinable public static func < (left: LogIndex, right: LogIndex) -> Bool { left.rawValue < right.rawValue }

    @inlinable public static func + (index: LogIndex, count: Int) -> LogIndex {
        LogIndex(rawValue: index.rawValue + UInt64(count))
    }

    /// Traps if the result would be below 0.
    @inlinable public static func - (index: LogIndex, count: Int) -> LogIndex {
        LogIndex(rawValue: index.rawValue - UInt64(count))
    }

    /// The distance between two positions. Negative if `right` is the later one.
    @inlinable public static func - (left: LogIndex, right: LogIndex) -> Int {
        Int(Int64(bitPattern: left.rawValue &- right.rawValue))
    }

    @inlinable public static func += (index: inout LogIndex, count: Int) { index = index + count }
}

/// Identifies a member: the first eight bytes of a SHA-1 hash of its peer URLs and, for the first members of a cluster,
/// the cluster's token. For a member that is added later, the time is hashed instead of the token.
@frozen
public struct MemberID: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// No member: no vote was cast, or the leader is unknown.
    @inlinable public static var none: MemberID { MemberID(rawValue: 0) }
    /// The numeric order has no meaning. It gives lists the same order on all members.
    @inlinable public static func < (left: MemberID, right: MemberID) -> Bool { left.rawValue < right.rawValue }
}

/// Identifies a cluster: a hash of the IDs of its first members.
@frozen
public struct ClusterID: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// Not known yet.
    @inlinable public static var none: ClusterID { ClusterID(rawValue: 0) }
    /// The numeric order has no meaning. It gives lists the same order on all members.
    @inlinable public static func < (left: ClusterID, right: ClusterID) -> Bool { left.rawValue < right.rawValue }
}

/// A version of the whole key space, created by a request that changes keys. The empty store has revision 1. Signed,
/// because it is signed in the API.
@frozen
public struct Revision: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: Int64
    @inlinable public init(rawValue: Int64) { self.rawValue = rawValue }
    /// In a request: the latest revision.
    @inlinable public static var zero: Revision { Revision(rawValue: 0) }
    @inlinable public var next: Revision { Revision(rawValue: rawValue + 1) }
    @inlinable public var previous: Revision { Revision(rawValue: rawValue - 1) }
    @inlinable public static func < (left: Revision, right: Revision) -> Bool { left.rawValue < right.rawValue }
}

/// Identifies a lease. The keys attached to a lease are deleted if the client stops renewing it.
@frozen
public struct LeaseID: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: Int64
    @inlinable public init(rawValue: Int64) { self.rawValue = rawValue }
    /// The key has no lease.
    @inlinable public static var none: LeaseID { LeaseID(rawValue: 0) }
    /// The numeric order has no meaning. It gives lists the same order on all members.
    @inlinable public static func < (left: LeaseID, right: LeaseID) -> Bool { left.rawValue < right.rawValue }
}

// MARK: - Literals and text
//
// These types accept integer literals. That's safe, because the bug we're guarding against is passing the wrong
// variable.

extension Term: ExpressibleByIntegerLiteral, CustomStringConvertible {
    @inlinable public init(integerLiteral value: UInt64) { self.init(rawValue: value) }
    public var description: String { String(rawValue) }
}

extension LogIndex: ExpressibleByIntegerLiteral, CustomStringConvertible {
    @inlinable public init(integerLiteral value: UInt64) { self.init(rawValue: value) }
    public var description: String { String(rawValue) }
}

extension Revision: ExpressibleByIntegerLiteral, CustomStringConvertible {
    @inlinable public init(integerLiteral value: Int64) { self.init(rawValue: value) }
    public var description: String { String(rawValue) }
}

extension MemberID: ExpressibleByIntegerLiteral, CustomStringConvertible {
    @inlinable public init(integerLiteral value: UInt64) { self.init(rawValue: value) }
    public var description: String { String(rawValue, radix: 16) }
}

extension ClusterID: ExpressibleByIntegerLiteral, CustomStringConvertible {
    @inlinable public init(integerLiteral value: UInt64) { self.init(rawValue: value) }
    public var description: String { String(rawValue, radix: 16) }
}

extension LeaseID: ExpressibleByIntegerLiteral, CustomStringConvertible {
    @inlinable public init(integerLiteral value: Int64) { self.init(rawValue: value) }
    /// The 64 bits as unsigned hexadecimal, without leading zeros (Identifiers-N2). `etcdctl lease list` prints the
    /// same number padded to 16 digits.
    public var description: String { String(UInt64(bitPattern: rawValue), radix: 16) }
}
