// Namespace.swift: `--namespace`, which confines a proxy's clients to the keys under one prefix.
//
// The proxy adds the prefix to every key in a request and strips it from every key in a response, so clients appear to
// have the keyspace to themselves:
//
//     the client asks for       with the prefix app/, the member receives
//     color                     app/color
//     from a to c               from app/a to app/c
//     from a to the last key    from app/a to app0, the first key without the prefix
//
// The names of locks and elections are keys, too. Leases, revisions, users and snapshots belong to the whole cluster,
// so a namespace prevents accidents, but not attacks. Permissions name the keys with their prefix.
//
// READ NEXT  ProxyDiscovery.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import Protobuf

struct Namespace {
    /// Empty if the proxy has no namespace.
    let prefix: ByteSlice

    // MARK: Requests

    /// Adds the prefix to the keys in an encoded request for the gRPC method at `path`.
    func request(_ bytes: ByteSlice, of path: String) throws(WireError) -> ByteSlice {
        guard !prefix.isEmpty else { return bytes }
        switch path {
        case RangeRequest.path, "/etcdserverpb.KV/RangeStream":
            return try recode(bytes) { (message: inout RangeRequest) in addPrefix(&message.key, &message.rangeEnd) }
        case DeleteRangeRequest.path:
            return try recode(bytes) { (message: inout DeleteRangeRequest) in addPrefix(&message.key, &message.rangeEnd)
            }
        case PutRequest.path: return try recode(bytes) { (message: inout PutRequest) in addPrefix(&message.key) }
        case TxnRequest.path: return try recode(bytes) { (message: inout TxnRequest) in addPrefix(&message) }
        case LockRequest.path:
            return try recode(bytes) { (message: inout LockRequest) in message.name = key(message.name) }
        case UnlockRequest.path: return try recode(bytes) { (message: inout UnlockRequest) in addPrefix(&message.key) }
        case CampaignRequest.path:
            return try recode(bytes) { (message: inout CampaignRequest) in message.name = key(message.name) }
        case LeaderRequest.path, "/v3electionpb.Election/Observe":
            return try recode(bytes) { (message: inout LeaderRequest) in message.name = key(message.name) }
        case ProclaimRequest.path:
            return try recode(bytes) { (message: inout ProclaimRequest) in rewriteKeys(&message.leader, key) }
        case ResignRequest.path:
            return try recode(bytes) { (message: inout ResignRequest) in rewriteKeys(&message.leader, key) }
        default: return bytes
        }
    }

    /// Adds the prefix to a watch's key range.
    func watch(_ request: WatchCreateRequest) -> WatchCreateRequest {
        guard !prefix.isEmpty else { return request }
        var request = request
        // A member treats an empty watch key as the smallest possible key.
        if request.key.isEmpty { request.key = [0] }
        addPrefix(&request.key, &request.rangeEnd)
        return request
    }

    /// Converts a client's key to the key stored in the cluster.
    func key(_ key: ByteSlice) -> ByteSlice { ByteSlice(prefix.array + key.array) }

    /// An empty key stays empty, so that the member rejects the request.
    private func addPrefix(_ key: inout ByteSlice) { if !key.isEmpty { key = self.key(key) } }

    /// Adds the prefix to both ends of a range. An empty `end` means a single key, and stays empty.
    private func addPrefix(_ key: inout ByteSlice, _ end: inout ByteSlice) {
        addPrefix(&key)
        if key.isEmpty {
            end = ByteSlice()
        } else if end == [0] {
            // This means "up to the last key", which has to stop at the end of the namespace.
            end = prefixRange(prefix).end
        } else {
            addPrefix(&end)
        }
    }

    private func addPrefix(_ txn: inout TxnRequest) {
        for position in txn.compare.indices {
            var compare = txn.compare[position]
            addPrefix(&compare.key, &compare.rangeEnd)
            txn.compare[position] = compare
        }
        for position in txn.success.indices { addPrefix(&txn.success[position]) }
        for position in txn.failure.indices { addPrefix(&txn.failure[position]) }
    }

