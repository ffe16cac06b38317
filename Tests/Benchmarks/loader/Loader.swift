// Loader.swift: a load generator whose requests differ from each other.
//
//     loader HOST:PORT CONNECTIONS STREAMS REQUESTS KEYS [puts | grants | renewals]
//
// h2load always sends the same request, so each of its processes writes only one key. A store that caches the latest
// keys would look faster than it is. This program selects each key (16 bytes) randomly from KEYS keys, with a value of
// 256 bytes. CONNECTIONS x STREAMS requests are in flight at any time: each response is immediately followed by the
// next request. The result is one line of JSON:
//
//     {"requests":100000,"seconds":3.1,"p50_us":700,"p99_us":1800,"failed":0}
//
// The keys are those with which harness/bench.py fills a store ("key-" and twelve digits).
//
// LEASES. `grants` creates the leases 1 to REQUESTS, which last for an hour. `renewals` renews leases selected randomly
// from the first KEYS. Like the clients of etcd, it sends all renewals of a lane on one stream, which stays open.

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import RandomGenerator

#if canImport(Glibc)
    internal import Glibc
#endif

/// What the requests do.
enum Workload: String { case puts, grants, renewals }

/// Sends one request after the other. There is one lane for each request in flight.
final class Lane: GRPCClientHandler {
    private unowned let load: Load
    private let channel: GRPCChannel
    private var began: UInt64 = 0
    /// The open stream for renewals.
    private var renewals: GRPCClientCall?

    init(_ load: Load, on channel: GRPCChannel) {
        self.load = load
        self.channel = channel
    }

    /// Sends the next request, unless all were sent.
    func next() {
        guard let number = load.nextNumber() else { return }
        began = EventLoop.preciseNow
        switch load.workload {
        case .puts:
            let call = open("/etcdserverpb.KV/Put")
            call.send { buffer in
                // PutRequest: field 1 is the key, field 2 the value.
                buffer.append(literal: "\u{0A}\u{10}key-")
                buffer.append(digits(of: number))
                buffer.append(load.value)
            }
            call.finishSending()
        case .grants:
            let call = open("/etcdserverpb.Lease/LeaseGrant")
            call.send(LeaseGrantRequest(ttl: 3600, id: LeaseID(rawValue: Int64(number))))
            call.finishSending()
        case .renewals:
            let call = renewals ?? open("/etcdserverpb.Lease/LeaseKeepAlive")
            renewals = call
            call.send(LeaseKeepAliveRequest(id: LeaseID(rawValue: Int64(number + 1))))
        }
    }

    private func open(_ path: String) -> GRPCClientCall { channel.call(path, waitsForReady: true, handler: self) }

    func call(_ call: GRPCClientCall, received message: ByteView) {
        guard load.workload == .renewals else { return }
        let response = try? LeaseKeepAliveResponse(decoding: ByteSlice(copying: message))
        // A lease that has expired has no TTL.
        replied(ok: response.map { $0.ttl > 0 } ?? false)
    }

    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        renewals = nil
        replied(ok: status.code == .ok && load.workload != .renewals)
    }

    private func replied(ok: Bool) {
        load.replied(after: EventLoop.preciseNow &- began, ok: ok)
        next()
    }
}

/// Formats a number with twelve decimal digits.
func digits(of number: UInt64) -> [UInt8] {
    var digits = [UInt8](repeating: 0x30, count: 12)
    var rest = number
    for index in digits.indices.reversed() {
        digits[index] += UInt8(rest % 10)
        rest /= 10
    }
    return digits
}

/// The whole load: all connections and lanes.
final class Load {
    let workload: Workload
    let value: [UInt8] = [0x12, 0x80, 0x02] + [UInt8](repeating: 0x76, count: 256)
    private let loop: EventLoop
    private let keys: UInt64
    private let requests: Int
    private var sent = 0
    private var failed = 0
    private var random = RandomGenerator(seed: 1)
    private var microseconds: [UInt32] = []
    private var channels: [GRPCChannel] = []
    private var lanes: [Lane] = []

    init(
        _ workload: Workload, to endpoint: Endpoint, connections: Int, streams: Int, requests: Int, keys: UInt64,
        on loop: EventLoop
    ) {
        self.workload = workload
        self.loop = loop
        self.keys = keys
        self.requests = requests
        microseconds.reserveCapacity(requests)
        channels = (0..<connections).map { _ in GRPCChannel(to: [endpoint], on: loop) }
        lanes = channels.flatMap { channel in (0..<streams).map { _ in Lane(self, on: channel) } }
    }

    /// Returns the ID of the next lease to grant, or a random key or lease. Nil if all requests were sent.
    func nextNumber() -> UInt64? {
        guard sent < requests else { return nil }
        sent += 1
        return workload == .grants ? UInt64(sent) : random.next() % keys
    }

    func replied(after nanoseconds: UInt64, ok: Bool) {
        microseconds.append(UInt32(min(nanoseconds / 1_000, UInt64(UInt32.max))))
        if !ok { failed += 1 }
        if microseconds.count == requests { loop.stop() }
    }

    func run() {
        let began = EventLoop.preciseNow
        for lane in lanes { lane.next() }
        loop.run()
        let milliseconds = (EventLoop.preciseNow - began) / 1_000_000
        microseconds.sort()
        let rate = "\"seconds\":\(milliseconds / 1_000).\(String(1_000 + milliseconds % 1_000).dropFirst())"
        let half = microseconds[microseconds.count / 2]
        let most = microseconds[microseconds.count * 99 / 100]
        print("{\"requests\":\(requests),\(rate),\"p50_us\":\(half),\"p99_us\":\(most),\"failed\":\(failed)}")
    }
}

@main
struct Loader {
    static func main() {
        let arguments = CommandLine.arguments
        let counts = arguments.dropFirst(2).prefix(4).compactMap { Int($0) }.filter { $0 > 0 }
        guard counts.count == 4, let endpoint = Endpoint(arguments[1]),
            let workload = arguments.count == 7 ? Workload(rawValue: arguments[6]) : .puts
        else {
            print("usage: loader HOST:PORT CONNECTIONS STREAMS REQUESTS KEYS [puts|grants|renewals]")
            exit(2)
        }
        let loop = EventLoop()
        let load = Load(
            workload, to: endpoint, connections: counts[0], streams: counts[1], requests: counts[2],
            keys: UInt64(counts[3]), on: loop)
        load.run()
    }
}
