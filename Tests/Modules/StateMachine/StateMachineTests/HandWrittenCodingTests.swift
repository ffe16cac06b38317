// HandWrittenCodingTests.swift: a new field can't go unnoticed by code that encodes or decodes a message by hand.
//
// Some hot paths bypass the generated code, for example to copy stored bytes straight into a response. They would still
// compile if their message gained a field, and would silently drop it. So we list each such message here.

import EtcdAPI
import Protobuf
import RaftMessages
import Testing

@Suite("Hand-written encoders and decoders")
struct HandWrittenCodingTests {
    @Test(
        "a message still has the number of fields that its hand-written code was written for",
        arguments: [
            ("etcdserverpb.RequestHeader", 3, "Command.readHeader and PutCommand"),
            ("mvccpb.KeyValue", 6, "KeyValueFields, and the copies that the Salvage module makes"),
            ("etcdserverpb.RangeResponse", 4, "the MVCC module's Encoding.swift"),
            ("etcdserverpb.RangeStreamResponse", 1, "the MVCC module's Encoding.swift"),
            ("etcdserverpb.PutResponse", 2, "the MVCC module's Encoding.swift"),
            ("etcdserverpb.DeleteRangeResponse", 3, "the MVCC module's Encoding.swift"),
            ("etcdserverpb.TxnResponse", 3, "the MVCC module's Encoding.swift"),
            ("etcdserverpb.ResponseOp", 4, "the MVCC module's Encoding.swift"),
            ("mvccpb.Event", 3, "EncodedEvent"),
            ("etcdserverpb.WatchResponse", 8, "ResponseHead and EventsResponse"),
            ("leasepb.LeaseInternalResponse", 1, "PeerRoutes.swift"),
            ("walpb.Record", 3, "the WAL's Frame.swift and SyncMarks.swift"),
            ("raftpb.Message", 14, "the compact encoding of appends in the Peers module"),
        ])
    func fieldCount(message: String, count: Int, code: String) throws {
        let schemas = EtcdAPISchema.messages + RaftMessagesSchema.messages
        let schema = try #require(schemas.first { $0.name == message })
        #expect(schema.fields.count == count, "\(message) has changed. Update \(code), and then the count here.")
    }
}
