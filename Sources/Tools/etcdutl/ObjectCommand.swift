// ObjectCommand.swift: `snapshot object`, which extracts one Kubernetes object from a snapshot.
//
// Restoring a snapshot takes the whole cluster back in time. If only one Secret was deleted, this is enough:
//
//     etcdutl snapshot object backup.db /registry/secrets/default/db | kubectl apply -f -
//
// The command finds the key's last value, decrypts it if necessary and decodes it. It then strips the fields that the
// cluster added, so the YAML can be applied again.
//
// READ NEXT  EncryptionKeys.swift

internal import Bytes
internal import CommandTree
internal import Files
internal import Identifiers
internal import Kubernetes
internal import OfflineData

extension Command {
    static let snapshotObject = Command(
        "object", taking: "<filename> <key>", "Prints a Kubernetes object as YAML for kubectl apply",
        flags: [
            Flag("encryption-provider-config", .text, "the API server's file with the keys for encrypted values"),
            Flag("rev", .integer, "ignore the changes after this revision"),
        ], formats: [.simple, .yaml], example: "etcdutl snapshot object backup.db /registry/secrets/default/db",
        details: "It also finds an object that was deleted before the snapshot, unless a compaction has removed it."
    ) { (invocation) throws(CommandFailure) in
        guard invocation.arguments.count == 2, invocation.integer("rev") >= 0 else {
            throw CommandFailure("snapshot object requires a file and a key, and --rev cannot be negative", .arguments)
        }
        let path = invocation.arguments[0]
        let key = invocation.bytes(1)

        // Find the key's last value in the snapshot, ignoring anything after --rev.
        let snapshot = try SavedDatabase(path)
        try snapshot.verify()
        snapshot.warnIfChecksumIsMissing()
        let maxRevision = invocation.integer("rev") > 0 ? Revision(rawValue: invocation.integer("rev")) : nil
        guard let version = try attempt({ try snapshot.lastVersion(of: key, upTo: maxRevision) }) else {
            throw CommandFailure(
                "\(path) has no value of \(key.printable)" + (maxRevision.map { " up to revision \($0)" } ?? ""),
                hint: "`\(commandLine(["etcdutl", "db", "keys", path]))` lists the keys. "
                    + "If a compaction has removed it, use an older snapshot.")
        }

        // Decode it and strip the fields that the cluster added.
        let object = try object(in: version.value, of: key, configuration: invocation["encryption-provider-config"])
        guard let manifest = Manifest(object) else {
            throw CommandFailure(
                "the fields of \(object.summary) (\(object.apiVersion.exact.printable)) are unknown to etcdutl",
                hint: "Restore the snapshot to a new directory, and read the object with an API server that uses it.")
        }

        // The report goes to standard error, so the YAML can be piped straight to kubectl.
        var report = "\(object.summary), written at revision \(version.written)"
        if let deleted = version.deleted { report += ", deleted at revision \(deleted)" }
        if !manifest.omittedFields.isEmpty {
            report += ". Left out: " + manifest.omittedFields.map(\.exact.printable).joined(separator: ", ")
        }
        StandardStream.error.write(report + ".\n")
        OutputBuffer.write { $0.bytes.append(manifest.yaml) }
    }

    /// Decodes a stored value. If it's encrypted, `configuration` must be the path of the file with the keys.
    private static func object(in value: ByteSlice, of key: ByteSlice, configuration: String) throws(CommandFailure)
        -> KubernetesObject
    {
        switch StoredValue(value) {
        case .object(let object): return object
        case .other:
            throw CommandFailure(
                "the value of \(key.printable) is not a Kubernetes object, or it is corrupt or too large to show")
        case .encrypted(let encrypted):
            guard ["aescbc", "aesgcm"].contains(encrypted.provider) else {
                throw CommandFailure(
                    "the value is \(encrypted.summary), and etcdutl decrypts only aescbc and aesgcm",
                    hint:
                        "Restore the snapshot to a new directory, and read the object with an API server that uses it.")
            }
            guard !configuration.isEmpty else {
                throw CommandFailure(
                    "the value is \(encrypted.summary)",
                    hint: "Add --encryption-provider-config with the file that the API server uses for the same flag.")
            }
            return try EncryptionKeys(path: configuration).decrypt(encrypted, of: key)
        }
    }
}
