// HTTPClient.swift: an HTTP/1.1 client with a connection pool.
//
// A new connection costs a round trip, with TLS one or two more and a signature. To avoid this cost, the client keeps
// connections after a complete response, and the next request uses the newest of them. But the server may close an idle
// connection at any moment. A request that was just sent on it then fails before any byte of a response arrives.
// `fetch` sends such a request once more, on a new connection:
//
//     fetch --> connection in the pool? --yes--> send --failed without a response--> new connection, once
//                      | no
//                      v
//                  connect to one of the host's addresses (Dialer.swift)
//
// The client cannot tell whether the server executed the first request before it closed the connection. If a request
// must not be executed twice, call `fetch` with `mayRepeat: false`. It then fails instead.
//
// For bodies that are sent in parts and for endless responses, take a connection with `connection` and use it directly.
// `returnToPool` returns it to the pool.
//
// SHOWN BY  HTTP1ClientTests
// READ NEXT  HTTP1Client.swift

package import Bytes
package import EventLoop
package import HTTP2Session
package import TLS

package enum HTTPReply {
    /// A complete response.
    case reply(status: Int, fields: HeaderList, body: ByteSlice)
    /// There was no complete response. The text explains why, for the log.
    case failed(String, whileConnecting: ConnectFailure? = nil)
}

extension Endpoint {
    /// The host name that the server's certificate must contain.
    package var host: String {
        switch self {
        case .tcp(let host, _): host
        case .unix: "localhost"
        }
    }
}

