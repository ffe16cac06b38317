// KnownHistory.swift: the files of a simulated cluster, and what was really in its store at each revision.
//
// The expected contents come from a watcher, which is independent of the code under test. The clients write as
// Kubernetes does, and also use ranges, leases and nested transactions. Members crash, and leaders are partitioned with
// entries that the next leader overwrites.
//
// READ NEXT  Corruption.swift

import Apply
import Bytes
import Disk
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Raft
import RandomGenerator
import Simulator

/// The files of one member, by their names.
typealias MemberFiles = [String: [UInt8]]

final class KnownHistory {
    /// The keys after each revision. The first element is for revision 1.
    private(set) var states: [[ByteSlice: KeyValue]] = [[:]]
    /// Every value that a client has sent, including in requests that failed.
    private(set) var values: Set<ByteSlice> = [ByteSlice()]
    private(set) var leases: Set<LeaseID> = []
    private(set) var roles: Set<ByteSlice> = []
    /// Each member's files, copied from the running cluster right after the last write.
    private(set) var members: [MemberFiles] = []
    /// Earlier versions of each member's database, oldest first.
    private(set) var oldDatabases: [[[UInt8]]] = []
    /// The highest revision that a client has asked to compact.
    private(set) var compacted: Int64 = 1
    /// A revision that every member had reached when its files were copied.
    private(set) var settled: Int64 = 1

    private let cluster: Cluster
    private var random: RandomGenerator
    /// Cancels the current watch.
    private var cancelWatch: (() -> Void)?

    var revision: Int64 { Int64(states.count) }

    /// Sends `requests` random requests to a cluster of `size` members, with occasional idle periods and faults.
    init(seed: UInt64, size: Int, requests: Int = 220) throws {
        var settings = Cluster.Settings()
        settings.size = size
        settings.checksRules = false
        cluster = Cluster(settings, seed: seed)
        random = RandomGenerator(seed: seed)
        members = cluster.ids.map { _ in [:] }
        oldDatabases = cluster.ids.map { _ in [] }
        settle()
        for step in 1...requests {
            sendRandomRequest(at: cluster.leader ?? 1)
            if random.once(in: 5) { cluster.run(for: 110) }
            if step % 12 == 0 { try copyFiles() }
            if random.once(in: 70) { injectFault() }
        }
        settle()
        settled = revision

        // Copy the files right after a few last writes, which have reached the WAL but not yet the database.
        for _ in 0..<random.roll(6) { send(.txn, update(of: randomKey()), to: cluster.leader ?? 1) }
        try copyFiles()
        cluster.run(for: 300)
        if size == 1 { settled = revision }
        cancelWatch = nil
    }

    /// Updates our copy of each member's files, keeping its previous database and any WAL segments it has purged.
    private func copyFiles() throws {
        for (index, id) in cluster.ids.enumerated() {
            if let old = members[index]["db"] { oldDatabases[index].append(old) }
            members[index] = members[index].filter { $0.key.hasSuffix(".wal") }.merging(try files(of: id)) { _, new in
                new
            }
        }
    }

    private func files(of id: MemberID) throws -> MemberFiles {
        let filesByPath = try cluster.member(id).disk.files(in: ["/data/member/wal", "/data/member/snap"])
        let filesByName = filesByPath.map { (String($0.key.split(separator: "/").last ?? ""), $0.value.array) }
        return MemberFiles(uniqueKeysWithValues: filesByName.filter { !$0.0.contains("tmp") })
    }

    // MARK: Faults

    /// Either restarts the leader, or isolates it with writes that it can't commit while the others move on.
    private func injectFault() {
        let id = cluster.leader ?? 1
        if cluster.ids.count > 1, random.once(in: 2) {
            cluster.dropsOnDelivery = { $0.from == id || $0.to == id }
            for _ in 0..<3 { send(.put, put(randomKey()), to: id) }
            cluster.run(for: 4000)
            for _ in 0..<random.pick([4, 60]) { sendRandomRequest(at: cluster.leader ?? 1) }
            cluster.dropsOnDelivery = nil
        } else {
            cluster.crash(id, .killed)
            cluster.start(id)
        }
        settle()
    }

    /// Waits for a leader, then resumes watching all keys from the first revision we haven't seen.
    private func settle() {
        var attempts = 0
        repeat {
            attempts += 1
            precondition(attempts < 200, "the cluster never elects a leader")
            cluster.run(for: 700)
        } while cluster.leader == nil
        cancelWatch?()
        let create = WatchCreateRequest(key: [0], rangeEnd: [0], startRevision: Revision(rawValue: revision + 1))
        let stream = cluster.watch(WatchRequest(requestUnion: .createRequest(create)).encoded(), at: 1) {
            [unowned self] in
            for event in (try? WatchResponse(decoding: $0))?.events ?? [] { record(event) }
        }
        cancelWatch = { [cluster] in cluster.endWatch(stream, at: 1) }
        cluster.run(for: 700)
    }

