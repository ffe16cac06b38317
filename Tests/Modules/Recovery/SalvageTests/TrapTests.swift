// TrapTests.swift: hand-built data directories, each with an edge case that salvage could silently get wrong.

import Backend
import Bytes
import Disk
import EtcdAPI
import Identifiers
import MemberStorage
import Membership
import Protobuf
import RaftMessages
import RandomGenerator
import Salvage
import Simulator
import TestSupport
import Testing
import WriteAheadLog

/// Builds a WAL segment record by record. Unless it has membership changes, only its commit index tells salvage what's
/// committed.
private struct WALBuilder {
    private(set) var bytes: [UInt8] = []
    private var checksum: UInt32 = 0

    init(of member: MemberID = 1) {
        add(.crc, nil)
        add(.metadata, Metadata(nodeID: member, clusterID: 1).encoded())
    }

    var files: MemberFiles { ["0000000000000000-0000000000000000.wal": bytes + [UInt8](repeating: 0, count: 64)] }

    @discardableResult
    private mutating func add(_ type: RecordType, _ data: ByteSlice?) -> Range<Int> {
        var frame = ByteBuffer()
        frame.appendFrame(type, data?.view, continuing: &checksum)
        bytes += frame.view.array
        return bytes.count - frame.count..<bytes.count
    }

    /// Appends an entry, and returns its record's byte range.
    @discardableResult
    mutating func entry(_ index: UInt64, term: Term = 2, _ command: InternalRaftRequest.Command) -> Range<Int> {
        let data = InternalRaftRequest(command: command).encoded()
        return add(.entry, Entry(term: term, index: LogIndex(rawValue: index), data: data).encoded())
    }

