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
// But we refuse a file if any part of it is unreadable, since that part may be the list that revokes someone.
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
        let bytes = try PEMFile(path, expecting: contents).readBytes()
        defer { OpenSSLErrors.clear() }
        guard let lists = parse(der: bytes) ?? parse(pem: bytes) else {
            throw TLSError(
                .malformedFile,
                "\(path) is not \(contents) in PEM or DER format, or it is incomplete or has extra data. Replace it "
                    + "with a fresh copy from your CA")
        }
        return lists
    }

    /// Returns nil unless `bytes` consists of one or more whole lists and nothing else.
    private static func parse(der bytes: [UInt8]) -> [RevocationList]? {
        var lists: [RevocationList] = []
        var rest = bytes[...]
        repeat {
            // SAFETY: OpenSSL reads within the buffer, and moves `position` past the list. We own the returned list.
            let length: Int? = unsafe rest.withUnsafeBufferPointer { buffer in
                guard let start = buffer.baseAddress else { return nil }
                var position: UnsafePointer<UInt8>? = unsafe start
                guard let crl = unsafe d2i_X509_CRL(nil, &position, buffer.count) else { return nil }
                lists.append(unsafe RevocationList(owning: crl))
                return unsafe position.map { unsafe $0 - start }
            }
            guard let length else { return nil }
            rest = rest.dropFirst(length)
        } while !rest.isEmpty
        return lists
    }

    /// Returns nil unless every block in `bytes` holds lists. A block may be preceded by a description in plain text.
    private static func parse(pem bytes: [UInt8]) -> [RevocationList]? {
        let blocks = decodeBlocks(pem: bytes)

        // OpenSSL skips whatever lacks a proper BEGIN line, so check that this can't be the remains of a list. The file
        // must be text, the lines with dashes must all belong to the blocks, and the last of them must end the file.
        let whitespace = Array(" \t\r\n".utf8)
        guard bytes.allSatisfy({ $0 >= UInt8(ascii: " ") || whitespace.contains($0) }) else { return nil }
        let lines = bytes.split(separator: UInt8(ascii: "\n")).filter { !$0.allSatisfy(whitespace.contains) }
        guard lines.count(where: isBoundary) == 2 * blocks.count, lines.last.map(isBoundary) == true else { return nil }

        // A list that has lost both its BEGIN and its END line leaves base64 between the blocks.
        var isInBlock = false
        for line in lines {
            if isBoundary(line) { isInBlock.toggle() }
            if !isInBlock, isBase64(line) { return nil }
        }

        let parsed = blocks.compactMap(parse(der:))
        return parsed.count == blocks.count ? parsed.flatMap { $0 } : nil
    }

    /// Whether this is a BEGIN or END line, or what's left of one. A comment may have dashes too.
    private static func isBoundary(_ line: ArraySlice<UInt8>) -> Bool {
        line.first != UInt8(ascii: "#") && line.contains(UInt8(ascii: "-")) && line.firstRange(of: "-----".utf8) != nil
    }

    /// Whether this looks like a full line from inside a block, which has at least 64 characters.
    private static func isBase64(_ line: ArraySlice<UInt8>) -> Bool {
        let start = String(decoding: line.prefix(64), as: UTF8.self)
        return start.count(where: { $0.isASCII && ($0.isLetter || $0.isNumber || "+/".contains($0)) }) == 64
    }

    /// The bytes that each PEM block encodes, up to the first block that's corrupt.
    private static func decodeBlocks(pem bytes: [UInt8]) -> [[UInt8]] {
        // SAFETY: the stream reads within the buffer and is freed first. We own the three results of each read.
        unsafe bytes.withUnsafeBytes { buffer in
            guard let bio = unsafe BIO_new_mem_buf(buffer.baseAddress, Int32(clamping: buffer.count)) else { return [] }
            defer { unsafe BIO_free(bio) }
            var blocks: [[UInt8]] = []
            var label: UnsafeMutablePointer<CChar>?
            var headers: UnsafeMutablePointer<CChar>?
            var content: UnsafeMutablePointer<UInt8>?
            var length = 0
            while unsafe PEM_read_bio(bio, &label, &headers, &content, &length) == 1 {
                blocks.append(unsafe Array(UnsafeBufferPointer(start: content, count: length)))

                // SAFETY: we've copied the content, and none of these is used again.
                unsafe CRYPTO_free(label, nil, 0)
                unsafe CRYPTO_free(headers, nil, 0)
                unsafe CRYPTO_free(content, nil, 0)
            }
            return blocks
        }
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
