// PeerVerification.swift: decides whether to accept the other side's certificate.
//
// Our members share clusters and CAs with Go etcd, so we should accept the certificates that it accepts, and never one
// that it refuses. OpenSSL's defaults differ from Go's in both directions, so the work is divided:
//
//     1. limits       the peer sent few certificates, with keys that Go knows             KeyRules.swift
//     2. chain        the signatures lead to a trusted certificate, and none has expired  OpenSSL
//     3. Go's rules   the format is valid, the CAs may sign, this use is allowed          ChainRules.swift
//     4. host         a server's certificate is valid for the host that we dialed         HostName.swift
//     5. revocation   no certificate is revoked                                           RevocationList.swift
//     6. allow lists  the common name or a host name is among the allowed ones
//     7. address      a member connects from an address in its certificate                CertificateAddress.swift
//
// Each step can only refuse, and we never override an error from OpenSSL. All of this happens during the handshake, so
// a refused peer receives an alert and no plaintext (TLS-T3).
//
// SHOWN BY  Tests/Processes/Server/test_certificate_verdicts.py, which compares our verdicts with Go etcd's
// READ NEXT  ChainRules.swift

import Bytes
internal import COpenSSL

/// The checks that one connection applies to its peer.
struct PeerVerification {
    /// Why the peer was refused.
    struct Refusal: Error {
        let error: TLSError
        /// An X509_V_ERR code, from which OpenSSL picks the alert for the peer. The default gives `bad certificate`.
        var code = X509_V_ERR_CERT_REJECTED
    }

    /// Real chains have two or three certificates. The limit bounds the signatures that a stranger can make us check.
    private static let maxSentCertificates = 10

    /// Our own side of the connection.
    let side: TLSContext.Side
    let rules: TLSPolicy
    /// For a client, the name or address that the server's certificate must be valid for.
    let host: String
    /// The contents of the trusted CA file. OpenSSL has its own copy for step 2.
    let authorities: [Certificate]
    /// Returns the lists as they are now. A revoked client may have connected earlier and delayed its handshake.
    let revocationLists: () -> Result<[RevocationList], TLSError>
    /// Returns a further reason to refuse the peer's certificate, or nil.
    let problem: @Sendable (Certificate) -> String?

    /// Makes OpenSSL build chains the way Go does.
    ///
    /// SAFETY: `context` must be a new SSL_CTX. It owns its parameters and its store.
    @unsafe
    static func configure(_ context: OpaquePointer) -> Bool {
        // Any certificate in the trusted CA file can end a chain, even an intermediate CA or the peer's own. By
        // default, only a self-signed one can.
        let parameters = unsafe SSL_CTX_get0_param(context)
        guard unsafe X509_VERIFY_PARAM_set_flags(parameters, UInt(X509_V_FLAG_PARTIAL_CHAIN)) == 1 else { return false }

        // OpenSSL picks an issuer by its name and identifiers, and gives up if the signature then turns out not to
        // match. That fails for a renewed CA, or for two CAs with one name. So we pick by signature, and skip expired
        // copies of a CA. OpenSSL still verifies every signature and date in the finished chain.
        // SAFETY: OpenSSL passes two certificates that exist during the call.
        unsafe X509_STORE_set_check_issued(SSL_CTX_get_cert_store(context)) { _, subject, issuer in
            guard let subject = unsafe subject, let issuer = unsafe issuer else { return 0 }
            let candidate = unsafe Certificate(retaining: issuer)
            return unsafe candidate.isCurrent && Certificate(retaining: subject).isSigned(by: candidate) ? 1 : 0
        }

        // OpenSSL's purpose check also looks at extensions that Go ignores. Step 3 replaces it.
        return unsafe SSL_CTX_set_purpose(context, X509_PURPOSE_ANY) == 1
    }