    /// Appends a membership change.
    mutating func change(_ index: UInt64, _ type: ConfChangeType, _ member: MemberID) {
        var change = ConfChange()
        change.type = type
        change.nodeID = member
        change.context = ByteSlice(utf8: #"{"id":\#(member),"isLearner":\#(type == .addLearnerNode)}"#)
        add(
            .entry,
            Entry(type: .confChange, term: 2, index: LogIndex(rawValue: index), data: change.encoded()).encoded())
    }

    /// Appends a hard state with this commit index, and returns its record's byte range.
    @discardableResult
    mutating func commit(_ index: UInt64, term: Term = 2) -> Range<Int> {
        add(.state, HardState(term: term, vote: 1, commit: LogIndex(rawValue: index)).encoded())
    }

    mutating func erase(_ range: Range<Int>) { bytes.zero(from: range.lowerBound, count: range.count) }
    mutating func flip(bit: Int) { bytes[bit / 8] ^= 1 << (bit % 8) }
}

private func put(_ key: ByteSlice, _ value: ByteSlice) -> InternalRaftRequest.Command {
    .put(PutRequest(key: key, value: value))
}

private func update(_ key: ByteSlice, from revision: Revision, to value: ByteSlice) -> InternalRaftRequest.Command {
    let write = RequestOp(request: .requestPut(PutRequest(key: key, value: value)))
    return .txn(
        TxnRequest(compare: [Compare(target: .mod, key: key, targetUnion: .modRevision(revision))], success: [write]))
}

private func alarm(_ action: AlarmRequest.AlarmAction) -> InternalRaftRequest.Command {
    .alarm(AlarmRequest(action: action, memberID: 1, alarm: .nospace))
}

/// Twenty keys that are long enough to fill several leaf pages.
private var longKeys: [ByteSlice] { (1...20).map { ByteSlice([UInt8](repeating: $0, count: 500)) } }

/// Builds a database that has applied entry `index` of term 2. Each key gets one row with the value "1", at consecutive
/// revisions starting from 2.
private func database(
    at index: LogIndex, _ keys: [ByteSlice], compacted: Int64? = nil, members: [ByteSlice: ByteSlice] = [:]
) throws -> [UInt8] {
    /// Encodes a revision as MVCC does: the big-endian main revision, "_", and a sub-revision of zero.
    func revisionKey(_ main: Int64) -> ByteSlice {
        let number = (0..<8).reversed().map { UInt8(truncatingIfNeeded: main >> Int64(8 * $0)) }
        return ByteSlice(number + [UInt8(ascii: "_")] + [UInt8](repeating: 0, count: 8))
    }
    let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
    try disk.createDirectory("/data", permissions: .privateDirectory)
    let file = try DatabaseFile.open("/data/db", on: disk, reserving: 8 << 20).get()
    var backend = try file.backend()
    func write(_ key: ByteSlice, _ value: ByteSlice, in bucket: BackendBucket) throws {
        try backend.put(key.view, value.view, in: bucket)
        withExtendedLifetime((key, value)) {}
    }
    for (main, key) in zip(Int64(2)..., keys) {
        let revision = Revision(rawValue: main)
        let keyValue = KeyValue(key: key, createRevision: revision, modRevision: revision, version: 1, value: "1")
        try write(revisionKey(main), keyValue.encoded(), in: .key)
    }
    if let compacted {
        try write("scheduledCompactRev", revisionKey(compacted), in: .meta)
        try write("finishedCompactRev", revisionKey(compacted), in: .meta)
    }
    for (id, member) in members { try write(id, member, in: .members) }
    backend.setApplied(index, term: 2)
    try file.commit(&backend)
    return try #require(try disk.files(in: ["/data"]).first { $0.key.hasSuffix("db") }).value.array
}

extension Outcome {
    fileprivate var values: [ByteSlice: ByteSlice] { keys.mapValues(\.value) }
    fileprivate func keys(with warning: KeyWarning) -> [ByteSlice] { findings.keyWarnings[warning]?.map(\.name) ?? [] }
}

@Suite("Salvage edge cases")
struct TrapTests {
    @Test("any single flipped bit in a WAL record is recovered without loss", .needsOptimizer)
    func correctsSingleBitFlips() throws {
        var log = WALBuilder()
        log.entry(1, put("a", "1"))
        let records = log.entry(2, put("b", "2")).lowerBound..<log.commit(2).upperBound
        log.entry(3, put("c", "3"))
        log.commit(3)
        for bit in 8 * records.lowerBound..<8 * records.upperBound {
            var corrupt = log
            corrupt.flip(bit: bit)
            let outcome = try Outcome(of: [corrupt.files])
            #expect(outcome.values == ["a": "1", "b": "2", "c": "3"] && outcome.findings.isLossless, "bit \(bit)")
        }
    }

    @Test("losing an entry that overwrote another is reported, even though no index is missing")
    func reportsLostReplacementEntry() throws {
        var log = WALBuilder()
        log.entry(1, put("a", "1"))
        log.commit(1)
        log.entry(2, put("never committed", "1"))
        let replacement = log.entry(2, term: 3, put("a", "2"))
        log.commit(1, term: 3)
        log.entry(3, term: 3, put("c", "3"))
        log.commit(3, term: 3)
        #expect(try Outcome(of: [log.files]).values == ["a": "2", "c": "3"])
        log.erase(replacement)
        let outcome = try Outcome(of: [log.files])
        #expect(outcome.findings.losses.map(\.entries) == [2...2])
        #expect(outcome.keys(with: .outdated) == ["a"] && outcome.keys(with: .guessed) == ["never committed"])
    }

    @Test("a compare-and-swap after a WAL hole is applied despite shifted revisions, and its key is flagged")
    func flagsUpdatesWithShiftedRevisions() throws {
        var log = WALBuilder()
        log.entry(1, put("a", "1"))
        log.commit(1)
        let lost = log.entry(2, put("lost", "1"))
        log.commit(2)
        log.entry(3, put("b", "1"))
        log.entry(4, update("b", from: 4, to: "2"))
        log.entry(5, update("b", from: 4, to: "too late"))
        log.commit(5)
        log.erase(lost)
        let outcome = try Outcome(of: [log.files])
        #expect(outcome.values == ["a": "1", "b": "2"] && outcome.keys(with: .guessed) == ["b"])
    }

