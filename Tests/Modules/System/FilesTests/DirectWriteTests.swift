// DirectWriteTests.swift: direct writes to the end of the WAL produce the same bytes as ordinary writes.

import Bytes
import Disk
import Files
import TestSupport
import Testing

@Suite("Direct writes")
struct DirectWriteTests {
    /// As in the WAL, each write overlaps the previous one by a page. Only writes of up to 8 pages use direct I/O.
    @Test(
        "mixing direct and buffered writes gives the right contents, even past the preallocated size",
        arguments: [[1, 1, 2, 8], [2, 9, 1, 70, 2, 8, 9, 3], [8, 70, 1], [90, 2, 2], [95, 2, 3, 4, 8]])
    func mixedWritesKeepContents(pageCounts: [Int]) throws {
        try check(pageCounts.map { $0 * 4096 }, overlap: 4096)
    }

    /// Some file systems reject all direct writes. We get the same error with a length that isn't a multiple of 512.
    @Test("if the system rejects a direct write, the page cache is used")
    func fallsBackToPageCache() throws {
        try check([99 * 4096, 4097, 4096, 8192], overlap: 0)
    }

    /// Makes writes of the given sizes to a preallocated 100-page file, and checks its contents after each. A write
    /// starts `overlap` bytes before the end of the previous one.
    private func check(_ sizes: [Int], overlap: Int) throws {
        let directory = try TemporaryDirectory()
        let disk = FileSystem()
        let path = joinPath(directory.path, "log")
        let file = try disk.open(path, .creatingNew)
        var expected = [UInt8](repeating: 0, count: 100 * 4096)
        try file.preallocate(expected.count)
        var offset = 0
        for (number, size) in sizes.enumerated() {
            let bytes = [UInt8](repeating: UInt8(number + 1), count: size)
            let pages = ByteSlice(bytes)
            try withExtendedLifetime(pages) { try file.write(lastPages: pages.view, at: offset) }
            try file.syncData()
            expected.replaceSubrange(offset..<min(offset + size, expected.count), with: bytes)
            offset += size - overlap
            // This also fills the page cache, which the next direct write must not leave out of date.
            let actual = try disk.contents(of: path, limit: 1 << 20)
            let isSame = actual == ByteSlice(expected)
            #expect(isSame, "after write \(number)")
        }
        withExtendedLifetime(directory) {}
    }
}
