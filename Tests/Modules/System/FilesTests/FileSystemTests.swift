// FileSystemTests.swift: system errors, other processes and threads, which only the real disk can show.

import Bytes
import Disk
import Files
import Foundation
import Synchronization
import TestSupport
import Testing

@Suite("The real disk")
struct FileSystemTests {
    let disk = FileSystem()

    @Test("a full disk and an I/O error are reported as different kinds of error", .needsLinux)
    func deviceErrors() throws {
        let full = try disk.open("/dev/full", .writing)
        let byte: ByteSlice = "x"
        let error = #expect(throws: DiskError.self) {
            try withExtendedLifetime(byte) { try full.write(byte.view, at: 0) }
        }
        #expect(error?.kind == .noSpace)
        #expect(
            error?.description
                == "write /dev/full: no space is left on the device (errno 28); free space or enlarge the disk, then start again"
        )
        // A process never has memory at address 0. The system reports reading it as an I/O error.
        let memory = try disk.open("/proc/self/mem", .reading)
        var buffer = ByteBuffer()
        let failure = #expect(throws: DiskError.self) { _ = try memory.read(1, at: 0, into: &buffer) }
        #expect(failure?.kind == .inputOutput)
        #expect(buffer.view.isEmpty)
    }

    @Test("a file is created with the requested permissions")
    func filePermissions() throws {
        let directory = try TemporaryDirectory()
        _ = try disk.open(directory.path + "/p", .creatingNew)
        #expect(try disk.status(of: directory.path + "/p")?.permissions.rawValue == 0o600)
    }

    @Test("removing a tree removes a link, and keeps the directory that it points to")
    func linksInTrees() throws {
        let directory = try TemporaryDirectory()
        let tree = directory.path + "/tree"
        let kept = directory.path + "/kept"
        try disk.createDirectories(tree + "/inner")
        try disk.createDirectories(kept + "/inner")
        try runCommand(["ln", "-s", kept, tree + "/inner/link"]).checked()
        try disk.removeTree(tree)
        #expect(try disk.list(directory.path) == ["kept"])
        #expect(try disk.list(kept) == ["inner"])
    }

    @Test("child processes do not inherit file descriptors", .needsLinux)
    func closeOnExec() throws {
        let directory = try TemporaryDirectory()
        let file = try disk.open(directory.path + "/a", .creatingNew)
        // Find the file's descriptor in /proc and read its open flags, which are printed in octal.
        let manager = FileManager.default
        let descriptors = try manager.contentsOfDirectory(atPath: "/proc/self/fd").filter {
            (try? manager.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)")) == directory.path + "/a"
        }
        let number = try #require(descriptors.first)
        let descriptorInfo = try String(contentsOfFile: "/proc/self/fdinfo/\(number)", encoding: .utf8)
        let flags = try #require(
            descriptorInfo.split(separator: "\n").first { $0.hasPrefix("flags:") }?.split(separator: "\t").last)
        #expect(try #require(Int(flags, radix: 8)) & 0o2_000_000 != 0, "O_CLOEXEC is missing in \(flags)")
        _ = file
    }

    @Test("a child process gets /dev/null as its standard input", .needsLinux)
    func childDoesNotInheritStdin() throws {
        let script = #"[ "$(readlink /proc/self/fd/0)" = /dev/null ]"#
        #expect(ChildProcess.wait(for: try ChildProcess.start(["sh", "-c", script], adding: [:])) == 0)
    }

    @Test("a process can be found by its arguments even while it's calling exec", .needsLinux)
    func findingDuringExec() throws {
        // This shell script execs itself forever. The unique argument identifies its process.
        let script = #"exec sh -c "$0" "$0" "$1""#
        let name = UUID().uuidString
        let process = try ChildProcess.start(["sh", "-c", script, script, name], adding: [:])
        let misses = (0..<200).count { _ in ChildProcess.find([name]) != process }
        ChildProcess.send(.kill, to: process)
        _ = ChildProcess.wait(for: process)
        #expect(misses == 0)
        #expect(ChildProcess.find([name]) == nil)
    }

    @Test("other programs see our locks, separately for each kind", .needsLinux, .needsOtherPrograms)
    func locksBetweenProcesses() throws {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/locked"
        let file = try disk.open(path, .creatingNew)
        // Both this command and flock exit with 1 if the lock is taken. This one tries an fcntl record lock.
        let recordLock = [
            "python3", "-c",
            """
            import fcntl, sys
            try: fcntl.lockf(open(sys.argv[1], 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError: sys.exit(1)
            """, path,
        ]
        #expect(try file.tryLock(.exclusive))
        #expect(try runCommand(["flock", "-n", path, "true"]).status == 1)
        #expect(try runCommand(recordLock).status == 0)
        try file.unlock(.exclusive)
        #expect(try runCommand(["flock", "-n", path, "true"]).status == 0)
        #expect(try file.tryLock(.openFileDescription))
        #expect(try runCommand(["flock", "-n", path, "true"]).status == 0)
        #expect(try runCommand(recordLock).status != 0)
        try file.unlock(.openFileDescription)
        #expect(try runCommand(recordLock).status == 0)
    }

    @Test("a mapping reserves 10 GiB of addresses without using memory")
    func largeReservation() throws {
        let directory = try TemporaryDirectory()
        let file = try disk.open(directory.path + "/a", .creatingNew)
        let mapping = try file.map(reserving: 10 << 30)
        #expect(mapping.count == 0)
        try file.truncate(to: 3 << 30)
        #expect(try mapping.updateCount() == 3 << 30)
        // The file has no data on disk, but its last byte can be read.
        #expect(mapping[((3 << 30) - 1)..<(3 << 30)].array == [0])
    }

    @Test("many threads read a mapping while another thread writes to the file")
    func concurrentMappingReads() throws {
        let directory = try TemporaryDirectory()
        let file = try disk.open(directory.path + "/a", .creatingNew)
        let mapping = try file.map(reserving: 1 << 20)
        let semaphore = BinarySemaphore()
        let intactPages = Atomic(0)
        let pages = 64
        let readers = (0..<3).map { number in
            WorkerThread(named: "reader \(number)") {
                var pagesChecked = 0
                while pagesChecked < pages {
                    let count = mapping.count / 4096
                    // A page is written before it becomes readable, so readers always see a complete page.
                    for page in pagesChecked..<count
                    where mapping[(page * 4096)..<((page + 1) * 4096)].array.allSatisfy({ $0 == UInt8(page) }) {
                        intactPages.add(1, ordering: .relaxed)
                    }
                    pagesChecked = count
                    _ = semaphore.wait(upTo: 100_000)
                }
            }
        }
        for page in 0..<pages {
            let bytes = ByteSlice([UInt8](repeating: UInt8(page), count: 4096))
            try withExtendedLifetime(bytes) { try file.write(bytes.view, at: page * 4096) }
            _ = try mapping.updateCount()
            semaphore.signal()
        }
        for reader in readers { reader.join() }
        #expect(intactPages.load(ordering: .relaxed) == 3 * pages)
    }

    @Test("several signals wake a thread once, and without a signal the wait times out")
    func semaphoreCoalescesSignals() {
        let semaphore = BinarySemaphore()
        semaphore.signal()
        semaphore.signal()
        #expect(semaphore.wait(upTo: 1))
        let before = SystemClock.monotonicNanoseconds
        #expect(!semaphore.wait(upTo: 5_000_000))
        #expect(SystemClock.monotonicNanoseconds - before >= 5_000_000)
        let thread = WorkerThread(named: "signaler") { semaphore.signal() }
        semaphore.wait()
        thread.join()
    }

    @Test("a worker thread has a large stack, whatever the system's default is")
    func stackSize() {
        /// Recurses with at least a kilobyte per frame, and returns the number of frames.
        @inline(never) @Sendable func recurse(_ depth: Int) -> Int {
            var frame = InlineArray<1024, UInt8>(repeating: 1)
            frame[depth % 1024] = 0
            guard depth > 0 else { return 0 }
            return recurse(depth - 1) + Int(frame[(depth + 1) % 1024])
        }
        let frames = Atomic(0)
        WorkerThread(named: "deep") { frames.store(recurse(1000), ordering: .relaxed) }.join()
        #expect(frames.load(ordering: .relaxed) == 1000)
    }

    @Test("the clock agrees with the system's")
    func wallClockMatchesFoundation() {
        let before = Date().timeIntervalSince1970
        let wall = Double(SystemClock.wallNanoseconds) / 1e9
        // Allow a millisecond for rounding, since a Double can't hold the time to the nanosecond.
        #expect((before - 1e-3...Date().timeIntervalSince1970 + 1e-3).contains(wall))
    }

    @Test("reading past the end of a mapping stops the process")
    func viewBeyondTheEnd() async {
        await #expect(processExitsWith: .failure) {
            let directory = try TemporaryDirectory()
            let file = try FileSystem().open(directory.path + "/a", .creatingNew)
            _ = try file.map(reserving: 4096)[0..<1]
        }
    }
}
