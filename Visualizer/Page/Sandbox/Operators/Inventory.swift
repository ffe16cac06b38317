// Inventory.swift: what an operator sees: the machines, who counts for a majority, and the saved files.
//
// No trace has these. A member that has not started records nothing, and no event says which keys a restored database
// contains. The sandbox therefore looks at the members themselves, and keeps a survey whenever it differs from the
// last one. That begins with the first command of an operator. MachineAnimation.js lays the surveys over the film, and
// RepairGrader.js reads from them what clients could see.
//
// READ NEXT  SHA1.swift

import Disk
import Identifiers
import JSON
import Membership
import Raft
import Replay
import Simulation

struct Inventory: Equatable {
    struct Store: Equatable {
        var revision = Revision.zero
        var writes: [StoredWrite] = []
    }

    /// Why a member is down, if it hasn't merely stopped or crashed.
    enum Condition: String { case notStarted, restored, diskLost, removed }

    struct Machine: Equatable {
        let name: String
        let id: MemberID
        let cluster: ClusterID
        let condition: Condition?
        let store: Store
    }

    /// A member in the eyes of its cluster. It works if it runs, can write to its disk, and can be reached.
    struct MemberHealth: Equatable {
        let name: String
        let isLearner: Bool
        let works: Bool
    }

    struct ClusterHealth: Equatable {
        let cluster: ClusterID
        let seats: [MemberHealth]
        /// The leader, if it has applied all committed entries and has no successor. A read then returns its keys.
        let source: String
    }

    struct File: Equatable {
        let name: String
        let store: Store
    }

    let machines: [Machine]
    let tallies: [ClusterHealth]
    let files: [File]
}

struct InventoryRecorder {
    var isEnabled = false
    /// The members that were added or restored, and have not run since.
    var unstarted: Set<MemberID> = []
    /// Whether a member has begun its log again, after a restore or with a wiped disk.
    var reusesIndexes = false
    /// What each member had when it last ran.
    private var stores: [MemberID: Inventory.Store] = [:]
    /// How often its disk had changed by then. A compaction changes the disk, but not the revision.
    private var diskChanges: [MemberID: Int] = [:]
    private var surveys: [(time: Int, survey: Inventory)] = []

    mutating func recordRestore(of id: MemberID, _ store: Inventory.Store) {
        stores[id] = store
        reusesIndexes = true
        unstarted.insert(id)
    }

    mutating func capture(_ members: [SimulatedMember], of cluster: Cluster, _ backups: [String: Backup]) {
        let views = members.compactMap { member in member.membership.map { (member: member, known: $0) } }
        for (member, _) in views {
            unstarted.remove(member.id)
            let revision = Revision(rawValue: member.revision)
            let changes = member.disk.crashPoints.total
            let isKnown = stores[member.id]?.revision == revision && diskChanges[member.id] == changes
            guard !isKnown, let writes = member.readableWrites else { continue }
            stores[member.id] = Inventory.Store(revision: revision, writes: writes)
            diskChanges[member.id] = changes
        }
        let machines = members.map { member in
            Inventory.Machine(
                name: cluster.name(of: member.id), id: member.id, cluster: member.clusterID,
                condition: condition(of: member, isRemoved: views.contains { $0.known.wasRemoved(member.id) }),
                store: member.hasData ? stores[member.id] ?? Inventory.Store() : Inventory.Store())
        }
        // A cluster has the members that its leader knows, or without one, those that its most recent member knows.
        let tallies = views.filter { view in
            let own = views.filter { $0.known.clusterID == view.known.clusterID }.map(\.member)
            return own.contains { $0.role == .leader }
                ? view.member.role == .leader : view.member === own.max { $0.revision < $1.revision }
        }.map { Self.tally($0.known, in: cluster) }.filter { !$0.seats.isEmpty }
        let files = backups.sorted { $0.key < $1.key }.map { Inventory.File(name: $0.key, store: $0.value.store) }
        let survey = Inventory(machines: machines, tallies: tallies, files: files)
        if survey != surveys.last?.survey { surveys.append((cluster.now, survey)) }
    }

    private func condition(of member: SimulatedMember, isRemoved: Bool) -> Inventory.Condition? {
        if member.isUp { return nil }
        if unstarted.contains(member.id) { return member.hasData ? .restored : .notStarted }
        if !member.hasData { return .diskLost }
        return isRemoved ? .removed : nil
    }

    private static func tally(_ known: Membership, in cluster: Cluster) -> Inventory.ClusterHealth {
        let seats = known.peers.map { peer in
            let member = cluster.members[peer.id]
            let works =
                member?.isRunning == true && member?.syncTime != SimulatedMember.infiniteSyncTime
                && member?.clusterID == known.clusterID
                && !cluster.network.cutLinks.contains(Link(from: known.ownID, to: peer.id))
            return Inventory.MemberHealth(
                name: Machine.name(at: peer.peerURLs) ?? "?", isLearner: peer.isLearner, works: works)
        }
        var source = ""
        if let raft = cluster.member(known.ownID).raft, raft.role == .leader, raft.log.applied == raft.log.committed,
            raft.log.contains(Raft.Position(index: raft.log.committed, term: raft.term)),
            known.peers.allSatisfy({ cluster.members[$0.id]?.raft?.term ?? raft.term <= raft.term })
        {
            source = cluster.name(of: known.ownID)
        }
        return Inventory.ClusterHealth(
            cluster: known.clusterID, seats: seats.sorted { $0.name < $1.name }, source: source)
    }

    func write(to json: inout JSONWriter) {
        // Most writes are in many surveys, which therefore refer to one list.
        var numbers: [StoredWrite: Int] = [:]
        func add(_ store: Inventory.Store, to json: inout JSONWriter) {
            for write in store.writes where numbers[write] == nil { numbers[write] = numbers.count }
            json.field("revision", Int(clamping: store.revision.rawValue))
            json.numbers("writes", store.writes.compactMap { numbers[$0] })
        }
        json.field("reusesIndexes", reusesIndexes ? 1 : 0)
        json.list("inventories", surveys) { json, row in
            json.field("time", row.time)
            json.list("machines", row.survey.machines) { json, machine in
                json.field("name", machine.name)
                json.field("id", "\(machine.id)")
                json.field("cluster", "\(machine.cluster)")
                json.field("condition", machine.condition?.rawValue ?? "")
                add(machine.store, to: &json)
            }
            json.list("clusters", row.survey.tallies) { json, tally in
                json.field("cluster", "\(tally.cluster)")
                json.field("source", tally.source)
                json.list("members", tally.seats) { json, seat in
                    json.field("name", seat.name)
                    json.field("isLearner", seat.isLearner ? 1 : 0)
                    json.field("works", seat.works ? 1 : 0)
                }
            }
            json.list("files", row.survey.files) { json, file in
                json.field("name", file.name)
                add(file.store, to: &json)
            }
        }
        json.list("writes", numbers.sorted { $0.value < $1.value }.map(\.key)) { json, write in
            json.field("revision", Int(clamping: write.revision))
            json.field("key", write.key)
            if let value = write.value { json.field("value", value) }
        }
    }
}

extension Sandbox {
    func recordInventory() {
        guard inventoryRecorder.isEnabled else { return }
        provisionMachines()
        inventoryRecorder.capture(currentMembers.map { cluster.member($0) }, of: cluster, backups)
    }
}
