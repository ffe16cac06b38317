// TLSSession.swift: encryption for one connection, without a socket.
//
// OpenSSL can read and write sockets by itself, but ours belong to an event loop, which collects the output of each
// connection and writes it once per turn. A session only transforms bytes:
//
//       ciphertext from the socket ---> +---------+ ---> plaintext to the protocol
//                                       | session |
//       ciphertext to the socket  <---  +---------+ <--- plaintext from the protocol
//
// STATES
//     handshaking --(keys are agreed and the peer is accepted)--> open --(close_notify received or sent)--> closed
//          \------------------- any error; an alert may be in the output -----------------> failed
//
// An alert is a TLS message that tells the peer why the connection is ending.
//
// A session is not bound to a thread, so the slow handshake (up to a millisecond for a signature) can run on another.
//
// RULES    TLS-T1  Only one thread at a time may call a session. This is checked.
//          TLS-T2  After an error, the output may contain an alert for the peer. Send it, then close the connection.
//          TLS-T3  There is no plaintext in either direction before the peer has been accepted.
//
// COST     OpenSSL assembles each record (up to 16 KiB) in a buffer of its own, so all bytes are copied at least once.
// READ NEXT  TLSError.swift

package import Bytes
internal import COpenSSL
internal import Synchronization

/// One end of a TLS connection.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): this object owns the SSL object and its BIO. `busy` makes sure that only
/// one thread uses them at a time (TLS-T1).
@safe
package final class TLSSession: @unchecked Sendable {
    package enum State: Hashable, Sendable {
        case handshaking
        case open
        /// The connection was closed properly with a close_notify message.
        case closed
        case failed
    }

    /// The most plaintext that one TLS record can carry.
    private static let maxRecordBytes = 16_384

    package private(set) var state = State.handshaking
    private let ssl: OpaquePointer
    private let loaded: LoadedContext
    private let rules: TLSPolicy
    private let side: TLSContext.Side
    /// For a client, the name or address that the server's certificate must be valid for. Empty to skip that check.
    private let host: String
    /// Returns why the certificate of the peer is rejected, or nil.
    private let problem: @Sendable (Certificate) -> String?
    private let pipe = Pipe()
    /// Set when our own rules reject the peer.
    private var rejection: TLSError?
    /// Set when OpenSSL rejects the certificate of the peer.
    private var rejectedCertificate: Certificate?
    /// Set during a call, to detect concurrent use (TLS-T1).
    private let busy = Atomic(false)

    init(
        _ loaded: LoadedContext, side: TLSContext.Side, rules: TLSPolicy, host: String,
        problem: @escaping @Sendable (Certificate) -> String?
    ) throws(TLSError) {
        // SAFETY: SSL_new retains the context. The BIO refers to `pipe`, which this session retains until after the SSL
        // object and its BIO are freed.
        guard let ssl = unsafe SSL_new(loaded.context), let bio = unsafe Pipe.makeBIO() else {
            throw TLSError(.badSetting, "OpenSSL could not create a session: \(OpenSSLErrors.drain().text)")
        }
        unsafe self.ssl = ssl
        self.loaded = loaded
        self.side = side
        self.rules = rules
        self.host = host
        self.problem = problem
        unsafe BIO_set_data(bio, Unmanaged.passUnretained(pipe).toOpaque())
        unsafe SSL_set_bio(ssl, bio, bio)
        // `verifyPeer` finds the session here. It runs only during a call to the session.
        _ = unsafe SSL_set_ex_data(ssl, 0, Unmanaged.passUnretained(self).toOpaque())
        // SAFETY: the SSL object is new, so nothing else uses it yet.
        switch side {
        case .server: unsafe SSL_set_accept_state(ssl)
        case .client:
            unsafe SSL_set_connect_state(ssl)
            try expectHost()
        }
    }

    // SAFETY: this also frees the BIO, which belongs to the SSL object.
    deinit { unsafe SSL_free(ssl) }

    /// Sends the host name to the server (SNI), and makes OpenSSL check it against the server's certificate.
    private func expectHost() throws(TLSError) {
        guard !host.isEmpty else { return }
        // SAFETY: the parameters belong to the session, and OpenSSL copies the strings.
        let parameters = unsafe SSL_get0_param(ssl)
        // If the host is an IP address, we're done, because SNI only carries DNS names.
        if unsafe X509_VERIFY_PARAM_set1_ip_asc(parameters, host) == 1 { return }
        OpenSSLErrors.clear()
        unsafe X509_VERIFY_PARAM_set_hostflags(parameters, UInt32(X509_CHECK_FLAG_NEVER_CHECK_SUBJECT))
        let succeeded =
            unsafe tls_set_server_name(ssl, host) == 1 && X509_VERIFY_PARAM_set1_host(parameters, host, 0) == 1
        guard succeeded else {
            throw TLSError(.badSetting, "\"\(host)\" is not a host name: \(OpenSSLErrors.drain().text)")
        }
    }

    // MARK: Bytes in, bytes out

    /// Processes bytes from the socket. Appends decrypted bytes to `plaintext`, and bytes for the peer, such as
    /// handshake messages and alerts, to `output`. A client starts the handshake by calling this with an empty view.
    package func receive(
        _ ciphertext: ByteView, plaintext: inout ByteBuffer, output: inout ByteBuffer
    ) throws(TLSError) {
        try exclusively(&output) { () throws(TLSError) in
            pipe.input = ciphertext
            defer { pipe.input = ByteView() }
            if state == .handshaking { try advanceHandshake() }
            if state == .open { try readAll(into: &plaintext) }
        }
    }

    /// Appends the encrypted `plaintext` to `output`. Only allowed after the handshake.
    package func send(_ plaintext: ByteView, output: inout ByteBuffer) throws(TLSError) {
        guard plaintext.count > 0 else { return }
        precondition(state == .open || state == .closed, "TLS-T3: nothing is sent before the handshake is done")
        try exclusively(&output) { () throws(TLSError) in
            OpenSSLErrors.clear()
            var done = 0
            while done < plaintext.count {
                var written = 0
                // SAFETY: OpenSSL only reads the view, and keeps no pointer because our BIO accepts all bytes at once.
                let result = unsafe plaintext.dropFirst(done).withUnsafeBytes { bytes in
                    unsafe SSL_write_ex(ssl, bytes.baseAddress, bytes.count, &written)
                }
                guard result == 1 else { throw fail("sending over TLS") }
                done += written
            }
        }
    }

    /// Appends a close_notify message to `output`, so that the peer can distinguish a complete stream from an
    /// interrupted one.
    package func close(output: inout ByteBuffer) {
        guard state == .open || state == .closed else { return }
        exclusively(&output) {
            // SAFETY: uses only this session and its BIO.
            _ = unsafe SSL_shutdown(ssl)
            OpenSSLErrors.clear()
            state = .closed
        }
    }

    /// Calls `body`, during which OpenSSL appends bytes for the peer to `output` (TLS-T1).
    private func exclusively<Failure: Error>(
        _ output: inout ByteBuffer, _ body: () throws(Failure) -> Void
    ) throws(Failure) {
        let entered = busy.compareExchange(expected: false, desired: true, ordering: .acquiring).exchanged
        precondition(entered, "TLS-T1: two callers in one TLS session")
        swap(&pipe.output, &output)
        defer {
            swap(&pipe.output, &output)
            busy.store(false, ordering: .releasing)
        }
        try body()
    }

    /// Runs the handshake as far as the input allows, and opens the session if it completes.
    private func advanceHandshake() throws(TLSError) {
        OpenSSLErrors.clear()
        // SAFETY: uses only this session and its BIO.
        let result = unsafe SSL_do_handshake(ssl)
        guard result == 1 else {
            if unsafe SSL_get_error(ssl, result) == SSL_ERROR_WANT_READ { return }
            throw fail("TLS handshake")
        }
        state = .open
    }

    /// Decrypts records until the input runs out or the peer sends close_notify.
    private func readAll(into plaintext: inout ByteBuffer) throws(TLSError) {
        OpenSSLErrors.clear()
        while true {
            var count = 0
            var result: Int32 = 0
            // SAFETY: OpenSSL writes at most `space.count` bytes.
            unsafe plaintext.appendUnsafely(upTo: Self.maxRecordBytes) { space in
                result = unsafe SSL_read_ex(ssl, space.baseAddress, space.count, &count)
                return result == 1 ? count : 0
            }
            if result == 1 { continue }
            // SAFETY: returns the error of the call above.
            switch unsafe SSL_get_error(ssl, result) {
            case SSL_ERROR_WANT_READ: return
            case SSL_ERROR_ZERO_RETURN:
                state = .closed
                return
            default: throw fail("receiving over TLS")
            }
        }
    }

    /// Marks the session as failed and returns the most specific explanation we have.
    private func fail(_ operation: String) -> TLSError {
        state = .failed
        // First, see if we rejected the peer, either by our own rules or by OpenSSL's verification.
        if let rejection {
            OpenSSLErrors.clear()
            return rejection
        }
        // SAFETY: reads a number from this session.
        let verifyResult = unsafe SSL_get_verify_result(ssl)
        let errors = OpenSSLErrors.drain()
        if verifyResult != X509_V_OK, errors.has(SSL_R_CERTIFICATE_VERIFY_FAILED) {
            return verificationError(operation, verifyResult: verifyResult)
        }

        // Otherwise the peer may have rejected us. Its alert says little, so check for two common client mistakes:
        // having no certificate, or one that's only valid for servers.
        let sentNoCertificate = side == .client && loaded.chain.isEmpty && peerCertificate != nil
        var isServerOnly = false
        if side == .client, !loaded.chain.isEmpty {
            // SAFETY: the session owns the certificate, and this only reads it.
            isServerOnly = unsafe X509_check_purpose(SSL_get_certificate(ssl), X509_PURPOSE_SSL_CLIENT, 0) == 0
        }
        return errors.explained(operation, sentNoCertificate: sentNoCertificate, isServerOnly: isServerOnly)
    }

    // MARK: Checking the peer

    /// Explains why OpenSSL rejected the peer's certificate.
    private func verificationError(_ operation: String, verifyResult: Int) -> TLSError {
        // SAFETY: the returned string is a constant of the library.
        let reason = unsafe String(cString: X509_verify_cert_error_string(verifyResult))
        let server = host.isEmpty ? "the server" : host
        let subject = side == .server ? "the client's certificate" : "the certificate of \(server)"
        var kind = TLSError.Kind.refusedPeer
        let meaning: String
        switch Int32(verifyResult) {
        case X509_V_ERR_CERT_HAS_EXPIRED: meaning = "it is expired, or this machine's clock is ahead"
        case X509_V_ERR_CERT_NOT_YET_VALID: meaning = "it is not valid yet, or this machine's clock is behind"
        case X509_V_ERR_HOSTNAME_MISMATCH, X509_V_ERR_IP_ADDRESS_MISMATCH: meaning = nameMismatchAdvice
        case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN,
            X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
            kind = .untrustedIssuer
            meaning = "no CA in the trusted CA file signed it"
        case X509_V_ERR_CERT_SIGNATURE_FAILURE:
            kind = .untrustedIssuer
            meaning = "no CA in the trusted CA file signed it, although one has the right name: its key is different"
        case X509_V_ERR_INVALID_PURPOSE:
            meaning = "its extended key usage does not allow this use (servers need serverAuth, clients clientAuth)"
        default: meaning = "it does not pass OpenSSL's checks"
        }
        return TLSError(kind, "\(operation): \(subject) is rejected: \(meaning) (\(reason))")
    }

    /// Explains how to fix a certificate that isn't valid for `host`.
    private var nameMismatchAdvice: String {
        guard let names = rejectedCertificate?.alternativeNames, !names.isEmpty else {
            return "it has no subject alternative name (SAN), and its common name "
                + "\(rejectedCertificate?.commonName ?? "") is not used for this check: reissue it with \(host) in its "
                + "SAN"
        }
        return "it is not valid for that name: add the name or address to its SAN (it has "
            + "\(names.joined(separator: ", ")))"
    }

    /// OpenSSL calls this for each certificate of the chain, with the peer's own certificate last. At that point we
    /// check our own rules. Since this is still part of the handshake, a rejected peer receives an alert and no
    /// plaintext (TLS-T3).
    ///
    /// SAFETY: the session is found through the SSL object, which it owns.
    static let verifyPeer: @convention(c) (Int32, OpaquePointer?) -> Int32 = { preverified, store in
        // Depth 0 is the peer's own certificate. For the others we keep OpenSSL's result: 1 to accept, 0 to reject.
        guard unsafe X509_STORE_CTX_get_error_depth(store) == 0,
            let ssl = unsafe X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()),
            let data = unsafe SSL_get_ex_data(OpaquePointer(ssl), 0)
        else { return preverified }
        let session = unsafe Unmanaged<TLSSession>.fromOpaque(data).takeUnretainedValue()
        guard preverified == 1 else {
            // OpenSSL does not keep a certificate that it rejects, but our error message needs it.
            if let x509 = unsafe X509_STORE_CTX_get0_cert(store), unsafe X509_up_ref(x509) == 1 {
                session.rejectedCertificate = unsafe Certificate(owning: x509)
            }
            return preverified
        }
        // SAFETY: the list exists during the verification.
        let stack = unsafe X509_STORE_CTX_get0_chain(store)
        let chain = unsafe (0..<tls_chain_count(stack)).compactMap { position in
            // Retain each certificate, because the list does not belong to us.
            unsafe tls_chain_at(stack, position).map { x509 in
                _ = unsafe X509_up_ref(x509)
                return unsafe Certificate(owning: x509)
            }
        }
        session.rejection = session.rejection(of: chain)
        guard session.rejection != nil else { return 1 }
        // With this error, the peer receives the alert `bad certificate`.
        unsafe X509_STORE_CTX_set_error(store, Int32(X509_V_ERR_CERT_REJECTED))
        return 0
    }

    /// etcd's message for a certificate whose name isn't allowed. It says "client" even for a server's certificate.
    private static let rejected = "client certificate authentication failed: "

    /// Checks our own rules after OpenSSL has accepted the chain. The peer's own certificate is the first.
    private func rejection(of chain: [Certificate]) -> TLSError? {
        guard let peer = chain.first else { return nil }
        let subject = "certificate \(peer.commonName) (SAN \(peer.alternativeNames.joined(separator: ", ")))"
        if let serial = chain.first(where: loaded.revoked.contains)?.serialNumber {
            return TLSError(
                .refusedPeer, "TLS handshake: certificate serial \(serial) revoked (in the chain of \(subject))")
        }
        if !rules.allowedCommonNames.isEmpty, !rules.allowedCommonNames.exact.contains(peer.commonName) {
            return TLSError(
                .refusedPeer,
                "TLS handshake: \(Self.rejected)the common name of \(subject) is not one of \(rules.allowedCommonNames)"
            )
        }
        if !rules.allowedHostNames.isEmpty, !rules.allowedHostNames.contains(where: peer.isValid(forHost:)) {
            return TLSError(
                .refusedPeer,
                "TLS handshake: \(Self.rejected)\(subject) is not valid for any of the hosts \(rules.allowedHostNames)")
        }
        return problem(peer).map { TLSError(.refusedPeer, "TLS handshake: \($0)") }
    }

    /// Nil if the peer has not presented a certificate.
    package var peerCertificate: Certificate? {
        // SAFETY: the function returns a reference that we own.
        unsafe SSL_get1_peer_certificate(ssl).map { unsafe Certificate(owning: $0) }
    }

    // MARK: Negotiated values

    /// The protocol selected with ALPN. Nil if none was negotiated.
    package var applicationProtocol: String? {
        var bytes: UnsafePointer<UInt8>?
        var length: UInt32 = 0
        // SAFETY: the name belongs to the session and is copied here.
        unsafe SSL_get0_alpn_selected(ssl, &bytes, &length)
        guard let bytes = unsafe bytes, length > 0 else { return nil }
        return unsafe String(decoding: UnsafeBufferPointer(start: bytes, count: Int(length)), as: UTF8.self)
    }

    /// For example `TLSv1.3`.
    package var version: String { unsafe String(cString: SSL_get_version(ssl)) }

    /// The host name that the client has sent (SNI).
    package var serverName: String? {
        // SAFETY: the string belongs to the session and is copied here.
        unsafe SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name).map { unsafe String(cString: $0) }
    }
}

