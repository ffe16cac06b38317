// ExactText.swift: comparing names byte for byte.
//
// Swift compares strings by Unicode equivalence, so different bytes can be equal strings and the same dictionary key:
//
//     "Kate"    4B 61 74 65
//     "Kate"    E2 84 AA 61 74 65      begins with the Kelvin sign, U+212A
//
// To etcd and to a certificate authority, these are two users. If we confused them, one would get the other's
// permissions. Swift also sorts such strings differently from Go, which matters because etcd hashes sorted URLs.
//
// So we store user, role and certificate names as a ByteSlice, which the compiler won't let you compare with a String.
// Member names and URLs remain strings, and we compare their `exact` bytes.
//
// READ NEXT  Checksum.swift.
// SHOWN BY   Tests/Processes/API/test_similar_names.py. ArchitectureTests looks for comparisons that lack `exact`.

extension StringProtocol {
    /// The string's UTF-8 bytes, for comparing, sorting and dictionary keys.
    public var exact: ByteSlice { ByteSlice([UInt8](utf8)) }
}

extension [String] {
    public var exact: [ByteSlice] { map(\.exact) }

    /// Sorts by bytes, like Go's `sort.Strings`.
    public func sortedExactly() -> [String] { sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) } }
}
