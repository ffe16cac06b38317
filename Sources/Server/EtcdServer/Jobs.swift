// Jobs.swift: runs the member's expensive work on another thread.
//
// The member hands over its serving half as a `Job` (Member/Writes/Job.swift), at most one at a time. Each job gets a
// new thread. In the event loop's pool it could have to wait for a thousand passwords, and so would all requests for
// data.
//
// READ NEXT  Disposal.swift

internal import EventLoop
internal import Files
internal import Member

final class Jobs {
    private unowned let server: EtcdServer
    private var began: UInt64 = 0
    /// Created at the start, because it needs a descriptor. By the first job, clients may have used all of them.
    private var finished: Mailbox<Handover<Job>>!

    init(of server: EtcdServer) {
        self.server = server
        finished = Mailbox(on: server.loop) { [unowned self] jobs in
            for job in jobs.compactMap({ $0.take() }) {
                self.server.enter()
                self.server.slowRequests.report(job, since: began)
                self.server.member.takeBack(job, into: &self.server.output)
            }
        }
    }

    func run(_ job: Job) {
        began = EventLoop.preciseNow
        let (outbound, finished) = (Handover(job), finished!)
        _ = WorkerThread(named: "etcd-job") {
            guard let job = outbound.take() else { return }
            job.run()
            finished.post(Handover(job))
        }
    }
}
