// LockWatch.swift: detects, on the client's thread, that a held lock's key has been deleted.
//
//     watch the key ---- deleted ----> the lock is lost
//       ^       |                            ^
//       |       | compacted                  | missing, or created again
//       |       v                            |
//       +-- read the key --------------------+
//
// A compaction may hide the deletion from the watch, so a read has to show whether the key is still the same.
//
// READ NEXT  Administration.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import Identifiers

/// Calls `onLoss` if a lock's key is deleted, or if a permanent error stops us from watching it.
final class LockWatch {
    private static let deleted = EtcdError(.leaseLost, "the client's key was deleted while it held the lock")
    private static let retryDelayNanoseconds: UInt64 = 100_000_000

    private let lock: EtcdClient.Lock
    private let caller: EtcdCaller
    private let onLoss: (EtcdError) -> Void
    /// Cancels the watch, the read or the pause that is in progress.
    private var cancelStep: () -> Void = {}

    init(_ lock: EtcdClient.Lock, of caller: EtcdCaller, onLoss: @escaping (EtcdError) -> Void) {
        self.lock = lock
        self.caller = caller
        self.onLoss = onLoss
    }

    /// Stops watching. Call this even after a loss, to break the retain cycle with the step in progress.
    func cancel() {
        cancelStep()
        cancelStep = {}
    }

    /// Starts watching the key. The client must have held the lock at this revision.
    func watch(after revision: Int64) {
        let request = WatchCreateRequest(
            key: ByteSlice(lock.key), startRevision: Revision(rawValue: revision).next, progressNotify: true)
        let watcher = caller.watch(request) { [self] result in
            switch result.mapError({ EtcdError($0) }) {
            case .success(let response):
                if response.events.contains(where: { $0.type == .delete }) { onLoss(Self.deleted) }
            case .failure(let error) where error.kind == .compacted: read()
            case .failure(let error): onLoss(error)
            }
        }
        cancelStep = watcher.cancel
    }

    /// Checks the key after a compaction. If its create revision is unchanged, it was never deleted and we resume
    /// watching.
    private func read() {
        let request = RangeRequest(key: ByteSlice(lock.key))
        let call = UnaryCall(request, of: caller, timeout: caller.settings.requestTimeout) { [self] result in
            switch result.mapError({ EtcdError($0) }) {
            case .success(let reply):
                guard reply.kvs.first?.createRevision.rawValue == lock.revision else { return onLoss(Self.deleted) }
                watch(after: reply.header.revision)
            case .failure(let error) where error.kind == .unavailable: readAfterPause()
            case .failure(let error): onLoss(error)
            }
        }
        cancelStep = call.cancel
        call.start()
    }

    private func readAfterPause() {
        let pause = Deadline { [self] in read() }
        caller.loop.deadlines.arm(pause, after: Self.retryDelayNanoseconds)
        cancelStep = { [caller] in caller.loop.deadlines.cancel(pause) }
    }
}
