// SigningRules.swift: what a certificate may be used for, and whether a CA may sign the ones below it.
//
// If any certificate could sign others, the owner of a leaf could issue one in someone else's name. So two extensions
// limit what a certificate is good for:
//
//     basicConstraints     CA:TRUE if it may sign certificates, and optionally how many intermediate CAs may be below
//                          it (pathlen)
//     extended key usage   whether servers may present it (serverAuth), or clients (clientAuth)
//
// READ NEXT  NameConstraints.swift

internal import COpenSSL

extension Certificate {
    /// Whether the extended key usage allows this side to present the certificate. In a CA, it limits every certificate
    /// below. Go ignores the other extensions that restrict a peer's own certificate, keyUsage and nsCertType.
    /// OpenSSL doesn't, so PeerVerification.swift turns its check off and calls this instead.
    func mayBeUsed(by side: TLSContext.Side) -> Bool {
        let wanted = side == .server ? XKU_SSL_SERVER : XKU_SSL_CLIENT
        // SAFETY: only reads the certificate. Without the extension, all bits are set.
        return unsafe X509_get_extended_key_usage(x509) & UInt32(wanted | XKU_ANYEKU) != 0
    }

    /// Why this CA can't vouch for the certificates `below` it. They start with the leaf, and it signed the last.
    func signingProblem(_ below: [Certificate]) -> String? {
        // OpenSSL lets a root get away without basicConstraints. Go only does for version 1, which has no extensions.
        // SAFETY: these calls only read the certificate.
        let isMarkedAsCA = unsafe X509_get_extension_flags(x509) & UInt32(EXFLAG_CA) != 0
        if isVersion3, !isMarkedAsCA { return "lacks basicConstraints=CA:TRUE" }

        // OpenSSL doesn't count a self-issued intermediate CA. Go counts them all.
        let maxIntermediates = unsafe X509_get_pathlen(x509)
        let hasLimit = maxIntermediates >= 0
        let intermediateCount = below.count - 1
        if hasLimit, intermediateCount > maxIntermediates {
            return "allows only \(maxIntermediates) intermediate CAs below it (pathlen)"
        }

        // To Go, a CA that appears twice in a chain is a loop.
        if below.contains(where: { $0.subject == subject && $0.hasSameKey(as: self) }) {
            return "has the same subject and key as a certificate below it"
        }

        // A certificate carries its issuer's signature, so this CA's is in the one directly below it.
        guard below.last?.hasSupportedSignature == true else {
            return
                "signed with an unsupported algorithm: use Ed25519, or RSA or ECDSA with SHA-256, SHA-384 or SHA-512 "
                + "(for RSA-PSS, the salt must be as long as the hash)"
        }
        return nil
    }

    private func hasSameKey(as other: Certificate) -> Bool {
        // SAFETY: the keys belong to the certificates, and are only read.
        unsafe EVP_PKEY_eq(X509_get0_pubkey(x509), X509_get0_pubkey(other.x509)) == 1
    }

    /// Whether Go accepts the algorithm with which this certificate was signed.
    private var hasSupportedSignature: Bool {
        // SAFETY: these calls only read the certificate, and write one number.
        switch unsafe X509_get_signature_nid(x509) {
        case NID_sha256WithRSAEncryption, NID_sha384WithRSAEncryption, NID_sha512WithRSAEncryption,
            NID_ecdsa_with_SHA256, NID_ecdsa_with_SHA384, NID_ecdsa_with_SHA512, NID_ED25519:
            return true
        case NID_rsassaPss:
            // PSS is an RSA padding scheme with parameters of its own. Go accepts the same ones as TLS itself does.
            var flags: UInt32 = 0
            let isKnown = unsafe X509_get_signature_info(x509, nil, nil, nil, &flags) == 1
            return isKnown && flags & UInt32(X509_SIG_INFO_TLS) != 0
        default:
            return false
        }
    }
}
