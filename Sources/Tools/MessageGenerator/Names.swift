// Names.swift: converts names from `.proto` files to Swift names.
//
// The names in etcd's protocol have three different styles (lease_ID, grantedTTL, NOT_EQUAL). They cannot be
// changed, because they appear in JSON. To get a uniform style in Swift, we split each name into words and join them
// again:
//
//     lease_ID      lease, ID          leaseID
//     grantedTTL    granted, TTL       grantedTTL
//     peerURLs      peer, URLs         peerURLs
//     prev_kv       prev, kv           prevKV
//     NOT_EQUAL     NOT, EQUAL         notEqual
//     ID            ID                 id
//
// A word ends at an underscore, and where a lowercase letter or a digit is followed by a capital letter.
//
// READ NEXT  SourceWriter.swift

/// Abbreviations that are written in capitals, unless they begin the name of a property or case.
private let acronyms = ["id": "ID", "ids": "IDs", "url": "URL", "urls": "URLs", "ttl": "TTL", "kv": "KV", "kvs": "KVs"]

/// Splits a name into words, in lowercase.
func words(of name: String) -> [String] {
    var words: [String] = []
    var word = ""
    var previous: Character = "_"
    for character in name {
        let beginsWord = character.isUppercase && !previous.isUppercase
        if character == "_" || (beginsWord && !word.isEmpty) {
            if !word.isEmpty { words.append(word) }
            word = ""
        }
        if character != "_" { word += character.lowercased() }
        previous = character
    }
    if !word.isEmpty { words.append(word) }
    return words
}

/// Converts a name to that of a property or case.
func lowerCamel(_ name: String) -> String {
    let words = words(of: name)
    return words.prefix(1).joined() + words.dropFirst().map(capitalized).joined()
}

/// Converts a name to that of a type.
func upperCamel(_ name: String) -> String { words(of: name).map(capitalized).joined() }

private func capitalized(_ word: String) -> String {
    acronyms[word] ?? (word.prefix(1).uppercased() + word.dropFirst())
}

/// Adds backticks if the name is a Swift keyword.
func escaped(_ name: String) -> String {
    let reserved: Set = ["default", "in", "case", "return", "self", "init", "switch", "for", "is", "as", "nil", "true"]
    return reserved.contains(name) ? "`\(name)`" : name
}

/// The name of the Swift case for an enum value.
func caseName(_ value: EnumDescriptor.Value, prefix: String) -> String {
    if let explicitName = value.swiftName { return explicitName }
    let rest = value.name.hasPrefix(prefix) ? String(value.name.dropFirst(prefix.count)) : value.name
    return lowerCamel(rest)
}
