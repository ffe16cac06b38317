// RecoveryTableTests.swift: tests each row of the recovery table with a corrupt file.

import Bytes
import Disk
import Identifiers
import RaftMessages
import Simulator
import Testing
import WriteAheadLog

@Suite("The recovery table")
struct RecoveryTableTests {
    @Test("each combination of finding and segment position matches exactly one row, and every row is used")
    func tableIsExhaustive() {
        var used: Set<String> = []
        for finding in Finding.allCases {
            for position in SegmentPosition.allCases {
                let rows = Recovery.table.filter { $0.findings.contains(finding) && $0.positions.contains(position) }
                #expect(rows.count == 1, "\(finding) in the \(position)")
                used.formUnion(rows.map(\.name))
            }
        }
        #expect(used == Set(Recovery.table.map(\.name)))
        #expect(Set(Recovery.table.map(\.name)).count == Recovery.table.count)
        // WriteAheadLog-T2: only the newest file is ever repaired. If a log is rejected, the error says what to do.
        #expect(Recovery.table.allSatisfy { $0.verdict != .repair || $0.positions == [.newestFile] })
        #expect(Recovery.table.allSatisfy { $0.verdict != .reject || !$0.remedy.isEmpty })
    }

    /// Ways to corrupt a file. `last` is the start of its last record, `end` the end of that record.
    enum Corruption: String, CaseIterable {
        case none, cutAfterLast, cutInWord, cutInRecord, missingSector, flippedBit, absurdLength, longLengthIntoZeros
        case unknownType, brokenChain, garbageAfterEnd, lengthWordLost, cutInPadding, zeroType, onlyLengthSaved

        func apply(to bytes: inout [UInt8], last: Int, end: Int) {
            switch self {
            case .none: break
            case .cutAfterLast: bytes.removeSubrange(end...)
            case .cutInWord: bytes.removeSubrange((last + 5)...)
            case .cutInRecord: bytes.removeSubrange((last + 40)...)
            case .cutInPadding: bytes.removeSubrange((end - 1)...)
            case .missingSector:
                // The first sector that is completely within the last record.
                let start = (last + 8 + 511) / 512 * 512
                for index in start..<(start + 512) { bytes[index] = 0 }
            case .flippedBit: bytes[last + 600] ^= 0x10
            case .absurdLength: bytes.replaceSubrange((last + 4)..<(last + 7), with: [0xFF, 0xFF, 0xFF])
            case .longLengthIntoZeros:
                // A length of 11 MB in a file of more than 12 MB. The record contains zeros, but this is not a torn
                // write.
                bytes += [UInt8](repeating: 0, count: 12 << 20)
                bytes.replaceSubrange(last..<(last + 8), with: [0, 0, 0xB0, 0, 0, 0, 0, 0])
            case .unknownType: rewriteLast(&bytes, last: last, type: 9)
            case .zeroType: rewriteLast(&bytes, last: last, type: 0)
            // Byte 11 is in the checksum that the segment's first record carries over from the previous segment.
            case .brokenChain: bytes[11] ^= 1
            case .garbageAfterEnd:
                for index in (end + 8)..<(end + 80) { bytes[index] = UInt8(index & 255) | 1 }
            case .lengthWordLost: for index in last..<(last + 8) { bytes[index] = 0 }
            case .onlyLengthSaved: for index in (last + 8)..<end { bytes[index] = 0 }
            }
        }

        /// Changes the type of the last record. Its checksum stays correct, because it covers only the data.
        private func rewriteLast(_ bytes: inout [UInt8], last: Int, type: UInt8) {
            precondition(bytes[last + 8] == 0x08, "a record begins with its type")
            bytes[last + 9] = type
        }
    }

