// FormatRules.swift: whether Go can parse a certificate.
//
// Go parses a whole certificate up front, and refuses it over a mistake in a part that nobody would have used. OpenSSL
// tolerates many of those mistakes, so we look for them ourselves. Tutorials/reference/differences.md lists the few
// that we miss.
//
// One limit comes up repeatedly: Go requires each number in most OIDs to fit in 31 bits (`isSmallIdentifier`). Our
// error messages call any other OID oversized.
//
// READ NEXT  ExtensionRules.swift

internal import COpenSSL

extension Certificate {
    /// Why Go wouldn't use this certificate anywhere in a chain.
    var formatProblem: String? {
        if hasInvalidExtension { return "has a malformed extension" }
        if hasNegativeSerialNumber { return "has a negative serial number" }
        guard Self.isReadable(name: subject), Self.isReadable(name: issuer) else {
            return "has a subject or issuer with an oversized OID, or characters that its string type doesn't allow"
        }
        guard generalNames.allSatisfy(\.isValidAlternativeName) else {
            return "has a malformed or unsupported subject alternative name (SAN)"
        }
        if let constraints = NameConstraints(of: self), !constraints.isWellFormed {
            return "has a malformed name constraint"
        }
        guard hasSupportedVersion else { return "has an unsupported X.509 version" }
        return extensionProblem
    }

    /// Whether OpenSSL itself found a mistake in one of the extensions that it decodes.
    private var hasInvalidExtension: Bool {
        // SAFETY: only reads the certificate.
        unsafe X509_get_extension_flags(x509) & UInt32(EXFLAG_INVALID) != 0
    }

    private var hasNegativeSerialNumber: Bool {
        // SAFETY: the serial number belongs to the certificate, and is only read.
        unsafe ASN1_STRING_type(X509_get0_serialNumber(x509)) == V_ASN1_NEG_INTEGER
    }

    /// Version 3 of the X.509 format introduced extensions. We also accept version 1, as long as it has none.
    private var hasSupportedVersion: Bool {
        if isVersion3 { return true }
        // SAFETY: these calls only read the certificate.
        return unsafe X509_get_version(x509) == X509_VERSION_1 && X509_get_ext_count(x509) == 0
    }

    var isVersion3: Bool {
        // SAFETY: only reads the certificate.
        unsafe X509_get_version(x509) == X509_VERSION_3
    }

    // MARK: - Subject and issuer

    /// Whether each part of a subject or issuer has a small OID, and sticks to the characters of its string type.
    ///
    ///     name                 CN=n1, O=etcd
    ///       group              usually has just one attribute
    ///         attribute        CN=n1
    ///           OID            2.5.4.3, which stands for CN
    ///           string         n1
    private static func isReadable(name: [UInt8]) -> Bool {
        let groups = DER(name).children
        let attributes = groups.flatMap(\.children)
        return attributes.allSatisfy { attribute in
            let parts = attribute.children
            return parts.count == 2 && parts[0].isSmallIdentifier && isReadable(string: parts[1])
        }
    }

    /// DER has several string types, each with its own tag and its own set of characters.
    private static func isReadable(string: DER) -> Bool {
        let text = string.content
        return switch Int32(string.tag) {
        // OpenSSL has already decoded these.
        case V_ASN1_UTF8STRING, V_ASN1_T61STRING, V_ASN1_BMPSTRING: true
        case V_ASN1_IA5STRING: text.allSatisfy(\.isASCII)
        case V_ASN1_PRINTABLESTRING: text.allSatisfy { $0.isAlphanumeric(or: " '()+,-./:=?*&") }
        case V_ASN1_NUMERICSTRING: text.allSatisfy("0123456789 ".utf8.contains)
        default: false
        }
    }
}
