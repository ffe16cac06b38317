// ExtensionRules.swift: whether Go can parse a certificate's extensions, and understands those that it must.
//
// Each extension has an OID that says what it is, a value, and a flag that can mark it as critical. A verifier may
// ignore an extension that it doesn't understand, unless it's critical: then it has to refuse the certificate
// (RFC 5280, section 4.2). OpenSSL understands more extensions than Go, so it accepts more critical ones.
//
// READ NEXT  SigningRules.swift

internal import COpenSSL

extension Certificate {
    /// Why Go would refuse this certificate's extensions, or nil if it wouldn't.
    var extensionProblem: String? {
        var seen: Set<DER> = []
        for header in extensionHeaders {
            guard seen.insert(header.identifier).inserted else { return "has the same extension twice" }
            guard header.identifier.isSmallIdentifier, isReadable(extension: header.kind) else {
                return "has an extension that is malformed or has an oversized OID"
            }
            if header.isCritical, !mayBeCritical(header.kind) { return "has an unsupported critical extension" }
        }
        return nil
    }

    /// Checks the extensions that Go parses and OpenSSL either skips or parses more leniently.
    private func isReadable(extension kind: Int32) -> Bool {
        switch kind {
        case NID_ext_key_usage:
            // A list of OIDs, one for each permitted use.
            items(in: kind).allSatisfy(\.isSmallIdentifier)
        case NID_info_access:
            // A list of (OID, location) pairs that say where to learn more about the issuer.
            items(in: kind).allSatisfy { $0.children.first?.isSmallIdentifier == true }
        case NID_certificate_policies:
            // A list of policies, without duplicates. PolicyRules.swift explains this extension and the next two.
            policies.allSatisfy(\.isIdentifier) && Set(policies).count == policies.count
        case NID_policy_mappings:
            // A list of (OID, OID) pairs.
            items(in: kind).allSatisfy { $0.children.map(\.isIdentifier) == [true, true] }
        case NID_policy_constraints:
            items(in: kind).allSatisfy { PolicyConstraint(rawValue: $0.tag) != nil }
        case NID_inhibit_any_policy:
            value(of: kind)?.tag == UInt8(V_ASN1_INTEGER)
        case NID_crl_distribution_points:
            items(in: kind).allSatisfy(Self.isReadable(distributionPoint:))
        default:
            true
        }
    }

    /// A distribution point says where to download the CA's certificate revocation list (CRL). If it has a name, Go
    /// requires a full one:
    ///
    ///     distribution point
    ///       [0] name               optional, like the other fields
    ///         [0] full name        such as a URL; the alternative is [1], a name relative to the issuer's
    private static func isReadable(distributionPoint: DER) -> Bool {
        let nameTag: UInt8 = 0xa0
        let fullNameTag: UInt8 = 0xa0
        let names = distributionPoint.children.filter { $0.tag == nameTag }
        return names.allSatisfy { $0.children.first?.tag == fullNameTag }
    }

    /// Whether Go understands an extension.
    private func mayBeCritical(_ kind: Int32) -> Bool {
        switch kind {
        case NID_key_usage, NID_ext_key_usage, NID_basic_constraints, NID_crl_distribution_points,
            NID_certificate_policies, NID_policy_constraints, NID_policy_mappings, NID_inhibit_any_policy:
            true
        case NID_subject_alt_name:
            // Go must know the type of at least one name.
            generalNames.contains { $0 != .other }
        case NID_name_constraints:
            // Go must know the type of every name, or it couldn't enforce them all.
            NameConstraints(of: self)?.hasOnlyKnownNameTypes ?? false
        default:
            false
        }
    }
}

// MARK: - Listing the extensions

/// Everything about an extension except its value, copied out of OpenSSL's memory.
private struct ExtensionHeader {
    let identifier: DER
    /// The identifier's NID.
    let kind: Int32
    let isCritical: Bool
}

extension Certificate {
    /// One header for each extension, in the certificate's order.
    private var extensionHeaders: [ExtensionHeader] {
        // SAFETY: the extensions and their identifiers belong to the certificate. We only read and copy them.
        let count = unsafe X509_get_ext_count(x509)
        return (0..<count).map { position in
            let entry = unsafe X509_get_ext(x509, position)
            let object = unsafe X509_EXTENSION_get_object(entry)
            let bytes = unsafe UnsafeBufferPointer(start: OBJ_get0_data(object), count: OBJ_length(object))
            let identifier = DER(tag: DER.identifierTag, content: unsafe ArraySlice(bytes))
            let kind = unsafe OBJ_obj2nid(object)
            let isCritical = unsafe X509_EXTENSION_get_critical(entry) == 1
            return ExtensionHeader(identifier: identifier, kind: kind, isCritical: isCritical)
        }
    }
}
