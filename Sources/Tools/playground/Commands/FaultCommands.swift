// FaultCommands.swift: breaking the network and the disks.
//
// Breaking a real network or disk needs root, so the members simulate the faults themselves. A server that was started
// with `--enable-fault-injection` accepts HTTP requests for faults at /debug/faults. It then loses or delays messages, waits
// before each fsync, or does nothing. A fault lives in the member's process, so it also ends with that process.
//
// A CUT is requested at both members. One of them could block both directions alone, but each member records only its
// own faults in its trace. A diagram would then show the cut at one member only.
//
// READ NEXT  LoadGenerator.swift

import Bytes
import EtcdCaller
import EventLoop
import Files
import HTTP
import JSON
import TLS

extension Session {
    func cut(_ words: [String]) throws(PlaygroundError) {
        // Otherwise the command would cut the link at one end, and then fail at the other.
        for name in words { _ = try runningMember(name) }
        try changeLinks(at: words) { Set([$0, $1]) == Set(words) ? true : nil }
    }

    func isolate(_ words: [String]) throws(PlaygroundError) {
        let name = try runningMember(words[0]).name
        try changeLinks(at: [name] + cluster.members.map(\.name).filter { $0 != name }) {
            $0 == name || $1 == name ? true : nil
        }
    }

    /// Links within a group work afterwards, even if they were cut before.
    func partition(_ words: [String]) throws(PlaygroundError) {
        let groups = words.split(separator: "|")
        let isApart = { (one: String, other: String) in !groups.contains { $0.contains(one) && $0.contains(other) } }
        // We reconnect first, or the old and new cuts together could cause an outage that nobody asked for.
        try changeLinks(at: Array(groups.joined())) { isApart($0, $1) ? nil : false }
        try changeLinks(at: Array(groups.joined()), isApart)
    }

    /// `isCut` says what the link between two members should become, or nil to leave it as it is.
    private func changeLinks(at names: [String], _ isCut: @escaping (String, String) -> Bool?) throws(PlaygroundError) {
        try changeFaults(of: names.compactMap { cluster[$0] }) { member throws(PlaygroundError) in
            try changeLinks(of: member, isCut)
        }
    }

