// Digests.swift: cryptographic hashes and random bytes.
//
// The checksums in Bytes/Checksum.swift detect accidental corruption. Cryptographic hashes also detect tampering:
//
//     SHA-1               IDs of members and clusters, as in etcd; not used for security
//     SHA-256             the checksum at the end of a saved snapshot, and signatures
//     SHA-384, SHA-512    signatures
//
// READ NEXT  Signatures.swift

package import Bytes
internal import COpenSSL

/// A cryptographic hash function.
package enum Digest: Hashable, Sendable {
    case sha1
    case sha256
    case sha384
    case sha512

    /// Hashes `bytes` in one call.
    package func of(_ bytes: ByteView) -> ByteSlice {
        var running = RunningDigest(self)
        running.update(bytes)
        return running.finish()
    }

    /// OpenSSL's implementation of this hash function.
    var method: OpaquePointer? {
        // SAFETY: these are constants of the library.
        switch self {
        case .sha1: unsafe EVP_sha1()
        case .sha256: unsafe EVP_sha256()
        case .sha384: unsafe EVP_sha384()
        case .sha512: unsafe EVP_sha512()
        }
    }
}

/// Computes a hash of data that arrives in parts.
///
/// SAFETY (`@safe`): this value is the only owner of the context.
@safe
package struct RunningDigest: ~Copyable {
    private let context: OpaquePointer

    package init(_ digest: Digest) {
        guard let context = unsafe EVP_MD_CTX_new() else { preconditionFailure("OpenSSL has no memory for a digest") }
        unsafe self.context = context
        let status = unsafe EVP_DigestInit_ex(context, digest.method, nil)
        precondition(status == 1, "OpenSSL does not know this digest")
    }

    deinit { unsafe EVP_MD_CTX_free(context) }

    package mutating func update(_ bytes: ByteView) {
        // SAFETY: OpenSSL reads only the view.
        unsafe bytes.withUnsafeBytes { _ = unsafe EVP_DigestUpdate(context, $0.baseAddress, $0.count) }
    }

    /// The hash of all bytes so far.
    package consuming func finish() -> ByteSlice {
        var bytes = [UInt8](repeating: 0, count: Int(EVP_MAX_MD_SIZE))
        var length: UInt32 = 0
        // SAFETY: no hash is longer than EVP_MAX_MD_SIZE.
        let result = unsafe EVP_DigestFinal_ex(context, &bytes, &length)
        precondition(result == 1, "OpenSSL could not compute a digest")
        return ByteSlice(Array(bytes.prefix(Int(length))))
    }
}

/// Random bytes that cannot be predicted, for keys, tokens and salts.
package enum Randomness {
    /// Uses OpenSSL's generator, which is seeded by the operating system.
    package static func bytes(_ count: Int) -> ByteSlice {
        var bytes = [UInt8](repeating: 0, count: count)
        // SAFETY: OpenSSL writes `count` bytes.
        let result = unsafe RAND_bytes(&bytes, Int32(count))
        precondition(result == 1, "the operating system provides no random bytes, so no secret can be created")
        return ByteSlice(bytes)
    }

    /// Returns 64 random bits.
    package static func number() -> UInt64 {
        let bytes = bytes(8)
        return withExtendedLifetime(bytes) { bytes.view.bigEndian(at: 0) }
    }
}
