// PromptRequest.swift: a command entered at a playground prompt, and the traced request that it caused.
//
// Traces only show the members' side. They lack requests that reached no member, the value of a put that was never
// applied, and the error with which a client gave up. The prompt knows these things, and records each command as a
// `PromptRequest`.
//
// The two sides share no request ID, so we match them up by method, key and time. The prompt and the members run on
// the same machine, which makes their wall-clock times comparable.
//
// READ NEXT  RunRequests.swift

import Bytes
import Identifiers
package import Trace

/// An etcdctl command that a user entered at a prompt, and its outcome.
package struct PromptRequest: Hashable, Sendable {
    /// The command without its connection flags, such as `put`, `color`, `blue`.
    package let arguments: [String]
    package let method: TraceMethod
    /// The value of `--endpoints`, which can be a member's name.
    package let endpoints: String?
    /// From entering the command to its reply, in wall-clock nanoseconds.
    package let time: ClosedRange<Int64>
    package let reply: ClientReply

    private static let methodsByCommand: [String: TraceMethod] = [
        "put": .put, "del": .deleteRange, "get": .range, "txn": .txn, "compact": .compact, "compaction": .compact,
        "lease grant": .lease, "lease revoke": .lease,
    ]

    private static let connectionFlags = ["--endpoints", "--command-timeout", "--dial-timeout", "--user", "--password"]

    /// The timestamps that we accept from a file. The limit leaves room to do arithmetic without overflowing.
    private static let validTimes: Range<Int64> = 0..<(1 << 62)

    /// A busy member can read a request after its client has given up. We allow this many nanoseconds (2 s) for that.
    private static let lateArrivalAllowance: Int64 = 2_000_000_000

    /// Parses the words of a command line. Nil unless the command is one of those in `methodsByCommand`.
    package init?(_ words: [String], from start: Int64, to end: Int64, reply: ClientReply) {
        arguments = Self.commandArguments(in: words)
        let commandLength = arguments.first == "lease" ? 2 : 1
        let command = arguments.prefix(commandLength).joined(separator: " ")
        guard let method = Self.methodsByCommand[command] else { return nil }

        // A flag's value follows either a space or an equals sign.
        let tokens = words.flatMap { $0.split(separator: "=") }.map { String($0) }
        endpoints = tokens.drop { $0 != "--endpoints" }.dropFirst().first
        self.method = method
        self.reply = reply
        time = start...max(start, end)
    }

    /// Parses a line of a playground's `requests` file, or returns nil if it's malformed. The tab-separated fields are
    /// the start time, the end time, "ok" or an error message, and then the command's words.
    package init?(line: String) {
        let fields = line.split(separator: "\t", omittingEmptySubsequences: false).map { String($0) }
        guard fields.count > 3, let start = Int64(fields[0]), let end = Int64(fields[1]) else { return nil }
        guard Self.validTimes.contains(start), Self.validTimes.contains(end) else { return nil }
        let reply: ClientReply =
            switch fields[2] {
            case "ok": .success
            case "": .failure(nil)
            case let message: .failure(message)
            }
        self.init(Array(fields[3...]), from: start, to: end, reply: reply)
    }

    /// Removes the connection flags with their values, and then the binary's name and any flags before the command.
    private static func commandArguments(in words: [String]) -> [String] {
        var arguments: [String] = []
        var isFlagValue = false
        for word in words {
            let isFlag = connectionFlags.contains { word.hasPrefix($0) }
            if !isFlag, !isFlagValue { arguments.append(word) }
            isFlagValue = connectionFlags.contains(word)
        }
        return Array(arguments.drop { $0 == "etcdctl" || $0.hasPrefix("-") })
    }

    /// The latest wall-clock time at which we expect a member to have received this request.
    var latestArrival: Int64 { time.upperBound &+ (reply.isFailure ? Self.lateArrivalAllowance : 0) }

    /// Whether this command could have caused `request`, which a member received at `wallTime`.
    func matches(_ request: RequestReceived, at wallTime: Int64) -> Bool {
        let hasSameMethod = request.method == method || (method == .txn && request.method == .readOnlyTxn)
        guard hasSameMethod, wallTime >= time.lowerBound, wallTime <= latestArrival else { return false }

        // Some keys aren't among the arguments: a transaction's, and the zero byte that means "from the first key".
        let key = request.key.slice.lossyText
        if method == .txn || key == "\0" { return true }
        return arguments.dropFirst().contains { $0.hasPrefix(key) }
    }

    /// The diagram step that ends the request, according to the prompt.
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

/// The requests that the members recorded, which are the candidates for matching a command.
private struct MatchableRequests {
    struct Arrival {
        let event: Int
        let wallTime: Int64
        let request: RequestReceived
    }

    private(set) var arrivals: [Arrival] = []
    /// The wall-clock time at which each request was completed, rejected or canceled, keyed by its arrival event.
    private var endTimes: [Int: Int64] = [:]

    /// The distance that we assign to a request that never ended (200 ms). It ranks such a request behind one that
    /// ended along with the command, but ahead of one that clearly didn't.
    private static let unfinishedDistance: Int64 = 200_000_000

    init(in history: CausalHistory) {
        let kinds = EventKinds(RequestReceived.kind, RequestCompleted.kind, RequestRejected.kind, RequestCancelled.kind)
        for event in history.events(of: kinds, in: 0..<history.count) {
            let wallTime = history.time(of: event)?.wall ?? 0
            if let request = history.request(at: event) {
                guard request.method != .status else { continue }
                arrivals.append(Arrival(event: event, wallTime: wallTime, request: request))
            } else if let cancellation = history.payload(RequestCancelled.self, at: event) {
                guard let arrival = history.event(cancellation.request, inBoot: history.boot(of: event)) else {
                    continue
                }
                endTimes[arrival] = wallTime
            } else if let arrival = history.request(endingAt: event) {
                endTimes[arrival] = wallTime
            }
        }
    }

    /// The nanoseconds between the end of a request and the end of `command`.
    func distance(of arrival: Arrival, from command: PromptRequest) -> Int64 {
        guard let endTime = endTimes[arrival.event] else { return Self.unfinishedDistance }
        return abs(endTime - command.time.upperBound)
    }
}

extension CausalHistory {
    /// The command that caused a request's arrival event. Nil if it didn't come from a prompt.
    package func promptRequest(at arrival: Int) -> PromptRequest? { promptRequestsByArrival[arrival] }

    /// Whether a member of this cluster recorded the arrival of a command.
    package func hasReceived(_ command: PromptRequest) -> Bool { promptRequestsByArrival.values.contains(command) }

    /// A command's method. Only the member that received a transaction can tell us whether it was read-only.
    package func method(of command: PromptRequest) -> TraceMethod {
        let arrival = promptRequestsByArrival.first { $0.value == command }?.key
        return payload(RequestReceived.self, at: arrival)?.method ?? command.method
    }

    /// Matches each command with at most one traced request. The result is keyed by the request's arrival event.
    func matchPromptRequests() -> [Int: PromptRequest] {
        let requests = MatchableRequests(in: self)
        let names = names

        // A failed command may have reached no member. To keep it from claiming the next command's request, we match
        // the successes first, and then the failures from newest to oldest.
        let successes = promptRequests.filter { !$0.reply.isFailure }
        let failures = promptRequests.filter(\.reply.isFailure)
        var matches: [Int: PromptRequest] = [:]
        for command in successes + failures.reversed() {
            let addressedMembers = names.filter { $0.value == command.endpoints }
            let candidates = requests.arrivals.filter { arrival in
                guard command.matches(arrival.request, at: arrival.wallTime), matches[arrival.event] == nil else {
                    return false
                }
                return addressedMembers.isEmpty || addressedMembers[member(at: arrival.event)] != nil
            }

            // While the command waits, a retry or another client can use the same key. Its own request is the one
            // that ended when it did.
            let closest = candidates.min {
                requests.distance(of: $0, from: command) < requests.distance(of: $1, from: command)
            }
            if let closest { matches[closest.event] = command }
        }
        return matches
    }

    /// Leaves out the commands that were meant for the run's other clusters. If a command isn't in our traces, all we
    /// can go by is whether ours was the newest cluster when it was entered.
    func promptRequestsOfCluster() -> [PromptRequest] {
        guard let cluster else { return promptRequests }
        let recorded = Set(promptRequestsByArrival.values)
        return promptRequests.filter { command in
            let newest = clusters.last { $0.startTime <= command.time.upperBound && !$0.isAbandoned } ?? clusters[0]
            return recorded.contains(command) || newest.number == cluster.number
        }
    }

    /// The diagram steps for a command that isn't in any member's trace.
    package func stepList(ofUnrecorded command: PromptRequest) -> StepList {
        // A removed member and its replacement can share a name. Prefer the one that's still in the cluster.
        let addressedMembers = names.filter { $0.value == command.endpoints }.keys
        let member = addressedMembers.first { !isRemoved($0) } ?? addressedMembers.first ?? .none
        let start = EpisodeStep(
            kind: .unrecordedRequest, member: member, instant: Instant(moment: command.time.lowerBound))
        return stepList(from: start, to: command.lastStep(at: member, moment: command.time.upperBound))
    }
}
