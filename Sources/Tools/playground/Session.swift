// Session.swift: a cluster, a client connected to it, and the terminal.
//
// All commands are methods of a session, in an extension for each subject. They work in the same way at the prompt and
// for a single command from the shell. The main difference is that a prompt can own the members: then they end with it,
// even if it is killed.
//
// READ NEXT  Waiting.swift

import EtcdAPI
import EtcdCaller
import Files
import GRPC
import Identifiers
import Protobuf

final class Session {
    let cluster: Cluster
    /// Whether commands come from a prompt.
    var isPrompt = false
    /// Whether the members end with this program.
    var ownsMembers = false
    let client: EtcdCaller
    /// The load that runs in the background of the prompt.
    var load: Load?
    /// The watches that run in the background of the prompt.
    var watches: [BackgroundWatch] = []
    /// The output of a command, for the live page. Nil if this session prints to the terminal.
    var pageLines: [String]?

    static let isColored = StandardStream.output.wantsColor

    init(_ cluster: Cluster) throws(Problem) {
        self.cluster = cluster
        do throws(ClientSettingsError) { client = try EtcdCaller(cluster.clientSettings) } catch {
            throw Problem(error.description)
        }
    }

    func say(_ text: String) {
        if pageLines == nil { StandardStream.output.write(text + "\n") } else { pageLines?.append(text) }
    }

    /// Makes a call to any member. If it fails, throws a problem with etcd's own message.
    @discardableResult
    func call<Request: UnaryRequest>(_ request: Request) throws(Problem) -> Request.Response {
        try response(in: result { done in client.call(request, done: done) })
    }

    /// Makes a call to the leader. If that member loses its role meanwhile, the next leader gets the call if that is safe.
    @discardableResult
    func callLeader<Request: UnaryRequest>(_ request: Request, attempts: Int = 3) throws(Problem) -> Request.Response {
        let leader = try leader().member
        let client = (try? client.only(leader.clientURL)) ?? client
        let result = try result { done in client.call(request, done: done) }
        if case .failure(let status) = result, attempts > 1, status.allowsRepeating(Request.path, wasSent: true) {
            return try callLeader(request, attempts: attempts - 1)
        }
        return try response(in: result)
    }

    private func response<Response>(in result: Result<Response, GRPCStatus>) throws(Problem) -> Response {
        do throws(GRPCStatus) { return try result.get() } catch {
            let hint = error.code == .unavailable || error.code == .deadlineExceeded
            throw Problem(error.message + (hint ? "\n`status` shows which members are running and connected." : ""))
        }
    }

    // MARK: Members by name

    func statuses() -> [MemberStatus] { client.statuses(of: cluster.members) }

    /// Waits until the members have a leader.
    func leader() throws(Problem) -> MemberStatus {
        var (leader, patience): (MemberStatus?, Patience) = (nil, Patience())
        _ = wait(upTo: 15_000_000_000, every: 50_000_000) {
            // An old leader that is cut off from the others has an earlier term.
            leader = statuses().filter(\.isLeader).max { $0.term < $1.term }
            if leader == nil { patience.check(self) }
            return leader != nil
        }
        guard let leader else { throw Problem("there is no leader: more than half of the members must be running") }
        return leader
    }

    /// Finds `n2`, or one of the words that stand for a member: `leader`, `follower`.
    func member(_ word: String) throws(Problem) -> Member {
        if word == "leader" { return try leader().member }
        if word == "follower" {
            let leader = try leader()
            let others = statuses().filter { $0.reply?.isLearner == false && $0.id != leader.id }
            guard let follower = others.first else { throw Problem("no follower is running") }
            return follower.member
        }
        guard let member = cluster[word] else { throw Problem("there is no member `\(word)`") }
        return member
    }
}
