// DiskContractTests.swift: runs the checks of DiskContract, and the same random calls, on the real and the simulated
// disk.

import Bytes
import Disk
import Files
import RandomGenerator
import Simulator
import TestSupport
import Testing

@Suite("The Disk contract")
struct DiskContractTests {
    static let checkIndices = DiskContract<FileSystem>.checks.indices

    @Test("the real disk meets the contract", arguments: checkIndices)
    func realDiskMeetsContract(number: Int) throws {
        let directory = try TemporaryDirectory()
        try withExtendedLifetime(directory) {
            try DiskContract<FileSystem>.checks[number].check(DiskContract(disk: FileSystem(), root: directory.path))
        }
    }

    @Test("the simulated disk meets the contract", arguments: checkIndices)
    func simulatedDiskMeetsContract(number: Int) throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: UInt64(number)))
        try disk.createDirectory("/root", permissions: .privateDirectory)
        try DiskContract<SimulatedDisk>.checks[number].check(DiskContract(disk: disk, root: "/root"))
    }

    /// The simulated disk imitates the errors that Linux returns for invalid calls.
    @Test("random calls have the same results on both disks", .needsLinux, arguments: 0..<40)
    func randomCallsAgree(seed: Int) throws {
        let directory = try TemporaryDirectory()
        let simulated = SimulatedDisk(random: RandomGenerator(seed: 0))
        try simulated.createDirectory("/root", permissions: .privateDirectory)
        let onReal = RandomCalls(disk: FileSystem(), root: directory.path, seed: UInt64(seed)).run(calls: 400)
        let onSimulated = RandomCalls(disk: simulated, root: "/root", seed: UInt64(seed)).run(calls: 400)
        for (index, (real, simulated)) in zip(onReal, onSimulated).enumerated() where real != simulated {
            Issue.record("call \(index): real disk: \(real), simulated disk: \(simulated)")
            return
        }
        #expect(onReal.count == 400 && onSimulated.count == 400)
        // The comparison is meaningful only if many calls succeed and some fail.
        #expect(onReal.count { $0.hasPrefix("ok") } > 100 && onReal.count { !$0.hasPrefix("ok") } > 20)
    }
}

/// Makes random calls with a few different names, and describes each result as text.
private struct RandomCalls<D: Disk> {
    let disk: D
    let root: String
    var random: RandomGenerator
    /// Up to eight open files. After that, a newly opened file replaces a random one.
    var files: [D.File] = []

    init(disk: D, root: String, seed: UInt64) {
        self.disk = disk
        self.root = root
        random = RandomGenerator(seed: seed)
    }

    consuming func run(calls: Int) -> [String] {
        var results: [String] = []
        for _ in 0..<calls { results.append(call()) }
        return results
    }

    private mutating func randomPath() -> String {
        let names = ["a", "b", "c", "d", "d/a", "d/b", "e", "e/a", "d/e", "d/e/a"]
        return joinPath(root, random.pick(names))
    }

    /// Makes one call. It draws all random numbers before the call, so that both disks receive the same calls even
    /// after an error.
    private mutating func call() -> String {
        let choice = random.roll(16)
        let first = randomPath()
        let second = randomPath()
        let offset = random.roll(5000)
        let length = random.roll(2000)
        let letter = UInt8(ascii: "a") + UInt8(random.roll(26))
        let file = files.isEmpty ? nil : files[random.roll(files.count)]
        do {
            // Choices 0 to 9 operate on paths, and the rest on an open file.
            switch choice {
            case 0...2:
                // Opening needs no offset or length, so reuse those random numbers to pick the mode and the slot.
                let modes: [OpenMode] = [.creatingIfMissing, .creatingNew, .writing, .reading, .replacing]
                let opened = try disk.open(first, modes[offset % modes.count])
                if files.count < 8 { files.append(opened) } else { files[length % 8] = opened }
                return "ok opened, \(try opened.size()) bytes"
            case 3: try disk.createDirectory(first, permissions: .privateDirectory)
            case 4: return "ok \(try disk.list(parentPath(of: first)))"
            case 5:
                let status = try disk.status(of: first)
                return "ok \(status.map { $0.isDirectory ? "directory" : "\($0.size) bytes" } ?? "nothing")"
            case 6...7: try disk.rename(first, to: second)
            case 8: try disk.remove(first)
            case 9: try disk.removeDirectory(first)
            default: return try file.map { try call(choice, on: $0, offset, length, letter) } ?? "ok no file"
            }
            return "ok"
        } catch {
            return (error as? DiskError).map { "\($0.call) \($0.kind)" } ?? "\(error)"
        }
    }

    /// Writes, truncates, preallocates, syncs or reads an open file, for choices 10 to 15.
    private func call(_ choice: Int, on file: D.File, _ offset: Int, _ length: Int, _ letter: UInt8) throws -> String {
        switch choice {
        case 10...11:
            let bytes = ByteSlice([UInt8](repeating: letter, count: length))
            try withExtendedLifetime(bytes) { try file.write(bytes.view, at: offset) }
        case 12: try file.truncate(to: offset)
        case 13: try file.preallocate(offset + 1)
        case 14: try file.syncData()
        default:
            var buffer = ByteBuffer()
            let count = try file.read(length, at: offset, into: &buffer)
            return "ok read \(count) bytes, checksum \(CRC32C.checksum(buffer.view))"
        }
        return "ok \(try file.size()) bytes"
    }
}
