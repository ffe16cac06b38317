// TemporaryCluster.swift: the throwaway cluster that a prompt uses when there's no --tag.
//
// The prompt deletes this cluster when it exits. If the prompt is killed, a later playground has to clean up instead,
// and needs to tell abandoned clusters from those still in use.
//
// So each temporary cluster has a marker file, which its prompt keeps locked. The OS releases that lock however the
// process exits. If we can lock a marker file, its prompt is gone and the cluster is safe to delete.
//
// READ NEXT  MemberProcess.swift

import Disk
import Files

struct TemporaryCluster {
    private static let markerFileName = "temporary"

    let cluster: LocalCluster
    /// The marker file, which we keep open to hold the lock.
    private let lockedMarker: OpenFile

    /// Removes the clusters left behind by killed prompts. Call this inside `LocalCluster.withCreationLock`.
    static func removeAbandoned() throws(PlaygroundError) {
        for cluster in LocalCluster.all where isMarkerLocked(of: cluster) == false { try cluster.remove() }
    }

    /// Whether this is a temporary cluster whose prompt is still open. Call this inside
    /// `LocalCluster.withCreationLock`.
    static func isInUse(_ cluster: LocalCluster) -> Bool { isMarkerLocked(of: cluster) == true }

    /// Returns nil if the cluster isn't temporary, or if we can't tell.
    private static func isMarkerLocked(of cluster: LocalCluster) -> Bool? {
        let disk = FileSystem()
        let markerPath = joinPath(cluster.directory, markerFileName)
        guard disk.contains(markerPath), let file = try? disk.open(markerPath, .writing) else { return nil }
        guard let gotLock = try? file.tryLock(.exclusive) else { return nil }
        return !gotLock
    }

    /// Creates a cluster with the first unused name out of demo, demo-2 and so on. Call this inside
    /// `LocalCluster.withCreationLock`.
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

    /// Kills the members and deletes their data, ignoring errors.
    func remove() { try? cluster.remove() }
}
