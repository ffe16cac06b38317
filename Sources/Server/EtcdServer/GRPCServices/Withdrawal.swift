// Withdrawal.swift: takes a client's key out of the queue when its Lock or Campaign call ends early.
//
// If we left the key, it would reach the front with nobody to unlock it, and block everyone else for as long as its
// lease is renewed. But we can't simply delete it either. The client may have retried through another member with the
// same lease, and so with the same key:
//
//     member 1    B waits ... frozen ............................... cleans up: deletes B's key?
//     member 2                  B retries --- gets the lock ---------------- C would get it too
//
// So we only delete a key while an older one is still ahead of it, when nobody can have been told that it owns the lock
// (EtcdAPI-Q2). A key that's already at the front stays. So may one whose call ended while it was joining, or whose
// cleanup keeps failing. To the client, that's like a successful call whose reply was lost: it has to retry, or revoke
// its lease. The exception is a client that gave no lease, so that we granted one. It can't have retried with that
// lease, so we revoke it, which deletes the key wherever it is in the queue.
//
// READ NEXT  LockService.swift
// SHOWN BY  Tests/Processes/Cluster/test_lock_handover.py

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Protobuf

extension RecipeCall {
    /// Identifies the calls that can share a read of a queue. They need the same permissions, so it includes the user.
    struct SharedRead: Hashable {
        let queue: ByteSlice
        let user: ByteSlice?
    }

    /// Deletes `clientKey` unless it's the oldest in its queue. `older` is a key that was ahead of it, if we know one.
    /// It's safe to do this late or twice, so we try again after an error, such as a timeout during an election.
    func withdraw(_ clientKey: LeaderKey, behind older: LeaderKey?, attempts: Int = 3) {
        guard attempts > 0 else { return }

        // If we don't know of an older key, see who owns the lock. The owner's key is the best one to rely on, because
        // nobody will withdraw it. If it isn't older than the client's, that one is first or gone, and we're done.
        guard let older else {
            return findOwner(of: clientKey.name) { [self] owner in
                guard let owner else { return withdraw(clientKey, behind: nil, attempts: attempts - 1) }
                if owner.rev < clientKey.rev { withdraw(clientKey, behind: owner, attempts: attempts) }
            }
        }

        // The transaction does nothing if the older key has left too, and then we need another one.
        cleanUp(with: clientKey.leave(ifBehind: older)) { [self] response in
            guard let response else { return withdraw(clientKey, behind: nil, attempts: attempts - 1) }
            if !response.succeeded { withdraw(clientKey, behind: nil, attempts: attempts) }
        }
    }

    /// Revokes a lease that we granted for this call, which deletes its key even at the front of the queue. The client
    /// never learned the lease's ID, so it can't have retried with it. If this fails, the lease will expire.
    func revoke(_ lease: LeaseID) { cleanUp(with: LeaseRevokeRequest(id: lease)) { _ in } }

    /// Passes `done` the oldest key in a queue, or nil if the read fails or finds none. The answer may be out of date.
    private func findOwner(of queue: ByteSlice, then done: @escaping (LeaderKey?) -> Void) {
        // This read scans the whole queue, and thousands of waiters can give up at once. As an optimization, they share
        // the read that's already in progress.
        let read = SharedRead(queue: queue, user: user)
        server.handlers.ownerReads[read, default: []].append(done)
        guard server.handlers.ownerReads[read]?.count == 1 else { return }

        cleanUp(with: KeyRange(queue: queue).oldest) { [server] response in
            let owner = response?.kvs.first.map { LeaderKey($0, in: queue) }
            for done in server.handlers.ownerReads.removeValue(forKey: read) ?? [] { done(owner) }
        }
    }

    /// Runs one step of a cleanup, which a graceful shutdown waits for. `done` receives nil if the step fails.
    private func cleanUp<Request: UnaryRequest>(with request: Request, then done: @escaping (Request.Response?) -> Void)
    {
        server.handlers.cleanupSteps += 1
        attempt(request) { [server] result in
            done(try? result.get())
            server.handlers.cleanupSteps -= 1
        }
    }
}
