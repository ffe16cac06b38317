// ChainRules.swift: what Go requires of certificates beyond OpenSSL's checks.
//
// OpenSSL knows more algorithms and extensions than Go's crypto/x509, and it forgives more mistakes. A certificate that
// relied on that would work here, and then fail on a Go member or client. The rules in this file close the gap.
//
// They can only refuse, and most are lists of what's allowed. Where Go's exact rule is intricate and rarely matters,
// ours is simpler and stricter (Tutorials/reference/differences.md). A first-time reader can skip this file.
//
// SHOWN BY  Tests/Processes/Server/test_certificate_verdicts.py
// READ NEXT  HostName.swift

import Bytes
internal import COpenSSL

/// Each function returns the first reason to refuse, or nil.
enum ChainRules {
    /// Checks the certificates that a peer sent, whether or not its chain needs them.
    static func problem(withSent certificates: [Certificate]) -> String? {
        for certificate in certificates {
            if let problem = certificate.formatProblem { return "\(certificate.commonName) \(problem)" }
            if certificate.keyBits > 8192 { return "\(certificate.commonName) has a key of more than 8192 bits" }
        }
        return nil
    }

    /// Checks a chain that OpenSSL has verified. It starts with the peer's certificate and ends with a trusted one.
    static func problem(withChain chain: [Certificate]) -> String? {
        for position in chain.indices.dropFirst() {
            let authority = chain[position]
            let below = Array(chain[..<position])
            let problem =
                authority.formatProblem ?? authority.signingProblem(below) ?? authority.nameConstraintProblem(below)
            if let problem { return "its CA \(authority.commonName) \(problem)" }
        }
        return nil
    }
}

// MARK: What a certificate may be used for

extension Certificate {
    /// Whether the extended key usage allows this side to present the certificate. In a CA, it limits every certificate
    /// below. Go ignores the other extensions that restrict a peer's own certificate, keyUsage and nsCertType.
    func mayBeUsed(by side: TLSContext.Side) -> Bool {
        let wanted = side == .server ? XKU_SSL_SERVER : XKU_SSL_CLIENT
        // SAFETY: only reads the certificate. Without the extension, all bits are set.
        return unsafe X509_get_extended_key_usage(x509) & UInt32(wanted | XKU_ANYEKU) != 0
    }

    /// Why this CA can't vouch for the certificates `below` it. It signed the last of them.
    fileprivate func signingProblem(_ below: [Certificate]) -> String? {
        // OpenSSL lets a root get away without basicConstraints. Go only does for version 1, which has no extensions.
        // SAFETY: these calls only read the certificate.
        let isMarkedAsCA = unsafe X509_get_extension_flags(x509) & UInt32(EXFLAG_CA) != 0
        if isVersion3, !isMarkedAsCA { return "lacks basicConstraints=CA:TRUE" }

        // OpenSSL doesn't count an intermediate CA that has its issuer's name. Go counts them all.
        let maxIntermediates = unsafe X509_get_pathlen(x509)
        if maxIntermediates >= 0, below.count - 1 > maxIntermediates {
            return "allows only \(maxIntermediates) intermediate CAs below it (pathlen)"
        }
        if below.contains(where: { $0.subject == subject && $0.hasSameKey(as: self) }) {
            return "has the same subject and key as a certificate below it"
        }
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

    private var hasSupportedSignature: Bool {
        // SAFETY: these calls only read the certificate, and write one number.
        switch unsafe X509_get_signature_nid(x509) {
        case NID_sha256WithRSAEncryption, NID_sha384WithRSAEncryption, NID_sha512WithRSAEncryption,
            NID_ecdsa_with_SHA256, NID_ecdsa_with_SHA384, NID_ecdsa_with_SHA512, NID_ED25519:
            return true
        case NID_rsassaPss:
            // Go accepts the same PSS parameters as TLS itself does.
            var flags: UInt32 = 0
            let isKnown = unsafe X509_get_signature_info(x509, nil, nil, nil, &flags) == 1
            return isKnown && flags & UInt32(X509_SIG_INFO_TLS) != 0
        default:
            return false
        }
    }
}

// MARK: Name constraints

extension Certificate {
    /// A CA can limit the names in the certificates below it. OpenSSL has enforced those limits, so here we only refuse
    /// the names for which it's more lenient than Go.
    fileprivate func nameConstraintProblem(_ below: [Certificate]) -> String? {
        guard let constraints = nameConstraints else { return nil }
        // OpenSSL exempts an intermediate CA that has its issuer's name.
        if below.dropFirst().contains(where: { $0.isSelfIssued && !$0.generalNames.isEmpty }) {
            return "has name constraints, which we can't apply to an intermediate CA with its issuer's name"
        }
        for name in below.flatMap(\.generalNames) {
            switch name {
            case .address, .other: continue
            case .email, .uri: return "has name constraints, under which we don't support email addresses or URIs"
            case .dns(let bytes):
                // Both `secret.example.` and `*.example` would slip past a constraint that excludes `secret.example`.
                let host = HostName(bytes)
                let coversExcluded = constraints.excluded.compactMap(\.hostName).contains { $0.parent == host.parent }
                if host.isWellFormed || (host.isWildcard && !coversExcluded) { continue }
                return "has name constraints that don't allow \(ByteSlice(bytes))"
            }
        }
        return nil
    }

