// Placeholders.swift: putting the names from the evidence into the commands of the advice.
//
//     getent hosts HOST     +     "lookup db3.example on 10.0.0.2:53: no such host"     =     getent hosts db3.example
//
// A value comes from the lines that the finding cites, or else from the settings of the member that it is about. A
// placeholder stays if no source has its value. People paste these commands into a shell, and a client can get a word into
// a log, so values are quoted.
//
// READ NEXT  KnownMessageChecks.swift

import Catalogue
import Evidence

extension String {
    var shellQuoted: String {
        let isPlain = allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_./:,=@+".contains($0)) }
        return isPlain ? self : "'" + map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    /// Replaces the placeholders in a command. A value never becomes a flag.
    func fillingPlaceholders(with value: (String) -> String?) -> String {
        var done = ""
        var rest = self[...]
        while let start = rest.firstIndex(where: \.isUppercase) {
            var name = rest[start...].prefix { $0.isUppercase || $0 == "-" }
            // The port belongs to the address.
            let port = rest[name.endIndex...].prefix(5)
            if name == "HOST", [":2379", " 2379", " 2380"].contains(port) { name = rest[start..<port.endIndex] }
            done += rest[..<start]
            let isWord = done.isEmpty || [" ", "=", "://"].contains(where: done.hasSuffix)
            let found = isWord ? value(String(name)).flatMap { $0.isEmpty || $0.hasPrefix("-") ? nil : $0 } : nil
            let words = name.contains(" ") ? found?.split(separator: " ").map(String.init) : found.map { [$0] }
            done += words?.map(\.shellQuoted).joined(separator: " ") ?? String(name)
            rest = rest[name.endIndex...]
        }
        return done + rest
    }

    fileprivate var words: [String] { split { $0.isWhitespace || "\"'\\(),;=".contains($0) }.map(String.init) }

    /// The value of a flag in this command, or in a member's list of arguments.
    func value(ofFlag flag: String) -> String? { words.drop { $0 != flag }.dropFirst().first }

    fileprivate var isKey: Bool { !hasPrefix("-") && Int(self) == nil && !containsAny("://") }

    fileprivate var paths: [String] {
        words.map { $0.hasSuffix(":") ? String($0.dropLast()) : $0 }.filter { word in
            !word.containsAny("://")
                && (word.hasPrefix("/") || word.containsAny("/member/")
                    || [".crt", ".pem", ".key", ".db"].contains(where: word.hasSuffix))
        }
    }

    /// The part of a path before the directory `member`.
    fileprivate var dataDirectory: String? {
        let parts = split(separator: "/", omittingEmptySubsequences: false)
        return parts.lastIndex(of: "member").map { parts[..<$0].joined(separator: "/") }
    }
}

extension Evidence {
    /// Where the member keeps its data, or else where the sources have a copy that is no archive.
    func dataDirectory(of member: String) -> String? {
        let own = runs.filter { $0.member == member }.reversed()
        let copy = stores.last { $0.member == member && !$0.isSnapshot && !$0.file.containsAny(".tar", ".tgz") }?.file
        return own.lazy.compactMap { $0.setting("data-dir") ?? $0[.flags].first?["args"]?.value(ofFlag: "--data-dir") }
            .first
            ?? copy.map { $0.dataDirectory ?? $0 }
    }

    /// A file that the member uses for TLS: its `cert`, `key` or `trusted-ca`.
    func certificateFile(_ name: String, of member: String, forPeers: Bool) -> String? {
        let line = self[.certificates].of(member).last { $0.message.containsAny("peer") == forPeers }
        return line?["tls-info"].flatMap { " \($0)".text(after: " \(name) = ", until: ",") }
    }
}

/// The values that the sources give to the placeholders of one finding.
struct Placeholders {
    let diagnosis: Diagnosis
    let finding: Finding

    private var evidence: Evidence { diagnosis.evidence }
    private var facts: [Fact] { finding.citations.map { $0[0] } }
    private var member: String { finding.members.first ?? facts.first?.member ?? "" }
    /// What the cited lines say, and the commands that led to them.
    private var texts: [String] {
        facts.flatMap { [$0["error"], $0["path"], $0.message, $0["command"]].compactMap { $0 } }
    }

