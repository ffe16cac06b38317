// LogWritesTests.swift: when the records that a member has collected go to the WAL's writer.

import Identifiers
import MemberStorage
import Raft
import RaftMessages
import Testing

@Suite("Collecting WAL writes")
struct LogWritesTests {
    @Test("a new term is written at once, and a new commit index at the next tick", arguments: [false, true])
    func onlyNewTermIsDueAtOnce(isNewTerm: Bool) {
        var stored = Raft.PersistentState()
        stored.confState.voters = [1, 2, 3]
        stored.hardState.term = isNewTerm ? 1 : 2
        stored.entries = [Entry(term: 1, index: 1)]
        var follower = Raft(id: 2, restoring: stored)
        var heartbeat = Message(type: .heartbeat, to: 2, from: 1, term: 2)
        heartbeat.commit = 1
        var output = Raft.Output()
        follower.step(.received(heartbeat), into: &output)

        var writes = LogWrites()
        writes.tick()
        let isDueWhenEmpty = writes.isDue
        #expect(!isDueWhenEmpty, "an idle member would wake its WAL's writer on every tick")

        for case .persist(let write) in output.effects { writes.add(write) }
        let isDueAtOnce = writes.isDue
        #expect(isDueAtOnce == isNewTerm)
        writes.tick()
        let isDueAfterTick = writes.isDue
        #expect(isDueAfterTick, "an idle member's WAL would never show that its last entry is committed")
    }
}
