// MembershipError.swift: why a membership change was rejected.
//
// Most of these errors are ordinary rejections: the client gets an error and the member carries on. Every member has to
// reject the same changes, whichever version it runs, so a rejection depends only on the entries applied before it
// (and, for learners, on a limit that all members must share).
//
// `unreadable` and `v2Store` are different. They mean the log or other stored state contains something this server
// can't interpret. A member that can't tell who's in its cluster must not serve requests, so it stops.
//
// READ NEXT  ClusterVersion.swift.

package import EtcdAPI

package enum MembershipError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The ID belonged to a removed member. It can't be reused, because that member's messages may still arrive.
    case idRemoved
    case idExists
    case idNotFound
    /// Another member already has one of the peer URLs.
    case peerURLExists
    /// Only learners can be promoted.
    case notALearner
    /// The cluster already has as many learners as `LearnerLimit` allows.
    case tooManyLearners
    /// The change would remove the last voter, leaving a cluster that could never commit again.
    case lastVoter
    /// The log, a snapshot or a configuration change contains data that etcd would never write.
    case unreadable(what: String, why: String)
    /// We found keys or users that belong in etcd's separate v2 store, which this server doesn't have.
    case v2Store(found: String)

    /// The error to return to the client, or nil if the error is fatal and the member has to stop.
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

    /// The first six messages are identical to etcd's, since clients may match on them.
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
