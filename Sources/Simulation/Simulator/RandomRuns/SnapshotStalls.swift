// SnapshotStalls.swift: disk faults aimed at a follower that's installing a snapshot.
//
// A follower that has fallen too far behind gets a snapshot of the leader's data. Installing it affects both the
// write-ahead log (WAL) and the database, and the server writes each on its own thread. Either thread can fall behind
// while the leader is already sending the next entries. The installation only takes a few milliseconds, so faults at
// random times almost never hit it. These stalls start when a snapshot arrives:
//
//     WAL         |--- stalled ---------| snapshot and entries in one write, perhaps a crash
//     database    |--- stalled ----------------------| old commits and the switch to the new file, perhaps a crash
//
// SHOWN BY  SnapshotStallTests, RandomFaultTests

internal import Identifiers
internal import Member
internal import RandomGenerator

extension Cluster {
    /// The upper limit on a stall, in Raft clock ticks.
    private static let maxStallTicks = 4
    /// If a stall ends in a crash, it happens within this many disk operations.
    private static let maxOperationsBeforeCrash = 8

    /// From now on, stalls the WAL and the database of every member that receives a snapshot, each for a random time.
    package func stallSnapshots() {
        onSnapshot = { [unowned self] member in
            stall(member) { member.isLogStalled = $0 }
            stall(member) { member.isDatabaseStalled = $0 }
        }
    }

    /// Stalls one of the member's two writers by calling `setStalled`, and schedules the end of the stall.
    private func stall(_ member: SimulatedMember, _ setStalled: @escaping (Bool) -> Void) {
        setStalled(true)
        schedule(after: random.roll(Self.maxStallTicks * settings.tickTime)) { [unowned self] in
            setStalled(false)

            // A random run clears `onSnapshot` when its fault phase ends, and we mustn't cause crashes after that.
            let isInjectingFaults = onSnapshot != nil
            if member.isUp, isInjectingFaults { resumeWriter(of: member) }
        }
    }

    /// Lets a writer start on its backlog, and may crash the member in the middle of that.
    func resumeWriter(of member: SimulatedMember) {
        if random.once(in: 4) { crashWhileWriting(member.id, after: random.roll(1...Self.maxOperationsBeforeCrash)) }

        // Run the member without any input, just so that it performs its queued writes.
        turn(member) { _, _ in }

        // The WAL's backlog has now been written but not fsynced, so a power failure can tear it.
        if member.needsSync, random.once(in: 2) { crash(member.id, random.pick([.inOrder, .anySectors])) }
    }
}
