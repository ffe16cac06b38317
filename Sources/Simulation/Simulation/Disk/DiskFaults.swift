// DiskFaults.swift: the kinds of crashes and errors of the simulated disk, and the actions in its journal.
//
// Each kind of crash finds a different mistake in the program under test:
//
//     killed         the program treats the data that it finds at a start as durable. A power failure can still lose it
//     synced         the program acknowledges data without a sync
//     everything     the program relies on the loss of unsynced data
//     inOrder        the program cannot handle a log that ends with a torn write
//     anySectors     the program relies on the order of writes. A commit record may reach the disk before its data
//
// READ NEXT  Scenario.swift

package import Disk

/// Which unsynced data survives a crash. With `killed`, only the process ends; the others are power failures.
package enum CrashMode: Hashable, Sendable {
    /// All of it can be read, because the operating system still has it in memory. But it is not durable: unless it is
    /// synced first, the next power failure may lose it.
    case killed
    /// None of it.
    case synced
    /// All of it, as if the operating system had just written it to disk.
    case everything
    /// All operations up to a random one, in order. If that one is a write, it is torn, between two sectors if sectors
    /// are atomic.
    case inOrder
    /// A random version of each sector: that of the last sync or of any later write. Each directory keeps the first few
    /// of its changes, and each file has one of the sizes that it had since the last sync.
    case anySectors
    /// The first unsynced bytes, in the order in which they were written. Even a sector can be torn. For tests that
    /// crash at every byte.
    case firstBytes(Int)

    /// All kinds of power failures, except `firstBytes`.
    package static let powerFailures: [CrashMode] = [.synced, .everything, .inOrder, .anySectors]
    /// All kinds of crashes, except `firstBytes`.
    package static let all: [CrashMode] = powerFailures + [.killed]
}

/// The kinds of disk operations. Each can fail.
package enum DiskOperation: String, Hashable, Sendable, CaseIterable {
    /// Changing the content of a file, or making it durable.
    case write, truncate, preallocate, sync
    /// Changing names, or making them durable.
    case create, rename, remove, syncDirectory
    /// Operations that change nothing on the disk. `list` reads names. If `open` has to create the file, a crash point
    /// of the kind `create` follows. To make the creation fail, request an error of `open`.
    case open, list, read, map, lock
}

/// A change or a sync in progress. A crash now could leave a state that no crash at another moment leaves: any part of
/// a write may survive, a change of a name may or may not survive, and a sync has not taken effect yet.
package struct CrashPoint: Hashable, Sendable {
    /// Counted from 1, for all kinds together.
    package var number: Int
    package var kind: DiskOperation
    /// The file or directory.
    package var path: String
}

/// An error that a test has requested.
package struct DiskFault: Hashable, Sendable {
    package var operation: DiskOperation
    /// The end of the path of the file or directory. An empty string matches all.
    package var pathSuffix: String
    /// How many matching operations succeed first.
    package var after: Int
    /// The kind of error.
    package var kind: DiskError.Kind

    /// Creates an error that happens once.
    package init(
        _ operation: DiskOperation, of pathSuffix: String = "", after: Int = 0, kind: DiskError.Kind = .inputOutput
    ) {
        self.operation = operation
        self.pathSuffix = pathSuffix
        self.after = after
        self.kind = kind
    }
}

/// One action of a disk.
package struct DiskAction: Hashable, Sendable, CustomStringConvertible {
    /// The number of the disk operation.
    package var number: Int
    package var operation: DiskOperation
    package var path: String
    /// The position in the file.
    package var offset = 0
    package var count = 0
    /// The error, if it failed.
    package var failure: DiskError.Kind?

    /// `#17 write wal/0.wal [512, 1024)`
    package var description: String {
        var text = "#\(number) \(operation.rawValue) \(path)"
        if count > 0 { text += " [\(offset), \(offset + count))" }
        if let failure { text += ": \(failure)" }
        return text
    }
}
