// FlagParser.swift: turns the command line and the environment into validated `Settings`.
//
// Scripts written for etcd have to keep working, so we follow the syntax of Go's `flag` package:
//
//     -x   and   --x           are equivalent
//     --x v   or   --x=v       set a value; a Boolean flag only accepts the form with `=`
//     no leading dash          ends the flags; etcd treats any remaining argument as an error
//
// Supervisors and tests also rely on the exit codes:
//
//     unknown flag, invalid value      a message and the usage on standard error     exit code 2
//     unknown log level                a message on standard error                   2
//     -h, --help                       usage and flags                               0
//     --version                        the versions                                  0
//     extra argument, invalid setting  an error in the server's logs                 1
//
// A lone `\` and a flag without dashes are common mistakes, so their errors say what to write instead.
//
// READ NEXT  ConfigFile.swift
// SHOWN BY  FlagTests, ProcessTests (side by side with etcd)

internal import GoText
internal import Membership

/// What the program should do for a given command line.
package enum CommandLineAction: Sendable {
    case start(Settings)
    case help
    case version
    /// Print this message and the usage, then exit with code 2.
    case misused(String)
    /// Log the error and exit with code 1.
    case rejected(SettingsError)
}

package enum FlagParser {
    /// Parses and validates the configuration. Messages for the server's logs are appended to `warnings`.
    package static func read(
        arguments: [String], environment: [(name: String, value: String)], warnings: inout [String]
    ) -> CommandLineAction {
        var settings = Settings()
        var remaining = arguments[...]
        do throws(FlagFailure) {
            while let argument = remaining.first, argument.hasPrefix("-"), argument != "-" {
                remaining = remaining.dropFirst()
                if argument == "--" { break }
                try parseFlag(argument, remaining: &remaining, into: &settings)
            }
        } catch {
            switch error {
            case .helpRequested: return .help
            case .usage(let message): return .misused(message)
            }
        }
        if settings.showsVersion { return .version }

        do throws(SettingsError) {
            if let extra = remaining.first {
                throw SettingsError("'\(extra)' is not a valid flag\(advice(about: extra))")
            }

            // Environment variables add to the command line, whereas a configuration file replaces both.
            let fileFromEnvironment = environment.first { $0.name == "ETCD_CONFIG_FILE" }?.value ?? ""
            let file = settings.configFile.isEmpty ? fileFromEnvironment : settings.configFile
            if file.isEmpty {
                try parseEnvironment(environment, into: &settings, warnings: &warnings)
            } else {
                settings = Settings()
                var configFile = ConfigFile(file)
                try configFile.read(into: &settings, warnings: &warnings)
            }

            // Every value is now known, so check the configuration as a whole.
            if let message = settings.missingFeatureError { return .misused(message) }
            warnings += settings.explicitFlags.sorted().compactMap(RemovedFlags.warning)
            settings.warnAboutFlagsWithoutEffect(&warnings)
            try settings.validate(warnings: &warnings)
        } catch { return .rejected(error) }
        return .start(settings)
    }

    /// Returns a hint to append to the error for a stray argument, or an empty string if we have none.
    private static func advice(about argument: String) -> String {
        switch argument {
        case "\\": ": a line of your unit file or script ends with two backslashes. Write only one"
        case _ where FlagTable.all[argument] != nil: ": write --\(argument)"
        default: ""
        }
    }

    /// Why parsing stopped before the end of the flags.
    private enum FlagFailure: Error {
        case helpRequested
        case usage(String)
    }

    /// Parses one flag. If its value is a separate argument, removes that from `remaining`.
    private static func parseFlag(
        _ argument: String, remaining: inout ArraySlice<String>, into settings: inout Settings
    ) throws(FlagFailure) {
        let body = argument.hasPrefix("--") ? argument.dropFirst(2) : argument.dropFirst()
        guard let first = body.first, first != "-", first != "=" else { throw .usage("bad flag syntax: \(argument)") }
        let parts = body.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(parts[0])
        guard let flag = FlagTable.all[name] else {
            if name == "h" || name == "help" { throw .helpRequested }
            throw .usage("flag provided but not defined: -\(name)")
        }

        let text: String
        if parts.count == 2 {
            text = String(parts[1])
        } else if flag.isBoolean {
            text = "true"
        } else if let nextArgument = remaining.popFirst() {
            text = nextArgument
        } else {
            throw .usage("flag needs an argument: -\(name)")
        }

        do throws(SettingsError) {
            try settings.set(flag, to: text)
        } catch {
            if flag.isBoolean { throw .usage("invalid boolean value \"\(text)\" for -\(name): \(error)") }
            throw .usage("invalid value \"\(text)\" for flag -\(name): \(error)")
        }
        settings.invocationFlags.insert(name)
    }

    /// Applies the non-empty `ETCD_` variables. Throws if one sets a flag that's also on the command line.
    private static func parseEnvironment(
        _ environment: [(name: String, value: String)], into settings: inout Settings, warnings: inout [String]
    ) throws(SettingsError) {
        var flagsByVariable: [String: Flag] = [:]
        for flag in FlagTable.all.values { flagsByVariable[flag.variable] = flag }

        for (name, text) in environment where name.hasPrefix("ETCD_") && !text.isEmpty {
            guard let flag = flagsByVariable[name], flag.name != "version" else {
                // This variable has no flag, but it isn't a mistake: etcd needs it to run on unsupported CPUs.
                if name != "ETCD_UNSUPPORTED_ARCH" {
                    let problem = name == "ETCD_VERSION" ? "cannot set special" : "unrecognized"
                    warnings.append("\(problem) environment variable: \(name)=\(text)")
                }
                continue
            }
            guard !settings.invocationFlags.contains(flag.name) else {
                throw SettingsError(
                    "conflicting environment variable is shadowed by corresponding command-line flag (either unset "
                        + "environment variable or disable flag)): \(name)")
            }
            do throws(SettingsError) {
                try settings.set(flag, to: text)
            } catch { throw SettingsError("invalid value \"\(text)\" for \(name): \(error)") }
            settings.invocationFlags.insert(flag.name)
        }
    }
}