    /// Changes only this member's end of each link.
    private func changeLinks(of member: MemberProcess, _ isCut: @escaping (String, String) -> Bool?)
        throws(PlaygroundError)
    {
        // A member that has never started has no name that the others would know.
        let all = cluster.members.filter { FileSystem().fileExists($0.logFile) }.map(\.name)
        let peers = { (fault: JSONValue) in fault["peers"]?.elements?.compactMap(\.string) ?? [] }
        let cuts = try activeFaults(["cut"], of: member)
        let wanted = all.filter { $0 != member.name && isCut(member.name, $0) ?? cuts.flatMap(peers).contains($0) }

        // One fault can cover several links, and can only end as a whole. We begin its replacement first, so no message
        // slips through a link that stays cut.
        let isKept = { (fault: JSONValue) in !peers(fault).contains { isCut(member.name, $0) == false } }
        let missing = wanted.filter { !cuts.filter(isKept).flatMap(peers).contains($0) }
        if !missing.isEmpty { try request("POST", #"{"fault":"cut","peers":\#(missing)}"#, of: member) }
        try end(cuts.filter { !isKept($0) }, at: member)
    }

    func delay(_ words: [String]) throws(PlaygroundError) {
        try replace(["delay"], with: words[1] == "0" ? nil : "delay", words)
    }
    func slowDisk(_ words: [String]) throws(PlaygroundError) { try replace(Self.diskFaults, with: "slow-disk", words) }
    func hangDisk(_ words: [String]) throws(PlaygroundError) { try replace(Self.diskFaults, with: "hang-disk", words) }
    func pause(_ words: [String]) throws(PlaygroundError) { try replace([], with: "pause", words) }
    func resume(_ words: [String]) throws(PlaygroundError) { try replace(["pause"], with: nil, words) }
    private static let diskFaults = ["slow-disk", "hang-disk"]

    /// The server adds faults up, but a second `delay` should replace the first. `words` are the member and any milliseconds.
    private func replace(_ kinds: [String], with new: String?, _ words: [String]) throws(PlaygroundError) {
        let member = try runningMember(words[0])
        let old = try activeFaults(kinds, of: member)
        guard let new else { return try end(old, at: member) }

        // If we ended the old fault first, the member would recover for a moment, and the timeline would say so.
        let amount = words.dropFirst().map { #","milliseconds":\#($0)"# }.joined()
        let body = #"{"fault":"\#(new)"\#(amount)}"#
        try request(old.isEmpty ? "POST" : "PUT", body, path: old.first.map(path) ?? "", of: member)
        try end(Array(old.dropFirst()), at: member)
    }

    /// Ends every fault, one member's faults, or the cut between two members. A member that is down stays down.
    func heal(_ words: [String]) throws(PlaygroundError) {
        switch words.count {
        case 0:
            try changeFaults(of: cluster.members) { member throws(PlaygroundError) in try request("DELETE", of: member)
            }
        case 1: try heal(member: words[0])
        default: try changeLinks(at: words) { Set([$0, $1]) == Set(words) ? false : nil }
        }
    }

    /// A cut is in force at both ends of a link, so the member's peers have to end their half of it too.
    private func heal(member name: String) throws(PlaygroundError) {
        try changeFaults(of: cluster.members) { member throws(PlaygroundError) in
            if member.name == name {
                try request("DELETE", of: member)
            } else {
                try changeLinks(of: member) { _, peer in peer == name ? false : nil }
            }
        }
    }

    /// A member that restarted during a cut only replies once the others have ended that cut, so each gets a second chance.
    private func changeFaults(of members: [MemberProcess], _ change: (MemberProcess) throws(PlaygroundError) -> Void)
        throws(PlaygroundError)
    {
        var silent: [MemberProcess] = []
        for member in members where member.processID != nil {
            do { try change(member) } catch { silent.append(member) }
        }
        for member in silent { try change(member) }
    }

    /// The faults that are active, in words.
    func faults() -> [(member: MemberProcess, effect: String)] {
        cluster.members.flatMap { member in
            let faults = (try? request("GET", of: member))?["faults"]?.elements ?? []
            return faults.map { (member, $0["effect"]?.string ?? "") }
        }
    }

    private func activeFaults(_ kinds: [String], of member: MemberProcess) throws(PlaygroundError) -> [JSONValue] {
        (try request("GET", of: member)["faults"]?.elements ?? []).filter { kinds.contains($0["fault"]?.string ?? "") }
    }

    private func end(_ faults: [JSONValue], at member: MemberProcess) throws(PlaygroundError) {
        for fault in faults { try request("DELETE", path: path(of: fault), of: member) }
    }

    private func path(of fault: JSONValue) -> String { "/\(fault["id"]?.integer(Int.self) ?? 0)" }

    @discardableResult
    private func request(_ method: String, _ body: String? = nil, path: String = "", of member: MemberProcess)
        throws(PlaygroundError)
        -> JSONValue
    {
        guard let endpoint = Endpoint("127.0.0.1:\(member.clientPort)") else { throw PlaygroundError("invalid port") }
        var tls: TLSContext?
        if cluster.hasTLS { tls = try? TLSContext(.client, files: cluster.clientSettings.tls) }
        let page = HTTPClient(to: endpoint, tls: tls, on: client.loop)
        defer { page.close() }
        let reply: HTTPReply = try waitForResult { done in
            let body = body.map { ByteSlice(utf8: $0) }
            page.fetch(method, "/debug/faults" + path, body: body, timeout: 1_000_000_000, done: done)
        }
        guard case .reply(let status, _, let text) = reply else {
            throw PlaygroundError("\(member.name) does not respond")
        }
        guard status == 200, let json = try? JSONValue(parsing: text.view) else {
            throw PlaygroundError("\(member.name): \(text.lossyText.withoutTrailingNewline)")
        }
        return json
    }
}

extension String {
    /// Without a line break at the end.
    var withoutTrailingNewline: String { hasSuffix("\n") ? String(dropLast()) : self }
}
