// EveryMessageTests.swift: tests that run for each message of the API.

import Bytes
import EtcdAPI
import Foundation
import Protobuf
import RandomGenerator
import TestSupport
import Testing

@Suite("Every message of the API")
struct EveryMessageTests {
    /// How many random messages of each kind to test. Set ETCD_TEST_ROUNDS for more.
    private let rounds = ProcessInfo.processInfo.environment["ETCD_TEST_ROUNDS"].flatMap { Int($0) } ?? 40

    @Test("the schema, the codecs and the calls contain the same messages")
    func schemaTablesAgree() {
        let names = EtcdAPISchema.messages.map(\.name)
        #expect(names.count == 132 && Set(names).count == names.count)
        #expect(Set(EtcdAPISchema.codecs.map(\.name)) == Set(names))
        for call in EtcdAPISchema.calls { #expect(names.contains(call.request) && names.contains(call.response)) }
        #expect(EtcdAPISchema.calls.count == 51)
    }

    @Test("random messages are decoded and encoded without a change, and protoc agrees", .needsOtherPrograms)
    func protobufRoundTrips() throws {
        for (seed, schema) in EtcdAPISchema.messages.enumerated() {
            var generator = RandomMessages(seed: UInt64(seed))
            let messages = (0..<rounds).map { _ in generator.message(schema.name) }
            let codec = try #require(EtcdAPISchema.codec(schema.name))
            for message in messages {
                #expect(try codec.recode(message) == message, "\(schema.name): \(message.hex)")
                if let recodeView = codec.recodeView {
                    #expect(try recodeView(message.view) == message, "\(schema.name) as a view: \(message.hex)")
                }
            }
            _ = try Protoc.roundTrip(messages, as: schema.name)
        }
    }

    @Test("random messages are converted to JSON and back without a change")
    func jsonRoundTrips() throws {
        for (seed, schema) in EtcdAPISchema.messages.enumerated() {
            // Each test offsets its seeds, so it gets different messages.
            var generator = RandomMessages(seed: UInt64(seed) + 1000)
            for _ in 0..<rounds {
                let message = generator.message(schema.name)
                var text = ByteBuffer()
                try GatewayJSON.api.write(message, as: schema.name, into: &text)
                #expect(try GatewayJSON.api.read(text.slice(), as: schema.name) == message, "\(text.view.lossyText)")
            }
        }
    }

    @Test("truncated or corrupt messages are decoded or rejected without a crash")
    func corruptMessagesNeverTrap() throws {
        for (seed, schema) in EtcdAPISchema.messages.enumerated() {
            var generator = RandomMessages(seed: UInt64(seed) + 2000)
            let codec = try #require(EtcdAPISchema.codec(schema.name))
            for _ in 0..<rounds {
                var bytes = generator.message(schema.name).array
                guard !bytes.isEmpty else { continue }
                // Truncate half of the messages, then overwrite up to three bytes.
                if generator.random.roll(2) == 0 { bytes.removeLast(generator.random.roll(bytes.count) + 1) }
                for _ in 0..<generator.random.roll(4) where !bytes.isEmpty {
                    bytes[generator.random.roll(bytes.count)] = UInt8(truncatingIfNeeded: generator.random.next())
                }
                let corrupt = ByteSlice(bytes)
                // A message that was decoded has a canonical encoding, which is decoded to the same message.
                guard let canonical = try? codec.recode(corrupt) else { continue }
                #expect(try codec.recode(canonical) == canonical)
                var text = ByteBuffer()
                try GatewayJSON.api.write(corrupt, as: schema.name, into: &text)
            }
        }
    }
}
