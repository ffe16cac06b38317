// TrapTests.swift: small directories, each built around one way in which a salvage could go wrong without noticing.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import RaftMessages
import RandomGenerator
import RawClient
import Salvage
import Testing
import WriteAheadLog

/// A log file, written record by record. It has no members, so only its commit index says what is committed.
private struct WrittenLog {
    private(set) var bytes: [UInt8] = []
    private var checksum: UInt32 = 0

    init() {
        add(.crc, nil)
        add(.metadata, Metadata(nodeID: 1, clusterID: 1).encoded())
    }

    var files: MemberFiles { ["0000000000000000-0000000000000000.wal": bytes + [UInt8](repeating: 0, count: 64)] }

    @discardableResult
    private mutating func add(_ type: RecordType, _ data: ByteSlice?) -> Range<Int> {
        var frame = ByteBuffer()
        frame.appendFrame(type, data?.view, continuing: &checksum)
        bytes += frame.view.array
        return bytes.count - frame.count..<bytes.count
    }

    /// Returns where the record is.
    @discardableResult
    mutating func entry(_ index: UInt64, term: Term = 2, _ command: InternalRaftRequest.Command) -> Range<Int> {
        let data = InternalRaftRequest(command: command).encoded()
        return add(.entry, Entry(term: term, index: LogIndex(rawValue: index), data: data).encoded())
    }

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

extension Outcome {
    fileprivate var values: [ByteSlice: ByteSlice] { keys.mapValues(\.value) }
    fileprivate func keys(with doubt: KeyDoubt) -> [ByteSlice] { findings.doubts[doubt]?.map(\.name) ?? [] }
}

@Suite("Salvage: traps")
struct TrapTests {
    @Test("any single bit of a record can flip without a loss")
    func flippedBits() throws {
        var log = WrittenLog()
        log.entry(1, put("a", "1"))
        let records = log.entry(2, put("b", "2")).lowerBound..<log.commit(2).upperBound
        log.entry(3, put("c", "3"))
        log.commit(3)
        for bit in 8 * records.lowerBound..<8 * records.upperBound {
            var damaged = log
            damaged.flip(bit: bit)
            let outcome = try Outcome(of: [damaged.files])
            #expect(outcome.values == ["a": "1", "b": "2", "c": "3"] && outcome.findings.isWhole, "bit \(bit)")
        }
    }

    @Test("a hole that hides a replacement leaves no index missing, and is still a loss")
    func replacedEntries() throws {
        var log = WrittenLog()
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

    @Test("the updates after a hole take effect although their revisions have shifted, and are in doubt")
    func shiftedRevisions() throws {
        var log = WrittenLog()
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

    @Test("an entry that is not known to be committed is applied, and named")
    func uncommitted() throws {
        var log = WrittenLog()
        log.entry(1, put("a", "1"))
        log.commit(1)
        log.entry(2, .deleteRange(DeleteRangeRequest(key: "a")))
        let outcome = try Outcome(of: [log.files])
        #expect(
            outcome.values.isEmpty && outcome.keys(with: .uncommitted) == ["a"] && outcome.findings.uncommitted == 2...2
        )
    }

    @Test("a log inside a value is not taken for the member's own")
    func logInValue() throws {
        var inner = WrittenLog()
        for index in 1...3 as ClosedRange<UInt64> { inner.entry(index, put("invented", "1")) }
        inner.commit(3)
        for shift in 0..<8 {
            var log = WrittenLog()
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

    @Test("files with many random changes never crash or hang it", .needsOptimizer)
    func hostileFiles() throws {
        let history = try KnownHistory(seed: 2, size: 1, requests: 80)
        var random = RandomGenerator(seed: 1)
        for _ in 0..<300 {
            var files = history.members[0].filter { $0.key == "db" || ($0.key.hasSuffix(".wal") && random.once(in: 2)) }
            for name in files.keys.sorted() {
                guard var bytes = files[name] else { continue }
                for _ in 0..<random.roll(12) {
                    // The numbers that lead somewhere are at the beginning of a page.
                    let place =
                        random.roll(bytes.count / 4096) * 4096 + random.roll(random.pick([16, 200, 1000, 4088]))
                    let value: UInt8 = random.pick([0, 1, 2, 0x7F, 0xFF, UInt8(random.roll(256))])
                    bytes.replaceSubrange(
                        place..<place + 8, with: (0..<8).map { random.once(in: 2) ? value : bytes[place + $0] })
                }
                files[name] = bytes
            }
            do { _ = try Outcome(of: [files]) } catch is SalvageError {}
        }
    }
}
