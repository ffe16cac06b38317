// SourceTests.swift: checks the reading order of the module and the names of its rules.

import Foundation
import TestSupport
import Testing

@Suite("Raft's source conventions")
struct SourceTests {
    private let files: [String: String]

    init() throws {
        let directory = checkout.appending(path: "Sources/Consensus/Raft")
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.path).filter {
            $0.hasSuffix(".swift")
        }
        files = try Dictionary(
            uniqueKeysWithValues: names.map { name in
                (name, try String(contentsOf: directory.appending(path: name), encoding: .utf8))
            })
    }

    @Test("READ NEXT leads from Raft.swift through every file once")
    func readingOrderCoversEveryFile() {
        var order = ["Raft.swift"]
        while let next = files[order.last!]?.firstMatch(of: #/\/\/ READ NEXT\W+(\w+\.swift)/#) {
            let name = String(next.1)
            guard !order.contains(name) else {
                Issue.record("\(order.last!) leads back to \(name)")
                return
            }
            order.append(name)
        }
        #expect(order.sorted() == files.keys.sorted(), "\(order)")
    }

    @Test("every rule is defined once, and every precondition names one")
    func preconditionsNameDefinedRules() {
        let defined = files["RaftInvariants.swift"]!.matches(of: #/case \w+ = "(Raft-[A-Z]\d)"/#).map { String($0.1) }
        #expect(defined.count > 20 && Set(defined).count == defined.count)
        for (name, text) in files {
            for rule in text.matches(of: #/Raft-[A-Z]\d/#).map({ String($0.0) }) where !defined.contains(rule) {
                Issue.record("\(name): \(rule) is not defined in RaftInvariants.swift")
            }
            // Instead of parsing each call, look for the rule in the 240 characters after its opening parenthesis.
            for check in withoutComments(text).matches(of: #/precondition(Failure)?\((?s:.{0,240})/#).map(\.0) {
                let isNamed = check.contains("\"Raft-") || check.contains("(violation.description)")
                #expect(isNamed, "\(name): a precondition without a rule: \(check.prefix(80))")
            }
        }
    }
}
