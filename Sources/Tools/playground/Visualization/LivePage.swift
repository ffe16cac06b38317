// LivePage.swift: the web server behind `playground --page`. Live.js is the other end.
//
//     GET  /?token=T                the page
//     GET  /data?token=T            the timeline and the newest events, twice a second      RunReader.swift
//     GET  /data?token=T&at=MS      the same for a moment in the past; `&details=1` makes it a full replay
//     GET  /output?token=T          what the commands have printed
//     POST /command?token=T         a line from the prompt, such as `kill n1`               PagePrompt.swift
//     POST /diagram, /complete      `draw` as SVG, and the choices for Tab
//
// The page can kill processes, so it is protected from three sides:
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
// The server has a thread of its own, because the main thread waits for the keyboard.
//
// SHOWN BY  test_playground_page.py
// READ NEXT  PagePrompt.swift

import Bytes
import Disk
import EventLoop
import Files
import HTTP
import HTTP2Session
import JSON
import Replay
import Synchronization
import TLS
import TraceModel

final class LivePage: HTTPService {
    /// How many bytes of each trace one response covers in full. The present must be cheap enough to poll in a debug build.
    private static let excerptBytes = (present: 50_000, past: 200_000)
    static let warning = """
        Warning: the page listens on every network interface, and the connection isn't encrypted.
        Anyone who has the URL or can see your traffic can read and change all keys, kill members
        and put load on this machine. Only use --page-host on a network you trust.
        """
    /// The name from --page-host, which we accept in addition to the loopback names.
    private let publicHost: String?
    private let token = Randomness.bytes(16).array.map { String(256 + Int($0), radix: 16).dropFirst() }.joined()
    private let cluster: LocalCluster
    private let prompt: PagePrompt
    private var reader: RunReader<FileSystem>
    /// What the last response's timeline was made from.
    private var outline: CausalHistory?
    /// The requests whose commands are still running, by ID.
    private var pending: [Int: HTTPExchange] = [:]
    private var replies: Mailbox<PageCommand>?

    /// Serves the page until the program ends, and returns its address. Port 0 means any free one.
    static func start(for cluster: LocalCluster, as host: String?, on port: UInt16, _ prompt: PagePrompt)
        throws(PlaygroundError)
        -> String
    {
        let address = Mutex<Result<String, PlaygroundError>?>(nil)
        let isReady = BinarySemaphore()
        _ = WorkerThread(named: "page") {
            let report = { (result: Result<String, PlaygroundError>) in
                address.withLock { $0 = result }
                isReady.signal()
            }
            do { try LivePage(cluster, host, prompt).run(on: port) { report(.success($0)) } } catch {
                report(.failure(PlaygroundError("\(error)")))
            }
        }
        isReady.wait()
        return try address.withLock { $0! }.get()
    }

    private init(_ cluster: LocalCluster, _ publicHost: String?, _ prompt: PagePrompt) throws(DiskError) {
        self.cluster = cluster
        self.publicHost = publicHost
        self.prompt = prompt
        reader = try RunReader(cluster.traceFiles(), on: FileSystem(), budget: 0, isBounded: true)
    }

    private func run(on port: UInt16, reporting report: (String) -> Void) throws(PlaygroundError) {
        let loop = EventLoop()
        // Connecting takes no token. With limits sized for etcd, a stranger could use up a laptop's memory, or the file
        // descriptors that the prompt needs.
        var limits = HTTPLimits()
        limits.connections = 500
        limits.concurrentStreams = 16
        let server = HTTPServer(
            on: loop, limits: limits, memory: ClientMemory(limit: 128 << 20, on: loop), service: self)

        // Behind Docker or a forwarder, the public name isn't one of our own addresses, so we listen on all of them.
        let endpoint = Endpoint.tcp(host: publicHost == nil ? "127.0.0.1" : "0.0.0.0", port: port)
        guard let address = endpoint.numericAddress, let own = try? server.listen(at: address) else {
            throw PlaygroundError(
                "the page can't listen on \(endpoint). Choose a free port above 1023 with --page-port")
        }
        replies = Mailbox(on: loop) { [unowned self] commands in
            for command in commands {
                respond(
                    pending.removeValue(forKey: command.id)!, command.hasFailed ? 409 : 200,
                    command.output.joined(separator: "\n"))
            }
        }
        // Keep reading while no browser asks, or members might delete files that we haven't seen.
        let timer = Timer(on: loop) { [unowned self] in try? reader.update(cluster.traceFiles()) }
        timer.start(after: 0, repeating: 1_000_000_000)
        report("http://\(publicHost ?? "127.0.0.1"):\(own.port)/?token=\(token)")
        withExtendedLifetime((server, timer)) { loop.run() }
    }

