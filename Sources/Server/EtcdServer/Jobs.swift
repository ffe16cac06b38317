// Jobs.swift: runs the member's expensive work on another thread.
//
// The member hands over its serving half as a `Job` (Member/Writes/Job.swift), at most one at a time. Jobs have a thread
// of their own. In the event loop's pool, one could have to wait for a thousand passwords, and so would all requests for
// data.
//
// READ NEXT  Disposal.swift

internal import EventLoop
internal import Files
internal import Member
internal import Synchronization

final class Jobs {
    private final class Next: Sendable {
        let job = Mutex<Handover<Job>?>(nil)
        /// A signal without a job ends the thread.
        let semaphore = BinarySemaphore()
    }

    private let next = Next()
    private var began: UInt64 = 0
    private var thread: WorkerThread?

    init(of server: EtcdServer) {
        let finished = Mailbox<Handover<Job>>(on: server.loop) { [unowned self, unowned server] jobs in
            for job in jobs.compactMap({ $0.take() }) {
                server.enter()
                server.slowRequests.report(job, since: began)
                server.member.takeBack(job, into: &server.output)
            }
        }
        thread = WorkerThread(named: "etcd-job") { [next] in
            while true {
                next.semaphore.wait()
                guard let job = next.job.withLock({ $0.take() })?.take() else { return }
                job.run()
                finished.post(Handover(job))
            }
        }
    }

    func run(_ job: Job) {
        began = EventLoop.preciseNow
        let outbound = Handover(job)
        next.job.withLock { $0 = outbound }
        next.semaphore.signal()
    }

    /// Call this while no job is in progress.
    func stop() {
        next.semaphore.signal()
        thread.take()?.join()
    }
}
