// Certificate.swift: reading certificates and keys.
//
// A certificate is a signed statement that the owner of a key has a certain name, for a limited time. Three of its
// parts cause most of the problems in a new cluster:
//
//     subject     CN=n1, O=etcd                 the name of the owner; etcd can use the CN as a user name
//     SAN         DNS:n1.example, IP:10.0.0.1   the host names and addresses of the server; clients check only these
//     validity    notBefore ... notAfter        if a clock is wrong, a valid certificate may seem to have expired
//
// A missing subject alternative name (SAN) deserves a warning, because Go clients, including etcdctl, no longer accept
// the common name (CN) as a host name. Without a SAN for the advertised host, the server starts but no client can
// connect.
//
// READ NEXT  PeerVerification.swift

package import Bytes
internal import COpenSSL

/// An X.509 certificate.
///
/// SAFETY (`@safe`, `Sendable`): owns a reference to an immutable X509 object, whose references are counted atomically.
@safe
package final class Certificate: @unchecked Sendable {
    let x509: OpaquePointer

    /// Takes ownership of one reference.
    init(owning x509: OpaquePointer) { unsafe self.x509 = x509 }

    /// Shares a certificate that belongs to someone else.
    convenience init(retaining x509: OpaquePointer) {
        // SAFETY: this adds the reference that `deinit` releases.
        _ = unsafe X509_up_ref(x509)
        unsafe self.init(owning: x509)
    }

    deinit { unsafe X509_free(x509) }

    /// All certificates of a PEM file. Throws if it does not contain any. Like Go, we ignore a last one that's cut off,
    /// unless the file `mustBeComplete`.
    package static func load(_ path: String, mustBeComplete: Bool = false) throws(TLSError) -> [Certificate] {
        let file = try PEMFile(path, expecting: "a certificate")
        var certificates: [Certificate] = []
        // SAFETY: the file is open, and we own each returned X509 object.
        while let x509 = unsafe PEM_read_bio_X509(file.bio, nil, nil, nil) {
            certificates.append(unsafe Certificate(owning: x509))
        }
        let isComplete = OpenSSLErrors.drain().isEndOfPEMFile
        guard isComplete || !mustBeComplete else {
            throw TLSError(.malformedFile, "certificate \(certificates.count + 1) in \(path) is corrupt or incomplete")
        }
        guard !certificates.isEmpty else {
            throw TLSError(
                .malformedFile,
                "\(path) contains no PEM certificate (-----BEGIN CERTIFICATE-----); is it the key, or DER? "
                    + "`openssl x509 -in \(path) -noout -text` shows its content")
        }
        return certificates
    }

    /// The subject's common name (CN), which may be empty. If there are several, we use the last, as etcd does. In an
    /// LDAP-style name like `/DC=com/CN=Users/CN=alice`, the earlier ones only name containers.
    package var commonName: ByteSlice {
        // SAFETY: the subject, its entries and their texts belong to the certificate.
        let subject = unsafe X509_get_subject_name(x509)
        // Each search starts after the given index, and returns a negative number when there are no more matches.
        var lastIndex: Int32 = -1
        while case let next = unsafe X509_NAME_get_index_by_NID(subject, NID_commonName, lastIndex), next >= 0 {
            lastIndex = next
        }
        guard lastIndex >= 0, let text = unsafe X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, lastIndex)) else {
            return ""
        }
        // SAFETY: we own the converted text.
        var bytes: UnsafeMutablePointer<UInt8>?
        let length = unsafe ASN1_STRING_to_UTF8(&bytes, text)
        guard let bytes = unsafe bytes else { return "" }
        defer { unsafe CRYPTO_free(bytes, nil, 0) }
        return unsafe ByteSlice([UInt8](UnsafeBufferPointer(start: bytes, count: Int(length))))
    }

    /// The encoded name of the certificate's owner.
    var subject: [UInt8] {
        // SAFETY: the name belongs to the certificate.
        unsafe Self.encoding(of: X509_get_subject_name(x509))
    }

    /// The encoded name of the CA that signed the certificate.
    var issuer: [UInt8] {
        // SAFETY: the name belongs to the certificate.
        unsafe Self.encoding(of: X509_get_issuer_name(x509))
    }

    /// SAFETY: `name` must exist during the call. It owns the bytes, which we copy.
    @unsafe
    private static func encoding(of name: OpaquePointer?) -> [UInt8] {
        var bytes: UnsafePointer<UInt8>?
        var count = 0
        guard unsafe X509_NAME_get0_der(name, &bytes, &count) == 1 else { return [] }
        return unsafe [UInt8](UnsafeBufferPointer(start: bytes, count: count))
    }

    /// Whether `authority` has the issuer's name, byte for byte, and the key that made this certificate's signature.
    func isSigned(by authority: Certificate) -> Bool {
        // SAFETY: the key belongs to its certificate, and both certificates are only read.
        guard issuer == authority.subject, let key = unsafe X509_get0_pubkey(authority.x509) else { return false }
        return unsafe X509_verify(x509, key) == 1
    }

    /// Whether the key is for ECDSA, but keyUsage doesn't allow it to sign.
    var forbidsECDSASignatures: Bool {
        // SAFETY: these calls only read the certificate. Without a keyUsage extension, all bits are set.
        guard let key = unsafe X509_get0_pubkey(x509), unsafe EVP_PKEY_get_base_id(key) == EVP_PKEY_EC else {
            return false
        }
        return unsafe X509_get_key_usage(x509) & UInt32(KU_DIGITAL_SIGNATURE) == 0
    }

    /// The content of an extension, given by its OpenSSL number (NID). Nil if the certificate doesn't have it.
    func value(of kind: Int32) -> DER? {
        // SAFETY: the extension and its data belong to the certificate, and we copy the data.
        guard let entry = unsafe X509_get_ext(x509, X509_get_ext_by_NID(x509, kind, -1)) else { return nil }
        let data = unsafe X509_EXTENSION_get_data(entry)
        let bytes = unsafe UnsafeBufferPointer(start: ASN1_STRING_get0_data(data), count: Int(ASN1_STRING_length(data)))
        return DER(unsafe Array(bytes))
    }

    /// The entries of an extension that holds a list.
    func items(in kind: Int32) -> [DER] { value(of: kind)?.children ?? [] }

    /// Every entry of the SAN.
    var generalNames: [GeneralName] { items(in: NID_subject_alt_name).map(GeneralName.init) }

    /// The host names in the SAN.
    package var dnsNames: [String] {
        generalNames.compactMap { if case .dns(let bytes) = $0 { String(decoding: bytes, as: UTF8.self) } else { nil } }
    }

    /// The host names and IP addresses in the SAN.
    package var alternativeNames: [String] {
        generalNames.compactMap { name in
            switch name {
            case .dns(let bytes): String(decoding: bytes, as: UTF8.self)
            case .address(let bytes): Self.addressText(bytes)
            case .email, .uri, .other, .malformed: nil
            }
        }
    }

    /// Formats a 4-byte IPv4 address or a 16-byte IPv6 address.
    private static func addressText(_ bytes: [UInt8]) -> String? {
        if bytes.count == 4 { return bytes.map(String.init).joined(separator: ".") }
        guard bytes.count == 16 else { return nil }
        // IPv6 is written as eight 16-bit groups in hex. We don't abbreviate runs of zeros.
        return stride(from: 0, to: 16, by: 2)
            .map { String(UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]), radix: 16) }.joined(separator: ":")
    }

    /// In lowercase hexadecimal digits.
    package var serialNumber: String {
        // SAFETY: the serial number belongs to the certificate.
        unsafe Self.hex(X509_get0_serialNumber(x509))
    }

    /// Formats a serial number in lowercase hex, or returns an empty string if OpenSSL fails. We drop the sign, as
    /// etcd does when it compares serial numbers.
    ///
    /// SAFETY: the number must exist during the call.
    @unsafe
    static func hex(_ serial: UnsafePointer<ASN1_INTEGER>?) -> String {
        // SAFETY: we own the converted number and the text.
        guard let number = unsafe ASN1_INTEGER_to_BN(serial, nil) else { return "" }
        defer { unsafe BN_free(number) }
        unsafe BN_set_negative(number, 0)
        guard let text = unsafe BN_bn2hex(number) else { return "" }
        defer { unsafe CRYPTO_free(text, nil, 0) }
        return unsafe String(cString: text).lowercased()
    }

    /// Whether this machine's clock is within the validity period.
    var isCurrent: Bool {
        // SAFETY: the times belong to the certificate.
        unsafe X509_cmp_timeframe(nil, X509_get0_notBefore(x509), X509_get0_notAfter(x509)) == 0
    }

    /// Why the certificate is not valid at `now`, in seconds since 1970. Nil if it is valid.
    package func problem(at now: Int) -> String? {
        var now = time_t(now)
        // SAFETY: the times belong to the certificate.
        if unsafe X509_cmp_time(X509_get0_notBefore(x509), &now) > 0 {
            return "is not valid yet (or this clock is behind)"
        }
        if unsafe X509_cmp_time(X509_get0_notAfter(x509), &now) < 0 { return "is expired (or this clock is ahead)" }
        return nil
    }
}

