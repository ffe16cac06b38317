// Conditions.swift: the client's transactions, with their conditions, operations and results.
//
// A transaction is an atomic if/then/else. The cluster checks a list of conditions and runs one of two lists of
// operations, with no other write in between. That's enough to build compare-and-swap and locks. The types here wrap
// etcd's protobuf messages, which keeps those out of the public API.
//
// READ NEXT  Changes.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers

extension EtcdClient {
    /// A comparison that a transaction checks before choosing its branch.
    public struct Condition: Sendable {
        let compare: Compare

        /// The key exists.
        public static func exists(_ key: some EtcdBytes) -> Condition { version(of: .key(key), .greater, 0) }

        /// The key does not exist.
        public static func isAbsent(_ key: some EtcdBytes) -> Condition { version(of: .key(key), .equal, 0) }

        /// The key was neither written nor deleted since this entry was read.
        public static func isUnchanged(_ entry: Entry) -> Condition {
            modRevision(of: .key(entry.keyBytes), .equal, entry.modRevision)
        }

        /// The key exists and has this value.
        public static func value(of key: some EtcdBytes, is value: some EtcdBytes) -> Condition {
            .value(of: .key(key), .equal, value)
        }

        /// The cluster still counts this client as the owner of the lock.
        public static func holds(_ lock: Lock) -> Condition {
            createRevision(of: .key(lock.key), .equal, lock.revision)
        }

        /// Compares the value of each of these keys. False if none exists.
        public static func value(of keys: Keys, _ relation: Relation, _ value: some EtcdBytes) -> Condition {
            Condition(keys, relation, .value, .value(ByteSlice(of: value)))
        }

        /// Compares the version of each of these keys, or 0 if none exists.
        public static func version(of keys: Keys, _ relation: Relation, _ version: Int64) -> Condition {
            Condition(keys, relation, .version, .version(version))
        }

        /// Compares the revision at which each of these keys was created, or 0 if none exists.
        public static func createRevision(of keys: Keys, _ relation: Relation, _ revision: Int64) -> Condition {
            Condition(keys, relation, .create, .createRevision(Revision(rawValue: revision)))
        }

        /// Compares the revision at which each of these keys was last written, or 0 if none exists.
        public static func modRevision(of keys: Keys, _ relation: Relation, _ revision: Int64) -> Condition {
            Condition(keys, relation, .mod, .modRevision(Revision(rawValue: revision)))
        }

        /// Each of these keys has this lease. Nil matches a key without a lease, and one that does not exist.
        public static func lease(of keys: Keys, is lease: Lease?) -> Condition {
            Condition(keys, .equal, .lease, .lease(lease?.leaseID ?? .none))
        }

        private init(_ keys: Keys, _ relation: Relation, _ target: Compare.CompareTarget, _ value: Compare.TargetUnion)
        {
            let result: Compare.CompareResult =
                switch relation {
                case .equal: .equal
                case .notEqual: .notEqual
                case .less: .less
                case .greater: .greater
                }
            compare = Compare(result: result, target: target, key: keys.start, targetUnion: value, rangeEnd: keys.end)
        }
    }

    /// The comparison operator in a ``Condition``. The stored value is on its left.
    public enum Relation: Hashable, Sendable {
        case equal, notEqual, less, greater
    }

    /// A read, write or nested transaction in one branch of a transaction.
    public struct Operation: Sendable {
        /// Builds the request. This is deferred so that an invalid operation only throws when its transaction runs.
        let request: @Sendable () throws -> RequestOp.Request
        /// Whether the operation can change data. A failed transaction that only reads is always safe to retry.
        var writes = true

        /// Reads keys. It sees what the earlier operations of its transaction have written.
        public static func get(_ keys: Keys, limit: Int? = nil, at revision: Int64? = nil, options: [ReadOption] = [])
            -> Operation
        {
            Operation(
                request: { .requestRange(try RangeRequest(keys, limit: limit, at: revision, options)) }, writes: false)
        }

        /// Writes a key. `returningPrevious` adds its earlier entry to ``EtcdClient/Outcome/previous``.
        public static func put(
            _ key: some EtcdBytes, _ value: some EtcdBytes, lease: Lease? = nil, returningPrevious: Bool = false
        ) -> Operation {
            let key = ByteSlice(of: key)
            let value = ByteSlice(of: value)
            let lease = lease?.leaseID ?? .none
            return Operation(.requestPut(PutRequest(key: key, value: value, lease: lease, prevKV: returningPrevious)))
        }

        /// Updates an existing key's value, and keeps its lease.
        public static func setValue(of key: some EtcdBytes, to value: some EtcdBytes) -> Operation {
            Operation(.requestPut(PutRequest(key: ByteSlice(of: key), value: ByteSlice(of: value), ignoreLease: true)))
        }

