// Decoders.swift: the list of all decoders that read bytes from elsewhere.
//
// Each row has a name and a function that decodes an input. Many functions also check a property. For example, a
// decoded value that is encoded and decoded again must be the same, and the position in an error must be inside the
// input. They check it with `precondition`, so libFuzzer reports a violation like any other crash.
//
// A new decoder needs a row here and minimum figures in floors.txt. Otherwise fuzz.sh fails.
//
// IN THIS FILE  numbers, hex, JSON, traces and scenarios
// READ NEXT     MessageDecoders.swift: messages from clients and other members.

import Bytes
import Identifiers
import JSON
import Simulator
import Trace

/// A fuzz target. `decode` returns normally for invalid input, and traps if it finds a bug.
struct Decoder {
    let name: String
    let decode: (ByteView) -> Void

    init(_ name: String, _ decode: @escaping (ByteView) -> Void) {
        self.name = name
        self.decode = decode
    }

    static var all: [Decoder] { bytes + texts + traces + messages + files + libraries + network }

    private static var bytes: [Decoder] {
        [
            Decoder("varint", varints),
            Decoder("hex", hexText),
        ]
    }

    /// JSON from clients of the gateway, and scenarios that people write for the simulator.
    private static var texts: [Decoder] {
        [
            Decoder("json", jsonTree),
            Decoder("json-tokens", jsonTokens),
            Decoder("scenario", scenario),
        ]
    }

    /// Traces, which may be edited by people or written by another version.
    private static var traces: [Decoder] {
        [
            Decoder("trace-line", traceLine),
            Decoder("trace-compact", traceCompact),
        ]
    }

    /// A value that is written and read again must be the same.
    private static func jsonTree(_ input: ByteView) {
        do {
            let tree = try JSONValue(parsing: input)
            var writer = JSONWriter()
            writer.value(tree)
            let written = writer.finish()
            precondition(
                (try? JSONValue(parsing: written.view)) == tree,
                "a JSON value changed when it was written and read again")
        } catch {
            precondition(
                error.offset >= 0 && error.offset <= input.count, "the position of an error is outside the input")
        }
    }

    /// Reading single tokens and skipping whole values must both end.
    private static func jsonTokens(_ input: ByteView) {
        var reader = JSONReader(input)
        var skipper = JSONReader(input)
        _ = try? skipper.skipValue()

        // Each token consumes at least one byte, which bounds their number.
        for _ in 0...input.count {
            guard let token = try? reader.next() else { return }
            if case .end = token { return }
        }
        preconditionFailure("the reader returned more tokens than the input has bytes")
    }

    private static func scenario(_ input: ByteView) {
        let text = String(decoding: input.array, as: UTF8.self)
        _ = try? ScenarioCommand.parse(text)
    }

    /// A record that is written as a line and read again must be the same.
    private static func traceLine(_ input: ByteView) {
        // A line with a cause that follows its effect can be read but not written again.
        guard let record = try? TraceRecord(line: input), record.causes.allSatisfy({ $0 < record.sequence }) else {
            return
        }
        let written = LineTranscoder.lines([record])
        precondition((try? TraceRecord(line: written.view)) == record, "a record changed by being written")
    }

    /// Checks the compact records in the ring buffer between threads. Decoding one directly and transcoding it to a
    /// line must give the same record.
    private static func traceCompact(_ input: ByteView) {
        let origin = TraceOrigin(member: MemberID(rawValue: 1), epoch: BootEpoch(rawValue: 1))
        let record = try? TraceRecord(compact: input, from: origin)
        var lines = LineTranscoder(origin)
        let number = try? lines.line(input, at: nil)
        precondition(number == record?.sequence, "only one of the two readers of compact records accepted the input")
        guard let record else { return }
        precondition((try? TraceRecord(line: lines.buffer.view)) == record, "a line differs from its compact record")
    }

    /// Reads varints until one is invalid. Each number must be the same after it is written and read again. The new
    /// encoding may be shorter, because a varint can have unnecessary bytes.
    private static func varints(_ input: ByteView) {
        var cursor = ByteCursor(input)
        while !cursor.isAtEnd {
            let start = cursor.position
            do {
                let number = try cursor.readVarint()
                var reencoded = ByteBuffer()
                reencoded.append(varint: number)
                precondition(
                    reencoded.count <= cursor.position - start, "a varint became longer when it was written again")
                var reader = ByteCursor(reencoded.view)
                precondition(
                    (try? reader.readVarint()) == number, "a varint changed when it was written and read again")
            } catch {
                precondition(error.offset == start, "the position of an error is not the beginning of the varint")
                return
            }
        }
    }

    /// Bytes must be the same after they are written as hex and read again.
    private static func hexText(_ input: ByteView) {
        let text = String(decoding: input.array, as: UTF8.self)
        if let bytes = ByteSlice(hex: text) {
            precondition(
                ByteSlice(hex: bytes.hex) == bytes, "bytes changed when they were written as hex and read again")
        }
        let roundTripped = ByteSlice(hex: input.hex)
        precondition(roundTripped?.view == input, "bytes changed when they were written as hex and read again")
    }
}
