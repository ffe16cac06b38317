// KeyRules.swift: the public keys that we accept in a certificate.
//
// Go verifies signatures made with three types of key: RSA, ECDSA on four of NIST's elliptic curves, and Ed25519.
// OpenSSL knows many more. We also limit a key's size, because the peer chooses it and we pay for the arithmetic.
//
// READ NEXT  FormatRules.swift

internal import COpenSSL

extension Certificate {
    /// Go's limit for the RSA keys in a handshake. Larger ones make a signature too slow to verify.
    private static let maxKeyBits: Int32 = 8192
    /// Go's minimum. At its usual security level, OpenSSL goes on to refuse a chain with an RSA key of fewer than 2048
    /// bits, so that's the size our error message recommends.
    private static let minRSABits: Int32 = 1024
    /// The length of an RSA key's public exponent, which is nearly always 65537 (17 bits). Go requires it to be greater
    /// than 1 and to fit in a signed 32-bit integer.
    private static let rsaExponentBits: ClosedRange<Int32> = 2...31
    /// P-224, P-256, P-384 and P-521.
    private static let curves = [NID_secp224r1, NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1]

    /// Why we won't use this certificate's key, or nil if we will.
    var keyProblem: String? {
        if keyBits > Self.maxKeyBits { return "has a key of more than \(Self.maxKeyBits) bits" }
        if hasSupportedKey { return nil }
        return "has an unsupported key: use RSA with at least 2048 bits, ECDSA on a named NIST curve, or Ed25519"
    }

    private var keyBits: Int32 {
        // SAFETY: the key belongs to the certificate. OpenSSL returns 0 if there is none.
        unsafe EVP_PKEY_get_bits(X509_get0_pubkey(x509))
    }

    private var hasSupportedKey: Bool {
        // SAFETY: the key belongs to the certificate, and both are only read.
        guard let key = unsafe X509_get0_pubkey(x509) else { return false }
        switch unsafe EVP_PKEY_get_base_id(key) {
        case EVP_PKEY_RSA:
            guard keyBits >= Self.minRSABits else { return false }
            return Self.rsaExponentBits.contains(unsafe tls_rsa_exponent_bits(key))
        case EVP_PKEY_EC:
            return Self.curves.contains(unsafe tls_named_curve(x509))
        case EVP_PKEY_ED25519:
            return true
        default:
            return false
        }
    }
}
