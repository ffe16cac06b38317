// TutorialTests.swift: runs the jq examples in Tutorials/reference/trace-format.md and compares their output.

import Bytes
import Foundation
import Identifiers
import TestSupport
import Testing
import Trace
import TraceFiles

@Suite("Tutorials/reference/trace-format.md")
struct TutorialTests {
    /// A command on the page and its expected output.
    struct Example: Sendable {
        var command: String
        var output: String
    }

    static let page = checkout.appending(path: "Tutorials/reference/trace-format.md")

    /// The pairs of code blocks after `<!-- test -->`.
    static let examples: [Example] = {
        guard let text = try? String(contentsOf: page, encoding: .utf8) else { return [] }
        return text.components(separatedBy: "<!-- test -->\n").dropFirst().map { part in
            // Drop each block's first line, which may name a language.
            let blocks = part.components(separatedBy: "```").map { String($0.drop { $0 != "\n" }.dropFirst()) }
            // Splitting at the fences alternates between prose and code, so the code blocks have odd indexes.
            return Example(command: blocks[1], output: blocks[3])
        }
    }()

    /// Writes the trace that the examples use.
    private func writeTrace(_ directory: String) throws {
        var files = try TraceFiles(TraceSettings(directory: directory), member: 0x8e9e_05c5_2164_694d)
        var tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        let first: MemberID = 0xfd42_2379_fda5_0e48
        let second: MemberID = 0x91bc_3c39_8fb3_c146
        tracer.emit(MemberStarted(name: "a", cluster: 0xef37_ad9d_c622_a7c4, version: "3.5.0"))
        tracer.emit(
            VoteDecided(candidate: second, term: 4, vote: .none, granted: false),
            message: MessageName(ConnectionID(rawValue: 0x5c1f_0a8b_7d3e_2f10), 3))
        tracer.cause = EventSequence(rawValue: 2)
        tracer.emit(
            VoteDecided(candidate: first, term: 5, vote: first, granted: true),
            message: MessageName(ConnectionID(rawValue: 0x5c1f_0a8b_7d3e_2f10), 4))
        tracer.emit(LogSynced(index: 7, term: 5, sizeBytes: 512))
        files.close()
        // Restart the member, which begins a second epoch.
        files = try TraceFiles(TraceSettings(directory: directory), member: 0x8e9e_05c5_2164_694d)
        tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        tracer.emit(MemberStarted(name: "a", cluster: 0xef37_ad9d_c622_a7c4, version: "3.5.0"))
        tracer.emit(VoteDecided(candidate: second, term: 6, vote: second, granted: true))
        tracer.emit(LogSynced(index: 9, term: 6, sizeBytes: 512))
        tracer.emit(MemberStopped(reason: "the operator asked for it"))
        // A gap, as after a full ring.
        tracer.emit(Gap(first: EventSequence(rawValue: 5), last: EventSequence(rawValue: 5)))
        files.close()
    }

    @Test("the page contains examples")
    func hasExamples() { #expect(!Self.examples.isEmpty) }

    @Test("jq prints what the page says", .needsOtherPrograms, arguments: examples)
    func jqOutputMatchesPage(example: Example) throws {
        let directory = try TemporaryDirectory()
        try writeTrace(directory.path)
        let result = try runCommand(["sh", "-c", example.command], environment: ["LC_ALL": "C"], in: directory.url)
        #expect(try result.checked().text == example.output)
    }

    @Test("the page's sample trace line parses to the expected record")
    func shownLine() throws {
        let text = try String(contentsOf: Self.page, encoding: .utf8)
        let blocks = text.components(separatedBy: "```json\n").dropFirst().map { $0.components(separatedBy: "```")[0] }
        let line = ByteSlice(utf8: try #require(blocks.first { $0.contains("vote-decided") }))
        let record = try withExtendedLifetime(line) { try TraceRecord(line: line.view) }
        #expect(record.causes == [EventSequence(rawValue: 2)] && record.message?.ordinal == 4)
        #expect(
            record.event
                == .voteDecided(
                    .init(
                        candidate: 0xfd42_2379_fda5_0e48, term: 5, vote: 0xfd42_2379_fda5_0e48, granted: true,
                        lastIndex: 7, lastTerm: 4)))
        #expect(record.time == TraceTime(monotonic: 812_000, wall: 1_795_169_656_000_000_250))
    }
}
