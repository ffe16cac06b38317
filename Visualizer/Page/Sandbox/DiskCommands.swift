// DiskCommands.swift: the sandbox commands that cut a member's power or corrupt its files.
//
// `power-cut` only loses data that hadn't been fsynced, which a member is designed to recover from. `flip`, `zero` and
// `wipe` also destroy fsynced data, as a failing disk would. Each command leaves the member down, so the user can look
// at its files (DiskAnimation.swift) and then see what happens when it starts again.
//
// A command's file argument is either "db" for the database or "log" for the newest write-ahead log (WAL) segment.
//
// READ NEXT  DiskAnimation.swift

import Bytes
import Commands
import Disk
import Identifiers
import Simulator
import StorageMap

extension SimulatedMember {
    static let logPath = dataPath + "/member/wal"
    static let databasePath = dataPath + "/member/snap/db"
}

extension Sandbox {
    /// Executes `power-cut`. On its own, it keeps a random selection of the unsynced sectors. `power-cut n1 db 72`
    /// instead keeps what was written to the first 72 bytes of that file, and loses all other unsynced data.
    func cutPower(of id: MemberID, arguments: [String]) throws(PromptError) {
        guard arguments.count > 1 else { return cluster.crash(id, .anySectors) }
        guard arguments.count == 3 else { throw PromptError("give a byte offset too, as in `power-cut n1 db 72`") }

        // To tear a write at an exact offset, save the bytes before it and put them back after the crash.
        let path = path(of: arguments[1], on: id)
        let tearOffset = Int(arguments[2])!
        let survivingBytes = try read(0..<tearOffset, of: path, on: id)
        cluster.crash(id)
        try write(survivingBytes, at: 0, of: path, on: id)
    }

    /// Throws in the manual style. Its challenges claim that no write can be lost while all of Raft's rules are on, and
    /// that's only true if fsynced data survives.
    func requireDataLossAllowed() throws(PromptError) {
        guard setup.style != .manual else { throw PromptError("fsynced data can't be lost here, as Raft assumes") }
    }

    /// Kills a member and deletes its data directory.
    func wipeDisk(of id: MemberID) throws(PromptError) {
        try requireDataLossAllowed()
        cluster.crash(id)
        try changeDisk(of: id) { disk throws(DiskError) in
            let path = SimulatedMember.dataPath
            if try disk.status(of: path) != nil { try disk.removeTree(path) }
            try disk.syncDirectory("/")
        }
    }

    /// Stops a member and flips the lowest bit of the byte at `offset`.
    func flipBit(on id: MemberID, file: String, offset: Int) throws(PromptError) {
        try corrupt(offset..<offset + 1, of: file, on: id) { byte in byte ^ 1 }
    }

    /// Stops a member and fills one sector with zeros.
    func zeroSector(on id: MemberID, file: String, sector: Int) throws(PromptError) {
        let start = sector * WALMap.sectorBytes
        try corrupt(start..<start + WALMap.sectorBytes, of: file, on: id) { _ in 0 }
    }

    private func corrupt(
        _ range: Range<Int>, of file: String, on id: MemberID, transform: (UInt8) -> UInt8
    ) throws(PromptError) {
        try requireDataLossAllowed()

        // Read first, so that an invalid range leaves the member running.
        let path = path(of: file, on: id)
        let original = try read(range, of: path, on: id)
        cluster.stop(id)
        try write(ByteSlice(original.array.map(transform)), at: range.lowerBound, of: path, on: id)
    }

    // MARK: - File access

    /// Resolves a command's file argument, "log" or "db".
    private func path(of file: String, on id: MemberID) -> String {
        guard file == "log" else { return SimulatedMember.databasePath }
        let names = (try? cluster.member(id).disk.list(SimulatedMember.logPath)) ?? []
        let newestSegment = names.last { $0.hasSuffix(".wal") }
        return joinPath(SimulatedMember.logPath, newestSegment ?? "")
    }

    /// Reads part of a file, including unsynced data. A missing file counts as empty.
    private func read(_ range: Range<Int>, of path: String, on id: MemberID) throws(PromptError) -> ByteSlice {
        let disk = cluster.member(id).disk
        let bytes = (try? disk.contents(of: path, limit: .max)) ?? ByteSlice()
        guard range.upperBound <= bytes.count else {
            throw PromptError("this file has only \(bytes.count) bytes, or \(bytes.count / WALMap.sectorBytes) sectors")
        }
        return bytes[range]
    }

    private func write(_ bytes: ByteSlice, at offset: Int, of path: String, on id: MemberID) throws(PromptError) {
        try changeDisk(of: id) { disk throws(DiskError) in
            let file = try disk.open(path, .writing)
            try file.write(bytes.view, at: offset)
            try file.sync()
        }
    }

    private func changeDisk(of id: MemberID, _ change: (SimulatedDisk) throws(DiskError) -> Void) throws(PromptError) {
        do { try cluster.corruptDisk(of: id, change) } catch { throw PromptError(error.description) }
    }
}
