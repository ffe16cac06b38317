// Ciphers.swift: AES decryption for values that Kubernetes encrypted at rest. START HERE.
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
internal import CCiphers

package enum AES {
    /// Returns nil if a length or the padding is invalid. That usually catches a wrong key, but not always.
    package static func decryptCBC(_ data: ByteSlice, key: ByteSlice) -> ByteSlice? {
        guard data.count >= 32 else { return nil }
        return decrypt(data.dropFirst(16).array, mode: "CBC", key: key.array, start: data.prefix(16).array)
    }

    /// `associated` is not encrypted, but the tag covers it. Nil if the tag is wrong.
    package static func decryptGCM(_ data: ByteSlice, key: ByteSlice, associated: ByteSlice) -> ByteSlice? {
        guard data.count >= 28 else { return nil }
        let end = data.count - 16
        return decrypt(
            data[12..<end].array, mode: "GCM", key: key.array, start: data.prefix(12).array,
            proof: (data.dropFirst(end).array, associated.array))
    }

    private static func decrypt(
        _ input: [UInt8], mode: String, key: [UInt8], start: [UInt8], proof: (tag: [UInt8], associated: [UInt8])? = nil
    ) -> ByteSlice? {
        guard [16, 24, 32].contains(key.count), input.count < 1 << 30 else { return nil }
        // SAFETY: the context is freed only here. The key has the length that the cipher's name states, and the callers
        // pass a `start` of the length that the mode reads.
        guard let context = unsafe EVP_CIPHER_CTX_new() else { return nil }
        defer { unsafe EVP_CIPHER_CTX_free(context) }
        let name = "AES-\(key.count * 8)-\(mode)"
        guard unsafe EVP_DecryptInit_ex(context, EVP_get_cipherbyname(name), nil, key, start) == 1 else { return nil }
        var (length, lastLength): (Int32, Int32) = (0, 0)
        if var (tag, associated) = proof {
            // SAFETY: OpenSSL reads as many bytes as each array has.
            guard unsafe EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, Int32(tag.count), &tag) == 1,
                unsafe EVP_DecryptUpdate(context, nil, &length, &associated, Int32(associated.count)) == 1
            else { return nil }
        }
        // SAFETY: OpenSSL writes at most one block more than it reads, and at most one block at the end.
        var output = [UInt8](repeating: 0, count: input.count + 16)
        var last = [UInt8](repeating: 0, count: 16)
        guard unsafe EVP_DecryptUpdate(context, &output, &length, input, Int32(input.count)) == 1,
            unsafe EVP_DecryptFinal_ex(context, &last, &lastLength) == 1
        else { return nil }
        return ByteSlice(Array(output.prefix(Int(length)) + last.prefix(Int(lastLength))))
    }
}
