// LoadGenerator.swift: the `load` command, whose steady traffic shows how a failure affects clients.
//
// Every 10 milliseconds we send a write and a read, without waiting for earlier responses. A gap between two
// acknowledged writes then measures the cluster's downtime, for example while it elects a new leader:
//
//     write   1   2   3   4   5   6   7   8   9  10  11  12
//     reply   ok  ok  ok  ok  -   -   -   -   -   ok  ok  ok
//                         |<---- downtime ----->|
//
// To detect lost writes, each write creates a different key. At the end we read all the keys back, and every
// acknowledged write must be among them. An unacknowledged write may or may not be there, and either is correct.
//
// The generator has its own thread and client, so it keeps running while you type commands.
//
// READ NEXT  DataCommands.swift

import Bytes
import Commands
import EtcdAPI
import EtcdCaller
import EventLoop
import Files
import Identifiers
import Synchronization

/// Sends requests in the background from its creation until `stop` is called.
final class LoadGenerator: Sendable {
    private static let requestInterval: Nanoseconds = .milliseconds(10)
    private static let requestTimeout: Nanoseconds = .seconds(2)

    private let shared: SharedState
    private let thread: WorkerThread

    /// The state that both the generator's thread and its owner use.
    private final class SharedState: Sendable {
        let report = Mutex(LoadReport())
        let isStopping = Atomic(false)
    }

    init(on settings: ClientSettings) {
        let shared = SharedState()
        self.shared = shared
        thread = WorkerThread(named: "load") { Self.run(settings, shared) }
    }

    var report: LoadReport { shared.report.withLock { $0 } }

    /// Waits for the requests in flight, checks for lost writes and returns the final report. Call it only once.
    func stop() -> LoadReport {
        shared.isStopping.store(true, ordering: .releasing)
        thread.join()
        return report
    }

    /// The body of the generator's thread.
    private static func run(_ settings: ClientSettings, _ shared: SharedState) {
        var settings = settings
        settings.requestTimeout = requestTimeout
        guard let client = try? EtcdCaller(settings) else { return }
        defer { client.close() }

        let workload = Workload(client: client, shared: shared)
        workload.deleteOldKeys()
        let timer = Timer(on: client.loop) {
            if !shared.isStopping.load(ordering: .acquiring) {
                workload.sendWriteAndRead()
            } else if workload.requestsInFlight == 0 {
                client.loop.stop()
            }
        }
        timer.start(after: 0, repeating: requestInterval)
        client.loop.run()
        timer.stop()
        workload.countLostWrites()
    }

    /// Sends the requests and records their outcomes. Only the generator's thread uses it.
    private final class Workload {
        // The range of keys that start with "load/". In ASCII, "0" comes right after "/".
        private let rangeStart: ByteSlice = "load/"
        private let rangeEnd: ByteSlice = "load0"

        private let client: EtcdCaller
        private let shared: SharedState
        private var acknowledgedKeys: Set<ByteSlice> = []
        private var lastKeyNumber = 0
        private(set) var requestsInFlight = 0

        init(client: EtcdCaller, shared: SharedState) {
            self.client = client
            self.shared = shared
        }

        /// Deletes the keys from an earlier run, which could hide a lost write.
        func deleteOldKeys() {
            _ = try? client.call(DeleteRangeRequest(key: rangeStart, rangeEnd: rangeEnd))
        }

        func sendWriteAndRead() {
            lastKeyNumber += 1
            let key = ByteSlice(utf8: "load/\(lastKeyNumber)")

            // The client picks members round-robin. With a fixed order and an even number of members, half of them
            // would never get a write.
            if Bool.random() {
                read(key)
                write(key)
            } else {
                write(key)
                read(key)
            }
        }

        private func read(_ key: ByteSlice) {
            requestsInFlight += 1
            client.call(RangeRequest(key: key)) { [self] result in
                requestsInFlight -= 1
                switch result {
                case .success: shared.report.withLock { $0.reads += 1 }
                case .failure: shared.report.withLock { $0.errors += 1 }
                }
            }
        }

        private func write(_ key: ByteSlice) {
            requestsInFlight += 1
            client.call(PutRequest(key: key, value: "x")) { [self] result in
                requestsInFlight -= 1
                switch result {
                case .success:
                    shared.report.withLock { $0.recordWrite(at: EventLoop.preciseNow) }
                    acknowledgedKeys.insert(key)
                case .failure:
                    shared.report.withLock { $0.errors += 1 }
                }
            }
        }

        /// Reports how many acknowledged keys are missing from the cluster, provided that it can still serve a read.
        func countLostWrites() {
            let request = RangeRequest(key: rangeStart, rangeEnd: rangeEnd, keysOnly: true)
            guard let response = try? client.call(request) else { return }
            let lostKeys = acknowledgedKeys.subtracting(response.kvs.map(\.key))
            shared.report.withLock { $0.lostWrites = lostKeys.count }
        }
    }
}

extension Session {
    private static let firstWriteTimeout: Nanoseconds = .seconds(2)

    /// Runs `load`, `load SECONDS` or `load stop`. Only a plain `load` at a prompt continues in the background.
    func load(_ words: [String]) throws(PlaygroundError) {
        if words.first == "stop" { return try stopLoad() }

        let generator = try background.load.withLock { [cluster] running throws(PlaygroundError) in
            guard running == nil else { throw PlaygroundError("a load is already running; stop it with `load stop`") }
            let generator = LoadGenerator(on: cluster.clientSettings)
            running = generator
            return generator
        }

        // Let the traffic get going before the next command has a chance to break something.
        _ = wait(upTo: Self.firstWriteTimeout) { generator.report.writes > 0 }
        if words.isEmpty, isInteractive {
            return printLine("100 writes and 100 reads per second. `load stop` stops them and shows the result.")
        }

        let seconds = words.first.flatMap { Int($0) }
        printProgress(of: generator, forSeconds: seconds ?? .max)
        if self.load === generator { try stopLoad() }
    }

    private func stopLoad() throws(PlaygroundError) {
        guard let generator = background.load.withLock({ $0.take() }) else {
            throw PlaygroundError("no load is running")
        }
        printLine(generator.stop().summary)
    }

    /// Prints each second's throughput until the time is up, the user presses Ctrl-C or another prompt stops the load.
    private func printProgress(of generator: LoadGenerator, forSeconds seconds: Int) {
        var previous = generator.report
        for second in 1...seconds {
            let wasStopped = wait(upTo: .seconds(1)) { self.load !== generator }
            if wasStopped || Keyboard.isInterrupted { return }

            let current = generator.report
            let writes = current.writes - previous.writes
            let reads = current.reads - previous.reads
            let errors = current.errors - previous.errors
            printLine("second \(second): \(writes) writes, \(reads) reads, \(errors) failed")
            previous = current
        }
    }
}
