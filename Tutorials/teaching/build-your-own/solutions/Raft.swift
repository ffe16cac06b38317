// Raft.swift: a solution to all nine stages in Swift. To run it, put it in a copy of templates/Swift.
//
// Start reading at `Raft.step`, which handles one input. The input and effect types are defined in Lines.swift, and
// section numbers such as §5.2 refer to the Raft paper.
//
// The examiner carries out effects in order, and a member can crash between any two. That's why a member always
// persists its state before sending a message that depends on it.

/// The Raft log: the latest snapshot and the entries that follow it.
struct Log {
    var snapshot: Snapshot
    var entries: [Entry]

    var last: Int { snapshot.index + entries.count }
    var lastTerm: Int { entries.last?.term ?? snapshot.term }

    subscript(index: Int) -> Entry { entries[index - snapshot.index - 1] }

    func entries(after index: Int) -> ArraySlice<Entry> { entries[(index - snapshot.index)...] }

    /// Returns the term at `index`, or nil if that's before the snapshot's index or past the end of the log.
    func term(at index: Int) -> Int? {
        index == snapshot.index ? snapshot.term : snapshot.index < index && index <= last ? self[index].term : nil
    }

    /// Returns the member list as of `index`. A membership change takes effect as soon as it's in the log, even before
    /// it's committed.
    func members(at index: Int) -> [Int] {
        entries.prefix(index - snapshot.index).compactMap { $0.command?.members }.last ?? snapshot.members
    }
}

/// The state machine: a key-value store that keeps its full history of puts, plus this member's watches.
struct Store {
    /// Every put, in order. An empty store is at revision 1, so the first put has revision 2.
    var puts: [Command]
    var watches: [(id: Int, key: String, next: Int)] = []

    var revision: Int { puts.count + 1 }

    func get(_ key: String?, at revision: Int? = nil) -> String? {
        puts.prefix(max(0, (revision ?? self.revision) - 1)).last { $0.key == key }?.value
    }

    /// Executes a put and returns its revision. A retry changes nothing and returns the original revision (§8).
    /// Duplicates are detected by searching the history, so snapshots don't need a separate table of clients.
    mutating func put(_ put: Command) -> Int {
        let first = puts.firstIndex { $0.client != nil && ($0.client, $0.sequence) == (put.client, put.sequence) }
        if first == nil { puts.append(put) }
        return first.map { $0 + 2 } ?? revision
    }

    /// Returns the events that the watchers haven't seen yet. Past puts, new puts and puts that arrive in a snapshot
    /// all go through here, so none is missed or sent twice.
    mutating func events() -> [Effect] {
        var events: [Effect] = []
        for (index, watch) in watches.enumerated() {
            for (revision, put) in zip(2..., puts) where revision >= watch.next && put.key == watch.key {
                events.append(.event(id: watch.id, value: put.value, revision: revision))
                watches[index].next = revision + 1
            }
        }
        return events
    }
}

struct Raft {
    /// What the leader knows about one follower.
    struct Progress {
        /// The next entry to send (the paper's `nextIndex`).
        var next: Int
        /// The last entry the follower has acknowledged (`matchIndex`).
        var match = 0
        /// The latest read round the follower has echoed.
        var round = 0
    }

    /// The maximum entries per message, kept small so that the tests cover catching up over several messages.
    static let batch = 2

    var effects: [Effect] = []
    let id: Int

    // Persistent state, restored from disk after a crash
    var term: Int
    var vote: Int
    var log: Log

    // Volatile state, lost in a crash
    var role = Role.follower
    /// The commit index. Entries are applied as soon as they're committed.
    var commit: Int
    var store: Store
    /// IDs of the writes that this member still has to reply to.
    var waiting: Set<Int> = []
    var votes: Set<Int> = []

    // Volatile state that only the leader uses
    var followers: [Int: Progress] = [:]
    var round = 0
    var reads: [(round: Int, id: Int, key: String, revision: Int?)] = []

