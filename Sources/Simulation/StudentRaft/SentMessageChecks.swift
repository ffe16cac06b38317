// SentMessageChecks.swift: checks the messages that a student's Raft sends.
//
// Other members act on what a message claims. A candidate counts on a vote being the voter's only one in the term, and
// a leader counts on acknowledged entries surviving a crash. We compare each claim with our model of the sender
// (RaftChecker.swift) at the moment it's sent, so a false one is caught even if the message is never delivered.
//
// READ NEXT  DiskWriteChecks.swift

import Raft

extension RaftChecker {
    /// Checks that a message is consistent with its sender's role, term and disk.
    func checkSend(_ message: StudentMessage, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let term = self[id].term
        guard message.term == term || !message.kind.isChecked else {
            throw CourseViolation(
                raft: .stateFitsRole,
                "n\(id) is in term \(term), but its message has term \(message.term)."
                    + (message.term > term ? " To ask before a new term begins, send `preVote`." : ""))
        }

        switch message.kind {
        case .preVote, .preVoteReply, .other: break
        case .vote:
            // Asking for votes implies voting for itself. The candidate must also describe its log truthfully, since
            // the voters compare it with theirs.
            try checkVote(id, for: id)
            let log = self[id].log
            guard message.index == log.count, message.logTerm == log.last?.term ?? 0 else {
                throw CourseViolation(
                    raft: .stateFitsRole,
                    "n\(id) says that its log ends at index \(message.index) with term \(message.logTerm). On its disk "
                        + "it ends at index \(log.count) with term \(log.last?.term ?? 0).")
            }
        case .voteReply: if message.ok { try checkVote(id, for: message.to) }
        case .append, .snapshot:
            guard turn.actsAsLeader else {
                throw CourseViolation(
                    raft: .stateFitsRole, "n\(id) sends `\(message.kind)`, but is not the leader in term \(term).")
            }
            try recordUnwrittenEntries(from: message, in: turn)
            try checkEntries(of: message)
            if let snapshot = message.snapshot { try checkContents(of: snapshot, id) }
            try commit(upTo: message.commit, by: id)
        case .appendReply: if message.ok { try checkAcknowledgement(message, cause: turn.cause) }
        }
    }

    /// Records a vote. It must be the member's only one in this term and, once the stage has crashes, be on disk.
    private func checkVote(_ id: Int, for candidate: Int) throws(CourseViolation) {
        let state = self[id]
        let ballot = Ballot(voter: id, term: state.term)
        if let other = votesCast.updateValue(candidate, forKey: ballot), other != candidate {
            throw CourseViolation(
                raft: .oneVotePerTerm,
                "n\(id) votes for n\(candidate) in term \(state.term), but has already voted for n\(other) in the same "
                    + "term. Only a higher term frees a vote; a restart or a new role does not.")
        }

        let isDurable = state.savedTerm == state.term && state.savedVote == candidate
        guard stage < .persistence || isDurable else {
            throw CourseViolation(
                raft: .noReplyBeforeDurable,
                "n\(id) votes for n\(candidate) in term \(state.term), but its disk has term \(state.savedTerm) and "
                    + "vote \(state.savedVote). After a crash it could vote again. "
                    + "`save` must come before the message.")
        }
    }

    /// Records the entries that a leader has sent but not written yet. A leader may write its entries while the
    /// followers do (thesis 10.2.1).
    private func recordUnwrittenEntries(from message: StudentMessage, in turn: Turn) throws(CourseViolation) {
        let lastSent = message.index + message.entries.count
        func extendLog(with entries: [StudentEntry], from first: Int) throws(CourseViolation) {
            for (index, entry) in zip(first..., entries) {
                guard index == self[turn.id].log.count + 1, index <= lastSent else { continue }
                try append(entry, in: turn)
                trace?.append(turn.id, self[turn.id], from: index, voters: voters(of: turn.id), clients)
            }
        }

        // The message may start after entries that are only written later in this answer, so look at the writes first.
        for case .write(let index, let entries) in turn.effects { try extendLog(with: entries, from: index) }
        try extendLog(with: message.entries, from: message.index + 1)
    }

    /// Checks that a leader's message matches its own log, including the entry just before the ones it sends.
    private func checkEntries(of message: StudentMessage) throws(CourseViolation) {
        let state = self[message.from]
        let end = message.index + message.entries.count
        guard end <= state.log.count else {
            throw CourseViolation(
                raft: .logIsConsecutive,
                "the message from n\(message.from) follows index \(message.index), but the entries that it has written "
                    + "or sent end at \(state.log.count). The first index is 1.")
        }
        guard state.term(at: message.index) == message.logTerm,
            state.log[message.index..<end].elementsEqual(message.entries)
        else {
            throw CourseViolation(
                raft: .logsMatch,
                "n\(message.from) sends the terms \([message.logTerm] + message.entries.map(\.term)) for the indexes "
                    + "from \(message.index) on, but these are not its entries there. "
                    + "Its log has \(state.log.map(\.term)).")
        }
    }

    /// Checks a successful append reply. The leader will count it toward a commit, so the follower must have the
    /// leader's entries on disk up to the acknowledged index.
    private func checkAcknowledgement(_ reply: StudentMessage, cause: StudentMessage?) throws(CourseViolation) {
        let id = reply.from
        let index = reply.index
        let state = self[reply.from]
        if let cause, cause.term < reply.term {
            throw CourseViolation(
                .oldLeadersAreRejected,
                "n\(id) is in term \(reply.term), but accepts a message from term \(cause.term).")
        }

        // The term and the entries have to be on disk before the reply is sent, or a crash could undo them.
        guard stage < .persistence || state.savedTerm == state.term else {
            throw CourseViolation(
                raft: .noReplyBeforeDurable,
                "n\(id) accepts the leader of term \(state.term), but its disk has term \(state.savedTerm).")
        }
        if index > state.durable, index <= state.log.count {
            throw CourseViolation(
                raft: .noReplyBeforeDurable, "n\(id) acknowledges entry \(index) before it writes it.")
        }

        // Remember the acknowledgement, so that `checkRemoval` can hold the follower to it.
        let highestIndex = state.promised.term == state.term ? max(index, state.promised.index) : index
        self[id].promised = (term: state.term, index: highestIndex)

        try checkMatchesLeader(reply, cause: cause)
    }

    /// Checks that the entry a follower acknowledges is the one its leader has at that index.
    private func checkMatchesLeader(_ reply: StudentMessage, cause: StudentMessage?) throws(CourseViolation) {
        let id = reply.from
        let index = reply.index
        let state = self[id]

        // It's always safe to acknowledge an entry that this leader created, or one that's committed.
        if state.term(at: index) == reply.term || hasCommitted(id, at: index) { return }

        // For any other entry, the follower's only evidence is the message it's answering.
        guard let cause, (cause.index...(cause.index + cause.entries.count)).contains(index) else {
            throw CourseViolation(
                raft: .matchIsAcknowledged,
                "n\(id) acknowledges index \(index), but the leader's message does not cover that entry.")
        }

        // If the terms differ, the follower either didn't write what it was sent, or didn't compare the previous entry.
        let isSentEntry = index > cause.index
        let term = isSentEntry ? cause.entries[index - cause.index - 1].term : cause.logTerm
        guard state.term(at: index) != term else { return }
        throw CourseViolation(
            raft: isSentEntry || cause.kind == .snapshot ? .noReplyBeforeDurable : .logsMatch,
            "n\(id) acknowledges entry \(index) of term \(term), but the log on its disk has the terms "
                + "\(state.log.map(\.term)). Compare prevIndex and prevTerm, write, and only then reply.")
    }
}
