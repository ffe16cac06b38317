// ChainRules.swift: what Go requires of certificates beyond OpenSSL's checks.
//
// A peer proves who it is with a chain of certificates, each signed by the next certificate authority (CA) above it:
//
//     chain[2]   root CA           in our trusted CA file
//                   | signs
//     chain[1]   intermediate CA   sent by the peer; there can be several, or none
//                   | signs
//     chain[0]   leaf              the peer's own certificate
//
// etcd and most of its clients are written in Go, whose crypto/x509 knows fewer algorithms than OpenSSL and forgives
// fewer mistakes. A certificate that only OpenSSL accepts would work here, and then fail on a Go member or client. The
// rules in this directory narrow the gap, and a first-time reader can skip them. They can only refuse. Where Go's exact
// rule is intricate and rarely matters, ours is simpler and stricter (Tutorials/reference/differences.md). The rules
// use these terms:
//
//     subject, issuer   the names of a certificate's owner, and of the CA that signed it
//     self-issued       has the same subject and issuer, like a root or a CA that has replaced its own key
//     extension         an optional field, such as the subject alternative names (SANs): the owner's hosts and IPs
//     OID               object identifier: numbers such as 2.5.29.17 that name an extension, algorithm or policy
//     NID               OpenSSL's own integer for an OID that it knows
//     DER               the binary encoding of certificates: a tree of tagged values (DER.swift)
//
// SHOWN BY  Tests/Processes/Server/test_certificate_verdicts.py
// READ NEXT  KeyRules.swift

import Bytes

/// Each function returns the first reason to refuse, or nil.
///
/// These checks run before the peer has proved that it owns its certificate, so any stranger can trigger them and they
/// must be cheap. A peer can only send ten certificates, but each may hold thousands of names or extensions, so the
/// work must never be quadratic in those.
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
        // The keys that the peer sent have been checked already. That leaves those from our own CA file
        // (KeyRules.swift).
        let unsent = chain.filter { !sent.contains($0) }
        if let problem = problem(withKeysOf: unsent) { return problem }

        // Go must be able to parse every certificate (FormatRules.swift).
        for certificate in sent + unsent {
            if let problem = certificate.formatProblem { return "\(certificate.commonName) \(problem)" }
        }

        // Walk up from the leaf's issuer. Each CA must be allowed to sign the certificates below it
        // (SigningRules.swift), and to vouch for the names in them (NameConstraints.swift).
        for position in chain.indices.dropFirst() {
            let authority = chain[position]
            let below = Array(chain[..<position])
            let problem = authority.signingProblem(below) ?? authority.nameConstraintProblem(below)
            if let problem { return "its CA \(authority.commonName) \(problem)" }
        }

        // Finally, a certificate can name the rules it was issued under, called policies. A chain can require that all
        // its certificates below the trusted one have a policy in common (PolicyRules.swift).
        return policyProblem(chain.dropLast())
    }
}