    private func addPrefix(_ operation: inout RequestOp) {
        switch operation.request {
        case .requestRange(var range):
            addPrefix(&range.key, &range.rangeEnd)
            operation.request = .requestRange(range)
        case .requestPut(var put):
            addPrefix(&put.key)
            operation.request = .requestPut(put)
        case .requestDeleteRange(var delete):
            addPrefix(&delete.key, &delete.rangeEnd)
            operation.request = .requestDeleteRange(delete)
        case .requestTxn(var txn):
            addPrefix(&txn)
            operation.request = .requestTxn(txn)
        case nil: break
        }
    }

    // MARK: Replies

    /// Strips the prefix from the keys in an encoded response from the gRPC method at `path`.
    func reply(_ bytes: ByteSlice, of path: String) throws(WireError) -> ByteSlice {
        guard !prefix.isEmpty else { return bytes }
        switch path {
        case RangeRequest.path:
            return try recode(bytes) { (message: inout RangeResponse) in message.kvs = message.kvs.map(unprefixed) }
        case "/etcdserverpb.KV/RangeStream":
            return try recode(bytes) { (message: inout RangeStreamResponse) in
                let keyValues = message.rangeResponse?.kvs ?? []
                message.rangeResponse?.kvs = keyValues.map(unprefixed)
            }
        case PutRequest.path:
            return try recode(bytes) { (message: inout PutResponse) in message.prevKV = message.prevKV.map(unprefixed) }
        case DeleteRangeRequest.path:
            return try recode(bytes) { (message: inout DeleteRangeResponse) in
                message.prevKVs = message.prevKVs.map(unprefixed)
            }
        case TxnRequest.path: return try recode(bytes) { (message: inout TxnResponse) in stripPrefix(&message) }
        case LeaseTimeToLiveRequest.path:
            return try recode(bytes) { (message: inout LeaseTimeToLiveResponse) in
                // A lease can also have keys outside the namespace, which we leave out.
                message.keys = message.keys.filter { $0.view.starts(with: prefix.view) }.map(unprefixedKey)
            }
        case LockRequest.path:
            return try recode(bytes) { (message: inout LockResponse) in message.key = unprefixedKey(message.key) }
        case CampaignRequest.path:
            return try recode(bytes) { (message: inout CampaignResponse) in rewriteKeys(&message.leader, unprefixedKey)
            }
        case LeaderRequest.path, "/v3electionpb.Election/Observe":
            return try recode(bytes) { (message: inout LeaderResponse) in message.kv = message.kv.map(unprefixed) }
        default: return bytes
        }
    }

    /// Strips the prefix from the keys in a watch event.
    func event(_ event: Event) -> Event {
        guard !prefix.isEmpty else { return event }
        var event = event
        event.kv = event.kv.map(unprefixed)
        event.prevKV = event.prevKV.map(unprefixed)
        return event
    }

    private func unprefixedKey(_ key: ByteSlice) -> ByteSlice { key.dropFirst(min(key.count, prefix.count)) }

    private func unprefixed(_ keyValue: KeyValue) -> KeyValue {
        var keyValue = keyValue
        keyValue.key = unprefixedKey(keyValue.key)
        return keyValue
    }

    private func stripPrefix(_ txn: inout TxnResponse) {
        for position in txn.responses.indices {
            switch txn.responses[position].response {
            case .responseRange(var range):
                range.kvs = range.kvs.map(unprefixed)
                txn.responses[position].response = .responseRange(range)
            case .responsePut(var put):
                put.prevKV = put.prevKV.map(unprefixed)
                txn.responses[position].response = .responsePut(put)
            case .responseDeleteRange(var delete):
                delete.prevKVs = delete.prevKVs.map(unprefixed)
                txn.responses[position].response = .responseDeleteRange(delete)
            case .responseTxn(var inner):
                stripPrefix(&inner)
                txn.responses[position].response = .responseTxn(inner)
            case nil: break
            }
        }
    }

    /// Applies `change` to an election's name and to its leader's key.
    private func rewriteKeys(_ leader: inout LeaderKey?, _ change: (ByteSlice) -> ByteSlice) {
        guard var changed = leader else { return }
        changed.name = change(changed.name)
        changed.key = change(changed.key)
        leader = changed
    }

    /// Decodes a message, modifies it and encodes it again.
    private func recode<Message: WireMessage>(
        _ bytes: ByteSlice, _ change: (inout Message) -> Void
    ) throws(WireError) -> ByteSlice {
        var message = try Message(decoding: bytes)
        change(&message)
        return message.encoded()
    }
}
