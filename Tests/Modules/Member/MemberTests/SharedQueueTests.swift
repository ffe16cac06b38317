// SharedQueueTests.swift: a client that fills one of the member's queues doesn't starve lighter clients.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Testing

@Suite struct SharedQueueTests {
    private let lightClient = ClientConnection(number: 1, hasFewRequests: true)

    /// Sends requests until one is rejected. Then the same request must be accepted from a client that holds little.
    private func fill(_ shell: TestShell, with send: (ClientConnection) -> RequestID) {
        for _ in 0..<2_000 where shell.errors.isEmpty {
            _ = send(ClientConnection())
            shell.execute()
        }
        let greedy = send(ClientConnection())
        let other = send(lightClient)
        shell.execute()
        #expect(shell.errors[greedy] == .tooManyRequests && shell.errors[other] == nil)
    }

    @Test("a light client gets into full queues of logins and of requests waiting for a login")
    func loginQueuesAdmitLightClient() throws {
        let login = AuthenticateRequest(name: "alice", password: "wrong")
        let first = try CallerTests.guarded()
        fill(first) { first.send(.command(.authenticate), login, over: $0) }
        let second = try CallerTests.guarded()
        fill(second) { second.send(.put, PutRequest(key: "b"), from: .token("abc.1000"), over: $0) }
    }

    @Test(
        "a light client gets into full queues of writes, linearizable reads and backups",
        arguments: [Member.Method.put, .range, .snapshot])
    func requestQueuesAdmitLightClient(method: Member.Method) throws {
        var options = TestShell.options
        options.waitingRequests = 10
        let shell = try FirstStepsTests.ready(options).crashed(options: options)
        // The new leader serves nothing until an entry of its term is committed.
        while !shell.isLeader {
            shell.turn()
            shell.syncLog()
        }
        fill(shell) { shell.send(method, PutRequest(key: "a"), over: $0) }
    }
}
