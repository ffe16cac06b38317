// RevocationList.swift: the certificates that a CA has withdrawn.
//
// A certificate revocation list (CRL) names its issuer and lists serial numbers. Serial numbers are only unique per
// issuer, but etcd ignores the issuer and refuses a peer if any certificate that it sent has a listed number. We do the
// same. On its own, that rule would let a peer hide a revoked intermediate CA by not sending it, if the CA is also in
// our trusted CA file. So we also check the chain, as far up as that file goes. There the issuer has to match:
//
//     certificate                           is revoked if
//     sent by the peer                      its serial number is listed
//     taken from our trusted CA file        its serial number is listed, and the list is from its issuer
//
// As in etcd, the list's own signature and expiry date aren't checked. We trust it because the operator installed it.
//
// READ NEXT  SelfSigned.swift

internal import COpenSSL

/// One CA's list of revoked certificates.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): owns an X509_CRL, which is only read after `init`.
@safe
final class RevocationList: @unchecked Sendable {
    private let crl: OpaquePointer
    private let serialNumbers: Set<String>

    /// SAFETY: takes ownership of the list. Its entries belong to it.
    private init(owning crl: OpaquePointer) {
        unsafe self.crl = crl
        let numbers = unsafe mapStack(X509_CRL_get_REVOKED(crl)) {
            unsafe Certificate.hex(X509_REVOKED_get0_serialNumber($0))
        }
        serialNumbers = Set(numbers)
    }

    deinit { unsafe X509_CRL_free(crl) }

    /// Reads every list in a PEM or DER file. An empty path means that there are none.
    static func load(_ path: String) throws(TLSError) -> [RevocationList] {
        guard !path.isEmpty else { return [] }
        let contents = "a certificate revocation list"
        let derFile = try PEMFile(path, expecting: contents)
        var lists: [RevocationList] = []
        // SAFETY: the file is open, and we own each returned list.
        while let crl = unsafe d2i_X509_CRL_bio(derFile.bio, nil) { lists.append(unsafe RevocationList(owning: crl)) }
        OpenSSLErrors.clear()
        guard lists.isEmpty else { return lists }

        let pemFile = try PEMFile(path, expecting: contents)
        // SAFETY: as above.
        while let crl = unsafe PEM_read_bio_X509_CRL(pemFile.bio, nil, nil, nil) {
            lists.append(unsafe RevocationList(owning: crl))
        }
        // Reading must have stopped at the end of the file, not at a corrupt or half-written list. OpenSSL also skips
        // whatever lacks a proper BEGIN line, so we look for a leftover END line, and for a byte that's in every DER
        // list but not in text.
        let isAtEnd = OpenSSLErrors.drain().isEndOfPEMFile
        let lines = try PEMFile(path, expecting: contents).readBytes().split(separator: UInt8(ascii: "\n"))
        let hasSkippedPEM = lines.count { $0.starts(with: "-----END X509 CRL".utf8) } != lists.count
        let hasSkippedDER = lines.contains { $0.contains(UInt8(V_ASN1_OBJECT)) }
        guard isAtEnd, !hasSkippedPEM, !hasSkippedDER, !lists.isEmpty else {
            throw TLSError(.malformedFile, "\(path) is not \(contents) in PEM or DER format, or it is incomplete")
        }
        return lists
    }

    /// The first revoked certificate among those that the peer `sent` and those in its verified `chain`.
    func firstRevoked(sent: [Certificate], chain: [Certificate]) -> Certificate? {
        sent.first(where: listsSerialNumber) ?? chain.first { listsSerialNumber(of: $0) && isFromIssuer(of: $0) }
    }

    private func listsSerialNumber(of certificate: Certificate) -> Bool {
        serialNumbers.contains(certificate.serialNumber)
    }

    private func isFromIssuer(of certificate: Certificate) -> Bool {
        // SAFETY: the names belong to their objects, and are only read.
        unsafe X509_NAME_cmp(X509_CRL_get_issuer(crl), X509_get_issuer_name(certificate.x509)) == 0
    }
}
