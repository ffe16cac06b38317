// StateTests.swift: the state at consistent cuts, and two ways to parse trace lines that must agree.

import Bytes
import History
import Identifiers
import JSON
import Raft
import Simulator
import Testing
import Trace

@Suite("State at a cut")
struct StateTests {
    @Test("every prefix of the order is a consistent cut, and its state is that of the replayed events")
    func everyPrefixIsConsistent() {
        let traced = TracedCluster(seed: 5)
        traced.write(6, at: traced.elect())
        var loader = HistoryLoader()
        for record in traced.trace.records { loader.add(record) }
        let history = loader.finish()
        var state = CutState()
        var receipts = 0
        for (position, next) in history.order.enumerated() {
            let event = Int(next)
            state.apply(history.record(at: event))
            let cut = history.cut(prefix: position + 1)
            #expect(history.isConsistent(cut))

            // Rebuilding the state replays the whole prefix, so only check a sample of the cuts.
            if position % 17 == 0 { #expect(history.state(at: cut) == state) }
            guard history.payload(RaftMessageReceived.self, at: event) != nil,
                let sending = history.partner(of: event)
            else { continue }
            receipts += 1
            // Without the sender's events, the cut contains a receipt but not its sending.
            var broken = cut
            let boot = history.boot(of: sending)
            broken.ends[boot] = history.boots[boot].events.lowerBound
            #expect(!history.isConsistent(broken))
        }
        #expect(receipts > 20)
        #expect(history.state(at: history.finalCut) == state)
        let leaders = state.replicas.values.filter { $0.role == .leader }
        #expect(leaders.count == 1)
        let leader = leaders[0]
        #expect(leader.commit >= 6 && leader.progress.count >= 2)
        for (member, progress) in leader.progress where member != leader.member {
            let follower = state.replicas[member]
            #expect(progress.match <= follower?.last ?? 0, "a match index is in the log")
            #expect(progress.next == LogIndex(rawValue: progress.match.rawValue + 1))
        }
    }

    @Test("the replayed state of each member is its real state, at any time")
    func replayedStateMatchesSimulator() {
        let traced = TracedCluster(seed: 2)
        var state = CutState()
        var replayed = 0
        /// Advances the cluster, comparing the replayed state with the real one after every millisecond.
        func run(_ milliseconds: Int) {
            for _ in 0..<milliseconds {
                traced.cluster.run(for: 1)
                for record in traced.trace.records[replayed...] { state.apply(record) }
                replayed = traced.trace.records.count
                for (id, member) in traced.cluster.members {
                    guard let raft = member.raft, let replica = state.replicas[id] else { continue }
                    let log = raft.log
                    #expect("\(replica.role)" == "\(raft.role)")
                    #expect(replica.term == raft.term && replica.leader == raft.leader)
                    #expect(replica.last == log.last.index && replica.commit == log.committed)
                    #expect(replica.durable == log.durable, "member \(id) at \(traced.cluster.now) ms")
                }
            }
        }
        let old = traced.elect()
        run(300)
        // The old leader appends entries that no other member receives. The next leader replaces them.
        let others = traced.cluster.ids.filter { $0 != old }
        traced.cluster.network.partition([[old], others])
        for number in 0..<4 { traced.cluster.put(at: old, key: "x", value: "\(number)") }
        run(3000)
        let new = traced.elect()
        #expect(new != old)
        traced.cluster.put(at: new, key: "x", value: "new")
        traced.cluster.network.heal()
        run(500)
        let truncations = traced.trace.records.count { if case .entriesTruncated = $0.event { true } else { false } }
        #expect(truncations == 1)
    }

    @Test("the replayed keyspace tracks generations, tombstones, compactions and revisions lost in a restart")
    func keyspaceReplay() {
        var space = Keyspace()
        func put(_ key: TraceBytes, _ main: Int64, _ sub: Int = 0, version: Int = 1, generation: Int = 1) -> Event {
            .revisionWritten(
                RevisionWritten(
                    key: key, change: .put, main: .init(rawValue: main), sub: sub, create: .init(rawValue: main),
                    version: version, generation: generation))
        }
        func delete(_ key: TraceBytes, _ main: Int64) -> Event {
            .revisionWritten(
                RevisionWritten(
                    key: key, change: .delete, main: .init(rawValue: main), sub: 0, create: 0, version: 0, generation: 1
                ))
        }
        space.apply(.storeRestored(StoreRestored(revision: 1, compacted: 0, keys: 0, revisions: 0)))
        for event in [put("x", 2), put("y", 3), put("x", 4, version: 2), delete("x", 5), put("x", 6, generation: 2)] {
            space.apply(event)
        }
        #expect(space.revision == 6 && space.keys == ["x", "y"])
        #expect(space.record(of: "x", at: 4)?.written.version == 2)
        #expect(space.record(of: "x", at: 5) == nil && space.record(of: "x", at: 1) == nil)
        #expect(space.record(of: "x", at: 100)?.written.generation == 2)
        space.apply(.compactionScheduled(CompactionScheduled(revision: 5, before: 0, current: 6)))
        space.apply(
            .compactionStep(
                CompactionStep(
                    revision: 5, examined: 4,
                    removed: [
                        TraceRevision(main: 2, sub: 0), TraceRevision(main: 4, sub: 0), TraceRevision(main: 99, sub: 7),
                    ])))
        #expect(space.compacted == 5)
        #expect(space.records.filter(\.isRemoved).map(\.revision.main) == [2, 4])
        // The file had everything up to revision 5. Revision 6 is written again.
        space.apply(.storeRestored(StoreRestored(revision: 5, compacted: 5, keys: 2, revisions: 2)))
        #expect(space.revision == 5 && space.records(of: "x").count == 3 && space.unknownKeys == 0)
        space.apply(put("x", 6, generation: 2))
        space.apply(put("x", 6, generation: 2))
        #expect(space.records(of: "x").count == 4, "a record that is reported twice is stored once")
        space.apply(.storeRestored(StoreRestored(revision: 6, compacted: 5, keys: .min, revisions: 0)))
        #expect(space.unknownKeys == 0, "a corrupt key count is tolerated")
        // A trace that begins later.
        var late = Keyspace()
        late.apply(.storeRestored(StoreRestored(revision: 50, compacted: 7, keys: 12, revisions: 40)))
        #expect(late.unknownKeys == 12 && late.revision == 50 && late.compacted == 7 && late.untraced.isEmpty)
    }

    @Test("the fast trace parser and the general JSON parser produce the same history")
    func fastParserMatchesJSONParser() throws {
        let traced = TracedCluster(seed: 3)
        traced.write(4, at: traced.elect())
        let lines = traced.trace.lines()
        var fastLoader = HistoryLoader()
        fastLoader.load(lines.view, named: "ours")
        var jsonLoader = HistoryLoader()
        let text = lines.view.lossyText
        var written = ""
        for line in text.split(separator: "\n") {
            // Our writer never puts a space here, so the fast parser rejects every line and JSON parsing takes over.
            written += line.replacing("\"epoch\":", with: "\"epoch\": ", maxReplacements: 1) + "\n"
        }
        let other = ByteSlice(utf8: written)
        jsonLoader.load(other.view, named: "theirs")
        let fastHistory = fastLoader.finish()
        let jsonHistory = jsonLoader.finish()
        #expect(fastHistory.count == traced.trace.records.count && fastHistory.problems.count == 0)
        #expect(fastHistory.order == jsonHistory.order && fastHistory.problems == jsonHistory.problems)
        for event in 0..<fastHistory.count { #expect(fastHistory.record(at: event) == jsonHistory.record(at: event)) }
    }
}