    var members: [Int] { log.members(at: log.last) }
    var others: [Int] { members.filter { $0 != id } }
    /// A new leader's commit index may be out of date until it has committed an entry from its own term (§8).
    var knowsAllCommits: Bool { log.term(at: commit) == term }

    init(_ start: Start) {
        let snapshot = start.snapshot ?? Snapshot(index: 0, term: 0, members: start.members, data: [])
        id = start.id
        term = start.term
        vote = start.vote
        log = Log(snapshot: snapshot, entries: start.entries)
        commit = snapshot.index
        store = Store(puts: snapshot.data)
    }

    mutating func step(_ input: Input) {
        switch input {
        case .timeout: campaign()
        case .heartbeat: broadcast()
        case .compact: compact()
        case .receive(let message, let sender, let term): receive(message, from: sender, term: term)
        case .propose(let command): propose(command)
        case .get(let id, let key, let revision): read(id: id, key: key, revision: revision)
        case .watch(let id, let key, let revision):
            store.watches.append((id, key, revision))
            effects += store.events()
        }
    }

    mutating func receive(_ message: Message, from sender: Int, term senderTerm: Int) {
        // A higher term in any message means this member is out of date. It adopts that term, clears its vote and
        // becomes a follower before handling the message (§5.1).
        if senderTerm > term {
            save(term: senderTerm, vote: 0)
            becomeFollower()
        }
        guard senderTerm == term else { return reject(message, from: sender) }
        switch message {
        case .vote(let lastIndex, let lastTerm): consider(sender, lastIndex: lastIndex, lastTerm: lastTerm)
        case .voteReply(let granted): if granted { count(voteOf: sender) }
        case .append(let previous, let previousTerm, let entries, let commit, let round):
            followLeader()
            let (ok, index) = accept(entries, after: previous, ofTerm: previousTerm, leaderCommit: commit)
            send(.appendReply(ok: ok, index: index, round: round), to: sender)
        case .snapshot(let snapshot, let round):
            followLeader()
            restore(snapshot)
            send(.appendReply(ok: true, index: snapshot.index, round: round), to: sender)
        case .appendReply(let ok, let index, let round): track(sender, ok: ok, index: index, round: round)
        }
    }

    /// Rejects a request from an earlier term, so that the sender learns the current one. The reply doesn't echo the
    /// read round, because the sender may since have become the leader of this term and could mistake it for a fresh
    /// confirmation.
    mutating func reject(_ message: Message, from sender: Int) {
        switch message {
        case .vote: send(.voteReply(granted: false), to: sender)
        case .append, .snapshot: send(.appendReply(ok: false, index: log.last, round: 0), to: sender)
        case .voteReply, .appendReply: break
        }
    }

    mutating func send(_ message: Message, to member: Int) { effects.append(.send(message, to: member, term: term)) }

    mutating func save(term: Int, vote: Int) {
        self.term = term
        self.vote = vote
        effects.append(.save(term: term, vote: vote))
    }

    mutating func write(_ entries: [Entry], from index: Int) {
        log.entries.replaceSubrange((index - log.snapshot.index - 1)..., with: entries)
        effects.append(.write(index: index, entries: entries))
    }

    /// Returns the highest index or round that a majority has reached. `own` is the leader's value.
    func majority(_ value: (Progress) -> Int, own: Int) -> Int {
        let reached = members.map { $0 == id ? own : followers[$0].map(value) ?? 0 }.sorted()
        return reached[(reached.count - 1) / 2]
    }

    // MARK: Elections (§5.2, §5.4.1)

    mutating func campaign() {
        guard members.contains(id) else { return }
        // The election timeout has expired, so start a new term as a candidate. The candidate votes for itself and asks
        // the others for their votes.
        role = .candidate
        votes = [id]
        save(term: term + 1, vote: id)
        for member in others { send(.vote(lastIndex: log.last, lastTerm: log.lastTerm), to: member) }
    }

