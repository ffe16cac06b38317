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
// A key only counts in its own section (`sections`). Anything else is ignored as in etcd, including all that's nested
// below it, but we log a warning because it's probably a mistake.
//
// We also accept two kinds of files that appear in guides although etcd doesn't support them: one with nothing but an
// `etcd:` section, whose keys may have underscores, and one with command-line flags such as `--name=m1`.
//
// READ NEXT  Validation.swift
// SHOWN BY   FlagTests, Tests/Processes/Server/test_configuration_files.py

internal import Bytes
package import Disk
internal import Files
internal import GoText
internal import YAML

struct ConfigFile {
    private static let maxFileBytes = 1 << 20

    /// Settings that etcd accepts in a file, but not on the command line.
    private static var fileOnlyFlags: [Flag] {
        [Flag("client-cert-allowed-cn", .list(\.allowedCommonNames), "The common names that clients may have.")]
    }

    /// etcd's sections, with the flag that each of their keys stands for. A dot separates nested sections.
    private static let sections: [String: [String: String]] = [
        "client-transport-security": [
            "cert-file": "cert-file", "key-file": "key-file", "trusted-ca-file": "trusted-ca-file",
            "client-cert-file": "client-cert-file", "client-key-file": "client-key-file",
            "client-cert-auth": "client-cert-auth", "auto-tls": "auto-tls", "client-crl-file": "client-crl-file",
            "allowed-cn": "client-cert-allowed-cn", "allowed-hostname": "client-cert-allowed-hostname",
        ],
        "peer-transport-security": [
            "cert-file": "peer-cert-file", "key-file": "peer-key-file", "trusted-ca-file": "peer-trusted-ca-file",
            "client-cert-file": "peer-client-cert-file", "client-key-file": "peer-client-key-file",
            "client-cert-auth": "peer-client-cert-auth", "auto-tls": "peer-auto-tls", "crl-file": "peer-crl-file",
            "allowed-cn": "peer-cert-allowed-cn", "allowed-hostname": "peer-cert-allowed-hostname",
            "skip-client-san-verification": "peer-skip-client-san-verification",
        ],
        "socket-options": ["reuse-port": "socket-reuse-port", "reuse-address": "socket-reuse-address"],
        "discovery-config": ["token": "discovery-token"],
        "discovery-config.client": [
            "endpoints": "discovery-endpoints", "dial-timeout": "discovery-dial-timeout",
            "request-timeout": "discovery-request-timeout", "keepalive-time": "discovery-keepalive-time",
            "keepalive-timeout": "discovery-keepalive-timeout",
        ],
        "discovery-config.client.secure": [
            "cert": "discovery-cert", "key": "discovery-key", "cacert": "discovery-cacert",
            "insecure-transport": "discovery-insecure-transport",
            "insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
        ],
        "discovery-config.client.auth": ["username": "discovery-user", "password": "discovery-password"],
    ]

    private let path: String
    /// Whether an underscore in a key counts as a dash.
    private var acceptsUnderscores = false

    init(_ path: String) { self.path = path }

    /// Applies the file to `settings`, and appends any messages for the server's logs to `warnings`.
    mutating func read(into settings: inout Settings, warnings: inout [String]) throws(SettingsError) {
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
            root = try YAML.parse(text.view) { [path] warning in warnings.append("\(path), \(warning)") }
        } catch {
            throw SettingsError("error converting YAML to JSON: yaml: \(error)")
        }
        guard let root, !root.isNull else { return }
        guard case .map(var entries) = root.content else {
            throw SettingsError(
                "\(path): expected lines such as `name: m1`. A file with lines such as ETCD_NAME=m1 is for "
                    + "EnvironmentFile= in a systemd unit")
        }
        if entries.count == 1, case .map(let children)? = root["etcd"]?.content {
            warnings.append("\(path): the keys of the section `etcd:` belong to the top level")
            entries = children
            acceptsUnderscores = true
        }

