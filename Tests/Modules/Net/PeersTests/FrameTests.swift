// FrameTests.swift: the bytes of both stream formats, compared with recordings of etcd's members.

import Bytes
import Foundation
import Identifiers
import Peers
import RaftMessages
import RandomGenerator
import TestSupport
import Testing

/// The recordings for these tests, and those shared with RaftMessagesTests.
enum Golden {
    static let directory = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("Golden")
    static let messages = checkout.appending(path: "Tests/Modules/Wire/RaftMessagesTests/Golden")

    static func bytes(_ url: URL) throws -> ByteSlice { ByteSlice([UInt8](try Data(contentsOf: url))) }
}

/// A recorded stream, with the text that another decoder printed for each frame.
struct Recording: CustomTestStringConvertible, Sendable {
    let name: String
    let kind: StreamKind
    let sender: MemberID
    let receiver: MemberID
    let bytes: ByteSlice
    var frames: [String] = []

    var testDescription: String { name }

    static let all: [Recording] = {
        do { return try read(.appends, Golden.directory) + read(.messages, Golden.messages) } catch {
            fatalError("\(error)")
        }
    }()

    /// In `frames.txt`, the line `# file sender receiver` begins a recording.
    private static func read(_ kind: StreamKind, _ directory: URL) throws -> [Recording] {
        let text = try String(contentsOf: directory.appendingPathComponent("frames.txt"), encoding: .utf8)
        var recordings: [Recording] = []
        for line in text.split(separator: "\n") {
            guard line.hasPrefix("# ") else {
                recordings[recordings.count - 1].frames.append(String(line))
                continue
            }
            let words = line.split(separator: " ").map(String.init)
            let ids = words.dropFirst(2).map { MemberID(rawValue: UInt64($0, radix: 16)!) }
            recordings.append(
                Recording(
                    name: words[1], kind: kind, sender: ids.first ?? .none, receiver: ids.last ?? .none,
                    bytes: try Golden.bytes(directory.appendingPathComponent(words[1]))))
        }
        return recordings
    }

    /// Whether a line describes a link heartbeat, which keeps the stream alive and isn't passed to Raft.
    func isHeartbeat(_ frame: String) -> Bool { frame == "00" || frame.hasPrefix("MsgHeartbeat 0->0 ") }

    /// The messages of the recording, read in parts that begin at these offsets.
    func messages(cutAt cuts: [Int] = []) throws -> [Message] {
        var reader = FrameReader(kind, from: sender, to: receiver)
        var messages: [Message] = []
        var start = 0
        for cut in cuts + [bytes.count] {
            try reader.read(bytes[start..<cut].view) { message, position in
                messages.append(message)
                #expect(position == messages.count)
            }
            start = cut
        }
        return messages
    }
}

/// A message in the format of the recorded text of append streams.
private func text(_ message: Message) -> String {
    let entries = message.entries.map { " \($0.term)/\($0.index):\($0.data.count)B" }.joined()
    return "term=\(message.term) logTerm=\(message.logTerm) index=\(message.index) commit=\(message.commit)" + entries
}

@Suite("Peer stream framing")
struct FrameTests {
    @Test("recorded streams are read correctly and written with the same bytes", arguments: Recording.all)
    func recordedStreamsRoundTrip(_ recording: Recording) throws {
        let messages = try recording.messages()
        let expected = recording.frames.filter { !recording.isHeartbeat($0) }
        #expect(messages.count == expected.count)
        if recording.kind == .appends {
            for (message, line) in zip(messages, expected) {
                // Each line starts with the frame type in hex and a space.
                #expect(text(message) == line.dropFirst(3))
                #expect(message.type == .app && message.from == recording.sender && message.to == recording.receiver)
            }
        }
        var writer = FrameWriter(recording.kind)
        var written = ByteBuffer()
        var rest = messages[...]
        for frame in recording.frames {
            if recording.isHeartbeat(frame) {
                writer.writeHeartbeat(into: &written)
            } else {
                writer.write(rest.removeFirst(), into: &written)
            }
        }
        #expect(written.slice() == recording.bytes)
        #expect(writer.count == UInt64(messages.count))
    }

    @Test("a stream decodes to the same messages however it's split", arguments: Recording.all)
    func decodesAnySplit(_ recording: Recording) throws {
        let expected = try recording.messages()
        for size in [1, 2, 3, 5, 7, 8, 9, 16, 17, 60, 1000] {
            let cuts = Array(stride(from: size, to: recording.bytes.count, by: size))
            #expect(try recording.messages(cutAt: cuts) == expected, "parts of \(size) bytes")
        }
        // Every single cut, in the short recordings. The long ones would take a minute.
        for cut in 0..<(recording.bytes.count < 1300 ? recording.bytes.count : 0) {
            #expect(try recording.messages(cutAt: [cut]) == expected, "cut at \(cut)")
        }
    }