    /// Runs the steps in the file header, and throws at the first one that fails.
    ///
    /// SAFETY: `store` must be the X509_STORE_CTX of a handshake in progress. It owns the lists of certificates.
    @unsafe
    func verify(_ store: OpaquePointer) throws(Refusal) {
        // The peer's own certificate comes first in both lists.
        let sent = unsafe mapStack(X509_STORE_CTX_get0_untrusted(store)) { unsafe Certificate(retaining: $0) }
        guard let peer = sent.first, sent.count <= Self.maxSentCertificates else {
            throw refusal("it came in a chain of \(sent.count), and the limit is \(Self.maxSentCertificates)")
        }
        if let problem = ChainRules.problem(withKeysOf: sent) { throw refusal(problem) }

        // A certificate that is itself in the trusted CA file is a whole chain. OpenSSL would still add the issuers
        // that were sent with it, which anyone could have made up.
        // SAFETY: see above. The connection owns the list that we take away.
        let isPinned = authorities.contains(peer)
        if isPinned { unsafe X509_STORE_CTX_set0_untrusted(store, nil) }
        let isVerified = unsafe X509_verify_cert(store) == 1
        let built = unsafe mapStack(X509_STORE_CTX_get0_chain(store)) { unsafe Certificate(retaining: $0) }
        let chain = isPinned ? [peer] : built
        guard isVerified else {
            throw chainRefusal(unsafe X509_STORE_CTX_get_error(store), top: chain.last ?? peer, sent: sent)
        }

        if let problem = ChainRules.problem(withChain: chain, sent: sent) { throw refusal(problem) }
        guard chain.allSatisfy({ $0.mayBeUsed(by: side == .server ? .client : .server) }) else {
            throw refusal(
                "its extended key usage, or its CA's, does not allow this use (servers need serverAuth, clients "
                    + "clientAuth)", code: X509_V_ERR_INVALID_PURPOSE)
        }
        if side == .client, !peer.isValid(forHost: host) { throw hostRefusal(peer) }
        try checkRevocation(of: peer, sent: sent, chain: chain)
        try checkAllowLists(peer)
        if let problem = problem(peer) { throw Refusal(because: problem) }
    }

    private func checkRevocation(of peer: Certificate, sent: [Certificate], chain: [Certificate]) throws(Refusal) {
        switch revocationLists() {
        case .failure(let error):
            // The list that we can't read may be the one that revokes this peer.
            throw Refusal(because: "no certificate is accepted until the revocation list can be loaded: \(error)")
        case .success(let lists):
            guard !lists.isEmpty else { return }
            let chain = extendedThroughAuthorities(chain)
            for list in lists {
                guard let revoked = list.firstRevoked(sent: sent, chain: chain) else { continue }
                throw Refusal(
                    because: "certificate serial \(revoked.serialNumber) revoked (in the chain of \(peer.summary))")
            }
        }
    }

    /// A verified chain stops at the first trusted certificate, but the CA file may also hold a revoked CA above that
    /// one. This adds those CAs, each at most once.
    private func extendedThroughAuthorities(_ verified: [Certificate]) -> [Certificate] {
        var chain = verified
        while let top = chain.last {
            let issuers = authorities.filter(top.isSigned(by:))
            guard let issuer = issuers.first(where: \.isCurrent) ?? issuers.first, !chain.contains(issuer) else {
                break
            }
            chain.append(issuer)
        }
        return chain
    }

    private func checkAllowLists(_ peer: Certificate) throws(Refusal) {
        // This is etcd's message. It says "client" even for a server's certificate.
        let failed = "client certificate authentication failed"
        if !rules.allowedCommonNames.isEmpty, !rules.allowedCommonNames.exact.contains(peer.commonName) {
            throw Refusal(
                because: "\(failed): the common name of \(peer.summary) is not one of \(rules.allowedCommonNames)")
        }
        if !rules.allowedHostNames.isEmpty, !rules.allowedHostNames.contains(where: peer.isValid(forHost:)) {
            throw Refusal(
                because: "\(failed): \(peer.summary) is not valid for any of the hosts \(rules.allowedHostNames)")
        }
    }

