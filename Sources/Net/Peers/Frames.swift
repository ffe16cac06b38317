// Frames.swift: the wire format of the streams that carry Raft messages between members.
//
// A stream is just bytes, so each message is wrapped in a frame that shows where it ends. There are two streams in each
// direction, with different formats. Sizes below are in bytes, and integers are big-endian.
//
// The message stream carries any message but a snapshot. Its keepalive is a Raft heartbeat with no sender or receiver.
//
//     length (8) | Message
//
// The append stream (`msgapp` in etcd) only carries appends, which replicate log entries. In steady state, each append
// starts where the previous one ended. Both ends track that position (`LastEntry`), so such an append can leave out
// everything but its entries and the commit index. The first byte gives the frame's type:
//
//     00                                                       heartbeat: keeps an idle connection alive
//     01 | n (8) | n times: length (8), Entry | commit (8)     continuation: entries that follow the last one sent
//     02 | length (8) | Message                                full message: any other append
//
// RULES    Peers-F1  The writer and the reader update `LastEntry` in the same way after each frame.
//          Peers-F2  It's an error if a message or entry is larger than `byteLimit`, if an entry starts more than
//              `byteLimit` bytes into its frame, or if a continuation arrives before the first full message.
// COST     Writing copies each entry once. Reading allocates one block per frame, which its entries share.
// SHOWN BY  FrameTests
// READ NEXT  Peer.swift

package import Bytes
package import Identifiers
internal import Protobuf
package import RaftMessages
internal import Work

/// The two streams on which a member sends messages to another one.
package enum StreamKind: CaseIterable, Sendable {
    /// Can carry any message except a snapshot.
    case messages
    /// Only carries appends.
    case appends

    /// The stream's name in the URL path that opens it.
    package var name: String {
        switch self {
        case .messages: "message"
        case .appends: "msgapp"
        }
    }
}

/// Thrown when a stream contains a malformed frame.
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

/// The index of the last entry sent on an append stream, and the term of the leader that sent it.
///
/// A continuation has no term fields, so it can only follow an entry from the leader's own term. That's why the first
/// append of a term is always a full message:
///
///     the leader sends                             frame           both ends remember
///     entry 22 after entry 21 of an earlier term   full message    term 3, index 22
///     nothing new, commit 22                       continuation    term 3, index 22
///     entries 23 and 24 after entry 22             continuation    term 3, index 24
///     entry 22 again, because it was lost          full message    term 3, index 22
private struct LastEntry {
    var term = Term.zero
    var index = LogIndex.zero

    /// Whether `message` starts right after this entry, in the same term, and so can be sent as a continuation.
    func precedes(_ message: Message) -> Bool {
        message.index == index && message.logTerm == term && message.logTerm == message.term
    }

    /// Moves to the end of an append that was sent as a full message (Peers-F1).
    mutating func advance(past message: Message) {
        term = message.term
        index = message.entries.last?.index ?? message.index
    }
}

/// Encodes the messages of one stream as frames.
package struct FrameWriter {
    package let kind: StreamKind
    private var lastEntry = LastEntry()
    /// The number of messages written. Heartbeats are not counted.
    package private(set) var count: UInt64 = 0

    package init(_ kind: StreamKind) { self.kind = kind }

    /// Appends a frame for `message` to `output`, in the most compact form that the stream allows.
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

        // A span lets us encode each entry in place. Indexing the array would copy the entry and retain its references.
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

/// Finds the end of a frame without decoding it. The scanner remembers its progress, so a frame that arrives in many
/// chunks is still only scanned once.
///
/// It treats every frame as a header, some length-prefixed blocks and a trailer:
///
///     frame                    header              blocks          trailer
///     on the message stream    -                   the message     -
///     heartbeat                type                -               -
///     continuation             type, entry count   one per entry   commit index
///     full message             type                the message     -
private struct FrameScanner {
    private var hasHeader = false
    /// The combined size of the header and the blocks whose lengths we've read.
    private var scannedBytes = 0
    private var remainingBlocks: UInt64 = 0
    private var trailerBytes = 0

    /// Returns the length of the frame at the start of `bytes`, or nil if it's incomplete. In that case, call this
    /// again from the same starting point once more bytes have arrived.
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

/// Decodes the frames of one stream. The network can split a frame anywhere, so the reader buffers an incomplete one
/// until the rest arrives.
package struct FrameReader: ~Copyable {
    /// The maximum size of a message or entry, as in etcd. It's generous because an entry can be as large as the
    /// largest request that the operator allows.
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
    /// The number of messages decoded, not counting heartbeats.
    private var count: UInt64 = 0

    /// Continuations leave out the sender and receiver, so the reader fills them in from these arguments.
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

    /// Delivers the messages in all the complete frames at the start of `bytes`, and returns how many bytes they took
    /// up.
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

    /// Decodes one complete frame. Returns nil for a stream heartbeat, which isn't meant for Raft.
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
