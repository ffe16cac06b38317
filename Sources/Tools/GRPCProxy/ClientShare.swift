// ClientShare.swift: how much of the proxy's memory the calls of one connection may use.
//
// A member sends a long list in parts, as fast as its client reads. The proxy receives the whole list before it passes
// it on. A client that asks for a thousand lists and reads none would fill its memory, so the lists of a connection
// take turns. A turn ends when the client has received the reply.
//
// READ NEXT  ReadCache.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import Protobuf

final class ClientShare {
    /// It is reached if the members are slow, and the client keeps sending.
    static let maxRequestBytes = 128 << 20
    private static let maxLists = 8

    /// The size of the requests that have no reply yet.
    var requestBytes = 0
    private var lists = 0
    private var waiting = Queue<RelayedCall>()
    /// A turn can end at once, with a reply from the cache. The next one must not begin deeper in the stack.
    private var isGivingTurns = false

    /// Whether a request names a range of keys, so that its reply can have any size.
    static func isList(_ request: ByteSlice, of path: String) -> Bool {
        switch path {
        case RangeRequest.path: (try? RangeRequest(decoding: request))?.rangeEnd.isEmpty == false
        case DeleteRangeRequest.path: (try? DeleteRangeRequest(decoding: request))?.prevKV == true
        case TxnRequest.path: (try? TxnRequest(decoding: request))?.operations.contains(where: isList) == true
        default: false
        }
    }

    private static func isList(_ operation: RequestOp) -> Bool {
        switch operation.request {
        case .requestRange(let range): !range.rangeEnd.isEmpty
        case .requestDeleteRange(let delete): delete.prevKV && !delete.rangeEnd.isEmpty
        default: false
        }
    }

    func waitForTurn(_ call: RelayedCall) {
        waiting.append(call)
        giveTurns()
    }

    func endTurn() {
        lists -= 1
        giveTurns()
    }

    private func giveTurns() {
        guard !isGivingTurns else { return }
        isGivingTurns = true
        while lists < Self.maxLists, let call = waiting.popFirst() {
            lists += 1
            call.takeTurn()
        }
        isGivingTurns = false
    }
}

extension TxnRequest {
    /// The reads and writes of both branches, also those of nested transactions.
    var operations: [RequestOp] {
        (success + failure).flatMap { if case .requestTxn(let inner) = $0.request { inner.operations } else { [$0] } }
    }
}
