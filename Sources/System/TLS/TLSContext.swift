// TLSContext.swift: the certificates and TLS policy that many connections share.
//
// OpenSSL keeps certificates and rules in an object called SSL_CTX, and creates connections from it. Certificates are
// renewed every few weeks, and a database should not have to restart for that. Servers and clients call `refresh`
// before each new connection, which loads the files again if they have changed:
//
//     new connection --> has the size, time or inode of a file changed? --no--> use the current SSL_CTX
//                                         | yes
//                                         v
//                       load and check all files --error--> keep the current SSL_CTX, report the error once
//                                         | ok
//                                         v
//                                  create a new SSL_CTX; existing connections keep theirs
//
// A peer is accepted if it passes these checks, each of which has its own error:
//     chain          its certificate is signed by a CA in --trusted-ca-file (checked by OpenSSL)
//     revocation     its serial number is not in the revocation list (from any CA, as in etcd)
//     name           its common name, or a host name in its SAN, is among the allowed ones
//     address        a member connects from an address for which its certificate is valid (CertificateAddress.swift)
//
// COST     One `stat` per file for each new connection, a few microseconds.
// RULES    TLS-X1  A context may be used by several threads. A lock protects the part that changes.
//          TLS-X2  A session keeps the same SSL_CTX from beginning to end.
// READ NEXT  TLSSession.swift

import Bytes
internal import COpenSSL
internal import Synchronization
internal import SystemLibc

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

    /// The paths that are set.
    var all: [String] { [certificate, key, trustedCA, revocationList].filter { !$0.isEmpty } }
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

    /// The result of checking the files for changes.
    package enum Refresh: Sendable {
        case unchanged
        /// The files have changed, and new sessions use them from now on.
        case reloaded
        /// The files have changed but cannot be used, so new sessions use the previous ones. Reported once per change.
        case kept(TLSError)
    }

    /// The context for new sessions, and the versions of the files that we last tried to load.
    private struct Current {
        var loaded: LoadedContext
        var stamps: [FileStamp]
    }

    package let side: Side
    package let files: TLSFiles
    package let rules: TLSPolicy
    private let current: Mutex<Current>

    /// Loads the files. Throws if one of them cannot be used or if the key does not match the certificate.
    package init(_ side: Side, files: TLSFiles, rules: TLSPolicy = TLSPolicy()) throws(TLSError) {
        self.side = side
        self.files = files
        self.rules = rules
        let stamps = files.all.map(FileStamp.init)
        let loaded = try LoadedContext(side, files: files, rules: rules)
        current = Mutex(Current(loaded: loaded, stamps: stamps))
    }

    /// Loads the files again if they have changed.
    ///
    /// After an error, the old SSL_CTX stays in use. Files are often replaced one after the other, so for a moment
    /// there is a new certificate with an old key. If the server stopped or rejected connections at that moment, a
    /// harmless delay would become an outage. The next connection checks the files again.
    package func refresh() -> Refresh {
        let stamps = files.all.map(FileStamp.init)
        return current.withLock { current in
            guard stamps != current.stamps else { return .unchanged }
            current.stamps = stamps
            do throws(TLSError) {
                current.loaded = try LoadedContext(side, files: files, rules: rules)
                return .reloaded
            } catch {
                return .kept(error)
            }
        }
    }

    /// Creates a session for a new connection. A client passes the host name or address, against which the server's
    /// certificate is checked. `problem` can reject the peer's certificate for a further reason, which it returns. It
    /// is called during the handshake.
    package func makeSession(
        host: String = "", findingProblems problem: @escaping @Sendable (Certificate) -> String? = { _ in nil }
    ) throws(TLSError) -> TLSSession {
        let loaded = current.withLock { $0.loaded }
        return try TLSSession(loaded, side: side, rules: rules, host: host, problem: problem)
    }

    /// The certificate that new sessions present.
    package var certificate: Certificate? { current.withLock { $0.loaded.chain.first } }
}

/// Identifies a version of a file, without reading its content.
private struct FileStamp: Hashable {
    private var seconds = 0
    private var nanoseconds = 0
    private var inode: UInt64 = 0
    private var size = 0

    init(_ path: String) {
        var status = stat()
        // SAFETY: stat fills the structure or fails. For a missing file, all values are zero.
        guard unsafe stat(path, &status) == 0 else { return }
        seconds = status.modificationTime.tv_sec
        nanoseconds = status.modificationTime.tv_nsec
        inode = UInt64(status.st_ino)
        size = Int(status.st_size)
    }
}

/// The loaded files as an SSL_CTX, together with the objects that it refers to.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): nothing changes after `init`, and OpenSSL uses its own locks.
@safe
final class LoadedContext: @unchecked Sendable {
    let context: OpaquePointer
    /// Our certificate, followed by its intermediates. Empty if we have none.
    let chain: [Certificate]
    let revoked: RevokedSerials
    /// The protocols for ALPN in the format of the TLS message: each name follows its length in one byte.
    let protocolList: ByteSlice

