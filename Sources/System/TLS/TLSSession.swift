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
    private let verification: PeerVerification
    private let pipe = Pipe()
    /// Set when we refuse the peer's certificate.
    private var rejection: TLSError?
    /// Set during a call, to detect concurrent use (TLS-T1).
    private let busy = Atomic(false)

    init(_ loaded: LoadedContext, verification: PeerVerification) throws(TLSError) {
        // SAFETY: SSL_new retains the context. The BIO refers to `pipe`, which this session retains until after the SSL
        // object and its BIO are freed.
        guard let ssl = unsafe SSL_new(loaded.context), let bio = unsafe Pipe.makeBIO() else {
            throw TLSError(.badSetting, "OpenSSL could not create a session: \(OpenSSLErrors.drain().text)")
        }
        unsafe self.ssl = ssl
        self.loaded = loaded
        self.verification = verification
        unsafe BIO_set_data(bio, Unmanaged.passUnretained(pipe).toOpaque())
        unsafe SSL_set_bio(ssl, bio, bio)
        // `verifyPeer` finds the session here. It runs only during a call to the session.
        _ = unsafe SSL_set_ex_data(ssl, 0, Unmanaged.passUnretained(self).toOpaque())
        // SAFETY: the SSL object is new, so nothing else uses it yet.
        switch verification.side {
        case .server: unsafe SSL_set_accept_state(ssl)
        case .client:
            unsafe SSL_set_connect_state(ssl)
            try sendServerName(verification.host)
        }
    }

    // SAFETY: this also frees the BIO, which belongs to the SSL object.
    deinit { unsafe SSL_free(ssl) }

    /// Tells the server which host we want (SNI). That extension carries neither IP addresses nor a trailing dot.
    private func sendServerName(_ host: String) throws(TLSError) {
        guard IPAddress(host) == nil else { return }
        let name = host.hasSuffix(".") ? String(host.dropLast()) : host
        // SAFETY: OpenSSL copies the string.
        guard unsafe tls_set_server_name(ssl, name) == 1 else {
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
        let errors = OpenSSLErrors.drain()
        if let rejection { return rejection }

        // In TLS 1.2, OpenSSL won't let a server sign with an ECDSA key whose keyUsage forbids it. All that it reports
        // is a lack of cipher suites.
        let own = loaded.keyPair?.chain ?? []
        if errors.has(SSL_R_NO_SHARED_CIPHER), own.first?.forbidsECDSASignatures == true {
            return TLSError(
                .nothingInCommon,
                "\(operation): TLS 1.2 needs digitalSignature in the keyUsage of our ECDSA certificate; reissue it, or "
                    + "use TLS 1.3 (\(errors.text))")
        }

        // Otherwise the peer may have rejected us. Its alert says little, so check for two common client mistakes:
        // having no certificate, or one that's only valid for servers.
        let isClient = verification.side == .client
        return errors.explained(
            operation, sentNoCertificate: isClient && own.isEmpty && peerCertificate != nil,
            isServerOnly: isClient && own.first?.mayBeUsed(by: .client) == false)
    }

    // MARK: Checking the peer

    /// OpenSSL calls this when it has received the peer's certificates. Returns 1 to accept them, or 0 to refuse.
    ///
    /// SAFETY: the session is found through the SSL object, which it owns.
    static let verifyPeer: @convention(c) (OpaquePointer?, UnsafeMutableRawPointer?) -> Int32 = { store, _ in
        guard let store = unsafe store,
            let ssl = unsafe X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()),
            let data = unsafe SSL_get_ex_data(OpaquePointer(ssl), 0)
        else { return 0 }
        let session = unsafe Unmanaged<TLSSession>.fromOpaque(data).takeUnretainedValue()
        // Trying an issuer that didn't sign leaves an error behind, which would later fail the handshake.
        defer { OpenSSLErrors.clear() }
        do throws(PeerVerification.Refusal) {
            // SAFETY: the store belongs to the handshake in progress.
            try unsafe session.verification.verify(store)
            return 1
        } catch {
            session.rejection = error.error
            unsafe X509_STORE_CTX_set_error(store, error.code)
            return 0
        }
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
