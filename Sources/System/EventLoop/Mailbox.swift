// Mailbox.swift: sending messages from other threads to an event loop.
//
// For example, a storage thread reports that a sync is complete, or one loop passes a connection to another. Waking a
// loop costs a system call and a turn, so a thousand messages must not cause a thousand wakeups. Senders add messages
// to one list while the loop processes another:
//
//     threads:  post  post  post             loop:
//                 |     |     |
//                 v     v     v
//              +-----------------+   swap    +-----------------+
//              |  new messages   | <-------> | being processed |
//              +-----------------+           +-----------------+
//                only the first message in an empty list wakes the loop
//
// RULES    EventLoop-M1  The messages of a thread arrive in the order in which they were sent, each exactly once.
//          EventLoop-M2  Sending a batch takes one lock and causes at most one wakeup.
//          EventLoop-M3  After `close`, messages are ignored, so that a thread that finishes late does not crash a
//              program that is ending.
//          EventLoop-M4  The last reference to a mailbox may be released on any thread. That thread only wakes the
//              loop, which then closes the mailbox and releases `receive`, because handles may be closed only on the
//              loop's thread (EventLoop-L1).
//
// SHOWN BY  MailboxTests
// READ NEXT  Offload.swift

internal import CUV
internal import Files
internal import Synchronization

/// A queue of messages from any thread to one loop.
///
/// When the last reference is released, on any thread, the loop closes the mailbox (EventLoop-M4).
package final class Mailbox<Message: Sendable>: Sendable {
    private let state: MailboxState<Message>

    /// `receive` is called on the loop with all messages that have arrived since its last call.
    package init(on loop: EventLoop, receive: @escaping ([Message]) -> Void) {
        state = MailboxState(on: loop, receive: receive)
    }

    deinit { state.abandon() }

    /// Sends a message. May be called on any thread.
    package func post(_ message: Message) { state.post(message) }

    /// Sends several messages. May be called on any thread.
    package func post(contentsOf batch: [Message]) { state.post(contentsOf: batch) }

    /// Ignores further messages and frees the resources. Call it on the loop's thread.
    package func close() { state.closeHandle() }
}

/// The part of a mailbox that does not depend on the type of its messages. libuv's callbacks cannot be generic, so they
/// use this class.
private class WakeupReceiver: HandleOwner {
    /// Called on the loop's thread after one or more wakeups.
    func deliver() {}
    func closeHandle() {}
}

/// The state of a mailbox. The handle retains it until it is closed.
///
/// A sender wakes the loop by writing to an eventfd (on macOS, a pipe) after releasing the lock. The loop often starts
/// running immediately, and would otherwise go back to sleep until the lock is free. libuv's own wakeup has that
/// problem: up to version 1.44, the woken loop spins until the sender returns from its system call.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): the Mutex protects everything that threads share. `wakeup` stays open
/// as long as this object exists, so a late sender never writes to another file (EventLoop-M3). `handle` and `receive`
/// are used only on the loop's thread.
@safe
private final class MailboxState<Message: Sendable>: WakeupReceiver, @unchecked Sendable {
    private struct Shared: Sendable {
        var messages: [Message] = []
        var isOpen = true
        /// Set when the last reference to the `Mailbox` is released.
        var isAbandoned = false
    }

    private let shared = Mutex(Shared())
    private let wakeup = WakeupDescriptor()
    private let handle: UnsafeMutableRawPointer
    private var receive: (([Message]) -> Void)?
    /// The list that the loop processes, kept between deliveries to reuse its storage.
    private var batch: [Message] = []

    init(on loop: EventLoop, receive: @escaping ([Message]) -> Void) {
        // SAFETY: the memory has the size of the handle that is initialized in it. `closeHandle` frees it.
        unsafe handle = allocateHandle(MemoryLayout<uv_poll_t>.size)
        self.receive = receive
        super.init()
        let poll = unsafe handle.assumingMemoryBound(to: uv_poll_t.self)
        let status = wakeup.reader < 0 ? UV_EMFILE.rawValue : unsafe uv_poll_init(loop.uv, poll, wakeup.reader)
        precondition(status == 0, "could not create a descriptor for wakeups: \(SystemError.text(status))")
        // SAFETY: the callback finds this object through the handle, which retains it until the handle is closed
        // (EventLoop-L4).
        unsafe retainOwner(self, in: handle)
        unsafe uv_poll_start(poll, Int32(UV_READABLE.rawValue)) { handle, _, _ in
            unsafe Unmanaged<WakeupReceiver>.fromOpaque(handle!.pointee.data).takeUnretainedValue().deliver()
        }
    }

    func post(_ message: Message) { post { $0.append(message) } }

    func post(contentsOf batch: [Message]) { post { $0 += batch } }

    /// Calls `add` on the queue under the lock. Only wakes the loop if the queue was empty, since otherwise a wakeup is
    /// already on its way (EventLoop-M2).
    private func post(_ add: (inout [Message]) -> Void) {
        let isFirst = shared.withLock { shared in
            guard shared.isOpen else { return false }
            let wasEmpty = shared.messages.isEmpty
            add(&shared.messages)
            return wasEmpty && !shared.messages.isEmpty
        }
        if isFirst { wakeup.signal() }
    }

    override func deliver() {
        // Consume the wakeup before taking the list. In the other order, the one for a newer message could be lost.
        wakeup.acknowledge()
        var batch: [Message] = []
        swap(&batch, &self.batch)

        // Swap our empty list for the senders' list, so we can process the messages without holding the lock.
        let isAbandoned = shared.withLock { shared in
            swap(&shared.messages, &batch)
            return shared.isAbandoned
        }
        if isAbandoned { return closeHandle() }
        if !batch.isEmpty { receive?(batch) }
        batch.removeAll(keepingCapacity: true)
        self.batch = batch
    }

    /// Called when the last reference to the mailbox is released (EventLoop-M4). This may be any thread, but only the
    /// loop's thread may close the handle, so wake the loop.
    func abandon() {
        shared.withLock { $0.isAbandoned = true }
        wakeup.signal()
    }

    override func closeHandle() {
        let wasOpen = shared.withLock { shared in
            defer { shared.isOpen = false }
            shared.messages = []
            return shared.isOpen
        }
        guard wasOpen else { return }
        receive = nil
        // SAFETY: called once because of `isOpen`, on the loop's thread (EventLoop-L1).
        unsafe closeAndRelease(handle)
    }
}
