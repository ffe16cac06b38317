// ChainRules.swift: what Go requires of certificates beyond OpenSSL's checks.
//
// OpenSSL knows more algorithms and extensions than Go's crypto/x509, and it forgives more mistakes. A certificate that
// relied on that would work here, and then fail on a Go member or client. The rules in this file narrow the gap.
//
// They can only refuse, and most are lists of what's allowed. Where Go's exact rule is intricate and rarely matters,
// ours is simpler and stricter. Tutorials/reference/differences.md lists those cases, and the few encoding errors that
// we still tolerate. A first-time reader can skip this file.
//
// Certificates are public, so a stranger can send a trusted one along with any others. The peer only proves that it has
// the key after these checks, which is why they must take linear time.
//
// SHOWN BY  Tests/Processes/Server/test_certificate_verdicts.py
// READ NEXT  GeneralName.swift

import Bytes
internal import COpenSSL

/// Each function returns the first reason to refuse, or nil.
enum ChainRules {
    /// Checks the keys that a peer sent, before OpenSSL uses them. An unusual key can make a signature slow to verify.
    static func problem(withKeysOf sent: [Certificate]) -> String? {
        for certificate in sent {
            if let problem = certificate.keyProblem { return "\(certificate.commonName) \(problem)" }
        }
        return nil
    }

    /// Checks a chain that OpenSSL has verified, from the peer's certificate to the first trusted one. Go also has to
    /// read everything that the peer `sent`, whether or not the chain needs it.
    static func problem(withChain chain: [Certificate], sent: [Certificate]) -> String? {
        let unsent = chain.filter { !sent.contains($0) }
        if let problem = problem(withKeysOf: unsent) { return problem }
        for certificate in sent + unsent {
            if let problem = certificate.formatProblem { return "\(certificate.commonName) \(problem)" }
        }
        for position in chain.indices.dropFirst() {
            let authority = chain[position]
            let below = Array(chain[..<position])
            let problem = authority.signingProblem(below) ?? authority.nameConstraintProblem(below)
            if let problem { return "its CA \(authority.commonName) \(problem)" }
        }
        return policyProblem(chain.dropLast())
    }

    /// A certificate can list the policies that it was issued under. They only matter if a certificate below the
    /// trusted one requires a policy. Go then follows wildcards and mappings, while we want one that they all list.
    private static func policyProblem(_ chain: [Certificate]) -> String? {
        let anyPolicy = DER(tag: 6, content: [0x55, 0x1d, 0x20, 0])
        let mapped = Set(chain.flatMap { $0.items(in: NID_policy_mappings) }.flatMap(\.children))
        if mapped.contains(anyPolicy) { return "its chain has a policy mapping for anyPolicy" }

        let requireExplicitPolicy: UInt8 = 0x80
        let constraints = chain.flatMap { $0.items(in: NID_policy_constraints) }
        guard constraints.contains(where: { $0.tag == requireExplicitPolicy }) else { return nil }
        var shared = Set(chain[0].policies).subtracting(mapped).subtracting([anyPolicy])
        for authority in chain.dropFirst() { shared.formIntersection(authority.policies) }
        return shared.isEmpty ? "its chain requires a policy (requireExplicitPolicy), but shares no unmapped one" : nil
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

    fileprivate var policies: [DER] { items(in: NID_certificate_policies).map { $0.children.first ?? $0 } }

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
        guard let constraints = NameConstraints(of: self) else { return nil }
        // OpenSSL exempts an intermediate CA that has its issuer's name.
        if below.dropFirst().contains(where: { $0.isSelfIssued && !$0.generalNames.isEmpty }) {
            return "has name constraints, which we can't apply to an intermediate CA with its issuer's name"
        }
        if constraints.hasAmbiguousRanges { return "permits an IP range whose address has bits outside its mask" }
        for name in below.flatMap(\.generalNames) {
            guard name.isValidUnderConstraints else {
                return "has name constraints, so a SAN can't have a malformed name, an IPv4 address in IPv6 form or a "
                    + "URI without a host name"
            }
            if let problem = constraints.problem(with: name) { return problem }
        }
        return nil
    }

    private var isSelfIssued: Bool {
        // SAFETY: only reads the certificate.
        unsafe X509_get_extension_flags(x509) & UInt32(EXFLAG_SI) != 0
    }
}

/// The parts of a CA's name constraints on which OpenSSL and Go can disagree.
private struct NameConstraints {
    private(set) var all: [GeneralName] = []
    private var excludedParents: Set<HostName> = []
    private var excludesEmail = false
    private var limitsURIs = false
    private var permittedRanges: [[UInt8]] = []

    init?(of authority: Certificate) {
        guard let lists = authority.value(of: NID_name_constraints)?.children else { return nil }
        for list in lists {
            let isExcluded = list.tag == 0xa1
            for name in list.children.map({ GeneralName($0.children.first ?? $0) }) {
                all.append(name)
                switch name {
                case .dns(let bytes) where isExcluded: excludedParents.insert(HostName(bytes).parent)
                case .email where isExcluded: excludesEmail = true
                case .uri: limitsURIs = true
                case .address(let bytes) where !isExcluded: permittedRanges.append(bytes)
                default: break
                }
            }
        }
    }

