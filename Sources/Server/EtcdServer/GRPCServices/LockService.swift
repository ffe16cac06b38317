// LockService.swift: distributed locks for applications.
//
// Each client that wants a lock adds a key to a queue (RecipeCall.swift). Once its key reaches the front, it holds the
// lock for as long as that key exists. The key is attached to a lease, so a client that crashes can't hold it forever.
//
// This also means a client can lose the lock without noticing, for example if it's paused until its lease expires. To
// be safe, it has to make each write in a transaction that checks its key's create revision, which is known as fencing.
//
// READ NEXT  ElectionService.swift

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Protobuf

extension RecipeCall {
    /// Waits until the client has acquired the lock, and replies with the key that it needs to unlock it.
    func lock(_ message: ByteView) throws(WireError) {
        let request = try LockRequest(decoding: message)
        enqueue(request.name, request.lease, ByteSlice()) { [self] clientKey, _, _ in
            waitUntilFirst(clientKey, orFailWith: "mutex: session is expired") { [self] header in
                reply(LockResponse(header: header, key: clientKey.key))
            }
        }
    }

    /// Releases the lock by deleting the holder's key, which wakes the next client in the queue.
    func unlock(_ message: ByteView) throws(WireError) {
        perform(DeleteRangeRequest(key: try UnlockRequest(decoding: message).key)) { [self] in
            reply(UnlockResponse(header: $0.header))
        }
    }
}
