// Span.swift: the spans of a request, and the message in which they are exported.
//
// Each span is the time between two steps of a request (TracedRequests.swift). If the second step has not happened, the
// span ends when the request is reported, and its status says so. OpenTelemetry.swift shows the spans of a put on the
// leader. A follower adds `raft.forward`, the time until it receives its own request back from the leader as a log
// entry, and a linearizable read has the span `raft.read_index`.
//
// Spans are exported in the OpenTelemetry protocol (OTLP), as nested Protobuf messages:
//
//     ExportTraceServiceRequest > ResourceSpans > Resource      which process this is: `service.name`
//                                               > ScopeSpans    > Scope, Span, Span, ...
//
// We only ever send these messages, so they need no generated code. Each lists its fields with their OTLP field
// numbers, in reverse order because our encoder writes back to front.
//
// READ NEXT  TraceContext.swift

internal import Bytes
internal import GRPC
internal import Identifiers
internal import Protobuf

/// A timed piece of work within a trace.
struct Span {
    /// Whether the span is local work, serves a remote call or makes one. The raw values are OTLP's.
    enum Kind: Int32 {
        case `internal` = 1
        case server, client
    }

    let trace: (high: UInt64, low: UInt64)
    let id = UInt64.random(in: 1 ... .max)
    let parent: UInt64
    let name: String
    let kind: Kind
    /// On the monotonic clock, in nanoseconds.
    let start: UInt64
    let end: UInt64
    var attributes: [SpanAttribute]
    /// Nil if the step succeeded.
    var error: String?
}

extension TracedRequest {
    /// The status codes that indicate a server failure. By OpenTelemetry's conventions, other codes blame the client
    /// and don't mark the server's span as an error.
    private static let failures: [GRPCCode] = [
        .unknown, .deadlineExceeded, .unimplemented, .internal, .unavailable, .dataLoss,
    ]

    /// The span that covers the whole request.
    private func rootSpan(until now: UInt64, memberName: String) -> Span {
        let parts = method.split(separator: "/")
        let attributes = [
            SpanAttribute("rpc.system", "grpc"),
            SpanAttribute("rpc.service", "\(parts.first ?? "")"),
            SpanAttribute("rpc.method", "\(parts.last ?? "")"),
            SpanAttribute("rpc.grpc.status_code", Int64(code)),
            SpanAttribute("etcd.member", memberName),
        ]
        let isServerFailure = Self.failures.contains { $0.rawValue == code }
        return Span(
            trace: parent.trace, parent: parent.span, name: method, kind: .server, start: times[.received] ?? now,
            end: times[.ended] ?? now, attributes: attributes, error: isServerFailure ? error : nil)
    }

    /// Returns this request's spans. Any that haven't finished end at `now`.
    func spans(until now: UInt64, by name: (MemberID) -> String) -> [Span] {
        var spans = [rootSpan(until: now, memberName: name(member))]

        /// Adds the span between two steps and returns its ID, or returns `parent` if the first step never happened.
        @discardableResult
        func add(
            _ title: String, _ first: Step, _ last: Step, in parent: UInt64, of member: MemberID, _ kind: Span.Kind
        ) -> UInt64 {
            guard let start = times[first] else { return parent }
            let end = times[last]
            var attributes = [SpanAttribute("etcd.member", name(member))]
            if index != .zero { attributes.append(SpanAttribute("raft.index", Int64(index.rawValue))) }
            let span = Span(
                trace: self.parent.trace, parent: parent, name: title, kind: kind, start: start,
                end: max(start, end ?? now), attributes: attributes,
                error: end == nil ? "not finished when the request was reported" : nil)
            spans.append(span)
            return span.id
        }

        let root = spans[0].id
        add("raft.read_index", .readQueued, .readIndexKnown, in: root, of: member, .internal)
        // A leader appends the entry before it reports the proposal, and a follower after it.
        let isForwarded = (times[.appended] ?? .max) > (times[.proposed] ?? .max)
        let commit = add(
            "raft.commit", isForwarded ? .proposed : .appended, .committed, in: root, of: member, .internal)
        if isForwarded { add("raft.forward", .proposed, .appended, in: commit, of: member, .client) }
        add("wal.sync", .written, .synced, in: commit, of: member, .internal)
        for follower in followers {
            add("raft.replicate", .sent(follower), .acknowledged(follower), in: commit, of: follower, .client)
        }
        add("apply", .committed, .applied, in: root, of: member, .internal)
        return spans
    }
}

