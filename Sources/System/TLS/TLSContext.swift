// TLSContext.swift: the certificates and TLS policy that many connections share.
//
// OpenSSL keeps certificates and rules in an object called SSL_CTX, and creates connections from it. Certificates are
// renewed every few weeks, and a database should not have to restart for that. Servers and clients call `refresh`
// before each new connection, which loads any files that have changed (WatchedFiles.swift). Existing connections keep
// what they started with, except that a handshake looks at the revocation list again when it checks a certificate.
//
// The files form three groups, which are reloaded separately so that a broken key can't hold up a revocation:
//
//     files                  while they can't be loaded
//     certificate and key    keep the old pair. They're replaced one at a time, so a brief mismatch is normal
//     trusted CAs            keep the old CAs
//     revocation list        refuse every certificate, as etcd does. The old list might let a revoked client in
//
// COST     One `stat` per file for each new connection and one more for the revocation list, a few microseconds.
// RULES    TLS-X1  A context may be used by several threads. A lock protects the part that changes.
//          TLS-X2  A session keeps the same SSL_CTX from beginning to end.
// READ NEXT  WatchedFiles.swift

import Bytes
internal import COpenSSL
internal import Synchronization

/// Paths of PEM files. An empty path means that there is no such file, as with etcd's flags.
package struct TLSFiles: Hashable, Sendable {
    /// Our certificate, followed by the intermediate certificates of its chain.
    package var certificate = ""
    /// The private key of our certificate. If empty, it is read from the file of the certificate.
    package var key = ""
    /// The certificates of the CAs that we trust. If empty, those of the operating system.
    package var trustedCA = ""
    /// A certificate revocation list (CRL) in PEM or DER format.
    package var revocationList = ""

    package init(certificate: String = "", key: String = "", trustedCA: String = "", revocationList: String = "") {
        self.certificate = certificate
        self.key = key
        self.trustedCA = trustedCA
        self.revocationList = revocationList
    }
}

/// Which versions and cipher suites are allowed, and which peers are accepted.
package struct TLSPolicy: Hashable, Sendable {
    /// Whether a server requests certificates from its clients.
    package enum ClientCertificate: Hashable, Sendable {
        /// Clients need no certificate.
        case ignored
        /// Clients may connect without a certificate, but if they send one it must be valid.
        case optional
        /// Clients must send a valid certificate.
        case required
    }

    package var minimumVersion = TLSVersion.tls12
    /// Nil for the newest version that OpenSSL supports.
    package var maximumVersion: TLSVersion?
    /// Suites for TLS 1.2, named as in etcd's flags. If empty, the same as Go's defaults.
    package var cipherSuites: [String] = []
    /// The protocols that can use the connection, in order of preference. The two sides select one of them during the
    /// handshake (ALPN).
    package var applicationProtocols = ["h2", "http/1.1"]
    /// Used only by servers.
    package var clientCertificate = ClientCertificate.ignored
    /// If not empty, the peer's common name must be one of these.
    package var allowedCommonNames: [String] = []
    /// If not empty, the peer's certificate must be valid for one of these host names.
    package var allowedHostNames: [String] = []
    /// Used only by clients: accept any server certificate. Insecure, so only for experiments.
    package var skipsVerification = false

    /// The same rules as Go's defaults.
    package init() {}
}

