// StateFiles.swift: reads and writes the playground's own files.
//
// The playground keeps its state in small text files with one value per line, which LocalCluster.swift lists. Unlike a
// member's data, they're written without an fsync.
//
// READ NEXT  StatusTable.swift

import Bytes
import Disk
import Files

extension FileSystem {
    private static let maxStateFileBytes = 1 << 20

    /// Returns a small file's lines, ignoring any text after the last newline. Returns nil if the file can't be read.
    func lines(of path: String) -> [String]? {
        let text = try? contents(of: path, limit: Self.maxStateFileBytes).lossyText
        return text?.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map(String.init)
    }

    /// Creates or overwrites a file, ending each line with a newline.
    func write(_ lines: [String], to path: String) throws(PlaygroundError) {
        let text = ByteSlice(utf8: lines.map { $0 + "\n" }.joined())
        try wrapDiskErrors { () throws(DiskError) in try open(path, .replacing).write(text.view, at: 0) }
    }

    /// Writes a file that other users may read, such as a saved diagram.
    func writeWorldReadable(_ bytes: ByteView, as path: String) throws(PlaygroundError) {
        var mode = OpenMode.replacing
        mode.permissions = .shared
        try wrapDiskErrors { () throws(DiskError) in try open(path, mode).write(bytes, at: 0) }
    }

    /// Removes a directory and everything in it.
    func removeAll(_ path: String) throws(PlaygroundError) {
        try wrapDiskErrors { () throws(DiskError) in try removeTree(path) }
    }
}