// MARK: - Messages

/// A message that lists its fields once, for measuring and for writing.
private protocol SpanMessage: WireEncodable {
    /// Passes all fields to `target`, from the last to the first.
    func fields<Target: WireTarget & ~Copyable>(_ target: inout Target)
}

extension SpanMessage {
    func measure(into size: inout WireSize) { fields(&size) }
    func write(to writer: inout WireWriter) { fields(&writer) }
}

/// A key with a string or integer value.
struct SpanAttribute: SpanMessage {
    private struct Value: SpanMessage {
        var text: String?
        var number: Int64?

        func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) {
            target.optional(3, number)
            target.optional(1, text)
        }
    }

    private let name: String
    private let value: Value

    init(_ name: String, _ text: String) {
        self.name = name
        value = Value(text: text)
    }
    init(_ name: String, _ number: Int64) {
        self.name = name
        value = Value(number: number)
    }

    func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) {
        target.required(2, value)
        target.field(1, name)
    }
}

/// The message that a collector receives.
struct SpanExport: SpanMessage {
    /// The spans from one process.
    private struct ResourceSpans: SpanMessage {
        let resource: Resource
        let scope: ScopeSpans

        func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) {
            target.required(2, scope)
            target.required(1, resource)
        }
    }

    private struct Resource: SpanMessage {
        let attributes: [SpanAttribute]

        func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) { target.repeated(1, attributes) }
    }

    /// A list of spans. We omit the optional scope, which would name the library that recorded them.
    private struct ScopeSpans: SpanMessage {
        let spans: [TimedSpan]

        func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) { target.repeated(2, spans) }
    }

    private struct Status: SpanMessage {
        let error: String?

        func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) {
            let okCode: Int32 = 1
            let errorCode: Int32 = 2
            target.field(3, error == nil ? okCode : errorCode)
            target.field(2, error ?? "")
        }
    }

    /// A span as OTLP encodes it, with its times converted to the wall clock.
    private struct TimedSpan: SpanMessage {
        let span: Span
        /// Wall-clock time minus monotonic time.
        let wallClockOffset: Int64

        func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) {
            target.required(15, Status(error: span.error))
            target.repeated(9, span.attributes)
            target.field(8, WireFixed(span.end &+ UInt64(bitPattern: wallClockOffset)))
            target.field(7, WireFixed(span.start &+ UInt64(bitPattern: wallClockOffset)))
            target.field(6, span.kind.rawValue)
            target.field(5, span.name)
            if span.parent != 0 { target.field(4, Self.bytes(span.parent)) }
            target.field(2, Self.bytes(span.id))
            target.field(1, Self.bytes(span.trace.high, span.trace.low))
        }

        /// Encodes a trace or span ID as big-endian bytes.
        private static func bytes(_ numbers: UInt64...) -> ByteSlice {
            var buffer = ByteBuffer(capacity: 16)
            for number in numbers { buffer.append(bigEndian: number) }
            return buffer.slice()
        }
    }

    private let process: ResourceSpans

    init(_ spans: [Span], from options: SpanExporter.Options, wallDifference: Int64) {
        let instance = options.instance.isEmpty ? [] : [SpanAttribute("service.instance.id", options.instance)]
        process = ResourceSpans(
            resource: Resource(attributes: [.init("service.name", options.service)] + instance),
            scope: ScopeSpans(spans: spans.map { TimedSpan(span: $0, wallClockOffset: wallDifference) }))
    }

    func fields<Target: WireTarget & ~Copyable>(_ target: inout Target) { target.required(1, process) }
}
