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

    private var promised: [(position: Raft.Position, label: String)] = []
    private(set) var loss: Loss?

    /// A member has confirmed a write, which has this index and term.
    mutating func recordAcknowledged(_ position: Raft.Position, label: String) { promised.append((position, label)) }

    mutating func check(_ cluster: Cluster) {
        guard loss == nil, !promised.isEmpty else { return }
        for id in cluster.ids {
            guard let log = cluster.member(id).raft?.log else { continue }
            for (position, label) in promised where log.first <= position.index && position.index <= log.committed {
                guard !log.contains(position) else { continue }
                let words =
                    "The write `\(label)` was acknowledged as entry \(position.index), "
                    + "but \(cluster.name(of: id)) committed a different entry at that index."
                return loss = Loss(time: cluster.now, message: words)
            }
        }
    }
}
