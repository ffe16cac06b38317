// Conditions.swift: transactions, which are if, then and else in one step.
//
// READ NEXT  Changes.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers

extension EtcdClient {
    /// Something that a transaction checks.
    public struct Condition: Sendable {
        let compare: Compare

        /// The key exists.
        public static func exists(_ key: some EtcdBytes) -> Condition {
            Condition(key, .greater, .version, .version(0))
        }

        /// The key does not exist.
        public static func isAbsent(_ key: some EtcdBytes) -> Condition {
            Condition(key, .equal, .version, .version(0))
        }

        /// The key was neither written nor deleted since this entry was read.
        public static func isUnchanged(_ entry: Entry) -> Condition {
            Condition(entry.keyBytes, .equal, .mod, .modRevision(Revision(rawValue: entry.modRevision)))
        }

        /// The key exists and has this value.
        public static func value(of key: some EtcdBytes, is value: some EtcdBytes) -> Condition {
            Condition(key, .equal, .value, .value(ByteSlice(of: value)))
        }

        /// The cluster still counts this client as the owner of the lock.
        public static func holds(_ lock: Lock) -> Condition {
            Condition(lock.key, .equal, .create, .createRevision(Revision(rawValue: lock.revision)))
        }

        private init(
            _ key: some EtcdBytes, _ result: Compare.CompareResult, _ target: Compare.CompareTarget,
            _ value: Compare.TargetUnion
        ) {
            compare = Compare(result: result, target: target, key: ByteSlice(of: key), targetUnion: value)
        }
    }

    /// Something that a transaction does.
    public struct Operation: Sendable {
        let request: RequestOp.Request

        /// Reads keys into ``EtcdClient/Outcome/entries``.
        public static func get(_ keys: Keys) -> Operation {
            Operation(request: .requestRange(RangeRequest(key: keys.start, rangeEnd: keys.end)))
        }

        /// Writes a key.
        public static func put(_ key: some EtcdBytes, _ value: some EtcdBytes, lease: Lease? = nil) -> Operation {
            let put = PutRequest(key: ByteSlice(of: key), value: ByteSlice(of: value), lease: lease?.leaseID ?? .none)
            return Operation(request: .requestPut(put))
        }

        /// Deletes keys.
        public static func delete(_ keys: Keys) -> Operation {
            Operation(request: .requestDeleteRange(DeleteRangeRequest(key: keys.start, rangeEnd: keys.end)))
        }

        var writes: Bool { if case .requestRange = request { false } else { true } }
    }

    /// The result of a transaction.
    public struct Outcome: Hashable, Sendable {
        /// Whether all conditions were true.
        public let succeeded: Bool
        /// What its reads have found, in their order.
        public let entries: [Entry]
        /// The revision after it.
        public let revision: Int64
    }

    /// Checks all conditions and executes one of two lists, with no other write in between.
    ///
    ///     try await etcd.transaction(if: [.isAbsent("owner")], then: [.put("owner", "me")], else: [.get(.key("owner"))])
    @discardableResult
    public func transaction(if conditions: [Condition] = [], then success: [Operation], else failure: [Operation] = [])
        async throws(EtcdError) -> Outcome
    {
        let request = TxnRequest(
            compare: conditions.map(\.compare), success: success.map { RequestOp(request: $0.request) },
            failure: failure.map { RequestOp(request: $0.request) })
        let reply = try await thread.call(request, writes: (success + failure).contains(where: \.writes))
        let found = reply.responses.flatMap {
            if case .responseRange(let range) = $0.response { range.kvs } else { [KeyValue]() }
        }
        return Outcome(succeeded: reply.succeeded, entries: found.map(Entry.init), revision: reply.header.revision)
    }
}
