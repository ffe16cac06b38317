// Bcrypt.swift: hashing passwords with bcrypt.
//
// etcd stores password hashes instead of the passwords themselves. An attacker who steals the hashes can still try
// common passwords one by one, so the hash function is deliberately slow. bcrypt's cost is adjustable: cost c means 2^c
// rounds. At etcd's default of 10 a hash takes about 50 ms, which limits an attacker to about 20 guesses per second per
// core instead of many millions. This module wraps libxcrypt's implementation. A stored hash looks like this:
//
//     $2a$10$N9qo8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy
//      |   | +--------------------++-----------------------------+
//      |   cost   salt, 16 bytes            hash, 23 bytes
//      version: 2a as written by Go; 2b and 2y are the same function
//
// Never hash a password on an event loop, where it would stall every client. Use `EventLoop.offload` to run it on
// another thread.
//
// RULES    Bcrypt-Y1  The caller provides the salt. This module doesn't generate random numbers.
//          Bcrypt-Y2  Hashes are compared in constant time, so timing doesn't reveal where they differ.

package import Bytes
internal import CBcrypt

/// The bcrypt function of the system library libxcrypt.
package enum Bcrypt {
    /// The lowest cost that etcd accepts.
    package static let minimumCost = 4
    /// The highest cost that etcd accepts.
    package static let maximumCost = 31
    /// etcd's default.
    package static let defaultCost = 10
    private static let saltBytes = 16
    /// The length of the text shown above, including the version, cost and salt.
    private static let storedHashBytes = 60

    /// The hash of a password in the format shown above. `salt` must be 16 random bytes (Bcrypt-Y1). Returns nil if the
    /// cost or the salt is invalid, or if the password contains a zero byte, which C strings cannot represent.
    package static func hash(_ password: ByteView, cost: Int, salt: ByteView) -> String? {
        guard (minimumCost...maximumCost).contains(cost), salt.count == saltBytes else { return nil }

        // Build the "setting", libxcrypt's term for the version, cost and salt that a hash starts with.
        var setting = [CChar](repeating: 0, count: 64)
        // SAFETY: libxcrypt reads 16 bytes of salt, and writes a C string of at most 64 bytes.
        let succeeded = unsafe salt.withUnsafeBytes { salt in
            unsafe crypt_gensalt_rn(
                "$2a$", UInt(cost), salt.bindMemory(to: CChar.self).baseAddress, Int32(salt.count), &setting, 64) != nil
        }
        let text = String(decoding: setting.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        return succeeded ? crypt(password, setting: text) : nil
    }

    /// Whether `stored` is the hash of `password`.
    package static func matches(_ password: ByteView, stored: String) -> Bool {
        guard cost(of: stored) != nil, let computed = crypt(password, setting: stored) else { return false }
        let computedBytes = Array(computed.utf8)
        let storedBytes = Array(stored.utf8)
        guard computedBytes.count == storedBytes.count else { return false }

        // Look at every byte instead of stopping at the first difference (Bcrypt-Y2).
        var difference: UInt8 = 0
        for (computedByte, storedByte) in zip(computedBytes, storedBytes) { difference |= computedByte ^ storedByte }
        return difference == 0
    }

    /// The cost that a hash was made with, or nil if `stored` isn't a bcrypt hash.
    package static func cost(of stored: String) -> Int? {
        let bytes = Array(stored.utf8)
        guard bytes.count == storedHashBytes, stored.hasPrefix("$2") else { return nil }

        // The cost is the two digits between the dollar signs in a prefix like "$2a$10$".
        guard bytes[3] == UInt8(ascii: "$"), bytes[6] == UInt8(ascii: "$") else { return nil }
        let digits = String(decoding: bytes[4..<6], as: UTF8.self)
        guard let cost = Int(digits), (minimumCost...maximumCost).contains(cost) else { return nil }
        return cost
    }

    /// Hashes a password with the version, cost and salt at the start of `setting`, which may be a whole stored hash.
    private static func crypt(_ password: ByteView, setting: String) -> String? {
        // bcrypt only uses the first 72 bytes. Truncate here, because libxcrypt rejects passwords of 512 bytes or more.
        let password = password.prefix(min(password.count, 72))
        // A C string ends at its first zero byte, so passwords that differ only after a zero would have the same hash.
        guard password.firstIndex(of: 0) == nil else { return nil }
        let phrase = password.array.map { CChar(bitPattern: $0) } + [0]
        // crypt_r needs 32 KiB of working memory, which is too much for a small stack.
        let scratch = UnsafeMutablePointer<crypt_data>.allocate(capacity: 1)
        defer { unsafe scratch.deallocate() }
        unsafe scratch.initialize(to: crypt_data())
        // SAFETY: both strings are terminated by a zero. The result is in `scratch` and is copied before that is freed.
        guard let result = unsafe crypt_r(phrase, setting, scratch) else { return nil }
        let text = unsafe String(cString: result)
        // libxcrypt can also report failure by returning a string that isn't a hash, such as "*0".
        return text.hasPrefix("$2") ? text : nil
    }
}
