// GoldenTests.swift: decodes messages recorded from etcd's members and encodes them again.

import Bytes
import Foundation
import Identifiers
import Protobuf
import RaftMessages
import Testing

/// The recorded files.
enum Golden {
    static let directory = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("Golden")

    static func bytes(_ name: String) throws -> ByteSlice {
        ByteSlice([UInt8](try Data(contentsOf: directory.appendingPathComponent(name))))
    }

    static func lines(_ name: String) throws -> [String] {
        let text = String(decoding: try Data(contentsOf: directory.appendingPathComponent(name)), as: UTF8.self)
        return text.split(separator: "\n").map { String($0) }
    }

    /// The recorded messages, with the text that another decoder printed for each.
    static func frames() throws -> [(bytes: ByteSlice, text: String)] {
        var frames: [(bytes: ByteSlice, text: String)] = []
        var rest = ByteSlice()
        // A "# name" line names a binary file, and each line after it describes that file's next frame. A frame is an
        // 8-byte big-endian length followed by the message.
        for line in try lines("frames.txt") {
            if line.hasPrefix("# ") {
                #expect(rest.isEmpty, "bytes are left before \(line)")
                rest = try bytes(String(line.dropFirst(2)))
            } else {
                let length = Int(rest.view.bigEndian(at: 0, as: UInt64.self))
                frames.append((rest[8..<(8 + length)], line))
                rest = rest.dropFirst(8 + length)
            }
        }
        #expect(rest.isEmpty)
        return frames
    }
}

/// A message in the format of the recorded text.
private func text(_ message: Message) -> String {
    let names: [MessageType: String] = [
        .prop: "MsgProp", .app: "MsgApp", .appResp: "MsgAppResp", .vote: "MsgVote", .voteResp: "MsgVoteResp",
        .snap: "MsgSnap", .heartbeat: "MsgHeartbeat", .heartbeatResp: "MsgHeartbeatResp", .preVote: "MsgPreVote",
        .preVoteResp: "MsgPreVoteResp", .readIndex: "MsgReadIndex", .readIndexResp: "MsgReadIndexResp",
        .timeoutNow: "MsgTimeoutNow",
    ]
    var text = "\(names[message.type] ?? "?") \(message.from)->\(message.to) term=\(message.term)"
    if message.logTerm != .zero { text += " logTerm=\(message.logTerm)" }
    if message.index != .zero { text += " index=\(message.index)" }
    if message.commit != .zero { text += " commit=\(message.commit)" }
    if !message.entries.isEmpty {
        let entries = message.entries.map { "\($0.term)/\($0.index):Normal:\($0.data.count)B" }
        text += " entries=[\(entries.joined(separator: ", "))]"
    }
    if message.reject { text += " reject" }
    if message.rejectHint != .zero { text += " hint=\(message.rejectHint)" }
    if !message.context.isEmpty { text += " ctx=\(message.context.hex)" }
    if let snapshot = message.snapshot {
        let voters = snapshot.metadata.confState.voters.map { "'\($0)'" }.joined(separator: ", ")
        text += " snap=\(snapshot.metadata.term)/\(snapshot.metadata.index) voters=[\(voters)]"
        text += " data=\(snapshot.data.count)B"
    }
    return text
}

@Suite("Recorded messages of real members")
struct GoldenTests {
    @Test("884 messages of a running cluster are decoded correctly and encoded to the same bytes")
    func recordedMessagesRoundTrip() throws {
        let frames = try Golden.frames()
        #expect(frames.count == 884)
        for (bytes, expected) in frames {
            let message = try Message(decoding: bytes)
            #expect(text(message) == expected)
            #expect(message.encoded() == bytes, "\(expected)")
            #expect(message.encodedSize == bytes.count)
            #expect(!message.isLocal)
        }
    }

    @Test("recorded WAL records decode and re-encode to the same bytes")
    func walRecordsRoundTrip() throws {
        var countsByType: [RecordType: Int] = [:]
        for line in try Golden.lines("wal-records.txt") {
            let bytes = try #require(ByteSlice(hex: line))
            let record = try Record(decoding: bytes)
            countsByType[record.type, default: 0] += 1
            #expect(record.encoded() == bytes)
            let reencoded: ByteSlice
            switch record.type {
            case .metadata:
                let metadata = try Metadata(decoding: record.data)
                #expect(metadata.nodeID == 0xa3e8_3f3a_1a14_fb1f && metadata.clusterID == 0x74d6_63e0_11ff_db78)
                reencoded = metadata.encoded()
            case .entry:
                let entry = try Entry(decoding: record.data)
                if entry.type == .confChange {
                    #expect(try ConfChange(decoding: entry.data).encoded() == entry.data)
                }
                reencoded = entry.encoded()
            case .state: reencoded = try HardState(decoding: record.data).encoded()
            case .snapshot: reencoded = try SnapshotRecord(decoding: record.data).encoded()
            case .crc: reencoded = ByteSlice()
            case .invalid, .unrecognized: reencoded = "no such record"
            }
            #expect(reencoded == record.data)
        }
        #expect(countsByType == [.metadata: 1, .crc: 1, .snapshot: 5, .entry: 29, .state: 28])
    }

    @Test("a snapshot file is decoded correctly")
    func snapshotFileRoundTrips() throws {
        let bytes = try Golden.bytes("state.snap")
        let file = try SnapshotFile(decoding: bytes)
        #expect(file.encoded() == bytes)
        #expect(CRC32C.checksum(file.data.view) == file.crc)
        let snapshot = try Snapshot(decoding: file.data)
        #expect(snapshot.encoded() == file.data)
        #expect(snapshot.metadata.index == 0x1e4 && snapshot.metadata.term == 2)
        #expect(snapshot.metadata.confState.voters == [0xa3e8_3f3a_1a14_fb1f])
    }

    @Test("decoded bytes share the memory of the input")
    func decodingDoesNotCopy() throws {
        // Skip the frame's 8-byte length prefix.
        let bytes = try Golden.bytes("snapshot.bin").dropFirst(8)
        let data = try #require(try Message(decoding: bytes).snapshot?.data)
        // `slice(of:)` stops the process if the view is not part of the slice.
        #expect(bytes.slice(of: data.view) == data)
    }
}
