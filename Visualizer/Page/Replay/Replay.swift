// Replay.swift: a history as one HTML file, in which a reader steps forward and back. START HERE.
//
//     CausalHistory --Recording--> tables of facts --JSON--.
//                                                          +--> one file that needs no network
//     ReplayPage: HTML, CSS, JavaScript -------------------'
//
// The page decides nothing about the cluster. A STEP is one event, in the order of the event list, and a FACT is
// something that holds from one step until another: "n2 is a candidate in term 3", "entry 7 is in the log of n1". This
// module computes all facts with the code that the pictures use. To show a moment, the page only looks up those that
// hold then.
//
// A long history is cut into CHAPTERS. Each has all facts that hold during any of its steps, so the page reads only one
// chapter at a time.
//
// The sandbox and the live page use the same data. They ask for a new, short replay whenever their cluster moves on.
//
// RULES    Replay-T1  Keys, values and names stay text. The JSON contains no `<`, and the page never parses them as
//              HTML.
// SHOWN BY   test_replays.py
// READ NEXT  Facts.swift

import Bytes
package import Diagrams
import JSON
package import TraceModel

/// A history, prepared for the page.
package struct Replay: Sendable {
    /// The most steps in one chapter.
    static let chapterLength = 100_000

    private let title: String
    private let predicts: Bool
    /// One history, or two that begin in the same way.
    private let futures: [Recording]

    /// With `predicts`, the page hides votes and commits until the viewer has predicted them. `otherFuture` is shown
    /// next to the history, under its own title. The page has controls, so of the filters only those for keys are used.
    /// If the history is an excerpt, the timeline comes from `outline`. `isRingOnly` skips what only the detailed views need,
    /// which is most of the work.
    package init(
        _ request: PictureRequest, predicts: Bool = false, otherFuture: PictureRequest? = nil,
        outline: CausalHistory? = nil, isRingOnly: Bool = false
    ) {
        title = request.title ?? "Replay of " + request.names.members.map { request.names[$0] }.joined(separator: " ")
        self.predicts = predicts
        futures = [request, otherFuture].compactMap(\.self).map {
            Recording($0, outline: outline, isRingOnly: isRingOnly)
        }
    }

    /// The table of contents, followed by the chapters, each as JSON.
    var data: [String] { [Self.text { writeContents(to: &$0) }] + chapters }

    /// Only the data, as one list. ReplayFile.swift has the whole page.
    package var json: String { "[" + data.joined(separator: ",") + "]" }

    private var chapters: [String] {
        futures.flatMap { future in
            Self.chapters(of: future).map { steps in Self.text { future.write(steps, to: &$0) } }
        }
    }

    private static func chapters(of future: Recording) -> [Range<Int>] {
        stride(from: 0, to: max(1, future.count), by: chapterLength).map { $0..<min(future.count, $0 + chapterLength) }
    }

    private func writeContents(to json: inout JSONWriter) {
        json.beginObject()
        json.field("title", .text(title))
        json.field("predicts", Cell(predicts))
        json.field("chapterLength", Cell(Self.chapterLength))
        if futures.count == 2 { json.field("difference", Cell(futures[0].firstDifference(from: futures[1]))) }
        json.key("futures")
        json.beginArray()
        for future in futures {
            json.beginObject()
            future.writeSummary(to: &json)
            json.key("chapterTimes")
            json.beginArray()
            for steps in Self.chapters(of: future) { json.number(future.time(ofStep: steps.lowerBound)) }
            json.endArray()
            json.endObject()
        }
        json.endArray()
        json.endObject()
    }

    /// Go's escaping leaves no `<` in the text, so no key can end the script element that contains it (Replay-T1).
    private static func text(_ write: (inout JSONWriter) -> Void) -> String {
        var json = JSONWriter(escaping: .asGo)
        write(&json)
        let buffer = json.finish()
        return buffer.view.lossyText
    }
}
