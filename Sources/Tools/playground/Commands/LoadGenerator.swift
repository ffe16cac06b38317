// LoadGenerator.swift: steady writes and reads, to see what a failure means for clients.
//
// Every 10 milliseconds, a write and a read are sent, whether or not the earlier ones have been answered. The time
// between two confirmed writes then shows how long the cluster could not accept any: while it elects a new leader,
// nothing is confirmed, and the first confirmation after that ends the pause.
//
//     write   1   2   3   4   5   6   7   8   9  10  11  12
//     reply   ok  ok  ok  ok  -   -   -   -   -   ok  ok  ok
//                         |<---- the pause ---->|
//
// TO DETECT LOST WRITES, each write creates a key of its own. At the end, all keys are read, and every confirmed write
// must be among them. An unconfirmed write may be there or not: the client cannot know what became of it.
//
// The load has a thread and a client of its own, so it continues while you type commands.
//
// READ NEXT  DataCommands.swift

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import Files
import Identifiers
import Prompts
import Synchronization

final class LoadGenerator: Sendable {
    private static let interval: UInt64 = 10_000_000
    private let shared: Shared
    private let thread: WorkerThread

    private final class Shared: Sendable {
        let report = Mutex(LoadReport())
        let isStopping = Atomic(false)
    }

    init(on settings: ClientSettings) {
        let shared = Shared()
        self.shared = shared
        thread = WorkerThread(named: "load") { Self.run(settings, shared) }
    }

    var report: LoadReport { shared.report.withLock { $0 } }

    /// Ends the load and checks the keys. Call it once.
    func stop() -> LoadReport {
        shared.isStopping.store(true, ordering: .releasing)
        thread.join()
        return report
    }

    private static func run(_ settings: ClientSettings, _ shared: Shared) {
        var settings = settings
        settings.requestTimeout = 2_000_000_000
        guard let client = try? EtcdCaller(settings) else { return }
        defer { client.close() }
        let all = DeleteRangeRequest(key: "load/", rangeEnd: "load0")
        _ = try? client.call(all)
        var confirmed: Set<ByteSlice> = []
        var number = 0
        var open = 0
        let timer = Timer(on: client.loop) {
            if shared.isStopping.load(ordering: .acquiring) {
                if open == 0 { client.loop.stop() }
                return
            }
            number += 1
            open += 2
            let key = ByteSlice(utf8: "load/\(number)")
            let read = {
                client.call(RangeRequest(key: key)) { result in
                    open -= 1
                    shared.report.withLock { report in
                        if case .success = result { report.reads += 1 } else { report.errors += 1 }
                    }
                }
            }
            // The client uses the members in turn. With a fixed order and two or four of them, some would get no
            // writes.
            let isReadFirst = Bool.random()
            if isReadFirst { read() }
            client.call(PutRequest(key: key, value: "x")) { result in
                open -= 1
                shared.report.withLock { report in
                    guard case .success = result else { return report.errors += 1 }
                    report.recordWrite(at: EventLoop.preciseNow)
                    confirmed.insert(key)
                }
            }
            if !isReadFirst { read() }
        }
        timer.start(after: 0, repeating: interval)
        client.loop.run()
        timer.stop()
        let request = RangeRequest(key: "load/", rangeEnd: "load0", keysOnly: true)
        guard let reply = try? client.call(request) else { return }
        let missing = confirmed.subtracting(reply.kvs.map(\.key)).count
        shared.report.withLock { $0.lostWrites = missing }
    }
}

extension Session {
    /// `load` and `load stop`, or `load 10` for ten seconds.
    func load(_ words: [String]) throws(PlaygroundError) {
        if words.first == "stop" {
            guard let load = background.load.withLock({ $0.take() }) else {
                throw PlaygroundError("no load is running")
            }
            return printLine(load.stop().summary)
        }
        let load = try background.load.withLock { [cluster] running throws(PlaygroundError) in
            guard running == nil else { throw PlaygroundError("a load is already running; stop it with `load stop`") }
            running = LoadGenerator(on: cluster.clientSettings)
            return running!
        }
        _ = wait(upTo: 2_000_000_000) { load.report.writes > 0 }
        if words.isEmpty, isInteractive {
            return printLine("100 writes and 100 reads per second. `load stop` stops them and shows the result.")
        }
        report(load, upTo: words.first.flatMap { Int($0) } ?? .max)
        if self.load === load { try self.load(["stop"]) }
    }

    /// Prints a line per second, until the time is over, Ctrl-C is pressed or another prompt stops the load.
    private func report(_ load: LoadGenerator, upTo seconds: Int) {
        var before = load.report
        for second in 1...seconds {
            if wait(upTo: 1_000_000_000, until: { self.load !== load }) || Keyboard.isInterrupted { return }
            let now = load.report
            printLine(
                "second \(second): \(now.writes - before.writes) writes, \(now.reads - before.reads) reads, "
                    + "\(now.errors - before.errors) failed")
            before = now
        }
    }
}
