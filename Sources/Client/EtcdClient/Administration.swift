// Administration.swift: the client's cluster membership and maintenance calls.
//
// Most calls can go to any member. Those that take an endpoint are about that one member, and aren't retried.
//
// READ NEXT  UsersAndRoles.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import GRPC
internal import Identifiers
internal import Protobuf

extension EtcdClient {
    /// A member of the cluster.
    public struct Member: Hashable, Sendable {
        /// The member ID, which is unique within the cluster.
        public let id: UInt64
        /// Empty until the member has started, like ``clientURLs``.
        public let name: String
        /// Where other members reach it.
        public let peerURLs: [String]
        /// Where clients reach it.
        public let clientURLs: [String]
        /// A learner receives the log, but does not vote.
        public let isLearner: Bool

        /// For tests of your own code.
        public init(id: UInt64, name: String, peerURLs: [String], clientURLs: [String], isLearner: Bool = false) {
            self.id = id
            self.name = name
            self.isLearner = isLearner
            self.peerURLs = peerURLs
            self.clientURLs = clientURLs
        }

        init(_ member: ClusterMember) {
            self.init(
                id: member.id.rawValue, name: member.name, peerURLs: member.peerURLs, clientURLs: member.clientURLs,
                isLearner: member.isLearner)
        }
    }

    /// The members, including learners and those that have not started yet.
    public func members() async throws -> [Member] {
        try await thread.call(MemberListRequest(linearizable: true), writes: false).members.map(Member.init)
    }

    /// Adds a member to the cluster's configuration. Start the member after this returns.
    public func addMember(peerURLs: [String], asLearner: Bool = false) async throws -> Member {
        let reply = try await thread.call(MemberAddRequest(peerURLs: peerURLs, isLearner: asLearner), writes: true)
        return Member(reply.member ?? ClusterMember())
    }

    /// Promotes a learner to a voting member. The learner must have caught up with the leader.
    public func promoteMember(_ id: UInt64) async throws {
        try await thread.call(MemberPromoteRequest(id: MemberID(rawValue: id)), writes: true)
    }

    /// Changes where other members reach a member.
    public func updateMember(_ id: UInt64, peerURLs: [String]) async throws {
        try await thread.call(MemberUpdateRequest(id: MemberID(rawValue: id), peerURLs: peerURLs), writes: true)
    }

    /// Permanently removes a member from the cluster.
    public func removeMember(_ id: UInt64) async throws {
        try await thread.call(MemberRemoveRequest(id: MemberID(rawValue: id)), writes: true)
    }

    // MARK: Endpoints

    /// Uses these endpoints from now on. They must use TLS if the earlier ones do.
    public func setEndpoints(_ endpoints: [String]) async throws {
        try await thread.perform("setEndpoints") { (caller, done: @escaping ClientThread.Done<Void>) in
            try caller.setEndpoints(endpoints)
            done(.success(()))
            return { false }
        }
    }

    /// Switches to the endpoints that the voting members advertise, and returns them. Endpoints that don't match the
    /// client's TLS setting are ignored. If that leaves none, the client keeps its current endpoints.
    @discardableResult
    public func syncEndpoints() async throws -> [String] {
        let advertised = try await members().filter { !$0.isLearner }.flatMap(\.clientURLs)
        let usable = advertised.filter { Self.isEncrypted($0) == usesTLS }
        if !usable.isEmpty { try await setEndpoints(usable) }
        return usable
    }

    /// Calls ``syncEndpoints()`` periodically until the task is canceled.
    public func followMembers(every pause: Duration = .seconds(30)) async throws -> Never {
        while true {
            _ = try await retryingWhileUnavailable { try await self.syncEndpoints() }
            try await Task.sleep(for: pause)
        }
    }

    // MARK: Maintenance

    /// A member's status, as reported by that member.
    public struct Status: Hashable, Sendable {
        /// Its ID.
        public let member: UInt64
        /// The ID of its leader, if it knows one.
        public let leader: UInt64?
        /// Its version of etcd.
        public let version: String
        /// The latest revision that it has.
        public let revision: Int64
        /// Its current Raft term.
        public let term: UInt64
        /// The index of the last Raft log entry it knows to be committed.
        public let committedIndex: UInt64
        /// The last entry that it has applied.
        public let appliedIndex: UInt64
        /// The size of its database file.
        public let databaseBytes: Int64
        /// The part of that file which would remain after ``EtcdClient/defragment(_:)``.
        public let usedBytes: Int64
        /// Descriptions of its alarms and other problems.
        public let errors: [String]

