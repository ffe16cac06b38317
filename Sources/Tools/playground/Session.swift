// Session.swift: what a command needs to run: a cluster, a client connected to it, and somewhere to print.
//
// Each command is a method of `Session`, grouped by topic into extensions such as FaultCommands.swift. The same method
// runs whether the command was typed at the prompt, passed as shell arguments or sent by the live page. This file has
// what they share: printing, sending a request, and finding a member by name or role.
//
// Commands are synchronous, and a session belongs to one thread. The live page creates a session for each command.
//
// READ NEXT  Polling.swift

import Bytes
import EtcdAPI
import EtcdCaller
import Files
import GRPC
import Identifiers
import Protobuf
import Synchronization

final class Session {
    /// How long to wait for an election. In slow motion, the election timeout alone can take up to ten seconds.
    private static let leaderTimeout: Nanoseconds = .seconds(15)
    private static let leaderPollInterval: Nanoseconds = .milliseconds(50)

    let cluster: LocalCluster
    /// Whether commands come from a prompt.
    var isInteractive = false
    /// Whether the members we start should exit with this process, even if it's killed.
    var ownsMembers = false
    let client: EtcdCaller
    let background: BackgroundTasks
    /// The live page's request that this session is serving, which collects the output. Nil in the terminal.
    var pageCommand: PageCommand?

    /// What keeps running between commands. The terminal and the page share it, so either can stop what the other
    /// started.
    final class BackgroundTasks: Sendable {
        let load = Mutex<LoadGenerator?>(nil)
        let watches = Mutex<[BackgroundWatch]>([])
    }

    var load: LoadGenerator? { background.load.withLock { $0 } }

    static let isColored = StandardStream.output.wantsColor
    var isColored: Bool { Self.isColored && pageCommand == nil }

    init(_ cluster: LocalCluster, _ background: BackgroundTasks = BackgroundTasks()) throws(PlaygroundError) {
        self.cluster = cluster
        self.background = background
        do throws(ClientSettingsError) { client = try EtcdCaller(cluster.clientSettings) } catch {
            throw PlaygroundError(error.description)
        }
    }

    /// Prints to the terminal or the live page, unless `text` is empty. `isTable` only affects the page's styling.
    func printLine(_ text: String, isTable: Bool = false) {
        if text.isEmpty { return }
        if pageCommand == nil {
            StandardStream.output.write(text + "\n")
        } else {
            pageCommand?.printLine(text, isTable: isTable)
        }
    }

    /// Sends a request to the leader, waiting for one if necessary, and returns the encoded response.
    @discardableResult
    func callLeader<Request: UnaryRequest>(_ request: Request) throws(PlaygroundError) -> ByteSlice {
        try send(request.encoded(), as: Request.path) { () throws(PlaygroundError) in try leader().member }
    }

    /// Calls the gRPC method at `path` on one member, and returns the encoded response. If the call fails and is safe
    /// to retry, it calls `chooseMember` again, since the leader may have changed.
    func send(
        _ request: ByteSlice, as path: String, attempts: Int = 3,
        to chooseMember: () throws(PlaygroundError) -> MemberProcess
    ) throws(PlaygroundError) -> ByteSlice {
        let url = try chooseMember().clientURL
        let channel = ((try? client.only(url)) ?? client).channel
        let result: Result<ByteSlice, GRPCStatus> = try waitForResult { done in
            channel.unary(
                path, timeout: cluster.clientSettings.requestTimeout, { $0.append(request.view) },
                done: { reply, _ in done(reply) })
        }

        switch result {
        case .success(let response):
            return response
        case .failure(let status):
            if attempts > 1, status.allowsRetry(path, wasSent: true) {
                return try send(request, as: path, attempts: attempts - 1, to: chooseMember)
            }
            let suggestsOutage = status.code == .unavailable || status.code == .deadlineExceeded
            let advice = suggestsOutage ? "\n`status` shows which members are running and connected." : ""
            throw PlaygroundError(status.message + advice, apiError: status.apiError)
        }
    }

    // MARK: Finding members

    func statuses() -> [MemberStatus] { client.statuses(of: cluster.members) }

    /// Returns the leader's status, waiting for an election if there's no leader.
    func leader() throws(PlaygroundError) -> MemberStatus {
        var leader: MemberStatus?
        var waitNotice = WaitNotice()
        _ = wait(upTo: Self.leaderTimeout, every: Self.leaderPollInterval) {
            // A partitioned leader may not know that it's been replaced, so we take the one with the highest term.
            leader = statuses().filter(\.isLeader).max { $0.term < $1.term }
            if leader == nil { waitNotice.printIfDue(in: self) }
            return leader != nil
        }
        guard let leader else {
            throw PlaygroundError("there is no leader: more than half of the members must be running")
        }
        return leader
    }

    func runningMember(_ name: String) throws(PlaygroundError) -> MemberProcess {
        guard let member = cluster[name], member.processID != nil else {
            throw PlaygroundError("\(name) is not running")
        }
        return member
    }

    /// Finds a member by its name, such as `n2`, or by its role: `leader` or `follower`.
    func member(_ word: String) throws(PlaygroundError) -> MemberProcess {
        if word == "leader" { return try leader().member }
        if word == "follower" {
            let leader = try leader()
            let followers = statuses().filter { $0.reply?.isLearner == false && $0.id != leader.id }
            guard let follower = followers.first else { throw PlaygroundError("no follower is running") }
            return follower.member
        }
        guard let member = cluster[word] else { throw PlaygroundError("there is no member `\(word)`") }
        return member
    }
}
