// PromptRequest.swift: what a user typed at a prompt, and which request in the traces that became.
//
// The traces show only the members' side. They lack a request that reached no member, the value of a put that was never
// applied, and the fact that a client gave up. A prompt knows these things, and adds them as a `PromptRequest`.
//
// READ NEXT  WriteEpisode.swift

import Bytes
import Identifiers
package import Trace

/// A request that a user typed at a prompt. Its members run on the same machine, so their clocks agree with its times.
package struct PromptRequest: Hashable, Sendable {
    /// Such as `put`, `color`, `blue`.
    package let arguments: [String]
    package let method: TraceMethod
    /// The value of `--endpoints`, which can be the name of a member.
    package let endpoints: String?
    /// From typing to the reply, in nanoseconds of the wall clock.
    package let time: ClosedRange<Int64>
    package let reply: ClientReply

    private static let methods: [String: TraceMethod] = [
        "put": .put, "del": .deleteRange, "get": .range, "txn": .txn, "compact": .compact, "compaction": .compact,
        "lease grant": .lease, "lease revoke": .lease,
    ]

    /// Nil if the words neither read nor change keys or leases. The flags that choose a member or a timeout are left out.
    package init?(_ line: [String], from start: Int64, to end: Int64, reply: ClientReply) {
        let flags = ["--endpoints", "--command-timeout", "--dial-timeout", "--user", "--password"]
        let kept = zip([""] + line, line).filter { previous, word in
            !flags.contains { $0 == previous || word.hasPrefix($0) }
        }
        arguments = Array(kept.map { $0.1 }.drop { $0 == "etcdctl" || $0.hasPrefix("-") })
        let command = arguments.prefix(arguments.first == "lease" ? 2 : 1).joined(separator: " ")
        guard let method = Self.methods[command] else { return nil }
        let parts = line.flatMap { $0.split(separator: "=") }.map { String($0) }
        endpoints = parts.drop { $0 != "--endpoints" }.dropFirst().first
        self.method = method
        self.reply = reply
        time = start...max(start, end)
    }

    /// Parses a line of a playground's `requests` file: the two times, the reply and the words, separated by tabs.
    package init?(line: String) {
        let fields = line.split(separator: "\t", omittingEmptySubsequences: false).map { String($0) }
        let times = fields.prefix(2).compactMap { Int64($0) }.filter { (0..<1 << 62).contains($0) }
        guard fields.count > 3, times.count == 2 else { return nil }
        let reply: ClientReply = fields[2] == "ok" ? .success : .failure(fields[2].isEmpty ? nil : fields[2])
        self.init(Array(fields[3...]), from: times[0], to: times[1], reply: reply)
    }

    /// A busy member can read a request after its client has given up.
    var latestArrival: Int64 { time.upperBound &+ (reply.isFailure ? 2_000_000_000 : 0) }

    func matches(_ request: RequestReceived, at wall: Int64) -> Bool {
        guard request.method == method, wall >= time.lowerBound, wall <= latestArrival else { return false }
        let key = request.key.slice.lossyText
        return method == .txn || key == "\0" || arguments.dropFirst().contains { $0.hasPrefix(key) }
    }
}

extension CausalHistory {
    /// What the user typed to cause a `request-received`.
    package func promptRequest(at arrival: Int) -> PromptRequest? { promptRequestsByArrival[arrival] }

    /// While one command waits, a retry or another client can use the same key. The command's own request is the one that
    /// ended when the command did.
    func matchPromptRequests() -> [Int: PromptRequest] {
        let kinds = EventKinds(RequestReceived.kind, RequestCompleted.kind, RequestRejected.kind, RequestCancelled.kind)
        var arrivals: [(event: Int, wall: Int64, request: RequestReceived)] = []
        var ends: [Int: Int64] = [:]
        for event in 0..<count where isAny(of: kinds, event) {
            let wall = time(of: event)?.wall ?? 0
            if let request = request(at: event), request.method != .status { arrivals.append((event, wall, request)) }
            let cancelled = payload(RequestCancelled.self, at: event).flatMap {
                self.event($0.request, inLane: lane(of: event))
            }
            if let arrival = cancelled ?? request(endingAt: event) { ends[arrival] = wall }
        }
        let names = names
        var matches: [Int: PromptRequest] = [:]
        // Successes go first, so a command that reached no member can't claim the next one's request.
        for typed in promptRequests.filter({ !$0.reply.isFailure })
            + promptRequests.filter(\.reply.isFailure).reversed()
        {
            let addressed = names.filter { $0.value == typed.endpoints }
            let candidates = arrivals.filter { typed.matches($0.request, at: $0.wall) }.map(\.event)
                .filter { matches[$0] == nil && (addressed.isEmpty || addressed[member(at: $0)] != nil) }
            let distance = { (arrival: Int) in ends[arrival].map { abs($0 - typed.time.upperBound) } ?? 200_000_000 }
            if let own = candidates.min(by: { distance($0) < distance($1) }) { matches[own] = typed }
        }
        return matches
    }

    /// The steps of a request that no member recorded.
    package func stepList(ofUnrecorded typed: PromptRequest) -> StepList {
        let member = names.filter { $0.value == typed.endpoints }.keys.min { !isRemoved($0) && isRemoved($1) } ?? .none
        let start = EpisodeStep(
            kind: .unrecordedRequest, member: member, instant: Instant(moment: typed.time.lowerBound))
        return stepList(from: start, to: typed.lastStep(at: member, moment: typed.time.upperBound))
    }
}

extension PromptRequest {
    /// How the request ended according to the prompt.
    func lastStep(at member: MemberID, moment: Int64) -> EpisodeStep {
        let kind: EpisodeStep.Kind =
            switch reply {
            case .success: .unrecordedReply
            case .failure(let message): .gaveUp(message)
            case .missing: .noReply
            }
        return EpisodeStep(kind: kind, member: member, instant: Instant(moment: moment, depth: .max))
    }
}
