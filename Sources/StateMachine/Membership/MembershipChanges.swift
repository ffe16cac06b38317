// MembershipChanges.swift: applies committed entries to the membership.
//
//     entry                         effect                           valid if
//     ConfChange AddNode            adds a voter                     its ID was never used, and its peer URLs are free
//       ... with isPromote          turns a learner into a voter     it is a learner
//     ConfChange AddLearnerNode     adds a learner                   as for a voter, within `--max-learners`
//     ConfChange UpdateNode         sets peer URLs                   it is a member, and the new URLs are free
//     ConfChange RemoveNode         removes a member                 it is a member, and not the last voter
//     PUT /0/members/ID/attributes  sets its name and client URLs    it is a member
//     PUT /0/version                sets the cluster version         always
//
// The last two are requests to paths of etcd's v2 store, as 3.4 and 3.5 write them. Later versions use another form
// with the same effect (Announcements.swift).
//
// Users of the v2 API could also store keys of their own, below the path /1. Here, those are keys of the v3 store.
// Ignoring such an entry would lose the user's data, so it is reported as an error that names the path.
//
// READ NEXT  LearnerLimit.swift.
// SHOWN BY  MembershipTests

internal import Bytes
package import EtcdAPI
package import Identifiers
internal import JSON
internal import Protobuf
package import RaftMessages

/// The effect of a valid configuration change.
package enum MembershipEffect: Hashable, Sendable {
    /// A new voter or learner.
    case added(MemberID)
    /// A learner became a voter.
    case promoted(MemberID)
    /// The member has new peer URLs.
    case updated(MemberID)
    case removed(MemberID)
}

extension ConfChange {
    /// Makes a learner a voter.
    package init(promoting learner: MemberID) {
        self.init(
            type: .addNode, nodeID: learner,
            context: ByteSlice(utf8: "{\"id\":\(learner.rawValue),\"peerURLs\":null,\"isPromote\":true}"))
    }
}

extension Membership {
    // MARK: Configuration changes

    /// Validates and applies a committed configuration change. If it fails, the membership is unchanged
    /// (Membership-U3). The caller then passes the change to Raft with node ID 0, which has no effect there, and
    /// returns the error to the client. `index` is that of its entry, if it has one.
    package mutating func apply(_ change: ConfChange, at index: LogIndex? = nil) -> Result<
        MembershipEffect, MembershipError
    > {
        do throws(MembershipError) {
            let effect = try execute(change, at: index)
            check()
            return .success(effect)
        } catch { return .failure(error) }
    }

    /// The membership after the configuration changes among these entries.
    package func after(_ entries: [Entry]) -> Membership {
        var members = self
        for entry in entries where entry.type == .confChange {
            // An invalid change has no effect here, as when it is applied.
            if let change = try? ConfChange(decoding: entry.data) { _ = members.apply(change, at: entry.index) }
        }
        return members
    }

    private mutating func execute(_ change: ConfChange, at index: LogIndex?) throws(MembershipError) -> MembershipEffect
    {
        guard !wasRemoved(change.nodeID) else { throw .idRemoved }
        switch change.type {
        case .removeNode: return try remove(change.nodeID)
        case .updateNode: return try update(try context(of: change).peer)
        case .addNode, .addLearnerNode:
            let context = try context(of: change)
            return context.isPromote ? try promote(change.nodeID) : try add(context.peer, at: index)
        case .unrecognized(let number):
            throw .unreadable(what: "a configuration change", why: "its type \(number) is unknown")
        }
    }

    private func context(of change: ConfChange) throws(MembershipError) -> (peer: ClusterPeer, isPromote: Bool) {
        let bytes = change.context
        let value = try JSONValue(parsing: bytes.view, as: "the context of a change")
        let peer = try ClusterPeer(value)
        guard peer.id == change.nodeID else {
            // etcd never writes such an entry, and aborts if it has to apply one.
            throw .unreadable(
                what: "the context of a change",
                why: "it describes member \(peer.id), but the change is for \(change.nodeID)")
        }
        return (peer, value["isPromote"]?.bool ?? false)
    }

    private mutating func add(_ peer: ClusterPeer, at index: LogIndex?) throws(MembershipError) -> MembershipEffect {
        guard self[peer.id] == nil else { throw .idExists }
        guard !isTaken(peer.peerURLs, besides: peer.id) else { throw .peerURLExists }
        if peer.isLearner, !admitsLearner(peer.id, at: index) { throw .tooManyLearners }
        let position = peers.firstIndex { $0.id > peer.id } ?? peers.count
        peers.insert(peer, at: position)
        unsaved.note(peer.id)
        return .added(peer.id)
    }

