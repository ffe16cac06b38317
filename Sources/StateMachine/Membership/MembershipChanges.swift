// MembershipChanges.swift: applies committed entries to the membership.
//
// Raft puts membership changes in order, but being committed doesn't make a change valid. Each member checks that for
// itself when it applies the entry, and they all have to reach the same result. These are the rules:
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
// The first five are Raft configuration changes. The last two are v2 store requests, which is how etcd 3.4 and 3.5
// write them. Later versions use an equivalent v3 form (Announcements.swift).
//
// READ NEXT  LearnerLimit.swift.
// SHOWN BY  MembershipTests

internal import Bytes
package import EtcdAPI
package import Identifiers
internal import JSON
internal import Protobuf
package import RaftMessages

/// What a valid configuration change did to the membership.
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
    /// Creates the change that promotes a learner to a voter. Raft has no separate type for this, so it's an `addNode`
    /// with `isPromote` set in its context.
    package init(promoting learner: MemberID) {
        self.init(
            type: .addNode, nodeID: learner,
            context: ByteSlice(utf8: "{\"id\":\(learner.rawValue),\"peerURLs\":null,\"isPromote\":true}"))
    }
}

extension Membership {
    // MARK: Configuration changes

    /// Validates and applies a committed configuration change. `index` is its log index, if it has one yet.
    ///
    /// A rejected change leaves the membership untouched (Membership-U3). The caller then passes the change to Raft
    /// with node ID 0, which Raft treats as a no-op, and returns the error to the client.
    package mutating func apply(_ change: ConfChange, at index: LogIndex? = nil) -> Result<
        MembershipEffect, MembershipError
    > {
        // Validating a change before proposing it wouldn't be enough. If two operators add the same peer URL at about
        // the same time, both requests look fine and both entries can commit. Here, every member has applied the same
        // earlier entries, so they all accept the first and reject the second.
        do throws(MembershipError) {
            let effect = try execute(change, at: index)
            check()
            return .success(effect)
        } catch { return .failure(error) }
    }

    /// Returns a copy of this membership with the configuration changes in `entries` applied.
    package func after(_ entries: [Entry]) -> Membership {
        var members = self
        for entry in entries where entry.type == .confChange && entry.index > loadedAt {
            // Skip invalid changes, which won't have any effect when they're applied for real either.
            if let change = try? ConfChange(decoding: entry.data) { _ = members.apply(change, at: entry.index) }
        }
        return members
    }

    /// Like `after`, but only applies the changes that are known to be committed. Those are the ones up to `commit`,
    /// and any that another change follows, because a leader only accepts a change once it has applied the previous one
    /// (`impliedCommit` in Raft/Safety.swift).
    package func after(_ entries: [Entry], committedThrough commit: LogIndex) -> Membership {
        let changes = entries.filter { $0.type == .confChange }
        guard let last = changes.last, last.index > commit else { return after(changes) }
        return after(Array(changes.dropLast()))
    }

