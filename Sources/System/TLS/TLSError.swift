// TLSError.swift: TLS errors with an explanation.
//
// Most problems with a new TLS setup come from about a dozen mistakes, and OpenSSL's messages for them are hard to
// understand. These errors first say what is wrong, in which file, and how to fix it. OpenSSL's message follows at
// the end, because people search the web for it.
//
// READ NEXT  CipherSuites.swift

internal import COpenSSL

/// A problem with a certificate, a key, a setting or a connection.
package struct TLSError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        case unreadableFile
        /// The file can be read but does not have the expected content.
        case malformedFile
        /// The key does not match the certificate.
        case keyMismatch
        /// An invalid setting, or a combination that is not allowed.
        case badSetting
        /// The peer sent an unencrypted HTTP request.
        case plainHTTP
        /// The peer sent something that is neither TLS nor HTTP.
        case notTLS
        /// There is no TLS version or cipher suite that both sides support.
        case nothingInCommon
        /// No CA that we trust has signed the peer's certificate.
        case untrustedIssuer
        /// We rejected the peer's certificate for another reason.
        case refusedPeer
        /// The server requires a client certificate, and we have none.
        case certificateRequired
        /// The server rejected our certificate, which isn't valid for client authentication.
        case serverOnlyCertificate
        /// The peer rejected our certificate for another reason.
        case refusedByPeer
        /// The peer violated the protocol, sent an unexpected alert, or disconnected during the handshake.
        case protocolViolation
    }

    package let kind: Kind
    /// What happened, where, and how to fix it.
    package let description: String

    init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}

/// The errors of an OpenSSL call. OpenSSL collects errors in a queue for each thread. Clear the queue before a call;
/// otherwise an older error may be mistaken for that of the call.
struct OpenSSLErrors {
    /// OpenSSL's error codes, oldest first.
    private(set) var codes: [UInt] = []

    /// Removes all errors from the queue and returns them.
    static func drain() -> OpenSSLErrors {
        var errors = OpenSSLErrors()
        while case let code = ERR_get_error(), code != 0 { errors.codes.append(UInt(code)) }
        return errors
    }

    /// Removes all errors from the queue.
    static func clear() { ERR_clear_error() }

    /// OpenSSL's own messages.
    var text: String {
        let reasons = codes.compactMap { code -> String? in
            // SAFETY: the returned string is a constant of the library, or nil.
            guard let reason = unsafe ERR_reason_error_string(code) else { return nil }
            return unsafe String(cString: reason)
        }
        // OpenSSL has no messages for operating system errors, but it queues an error of its own that explains them.
        return (reasons.isEmpty ? codes.map { "error \($0)" } : reasons).joined(separator: "; ")
    }

    /// Whether the SSL part of the library reported this reason.
    func has(_ reason: Int32) -> Bool {
        codes.contains { tls_error_library($0) == ERR_LIB_SSL && tls_error_reason($0) == reason }
    }

    /// Whether reading a PEM file only failed because it has no further block.
    var isEndOfPEMFile: Bool {
        codes.count == 1 && tls_error_library(codes[0]) == ERR_LIB_PEM
            && tls_error_reason(codes[0]) == PEM_R_NO_START_LINE
    }

    /// The code of the TLS alert that the peer sent, if any. OpenSSL reports received alerts as reasons above 1000.
    var alert: Int32? {
        let base = SSL_AD_REASON_OFFSET
        for code in codes where tls_error_library(code) == ERR_LIB_SSL {
            let reason = tls_error_reason(code)
            if reason > base, reason <= base + Int32(UInt8.max) { return reason - base }
        }
        return nil
    }

