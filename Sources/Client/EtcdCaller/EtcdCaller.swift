// EtcdCaller.swift: an etcd client that fails over between members and retries when it's safe. START HERE.
//
// Any member can fail at any time, but a client doesn't depend on a particular one. Followers forward writes to the
// leader, so almost any request can go to any member, and if one fails we move on to another. The hard case is a
// connection that breaks after the request is sent but before the reply arrives:
//
//     client ---- put color=blue ---> member
//     client <-------- broken ------- member       Was the value written?
//
// The member could have failed before or after writing the value, and the client can't tell which. What it can safely
// do next depends on the call:
//
//     a read     Retry on another member, since reading twice is harmless.
//     a write    Retry only if it definitely wasn't executed, because no member received it or a member rejected it.
//                Otherwise return the error, since executing it twice could overwrite another client's newer value.
//                Only the caller can decide how to recover: it can read the key, or send a transaction that checks the
//                key's revision.
//     a watch    Resume from the revision after the last event, so no event is missed or delivered twice.
//
// UnaryCall.swift makes this decision for calls with a single reply, and Watcher.swift makes it for watches. The server
// and our tools use this module directly. For other programs, EtcdClient.swift wraps its callbacks in async functions.
//
// SHOWN BY  EtcdCallerTests
// READ NEXT  UnaryCall.swift

internal import Bytes
internal import EtcdAPI
package import EventLoop
package import GRPC
internal import HTTP
package import Protobuf
internal import TLS

/// A client of one cluster. Use it only on the thread of its event loop.
///
/// There are two ways to call. A simple program can wait for each reply:
///
///     let client = try EtcdCaller(ClientSettings(endpoints: ["10.0.0.1:2379", "10.0.0.2:2379"]))
///     try client.call(PutRequest(key: "color", value: "blue"))
///     let reply = try client.call(RangeRequest(key: "color"))
///
/// A program with an event loop must not wait, because the loop has other connections to serve. It creates the client
/// on its loop, and passes a function that receives the reply:
///
///     client.call(RangeRequest(key: "color")) { result in ... }
///
/// The request's type determines the gRPC method and the reply's type, so `call` works for all of etcd's unary calls,
/// which have one request and one reply (EtcdAPICalls.swift).
package final class EtcdCaller {
    package let loop: EventLoop
    /// The connections to the endpoints. Use it for calls with several messages, such as a snapshot.
    package let channel: GRPCChannel
    package private(set) var settings: ClientSettings
    /// Whether we created the event loop, and so have to close it.
    private let ownsLoop: Bool
    /// The clients that `only` has created, cached by endpoint.
    private var singleEndpointClients: [ByteSlice: EtcdCaller] = [:]
    /// The authentication token, which is requested before the first call (Login.swift).
    var token: String?
    /// The calls that wait for the login in progress, if logins are shared.
    var waitingForLogin: [(GRPCStatus?) -> Void] = []
    /// Called before each retry with the call's gRPC path and the error that caused the retry.
    package var retryObserver: ((String, GRPCStatus) -> Void)?

    /// Without a loop, the client creates one, which runs only while the client waits for a reply.
    package init(_ settings: ClientSettings, on loop: EventLoop? = nil) throws(ClientSettingsError) {
        let endpoints = try settings.parsedEndpoints()
        let tls = try settings.tlsContext()
        self.settings = settings
        self.loop = loop ?? EventLoop()
        ownsLoop = loop == nil
        channel = GRPCChannel(to: endpoints, tls: tls, options: settings.channelOptions, on: self.loop)
    }

    /// Closes all connections. Calls in progress fail.
    package func close() {
        for client in singleEndpointClients.values { client.close() }
        channel.close()
        if ownsLoop { loop.close() }
    }

    // MARK: Calls with one reply

    /// Makes a call. `done` receives the reply or the error once. `timeout` is in nanoseconds, for all attempts
    /// together.
    package func call<Request: UnaryRequest>(
        _ request: Request, timeout: UInt64? = nil, done: @escaping (Result<Request.Response, GRPCStatus>) -> Void
    ) {
        UnaryCall(request, of: self, timeout: timeout ?? settings.requestTimeout, done: done).start()
    }

    /// Makes a call and waits for the reply. Do not use this in a function that the event loop calls.
    @discardableResult
    package func call<Request: UnaryRequest>(
        _ request: Request, timeout: UInt64? = nil
    ) throws(GRPCStatus) -> Request.Response {
        try wait { done in call(request, timeout: timeout, done: done) }.get()
    }

    /// Starts an operation and runs the event loop until the operation is complete. The operation receives a function,
    /// and calls it with the result. `wait` returns this result.
    package func wait<Value>(for operation: (@escaping (Value) -> Void) -> Void) -> Value {
        // The loop hasn't run since the last call, so its clock is stale and it hasn't noticed any connections that
        // closed in the meantime. Run one iteration first, because a write sent on such a connection would fail.
        loop.runTurn()

        // Start the operation, and run the loop until its callback has delivered the result.
        var value: Value?
        operation { [loop] in
            value = $0
            loop.stop()
        }
        while true {
            loop.run()
            if let value { return value }
        }
    }

    // MARK: Endpoints

    /// Uses these endpoints from now on, for example after members were added or removed. Connections to endpoints that
    /// remain are kept. The new endpoints must use TLS if the old ones do.
    package func setEndpoints(_ endpoints: [String]) throws(ClientSettingsError) {
        var changed = settings
        changed.endpoints = endpoints
        guard try changed.usesTLS() == settings.usesTLS() else {
            throw ClientSettingsError(
                description: "only some of the old and new endpoints use TLS: \(endpoints.joined(separator: ", "))")
        }
        channel.setEndpoints(try changed.parsedEndpoints())
        settings = changed
    }

    /// Returns a client that uses only one endpoint, for calls about a particular member, such as its status. It does
    /// not retry, so a call to a member that's down fails immediately.
    package func only(_ endpoint: String) throws(ClientSettingsError) -> EtcdCaller {
        if let client = singleEndpointClients[endpoint.exact] { return client }
        var changed = settings
        changed.endpoints = [endpoint]
        changed.retriesCalls = false
        changed.requiresLeader = false
        let client = try EtcdCaller(changed, on: loop)
        client.channel.observer = channel.observer
        singleEndpointClients[endpoint.exact] = client
        return client
    }
}