extension Settings {
    private static let parseError = SettingsError("parse error")
    private static let deprecationStages = [
        "not-yet", "write-only", "write-only-skip-check", "write-only-drop-data", "gone",
    ]

    /// Parses `text` as the flag's type and stores the value.
    mutating func set(_ flag: Flag, to text: String) throws(SettingsError) {
        func require<Value>(_ value: Value?) throws(SettingsError) -> Value {
            guard let value else { throw Settings.parseError }
            return value
        }
        explicitFlags.insert(flag.name)
        switch flag.value {
        case .string(let keyPath):
            if flag.name == "initial-cluster-state", !["new", "existing"].contains(text) {
                throw SettingsError("invalid value")
            }
            if flag.name == "v2-deprecation", !Self.deprecationStages.contains(text) {
                throw SettingsError("invalid value \"\(text)\"")
            }
            self[keyPath: keyPath] = text
        case .integer(let keyPath): self[keyPath: keyPath] = try require(GoValues.integer(text))
        case .unsigned(let keyPath): self[keyPath: keyPath] = try require(GoValues.unsigned(text))
        case .boolean(let keyPath): self[keyPath: keyPath] = try require(GoValues.boolean(text))
        case .duration(let keyPath): self[keyPath: keyPath] = try require(GoValues.duration(text))
        case .urls(let keyPath):
            self[keyPath: keyPath] = text.isEmpty && flag.defaultText.isEmpty ? [] : try Self.urls(text)
        case .list(let keyPath):
            let items = text.split(separator: ",").map(\.trimmingWhitespace).filter { !$0.isEmpty }
            self[keyPath: keyPath] = text.isEmpty ? [] : try flag.checked(items: items)
        case .gates: try setGates(text)
        case .gate(let gate): gates[gate] = try require(GoValues.boolean(text))
        case .anyString: unusedValues[flag.name] = text
        case .anyInteger: unusedValues[flag.name] = String(try require(GoValues.integer(text)))
        case .anyBoolean: unusedValues[flag.name] = String(try require(GoValues.boolean(text)))
        case .anyDuration:
            _ = try require(GoValues.duration(text))
            unusedValues[flag.name] = text
        }
    }

    private static func urls(_ text: String) throws(SettingsError) -> [MemberURL] {
        do throws(MemberURLError) {
            return try MemberURL.list(
                text.split(separator: ",", omittingEmptySubsequences: false).map { String($0) })
        } catch { throw SettingsError(error.description) }
    }

    /// The flags in `unusedValues` that were set to something other than their default, sorted by name.
    private var nonDefaultUnusedFlags: [(flag: Flag, text: String)] {
        unusedValues.sorted { $0.key < $1.key }.compactMap { name, text in
            guard let flag = FlagTable.all[name] else { return nil }
            let isDefault: Bool =
                switch flag.value {
                case .anyDuration(let nanoseconds): GoValues.duration(text) == nanoseconds
                default: text == flag.defaultText
                }
            return isDefault ? nil : (flag, text)
        }
    }

    /// The error for a flag that requires a feature this server lacks, or nil if there's no such flag. Its first line
    /// matches etcd's error for an unknown flag.
    var missingFeatureError: String? {
        for (flag, text) in nonDefaultUnusedFlags {
            guard case .missing(let reason) = flag.support else { continue }
            return "flag provided but not defined: -\(flag.name)\n--\(flag.name)=\(text): \(reason)"
        }
        return nil
    }

    func warnAboutFlagsWithoutEffect(_ warnings: inout [String]) {
        for (flag, text) in nonDefaultUnusedFlags {
            guard case .noEffect(let reason) = flag.support else { continue }
            warnings.append("--\(flag.name)=\(text) has no effect. \(reason)")
        }
        warnings += warningsAboutGates
    }
}

extension Flag {
    /// The flags that restrict the names in certificates. An empty list allows every name.
    private static let allowLists = [
        "client-cert-allowed-cn", "client-cert-allowed-hostname", "peer-cert-allowed-cn", "peer-cert-allowed-hostname",
    ]

    /// Returns the list to store for a value that wasn't empty. Throws if it's an allow list with only blank items, as
    /// in `$A,$B` with both variables unset. The operator meant to restrict access, so we mustn't turn the check off.
    func checked(items: [String]) throws(SettingsError) -> [String] {
        guard Self.allowLists.contains(name) else { return items }
        let names = items.filter { !$0.allSatisfy(\.isWhitespace) }
        guard !names.isEmpty else {
            throw SettingsError(
                "the list has only blank names. Check for unset variables, or use an empty value to allow every name")
        }
        return names
    }
}
