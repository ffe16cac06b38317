// TypeTable.swift: the field names and types of Kubernetes objects, which protobuf doesn't store.
//
// A stored Deployment only says "field 1 of field 2 is 3". To show that as `spec.replicas`, we need a schema.
// StoredTypes.swift holds one in a compact text format, which this file parses:
//
//     apps/v1.Deployment               a type: its group, version and name
//      2 spec .DeploymentSpec          field 2, of a type in the same group and version
//     apps/v1.DeploymentSpec
//      1 replicas? *int                `?`: omitted if empty. `*`: optional, so an explicit 0 doesn't count as empty
//     core/v1.Volume
//      2 - .VolumeSource               no name: its fields are inlined in the Volume
//
// `[]` before a type makes it a list, and `{}` a map. The `list-types` script in this directory generated the table
// from the Kubernetes 1.34 API server. Field numbers never change, so it works for other releases too.
//
// READ NEXT  ObjectDecoder.swift

/// How a field is decoded.
indirect enum FieldType: Sendable {
    case string, bytes, bool, int
    /// Messages that have their own JSON form, such as a timestamp string.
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

/// A field that's listed in the type table.
struct KnownField: Sendable {
    let number: UInt32
    /// Nil if its fields are merged into its parent.
    let name: String?
    /// Whether the JSON form omits the field when it's empty (marked with a question mark in the table).
    let isHiddenIfEmpty: Bool
    let type: FieldType
}

enum TypeTable {
    /// Each type's fields, keyed by a name such as "apps/v1.Deployment". Parsed on first use.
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

    /// Returns a kind's fields, or nil if it isn't in the table.
    static func fields(ofKind kind: String, apiVersion: String) -> [KnownField]? {
        let parts = apiVersion.split(separator: "/")
        guard let version = parts.last else { return nil }

        // The table uses Go package names, such as "rbac" for the API group "rbac.authorization.k8s.io". A third-party
        // group could start with the same word, so we only accept Kubernetes's own domain.
        let group = parts.count == 1 ? "core" : parts[0]
        guard !group.contains(".") || group.hasSuffix(".k8s.io") else { return nil }
        let package = group == "internal.apiserver.k8s.io" ? "apiserverinternal" : group.prefix { $0 != "." }
        return types["\(package)/\(version).\(kind)"]
    }

    /// The fallback for a kind that isn't in the table. By convention, field 1 holds an object's metadata.
    static let metadataOnly = [
        KnownField(number: 1, name: "metadata", isHiddenIfEmpty: false, type: .message("meta/v1.ObjectMeta"))
    ]
}