    /// Translates the errors from a failed handshake or record. `sentNoCertificate` means that we received a
    /// certificate but have none to send. `isServerOnly` means that we're a client whose certificate only servers may
    /// use.
    func explained(_ operation: String, sentNoCertificate: Bool, isServerOnly: Bool) -> TLSError {
        if has(SSL_R_HTTP_REQUEST) || has(SSL_R_HTTPS_PROXY_REQUEST) {
            return TLSError(
                .plainHTTP, "\(operation): the client sent plain HTTP to a TLS port; use https:// in its URL")
        }
        if let alert {
            return Self.rejection(
                operation, alert: alert, sentNoCertificate: sentNoCertificate, isServerOnly: isServerOnly)
        }
        if has(SSL_R_NO_SHARED_CIPHER) || has(SSL_R_UNSUPPORTED_PROTOCOL) || has(SSL_R_VERSION_TOO_LOW)
            || has(SSL_R_NO_PROTOCOLS_AVAILABLE) || has(SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM)
        {
            return TLSError(
                .nothingInCommon,
                "\(operation): no TLS version or cipher suite in common; compare --tls-min-version, "
                    + "--tls-max-version and --cipher-suites with what the other side offers (\(text))")
        }
        if has(SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
            return TLSError(
                .refusedPeer,
                "\(operation): the client sent no certificate, but one is required; use one "
                    + "(etcdctl: --cert and --key) signed by the CA of --trusted-ca-file")
        }
        if has(SSL_R_WRONG_VERSION_NUMBER) || has(SSL_R_PACKET_LENGTH_TOO_LONG) || has(SSL_R_UNEXPECTED_MESSAGE)
            || has(SSL_R_BAD_RECORD_TYPE)
        {
            return TLSError(.notTLS, "\(operation): the other side does not use TLS (\(text))")
        }
        return TLSError(.protocolViolation, "\(operation): \(text.isEmpty ? "the connection ended" : text)")
    }

    /// Explains the alert with which the peer rejected the connection.
    private static func rejection(
        _ operation: String, alert: Int32, sentNoCertificate: Bool, isServerOnly: Bool
    ) -> TLSError {
        // Only TLS 1.3 has an alert for a missing certificate. For older versions, servers send one of these.
        let isCertificateMissing =
            sentNoCertificate && [SSL_AD_BAD_CERTIFICATE, SSL_AD_HANDSHAKE_FAILURE].contains(alert)
        var kind = TLSError.Kind.refusedByPeer
        let meaning: String
        switch isCertificateMissing ? SSL_AD_CERTIFICATE_REQUIRED : alert {
        case SSL_AD_UNKNOWN_CA:
            meaning = "it does not trust the CA that signed our certificate; add that CA to its trusted CA file"
        case SSL_AD_DECRYPT_ERROR:
            meaning =
                "it trusts a CA with the same name as the one that signed our certificate, but a different key; add "
                + "our CA to its trusted CA file"
        case SSL_AD_BAD_CERTIFICATE where isServerOnly,
            SSL_AD_UNSUPPORTED_CERTIFICATE where isServerOnly:
            kind = .serverOnlyCertificate
            meaning = "our certificate is only for servers: its extended key usage lacks clientAuth"
        case SSL_AD_BAD_CERTIFICATE, SSL_AD_UNSUPPORTED_CERTIFICATE, SSL_AD_CERTIFICATE_UNKNOWN:
            meaning =
                "it rejects our certificate: wrong name (SAN), a common name or use that it does not allow, or "
                + "not signed by a CA that it trusts"
        case SSL_AD_CERTIFICATE_EXPIRED: meaning = "our certificate has expired, or the other side's clock is wrong"
        case SSL_AD_CERTIFICATE_REVOKED: meaning = "our certificate is revoked"
        case SSL_AD_CERTIFICATE_REQUIRED:
            kind = .certificateRequired
            meaning = "it requires a client certificate, and we sent none"
        case SSL_AD_PROTOCOL_VERSION, SSL_AD_HANDSHAKE_FAILURE:
            kind = .nothingInCommon
            meaning = "no TLS version or cipher suite in common"
        default:
            kind = .protocolViolation
            meaning = "alert \(alert)"
        }
        let alertName = goAlertNames[alert] ?? "alert(\(alert))"
        return TLSError(
            kind,
            "\(operation): the other side rejected the connection: \(meaning) (remote error: tls: \(alertName))")
    }

    /// How Go, and therefore etcd, names the alerts. People search the web for these words.
    private static let goAlertNames: [Int32: String] = [
        SSL_AD_HANDSHAKE_FAILURE: "handshake failure", SSL_AD_BAD_CERTIFICATE: "bad certificate",
        SSL_AD_UNSUPPORTED_CERTIFICATE: "unsupported certificate", SSL_AD_CERTIFICATE_REVOKED: "revoked certificate",
        SSL_AD_CERTIFICATE_EXPIRED: "expired certificate", SSL_AD_CERTIFICATE_UNKNOWN: "unknown certificate",
        SSL_AD_UNKNOWN_CA: "unknown certificate authority", SSL_AD_DECRYPT_ERROR: "error decrypting message",
        SSL_AD_PROTOCOL_VERSION: "protocol version not supported", SSL_AD_INTERNAL_ERROR: "internal error",
        SSL_AD_CERTIFICATE_REQUIRED: "certificate required", SSL_AD_NO_APPLICATION_PROTOCOL: "no application protocol",
    ]
}