extension Certificate: Equatable {
    package static func == (left: Certificate, right: Certificate) -> Bool {
        // SAFETY: only reads the certificates.
        unsafe X509_cmp(left.x509, right.x509) == 0
    }
}

/// Transforms each element of a stack, which is OpenSSL's array type. A nil stack is empty.
///
/// SAFETY: the stack and its elements must exist during the call.
@unsafe
func mapStack<Element>(_ stack: OpaquePointer?, _ transform: (OpaquePointer) -> Element) -> [Element] {
    unsafe (0..<max(0, OPENSSL_sk_num(stack))).map { unsafe transform(OpaquePointer(OPENSSL_sk_value(stack, $0))) }
}

/// An open PEM file.
@safe
struct PEMFile: ~Copyable {
    /// OpenSSL's stream (BIO) for reading the file.
    let bio: OpaquePointer

    /// Opens the file. `contents` describes what it should hold, for the error message.
    init(_ path: String, expecting contents: String) throws(TLSError) {
        OpenSSLErrors.clear()
        // SAFETY: OpenSSL copies the path.
        guard let bio = unsafe BIO_new_file(path, "r") else {
            let reason = OpenSSLErrors.drain().text
            throw TLSError(
                .unreadableFile,
                "cannot read \(path), which should contain \(contents): \(reason). Does the file exist, and can this user read it?"
            )
        }
        unsafe self.bio = bio
    }