    /// The expected row for each kind of corruption, in the newest file and in an earlier one.
    static let cases: [(corruption: Corruption, newest: String, earlier: String)] = [
        (.none, "end-of-records", "end-of-file"),
        (.cutAfterLast, "end-of-file", "end-of-file"),
        (.cutInWord, "cut-length", "hole-in-earlier-file"),
        (.cutInRecord, "cut-record", "hole-in-earlier-file"),
        (.cutInPadding, "cut-record", "hole-in-earlier-file"),
        (.missingSector, "torn-record", "hole-in-earlier-file"),
        (.onlyLengthSaved, "torn-record", "hole-in-earlier-file"),
        (.flippedBit, "changed-bytes", "changed-bytes"),
        (.absurdLength, "absurd-length", "absurd-length"),
        (.longLengthIntoZeros, "absurd-length", "absurd-length"),
        (.unknownType, "unknown-type", "unknown-type"),
        (.zeroType, "unknown-type", "unknown-type"),
        (.brokenChain, "broken-chain", "broken-chain"),
        (.garbageAfterEnd, "torn-length", "hole-in-earlier-file"),
        (.lengthWordLost, "torn-length", "hole-in-earlier-file"),
    ]

    @Test("corruption in the newest segment is repaired or rejected as the table specifies", arguments: cases)
    func corruptionInNewestSegment(corruption: Corruption, row name: String, earlier: String) throws {
        let disk = try LogFixture.disk()
        // Two files, so that the newest one has a previous checksum to continue from.
        try twoFiles(on: disk)
        let file = "0000000000000001-0000000000000015.wal"
        var bytes = try LogFixture.bytes(of: file, on: disk)
        let (last, end, records) = try positions(in: file, on: disk)
        corruption.apply(to: &bytes, last: last, end: end)
        try LogFixture.replace(file, with: bytes, on: disk)

        let row = try #require(Recovery.table.first { $0.name == name })
        if row.verdict == .reject {
            let error = #expect(throws: LogError.self) { _ = try LogFixture.open(on: disk) }
            guard case .corrupt(let actualRow, let location)? = error else { return #expect(Bool(false), "\(error!)") }
            #expect(actualRow.name == name)
            #expect(location.file == file)
            #expect(location.offset == (corruption == .brokenChain ? 0 : last))
            // The error explains the problem and the remedy, and the file is unchanged.
            #expect("\(error!)".contains(row.meaning) && "\(error!)".contains(row.remedy))
            #expect(try LogFixture.bytes(of: file, on: disk) == bytes)
            return
        }
        let keepsLastRecord = [.none, .cutAfterLast, .garbageAfterEnd].contains(corruption)
        let opened = try LogFixture.open(on: disk)
        #expect(opened.contents.end.row.name == name)
        #expect(opened.contents.end.offset == (keepsLastRecord ? end : last))
        #expect(opened.contents.end.records == records - (keepsLastRecord ? 0 : 1))
        let names = try disk.list(LogFixture.directory)
        #expect(names.contains(file + ".broken") == (row.verdict == .repair))
        if row.verdict == .repair {
            #expect(try LogFixture.bytes(of: file + ".broken", on: disk) == bytes, "T3: the copy is complete")
        }
        try appendsAgain(consume(opened), on: disk)
    }

    @Test("a segment that's all zeros is rejected instead of being treated as empty")
    func zeroedSegmentIsRejected() throws {
        let disk = try LogFixture.disk()
        try twoFiles(on: disk)
        let zeros = [UInt8](repeating: 0, count: 8192)
        try LogFixture.replace("0000000000000001-0000000000000015.wal", with: zeros, on: disk)
        #expect(throws: LogError.self, "two entries and a vote are lost") { _ = try LogFixture.open(on: disk) }
    }

    @Test("a record of more than 10 MiB can be read back, and is removed if a crash has interrupted its write")
    func longRecord() throws {
        let disk = try LogFixture.disk()
        let size = 16 << 20
        do {
            var log = try LogFixture.create(on: disk, segmentBytes: size)
            let data = ByteSlice([UInt8](repeating: 1, count: 11 << 20))
            try log.append(LogFixture.batch([LogFixture.entry(1, data: data)]))
            try log.sync()
        }
        #expect(try LogReader.read(LogFixture.directory, on: disk).entries.first?.data.count == 11 << 20)
        let name = "0000000000000000-0000000000000000.wal"
        let written = try LogFixture.bytes(of: name, on: disk).prefix(5 << 20)
        let zeros = [UInt8](repeating: 0, count: size - written.count)
        try LogFixture.replace(name, with: Array(written) + zeros, on: disk)
        let contents = try LogFixture.open(on: disk, segmentBytes: size).contents
        #expect(contents.entries.isEmpty && contents.end.row.name == "torn-record")
    }

    @Test("corruption in an earlier segment is rejected, and never repaired", arguments: cases)
    func corruptionInEarlierSegment(corruption: Corruption, newest: String, row name: String) throws {
        let disk = try LogFixture.disk()
        try twoFiles(on: disk)
        let file = "0000000000000000-0000000000000000.wal"
        var bytes = try LogFixture.bytes(of: file, on: disk)
        let (last, end, _) = try positions(in: file, on: disk)

        // A finished segment ends at its last record, so add room for the corruptions that write past it.
        bytes += [UInt8](repeating: 0, count: 512)
        if corruption == .none { bytes.removeLast(512) }
        corruption.apply(to: &bytes, last: last, end: end)
        try LogFixture.replace(file, with: bytes, on: disk)
        let row = try #require(Recovery.table.first { $0.name == name })
        let result = Result { try LogFixture.open(on: disk).contents }
        switch (corruption, result) {
        case (.none, .success(let contents)), (.cutAfterLast, .success(let contents)):
            #expect(contents.entries.count == 22)
        case (.brokenChain, .failure(LogError.corrupt(let actualRow, let location))):
            // This is the first file that is read, so its first checksum is not compared. The next record does not
            // match it.
            #expect(actualRow.name == "changed-bytes" && location.offset == 16)
        case (_, .failure(LogError.corrupt(let actualRow, let location))):
            #expect(row.verdict == .reject && actualRow.name == name && location.file == file)
            #expect(location.offset == (corruption == .garbageAfterEnd ? end : last))
            #expect(try LogFixture.bytes(of: file, on: disk) == bytes)
        default: #expect(Bool(false), "\(corruption): \(result)")
        }
    }

    /// Writes 20 entries to the first file and 2 to the second. The last entry in each file is 2,000 bytes long.
    private func twoFiles(on disk: SimulatedDisk) throws {
        var log = try LogFixture.create(on: disk, segmentBytes: 8192)
        let long = ByteSlice([UInt8](repeating: 0xAB, count: 2000))
        try log.append(
            LogFixture.batch((1...19).map { LogFixture.entry($0, data: ByteSlice([UInt8](repeating: 7, count: 330))) }))
        try log.append(LogFixture.batch([LogFixture.entry(20, data: long)]))
        try log.sync()
        try log.append(LogFixture.batch([LogFixture.entry(21)], state: LogFixture.state(term: 1, vote: 1, commit: 20)))
        try log.append(LogFixture.batch([LogFixture.entry(22, data: long)]))
        try log.sync()
        #expect(log.position.segment.description == "0000000000000001-0000000000000015.wal")
    }

    /// The start and end of the last record in a file, and the number of records in the whole log.
    private func positions(in name: String, on disk: SimulatedDisk) throws -> (last: Int, end: Int, records: Int) {
        var last = 0
        var end = 0
        let all = try SegmentName.list(in: LogFixture.directory, on: disk)
        let total = try LogReader.walk(all, in: LogFixture.directory, on: disk) { (segment, record) throws(LogError) in
            if segment.description == name {
                last = record.offset
                end = record.end
            }
        }
        return (last, end, total.records)
    }

    /// Appends an entry to a log that was just opened, and checks that it can be read back.
    private func appendsAgain(_ log: consuming WriteAheadLog<SimulatedDisk>, on disk: SimulatedDisk) throws {
        let before = log.appended
        try log.append(LogFixture.batch([LogFixture.entry(before.index.rawValue + 1, term: 2)]))
        try log.sync()
        let contents = try LogReader.read(LogFixture.directory, on: disk)
        #expect(contents.last == LogFixture.position(before.index.rawValue + 1, 2))
        #expect(contents.end.row.name == "end-of-records")
    }

    private func consume(_ opened: consuming WriteAheadLog<SimulatedDisk>.Opened) -> WriteAheadLog<SimulatedDisk> {
        opened.takeLog()
    }
}