    private var isSelfIssued: Bool {
        // SAFETY: only reads the certificate.
        unsafe X509_get_extension_flags(x509) & UInt32(EXFLAG_SI) != 0
    }

    private var nameConstraints: (all: [GeneralName], excluded: [GeneralName])? {
        // SAFETY: we own the decoded extension until it's freed, and copy the names out of it.
        guard let raw = unsafe X509_get_ext_d2i(x509, NID_name_constraints, nil, nil) else { return nil }
        let constraints = unsafe raw.assumingMemoryBound(to: NAME_CONSTRAINTS.self)
        defer { unsafe NAME_CONSTRAINTS_free(constraints) }
        func names(in subtrees: OpaquePointer?) -> [GeneralName] {
            unsafe mapStack(subtrees) { unsafe GeneralName(UnsafePointer<GENERAL_SUBTREE>($0).pointee.base) }
        }
        let excluded = unsafe names(in: constraints.pointee.excludedSubtrees)
        return (unsafe names(in: constraints.pointee.permittedSubtrees) + excluded, excluded)
    }
}

// MARK: What Go can read

extension Certificate {
    /// Why Go wouldn't use this certificate anywhere in a chain.
    fileprivate var formatProblem: String? {
        // SAFETY: these calls only read the certificate.
        if unsafe X509_get_extension_flags(x509) & UInt32(EXFLAG_INVALID) != 0 { return "has a malformed extension" }
        if unsafe ASN1_STRING_type(X509_get0_serialNumber(x509)) == V_ASN1_NEG_INTEGER {
            return "has a negative serial number"
        }
        guard hasSupportedKey else {
            return "has an unsupported key: use RSA with at least 2048 bits, ECDSA on a named NIST curve, or Ed25519"
        }
        guard unsafe Self.isReadable(X509_get_subject_name(x509)), unsafe Self.isReadable(X509_get_issuer_name(x509))
        else { return "has a subject or issuer with characters that its string type doesn't allow" }
        guard generalNames.allSatisfy(\.isValidAlternativeName) else {
            return "has a malformed or unsupported subject alternative name (SAN)"
        }
        if let all = nameConstraints?.all, all.isEmpty || !all.allSatisfy(\.isValidConstraint) {
            return "has a malformed name constraint"
        }
        return extensionProblem
    }

    private var isVersion3: Bool {
        // SAFETY: only reads the certificate.
        unsafe X509_get_version(x509) == X509_VERSION_3
    }

    fileprivate var keyBits: Int32 {
        // SAFETY: the key belongs to the certificate. OpenSSL returns 0 if there is none.
        unsafe EVP_PKEY_get_bits(X509_get0_pubkey(x509))
    }

    private var hasSupportedKey: Bool {
        // SAFETY: the key belongs to the certificate, and both are only read.
        guard let key = unsafe X509_get0_pubkey(x509) else { return false }
        let curves = [NID_secp224r1, NID_X9_62_prime256v1, NID_secp384r1, NID_secp521r1]
        return switch unsafe EVP_PKEY_get_base_id(key) {
        case EVP_PKEY_RSA: unsafe keyBits >= 1024 && (2...31).contains(tls_rsa_exponent_bits(key))
        case EVP_PKEY_EC: curves.contains(unsafe tls_named_curve(x509))
        case EVP_PKEY_ED25519: true
        default: false
        }
    }

    private var extensionProblem: String? {
        // SAFETY: the extensions and their identifiers belong to the certificate.
        let version = unsafe X509_get_version(x509)
        let count = unsafe X509_get_ext_count(x509)
        guard isVersion3 || (version == X509_VERSION_1 && count == 0) else { return "has an unsupported X.509 version" }
        for position in 0..<count {
            let entry = unsafe X509_get_ext(x509, position)
            let identifier = unsafe X509_EXTENSION_get_object(entry)
            if unsafe X509_get_ext_by_OBJ(x509, identifier, position) >= 0 { return "has the same extension twice" }
            if unsafe X509_EXTENSION_get_critical(entry) == 1 && !mayBeCritical(OBJ_obj2nid(identifier)) {
                return "has an unsupported critical extension"
            }
        }
        return nil
    }

