// EtcdError.swift: what went wrong, and whether a write may have happened anyway.
//
// An error doesn't mean that nothing was written, since only the reply may have been lost. We can only be sure that a
// write didn't happen if no member received it, or if a member explicitly rejected it.
//
// READ NEXT  Notices.swift

internal import EtcdAPI
internal import EtcdCaller
internal import GRPC

/// The error that ``EtcdClient/EtcdClient`` calls throw. A canceled task gets `CancellationError` instead.
public struct EtcdError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The causes that a program can tell apart.
    public enum Kind: Hashable, Sendable {
        /// No member could serve the call in time. Trying again can help.
        case unavailable
        /// The client was closed.
        case closed
        /// The revision is no longer in the history. Read the keys again, and continue from there.
        case compacted
        /// The lease has ended or could not be renewed in time, or the key of a lock was deleted. Another client may
        /// have the lock.
        case leaseLost
        /// The login has failed, or the user may not do this.
        case denied
        /// The database has reached its quota.
        case noSpace
        /// The request or a setting is wrong, or the request is too large.
        case invalid
        /// The user, role, member or peer URL exists already.
        case alreadyExists
        /// The key, user, role, permission or member that the request needs does not exist.
        case notFound
        /// The state of the cluster does not allow the request, such as the promotion of a learner that lags.
        case failedPrecondition
        /// Anything else; see ``EtcdError/message``.
        case other
    }

    /// The cause.
    public let kind: Kind
    /// The error message from the member or the client.
    public let message: String
    /// Whether the call was a write that may have been executed, or may still be. If false, it's safe to retry.
    public let mayHaveHappened: Bool

    /// The message, with a warning if the write may have happened.
    public var description: String { message + (mayHaveHappened ? " (the write may have happened)" : "") }

    /// For tests of your own code.
    public init(_ kind: Kind, _ message: String, mayHaveHappened: Bool = false) {
        self.kind = kind
        self.message = message
        self.mayHaveHappened = mayHaveHappened
    }

    static func closed(mayHaveHappened: Bool = false) -> EtcdError {
        EtcdError(.closed, "the client was closed", mayHaveHappened: mayHaveHappened)
    }

    /// Classifies a failed call. `requestBytes` is the request's encoded size, and `afterWrite` says whether a member
    /// may have received a write.
    init(_ status: GRPCStatus, requestBytes: Int? = nil, afterWrite: Bool = false) {
        // etcd's protocol identifies errors by their text. When a member cancels a watch, that text is wrapped in a
        // formatted gRPC status.
        var error = status.apiError ?? APIError.allCases.first { status.message.hasSuffix("desc = " + $0.text) }
        // gRPC uses the same message for an oversized reply, in which case the write did happen. We tell them apart by
        // the size it quotes.
        if let requestBytes, status.message.contains("larger than max (\(requestBytes) vs.") {
            error = .requestTooLarge
        }
        var kind = error.map(Kind.init) ?? .other
        if kind == .other { kind = Kind(status.code) }

        // A write that the member explicitly rejected can't have happened.
        let wasRejected =
            switch kind {
            case .compacted, .leaseLost, .denied, .invalid, .alreadyExists, .notFound, .failedPrecondition: true
            case .unavailable:
                [.noLeader, .tooManyRequests, .notSupportedForLearner, .notCapable, .unhealthy].contains(error)
            // etcd executes the write that exceeds the quota, and then reports the error.
            case .noSpace: false
            case .closed, .other: false
            }
        self.init(kind, status.message, mayHaveHappened: afterWrite && !wasRejected)
    }
}

extension EtcdError.Kind {
    /// Classifies an etcd error by its gRPC code, except where the code is too vague.
    fileprivate init(_ error: APIError) {
        self =
            switch error {
            case .compacted: .compacted
            case .leaseNotFound: .leaseLost
            case .noSpace: .noSpace
            case .authenticationFailed, .passwordNotAllowed, .userEmpty, .permissionDenied: .denied
            case .passwordTooLong: .invalid
            case .leaseExists, .memberExists, .peerURLExists, .userExists, .roleExists: .alreadyExists
            case .keyNotFound, .userNotFound, .roleNotFound, .roleNotGranted, .permissionNotGranted: .notFound
            case .notEnoughStartedMembers, .corrupt: .failedPrecondition
            case .tooManyRequests, .leaderTransferTimeout: .unavailable
            default: Self(GRPCCode(rawValue: error.code.rawValue) ?? .unknown)
            }
    }

    /// Classifies a gRPC code. PermissionDenied isn't mapped to `denied`, because a stream reset can also cause it.
    fileprivate init(_ code: GRPCCode) {
        self =
            switch code {
            case .unavailable, .deadlineExceeded: .unavailable
            case .unauthenticated: .denied
            case .invalidArgument, .outOfRange, .unimplemented: .invalid
            case .notFound: .notFound
            case .failedPrecondition: .failedPrecondition
            default: .other
            }
    }
}
