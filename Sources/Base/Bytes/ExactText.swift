// ExactText.swift: names are equal only if their bytes are.
//
// Swift compares strings as a reader would. Two texts that look the same are equal, also as keys of a dictionary:
//
//     "Kate"    4B 61 74 65
//     "Kate"    E2 84 AA 61 74 65      begins with the Kelvin sign, U+212A
//
// For etcd and for a certificate authority, these are two users. If we took them for one, the second would get the
// rights of the first. Swift also sorts such texts in another order than etcd, which hashes sorted URLs.
//
// A name of a user, a role or a certificate is therefore a ByteSlice, which the compiler does not let you compare with
// a String. Names of members and URLs stay text, and are compared by their `exact` bytes.
//
// READ NEXT  Checksum.swift.
// SHOWN BY   Tests/Processes/API/test_similar_names.py. ArchitectureTests looks for comparisons that lack `exact`.

extension StringProtocol {
    /// The UTF-8 of the text. Use it to compare, to sort, and as the key of a dictionary.
    public var exact: ByteSlice { ByteSlice([UInt8](utf8)) }
}

extension [String] {
    public var exact: [ByteSlice] { map(\.exact) }

    /// In the order of Go's `sort.Strings`.
    public func sortedExactly() -> [String] { sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) } }
}
