// CommandTemplates.swift: substituting values into suggested shell commands safely.
//
// The commands in a finding's advice have uppercase placeholders, as in "getent hosts HOST", which we fill in with
// values from the logs. People paste the result into a shell, and any client can get text of its choice into a server's
// logs. So we quote the values, and reject any that would be parsed as a flag.

extension String {
    /// This string as a shell word, in single quotes if it contains any special characters.
    var shellQuoted: String {
        let isPlain = allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_./:,=@+".contains($0)) }
        if isPlain { return self }

        // Single quotes have no escapes, so for a quote we close the string, add an escaped one and reopen it.
        let escaped = map { $0 == "'" ? #"'\''"# : String($0) }.joined()
        return "'\(escaped)'"
    }

    /// Replaces each placeholder in this command with the result of `lookUp`. One without a usable value stays as is.
    func fillingPlaceholders(with lookUp: (String) -> String?) -> String {
        var result = ""
        var remaining = self[...]
        while let placeholder = remaining.firstPlaceholder {
            result += remaining[..<placeholder.startIndex]
            remaining = remaining[placeholder.endIndex...]

            // Capitals in the middle of a word or flag aren't placeholders.
            let startsWord = result.isEmpty || [" ", "=", "://"].contains(where: result.hasSuffix)
            guard startsWord, let value = lookUp(String(placeholder)), !value.isEmpty, !value.hasPrefix("-") else {
                result += placeholder
                continue
            }

            // "HOST 2379" stands for two arguments, which have to be quoted separately.
            let arguments = placeholder.contains(" ") ? value.split(separator: " ").map(String.init) : [value]
            result += arguments.map(\.shellQuoted).joined(separator: " ")
        }
        return result + remaining
    }
}

extension Substring {
    /// The first run of capitals and hyphens. A default port after HOST is included, so that it gets replaced too.
    fileprivate var firstPlaceholder: Substring? {
        guard let start = firstIndex(where: \.isUppercase) else { return nil }
        let name = self[start...].prefix { $0.isUppercase || $0 == "-" }
        let port = self[name.endIndex...].prefix(":2379".count)
        let includesPort = name == "HOST" && [":2379", " 2379", " 2380"].contains(port)
        return includesPort ? self[start..<port.endIndex] : name
    }
}
