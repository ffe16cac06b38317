// Placeholders.swift: finding the hostnames, paths and IDs to put into a finding's suggested commands.
//
// Advice is easier to follow if its commands are ready to run, so we fill in their placeholders from the evidence:
//
//     template    getent hosts HOST
//     log line    lookup db3.example on 10.0.0.2:53: no such host
//     result      getent hosts db3.example
//
// Values come from the lines that the finding cites, or from the configuration of the member it's about. If no source
// has a value, the placeholder is left for the user. CommandTemplates.swift does the substitution and quoting.
//
// READ NEXT  KnownMessageChecks.swift

import Evidence
import KnownMessages

/// Looks up the placeholder values for one finding.
struct Placeholders {
    private static let defaultClientPort = "2379"
    private static let defaultPeerPort = "2380"
    private static let leaseIDHexDigits = 16

    let diagnosis: Diagnosis
    let finding: Finding

    /// Returns the unquoted value for a placeholder, or nil if the evidence doesn't have one.
    func value(of placeholder: String) -> String? {
        switch placeholder {
        case "HOST": host
        case "HOST:2379": hostAndPort(separator: ":", forPeers: false)
        case "HOST 2379": hostAndPort(separator: " ", forPeers: false)
        case "HOST 2380": hostAndPort(separator: " ", forPeers: true)
        case "URL": baseURL
        case "PEER-URL": otherPeerURL ?? baseURL
        case "EVERY-MEMBER": diagnosis.allEndpoints
        case "DATA-DIR": dataDirectory
        case "PATH": citedPaths.first ?? dataDirectory
        case "FILE": faultyFile
        case "CERT": finding.entry?.name == "tls-files" ? tlsFile("cert", suffix: ".crt") : faultyFile
        case "KEY": tlsFile("key", suffix: ".key")
        case "CA": flag("--cacert")
        case "USER": userName
        case "LEASE": citedWords.first { $0.count == Self.leaseIDHexDigits && UInt64($0, radix: 16) != nil }
        case "PREFIX": requestedKey
        case "ID": otherHealthyMemberID
        default: nil
        }
    }

    // MARK: - Searching the cited lines

    private var evidence: Evidence { diagnosis.evidence }
    private var citedEvents: [LoggedEvent] { finding.citations.map { $0[0] } }
    /// The member at fault, or else the one that logged the first cited line.
    private var member: String { finding.members.first ?? citedEvents.first?.member ?? "" }

    /// The text of the cited lines, and of the shell commands that produced them.
    private var citedTexts: [String] {
        citedEvents.flatMap { event in
            [event["error"], event["path"], event.message, event["command"]].compactMap { $0 }
        }
    }
    private var citedWords: [String] { citedTexts.flatMap(\.words) }
    private var citedPaths: [String] { citedWords.map(\.withoutTrailingColon).filter(\.looksLikePath) }

    private func flag(_ name: String) -> String? { citedTexts.lazy.compactMap { $0.argument(after: name) }.first }

    private func field(_ names: String...) -> String? {
        citedEvents.flatMap { event in names.compactMap { event[$0] } }.first
    }

    private func text(after phrase: String, until terminators: String) -> String? {
        citedTexts.lazy.compactMap { $0.text(after: phrase, until: terminators) }.first
    }

    // MARK: - Addresses

    private var host: String? {
        if let unresolvedName = text(after: "lookup ", until: " :") { return unresolvedName }
        return field("host")?.host ?? address(forPeers: true)?.host
    }

    private var citedURL: String? {
        // A live status has the queried endpoint in place of a file name.
        if let status = citedEvents.first(where: { $0.kind == .status }) { return status.file }
        return citedWords.first { $0.hasPrefix("http://") || $0.hasPrefix("https://") } ?? flag("--endpoints")
    }

    /// The cited URL, with a scheme and without a path.
    private var baseURL: String? {
        guard let url = citedURL else { return nil }
        let scheme = url.hasPrefix("https") ? "https://" : "http://"
        return scheme + url.withoutSchemeAndPath
    }

    private var otherPeerURL: String? { evidence.peerURLs.filter { $0.key != member }.values.min() }

    /// The host and port that couldn't be reached. Falls back to the member's configured peer or client URL.
    private func address(forPeers: Bool) -> String? {
        if let dialed = text(after: "dial tcp ", until: " \"") {
            return dialed.withoutTrailingColon.withoutSchemeAndPath
        }

        // The Go client logs a target such as etcd-endpoints://0xc000124000/10.0.0.1:2379.
        if let target = field("target")?.split(separator: "/").last { return String(target) }

        let configuredURL = forPeers ? evidence.peerURLs[member] : evidence.clientURLs[member]
        return (citedURL ?? configuredURL)?.withoutSchemeAndPath
    }