    /// Reads what a writer has written, and checks that it is the same. Returns the type bytes of the frames:
    /// 1 for the compact form with just entries and a commit index, and 2 for a full message.
    private func roundTrip(_ messages: [Message]) throws -> [UInt8] {
        var writer = FrameWriter(.appends)
        var reader = FrameReader(.appends, from: 1, to: 2)
        var types: [UInt8] = []
        for message in messages {
            var buffer = ByteBuffer()
            writer.write(message, into: &buffer)
            types.append(buffer.view[0])
            var read: [Message] = []
            try reader.read(buffer.view) { message, _ in read.append(message) }
            #expect(read == [message])
        }
        return types
    }

    /// An append with `count` entries, following the entry at `index` and `logTerm`.
    private func append(
        term: Term, after index: LogIndex, of logTerm: Term, _ count: Int = 0, commit: LogIndex = 0
    ) -> Message {
        let entries = (0..<count).map { Entry(term: term, index: index + $0 + 1, data: ByteSlice(utf8: "data \($0)")) }
        return Message(
            type: .app, to: 2, from: 1, term: term, logTerm: logTerm, index: index, entries: entries, commit: commit)
    }

    @Test("an append uses the compact form only if it continues the previous one in the same term")
    func usesCompactFormForConsecutiveAppends() throws {
        let types = try roundTrip([
            append(term: 3, after: 21, of: 2, 1),
            append(term: 3, after: 22, of: 3, commit: 22),
            append(term: 3, after: 22, of: 3, 2),
            append(term: 3, after: 24, of: 3, 1),
            // Entry 24 is sent again.
            append(term: 3, after: 23, of: 3, 2),
            append(term: 3, after: 25, of: 3, commit: 25),
            // A new term.
            append(term: 4, after: 25, of: 3, 1),
            append(term: 4, after: 26, of: 4, 1),
        ])
        #expect(types == [2, 1, 1, 1, 2, 1, 2, 1])
    }

    @Test("an overflowing log index doesn't crash the reader")
    func indexOverflowDoesNotTrap() throws {
        var writer = FrameWriter(.appends)
        var bytes = ByteBuffer()
        writer.write(append(term: 3, after: LogIndex(rawValue: .max), of: 3), into: &bytes)
        // A compact frame with one empty entry and commit index 0. The entry takes the index past its maximum.
        bytes.append(try #require(ByteSlice(hex: "01 0000000000000001 0000000000000000 0000000000000000")))
        var reader = FrameReader(.appends, from: 1, to: 2)
        var counts: [Int] = []
        try reader.read(bytes.view) { message, _ in counts.append(message.entries.count) }
        #expect(counts == [0, 1])
    }

    @Test("random appends arrive unchanged", arguments: 0..<50)
    func randomAppendsRoundTrip(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        var term: Term = 1
        var logTerm: Term = 1
        var index: LogIndex = 1

        // Most appends continue the previous one. The occasional jump or new term forces a full message.
        let messages = (0..<200).map { _ in
            if random.roll(10) == 0 { index = LogIndex(rawValue: UInt64(random.roll(1...50))) }
            if random.roll(10) == 0 { term = term.next } else { logTerm = term }
            let message = append(
                term: term, after: index, of: logTerm, random.roll(4),
                commit: LogIndex(rawValue: UInt64(random.roll(50))))
            index += message.entries.count
            return message
        }
        let types = try roundTrip(messages)
        #expect(types.contains(1) && types.contains(2))
    }

    @Test(
        "malformed frames are errors",
        arguments: [
            (StreamKind.appends, "03", "type 3"),
            (.appends, "01 0000000000000000 0000000000000005", "without the term"),
            (.appends, "02 0000000000000003 ffffff", "cannot be decoded"),
            (.appends, "02 0000000020000001", "exceeds"),
            (.appends, "01 0000000000000002 ffffffffffffffff", "exceeds"),
            (.messages, "8000000000000000", "exceeds"),
            (.messages, "0000000000000002 0a05", "cannot be decoded"),
        ])
    func rejectsMalformedFrames(_ kind: StreamKind, _ hex: String, _ words: String) throws {
        var reader = FrameReader(kind, from: 1, to: 2)
        let bytes = try #require(ByteSlice(hex: hex))
        do {
            try reader.read(bytes.view) { message, _ in Issue.record("received \(message)") }
            Issue.record("no error")
        } catch {
            #expect(error.description.contains(words), "\(error)")
        }
    }
}
