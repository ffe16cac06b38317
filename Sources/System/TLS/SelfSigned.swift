// SelfSigned.swift: creating a certificate for `--auto-tls` or `--peer-auto-tls`.
//
// With these flags, a member encrypts its connections without any certificates from the operator. It creates a
// certificate and signs it itself, so the other side cannot verify that it is connected to the right member. This is
// meant for first experiments with TLS. The files are those of etcd:
//
//     cert.pem      P-521, SHA-512, O=etcd, valid for one year unless a flag changes that
//     key.pem       readable only by its owner
//
// A client that uses cert.pem as its CA certificate can verify the server, because the certificate contains the host
// names of the listeners.
//
// READ NEXT  Digests.swift

internal import COpenSSL
internal import SystemLibc

/// Generates a key pair and a self-signed certificate.
package enum SelfSigned {
    /// Ignores leap days.
    private static let secondsPerYear = 365 * 24 * 60 * 60
    /// Only X.509 version 3 has extensions. The version field counts from 0.
    private static let x509Version3 = 2
    /// As an insertion index, tells OpenSSL to append.
    private static let atEnd: Int32 = -1

    /// Writes a private key and a certificate for `hosts` (names or IP addresses). It is valid from `now`, in seconds
    /// since 1970, for `validityYears`.
    package static func write(
        certificate certificatePath: String, key keyPath: String, hosts: [String], now: Int, validityYears: Int = 1
    ) throws(TLSError) {
        // Generate a key pair, and sign a certificate for its public key with its own private key.
        // SAFETY: the two wrappers below own the objects that OpenSSL creates here.
        guard let pkey = unsafe tls_generate_p521(), let x509 = unsafe X509_new() else {
            throw TLSError(.badSetting, "OpenSSL could not create a key: \(OpenSSLErrors.drain().text)")
        }
        let key = unsafe PrivateKey(owning: pkey)
        let certificate = unsafe Certificate(owning: x509)
        unsafe setFields(x509, key: key.pkey, hosts: hosts, now: now, years: validityYears)
        guard unsafe X509_sign(certificate.x509, key.pkey, EVP_sha512()) > 0 else {
            throw TLSError(.badSetting, "OpenSSL could not sign the certificate: \(OpenSSLErrors.drain().text)")
        }

        // Create the key file ourselves, with access only for its owner. OpenSSL would create it with the default
        // permissions, which usually let other users read it.
        // SAFETY: the paths are C strings that are valid during the call. This function owns the key and the
        // certificate.
        let descriptor = unsafe open(keyPath, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
        guard descriptor >= 0 else { throw cannotWrite(keyPath) }
        _ = close(descriptor)
        try unsafe write(to: keyPath) { bio in unsafe PEM_write_bio_PrivateKey(bio, key.pkey, nil, nil, 0, nil, nil) }
        try unsafe write(to: certificatePath) { bio in unsafe PEM_write_bio_X509(bio, certificate.x509) }
    }

    /// Sets all of the certificate's fields except the signature.
    private static func setFields(_ x509: OpaquePointer, key: OpaquePointer, hosts: [String], now: Int, years: Int) {
        // The serial number is random. Shifting it right leaves 63 bits, so it also fits a signed 64-bit integer.
        // SAFETY: OpenSSL writes eight bytes to `serial`. All other values are stored in the caller's certificate, and
        // OpenSSL copies them.
        var serial: UInt64 = 0
        _ = unsafe withUnsafeMutableBytes(of: &serial) {
            unsafe RAND_bytes($0.bindMemory(to: UInt8.self).baseAddress, Int32($0.count))
        }
        _ = unsafe X509_set_version(x509, x509Version3)
        _ = unsafe ASN1_INTEGER_set_uint64(X509_get_serialNumber(x509), serial >> 1)
        _ = unsafe ASN1_TIME_set(X509_getm_notBefore(x509), time_t(now))
        _ = unsafe ASN1_TIME_set(X509_getm_notAfter(x509), time_t(now + years * secondsPerYear))
        _ = unsafe X509_set_pubkey(x509, key)

        // The subject is "O=etcd". A self-signed certificate is its own issuer, so the issuer gets the same name.
        // SAFETY: the name belongs to the certificate, and the text is copied.
        let name = unsafe X509_get_subject_name(x509)
        let organization = Array("etcd".utf8)
        _ = unsafe X509_NAME_add_entry_by_txt(
            name, "O", MBSTRING_UTF8, organization, Int32(organization.count), atEnd, 0)
        _ = unsafe X509_set_issuer_name(x509, name)

        // The extensions say how the certificate may be used, in OpenSSL's configuration syntax. A member both accepts
        // and opens peer connections, so it needs serverAuth and clientAuth. CA:TRUE and keyCertSign let a client trust
        // the certificate as a CA. The subject alternative names (SANs) list the hosts it's valid for.
        let alternativeNames = hosts.map { (isIPAddress($0) ? "IP:" : "DNS:") + $0 }.joined(separator: ",")
        var extensions: [(Int32, String)] = [
            (NID_key_usage, "critical,keyEncipherment,digitalSignature,keyCertSign"),
            (NID_ext_key_usage, "serverAuth,clientAuth"),
            (NID_basic_constraints, "critical,CA:TRUE"),
        ]
        if !alternativeNames.isEmpty { extensions.append((NID_subject_alt_name, alternativeNames)) }
        // SAFETY: the certificate copies each extension, and we free ours.
        for (identifier, text) in extensions {
            guard let value = unsafe X509V3_EXT_conf_nid(nil, nil, identifier, text) else { continue }
            _ = unsafe X509_add_ext(x509, value, atEnd)
            unsafe X509_EXTENSION_free(value)
        }
    }

    /// Whether `host` is an IPv4 or IPv6 address, as opposed to a DNS name.
    private static func isIPAddress(_ host: String) -> Bool {
        // SAFETY: the converted address is freed immediately.
        guard let address = unsafe a2i_IPADDRESS(host) else { return false }
        unsafe ASN1_OCTET_STRING_free(address)
        return true
    }

    /// Opens a file as an OpenSSL stream (a BIO) for `body` to write to. Like OpenSSL, `body` returns 1 on success.
    private static func write(to path: String, _ body: (OpaquePointer) -> Int32) throws(TLSError) {
        // SAFETY: the file is opened, written and closed here.
        guard let bio = unsafe BIO_new_file(path, "w") else { throw cannotWrite(path) }
        // The stream is buffered and closing it hides write errors, so only a flush reveals a full disk.
        let didWrite = unsafe body(bio) == 1 && BIO_ctrl(bio, BIO_CTRL_FLUSH, 0, nil) == 1
        let didClose = unsafe BIO_free(bio) == 1
        guard didWrite, didClose else { throw cannotWrite(path) }
    }

    private static func cannotWrite(_ path: String) -> TLSError {
        TLSError(
            .unreadableFile,
            "cannot write \(path): \(OpenSSLErrors.drain().text). Does its directory exist, and can this user write there?"
        )
    }
}