    @Test("an entry that may be uncommitted is applied, and its key is flagged")
    func flagsUncommittedEntry() throws {
        var log = WALBuilder()
        log.entry(1, put("a", "1"))
        log.commit(1)
        log.entry(2, .deleteRange(DeleteRangeRequest(key: "a")))
        let outcome = try Outcome(of: [log.files])
        #expect(
            outcome.values.isEmpty && outcome.keys(with: .uncommitted) == ["a"] && outcome.findings.uncommitted == 2...2
        )
    }

    @Test("WAL records embedded in a value are never silently accepted as real entries")
    func distrustsWALInsideValue() throws {
        var inner = WALBuilder()
        for index in 1...3 as ClosedRange<UInt64> { inner.entry(index, put("invented", "1")) }
        inner.commit(3)

        // Records are 8-byte aligned, so try the inner WAL at every alignment.
        for shift in 0..<8 {
            var log = WALBuilder()
            log.entry(1, put("a", "1"))
            log.commit(1)
            let outer = log.entry(2, put("file", ByteSlice([UInt8](repeating: 1, count: 16 + shift) + inner.bytes)))
            log.entry(3, put("c", "3"))
            log.entry(4, put("d", "4"))
            log.commit(4)
            log.erase(outer.prefix(16))
            let outcome = try Outcome(of: [log.files])
            let isHidden = outcome.keys["invented"] != nil && !outcome.keys(with: .guessed).contains("invented")
            #expect(!isHidden && !outcome.findings.losses.isEmpty && outcome.values["d"] == "4", "shifted by \(shift)")
        }
    }

    @Test("a backup that doesn't match the WAL is rejected or flagged, even if one key-value pair matches")
    func detectsUnrelatedBackup() throws {
        func salvage(_ commands: [InternalRaftRequest.Command], member: ByteSlice = "1") throws -> SalvageFindings {
            var log = WALBuilder()
            for (index, command) in zip(UInt64(8)..., commands + [put("later", "1")]) { log.entry(index, command) }
            log.commit(11)
            let backup = try database(at: 10, ["a", "b", "c"], members: [member: "{}"])
            return try Outcome(of: [log.files], backup: backup).findings
        }
        func puts(_ keys: ByteSlice...) -> [InternalRaftRequest.Command] { keys.map { put($0, "1") } }
        func creations(_ keys: ByteSlice...) -> [InternalRaftRequest.Command] {
            keys.map { update($0, from: 0, to: "1") }
        }
        #expect(try salvage(puts("a", "b", "c")).isLossless && salvage(creations("a", "b", "c")).isLossless)
        #expect(throws: SalvageError.self) { try salvage(puts("x", "y", "c")) }
        #expect(throws: SalvageError.self) { try salvage(puts("a", "b", "c"), member: "2") }
        let unmatched = try salvage(creations("x", "y", "c"))
        #expect(unmatched.unmatchedBackups == ["source 1"] && !unmatched.isLossless)
    }

    @Test("a backup may have a name that ends in .snap")
    func acceptsBackupNamedSnap() throws {
        #expect(try Outcome(of: [["night.snap": database(at: 1, ["a"])]]).values == ["a": "1"])
    }

    @Test("a row on a stale page is flagged if its key is written again only after the chosen revision")
    func flagsStaleRowAtRevisionLimit() throws {
        let stale = try database(at: 99, ["twice", "twice", "deleted"] + longKeys + ["deleted"], compacted: 5)
        #expect(try Outcome(of: [["db": stale]], until: 20).keys(with: .outdated).contains("deleted"))
        #expect(try !Outcome(of: [["db": stale]]).keys(with: .outdated).contains("deleted"))
    }

