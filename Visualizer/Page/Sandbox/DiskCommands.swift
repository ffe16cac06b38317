// DiskCommands.swift: the commands that cut the power of a member, or corrupt its files.
//
// READ NEXT  DiskAnimation.swift

import Bytes
import Disk
import Identifiers
import Prompts
import Simulation
import StorageMap

extension SimulatedMember {
    static let logPath = dataPath + "/member/wal"
    static let databasePath = dataPath + "/member/snap/db"
}

extension Sandbox {
    /// `power-cut n1` keeps random sectors. `power-cut n1 db 72` keeps what was written to the first 72 bytes of that
    /// file, and loses everything else that was not synced.
    func cutPower(of id: MemberID, _ words: [String]) throws(PromptError) {
        guard words.count > 1 else { return cluster.crash(id, .anySectors) }
        guard words.count == 3 else { throw PromptError("give a byte offset too, as in `power-cut n1 db 72`") }
        let (path, kept) = try read(0..<Int(words[2])!, of: words[1], at: id)
        cluster.crash(id)
        try write(kept, at: 0, of: path, at: id)
    }

    /// A challenge promises that no write is lost while all rules of Raft are on.
    func checkRaftMayBeBypassed() throws(PromptError) {
        guard setup.style != .manual else { throw PromptError("fsynced data can't be lost here, as Raft assumes") }
    }

    /// `flip`, `zero` and `wipe`.
    func corruptDisk(of id: MemberID, _ command: PromptCommand) throws(PromptError) {
        try checkRaftMayBeBypassed()
        guard command.name != "wipe" else {
            cluster.crash(id)
            return try changeDisk(of: id) { disk throws(DiskError) in
                let path = SimulatedMember.dataPath
                if try disk.status(of: path) != nil { try disk.removeTree(path) }
                try disk.syncDirectory("/")
            }
        }
        let isFlip = command.name == "flip"
        let number = Int(command.words[2])!
        let unit = isFlip ? 1 : WALMap.sectorBytes
        let (path, old) = try read(number * unit..<(number + 1) * unit, of: command.words[1], at: id)
        cluster.stop(id)
        try write(ByteSlice(old.array.map { isFlip ? $0 ^ 1 : 0 }), at: number * unit, of: path, at: id)
    }

    /// `file` is `db`, or `log` for the newest file of the log.
    private func read(_ range: Range<Int>, of file: String, at id: MemberID) throws(PromptError) -> (String, ByteSlice)
    {
        let disk = cluster.member(id).disk
        let directory = SimulatedMember.logPath
        let newest = (try? disk.list(directory))?.last { $0.hasSuffix(".wal") } ?? ""
        let path = file == "log" ? joinPath(directory, newest) : SimulatedMember.databasePath
        let bytes = (try? disk.contents(of: path, limit: .max)) ?? ByteSlice()
        guard range.upperBound <= bytes.count else {
            throw PromptError("this file has only \(bytes.count) bytes, or \(bytes.count / WALMap.sectorBytes) sectors")
        }
        return (path, bytes[range])
    }

    private func write(_ bytes: ByteSlice, at offset: Int, of path: String, at id: MemberID) throws(PromptError) {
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
