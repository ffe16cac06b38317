// DiskFaults.swift: the types that describe the simulated disk's crashes, injected errors and operations.
//
// Data that has been written but not fsynced may or may not survive a crash, and storage code has to cope with every
// outcome. A test picks one with a `CrashMode`. Each mode exposes a different kind of bug:
//
//     killed         assuming that data found at startup is durable, although a power failure can still lose it
//     synced         acknowledging a write without an fsync
//     everything     assuming that unsynced data is gone after a crash
//     inOrder        mishandling a log that ends in a torn (partially completed) write
//     anySectors     relying on the order of writes, although a commit record can reach the disk before its data
//
// A `DiskFault` makes a single operation fail without a crash. A `DiskAction` records what the disk did.
//
// READ NEXT  Scenario.swift

package import Disk

/// Decides which unsynced data survives a crash. Every mode except `killed` is a power failure.
package enum CrashMode: Hashable, Sendable {
    /// Only the process dies. Unsynced data is still readable from the operating system's cache, but a later power
    /// failure can lose it unless it's fsynced first.
    case killed
    /// Only fsynced data survives.
    case synced
    /// All data survives, as if the operating system had just flushed its cache.
    case everything
    /// Operations survive in order, up to a random one. If that one is a write, it may be torn. The tear is at a sector
    /// boundary if sectors are atomic.
    case inOrder
    /// Each sector independently keeps the contents it had at the last fsync or after any later write. Each directory
    /// keeps a prefix of its changes, and each file gets one of the sizes it has had since the last fsync.
    case anySectors
    /// This many unsynced bytes survive, in the order they were written, even if that tears a sector. It lets a test
    /// crash at every byte.
    case firstBytes(Int)

    /// Every power failure mode except `firstBytes`.
    package static let powerFailures: [CrashMode] = [.synced, .everything, .inOrder, .anySectors]
    /// Every mode except `firstBytes`.
    package static let all: [CrashMode] = powerFailures + [.killed]
}

/// The kinds of disk operations. Each can fail.
package enum DiskOperation: String, Hashable, Sendable, CaseIterable {
    /// Operations that modify a file or make it durable.
    case write, truncate, preallocate, sync
    /// Operations that modify a directory or make it durable.
    case create, rename, remove, syncDirectory
    /// Operations that don't modify the disk. `list` also covers reading a file's size or status. If `open` has to
    /// create the file, it reaches a `create` crash point, but to make that creation fail, inject a fault for `open`.
    case open, list, read, map, lock
}

/// A moment at which a test can crash the disk, in the middle of a modification or an fsync. Any part of a write in
/// progress may survive, a directory change may or may not survive, and an fsync hasn't taken effect yet.
package struct CrashPoint: Hashable, Sendable {
    /// The position among all of this disk's crash points, starting at 1.
    package var number: Int
    package var kind: DiskOperation
    package var path: String
}

/// An error to inject into one future disk operation.
package struct DiskFault: Hashable, Sendable {
    package var operation: DiskOperation
    /// Only operations on a path with this suffix match. An empty suffix matches every path.
    package var pathSuffix: String
    /// How many matching operations succeed first.
    package var after: Int
    package var kind: DiskError.Kind

    package init(
        _ operation: DiskOperation, of pathSuffix: String = "", after: Int = 0, kind: DiskError.Kind = .inputOutput
    ) {
        self.operation = operation
        self.pathSuffix = pathSuffix
        self.after = after
        self.kind = kind
    }
}

/// An entry in the disk's journal: an operation that modified or fsynced something, or that failed.
package struct DiskAction: Hashable, Sendable, CustomStringConvertible {
    /// The operation's sequence number (`operationNumber`).
    package var number: Int
    package var operation: DiskOperation
    package var path: String
    /// The byte offset of a write, or the size requested by a truncation or preallocation.
    package var offset = 0
    /// The length of a write, in bytes.
    package var count = 0
    /// Nil unless the operation failed.
    package var failure: DiskError.Kind?

    /// For example, `#17 write wal/0.wal [512, 1024)`.
    package var description: String {
        var text = "#\(number) \(operation.rawValue) \(path)"
        if count > 0 { text += " [\(offset), \(offset + count))" }
        if let failure { text += ": \(failure)" }
        return text
    }
}
