// ConfigFile.swift: loads the configuration from a YAML file (`--config-file`).
//
// Each key names a flag, so we convert its value to the text that the flag would take and reuse the flag's parser. As
// in etcd, all command-line flags and environment variables are ignored when there's a configuration file.
//
//     name: m1                                  --name=m1
//     listen-client-urls: http://10.0.0.1:2379  --listen-client-urls=http://10.0.0.1:2379
//     peer-transport-security:
//       cert-file: /etc/etcd/peer.pem           --peer-cert-file=/etc/etcd/peer.pem
//     cipher-suites: [A, B]                     --cipher-suites=A,B
//     backend-batch-interval: 100000000         --backend-batch-interval=100ms; a number without a unit is nanoseconds
//     wal-dir:                                  an empty value means the default
//     Pre-Vote: yes                             --pre-vote=true; keys are case-insensitive
//
// An unknown key is probably a typo, so we log a warning where etcd ignores it silently. We also accept two forms that
// appear in guides although etcd doesn't support them: an `etcd:` section whose keys have underscores, and a file of
// command-line flags such as `--name=m1`.
//
// READ NEXT  Validation.swift
// SHOWN BY   FlagTests, Tests/Processes/Server/test_flags_of_one_member.py

internal import Bytes
package import Disk
internal import Files
internal import YAML

struct ConfigFile {
    private static let maxFileBytes = 1 << 20

    /// Settings that etcd accepts in a file, but not on the command line.
    private static var fileOnlyFlags: [Flag] {
        [Flag("client-cert-allowed-cn", .list(\.allowedCommonNames), "", "The common names that clients may have.")]
    }

    private let path: String

    init(_ path: String) { self.path = path }

    /// Applies the file to `settings`, and appends any messages for the server's logs to `warnings`.
    func read(into settings: inout Settings, warnings: inout [String]) throws(SettingsError) {
        let text: ByteSlice
        do throws(DiskError) {
            text = try FileSystem().contents(of: path, limit: Self.maxFileBytes)
        } catch {
            throw SettingsError(error.goErrorText)
        }
        warnings.append(
            "loaded server configuration, other configuration command line flags and environment variables will be "
                + "ignored if provided: \(path)")

        // The first line that isn't a comment reveals the format. Two dashes start a flag, and three a YAML document.
        let lines = text.view.lossyText.split(whereSeparator: \.isNewline)
            .map { line in line.drop { $0 == " " } }
            .filter { !$0.hasPrefix("#") }
        if let first = lines.first, first.hasPrefix("--"), !first.hasPrefix("---") {
            warnings.append("\(path) contains flags. etcd accepts only YAML, such as `name: m1` for `--name=m1`")
            for line in lines { try apply(flagLine: line, to: &settings) }
            return
        }

        let root: YAMLNode?
        do throws(YAMLError) {
            root = try YAML.parse(text.view)
        } catch {
            throw SettingsError("error converting YAML to JSON: yaml: \(error)")
        }
        guard let root else { return }
        guard case .map(let entries) = root.content else {
            throw SettingsError(
                "\(path): expected lines such as `name: m1`. A file with lines such as ETCD_NAME=m1 is for "
                    + "EnvironmentFile= in a systemd unit")
        }
        for entry in entries { try apply(entry, in: "", to: &settings, warnings: &warnings) }
    }

    /// Applies a line such as `--name=m1` or `--name "m1" \`, ignoring shell quotes and line continuations.
    private func apply(flagLine line: Substring, to settings: inout Settings) throws(SettingsError) {
        let parts = line.drop { $0 == "-" }.split(maxSplits: 1) { $0 == "=" || $0 == " " }
        guard let name = parts.first, let flag = FlagTable.all[String(name)] else {
            throw SettingsError("\(path): flag provided but not defined: \(line)")
        }
        let shellCharacters = "\"'\\"
        var value: String = parts.count == 2 ? parts[1].filter { !shellCharacters.contains($0) } : "true"
        while value.last == " " { value.removeLast() }
        try set(flag, to: value, in: path, of: &settings)
    }

