// CheckCommands.swift: measures whether the cluster is fast enough, and how much memory its data needs.
//
// `check perf` writes at a steady rate, as real clients do, instead of as fast as possible. A write starts when it is
// due, even if earlier ones are late. (Only the number of requests in progress is limited.) Otherwise, a cluster that
// stops for a second would get fewer writes and look better than it is:
//
//     due       |  |  |  |  |  |  |  |  |  |       150 per second
//     written   |  |  |              |||||||       the slowest took 0.6 s: FAIL
//
// READ NEXT  UserCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers

let checkCommands = Command(
    group: "check", "commands for checking properties of the etcd cluster",
    [
        Command(
            "perf", "Check the performance of the etcd cluster",
            flags: checkFlags("/etcdctl-check-perf/") + [
                Flag("duration", .duration, initial: "60s", "how long to write")
            ],
            formats: OutputFormat.etcdFormats, example: "etcdctl check perf --load=s", run: checkPerformance),
        Command(
            "datascale", "Check the memory usage of holding data for different workloads on a given server endpoint.",
            flags: checkFlags("/etcdctl-check-datascale/"), formats: OutputFormat.etcdFormats,
            example: "etcdctl check datascale --load=s", run: checkMemory),
    ])

private let nanosecondsPerSecond = 1e9
private let cleanupTimeoutNanoseconds: UInt64 = 60_000_000_000

/// The flags that both checks share. `prefix` is the default for --prefix.
private func checkFlags(_ prefix: String) -> [Flag] {
    [
        Flag("load", .text, initial: "s", "the workload: s(small), m(medium), l(large), xl(xLarge)"),
        Flag("prefix", .text, initial: prefix, "the prefix of the keys that the check writes and then deletes"),
        Flag("auto-compact", "compact the storage after the test"),
        Flag("auto-defrag", "defragment the storage after the test"),
    ]
}

/// Returns the workload that --load selects, by its short or long name.
private func selectWorkload<Load>(_ loads: [String: Load], _ invocation: Invocation) throws(CommandFailure) -> Load {
    let shortNames = ["small": "s", "medium": "m", "large": "l", "xlarge": "xl"]
    let name = invocation["load"].lowercased()
    guard let load = loads[shortNames[name] ?? name] else {
        throw CommandFailure("unknown load option \(invocation["load"])", .unsupported)
    }
    return load
}

/// A load generator that sends concurrent puts and records their latencies.
private final class WriteLoad {
    /// How long to wait before checking whether more writes are due.
    private static let pollNanoseconds: UInt64 = 5_000_000
    /// 2^64 divided by the golden ratio. Multiplying by it scatters consecutive numbers (Fibonacci hashing).
    private static let hashMultiplier: UInt64 = 0x9E37_79B9_7F4A_7C15
    /// The length that each key is padded to, not counting the prefix.
    private static let keySuffixBytes = 256
    private static let writesPerProgressUpdate = 100

    private let client: EtcdCaller
    private let prefix: ByteSlice
    private let valueBytes: Int
    /// The maximum number of requests in flight.
    private let clients: Int
    /// The number of writes sent so far, including the ones still in flight.
    private var started = 0
    private var inFlight = 0
    /// The latency of each successful write, in seconds.
    private(set) var latencies: [Double] = []
    /// How often each error message occurred.
    private(set) var errors: [String: Int] = [:]

    init(_ connection: Connection, valueBytes: Int, clients: Int) {
        client = connection.client
        prefix = ShellWords.bytes(connection.invocation["prefix"])
        self.valueBytes = valueBytes
        self.clients = clients
    }

    /// Writes `total` keys, on average at most `rate` per second. Without a rate, as fast as possible.
    func run(total: Int, rate: Int?) {
        let startTime = client.loop.now
        let timer = Deadline()
        _ = client.wait { (done: @escaping (Bool) -> Void) in
            // Starts the writes that should have been sent by now, up to the concurrency limit. It runs again whenever
            // a write completes, and on a timer if we're waiting for the next one to become due.
            func startDueWrites() {
                let elapsed = Double(client.loop.now - startTime) / nanosecondsPerSecond
                let due = min(total, rate.map { Int(elapsed * Double($0)) + 1 } ?? total)
                while started < due, inFlight < clients {
                    write { [self] in
                        if started == total, inFlight == 0 { done(true) } else { startDueWrites() }
                    }
                }
                if started < total, started >= due { client.loop.deadlines.arm(timer, after: Self.pollNanoseconds) }
            }
            timer.action = startDueWrites
            startDueWrites()
        }
        client.loop.deadlines.cancel(timer)

        // Erase the progress counter from the terminal.
        if StandardStream.error.isTerminal { StandardStream.error.write("\r\u{1B}[K") }
    }

