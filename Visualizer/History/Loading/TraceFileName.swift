// TraceFileName.swift: what the name of a trace file tells us without opening it.
//
//     8e9e05c52164694d-000003-000012.ndjson
//     member           epoch  file number
//
// The epoch counts the member's boots. Both numbers are padded with zeros, so sorting by name puts a member's files in
// the order in which they were written.
//
// READ NEXT  RunWindows.swift

/// The last component of a trace file's path.
struct TraceFileName: Hashable, Comparable {
    private let text: Substring

    init(path: String) { text = path.split(separator: "/").last ?? "" }

    var member: Substring { text.prefix { $0 != "-" } }

    /// Whether the name has the form above. It may not if someone has renamed the file.
    var isWellFormed: Bool { text.contains(/[0-9a-f]-\d{6}-\d{6}\.ndjson$/) }

    /// Whether this is the first file of the member's first boot.
    var isMembersFirstFile: Bool { text.hasSuffix("-000001-000001.ndjson") }

    static func < (left: TraceFileName, right: TraceFileName) -> Bool { left.text < right.text }
}
