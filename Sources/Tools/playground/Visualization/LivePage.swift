// LivePage.swift: the web server behind `playground --page`. Its client is Live.js.
//
//     GET  /?token=T                the page
//     GET  /data?token=T            the timeline and the newest events, twice a second      RunReader.swift
//     GET  /data?token=T&at=MS      the same for a moment in the past; `&details=1` makes it a full replay
//                                   and `&code=1` only adds the server's code
//     GET  /output?token=T          what the commands have printed
//     POST /command?token=T         a line from the prompt, such as `kill n1`               PagePrompt.swift
//     POST /diagram, /complete      `draw` as SVG, and the choices for Tab
//
// The page can kill processes, so we guard against three kinds of attacker:
//
//     other machines      The server listens on the loopback address only, unless you pass --page-host.
//     other users         Each request needs the token, 128 random bits that only the printed address contains.
//     other web sites     Their scripts run in your browser, on this machine. Such a request names the site in
//                         `Origin`, or in `Host` if the site lets its own name resolve to 127.0.0.1 (DNS rebinding).
//                         Both are rejected, even with the token. No site can show the page in a frame or learn its
//                         address.
//
// We check the name in `Host` but not its port, because Docker and `ssh -L` may forward from a different one.
//
// The server has its own thread, because the main thread blocks on the keyboard.
//
// SHOWN BY  test_playground_page.py, test_playground_page_access.py
// READ NEXT  PagePrompt.swift

import Bytes
import Disk
import EventLoop
import Files
import HTTP
import HTTP2Session
import History
import JSON
import Replay
import Synchronization
import TLS

/// Serves a page that shows the cluster as it runs and accepts commands.
final class LivePage: HTTPService {
    // How many bytes of each member's trace a response covers in full detail. The present gets less, because it must be
    // cheap enough to poll in a debug build.
    private static let presentExcerptBytes = 50_000
    private static let pastExcerptBytes = 200_000
    private static let traceReadInterval: Nanoseconds = .seconds(1)

    // Connecting takes no token. With limits sized for etcd, a stranger could use up a laptop's memory, or the file
    // descriptors that the prompt needs.
    private static let maxConnections = 500
    private static let maxStreamsPerConnection: UInt32 = 16
    private static let maxClientMemoryBytes = 128 << 20

    private static let maxCommandBytes = 200
    /// Truncating a requested time to this length keeps it from overflowing when it's converted to nanoseconds.
    private static let maxTimeDigits = 12
    private static let nanosecondsPerMillisecond: Int64 = 1_000_000
    private static let tokenBytes = 16
    private static let loopbackNames = ["127.0.0.1", "localhost", "[::1]"]

    static let publicAccessWarning = """
        Warning: the page listens on every network interface, and the connection isn't encrypted.
        Anyone who has the URL or can see your traffic can read and change all keys, kill members
        and put load on this machine. Only use --page-host on a network you trust.
        """

    /// The name from --page-host, which we accept in addition to the loopback names. Nil if the page is local only.
    private let publicHost: String?
    private let token = LivePage.makeToken()
    private let cluster: LocalCluster
    private let prompt: PagePrompt
    private var reader: RunReader<FileSystem>
    /// The history behind the most recently served timeline. Commands use it to resolve episode numbers.
    private var overview: CausalHistory?
    /// The requests whose commands are still running, by ID.
    private var pending: [Int: HTTPExchange] = [:]
    /// Receives finished commands from the worker threads. Nil until the server is listening.
    private var replies: Mailbox<PageCommand>?

    // MARK: Starting

    /// Starts the server's thread, which runs until the process exits, and returns the page's URL. Port 0 means any
    /// free port.
    static func start(for cluster: LocalCluster, publicHost: String?, port: UInt16, prompt: PagePrompt)
        throws(PlaygroundError) -> String
    {
        let startupResult = Mutex<Result<String, PlaygroundError>?>(nil)
        let startupFinished = BinarySemaphore()
        _ = WorkerThread(named: "page") {
            let report = { (result: Result<String, PlaygroundError>) in
                startupResult.withLock { $0 = result }
                startupFinished.signal()
            }
            do {
                try LivePage(cluster, publicHost, prompt).run(on: port) { url in report(.success(url)) }
            } catch {
                report(.failure(PlaygroundError("\(error)")))
            }
        }
        startupFinished.wait()
        return try startupResult.withLock { $0! }.get()
    }

    private init(_ cluster: LocalCluster, _ publicHost: String?, _ prompt: PagePrompt) throws(DiskError) {
        self.cluster = cluster
        self.publicHost = publicHost
        self.prompt = prompt
        reader = try RunReader(cluster.traceFiles(), on: FileSystem(), budget: 0, hasBoundedOutlines: true)
    }

