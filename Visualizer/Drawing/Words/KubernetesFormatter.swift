// KubernetesFormatter.swift: a readable label for a value that Kubernetes stored in etcd.
//
// Kubernetes stores most objects as protobuf, sometimes encrypted, so printing the bytes doesn't help anyone. A trace
// only records the first few bytes of each value, but those are enough to tell the object's kind or how it's encrypted.
// The object's name is already in the key.
//
//     k8s\0 0A 15 0A 07 apps/v1 12 0A Deployment ...       Deployment
//     k8s:enc:aescbc:v1:key1: ...                          aescbc, key key1
//
// Showing what changed inside an object takes whole values, which have to come from a snapshot or a running cluster.
//
// READ NEXT  KeyNames.swift

package import Bytes

package enum KubernetesFormatter {
    /// The protobuf tags of the two fields that give an object's type.
    private static let apiVersionTag: UInt8 = 0x0A
    private static let kindTag: UInt8 = 0x12
    /// Each field starts with a tag byte and a length, which fits in one byte for strings as short as these.
    private static let fieldHeaderSize = 2
    /// The API version field follows the four magic bytes and the header of the message that encloses it.
    private static let apiVersionFieldOffset = 6

    /// Labels a value, given its first bytes. Returns nil if it isn't in one of Kubernetes' binary formats. The label
    /// ends in an ellipsis if the bytes ran out.
    package static func value(_ firstBytes: ByteSlice) -> String? {
        let bytes = firstBytes.array
        if bytes.starts(with: "k8s:enc:".utf8) { return encryptionLabel(bytes) }
        if bytes.starts(with: "k8s\0\u{0A}".utf8) { return objectKind(bytes) }
        return nil
    }

    /// Parses "k8s:enc:PROVIDER:VERSION:KEY:CIPHERTEXT".
    private static func encryptionLabel(_ bytes: [UInt8]) -> String? {
        let headerFields = 5
        let fields = bytes.split(
            separator: UInt8(ascii: ":"), maxSplits: headerFields, omittingEmptySubsequences: false)
        guard fields.count >= headerFields else { return nil }

        let provider = printable(fields[2])
        let keyName = printable(fields[4])
        let mayBeTruncated = fields.count == headerFields
        return "\(provider), key \(keyName)" + (mayBeTruncated ? "…" : "")
    }

    /// Skips the API version, such as "apps/v1", and returns the kind that follows it.
    private static func objectKind(_ bytes: [UInt8]) -> String? {
        let versionStart = apiVersionFieldOffset + fieldHeaderSize
        guard versionStart < bytes.count, bytes[apiVersionFieldOffset] == apiVersionTag else { return nil }
        let versionLength = Int(bytes[apiVersionFieldOffset + 1])

        // A long API version can push the kind past the bytes we have. Then the version is the best we can show.
        let kindFieldOffset = versionStart + versionLength
        let kindStart = kindFieldOffset + fieldHeaderSize
        guard kindStart < bytes.count else { return printable(bytes[versionStart...].prefix(versionLength)) + "…" }

        guard bytes[kindFieldOffset] == kindTag else { return nil }
        let kindLength = Int(bytes[kindFieldOffset + 1])
        let kind = bytes[kindStart...].prefix(kindLength)
        return printable(kind) + (kind.count < kindLength ? "…" : "")
    }

    private static func printable(_ bytes: ArraySlice<UInt8>) -> String {
        Typography.printable(ByteSlice(Array(bytes)), limit: .max)
    }
}