        // We also accept a flag such as `cert-file` at the top level, but only its section counts in etcd. So the
        // sections come last, to take precedence.
        let ordered = entries.filter { Self.sections[$0.key] == nil } + entries.filter { Self.sections[$0.key] != nil }
        for entry in ordered { try apply(entry, in: nil, to: &settings, warnings: &warnings) }
    }

    /// Applies a line such as `--name=m1` or `--name "m1" \`, ignoring shell quotes and line continuations.
    private func apply(flagLine line: Substring, to settings: inout Settings) throws(SettingsError) {
        // Trim the end before removing the quotes. Otherwise `" "` would become an empty value, which turns a flag off.
        var text = line.drop { $0 == "-" }
        while text.last == " " || text.last == "\\" { text.removeLast() }
        let parts = text.split(maxSplits: 1, omittingEmptySubsequences: false) { $0 == "=" || $0 == " " }
        guard let name = parts.first, let flag = FlagTable.all[String(name)] else {
            throw SettingsError("\(path): flag provided but not defined: \(line)")
        }
        let shellCharacters = "\"'\\"
        let value: String = parts.count == 2 ? parts[1].filter { !shellCharacters.contains($0) } : "true"
        try set(flag, to: value, in: path, of: &settings)
    }

    /// Applies one YAML key, or all the keys in it if it's a section. `section` is nil at the top level.
    private func apply(
        _ entry: YAMLNode.Entry, in section: String?, to settings: inout Settings, warnings: inout [String]
    ) throws(SettingsError) {
        let location = "\(path), line \(entry.value.line)"
        var key = entry.key.lowercased()
        if acceptsUnderscores, key.contains("_") {
            key = String(key.map { $0 == "_" ? "-" : $0 })
            warnings.append("\(location): write \(key) instead of \(entry.key)")
        }

        let prefix = section.map { $0 + "." } ?? ""
        if !key.contains("."), Self.sections[prefix + key] != nil {
            if entry.value.isNull { return }
            guard case .map(let children) = entry.value.content else {
                throw SettingsError("\(location): \(key) is a section, so it needs indented lines such as `KEY: VALUE`")
            }
            for child in children { try apply(child, in: prefix + key, to: &settings, warnings: &warnings) }
        } else if let flag = Self.flag(for: key, in: section, with: entry.value) {
            try apply(entry.value, of: flag, at: location, to: &settings)
        } else {
            warnings.append("\(location): unknown key \(prefix)\(entry.key); it is ignored")
        }
    }

    /// Returns the flag that a key stands for, or nil if its section has no such key.
    private static func flag(for key: String, in section: String?, with value: YAMLNode) -> Flag? {
        var name = key == "experimental-snapshot-catch-up-entries" ? "experimental-snapshot-catchup-entries" : key
        if let section {
            guard let nameInSection = sections[section]?[key] else { return nil }
            name = nameInSection
        }
        guard !["config-file", "version"].contains(name) else { return nil }
        guard let flag = FlagTable.all[name] ?? fileOnlyFlags.first(where: { $0.name == name }) else { return nil }

        // An unknown section may share its name with a flag that's no longer in use, such as `snapshot` or `discovery`.
        let isInUse = if case .works = flag.support { RemovedFlags.warning(about: name) == nil } else { false }
        return isInUse || value.text != nil ? flag : nil
    }

    private func apply(
        _ value: YAMLNode, of flag: Flag, at location: String, to settings: inout Settings
    ) throws(SettingsError) {
        if value.isNull { return }
        let items = if case .list(let items) = value.content { items } else { [value] }
        let texts = items.compactMap(\.text)
        guard texts.count == items.count else {
            throw SettingsError("\(location): \(flag.name) needs a value, but has a section or a nested list")
        }

        // Don't join the items of a real list only to split them again, since a common name can contain a comma.
        if case .list = value.content, case .list(let keyPath) = flag.value, !texts.isEmpty {
            do throws(SettingsError) {
                settings[keyPath: keyPath] = try flag.checked(items: texts)
            } catch { throw SettingsError("\(location): invalid value for \(flag.name): \(error)") }
            return
        }

        // An empty value keeps the default. The exception is an explicitly empty member list, which must fail rather
        // than start a single-member cluster (`Settings.cluster`).
        var text = texts.joined(separator: ",")
        if text.isEmpty {
            if flag.name == "initial-cluster" { settings.invocationFlags.insert(flag.name) }
            return
        }

        // Translate YAML's notation for numbers, durations and Booleans into what the flag expects.
        if case .text(_, isQuoted: false) = value.content, flag.isNumber || flag.isDuration {
            text = Self.wholeNumber(text) ?? text
        }
        if flag.isDuration, Int64(text) != nil { text += "ns" }
        if flag.isBoolean { text = Self.booleans[text.lowercased()] ?? text }
        try set(flag, to: text, in: location, of: &settings)
    }

    /// Rewrites a whole number such as `1_000`, `1e9` or `100.0` as decimal digits. Returns nil for anything else.
    private static func wholeNumber(_ text: String) -> String? {
        if let integer = GoValues.integer(text) { return String(integer) }
        guard text.allSatisfy({ "+-.0123456789eE".contains($0) }) else { return nil }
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
}

extension DiskError {
    /// The error message. For a missing file, the most common case, it matches Go's and therefore etcd's.
    package var goErrorText: String {
        kind == .notFound ? "\(call.rawValue) \(path): no such file or directory" : description
    }
}