/// Creates sessions, and reloads certificates when their files change.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): OpenSSL counts the references of an SSL_CTX atomically, and a lock protects
/// which one is current (TLS-X1).
@safe
package final class TLSContext: @unchecked Sendable {
    package enum Side: Hashable, Sendable {
        case server
        case client
    }

    /// The outcome of loading files again.
    package enum Reload: Sendable {
        /// New sessions use the new files.
        case reloaded
        /// A key pair or CA file can't be used, so new sessions use the previous one.
        case kept(TLSError)
        /// The revocation list can't be used, so new sessions refuse every certificate.
        case refusing(TLSError)
    }

    /// What new sessions use, and the files that it came from.
    private struct Current {
        var keyPairFiles: WatchedFiles
        var trustedCAFile: WatchedFiles
        var revocationFile: WatchedFiles
        var loaded: LoadedContext
        var revocationLists: Result<[RevocationList], TLSError>
        /// The time of the last `refresh`. Sessions have no clock of their own.
        var refreshTime: UInt64 = 0

        init(_ side: Side, _ files: TLSFiles, _ rules: TLSPolicy) throws(TLSError) {
            keyPairFiles = WatchedFiles(files.certificate, files.key)
            trustedCAFile = WatchedFiles(files.trustedCA)
            revocationFile = WatchedFiles(files.revocationList)
            let keyPair = try KeyPair(files)
            let authorities = files.trustedCA.isEmpty ? [] : try Certificate.load(files.trustedCA)
            loaded = try LoadedContext(side, keyPair, authorities, rules)
            revocationLists = .success(try RevocationList.load(files.revocationList))
        }
    }

    package let side: Side
    package let files: TLSFiles
    package let rules: TLSPolicy
    private let report: @Sendable (Reload) -> Void
    private let current: Mutex<Current>

    /// Loads the files. Throws if one of them cannot be used or if the key does not match the certificate. `report`
    /// receives the outcomes of later reloads, and is reminded of each lasting failure at most once a second.
    package init(
        _ side: Side, files: TLSFiles, rules: TLSPolicy = TLSPolicy(),
        report: @escaping @Sendable (Reload) -> Void = { _ in }
    ) throws(TLSError) {
        self.side = side
        self.files = files
        self.rules = rules
        self.report = report
        current = Mutex(try Current(side, files, rules))
    }

    /// Loads the files that have changed, and retries those that failed. `now` is in nanoseconds on a monotonic clock.
    package func refresh(at now: UInt64) {
        let outcomes = current.withLock { current in
            current.refreshTime = now
            let keyPair = current.keyPairFiles.reloadIfNeeded(at: now) { () throws(TLSError) in
                current.loaded = try LoadedContext(side, KeyPair(files), current.loaded.authorities, rules)
            }
            let authorities = current.trustedCAFile.reloadIfNeeded(at: now) { () throws(TLSError) in
                // A half-written file would lock out the clients of the CAs that it still lacks.
                let authorities = try Certificate.load(files.trustedCA, mustBeComplete: true)
                current.loaded = try LoadedContext(side, current.loaded.keyPair, authorities, rules)
            }
            return [keyPair, authorities]
        }
        for outcome in outcomes { report(outcome, failure: Reload.kept) }
        _ = latestRevocationLists()
    }

    /// Loads the revocation lists if their file has changed. Unlike with other files, a failure replaces what we had.
    private func latestRevocationLists() -> Result<[RevocationList], TLSError> {
        let (outcome, lists) = current.withLock { current in
            var lists = current.revocationLists
            let outcome = current.revocationFile.reloadIfNeeded(at: current.refreshTime) { () throws(TLSError) in
                lists = Result { () throws(TLSError) in try RevocationList.load(files.revocationList) }
                _ = try lists.get()
            }
            current.revocationLists = lists
            return (outcome, lists)
        }
        report(outcome, failure: Reload.refusing)
        return lists
    }

    private func report(_ outcome: Result<Void, TLSError>?, failure: (TLSError) -> Reload) {
        switch outcome {
        case .success: report(.reloaded)
        case .failure(let error): report(failure(error))
        case nil: break
        }
    }

    /// Creates a session for a new connection. A client passes the host name or address, against which the server's
    /// certificate is checked. An empty host, as in `https://:2379`, means this machine. `problem` can reject the
    /// peer's certificate for a further reason, which it returns. It is called during the handshake.
    package func makeSession(
        host: String = "", findingProblems problem: @escaping @Sendable (Certificate) -> String? = { _ in nil }
    ) throws(TLSError) -> TLSSession {
        let loaded = current.withLock { $0.loaded }
        let verification = PeerVerification(
            side: side, rules: rules, host: host.isEmpty ? "localhost" : host, authorities: loaded.authorities,
            revocationLists: latestRevocationLists, problem: problem)
        return try TLSSession(loaded, verification: verification)
    }

    /// The certificate that new sessions present.
    package var certificate: Certificate? { current.withLock { $0.loaded.keyPair?.chain.first } }
}

/// The certificates that we present to peers, and our private key.
struct KeyPair {
    /// Our certificate, followed by its intermediates. Never empty.
    let chain: [Certificate]
    let key: PrivateKey
    /// The certificate file, for error messages.
    let path: String

