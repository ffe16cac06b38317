// Signatures.swift: signing and verifying authentication tokens.
//
// etcd can issue tokens that any member can verify by itself: a JSON Web Token (JWT) contains JSON text and a
// signature of it. The flag `--auth-token jwt,sign-method=RS256` selects the method by its name in RFC 7518:
//
//     HS256, HS384, HS512    HMAC: the same secret signs and verifies
//     RS256, RS384, RS512    RSA with PKCS #1 v1.5 padding
//     PS256, PS384, PS512    RSA with PSS padding
//     ES256, ES384, ES512    elliptic curves (ECDSA)
//     EdDSA                  the elliptic curve Ed25519 (RFC 8037)
//
// The number is the size of the SHA-2 hash in bits. An ECDSA signature consists of two numbers, r and s. OpenSSL
// encodes them as an ASN.1 structure, but RFC 7518 requires two plain numbers of fixed length, so the signatures are
// converted.

package import Bytes
internal import COpenSSL

/// A signature method with its name in RFC 7518.
package enum SignatureMethod: String, Hashable, Sendable, CaseIterable {
    case hs256 = "HS256"
    case hs384 = "HS384"
    case hs512 = "HS512"
    case rs256 = "RS256"
    case rs384 = "RS384"
    case rs512 = "RS512"
    case ps256 = "PS256"
    case ps384 = "PS384"
    case ps512 = "PS512"
    case es256 = "ES256"
    case es384 = "ES384"
    case es512 = "ES512"
    case edDSA = "EdDSA"

    /// The hash function, whose size in bits ends the method's name. Nil for EdDSA, which has one built in.
    var digest: Digest? {
        switch rawValue.suffix(3) {
        case "256": .sha256
        case "384": .sha384
        case "512": .sha512
        default: nil
        }
    }

    /// The algorithm without the hash size: HS, RS, PS, ES or Ed.
    var family: Substring { rawValue.prefix(2) }

    /// OpenSSL's ID for the kind of key that the method needs.
    var keyType: Int32 {
        switch family {
        case "HS": EVP_PKEY_HMAC
        case "ES": EVP_PKEY_EC
        case "Ed": EVP_PKEY_ED25519
        default: EVP_PKEY_RSA
        }
    }

    /// The length in bytes of r and s in an ECDSA signature. It's the size of the curve: 256, 384 or, for ES512, 521
    /// bits.
    var numberLength: Int {
        switch self {
        case .es256: 32
        case .es384: 48
        default: 66
        }
    }
}

