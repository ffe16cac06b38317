// KeyCalls.swift: the key-value workloads. `call` checks each response (History.swift).
//
// READ NEXT  Model.swift

import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import Identifiers
import Protobuf
import SimulatedKernel
import Simulator

extension Client {
    /// Performs one random operation. The run's traffic profile sets the mix, with each number worth 5%.
    func useKeys() {
        switch (run.traffic, roll(0...19)) {
        case (_, 0): compact()
        case (_, 1...4) where usesProxy: readAroundWrite()
        case (.kubernetesHigh, 1...6), (.kubernetesLow, 1...6): listInPages()
        case (.kubernetesHigh, 7...16), (.kubernetesLow, 7...16): changeIfUnchanged()
        case (.deleteLeases, 1...6): putAndRevoke()
        case (_, 7...8) where run.sharesLeases: useSharedLease()
        case (_, 9): readStream()
        default: useAnyField()
        }
    }

    /// Sends a put, delete, transaction or range request with random options.
    func useAnyField() {
        switch roll(0...9) {
        case 0...2: call(run.randomPut())
        case 3: call(run.randomDeletion())
        case 4...6: call(run.randomTransaction())
        default: call(run.randomRange())
        }
    }

    /// Writes a unique value, and returns whether the write was acknowledged.
    @discardableResult
    func put(_ key: ByteSlice, lease: LeaseID = .none) -> Bool {
        call(PutRequest(key: key, value: run.newValue(), lease: lease, prevKV: chance(300))) != nil
    }

    func putOperation(_ key: ByteSlice) -> RequestOp {
        RequestOp(request: .requestPut(PutRequest(key: key, value: run.newValue())))
    }

    /// The first read fills the cache of the proxy, and the write may have to remove that entry.
    private func readAroundWrite() {
        let (key, end) = run.randomKeys()
        call(RangeRequest(key: key, rangeEnd: end, serializable: true))
        let deletion = RequestOp(request: .requestDeleteRange(run.randomDeletion()))
        if chance(300) { call(TxnRequest(success: [deletion])) } else { useAnyField() }
        pause(20 * millisecond)
        call(RangeRequest(key: key, rangeEnd: end, serializable: true))
    }

    /// Does a compare-and-swap on a key's mod revision, which is how Kubernetes creates, updates and deletes objects.
    private func changeIfUnchanged() {
        let key = run.randomKey()
        let change =
            chance(850) ? putOperation(key) : RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        let request = TxnRequest(
            compare: [Compare(target: .mod, key: key, targetUnion: .modRevision(knownRevisions[key] ?? .zero))],
            success: [change],
            failure: [RequestOp(request: .requestRange(RangeRequest(key: key)))])
        switch call(request)?.responses.first?.response {
        case .responseRange(let range): knownRevisions[key] = range.kvs.first?.modRevision
        case .responsePut(let put): knownRevisions[key] = put.header?.revision
        default: knownRevisions[key] = nil
        }
    }

    /// How Kubernetes lists objects: all pages have the revision of the first one.
    private func listInPages() {
        var request = RangeRequest(key: "k/", rangeEnd: "k0", limit: Int64(roll(1...2 + run.keyCount / 4)))
        for _ in 0..<6 {
            guard let page = call(request) else { return }
            for keyValue in page.kvs { knownRevisions[keyValue.key] = keyValue.modRevision }
            guard page.more, let last = page.kvs.last else { return }

            // Appending a zero byte gives the smallest key after this page.
            request.key = ByteSlice(last.key.array + [0])
            if request.revision == .zero { request.revision = page.header?.revision ?? .zero }
        }
    }

    /// Attaches keys to a new lease, then revokes it or leaves it to expire.
    private func putAndRevoke() {
        guard let lease = call(LeaseGrantRequest(ttl: 2))?.id else { return }
        for _ in 0..<roll(1...3) { put(run.randomKey(), lease: lease) }
        if chance(800) { call(LeaseRevokeRequest(id: lease)) }
    }

    /// Grants, revokes, renews or inspects one of the leases that all clients compete for.
    func useSharedLease() {
        let lease = run.randomLease()
        switch roll(0...5) {
        case 0...2:
            call(LeaseGrantRequest(ttl: Int64(roll(1...4)), id: lease))
            let keys = Set((0..<roll(1...5)).map { _ in run.randomKey() }).sorted()
            call(TxnRequest(success: keys.map { RequestOp(request: .requestPut(PutRequest(key: $0, lease: lease))) }))
        case 3: call(LeaseRevokeRequest(id: lease))
        case 4: renew(lease)
        default: listKeys(of: lease)
        }
    }

    /// Compacts at `count` revisions before the current one. A count of -1 asks for a future revision.
    func compact(leaving count: Int = roll(-1...10)) {
        let revision = Revision(rawValue: max(1, history.revision - Int64(count)))
        call(CompactionRequest(revision: revision, physical: chance(300)))
    }

    private func readStream() {
        let (key, end) = run.randomKeys()
        let revision = chance(300) ? run.randomRevision() : .zero
        readStream(RangeRequest(key: key, rangeEnd: end, limit: pick([0, 0, 3]), revision: revision))
    }

    /// Streams a range, merges its parts, and checks them like a single response.
    func readStream(_ request: RangeRequest) {
        let check = checker(of: request)
        var merged = RangeResponse()
        let isComplete = stream("/etcdserverpb.KV/RangeStream", request) { (message: RangeStreamResponse) in
            guard let part = message.rangeResponse else { return }
            merged = RangeResponse(header: part.header, kvs: merged.kvs + part.kvs, more: part.more, count: part.count)
        }
        if isComplete { check(.success(merged)) }
    }

    /// Makes a call with many replies, and returns whether it has succeeded.
    func stream<Reply: WireMessage>(_ path: String, _ request: some WireMessage, _ receive: @escaping (Reply) -> Void)
        -> Bool
    {
        let sent = kernel.now
        var hasEnded = false
        let status: GRPCStatus = etcd.wait { done in
            etcd.stream(path, request) { message in
                guard !hasEnded, let reply = try? Reply(decoding: ByteSlice(copying: message)) else {
                    fail("\(path) has sent a malformed message, or one after its end")
                }
                receive(reply)
            } ended: { status in
                require(!exchange(&hasEnded, with: true), "a call of \(path) has ended twice")
                done(status)
            }
        }
        if status.code == .ok { run.count(path) } else { check(status, of: path) }
        checkTimeout(status, of: path, since: sent)
        return status.code == .ok
    }
}
