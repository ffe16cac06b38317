// ClusterGrouping.swift: deciding which lives of members belong to the same cluster.
//
// Raft's guarantees hold within one cluster. A restore, `--force-new-cluster` or wiping every member starts another,
// which reuses terms, log indexes, revisions and often IDs. Read as one history, the two would seem to have two leaders
// in a term and two values at a revision.
//
// We can't split the run at a point in time, because two clusters can run at once. Nor does every new life start a
// cluster, since a wiped member may simply rejoin:
//
//     n1   founded ------------------|      restored ----------
//     n2   founded ------------------|        restored --------
//     n3   founded ----|  founded ---|                restored -
//          '-------- cluster 1 ------'      '--- cluster 2 ---'
//
// So we start with one group per life, and merge them in two steps. First come the lives that exchanged messages. Then
// a group that had no contact with an earlier one may still turn out to be part of it, like a founder that started
// late, unless their entries contradict each other. When in doubt we merge, so that a real safety violation stays
// visible. Wall clocks give the order in which the lives began, so a badly wrong clock can change the result.
//
// SHOWN BY   test_several_clusters.py
// READ NEXT  ClusterBoundary.swift

import Identifiers
import Trace

/// The clusters of a run, as groups of lives.
struct ClusterGrouping {
    /// Two lives that used the same connection, as indexes into `lives`.
    struct Contact: Hashable {
        let earlier: Int
        let later: Int
    }

    /// In the order in which they began.
    let lives: [MemberLife]
    private(set) var contacts: [Contact] = []

    private let history: CausalHistory
    /// For each life, the index of the first life in its group.
    private var firstLives: [Int]

    /// `history` has the boots of all clusters, and was built from `records`.
    init(_ history: CausalHistory, _ records: borrowing CollectedRecords) {
        self.history = history
        lives = history.findLives()
        firstLives = Array(lives.indices)

        // Going through the messages takes time, and an ordinary run doesn't need it.
        let hasOneLifePerMember = Set(lives.map(\.member)).count == lives.count
        let isOrdinary = hasOneLifePerMember && lives.allSatisfy { $0.start == .founded || $0.start == .restarted }
        if !isOrdinary { contacts = findContacts(in: records) }

        for contact in contacts {
            let first = min(firstLives[contact.earlier], firstLives[contact.later])
            let second = max(firstLives[contact.earlier], firstLives[contact.later])
            if belongsAfterContact(second, to: first) { merge(second, into: first) }
        }

        for life in lives.indices where firstLives[life] == life {
            let previous = (0..<life).last { firstLives[$0] == $0 && lives[$0].mayBelong(to: lives[life].clusterID) }
            guard let previous, belongsWithoutContact(life, to: previous) else { continue }
            if isOrdinary || !contradicts(life, previous) { merge(life, into: previous) }
        }
    }

    /// Each cluster's lives, as indexes into `lives`. The oldest cluster comes first.
    var clusters: [[Int]] { lives.indices.filter { firstLives[$0] == $0 }.map(group) }

    private func group(of first: Int) -> [Int] { lives.indices.filter { firstLives[$0] == first } }

    private mutating func merge(_ later: Int, into earlier: Int) {
        for life in group(of: later) { firstLives[life] = earlier }
    }

    // MARK: - The rules. A group is identified by its first life.

    /// Whether a group is part of an earlier one that it exchanged messages with.
    private func belongsAfterContact(_ later: Int, to earlier: Int) -> Bool {
        switch lives[later].start {
        case .forced: false
        // An old member with the same IDs can talk to the restored ones, but its data is from another history.
        case .restored:
            (lives[earlier].start == .restored || isWaiting(earlier, for: later)) && !replacesMember(later, of: earlier)
        case .founded, .joined, .restarted, .unknown: true
        }
    }

