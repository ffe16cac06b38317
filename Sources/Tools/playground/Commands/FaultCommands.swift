// FaultCommands.swift: breaking the network and the disks.
//
// Breaking a real network or disk needs root, so the members simulate the faults themselves. A server that was started
// with `--enable-fault-injection` accepts HTTP requests for faults at /debug/faults. It then loses messages, waits
// before each sync, or does nothing. `heal` ends all faults.
//
// A CUT is requested at both members. One of them could block both directions alone, but each member records only its
// own faults in its trace. A picture would then show the cut at one member only.
//
// READ NEXT  Load.swift

import Bytes
import EtcdCaller
import EventLoop
import Files
import HTTP
import JSON
import TLS

extension Session {
    func cut(_ words: [String]) throws(Problem) {
        let (one, other) = (try member(words[0]), try member(words[1]))
        // Otherwise the command would cut the link at one end, and then fail at the other.
        for end in [one, other] where end.process == nil {
            throw Problem("\(end.name) is not running")
        }
        try beginFault(#"{"fault":"cut","peers":["\#(other.name)"]}"#, at: one)
        try beginFault(#"{"fault":"cut","peers":["\#(one.name)"]}"#, at: other)
        say("\(one.name) and \(other.name) receive no messages from each other. `heal` ends this.")
    }

    func isolate(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        try beginFault(#"{"fault":"cut"}"#, at: member)
        for other in cluster.members where other.name != member.name && other.process != nil {
            try beginFault(#"{"fault":"cut","peers":["\#(member.name)"]}"#, at: other)
        }
        say("\(member.name) receives no messages from the others, nor they from it. `heal` ends this.")
    }

    func partition(_ words: [String]) throws(Problem) {
        for group in words.split(separator: "|") {
            let others = words.filter { $0 != "|" && !group.contains($0) }
            let peers = others.map { #""\#($0)""# }.joined(separator: ",")
            for member in cluster.members where group.contains(member.name) && member.process != nil {
                try beginFault(#"{"fault":"cut","peers":[\#(peers)]}"#, at: member)
            }
        }
        say("Messages arrive only within these groups: \(words.joined(separator: " ")). `heal` ends this.")
    }

    func slowDisk(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        try beginFault(#"{"fault":"slow-disk","milliseconds":\#(words[1])}"#, at: member)
        say("Each disk sync of \(member.name) takes \(words[1]) ms longer. `heal` ends this.")
    }

    func hangDisk(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        try beginFault(#"{"fault":"hang-disk"}"#, at: member)
        say("No disk sync of \(member.name) ends. `heal` ends this.")
    }

    func pause(_ words: [String]) throws(Problem) {
        let member = try member(words[0])
        try beginFault(#"{"fault":"pause"}"#, at: member)
        say("\(member.name) does nothing, as if its machine were frozen. `heal` ends this.")
    }

    func heal(_ words: [String]) throws(Problem) {
        // A member that has restarted during a cut replies only when the others have ended that cut.
        var silent: [Member] = []
        for member in cluster.members where member.process != nil {
            do { _ = try request("DELETE", of: member) } catch { silent.append(member) }
        }
        for member in silent { _ = try request("DELETE", of: member) }
        say("All faults have ended.")
    }

    /// The faults that are active, in words.
    func faults() -> [(member: Member, effect: String)] {
        cluster.members.flatMap { member in
            let faults = (try? request("GET", of: member))?["faults"]?.elements ?? []
            return faults.map { (member, $0["effect"]?.string ?? "") }
        }
    }

    private func beginFault(_ body: String, at member: Member) throws(Problem) {
        _ = try request("POST", body, of: member)
    }

    private func request(_ method: String, _ body: String? = nil, of member: Member) throws(Problem) -> JSONValue {
        guard let endpoint = Endpoint("127.0.0.1:\(member.clientPort)") else { throw Problem("invalid port") }
        var tls: TLSContext?
        if cluster.hasTLS { tls = try? TLSContext(.client, files: cluster.clientSettings.tls) }
        let page = HTTPClient(to: endpoint, tls: tls, on: client.loop)
        defer { page.close() }
        let reply: HTTPReply = try result { done in
            let body = body.map { ByteSlice(utf8: $0) }
            page.fetch(method, "/debug/faults", body: body, timeout: 1_000_000_000, done: done)
        }
        guard case .reply(let status, _, let text) = reply else { throw Problem("\(member.name) does not reply") }
        guard status == 200, let json = try? JSONValue(parsing: text.view) else {
            throw Problem("\(member.name): \(text.lossyText.trimmed)")
        }
        return json
    }
}

extension String {
    /// Without a line break at the end.
    var trimmed: String { hasSuffix("\n") ? String(dropLast()) : self }
}