    @Test("a write that's rejected by an alarm doesn't clear its key's warning")
    func rejectedWriteKeepsWarning() throws {
        var log = WALBuilder()
        log.entry(100, alarm(.activate))
        log.entry(101, put("a", "2"))
        log.commit(101)
        let stale = try database(at: 99, ["a", "a"] + longKeys, compacted: 3)
        let outcome = try Outcome(of: [log.files.merging(["db": stale]) { $1 }])
        #expect(outcome.values["a"] == "1" && outcome.keys(with: .outdated) == ["a"])
    }

    @Test("writes rejected by an alarm are flagged if the alarm may have been disarmed in a WAL hole")
    func flagsWritesAfterLostDisarm() throws {
        var log = WALBuilder()
        log.entry(1, alarm(.activate))
        log.commit(1)
        let lost = log.entry(2, alarm(.deactivate))
        log.commit(2)
        log.entry(3, put("new", "1"))
        log.commit(3)
        log.erase(lost)
        #expect(try Outcome(of: [log.files]).keys(with: .guessed) == ["new"])
    }

    @Test(
        "a member only counts as the sole voter once the other's removal is committed", arguments: [2, 3] as [UInt64])
    func soleVoterNeedsCommittedRemoval(commit: UInt64) throws {
        var log = WALBuilder()
        log.change(1, .addNode, 1)
        log.change(2, .addNode, 2)
        log.change(3, .removeNode, 2)
        log.entry(4, put("a", "1"))
        log.commit(commit)
        #expect(try Outcome(of: [log.files]).keys(with: .uncommitted) == (commit == 2 ? ["a"] : []))
    }

    @Test("with an uncommitted last entry, salvage is only lossless given the WALs of a majority of voters")
    func quorumOfWALsIsLossless() throws {
        func isLossless(_ members: [MemberID], promotes: Bool = false) throws -> Bool {
            let files = members.map { member in
                var log = WALBuilder(of: member)
                log.change(1, .addNode, 1)
                log.change(2, .addNode, 2)
                log.change(3, .addLearnerNode, 3)
                log.change(4, promotes ? .addNode : .updateNode, 3)
                log.commit(4)
                if member == 1 { log.entry(5, put("a", "1")) }
                return log.files
            }
            let outcome = try Outcome(of: files)
            #expect(outcome.values == ["a": "1"] && outcome.findings.member?.id == members[0])
            return outcome.findings.isLossless
        }
        #expect(try isLossless([2, 1]) && isLossless([1, 3], promotes: true))
        #expect(try !isLossless([1]) && !isLossless([1, 1]) && !isLossless([1, 3]))
    }

    @Test("a zeroed sector isn't mistaken for a bit flip that would give the same checksum")
    func zeroedSectorIsNotBitFlip() throws {
        func written(_ value: [UInt8]) -> WALBuilder {
            var log = WALBuilder()
            log.entry(1, put("a", ByteSlice(value)))
            log.commit(1)
            return log
        }
        var value = [UInt8](repeating: 7, count: 1500)
        let start = try #require(written(value).bytes.firstRange(of: value)).lowerBound

        // XORing the CRC's polynomial into data leaves its checksum unchanged. We put those 33 bits at the end of an
        // otherwise empty sector, with the last bit just outside it. Zeroing the sector then has the same effect on the
        // checksum as flipping that one bit.
        value.zero(from: 512 - start, count: 508)
        value.replaceSubrange(1020 - start..<1025 - start, with: [0xF1, 0x76, 0xEC, 0x05, 0x01])
        var log = written(value)
        log.erase(512..<1024)
        let outcome = try Outcome(of: [log.files])
        #expect(outcome.values.isEmpty && !outcome.findings.isLossless)
    }

