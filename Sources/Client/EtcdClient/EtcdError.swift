// EtcdError.swift: what went wrong, and whether a write may have happened anyway.
//
// An error does not mean that nothing was written: the reply may be all that was lost. A write has certainly not
// happened only if no member has received it, or if a member has answered with a reason for rejecting it.
//
// READ NEXT  Notices.swift

internal import EtcdAPI
internal import EtcdCaller
internal import GRPC

/// The error of every call of ``EtcdClient/EtcdClient``, except in a canceled task, which gets `CancellationError`.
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
        /// The request or a setting is wrong.
        case invalid
        /// Anything else; see ``EtcdError/message``.
        case other
    }

    /// The cause.
    public let kind: Kind
    /// The words of the member, or of the client.
    public let message: String
    /// Whether the call was a write that may have been executed, or may still be. If false, it is safe to repeat.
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

    /// `afterWrite` says whether a member may have received a write.
    init(_ status: GRPCStatus, afterWrite: Bool = false) {
        // A member that ends a watch wraps its reason in the text of a status.
        let error = status.apiError ?? APIError.allCases.first { status.message.hasSuffix("desc = " + $0.text) }
        let kind: Kind =
            switch (error, error?.code, status.code) {
            case (.compacted, _, _): .compacted
            case (.leaseNotFound, _, _): .leaseLost
            case (.noSpace, _, _): .noSpace
            case (.authenticationFailed, _, _), (.userEmpty, _, _), (_, .permissionDenied, _), (_, .unauthenticated, _):
                .denied
            case (_, .invalidArgument, _), (_, .outOfRange, _): .invalid
            case (.tooManyRequests, _, _), (_, .unavailable, _), (_, _, .unavailable), (_, _, .deadlineExceeded):
                .unavailable
            default: .other
            }
        // "No space" is not among them: etcd executes the write that exceeds the quota, and then reports the error.
        let wasRejected =
            [.compacted, .leaseLost, .denied, .invalid].contains(kind)
            || [.noLeader, .tooManyRequests, .notSupportedForLearner].contains(error)
        self.init(kind, status.message, mayHaveHappened: afterWrite && !wasRejected)
    }
}
