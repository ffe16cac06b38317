// StorageMap.swift: what is where in the files of a member. START HERE.
//
//     member/wal/*.wal --LogReader---> LogMap ---+--> StoragePicture.swift    `visualizer storage`
//     member/snap/db ---RawPages---> TreeMap --+--> DiskFilm.swift          the open disk in the browser
//                                                        '--> NamedBytes.swift  the bytes of one record or page
//
// The readers are those of the server and of `etcdutl`, and so are the words for damage. They accept any bytes, so a
// damaged file has a map, too. It ends where a server would stop reading.
//
// SHOWN BY   test_storage_pictures.py, test_disk_in_browser.py
// READ NEXT  LogMap.swift

package import Bytes

/// The maps of a data directory, or of a snapshot, which has no log. Valid as long as the bytes of the database.
package struct StorageMap {
    let name: String
    let log: LogMap?
    let tree: TreeMap?

    package init(_ name: String, log: LogMap?, database: ByteView?) {
        self.name = name
        self.log = log
        // A snapshot ends with a checksum of 32 bytes.
        tree = database.map { TreeMap($0.count % 512 == 32 ? $0.prefix($0.count - 32) : $0) }
    }
}
