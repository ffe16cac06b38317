// LostWriteDetector.swift: notices when a confirmed write is lost.
//
// An OK promises that the write keeps its position in the log forever. The promise is broken as soon as any member
// commits another entry at that index: this member will never apply the write, and a client that reads there will not
// find it.
//
// READ NEXT  DiskCommands.swift

import Identifiers
import Raft
import Simulation

struct LostWriteDetector {
    struct Loss {
        let time: Int
        let message: String
    }

    private struct AcknowledgedWrite {
        let position: Raft.Position
        /// A short description, such as "x=1".
        let label: String
    }

    private var writes: [AcknowledgedWrite] = []
    private(set) var loss: Loss?

    mutating func recordAcknowledged(_ position: Raft.Position, label: String) {
        writes.append(AcknowledgedWrite(position: position, label: label))
    }

    mutating func check(_ cluster: Cluster) {
        guard loss == nil, !writes.isEmpty else { return }
        for id in cluster.ids {
            guard let log = cluster.member(id).raft?.log else { continue }
            for write in writes {
                // We can't check a compacted entry, and an uncommitted one may still be replaced with the right one.
                let index = write.position.index
                guard log.first <= index, index <= log.committed else { continue }
                if log.contains(write.position) { continue }

                let message =
                    "The write `\(write.label)` was acknowledged as entry \(index), "
                    + "but \(cluster.name(of: id)) committed a different entry at that index."
                loss = Loss(time: cluster.now, message: message)
                return
            }
        }
    }
}
