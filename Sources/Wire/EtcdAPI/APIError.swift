// APIError.swift: the errors that clients receive, with etcd's codes and messages.
//
// An error is sent as a gRPC status, which consists of a code and a message. Both must match etcd's exactly, because
// clients depend on them: etcd's Go client recognizes errors by their message, and etcdctl prints it.
//
// Some of etcd's errors are surprising, and this project keeps them. "too many requests" has the code Unknown instead
// of ResourceExhausted. A transaction with an empty operation fails with "key not found".
//
// All modules use this type: the store for keys and revisions, the member when there is no leader, the server for
// requests that are too large.
//
// READ NEXT  LoggedRequest.swift.

/// The status codes of gRPC that etcd uses for its errors.
package enum APICode: Int, Hashable, Sendable {
    /// The caller canceled the request.
    case canceled = 1
    /// An error without a more specific code.
    case unknown = 2
    /// The request is invalid, whatever the state of the server.
    case invalidArgument = 3
    /// The operation did not finish in time. It may still have taken effect.
    case deadlineExceeded = 4
    /// Something that the request names does not exist.
    case notFound = 5
    /// The user is known but not allowed to do this.
    case permissionDenied = 7
    /// A quota or limit is exhausted.
    case resourceExhausted = 8
    /// The current state does not allow the operation.
    case failedPrecondition = 9
    /// In etcd: a revision that cannot be read, or a lease TTL that is too large.
    case outOfRange = 11
    /// This kind of request is not supported.
    case unimplemented = 12
    /// The server cannot handle the request at the moment. Retrying may help.
    case unavailable = 14
    /// Data is lost or corrupt.
    case dataLoss = 15
    /// The request has no valid credentials.
    case unauthenticated = 16
}

/// An error that clients can receive, with etcd's text.
package enum APIError: String, Error, Hashable, Sendable, CaseIterable {
    // MARK: Keys
    case emptyKey = "etcdserver: key is not provided"
    /// `ignore_value` or `ignore_lease` for a key that does not exist, or an empty operation in a transaction.
    case keyNotFound = "etcdserver: key not found"
    /// Both a value and `ignore_value`.
    case valueProvided = "etcdserver: value is provided"
    /// Both a lease and `ignore_lease`.
    case leaseProvided = "etcdserver: lease is provided"
    /// See `--max-txn-ops`.
    case tooManyOperations = "etcdserver: too many operations in txn request"
    /// A transaction that changes a key twice.
    case duplicateKey = "etcdserver: duplicate key given in txn request"
    case invalidSortOption = "etcdserver: invalid sort option"
    /// The requested revision was deleted by a compaction.
    case compacted = "etcdserver: mvcc: required revision has been compacted"
    /// The requested revision is higher than the current one.
    case futureRevision = "etcdserver: mvcc: required revision is a future revision"
    /// The database has reached its quota. See the alarm NOSPACE.
    case noSpace = "etcdserver: mvcc: database space exceeded"

    /// RangeStream can send results only in key order.
    case sortedStream = "RangeStream does not support custom sort orders"
    case filteredStream = "RangeStream does not support revision filters"

    // MARK: Leases
    case leaseNotFound = "etcdserver: requested lease not found"
    /// The requested lease ID is already in use.
    case leaseExists = "etcdserver: lease already exists"
    /// More than 9,000,000,000 seconds.
    case leaseTTLTooLarge = "etcdserver: too large lease TTL"

    // MARK: Watches
    /// The server closed the watch stream.
    case watchCanceled = "etcdserver: watch canceled"

    // MARK: The cluster
    /// Another member has the same ID.
    case memberExists = "etcdserver: member ID already exist"
    /// Another member has one of the peer URLs.
    case peerURLExists = "etcdserver: Peer URLs already exists"
    /// The peer URLs are invalid.
    case badMemberURLs = "etcdserver: given member URLs are invalid"
    case memberNotFound = "etcdserver: member not found"
    /// Only learners can be promoted.
    case memberNotLearner = "etcdserver: can only promote a learner member"
    /// The learner has not received enough of the log to be promoted.
    case learnerNotReady = "etcdserver: can only promote a learner member which is in sync with leader"
    case tooManyLearners = "etcdserver: too many learner members in cluster"
    /// After the change, too few of the voters would have been started.
    case notEnoughStartedMembers = "etcdserver: re-configuration failed due to not enough started members"
    /// The request was meant for another cluster.
    case clusterIDMismatch = "etcdserver: cluster ID mismatch"
    /// A learner serves only serializable reads, `Status` and `Snapshot`. Since 3.6, the code is FailedPrecondition.
    case notSupportedForLearner = "etcdserver: rpc not supported for learner"
    /// The member that should become the leader is unknown or a learner.
    case badLeaderTransferee = "etcdserver: bad leader transferee"
    case leaderTransferTimeout = "etcdserver: request timed out, leader transfer took too long"

    // MARK: The server
    /// See `--max-request-bytes`.
    case requestTooLarge = "etcdserver: request is too large"
    /// Too many committed entries are waiting to be applied.
    case tooManyRequests = "etcdserver: too many requests"
    case noLeader = "etcdserver: no leader"
    /// Only the leader can handle this request.
    case notLeader = "etcdserver: not leader"
    /// The leader changed while the request was in progress.
    case leaderChanged = "etcdserver: leader changed"
    /// The cluster version is not known yet, or does not support the request.
    case notCapable = "etcdserver: not capable"
    /// The server is shutting down.
    case stopped = "etcdserver: server stopped"
    /// The request was not committed in time. It may still take effect later.
    case timeout = "etcdserver: request timed out"
    /// A timeout, probably because the leader failed.
    case timeoutLeaderFail = "etcdserver: request timed out, possibly due to previous leader failure"
    /// A timeout, probably because this member lost its connection to the others.
    case timeoutConnectionLost = "etcdserver: request timed out, possibly due to connection lost"
    /// A timeout while waiting for entries to be applied.
    case timeoutWaitingForApply = "etcdserver: request timed out, waiting for the applied index took too long"
    /// Too few members are connected to change the membership safely.
    case unhealthy = "etcdserver: unhealthy cluster"
    /// The data of the members differs. See the alarm CORRUPT.
    case corrupt = "etcdserver: corrupt cluster"
    /// The client announces its API version with text that is not valid UTF-8.
    case invalidClientVersion = "etcdserver: invalid client api version"
    /// The downgrade's target is not a version.
    case wrongDowngradeFormat = "etcdserver: wrong downgrade target version format"
    /// The downgrade's target is not one minor version below the cluster version.
    case invalidDowngradeTarget = "etcdserver: invalid downgrade target version"
    case downgradeInProgress = "etcdserver: cluster has a downgrade job in progress"
    case noDowngradeInProgress = "etcdserver: no inflight downgrade job"
    /// The downgrade request contains an undefined action.
    case unknownMethod = "etcdserver: unknown method"
    /// An alarm request with an undefined action or type. (etcd 3.7.5 crashes instead.)
    case unknownAlarm = "etcdserver: unknown alarm action or type"
    case requestCanceled = "etcdserver: request cancelled"
    /// The client canceled the request. The text is gRPC's own.
    case contextCanceled = "context canceled"
    /// The client's deadline has passed. The text is gRPC's own.
    case contextDeadline = "context deadline exceeded"

    // MARK: Users and roles
    /// Auth cannot be enabled without a user "root".
    case rootUserNotExist = "etcdserver: root user does not exist"
    /// Auth cannot be enabled while the user "root" does not have the role "root".
    case rootRoleNotGranted = "etcdserver: root user does not have root role"
    case userExists = "etcdserver: user name already exists"
    /// An empty user name, or a request without a token while auth is enabled.
    case userEmpty = "etcdserver: user name is empty"
    case userNotFound = "etcdserver: user name not found"
    case roleExists = "etcdserver: role name already exists"
    case roleNotFound = "etcdserver: role name not found"
    case roleEmpty = "etcdserver: role name is empty"
    /// The user does not exist, or the password is wrong.
    case authenticationFailed = "etcdserver: authentication failed, invalid user ID or password"
    /// A password for a user who may only use a TLS certificate. etcd has no code of its own for this error.
    case passwordNotAllowed = "auth: authentication failed, password was given for no password user"
    /// A new password is longer than bcrypt can hash. etcd passes on its library's error.
    case passwordTooLong = "bcrypt: password length exceeds 72 bytes"
    /// A request to grant a permission does not contain one.
    case permissionNotGiven = "etcdserver: permission not given"
    case permissionDenied = "etcdserver: permission denied"
    case roleNotGranted = "etcdserver: role is not granted to the user"
    case permissionNotGranted = "etcdserver: permission is not granted to the role"
    /// A token was requested while auth is disabled.
    case authNotEnabled = "etcdserver: authentication is not enabled"
    /// The token is unknown or has expired.
    case invalidAuthToken = "etcdserver: invalid auth token"
    /// The change would leave the cluster without an administrator, or a permission's range is invalid.
    case invalidAuthManagement = "etcdserver: invalid auth management"
    /// Users or roles changed after the request's token was checked. The client should try again.
    case authOldRevision = "etcdserver: revision of auth store is old"
}

