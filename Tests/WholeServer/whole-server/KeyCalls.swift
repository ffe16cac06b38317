// KeyCalls.swift: reads and writes of a few keys, which all clients share so that they get in each other's way.
//
// READ NEXT  History.swift, which checks the responses.

import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import Identifiers
import Protobuf
import SimulatedKernel
import Simulation

extension Run {
    func newValue() -> ByteSlice {
        let size = hasLargeValues && chance(150) ? roll(50_000...140_000) : roll(0...200)
        return ByteSlice(Array("#\(1_000_000 + newNumber())".utf8) + ByteSlice.dots(size).array)
    }
}

extension ByteSlice {
    static func dots(_ count: Int) -> ByteSlice { ByteSlice([UInt8](repeating: UInt8(ascii: "."), count: count)) }
}

extension Client {
    private func someKey() -> ByteSlice { ByteSlice(utf8: "k/\(roll(0...9))") }

    func useKeys() {
        switch (run.traffic, roll(0...19)) {
        case (_, 0): compact()
        case (.kubernetesHigh, 1...4), (.kubernetesLow, 1...4): listInPages()
        case (.kubernetesHigh, _), (.kubernetesLow, _): changeIfUnchanged()
        case (.deleteLeases, 1...8): putAndRevoke()
        case (_, 1...9): put(someKey())
        case (_, 10...11): changeIfUnchanged()
        case (_, 12): delete(DeleteRangeRequest(key: someKey(), rangeEnd: chance(300) ? "k0" : "", prevKV: chance(500)))
        case (_, 13): putTwo()
        case (_, 14): readStream()
        default: read(someRange())
        }
    }

    @discardableResult
    func put(_ key: ByteSlice, lease: LeaseID = .none) -> Bool {
        let (request, minimum) = (
            PutRequest(key: key, value: run.newValue(), lease: lease, prevKV: chance(300)), history.highest
        )
        guard let response = call(request) else { return false }
        record(.requestPut(request), .responsePut(response), response.header, minimum)
        return true
    }

    func delete(_ request: DeleteRangeRequest) {
        let minimum = history.highest
        guard let response = call(request) else { return }
        record(.requestDeleteRange(request), .responseDeleteRange(response), response.header, minimum)
    }

    @discardableResult
    func read(_ request: RangeRequest) -> RangeResponse? {
        let minimum = request.serializable ? 0 : history.highest
        guard let response = call(request) else {
            require(
                error != .compacted || request.revision.rawValue < history.compacted,
                "revision \(request.revision) is gone")
            require(error != .futureRevision || request.serializable, "revision \(request.revision) is in the future")
            return nil
        }
        if request.revision > .zero { run.count("reads of old revisions") }
        for kv in response.kvs { known[kv.key] = kv.modRevision }
        record(.requestRange(request), .responseRange(response), response.header, minimum)
        return response
    }

    @discardableResult
    func execute(_ request: TxnRequest) -> TxnResponse? {
        let minimum = history.highest
        guard let response = call(request) else { return nil }
        history.record(request, response, knowing: minimum)
        return response
    }

    private func record(
        _ request: RequestOp.Request, _ response: ResponseOp.Response, _ header: ResponseHeader?, _ minimum: Int64
    ) {
        history.record(
            TxnRequest(success: [RequestOp(request: request)]),
            TxnResponse(header: header, succeeded: true, responses: [ResponseOp(response: response)]), knowing: minimum)
    }

    private func someRange() -> RangeRequest {
        if run.hasLargeValues, chance(50) { return RangeRequest(key: "big/", rangeEnd: "big0") }
        var request = chance(500) ? RangeRequest(key: someKey()) : RangeRequest(key: "k/", rangeEnd: "k0")
        if chance(300) { request.revision = Revision(rawValue: max(1, history.highest - Int64(roll(0...30)))) }
        if chance(200) { request.limit = Int64(roll(1...5)) }
        if chance(100) { request.sortOrder = .descend }
        (request.serializable, request.countOnly) = (chance(200), chance(50))
        return request
    }

    func putting(_ key: ByteSlice) -> RequestOp {
        RequestOp(request: .requestPut(PutRequest(key: key, value: run.newValue())))
    }

    private func putTwo() {
        let all = RequestOp(request: .requestRange(RangeRequest(key: "k/", rangeEnd: "k0")))
        execute(TxnRequest(success: [putting(someKey()), putting("k/pair"), all]))
    }

    /// How Kubernetes creates, updates and deletes an object.
    private func changeIfUnchanged() {
        let key = someKey()
        let change = chance(850) ? putting(key) : RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
        let request = TxnRequest(
            compare: [Compare(target: .mod, key: key, targetUnion: .modRevision(known[key] ?? .zero))],
            success: [change],
            failure: [RequestOp(request: .requestRange(RangeRequest(key: key)))])
        switch execute(request)?.responses.first?.response {
        case .responseRange(let range): known[key] = range.kvs.first?.modRevision
        case .responsePut(let put): known[key] = put.header?.revision
        default: known[key] = nil
        }
    }

    /// How Kubernetes lists objects: all pages have the revision of the first one.
    private func listInPages() {
        var request = RangeRequest(key: "k/", rangeEnd: "k0", limit: 4)
        while let page = read(request), page.more, let last = page.kvs.last {
            request.key = ByteSlice(last.key.array + [0])
            if request.revision == .zero { request.revision = page.header?.revision ?? .zero }
        }
    }

    private func putAndRevoke() {
        guard let lease = call(LeaseGrantRequest(ttl: 2))?.id else { return }
        for _ in 0..<roll(1...2) { put(someKey(), lease: lease) }
        if chance(800) { call(LeaseRevokeRequest(id: lease)) }
    }

    /// No compaction overtakes the observer, which must receive every revision.
    func compact(leaving count: Int = roll(0...10)) {
        let revision = history.truth.revision - Int64(count)
        guard revision > history.compacted else { return }
        history.compacted = revision
        call(CompactionRequest(revision: Revision(rawValue: revision), physical: chance(300)))
    }

    private func readStream() {
        let (request, minimum) = (RangeRequest(key: "k/", rangeEnd: "k0"), history.highest)
        var whole = RangeResponse()
        let isComplete = stream("/etcdserverpb.KV/RangeStream", request) { (message: RangeStreamResponse) in
            guard let part = message.rangeResponse else { return }
            whole = RangeResponse(
                header: part.header ?? whole.header, kvs: whole.kvs + part.kvs, count: max(whole.count, part.count))
        }
        if isComplete { record(.requestRange(request), .responseRange(whole), whole.header, minimum) }
    }

    /// Makes a call with many replies, and returns whether it has succeeded.
    func stream<Reply: WireMessage>(_ path: String, _ request: some WireMessage, _ receive: @escaping (Reply) -> Void)
        -> Bool
    {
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
        return status.code == .ok
    }
}
