// Namespace.swift: `--namespace`, which gives the clients of a proxy a part of the keys as if it were all of them.
//
// The proxy puts a prefix before each key of a request, and removes it from each key of a reply:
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

    func request(_ bytes: ByteSlice, of path: String) throws(WireError) -> ByteSlice {
        guard !prefix.isEmpty else { return bytes }
        switch path {
        case RangeRequest.path, "/etcdserverpb.KV/RangeStream":
            return try recode(bytes) { (it: inout RangeRequest) in add(&it.key, &it.rangeEnd) }
        case DeleteRangeRequest.path:
            return try recode(bytes) { (it: inout DeleteRangeRequest) in add(&it.key, &it.rangeEnd) }
        case PutRequest.path: return try recode(bytes) { (it: inout PutRequest) in add(&it.key) }
        case TxnRequest.path: return try recode(bytes) { (it: inout TxnRequest) in add(&it) }
        case LockRequest.path: return try recode(bytes) { (it: inout LockRequest) in it.name = key(it.name) }
        case UnlockRequest.path: return try recode(bytes) { (it: inout UnlockRequest) in add(&it.key) }
        case CampaignRequest.path: return try recode(bytes) { (it: inout CampaignRequest) in it.name = key(it.name) }
        case LeaderRequest.path, "/v3electionpb.Election/Observe":
            return try recode(bytes) { (it: inout LeaderRequest) in it.name = key(it.name) }
        case ProclaimRequest.path: return try recode(bytes) { (it: inout ProclaimRequest) in map(&it.leader, key) }
        case ResignRequest.path: return try recode(bytes) { (it: inout ResignRequest) in map(&it.leader, key) }
        default: return bytes
        }
    }

    func watch(_ request: WatchCreateRequest) -> WatchCreateRequest {
        guard !prefix.isEmpty else { return request }
        var request = request
        // For a member, the empty key of a watch is the smallest one.
        if request.key.isEmpty { request.key = [0] }
        add(&request.key, &request.rangeEnd)
        return request
    }

    /// The key in the cluster.
    func key(_ key: ByteSlice) -> ByteSlice { ByteSlice(prefix.array + key.array) }

    /// An empty key stays empty, so that the member rejects the request.
    private func add(_ key: inout ByteSlice) { if !key.isEmpty { key = self.key(key) } }

    private func add(_ key: inout ByteSlice, _ end: inout ByteSlice) {
        add(&key)
        if key.isEmpty { end = ByteSlice() } else if end == [0] { end = prefixRange(prefix).end } else { add(&end) }
    }

    private func add(_ txn: inout TxnRequest) {
        for position in txn.compare.indices {
            var compare = txn.compare[position]
            add(&compare.key, &compare.rangeEnd)
            txn.compare[position] = compare
        }
        for position in txn.success.indices { add(&txn.success[position]) }
        for position in txn.failure.indices { add(&txn.failure[position]) }
    }

    private func add(_ operation: inout RequestOp) {
        switch operation.request {
        case .requestRange(var range):
            add(&range.key, &range.rangeEnd)
            operation.request = .requestRange(range)
        case .requestPut(var put):
            add(&put.key)
            operation.request = .requestPut(put)
        case .requestDeleteRange(var delete):
            add(&delete.key, &delete.rangeEnd)
            operation.request = .requestDeleteRange(delete)
        case .requestTxn(var txn):
            add(&txn)
            operation.request = .requestTxn(txn)
        case nil: break
        }
    }

    // MARK: Replies

    func reply(_ bytes: ByteSlice, of path: String) throws(WireError) -> ByteSlice {
        guard !prefix.isEmpty else { return bytes }
        switch path {
        case RangeRequest.path: return try recode(bytes) { (it: inout RangeResponse) in it.kvs = it.kvs.map(short) }
        case "/etcdserverpb.KV/RangeStream":
            return try recode(bytes) { (it: inout RangeStreamResponse) in
                let keyValues = it.rangeResponse?.kvs ?? []
                it.rangeResponse?.kvs = keyValues.map(short)
            }
        case PutRequest.path: return try recode(bytes) { (it: inout PutResponse) in it.prevKV = it.prevKV.map(short) }
        case DeleteRangeRequest.path:
            return try recode(bytes) { (it: inout DeleteRangeResponse) in it.prevKVs = it.prevKVs.map(short) }
        case TxnRequest.path: return try recode(bytes) { (it: inout TxnResponse) in shorten(&it) }
        case LeaseTimeToLiveRequest.path:
            return try recode(bytes) { (it: inout LeaseTimeToLiveResponse) in
                it.keys = it.keys.filter { $0.view.starts(with: prefix.view) }.map(shortKey)
            }
        case LockRequest.path: return try recode(bytes) { (it: inout LockResponse) in it.key = shortKey(it.key) }
        case CampaignRequest.path:
            return try recode(bytes) { (it: inout CampaignResponse) in map(&it.leader, shortKey) }
        case LeaderRequest.path, "/v3electionpb.Election/Observe":
            return try recode(bytes) { (it: inout LeaderResponse) in it.kv = it.kv.map(short) }
        default: return bytes
        }
    }

    func event(_ event: Event) -> Event {
        guard !prefix.isEmpty else { return event }
        var event = event
        (event.kv, event.prevKV) = (event.kv.map(short), event.prevKV.map(short))
        return event
    }

    private func shortKey(_ key: ByteSlice) -> ByteSlice { key.dropFirst(min(key.count, prefix.count)) }

    private func short(_ keyValue: KeyValue) -> KeyValue {
        var keyValue = keyValue
        keyValue.key = shortKey(keyValue.key)
        return keyValue
    }

    private func shorten(_ txn: inout TxnResponse) {
        for position in txn.responses.indices {
            switch txn.responses[position].response {
            case .responseRange(var range):
                range.kvs = range.kvs.map(short)
                txn.responses[position].response = .responseRange(range)
            case .responsePut(var put):
                put.prevKV = put.prevKV.map(short)
                txn.responses[position].response = .responsePut(put)
            case .responseDeleteRange(var delete):
                delete.prevKVs = delete.prevKVs.map(short)
                txn.responses[position].response = .responseDeleteRange(delete)
            case .responseTxn(var inner):
                shorten(&inner)
                txn.responses[position].response = .responseTxn(inner)
            case nil: break
            }
        }
    }

    private func map(_ leader: inout LeaderKey?, _ change: (ByteSlice) -> ByteSlice) {
        guard var changed = leader else { return }
        (changed.name, changed.key) = (change(changed.name), change(changed.key))
        leader = changed
    }

    private func recode<Message: WireMessage>(
        _ bytes: ByteSlice, _ change: (inout Message) -> Void
    ) throws(WireError) -> ByteSlice {
        var message = try Message(decoding: bytes)
        change(&message)
        return message.encoded()
    }
}