    /// Go finds a range by binary search, which can miss one that's written as 10.0.0.5/8 if there are others.
    var hasAmbiguousRanges: Bool {
        permittedRanges.count > 1
            && permittedRanges.contains { range in
                zip(range, range.suffix(range.count / 2)).contains { address, mask in address & ~mask != 0 }
            }
    }

    func problem(with name: GeneralName) -> String? {
        switch name {
        case .dns(let bytes) where bytes.first == UInt8(ascii: "*") && excludedParents.contains(HostName(bytes).parent):
            "excludes a name that \(ByteSlice(bytes)) would cover"
        case .email where excludesEmail: "excludes some email addresses, so we don't support any in a SAN"
        case .uri where limitsURIs: "has name constraints for URIs, so we don't support any in a SAN"
        default: nil
        }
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
        guard Self.isReadable(name: subject), Self.isReadable(name: issuer) else {
            return "has a subject or issuer with an oversized OID, or characters that its string type doesn't allow"
        }
        guard generalNames.allSatisfy(\.isValidAlternativeName) else {
            return "has a malformed or unsupported subject alternative name (SAN)"
        }
        if let all = NameConstraints(of: self)?.all, all.isEmpty || !all.allSatisfy(\.isValidConstraint) {
            return "has a malformed name constraint"
        }
        return extensionProblem
    }

    private var isVersion3: Bool {
        // SAFETY: only reads the certificate.
        unsafe X509_get_version(x509) == X509_VERSION_3
    }

    fileprivate var keyProblem: String? {
        if keyBits > 8192 { return "has a key of more than 8192 bits" }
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
        var seen: Set<DER> = []
        for position in 0..<count {
            let entry = unsafe X509_get_ext(x509, position)
            let object = unsafe X509_EXTENSION_get_object(entry)
            let bytes = unsafe UnsafeBufferPointer(start: OBJ_get0_data(object), count: OBJ_length(object))
            let identifier = DER(tag: 6, content: unsafe ArraySlice(bytes))
            guard seen.insert(identifier).inserted else { return "has the same extension twice" }
            guard identifier.isSmallIdentifier, isReadable(extension: unsafe OBJ_obj2nid(object)) else {
                return "has an extension that is malformed or has an oversized OID"
            }
            // SAFETY: as above, these calls only read the extension.
            if unsafe X509_EXTENSION_get_critical(entry) == 1 && !mayBeCritical(OBJ_obj2nid(object)) {
                return "has an unsupported critical extension"
            }
        }
        return nil
    }

    /// Checks the extensions that Go parses and OpenSSL either skips or parses more leniently.
    private func isReadable(extension kind: Int32) -> Bool {
        switch kind {
        case NID_ext_key_usage: items(in: kind).allSatisfy(\.isSmallIdentifier)
        case NID_info_access: items(in: kind).allSatisfy { $0.children.first?.isSmallIdentifier == true }
        case NID_certificate_policies: policies.allSatisfy(\.isIdentifier) && Set(policies).count == policies.count
        case NID_policy_mappings: items(in: kind).allSatisfy { $0.children.map(\.isIdentifier) == [true, true] }
        case NID_policy_constraints: items(in: kind).allSatisfy { $0.tag == 0x80 || $0.tag == 0x81 }
        case NID_inhibit_any_policy: value(of: kind)?.tag == UInt8(V_ASN1_INTEGER)
        case NID_crl_distribution_points:
            // If a distribution point has a name (a0), it must be a full one (a0 again) rather than a relative one.
            items(in: kind).flatMap(\.children).allSatisfy { $0.tag != 0xa0 || $0.children.first?.tag == 0xa0 }
        default: true
        }
    }

    /// Whether Go understands an extension. It has to refuse a certificate if it doesn't understand a critical one.
    private func mayBeCritical(_ identifier: Int32) -> Bool {
        switch identifier {
        case NID_key_usage, NID_ext_key_usage, NID_basic_constraints, NID_crl_distribution_points,
            NID_certificate_policies, NID_policy_constraints, NID_policy_mappings, NID_inhibit_any_policy:
            true
        case NID_subject_alt_name: generalNames.contains { $0 != .other }
        case NID_name_constraints: NameConstraints(of: self)?.all.contains(.other) == false
        default: false
        }
    }

    /// Whether each part of a subject or issuer has a small OID, and sticks to the characters of its string type.
    private static func isReadable(name: [UInt8]) -> Bool {
        DER(name).children.flatMap(\.children).map(\.children).allSatisfy { pair in
            guard pair.count == 2, pair[0].isSmallIdentifier else { return false }
            let text = pair[1].content
            return switch Int32(pair[1].tag) {
            // OpenSSL has already decoded these.
            case V_ASN1_UTF8STRING, V_ASN1_T61STRING, V_ASN1_BMPSTRING: true
            case V_ASN1_IA5STRING: text.allSatisfy(\.isASCII)
            case V_ASN1_PRINTABLESTRING: text.allSatisfy { $0.isAlphanumeric(or: " '()+,-./:=?*&") }
            case V_ASN1_NUMERICSTRING: text.allSatisfy("0123456789 ".utf8.contains)
            default: false
            }
        }
    }
}
