// SandboxTests.swift: tests the browser page's command prompt in a native build.
//
// ETCD_TEST_SEEDS and ETCD_TEST_FIRST_SEED choose the random sessions.

import Foundation
import RandomGenerator
import Sandbox
import TestSupport
import Testing

@Suite("The sandbox", .serialized)
struct SandboxTests {
    @Test("each example in the help works", .needsOptimizer)
    func helpExamplesWork() throws {
        let rows = try DecodedAnimation(["help"]).outputs[1].split(separator: "\n").filter { $0.hasPrefix("  ") }
        #expect(rows.count > 30)
        for row in rows {
            let animation = try DecodedAnimation([String(row.split(separator: "  ")[0])], rest: 500)
            #expect(!animation.failures[1], "\(row): \(animation.outputs[1])")
        }
    }

    @Test("every invalid command prints an error")
    func invalidCommandsFail() throws {
        let lines = """
            x, put, put a, put a 1 --x, get a b c, get a* b, get a --rev=x, get a --rev, get a --consistency=x, kill, \
            kill n9, get a --endpoints=n9, cut n1 leader, partition, partition n1 n2 n3, partition n1|leader, \
            slow-disk n1 0, put 'a, lease, lease grant, lease grant 99999999999, lease revoke last, lease revoke zz, \
            txn, txn a then, txn x() = 1 then, txn then kill n1, txn then put a, drop n1 n2 99999999999, draw x, \
            draw key, draw election x.svg, data x, load 0, load stop, logs n9, logs n1 n2, heal n9, '', put '' 1, \
            kubectl get pods, disk n9, fill a 0, power-cut n1 db, flip n1 x 1, flip n1 db 99999999, zero n1 log 999, \
            heal n1 leader, heal n1 n2 n3
            """.split(separator: ", ").map(String.init)
        let animation = try DecodedAnimation(lines, gap: 10)
        #expect(zip(lines, animation.failures.dropFirst()).filter { !$1 }.map(\.0) == [])
    }

