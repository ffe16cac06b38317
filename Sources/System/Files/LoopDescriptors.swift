// LoopDescriptors.swift: the two kinds of file descriptors that an event loop opens without libuv.
//
// They're in this module because Linux and macOS open them differently (portable.c).

import CFiles
import SystemLibc

/// Lets any thread wake an event loop. It's an eventfd on Linux, and a pipe on macOS.
package final class WakeupDescriptor: Sendable {
    private let ends = files_open_wakeup()

    package init() {}

    deinit {
        close(ends.reader)
        if ends.writer != ends.reader { close(ends.writer) }
    }

    /// The descriptor for the loop to poll, or -1 if we couldn't open one.
    package var reader: Int32 { ends.reader }

    /// Makes `reader` readable. Never blocks.
    package func signal() {
        var count: UInt64 = 1
        // SAFETY: the call reads the variable and keeps no pointer.
        unsafe write(ends.writer, &count, MemoryLayout<UInt64>.size)
    }

    /// Consumes at least one pending signal, if there is any. Never blocks.
    package func acknowledge() {
        var count: UInt64 = 0
        // SAFETY: the call fills the variable and keeps no pointer.
        unsafe read(ends.reader, &count, MemoryLayout<UInt64>.size)
    }
}

/// Opens a stream socket that child processes won't inherit. Returns -1 and sets `errno` on failure.
package func openStreamSocket(family: Int32) -> Int32 { files_open_socket(family, streamSocketType) }

/// Like `openStreamSocket`, but for UDP.
package func openDatagramSocket(family: Int32) -> Int32 { files_open_socket(family, datagramSocketType) }
