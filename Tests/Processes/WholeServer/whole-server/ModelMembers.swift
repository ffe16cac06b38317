// ModelMembers.swift: the model's cluster membership.
//
// READ NEXT  RandomRequests.swift

import Backend
import BoltFile
import Bytes
import Identifiers
import Membership
import RaftMessages

struct ModelMembers: Equatable {
    /// The peer URLs of all current members, including learners.
    private var urls: [MemberID: [String]] = [:]
    private var learners: Set<MemberID> = []
    private var removed: Set<MemberID> = []

    var ids: [MemberID] { urls.keys.sorted() }
    var confState: ConfState { ConfState(voters: ids.filter { !learners.contains($0) }, learners: learners.sorted()) }

    /// Applies a committed membership change. An invalid change has no effect.
    mutating func apply(_ change: ConfChange) {
        let id = change.nodeID
        let newURLs = (try? ClusterPeer(json: change.context.view))?.peerURLs ?? []

        // A removed ID can never return, and two members can't have the same URLs.
        guard !removed.contains(id), !urls.contains(where: { $0.key != id && $0.value == newURLs }) else { return }
        switch (change.type, isMember: urls[id] != nil) {
        // A promotion has no URLs.
        case (.addNode, _) where newURLs.isEmpty: learners.remove(id)
        case (.addNode, isMember: false), (.updateNode, isMember: true): urls[id] = newURLs
        // Only one learner is allowed at a time.
        case (.addLearnerNode, isMember: false) where learners.isEmpty:
            urls[id] = newURLs
            learners = [id]
        // The last voter can't be removed.
        case (.removeNode, isMember: true) where confState.voters != [id]:
            urls[id] = nil
            learners.remove(id)
            removed.insert(id)
        default: break
        }
    }
}

// MARK: Converting a real member's state for comparison

extension ModelMembers {
    init(_ peers: [ClusterPeer], removed: [MemberID]) {
        urls = Dictionary(uniqueKeysWithValues: peers.map { ($0.id, $0.peerURLs) })
        learners = Set(peers.filter(\.isLearner).map(\.id))
        self.removed = Set(removed)
    }

    /// Reads the membership from a database, whose keys are member IDs in hex.
    init(storedIn backend: borrowing Backend) throws {
        let peers = try backend.rows(of: .members).map { try ClusterPeer(json: $0.value.view) }
        let removed = try backend.rows(of: .membersRemoved).map { MemberID(rawValue: UInt64($0.key, radix: 16)!) }
        self.init(peers, removed: removed)
    }
}

extension Backend {
    fileprivate func rows(of bucket: BackendBucket) throws -> [(key: String, value: ByteSlice)] {
        var rows: [(String, ByteSlice)] = []
        var cursor = try tree(bucket).cursor()
        try cursor.first()
        while cursor.isValid {
            rows.append((cursor.key.lossyText, ByteSlice(copying: cursor.value)))
            try cursor.next()
        }
        return rows
    }
}
