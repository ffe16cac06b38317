// Operating.swift: the commands that break and repair the cluster. They are those of the playground, and a few more.
//
// READ NEXT  LeaderCommands.swift

import Diagrams
import Identifiers
import Prompts
import Raft
import RaftMessages
import Simulation

extension Sandbox {
    private static let help = """
        Look     status    logs n1    replay    draw election|replication|write|read|mvcc|timeline
        Use      put x 1    get x    get a --prefix    get x --rev=2    get x --consistency=s    del x
                 data config|kubernetes    load    load 10    load stop
                 watch x    watch x --rev=2    watch stop    compact 3
                 txn value("x") = "1" then put y 2; del x else get x
                 lease grant 5    put x 1 --lease=last    lease keep-alive|timetolive|revoke last    lease list
                 A request goes to the leader, unless it has --endpoints=n2.
        Break    kill n1    pause n1    cut n1 n2    isolate leader    partition n1 | n2 n3
                 slow-disk n1 500    hang-disk n1    drop n1 n2    timeout n2
        Repair   start n1    resume n1    mend n1 n2    mend-disk n1    heal
        Operate  stop n1    restart n1    transfer n2    add    remove n3
        """

    func operate(_ command: String, _ words: inout Words) throws(Mistake) {
        switch command {
        case "help": print(Self.help)
        case "status": print((present.map(status) + (load.map { [$0.report.line] } ?? [])).joined(separator: "\n"))
        case "start", "stop":
            let named = try members(&words, 0...1)
            for id in named.isEmpty ? present : named {
                command == "start" ? start(id) : cluster.stop(id)
            }
        case "kill": cluster.crash(try one(&words))
        case "restart":
            let id = try one(&words)
            cluster.stop(id)
            cluster.reportConnections()
            start(id)
        case "pause": cluster.pause(try one(&words))
        case "resume": cluster.resume(try one(&words))
        case "timeout": cluster.operate(try one(&words), .campaign)
        case "slow-disk":
            let time = Int(try Words.number(words.rest.count > 1 ? words.rest.removeLast() : "500", in: 1...60_000))
            cluster.setSyncTime(of: try one(&words), time...time)
        case "hang-disk": cluster.setSyncTime(of: try one(&words), SimulatedMember.hangs)
        case "mend-disk": mendDisk(of: try one(&words))
        case "cut", "mend", "isolate", "partition", "drop", "heal": try changeNetwork(command, &words)
        case "transfer": try transfer(to: members(&words, 0...1).first)
        case "add":
            try words.end()
            try add()
        case "remove": try remove(one(&words))
        case "load": try changeLoad(&words)
        case "data": try writeExamples(&words)
        case "draw": try draw(&words)
        case "logs":
            _ = words.has("follow")
            try showEvents(of: members(&words, 0...1))
        case "replay": print("The button Details shows the replay.")
        case "commands": print("These members have no command lines, because they run inside this page.")
        case "exit": print("To end this cluster, close the tab. Its address repeats the run.")
        default: throw Mistake("there is no command `\(command)`; `help` lists all")
        }
    }

    private func members(_ words: inout Words, _ count: ClosedRange<Int>) throws(Mistake) -> [MemberID] {
        var ids: [MemberID] = []
        while ids.count < count.lowerBound || ids.count < count.upperBound && !words.rest.isEmpty {
            ids.append(try member(named: words.take("a member")))
        }
        try words.end()
        if Set(ids).count < ids.count { throw Mistake("name each member only once") }
        return ids
    }

    private func one(_ words: inout Words) throws(Mistake) -> MemberID { try members(&words, 1...1)[0] }

    private func status(of id: MemberID) -> String {
        guard let raft = cluster.member(id).raft else { return "\(cluster.name(of: id))  down" }
        let role = raft.role == .leader ? "leader" : raft.role == .follower ? "follower" : "candidate"
        let part = cluster.member(id).isPaused ? "paused" : raft.configuration.learners.contains(id) ? "learner" : role
        return "\(cluster.name(of: id))  \(TextPage.fitted(part, 10))"
            + "term \(raft.term), log up to \(raft.log.last.index), committed \(raft.log.committed)"
    }

    /// Cut links and a slow disk outlast a process, so the new one records them again.
    private func start(_ id: MemberID) {
        guard !cluster.member(id).isUp else { return }
        cluster.start(id)
        guard cluster.member(id).isUp else { return print("\(cluster.name(of: id)) cannot start", isError: true) }
        cluster.noteTimeout(of: id)
        cluster.noteLinks()
        if hasFaultyDisk(id) { cluster.setSyncTime(of: id, cluster.member(id).syncTime) }
    }

    private func hasFaultyDisk(_ id: MemberID) -> Bool { cluster.member(id).syncTime.upperBound != Self.syncTime }

    private func mendDisk(of id: MemberID) {
        if hasFaultyDisk(id) { cluster.setSyncTime(of: id, Self.syncTime...Self.syncTime) }
    }

    // MARK: The network

    private func changeNetwork(_ command: String, _ words: inout Words) throws(Mistake) {
        switch command {
        case "cut", "mend":
            let ends = try members(&words, 2...2)
            setLink(ends[0], ends[1], isCut: command == "cut")
        case "isolate":
            let id = try one(&words)
            for other in present where other != id { setLink(id, other, isCut: true) }
        case "partition": try partition(&words)
        case "drop":
            // A click on a message adds the time of its arrival.
            let time = words.rest.count > 2 ? try Words.number(words.rest.removeLast(), in: 0...Int64(Int32.max)) : nil
            let ends = try members(&words, 2...2)
            drops.append((Link(from: ends[0], to: ends[1]), time.map { Int($0) }))
        default:
            try words.end()
            cluster.network.heal()
            for id in present {
                cluster.resume(id)
                mendDisk(of: id)
            }
        }
        cluster.noteLinks()
    }

    private func setLink(_ one: MemberID, _ other: MemberID, isCut: Bool) {
        for link in [Link(from: one, to: other), Link(from: other, to: one)] {
            if isCut { cluster.network.cut(link) } else { cluster.network.mend(link) }
        }
    }

    /// The members that are not named form one more group.
    private func partition(_ words: inout Words) throws(Mistake) {
        var groups: [[MemberID]] = []
        for names in words.rest.split(separator: "|") {
            var group = Words(names)
            groups.append(try members(&group, 1...Setup.sizes.upperBound))
        }
        let named = Array(groups.joined())
        guard !named.isEmpty, Set(named).count == named.count else {
            throw Mistake("name each member once, as in `partition n1 | n2 n3`")
        }
        cluster.network.partition(groups + [present.filter { !named.contains($0) }])
    }
}