/// Sends requests to one endpoint.
package final class HTTPClient {
    package let endpoint: Endpoint
    private let loop: EventLoop
    private let tls: TLSContext?
    private let serverName: String?
    private let scratch = TransportScratch()
    /// Idle connections, with the most recently used one last.
    private var pool: [HTTP1ClientConnection] = []
    private var isClosed = false
    /// In nanoseconds, including the TLS handshake.
    package var connectTimeout: UInt64 = 5_000_000_000
    /// The local address to connect from. Nil lets the system choose.
    package var source: SocketAddress?
    /// `fetch` fails if the body of a response is larger.
    package var maxBodyBytes = 64 * 1024 * 1024
    /// How many idle connections the pool keeps. With fewer than the requests that run at once, every burst of requests
    /// would pay for new connections.
    package var maxIdleConnections = 8
    /// For tests and metrics.
    package private(set) var connectionsMade = 0

    /// Uses TLS if `tls` is given. The server's certificate must then be valid for `serverName`, or for the endpoint's
    /// host if that is nil.
    package init(to endpoint: Endpoint, tls: TLSContext? = nil, serverName: String? = nil, on loop: EventLoop) {
        self.endpoint = endpoint
        self.tls = tls
        self.serverName = serverName
        self.loop = loop
    }

    /// Calls `ready` with a connection from the pool, or with a new one that may still be connecting. Fails if the
    /// host's name cannot be resolved. With `fresh`, the connection is always new.
    package func connection(
        fresh: Bool = false, _ ready: @escaping (Result<HTTP1ClientConnection, SystemError>) -> Void
    ) {
        while !fresh, let pooled = pool.popLast() {
            if pooled.isReusable { return ready(.success(pooled)) }
        }
        loop.resolve(endpoint) { [weak self] result in
            guard let self else { return }
            ready(result.flatMap(connect))
        }
    }

    /// Each new connection tries another address first, in case one accepts connections but can't serve them.
    private func connect(to resolved: [SocketAddress]) -> Result<HTTP1ClientConnection, SystemError> {
        let first = connectionsMade % resolved.count
        let addresses = Array(resolved[first...] + resolved[..<first])
        connectionsMade += 1
        var session: TLSSession?
        if let tls {
            tls.refresh(at: loop.now)
            do throws(TLSError) {
                session = try tls.makeSession(host: serverName ?? endpoint.host)
            } catch {
                return .failure(SystemError(call: "TLS: \(error)", subject: "\(endpoint)", code: 0))
            }
        }
        return .success(
            HTTP1ClientConnection(
                to: addresses, from: source, host: endpoint.description, tls: session, within: connectTimeout, on: loop,
                scratch: scratch))
    }

    /// Returns a connection to the pool after a complete response.
    package func returnToPool(_ connection: HTTP1ClientConnection) {
        if pool.count >= maxIdleConnections { pool.removeAll { !$0.isReusable } }
        guard connection.isReusable, pool.count < maxIdleConnections, !isClosed else { return connection.close() }
        pool.append(connection)
    }

    /// Closes the connections in the pool, and all others when they are returned to it.
    package func close() {
        isClosed = true
        closeIdleConnections()
    }

    /// Empties the pool. If the server has lost power or moved, each idle connection would cost a request its timeout.
    package func closeIdleConnections() {
        for connection in pool { connection.close() }
        pool = []
    }

    /// Sends a request and collects the complete response. Calls `done` once, after at most `timeout` nanoseconds.
    package func fetch(
        _ method: String, _ target: String, fields: [(String, String)] = [], body: ByteSlice? = nil,
        mayRepeat: Bool = true, timeout: UInt64 = 30_000_000_000, done: @escaping (HTTPReply) -> Void
    ) {
        let fetch = Fetch(self, method, target, fields, body, mayRepeat, done)
        fetch.arm(loop, timeout)
        fetch.begin(fresh: false)
    }

    /// A request in progress.
    private final class Fetch: HTTP1ResponseHandler {
        private let client: HTTPClient
        private let method: String
        private let target: String
        private let fields: [(String, String)]
        private let body: ByteSlice?
        /// Nil once the result has been reported.
        private var done: ((HTTPReply) -> Void)?
        private var connection: HTTP1ClientConnection?
        private var head: HeaderList?
        private var responseBody = ByteBuffer()
        private var mayRepeat: Bool
        private let timeoutTimer = Deadline()

        init(
            _ client: HTTPClient, _ method: String, _ target: String, _ fields: [(String, String)], _ body: ByteSlice?,
            _ mayRepeat: Bool, _ done: @escaping (HTTPReply) -> Void
        ) {
            self.client = client
            self.method = method
            self.target = target
            self.fields = fields
            self.body = body
            self.mayRepeat = mayRepeat
            self.done = done
        }

        /// Starts the timeout, in nanoseconds, which covers the DNS lookup, connecting and any retry.
        func arm(_ loop: EventLoop, _ timeout: UInt64) {
            // The closure retains this object until `finish` releases the closure.
            timeoutTimer.action = { [self] in
                // If a pooled connection has gone dead, the other idle ones probably have too.
                if connection?.hasServed == true { client.closeIdleConnections() }
                let reason = "no response to \(method) \(target) within \(timeout / 1_000_000) ms"
                finish(.failed(reason, whileConnecting: connection == nil ? .notStarted : nil))
                connection?.close()
            }
            loop.deadlines.arm(timeoutTimer, after: timeout)
        }

        /// Gets a connection and sends the request. `fresh` marks the one retry, which bypasses the pool.
        func begin(fresh: Bool) {
            if fresh { mayRepeat = false }
            client.connection(fresh: fresh) { [self] result in
                guard done != nil else {
                    // The request timed out during the DNS lookup, so nothing will use the connection.
                    if case .success(let connection) = result { connection.close() }
                    return
                }
                switch result {
                case .failure(let error): finish(.failed("\(error)", whileConnecting: .notStarted))
                case .success(let connection):
                    self.connection = connection
                    connection.request(
                        method, target, fields: fields, body: body.map { .bytes($0) } ?? .none, handler: self)
                }
            }
        }

        func response(_ connection: HTTP1ClientConnection, head: HeaderList) { self.head = head }

        func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) {
            responseBody.append(bytes)
            if responseBody.count > client.maxBodyBytes {
                finish(.failed("the response to \(method) \(target) exceeds \(client.maxBodyBytes) bytes"))
                connection.close()
            }
        }

        func responseEnded(_ connection: HTTP1ClientConnection) {
            client.returnToPool(connection)
            let status = head?[":status"]?.decimal ?? 0
            finish(.reply(status: status, fields: head ?? HeaderList(), body: responseBody.slice()))
        }

        func responseFailed(_ connection: HTTP1ClientConnection, reason: String) {
            // Only retry on a pooled connection, which the server has probably closed for being idle.
            if head == nil, mayRepeat, connection.hasServed, done != nil { return begin(fresh: true) }
            finish(.failed(reason, whileConnecting: connection.connectFailure))
        }

        private func finish(_ reply: HTTPReply) {
            client.loop.deadlines?.cancel(timeoutTimer)
            timeoutTimer.action = nil
            let done = self.done
            self.done = nil
            done?(reply)
        }
    }
}
