// EntryCommandTests.swift: decoding the entries of real logs.

import Bytes
import EtcdAPI
import Protobuf
import TestSupport
import Testing

@Suite("Requests in recorded logs")
struct EntryCommandTests {
    @Test("entries recorded from etcd 3.4.23, 3.5.1 and 3.6.14 re-encode to the same bytes")
    func recordedEntriesRoundTrip() throws {
        let entries = try GoldenEntry.read()
        #expect(entries.count == 126)
        #expect(Set(entries.map(\.version)) == ["3.4.23", "3.5.1", "3.6.14"])
        for entry in entries {
            let data = try #require(ByteSlice(hex: entry.hex))
            if entry.kind == "internal" {
                let request = try InternalRaftRequest(decoding: data)
                #expect(request.encoded() == data)
                #expect(request.header != nil && request.command != nil)
            } else {
                let request = try V2Request(decoding: data)
                #expect(request.encoded() == data)
                #expect(request.method == "PUT")
                #expect(request.path == "/0/version" || request.path.hasSuffix("/attributes"))
            }
        }
    }

    @Test(
        "protoc prints the recorded entries in the same way with this project's and with etcd's .proto files",
        .needsOtherPrograms)
    func protocTextMatchesRecording() throws {
        let names = ["internal": "etcdserverpb.InternalRaftRequest", "v2": "etcdserverpb.Request"]
        for entry in try GoldenEntry.read() where entry.text.utf8.count < 2000 {
            let name = try #require(names[entry.kind])
            let lines = try Protoc.decode(entry.hex, as: name)
            // Ignore differences in whitespace and the recording's first word, and compare as far as both texts go.
            let line = lines.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            let recorded = entry.text.split(whereSeparator: \.isWhitespace).dropFirst().joined(separator: " ")
            #expect(line.hasPrefix(recorded) || recorded.hasPrefix(line), "\(entry.version) entry \(entry.index)")
        }
    }

    @Test(
        "a v2 request never decodes as a v3 request",
        arguments: ["PUT", "POST", "DELETE", "QGET", "SYNC", "GET", "HEAD"])
    func v2RequestIsNotValidV3(_ method: String) throws {
        var request = V2Request()
        request.id = 7
        request.method = method
        request.path = "/1/a"
        request.val = "x"
        #expect(throws: WireError.self) { try InternalRaftRequest(decoding: request.encoded()) }
    }

    @Test("a v2 request writes all fields except the two optional ones")
    func v2RequestEncodesZeroFields() {
        let bytes = V2Request().encoded()
        // Each field is a tag followed by a zero.
        #expect(bytes.hex == "080012001a00220028003200380048005000580060006800700078008001" + "00")
        var request = V2Request()
        request.prevExist = false
        request.refresh = true
        // The optional fields are 8 (tag 40) and 17 (tag 8801).
        #expect(request.encoded().hex.contains("38004000") && request.encoded().hex.hasSuffix("880101"))
    }

    @Test("the header is encoded between the fields with lower and higher numbers")
    func encodesHeaderInFieldOrder() throws {
        let header = RequestHeader(id: 1)
        let put = InternalRaftRequest(command: .put(PutRequest(key: "k", value: "v")), header: header)
        // The put is field 4 (tag 22), the header is field 100 (a206), and enabling auth is field 1000 (c23e).
        #expect(put.encoded().hex == "2206" + "0a016b120176" + "a20602" + "0801")
        let enable = InternalRaftRequest(command: .authEnable(AuthEnableRequest()), header: header)
        #expect(enable.encoded().hex == "a20602" + "0801" + "c23e00")
    }
}