    private mutating func promote(_ id: MemberID) throws(MembershipError) -> MembershipEffect {
        guard let position = peers.firstIndex(where: { $0.id == id }) else { throw .idNotFound }
        guard peers[position].isLearner else { throw .notALearner }
        peers[position].isLearner = false
        unsaved.note(id)
        return .promoted(id)
    }

    private mutating func update(_ peer: ClusterPeer) throws(MembershipError) -> MembershipEffect {
        guard let position = peers.firstIndex(where: { $0.id == peer.id }) else { throw .idNotFound }
        guard !isTaken(peer.peerURLs, besides: peer.id) else { throw .peerURLExists }
        peers[position].peerURLs = peer.peerURLs
        unsaved.note(peer.id)
        return .updated(peer.id)
    }

    /// Rejects the removal of the last voter. Such an entry exists if the last two voters remove each other at the same
    /// time: each removal is valid until the other one is applied. (etcd stops at this entry, and at each restart.)
    private mutating func remove(_ id: MemberID) throws(MembershipError) -> MembershipEffect {
        guard let position = peers.firstIndex(where: { $0.id == id }) else { throw .idNotFound }
        guard peers.contains(where: { !$0.isLearner && $0.id != id }) else { throw .lastVoter }
        peers.remove(at: position)
        removed.insert(id, at: removed.firstIndex { $0 > id } ?? removed.count)
        unsaved.note(id)
        return .removed(id)
    }

    private func isTaken(_ urls: [String], besides id: MemberID) -> Bool {
        let wanted = Set(urls.exact)
        return peers.contains { $0.id != id && !wanted.isDisjoint(with: $0.peerURLs.exact) }
    }

    // MARK: Attributes and version

    /// Applies a request to the v2 store. Members of version 3.4 and 3.5 use these to publish attributes and the
    /// version.
    package mutating func apply(_ request: V2Request) throws(MembershipError) {
        // A linearizable read of the v2 API. It changes nothing.
        if request.method == "QGET" { return }
        try Self.rejectOldWrite(request)
        let parts = request.path.split(separator: "/", omittingEmptySubsequences: false)
        if request.method == "PUT", request.path == "/0/version" {
            return try setVersion(request.val)
        }
        guard request.method == "PUT", parts.count == 5, parts[0].isEmpty, parts[1] == "0", parts[2] == "members",
            parts[4] == "attributes", let id = UInt64(parts[3], radix: 16)
        else {
            throw .unreadable(
                what: "an entry of the log",
                why: "\(request.method) \(request.path) is not a request that etcd writes")
        }
        let text = ByteSlice(utf8: request.val)
        let value = try JSONValue(parsing: text.view, as: "the attributes of member \(parts[3])")
        var published = ClusterPeer(id: MemberID(rawValue: id))
        try published.read(value)
        try setAttributes(of: published.id, name: published.name, clientURLs: published.clientURLs)
    }

    /// Throws if the request changes or expires the keys (/1) or the users (/2) in etcd's v2 store.
    package static func rejectOldWrite(_ request: V2Request) throws(MembershipError) {
        let isOfClient = request.path.hasPrefix("/1") || request.path.hasPrefix("/2")
        if request.method == "SYNC" || (isOfClient && request.method != "QGET") {
            throw .v2Store(found: "the log has the v2 request \(request.method) \(request.path)")
        }
    }

    /// Applies a member's attributes, as etcd 3.6 writes them.
    package mutating func apply(_ request: ClusterMemberAttrSetRequest) throws(MembershipError) {
        let published = request.memberAttributes ?? MemberAttributes()
        try setAttributes(of: request.memberID, name: published.name, clientURLs: published.clientURLs)
    }

    /// Applies the cluster version, as etcd 3.6 writes it.
    package mutating func apply(_ request: ClusterVersionSetRequest) throws(MembershipError) {
        try setVersion(request.ver)
    }

    /// Stores the start or end of a downgrade. The leader acts on it (ClusterVersion.swift).
    package mutating func apply(_ request: DowngradeInfoSetRequest) {
        unsaved.downgrade = Downgrade(target: request.ver, isEnabled: request.enabled)
    }

    private mutating func setAttributes(
        of id: MemberID, name: String, clientURLs: [String]
    ) throws(MembershipError) {
        guard let position = peers.firstIndex(where: { $0.id == id }) else {
            // The member was removed after it had proposed its attributes.
            if wasRemoved(id) { return }
            throw .unreadable(
                what: "an entry of the log", why: "it has the attributes of \(id), which was never a member")
        }
        peers[position].name = name
        peers[position].clientURLs = clientURLs
        unsaved.note(id)
    }

    private mutating func setVersion(_ text: String) throws(MembershipError) {
        guard let version = ClusterVersion(text) else {
            throw .unreadable(what: "the cluster version", why: "\"\(text)\" is not a version")
        }
        self.version = version
        unsaved.version = true
    }
}