        /// For tests of your own code.
        public init(
            member: UInt64, leader: UInt64?, version: String = "", revision: Int64 = 1, term: UInt64 = 1,
            committedIndex: UInt64 = 0, appliedIndex: UInt64 = 0, databaseBytes: Int64 = 0, usedBytes: Int64 = 0,
            errors: [String] = []
        ) {
            self.member = member
            self.leader = leader
            self.version = version
            self.revision = revision
            self.term = term
            self.committedIndex = committedIndex
            self.appliedIndex = appliedIndex
            self.databaseBytes = databaseBytes
            self.usedBytes = usedBytes
            self.errors = errors
        }
    }

    /// A condition in which the cluster rejects writes, and the ID of the member that has reported it.
    public enum Alarm: Hashable, Sendable {
        /// A database has reached its quota.
        case noSpace(member: UInt64)
        /// A database differs from the others.
        case corrupt(member: UInt64)
    }

    /// Returns one member's status. This works even if the member has no leader.
    public func status(of endpoint: String) async throws -> Status {
        let reply = try await thread.call(StatusRequest(), writes: false, at: endpoint)
        return Status(
            member: reply.header?.memberID.rawValue ?? 0, leader: reply.leader == .none ? nil : reply.leader.rawValue,
            version: reply.version, revision: reply.header.revision, term: reply.raftTerm.rawValue,
            committedIndex: reply.raftIndex.rawValue, appliedIndex: reply.raftAppliedIndex.rawValue,
            databaseBytes: reply.dbSize, usedBytes: reply.dbSizeInUse, errors: reply.errors)
    }

    /// The hash of one member's history up to a revision. Members that have compacted to the same revision must agree.
    public func hash(of endpoint: String, at revision: Int64) async throws -> (hash: UInt32, compactedAt: Int64) {
        let request = HashKVRequest(revision: Revision(rawValue: revision))
        let reply = try await thread.call(request, writes: false, at: endpoint)
        return (reply.hash, reply.compactRevision.rawValue)
    }

    /// Makes one member give the free space in its database back to the file system.
    public func defragment(_ endpoint: String) async throws {
        try await thread.call(DefragmentRequest(), writes: true, at: endpoint)
    }

    /// Transfers leadership to another member. `endpoint` must be the current leader's.
    public func moveLeader(from endpoint: String, to member: UInt64) async throws {
        try await thread.call(MoveLeaderRequest(targetID: MemberID(rawValue: member)), writes: true, at: endpoint)
    }

    /// The alarms that are active.
    public func alarms() async throws -> [Alarm] {
        try await thread.call(AlarmRequest(action: .get), writes: false).alarms.map {
            $0.alarm == .nospace ? .noSpace(member: $0.memberID.rawValue) : .corrupt(member: $0.memberID.rawValue)
        }
    }

    /// Clears an alarm. Fix its cause first.
    public func disarm(_ alarm: Alarm) async throws {
        let request =
            switch alarm {
            case .noSpace(let id): AlarmRequest(action: .deactivate, memberID: MemberID(rawValue: id), alarm: .nospace)
            case .corrupt(let id): AlarmRequest(action: .deactivate, memberID: MemberID(rawValue: id), alarm: .corrupt)
            }
        try await thread.call(request, writes: true)
    }

    /// Reads a snapshot of one member's database, for `etcdutl snapshot restore`. It is complete if this returns.
    ///
    /// `write` receives the chunks in order, on a dedicated thread. It may block, which only slows down the snapshot.
    public func snapshot(of endpoint: String, write: @escaping @Sendable ([UInt8]) throws -> Void) async throws {
        let snapshotThread = try ClientThread(settings, observer: thread.observer)
        defer { snapshotThread.close() }

        // `done` only accepts an `EtcdError`, so an error thrown by `write` travels in a nested result.
        let writeResult: Result<Void, any Error> = try await snapshotThread.perform("Snapshot") { caller, done in
            var isStopped = false
            try caller.only(endpoint).stream("/etcdserverpb.Maintenance/Snapshot", SnapshotRequest()) { message in
                guard !isStopped else { return }
                do { try write(SnapshotResponse(decoding: ByteSlice(copying: message)).blob.array) } catch {
                    done(.success(.failure(error)))
                }
            } ended: {
                done($0.code == .ok ? .success(.success(())) : .failure(EtcdError($0)))
            }
            return {
                isStopped = true
                return false
            }
        }
        try writeResult.get()
    }
}
