// SimulatedHistory.swift: one simulated cluster, from its founding, restore or forced start until it stops.
//
// It remembers which writes its clients saw acknowledged. That's the truth that RecoverTests.swift compares the advice
// with, and it doesn't depend on any file.

import Bytes
import Disk
import EtcdAPI
import Identifiers
import Member
import MemberStorage
import Membership
import Protobuf
import Raft
import RaftMessages
import Simulator

/// A copy of a member's data directory.
struct DirectoryCopy {
    static let walPath = "/data/member/wal"
    static let snapPath = "/data/member/snap"
    static let databasePath = snapPath + "/db"

    /// The machine's name, such as "n2".
    let machine: String
    let bootstrap: Bootstrap
    /// The contents of its files, by path.
    var files: [String: ByteSlice] = [:]
    /// The number of the history that it belongs to.
    var history = 0
    /// Whether the member went on to acknowledge entries that this copy may not have.
    var isOld = false
    var isCorrupt = false

    var id: MemberID { bootstrap.membership.ownID }

    func write(to disk: SimulatedDisk) throws {
        try SimulatedMember.directory(on: disk).prepare()
        for (path, contents) in files.sorted(by: { $0.key < $1.key }) {
            try disk.createDirectories(parentPath(of: path))
            try disk.replace(path, with: contents.view)
        }
        try disk.syncDirectory("/data/member")
    }
}

final class SimulatedHistory {
    struct Write {
        let key: String
        /// Its entry's index, or a slightly higher one.
        let index: LogIndex
    }

    let number: Int
    let cluster: Cluster
    /// The acknowledged writes, including those that the cluster started with.
    private(set) var acknowledged: [Write] = []
    private var bootstraps: [MemberID: Bootstrap] = [:]
    private var writeCount = 0

    /// Starts a member from each directory. `time` must differ between histories, because request IDs come from it.
    init(
        number: Int, _ directories: [DirectoryCopy], forces: Bool = false, snapshotCount: Int, time: Int, seed: UInt64
    ) throws {
        var settings = Cluster.Settings()
        settings.size = 1
        settings.checksRules = false
        settings.member.snapshotCount = snapshotCount
        settings.member.keptEntries = 3
        self.number = number
        cluster = Cluster(settings, seed: seed)

        // A simulated cluster can't be created without a member, so get rid of that one.
        cluster.stop(1)
        cluster.uninstall(1)
        cluster.run(until: time)
        for directory in directories { try start(directory, forces: forces) }
    }

    func start(_ directory: DirectoryCopy, forces: Bool = false) throws {
        let disk = cluster.newDisk()
        try directory.write(to: disk)
        bootstraps[directory.id] = directory.bootstrap
        cluster.install(directory.bootstrap, on: directory.machine, with: disk)
        cluster.member(directory.id).forcesNewCluster = forces
        cluster.start(directory.id)
    }

    /// Every member that has had a directory, including the removed ones.
    var ids: [MemberID] { bootstraps.keys.sorted() }

    func copyDirectory(of id: MemberID) throws -> DirectoryCopy {
        let files = try cluster.member(id).disk.files(in: [DirectoryCopy.walPath, DirectoryCopy.snapPath])
        return DirectoryCopy(machine: cluster.name(of: id), bootstrap: bootstraps[id]!, files: files, history: number)
    }

    /// Sends a request to the leader, if there is one, and waits briefly for a successful response.
    @discardableResult
    func send(_ method: Member.Method, _ request: ByteSlice) -> ByteSlice? {
        guard let leader = cluster.leader else { return nil }
        var response: ByteSlice?
        _ = cluster.call(method, request, at: leader) { if case .response(let bytes) = $0 { response = bytes } }
        for _ in 0..<30 where response == nil { cluster.run(for: 2) }
        return response
    }

    /// Puts a new key, and returns whether that was acknowledged.
    @discardableResult
    func write(valueBytes: Int = 1) -> Bool {
        guard let leader = cluster.leader else { return false }
        writeCount += 1
        let key = "history \(number), write \(writeCount)"
        let put = PutRequest(key: ByteSlice(utf8: key), value: ByteSlice([UInt8](repeating: 118, count: valueBytes)))
        guard send(.put, put.encoded()) != nil else { return false }
        let index = cluster.member(leader).raft?.log.last.index ?? LogIndex(rawValue: .max)
        acknowledged.append(Write(key: key, index: index))
        return true
    }

    /// Waits until a leader has acknowledged a write, and returns its keys. Returns nil if that doesn't happen.
    func keysOnceAvailable() -> Set<String>? {
        for _ in 0..<150 {
            if write(), let leader = cluster.leader, let writes = cluster.member(leader).readableWrites {
                return Set(writes.map(\.key))
            }
            cluster.run(for: 400)
        }
        return nil
    }

    /// Waits for the first leader, and counts the keys that it has as acknowledged.
    func inheritKeys() {
        guard let keys = keysOnceAvailable(), let first = acknowledged.first else { return }
        acknowledged += keys.sorted().map { Write(key: $0, index: first.index) }
    }

    /// Starts a member with an empty directory, and proposes to add it.
    func addMember(asLearner: Bool) throws -> MemberID? {
        guard let leader = cluster.leader else { return nil }
        let machine = 100 * (number + 1) + bootstraps.count
        let id = MemberID(rawValue: UInt64(machine))
        let bootstrap = Bootstrap(own: id, of: cluster.member(leader).clusterID, peers: [])
        try start(DirectoryCopy(machine: "n\(machine)", bootstrap: bootstrap))
        cluster.changeMembership(at: leader, asLearner ? .addLearnerNode : .addNode, id)
        return id
    }
}
