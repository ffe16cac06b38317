// PictureKind.swift: the available pictures, by the names used on the command line.
//
// READ NEXT  Canvas.swift

package enum PictureKind: String, CaseIterable, Sendable {
    /// The roles of all members over time, with messages and votes.
    case election
    /// The logs of all members side by side, at several moments.
    case replication
    /// One write, from the client through each part of a member and back.
    case write
    /// One read, drawn in the same way.
    case read
    /// All keys with their revisions.
    case mvcc
    /// All events, one per line.
    case timeline

    /// A short description for the command's help.
    package var about: String {
        switch self {
        case .election: "the roles of all members over time, with messages, timeouts and votes"
        case .replication: "the logs of all members at several moments, and how a log that differs is repaired"
        case .write: "one write through every part of a member, and how long each part took"
        case .read: "one read: what it waits for, and what a serializable read skips"
        case .mvcc: "all revisions of all keys: generations, tombstones, compaction, results of reads"
        case .timeline: "all events, one per line"
        }
    }

    /// Explains why a filter does not apply to this picture, or returns nil if it does. Ignoring such a filter would
    /// draw something that the user did not ask for.
    package func rejection(of filter: Filter) -> String? {
        if filter.showsAll, [.write, .read, .mvcc].contains(self) {
            return "`\(rawValue)` does not support --all: it leaves out no repeated events"
        }
        if self == .read, filter.terms != nil || filter.indexes != nil {
            return "`read` does not support --terms and --indexes: a read has no log entry"
        }
        return nil
    }

    package func draw(_ request: PictureRequest, width: Int) throws(PictureError) -> Picture {
        switch self {
        case .election: try ElectionPicture.draw(request, width: width)
        case .replication: try ReplicationPicture.draw(request, width: width)
        case .write: try WritePicture.draw(request, width: width)
        case .read: try ReadPicture.draw(request, width: width)
        case .mvcc: try MVCCPicture.draw(request, width: width)
        case .timeline: try TimelinePicture.draw(request, width: width)
        }
    }
}
