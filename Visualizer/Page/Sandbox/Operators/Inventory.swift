// Inventory.swift: records the operator's view of the sandbox: its machines, cluster health and backups.
//
// The page gets most of its data from the trace, but that isn't enough to show a repair. A member that hasn't started
// records no events, and no event lists the keys in a restored database. So once the user starts acting as an operator,
// we also inspect the simulated members directly, and save an `Inventory` whenever the result changes.
//
// MachineAnimation.js adds the inventories to the animation. RepairGrader.js uses them to work out what clients could
// have seen during a repair.
//
// READ NEXT  SHA1.swift

import Disk
import Identifiers
import JSON
import Membership
import Raft
import Replay
import Simulator

struct Inventory: Equatable {
    /// The contents of a database or a backup.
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

    struct MemberHealth: Equatable {
        let name: String
        let isLearner: Bool
        /// Whether it's running as part of this cluster, is reachable, and can write to its disk.
        let isHealthy: Bool
    }

    /// A cluster as one of its members sees it.
    struct ClusterHealth: Equatable {
        let cluster: ClusterID
        let members: [MemberHealth]
        /// The name of the leader whose store a read would return, or nil if this view has no such leader.
        let upToDateLeader: String?
    }

    /// A saved backup.
    struct File: Equatable {
        let name: String
        let store: Store
    }

    let machines: [Machine]
    /// There can be several, for example if only some machines have been restored, or two members claim to lead.
    let clusters: [ClusterHealth]
    let files: [File]
}

struct InventoryRecorder {
    /// A member that's up, and the cluster membership as it knows it.
    private struct MemberView {
        let member: SimulatedMember
        let membership: Membership
    }

    var isEnabled = false
    /// The members that were added or restored, and have not run since.
    var unstarted: Set<MemberID> = []
    /// Whether a member has restarted its Raft log from scratch, after a restore or with a wiped disk.
    var reusesIndexes = false
    /// Each member's last known store, which we keep showing while it's down.
    private var stores: [MemberID: Inventory.Store] = [:]
    /// How many changes each member's disk had seen when we read its store.
    private var diskChanges: [MemberID: Int] = [:]
    /// Each inventory, with the simulated millisecond at which it was taken.
    private var history: [(time: Int, inventory: Inventory)] = []

    mutating func recordRestore(of id: MemberID, _ store: Inventory.Store) {
        stores[id] = store
        reusesIndexes = true
        unstarted.insert(id)
    }

    /// Takes an inventory, and saves it if it differs from the previous one.
    mutating func capture(_ members: [SimulatedMember], of cluster: Cluster, backups: [String: Backup]) {
        var views: [MemberView] = []
        for member in members {
            guard let membership = member.membership else { continue }
            views.append(MemberView(member: member, membership: membership))
            unstarted.remove(member.id)
            refreshStore(of: member)
        }

        let machines = members.map { member in
            let isRemoved = views.contains { $0.membership.wasRemoved(member.id) }
            let store = member.hasData ? stores[member.id] : nil
            return Inventory.Machine(
                name: cluster.name(of: member.id), id: member.id, cluster: member.clusterID,
                condition: condition(of: member, isRemoved: isRemoved), store: store ?? Inventory.Store())
        }

        var clusters: [Inventory.ClusterHealth] = []
        for view in views where Self.isAuthoritative(view, among: views) {
            let health = Self.health(of: view.membership, in: cluster)
            if !health.members.isEmpty { clusters.append(health) }
        }

        let files = backups.sorted { $0.key < $1.key }.map { Inventory.File(name: $0.key, store: $0.value.store) }
        let inventory = Inventory(machines: machines, clusters: clusters, files: files)
        if inventory != history.last?.inventory { history.append((cluster.now, inventory)) }
    }

    /// Reads a member's database again if it may have changed.
    private mutating func refreshStore(of member: SimulatedMember) {
        // Comparing revisions isn't enough, because a compaction removes old writes without creating a revision.
        let revision = Revision(rawValue: member.revision)
        let changes = member.disk.crashPoints.total
        let isUnchanged = stores[member.id]?.revision == revision && diskChanges[member.id] == changes
        guard !isUnchanged, let writes = member.readableWrites else { return }

        stores[member.id] = Inventory.Store(revision: revision, writes: writes)
        diskChanges[member.id] = changes
    }

    private func condition(of member: SimulatedMember, isRemoved: Bool) -> Inventory.Condition? {
        if member.isUp { return nil }
        if unstarted.contains(member.id) { return member.hasData ? .restored : .notStarted }
        if !member.hasData { return .diskLost }
        return isRemoved ? .removed : nil
    }

