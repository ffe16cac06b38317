// FailpointTriggers.swift: drives a member to a failpoint, where it's stopped or delayed.
//
// The ordinary clients rarely cause a long compaction or an unsynced watcher, so another client does that on purpose.
//
// READ NEXT  FinalChecks.swift

import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import Protobuf
import SimulatedKernel
import Simulator

extension Operator {
    /// Arms a failpoint on one member and tries to trigger it. Not reaching the failpoint isn't an error.
    func stop(at point: Failpoint) {
        waitForCluster()

        // Choose a member in the role that the failpoint needs. Nil means either role.
        let wantsLeader: Bool? =
            point.cause == .leaderWrite ? true : [.followerWrite, .snapshot].contains(point.cause) ? false : nil
        let server = pick(servers.filter { wantsLeader == nil || $0.isLeader == wantsLeader })
        let client = Client(run, of: [server])
        if [.compaction, .defragmentation].contains(point.cause) {
            client.writeMany(compacting: point.cause == .defragmentation)
        }

        // Match the failpoint's conditions in order. After the last one, delay or crash the member.
        var steps = point.steps[...]
        server.stepObserver = { [self] step in
            guard steps.first?(step, server) == true else { return }
            steps.removeFirst()
            guard steps.isEmpty else { return }
            kernel.log(point.name)
            run.count(point.name)
            if point.delays { kernel.sleep(pick([10, 200, 1_500]) * millisecond) } else { crash(server) }
        }

        // Generate the activity that leads there, and give the member four seconds to arrive.
        let trigger = run.startClient("cause") { [self] in cause(point.cause, at: server) }
        if point.cause == .snapshot { run.disturb { makeLag(server) } }
        if point.cause == .membershipChange { run.disturb { replace(pick(servers.filter { $0 !== server })) } }
        kernel.poll(upTo: 4 * second) { steps.isEmpty }
        server.stepObserver = nil
        kernel.kill(trigger)
        client.etcd.close()
    }

    /// Sends the requests that lead to a failpoint. Snapshots and membership changes are the caller's job.
    private func cause(_ cause: Failpoint.Cause, at server: Server) {
        let client = Client(run, of: [server])
        switch cause {
        case .write, .leaderWrite, .followerWrite: client.put("k/0")
        case .compaction: client.compact(leaving: 0)
        case .defragmentation: client.call(DefragmentRequest())
        case .watch: client.requestProgress()
        case .slowWatch: client.watchLargeEvents()
        case .snapshot, .membershipChange: break
        }
    }
}

extension Client {
    /// Creates enough history that compacting it takes several turns. Each transaction stays under the limit of 128
    /// operations.
    fileprivate func writeMany(compacting: Bool) {
        for _ in 0..<5 {
            let puts = (0..<125).map { RequestOp(request: .requestPut(PutRequest(key: ByteSlice(utf8: "many/\($0)")))) }
            call(TxnRequest(success: puts), within: second)
            call(DeleteRangeRequest(key: "many/", rangeEnd: "many0"), within: second)
        }
        if compacting { compact(leaving: 0) }
    }

    fileprivate func requestProgress() {
        let watcher = etcd.watch(WatchCreateRequest(key: "k/", rangeEnd: "k0")) { _ in }
        while true {
            watcher.requestProgress()
            pause(50 * millisecond)
        }
    }

    /// The watchers of one stream get more events than it may hold, so some of them fall behind.
    fileprivate func watchLargeEvents() {
        let request = WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "large")))
        let stream = OpenStream("/etcdserverpb.Watch/Watch", request, of: self)

        // Create 16 watchers in all. Then stop reading, and write about 2 MB of events against a 1 MiB window.
        for _ in 0..<15 { stream.call.send(request) }
        pause(second) { stream.messages >= 16 }
        stream.call.holdsMessages = true
        for _ in 0..<3 { call(PutRequest(key: "large", value: .dots(40_000))) }
        call(DeleteRangeRequest(key: "large"))
    }
}