    /// Applies one YAML key, or all the keys below it. `section` is the enclosing key, or empty at the top level.
    private func apply(
        _ entry: YAMLNode.Entry, in section: String, to settings: inout Settings, warnings: inout [String]
    ) throws(SettingsError) {
        let name = entry.key.lowercased()
        let key = String(name.map { $0 == "_" ? "-" : $0 })
        if key != name {
            warnings.append("\(path), line \(entry.value.line): write \(key) instead of \(entry.key)")
        }

        // Flatten the value into a single string, as it would appear on the command line.
        var text = ""
        var isNull = false
        switch entry.value.content {
        case .text(let word, let isQuoted):
            isNull = !isQuoted && ["", "null", "~"].contains(word)
            text = isNull ? "" : word
        case .list(let items): text = items.compactMap(\.text).joined(separator: ",")
        case .map(let entries):
            if key == "etcd" { warnings.append("\(path): the keys of the section `etcd:` belong to the top level") }
            for child in entries { try apply(child, in: key, to: &settings, warnings: &warnings) }
            return
        }

        let flagName = Self.flagName(for: key, in: section)
        guard let flag = FlagTable.all[flagName] ?? Self.fileOnlyFlags.first(where: { $0.name == flagName }),
            !["config-file", "version"].contains(flag.name)
        else {
            return warnings.append("\(path), line \(entry.value.line): unknown key \(entry.key); it is ignored")
        }

        // An empty value keeps the default. The exception is an explicitly empty member list, which must fail rather
        // than start a single-member cluster (`Settings.cluster`).
        if text.isEmpty {
            if !isNull, flag.name == "initial-cluster" { settings.invocationFlags.insert(flag.name) }
            return
        }

        // Translate YAML's notation for numbers, durations and Booleans into what the flag expects.
        if case .text(_, isQuoted: false) = entry.value.content, flag.isNumber || flag.isDuration {
            text = Self.wholeNumber(text) ?? text
        }
        if flag.isDuration, Int64(text) != nil { text += "ns" }
        if flag.isBoolean { text = Self.booleans[text.lowercased()] ?? text }
        try set(flag, to: text, in: "\(path), line \(entry.value.line)", of: &settings)
    }

    /// Rewrites a whole number in floating-point notation, such as `1e9` or `100.0`, as digits. Otherwise returns nil.
    private static func wholeNumber(_ text: String) -> String? {
        guard Int64(text) == nil, text.allSatisfy({ "+-.0123456789eE".contains($0) }) else { return nil }
        guard let number = Double(text), let integer = Int64(exactly: number) else { return nil }
        return String(integer)
    }

    /// YAML's other words for true and false.
    private static let booleans = [
        "y": "true", "yes": "true", "on": "true", "n": "false", "no": "false", "off": "false",
    ]

    private func set(
        _ flag: Flag, to text: String, in location: String, of settings: inout Settings
    ) throws(SettingsError) {
        do throws(SettingsError) {
            try settings.set(flag, to: text)
        } catch {
            throw SettingsError("\(location): invalid value \"\(text)\" for \(flag.name): \(error)")
        }
    }

    /// Returns the flag that a key stands for. Keys in a section such as `peer-transport-security` omit its prefix.
    private static func flagName(for key: String, in section: String) -> String {
        let irregularNames = [
            "allowed-cn": "cert-allowed-cn", "allowed-hostname": "cert-allowed-hostname", "username": "user",
            "experimental-snapshot-catch-up-entries": "experimental-snapshot-catchup-entries",
        ]
        let name = irregularNames[key] ?? key
        return switch section {
        case "client-transport-security": name == key ? name : "client-" + name
        case "peer-transport-security": "peer-" + name
        case "socket-options": "socket-" + name
        case "discovery-config", "secure", "auth": "discovery-" + name
        default: name
        }
    }
}

extension DiskError {
    /// The error message. For a missing file, the most common case, it matches Go's and therefore etcd's.
    package var goErrorText: String {
        kind == .notFound ? "\(call.rawValue) \(path): no such file or directory" : description
    }
}
