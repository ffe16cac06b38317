// FaultCommands.swift: the commands that break the network and the disks, and `heal`, which repairs them.
//
// Breaking a real network or disk needs root, so we ask the members to simulate the faults (FaultRequests.swift). A
// member then drops or delays messages, stalls its fsyncs, or pauses altogether. A fault lives in the member's process,
// so it also ends when that process exits.
//
// To cut a link, we inject a fault at both ends. One member could block both directions by itself, but each member only
// traces its own faults, so a diagram would show the cut on just one side.
//
// Each command receives its arguments as `words`, which `Grammar` has already validated.
//
// READ NEXT  FaultRequests.swift

import Files

extension Session {
    // MARK: Network links

    private enum LinkChange { case cut, reconnect, keep }

    /// Decides what should happen to the link between two members, given their names.
    private typealias LinkRule = (_ member: String, _ peer: String) -> LinkChange

    /// Runs `cut n1 n2`, which blocks traffic between two members.
    func cut(_ words: [String]) throws(PlaygroundError) {
        // Check that both are running first, so that we don't cut just one end of the link.
        for name in words { _ = try runningMember(name) }
        try changeLink(between: words, .cut)
    }

    /// Runs `isolate n1`, which cuts all of a member's links.
    func isolate(_ words: [String]) throws(PlaygroundError) {
        let isolated = try runningMember(words[0]).name
        let peers = cluster.members.map(\.name).filter { $0 != isolated }
        try changeLinks(at: [isolated] + peers) { member, peer in
            member == isolated || peer == isolated ? .cut : .keep
        }
    }

    /// Runs `partition n1 | n2 n3`, which cuts the links between groups and reconnects those within each group.
    func partition(_ words: [String]) throws(PlaygroundError) {
        let groups = words.split(separator: "|")
        let names = Array(groups.joined())
        func shareGroup(_ member: String, _ peer: String) -> Bool {
            groups.contains { $0.contains(member) && $0.contains(peer) }
        }

        // We reconnect first, or the old and new cuts together could cause an outage that nobody asked for.
        try changeLinks(at: names) { member, peer in shareGroup(member, peer) ? .reconnect : .keep }
        try changeLinks(at: names) { member, peer in shareGroup(member, peer) ? .reconnect : .cut }
    }

    private func changeLink(between names: [String], _ change: LinkChange) throws(PlaygroundError) {
        try changeLinks(at: names) { member, peer in Set([member, peer]) == Set(names) ? change : .keep }
    }

    /// Applies `rule` at each of the named members that's running.
    private func changeLinks(at names: [String], _ rule: LinkRule) throws(PlaygroundError) {
        try changeFaults(of: names.compactMap { cluster[$0] }) { member throws(PlaygroundError) in
            try changeLinks(of: member, rule)
        }
    }

    /// Applies `rule` to this member's end of each of its links.
    private func changeLinks(of member: MemberProcess, _ rule: LinkRule) throws(PlaygroundError) {
        // Work out which peers should end up blocked. We skip any that have never started, and so have no log file,
        // because the other members don't know their names yet.
        let knownNames = cluster.members.filter { FileSystem().contains($0.logFile) }.map(\.name)
        let cuts = try activeFaults([.cut], of: member)
        let peersToBlock = knownNames.filter { peer in
            guard peer != member.name else { return false }
            switch rule(member.name, peer) {
            case .cut: return true
            case .reconnect: return false
            case .keep: return cuts.contains { $0.peers.contains(peer) }
            }
        }

        // One fault can cover several links and can only end as a whole, so it has to go if any of them is reconnected.
        var obsoleteCuts: [ActiveFault] = []
        var coveredPeers: [String] = []
        for cut in cuts {
            if cut.peers.contains(where: { rule(member.name, $0) == .reconnect }) {
                obsoleteCuts.append(cut)
            } else {
                coveredPeers += cut.peers
            }
        }

        // Inject the new fault before ending the old ones, so that no message slips through a link that stays cut.
        let uncoveredPeers = peersToBlock.filter { !coveredPeers.contains($0) }
        if !uncoveredPeers.isEmpty { try injectCut(from: uncoveredPeers, at: member) }
        try endFaults(obsoleteCuts, at: member)
    }

    // MARK: Delays, disks and pauses

    private static let diskFaults: [ActiveFault.Kind] = [.slowDisk, .hangDisk]

    /// Runs `delay MEMBER MILLISECONDS`, where 0 ends the delay.
    func delay(_ words: [String]) throws(PlaygroundError) {
        let milliseconds = words[1]
        try replaceFaults([.delay], with: milliseconds == "0" ? nil : .delay, arguments: words)
    }

    func slowDisk(_ words: [String]) throws(PlaygroundError) {
        try replaceFaults(Self.diskFaults, with: .slowDisk, arguments: words)
    }

    func hangDisk(_ words: [String]) throws(PlaygroundError) {
        try replaceFaults(Self.diskFaults, with: .hangDisk, arguments: words)
    }

    func pause(_ words: [String]) throws(PlaygroundError) {
        try replaceFaults([], with: .pause, arguments: words)
    }

    func resume(_ words: [String]) throws(PlaygroundError) {
        try replaceFaults([.pause], with: nil, arguments: words)
    }

    /// Replaces a member's faults of the given kinds with a new one, or just ends them if `newKind` is nil. The server
    /// would otherwise add a second delay to the first. `arguments` are the member's name and, optionally,
    /// milliseconds.
    private func replaceFaults(_ oldKinds: [ActiveFault.Kind], with newKind: ActiveFault.Kind?, arguments: [String])
        throws(PlaygroundError)
    {
        let member = try runningMember(arguments[0])
        let oldFaults = try activeFaults(oldKinds, of: member)
        guard let newKind else { return try endFaults(oldFaults, at: member) }

        // If we ended the old fault first, the member would recover for a moment, and the timeline would say so.
        try injectFault(newKind, milliseconds: arguments.dropFirst().first, replacing: oldFaults.first, at: member)
        try endFaults(Array(oldFaults.dropFirst()), at: member)
    }

    // MARK: Healing

    /// Ends every fault, one member's faults, or the cut between two members. A member that is down stays down.
    func heal(_ words: [String]) throws(PlaygroundError) {
        switch words.count {
        case 0: try changeFaults(of: cluster.members, endAllFaults)
        case 1: try heal(member: words[0])
        default: try changeLink(between: words, .reconnect)
        }
    }

    /// Ends one member's faults. A cut is in force at both ends of a link, so its peers have to end their half too.
    private func heal(member name: String) throws(PlaygroundError) {
        try changeFaults(of: cluster.members) { member throws(PlaygroundError) in
            if member.name == name {
                try endAllFaults(at: member)
            } else {
                try changeLinks(of: member) { _, peer in peer == name ? .reconnect : .keep }
            }
        }
    }

    /// Calls `change` for each running member, then retries those that failed. A member that restarted during a cut
    /// only replies once the others have ended that cut.
    private func changeFaults(of members: [MemberProcess], _ change: (MemberProcess) throws(PlaygroundError) -> Void)
        throws(PlaygroundError)
    {
        var failedMembers: [MemberProcess] = []
        for member in members where member.processID != nil {
            do { try change(member) } catch { failedMembers.append(member) }
        }
        for member in failedMembers { try change(member) }
    }
}
