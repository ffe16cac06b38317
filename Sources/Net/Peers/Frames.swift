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

/// The first byte of a frame on the append stream.
private enum FrameType {
    static let heartbeat: UInt8 = 0
    static let continuation: UInt8 = 1
    static let fullMessage: UInt8 = 2
}

/// The sizes of a frame's fixed-width fields, in bytes.
enum FrameFieldSize {
    static let type = 1
    static let entryCount = 8
    static let length = 8
    static let commitIndex = 8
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

    /// Moves to the end of an append that was sent as a full message (Peers-F1).
    mutating func advance(past message: Message) {
        term = message.term
        index = message.entries.last?.index ?? message.index
    }
}

/// Writes the frames of one stream.
package struct FrameWriter {
    package let kind: StreamKind
    private var lastEntry = LastEntry()
    /// The number of messages written. Heartbeats are not counted.
    package private(set) var count: UInt64 = 0

    package init(_ kind: StreamKind) { self.kind = kind }

    package mutating func write(_ message: Message, into output: inout ByteBuffer) {
        count += 1
        if kind == .messages {
            Self.writeLengthPrefixed(message, into: &output)
        } else if lastEntry.precedes(message) {
            writeContinuation(message, into: &output)
        } else {
            output.append(FrameType.fullMessage)
            Self.writeLengthPrefixed(message, into: &output)
            lastEntry.advance(past: message)
        }
    }

    private mutating func writeContinuation(_ message: Message, into output: inout ByteBuffer) {
        output.append(FrameType.continuation)
        output.append(bigEndian: UInt64(message.entries.count))

        // Elements of a span are used in place. Those of an array would be copied, with all their references.
        let entries = message.entries.span
        for offset in entries.indices { Self.writeLengthPrefixed(entries[offset], into: &output) }
        output.append(bigEndian: message.commit.rawValue)
        lastEntry.index += entries.count
    }

    /// Appends the message's length, followed by its protobuf encoding.
    static func writeLengthPrefixed(_ message: some WireMessage, into output: inout ByteBuffer) {
        // We only know the length after encoding, so leave a gap and fill it in afterward.
        let lengthOffset = output.skip(FrameFieldSize.length)
        message.encode(into: &output)
        let length = output.count - lengthOffset - FrameFieldSize.length
        output.overwrite(bigEndian: UInt64(length), at: lengthOffset)
    }

    package func writeHeartbeat(into output: inout ByteBuffer) {
        switch kind {
        case .messages: Self.writeLengthPrefixed(Message(type: .heartbeat), into: &output)
        case .appends: output.append(FrameType.heartbeat)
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
    private var hasHeader = false
    /// The combined size of the header and the blocks whose lengths we've read.
    private var scannedBytes = 0
    private var remainingBlocks: UInt64 = 0
    private var trailerBytes = 0

    /// Returns the length of the frame at the start of `bytes`, or nil if it is not complete. Then call this again with
    /// the same bytes and more.
    mutating func length(ofFrameIn bytes: ByteView, _ kind: StreamKind) throws(FrameError) -> Int? {
        if !hasHeader { try scanHeader(bytes, kind) }

        // Hop from one length prefix to the next. The limit keeps a corrupt length or entry count from making the
        // reader buffer without bound (Peers-F2).
        while remainingBlocks > 0 {
            guard bytes.count >= scannedBytes + FrameFieldSize.length else { return nil }
            let blockLength: UInt64 = bytes.bigEndian(at: scannedBytes)
            guard blockLength <= FrameReader.byteLimit, scannedBytes <= FrameReader.byteLimit else {
                throw FrameError("a frame exceeds \(FrameReader.byteLimit) bytes")
            }
            scannedBytes += FrameFieldSize.length + Int(blockLength)
            remainingBlocks -= 1
        }

        let frameLength = scannedBytes + trailerBytes
        guard hasHeader, bytes.count >= frameLength else { return nil }
        return frameLength
    }

    /// Works out the frame's layout from its header. Does nothing if the header is still incomplete.
    private mutating func scanHeader(_ bytes: ByteView, _ kind: StreamKind) throws(FrameError) {
        switch (kind, bytes[0]) {
        case (.messages, _): remainingBlocks = 1
        case (.appends, FrameType.heartbeat): scannedBytes = FrameFieldSize.type
        case (.appends, FrameType.continuation):
            let headerBytes = FrameFieldSize.type + FrameFieldSize.entryCount
            guard bytes.count >= headerBytes else { return }
            scannedBytes = headerBytes
            remainingBlocks = bytes.bigEndian(at: FrameFieldSize.type)
            trailerBytes = FrameFieldSize.commitIndex
        case (.appends, FrameType.fullMessage):
            scannedBytes = FrameFieldSize.type
            remainingBlocks = 1
        case (.appends, let type): throw FrameError("there is no frame of type \(type)")
        }
        hasHeader = true
    }
}

/// Reads the frames of one stream. The bytes arrive in parts that have nothing to do with frames, so the reader
/// collects an incomplete frame. It examines the length of each entry once.
package struct FrameReader: ~Copyable {
    /// As in etcd. An entry can be as large as the largest request that the operator allows.
    package static let byteLimit = 512 * 1024 * 1024
    /// The size in bytes that the buffer shrinks back to after a large frame.
    private static let retainedCapacity = threshold(64 << 10, atLeast: 0)

    private let kind: StreamKind
    private let sender: MemberID
    private let receiver: MemberID
    private var lastEntry = LastEntry()
    /// The start of a frame whose end hasn't arrived yet.
    private var partialFrame = ByteBuffer()
    private var scanner = FrameScanner()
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
        if partialFrame.isEmpty {
            // We're at a frame boundary, so we can read straight from the input and only buffer what's left over.
            let consumed = try readFrames(bytes, receive)
            partialFrame.append(bytes.dropFirst(consumed))
        } else {
            partialFrame.append(bytes)
            // `readFrames` does not change the buffer, so the view stays valid.
            let consumed = try readFrames(partialFrame.view, receive)
            partialFrame.consume(consumed)
            if partialFrame.isEmpty { partialFrame.shrink(to: Self.retainedCapacity) }
        }
    }

    /// Returns the length of all complete frames.
    private mutating func readFrames(
        _ bytes: ByteView, _ receive: (Message, UInt64) -> Void
    ) throws(FrameError) -> Int {
        var position = 0
        while position < bytes.count {
            let rest = bytes.dropFirst(position)
            guard let length = try scanner.length(ofFrameIn: rest, kind) else { break }
            scanner = FrameScanner()
            position += length

            // A continuation is meaningless until a full message has told us where the entries belong (Peers-F2).
            if kind == .appends, rest[0] == FrameType.continuation, lastEntry.term == .zero {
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
            let message = try Message(decoding: frame.dropFirst(FrameFieldSize.length))
            let isHeartbeat = message.type == .heartbeat && message.from == .none && message.to == .none
            return isHeartbeat ? nil : message
        }
        switch frame[0] {
        case FrameType.heartbeat: return nil
        case FrameType.continuation: return try decodeContinuation(frame)
        default:
            // The scanner has rejected unknown types, so this is a full message.
            let message = try Message(decoding: frame.dropFirst(FrameFieldSize.type + FrameFieldSize.length))
            lastEntry.advance(past: message)
            return message
        }
    }

    /// Rebuilds the append that a continuation stands for. The scanner has already checked that its lengths fit the
    /// frame.
    private mutating func decodeContinuation(_ frame: ByteSlice) throws(WireError) -> Message {
        var message = Message(
            type: .app, to: receiver, from: sender, term: lastEntry.term, logTerm: lastEntry.term,
            index: lastEntry.index)

        let entryCount = Int(frame.view.bigEndian(at: FrameFieldSize.type, as: UInt64.self))
        message.entries.reserveCapacity(entryCount)
        var offset = FrameFieldSize.type + FrameFieldSize.entryCount
        for _ in 0..<entryCount {
            let length = Int(frame.view.bigEndian(at: offset, as: UInt64.self))
            offset += FrameFieldSize.length
            message.entries.append(try Entry(decoding: frame[offset..<(offset + length)]))
            offset += length
        }
        message.commit = LogIndex(rawValue: frame.view.bigEndian(at: offset))

        // The index came from the network, so wrap on overflow instead of crashing. Raft rejects impossible indexes
        // later.
        lastEntry.index.rawValue &+= UInt64(entryCount)
        return message
    }
}