    /// Nil if no certificate is configured.
    init?(_ files: TLSFiles) throws(TLSError) {
        guard !files.certificate.isEmpty else { return nil }
        path = files.certificate
        chain = try Certificate.load(path)
        key = try PrivateKey.load(files.key.isEmpty ? path : files.key)
        guard key.belongs(to: chain[0]) else {
            throw TLSError(
                .keyMismatch,
                "the key in \(files.key) does not belong to the certificate in \(path): "
                    + "compare `openssl x509 -in CERT -noout -pubkey` with `openssl pkey -in KEY -pubout`")
        }
    }
}

/// The loaded files as an SSL_CTX, together with the objects that it refers to.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): nothing changes after `init`, and OpenSSL uses its own locks.
@safe
final class LoadedContext: @unchecked Sendable {
    let context: OpaquePointer
    let keyPair: KeyPair?
    /// The certificates in the trusted CA file. Empty if there is no such file.
    let authorities: [Certificate]
    /// The protocols for ALPN in the format of the TLS message: each name follows its length in one byte.
    let protocolList: ByteSlice

    init(_ side: TLSContext.Side, _ keyPair: KeyPair?, _ authorities: [Certificate], _ rules: TLSPolicy)
        throws(TLSError)
    {
        // SAFETY: both methods are constants of the library.
        guard let context = unsafe SSL_CTX_new(side == .server ? TLS_server_method() : TLS_client_method()) else {
            throw TLSError(.badSetting, "OpenSSL could not create a context: \(OpenSSLErrors.drain().text)")
        }
        unsafe self.context = context
        self.keyPair = keyPair
        self.authorities = authorities
        var list = ByteBuffer()
        for name in rules.applicationProtocols {
            list.append(UInt8(name.utf8.count))
            list.append(name)
        }
        protocolList = list.slice()
        // SAFETY: this object now owns the context.
        unsafe tls_ctx_set_modes(context)
        // These are the elliptic curves for the key exchange.
        _ = unsafe tls_ctx_set_groups(context, "X25519:P-256:P-384:P-521")
        try setVersionsAndCiphers(rules)
        try setIdentity()
        try setTrust(side, rules)
        setProtocols(side)
    }

    // SAFETY: this releases our reference. Sessions have their own.
    deinit { unsafe SSL_CTX_free(context) }

    /// Validates and applies the policy's TLS versions and cipher suites.
    private func setVersionsAndCiphers(_ rules: TLSPolicy) throws(TLSError) {
        if let maximum = rules.maximumVersion, maximum < rules.minimumVersion {
            throw TLSError(
                .badSetting,
                "min version (\(rules.minimumVersion.rawValue)) is greater than max version (\(maximum.rawValue))")
        }
        if !rules.cipherSuites.isEmpty, rules.minimumVersion == .tls13 {
            throw TLSError(.badSetting, "cipher suites cannot be configured when only TLS1.3 is enabled")
        }
        // SAFETY: the context is new, so nothing else uses it yet.
        _ = unsafe tls_ctx_set_min_version(context, rules.minimumVersion.wireNumber)
        _ = unsafe tls_ctx_set_max_version(context, rules.maximumVersion?.wireNumber ?? 0)

        // Translate the suites to OpenSSL's names, skipping any that it doesn't have for TLS 1.2.
        var names: [String] = []
        for name in rules.cipherSuites {
            guard let suite = CipherSuite.named(name) else {
                throw TLSError(.badSetting, "unexpected TLS cipher suite \"\(name)\"")
            }
            if let openSSLName = suite.openSSLName { names.append(openSSLName) }
        }
        if !rules.cipherSuites.isEmpty, names.isEmpty {
            guard rules.maximumVersion != .tls12 else {
                throw TLSError(
                    .badSetting,
                    "OpenSSL supports none of the cipher suites \(rules.cipherSuites) for TLS1.2, the max version. "
                        + "Add a suite such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, or allow TLS1.3")
            }
            // OpenSSL can't take an empty list, and its defaults would enable suites that weren't asked for.
            _ = unsafe tls_ctx_set_min_version(context, TLSVersion.tls13.wireNumber)
            return
        }
        let list = names.isEmpty ? CipherSuite.openSSLDefaults : names.joined(separator: ":")
        // SAFETY: OpenSSL copies the list.
        guard unsafe SSL_CTX_set_cipher_list(context, list) == 1 else {
            throw TLSError(
                .badSetting, "OpenSSL accepts none of the cipher suites \(list): \(OpenSSLErrors.drain().text)")
        }
    }

