// SlabTests.swift: Slab and KeyArena.

import Bytes
import Containers
import RandomGenerator
import Testing

@Suite("Containers for many small values")
struct SlabTests {
    @Test("elements keep their index when the slab grows")
    func indexesSurviveGrowth() {
        var slab = Slab<UInt64>()
        for number in 0..<UInt64(20_000) { #expect(slab.append(number * 3) == Int(number)) }
        #expect(slab.count == 20_000)
        slab[12_345] += 1
        slab[UInt32(7)] = 9
        for number in 0..<20_000 {
            var expected = UInt64(number) * 3
            if number == 12_345 { expected += 1 }
            if number == 7 { expected = 9 }
            #expect(slab[number] == expected)
        }

        // A chunk holds 4096 elements. Move an overlapping run within one chunk, then copy between two chunks.
        slab.move(from: 4096, to: 4100, count: 50)
        #expect(slab[4100] == 4096 * 3 && slab[4149] == 4145 * 3)
        slab.copy(from: 0, to: 8192, count: 4)
        #expect(slab[8195] == 9 && slab[8196] == 8196 * 3)

        // 20,000 elements of 8 bytes each need five chunks.
        #expect(slab.byteCount == 5 * 4096 * 8)
    }

    @Test("an out-of-range index or a move across a chunk boundary traps")
    func invalidSlabAccessTraps() async {
        await #expect(processExitsWith: .failure) {
            var slab = Slab<UInt32>()
            slab.append(repeating: 1, count: 3)
            _ = slab[3]
        }
        await #expect(processExitsWith: .failure) {
            var slab = Slab<UInt32>()
            slab.append(repeating: 1, count: 8192)
            // The destination crosses the chunk boundary at 4096.
            slab.move(from: 4090, to: 4095, count: 2)
        }
    }

    @Test("an arena stores keys of all sizes, and reuses their memory after removal")
    func arenaStoresKeysAndReusesMemory() {
        var arena = KeyArena()
        var keys: [(handle: UInt64, bytes: ByteSlice)] = []
        var random = RandomGenerator(seed: 1)
        // Insert and remove keys at random, once the arena holds 200 of them.
        for round in 0..<20_000 {
            if keys.count > 200, random.roll(2) == 0 {
                let (handle, bytes) = keys.remove(at: random.roll(keys.count))
                #expect(arena.view(handle) == bytes.view)
                arena.remove(handle)
            } else {
                // Most keys are short. One in 50 is long, usually enough to get its own chunk (over 512 bytes).
                let count =
                    random.roll(50) == 0 ? 500 + random.roll(300_000) / (1 + random.roll(40)) : 1 + random.roll(30)
                let bytes = ByteSlice([UInt8](repeating: UInt8(truncatingIfNeeded: round), count: count))
                let handle = arena.insert(bytes.view)
                #expect(handle != 0)
                keys.append((handle, bytes))
            }
        }
        for (handle, bytes) in keys { #expect(arena.view(handle) == bytes.view) }
        // Repeatedly adding and removing 10,000 keys needs no more memory than adding them once.
        for (handle, _) in keys { arena.remove(handle) }
        let small: ByteSlice = "12345678"
        let first = (0..<10_000).map { _ in arena.insert(small.view) }
        let bytes = arena.byteCount
        for handle in first { arena.remove(handle) }
        for _ in 0..<5 { for handle in (0..<10_000).map({ _ in arena.insert(small.view) }) { arena.remove(handle) } }
        #expect(arena.byteCount == bytes)
    }

    @Test("an arena traps on an invalid handle or an empty key")
    func invalidArenaAccessTraps() async {
        await #expect(processExitsWith: .failure) {
            let arena = KeyArena()
            // A made-up handle for a 5-byte key far outside the arena.
            _ = arena.view(1 << 60 | 5)
        }
        await #expect(processExitsWith: .failure) {
            var arena = KeyArena()
            let empty = ByteSlice()
            _ = arena.insert(empty.view)
        }
    }
}
