// ProcessTable.swift: what the kernel knows about running processes, including this one.
//
// POSIX has no interface for this. Linux offers files under /proc, and macOS has libproc and sysctl, so there's a
// version of `ProcessTable` for each. ChildProcess.swift and ThisProcess.swift are its only users.
//
// READ NEXT  SystemClock.swift

import Bytes
import CFiles
import Disk
import SystemLibc

#if os(Linux)
    enum ProcessTable {
        static var processes: [Int32] { ((try? FileSystem().list("/proc")) ?? []).compactMap { Int32($0) } }

        /// A process's arguments, each followed by a zero byte. Nil if it has exited or is a kernel thread.
        static func commandLine(of process: Int32) -> String? {
            guard let file = try? FileSystem().open("/proc/\(process)/cmdline", .reading) else { return nil }
            // The command line is also briefly empty during `exec`. We can tell because the process has an executable,
            // and in that case we retry every millisecond for about five seconds.
            let maxAttempts = 5000
            for _ in 0..<maxAttempts {
                var line = ByteBuffer()
                guard (try? file.read(64 * 1024, at: 0, into: &line)) != nil else { return nil }
                if line.count > 0 { return line.view.lossyText }
                // SAFETY: the path is passed as a C string that is valid until the call returns.
                guard unsafe access("/proc/\(process)/exe", F_OK) == 0 else { return nil }
                usleep(1000)
            }
            return nil
        }

        static func hasEnded(_ process: Int32) -> Bool {
            let disk = FileSystem()
            guard let threads = try? disk.list("/proc/\(process)/task"),
                let file = try? disk.open("/proc/\(process)/status", .reading)
            else { return true }
            var status = ByteBuffer()
            guard (try? file.read(4096, at: 0, into: &status)) != nil else { return true }
            // The first thread remains as a zombie until the parent has received the exit code.
            return threads.count <= 1 && status.view.lossyText.contains("State:\tZ")
        }

        static var executable: String {
            var path = [UInt8](repeating: 0, count: Int(PATH_MAX))
            // SAFETY: readlink writes at most `count` bytes into the array and keeps no pointer.
            let length = unsafe path.withUnsafeMutableBytes { bytes in
                unsafe readlink("/proc/self/exe", bytes.bindMemory(to: CChar.self).baseAddress!, bytes.count)
            }
            return String(decoding: path.prefix(max(0, length)), as: UTF8.self)
        }

        static func readMemoryAndFiles(into usage: inout ThisProcess.Usage) {
            let disk = FileSystem()
            // Since Linux 6.2, the size of this directory is the number of open files. Listing it takes a microsecond
            // for each of them, and the list contains the descriptor with which it is read.
            usage.openFiles = (try? disk.status(of: "/proc/self/fd"))?.size ?? 0
            if usage.openFiles == 0, let descriptors = try? disk.list("/proc/self/fd") {
                usage.openFiles = descriptors.count - 1
            }

            // The first two numbers in statm are the virtual and resident sizes, in pages.
            var text = ByteBuffer()
            if let file = try? disk.open("/proc/self/statm", .reading) { _ = try? file.read(200, at: 0, into: &text) }
            let pages = text.view.lossyText.split(separator: " ").prefix(2).compactMap { Int($0) }
            if pages.count == 2 {
                usage.virtualBytes = pages[0] * Int(getpagesize())
                usage.residentBytes = pages[1] * Int(getpagesize())
            }
        }
    }
#else
    enum ProcessTable {
        static var processes: [Int32] {
            // Without a buffer, the call returns an estimate. Leave room for processes that start in the meantime.
            var processes = [Int32](repeating: 0, count: 2 * max(1, Int(proc_listallpids(nil, 0))))
            // SAFETY: the call stays within the buffer and keeps no pointer.
            let count = unsafe processes.withUnsafeMutableBytes {
                unsafe proc_listallpids($0.baseAddress, Int32($0.count))
            }
            return Array(processes.prefix(max(0, Int(count))))
        }

        /// A process's arguments, each followed by a zero byte, along with their count, its executable's path and its
        /// environment. Nil if it has exited or belongs to another user.
        static func commandLine(of process: Int32) -> String? {
            var query = [CTL_KERN, KERN_PROCARGS2, process]
            var size = 0
            // SAFETY: the first call only reports the size, and the second writes at most `size` bytes.
            guard unsafe sysctl(&query, UInt32(query.count), nil, &size, nil, 0) == 0 else { return nil }
            var bytes = [UInt8](repeating: 0, count: size)
            guard unsafe sysctl(&query, UInt32(query.count), &bytes, &size, nil, 0) == 0 else { return nil }
            return String(decoding: bytes.prefix(size), as: UTF8.self)
        }

        static func hasEnded(_ process: Int32) -> Bool {
            var query = [CTL_KERN, KERN_PROC, KERN_PROC_PID, process]
            // SAFETY: the call writes at most `size` bytes, and we don't follow the pointers in the result.
            var entry = unsafe kinfo_proc()
            var size = unsafe MemoryLayout<kinfo_proc>.size
            guard unsafe sysctl(&query, UInt32(query.count), &entry, &size, nil, 0) == 0 else { return false }
            // The result is empty if there's no such process.
            return unsafe size == 0 || Int32(entry.kp_proc.p_stat) == SZOMB
        }

        static var executable: String {
            var path = [UInt8](repeating: 0, count: Int(PATH_MAX))
            // SAFETY: the call stays within the buffer and keeps no pointer.
            let length = unsafe proc_pidpath(getpid(), &path, UInt32(PATH_MAX))
            return String(decoding: path.prefix(max(0, Int(length))), as: UTF8.self)
        }

        static func readMemoryAndFiles(into usage: inout ThisProcess.Usage) {
            // The list contains the descriptor with which it is read.
            if let descriptors = try? FileSystem().list("/dev/fd") { usage.openFiles = descriptors.count - 1 }

            var task = proc_taskinfo()
            let size = Int32(MemoryLayout<proc_taskinfo>.size)
            // SAFETY: the call fills the structure and keeps no pointer.
            guard unsafe proc_pidinfo(getpid(), PROC_PIDTASKINFO, 0, &task, size) == size else { return }
            usage.virtualBytes = Int(task.pti_virtual_size)
            usage.residentBytes = Int(task.pti_resident_size)
        }
    }
#endif