    /// Sends one put, records its latency or error, and then calls `ended`.
    private func write(_ ended: @escaping () -> Void) {
        started += 1
        inFlight += 1
        // The keys are spread over the whole range, as those of real clients are.
        let number = UInt64(started) &* Self.hashMultiplier
        let text = ByteSlice(utf8: String(number, radix: 16))
        var key = ByteBuffer()
        key.append(prefix)
        key.append(text)
        key.append(zeros: max(0, Self.keySuffixBytes - text.count))
        let startTime = EventLoop.preciseNow
        client.call(PutRequest(key: key.slice(), value: ByteSlice([UInt8](repeating: 0, count: valueBytes)))) {
            [self] result in
            inFlight -= 1
            switch result {
            case .success: latencies.append(Double(EventLoop.preciseNow - startTime) / nanosecondsPerSecond)
            case .failure(let status): errors[status.text, default: 0] += 1
            }
            if StandardStream.error.isTerminal, latencies.count % Self.writesPerProgressUpdate == 0 {
                StandardStream.error.write("\r\(latencies.count) writes ")
            }
            ended()
        }
    }
}

// MARK: - perf

/// The limits on throughput, worst latency and its standard deviation that a cluster must meet to pass.
private enum PassCriteria {
    static let minRateFraction = 0.9
    static let maxLatencySeconds = 0.5
    static let maxDeviationSeconds = 0.1
}

/// Runs `check perf`: writes 1 KiB values at the workload's rate (per second), and grades the result by `PassCriteria`.
private func checkPerformance(_ invocation: Invocation) throws(CommandFailure) {
    let (rate, clients) = try selectWorkload(
        [
            "s": (rate: 150, clients: 50),
            "m": (rate: 1000, clients: 200),
            "l": (rate: 8000, clients: 500),
            "xl": (rate: 15000, clients: 1000),
        ], invocation)
    let connection = try Connection(invocation)
    try requireNoKeys(connection)
    let duration = Double(invocation.duration("duration")) / nanosecondsPerSecond
    let writes = WriteLoad(connection, valueBytes: 1024, clients: clients)
    let startTime = EventLoop.preciseNow
    writes.run(total: max(1, Int(duration * Double(rate))), rate: rate)
    let elapsed = Double(EventLoop.preciseNow - startTime) / nanosecondsPerSecond

    // Summarize the successful writes and compare them with the limits.
    let count = Double(max(1, writes.latencies.count))
    let mean = writes.latencies.reduce(0, +) / count
    let deviation = (writes.latencies.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / count).squareRoot()
    let throughput = Int(count / elapsed + 0.5)
    let slowest = writes.latencies.max() ?? 0
    let isFast = Double(throughput) > PassCriteria.minRateFraction * Double(rate)
    let isResponsive = slowest <= PassCriteria.maxLatencySeconds
    let isSteady = deviation <= PassCriteria.maxDeviationSeconds
    let passed = writes.errors.isEmpty && isFast && isResponsive && isSteady
    try cleanUp(connection) { output in
        if !writes.errors.isEmpty { output.line("FAIL: too many errors") }
        for (error, count) in writes.errors.sorted(by: { $0.key < $1.key }) {
            output.line("FAIL: ERROR(\(error)) -> \(count)")
        }
        output.line(
            isFast ? "PASS: Throughput is \(throughput) writes/s" : "FAIL: Throughput too low: \(throughput) writes/s")
        output.line(
            (isResponsive ? "PASS: Slowest request took " : "Slowest request took too long: ") + sixDecimals(slowest)
                + "s")
        output.line((isSteady ? "PASS: Stddev is " : "Stddev too high: ") + sixDecimals(deviation) + "s")
        output.line(passed ? "PASS" : "FAIL")
    }
    if !passed { throw CommandFailure(exitCode: 1) }
}

/// Formats a non-negative number with six decimal places.
private func sixDecimals(_ number: Double) -> String {
    let millionths = Int(number * 1e6 + 0.5)

    // Adding a million and dropping the leading 1 pads the fraction with zeros.
    return "\(millionths / 1_000_000).\(String(String(1_000_000 + millionths % 1_000_000).dropFirst()))"
}

