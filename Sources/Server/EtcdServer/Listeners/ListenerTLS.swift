// ListenerTLS.swift: builds the TLS contexts for client and peer connections from the flags.
//
// A context combines certificate files with a policy for what to accept from the other side. A member needs up to three
// of them: one for its client ports, one for its peer port, and one for the connections that it opens to its peers.
//
// We only create a context if TLS is configured, since loading certificates would dominate an empty server's startup.
//
// READ NEXT  AutoTLS.swift

internal import Membership
internal import ServerSettings
package import TLS

extension Settings {
    /// The context for accepting clients, or nil if none of their URLs uses TLS.
    func makeClientPortTLSContext(_ log: ServerLog) throws(StartupError) -> TLSContext? {
        let urls = listenClients + listenHTTP + listenMetrics
        guard urls.contains(where: \.isTLS) else { return nil }
        var policy = sharedTLSPolicy
        policy.allowedCommonNames = allowedCommonNames
        policy.allowedHostNames = allowedHostNames

        // As in etcd, setting a trusted certificate authority (CA) is enough to require client certificates.
        let requiresCertificate = clientCertAuth || !trustedCA.isEmpty
        policy.clientCertificate = requiresCertificate ? .required : .ignored
        let files = TLSFiles(
            certificate: certificate, key: key, trustedCA: trustedCA, revocationList: revocationList)
        return try loadTLSContext(.server, files, policy, log)
    }

    /// The context for accepting peers (`server`) or connecting to them (`client`), or nil if peer TLS is off.
    func makePeerTLSContext(for side: TLSContext.Side, _ log: ServerLog) throws(StartupError) -> TLSContext? {
        guard listenPeers.contains(where: \.isTLS) || !peerTLS.certificate.isEmpty || !peerTLS.trustedCA.isEmpty
        else { return nil }
        var policy = sharedTLSPolicy
        policy.allowedCommonNames = peerTLS.allowedCommonNames
        policy.allowedHostNames = peerTLS.allowedHostNames
        let requiresCertificate = peerTLS.clientCertAuth || !peerTLS.trustedCA.isEmpty
        policy.clientCertificate = requiresCertificate ? .required : .ignored
        var files = TLSFiles(
            certificate: peerTLS.certificate, key: peerTLS.key, trustedCA: peerTLS.trustedCA,
            revocationList: peerTLS.revocationList
        )

        if side == .client {
            // Offer no protocol in the TLS handshake (ALPN). Some versions of etcd reject `http/1.1`, and with `h2`
            // they would expect HTTP/2.
            policy.applicationProtocols = []

            // Self-signed certificates can't be verified (AutoTLS.swift).
            policy.skipsVerification = peerTLS.acceptsAnyMember

            // Outgoing connections present the peer port's certificate unless they've been given their own.
            if !peerTLS.clientCertificate.isEmpty { files.certificate = peerTLS.clientCertificate }
            if !peerTLS.clientKey.isEmpty { files.key = peerTLS.clientKey }
        }
        return try loadTLSContext(side, files, policy, log)
    }

    private func loadTLSContext(
        _ side: TLSContext.Side, _ files: TLSFiles, _ policy: TLSPolicy, _ log: ServerLog
    ) throws(StartupError) -> TLSContext {
        do throws(TLSError) {
            return try TLSContext(side, files: files, rules: policy, report: log.reportReload)
        } catch { throw StartupError("\(error)") }
    }

    /// The TLS versions and cipher suites, which apply to clients and peers alike.
    private var sharedTLSPolicy: TLSPolicy {
        var policy = TLSPolicy()
        policy.minimumVersion = tlsMinimum == "TLS1.3" ? .tls13 : .tls12
        if !tlsMaximum.isEmpty { policy.maximumVersion = tlsMaximum == "TLS1.3" ? .tls13 : .tls12 }
        policy.cipherSuites = cipherSuites
        return policy
    }
}

extension ServerLog {
    /// Logs what happened when certificate files were loaded again.
    package func reportReload(_ reload: TLSContext.Reload) {
        let failed = "failed to read certificate files again"
        switch reload {
        case .reloaded: info("read certificate files again") { $0.text("result", "reloaded") }
        case .kept(let error): warn("\(failed); still using the previous ones") { $0.error(error) }
        case .refusing(let error): warn("\(failed); refusing all certificates") { $0.error(error) }
        }
    }
}
