// Kubernetes.swift: reading the values that Kubernetes stores in etcd. START HERE.
//
// To the etcd server, a value is just opaque bytes. But someone debugging a Kubernetes cluster wants to see Pods and
// Deployments, so our tools use this module to decode values for display. The Kubernetes API server writes three
// formats, which we can tell apart by their first bytes:
//
//     k8s\0 ...                         a built-in kind, in protobuf  --ObjectDecoder-->  +------------------+
//     {"apiVersion": ...                a custom resource, in JSON    ----------------->  | KubernetesObject |
//     k8s:enc:aescbc:v1:key1: ...       one of the two, encrypted                         +------------------+
//                                                                                            |            |
//                                                                                      FieldChange    KubectlYAML
//                                                                            spec.replicas 3 → 5      kind: Pod
//
// Protobuf and JSON both decode to the same tree: the JSON that the API server would send to kubectl. Only
// `resourceVersion` is missing. Kubernetes doesn't store it, since it's just the revision at which etcd last modified
// the key.
//
// RULES    Kubernetes-V1  Any byte sequence yields a `StoredValue`. If it can't be fully decoded, it's `other`.
//          Kubernetes-V2  Displayed text (summaries, changes and YAML) has no control characters except line feeds.
//          Kubernetes-V3  Displaying a value takes time and memory proportional to its stored size (TreeSize.swift).
// READ NEXT  KubernetesObject.swift
// SHOWN BY   test_kubernetes_objects.py with a real API server, and test_kubernetes_values.py without one

package import Bytes
internal import GoText
internal import JSON

/// An etcd value, classified by what Kubernetes stored in it.
package enum StoredValue: Sendable {
    case object(KubernetesObject)
    case encrypted(EncryptedValue)
    /// Written by another program, corrupt, or too large once decoded.
    case other

    /// The length of "k8s\0", which precedes an object in protobuf.
    private static let magicLength = 4

    package init(_ bytes: ByteSlice) {
        if let encrypted = EncryptedValue(bytes) {
            self = .encrypted(encrypted)
        } else if bytes.view.starts(with: "k8s\0") {
            self = (try? ObjectDecoder.object(bytes.dropFirst(Self.magicLength))).map(Self.object) ?? .other
        } else if bytes.view.starts(with: "{"), let tree = try? JSONValue(parsing: bytes.view) {
            self = KubernetesObject(stored: tree, in: bytes.count).map(Self.object) ?? .other
        } else {
            self = .other
        }
    }

    /// Whether the value starts like a Kubernetes object but isn't valid protobuf or JSON. Other programs store JSON
    /// too, so invalid JSON only counts if its key is under "/registry/" and its first field is "apiVersion" or "kind".
    package static func isMalformed(_ bytes: ByteView, at key: ByteView) -> Bool {
        do {
            if bytes.starts(with: "k8s\0") {
                _ = try ObjectDecoder.object(ByteSlice(copying: bytes.dropFirst(Self.magicLength)))
            } else if key.starts(with: "/registry/"),
                bytes.starts(with: #"{"apiVersion":"#) || bytes.starts(with: #"{"kind":"#)
            {
                _ = try JSONValue(parsing: bytes)
            }
            return false
        } catch let error as JSONError {
            // A value that merely exceeds our limits may still be valid, so we don't call it malformed.
            return !error.isTooDeep
        } catch {
            return !(error is ObjectDecoder.Unsupported)
        }
    }

    package var object: KubernetesObject? {
        if case .object(let object) = self { object } else { nil }
    }

    /// One line, such as `Pod default/web` or `encrypted with aescbc, key key1`.
    package var summary: String? {
        switch self {
        case .object(let object): object.summary
        case .encrypted(let encrypted): encrypted.summary
        case .other: nil
        }
    }
}

/// A value encrypted at rest: the header "k8s:enc:PROVIDER:VERSION:KEY:", followed by the ciphertext.
package struct EncryptedValue: Sendable {
    /// "aescbc", "aesgcm", "secretbox" or "kms".
    package let provider: String
    /// The name of the key in the API server's configuration. For "kms", the name of the plugin.
    package let keyName: String
    /// Everything after the version. A key name may contain colons, so you have to know the configured names to be sure
    /// where the ciphertext begins.
    package let nameAndData: ByteSlice

    /// How far into the value we look for the end of the header.
    private static let maxHeaderBytes = 300

    init?(_ bytes: ByteSlice) {
        guard bytes.view.starts(with: "k8s:enc:") else { return nil }

        // The six parts are "k8s", "enc", the provider, its version, the key name and the start of the ciphertext.
        let head = bytes.prefix(min(bytes.count, Self.maxHeaderBytes)).array
        let parts = head.split(separator: UInt8(ascii: ":"), maxSplits: 5, omittingEmptySubsequences: false)
        guard parts.count == 6 else { return nil }
        provider = String(decoding: parts[2], as: UTF8.self)
        keyName = String(decoding: parts[4], as: UTF8.self)
        nameAndData = bytes.dropFirst(parts[4].startIndex)
    }

    package var summary: String { "encrypted with \(provider.exact.printable), key \(keyName.exact.printable)" }
}

extension ByteSlice {
    /// The bytes as plain text if they're safe to print on one terminal line. Otherwise they're quoted and escaped.
    package var printable: String {
        guard let text = utf8Text, text.unicodeScalars.allSatisfy(\.isPrintable) else { return GoText.quoted(view) }
        return text
    }
}

extension Unicode.Scalar {
    /// False for control characters, line separators and bidirectional text controls.
    fileprivate var isPrintable: Bool {
        switch value {
        case 0..<0x20, 0x7F..<0xA0, 0x2028...0x202E, 0x2066...0x2069: false
        default: true
        }
    }
}
