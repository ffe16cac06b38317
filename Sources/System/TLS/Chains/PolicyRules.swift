// PolicyRules.swift: chains that require all their certificates to share a policy.
//
// A policy is an OID that stands for the rules under which a certificate was issued, such as "we checked the owner's
// passport". Three extensions deal with policies:
//
//     certificate policies   the policies that this certificate was issued under; anyPolicy is a wildcard
//     policy mappings        pairs of policies: "my policy A is called B in the certificates below me"
//     policy constraints     can include requireExplicitPolicy: some policy has to hold all the way down the chain
//
// If a policy is required, Go follows the wildcards and mappings to find one (RFC 5280, section 6.1). Our rule is
// simpler and stricter. Every certificate has to list the same policy, and no mapping may mention it:
//
//     intermediate CA    leaf    verdict
//     A, B               B       accepted, because both list B
//     A                  B       refused
//     anyPolicy          B       refused, although Go accepts it
//     A, mapped to B     B       refused, although Go accepts it
//
// READ NEXT  GeneralName.swift

internal import COpenSSL

/// The fields that the policy constraints extension can have, by their DER tag.
enum PolicyConstraint: UInt8 {
    case requireExplicitPolicy = 0x80
    case inhibitPolicyMapping = 0x81
}

extension ChainRules {
    /// The OID 2.5.29.32.0. DER packs the first two numbers into one byte.
    private static let anyPolicy = DER(tag: DER.identifierTag, content: [0x55, 0x1d, 0x20, 0])

    /// Checks the policies of a chain that starts with the leaf and leaves out the trusted certificate.
    static func policyProblem(_ chain: [Certificate]) -> String? {
        // RFC 5280 forbids mapping to or from the wildcard, whether or not a policy is required.
        let mapped = Set(chain.flatMap(\.mappedPolicies))
        if mapped.contains(anyPolicy) { return "its chain has a policy mapping for anyPolicy" }

        // Most chains stop here, since policies don't matter unless a certificate requires one.
        guard chain.contains(where: \.requiresPolicy) else { return nil }

        // Start with the leaf's policies, and keep those that every CA lists too.
        var shared = Set(chain[0].policies).subtracting(mapped).subtracting([anyPolicy])
        for authority in chain.dropFirst() { shared.formIntersection(authority.policies) }
        return shared.isEmpty ? "its chain requires a policy (requireExplicitPolicy), but shares no unmapped one" : nil
    }
}

extension Certificate {
    /// The OIDs of the policies that this certificate lists. Each entry starts with one, and may add notes for people.
    var policies: [DER] {
        items(in: NID_certificate_policies).map { entry in entry.children.first ?? entry }
    }

    /// The OIDs on both sides of every mapping.
    fileprivate var mappedPolicies: [DER] { items(in: NID_policy_mappings).flatMap(\.children) }

    fileprivate var requiresPolicy: Bool {
        items(in: NID_policy_constraints).contains { PolicyConstraint(rawValue: $0.tag) == .requireExplicitPolicy }
    }
}