    private func hostAndPort(separator: Character, forPeers: Bool) -> String? {
        guard let address = address(forPeers: forPeers) else { return nil }
        var port = forPeers ? Self.defaultPeerPort : Self.defaultClientPort
        if let suffix = address.split(separator: ":").dropFirst().last, let number = Int(suffix) {
            port = String(number)
        }

        // An IPv6 address needs its brackets when a colon follows.
        let needsBrackets = separator == ":" && address.hasPrefix("[")
        let host = needsBrackets ? "[\(address.host)]" : address.host
        return "\(host)\(separator)\(port)"
    }

    // MARK: - Files

    private var dataDirectory: String? {
        if let configured = evidence.dataDirectory(of: member) { return configured }
        if let cited = field("data-dir", "dir") ?? flag("--data-dir") { return cited }
        if let enclosing = citedPaths.lazy.compactMap(\.enclosingDataDirectory).first { return enclosing }
        return text(after: "mkdir ", until: ":")
    }

    /// The snapshot or client certificate that the finding is about.
    private var faultyFile: String? {
        if finding.entry?.name.hasPrefix("snapshot-") == true { return snapshotFile }

        // The client's own certificate is only at fault if the other side rejected it.
        return citedEvents.contains(where: \.isRemoteTLSError) ? flag("--cert") : nil
    }

    private var snapshotFile: String? {
        if let inspected = citedEvents.first(where: { $0.kind == .measured }) { return inspected.file }
        if let path = citedPaths.first(where: { $0.hasSuffix(".db") }) { return path }
        return citedTexts.lazy.compactMap { $0.argument(after: "restore") ?? $0.argument(after: "status") }.first
    }

    /// Finds a TLS file by its suffix, by the flag called `name`, or in the member's configuration.
    private func tlsFile(_ name: String, suffix: String) -> String? {
        if let path = citedPaths.first(where: { $0.hasSuffix(suffix) }) { return path }
        if let path = flag("--\(name)") { return path }
        return evidence.certificateFile(name, of: member, forPeers: true)
            ?? evidence.certificateFile(name, of: member, forPeers: false)
    }

    // MARK: - Users, keys and members

    private var userName: String? {
        if let name = field("user-name") { return name }

        // The flag may have a password after a colon.
        return flag("--user")?.split(separator: ":").first.map(String.init)
    }

    /// The key in a cited get or watch command: the first argument that isn't a flag, a number or a URL.
    private var requestedKey: String? {
        guard let command = field("command") else { return nil }
        let arguments = command.words.drop { $0 != "watch" && $0 != "get" }.dropFirst()
        return arguments.first { !$0.hasPrefix("-") && Int($0) == nil && !$0.containsAny("://") }
    }

    private var otherHealthyMemberID: String? {
        diagnosis.clusterOverview.healthyProcesses.filter { $0.key != member }.values.map(\.id).min()
    }
}

extension Evidence {
    /// The member's configured data directory, or else the path of a copy in the sources that isn't in an archive.
    func dataDirectory(of member: String) -> String? {
        for process in processes.reversed() where process.member == member {
            if let path = process.setting("data-dir") { return path }
            if let path = process[.flags].first?["args"]?.argument(after: "--data-dir") { return path }
        }
        let store = stores.last { $0.member == member && !$0.isSnapshot && !$0.file.containsAny(".tar", ".tgz") }
        guard let path = store?.file else { return nil }
        return path.enclosingDataDirectory ?? path
    }

    /// The path of a TLS file that the member logged at startup. `name` is "cert", "key" or "trusted-ca".
    func certificateFile(_ name: String, of member: String, forPeers: Bool) -> String? {
        let line = self[.certificates].of(member).last { $0.message.containsAny("peer") == forPeers }
        guard let settings = line?["tls-info"] else { return nil }

        // Include the space before the name, so that we don't match the end of a longer one.
        return " \(settings)".text(after: " \(name) = ", until: ",")
    }
}

extension String {
    /// The word that follows a flag or subcommand in this command line or logged argument list.
    func argument(after word: String) -> String? { words.drop { $0 != word }.dropFirst().first }

    fileprivate var words: [String] { split { $0.isWhitespace || "\"'\\(),;=".contains($0) }.map(String.init) }
    fileprivate var withoutTrailingColon: String { hasSuffix(":") ? String(dropLast()) : self }
    fileprivate var withoutSchemeAndPath: String { text(after: "://", until: "/") ?? self }

    fileprivate var looksLikePath: Bool {
        if containsAny("://") { return false }
        return hasPrefix("/") || containsAny("/member/") || [".crt", ".pem", ".key", ".db"].contains(where: hasSuffix)
    }

    /// The part of this path before "member", the subdirectory where etcd keeps its files. Nil if there is none.
    fileprivate var enclosingDataDirectory: String? {
        let components = split(separator: "/", omittingEmptySubsequences: false)
        guard let position = components.lastIndex(of: "member") else { return nil }
        return components[..<position].joined(separator: "/")
    }
}
