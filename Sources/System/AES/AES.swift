// AES.swift: AES decryption for values that Kubernetes encrypted at rest. START HERE.
//
// Kubernetes can encrypt values such as Secrets before storing them in etcd. This module wraps OpenSSL so that etcdutl
// can decrypt them, given the key (EncryptionKeys.swift). It supports two AES modes:
//
//     CBC    | random initialization vector (IV), 16 bytes | ciphertext, including padding |
//     GCM    | nonce, 12 bytes                             | ciphertext   | tag, 16 bytes  |
//
// GCM is authenticated: its tag verifies that the key is right and the data hasn't been modified. CBC isn't. With the
// wrong key, the padding still looks valid about one time in 256, so the caller must validate the plaintext.

package import Bytes
internal import CAES

package enum AES {
    private static let blockBytes = 16
    private static let nonceBytes = 12
    private static let tagBytes = 16
    /// The key lengths for AES-128, AES-192 and AES-256.
    private static let keySizes = [16, 24, 32]
    /// Keeps lengths well within the 32-bit integers that OpenSSL takes.
    private static let inputLimit = 1 << 30

    /// What GCM needs to verify a ciphertext.
    private struct Authentication {
        let tag: [UInt8]
        let associatedData: [UInt8]
    }

    /// Returns nil if a length or the padding is invalid. That usually catches a wrong key, but not always.
    package static func decryptCBC(_ data: ByteSlice, key: ByteSlice) -> ByteSlice? {
        // The IV is one block, and padding makes the ciphertext at least one more.
        guard data.count >= 2 * blockBytes else { return nil }
        return decrypt(data.dropFirst(blockBytes).array, mode: "CBC", key: key.array, iv: data.prefix(blockBytes).array)
    }

    /// `associated` is not encrypted, but the tag covers it. Nil if the tag is wrong.
    package static func decryptGCM(_ data: ByteSlice, key: ByteSlice, associated: ByteSlice) -> ByteSlice? {
        guard data.count >= nonceBytes + tagBytes else { return nil }
        let tagStart = data.count - tagBytes
        return decrypt(
            data[nonceBytes..<tagStart].array, mode: "GCM", key: key.array, iv: data.prefix(nonceBytes).array,
            authentication: Authentication(tag: data.dropFirst(tagStart).array, associatedData: associated.array))
    }

    /// Decrypts `input` in the given mode, "CBC" or "GCM". Returns nil on any failure. OpenSSL's calls return 1 on
    /// success.
    private static func decrypt(
        _ input: [UInt8], mode: String, key: [UInt8], iv: [UInt8], authentication: Authentication? = nil
    ) -> ByteSlice? {
        guard keySizes.contains(key.count), input.count < inputLimit else { return nil }
        // SAFETY: the context is freed only here. The key has the length that the cipher's name states, and the callers
        // pass an `iv` of the length that the mode reads.
        guard let context = unsafe EVP_CIPHER_CTX_new() else { return nil }
        defer { unsafe EVP_CIPHER_CTX_free(context) }
        let name = "AES-\(key.count * 8)-\(mode)"
        guard unsafe EVP_DecryptInit_ex(context, EVP_get_cipherbyname(name), nil, key, iv) == 1 else { return nil }

        // For GCM, supply the expected tag and the associated data before the ciphertext.
        var length: Int32 = 0
        if let authentication {
            var tag = authentication.tag
            var associated = authentication.associatedData
            // SAFETY: OpenSSL reads as many bytes as each array has.
            guard unsafe EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, Int32(tag.count), &tag) == 1,
                unsafe EVP_DecryptUpdate(context, nil, &length, &associated, Int32(associated.count)) == 1
            else { return nil }
        }

        // Decrypt. The final call checks the padding or the tag.
        // SAFETY: OpenSSL writes at most one block more than it reads, and at most one block at the end.
        var output = [UInt8](repeating: 0, count: input.count + blockBytes)
        var finalBlock = [UInt8](repeating: 0, count: blockBytes)
        var finalLength: Int32 = 0
        guard unsafe EVP_DecryptUpdate(context, &output, &length, input, Int32(input.count)) == 1,
            unsafe EVP_DecryptFinal_ex(context, &finalBlock, &finalLength) == 1
        else { return nil }
        return ByteSlice(Array(output.prefix(Int(length)) + finalBlock.prefix(Int(finalLength))))
    }
}
