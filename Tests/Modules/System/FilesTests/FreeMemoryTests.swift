// FreeMemoryTests.swift: which step returns the pages of a large heap to the system.

import Files
import Foundation
import TestSupport
import Testing

@Suite("Free memory")
struct FreeMemoryTests {
    private var residentMegabytes: Int { ThisProcess.usage.residentBytes >> 20 }

    /// Only the main thread uses the heap in question, unless the process has no other. The test therefore runs itself
    /// in such a process, where no other test changes the figures.
    @Test("`discard` returns the pages, and `free` and `release` do not")
    func steps() throws {
        let environment = ProcessInfo.processInfo.environment
        // Sanitizers have their own allocators.
        guard environment["ETCD_TEST_SANITIZE", default: ""].isEmpty else { return }
        guard environment["MALLOC_ARENA_MAX"] != "1" else { return measure() }
        let binary = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath().path
        let result = try runCommand(
            [binary, "--testing-library", "swift-testing", "--filter", "FreeMemoryTests"],
            environment: ["MALLOC_ARENA_MAX": "1"])
        let log = result.text + result.errors
        #expect(result.status == 0 && log.contains("1 test"), "\(log)")
    }

    private func measure() {
        #expect(FreeMemory.take() == nil)
        func allocate(megabytes: Int) -> [[UInt8]] {
            (0..<16 * megabytes).map { [UInt8](repeating: UInt8(1 + $0 % 100), count: 64 << 10) }
        }
        var lower = allocate(megabytes: 100)
        var upper = allocate(megabytes: 100)
        #expect(FreeMemory.take() == nil)
        let peakMegabytes = residentMegabytes
        upper.removeAll()
        let memory = FreeMemory.take()
        #expect(residentMegabytes > peakMegabytes - 20)

        memory?.discard()
        let megabytesAfterDiscard = residentMegabytes
        #expect(megabytesAfterDiscard < peakMegabytes - 60)
        #expect(lower.enumerated().allSatisfy { $1.first == UInt8(1 + $0 % 100) && $1.last == $1.first })
        // These are freed too late for this round. Up to 32 MB are too little to be taken.
        lower.removeAll()
        memory?.release()
        #expect(residentMegabytes > megabytesAfterDiscard - 50)
    }
}
