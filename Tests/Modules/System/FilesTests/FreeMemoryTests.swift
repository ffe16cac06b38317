// FreeMemoryTests.swift: which step returns the pages of a large heap to the system.

import Files
import Foundation
import TestSupport
import Testing

@Suite("Free memory", .needsLinux)
struct FreeMemoryTests {
    private var residentMegabytes: Int { ThisProcess.usage.residentBytes >> 20 }

    /// `FreeMemory` works on glibc's main arena, but tests run on other threads. So this test reruns itself in a child
    /// process that has only one arena, and where no other test affects the memory usage.
    @Test("`discard` returns freed pages to the operating system, but `free` and `release` don't")
    func onlyDiscardReturnsPages() throws {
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

    /// Checks resident memory after each step. The bounds are loose: they only tell whether 100 MB was returned or not.
    private func measure() {
        #expect(FreeMemory.take() == nil)
        /// Allocates 64 KiB blocks, 16 per megabyte, and fills them so their pages are resident.
        func allocate(megabytes: Int) -> [[UInt8]] {
            (0..<16 * megabytes).map { [UInt8](repeating: UInt8(1 + $0 % 100), count: 64 << 10) }
        }
        var lower = allocate(megabytes: 100)
        var upper = allocate(megabytes: 100)
        #expect(FreeMemory.take() == nil)
        let peakMegabytes = residentMegabytes
        // Freeing half the heap must not return its pages yet.
        upper.removeAll()
        let memory = FreeMemory.take()
        #expect(residentMegabytes > peakMegabytes - 20)

        // Discarding returns most of them (up to 32 MB is kept for reuse) and leaves the live blocks intact.
        memory?.discard()
        let megabytesAfterDiscard = residentMegabytes
        #expect(megabytesAfterDiscard < peakMegabytes - 60)
        #expect(lower.enumerated().allSatisfy { $1.first == UInt8(1 + $0 % 100) && $1.last == $1.first })
        // These blocks are freed after `take`, so `release` must leave their pages for the next round.
        lower.removeAll()
        memory?.release()
        #expect(residentMegabytes > megabytesAfterDiscard - 50)
    }
}
