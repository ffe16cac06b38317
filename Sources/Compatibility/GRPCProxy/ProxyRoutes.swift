// ProxyRoutes.swift: the gRPC proxy's HTTP endpoints for health checks and metrics.
//
//     /health, /proxy/health     whether a linearizable read through this proxy succeeds
//     /proxy/metrics             the proxy's own metrics, such as cache hits and shared watches
//     /metrics                   the same, followed by the metrics of one member
//
// READ NEXT  ProxyCommand.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EtcdServer
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import JSON
internal import TLS

final class ProxyRoutes: HTTPService {
    /// How long a member gets to answer a health check or a metrics request, in nanoseconds.
    private static let memberTimeout: UInt64 = 3_000_000_000

    private let proxy: GRPCProxy
    /// Used to fetch the members' metrics. Nil without TLS.
    private let tls: TLSContext?
    /// The requests for /metrics that wait for a member. They share its response.
    private var scrapes: [HTTPExchange] = []

    init(_ proxy: GRPCProxy) throws(ClientSettingsError) {
        self.proxy = proxy
        tls = try proxy.client.settings.tlsContext(for: "http/1.1")
    }

    func serve(_ exchange: HTTPExchange) {
        let path = exchange.path.lossyText
        guard ["/health", "/proxy/health", "/metrics", "/proxy/metrics"].contains(path) else {
            return exchange.respond(404, text: "404 page not found\n")
        }
        guard exchange.method.equals("GET") else { return exchange.respond(405, [("allow", "GET")]) }
        if path.hasSuffix("health") { return checkHealth(exchange) }
        if path == "/proxy/metrics" { return respond(exchange, metrics: ownMetrics + processMetrics) }

        // Concurrent requests for /metrics share one scrape, which the first of them starts.
        scrapes.append(exchange)
        if scrapes.count == 1 { scrape(proxy.client.channel.addresses[...]) }
    }

    private func checkHealth(_ exchange: HTTPExchange) {
        proxy.client.call(RangeRequest(key: "health", countOnly: true), timeout: Self.memberTimeout) { result in
            var reason = ""
            // The proxy has no auth token, but an auth error still shows that the cluster is up.
            if case .failure(let status) = result, status.apiError != .permissionDenied, status.apiError != .userEmpty {
                reason = "GET ERROR:\(status.message)"
            }
            var json = JSONWriter(escaping: .asGo)
            json.value(.object([.init("health", .string("\(reason.isEmpty)")), .init("reason", .string(reason))]))
            exchange.respond(reason.isEmpty ? 200 : 503, [("content-type", "application/json")], body: json.buffer.view)
        }
    }

    // MARK: Metrics

    /// Fetches the metrics of the first member that responds. If none does, we serve only the proxy's own.
    private func scrape(_ endpoints: ArraySlice<Endpoint>) {
        guard let endpoint = endpoints.first else { return finishScrapes(adding: "") }
        let member = HTTPClient(to: endpoint, tls: tls, serverName: proxy.client.settings.serverName, on: proxy.loop)
        member.fetch("GET", "/metrics", timeout: Self.memberTimeout) { [self] reply in
            member.close()
            guard case .reply(200, _, let body) = reply else { return scrape(endpoints.dropFirst()) }
            // etcd members also export the proxy's metrics, as zeros. Drop those to avoid duplicates.
            let lines = body.lossyText.split(separator: "\n").filter { !$0.contains("etcd_grpc_proxy_") }
            finishScrapes(adding: lines.map { $0 + "\n" }.joined())
        }
    }

    /// Answers all waiting requests with the proxy's metrics, followed by the member's in `others`.
    private func finishScrapes(adding others: String) {
        let waiting = scrapes
        let text = ownMetrics + others
        scrapes = []
        for exchange in waiting { exchange.reserve(0, for: .responses) { self.respond(exchange, metrics: text) } }
    }

    private func respond(_ exchange: HTTPExchange, metrics: String) {
        let body = ByteSlice(utf8: metrics)
        exchange.respond(200, [("content-type", "text/plain; version=0.0.4; charset=utf-8")], body: body.view)
    }

    /// The names and types are etcd's, although most gauges end with "total".
    private var ownMetrics: String {
        [
            ("cache_hits_total", "gauge", "Serializable reads that the cache has answered.", proxy.cache.hits),
            ("cache_keys_total", "gauge", "Reads in the cache.", proxy.cache.count),
            ("cache_misses_total", "gauge", "Serializable reads that went to a member.", proxy.cache.misses),
            ("events_coalescing_total", "counter", "Events that no member had to send.", proxy.watches.savedEvents),
            (
                "watchers_coalescing_total", "gauge", "Watchers that share another watcher's watch.",
                proxy.watches.savedWatches
            ),
        ].map { name, type, help, value in Self.metric("etcd_grpc_proxy_" + name, type, help, "\(value)") }.joined()
            + MemoryReport.metrics(of: proxy.memory, prefix: "etcd_grpc_proxy_")
    }

    private var processMetrics: String {
        let usage = ThisProcess.usage
        return Self.metric("process_cpu_seconds_total", "counter", "CPU time.", "\(usage.processorSeconds)")
            + Self.metric("process_open_fds", "gauge", "Open files and sockets.", "\(usage.openFiles)")
            + Self.metric("process_resident_memory_bytes", "gauge", "Memory in use.", "\(usage.residentBytes)")
    }

    /// Formats one metric in Prometheus's text format.
    private static func metric(_ name: String, _ type: String, _ help: String, _ value: String) -> String {
        "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n\(name) \(value)\n"
    }
}
