// Errands.swift: runs the member's expensive work on another thread.
//
// The member hands over its serving half as an `Errand` (Member/Errand.swift), at most one at a time. Each errand gets a
// new thread. In the event loop's pool it could wait after a thousand passwords, and all requests for data with it.
//
// READ NEXT  SlowRequests.swift

internal import EventLoop
internal import Files
internal import Member

final class Errands {
    private unowned let server: EtcdServer
    private var began: UInt64 = 0
    /// Created for the first errand. Most servers never have one.
    private lazy var finished = Mailbox<Handover<Errand>>(on: server.loop) { [unowned self] errands in
        for errand in errands.compactMap({ $0.take() }) {
            server.enter()
            server.slowRequests.report(errand, since: began)
            server.member.takeBack(errand, into: &server.output)
        }
    }

    init(of server: EtcdServer) { self.server = server }

    func run(_ errand: Errand) {
        began = EventLoop.preciseNow
        let (outbound, finished) = (Handover(errand), finished)
        _ = WorkerThread(named: "etcd-errand") {
            guard let errand = outbound.take() else { return }
            errand.run()
            finished.post(Handover(errand))
        }
    }
}