/// Fails if the prefix is already in use, because the cleanup would delete the user's keys along with ours.
private func requireNoKeys(_ connection: Connection) throws(CommandFailure) {
    let prefix = connection.invocation["prefix"]
    let (start, end) = prefixRange(ShellWords.bytes(prefix))
    guard try connection.call(RangeRequest(key: start, rangeEnd: end, limit: 1)).kvs.isEmpty else {
        throw CommandFailure(
            "prefix \"\(prefix)\" has keys. Delete with 'etcdctl del --prefix \(prefix)' first", .input)
    }
}

/// Deletes the keys, and then prints the result of the check. It is printed even if the deletion fails, for example
/// because it takes too long.
private func cleanUp(_ connection: Connection, thenPrint result: (inout OutputBuffer) -> Void) throws(CommandFailure) {
    defer { OutputBuffer.write(result) }
    let (start, end) = prefixRange(ShellWords.bytes(connection.invocation["prefix"]))
    let reply = try connection.call(DeleteRangeRequest(key: start, rangeEnd: end), timeout: cleanupTimeoutNanoseconds)
    if connection.invocation.isOn("auto-compact") {
        let revision = reply.header?.revision ?? .zero
        try connection.call(CompactionRequest(revision: revision, physical: true), timeout: cleanupTimeoutNanoseconds)
        OutputBuffer.write { $0.line("Compacted with revision \(revision)") }
    }
    guard connection.invocation.isOn("auto-defrag") else { return }
    for reply in try connection.callEach(
        DefragmentRequest(), at: connection.client.settings.endpoints, timeout: cleanupTimeoutNanoseconds)
    {
        if case .failure(let status) = reply.result { throw CommandFailure(status) }
        OutputBuffer.write { $0.line("Defragmented \"\(reply.endpoint)\"") }
    }
}

// MARK: - datascale

/// Runs `check datascale`: writes keys as fast as possible, and reports how much the first endpoint's memory grew.
private func checkMemory(_ invocation: Invocation) throws(CommandFailure) {
    let (count, clients) = try selectWorkload(
        [
            "s": (keys: 10_000, clients: 50),
            "m": (keys: 100_000, clients: 200),
            "l": (keys: 1_000_000, clients: 500),
            "xl": (keys: 3_000_000, clients: 1000),
        ], invocation)
    var settings = try ClientSettings(invocation)
    settings.endpoints = Array(settings.endpoints.prefix(1))
    let connection = try Connection(invocation, to: settings)
    try requireNoKeys(connection)
    let bytesBefore = try residentMemory(connection)
    OutputBuffer.write {
        $0.line(
            "Start data scale check for work load [\(count) key-value pairs, 1024 bytes per key-value, \(clients) concurrent clients]."
        )
    }

    // The 1024 bytes in the message above are nominal. Each pair is a 512-byte value and a padded key.
    let writes = WriteLoad(connection, valueBytes: 512, clients: clients)
    writes.run(total: count, rate: nil)

    // Format the growth in megabytes with two decimal places.
    let bytesPerHundredthMB = 1e4
    let hundredths = Int((try residentMemory(connection) - bytesBefore) / bytesPerHundredthMB)
    let megabytes = "\(hundredths / 100).\(String(String(100 + abs(hundredths % 100)).dropFirst()))"
    try cleanUp(connection) { output in
        if writes.errors.isEmpty { output.line("PASS: Approximate system memory used : \(megabytes) MB.") }
    }
    guard writes.errors.isEmpty else {
        throw CommandFailure("too many errors: \(writes.errors.keys.sorted().joined(separator: ", "))")
    }
}

/// Reads the server's resident memory, in bytes, from its metrics endpoint.
private func residentMemory(_ connection: Connection) throws(CommandFailure) -> Double {
    let settings = connection.client.settings
    let tls = try attempt(failingAs: .arguments) { try settings.tlsContext(for: "http/1.1") }
    let client = HTTPClient(
        to: connection.client.channel.addresses[0], tls: tls, serverName: settings.serverName,
        on: connection.client.loop)
    defer { client.close() }
    let reply = connection.client.wait { done in client.fetch("GET", "/metrics", done: done) }
    let name = "process_resident_memory_bytes "
    guard case .reply(_, _, let body) = reply,
        let line = body.lossyText.split(separator: "\n").first(where: { $0.hasPrefix(name) }),
        let bytes = Double(line.dropFirst(name.count))
    else { throw CommandFailure("the server has no metrics at /metrics, so its memory cannot be measured") }
    return bytes
}