    /// Does the work of `apply`. Each kind of change finishes its checks before it modifies anything, so there's
    /// nothing to undo if it throws.
    private mutating func execute(_ change: ConfChange, at index: LogIndex?) throws(MembershipError) -> MembershipEffect
    {
        // Removal is permanent (Membership-U2). Messages from a removed member may still arrive, and if its ID were
        // reused, they'd appear to come from the new member.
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

    /// Decodes the member that a change describes. It's stored as JSON in `context`, which is opaque to Raft.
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

    /// Removes a member and retires its ID.
    private mutating func remove(_ id: MemberID) throws(MembershipError) -> MembershipEffect {
        guard let position = peers.firstIndex(where: { $0.id == id }) else { throw .idNotFound }

        // Keep at least one voter, or the cluster could never commit again. We can get here if the last two voters
        // remove each other at the same time, since each removal looks valid until the other has been applied. (etcd
        // crashes on the second entry, and again on every restart.)
        guard peers.contains(where: { !$0.isLearner && $0.id != id }) else { throw .lastVoter }
        peers.remove(at: position)
        removed.insert(id, at: removed.firstIndex { $0 > id } ?? removed.count)
        unsaved.note(id)
        return .removed(id)
    }

    /// Whether a member other than `id` already uses any of these peer URLs, compared byte for byte.
    private func isTaken(_ urls: [String], besides id: MemberID) -> Bool {
        let wanted = Set(urls.exact)
        return peers.contains { $0.id != id && !wanted.isDisjoint(with: $0.peerURLs.exact) }
    }

    // MARK: Attributes and version

    /// Applies a v2 store request, which is how etcd 3.4 and 3.5 publish member attributes and the cluster version.
    package mutating func apply(_ request: V2Request) throws(MembershipError) {
        // QGET is the v2 API's linearizable read. It goes through the log but doesn't change anything.
        if request.method == "QGET" { return }
        try Self.rejectV2ClientWrite(request)

        // With client requests ruled out, only etcd's own two remain: the cluster version and a member's attributes.
        let parts = request.path.split(separator: "/", omittingEmptySubsequences: false)
        if request.method == "PUT", request.path == "/0/version" {
            return try setVersion(request.val)
        }
        guard request.method == "PUT", parts.count == 5, parts[0].isEmpty, parts[1] == "0", parts[2] == "members",
            parts[4] == "attributes", let id = UInt64(parts[3], radix: 16)
        else {
            throw .unreadable(
                what: "a log entry",
                why: "\(request.method) \(request.path) is not a request that etcd writes")
        }
        let text = ByteSlice(utf8: request.val.unescapedFromWire)
        let value = try JSONValue(parsing: text.view, as: "the attributes of member \(parts[3])")
        var published = ClusterPeer(id: MemberID(rawValue: id))
        try published.read(value)
        try setAttributes(of: published.id, name: published.name, clientURLs: published.clientURLs)
    }

    /// Throws if the request would modify or expire client data in etcd's v2 store: keys (under /1) or users (/2).
    package static func rejectV2ClientWrite(_ request: V2Request) throws(MembershipError) {
        // This server keeps v2 API keys in the v3 store, so it has no v2 store to apply such a request to. Skipping it
        // would silently lose the user's data, so we report an error with the path instead. SYNC is the request that
        // etcd uses to expire v2 keys.
        let isClientPath = request.path.hasPrefix("/1") || request.path.hasPrefix("/2")
        if request.method == "SYNC" || (isClientPath && request.method != "QGET") {
            throw .v2Store(found: "the log has the v2 request \(request.method) \(request.path)")
        }
    }

    /// Sets a member's attributes from the v3 form, which etcd has written since 3.6.
    package mutating func apply(_ request: ClusterMemberAttrSetRequest) throws(MembershipError) {
        let published = request.memberAttributes ?? MemberAttributes()
        let clientURLs = published.clientURLs.map(\.unescapedFromWire)
        try setAttributes(of: request.memberID, name: published.name.unescapedFromWire, clientURLs: clientURLs)
    }

    /// Sets the cluster version from the v3 form, which etcd has written since 3.6.
    package mutating func apply(_ request: ClusterVersionSetRequest) throws(MembershipError) {
        try setVersion(request.ver)
    }

    /// Records that a downgrade has started or ended. This doesn't lower the cluster version: the leader proposes that
    /// separately (ClusterVersion.swift).
    package mutating func apply(_ request: DowngradeInfoSetRequest) {
        unsaved.downgrade = Downgrade(target: request.ver, isEnabled: request.enabled)
    }

    private mutating func setAttributes(
        of id: MemberID, name: String, clientURLs: [String]
    ) throws(MembershipError) {
        guard let position = peers.firstIndex(where: { $0.id == id }) else {
            // A member can be removed while its announcement is still in flight. That's a harmless race.
            if wasRemoved(id) { return }
            throw .unreadable(
                what: "a log entry", why: "it has the attributes of \(id), which was never a member")
        }
        peers[position].name = name
        peers[position].clientURLs = clientURLs
        unsaved.note(id)
    }

    private mutating func setVersion(_ text: String) throws(MembershipError) {
        guard let version = ClusterVersion(text) else {
            throw .unreadable(what: "the cluster version", why: "\"\(text)\" is not a version")
        }

        // Accept the version even if it's lower than the current one. It's up to the proposer to lower it only during a
        // downgrade (Membership-U4).
        self.version = version
        isVersionInherited = false
        unsaved.version = true
    }
}
