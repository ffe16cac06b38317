// CommandTests.swift: reading commands from the logs of three etcd versions, and writing them.

import Apply
import Bytes
import EtcdAPI
import Foundation
import Identifiers
import Protobuf
import RaftMessages
import TestSupport
import Testing

@Suite("Commands")
struct CommandTests {
    private struct GoldenEntry: Decodable {
        var version, kind, hex: String
    }

    @Test("entries from etcd 3.4.23, 3.5.1 and 3.6.14 give the same kind and request ID as a full decode")
    func readsEntriesFromEtcd() throws {
        let golden = checkout.appending(path: "Tests/Modules/Wire/EtcdAPITests/Golden/entries.json")
        let entries = try JSONDecoder().decode([GoldenEntry].self, from: Data(contentsOf: golden))
        #expect(entries.count == 126)
        for golden in entries {
            let entry = Entry(data: try #require(ByteSlice(hex: golden.hex)))
            let command = try Command(entry)
            if golden.kind == "v2" {
                let request = try V2Request(decoding: entry.data)
                #expect(command.kind == .v2 && command.number == request.id)
            } else {
                let request = try InternalRaftRequest(decoding: entry.data)
                let name = "\(try #require(request.command))".prefix { $0 != "(" }
                #expect("\(command.kind)" == name && command.number == request.header?.id)
            }
        }
    }

    @Test("each kind's raw value is its protobuf field number")
    func kindsMatchFieldNumbers() throws {
        var fields = 0
        for kind in Command.Kind.allCases where kind.rawValue > 1 {
            guard let data = try? Command.data(kind, ByteView(), number: 9) else { continue }
            fields += 1
            let command = try #require(try InternalRaftRequest(decoding: data).command)
            #expect("\(command)".prefix { $0 != "(" } == "\(kind)")
            let entry = Entry(data: data)
            let again = try Command(entry)
            #expect(again.kind == kind && again.number == 9)
        }
        #expect(fields == Command.Kind.allCases.count - 4, "all but nothing, memberChange, confChangeV2, unrecognized")
    }

    @Test("every command in the schema has a kind")
    func everyCommand() throws {
        let schema = try #require(EtcdAPISchema.messages.first { $0.name == "etcdserverpb.InternalRaftRequest" })
        // Only etcd's own tests propose downgrade_version_test, so we leave it unrecognized.
        let commands = schema.fields.filter { $0.oneof == "command" && $0.name != "downgrade_version_test" }
        #expect(!commands.isEmpty)
        for field in commands {
            #expect(Command.Kind(rawValue: UInt32(field.number)) != nil, "add \(field.name) to Command.Kind")
        }
    }

    @Test("the fast path for puts keeps every field in the schema")
    func everyPutField() throws {
        let schema = try #require(EtcdAPISchema.messages.first { $0.name == "etcdserverpb.PutRequest" })
        for field in schema.fields {
            // Set only this field: to the number 1, or to a string of length 1.
            let hasLength = field.kind == .bytes || field.kind == .string
            var request = ByteBuffer()
            request.append(varint: UInt64(field.number) << 3 | (hasLength ? 2 : 0))
            request.append(varint: 1)
            if hasLength { request.append(UInt8(ascii: "x")) }

            let fast = Command.put(try PutRequest.View(decoding: request.view), number: 9)
            let general = try Command.data(.put, request.view, number: 9)
            #expect(fast == general, "\(field.name)")
        }
    }

    @Test("the request header is read before or after the command, and pre-3.1 request IDs are recognized")
    func readsRequestHeader() throws {
        var request = InternalRaftRequest(command: .put(PutRequest(key: "k", value: "v")))
        request.header = RequestHeader(id: 7, username: "alice", authRevision: 3)
        let entry = Entry(term: 2, index: 5, data: request.encoded())
        let command = try Command(entry)
        #expect(command.kind == .put && command.index == 5 && command.term == 2 && command.number == 7)
        #expect(command.user.lossyText == "alice" && command.authRevision == 3)

        // The header (field 100, with ID 7) comes before the put (field 4, with the key "k").
        let swapped = Entry(data: [0xa2, 0x06, 0x02, 0x08, 0x07, 0x22, 0x03, 0x0a, 0x01, 0x6b])
        #expect(try Command(swapped).number == 7)
        let old = Entry(data: InternalRaftRequest(id: 8, command: .range(RangeRequest(key: "k"))).encoded())
        #expect(try Command(old).number == 8)
    }

    @Test(
        "a V2Request is recognized both on its own and inside an InternalRaftRequest",
        arguments: ["PUT", "POST", "DELETE", "QGET", "SYNC"])
    func readsBareAndWrappedV2Requests(_ method: String) throws {
        var request = V2Request()
        request.id = 7
        request.method = method
        request.path = "/1/a"
        request.val = "x"
        let bare = Entry(data: request.encoded())
        let wrapped = Entry(data: InternalRaftRequest(command: .v2(request)).encoded())
        for entry in [bare, wrapped] {
            let command = try Command(entry)
            let decoded = try V2Request(decoding: command.body)
            #expect(command.kind == .v2 && decoded == request)
        }
        #expect(try Command(bare).number == 7)
    }

    @Test("an empty entry is a no-op, an unknown command is unrecognized, and a corrupt entry throws")
    func handlesEmptyUnknownAndCorruptEntries() throws {
        #expect(try Command(Entry()).kind == .nothing)

        // An empty field 125, which isn't a known command.
        let later = Entry(data: [0xea, 0x07, 0x00])
        #expect(try Command(later).kind == .unrecognized)

        // A truncated tag, and a put that claims five bytes but has only one.
        for corruption in [[0xFF], [0x22, 0x05, 0x0A]] as [ByteSlice] {
            #expect(throws: StopReason.self) { try Command(Entry(index: 3, data: corruption)) }
        }
    }
}