    /// Installs the certificate chain that we present to peers, if any, and its private key.
    private func setIdentity() throws(TLSError) {
        guard let keyPair else { return }
        // SAFETY: OpenSSL retains what it is given.
        var succeeded = unsafe SSL_CTX_use_certificate(context, keyPair.chain[0].x509) == 1
        succeeded = unsafe succeeded && SSL_CTX_use_PrivateKey(context, keyPair.key.pkey) == 1
        for issuer in keyPair.chain.dropFirst() {
            succeeded = unsafe succeeded && tls_ctx_add_chain_certificate(context, issuer.x509) == 1
        }
        guard succeeded else {
            throw TLSError(.malformedFile, "OpenSSL rejects \(keyPair.path): \(OpenSSLErrors.drain().text)")
        }
    }

    /// Sets which CAs we trust, and whether the peer must present a valid certificate.
    private func setTrust(_ side: TLSContext.Side, _ rules: TLSPolicy) throws(TLSError) {
        if !authorities.isEmpty {
            // SAFETY: the store belongs to the context and retains what it is given.
            let store = unsafe SSL_CTX_get_cert_store(context)
            for authority in authorities {
                _ = unsafe X509_STORE_add_cert(store, authority.x509)
                if side == .server { _ = unsafe SSL_CTX_add_client_CA(context, authority.x509) }
            }
            OpenSSLErrors.clear()
        } else if side == .client || rules.clientCertificate != .ignored {
            // Without a CA file, trust those of the operating system, as Go does.
            _ = unsafe SSL_CTX_set_default_verify_paths(context)
            OpenSSLErrors.clear()
        }
        let mode: Int32 =
            switch side {
            case .client: rules.skipsVerification ? SSL_VERIFY_NONE : SSL_VERIFY_PEER
            case .server:
                switch rules.clientCertificate {
                case .ignored: SSL_VERIFY_NONE
                case .optional: SSL_VERIFY_PEER
                case .required: SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
                }
            }
        // SAFETY: the context is new. The callback is a constant and finds its session through its arguments.
        unsafe SSL_CTX_set_verify(context, mode, nil)
        guard mode != SSL_VERIFY_NONE else { return }
        unsafe SSL_CTX_set_cert_verify_callback(context, TLSSession.verifyPeer, nil)
        guard unsafe PeerVerification.configure(context) else {
            throw TLSError(.badSetting, "OpenSSL could not set up verification: \(OpenSSLErrors.drain().text)")
        }
    }

    /// Configures ALPN. A client offers its protocols, and a server picks one from the client's offer.
    private func setProtocols(_ side: TLSContext.Side) {
        guard !protocolList.isEmpty else { return }
        if side == .client {
            // SAFETY: OpenSSL copies the list.
            unsafe protocolList.view.withUnsafeBytes { bytes in
                let typed = unsafe bytes.bindMemory(to: UInt8.self)
                _ = unsafe SSL_CTX_set_alpn_protos(context, typed.baseAddress, UInt32(typed.count))
            }
            return
        }
        // SAFETY: every user of the SSL_CTX, including each session, retains this object (TLS-X2).
        unsafe SSL_CTX_set_alpn_select_cb(
            context,
            { _, chosen, length, offered, offeredLength, argument in
                let loaded = unsafe Unmanaged<LoadedContext>.fromOpaque(argument!).takeUnretainedValue()
                return unsafe loaded.protocolList.view.withUnsafeBytes { ours in
                    // The server's order of preference decides.
                    // SAFETY: both lists have the format that OpenSSL expects. The result points into one of them.
                    let typed = unsafe ours.bindMemory(to: UInt8.self)
                    var match: UnsafeMutablePointer<UInt8>?
                    let result = unsafe SSL_select_next_proto(
                        &match, length, typed.baseAddress, UInt32(typed.count), offered, offeredLength)
                    guard result == OPENSSL_NPN_NEGOTIATED else { return SSL_TLSEXT_ERR_NOACK }
                    unsafe chosen?.pointee = UnsafePointer(match)
                    return SSL_TLSEXT_ERR_OK
                }
            }, Unmanaged.passUnretained(self).toOpaque())
    }
}