/// Signs and verifies with one key and one method.
package struct Signer: Sendable {
    private let method: SignatureMethod
    private let key: PrivateKey
    /// False if `key` is only a public key.
    private let canSign: Bool

    /// Signs and verifies with a shared secret. Only for the HS methods.
    package init(_ method: SignatureMethod, secret: ByteSlice) throws(TLSError) {
        guard method.family == "HS" else {
            throw TLSError(
                .badSetting, "\(method.rawValue) needs a key pair; a shared secret is for HS256, HS384, HS512")
        }
        // SAFETY: OpenSSL copies the secret, and we own the returned key.
        let pkey = unsafe secret.view.withUnsafeBytes { secret in
            unsafe EVP_PKEY_new_raw_private_key(
                EVP_PKEY_HMAC, nil, secret.bindMemory(to: UInt8.self).baseAddress, secret.count)
        }
        guard let pkey = unsafe pkey else {
            throw TLSError(.badSetting, "OpenSSL rejects the secret: \(OpenSSLErrors.drain().text)")
        }
        self.method = method
        key = unsafe PrivateKey(owning: pkey)
        canSign = true
    }

    /// Signs and verifies with the private key in a PEM file.
    package init(_ method: SignatureMethod, privateKey path: String) throws(TLSError) {
        self.method = method
        key = try PrivateKey.load(path)
        canSign = true
        try checkKeyType(path)
    }

    /// Only verifies, with the public key in a PEM file, which can also contain a certificate.
    package init(_ method: SignatureMethod, publicKey path: String) throws(TLSError) {
        let file = try PEMFile(path, expecting: "a public key")
        // SAFETY: we own the returned key in both cases.
        var pkey = unsafe PEM_read_bio_PUBKEY(file.bio, nil, nil, nil)
        if unsafe pkey == nil, let certificate = try? Certificate.load(path).first {
            unsafe pkey = X509_get_pubkey(certificate.x509)
        }
        guard let pkey = unsafe pkey else {
            throw TLSError(.malformedFile, "\(path) contains no public key and no certificate in the PEM format")
        }
        self.method = method
        key = unsafe PrivateKey(owning: pkey)
        canSign = false
        try checkKeyType(path)
    }

    /// Throws unless the key suits the method.
    private func checkKeyType(_ path: String) throws(TLSError) {
        // SAFETY: the key exists and is only read.
        let kind = unsafe EVP_PKEY_get_base_id(key.pkey)
        guard kind == method.keyType else {
            throw TLSError(.keyMismatch, "the key in \(path) cannot be used for \(method.rawValue)")
        }
    }

    /// Nil if this signer can only verify, or if OpenSSL reports an error.
    package func sign(_ bytes: ByteView) -> ByteSlice? {
        guard canSign else { return nil }
        var signature: [UInt8] = []
        // SAFETY: OpenSSL first returns the maximum length, and then writes at most that many bytes.
        let succeeded = unsafe withContext(EVP_DigestSignInit, bytes) { context, data, count in
            var length = 0
            guard unsafe EVP_DigestSign(context, nil, &length, data, count) == 1 else { return false }
            signature = [UInt8](repeating: 0, count: length)
            guard unsafe EVP_DigestSign(context, &signature, &length, data, count) == 1 else { return false }
            signature.removeLast(signature.count - length)
            return true
        }
        guard succeeded else { return nil }
        return method.family == "ES" ? rawSignature(signature) : ByteSlice(signature)
    }

    /// Whether `signature` is a valid signature of `bytes`.
    package func isValid(_ signature: ByteView, for bytes: ByteView) -> Bool {
        // An HMAC is verified by computing it again.
        if method.family == "HS" {
            guard let expected = sign(bytes), expected.count == signature.count else { return false }
            // Compare all bytes, so that the duration does not reveal where the first difference is.
            var difference: UInt8 = 0
            for index in 0..<expected.count { difference |= expected[index] ^ signature[index] }
            return difference == 0
        }
        guard let encoded = method.family == "ES" ? asn1Signature(signature) : signature.array else { return false }
        // SAFETY: OpenSSL only reads both byte ranges.
        return unsafe withContext(EVP_DigestVerifyInit, bytes) { context, data, count in
            unsafe EVP_DigestVerify(context, encoded, encoded.count, data, count) == 1
        }
    }

    /// The type of OpenSSL's functions that initialize a context for signing or for verifying.
    private typealias InitFunction = (
        OpaquePointer?, UnsafeMutablePointer<OpaquePointer?>?, OpaquePointer?, OpaquePointer?, OpaquePointer?
    ) -> Int32

    /// Calls `body` with a context for this key and method, and with the bytes to sign or to verify.
    @unsafe
    private func withContext(
        _ start: InitFunction, _ bytes: ByteView, _ body: (OpaquePointer, UnsafePointer<UInt8>?, Int) -> Bool
    ) -> Bool {
        // SAFETY: `defer` frees the context, to which the parameters belong.
        guard let context = unsafe EVP_MD_CTX_new() else { return false }
        defer {
            unsafe EVP_MD_CTX_free(context)
            OpenSSLErrors.clear()
        }
        var parameters: OpaquePointer?
        guard unsafe start(context, &parameters, method.digest?.method, nil, key.pkey) == 1 else { return false }
        if method.family == "PS" {
            // RFC 7518 requires a salt of the same length as the hash.
            guard unsafe EVP_PKEY_CTX_set_rsa_padding(parameters, RSA_PKCS1_PSS_PADDING) == 1,
                unsafe EVP_PKEY_CTX_set_rsa_pss_saltlen(parameters, RSA_PSS_SALTLEN_DIGEST) == 1
            else { return false }
        }
        // SAFETY: the view is valid during the call.
        return unsafe bytes.withUnsafeBytes { raw in
            unsafe body(context, raw.bindMemory(to: UInt8.self).baseAddress, raw.count)
        }
    }

    // MARK: ECDSA signatures

    /// Converts a signature from the ASN.1 structure to the two numbers. Nil if it is malformed.
    private func rawSignature(_ structure: [UInt8]) -> ByteSlice? {
        // SAFETY: OpenSSL only reads the array. We own the signature object.
        let parsed = unsafe structure.withUnsafeBufferPointer { bytes -> OpaquePointer? in
            var start = bytes.baseAddress
            return unsafe d2i_ECDSA_SIG(nil, &start, bytes.count)
        }
        guard let signature = unsafe parsed else { return nil }
        defer { unsafe ECDSA_SIG_free(signature) }
        let length = method.numberLength
        var numbers = [UInt8](repeating: 0, count: 2 * length)
        // SAFETY: each number is written to its own half of the array.
        let succeeded = unsafe numbers.withUnsafeMutableBufferPointer { space in
            unsafe BN_bn2binpad(ECDSA_SIG_get0_r(signature), space.baseAddress, Int32(length)) == Int32(length)
                && BN_bn2binpad(ECDSA_SIG_get0_s(signature), space.baseAddress! + length, Int32(length))
                    == Int32(length)
        }
        return succeeded ? ByteSlice(numbers) : nil
    }

    /// Converts a signature from the two numbers to the ASN.1 structure. Nil if it has the wrong length.
    private func asn1Signature(_ numbers: ByteView) -> [UInt8]? {
        // SAFETY: we own the signature object until `defer` frees it.
        let length = method.numberLength
        guard numbers.count == 2 * length, let signature = unsafe ECDSA_SIG_new() else { return nil }
        defer { unsafe ECDSA_SIG_free(signature) }
        let bytes = numbers.array
        // SAFETY: OpenSSL copies the numbers, and the signature takes ownership of both copies.
        let succeeded = unsafe bytes.withUnsafeBufferPointer { space in
            let r = unsafe BN_bin2bn(space.baseAddress, Int32(length), nil)
            let s = unsafe BN_bin2bn(space.baseAddress! + length, Int32(length), nil)
            return unsafe ECDSA_SIG_set0(signature, r, s) == 1
        }
        guard succeeded else { return nil }
        // SAFETY: the first call returns the size, and the second writes that many bytes to the array.
        let size = unsafe i2d_ECDSA_SIG(signature, nil)
        guard size > 0 else { return nil }
        var structure = [UInt8](repeating: 0, count: Int(size))
        _ = unsafe structure.withUnsafeMutableBufferPointer { space in
            var start = space.baseAddress
            return unsafe i2d_ECDSA_SIG(signature, &start)
        }
        return structure
    }
}
