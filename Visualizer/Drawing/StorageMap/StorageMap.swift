// StorageMap.swift: mapping the layout of a member's files. START HERE.
//
// A member keeps its data in a write-ahead log (WAL) and a B+tree database, both in binary formats. This module works
// out where the WAL records and database pages are and what they contain, so that the visualizer can draw them:
//
//     member/wal/*.wal --LogReader--> WALMap ---+--> StorageReport.swift     `visualizer storage`
//     member/snap/db ----RawPages---> TreeMap --+--> DiskAnimation.swift     the disk viewer in the browser
//                                               '--> AnnotatedBytes.swift    the bytes of one record or page
//
// We use the same readers as the server and `etcdutl`, and report corruption with the same messages. The readers accept
// arbitrary bytes, so even a corrupt file can be mapped. The WAL's map ends where a server would stop reading, and the
// database's map skips the pages it can't read.
//
// SHOWN BY   test_storage_pictures.py, test_disk_in_browser.py
// READ NEXT  WALMap.swift

package import Bytes

/// The layout of a data directory, or of a snapshot, which has no WAL. It borrows the database's bytes and must not
/// outlive them.
package struct StorageMap {
    private static let snapshotChecksumBytes = 32
    /// A database's size is always a multiple of this.
    private static let databaseAlignment = 512

    /// The path to show in the diagram.
    let name: String
    /// Nil if there's no WAL.
    let wal: WALMap?
    /// Nil if there's no database.
    let tree: TreeMap?

    package init(_ name: String, log wal: WALMap?, database: ByteView?) {
        self.name = name
        self.wal = wal
        tree = database.map { file in TreeMap(Self.withoutSnapshotChecksum(file)) }
    }

    /// A snapshot is a database with a checksum appended, so we can recognize one by the bytes left over at its end.
    private static func withoutSnapshotChecksum(_ file: ByteView) -> ByteView {
        guard file.count % databaseAlignment == snapshotChecksumBytes else { return file }
        return file.prefix(file.count - snapshotChecksumBytes)
    }
}