    // MARK: - Cluster health

    /// Whether to report this member's view of its cluster. Members can disagree about who belongs to it, so we go by
    /// the leader or, if there is none, by the member with the highest revision.
    private static func isAuthoritative(_ view: MemberView, among views: [MemberView]) -> Bool {
        let clusterMembers = views.filter { $0.membership.clusterID == view.membership.clusterID }.map(\.member)
        if clusterMembers.contains(where: { $0.role == .leader }) { return view.member.role == .leader }
        return view.member === clusterMembers.max { $0.revision < $1.revision }
    }

    private static func health(of membership: Membership, in cluster: Cluster) -> Inventory.ClusterHealth {
        let members = membership.peers.map { peer in
            Inventory.MemberHealth(
                name: Machine.name(at: peer.peerURLs) ?? "?", isLearner: peer.isLearner,
                isHealthy: isHealthy(peer.id, seenFrom: membership, in: cluster))
        }
        let leader = isUpToDateLeader(membership, in: cluster) ? cluster.name(of: membership.ownID) : nil
        return Inventory.ClusterHealth(
            cluster: membership.clusterID, members: members.sorted { $0.name < $1.name }, upToDateLeader: leader)
    }

    private static func isHealthy(_ id: MemberID, seenFrom membership: Membership, in cluster: Cluster) -> Bool {
        guard let member = cluster.members[id], member.isRunning else { return false }
        let canWrite = member.syncTime != SimulatedMember.infiniteSyncTime
        let isReachable = !cluster.network.cutLinks.contains(Link(from: membership.ownID, to: id))
        return canWrite && isReachable && member.clusterID == membership.clusterID
    }

    /// Whether the member that owns `membership` is a leader whose store has every committed write.
    private static func isUpToDateLeader(_ membership: Membership, in cluster: Cluster) -> Bool {
        guard let raft = cluster.member(membership.ownID).raft, raft.role == .leader else { return false }
        guard raft.log.applied == raft.log.committed else { return false }

        // A new leader's commit index can lag behind until it has committed an entry from its own term.
        guard raft.log.contains(Raft.Position(index: raft.log.committed, term: raft.term)) else { return false }

        // If any peer is in a later term, this leader may have been replaced without knowing it.
        return membership.peers.allSatisfy { peer in
            guard let peerTerm = cluster.members[peer.id]?.raft?.term else { return true }
            return peerTerm <= raft.term
        }
    }

    // MARK: - JSON

    /// Writes the saved inventories in the format that SandboxData.js documents.
    func write(to json: inout JSONWriter) {
        // The same write appears in many stores, so we list each one once at the end and refer to it by index.
        var writeIndexes: [StoredWrite: Int] = [:]
        func writeStore(_ store: Inventory.Store, to json: inout JSONWriter) {
            for write in store.writes where writeIndexes[write] == nil { writeIndexes[write] = writeIndexes.count }
            json.field("revision", Int(clamping: store.revision.rawValue))
            json.numbers("writes", store.writes.compactMap { writeIndexes[$0] })
        }

        json.field("reusesIndexes", reusesIndexes ? 1 : 0)
        json.list("inventories", history) { json, row in
            json.field("time", row.time)
            json.list("machines", row.inventory.machines) { json, machine in
                json.field("name", machine.name)
                json.field("id", "\(machine.id)")
                json.field("clusterID", "\(machine.cluster)")
                if let condition = machine.condition { json.field("condition", condition.rawValue) }
                writeStore(machine.store, to: &json)
            }
            json.list("clusters", row.inventory.clusters) { json, health in
                json.field("clusterID", "\(health.cluster)")
                json.field("upToDateLeader", health.upToDateLeader ?? "")
                json.list("members", health.members) { json, member in
                    json.field("name", member.name)
                    json.field("isLearner", member.isLearner ? 1 : 0)
                    json.field("isHealthy", member.isHealthy ? 1 : 0)
                }
            }
            json.list("backups", row.inventory.files) { json, file in
                json.field("name", file.name)
                writeStore(file.store, to: &json)
            }
        }

        let writes = writeIndexes.sorted { $0.value < $1.value }.map(\.key)
        json.list("writes", writes) { json, write in
            json.field("revision", Int(clamping: write.revision))
            json.field("key", write.key)
            if let value = write.value { json.field("value", value) }
        }
    }
}

extension Sandbox {
    /// Brings the machines in line with the membership and takes an inventory, if operator commands are in use.
    func recordInventory() {
        guard inventoryRecorder.isEnabled else { return }
        provisionMachines()
        inventoryRecorder.capture(currentMembers.map { cluster.member($0) }, of: cluster, backups: backups)
    }
}
