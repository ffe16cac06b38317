// InterpolationSearchTests.swift: interpolation search returns correct results for any distribution of keys.

import BoltFile
import Bytes
import Foundation
import RandomGenerator
import Simulator
import Testing

@Suite("Interpolation search")
struct InterpolationSearchTests {
    /// Distributions of keys for which the estimated position is exact, slightly wrong, or useless.
    enum Shape: String, CaseIterable, CustomTestStringConvertible {
        case counted, gaps, growing, oneNumber, twoNumbers, short, high, words
        var testDescription: String { rawValue }

        /// Most shapes imitate etcd's revision keys: two big-endian 64-bit numbers with an underscore between them.
        func key(_ index: UInt64, _ random: inout RandomGenerator) -> [UInt8] {
            func bytes(_ number: UInt64) -> [UInt8] {
                (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * $0)) }
            }
            let separator = UInt8(ascii: "_")
            let tail: [UInt8] = [separator] + bytes(index)
            switch self {
            case .counted: return bytes(index + 2) + [separator] + bytes(0)
            case .gaps: return bytes(index * 1_000 + UInt64(random.roll(999))) + tail
            case .growing: return bytes(UInt64(1) << (index % 64)) + tail
            // Like the revisions of one transaction: the first eight bytes are all the same.
            case .oneNumber: return bytes(77) + tail
            case .twoNumbers: return bytes(index % 2 == 0 ? 0 : .max) + tail
            // Keys of up to eight bytes, scattered by a multiplicative hash.
            case .short: return Array(bytes(index &* 0x9E37_79B9_7F4A_7C15).prefix(Int(index % 9) + 1))
            // These include the largest possible number, which has no upper bound above it.
            case .high: return bytes(UInt64.max - index / 3) + tail
            case .words: return Array("/registry/pods/default/name-\(index)".utf8)
            }
        }
    }

    /// Builds a file with keys of this shape in the bucket "b". Returns it with its expected content.
    private func file(_ shape: Shape, _ count: Int, _ random: inout RandomGenerator) throws -> (
        MemoryFile, [[UInt8]: [UInt8]]
    ) {
        let disk = MemoryFile(pageSize: 1024)
        var file = try disk.open()
        let name: ByteSlice = "b"
        let bucket = try file.createBucket(name.view)
        var model: [[UInt8]: [UInt8]] = [:]
        for index in 0..<count {
            let key = shape.key(UInt64(index), &random)
            let value = [UInt8](repeating: UInt8(truncatingIfNeeded: index), count: index % 40)
            model[key] = value
            let keySlice = ByteSlice(key)
            let valueSlice = ByteSlice(value)
            try file.put(keySlice.view, valueSlice.view, in: bucket)
        }
        // Delete some keys, so that the estimates are less exact.
        for key in model.keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) where random.roll(4) == 0 {
            let slice = ByteSlice(key)
            try file.delete(slice.view, in: bucket)
            model[key] = nil
        }
        try file.commit(to: disk)
        return (disk, model)
    }

    @Test("every existing key is found, and no other", arguments: Shape.allCases)
    func findsExactlyTheStoredKeys(shape: Shape) throws {
        var random = RandomGenerator(seed: 7)
        let (disk, model) = try file(shape, 3_000, &random)
        defer { withExtendedLifetime(disk) {} }
        let name: ByteSlice = "b"
        let tree = try #require(try disk.version().root.bucket(name.view))
        for (key, value) in model {
            let exact = ByteSlice(key)
            #expect(try tree.get(exact.view)?.array == value, "\(key)")
            // Search for the nearest keys on both sides, too.
            var before = key
            if before[before.count - 1] == 0 { before.removeLast() } else { before[before.count - 1] -= 1 }
            for near in [key + [0], before] where model[near] == nil && !near.isEmpty {
                let slice = ByteSlice(near)
                #expect(try tree.get(slice.view) == nil, "\(near)")
            }
        }
        for edge in [[0], [UInt8](repeating: 0, count: 17), [UInt8](repeating: 255, count: 17)] where model[edge] == nil
        {
            let slice = ByteSlice(edge)
            #expect(try tree.get(slice.view) == nil)
        }
    }

    @Test(
        "searching corrupt pages returns a result or an error", arguments: [Shape.counted, .gaps, .high, .short])
    func corruptPagesNeverTrap(shape: Shape) throws {
        let rounds = Int(ProcessInfo.processInfo.environment["ETCD_TEST_SEEDS"] ?? "") ?? 8
        let name: ByteSlice = "b"
        var errors = 0
        for seed in 1...UInt64(rounds) {
            var random = RandomGenerator(seed: seed)
            let (disk, model) = try file(shape, 300, &random)
            defer { withExtendedLifetime(disk) {} }
            for _ in 0..<200 {
                // Skip the two meta pages. Corruption of the first hundred bytes of a page has the most effect.
                let page = 2 + random.roll(disk.length / 1024 - 2)
                let offset = random.roll(2) == 0 ? random.roll(1024) : random.roll(100)
                disk.image.write(UInt8(truncatingIfNeeded: random.roll(256)), at: page * 1024 + offset)
            }
            for key in model.keys {
                let slice = ByteSlice(key)
                do {
                    guard let tree = try disk.version().root.bucket(name.view) else { continue }
                    _ = try tree.get(slice.view)
                } catch { errors += 1 }
            }
        }
        #expect(errors > 0)
    }
}