    private func flag(_ name: String) -> String? { texts.lazy.compactMap { $0.value(ofFlag: name) }.first }
    private func field(_ names: String...) -> String? { facts.flatMap { fact in names.compactMap { fact[$0] } }.first }
    private func text(after phrase: String, until ends: String) -> String? {
        texts.lazy.compactMap { $0.text(after: phrase, until: ends) }.first
    }

    private func path(ending ends: String...) -> String? {
        texts.flatMap(\.paths).first { ends.contains(where: $0.hasSuffix) }
    }

    private var url: String? {
        let asked = facts.first { $0.kind == .status }?.file
        let mentioned = texts.flatMap(\.words).first { $0.hasPrefix("http://") || $0.hasPrefix("https://") }
        return asked ?? mentioned ?? flag("--endpoints")
    }

    /// The host and the port that could not be reached.
    private func address(forPeers: Bool) -> String? {
        let dialed = text(after: "dial tcp ", until: " \"").map { $0.hasSuffix(":") ? String($0.dropLast()) : $0 }
        // The target of the Go client looks like etcd-endpoints://0xc000124000/10.0.0.1:2379.
        let target = field("target")?.split(separator: "/").last.map(String.init)
        let known = forPeers ? evidence.peerURLs[member] : evidence.clientURLs[member]
        return (dialed ?? target ?? url ?? known).map { $0.text(after: "://", until: "/") ?? $0 }
    }

    private func hostAndPort(_ separator: Character, usualPort: String) -> String? {
        guard let address = address(forPeers: usualPort == "2380") else { return nil }
        let port = address.split(separator: ":").dropFirst().last.flatMap { Int($0) }.map(String.init) ?? usualPort
        let isBracketed = separator == ":" && address.hasPrefix("[")
        return (isBracketed ? "[\(address.host)]" : address.host) + "\(separator)\(port)"
    }

    private var file: String? {
        guard finding.entry?.name.hasPrefix("snapshot-") == true else {
            // The client's own certificate is the one at fault only if the other side has complained.
            return facts.contains { $0.mentions(["remote error"]) } ? flag("--cert") : nil
        }
        let typed = texts.lazy.compactMap { $0.value(ofFlag: "restore") ?? $0.value(ofFlag: "status") }.first
        return facts.first { $0.kind == .measured }?.file ?? path(ending: ".db") ?? typed
    }

    private func tlsFile(_ name: String) -> String? {
        [true, false].lazy.compactMap { evidence.certificateFile(name, of: member, forPeers: $0) }.first
    }

    func value(of name: String) -> String? {
        switch name {
        case "HOST": text(after: "lookup ", until: " :") ?? field("host")?.host ?? address(forPeers: true)?.host
        case "HOST:2379": hostAndPort(":", usualPort: "2379")
        case "HOST 2379", "HOST 2380": hostAndPort(" ", usualPort: String(name.suffix(4)))
        case "URL":
            url.map { ($0.hasPrefix("https") ? "https://" : "http://") + ($0.text(after: "://", until: "/") ?? $0) }
        case "PEER-URL": evidence.peerURLs.filter { $0.key != member }.values.min() ?? value(of: "URL")
        case "EVERY-MEMBER": diagnosis.allEndpoints
        case "DATA-DIR":
            evidence.dataDirectory(of: member) ?? field("data-dir", "dir") ?? flag("--data-dir")
                ?? texts.flatMap(\.paths).lazy.compactMap(\.dataDirectory).first
                ?? text(after: "mkdir ", until: ":")
        case "PATH": path(ending: "") ?? value(of: "DATA-DIR")
        case "FILE": file
        case "CERT":
            finding.entry?.name == "tls-files" ? path(ending: ".crt") ?? flag("--cert") ?? tlsFile("cert") : file
        case "KEY": path(ending: ".key") ?? flag("--key") ?? tlsFile("key")
        case "CA": flag("--cacert")
        case "USER": field("user-name") ?? flag("--user")?.split(separator: ":").first.map(String.init)
        case "LEASE": texts.flatMap(\.words).first { $0.count == 16 && UInt64($0, radix: 16) != nil }
        case "PREFIX": field("command")?.words.drop { $0 != "watch" && $0 != "get" }.dropFirst().first(where: \.isKey)
        case "ID": diagnosis.clusterOverview.healthy.filter { $0.key != member }.values.map(\.id).min()
        case "TRACES": facts.first?.file.split(separator: ",").first.map(String.init)
        default: nil
        }
    }
}
