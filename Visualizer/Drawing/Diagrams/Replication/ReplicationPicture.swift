// ReplicationPicture.swift: the logs of all members, and how a log that differs is repaired.
//
// A leader makes each follower's log equal to its own (Raft paper, sections 5.3 and 5.4; Ongaro's thesis, section 3.5).
// The picture is a series of frames. Each frame shows all logs at one moment, and between two frames are the messages
// that led from one to the next.
//
//     A  n3 rejects                       1   2   3   4   5    commit  durable  applied   leader's view
//        n1  leader    term 3            [1] [1] [1] [3] [3]      5       5        5
//        n3  follower  term 3            [1] [1] [1] (2) (2)      3       5        3      match 0, next 6, probe
//                  |
//                  |   n1 -> n3  Append ...
//                  v
//     B  ...
//
//     [3]  an entry of term 3 that the member knows to be committed      (2)  an entry of term 2 that it does not
//
// THE LEADER'S VIEW of a follower is the last entry on which both logs agree (match), the first entry to send (next),
// and how the leader sends entries (Raft/Progress.swift).
//
// EACH FRAME IS A CONSISTENT CUT, a prefix of the causal order, so it never contains an effect without its cause. The
// machines may not have been in these states at exactly the same time, but no member could have noticed a difference.
//
// The frames show the moments at which a log changed in a way that needs an explanation (CutChoice.swift).
//
// READ NEXT  CutChoice.swift

import Identifiers
import Trace
import TraceModel

/// Shows all logs at several consistent cuts, and what happened in between.
package enum ReplicationPicture {
    static let subtitle =
        "columns = log index, rows = members; each frame is one consistent cut of the cluster; lines between frames = what "
        + "happened between two cuts"

    package static func draw(_ request: PictureRequest, width: Int) throws(PictureError) -> Picture {
        var scene = try ReplicationScene(focused(request))
        try scene.selection?.requireEntries(for: .replication)
        scene.walk()
        let title = request.title ?? scene.headline
        var canvas = Canvas(title: title, subtitle: subtitle, about: scene.summary)
        let bottom = scene.paint(on: &canvas, top: Canvas.top + 4)
        let legend = Self.legend(scene.entryStatuses)
        let below = canvas.legend(legend, at: Point(0, bottom + 20), width: max(560, scene.width))
        canvas.text(
            Words(
                "number and fill = term of the entry, with its command below; conf = membership change",
                size: 8.5, color: Palette.quiet),
            at: Point(0, below + 10), classes: "legend")
        return Picture(canvas, scene.text(title, width), scene.footnotes, below: below + 24, stating: scene.claims)
    }

    /// If the logs are too long to be drawn and the user has not chosen a part, selects the entries that were last
    /// repaired.
    private static func focused(_ request: PictureRequest) -> PictureRequest {
        let filter = request.filter
        guard filter.terms == nil, filter.indexes == nil, filter.keys.isEmpty, filter.request == nil,
            filter.window == nil, let repair = request.history.lastRepair
        else { return request }
        let limit = UInt64(ReplicationScene.columnLimit)
        guard request.history.lastEntry.rawValue > limit else { return request }
        var focused = request
        let first = min(max(2, repair.lowerBound.rawValue) - 1, .max - limit)
        focused.filter.indexes = first...(first + limit - 1)
        return focused
    }

    /// The legend, limited to the kinds of boxes in this picture.
    private static func legend(_ entryStatuses: Set<ReplicationScene.EntryStatus>) -> [LegendItem] {
        let items: [(entryStatus: ReplicationScene.EntryStatus, term: UInt64, words: String, isUsed: Bool)] = [
            (.committed, 2, "committed: thick, bold", true),
            (.open, 2, "not known to be committed: thin", !entryStatuses.isDisjoint(with: [.open, .freshOpen])),
            (.conflicting, 2, "differs from the leader's", entryStatuses.contains(.conflicting)),
            (.fresh, 3, "new in this frame: green", !entryStatuses.isDisjoint(with: [.fresh, .freshOpen])),
        ]
        let open = ReplicationScene.EntryStatus.open
        return items.filter(\.isUsed).map { item in
            .box(item.entryStatus.look(item.term, isDurable: true), item.entryStatus.cell(item.term, "cmd"), item.words)
        } + [.box(open.look(2, isDurable: false), open.cell(2, "cmd"), "only in memory: dashed")]
    }
}
