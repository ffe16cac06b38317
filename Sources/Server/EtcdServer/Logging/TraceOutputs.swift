// TraceOutputs.swift: routes the member's trace events to the outputs that are enabled.
//
// The member describes what it does, such as casting a vote or committing an entry, by emitting events to a `Tracer`.
// It doesn't know who is listening. At startup, we connect that tracer to up to three outputs:
//
//     --trace-dir                     Files that the visualizer reads.             TraceFiles
//     --enable-trace-page             A live stream at /debug/trace.               HTTPEndpoints/TraceEndpoint.swift
//     --enable-distributed-tracing    Per-request spans, sent to a collector.      OpenTelemetry
//
// COST       With all three off, one branch per event and one per request.
// READ NEXT  Startup/ServerStartup.swift

internal import Disk
internal import EventLoop
internal import Files
internal import Identifiers
internal import OpenTelemetry
internal import ServerSettings
internal import Trace
internal import TraceFiles

/// The destinations for trace events. Each is nil unless its flag is set.
struct TraceOutputs {
    let files: TraceFiles?
    let endpoint: TraceEndpoint?
    let spans: SpanExporter?
    /// The member's tracer, which feeds all of the enabled outputs.
    let tracer: Tracer

    init(_ settings: Settings, of member: MemberID, _ log: ServerLog, on loop: EventLoop) throws(DiskError) {
        if settings.traceDirectory.isEmpty {
            files = nil
        } else {
            try FileSystem().createDirectories(settings.traceDirectory)
            files = try TraceFiles(settings.traceFiles, member: member)
        }

        // Events carry an epoch that tells one run of a member from the next. Trace files provide it by counting
        // restarts. Without them, we use the startup time in seconds.
        let clockEpoch = BootEpoch(rawValue: UInt64(SystemClock.wallNanoseconds / 1_000_000_000))
        let origin = files?.origin ?? TraceOrigin(member: member, epoch: clockEpoch)
        endpoint = settings.servesTrace ? TraceEndpoint(origin) : nil
        spans = settings.spans.makeExporter(log, on: loop)

        let outputs: [(any TraceSink)?] = [files, endpoint, spans]
        let sinks = outputs.compactMap { $0 }
        if sinks.isEmpty {
            tracer = Tracer(to: nil)
        } else {
            let sink: any TraceSink = sinks.count == 1 ? sinks[0] : TraceFanOut(sinks)
            tracer = Tracer(to: TraceRecorder(origin, sink: sink))
        }
    }

    /// Exports the spans of all requests that have ended, and then calls `done`.
    func flushSpans(_ done: @escaping () -> Void) {
        guard let spans else { return done() }
        spans.close(done)
    }

    /// Closes the trace files. Call it after the last event.
    func close() { files?.close() }
}

extension Settings {
    fileprivate var traceFiles: TraceSettings {
        var fileSettings = TraceSettings(directory: traceDirectory)
        fileSettings.fileLimitBytes = Int(traceFileBytes)
        fileSettings.totalLimitBytes = Int(traceTotalBytes)
        fileSettings.thinsIdleFiles = thinsIdleTraces
        return fileSettings
    }
}

extension SpanSettings {
    /// Creates an exporter that logs its failures. Returns nil if it's disabled or the collector's address is invalid.
    fileprivate func makeExporter(_ log: ServerLog, on loop: EventLoop) -> SpanExporter? {
        guard isOn, let endpoint = Endpoint(collector) else { return nil }
        var options = SpanExporter.Options(collector: endpoint)
        options.service = service
        options.instance = instance
        options.perMillion = perMillion
        let exporter = SpanExporter(options, on: loop)
        exporter.report = { report in
            switch report {
            case .failing(let error):
                log.warn("cannot export the spans of traced requests") {
                    $0.text("distributed-tracing-address", collector)
                    $0.text("error", error)
                }
            case .working(let lost):
                log.info("exporting spans again") { $0.number("lost", lost) }
            }
        }
        return exporter
    }
}
