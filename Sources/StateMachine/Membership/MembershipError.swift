// MembershipError.swift: why a change of the membership was rejected.
//
// All members must reject the same changes, whatever version they run. The first six errors therefore depend only on
// the entries applied before, and they have the same texts as etcd's. The last two are different: the log or the
// database contains something that this server cannot read. A member that cannot tell who belongs to its cluster must
// not serve requests.
//
// READ NEXT  ClusterVersion.swift.

package import EtcdAPI

package enum MembershipError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A removed ID cannot be used again, because old messages from that member may still arrive.
    case idRemoved
    case idExists
    case idNotFound
    /// Another member already has one of the peer URLs.
    case peerURLExists
    /// Only learners can be promoted.
    case notALearner
    /// See `LearnerLimit`.
    case tooManyLearners
    /// A cluster without voters could never commit an entry again.
    case lastVoter
    /// Data that no etcd writes, in the log, a snapshot or a configuration change.
    case unreadable(what: String, why: String)
    /// Keys or users in etcd's own v2 store, which this server does not have.
    case v2Store(found: String)

    /// The error for a client. Nil for bytes that cannot be read: then the member stops.
    package var rejection: APIError? {
        switch self {
        case .idRemoved, .idNotFound: .memberNotFound
        case .idExists: .memberExists
        case .peerURLExists: .peerURLExists
        case .notALearner: .memberNotLearner
        case .tooManyLearners: .tooManyLearners
        case .lastVoter: .notEnoughStartedMembers
        case .unreadable, .v2Store: nil
        }
    }

    /// The first six texts are etcd's, and clients may compare them.
    package var description: String {
        switch self {
        case .idRemoved: "membership: ID removed"
        case .idExists: "membership: ID exists"
        case .idNotFound: "membership: ID not found"
        case .peerURLExists: "membership: peerURL exists"
        case .notALearner: "membership: can only promote a learner member"
        case .tooManyLearners: "membership: too many learner members in cluster"
        case .lastVoter: "membership: the last voter cannot be removed"
        case .unreadable(let what, let why):
            "cannot read \(what): \(why). Without it, this member does not know who belongs to the cluster: restore this member from "
                + "a snapshot, or remove it and add it again with an empty directory."
        case .v2Store(let found): "\(found), from an etcd with --enable-v2. " + Membership.v2StoreAdvice
        }
    }
}
