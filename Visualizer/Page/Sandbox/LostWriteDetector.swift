// LostWriteDetector.swift: detects when the sandbox's cluster loses a write that it had acknowledged.
//
// Once a client has been told that its write succeeded, Raft guarantees that the entry keeps its place in the log. The
// user can break that guarantee, for example by disabling a safety rule, and the page should say so when it happens.
//
// We remember the index and term of every acknowledged write. It's lost as soon as any member commits a different entry
// at that index: that member will never apply the write, so a client that reads from it won't find it.
//
// READ NEXT  DiskCommands.swift

import Identifiers
import Raft
import Simulator

struct LostWriteDetector {
    struct Loss {
        /// When the loss was detected, in simulated milliseconds.
        let time: Int
        let message: String
    }

    private struct AcknowledgedWrite {
        let position: Raft.Position
        /// A short description, such as "x=1".
        let label: String
    }

    private var writes: [AcknowledgedWrite] = []
    /// The first loss that was detected, if any. We stop checking after that.
    private(set) var loss: Loss?

    mutating func recordAcknowledged(_ position: Raft.Position, label: String) {
        writes.append(AcknowledgedWrite(position: position, label: label))
    }

    /// Compares the acknowledged writes with the log of every member that's up, and sets `loss` on a mismatch.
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
