// CorruptLogs.swift: corrupts fsynced data in a member's write-ahead log (WAL), and checks how the member reacts.
//
// A crash only loses data that wasn't fsynced yet, and Raft is designed for that. Corruption of older data is worse: a
// member that started without noticing it could forget a vote it had cast or an entry it had acknowledged. So while a
// member is down, we zero a sector of its WAL or flip a bit. Its next start has two acceptable outcomes:
//
//     it starts     with everything it had fsynced, because the corruption was harmless      Simulation-C2
//     it refuses    without modifying any file. We then restore an intact copy of its disk   Simulation-C13
//
// We never corrupt the data from the last fsync, because recovery can't tell that apart from a write that was torn by a
// crash (WriteAheadLog/Recovery.swift).
//
// READ NEXT  ManualCorruption.swift

package import Bytes
package import Disk
package import Identifiers
package import RandomGenerator
package import WriteAheadLog

/// Tracks where a WAL's last two fsyncs ended, which tells us how much of it we may corrupt.
package struct LastSyncs {
    /// A position in the WAL: a segment file, and a byte offset in it.
    package typealias End = (segment: SegmentName, offset: Int)

    private var last: End?
    private var beforeLast: End?

    package init() {}

    /// Records an fsync. One that ends where the previous one did has saved nothing new, and is ignored.
    package mutating func add(_ end: End) {
        if let last, last == end { return }
        beforeLast = last
        last = end
    }

    /// Corrupts a random sector that was already durable before the last fsync. Returns false, and changes nothing, if
    /// there have been too few fsyncs or the chosen segment has no such sector.
    package func corrupt(
        logIn directory: String, on disk: SimulatedDisk, random: inout RandomGenerator
    ) throws(DiskError) -> Bool {
        guard let beforeLast else { return false }

        // Pick a segment: the newest eligible one two times out of three, and otherwise any of them.
        let segments = try SegmentName.list(in: directory, on: disk).filter { $0 <= beforeLast.segment }
        guard let newest = segments.last else { return false }
        let segment = random.pick([newest, newest, random.pick(segments)])
        let file = try disk.open(joinPath(directory, segment.description), .writing)

        // Pick a sector, and in half the cases the last one. Corruption there is the hardest to tell from a torn write,
        // because it's followed by the least evidence of later fsyncs.
        let eligibleBytes = try segment == beforeLast.segment ? beforeLast.offset : file.size()
        let sectorCount = eligibleBytes / Frame.sectorBytes
        guard sectorCount > 0 else { return false }
        let sector = random.pick([sectorCount - 1, random.roll(sectorCount)])

        try corruptSector(at: sector * Frame.sectorBytes, of: file, random: &random)
        return true
    }

    /// Flips one bit in the sector that starts at `offset`, or zeroes all of it.
    private func corruptSector(at offset: Int, of file: SimulatedFile, random: inout RandomGenerator) throws(DiskError)
    {
        var sector = ByteBuffer()
        if random.once(in: 3) {
            _ = try file.read(Frame.sectorBytes, at: offset, into: &sector)
            var bytes = (0..<sector.count).map { sector.view[$0] }

            // Flipping a lower bit could turn a record's type into another valid one, and no checksum covers that
            // field.
            let detectableBits = 3...7
            bytes[random.roll(bytes.count)] ^= 1 << random.roll(detectableBits)
            sector.removeAll()
            sector.append(bytes)
        } else {
            sector.append(zeros: Frame.sectorBytes)
        }
        try file.write(sector.view, at: offset)
        try file.sync()
    }
}

extension SimulatedDisk {
    /// Reads every file in these directories, and returns the contents by path.
    package func files(in directories: [String]) throws(DiskError) -> [String: ByteSlice] {
        var files: [String: ByteSlice] = [:]
        for directory in directories {
            for name in try list(directory) {
                let path = joinPath(directory, name)
                files[path] = try contents(of: path, limit: .max)
            }
        }
        return files
    }
}

extension Cluster {
    /// Corrupts a stopped member's WAL and tries to start it. If it refuses, it stays down with its disk restored.
    package func startWithCorruptLog(_ id: MemberID) {
        let member = self.member(id)
        guard firstViolation == nil, !member.isUp, !member.wasRemoved else { return }
        let walDirectory = "/data/member/wal"
        let dataDirectories = [walDirectory, "/data/member/snap"]

        // Back up the disk (a kill loses nothing, so this is a full copy), and cancel any crash scheduled for it.
        let intactDisk = member.disk.afterCrash(.killed, random: &random)
        member.disk.crashAt(point: .max)
        do throws(DiskError) {
            guard try member.lastSyncs.corrupt(logIn: walDirectory, on: member.disk, random: &random) else {
                return start(id)
            }
            counts[.corruptLogs] += 1

            // Starting the member also checks that it has recovered everything it had fsynced. If it refuses to start
            // instead, it must leave its files as they were.
            let filesBeforeStart = try member.disk.files(in: dataDirectories)
            guard let refusal = tryToStart(member) else { return }
            if refusal.hasLostDurableData { return fail(.recoveryKeepsWhatWasSynced, "member \(id): \(refusal)") }
            guard try member.disk.files(in: dataDirectories) == filesBeforeStart else {
                return fail(.refusedStartsChangeNothing, "member \(id) has changed its files, although \(refusal)")
            }
        } catch { preconditionFailure("the simulated disk of member \(id) has failed: \(error)") }

        // The refusal was correct. Restore the backup and report a crash, so that the run schedules another start.
        counts[.refusedStarts] += 1
        member.endProcess(.killed, random: &random)
        member.disk = intactDisk
        onExternalEvent?(.crashed(id, torn: false))
    }
}
