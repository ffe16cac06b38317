// MessageDecoders.swift: decoders of messages from clients and other members.
//
// Each input is decoded as every message type of a module, so a seed that is a valid PutRequest is an invalid input for
// all other types. These properties are checked:
//
//     canonical     a message stays the same when it is encoded and decoded again
//     views agree   a view of a message has the same content as the message itself
//     errors        the position in an error is inside the input
//     gateway       a message and its JSON have the same content; both decoders accept the same inputs
//
// READ NEXT  FileDecoders.swift: files on disk.

import Apply
import Bytes
import EtcdAPI
import Protobuf
import RaftMessages

extension Decoder {
    static var messages: [Decoder] {
        [
            Decoder("raft-messages") { input in recode(input, RaftMessagesSchema.codecs) },
            Decoder("api-messages") { input in recode(input, EtcdAPISchema.codecs) },
            Decoder("log-command", command),
            Decoder("gateway-request", gatewayRequest),
            Decoder("gateway-reply", gatewayReply),
        ]
    }

    /// Decodes the input as every message type of a module, and encodes it again.
    private static func recode(_ input: ByteView, _ codecs: [MessageCodec]) {
        let ownedInput = ByteSlice(copying: input)
        for codec in codecs {
            // The input may not be canonical, but our own encoding must survive a second round trip unchanged.
            var fromMessage: ByteSlice?
            do {
                let first = try codec.recode(ownedInput)
                let second = try? codec.recode(first)
                precondition(second == first, "a message changed when it was encoded and decoded again")
                fromMessage = first
            } catch {
                precondition(
                    error.offset >= 0 && error.offset <= input.count, "the position of an error is outside the input")
            }

            // If the type also has a zero-copy view, the two decoders must agree.
            guard let view = codec.recodeView else { continue }
            do {
                let fromView = try view(input)
                precondition(fromView == fromMessage, "the view has different content than the message")
            } catch {
                // A view cannot represent a repeated field in two parts, and reports this as an error.
                precondition(
                    fromMessage == nil || error.kind == .split, "the view rejects an input that the message accepts")
                precondition(
                    error.offset >= 0 && error.offset <= input.count, "the position of an error is outside the input")
            }
        }
    }

    /// The types used for JSON round trips. They have no string fields, because JSON can't represent invalid UTF-8.
    private static let typesWithoutStrings = [
        "etcdserverpb.TxnRequest", "etcdserverpb.TxnResponse", "etcdserverpb.RangeResponse",
        "etcdserverpb.WatchRequest",
        "etcdserverpb.AlarmResponse", "etcdserverpb.HashKVResponse",
    ]

    /// A message that was read from JSON must stay the same when it is decoded and encoded, and when it is written as
    /// JSON and read again.
    private static func gatewayRequest(_ input: ByteView) {
        let body = ByteSlice(copying: input)
        for name in typesWithoutStrings {
            guard let message = try? GatewayJSON.api.read(body, as: name) else { continue }
            let codec = EtcdAPISchema.codecs.first { $0.name == name }
            precondition(
                (try? codec?.recode(message)) == message, "a message from JSON changed when it was encoded again")
            checkJSONRoundTrip(of: message, as: name)
        }
    }

    /// A message must stay the same when it is written as JSON and read again.
    private static func gatewayReply(_ input: ByteView) {
        let bytes = ByteSlice(copying: input)
        for name in typesWithoutStrings {
            let codec = EtcdAPISchema.codecs.first { $0.name == name }
            var text = ByteBuffer()
            let isWritten = (try? GatewayJSON.api.write(bytes, as: name, into: &text)) != nil
            let canonical = try? codec?.recode(bytes)
            precondition(isWritten == (canonical != nil), "only one of the two decoders accepted the message")
            if let canonical {
                precondition(
                    (try? GatewayJSON.api.read(text.slice(), as: name)) == canonical,
                    "a message changed when it was written as JSON and read again")
                checkJSONRoundTrip(of: canonical, as: name)
            }
        }
    }

    private static func checkJSONRoundTrip(of message: ByteSlice, as name: String) {
        var text = ByteBuffer()
        precondition(
            (try? GatewayJSON.api.write(message, as: name, into: &text)) != nil,
            "a valid message cannot be written as JSON")
        precondition(
            (try? GatewayJSON.api.read(text.slice(), as: name)) == message,
            "a message changed when it was written as JSON and read again")
    }

    /// Decodes the input as a log entry's command. Its kind and number must survive a round trip.
    private static func command(_ input: ByteView) {
        let entry = Entry(data: ByteSlice(copying: input))
        guard let command = try? Command(entry) else { return }
        precondition(!input.isEmpty || command.kind == .nothing, "an entry without data is no command")
        guard let data = try? Command.data(command.kind, command.body, number: command.number) else { return }
        let roundTripped = try? Command(Entry(data: data))
        precondition(
            roundTripped?.kind == command.kind && roundTripped?.number == command.number, "another command was written")
        withExtendedLifetime(entry) {}
    }
}
