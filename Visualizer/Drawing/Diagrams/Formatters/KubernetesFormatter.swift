// KubernetesFormatter.swift: what the first bytes of a value tell about an object of Kubernetes.
//
// A trace has only the beginning of each value. That is enough for the kind, and the key has the name:
//
//     k8s\0 0A 15 0A 07 apps/v1 12 0A Deployment ...       Deployment
//     k8s:enc:aescbc:v1:key1: ...                          aescbc, key key1
//
// To see what has changed, a diagram needs whole values, from a snapshot or an endpoint.
//
// READ NEXT  KeyNames.swift

package import Bytes

package enum KubernetesFormatter {
    /// Nil for the values of other programs.
    package static func value(_ beginning: ByteSlice) -> String? {
        let bytes = beginning.array
        func text(_ part: ArraySlice<UInt8>) -> String { Typography.printable(ByteSlice(Array(part)), limit: .max) }
        if bytes.starts(with: "k8s:enc:".utf8) {
            let parts = bytes.split(separator: UInt8(ascii: ":"), maxSplits: 5, omittingEmptySubsequences: false)
            guard parts.count >= 5 else { return nil }
            return "\(text(parts[2])), key \(text(parts[4]))" + (parts.count == 5 ? "…" : "")
        }
        guard bytes.starts(with: "k8s\0\n".utf8), bytes.count > 8, bytes[6] == 0x0A else { return nil }
        let kindStart = 10 + Int(bytes[7])
        // After a long name of a group, the trace has nothing of the kind.
        guard kindStart < bytes.count else { return text(bytes[8...].prefix(Int(bytes[7]))) + "…" }
        guard bytes[kindStart - 2] == 0x12 else { return nil }
        let length = Int(bytes[kindStart - 1])
        let kind = bytes[kindStart...].prefix(length)
        return text(kind) + (kind.count < length ? "…" : "")
    }
}