    mutating func consider(_ candidate: Int, lastIndex: Int, lastTerm: Int) {
        // A member votes for only one candidate per term, so a term can't have two leaders. The candidate's log must
        // also be at least as up to date as the voter's, which ensures that the winner has every committed entry.
        let granted = (vote == 0 || vote == candidate) && (lastTerm, lastIndex) >= (log.lastTerm, log.last)
        if granted {
            // Persist the vote before replying, or the voter could restart and vote for someone else in this term.
            save(term: term, vote: candidate)
            effects.append(.resetTimer)
        }
        send(.voteReply(granted: granted), to: candidate)
    }

    mutating func count(voteOf member: Int) {
        guard role == .candidate else { return }
        votes.insert(member)
        guard votes.intersection(members).count > members.count / 2 else { return }
        role = .leader
        followers = [:]
        // The leader can't commit entries from earlier terms directly, so it appends an empty entry in its own term.
        // Committing that one also commits everything before it.
        append(nil)
    }

    mutating func becomeFollower() {
        role = .follower
        // A leader that steps down rejects its pending reads. It can't reject pending writes, because the next leader
        // may still commit them.
        effects += reads.map { .reply(id: $0.id, ok: false) }
        reads = []
    }

    // MARK: Replication: the leader (§5.3, §5.4.2)

    mutating func propose(_ command: Command) {
        guard role == .leader, command.members == nil || mayChangeMembers else {
            return effects.append(.reply(id: command.id, ok: false))
        }
        waiting.insert(command.id)
        append(command)
    }

    /// Whether the leader can accept a membership change (chapter 4 of Ongaro's dissertation). The old and new
    /// majorities are only guaranteed to overlap if the member lists differ by one member, so the leader rejects a
    /// change until the previous one is committed. It must also have committed an entry from its own term, since
    /// another member may hold an earlier leader's uncommitted change.
    var mayChangeMembers: Bool {
        knowsAllCommits && log.entries(after: commit).allSatisfy { $0.command?.members == nil }
    }

    mutating func append(_ command: Command?) {
        write([Entry(term: term, command: command)], from: log.last + 1)
        for member in others where followers[member] == nil { followers[member] = Progress(next: log.last) }
        broadcast()
    }

    mutating func broadcast() {
        for member in others { replicate(to: member) }
    }

    /// Sends a follower its next batch of entries, or the snapshot if they've been compacted. If the follower is up to
    /// date, the batch is empty and serves as a heartbeat.
    mutating func replicate(to member: Int) {
        let previous = followers[member]!.next - 1
        guard let previousTerm = log.term(at: previous) else {
            return send(.snapshot(snapshot: log.snapshot, round: round), to: member)
        }
        let entries = Array(log.entries(after: previous).prefix(Self.batch))
        send(
            .append(prevIndex: previous, prevTerm: previousTerm, entries: entries, commit: commit, round: round),
            to: member)
    }

    mutating func track(_ member: Int, ok: Bool, index: Int, round: Int) {
        guard role == .leader, let old = followers[member] else { return }
        // Replies can arrive out of order, so an old one must not undo the progress that a newer one reported.
        let match = ok ? max(old.match, index) : old.match
        // On a rejection, back up to the follower's hint, but never to an entry it has already acknowledged.
        let next = ok ? max(old.next, index + 1) : max(match + 1, min(old.next, index + 1))
        followers[member] = Progress(next: next, match: match, round: max(old.round, round))
        if next != old.next, next <= log.last { replicate(to: member) }
        advanceCommit()
        deliverReadIndex()
    }

    mutating func advanceCommit() {
        let index = majority(\.match, own: log.last)
        // The leader commits an entry once a majority has stored it, but only if it's from the leader's own term. An
        // older entry can be stored on a majority and still be overwritten (Figure 8 in the paper).
        if log.term(at: index) == term { commit(upTo: index) }
        // A leader that has removed itself steps down once that change is committed.
        if !members.contains(id), !log.members(at: commit).contains(id) { becomeFollower() }
    }

