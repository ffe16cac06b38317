// RandomDisaster.swift: runs a cluster through random incidents, and collects the directories that are left.
//
// A run has writes, crashes, partitions and membership changes. It may be restored from a backup, forced into a new
// cluster or founded again, each of which starts another history with the same cluster ID. It ends with a power
// failure, often during a membership change. `survivors` then picks what an operator might find afterward.

import Bytes
import Disk
import EtcdAPI
import Identifiers
import Member
import MemberStorage
import Membership
import Protobuf
import Raft
import RaftMessages
import RandomGenerator
import Salvage
import Simulator
import SnapshotRestore
import TLS

final class RandomDisaster {
    private(set) var histories: [SimulatedHistory] = []
    /// Each member's directory at the end of its history.
    private var finalDirectories: [DirectoryCopy] = []
    private var oldCopies: [DirectoryCopy] = []
    /// The founders' directories after a wipe and a restart that found no peer.
    private var wipedFounders: [DirectoryCopy] = []
    private var backups: [ByteSlice] = []
    private var founders: [(machine: String, member: FoundingMember)] = []
    private var random: RandomGenerator
    private let snapshotCount: Int
    /// Large values fill WAL segments, so that old ones get purged.
    private let valueBytes: Int

    private var current: SimulatedHistory { histories[histories.count - 1] }
    private var cluster: Cluster { current.cluster }

    init(seed: UInt64) throws {
        random = RandomGenerator(seed: seed)
        snapshotCount = random.pick([8, 25, 10_000])
        valueBytes = random.pick([1, 1, 100, 6000])
        let machines = (1...random.pick([1, 2, 2, 3, 3, 3, 4, 5])).map { "n\($0)" }
        let initialCluster = machines.map { "\($0)=http://\($0):2380" }.joined(separator: ",")
        for machine in machines {
            let member = try FoundingMember(machine, of: initialCluster, token: "token") { Digest.sha1.of($0) }
            founders.append((machine, member))
        }

        let empty = founders.map { DirectoryCopy(machine: $0.machine, bootstrap: $0.member.bootstrap) }
        let unused = try startHistory(from: empty)
        wipedFounders = try unused.ids.map(unused.copyDirectory)

        try runHistory(from: empty)
        for _ in 0..<random.pick([0, 0, 1, 1, 2]) { try runNextHistory() }
    }

    /// Starts members from these directories, later than any history so far.
    func startHistory(from directories: [DirectoryCopy], forces: Bool = false) throws -> SimulatedHistory {
        try SimulatedHistory(
            number: histories.count, directories, forces: forces, snapshotCount: snapshotCount,
            time: (histories.last?.cluster.now ?? 0) + 1000, seed: random.next())
    }

    // MARK: The run

    private func runHistory(from directories: [DirectoryCopy], forces: Bool = false) throws {
        histories.append(try startHistory(from: directories, forces: forces))
        current.inheritKeys()
        for _ in 0..<random.roll(1...16) { try causeIncident() }

        // The power fails while the last change is on its way.
        if random.once(in: 2) { try changeMembership() }
        cluster.run(for: random.roll(15))
        for id in current.ids { cluster.crash(id, random.pick([.killed, .synced, .inOrder])) }
        finalDirectories += try current.ids.map(current.copyDirectory)
    }

    private func runNextHistory() throws {
        // Forcing an old copy is like forcing a member while the rest of its cluster goes on.
        let forcible = (finalDirectories + oldCopies).filter { $0.history == current.number }
        if random.once(in: 2) {
            let directory = random.pick(forcible)
            let trial = try startHistory(from: [directory], forces: true)
            if trial.keysOnceAvailable() != nil { try runHistory(from: [directory], forces: true) }
        } else {
            // Without a backup, the same flags found an empty cluster.
            let backup = backups.isEmpty || random.once(in: 6) ? nil : random.pick(backups)
            let bump: Int64 = random.pick([0, 0, 1000])
            try runHistory(from: founders.map { try restore(backup, on: $0.machine, as: $0.member, bump: bump) })
        }
    }

    private func restore(_ backup: ByteSlice?, on machine: String, as member: FoundingMember, bump: Int64) throws
        -> DirectoryCopy
    {
        var directory = DirectoryCopy(machine: machine, bootstrap: member.bootstrap)
        guard let backup else { return directory }
        directory.files[DirectoryCopy.databasePath] = backup
        let disk = cluster.newDisk()
        try directory.write(to: disk)
        _ = try member.restore(in: SimulatedMember.directory(on: disk), at: .zero, bump: bump)
        directory.files = try disk.files(in: [DirectoryCopy.walPath, DirectoryCopy.snapPath])
        return directory
    }

