// OpenTelemetry.swift: distributed tracing, which shows where a request spent its time. START HERE.
//
// A request can pass through several programs, such as kubectl, kube-apiserver and etcd, and any of them could be the
// slow one. OpenTelemetry lets each report its work in a common format, so a tracing tool can draw a single timeline.
// Each piece of work is a span, with a name, start and end times, and a parent (the span that caused it). Here are the
// spans for a put on the leader:
//
//     the client's span          |===================================================|
//     etcdserverpb.KV/Put           |============================================|      the whole request
//       raft.commit                  |===============================|                  until a quorum has the entry
//         wal.sync                    |==========|                                      this member's WAL fsync
//         raft.replicate (m2)         |============================|                    until m2 has the entry
//         raft.replicate (m3)         |=============================================|   m3 is slow
//       apply                                                        |===========|      the entry changes the data
//
// The client sends the trace ID and its own span ID in the `traceparent` header (TraceContext.swift). The timings come
// from events that the member already emits (see the Trace module), so this module only has to listen:
//
//     client --- traceparent ---> begin ----+
//                                           v
//     Member ------ events ------------> requests --- finished spans ---> waiting ---> collector (gRPC, port 4317)
//
// RULES    OpenTelemetry-T1  At most one export is in flight, and at most `waitingLimit` spans are queued.
// COST     One comparison per event while no request is being traced. Otherwise every event is decoded, which can
//          double the cost of a put, so sample only a fraction of the requests on a busy server.
// READ NEXT  TracedRequests.swift
// SHOWN BY  test_opentelemetry_spans.py, whose collector uses the official definition of the format

package import Bytes
package import EventLoop
internal import Files
package import GRPC
internal import HTTP2Session
package import Identifiers
internal import Protobuf
package import Trace

/// Traces requests and sends their spans to a collector. Use it only on the thread of its event loop.
///
/// Only the member that received a request reports it. The trace ID isn't in the Raft log or in peer messages, because
/// an entry must be the same whether or not its request is traced. We derive the other members' spans from the messages
/// we sent them and their acknowledgments.
///
/// Requests never wait for the collector. If it's slow or down, spans queue up to a limit. Any more are dropped, and
/// the server logs how many.
package final class SpanExporter {
    package struct Options: Sendable {
        /// The address of the collector.
        package var collector: Endpoint
        /// The name of this service, the same on all members.
        package var service = "etcd"
        /// The name of this process; empty for none.
        package var instance = ""
        /// How many of a million requests are traced if the client does not decide.
        package var perMillion = 0

        package init(collector: Endpoint) { self.collector = collector }
    }

    /// A change in the exporter's health, for the server's logs.
    package enum Report {
        case failing(String)
        case working(lost: Int)
    }

    private static let path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
    /// How often we export, how long an export may take, and how long `close` waits, in nanoseconds.
    private static let interval: UInt64 = 250_000_000
    private static let exportTimeout: UInt64 = 10_000_000_000
    private static let closeTimeout: UInt64 = 1_000_000_000
    private static let waitingLimit = 4096

    /// The name of a member, for its spans.
    package var name: (MemberID) -> String = { "\($0)" }
    package var report: (Report) -> Void = { _ in }

    private let options: Options
    private let loop: EventLoop
    private let channel: GRPCChannel
    private var requests = TracedRequests()
    /// Finished spans, oldest first.
    private var waiting: [Span] = []
    /// How many spans have been lost since `isFailing` was set.
    private var lost = 0
    private var isExporting = false
    private var isFailing = false
    private var timer: Timer?
    /// Set by `close`.
    private var onClosed: (() -> Void)?

    package init(_ options: Options, on loop: EventLoop) {
        self.options = options
        self.loop = loop
        channel = GRPCChannel(to: [options.collector], on: loop)
        let timer = Timer(on: loop) { [unowned self] in export() }
        timer.start(after: Self.interval, repeating: Self.interval)
        self.timer = timer
    }

    /// Call this before a request is passed to the member. `number` is the number that the member gets for the call.
    ///
    /// A client that sends a `traceparent` header decides whether its request is traced. Other requests are sampled at
    /// random, at a rate that defaults to zero.
    package func begin(_ call: GRPCServerCall, as number: UInt64) {
        // Skip calls that stream requests, because `traceparent` describes the whole stream rather than one message.
        guard call.method.takesOneMessage else { return }
        let parent = call.metadata["traceparent"].flatMap(TraceContext.init(traceparent:))
        guard parent?.isSampled ?? (options.perMillion > .random(in: 0..<1_000_000)) else { return }
        let method = call.method.path.view.dropFirst(1).lossyText
        requests.expect(TracedRequest(method, parent ?? TraceContext(), call: number))
    }

    /// Exports the remaining spans, and then calls `done`, after a second at the latest. Call it when all requests have
    /// ended.
    package func close(_ done: @escaping () -> Void) {
        onClosed = done
        let limit = Deadline { [unowned self] in onClosed.take()?() }
        loop.deadlines.arm(limit, after: Self.closeTimeout)
        requests.finishAll()
        if !isExporting { export() }
    }

    // MARK: Exporting

    /// Sends the spans of all finished requests to the collector.
    private func export() {
        let now = SystemClock.monotonicNanoseconds

        // Queue the new spans, dropping those of any request that doesn't fit (OpenTelemetry-T1).
        for request in requests.takeFinished(at: now) {
            let spans = request.spans(until: now, by: name)
            if waiting.count + spans.count <= Self.waitingLimit {
                waiting += spans
            } else {
                lost += spans.count
                fail("requests are traced faster than the collector accepts their spans")
            }
        }
        guard !isExporting else { return }
        if waiting.isEmpty {
            onClosed.take()?()
            return
        }

        // Send the whole queue. The spans stay in it until we know the result, so a failed export can be retried.
        isExporting = true
        let count = waiting.count
        let lost = lost
        let export = SpanExport(waiting, from: options, wallDifference: SystemClock.wallNanoseconds &- Int64(now))
        channel.unary(Self.path, timeout: Self.exportTimeout) {
            export.encode(into: &$0)
        } done: { [weak self] result, _ in
            self?.exported(count, result, hasDroppedSpans: self?.lost != lost)
        }
    }

    /// Handles the result of exporting the first `count` spans. `hasDroppedSpans` is set if others were dropped in the
    /// meantime.
    private func exported(_ count: Int, _ result: Result<ByteSlice, GRPCStatus>, hasDroppedSpans: Bool) {
        isExporting = false
        switch result {
        case .success:
            waiting.removeFirst(count)
            if isFailing, !hasDroppedSpans {
                report(.working(lost: lost))
                isFailing = false
                lost = 0
            }
            if onClosed != nil { export() }
        case .failure(let status):
            // The collector may be starting or overloaded. After any other error it would reject the same spans again.
            if ![.unavailable, .deadlineExceeded, .resourceExhausted].contains(status.code) {
                waiting.removeFirst(count)
                lost += count
            }
            fail(status.message)
            onClosed.take()?()
        }
    }

    /// Reports only the first failure of an outage, to avoid flooding the server's logs.
    private func fail(_ reason: String) {
        if !isFailing { report(.failing(reason)) }
        isFailing = true
    }
}

extension SpanExporter: TraceSink {
    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        guard !requests.isEmpty else { return }
        let event = TraceRecord(emitted: record, from: origin).event
        requests.handle(event, sequence, of: origin.member, at: SystemClock.monotonicNanoseconds)
    }
}