/// The BIO's view of the connection: the bytes being received and the output buffer.
///
/// OpenSSL does all input and output through a BIO, an object with a read and a write function. Our BIO reads directly
/// from the received bytes and writes directly to the output buffer. The BIOs that come with OpenSSL have buffers of
/// their own (twice 16 KiB or more), which never shrink. Together with SSL_MODE_RELEASE_BUFFERS, this keeps the memory
/// of idle connections small.
private final class Pipe {
    var input = ByteView()
    var output = ByteBuffer()

    /// The functions of our BIO, created once per process.
    ///
    /// SAFETY: the functions find their `Pipe` through the BIO's data. The session set it and retains the pipe. They
    /// run only during calls to the session.
    nonisolated(unsafe) private static let method: OpaquePointer? = {
        guard let method = unsafe BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "pipe") else { return nil }
        unsafe BIO_meth_set_write_ex(
            method,
            { bio, bytes, count, written in
                guard let data = unsafe BIO_get_data(bio), let bytes = unsafe bytes else { return 0 }
                let pipe = unsafe Unmanaged<Pipe>.fromOpaque(data).takeUnretainedValue()
                unsafe pipe.output.append(ByteView(unsafeStart: bytes, count: count))
                // SAFETY: OpenSSL provides this address for the result.
                unsafe written?.pointee = count
                unsafe tls_bio_no_retry(bio)
                return 1
            })
        unsafe BIO_meth_set_read_ex(
            method,
            { bio, space, size, count in
                guard let data = unsafe BIO_get_data(bio), let space = unsafe space else { return 0 }
                let pipe = unsafe Unmanaged<Pipe>.fromOpaque(data).takeUnretainedValue()
                // SAFETY: at least `bytesRead` bytes are available, and OpenSSL's buffer has space for them.
                let bytesRead = min(size, pipe.input.count)
                unsafe count?.pointee = bytesRead
                guard bytesRead > 0 else {
                    // No bytes at the moment; this is not the end of the stream.
                    unsafe tls_bio_retry_read(bio)
                    return 0
                }
                unsafe pipe.input.withUnsafeBytes {
                    unsafe UnsafeMutableRawPointer(space).copyMemory(from: $0.baseAddress!, byteCount: bytesRead)
                }
                pipe.input = pipe.input.dropFirst(bytesRead)
                unsafe tls_bio_no_retry(bio)
                return 1
            })
        // SAFETY: both functions use only the BIO that is passed to them.
        unsafe BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        unsafe BIO_meth_set_create(method) { bio in
            unsafe BIO_set_init(bio, 1)
            return 1
        }
        return unsafe method
    }()

    static func makeBIO() -> OpaquePointer? { unsafe method.flatMap { unsafe BIO_new($0) } }
}
