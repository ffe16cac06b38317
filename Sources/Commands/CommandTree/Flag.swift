// Flag.swift: the declaration of a flag, and which values it accepts.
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
        /// Separated by commas. If the flag is repeated, its values are added.
        case list
    }

    /// Without dashes.
    package let name: String
    /// For example `w` for `-w`.
    package let short: Character?
    package let kind: Kind
    /// The value if the flag is not used.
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

    /// A Boolean flag that is false if it is not used.
    package init(_ name: String, short: Character? = nil, _ about: String) {
        self.init(name, short: short, .boolean, initial: "false", about)
    }

    /// The reason why the flag cannot have this value, in the words of the original tools. Nil if it can.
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

    /// As in the help: `-w, --write-out="simple"`.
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