    /// Starts listening, passes the page's URL to `onListening`, and runs the event loop forever.
    private func run(on port: UInt16, onListening: (String) -> Void) throws(PlaygroundError) {
        let loop = EventLoop()
        var limits = HTTPLimits()
        limits.connections = Self.maxConnections
        limits.concurrentStreams = Self.maxStreamsPerConnection
        let server = HTTPServer(
            on: loop, limits: limits, memory: ClientMemory(limit: Self.maxClientMemoryBytes, on: loop), service: self)

        // Behind Docker or a forwarder, the public name isn't one of our own addresses, so we listen on all of them.
        let endpoint = Endpoint.tcp(host: publicHost == nil ? "127.0.0.1" : "0.0.0.0", port: port)
        guard let address = endpoint.numericAddress, let boundAddress = try? server.listen(at: address) else {
            throw PlaygroundError(
                "the page can't listen on \(endpoint). Choose a free port above 1023 with --page-port")
        }
        replies = Mailbox(on: loop) { [unowned self] commands in
            for command in commands { respond(toFinished: command) }
        }

        // Keep reading even while no browser is polling, or members might delete trace files that we haven't seen.
        let timer = Timer(on: loop) { [unowned self] in try? reader.update(cluster.traceFiles()) }
        timer.start(after: 0, repeating: Self.traceReadInterval)
        onListening("http://\(publicHost ?? "127.0.0.1"):\(boundAddress.port)/?token=\(token)")
        withExtendedLifetime((server, timer)) { loop.run() }
    }

    // MARK: Routing

    func serve(_ exchange: HTTPExchange) {
        guard isAllowed(exchange) else { return respond(exchange, 403, "Use the URL that `playground` printed.") }
        let path = exchange.path.lossyText
        switch (exchange.method.lossyText, path, PageCommand.Kind(rawValue: path)) {
        case ("GET", "/", _): respond(exchange, 200, ReplayPage.live, as: "text/html")
        case ("GET", "/output", _): respond(exchange, 200, transcriptJSON, as: "application/json")
        case ("GET", "/data", _):
            do {
                respond(exchange, 200, try timelineJSON(for: exchange), as: "application/json")
            } catch {
                respond(exchange, 500, "Can't read the traces: \(error)")
            }
        case ("POST", _, let kind?):
            exchange.receiver = BodyCollector(upTo: Self.maxCommandBytes) { [unowned self] in
                submit($0.lossyText, as: kind, for: exchange)
            }
        default: respond(exchange, 404, "There is no such page.")
        }
    }

    /// Returns a query parameter's value, which is empty if the parameter is missing.
    private func parameter(_ name: String, of exchange: HTTPExchange) -> Substring {
        let prefix = name + "="
        for pair in exchange.query.lossyText.split(separator: "&") where pair.hasPrefix(prefix) {
            return pair.dropFirst(prefix.count)
        }
        return ""
    }

    // MARK: Access control

    /// Returns a random token in hex.
    private static func makeToken() -> String {
        var token = ""
        for byte in Randomness.bytes(tokenBytes).array {
            let digits = String(byte, radix: 16)
            token += digits.count == 1 ? "0" + digits : digits
        }
        return token
    }

    private func isAllowed(_ exchange: HTTPExchange) -> Bool {
        let host = exchange.authority.lossyText.lowercased()
        return isKnownHost(host) && hasTrustedOrigin(exchange, host: host) && hasValidToken(exchange)
    }

    /// Whether a `Host` header is one of our names, with or without a port. This defeats DNS rebinding.
    private func isKnownHost(_ host: String) -> Bool {
        var names = Self.loopbackNames
        if let publicHost { names.append(publicHost) }
        return names.contains { name in
            guard host.hasPrefix(name + ":") else { return host == name }
            let port = host.dropFirst(name.count + 1)
            return UInt16(port) != nil
        }
    }

    /// Returns false if the browser says that another site made the request.
    private func hasTrustedOrigin(_ exchange: HTTPExchange, host: String) -> Bool {
        guard let origin = exchange.head["origin"]?.lossyText else { return true }

        // Browsers vouch for our own page in a header that scripts can't set, but only over HTTPS or loopback.
        if exchange.head["sec-fetch-site"]?.lossyText == "same-origin" { return true }

        // An HTTPS forwarder changes the scheme, and may also rewrite `Host` to a loopback name.
        var trustedOrigins = ["http://\(host)"]
        if let publicHost { trustedOrigins += ["https://\(host)", "https://\(publicHost)"] }
        return trustedOrigins.contains(origin)
    }