    func serve(_ exchange: HTTPExchange) {
        guard isAllowed(exchange) else { return respond(exchange, 403, "Use the URL that `playground` printed.") }
        switch (exchange.method.lossyText, exchange.path.lossyText, PageCommand.Kind(rawValue: exchange.path.lossyText))
        {
        case ("GET", "/", _): respond(exchange, 200, ReplayPage.live, as: "text/html")
        case ("GET", "/output", _): respond(exchange, 200, output, as: "application/json")
        case ("GET", "/data", _):
            do {
                respond(exchange, 200, try data(for: exchange), as: "application/json")
            } catch {
                respond(exchange, 500, "Can't read the traces: \(error)")
            }
        case ("POST", _, let kind?):
            exchange.receiver = BodyCollector(upTo: 200) { [unowned self] in
                submit($0.lossyText, as: kind, for: exchange)
            }
        default: respond(exchange, 404, "There is no such page.")
        }
    }

    private func isAllowed(_ exchange: HTTPExchange) -> Bool {
        let host = exchange.authority.lossyText.lowercased()
        let isKnown = ["127.0.0.1", "localhost", "[::1]", publicHost].compactMap(\.self).contains {
            host == $0 || host.hasPrefix($0 + ":") && UInt16(host.dropFirst($0.count + 1)) != nil
        }
        guard isKnown else { return false }
        // An HTTPS forwarder changes the scheme, and may also rewrite `Host` to a loopback name.
        let origins = ["http://\(host)"] + (publicHost.map { ["https://\(host)", "https://\($0)"] } ?? [])
        // Browsers vouch for our own page in a header that scripts can't set, but only over HTTPS or loopback.
        let isOwn = exchange.head["sec-fetch-site"]?.lossyText == "same-origin"
        if let origin = exchange.head["origin"]?.lossyText, !origins.contains(origin), !isOwn { return false }
        // Compare all bytes, so that the time of the response does not reveal how many were right.
        let given = parameter("token", of: exchange).utf8
        let wanted = token.utf8
        return given.count == wanted.count && zip(given, wanted).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    private func parameter(_ name: String, of exchange: HTTPExchange) -> Substring {
        exchange.query.lossyText.split(separator: "&").first { $0.hasPrefix(name + "=") }?.dropFirst(name.count + 1)
            ?? ""
    }

    /// Everything the page needs to show one moment, or the present. Its times are milliseconds since the first event.
    private func data(for exchange: HTTPExchange) throws(DiskError) -> String {
        let time = Int64(parameter("at", of: exchange).prefix(12))
        let isRingOnly = parameter("details", of: exchange).isEmpty
        let now = SystemClock.wallNanoseconds
        reader.running = cluster.runningMemberNames
        reader.runningCheckedAt = now
        try reader.update(cluster.traceFiles())
        let outline = try reader.overview()
        self.outline = outline
        let origin = outline.count == 0 ? now : outline.span.lowerBound
        let history = try reader.excerpt(
            from: time.map { origin + $0 * 1_000_000 },
            bytes: outline.members.count * (time == nil ? Self.excerptBytes.present : Self.excerptBytes.past))
        let milliseconds = { (moment: Int64) in Int(max(origin, min(moment, now)) - origin) / 1_000_000 }

        return object { json in
            json.key("replay")
            json.raw(json: cluster.replay(of: history, outline: outline, isRingOnly: isRingOnly).json)
            json.field("now", milliseconds(now))
            json.field("first", milliseconds(history.detailedRange.lowerBound))
            json.field("last", milliseconds(history.detailedRange.upperBound))
            json.field("deletedUntil", milliseconds(reader.deletedUntil ?? origin))
        }
    }

    private var output: String {
        object { json in
            json.list("rows", prompt.transcript.withLock { $0 }) { json, row in
                json.field("text", row.text)
                json.field("isTyped", row.style == .typed ? 1 : 0)
                json.field("isError", row.style == .error ? 1 : 0)
                json.field("isTable", row.style == .table ? 1 : 0)
            }
        }
    }

    private func object(_ fields: (inout JSONWriter) -> Void) -> String {
        var json = JSONWriter(escaping: .asGo)
        json.object(fields)
        let text = json.finish()
        return text.view.lossyText
    }

    private func submit(_ line: String, as kind: PageCommand.Kind, for exchange: HTTPExchange) {
        guard let id = (0..<PagePrompt.threadCount).first(where: { pending[$0] == nil }), let replies else {
            return respond(exchange, 503, "Too many commands are still running. Try again in a few seconds.")
        }
        pending[id] = exchange
        prompt.submit(
            PageCommand(id: id, kind: kind, line: line, outline: outline, prompt: prompt), replyingTo: replies)
    }

    private func respond(_ exchange: HTTPExchange, _ status: Int, _ text: String, as type: String = "text/plain") {
        // Without a referrer, some browsers would send `Origin: null` for our own page, and we'd reject its commands.
        let fields = [
            ("content-type", type + "; charset=utf-8"), ("x-content-type-options", "nosniff"),
            ("cache-control", "no-store"), ("referrer-policy", "same-origin"), ("x-frame-options", "DENY"),
        ]
        let body = ByteSlice(utf8: text)
        exchange.respond(status, fields, body: body.view)
    }
}
