// SavedSteps.swift: saves a disaster's steps as text and replays them.
//
// Searching for a disaster can take minutes in the debug build, while replaying one takes milliseconds. The book
// therefore keeps the steps behind each of its diagrams in a file like this:
//
//     members 2
//     put n1
//     deliver app n1 n2 0      an append from n1 reaches n2; 0 picks the newest one in flight
//     end
//
// Only the inputs are saved. A replay runs the real members again, and fails if the client is no longer deceived.
//
// READ NEXT  DisasterReport.swift

import Identifiers
import RaftMessages

extension Disaster {
    package var savedSteps: String { "members \(size)\n" + steps.map { $0.line + "\n" }.joined() }

    /// Returns nil if the text is malformed, or if its steps aren't a disaster for this rule.
    package init?(_ rule: SafetyRule, savedSteps: String) {
        let lines = savedSteps.split(whereSeparator: \.isNewline).map(String.init)
        guard let size = (1...3).first(where: { lines.first == "members \($0)" }) else { return nil }
        let steps = lines.dropFirst().compactMap { RunStep(line: $0, size: size) }
        guard steps.count == lines.count - 1, steps.firstIndex(of: .end) == steps.count - 1 else { return nil }

        // The search treats harm with every rule on as a bug in the server. For an edited file, it's just bad input.
        guard SteppedCluster(rule, keepingRule: true, size: size, after: steps).client.anomaly == nil else { return nil }
        self.init(rule, size: size, steps: steps)
    }
}

extension RunStep {
    fileprivate var line: String {
        func name(_ id: MemberID) -> String { "n\(id.rawValue)" }
        return switch self {
        case .timeout(let id): "timeout \(name(id))"
        case .heartbeat(let id): "heartbeat \(name(id))"
        case .deliver(let type, let from, let to, let age): "deliver \(type) \(name(from)) \(name(to)) \(age)"
        case .request(.remove(let removed), let id): "remove \(name(removed)) at \(name(id))"
        case .request(let call, let id): "\(call) \(name(id))"
        case .hang(let id): "hang \(name(id))"
        case .crash(let id): "crash \(name(id))"
        case .wait(let paused): "wait" + (paused.map { " without \(name($0))" } ?? "")
        case .repeatSnapshot, .end: "\(self)"
        }
    }

    /// A small cluster has few possible steps, so instead of parsing the line, we look for the step that prints it.
    fileprivate init?(line: String, size: Int) {
        let members = (1...UInt64(size)).map(MemberID.init(rawValue:))
        let calls = [.put, .get, .lease, .renew, .watch, .removeOthers] + members.map(Call.remove)
        let age = Int(line.split(separator: " ").last.flatMap { UInt8($0) } ?? 0)
        var candidates: [RunStep] = [.repeatSnapshot, .wait(paused: nil), .end]
        for id in members {
            candidates += [.timeout(id), .heartbeat(id), .hang(id), .crash(id), .wait(paused: id)]
            candidates += calls.map { .request($0, at: id) }
            for peer in members { candidates += MessageType.named.map { .deliver($0, from: id, to: peer, age: age) } }
        }
        guard let step = candidates.first(where: { $0.line == line }) else { return nil }
        self = step
    }
}
