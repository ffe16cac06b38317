// StubKV.swift: a minimal key-value store, so that the real etcdctl can put, get and delete.
//
// It is a dictionary with etcd's messages, without old revisions, transactions or a cluster. It tests the network
// modules with a real client, independent of the MVCC store.

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Protobuf

/// A dictionary that implements three methods of etcd's KV service.
final class StubKV {
    private var keyValues: [ByteSlice: KeyValue] = [:]
    private var revision: Revision = 1

    /// Registers the methods.
    func register(in server: GRPCServer) {
        server.unary("/etcdserverpb.KV/Range") { [self] call, message in
            serve(call, message) { (request: RangeRequest) in range(request) }
        }
        server.unary("/etcdserverpb.KV/Put") { [self] call, message in
            serve(call, message) { (request: PutRequest) in put(request) }
        }
        server.unary("/etcdserverpb.KV/DeleteRange") { [self] call, message in
            serve(call, message) { (request: DeleteRangeRequest) in delete(request) }
        }
    }

    /// Decodes a request and responds with the result of `reply`, or with an error if it's malformed.
    private func serve<Request: WireMessage>(
        _ call: GRPCServerCall, _ message: ByteView, _ reply: (Request) -> some WireMessage
    ) {
        do throws(WireError) {
            call.reply(reply(try Request(decoding: message)))
        } catch {
            call.finish(GRPCStatus(.internal, "grpc: error unmarshalling request: \(error)"))
        }
    }

    private var header: ResponseHeader {
        var header = ResponseHeader()
        header.revision = revision
        return header
    }

    /// Follows etcd's range convention: an empty end means a single key, and a zero byte means no upper bound.
    private func matches(_ key: ByteSlice, _ from: ByteSlice, _ end: ByteSlice) -> Bool {
        end.isEmpty ? key == from : key >= from && (end == [0] || key < end)
    }

    private func range(_ request: RangeRequest) -> RangeResponse {
        var response = RangeResponse()
        response.header = header
        response.kvs = keyValues.values.filter { matches($0.key, request.key, request.rangeEnd) }.sorted {
            $0.key < $1.key
        }
        response.count = Int64(response.kvs.count)
        return response
    }

    private func put(_ request: PutRequest) -> PutResponse {
        revision = revision.next
        var keyValue = keyValues[request.key] ?? KeyValue()
        if keyValue.version == 0 { keyValue.createRevision = revision }
        keyValue.key = request.key
        keyValue.value = request.value
        keyValue.modRevision = revision
        keyValue.version += 1
        keyValues[request.key] = keyValue
        var response = PutResponse()
        response.header = header
        return response
    }

    private func delete(_ request: DeleteRangeRequest) -> DeleteRangeResponse {
        let deleted = keyValues.keys.filter { matches($0, request.key, request.rangeEnd) }
        if !deleted.isEmpty { revision = revision.next }
        for key in deleted { keyValues[key] = nil }
        var response = DeleteRangeResponse()
        response.header = header
        response.deleted = Int64(deleted.count)
        return response
    }
}
