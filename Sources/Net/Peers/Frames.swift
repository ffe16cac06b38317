// Frames.swift: Raft messages as bytes on a stream.
//
// Members keep two streams open in each direction, and each has its own format. The MESSAGE STREAM carries any message:
//
//     +----------------+---------+
//     | length (8)     | Message |       all numbers in this file are big-endian
//     +----------------+---------+
//
// The APPEND STREAM (`msgapp` in etcd) carries only entries for the log. A leader that replicates steadily sends them
// in order, so each message begins where the one before ended. Such a message needs no header of its own:
//
//     00                                                       heartbeat: the connection still works
//     01 | n (8) | n times: length (8), Entry | commit (8)     entries that follow the last one sent
//     02 | length (8) | Message                                any other append
//
// Both ends therefore keep the position of the last entry (`LastEntry`), and frame 01 means: append these entries after
// that one. The message stream has a heartbeat as well: a Raft heartbeat without sender and receiver.
//
// RULES    Peers-F1  Writer and reader update the position of the last entry in the same way, by each frame.
//          Peers-F2  A message or an entry larger than `byteLimit` is an error, as is an entry that begins more than
//              `byteLimit` bytes after the start of its frame, and a frame 01 before the first frame 02.
// COST     Writing copies each entry once. Reading allocates one block for each frame, which the entries share.
// SHOWN BY  FrameTests
// READ NEXT  Peer.swift

package import Bytes
package import Identifiers
internal import Protobuf
package import RaftMessages
internal import Work

/// The two streams on which a member sends messages to another one.
package enum StreamKind: CaseIterable, Sendable {
    /// For all messages.
    case messages
    /// For entries.
    case appends

    /// The name in the path of the request that opens the stream.
    package var name: String {
        switch self {
        case .messages: "message"
        case .appends: "msgapp"
        }
    }
}

/// Bytes that are not a valid frame.
package struct FrameError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// The last entry on an append stream.
///
/// A frame 01 has no field for the term of this entry, which must be the leader's own. That is why the first append of
/// a term is a frame 02:
///
///     leader sends                                 frame     both ends keep
///     entry 22 after entry 21 of an earlier term   02        term 3, index 22
///     nothing new, commit 22                       01        term 3, index 22
///     entries 23 and 24 after entry 22             01        term 3, index 24
///     entry 22 again, because it was lost          02        term 3, index 22
private struct LastEntry {
    var term = Term.zero
    var index = LogIndex.zero

    /// Whether the entries of `message` follow this one, so that a frame 01 can represent the message.
    func precedes(_ message: Message) -> Bool {
        message.index == index && message.logTerm == term && message.logTerm == message.term
    }

    /// Updates the entry after a frame 02 (Peers-F1).
    mutating func follow(_ message: Message) {
        term = message.term
        index = message.entries.last?.index ?? message.index
    }
}

/// Writes the frames of one stream.
package struct FrameWriter {
    package let kind: StreamKind
    private var last = LastEntry()
    /// The number of messages written. Heartbeats are not counted.
    package private(set) var count: UInt64 = 0

    package init(_ kind: StreamKind) { self.kind = kind }

    package mutating func write(_ message: Message, into output: inout ByteBuffer) {
        count += 1
        if kind == .messages { return Self.write(message, into: &output) }
        if last.precedes(message) { return writeEntries(of: message, into: &output) }
        output.append(2)
        Self.write(message, into: &output)
        last.follow(message)
    }

    private mutating func writeEntries(of message: Message, into output: inout ByteBuffer) {
        output.append(1)
        output.append(bigEndian: UInt64(message.entries.count))
        // Elements of a span are used in place. Those of an array would be copied, with all their references.
        let entries = message.entries.span
        for offset in entries.indices { Self.write(entries[offset], into: &output) }
        output.append(bigEndian: message.commit.rawValue)
        last.index += entries.count
    }

    /// Writes a length and a message.
    static func write(_ message: some WireMessage, into output: inout ByteBuffer) {
        let offset = output.skip(8)
        message.encode(into: &output)
        output.overwrite(bigEndian: UInt64(output.count - offset - 8), at: offset)
    }

    package func writeHeartbeat(into output: inout ByteBuffer) {
        switch kind {
        case .messages: Self.write(Message(type: .heartbeat), into: &output)
        case .appends: output.append(0)
        }
    }
}

/// Finds the end of a frame that arrives in parts. Each frame consists of a head, blocks with a length in front, and a
/// tail:
///
///     frame                  head    blocks             tail
///     of a message stream    -       the message        -
///     00                     1       -                  -
///     01                     1 + 8   each entry         8, the commit index
///     02                     1       the message        -
private struct FrameScanner {
    private var hasHead = false
    /// The length of the head and of all blocks examined so far.
    private var length = 0
    private var blocks: UInt64 = 0
    private var tail = 0

