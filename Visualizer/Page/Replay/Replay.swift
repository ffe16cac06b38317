// Replay.swift: turning a cluster's history into an HTML page you can step through. START HERE.
//
// A replay lets you move forward and backward through a run and see the cluster's state after each event:
//
//     CausalHistory --Recording--> tables --JSON-----------.
//                                                          +--> a single file that works offline
//     JavaScript/ReplayViewer: HTML, CSS, JavaScript ------'
//
// The page itself draws no conclusions about the cluster. This module computes everything in advance, using the same
// code as the diagrams, and stores it in tables. The events are numbered in the order of the event list, and each row
// says something that's true for a range of events, such as "n2 is a candidate in term 3" or "entry 7 is in n1's Raft
// log". To show an event, the page just looks up the rows whose range includes it.
//
// A long history is split into chapters. Each chapter contains every row that holds during any of its events, so the
// page only has to read one chapter at a time.
//
// The sandbox and the live page use the same format. They request a new, short replay whenever their cluster advances.
//
// RULES    Replay-T1  Keys, values and names are always treated as text, so they can't inject markup. The JSON contains
//              no `<`, and the page never parses them as HTML.
// SHOWN BY   test_replays.py
// READ NEXT  Table.swift

import Bytes
package import Drawing
package import History
import JSON

/// A history, prepared for the page.
package struct Replay: Sendable {
    /// The most events in one chapter.
    static let chapterLength = 100_000

    private let title: String
    private let predicts: Bool
    /// One run, or two that start the same way and then diverge.
    private let recordings: [Recording]

    /// With `predicts`, the page hides votes and commits until the viewer has predicted them. `alternative` is a
    /// second run, shown alongside under its own title. Only the request's key filters apply, because the page has
    /// its own controls. If the history is an excerpt, the timeline comes from `overview`, with any other clusters
    /// that it has.
    /// `isRingOnly` skips the data that only the detailed views need, which is most of the work. The live page
    /// asks for a replay several times per second, so it turns off `includesCode` until the user opens the code.
    package init(
        _ request: DiagramRequest, predicts: Bool = false, alternative: DiagramRequest? = nil,
        overview: CausalHistory? = nil, isRingOnly: Bool = false, includesCode: Bool = true
    ) {
        let memberNames = request.names.members.map { request.names[$0] }
        title = request.title ?? "Replay of " + memberNames.joined(separator: " ")
        self.predicts = predicts
        recordings = [request, alternative].compactMap(\.self).map {
            Recording($0, overview: overview, isRingOnly: isRingOnly, includesCode: includesCode)
        }
    }

    /// The table of contents, followed by the chapters, each as JSON.
    var data: [String] { [Self.encode { writeContents(to: &$0) }] + chapters }

    /// The same data as one JSON array, for a page that's already loaded. ReplayFile.swift produces a whole page.
    package var json: String { "[" + data.joined(separator: ",") + "]" }

    private var chapters: [String] {
        recordings.flatMap { recording in
            Self.chapterRanges(of: recording).map { events in Self.encode { recording.write(events, to: &$0) } }
        }
    }

    /// Splits a recording's events into chapters. An empty recording still gets one.
    private static func chapterRanges(of recording: Recording) -> [Range<Int>] {
        stride(from: 0, to: max(1, recording.eventCount), by: chapterLength).map { start in
            start..<min(recording.eventCount, start + chapterLength)
        }
    }

    /// Writes what the page needs before it loads any chapter. ReplayData.js documents the fields.
    private func writeContents(to json: inout JSONWriter) {
        json.beginObject()
        json.field("title", .text(title))
        json.field("isQuiz", Cell(predicts))
        json.field("chapterLength", Cell(Self.chapterLength))
        if recordings.count == 2 {
            json.field("firstDifference", Cell(recordings[0].firstDifference(from: recordings[1])))
        }

        json.key("recordings")
        json.beginArray()
        for recording in recordings {
            json.beginObject()
            recording.writeSummary(to: &json)
            json.key("chapterTimes")
            json.beginArray()
            for events in Self.chapterRanges(of: recording) { json.number(recording.time(ofEvent: events.lowerBound)) }
            json.endArray()
            json.endObject()
        }
        json.endArray()
        json.endObject()
    }

    /// Returns the JSON that `write` produces. We escape `<` as Go does, so that a key or value can't close the
    /// surrounding script element (Replay-T1).
    private static func encode(_ write: (inout JSONWriter) -> Void) -> String {
        var json = JSONWriter(escaping: .asGo)
        write(&json)
        let buffer = json.finish()
        return buffer.view.lossyText
    }
}
