// LivePage.swift: the replay of a playground, as a file (`replay`) and as a page that follows the cluster (`--page`).
//
//     browser   GET  /?token=T           the page
//               GET  /data?token=T       the newest events, twice per second         TraceFollower.swift
//               POST /command?token=T    a button: `kill n1`, `heal`, ...            Buttons.swift
//
// The page can kill processes, so it is protected from three sides:
//
//     other machines      The server listens on the loopback address only.
//     other users         Each request needs the token, 128 random bits that only the printed address contains.
//     other web sites     Their scripts run in your browser, on this machine. Such a request names the site in
//                         `Origin`, or in `Host` if the site lets its own name resolve to 127.0.0.1 (DNS rebinding).
//                         Both are rejected, even with the token. No site can show the page in a frame or learn its
//                         address.
//
// The server has a thread of its own, because the main thread waits for the keyboard.
//
// SHOWN BY  test_playground_page.py
// READ NEXT  Buttons.swift

import Bytes
import Diagrams
import Disk
import EventLoop
import Files
import HTTP
import HTTP2Session
import Prompts
import Replay
import Synchronization
import TLS
import TraceModel

final class LivePage: HTTPService {
    /// Few enough that a browser draws them twice per second. An idle cluster records so many in about 20 seconds.
    private static let events = 3000
    private let token = Randomness.bytes(16).array.map { String(256 + Int($0), radix: 16).dropFirst() }.joined()
    private var port: UInt16 = 0
    private let name: String
    private let buttons: Buttons
    private var follower: TraceFollower
    /// The requests whose commands have not ended, oldest first.
    private var pressed: [HTTPExchange] = []
    private var replies: Mailbox<Buttons.Reply>?

    /// Serves the page until the program ends, and returns its address.
    static func start(for cluster: Cluster, _ buttons: Buttons) throws(Problem) -> String {
        let address = Mutex<Result<String, Problem>?>(nil)
        let isReady = BinarySemaphore()
        _ = WorkerThread(named: "page") {
            LivePage(cluster, buttons).run { result in
                address.withLock { $0 = result }
                isReady.signal()
            }
        }
        isReady.wait()
        return try address.withLock { $0! }.get()
    }

    private init(_ cluster: Cluster, _ buttons: Buttons) {
        name = cluster.name
        self.buttons = buttons
        follower = TraceFollower(cluster, keeping: Self.events)
    }

    private func run(reporting report: (Result<String, Problem>) -> Void) {
        let loop = EventLoop()
        let server = HTTPServer(on: loop, service: self)
        guard let loopback = try? Endpoint("127.0.0.1:0")?.resolve().first, let own = try? server.listen(at: loopback)
        else { return report(.failure(Problem("the page cannot listen on 127.0.0.1"))) }
        port = own.port
        replies = Mailbox(on: loop) { [unowned self] replies in
            for reply in replies { respond(pressed.removeFirst(), reply.hasFailed ? 409 : 200, reply.text) }
        }
        // Read also while no browser asks. Otherwise, its first request would wait for all that has collected.
        follower.update()
        let timer = Timer(on: loop) { [unowned self] in follower.update() }
        timer.start(after: 0, repeating: 1_000_000_000)
        report(.success("http://127.0.0.1:\(port)/?token=\(token)"))
        withExtendedLifetime((server, timer)) { loop.run() }
    }

    func serve(_ exchange: HTTPExchange) {
        guard isAllowed(exchange) else { return respond(exchange, 403, "Use the address that `playground` printed.") }
        switch (exchange.method.lossyText, exchange.path.lossyText) {
        case ("GET", "/"): respond(exchange, 200, replay().html, as: "text/html")
        case ("GET", "/data"): respond(exchange, 200, replay().json, as: "application/json")
        case ("POST", "/command"):
            exchange.receiver = WholeBody(upTo: 200) { [unowned self] in press($0.lossyText, for: exchange) }
        default: respond(exchange, 404, "There is no such page.")
        }
    }

    private func isAllowed(_ exchange: HTTPExchange) -> Bool {
        let host = exchange.authority.lossyText
        guard host == "127.0.0.1:\(port)" || host == "localhost:\(port)" else { return false }
        // Some browsers send the origin `null` for our own page, because it sends no referrer.
        let isOwn = exchange.head["sec-fetch-site"]?.lossyText == "same-origin"
        if let origin = exchange.head["origin"]?.lossyText, origin != "http://\(host)", !isOwn { return false }
        // Compare all bytes, so that the time of the response does not reveal how many were right.
        let (given, wanted) = (exchange.query.array, Array("token=\(token)".utf8))
        return given.count == wanted.count && zip(given, wanted).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    private func replay() -> Replay {
        follower.update()
        return Replay(follower.request(titled: "The playground \(name), live"), isLive: true)
    }

    private func press(_ line: String, for exchange: HTTPExchange) {
        let words = TypedLine(line).words
        guard let command = words.first, Buttons.commands.contains(command) else {
            return respond(exchange, 400, "The page accepts only \(Buttons.commands.joined(separator: ", ")).")
        }
        guard pressed.count < 8, let replies else { return respond(exchange, 503, "Earlier commands still run.") }
        pressed.append(exchange)
        buttons.press(words, replyingTo: replies)
    }

    private func respond(_ exchange: HTTPExchange, _ status: Int, _ text: String, as type: String = "text/plain") {
        let fields = [
            ("content-type", type + "; charset=utf-8"), ("x-content-type-options", "nosniff"),
            ("cache-control", "no-store"), ("referrer-policy", "no-referrer"), ("x-frame-options", "DENY"),
        ]
        let body = ByteSlice(utf8: text)
        exchange.respond(status, fields, body: body.view)
    }
}

extension Session {
    /// `replay`, or `replay FILE.html`.
    func replay(_ words: [String]) throws(Problem) {
        let path = words.first ?? "replay.html"
        guard path.hasSuffix(".html") else { throw Problem("the name of the file must end in .html") }
        // The members write their events a few milliseconds later.
        _ = wait(upTo: 100_000_000) { false }
        var follower = TraceFollower(cluster, keeping: 100_000)
        follower.update()
        let request = follower.request(titled: "The playground \(cluster.name)")
        guard request.history.count > 0 else { throw Problem("\(cluster.traceDirectory) contains no event") }
        let page = ByteSlice(utf8: Replay(request).html + kubernetesView())
        try FileSystem().publish(page.view, as: path)
        say("The replay is \(path). Open it in a browser.")
    }
}