    private func hasValidToken(_ exchange: HTTPExchange) -> Bool {
        let given = parameter("token", of: exchange).utf8
        guard given.count == token.utf8.count else { return false }

        // Compare in constant time, so that the latency doesn't reveal how many bytes were right.
        var difference: UInt8 = 0
        for (givenByte, expectedByte) in zip(given, token.utf8) { difference |= givenByte ^ expectedByte }
        return difference == 0
    }

    // MARK: Responses

    /// Returns everything the page needs to show the present, or the moment in the `at` parameter. The page measures
    /// time in milliseconds since the first event.
    private func timelineJSON(for exchange: HTTPExchange) throws(DiskError) -> String {
        let requestedMilliseconds = Int64(parameter("at", of: exchange).prefix(Self.maxTimeDigits))
        let isRingOnly = parameter("details", of: exchange).isEmpty
        let includesCode = !isRingOnly || !parameter("code", of: exchange).isEmpty

        // Bring the overview, which has the whole run's main events, up to date.
        let now = SystemClock.wallNanoseconds
        reader.running = cluster.runningMemberNames
        reader.runningCheckedAt = now
        try reader.update(cluster.traceFiles())
        reader.cluster = .latest
        let overview = try reader.overview()
        self.overview = overview

        // Add the full detail for the requested moment, from the cluster that had started last by then.
        let clusters = overview.wholeRun
        let runStart = overview.count == 0 ? now : clusters[0].span.lowerBound
        let excerptStart = requestedMilliseconds.map { runStart + $0 * Self.nanosecondsPerMillisecond }
        let inUse = clusters.filter { $0.cluster?.isAbandoned != true }
        let shown = inUse.last { $0.span.lowerBound <= excerptStart ?? .max } ?? overview
        let nextClusterStart = inUse.map(\.span.lowerBound).first { $0 > shown.span.lowerBound } ?? .max
        if let number = shown.cluster?.number { reader.cluster = .number(number) }
        let bytesPerMember = excerptStart == nil ? Self.presentExcerptBytes : Self.pastExcerptBytes
        let history = try reader.excerpt(from: excerptStart, bytes: overview.members.count * bytesPerMember)

        func pageTime(_ wallTime: Int64) -> Int {
            let clamped = max(runStart, min(wallTime, now))
            return Int((clamped - runStart) / Self.nanosecondsPerMillisecond)
        }

        let replay = cluster.makeReplay(
            of: history, overview: overview, isRingOnly: isRingOnly, includesCode: includesCode)
        return encodeObject { json in
            json.key("replay")
            json.raw(json: replay.json)
            json.field("now", pageTime(now))
            json.field("windowStart", pageTime(history.detailedRange.lowerBound))
            json.field("windowEnd", pageTime(min(history.detailedRange.upperBound, nextClusterStart)))
            json.field("deletedUntil", pageTime(reader.deletedUntil ?? runStart))
        }
    }

    private var transcriptJSON: String {
        encodeObject { json in
            json.list("rows", prompt.transcript.withLock { $0 }) { json, row in
                json.field("text", row.text)
                json.field("isTyped", row.style == .typed ? 1 : 0)
                json.field("isError", row.style == .error ? 1 : 0)
                json.field("isTable", row.style == .table ? 1 : 0)
            }
        }
    }

    private func encodeObject(_ fields: (inout JSONWriter) -> Void) -> String {
        var json = JSONWriter(escaping: .asGo)
        json.object(fields)
        let text = json.finish()
        return text.view.lossyText
    }

    /// Hands a command to the worker threads. There's one ID per worker, so if none is free, they're all busy.
    private func submit(_ line: String, as kind: PageCommand.Kind, for exchange: HTTPExchange) {
        guard let id = (0..<PagePrompt.threadCount).first(where: { pending[$0] == nil }), let replies else {
            return respond(exchange, 503, "Too many commands are still running. Try again in a few seconds.")
        }
        pending[id] = exchange
        prompt.submit(
            PageCommand(id: id, kind: kind, line: line, overview: overview, prompt: prompt), replyingTo: replies)
    }

    private func respond(toFinished command: PageCommand) {
        let exchange = pending.removeValue(forKey: command.id)!
        respond(exchange, command.hasFailed ? 409 : 200, command.output.joined(separator: "\n"))
    }

    private func respond(_ exchange: HTTPExchange, _ status: Int, _ text: String, as type: String = "text/plain") {
        let headers = [
            ("content-type", type + "; charset=utf-8"),
            ("x-content-type-options", "nosniff"),
            ("cache-control", "no-store"),
            // Hide the URL and its token from other sites. With no referrer at all, some browsers would send
            // `Origin: null` for our own page, and we'd reject its commands.
            ("referrer-policy", "same-origin"),
            ("x-frame-options", "DENY"),
        ]
        let body = ByteSlice(utf8: text)
        exchange.respond(status, headers, body: body.view)
    }
}