    init(_ side: TLSContext.Side, files: TLSFiles, rules: TLSPolicy) throws(TLSError) {
        let chain = files.certificate.isEmpty ? [] : try Certificate.load(files.certificate)
        let revoked = try RevokedSerials(files.revocationList)
        // SAFETY: both methods are constants of the library.
        guard let context = unsafe SSL_CTX_new(side == .server ? TLS_server_method() : TLS_client_method()) else {
            throw TLSError(.badSetting, "OpenSSL could not create a context: \(OpenSSLErrors.drain().text)")
        }
        unsafe self.context = context
        self.chain = chain
        self.revoked = revoked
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
        try setIdentity(files)
        try setTrust(side, files, rules)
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

        // Translate the suites to OpenSSL's names, skipping any that it no longer supports.
        var names: [String] = []
        for name in rules.cipherSuites {
            guard let suite = CipherSuite.named(name) else {
                throw TLSError(.badSetting, "unexpected TLS cipher suite \"\(name)\"")
            }
            if let openSSLName = suite.openSSLName { names.append(openSSLName) }
        }
        if !rules.cipherSuites.isEmpty, names.isEmpty {
            throw TLSError(
                .badSetting,
                "OpenSSL no longer supports any of the cipher suites \(rules.cipherSuites), because they are not secure"
            )
        }
        let list = names.isEmpty ? CipherSuite.openSSLDefaults : names.joined(separator: ":")
        // SAFETY: OpenSSL copies the list.
        guard unsafe SSL_CTX_set_cipher_list(context, list) == 1 else {
            throw TLSError(
                .badSetting, "OpenSSL accepts none of the cipher suites \(list): \(OpenSSLErrors.drain().text)")
        }
    }

    /// Installs the certificate chain that we present to peers, if any, and its private key.
    private func setIdentity(_ files: TLSFiles) throws(TLSError) {
        guard let leaf = chain.first else { return }
        let key = try PrivateKey.load(files.key.isEmpty ? files.certificate : files.key)
        guard key.belongs(to: leaf) else {
            throw TLSError(
                .keyMismatch,
                "the key in \(files.key) does not belong to the certificate in \(files.certificate): "
                    + "compare `openssl x509 -in CERT -noout -pubkey` with `openssl pkey -in KEY -pubout`")
        }
        // SAFETY: OpenSSL retains what it is given.
        var succeeded = unsafe SSL_CTX_use_certificate(context, leaf.x509) == 1
        succeeded = unsafe succeeded && SSL_CTX_use_PrivateKey(context, key.pkey) == 1
        for issuer in chain.dropFirst() {
            succeeded = unsafe succeeded && tls_ctx_add_chain_certificate(context, issuer.x509) == 1
        }
        guard succeeded else {
            throw TLSError(.malformedFile, "OpenSSL rejects \(files.certificate): \(OpenSSLErrors.drain().text)")
        }
    }

    /// Sets which CAs we trust, and whether the peer must present a valid certificate.
    private func setTrust(_ side: TLSContext.Side, _ files: TLSFiles, _ rules: TLSPolicy) throws(TLSError) {
        if !files.trustedCA.isEmpty {
            // Read the certificates ourselves, because our error is more helpful than OpenSSL's.
            let authorities = try Certificate.load(files.trustedCA)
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
        // SAFETY: the callback is a constant and finds its session through its arguments.
        unsafe SSL_CTX_set_verify(context, mode, TLSSession.verifyPeer)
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

/// The serial numbers of a revocation list in PEM or DER format. As in etcd, a serial number is rejected no matter
/// which CA issued the certificate.
struct RevokedSerials: Sendable {
    private var serials: Set<String> = []

    init(_ path: String) throws(TLSError) {
        guard !path.isEmpty else { return }
        let file = try PEMFile(path, expecting: "a certificate revocation list")
        // Try PEM first. If that fails, reopen the file and read it as DER.
        // SAFETY: we own the returned list.
        var list = unsafe PEM_read_bio_X509_CRL(file.bio, nil, nil, nil)
        if unsafe list == nil {
            let derFile = try PEMFile(path, expecting: "a certificate revocation list")
            unsafe list = d2i_X509_CRL_bio(derFile.bio, nil)
        }
        OpenSSLErrors.clear()
        guard let list = unsafe list else {
            throw TLSError(.malformedFile, "\(path) is not a certificate revocation list in PEM or DER format")
        }
        // SAFETY: everything has been copied when the list is freed.
        defer { unsafe X509_CRL_free(list) }
        guard let entries = unsafe X509_CRL_get_REVOKED(list) else { return }
        // SAFETY: the entries belong to the list, which exists until the end of this function.
        for position in unsafe 0..<OPENSSL_sk_num(entries) {
            guard let entry = unsafe OPENSSL_sk_value(entries, position) else { continue }
            serials.insert(unsafe Certificate.hex(X509_REVOKED_get0_serialNumber(OpaquePointer(entry))))
        }
    }

    func contains(_ certificate: Certificate) -> Bool {
        !serials.isEmpty && serials.contains(certificate.serialNumber)
    }
}
