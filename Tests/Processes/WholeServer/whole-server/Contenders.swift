// Contenders.swift: impatient clients that compete for one lock, in a run with `--locks`.
//
// A client that makes one call and waits for it will never see a lock go wrong. These clients make several with the
// same lease, through different members, and let them overlap, time out or get canceled. Some don't renew their leases,
// and another client revokes leases at random. Half of the turns use Lock and half Campaign, which share the queue.
//
// READ NEXT  LockPromises.swift

import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import Identifiers
import Protobuf
import SimulatedKernel
import Simulator

/// One client's attempt to get the lock with one lease.
final class Contender {
    private static let queue: ByteSlice = "contested"

    private let client: Client
    private let lease: LeaseID
    private let campaigns = chance(500)
    private var callsLeft = roll(1...6)
    /// The calls in progress: a function that cancels each one, by a unique number.
    private var calls: [Int: () -> Void] = [:]
    /// Set by the first call that succeeds.
    private var release: (() -> Void)?

    init(_ client: Client, lease: LeaseID) {
        self.client = client
        self.lease = lease
    }

    /// Makes calls until one succeeds or none is left, and then holds the lock for a while if it has it.
    func takeTurn() {
        // Now and then, cancel a call or start a duplicate. A call that fails is also retried at once, in `send`.
        beginCall()
        while release == nil, !calls.isEmpty {
            client.pause(pick([2, 20, 200]) * millisecond)
            if chance(150), let number = calls.keys.sorted().randomElement(using: &kernel.random) {
                calls.removeValue(forKey: number)?()
            }
            if calls.isEmpty || chance(200) { beginCall() }
        }

        // Any duplicates keep running while we hold the lock, and may still succeed or time out.
        if let release {
            client.run.count("locks acquired")
            client.pause(pick([0, 10, 100, 100, 300, 1_500]) * millisecond)
            release()
        }
        for number in calls.keys.sorted() { calls.removeValue(forKey: number)?() }
    }

    private func beginCall() {
        guard callsLeft > 0, release == nil else { return }
        callsLeft -= 1
        if campaigns {
            send(CampaignRequest(name: Self.queue, lease: lease, value: "me")) { [client] won in
                client.call(ResignRequest(leader: won.leader), within: second)
            }
        } else {
            send(LockRequest(name: Self.queue, lease: lease)) { [client] won in
                client.call(UnlockRequest(key: won.key), within: second)
            }
        }
    }

    /// Starts a call at a random member. If it succeeds, `unlock` will release the lock.
    private func send<Request: UnaryRequest>(_ request: Request, unlock: @escaping (Request.Response) -> Void) {
        let number = client.run.newNumber()
        let member = try! client.etcd.only(pick(client.run.servers).clientURL)
        let timeout = roll(1...pick([30, 300, 3_000, 10_000])) * millisecond
        let checkResult = client.checker(of: request)
        let call = UnaryCall(request, of: member, timeout: UInt64(timeout) * 1_000) { [self] result in
            checkResult(result)
            calls[number] = nil
            switch result {
            case .success(let response): release = release ?? { unlock(response) }
            case .failure(let status):
                if status.code != .deadlineExceeded { client.check(status, of: Request.path) }
                beginCall()
            }
        }
        calls[number] = call.cancel
        call.start()
    }
}

extension Client {
    /// Takes one turn at the lock with a new lease.
    func contend() {
        guard let lease = call(LeaseGrantRequest(ttl: 2), within: second)?.id else { return }
        let keeper = chance(800) ? etcd.keepAlive(lease) { _ in } : nil
        Contender(self, lease: lease).takeTurn()
        keeper?.cancel()

        // A call that ended early may have left its key in the queue. Only the end of the lease is sure to remove it.
        if chance(900) { call(LeaseRevokeRequest(id: lease), within: second) }
    }

    /// Waits until a key is created, and then revokes some of the leases that have keys, all at once.
    func revokeLeases() {
        let count = history.model.keys.newest.keyValues.count
        kernel.poll(upTo: second, every: millisecond / 2) { history.model.keys.newest.keyValues.count > count }
        let leases = history.model.keys.newest.keyValues.values.map(\.lease).filter { $0 != .none }.sorted()
        for lease in leases.shuffled(using: &kernel.random) where chance(700) {
            let request = LeaseRevokeRequest(id: lease)
            let checkResult = checker(of: request)
            etcd.call(request, done: checkResult)
        }
        pause(roll(500...3_000) * millisecond)
    }
}
