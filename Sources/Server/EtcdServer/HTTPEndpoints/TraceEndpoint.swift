// TraceEndpoint.swift: the `/debug/trace` endpoint, which streams this member's trace events as they happen.
//
//     $ curl -sN localhost:2379/debug/trace | jq -r .event
//     gap
//     request-received
//     ...
//
// The response has one event per line, in the trace file format (Tutorials/reference/trace-format.md). It continues
// until the client disconnects or the server stops.
//
// A slow client mustn't stall the member or fill its memory, so we drop its events while `maxBufferedBytes` are waiting
// to be sent. A `gap` event tells it which ones it missed, including those from before it connected.
//
// Events contain keys and parts of values, so the endpoint returns 404 without `--enable-trace-page`.
// DebugAccess.swift decides who may use it.
//
// COST     About a microsecond per event while a client is connected, and a single comparison otherwise.
// READ NEXT  V2Service.swift
// SHOWN BY  Tests/Processes/Server/test_opentelemetry_spans.py

internal import Bytes
internal import Files
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Trace

final class TraceEndpoint: HTTPService {
    /// How many clients may read the trace at once. Each one adds work for every event.
    private static let readerLimit = 16
    /// A reader's events are dropped while its send buffer holds at least this much.
    private static let maxBufferedBytes = 4 << 20

    private let origin: TraceOrigin
    /// Converts binary trace records to lines of JSON.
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

    /// A connected client and its position in the trace.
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

extension TraceEndpoint: TraceSink {
    /// Sends an encoded event, as a line of JSON, to every reader that has room for it.
    func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        guard !readers.isEmpty else { return }
        let monotonic = SystemClock.nanosecondsSinceBoot
        let time = TraceTime(monotonic: monotonic, wall: SystemClock.wallNanoseconds)
        for reader in readers where reader.exchange.outgoingBytes < Self.maxBufferedBytes {
            lines.buffer.removeAll()

            // If the reader has missed events, report the gap first.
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
