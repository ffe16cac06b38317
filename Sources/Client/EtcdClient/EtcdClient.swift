// EtcdClient.swift: the client for other Swift programs. START HERE.
//
// EtcdCaller.swift decides when a call may be repeated, where a watch continues, and when a lease counts as lost. It
// works with callbacks on one thread. This module only translates:
//
//     any task                                    the client's thread
//     try await client.put(...) --- mailbox --->  start a call
//                               <-- resume -----  its callback
//     task.cancel() --------------- mailbox --->  cancel the call
//
// Its public declarations use only types of this module and of the standard library, and `Data`.
//
// SHOWN BY  Tests/Processes/Client/test_swift_package.py
// READ NEXT  ClientThread.swift

internal import EtcdCaller
internal import TLS

/// A client of one etcd cluster, for any number of tasks.
///
/// It connects when it is first used, and continues with another member when one fails. It repeats a call only if that
/// is safe. Canceling a task cancels its call, which throws `CancellationError`. A write that was canceled may have
/// happened.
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
    /// As they were at the start.
    let settings: ClientSettings
    let usesTLS: Bool

    /// Creates a client with a thread of its own. Like most network libraries, it makes the process ignore SIGPIPE.
    ///
    /// - Parameters:
    ///   - endpoints: The members, such as `http://10.0.0.1:2379`. Use https for TLS.
    ///   - certificates: The files for endpoints with https.
    ///   - login: A user, if the cluster requires authentication.
    ///   - timeout: How long a call may take, including its repetitions. Watches and locks wait without a limit.
    ///   - observer: Receives connections, repetitions and errors. Without one, the client writes to standard error
    ///     when it cannot connect to a member.
    public init(
        endpoints: [String] = ["http://127.0.0.1:2379"], certificates: Certificates? = nil,
        login: (user: String, password: String)? = nil, timeout: Duration = .seconds(10), observer: Observer? = nil
    ) throws(EtcdError) {
        guard timeout > .zero else { throw EtcdError(.invalid, "the timeout must be positive") }
        if certificates != nil, let plain = endpoints.first(where: { !Self.isEncrypted($0) }) {
            throw EtcdError(.invalid, "endpoint \(plain): with certificates, it must begin with https://")
        }
        var settings = ClientSettings(endpoints: endpoints)
        settings.requestTimeout = UInt64(min(timeout / .nanoseconds(1), 1e18))
        settings.user = login.map { ($0.user, $0.password) }
        settings.tls = certificates?.files ?? TLSFiles()
        settings.serverName = certificates?.serverName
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