    /// Whether a group is part of the latest earlier one with its cluster ID, although we saw no messages between them.
    private func belongsWithoutContact(_ later: Int, to earlier: Int) -> Bool {
        switch lives[later].start {
        case .forced: return false
        case .joined, .restarted: return true
        case .restored:
            let isSameBackup =
                lives[earlier].start == .restored && firstRevision(of: earlier) == firstRevision(of: later)
            return isSameBackup && !replacesMember(later, of: earlier)
        case .founded, .unknown:
            // Empty members aren't a new cluster until they elect a leader of their own. They may yet rejoin.
            guard group(of: later).contains(where: { history.hadLeader(lives[$0]) }) else { return true }
            let isEarlierRecovered = [.restored, .forced].contains(lives[earlier].start)
            return !isEarlierRecovered && !replacesMember(later, of: earlier)
        }
    }

    /// Whether the later group has a new life of a member that had already taken part in the earlier one.
    private func replacesMember(_ later: Int, of earlier: Int) -> Bool {
        let newLives = group(of: later)
        return group(of: earlier).contains { oldLife in
            let isReplaced = newLives.contains { $0 > oldLife && lives[$0].member == lives[oldLife].member }
            return isReplaced && history.hadLeader(lives[oldLife])
        }
    }

    /// Whether a group consists of empty members that had no leader yet when a later life began.
    private func isWaiting(_ earlier: Int, for later: Int) -> Bool {
        let startTime = history.wallTimes(ofBoot: lives[later].boots[0]).lowerBound
        let signsOfLeader = group(of: earlier).compactMap { history.firstSignOfLeader(in: lives[$0]) }
        return lives[earlier].start == .founded
            && signsOfLeader.allSatisfy { history.time(of: $0)?.wall ?? 0 > startTime }
    }

    /// Whether two groups applied different entries at the same index. That happens if a member without a trace was
    /// restored or forced, and traced ones joined it.
    private func contradicts(_ later: Int, _ earlier: Int) -> Bool {
        func appliedEntries(of first: Int) -> [EntryApplied] {
            let boots = group(of: first).flatMap { lives[$0].boots }
            let events = boots.flatMap {
                history.events(of: EventKinds(EntryApplied.kind), in: history.boots[$0].events)
            }
            return events.compactMap { history.payload(EntryApplied.self, at: $0) }
        }

        var oldEntries: [LogIndex: EntryApplied] = [:]
        for entry in appliedEntries(of: earlier) { oldEntries[entry.index] = entry }
        return appliedEntries(of: later).contains { entry in
            guard let old = oldEntries[entry.index] else { return false }
            return old.term != entry.term || old.revision != entry.revision
        }
    }

    private func firstRevision(of life: Int) -> Revision? {
        history.firstPayload(StoreRestored.self, inBoot: lives[life].boots[0])?.revision
    }

    // MARK: - Contacts

    /// Finds the lives that exchanged messages, in the order in which the later one began. Both ends name a message
    /// after its connection, so this even works on a sample of the messages.
    private func findContacts(in records: borrowing CollectedRecords) -> [Contact] {
        var livesByOrigin: [TraceOrigin: Int] = [:]
        for (index, life) in lives.enumerated() {
            for boot in life.boots { livesByOrigin[history.boots[boot].origin] = index }
        }

        var firstUsers: [ConnectionID: Int] = [:]
        var contacts: Set<Contact> = []
        func addUse(of name: MessageName?, by origin: TraceOrigin) {
            guard let connection = name?.connection, let life = livesByOrigin[origin] else { return }
            let other = firstUsers[connection] ?? life
            firstUsers[connection] = other
            if lives[other].member == lives[life].member { return }
            contacts.insert(Contact(earlier: min(life, other), later: max(life, other)))
        }
        for message in records.messages { addUse(of: message.name, by: records.origin(at: message.arrival)) }
        for message in records.transmissions { addUse(of: message.name, by: records.origin(at: message.arrival)) }

        // A life that could go with several others should try the newest first.
        return contacts.sorted { ($0.later, $1.earlier) < ($1.later, $0.earlier) }
    }
}
