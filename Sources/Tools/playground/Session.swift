// Session.swift: a cluster, a client connected to it, and the terminal.
//
// All commands are methods of a session, in an extension for each subject. They work in the same way at the prompt and
// for a single command from the shell. The main difference is that a prompt can own the members: then they end with it,
// even if it is killed.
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
    /// Whether the members end with this program.
    var ownsMembers = false
    let client: EtcdCaller
    let background: BackgroundTasks
    /// Where the output goes if the commands come from the live page. Nil for the terminal.
    var pageCommand: PageCommand?

    /// What keeps running between commands. The terminal and the page share it, so either can stop what the other started.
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

    func printLine(_ text: String, isTable: Bool = false) {
        if text.isEmpty { return }
        if pageCommand == nil {
            StandardStream.output.write(text + "\n")
        } else {
            pageCommand?.printLine(text, isTable: isTable)
        }
    }

    @discardableResult
    func callLeader<Request: UnaryRequest>(_ request: Request) throws(PlaygroundError) -> ByteSlice {
        try send(request.encoded(), as: Request.path) { () throws(PlaygroundError) in try leader().member }
    }

    /// Sends a request to one member. If that fails in a way that makes a retry safe, it chooses a member again.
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

    // MARK: Members by name

    func statuses() -> [MemberStatus] { client.statuses(of: cluster.members) }

    /// Waits until the members have a leader.
    func leader() throws(PlaygroundError) -> MemberStatus {
        var leader: MemberStatus?
        var waitNotice = WaitNotice()
        _ = wait(upTo: Self.leaderTimeout, every: Self.leaderPollInterval) {
            // An old leader that is cut off from the others has an earlier term.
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

    /// Finds `n2`, or one of the words that stand for a member: `leader`, `follower`.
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
