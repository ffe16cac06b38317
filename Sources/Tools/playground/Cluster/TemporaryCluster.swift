// TemporaryCluster.swift: the cluster of a prompt without a tag.
//
// Its data is removed when the prompt ends. A prompt that is killed cannot do that, so a later one does. To show that
// it is running, each prompt holds a lock on a file of its cluster. The system releases the lock when the process ends,
// for whatever reason. The next prompt without a tag, and the next `start`, remove all temporary clusters whose file
// they can lock.
//
// READ NEXT  MemberProcess.swift

import Disk
import Files

struct TemporaryCluster {
    private static let markerFileName = "temporary"

    let cluster: LocalCluster
    /// The marker file, which we keep open to hold the lock.
    private let lockedMarker: OpenFile

    /// Removes the clusters of prompts that were killed. Call this in `LocalCluster.exclusively`.
    static func removeAbandoned() throws(PlaygroundError) {
        let disk = FileSystem()
        for cluster in LocalCluster.all {
            let markerPath = joinPath(cluster.directory, Self.markerFileName)
            guard disk.fileExists(markerPath), let file = try? disk.open(markerPath, .writing) else { continue }
            if (try? file.tryLock(.exclusive)) == true { try cluster.remove() }
        }
    }

    /// Call this in `LocalCluster.exclusively`.
    init(_ options: LocalCluster.Options) throws(PlaygroundError) {
        try Self.removeAbandoned()

        var name = "demo"
        var number = 1
        while LocalCluster(named: name) != nil {
            number += 1
            name = "demo-\(number)"
        }
        cluster = try LocalCluster.create(name, options)

        let disk = FileSystem()
        let markerPath = joinPath(cluster.directory, Self.markerFileName)
        lockedMarker = try disk.wrapDiskErrors { () throws(DiskError) in
            let file = try disk.open(markerPath, .creatingIfMissing)
            _ = try file.tryLock(.exclusive)
            return file
        }
    }

    func remove() { try? cluster.remove() }
}
