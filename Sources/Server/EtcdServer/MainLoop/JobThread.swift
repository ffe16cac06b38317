// JobThread.swift: runs the member's expensive work on another thread.
//
// Some writes, such as deleting a million keys, would block the event loop long enough for a leader to miss its
// heartbeats. For those, the member hands us a `Job` (Member/Writes/Job.swift) containing its serving half, the part
// that owns the data. We run the job in the background while Raft carries on, and then give it back.
//
// Jobs get a dedicated thread. In the event loop's thread pool, a job could be stuck behind a thousand password checks,
// and so would every request that needs the data.
//
// READ NEXT  BackgroundReleaser.swift

internal import EventLoop
internal import Files
internal import Member
internal import Synchronization

/// The background thread that runs the member's jobs, one at a time.
final class JobThread {
    /// Passes a job to the thread. One slot is enough, because the member has only one serving half to hand over.
    private final class JobSlot: Sendable {
        let job = Mutex<Handover<Job>?>(nil)
        /// Wakes the thread, which exits if it finds no job.
        let semaphore = BinarySemaphore()
    }

    private let slot = JobSlot()
    /// When the current job was submitted, for the slow request log.
    private var began: UInt64 = 0
    private var thread: WorkerThread?

    init(of server: EtcdServer) {
        // The member may only be used on the event loop, so a finished job returns there through a mailbox.
        let finished = Mailbox<Handover<Job>>(on: server.loop) { [unowned self, unowned server] jobs in
            for job in jobs.compactMap({ $0.take() }) {
                server.prepareForInput()
                server.latencyMonitor.report(job, since: began)
                server.member.takeBack(job, into: &server.output)
            }
        }
        thread = WorkerThread(named: "etcd-job", stackBytes: ThisProcess.largeStackBytes) { [slot] in
            while true {
                slot.semaphore.wait()
                guard let job = slot.job.withLock({ $0.take() })?.take() else { return }
                job.run()
                finished.post(Handover(job))
            }
        }
    }

    /// Starts a job and returns immediately. The previous job must have finished.
    func run(_ job: Job) {
        began = EventLoop.preciseNow
        let outbound = Handover(job)
        slot.job.withLock { $0 = outbound }
        slot.semaphore.signal()
    }

    /// Stops the thread and waits for it to exit. Don't call it while a job is running.
    func stop() {
        slot.semaphore.signal()
        thread.take()?.join()
    }
}
