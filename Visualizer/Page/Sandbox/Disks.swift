// Disks.swift: the commands that damage the disk of a member.
//
// READ NEXT  DiskFilm.swift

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
    /// `flip`, `zero` and `wipe`. The log means its newest file.
    func damageDisk(of id: MemberID, _ command: TypedCommand) throws(Mistake) {
        // A challenge promises that no write is lost while all rules of Raft are on.
        guard setup.style != .manual else { throw Mistake("here, a disk keeps what it has synced, as Raft assumes") }
        do throws(DiskError) {
            guard command.name != "wipe" else {
                cluster.crash(id)
                return try cluster.damageDisk(of: id) { disk throws(DiskError) in
                    if try disk.status(of: SimulatedMember.dataPath) != nil {
                        try disk.removeTree(SimulatedMember.dataPath)
                    }
                    try disk.syncDirectory("/")
                }
            }
            let (isFlip, number) = (command.name == "flip", Int(command.words[2])!)
            let range = isFlip ? number..<number + 1 : number * LogMap.sectorBytes..<(number + 1) * LogMap.sectorBytes
            let path = try path(of: command.words[1], on: cluster.member(id).disk)
            let old = try cluster.member(id).disk.contents(of: path, limit: .max)
            guard range.upperBound <= old.count else {
                return print("this file has only \(old.count) bytes", isError: true)
            }
            cluster.stop(id)
            let new = ByteSlice(old[range].array.map { isFlip ? $0 ^ 1 : 0 })
            try cluster.damageDisk(of: id) { disk throws(DiskError) in
                let file = try disk.open(path, .writing)
                try file.write(new.view, at: range.lowerBound)
                try file.sync()
            }
        } catch { throw Mistake(error.description) }
    }

    private func path(of file: String, on disk: SimulatedDisk) throws(DiskError) -> String {
        guard file == "log" else { return SimulatedMember.databasePath }
        return joinPath(
            SimulatedMember.logPath, try disk.list(SimulatedMember.logPath).last { $0.hasSuffix(".wal") } ?? "")
    }
}
