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
    let cluster: Cluster
    /// The locked file.
    private let owner: OpenFile

    /// Removes the clusters of prompts that were killed. Call this in `Cluster.exclusively`.
    static func removeAbandoned() throws(Problem) {
        let disk = FileSystem()
        for old in Cluster.all {
            let mark = joinPath(old.directory, "temporary")
            guard disk.contains(mark), let file = try? disk.open(mark, .writing) else { continue }
            if (try? file.tryLock(.exclusive)) == true { try old.remove() }
        }
    }

    /// Call this in `Cluster.exclusively`.
    init(_ options: Cluster.Options) throws(Problem) {
        try Self.removeAbandoned()
        let disk = FileSystem()
        var (name, number) = ("demo", 1)
        while Cluster(named: name) != nil {
            number += 1
            name = "demo-\(number)"
        }
        cluster = try Cluster.create(name, options)
        let mark = joinPath(cluster.directory, "temporary")
        owner = try disk.attempt { () throws(DiskError) in
            let file = try disk.open(mark, .creatingIfMissing)
            _ = try file.tryLock(.exclusive)
            return file
        }
    }

    func remove() { try? cluster.remove() }
}