    /// Whether Go understands an extension. It has to refuse a certificate if it doesn't understand a critical one.
    private func mayBeCritical(_ identifier: Int32) -> Bool {
        switch identifier {
        case NID_key_usage, NID_ext_key_usage, NID_basic_constraints, NID_crl_distribution_points,
            NID_certificate_policies, NID_policy_constraints, NID_policy_mappings, NID_inhibit_any_policy:
            true
        case NID_subject_alt_name: generalNames.contains { $0 != .other }
        case NID_name_constraints: nameConstraints?.all.contains(.other) == false
        default: false
        }
    }

    /// Whether each part of a subject or issuer sticks to the characters of its ASN.1 string type.
    ///
    /// SAFETY: `name` must exist during the call. It owns its entries.
    @unsafe
    private static func isReadable(_ name: OpaquePointer?) -> Bool {
        unsafe (0..<X509_NAME_entry_count(name)).allSatisfy { position in
            let text = unsafe X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, position))
            let bytes = unsafe copyBytes(of: text)
            return switch unsafe ASN1_STRING_type(text) {
            // OpenSSL has already decoded these.
            case V_ASN1_UTF8STRING, V_ASN1_T61STRING, V_ASN1_BMPSTRING: true
            case V_ASN1_IA5STRING: bytes.allSatisfy(\.isASCII)
            case V_ASN1_PRINTABLESTRING: bytes.allSatisfy { $0.isAlphanumeric(or: " '()+,-./:=?*&") }
            case V_ASN1_NUMERICSTRING: bytes.allSatisfy("0123456789 ".utf8.contains)
            default: false
            }
        }
    }
}

extension GeneralName {
    fileprivate var hostName: HostName? {
        if case .dns(let bytes) = self { HostName(bytes) } else { nil }
    }

    fileprivate var isValidAlternativeName: Bool {
        switch self {
        case .dns(let bytes), .email(let bytes): bytes.allSatisfy(\.isASCII)
        case .address(let bytes): bytes.count == 4 || bytes.count == 16
        case .uri(let bytes): Self.isPlainURI(bytes)
        case .other: true
        }
    }

    fileprivate var isValidConstraint: Bool {
        switch self {
        case .dns(let bytes): return Self.isDomainConstraint(bytes)
        case .uri(let bytes):
            return Self.isDomainConstraint(bytes) && IPAddress(String(decoding: bytes, as: UTF8.self)) == nil
        case .email(let bytes):
            // This is a domain, or a whole address.
            let parts = bytes.split(separator: UInt8(ascii: "@"), maxSplits: 1, omittingEmptySubsequences: false)
            return parts.count == 1 ? Self.isDomainConstraint(bytes) : parts.allSatisfy { HostName($0).isWellFormed }
        case .address(let bytes):
            // An address is followed by its mask, in which no one bit may come after a zero bit.
            let mask = bytes.suffix(bytes.count / 2).flatMap { byte in (0..<8).map { byte << $0 >= 0x80 } }
            return (bytes.count == 8 || bytes.count == 32) && !mask.drop { $0 }.contains(true)
        case .other: return true
        }
    }

    /// Accepts `example.com`, `.example.com` (only its subdomains) and the empty name (every domain).
    private static func isDomainConstraint(_ bytes: [UInt8]) -> Bool {
        bytes.isEmpty || HostName(bytes.dropFirst(bytes[0] == UInt8(ascii: ".") ? 1 : 0)).isWellFormed
    }

    /// Accepts URIs such as "urn:uuid:1234" and "spiffe://example.com:443/a%20b", which Go is sure to parse.
    private static func isPlainURI(_ bytes: [UInt8]) -> Bool {
        let escapes = bytes.split(separator: UInt8(ascii: "%"), omittingEmptySubsequences: false).dropFirst()
        guard bytes.allSatisfy({ (0x20..<0x7f).contains($0) }),
            escapes.allSatisfy({ $0.prefix(2).count(where: "0123456789abcdefABCDEF".utf8.contains) == 2 })
        else { return false }

        // The scheme starts with a letter and ends at a colon.
        let scheme = bytes.prefix { $0.isAlphanumeric(or: "+-.") }
        let rest = bytes.dropFirst(scheme.count)
        guard scheme.first?.isLetter == true, rest.first == UInt8(ascii: ":") else { return false }
        guard rest.starts(with: "://".utf8) else { return true }

        let authority = rest.dropFirst(3).prefix { !"/?#".utf8.contains($0) }
        let host = authority.prefix { $0 != UInt8(ascii: ":") }
        let port = authority.dropFirst(host.count + 1)
        return authority.isEmpty || (HostName(host).isWellFormed && port.allSatisfy(\.isDigit))
    }
}

extension UInt8 {
    fileprivate var isASCII: Bool { self < 0x80 }
    fileprivate var isDigit: Bool { ("0"..."9").contains(Unicode.Scalar(self)) }
    fileprivate var isLetter: Bool { isASCII && Unicode.Scalar(self).properties.isAlphabetic }
    fileprivate func isAlphanumeric(or others: String) -> Bool { isLetter || isDigit || others.utf8.contains(self) }
}
