// MessageBenchmarks.swift: the cost of encoding and decoding the messages of a put and a range.
//
//     ETCD_BENCH=1 ETCD_TEST_PROGRAMS=1 swift run -c release MessageBenchmarks
//
// Without ETCD_BENCH it runs a few rounds and only checks that it works. In both cases it fails if an operation
// allocates memory that should not. The time limits apply only in a full run, because other load on the machine must
// not make a test fail.
//
//     operation                                 limit       allocations
//     decode a PutRequest into a view           15 ns       0
//     decode a PutRequest that shares its input             0 for the fields (the input is one block)
//     encode a RangeResponse with one key       60 ns       0 into a reused buffer
//
// The printed digest depends on the data that was read or written. An optimization must not change it.

import AllocationCounter
import Bytes
import EtcdAPI
import Glibc
import Identifiers
import Protobuf
import RaftMessages

/// The cost of one round of an operation: its time in the fastest sample, and its average number of allocations.
struct Measurement {
    let name: String
    let nanoseconds: Double
    let allocations: Double
    /// A hash of all results. Computing it also keeps the optimizer from removing the work.
    let digest: UInt64

    var line: String {
        let time = (nanoseconds * 10).rounded() / 10
        let calls = (allocations * 10).rounded() / 10
        return "\(name): \(time) ns, \(calls) allocations (digest \(String(digest, radix: 16)))"
    }
}

/// The number of samples per operation. With many short samples, some are not disturbed by other load.
let samples = 500

/// Runs `body` `rounds` times per sample and keeps the best time, because disturbances can only add time. An argument
/// on the command line selects the operations to measure, which is useful with a profiler.
func measure(_ name: String, rounds: Int, _ body: (Int) -> UInt64) -> Measurement? {
    if let filter = CommandLine.arguments.dropFirst().first, !name.contains(filter) { return nil }
    var digest: UInt64 = 0

    // Warm up first, so one-time allocations aren't counted.
    _ = body(0)
    var best = Duration.seconds(3600)
    let before = allocations_so_far()
    for _ in 0..<samples {
        let elapsed = ContinuousClock().measure {
            for round in 0..<rounds { digest = digest &* 31 &+ body(round) }
        }
        best = min(best, elapsed)
    }
    let allocations = Double(allocations_so_far() - before) / Double(samples * rounds)
    let nanoseconds = Double(best.components.attoseconds) / 1e9 + Double(best.components.seconds) * 1e9
    return Measurement(
        name: name, nanoseconds: nanoseconds / Double(rounds), allocations: allocations, digest: digest)
}

@main
struct MessageBenchmarks {
    /// A key of 16 bytes and a value of 256.
    static let put = PutRequest(key: "0123456789abcdef", value: ByteSlice([UInt8](repeating: 7, count: 256)))

    /// The same with a lease, whose ID takes nine bytes.
    static let leased = PutRequest(key: put.key, value: put.value, lease: 0x7b1f_a1f8_13cb_d206)

    /// The response to a range request for that key. Its IDs take nine and ten bytes, like real ones.
    static func reply(_ put: PutRequest) -> RangeResponse {
        RangeResponse(
            header: ResponseHeader(
                clusterID: 0x74d6_63e0_11ff_db78, memberID: 0xa3e8_3f3a_1a14_fb1f, revision: 1_234_567, raftTerm: 12),
            kvs: [
                KeyValue(
                    key: put.key, createRevision: 1000, modRevision: 1_234_567, version: 300, value: put.value,
                    lease: put.lease)
            ],
            count: 1)
    }

    static let isOptimized = !_isDebugAssertConfiguration()

    static func main() {
        precondition(isOptimized, "a benchmark needs the optimizer: build it with `-c release`")
        let isFullRun = benchmarks_are_full()
        let rounds = isFullRun ? 20_000 : 10
        if isFullRun { print("best of \(samples) times \(rounds) rounds; key 16 bytes, value 256 bytes") }
        let results = (measureViewDecoding(rounds) + measureOwnedDecoding(rounds) + measureEncoding(rounds)).compactMap
        { $0 }
        var failures: [String] = []
        for result in results {
            if isFullRun {
                print(result.line)
            }
            if let limit = limits[result.name] {
                // The runtime may allocate now and then, so a few allocations in a thousand rounds are accepted.
                if result.allocations > limit.allocations + 0.01 {
                    failures.append("\(result.name) allocates \(result.allocations) times")
                }
                if isFullRun, result.nanoseconds > limit.nanoseconds {
                    failures.append("\(result.name) takes \(result.nanoseconds) ns; \(limit.nanoseconds) is the limit")
                }
            }
        }
        for failure in failures { print("FAILED:", failure) }
        print("\(results.count - failures.count) passed, \(failures.count) failed")
        exit(failures.isEmpty ? 0 : 1)
    }

