// EtcdClient.swift: the async/await client library for Swift applications. START HERE.
//
// The EtcdCaller module makes the hard decisions: when to retry a call, where to resume a watch and when a lease is
// lost. But it uses callbacks and is confined to one thread, while applications want to await a result from any task.
// This module bridges the two. It runs the callbacks on a dedicated thread, and tasks send it work through a mailbox:
//
//     any task                                    the client's thread
//     try await client.put(...) --- mailbox --->  start a call
//                               <-- resume -----  its callback
//     task.cancel() --------------- mailbox --->  cancel the call
//
// The public API doesn't expose our other modules. It only uses this module's types, the standard library and `Data`.
//
// SHOWN BY  Tests/Processes/Client/test_swift_package.py
// READ NEXT  ClientThread.swift

internal import EtcdCaller
internal import TLS

/// A client of one etcd cluster, for any number of tasks.
///
/// It connects on first use and fails over to another member when one goes down. It only retries a call when that's
/// safe. Canceling a task cancels its call, which throws `CancellationError`. A canceled write may still take effect.
public final class EtcdClient: Sendable {
    /// The files for TLS, in PEM format.
    public struct Certificates: Sendable {
        let files: TLSFiles
        let serverName: String?

        /// - Parameters:
        ///   - trustedCA: The CAs that may sign the members' certificates. Nil for those of the system.
        ///   - certificate: The certificate of this client, if the members ask for one.
        ///   - key: The private key of that certificate.
        ///   - serverName: The name in the members' certificates, if it is not the host of the endpoint.
        public init(trustedCA: String? = nil, certificate: String? = nil, key: String? = nil, serverName: String? = nil)
        {
            files = TLSFiles(certificate: certificate ?? "", key: key ?? "", trustedCA: trustedCA ?? "")
            self.serverName = serverName
        }
    }

    let thread: ClientThread
    /// The configuration this client was created with.
    let settings: ClientSettings
    let usesTLS: Bool

    /// Creates a client with a thread of its own. Like most network libraries, it makes the process ignore SIGPIPE.
    ///
    /// - Parameters:
    ///   - endpoints: The members, such as `http://10.0.0.1:2379`. Use https for TLS.
    ///   - certificates: The files for endpoints with https.
    ///   - login: A user, if the cluster requires authentication.
    ///   - timeout: How long a call may take, including retries. Watches and locks wait indefinitely.
    ///   - observer: Notified of connections, retries and errors. Without one, the client writes to standard error
    ///     when it cannot connect to a member.
    public init(
        endpoints: [String] = ["http://127.0.0.1:2379"], certificates: Certificates? = nil,
        login: (user: String, password: String)? = nil, timeout: Duration = .seconds(10), observer: Observer? = nil
    ) throws(EtcdError) {
        guard timeout > .zero else { throw EtcdError(.invalid, "the timeout must be positive") }
        if certificates != nil, let plain = endpoints.first(where: { !Self.isEncrypted($0) }) {
            throw EtcdError(.invalid, "endpoint \(plain): with certificates, it must begin with https://")
        }

        // Cap the timeout at about 31 years, so that it fits in 64 bits as nanoseconds.
        var settings = ClientSettings(endpoints: endpoints)
        let maxTimeoutNanoseconds = 1e18
        settings.requestTimeout = UInt64(min(timeout / .nanoseconds(1), maxTimeoutNanoseconds))
        settings.user = login.map { ($0.user, $0.password) }
        settings.tls = certificates?.files ?? TLSFiles()
        settings.serverName = certificates?.serverName

        // Fail over from members that have no leader, and prepare for many tasks making calls at once.
        settings.requiresLeader = true
        settings.addsConnections = true
        settings.sharesLogins = true
        thread = try ClientThread(settings, observer: observer ?? Self.standardErrorObserver())
        self.settings = settings
        usesTLS = endpoints.contains(where: Self.isEncrypted)
    }

    static func isEncrypted(_ endpoint: String) -> Bool {
        ["https", "unixs"].contains(ClientSettings.split(endpoint).scheme)
    }

    deinit { close() }

    /// Ends all calls and watches with the error ``EtcdError/Kind/closed``. Releasing the client closes it, too.
    public func close() { thread.close() }
}