    // MARK: Replication: the follower

    mutating func followLeader() {
        becomeFollower()
        effects.append(.resetTimer)
    }

    /// Adds the leader's entries to the follower's log. Returns whether the logs match, and the index after which the
    /// leader should continue.
    mutating func accept(_ entries: [Entry], after previous: Int, ofTerm previousTerm: Int, leaderCommit: Int)
        -> (ok: Bool, index: Int)
    {
        // If the follower has compacted the preceding entry, it can't compare terms. It acknowledges its commit index
        // instead, which is safe because committed entries always match the leader's.
        if previous < log.snapshot.index { return (true, commit) }
        // The consistency check (§5.3): if the preceding entry has the same term in both logs, they're identical up to
        // that point. Otherwise, ask the leader to retry with the entries after the follower's commit index.
        guard log.term(at: previous) == previousTerm else { return (false, commit) }
        // Only write from the first missing or conflicting entry onward. If the follower always truncated its log, a
        // delayed message could remove entries that it has already acknowledged.
        if let first = entries.indices.first(where: { log.term(at: previous + 1 + $0) != entries[$0].term }) {
            write(Array(entries[first...]), from: previous + 1 + first)
        }
        let matched = previous + entries.count
        // Don't commit past `matched`, because any later entries could be left over from an old leader.
        commit(upTo: min(leaderCommit, matched))
        return (true, matched)
    }

    // MARK: Applying committed entries

    mutating func commit(upTo index: Int) {
        while commit < index {
            commit += 1
            effects.append(.apply(index: commit))
            if let command = log[commit].command { apply(command) }
        }
    }

    mutating func apply(_ command: Command) {
        let revision = command.type == "put" ? store.put(command) : store.revision
        let replaced = store.get(command.key, at: revision - 1)
        effects += store.events()
        // Every member applies the command, but only the one that received the request replies to the client.
        if waiting.remove(command.id) != nil {
            effects.append(.reply(id: command.id, ok: true, value: replaced, revision: revision))
        }
    }

    // MARK: Snapshots (§7)

    mutating func compact() {
        keep(Snapshot(index: commit, term: log.term(at: commit)!, members: log.members(at: commit), data: store.puts))
    }

    mutating func restore(_ snapshot: Snapshot) {
        // Only install a snapshot that's ahead of the follower. An older one would roll back its state machine.
        guard snapshot.index > commit else { return }
        keep(snapshot)
        commit = snapshot.index
        store.puts = snapshot.data
        effects += store.events()
    }

    /// Saves a snapshot and discards the entries it covers. If the log contains the snapshot's last entry, the later
    /// entries must be kept, because a leader may have counted them toward a majority. Otherwise the whole log is
    /// discarded.
    mutating func keep(_ snapshot: Snapshot) {
        let continues = log.term(at: snapshot.index) == snapshot.term
        log = Log(snapshot: snapshot, entries: continues ? Array(log.entries(after: snapshot.index)) : [])
        effects.append(.saveSnapshot(snapshot: snapshot))
    }

    // MARK: Linearizable reads (§8)

    mutating func read(id: Int, key: String, revision: Int?) {
        guard role == .leader else { return effects.append(.reply(id: id, ok: false)) }
        // The leader may have been replaced without knowing it, so it checks with a majority before serving the read.
        // Only replies to messages sent after the read arrived prove that it was still the leader. To recognize them,
        // it starts a new round, and followers echo the round number.
        round += 1
        reads.append((round, id, key, revision))
        broadcast()
    }

    mutating func deliverReadIndex() {
        // Serve the reads whose round a majority has confirmed, provided that the leader's commit index is up to date.
        let confirmed = majority(\.round, own: round)
        while knowsAllCommits, let read = reads.first, read.round <= confirmed {
            effects.append(.reply(id: read.id, ok: true, value: store.get(read.key, at: read.revision)))
            reads.removeFirst()
        }
    }
}
