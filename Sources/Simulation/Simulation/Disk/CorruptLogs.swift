// CorruptLogs.swift: a disk loses bytes of the log that it had synced.
//
// Crashes only affect data that is unsynced, and Raft is designed for that. Corruption of older data is another kind of
// fault: a member that started without noticing it would have forgotten its promises. While a member is down, this file
// zeroes a sector of its log, or flips a bit. One of two things must then happen at its next start:
//
//     it starts     with everything that it had synced, because the corruption is harmless   Simulation-C2
//     it refuses    and no file has changed. The operator then brings an intact copy         Simulation-C13
//
// The last sync is spared, because corruption there looks like a torn write (WriteAheadLog/Recovery.swift).
//
// READ NEXT  ManualCorruption.swift

package import Bytes
package import Disk
package import Identifiers
package import RandomGenerator
package import WriteAheadLog

/// Where the last two syncs of a log have ended.
package struct LastSyncs {
    package typealias End = (segment: SegmentName, offset: Int)

    private var last: End?
    private var beforeLast: End?

    package init() {}

    package mutating func add(_ end: End) {
        if let last, last == end { return }
        beforeLast = last
        last = end
    }

    /// Corrupts a sector that was complete before the last sync. Returns false if the log is too short.
    package func corrupt(
        logIn directory: String, on disk: SimulatedDisk, random: inout RandomGenerator
    ) throws(DiskError) -> Bool {
        guard let beforeLast else { return false }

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
    /// The content of all files in these directories, by their paths.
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
    /// Corrupts the log of a member that is down, and starts it.
    package func startWithCorruptLog(_ id: MemberID) {
        let member = self.member(id)
        guard firstViolation == nil, !member.isUp, !member.wasRemoved else { return }
        let walDirectory = "/data/member/wal"
        let dataDirectories = [walDirectory, "/data/member/snap"]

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

        counts[.refusedStarts] += 1
        member.endProcess(.killed, random: &random)
        member.disk = intactDisk
        onExternalEvent?(.crashed(id, torn: false))
    }
}
