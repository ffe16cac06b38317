// CommandDispatch.swift: routes each sandbox command to its implementation, and injects and heals faults.
//
// By the time a command gets here, `Grammar` has checked it against CommandTable.swift. Its required arguments are
// present, its numbers parse and its members exist, which is why we can index and unwrap them freely.
//
// Most faults take a single call to the simulated cluster, and `perform` prints their confirmation afterward. The more
// involved commands have their own files.
//
// READ NEXT  MembershipCommands.swift

import Commands
import Drawing
import Identifiers
import Raft
import RaftMessages
import Simulator

extension Sandbox {
    private static let roleColumnWidth = 10

    func dispatch(_ command: PromptCommand) throws(PromptError) {
        let words = command.words
        let ids = members(in: words)
        switch command.name {
        // Inspecting the cluster.
        case "help": print(grammar.help(words.first))
        case "status": printStatus()
        case "endpoint": queryEndpoints(command)
        case "draw": try draw(words)
        case "logs": try showEvents(of: ids)
        case "disk": diskAnimation.member = ids.first
        case "replay": print("Click Details to see the replay.")

        // Starting and stopping processes.
        case "start" where words.contains("--force-new-cluster"): try forceNewCluster(on: ids[0])
        case "start": start(all: ids.isEmpty ? currentMembers : ids)
        case "stop": for id in ids.isEmpty ? currentMembers : ids { cluster.stop(id) }
        case "kill" where !cluster.member(ids[0]).isUp, "pause" where !cluster.member(ids[0]).isUp:
            throw PromptError("\(words[0]) is not running")
        case "kill": cluster.crash(ids[0])
        case "restart":
            cluster.stop(ids[0])
            cluster.reportConnections()
            start(all: ids)
        case "pause": cluster.pause(ids[0])
        case "resume": cluster.resume(ids[0])
        case "exit": print("To stop this cluster, close the tab. Its URL reproduces the run.")

        // Disk faults.
        case "slow-disk":
            let milliseconds = Int(words[1])!
            cluster.setSyncTime(of: ids[0], milliseconds...milliseconds)
        case "hang-disk": cluster.setSyncTime(of: ids[0], SimulatedMember.infiniteSyncTime)
        case "power-cut": try cutPower(of: ids[0], arguments: words)
        case "flip": try flipBit(on: ids[0], file: words[1], offset: Int(words[2])!)
        case "zero": try zeroSector(on: ids[0], file: words[1], sector: Int(words[2])!)
        case "wipe": try wipeDisk(of: ids[0])

        // Network faults.
        case "delay": cluster.setDelay(of: ids[0], Int(words[1])!)
        case "cut": setLink(ids[0], ids[1], isCut: true)
        case "isolate": setAllLinks(of: ids[0], isCut: true)
        case "partition": cluster.network.partition(words.split(separator: "|").map { members(in: $0) })
        case "drop":
            // When the user clicks on a message, the page identifies it by appending its arrival time.
            let arrivalTime = words.count > 2 ? Int(words[2]) : nil
            pendingDrops.append(PendingDrop(link: Link(from: ids[0], to: ids[1]), time: arrivalTime))
        case "heal": heal(ids)

        // Leadership, membership and backups.
        case "timeout": cluster.operate(ids[0], .campaign)
        case "transfer": try transferLeadership(to: ids.first)
        case "add": try addMember()
        case "remove": try removeMember(ids[0])
        case "snapshot" where words[0] != "save": try runSnapshotCommand(command)

        // Client requests.
        case "load": try startOrStopLoad(words.first)
        case "data": try writeExamples(words[0])
        default: try sendRequest(command)
        }
    }

    // MARK: - Status

    private func printStatus() {
        var rows = currentMembers.map(status)
        if let load { rows.append(load.report.statusLine) }
        print(rows.joined(separator: "\n"))
    }

    private func status(of id: MemberID) -> String {
        guard let raft = cluster.member(id).raft else { return "\(cluster.name(of: id))  down" }
        let role =
            if cluster.member(id).isPaused {
                "paused"
            } else if raft.configuration.learners.contains(id) {
                "learner"
            } else {
                switch raft.role {
                case .leader: "leader"
                case .follower: "follower"
                case .preCandidate, .candidate: "candidate"
                }
            }
        return "\(cluster.name(of: id))  \(TextPage.fitted(role, Self.roleColumnWidth))"
            + "term \(raft.term), log up to \(raft.log.last.index), committed \(raft.log.committed)"
    }

    // MARK: - Starting members

    private func start(all ids: [MemberID]) {
        let stopped = ids.filter { !cluster.member($0).isUp }
        if stopped.isEmpty {
            return print(ids.count == 1 ? "\(cluster.name(of: ids[0])) is running." : "All members are running.")
        }
        for id in stopped { start(id) }

        // Confirm, unless a member has already reported a failure or a repair.
        if lines[lastLineIndex].outputs.isEmpty {
            print("Started \(stopped.map(cluster.name).joined(separator: ", ")).")
        }
    }

    /// Starts a member if it's down. Prints a message if it can't start or had to repair its WAL.
    func start(_ id: MemberID) {
        guard !cluster.member(id).isUp else { return }
        let member = cluster.member(id)
        let name = cluster.name(of: id)
        let isWiped = !member.hasData && !inventoryRecorder.unstarted.contains(id)

        cluster.startUnlessDataIsLost(id)
        diskAnimation.refresh()
        guard member.isUp else { return print("\(name) cannot start: \(member.failure ?? "")", as: .error) }
        if isWiped { inventoryRecorder.reusesIndexes = true }
        if let repair = member.repairMessage { print("\(name): \(repair)") }
        cluster.traceElectionTimeout(of: id)

        // Network and disk faults outlive a process. Apply them again so that they appear in the new process's trace.
        cluster.traceLinkChanges()
        cluster.setDelay(of: id, cluster.network.extraDelays[id] ?? 0)
        if hasFaultyDisk(id) { cluster.setSyncTime(of: id, cluster.member(id).syncTime) }
    }

    // MARK: - Faults

    private func hasFaultyDisk(_ id: MemberID) -> Bool { cluster.member(id).syncTime.upperBound != Self.syncTime }

    /// Ends every fault, one member's faults, or the cut between two members. A member that is down stays down.
    private func heal(_ ids: [MemberID]) {
        switch ids.count {
        case 0:
            cluster.network.heal()
            for id in currentMembers { endLocalFaults(of: id) }
        case 1:
            setAllLinks(of: ids[0], isCut: false)
            endLocalFaults(of: ids[0])
        default:
            setLink(ids[0], ids[1], isCut: false)
        }
    }

    /// Ends the faults that don't involve a second member: a pause, a delay, and a slow or hung disk.
    private func endLocalFaults(of id: MemberID) {
        cluster.resume(id)
        cluster.setDelay(of: id, 0)
        if hasFaultyDisk(id) { cluster.setSyncTime(of: id, Self.syncTime...Self.syncTime) }
    }

    private func setAllLinks(of id: MemberID, isCut: Bool) {
        for other in currentMembers where other != id { setLink(id, other, isCut: isCut) }
    }

    /// Cuts or restores the link between two members, in both directions.
    private func setLink(_ one: MemberID, _ other: MemberID, isCut: Bool) {
        for link in [Link(from: one, to: other), Link(from: other, to: one)] {
            if isCut { cluster.network.cut(link) } else { cluster.network.restore(link) }
        }
    }
}
