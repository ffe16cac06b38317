// LockPromises.swift: checks what a successful Lock or Campaign call promises, against the history of the store.
//
//     committed entries    ... 40 | 41  42  43 | 44  45  46 ...
//                            sent ^      |     ^ received    ^ the client asks to release the lock
//                                        |
//                                        +-- the key was the oldest here, and only a client or its lease may end it
//
// The first promise is that, after one of the entries 40 to 43, the client's key existed and was the oldest in its
// queue. The second is that the members leave the key alone from then on. A key only gets to be the oldest when all
// earlier ones are gone, so together they mean that a lock never has two owners.
//
// READ NEXT  StatusChecks.swift

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Simulator

final class LockPromises {
    /// The keys of the clients that were told that they own a lock, until those keys are deleted.
    private var ownedKeys: Set<ByteSlice> = []
    /// The keys that clients have asked to unlock or resign. A client uses each of its leases for one turn only.
    private var releasedKeys: Set<ByteSlice> = []

    /// Call this before a request is sent, and the returned function with its response.
    func checker<Request: UnaryRequest>(of request: Request, in history: History) -> (Request.Response) -> Void {
        let sent = history.steps.count - 1
        if let unlock = request as? UnlockRequest { releasedKeys.insert(unlock.key) }
        if let leader = (request as? ResignRequest)?.leader { releasedKeys.insert(leader.key) }
        return { [self] response in
            if let request = request as? LockRequest, let response = response as? LockResponse {
                checkGrant(of: response.key, createdAt: nil, in: request.name, since: sent, history)
            }
            if let leader = (response as? CampaignResponse)?.leader {
                checkGrant(of: leader.key, createdAt: leader.rev, in: leader.name, since: sent, history)
            }
        }
    }

    /// Checks a successful call that was sent when `sent` was the last committed index. Only a campaign reports the
    /// key's create revision.
    private func checkGrant(
        of key: ByteSlice, createdAt revision: Revision?, in name: ByteSlice, since sent: Int, _ history: History
    ) {
        let granted = history.steps[sent...].lastIndex { step in
            guard let oldest = step.oldestKey(in: name), oldest.key == key else { return false }
            return revision == nil || revision == oldest.createRevision
        }
        guard let granted else {
            fail(.locksHaveOneOwner, "\(key) got the lock, but was never first in entries \(sent) and later")
        }

        // The key may have been deleted while the response was on its way.
        ownedKeys.insert(key)
        for index in history.steps.indices.dropFirst(granted + 1) { checkDeletions(at: index, history) }
    }

    /// Checks that the entry at `index` doesn't take a key away from its owner.
    func checkDeletions(at index: Int, _ history: History) {
        let step = history.steps[index]
        for event in step.written?.events ?? [] where event.type == .delete {
            guard let key = event.kv?.key, ownedKeys.remove(key) != nil, let command = step.command else { continue }
            if case .leaseRevoke = command { continue }
            if releasedKeys.contains(key) || history.requested.contains(command) { continue }
            fail(.locksHaveOneOwner, "\(key) owns the lock, but a member deletes it in entry \(index)")
        }
    }
}

extension History.Step {
    /// The key at the front of a queue after this entry.
    fileprivate func oldestKey(in name: ByteSlice) -> KeyValue? {
        let prefix = ByteSlice(name.array + "/".utf8)
        let queue = model.keys.newest.keyValues.values.filter { $0.key.view.starts(with: prefix.view) }
        return queue.min { $0.createRevision < $1.createRevision }
    }
}