    /// Applies a watch event to `states`. A transaction's events all share one revision.
    private func record(_ event: EtcdAPI.Event) {
        guard let keyValue = event.kv else { return }
        if keyValue.modRevision.rawValue > revision { states.append(states[states.count - 1]) }
        precondition(keyValue.modRevision.rawValue == revision, "the watcher has missed a revision")
        states[states.count - 1][keyValue.key] = event.type == .put ? keyValue : nil
    }

    // MARK: Requests

    /// Sends a request and waits up to 200 ms for the reply. Returns whether it succeeded.
    @discardableResult
    private func send(_ method: Member.Method, _ request: some WireMessage, to id: MemberID) -> Bool {
        var succeeded: Bool?
        _ = cluster.call(method, request.encoded(), at: id) {
            if case .response = $0 { succeeded = true } else { succeeded = false }
        }
        for _ in 0..<20 where succeeded == nil { cluster.run(for: 10) }
        return succeeded == true
    }

    /// Sends one random request. The width of each case's range is its probability in percent.
    private func sendRandomRequest(at id: MemberID) {
        let key = randomKey()
        let lease = LeaseID(rawValue: Int64(random.roll(1...6)))
        switch random.roll(100) {
        case 0..<25: send(.put, put(key), to: id)
        case 25..<33: send(.put, put(key, lease: lease), to: id)
        case 33..<35: send(.put, PutRequest(key: key, ignoreValue: true), to: id)
        case 35..<70: send(.txn, update(of: key), to: id)
        case 70..<76: send(.txn, branchingTxn(on: key), to: id)
        case 76..<83: send(.deleteRange, DeleteRangeRequest(key: key), to: id)
        case 83..<85:
            // ":" sorts right after "9", so this deletes up to ten keys that differ only in their last digit.
            send(
                .deleteRange,
                DeleteRangeRequest(key: key, rangeEnd: ByteSlice(key.array.dropLast() + [UInt8(ascii: ":")])), to: id)
        case 85..<92: if send(.leaseGrant, LeaseGrantRequest(ttl: 9000, id: lease), to: id) { leases.insert(lease) }
        case 92..<96: if send(.leaseRevoke, LeaseRevokeRequest(id: lease), to: id) { leases.remove(lease) }
        case 96:
            let name = "role\(random.roll(1000))"
            if send(.command(.authRoleAdd), AuthRoleAddRequest(name: name), to: id) {
                roles.insert(ByteSlice(utf8: name))
            }
        default:
            compacted = max(compacted, revision - Int64(random.roll(40)))
            send(.compact, CompactionRequest(revision: Revision(rawValue: compacted)), to: id)
        }
    }

    /// Returns one of 90 keys, favoring the first 12 so that they're overwritten often.
    private func randomKey() -> ByteSlice { ByteSlice(utf8: "/key/\(10 + random.roll(random.pick([12, 90])))") }

    /// Builds a put of random lowercase letters. A few values span several pages, and a few are identical.
    private func put(_ key: ByteSlice, lease: LeaseID = .none) -> PutRequest {
        let length = random.once(in: 25) ? random.roll(5000...11000) : random.roll(10...700)
        let letters = (0..<10).map { _ in UInt8(random.roll(97...122)) }
        let value = random.once(in: 12) ? "same" : ByteSlice(Array(repeatElement(letters, count: length / 10).joined()))
        values.insert(value)
        return PutRequest(key: key, value: value, lease: lease)
    }

    private func deletion(of key: ByteSlice) -> RequestOp {
        RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key)))
    }

    /// Builds a compare-and-swap, as Kubernetes does. One in eight is based on an old state, so it may fail.
    private func update(of key: ByteSlice) -> TxnRequest {
        let expectedRevision = states[max(0, states.count - (random.once(in: 8) ? 30 : 1))][key]?.modRevision ?? .zero
        let write =
            expectedRevision != .zero && random.once(in: 5)
            ? deletion(of: key) : RequestOp(request: .requestPut(put(key)))
        return TxnRequest(
            compare: [Compare(target: .mod, key: key, targetUnion: .modRevision(expectedRevision))], success: [write],
            failure: [RequestOp(request: .requestRange(RangeRequest(key: key)))])
    }

    /// Builds a transaction that writes different keys in each branch, one of them in a nested transaction.
    private func branchingTxn(on key: ByteSlice) -> TxnRequest {
        let versionCheck = Compare(
            result: .greater, target: .version, key: key, targetUnion: .version(Int64(random.roll(3))))
        let valueCheck = Compare(
            target: .value, key: key, targetUnion: .value(states[states.count - 1][key]?.value ?? "same"))
        let others = ["/a", "/b", "/c"].map { ByteSlice(utf8: "\($0)/\(random.roll(6))") }
        return TxnRequest(
            compare: [random.pick([versionCheck, valueCheck])],
            success: [RequestOp(request: .requestPut(put(others[0]))), deletion(of: others[1])],
            failure: [
                RequestOp(request: .requestPut(put(others[1]))), RequestOp(request: .requestTxn(update(of: others[2]))),
            ])
    }
}
