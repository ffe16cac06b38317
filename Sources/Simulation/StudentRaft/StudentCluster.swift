// StudentCluster.swift: simulates the network, disks and crashes around a student's Raft processes.
//
// The cluster turns each step of a test run into inputs for its members. It executes the effects in each answer in
// order, and `RaftChecker` checks each effect before the next. A write is durable as soon as it's executed, so "persist
// before replying" just means that the write has to come earlier in the list.
//
// The network is a list of every message ever sent. Nothing is removed from it, so a later step can deliver any message
// late or twice.
//
// A simulated crash doesn't kill the process, because starting Python or Java takes longer than a whole run. Instead,
// the member moves to a spare process, which gets a `start` input with the contents of its disk. The member's in-memory
// state stays behind in the old process, which becomes the spare.
//
// READ NEXT  CourseViolation.swift

import JSON

/// The cluster for one test run, and the record of what has happened in it.
package final class StudentCluster {
    /// One input and its answer.
    package struct Exchange {
        package let member: Int
        package let input: String
        package var answer = ""
        /// What the program wrote to standard error.
        package var standardError = ""
    }

    /// From the membership stage on, there are at least this many members, so three voters have one to add.
    private static let minMembersForChanges = 4
    /// How many messages `deliverAll` allows before it concludes that the members will never stop sending.
    private static let baseMessageLimit = 1000
    /// The extra allowance for each committed entry, since a follower may catch up one entry at a time.
    private static let messageLimitPerEntry = 20

    package let seed: UInt64
    /// The first rule that was broken. It ends the run.
    package internal(set) var violation: CourseViolation?
    package private(set) var transcript: [Exchange] = []
    /// Nil unless this run is going to be drawn.
    package let trace: StudentTrace?
    /// The steps performed so far, without the impossible ones that were skipped.
    private(set) var steps: [Step] = []
    package var stepCount: Int { steps.count }

    let stage: Stage
    /// The IDs of all members, including any that aren't voters.
    let ids: [Int]
    let checker: RaftChecker
    /// Every message sent so far. A message is identified by its position here.
    private(set) var sent: [StudentMessage] = []
    /// Where in-order delivery continues in `sent`. Earlier messages have been delivered, dropped or held back.
    var nextToDeliver = 0
    /// The positions of the messages that have been delivered at least once.
    private(set) var delivered: Set<Int> = []
    /// The members on one side of the partition. Empty if the network is healthy.
    private(set) var partitioned: [Int] = []
    /// Heartbeat intervals since each member's election timer was reset. Time only passes in LivenessPhase.swift.
    var electionElapsed: [Int: Int] = [:]
    /// The leader's term when a progress check last sent it a request.
    var probedTerm = 0
    private let program: StudentProgram
    /// Process numbers, indexed by member ID. The spare process is at position 0.
    private var processes: [Int]

    /// Starts the members with empty disks. `firstProcess` rotates the assignment of members to processes.
    init(_ exam: Exam, seed: UInt64, voters: Int, firstProcess: Int = 0, trace: StudentTrace? = nil) {
        stage = exam.stage
        program = exam.program
        self.seed = seed
        self.trace = trace
        let count = stage >= .membership ? max(voters, Self.minMembersForChanges) : voters
        ids = Array(1...count)
        processes = (0...count).map { ($0 + firstProcess) % (count + 1) }
        checker = RaftChecker(stage, ids: ids, voters: Array(1...voters), trace: trace)
        recordingViolation { () throws(CourseViolation) in for id in ids { try start(id) } }
    }

    /// Performs and records a step. Does nothing if the step is impossible or the run has already failed.
    func perform(_ step: Step) {
        guard violation == nil, isPossible(step) else { return }
        steps.append(step)
        recordingViolation { () throws(CourseViolation) in try execute(step) }
    }

    private func recordingViolation(_ body: () throws(CourseViolation) -> Void) {
        do { try body() } catch {
            violation = error
            if error.needsNewProcesses { program.stopAll() }
            trace?.recordViolation(transcript.last?.member ?? 1, error)
        }
    }

    /// Whether the program can be expected to handle a leader change now. Until the repair stage it can't reconcile
    /// diverging logs, so we only allow a change while all logs are equal.
    var mayLoseLeader: Bool {
        stage >= .repair || stage == .elections || ids.allSatisfy { checker[$0].log == checker[1].log }
    }

    /// Whether a step makes sense in the current state, and is fair to a program at this stage.
    private func isPossible(_ step: Step) -> Bool {
        switch step {
        case .timeout(let id): return checker[id].role != .leader && mayLoseLeader
        case .heartbeat(let id): return checker[id].role == .leader
        case .crash(let id): return checker[id].role != .leader || mayLoseLeader
        case .deliver(let kind, let from, let to, let age, let crashAfter):
            return canReach(from, to) && position(of: kind, from: from, to: to, age: age) != nil
                && (crashAfter == nil || isPossible(.crash(to)))
        case .request(.addOrRemove(let other), let id):
            // Never shrink the cluster below two voters.
            return checker.voters(of: id).count { $0 != other } >= 2
        case .request(.retryPut(let back), _): return checker.clients.originalPut(back: back) != nil
        case .deliverNext, .holdMessages: return nextToDeliver < sent.count
        case .request(_, let id):
            // Until the repair stage, only members in the newest term get requests. A stale leader's log would diverge.
            return stage >= .repair || ids.allSatisfy { checker[$0].term <= checker[id].term }
        case .requireProgress: return quorumPartition != nil
        case .compact, .partition, .deliverAll, .livenessPhase: return true
        }
    }

    /// Carries out a step without recording it. Compound steps, such as the liveness phase, use this for their parts.
    func execute(_ step: Step) throws(CourseViolation) {
        switch step {
        case .timeout(let id):
            trace?.timeout(id, checker[id])
            try feed(id, .fields(["type": .string("timeout")]))
        case .heartbeat(let id): try feed(id, .fields(["type": .string("heartbeat")]))
        case .compact(let id): try feed(id, .fields(["type": .string("compact")]), isRequest: true)
        case .deliver(let kind, let from, let to, let age, let crashAfter):
            try deliver(position(of: kind, from: from, to: to, age: age)!, crashAfter: crashAfter)
        case .request(let call, let id):
            let input = checker.clients.send(
                call, to: id, voters: checker.voters(of: id), firstMessage: sent.count, applied: checker[id].applied)
            try feed(id, input, isRequest: true)
        case .deliverNext: try deliverNext()
        case .holdMessages: nextToDeliver = sent.count
        case .crash(let id):
            trace?.crash(id)
            processes.swapAt(0, id)
            try start(id)
        case .partition(let members):
            if members != partitioned { trace?.partition(members, among: ids) }
            partitioned = members
        case .deliverAll: try deliverAll()
        case .requireProgress: try requireProgress(for: quorumPartition!)
        case .livenessPhase: try runLivenessPhase()
        }
    }

    // MARK: The network

    func canReach(_ from: Int, _ to: Int) -> Bool { partitioned.contains(from) == partitioned.contains(to) }

    /// Finds the message in `sent` that a `deliver` step refers to, or returns nil if there is none.
    private func position(of kind: StudentMessage.Kind, from: Int, to: Int, age: Int) -> Int? {
        var newerMatches = 0
        for position in sent.indices.reversed() where sent[position].matches(kind, from, to) {
            if newerMatches == age { return position }
            newerMatches += 1
        }
        return nil
    }

    /// The step that delivers one of the messages in `sent`.
    func delivery(of position: Int, crashAfter: Int? = nil) -> Step {
        let message = sent[position]
        let age = sent[(position + 1)...].count { $0.matches(message.kind, message.from, message.to) }
        return .deliver(message.kind, from: message.from, to: message.to, age: age, crashAfter: crashAfter)
    }

    private func deliver(_ position: Int, crashAfter: Int? = nil) throws(CourseViolation) {
        let message = sent[position]
        trace?.receive(message, number: position, checker[message.to])
        delivered.insert(position)
        checker.newestDelivered.merge([message.from: position], uniquingKeysWith: max)
        try feed(message.to, message.input, cause: message, effects: crashAfter ?? .max)

        guard let crashAfter else { return }
        transcript[transcript.count - 1].standardError +=
            "\n(the member crashes after \(crashAfter) effects of this answer)"
        try execute(.crash(message.to))
    }

    private func deliverAll() throws(CourseViolation) {
        let first = nextToDeliver
        let limit = Self.baseMessageLimit + Self.messageLimitPerEntry * checker.committed.count
        while nextToDeliver < sent.count {
            guard nextToDeliver < first + limit else {
                throw CourseViolation(
                    .messagesComeToAnEnd,
                    "\(limit) messages were exchanged without a pause. Answer a reply with another append only if "
                        + "there is something new to send, and change the next index after a rejection.")
            }
            try deliverNext()
        }
    }

    private func deliverNext() throws(CourseViolation) {
        let position = nextToDeliver
        nextToDeliver += 1
        if canReach(sent[position].from, sent[position].to) { try deliver(position) }
    }

    // MARK: The processes

    /// Starts or restarts a member by sending it the contents of its disk.
    private func start(_ id: Int) throws(CourseViolation) {
        checker.restart(id)
        let disk = checker[id]
        let input = JSONValue.fields([
            "type": .string("start"), "id": .int(id), "members": .array(disk.snapshot.members.map(JSONValue.int)),
            "term": .int(disk.savedTerm), "vote": .int(disk.savedVote),
            "entries": .array(disk.log[disk.snapshot.index...].map(\.json)),
            "snapshot": disk.snapshot.index > 0 ? disk.snapshot.json : nil,
        ])

        // Hand back any extra fields that the program saved with its term and vote, such as a commit index.
        let extraFields = (disk.saved?.members ?? []).filter { input[$0.name] == nil }
        try feed(id, .object(input.members! + extraFields))
    }

    /// Sends one input to a member, then checks and executes up to `limit` effects from its answer. `cause` is set if
    /// the input is a message, and `isRequest` if it's a client request or `compact`.
    private func feed(
        _ id: Int, _ input: JSONValue, cause: StudentMessage? = nil, isRequest: Bool = false, effects limit: Int = .max
    ) throws(CourseViolation) {
        // Record the input first, so that it's in the transcript even if the program never answers.
        let line = input.line
        transcript.append(Exchange(member: id, input: line))
        let output = try program.ask(processes[id], line)
        transcript[transcript.count - 1].answer = output.answer
        transcript[transcript.count - 1].standardError = output.standardError

        let answer = try StudentAnswer(output.answer, of: id)
        try checker.checkTermAndTimer(of: id, answer, cause: cause, isRequest: isRequest)
        let turn = try checker.begin(id, answer, cause: cause)

        // We handle the timers and the network here. The checker keeps track of the disks and the clients.
        for effect in answer.effects.prefix(limit) {
            if case .resetTimer = effect { electionElapsed[id] = 0 }
            if case .send(var message) = effect {
                message.rejectedIndex = cause?.index ?? 0
                try enqueue(message, from: id)
            }
            try checker.execute(effect, in: turn)
        }
        trace?.advanceClock()
    }

    private func enqueue(_ message: StudentMessage, from id: Int) throws(CourseViolation) {
        guard ids.contains(message.to), message.to != id else {
            throw CourseViolation(
                .answersFollowTheProtocol, "n\(id) sent a message to \(message.to), not another member.")
        }
        trace?.send(message, number: sent.count, checker[id])
        sent.append(message)
    }
}

extension StudentMessage {
    fileprivate func matches(_ kind: Kind, _ from: Int, _ to: Int) -> Bool {
        self.kind == kind && self.from == from && self.to == to
    }
}
