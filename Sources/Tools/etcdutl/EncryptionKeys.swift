// EncryptionKeys.swift: decrypts Kubernetes objects that were encrypted at rest.
//
// The Kubernetes API server can encrypt objects before storing them in etcd. Each value's prefix names a provider and a
// key, which we look up in the API server's `EncryptionConfiguration` file:
//
//     resources:
//     - resources: [secrets]
//       providers:
//       - aescbc:                                       a value that begins with
//           keys:                                       k8s:enc:aescbc:v1:key1:
//           - {name: key1, secret: BASE64}              needs this key
//
// Different resources can use the same name for different keys, so we try every key whose provider and name match. With
// aesgcm, the etcd key is authenticated too, so a value that was copied to another etcd key won't decrypt.
//
// READ NEXT  OnlineCommands.swift

internal import AES
internal import Bytes
internal import CommandTree
internal import Disk
internal import EtcdAPI
internal import Files
internal import Kubernetes
internal import YAML

struct EncryptionKeys {
    private static let maxFileBytes = 1 << 20

    private let path: String
    /// The provider entries of all resources in the configuration.
    private let providers: [YAMLNode]

    init(path: String) throws(CommandFailure) {
        self.path = path
        let text = try attempt { try FileSystem().contents(of: path, limit: Self.maxFileBytes) }
        defer { withExtendedLifetime(text) {} }
        let root: YAMLNode?
        do throws(YAMLError) { root = try YAML.parse(text.view) } catch { throw CommandFailure("\(path), \(error)") }
        providers = elements(root?["resources"]).flatMap { elements($0["providers"]) }
        guard !providers.isEmpty else {
            throw CommandFailure("\(path) is not an EncryptionConfiguration: it has no providers")
        }
    }

    /// Decrypts and decodes the value stored at `etcdKey`. Its provider must be aescbc or aesgcm.
    func decrypt(_ value: EncryptedValue, of etcdKey: ByteSlice) throws(CommandFailure) -> KubernetesObject {
        var foundKeyName = false
        for entry in providers.flatMap({ elements($0[value.provider]?["keys"]) }) {
            // A key name may contain colons, so we match it as a prefix instead of splitting the value.
            let prefix = ByteSlice(utf8: (entry["name"]?.text ?? "") + ":")
            guard value.nameAndData.view.starts(with: prefix.view) else { continue }
            foundKeyName = true
            guard let key = try? Base64.decode(ByteSlice(utf8: entry["secret"]?.text ?? "")) else { continue }
            let ciphertext = value.nameAndData.dropFirst(prefix.count)
            let plaintext =
                value.provider == "aescbc"
                ? AES.decryptCBC(ciphertext, key: key) : AES.decryptGCM(ciphertext, key: key, associated: etcdKey)

            // CBC isn't authenticated, so a wrong key can yield garbage. Only accept a plaintext that decodes as an
            // object.
            if let object = plaintext.flatMap({ StoredValue($0).object }) { return object }
        }
        throw CommandFailure(
            "the value is \(value.summary), but "
                + (foundKeyName ? "this key's secret in \(path) does not decrypt it" : "\(path) has no such key"),
            hint: "Use the configuration that the API server had when it wrote the object.")
    }
}

private func elements(_ node: YAMLNode?) -> [YAMLNode] {
    if case .list(let elements)? = node?.content { elements } else { [] }
}
