// Clients.swift: a program that uses the cluster through EtcdCaller, and checks how each call ends.
//
// Each client is a process on a machine of its own, so the operator can pause it, kill it, or cut its power at any
// moment. For the server, that is a client that stops reading, disconnects, or disappears.
//
// Every call must end exactly once, with a response or with an error that etcd's clients know. Most calls have a time
// limit that is longer than the run, so a request that the server has forgotten keeps its client from finishing.
//
// READ NEXT  History.swift

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import Identifiers
import Member
import Protobuf
import SimulatedKernel
import Simulator

/// A blocking etcd client that checks its responses against the history. Times are in microseconds.
final class Client {
    let run: Run
    let etcd: EtcdCaller
    /// Empty while auth is off.
    let user: String
    let usesProxy: Bool
    /// Whether it cancels some calls, by giving them only a few milliseconds.
    var usesShortTimeouts = false
    /// The last error, for a caller that expects a certain one.
    private(set) var error: APIError?
    /// The revisions of the last changes of keys, as far as this client knows.
    var knownRevisions: [ByteSlice: Revision] = [:]
    var history: History { run.history }

    init(
        _ run: Run, of servers: [Server]? = nil, as user: String = "root", token: String? = nil, usesProxy: Bool = false
    ) {
        let members = (servers ?? run.servers).shuffled(using: &kernel.random).map(\.clientURL)
        var settings = ClientSettings(endpoints: usesProxy ? [Operator.proxyAddress] : members)
        self.user = run.hasUsers ? user : ""
        self.usesProxy = usesProxy

        // Ten minutes, in nanoseconds: longer than any run.
        settings.requestTimeout = 600_000_000_000
        // Small enough that a stream which holds its messages soon makes the member wait.
        settings.windowBytes = 1 << 20
        settings.requiresLeader = chance(700)
        settings.token = token
        if run.hasUsers, token == nil, !user.isEmpty { settings.user = (user, "secret") }
        self.run = run
        etcd = try! EtcdCaller(settings)
    }

    /// Makes a call and checks its result. Returns nil if it fails, and leaves the reason in `error`.
    @discardableResult
    func call<Request: UnaryRequest>(_ request: Request, within limit: Int? = nil) -> Request.Response? {
        let limit = limit ?? (usesShortTimeouts && chance(50) ? roll(1...20) * millisecond : nil)
        let checkResult = checker(of: request)
        let sent = kernel.now
        var completions = 0
        let result = etcd.wait { done in
            etcd.call(request, timeout: limit.map { UInt64($0) * 1_000 }) { result in
                completions += 1
                require(completions == 1, "a call of \(Request.path) has ended twice")
                done(result)
            }
        }
        checkResult(result)
        switch result {
        case .success(let response):
            error = nil
            run.count(Request.path)
            return response
        case .failure(let status):
            error = status.apiError

            // A missed deadline is only acceptable if we set a short one.
            if limit == nil || status.code != .deadlineExceeded { check(status, of: Request.path) }
            checkTimeout(status, of: Request.path, since: sent)
            return nil
        }
    }

    /// Call this before the request is sent, and the returned function with its result.
    func checker<Request: UnaryRequest>(of request: Request) -> (Result<Request.Response, GRPCStatus>) -> Void {
        guard let command = Command(request) else {
            let checkResponse = history.locks.checker(of: request, in: history)
            return { if case .success(let response) = $0 { checkResponse(response) } }
        }
        if command.operation?.deletes != false { history.requested.insert(command) }
        let start = self.start
        let starts = run.starts
        return { [self] result in
            var start = start
            // A member that has restarted may be back at an earlier revision.
            if starts != run.starts { start.floor = .zero }
            switch result {
            case .success(let response): history.check(command, .success(Reply(response)), of: self, since: start)
            case .failure(let status):
                if let error = status.apiError { history.check(command, .failure(error), of: self, since: start) }
            }
        }
    }

    /// The current position in the history. Capture it just before sending a request.
    var start: History.Start {
        History.Start(
            index: history.steps.count - 1, proxyWrites: history.proxyWrites.count,
            floor: run.servers.map { server in server.read { $0.revision } ?? .zero }.min() ?? .zero)
    }

    /// Retries a call until it succeeds, and fails the run after 60 attempts. Returns nil on one of the `done` errors,
    /// which mean that an earlier attempt took effect.
    @discardableResult
    func callWithRetries<Request: UnaryRequest>(_ request: Request, unless done: APIError...) -> Request.Response? {
        for _ in 0..<60 {
            if let response = call(request, within: 3 * second) { return response }
            if let error, done.contains(error) { return nil }
            pause(500 * millisecond)
        }
        fail(.clusterRecovers, "\(Request.path) fails again and again: \(error?.text ?? "no connection")")
    }

    /// Fails the run unless the status is an error that etcd's clients expect.
    func check(_ status: GRPCStatus, of path: String) {
        run.count("errors")
        // Locks and elections report the errors of their steps as text.
        let isKnown =
            status.code == .unavailable || status.apiError != nil || status.code == .unknown && path.hasPrefix("/v3")
        require(isKnown, "\(path) has failed with \(status.code): \(status.message)")
    }

    /// A member repeats a read or a renewal that gets lost, so such a call must end soon after the last fault.
    func checkTimeout(_ status: GRPCStatus, of path: String, since sent: Int) {
        guard status.apiError == .timeout, let ended = run.faultsEndedAt else { return }
        let isRepeated = ["/Range", "/LeaseKeepAlive", "/LeaseTimeToLive"].contains(where: path.hasSuffix)
        if isRepeated, sent > ended - 3 * second { fail(.clusterRecovers, "\(path) times out") }
    }

    /// Runs the event loop for this time, or until the condition is true. Returns whether it became true. The condition
    /// is checked at least every 200 ms.
    @discardableResult
    func pause(_ time: Int, until isTrue: () -> Bool = { false }) -> Bool {
        let end = kernel.now + time
        while !isTrue() {
            guard kernel.now < end else { return false }
            var timer: Timer?
            _ = etcd.wait { done in
                timer = Timer(on: etcd.loop) { done(true) }
                timer?.start(after: UInt64(max(millisecond, min(end - kernel.now, 200 * millisecond))) * 1_000)
            }
        }
        return true
    }

    /// Repeats an action in bursts until the faults end. The pauses keep a run fast, because simulated idle time is
    /// free.
    func work(_ action: () -> Void) {
        usesShortTimeouts = true
        while !run.isEnding {
            for _ in 0..<roll(1...6) { action() }
            pause(roll(0...(run.traffic.clients * 300)) * millisecond)
        }
    }
}

extension Run {
    /// Starts a client process. Its machine number is from 101 to 250, between the operator's and the proxy's.
    @discardableResult
    func startClient(_ kind: String, main: @escaping () -> Void) -> Process {
        let number = newNumber()
        return kernel.start(
            "\(kind)\(number)", on: Machine(number: Machine.ofOperator + 1 + number % 150, random: &kernel.random),
            main: main)
    }
}
