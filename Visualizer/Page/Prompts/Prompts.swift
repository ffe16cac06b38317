// Prompts.swift: what the prompt of `playground` shares with the one in a browser tab. START HERE.
//
// One controls real processes and the other a simulated cluster, but both have the same grammar and help, draw the same
// pictures, write the same example keys, and report a load in the same words.
//
// A plain picture is about the last thing that the user did or broke. The traces have all of that, also the requests of
// other clients, so a prompt only says which keys are its own: those of `load`.
//
// With `--details`, `draw write` and `draw read` show the last request, `draw replication` how a log was last repaired, and `draw mvcc`
// all keys with their revisions, except those of `load`. The other pictures show the part around the last election.
//
// READ NEXT  TypedLine.swift

package import Diagrams
package import TraceModel

extension PictureRequest {
    /// Chooses what the command `draw` shows of a history.
    package init(latest kind: PictureKind, in history: CausalHistory, key: String?, isDetailed: Bool) {
        self.init(history)
        prefersLatest = true
        if let key { filter.keys = [key] }
        if kind == .mvcc || !isDetailed { filter.hiddenKeys = [LoadReport.prefix] }
        guard isDetailed else { return }
        let isRepair = kind == .replication && history.lastRepair != nil
        guard [.election, .replication, .timeline].contains(kind), !isRepair, let election = LastElection(in: history)
        else { return }
        filter.window = election.window
        if kind == .election { title = election.title(names) }
    }
}