    private func causeIncident() throws {
        let id = random.pick(current.ids)
        switch random.roll(12) {
        case 0, 1: cluster.crash(id, random.pick([.killed, .synced, .inOrder]))
        case 2:
            cluster.dropsOnDelivery = nil
            for id in current.ids { cluster.start(id) }
            cluster.run(for: 2500)
        case 3:
            // The leader keeps appending entries that nobody receives, while the others may replace it.
            guard let leader = cluster.leader else { break }
            cluster.dropsOnDelivery = { $0.from == leader || $0.to == leader }
            if random.once(in: 2) { try changeMembership() }
            for _ in 0..<random.roll(5) { current.write() }
            cluster.run(for: 2500)
        case 4:
            // The followers receive entries, but never learn that they're committed.
            guard let leader = cluster.leader else { break }
            cluster.dropsOnDelivery = { $0.to == leader }
            try changeMembership()
        case 5, 6, 7:
            try changeMembership()
            cluster.run(for: random.pick([0, 50, 400]))
        case 8, 9:
            var copy = try current.copyDirectory(of: id)
            copy.isOld = true
            oldCopies.append(copy)
        case 10:
            guard let leader = cluster.leader else { break }
            let revision = Revision(rawValue: cluster.member(leader).revision)
            current.send(.compact, CompactionRequest(revision: revision).encoded())
        default: cluster.run(for: 2500)
        }
        for _ in 0..<random.roll(7) { current.write(valueBytes: valueBytes) }
        if random.once(in: 2) { cluster.run(for: 150) }
        if random.once(in: 4), let backup = current.send(.snapshot, ByteSlice()) { backups.append(backup) }
    }

    private func changeMembership() throws {
        guard let leader = cluster.leader, let members = cluster.member(leader).membership else { return }
        if let learner = members.learners.first, random.once(in: 2) {
            cluster.changeMembership(at: leader, .addNode, learner)
        } else if members.peers.count > 1, random.once(in: 2) {
            cluster.changeMembership(at: leader, .removeNode, random.pick(members.peers).id)
        } else if let id = try current.addMember(asLearner: random.once(in: 2)), random.once(in: 4) {
            cluster.stop(id)
        }
    }

    // MARK: What's left

    /// Picks some of the last history's directories. A few may be replaced, corrupt, or from an earlier history.
    func survivors(_ random: inout RandomGenerator) -> [DirectoryCopy] {
        let latest = finalDirectories.filter { $0.history == current.number }
        let lossPerMille = random.pick([0, 250, 600])
        var survivors = latest.filter { _ in !random.happens(perMille: lossPerMille) }
        if survivors.isEmpty { survivors = [random.pick(latest)] }

        for position in survivors.indices {
            let original = survivors[position]
            let copies = oldCopies.filter { $0.id == original.id && $0.history == original.history }
            if !copies.isEmpty, random.once(in: 3) {
                survivors[position] = random.pick(copies)
                if random.once(in: 5) { survivors.append(original) }
            } else if var wiped = wipedFounders.first(where: { $0.id == original.id }), random.once(in: 8) {
                wiped.history = original.history
                survivors[position] = wiped
            }
            if random.once(in: 7) { corrupt(&survivors[position], &random) }
        }

        let earlier = finalDirectories.filter { $0.history != current.number }
        if !earlier.isEmpty, random.once(in: 3) {
            for _ in 0..<random.roll(1...2) { survivors.append(random.pick(earlier)) }
        }
        return survivors.shuffled(using: &random)
    }

    /// Deletes the database, or zeroes its meta pages or one sector of the newest WAL segment.
    private func corrupt(_ directory: inout DirectoryCopy, _ random: inout RandomGenerator) {
        func zero(_ range: Range<Int>, of path: String) {
            guard var bytes = directory.files[path]?.array else { return }
            for offset in range.clamped(to: bytes.indices) { bytes[offset] = 0 }
            directory.files[path] = ByteSlice(bytes)
        }
        directory.isCorrupt = true
        switch random.roll(4) {
        case 0: directory.files[DirectoryCopy.databasePath] = nil
        case 1: zero(0..<8192, of: DirectoryCopy.databasePath)
        default:
            guard let segment = directory.files.keys.filter({ $0.hasSuffix(".wal") }).max() else { return }
            let bytes = directory.files[segment]?.array ?? []
            let end = bytes.lastIndex { $0 != 0 } ?? 0
            let start = random.roll(end + 1) / 512 * 512
            zero(start..<start + 512, of: segment)

            // If the hole passes for the end of the WAL, the member has been rolled back.
            directory.isOld = true
        }
    }
}
