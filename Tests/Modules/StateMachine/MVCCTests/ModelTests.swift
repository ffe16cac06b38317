// ModelTests.swift: comparing the store with the simple model in Model.swift, using random requests.
//
// For each seed, the test executes requests of all kinds with all options. Compaction steps, long ranges and hashes
// are interleaved with other requests, and crashes lose what was not committed. All responses must be equal. At the
// end of each run, the file must contain exactly the changes that the model keeps.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RandomGenerator
import Testing
import Work

/// A store and the model that it is compared with.
private final class Trial {
    let seed: UInt64
    var requests: RandomRequests
    var random: RandomGenerator {
        get { requests.random }
        set { requests.random = newValue }
    }
    var model = StoreModel()
    /// The model at the time of the last commit.
    var durable = StoreModel()
    var fixture: Fixture
    /// The range reads and hashes in progress, each with the model's answer from the moment it began.
    var ranges: [(receiver: Receiver, expected: RangeResponse)] = []
    var hashes: [(cursor: HashCursor, expected: UInt32)] = []

    init(seed: UInt64) throws {
        self.seed = seed
        requests = RandomRequests(variedKeysWithSeed: seed)
        fixture = try Fixture()
        fixture.leases = model.leases
        try fixture.commit()
    }

    // MARK: One step

    /// Performs one random action. The width of each range is its probability in percent.
    func step() throws {
        requests.revision = model.revision
        requests.compacted = model.compacted
        fixture.budget = random.pick([1, 2, 7, 30, 1000])
        compactDuringResponses()
        switch random.roll(100) {
        case 0..<30: try put()
        case 30..<40: try delete()
        case 40..<60: try txn()
        case 60..<80: try range()
        case 80..<82: try compact()
        case 82..<84: try hash()
        case 84..<87: try openRange()
        case 87..<88: try openHash()
        case 88..<90:
            try fixture.commit()
            durable = model
        case 90 where random.once(in: 4): try crash()
        default: try advanceBackgroundWork()
        }
    }

    /// A response is read after its write, and must not notice what happens to the store in between.
    private func compactDuringResponses() {
        fixture.whileResponding = { [unowned self] fixture in
            guard random.once(in: 3) else { return }
            if random.once(in: 2), model.compact(model.revision) == nil { try fixture.beginCompaction(model.revision) }
            for _ in 0..<3 where fixture.store.isCompacting { try fixture.compactionStep() }
        }
    }

    private func put() throws {
        let request = requests.put()
        switch model.put(request) {
        case .success(let expected): #expect(try fixture.put(request) == expected, "\(label)")
        case .failure(let error): #expect(try rejection { try fixture.put(request) } == error, "\(label)")
        }
        checkChanges()
    }

    private func delete() throws {
        let request = requests.delete()
        let expected = model.delete(request)
        #expect(try fixture.delete(request) == expected, "\(label)")
        checkChanges()
    }

    private func txn() throws {
        let request = requests.txn()
        let bytes = request.encoded()
        let view = try TxnRequest.View(decoding: bytes.view)
        guard RequestCheck.check(view) == nil else { return }
        switch model.txn(request, isReadOnly: RequestCheck.isReadOnly(view)) {
        case .success(let expected): #expect(try fixture.txn(request) == expected, "\(label)")
        case .failure(let error): #expect(try rejection { try fixture.txn(request) } == error, "\(label)")
        }
    }

    private func range() throws {
        let request = requests.range()
        let budget = random.pick([1, 2, 7, 1000])
        switch model.range(request) {
        case .success(let expected):
            #expect(try fixture.range(request, budget: budget) == expected, "\(label) \(request)")
        case .failure(let error): #expect(try rejection { _ = try fixture.range(request) } == error, "\(label)")
        }
    }

    private func compact() throws {
        // The target can be already compacted or in the future, so both errors are covered.
        let target = model.compacted + Int64(random.roll(max(2, Int(model.revision - model.compacted) + 2)))
        if let error = model.compact(target) {
            #expect(try rejection { try fixture.beginCompaction(target) } == error, "\(label)")
        } else {
            try fixture.beginCompaction(target)
        }
    }

    private func hash() throws {
        let at = max(model.compacted, 1) + Int64(random.roll(Int(model.revision - max(model.compacted, 1)) + 1))
        let computed = try fixture.hash(at, budget: random.pick([1, 5, 1000]))
        // At the compacted revision itself, the store may return the hash that the compaction saved. That one starts
        // at the previous compaction, which the model doesn't remember.
        guard computed.compacted == model.compacted else { return }
        #expect(computed.hash == model.hash(at: at), "\(label) at \(at)")
    }