    deinit { _ = unsafe BIO_free(bio) }

    /// Reads the rest of the file.
    func readBytes() -> [UInt8] {
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 4096)
        // SAFETY: OpenSSL writes at most as many bytes as `chunk` has.
        while case let count = unsafe BIO_read(bio, &chunk, 4096), count > 0 { bytes += chunk.prefix(Int(count)) }
        return bytes
    }
}

/// A private key, or only a public one for checking signatures.
///
/// SAFETY (`@safe`, `Sendable`): owns a reference to an EVP_PKEY that does not change, and whose references are counted
/// atomically.
@safe
package final class PrivateKey: @unchecked Sendable {
    let pkey: OpaquePointer

    init(owning pkey: OpaquePointer) { unsafe self.pkey = pkey }
    deinit { unsafe EVP_PKEY_free(pkey) }

    /// The first private key of a PEM file. Keys with a passphrase are rejected, because no one is there to type it
    /// when a server starts.
    package static func load(_ path: String) throws(TLSError) -> PrivateKey {
        let file = try PEMFile(path, expecting: "a private key")
        // SAFETY: the callback returns "no passphrase", so OpenSSL does not ask for one on the terminal. We own the
        // returned key.
        let pkey = unsafe PEM_read_bio_PrivateKey(file.bio, nil, { _, _, _, _ in -1 }, nil)
        guard let pkey = unsafe pkey else {
            let reason = OpenSSLErrors.drain().text
            throw TLSError(
                .malformedFile,
                "\(path) contains no PEM private key that can be used without a passphrase (\(reason)); "
                    + "`openssl pkey -in \(path) -noout` shows whether OpenSSL can read it")
        }
        return unsafe PrivateKey(owning: pkey)
    }

    /// Whether this is the private key of the certificate.
    package func belongs(to certificate: Certificate) -> Bool {
        // SAFETY: both objects are only read.
        let isMatch = unsafe X509_check_private_key(certificate.x509, pkey) == 1
        OpenSSLErrors.clear()
        return isMatch
    }
}