    @Test("flags, prefixes and ranges select the keys")
    func keySelection() throws {
        let reads = [
            "get a*", "get a --prefix --limit 1", "get ab c --keys-only", "etcdctl get a --rev=2 --endpoints=follower",
            "get *", "txn value(a) = 3 then del a --prefix else put c 1",
        ]
        let animation = try DecodedAnimation(["put a 1", "put ab 2", "put a 3", "put b two words"] + reads)
        #expect(
            animation.outputs[5...] == [
                "a\n3\nab\n2", "a\n3", "ab\n\nb\n", "a\n1", "a\n3\nab\n2\nb\ntwo words", "SUCCESS\n\n2",
            ])
    }

    @Test("after a restore, `draw` shows the whole run and what it lost")
    func drawsWholeRunAfterRestore() throws {
        let restores = ["n1", "n2", "n3"].map {
            "etcdutl snapshot restore b.db --name=\($0) --initial-cluster=$CLUSTER"
        }
        let lines =
            ["put x blue", "snapshot save b.db", "put x green", "put x yellow", "stop"] + restores
            + ["start", "timeout n1", "status", "status", "put x red", "get x", "draw", "draw --cluster 1"]
        let animation = try DecodedAnimation(lines)
        let timelines = animation.outputs.suffix(2).map {
            $0.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        }

        let boundary =
            "Cluster 2 was restored to revision 2. Cluster 1 had acknowledged 2 later writes, which are lost."
        #expect(timelines.allSatisfy { $0.contains(boundary) && !$0.contains("violat") }, "\(timelines)")
        #expect(timelines[0].hasPrefix("A restore lost 2 acknowledged writes. Writes were unavailable for about"))
        #expect(timelines.allSatisfy { $0.contains(/put x green[^(]*\(lost\)/) }, "\(timelines)")
        #expect(timelines.map { $0.contains("x red") } == [true, false])

        // The page's own timeline has both clusters.
        let strip = animation.timelineTexts.joined(separator: "\n")
        #expect(strip.contains(boundary) && strip.contains("green") && strip.contains("x red"), "\(strip)")
    }

    @Test("a flag only becomes data after `--`")
    func flagsAreNotData() throws {
        let invalidLines = [
            "put a 1 -x", "put a 1 —lease=1", "put a 1 -w json", "put a 1 --prev-kv=1", "put a 1 --lease",
            "txn then put a 1 --x",
        ]
        let animation = try DecodedAnimation(
            invalidLines + ["put b -1", "put c -- --prev-kv", "--endpoints n2 put d 1", "get *"])
        #expect(!animation.failures[1...invalidLines.count].contains(false))
        #expect(animation.outputs.last == "b\n-1\nc\n--prev-kv\nd\n1")
    }

    @Test("Tab completes stored keys, flags and their values")
    func tabCompletion() throws {
        let sandbox = Sandbox(try Setup(["3", "1", "etcd"]))
        for (number, line) in ["timeout n1", "put color 1", "put cold 1", "put 'co x' 1", "del cold"].enumerated() {
            sandbox.perform(line)
            sandbox.run(until: 1000 * (number + 1))
        }
        let expected = [
            "get co": ["color"], "put --endpoints n1 c": ["color"], "put a c": [], "get a --r": ["--rev="],
            "get a --endpoints=l": ["--endpoints=leader"], "get a --consistency ": ["l", "s"],
            "draw 3 --l": ["--lecture"], "heal n1 f": ["follower"], "men": [],
        ]
        for (line, choices) in expected { #expect(sandbox.completions(of: line) == choices, "\(line)") }
    }

    @Test(
        "a commit waits for a distant follower only if the quorum needs it",
        arguments: [
            (["delay n3 200"], true), (["delay n3 200", "delay n2 200"], false),
            (["delay n3 200", "delay n2 200", "delay n3 0"], true), (["delay n3 200", "delay n2 200", "heal"], true),
        ])
    func commitWaitsOnlyForQuorum(faults: [String], isFast: Bool) throws {
        #expect(try DecodedAnimation(faults + ["put x 1"], rest: 600).outputs.last == (isFast ? "OK" : ""))
    }

    @Test("`logs` shows the last events of a killed, stopped or paused member", arguments: ["kill", "stop", "pause"])
    func quietMember(command: String) throws {
        let animation = try DecodedAnimation(["\(command) n1", "logs n1"], gap: 3000)
        #expect(["n1 crashes", "n1 stops", "n1 is paused"].contains { animation.outputs[2].contains($0) })
    }

    @Test("`draw` starts with a one-line summary, with or without --details")
    func drawStartsWithSummary() throws {
        let kinds = ["election", "election --details", "replication", "write", "read", "key x"]
        let animation = try DecodedAnimation(
            ["put x 1", "kill leader", "timeout n2", "put x 2", "get x", "start"] + kinds.map { "draw \($0)" })
        let answers = [
            "crashed. n", "crashed. n", "n1 was down. It missed 2 log entries", "`put x 2` succeeded",
            "`get x` ",
            "is `2` now",
        ]
        for (diagram, answer) in zip(animation.outputs.suffix(kinds.count), answers) {
            #expect(diagram.prefix { $0 != "\n" }.contains(answer) && !diagram.contains("incomplete"), "\(diagram)")
        }
        #expect(
            try DecodedAnimation(["put x 1", "put y 2", "get x", "draw read"]).outputs[4].hasPrefix(
                "`get x` returned `1`"))
    }

    @Test("a removal that would cost the majority is rejected", arguments: ["kill n2", "pause n2", "isolate n2"])
    func dangerousRemoval(fault: String) throws {
        let animation = try DecodedAnimation([fault, "remove n3", "put x 1", "remove n2"])
        #expect(animation.outputs[2...3] == ["Error: etcdserver: unhealthy cluster", "OK"])
        #expect(animation.outputs[4].hasPrefix("n2 was removed"))
    }

    @Test("the sandbox rejects invalid membership changes and transfers with etcd's errors")
    func unsafeMembershipChangesFail() throws {
        let unhealthy = try DecodedAnimation(["kill n2", "add"], rest: 11_000)
        #expect(unhealthy.outputs[2].hasSuffix("\nError: etcdserver: unhealthy cluster"))
        #expect(unhealthy.roles(at: unhealthy.lastEvent).count == 3)
        let learner = try DecodedAnimation(["add", "add", "transfer n4"], gap: 600)
        #expect(learner.outputs[2].contains("too many learner members"))
        #expect(learner.outputs[3].contains("bad leader transferee"))
        #expect(try DecodedAnimation(["remove n1"], members: 1).outputs[1].contains("not enough started members"))
    }

    @Test("each membership change gets a reply, and captions never show an outdated configuration")
    func membershipChangesAreReported() throws {
        let animation = try DecodedAnimation(["add", "transfer n4", "remove n1"], gap: 3000, rest: 3000)
        #expect(animation.outputs[1].hasSuffix("n4 has caught up and is now a voter."))
        #expect(animation.outputs[2] == "n1 has made n4 the leader.")
        #expect(animation.outputs[3].hasPrefix("n1 was removed"))
        #expect(
            animation.roles(at: animation.lastEvent) == [
                "n1": "down", "n2": "follower", "n3": "follower", "n4": "leader",
            ])

        // Extract the configurations that the captions mention, and drop consecutive duplicates.
        let configurations = animation.sentences.compactMap { $0.split(separator: "configuration: ").dropFirst().first }
        let changes = configurations.indices.filter { $0 == 0 || configurations[$0] != configurations[$0 - 1] }.map {
            configurations[$0]
        }
        #expect(changes == ["voters n1 n2 n3, learners n4", "voters n1 n2 n3 n4", "voters n2 n3 n4"])
    }

    @Test("`add` continues with a learner that was committed after its request had timed out")
    func lateAddition() throws {
        let lines = ["hang-disk n2", "hang-disk n3", "add", "status", "heal", "add"]
        let animation = try DecodedAnimation(lines, gap: 3000, rest: 3000)
        #expect(animation.outputs[3] == "Error: context deadline exceeded")
        #expect(animation.outputs[6].hasSuffix("n4 has caught up and is now a voter."))
        #expect(animation.roles(at: animation.lastEvent).keys.sorted() == ["n1", "n2", "n3", "n4"])
    }

    @Test("the empty entry that replaces a concurrent membership change isn't drawn as a leader's first entry")
    func droppedChangeHasNoCrown() throws {
        let animation = try DecodedAnimation(["add", "add", "remove n2"], gap: 10)
        // The only crown is on the entry that n1 appended when it won term 2.
        #expect(animation.crowns(of: "n1") == [2])
    }

    @Test(
        "the caption describes the combined effect of commands entered at the same instant",
        arguments: [
            (["stop"], " stops: shutdown"), (["stop", "start"], " starts"), (["restart n1"], "n1 starts"),
            (["pause n2", "resume n2"], "n2 resumes"), (["isolate n3"], "n3 is partitioned from n1 n2 n4 n5"),
            (["partition n1 n2"], "n1 n2 are partitioned from n3 n4 n5"),
            (["isolate n3", "heal"], "All links are restored"),
        ])
    func captionShowsCombinedEffect(lines: [String], words: String) throws {
        let animation = try DecodedAnimation(lines, members: 5, gap: 0, rest: 0)
        #expect(animation.sentences.last?.contains(words) == true, "\(animation.sentences.suffix(1))")
        #expect(animation.contradictions == [])
    }

    @Test("cut links are shown even for a killed, stopped or paused member", arguments: ["kill", "stop", "pause"])
    func inactiveMemberShowsCutLinks(command: String) throws {
        let cut = try DecodedAnimation(["\(command) n3", "isolate n3"], rest: 0)
        #expect(cut.sentences.last == "n3 is partitioned from n1 n2")
        let healed = try DecodedAnimation(["isolate n3", "\(command) n3", "heal n1 n3"], gap: 100, rest: 0)
        #expect(healed.peers(cutFrom: "n3", at: healed.lastEvent) == ["n2"])
    }

    @Test(
        "`heal n3` ends each kind of fault on n3, but neither `heal n2` nor `heal n2 n3` does",
        arguments: ["pause n3", "isolate n3", "delay n3 5000", "slow-disk n3 5000", "hang-disk n3"])
    func healMember(fault: String) throws {
        // With n2 down, a write can only commit if n3 works.
        func commits(after repair: String) throws -> Bool {
            try DecodedAnimation(["kill n2", fault, repair, "put x 1"], gap: 0, rest: 900).outputs.last == "OK"
        }
        #expect(try commits(after: "heal n3"))
        #expect(try !commits(after: "heal n2"))
        #expect(try !commits(after: "heal n2 n3"))
    }

    @Test("the former names of `heal` work, but the help doesn't list them")
    func healAliases() throws {
        let animation = try DecodedAnimation(["mend n1 n2", "mend-disk n3", "help"], gap: 10, rest: 0)
        #expect(animation.outputs[1...2] == ["The link between n1 and n2 works.", "All faults on n3 have ended."])
        #expect(!animation.outputs[3].contains("mend"))
    }

    // MARK: Random sessions

    /// Command templates. A and B stand for random members, and N for a small number.
    private static let commands = """
        kill A, kill A, stop A, stop, start, start, start A, restart A, pause A, resume A, timeout A, timeout A, heal, \
        heal, isolate A, cut A B, heal A B, partition A | B, drop A B, slow-disk A 300, hang-disk A, heal A, add, \
        add, remove A, transfer, transfer A, status, logs, logs A, logs A, draw election, draw replication, \
        draw timeline, draw write, draw read, draw mvcc, draw key x, put x N, put y N --endpoints=A, get x, del x*, \
        get x --endpoints=A, get x --rev=N, compact N, watch x --endpoints=A, watch x --rev=N, watch stop, load 2, \
        txn mod("x") > "N" then put y 1 else del x, lease grant 2, put z 1 --lease=last, lease revoke last, \
        lease keep-alive last --endpoints=A, lease timetolive last, lease list, data config, delay A 200, delay A 0
        """.split(separator: ", ").map(String.init)

    private static var seeds: Range<UInt64> {
        let setting = { ProcessInfo.processInfo.environment[$0].flatMap { UInt64($0) } }
        let first = setting("ETCD_TEST_FIRST_SEED") ?? 1
        return first..<first + (setting("ETCD_TEST_SEEDS") ?? 20)
    }

    @Test(
        "random commands never crash the sandbox, and no caption contradicts the diagram", .needsOptimizer,
        arguments: seeds)
    func randomSession(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let size = random.pick([1, 2, 3, 3, 3, 4, 5, 7])
        let setup = ["\(size)", "\(seed)", random.pick(["etcd", "etcd", "paper", "manual"])]
        let sandbox = Sandbox(try Setup(setup))

        // Include one name beyond the cluster's size, which only exists after an `add`.
        let members = (1...size + 1).map { "n\($0)" } + ["leader", "follower"]
        var time = 0
        var script = setup.joined(separator: " ")
        for number in 0..<30 {
            let line = (number == 0 ? "timeout n1" : random.pick(Self.commands))
                .replacing("A", with: random.pick(members)).replacing("B", with: random.pick(members))
                .replacing("N", with: "\(random.roll(6))")
            sandbox.run(until: time)
            sandbox.perform(line)
            script += ", \(time): \(line)"
            time += random.pick([0, 0, 10, 100, 300, 700, 700, 2500])
        }
        sandbox.run(until: time)
        let animation = try DecodedAnimation(sandbox)
        #expect(animation.contradictions == [], "\(script)")

        // A crown marks a new leader's first entry, so a log has at most one per term.
        for name in animation.roles(at: animation.lastEvent).keys {
            #expect(Set(animation.crowns(of: name)).count == animation.crowns(of: name).count, "\(script)")
        }
    }
}