    /// Starts a range that continues while other requests are executed.
    private func openRange() throws {
        let request = requests.range()
        guard case .success(let expected) = model.range(request) else { return }
        let receiver = try fixture.begin(request)
        if try !runSlice(receiver, expected) { ranges.append((receiver, expected)) }
    }

    private func runSlice(_ receiver: Receiver, _ expected: RangeResponse) throws -> Bool {
        guard try fixture.runSlice(receiver, budget: 1 + random.roll(4)) else { return false }
        let bytes = receiver.bytes.slice()
        #expect(try RangeResponse(decoding: bytes) == expected, "\(label)")
        return true
    }

    private func openHash() throws {
        let cursor = try fixture.store.openHash(at: 0)
        hashes.append((cursor, model.hash(at: model.revision)))
    }

    /// Runs one slice of the compaction and of each open range read and hash. Occasionally abandons a read.
    private func advanceBackgroundWork() throws {
        if fixture.store.isCompacting {
            try fixture.compactionStep(budget: random.pick([1, 3, 50]))
        }
        ranges = try ranges.filter { range in
            if random.once(in: 30) {
                range.receiver.response.abandon(in: &fixture.store)
                return false
            }
            return try !runSlice(range.receiver, range.expected)
        }
        hashes = try hashes.filter { hash in
            guard try fixture.runSlice(hash.cursor, budget: 1 + random.roll(9)) else {
                return true
            }
            #expect(hash.cursor.result.hash == hash.expected, "\(label)")
            return false
        }
    }

    /// Restarts the store from its file, and rolls the model back to the last commit.
    private func crash() throws {
        ranges = []
        hashes = []
        fixture = try fixture.restarted()
        model = durable
        checkState()
    }

    /// Finishes everything that was started, and compares the whole file.
    func finish() throws {
        while !ranges.isEmpty || !hashes.isEmpty || fixture.store.isCompacting { try advanceBackgroundWork() }

        // The file must have exactly the model's records, byte for byte.
        let stored = model.stored
        var history = try RevisionCursor(of: fixture.backend, from: KeyRevision(main: 0, sub: 0))
        var index = 0
        while history.isValid {
            guard index < stored.count else { break }
            let key = stored[index].storedKey
            let value = stored[index].storedValue
            #expect(history.storedBytes == key.view && history.value == value.view, "\(label): record \(index)")
            index += 1
            try history.next()
        }
        #expect(index == stored.count && !history.isValid, "\(label): \(index) of \(stored.count) records")
        checkState()

        // Every revision that hasn't been compacted must read the same.
        for revision in max(model.compacted, 1)...model.revision {
            let expected = try model.range(
                RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), revision: Revision(rawValue: revision))
            ).get()
            let all = RangeRequest(
                key: ByteSlice([0]), rangeEnd: ByteSlice([0]), revision: Revision(rawValue: revision))
            #expect(try fixture.range(all) == expected, "\(label) at \(revision)")
        }
    }

    private func checkState() {
        #expect(fixture.store.revision.rawValue == model.revision, "\(label)")
        #expect(fixture.store.compacted.rawValue == model.compacted, "\(label)")
        #expect(fixture.store.check() == nil, "\(label)")
    }

    /// Checks that the changes reported for the last write match the end of the model's history.
    private func checkChanges() {
        #expect(fixture.store.revision.rawValue == model.revision, "\(label)")
        // A compaction during the response may have removed them.
        guard model.compacted < model.revision else { return }
        for (index, change) in fixture.changes.enumerated() {
            let record = model.history[model.history.count - fixture.changes.count + index]
            #expect(change.revision.main.rawValue == record.main && change.revision.sub == record.sub, "\(label)")
            #expect(
                change.isDelete == (record.keyValue == nil) && change.lease == record.keyValue?.lease ?? .none,
                "\(label)")
            #expect(fixture.store.key(of: change) == record.key.view, "\(label)")
        }
    }

    /// The environment variables that replay this run.
    var label: String { "ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1" }
}

@Suite("Comparison with a simple model")
struct ModelTests {
    @Test("the store matches the model under random requests, compactions and crashes")
    func storeMatchesModel() throws {
        for seed in Settings.seeds(30) {
            let trial = try Trial(seed: seed)
            for _ in 0..<400 { try trial.step() }
            try trial.finish()
            try trial.fixture.commit()
            // Restart once more, to check that the file contains everything that is needed.
            trial.fixture = try trial.fixture.restarted()
            try trial.finish()
        }
    }
}
