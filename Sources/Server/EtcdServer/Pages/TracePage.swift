// TracePage.swift: sends the events of this member to clients while they happen (`/debug/trace`).
//
//     $ curl -sN localhost:2379/debug/trace | jq -r .event
//     gap
//     request-received
//     ...
//
// The response has one event per line, in the format of the trace files (Tutorials/reference/trace-format.md). It ends when the
// client disconnects or the server stops.
//
// A SLOW CLIENT misses events once `maxBufferedBytes` are waiting for it, and a `gap` event says which ones. Everything
// before the request is such a gap, too.
//
// WITHOUT `--enable-trace-page` this page does not exist (404), because events contain keys and parts of values.
// DebugAccess.swift says who may read them.
//
// COST     while there is a reader, about a microsecond for each event. Without one, a comparison.
// READ NEXT  ../Cluster/PeerMessages.swift
// SHOWN BY  Tests/Processes/Server/test_opentelemetry_spans.py

internal import Bytes
internal import Files
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Trace

final class TracePage: HTTPService {
    private static let readerLimit = 16
    private static let maxBufferedBytes = 4 << 20

    private let origin: TraceOrigin
    private var lines: LineTranscoder
    private var readers: [Reader] = []

    init(_ origin: TraceOrigin) {
        self.origin = origin
        lines = LineTranscoder(origin)
    }

    static func contains(_ path: ByteView) -> Bool { path.equals("/debug/trace") }

    func serve(_ exchange: HTTPExchange) {
        guard exchange.method.equals("GET") else { return exchange.respond(405, text: "use GET\n") }
        guard readers.count < Self.readerLimit else {
            return exchange.respond(503, text: "\(readers.count) clients are already reading the trace\n")
        }
        let reader = Reader(exchange) { [unowned self] reader in readers.removeAll { $0 === reader } }
        exchange.receiver = reader
        readers.append(reader)
        exchange.start(HeaderList([(":status", "200"), ("content-type", "application/x-ndjson")]))
    }

    func close() { endReaders { _ in true } }

    func endReaders(where shouldEnd: (HTTPExchange) -> Bool) {
        for reader in readers where shouldEnd(reader.exchange) {
            readers.removeAll { $0 === reader }
            reader.exchange.finish()
        }
    }

    private final class Reader: HTTPReceiver {
        unowned let exchange: HTTPExchange
        /// The first event that this reader has not received.
        var next = EventSequence(rawValue: 1)
        private let ended: (Reader) -> Void

        init(_ exchange: HTTPExchange, _ ended: @escaping (Reader) -> Void) {
            self.exchange = exchange
            self.ended = ended
        }

        func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {}
        func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {}
        func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) { ended(self) }
    }
}

extension TracePage: TraceSink {
    func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        guard !readers.isEmpty else { return }
        let monotonic = SystemClock.nanosecondsSinceBoot
        let time = TraceTime(monotonic: monotonic, wall: SystemClock.wallNanoseconds)
        for reader in readers where reader.exchange.outgoingBytes < Self.maxBufferedBytes {
            lines.buffer.removeAll()

            if reader.next < sequence {
                let last = EventSequence(rawValue: sequence.rawValue - 1)
                lines.line(
                    TraceRecord(
                        member: origin.member, epoch: origin.epoch, sequence: last, time: time,
                        event: .gap(Gap(first: reader.next, last: last))))
            }

            do {
                try lines.line(record, at: time)
            } catch {
                preconditionFailure("a record that we wrote cannot be read: \(error)")
            }
            reader.exchange.send(lines.buffer.view)
            reader.next = EventSequence(rawValue: sequence.rawValue + 1)
        }
    }
}
