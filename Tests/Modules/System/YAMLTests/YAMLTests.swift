// YAMLTests.swift: valid and invalid configuration files.

import Bytes
import RandomGenerator
import Testing
import YAML

@Suite("YAML")
struct YAMLTests {
    func parse(_ text: String) throws -> YAMLNode? {
        let bytes = ByteSlice(utf8: text)
        return try YAML.parse(bytes.view)
    }

    @Test("a typical etcd configuration is parsed into maps, lists and scalars")
    func parsesEtcdConfiguration() throws {
        let tree = try #require(
            try parse(
                """
                # a member
                name: 'n1'
                snapshot-count: 10000
                empty:
                client-transport-security:
                  cert-file: /etc/cert.pem
                  client-cert-auth: true
                cipher-suites: [A, "B"]
                log-outputs:
                  - stderr
                  - /var/log/etcd
                """))
        #expect(tree["name"]?.content == .text("n1", isQuoted: true))
        #expect(tree["snapshot-count"]?.content == .text("10000", isQuoted: false))
        #expect(tree["empty"]?.content == .text("", isQuoted: false))
        #expect(tree["client-transport-security"]?["cert-file"]?.text == "/etc/cert.pem")
        #expect(tree["client-transport-security"]?["client-cert-auth"]?.line == 7)
        guard case .list(let suites) = tree["cipher-suites"]?.content else {
            Issue.record("no list")
            return
        }
        #expect(suites.map(\.text) == ["A", "B"])
        guard case .list(let outputs) = tree["log-outputs"]?.content else {
            Issue.record("no list")
            return
        }
        #expect(outputs.map(\.line) == [10, 11])
        #expect(tree["missing"] == nil)
    }

    @Test("an alias repeats a value, and `<<` adds the entries of another map")
    func aliasesAndMergeKeys() throws {
        let tree = try #require(
            try parse(
                """
                client: &files
                  cert-file: a.pem
                  key-file: a.key
                peer:
                  <<: *files
                  cert-file: b.pem
                urls: [&one http://a:1, *one]
                """))
        #expect(tree["peer"]?["cert-file"]?.text == "b.pem")
        #expect(tree["peer"]?["key-file"]?.text == "a.key")
        guard case .list(let urls) = tree["urls"]?.content else {
            Issue.record("no list")
            return
        }
        #expect(urls.map(\.text) == ["http://a:1", "http://a:1"])
    }

    @Test("nested aliases cannot expand to a huge tree")
    func aliasExpansionIsLimited() {
        // The "billion laughs" attack: each level refers to the previous one ten times.
        var text = "a0: &a0 [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]\n"
        for level in 1...9 {
            let aliases = Array(repeating: "*a\(level - 1)", count: 10).joined(separator: ", ")
            text += "a\(level): &a\(level) [\(aliases)]\n"
        }
        #expect(throws: YAMLError.self) { try parse(text) }
    }

    @Test("a file without a document is nil")
    func emptyDocumentIsNil() throws {
        #expect(try parse("") == nil)
        #expect(try parse("# only a remark\n") == nil)
    }

    @Test(
        "invalid configurations are rejected with the line number",
        arguments: [
            ("a: 1\nb: [1\n", 3, "expected"), ("x: 1\ny: *n\n", 2, "unknown anchor"),
            ("? [a]\n: b\n", 1, "plain word"), ("\ta: 1\n", 1, "token"),
        ])
    func errorsHaveLineNumbers(text: String, line: Int, part: String) {
        do {
            _ = try parse(text)
            Issue.record("accepted: \(text)")
        } catch let error as YAMLError {
            #expect(error.line == line && error.reason.contains(part), "\(error)")
        } catch {
            Issue.record(error)
        }
    }

    @Test(
        "later documents and the earlier values of a repeated key are skipped with a warning",
        arguments: [
            ("a: 0\na: 1\n", [2]), ("a: 1\n---\na: 2\n", [3]), ("a: 1\n---\n@\n", [3]), ("a: 1\n---\n---\n", []),
        ])
    func skippedPartsAreReported(text: String, lines: [Int]) throws {
        let bytes = ByteSlice(utf8: text)
        var warnedLines: [Int] = []
        let tree = try YAML.parse(bytes.view) { warnedLines.append($0.line) }
        #expect(tree?["a"]?.text == "1")
        #expect(warnedLines == lines)
    }

    @Test("nesting and size are limited")
    func depthAndSizeAreLimited() {
        #expect(throws: YAMLError.self) {
            try parse(String(repeating: "[", count: 100) + String(repeating: "]", count: 100))
        }
        #expect(throws: YAMLError.self) { try parse("a: " + String(repeating: "x", count: 1 << 20)) }
        #expect(throws: Never.self) { try parse(String(repeating: "[", count: 60) + String(repeating: "]", count: 60)) }
    }

    @Test("random bytes are read or rejected, but never trap", arguments: 0..<200)
    func randomInputNeverTraps(seed: Int) {
        var random = RandomGenerator(seed: UInt64(seed))
        let alphabet = Array("abc:-[]{}#&*'\"\n  \t,?|>%@\u{80}".utf8)
        let noise = (0..<60).map { _ in random.pick(alphabet) }
        let bytes = ByteSlice(noise)
        _ = try? YAML.parse(bytes.view)
    }
}