        /// Changes or removes an existing key's lease, and keeps its value.
        public static func setLease(of key: some EtcdBytes, to lease: Lease?) -> Operation {
            Operation(
                .requestPut(PutRequest(key: ByteSlice(of: key), lease: lease?.leaseID ?? .none, ignoreValue: true)))
        }

        /// Deletes keys. `returningPrevious` adds their entries to ``EtcdClient/Outcome/previous``.
        public static func delete(_ keys: Keys, returningPrevious: Bool = false) -> Operation {
            let request = DeleteRangeRequest(key: keys.start, rangeEnd: keys.end, prevKV: returningPrevious)
            return Operation(.requestDeleteRange(request))
        }

        /// A nested transaction. Its conditions see the keys as they were before the outer one.
        public static func transaction(
            if conditions: [Condition], then success: [Operation], else failure: [Operation] = []
        )
            -> Operation
        {
            Operation(
                request: { .requestTxn(try TxnRequest(conditions, success, failure)) },
                writes: (success + failure).contains(where: \.writes))
        }
    }

    /// The result of one ``Operation``.
    public enum OperationResult: Hashable, Sendable {
        /// What a read has found. A read between two writes has the revision of the transaction, but lacks the second
        /// write. To watch from its revision, put the read first or last.
        case get(Listing)
        /// A key was written. `previous` is nil for a new key, and without `returningPrevious`.
        case put(previous: Entry?)
        /// `count` keys were deleted. `previous` is empty without `returningPrevious`.
        case delete(count: Int, previous: [Entry])
        /// The outcome of an inner transaction, with the revision of the outer one.
        case transaction(Outcome)
    }

    /// The result of a transaction.
    public struct Outcome: Hashable, Sendable {
        /// Whether all conditions were true.
        public let succeeded: Bool
        /// One result for each operation of the list that was executed, in the same order.
        public let results: [OperationResult]
        /// The store's revision after the transaction.
        public let revision: Int64

        /// The entries returned by all of its reads, in order.
        public var entries: [Entry] {
            results.flatMap { result -> [Entry] in
                switch result {
                case .get(let listing): listing.entries
                case .transaction(let inner): inner.entries
                case .put, .delete: []
                }
            }
        }

        /// The entries it replaced or deleted, for the operations that set `returningPrevious`.
        public var previous: [Entry] {
            results.flatMap { result -> [Entry] in
                switch result {
                case .put(let entry?): [entry]
                case .delete(_, let entries): entries
                case .transaction(let inner): inner.previous
                case .get, .put(nil): []
                }
            }
        }

        /// For tests of your own code.
        public init(succeeded: Bool, results: [OperationResult] = [], revision: Int64) {
            self.succeeded = succeeded
            self.results = results
            self.revision = revision
        }

        /// Decodes a reply by pairing each operation in the branch that ran with its response.
        fileprivate init(_ reply: TxnResponse, to request: TxnRequest, revision: Int64) throws {
            let executed = reply.succeeded ? request.success : request.failure
            let results = try zip(executed, reply.responses).map { operation, result -> OperationResult in
                switch (operation.request, result.response) {
                case (.requestRange(let read), .responseRange(let found)): .get(Listing(found, to: read))
                case (.requestPut, .responsePut(let put)): .put(previous: put.prevKV.map(Entry.init))
                case (.requestDeleteRange, .responseDeleteRange(let deletion)):
                    .delete(count: Int(deletion.deleted), previous: deletion.prevKVs.map(Entry.init))
                case (.requestTxn(let inner), .responseTxn(let innerReply)):
                    .transaction(try Outcome(innerReply, to: inner, revision: revision))
                default: throw EtcdError(.other, "the reply does not match the transaction", mayHaveHappened: true)
                }
            }
            self.init(succeeded: reply.succeeded, results: results, revision: revision)
        }
    }

    /// Checks all conditions and executes one of two lists, with no other write in between.
    ///
    ///     try await etcd.transaction(
    ///         if: [.isAbsent("owner")], then: [.put("owner", "me")], else: [.get(.key("owner"))])
    @discardableResult
    public func transaction(if conditions: [Condition] = [], then success: [Operation], else failure: [Operation] = [])
        async throws -> Outcome
    {
        let request = try TxnRequest(conditions, success, failure)
        let reply = try await thread.call(request, writes: (success + failure).contains(where: \.writes))
        return try Outcome(reply, to: request, revision: reply.header.revision)
    }
}

extension EtcdClient.Operation {
    fileprivate init(_ write: RequestOp.Request) { self.init(request: { write }) }
}

extension TxnRequest {
    fileprivate init(
        _ conditions: [EtcdClient.Condition], _ success: [EtcdClient.Operation], _ failure: [EtcdClient.Operation]
    ) throws {
        self.init(
            compare: conditions.map(\.compare), success: try success.map { RequestOp(request: try $0.request()) },
            failure: try failure.map { RequestOp(request: try $0.request()) })
    }
}
