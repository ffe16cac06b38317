// NameConstraints.swift: a CA's limits on the names in the certificates below it.
//
// A company can give a team its own CA, and restrict it to names under team.example.com. The CA's certificate then has
// a name constraints extension, with one or both of these lists:
//
//     name constraints
//       [0] permitted
//         subtree          DNS:team.example.com          a subtree's first field is its name (GeneralName.swift)
//         subtree          IP:10.0.0.0/8                 encoded as the address, followed by the mask
//       [1] excluded
//         subtree          DNS:secret.team.example.com
//
// OpenSSL has already enforced those limits, so here we only refuse the names for which it's more lenient than Go.
//
// READ NEXT  PolicyRules.swift

import Bytes
internal import COpenSSL

extension Certificate {
    /// Why Go might refuse the names in the certificates `below` this CA, which start with the leaf.
    func nameConstraintProblem(_ below: [Certificate]) -> String? {
        guard let constraints = NameConstraints(of: self) else { return nil }

        // OpenSSL exempts a self-issued intermediate CA, so nobody has checked that CA's SANs.
        let intermediates = below.dropFirst()
        if intermediates.contains(where: { $0.isSelfIssued && !$0.generalNames.isEmpty }) {
            return "has name constraints, which we can't apply to an intermediate CA with its issuer's name"
        }
        if constraints.hasAmbiguousRanges { return "permits an IP range whose address has bits outside its mask" }

        // The constraints apply to every SAN below this CA, however far down.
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
struct NameConstraints {
    /// The tag of the list marked [1] above.
    private static let excludedListTag: UInt8 = 0xa1

    /// The names in both lists.
    private(set) var all: [GeneralName] = []
    /// Each excluded host name without its first label: example.com for secret.example.com.
    private var excludedParents: Set<HostName> = []
    private var excludesEmail = false
    private var limitsURIs = false
    private var permittedRanges: [[UInt8]] = []

    /// Nil if the certificate has no name constraints.
    init?(of authority: Certificate) {
        guard let lists = authority.value(of: NID_name_constraints)?.children else { return nil }
        for list in lists {
            for subtree in list.children {
                let name = GeneralName(subtree.children.first ?? subtree)
                add(name, isExcluded: list.tag == Self.excludedListTag)
            }
        }
    }

    private mutating func add(_ name: GeneralName, isExcluded: Bool) {
        all.append(name)
        switch name {
        case .dns(let bytes) where isExcluded: excludedParents.insert(HostName(bytes).parent)
        case .email where isExcluded: excludesEmail = true
        case .uri: limitsURIs = true
        case .address(let bytes) where !isExcluded: permittedRanges.append(bytes)
        default: break
        }
    }

    /// Go requires at least one constraint, and must be able to parse them all.
    var isWellFormed: Bool { !all.isEmpty && all.allSatisfy(\.isValidConstraint) }

    var hasOnlyKnownNameTypes: Bool { !all.contains(.other) }

    /// Go finds a range by binary search, which can miss one that's written as 10.0.0.5/8 if there are others.
    var hasAmbiguousRanges: Bool {
        permittedRanges.count > 1 && permittedRanges.contains(where: Self.hasBitsOutsideMask)
    }

    /// True for 10.0.0.5/8, whose mask 255.0.0.0 doesn't cover the 5. False for 10.0.0.0/8.
    private static func hasBitsOutsideMask(_ range: [UInt8]) -> Bool {
        let address = range.prefix(range.count / 2)
        let mask = range.suffix(range.count / 2)
        return zip(address, mask).contains { addressByte, maskByte in addressByte & ~maskByte != 0 }
    }

    /// Why Go might refuse a SAN that OpenSSL accepted. For email addresses and URIs, we don't imitate Go's matching
    /// rules, and refuse any that they could affect.
    func problem(with name: GeneralName) -> String? {
        switch name {
        case .dns(let bytes) where isWildcardOverExcludedName(bytes):
            "excludes a name that \(ByteSlice(bytes)) would cover"
        case .email where excludesEmail: "excludes some email addresses, so we don't support any in a SAN"
        case .uri where limitsURIs: "has name constraints for URIs, so we don't support any in a SAN"
        default: nil
        }
    }

    /// Suppose the CA excludes secret.example.com. OpenSSL accepts the SAN *.example.com because it's a different name,
    /// but a certificate with that wildcard would be valid for the excluded host.
    private func isWildcardOverExcludedName(_ host: [UInt8]) -> Bool {
        host.first == UInt8(ascii: "*") && excludedParents.contains(HostName(host).parent)
    }
}