extension APIError {
    package var text: String { rawValue }

    /// The gRPC status code that's sent with the message.
    package var code: APICode {
        switch self {
        case .emptyKey, .keyNotFound, .valueProvided, .leaseProvided, .tooManyOperations, .duplicateKey,
            .invalidSortOption, .badMemberURLs, .requestTooLarge, .invalidClientVersion, .wrongDowngradeFormat,
            .invalidDowngradeTarget, .userEmpty, .roleEmpty, .authenticationFailed, .permissionNotGiven,
            .invalidAuthManagement, .authOldRevision, .unknownAlarm:
            .invalidArgument
        case .leaseExists, .memberExists, .peerURLExists, .memberNotLearner, .learnerNotReady, .tooManyLearners,
            .clusterIDMismatch, .badLeaderTransferee, .notLeader, .downgradeInProgress, .noDowngradeInProgress,
            .rootUserNotExist, .rootRoleNotGranted, .userExists, .userNotFound, .roleExists, .roleNotFound,
            .roleNotGranted, .permissionNotGranted, .authNotEnabled:
            .failedPrecondition
        case .notSupportedForLearner, .noLeader, .leaderChanged, .notCapable, .stopped, .timeout, .timeoutLeaderFail,
            .timeoutConnectionLost, .timeoutWaitingForApply, .unhealthy:
            .unavailable
        case .leaseNotFound, .memberNotFound: .notFound
        case .compacted, .futureRevision, .leaseTTLTooLarge: .outOfRange
        case .notEnoughStartedMembers, .leaderTransferTimeout, .tooManyRequests, .unknownMethod, .requestCanceled,
            .passwordNotAllowed, .passwordTooLong:
            .unknown
        case .noSpace: .resourceExhausted
        case .watchCanceled, .contextCanceled: .canceled
        case .corrupt: .dataLoss
        case .contextDeadline: .deadlineExceeded
        case .permissionDenied: .permissionDenied
        case .invalidAuthToken: .unauthenticated
        case .sortedStream, .filteredStream: .unimplemented
        }
    }
}

extension APIError: CustomStringConvertible {
    package var description: String { rawValue }
}