    /// Returns the length of the frame at the start of `bytes`, or nil if it is not complete. Then call this again with
    /// the same bytes and more.
    mutating func length(ofFrameIn bytes: ByteView, _ kind: StreamKind) throws(FrameError) -> Int? {
        if !hasHead { try examineHead(bytes, kind) }
        while blocks > 0 {
            guard bytes.count >= length + 8 else { return nil }
            let content: UInt64 = bytes.bigEndian(at: length)
            guard content <= FrameReader.byteLimit, length <= FrameReader.byteLimit else {
                throw FrameError("a frame exceeds \(FrameReader.byteLimit) bytes")
            }
            length += 8 + Int(content)
            blocks -= 1
        }
        return hasHead && bytes.count >= length + tail ? length + tail : nil
    }

    private mutating func examineHead(_ bytes: ByteView, _ kind: StreamKind) throws(FrameError) {
        switch (kind, bytes[0]) {
        case (.messages, _): blocks = 1
        case (.appends, 0): length = 1
        case (.appends, 1):
            guard bytes.count >= 9 else { return }
            (length, blocks, tail) = (9, bytes.bigEndian(at: 1), 8)
        case (.appends, 2):
            length = 1
            blocks = 1
        case (.appends, let type): throw FrameError("there is no frame of type \(type)")
        }
        hasHead = true
    }
}

/// Reads the frames of one stream. The bytes arrive in parts that have nothing to do with frames, so the reader
/// collects an incomplete frame. It examines the length of each entry once.
package struct FrameReader: ~Copyable {
    /// As in etcd. An entry can be as large as the largest request that the operator allows.
    package static let byteLimit = 512 * 1024 * 1024
    /// The capacity that is kept after a large frame.
    private static let keptBytes = threshold(64 << 10, atLeast: 0)

    private let kind: StreamKind
    private let sender: MemberID
    private let receiver: MemberID
    private var last = LastEntry()
    /// The beginning of a frame that is not complete.
    private var pending = ByteBuffer()
    private var extent = FrameScanner()
    private var count: UInt64 = 0

    /// A frame 01 does not contain the sender and the receiver, so the reader adds them to the message.
    package init(_ kind: StreamKind, from sender: MemberID, to receiver: MemberID) {
        self.kind = kind
        self.sender = sender
        self.receiver = receiver
    }

    /// Reads the next bytes of the stream. Calls `receive` for each message that they complete, with its position on
    /// the stream, counted from 1.
    package mutating func read(
        _ bytes: ByteView, _ receive: (_ message: Message, _ position: UInt64) -> Void
    ) throws(FrameError) {
        if pending.isEmpty {
            let used = try readFrames(bytes, receive)
            pending.append(bytes.dropFirst(used))
        } else {
            pending.append(bytes)
            // `readFrames` does not change the buffer, so the view stays valid.
            let used = try readFrames(pending.view, receive)
            pending.consume(used)
            if pending.isEmpty { pending.shrink(to: Self.keptBytes) }
        }
    }

    /// Returns the length of all complete frames.
    private mutating func readFrames(
        _ bytes: ByteView, _ receive: (Message, UInt64) -> Void
    ) throws(FrameError) -> Int {
        var position = 0
        while position < bytes.count {
            let rest = bytes.dropFirst(position)
            guard let length = try extent.length(ofFrameIn: rest, kind) else { break }
            extent = FrameScanner()
            position += length
            if kind == .appends, rest[0] == 1, last.term == .zero {
                throw FrameError("the stream begins with entries, but without the term and index before them")
            }
            do throws(WireError) {
                guard let message = try decode(ByteSlice(copying: rest.prefix(length))) else { continue }
                count += 1
                receive(message, count)
            } catch {
                throw FrameError("message \(count + 1) cannot be decoded: \(error)")
            }
        }
        return position
    }

    /// Returns nil for a heartbeat.
    private mutating func decode(_ frame: ByteSlice) throws(WireError) -> Message? {
        if kind == .messages {
            let message = try Message(decoding: frame.dropFirst(8))
            let isHeartbeat = message.type == .heartbeat && message.from == .none && message.to == .none
            return isHeartbeat ? nil : message
        }
        switch frame[0] {
        case 0: return nil
        case 1: return try decodeEntries(frame)
        default:
            let message = try Message(decoding: frame.dropFirst(9))
            last.follow(message)
            return message
        }
    }

    private mutating func decodeEntries(_ frame: ByteSlice) throws(WireError) -> Message {
        var message = Message(
            type: .app, to: receiver, from: sender, term: last.term, logTerm: last.term, index: last.index)
        let count = Int(frame.view.bigEndian(at: 1, as: UInt64.self))
        message.entries.reserveCapacity(count)
        var position = 9
        for _ in 0..<count {
            let length = Int(frame.view.bigEndian(at: position, as: UInt64.self))
            message.entries.append(try Entry(decoding: frame[(position + 8)..<(position + 8 + length)]))
            position += 8 + length
        }
        message.commit = LogIndex(rawValue: frame.view.bigEndian(at: position))
        // Raft rejects messages with impossible numbers, but it receives them only after this.
        last.index.rawValue &+= UInt64(count)
        return message
    }
}