    /// The limits by operation name. A time of infinity means that only allocations are checked.
    static let limits: [String: (nanoseconds: Double, allocations: Double)] = [
        "decode PutRequest into a view": (15, 0),
        "decode PutRequest with a lease into a view": (.infinity, 0),
        "decode TxnRequest into a view, walk along it": (.infinity, 0),
        "decode PutRequest, sharing its input": (.infinity, 0),
        "encode RangeResponse with one pair": (60, 0),
        "encode RangeResponse with one pair and its lease": (.infinity, 0),
        "encode Message with four entries": (.infinity, 0),
    ]

    // MARK: Operations

    /// Measures zero-copy decoding. Each round reads some decoded bytes for the digest, and the masks keep the index
    /// inside the 16-byte key and the 256-byte value.
    static func measureViewDecoding(_ rounds: Int) -> [Measurement?] {
        let bytes = put.encoded()
        let leasedBytes = leased.encoded()
        let transaction = TxnRequest(
            compare: [Compare(result: .equal, target: .mod, key: put.key, targetUnion: .modRevision(1000))],
            success: [RequestOp(request: .requestPut(put))],
            failure: [RequestOp(request: .requestRange(RangeRequest(key: put.key)))]
        ).encoded()
        return [
            measure("decode PutRequest into a view", rounds: rounds) { round in
                guard let view = try? PutRequest.View(decoding: bytes.view) else { return 0 }
                return UInt64(view.key[round & 15]) &+ UInt64(view.value[round & 255])
            },
            measure("decode PutRequest with a lease into a view", rounds: rounds) { round in
                guard let view = try? PutRequest.View(decoding: leasedBytes.view) else { return 0 }
                return UInt64(view.key[round & 15]) &+ UInt64(view.value[round & 255]) &+ view.lease.wireBits
            },
            measure("decode TxnRequest into a view, walk along it", rounds: rounds) { _ in
                guard let view = try? TxnRequest.View(decoding: transaction.view) else { return 0 }
                var sum: UInt64 = 0
                for compare in view.compare { sum &+= UInt64(compare.key[0]) }
                for operation in view.success {
                    if case .requestPut(let put) = operation.request { sum &+= UInt64(put.value[255]) }
                }
                return sum
            },
        ]
    }

    /// Measures decoding into a message that keeps its bytes alive, by either sharing or copying the input.
    static func measureOwnedDecoding(_ rounds: Int) -> [Measurement?] {
        let bytes = put.encoded()
        let view = bytes.view
        return [
            measure("decode PutRequest, sharing its input", rounds: rounds) { round in
                guard let put = try? PutRequest(decoding: bytes) else { return 0 }
                return UInt64(put.key[round & 15]) &+ UInt64(put.value[round & 255]) &+ put.lease.wireBits
            },
            measure("decode PutRequest from a copy of its input", rounds: rounds) { round in
                guard let put = try? PutRequest(decoding: view) else { return 0 }
                return UInt64(put.key[round & 15]) &+ UInt64(put.value[round & 255])
            },
        ]
    }

    /// Measures encoding into a reused buffer. Each round reads one output byte for the digest.
    static func measureEncoding(_ rounds: Int) -> [Measurement?] {
        var buffer = ByteBuffer(capacity: 4096)
        let plain = reply(put)
        let withLease = reply(leased)
        let range = measure("encode RangeResponse with one pair", rounds: rounds) { round in
            buffer.removeAll()
            plain.encode(into: &buffer)
            return UInt64(buffer.view[round & 255]) &+ UInt64(buffer.count)
        }
        let leasedRange = measure("encode RangeResponse with one pair and its lease", rounds: rounds) { round in
            buffer.removeAll()
            withLease.encode(into: &buffer)
            return UInt64(buffer.view[round & 255]) &+ UInt64(buffer.count)
        }
        let entries = (1...4).map { Entry(term: 12, index: LogIndex(rawValue: 1_000_000 + $0), data: put.encoded()) }
        let message = Message(
            type: .app, to: 0xa3e8_3f3a_1a14_fb1f, from: 0x74d6_63e0_11ff_db78, term: 12, logTerm: 12, index: 1_000_000,
            entries: entries, commit: 999_999)
        let append = measure("encode Message with four entries", rounds: rounds) { round in
            buffer.removeAll()
            message.encode(into: &buffer)
            return UInt64(buffer.view[round % 1000]) &+ UInt64(buffer.count)
        }
        return [range, leasedRange, append]
    }
}