    @Test("a leaf page with overlapping elements is reported as corrupt")
    func reportsOverlappingElements() throws {
        var file = try database(at: 1, ["a"], members: ["1": ByteSlice([UInt8](repeating: 7, count: 200_000))])

        // Find the large value's leaf by its overflow page count, at byte 12 of the page header. Then set its element
        // count, at byte 10, to 255.
        let leaf = try #require(stride(from: 8192, to: file.count, by: 4096).first { file[$0 + 12] > 40 })
        file[leaf + 10] = 255
        for number in 0..<255 {
            // Each 16-byte element holds flags, a relative key offset, a key size and a value size. These all point at
            // the same bytes.
            let fields = [0, 5000 - 16 * number, 1 + number, 100_000]
            let bytes = fields.flatMap { field in (0..<4).map { UInt8(truncatingIfNeeded: field >> (8 * $0)) } }
            file.replaceSubrange(leaf + 16 + 16 * number..<leaf + 32 + 16 * number, with: bytes)
        }
        #expect(try Outcome(of: [["db": file]]).findings.corruption.contains { $0.hasSuffix("corrupt or missing") })
    }

    @Test(
        "a log with a hole and a new term at each entry is read in linear time", .needsOptimizer,
        .timeLimit(.minutes(1)))
    func readsManyHolesInLinearTime() throws {
        var log = WALBuilder()
        for number in 1...UInt64(400_000) { log.entry(2 * number, term: Term(rawValue: number), put("a", "1")) }
        let bytes = ByteSlice(log.bytes)
        var source = SalvageSource("holes")
        source.files = [("0.wal", bytes.view)]
        _ = try Salvage([source], .init { throw SalvageError.nothingFound })
        withExtendedLifetime(bytes) {}
    }

    @Test("a put that repeats an older one doesn't hide the loss of purged entries", arguments: [0, 7, 14])
    func repeatedPutDoesNotHideLoss(keyIndex: Int) throws {
        // Entries 21 to 29 are purged, and the leaf with their rows is lost. Entry 32 repeats a put of the backup.
        let keys = longKeys
        var file = try database(at: 32, keys, compacted: 16)
        let last = try #require(file.firstRange(of: keys[19].array)).lowerBound
        file.zero(from: last / 4096 * 4096, count: 4096)
        var log = WALBuilder()
        log.entry(30, put("y", "1"))
        log.entry(31, put("z", "1"))
        log.entry(32, put(keys[keyIndex], "1"))
        log.commit(32)
        let backup = try database(at: 20, Array(keys.prefix(15)), compacted: 16)
        let outcome = try Outcome(of: [log.files.merging(["db": file]) { $1 }], backup: backup)
        #expect(outcome.values[keys[19]] == nil && !outcome.findings.losses.isEmpty)
    }

    @Test("after a rewind, the revision bump still starts from the WAL's latest revision")
    func bumpsFromLatestRevisionAfterRewind() throws {
        var log = WALBuilder()
        for index in 1...UInt64(5) { log.entry(index, put("a", "1")) }
        log.commit(5)
        // Five puts take the store from revision 1 to 6, and `Outcome` asks for a bump of one million.
        #expect(try Outcome(of: [log.files], until: 2).bumpedRevision == 1_000_006)
    }

    @Test("heavily corrupted files never make salvage crash or hang", .needsOptimizer)
    func survivesHeavyCorruption() throws {
        let history = try KnownHistory(seed: 2, size: 1, requests: 80)
        var random = RandomGenerator(seed: 1)
        for _ in 0..<300 {
            var files = history.members[0].filter { $0.key == "db" || ($0.key.hasSuffix(".wal") && random.once(in: 2)) }
            for name in files.keys.sorted() {
                guard var bytes = files[name] else { continue }
                for _ in 0..<random.roll(12) {
                    // Favor the start of a page, which holds its counts, offsets and page IDs.
                    let offset =
                        random.roll(bytes.count / 4096) * 4096 + random.roll(random.pick([16, 200, 1000, 4088]))
                    let value: UInt8 = random.pick([0, 1, 2, 0x7F, 0xFF, UInt8(random.roll(256))])
                    bytes.replaceSubrange(
                        offset..<offset + 8, with: (0..<8).map { random.once(in: 2) ? value : bytes[offset + $0] })
                }
                files[name] = bytes
            }
            do { _ = try Outcome(of: [files]) } catch is SalvageError {}
        }
    }
}
