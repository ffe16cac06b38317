// Flag.swift: declares a command-line flag, and validates its values.
//
// Values are stored as strings and follow Go's syntax, so a command line written for etcd's own tools works with ours.
//
// READ NEXT  Invocation.swift

internal import GoText

package struct Flag: Sendable {
    package enum Kind: Sendable {
        case boolean
        case text
        case integer
        /// For example `1m30s`.
        case duration
        /// Comma-separated values. Repeating the flag appends to the list.
        case list
    }

    /// The long name, without dashes.
    package let name: String
    /// For example `w` for `-w`.
    package let short: Character?
    package let kind: Kind
    /// The default value.
    let initial: String
    /// One line for the help.
    let about: String

    package init(_ name: String, short: Character? = nil, _ kind: Kind, initial: String? = nil, _ about: String) {
        self.name = name
        self.short = short
        self.kind = kind
        self.initial = initial ?? (kind == .integer ? "0" : "")
        self.about = about
    }

    /// Declares a Boolean flag that defaults to false.
    package init(_ name: String, short: Character? = nil, _ about: String) {
        self.init(name, short: short, .boolean, initial: "false", about)
    }

    /// Returns the error message for an invalid value, worded as in etcd's own tools. Nil if the value is valid.
    func problem(with text: String) -> String? {
        switch kind {
        case .text, .list: nil
        case .boolean:
            GoValues.boolean(text) == nil ? "strconv.ParseBool: parsing \(GoText.quoted(text)): invalid syntax" : nil
        case .integer:
            GoValues.integer(text) == nil ? "strconv.ParseInt: parsing \(GoText.quoted(text)): invalid syntax" : nil
        case .duration: GoValues.duration(text) == nil ? "time: invalid duration \(GoText.quoted(text))" : nil
        }
    }

    /// The flag as the help shows it, such as `-w, --write-out="simple"`.
    var usage: String {
        let value =
            switch kind {
            case .boolean: "[=\(initial)]"
            case .text: "=\"\(initial)\""
            case .integer, .duration: "=\(initial)"
            case .list: "=[\(initial)]"
            }
        return (short.map { "-\($0), --" } ?? "    --") + name + value
    }
}