    // MARK: Explaining a refusal

    /// Explains why OpenSSL rejected a chain. `top` is the last certificate that it could add to it.
    private func chainRefusal(_ code: Int32, top: Certificate, sent: [Certificate]) -> Refusal {
        switch code {
        case X509_V_ERR_CERT_HAS_EXPIRED:
            refusal("it is expired, or this machine's clock is ahead", code: code)
        case X509_V_ERR_CERT_NOT_YET_VALID:
            refusal("it is not valid yet, or this machine's clock is behind", code: code)
        case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT where isMistakenForRoot(top),
            X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN where isMistakenForRoot(top):
            refusal("it has the same subject as its CA, so OpenSSL takes it for a root: change its subject", code: code)
        case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN,
            X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
            untrustedRefusal(code, top: top, sent: sent)
        case X509_V_ERR_EE_KEY_TOO_SMALL, X509_V_ERR_CA_KEY_TOO_SMALL:
            refusal("its key, or its CA's, is too short for OpenSSL: use RSA with at least 2048 bits", code: code)
        default:
            refusal("it does not pass OpenSSL's checks", code: code)
        }
    }

    /// Whether a certificate that OpenSSL calls self-signed has an issuer after all.
    private func isMistakenForRoot(_ top: Certificate) -> Bool {
        !top.isSigned(by: top) || authorities.contains(where: top.isSigned(by:))
    }

    /// Explains why a chain ends at `top`, without reaching a trusted certificate.
    private func untrustedRefusal(_ code: Int32, top: Certificate, sent: [Certificate]) -> Refusal {
        if let skipped = (authorities + sent.dropFirst()).first(where: { !$0.isCurrent && top.isSigned(by: $0) }) {
            return refusal(
                "its CA \(skipped.commonName) is expired or not valid yet, or this machine's clock is wrong",
                code: X509_V_ERR_CERT_HAS_EXPIRED)
        }
        var reason = "no CA in the trusted CA file signed it"
        if authorities.contains(where: { $0.subject == top.issuer }) {
            reason += ", although one has the right name: its key is different"
        }
        return refusal(reason, code: code, kind: .untrustedIssuer)
    }

    /// Explains how to fix a certificate that isn't valid for `host`.
    private func hostRefusal(_ peer: Certificate) -> Refusal {
        let code = IPAddress(host) == nil ? X509_V_ERR_HOSTNAME_MISMATCH : X509_V_ERR_IP_ADDRESS_MISMATCH
        let names = peer.alternativeNames.joined(separator: ", ")
        guard !names.isEmpty else {
            return refusal(
                "it has no subject alternative name (SAN), and its common name \(peer.commonName) is not used for this "
                    + "check: reissue it with \(host) in its SAN", code: code)
        }
        return refusal(
            "it is not valid for that name: add the name or address to its SAN (it has \(names))", code: code)
    }

    /// Says whose certificate is refused and why. OpenSSL's words for `code` follow, because people search for them.
    private func refusal(
        _ reason: String, code: Int32 = X509_V_ERR_CERT_REJECTED, kind: TLSError.Kind = .refusedPeer
    ) -> Refusal {
        let subject = side == .server ? "the client's certificate" : "the certificate of \(host)"
        // SAFETY: the returned string is a constant of the library.
        let openSSLText = unsafe String(cString: X509_verify_cert_error_string(Int(code)))
        return Refusal(
            error: TLSError(kind, "TLS handshake: \(subject) is rejected: \(reason) (\(openSSLText))"), code: code)
    }
}

extension PeerVerification.Refusal {
    /// A refusal that comes from our configuration rather than from a flaw in the certificate.
    fileprivate init(because reason: String) { self.init(error: TLSError(.refusedPeer, "TLS handshake: \(reason)")) }
}

extension Certificate {
    fileprivate var summary: String { "certificate \(commonName) (SAN \(alternativeNames.joined(separator: ", ")))" }
}
