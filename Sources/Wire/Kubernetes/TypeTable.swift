// TypeTable.swift: the names and types of the fields, which protobuf does not store.
//
// A stored Deployment says only "field 1 of field 2 is 3". StoredTypes.swift says that this is `spec.replicas`:
//
//     apps/v1.Deployment               a type: its group, version and name
//      2 spec .DeploymentSpec          field 2, of a type in the same group and version
//     apps/v1.DeploymentSpec
//      1 replicas? *int                `?` hides an empty field; with `*`, only a missing one is empty, and 0 is not
//     core/v1.Volume
//      2 - .VolumeSource               no name: its fields appear among those of the Volume
//
// `[]` before a type makes a list, and `{}` a map. The script `list-types` in this directory has written the table from
// the API server of Kubernetes 1.34. A field never changes its number, so the table also reads other versions.
//
// READ NEXT  ObjectDecoder.swift

/// What the bytes of a field mean.
indirect enum FieldType: Sendable {
    case string, bytes, bool, int
    case time, microtime, quantity, intOrString, json
    case message(String)
    case optional(FieldType), list(FieldType), map(FieldType)

    /// Parses the table's notation. A name that starts with a dot is relative to `groupVersion`, such as "apps/v1".
    fileprivate init(_ text: Substring, in groupVersion: Substring) {
        switch text {
        case "string": self = .string
        case "bytes": self = .bytes
        case "bool": self = .bool
        case "int": self = .int
        case "time": self = .time
        case "microtime": self = .microtime
        case "quantity": self = .quantity
        case "intorstring": self = .intOrString
        case "json": self = .json
        case _ where text.hasPrefix("*"): self = .optional(FieldType(text.dropFirst(), in: groupVersion))
        case _ where text.hasPrefix("[]"): self = .list(FieldType(text.dropFirst(2), in: groupVersion))
        case _ where text.hasPrefix("{}"): self = .map(FieldType(text.dropFirst(2), in: groupVersion))
        default: self = .message(String(text.hasPrefix(".") ? groupVersion + text : text))
        }
    }
}

struct KnownField: Sendable {
    let number: UInt32
    /// Nil if its fields are merged into its parent.
    let name: String?
    let isHiddenIfEmpty: Bool
    let type: FieldType
}

enum TypeTable {
    static let types: [String: [KnownField]] = {
        var types: [String: [KnownField]] = [:]
        var typeName = ""
        for line in storedTypes.utf8.split(separator: UInt8(ascii: "\n")) {
            let words = line.split(separator: UInt8(ascii: " ")).map { String(decoding: $0, as: UTF8.self) }
            guard words.count == 3, let number = UInt32(words[0]) else {
                // A line that isn't a field starts the next type.
                typeName = words[0]
                types[typeName] = []
                continue
            }

            let markedName = words[1]
            let groupVersion = typeName.prefix { $0 != "." }
            let field = KnownField(
                number: number,
                name: markedName == "-" ? nil : String(markedName.prefix { $0 != "?" }),
                isHiddenIfEmpty: markedName.hasSuffix("?"),
                type: FieldType(words[2][...], in: groupVersion))
            types[typeName]?.append(field)
        }
        return types
    }()

    /// The fields of a kind, or nil if the table does not have it.
    static func fields(ofKind kind: String, apiVersion: String) -> [KnownField]? {
        let parts = apiVersion.split(separator: "/")
        guard let version = parts.last else { return nil }

        // The table has the names of Go's packages: "rbac" for the group "rbac.authorization.k8s.io".
        let group = parts.count == 1 ? "core" : parts[0]
        guard !group.contains(".") || group.hasSuffix(".k8s.io") else { return nil }
        let package = group == "internal.apiserver.k8s.io" ? "apiserverinternal" : group.prefix { $0 != "." }
        return types["\(package)/\(version).\(kind)"]
    }

    /// All that is known about other kinds.
    static let metadataOnly = [
        KnownField(number: 1, name: "metadata", isHiddenIfEmpty: false, type: .message("meta/v1.ObjectMeta"))
    ]
}
