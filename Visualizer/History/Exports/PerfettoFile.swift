// PerfettoFile.swift: writing slices in the Trace Event Format, which Perfetto and Chrome read.
//
// The format was made for call stacks, so two slices of one track must either follow each other or be nested.
// Concurrent writes do neither. Each slice therefore goes to the first track of its part that is free:
//
//     writes      [ put a      ]   [ put d   ]
//     writes 2        [ put b          ]
//     writes 3           [ put c ]
//
// READ NEXT  ShiVizExport.swift

import Bytes
import Identifiers
import JSON

/// Something that a part of a member did. All times are nanoseconds.
struct PerfettoSlice {
    let name: String
    let member: MemberID
    let part: Part
    var start: Int64
    let length: Int64
    /// Consecutive slices inside this one.
    var parts: [(name: String, length: Int64)] = []
    /// What Perfetto lists when the slice is selected.
    var details: [(StaticString, String)] = []
    /// The message that leaves or arrives here.
    var flow: (number: Int, isStart: Bool)?

    init(_ name: String, _ member: MemberID, _ part: Part, at start: Int64, for length: Int64 = 0) {
        (self.name, self.member, self.part) = (name, member, part)
        (self.start, self.length) = (max(0, start), max(0, length))
    }

    /// Limits a time to about two years, so that sums cannot overflow if a trace is damaged.
    static func bounded(_ nanoseconds: Int64) -> Int64 { min(max(0, nanoseconds), 1 << 56) }
}

struct PerfettoFile: ~Copyable {
    private var json = JSONWriter()
    /// The process and the thread of the slices that are being written.
    private var (process, thread) = (0, 0)
    /// For each track of the current part, when its last slice ends.
    private var tracks: [(thread: Int, end: Int64)] = []
    private var lastThread = 1000

    static func write(_ slices: [PerfettoSlice], processes: [(member: MemberID, name: String)]) -> ByteBuffer {
        var file = PerfettoFile()
        file.json.beginObject()
        file.json.key("traceEvents")
        file.json.beginArray()
        for (member, name) in processes {
            (file.process, file.thread) = (file.process + 1, 0)
            file.label("process_name", name)
            let parts = Dictionary(grouping: slices.lazy.filter { $0.member == member }, by: \.part)
            for part in Part.allCases {
                file.tracks = []
                for slice in (parts[part] ?? []).sorted(by: { $0.start < $1.start }) { file.add(slice) }
            }
        }
        file.json.endArray()
        file.json.endObject()
        return file.finish()
    }

    private consuming func finish() -> ByteBuffer { json.finish() }

    private mutating func add(_ slice: PerfettoSlice) {
        chooseTrack(for: slice)
        begin("X", slice.name)
        times(slice.start, slice.length)
        if let flow = slice.flow {
            text("bind_id", "0x" + String(flow.number + 1, radix: 16))
            json.key(flow.isStart ? "flow_out" : "flow_in")
            json.bool(true)
        }
        end(slice.details)
        var start = slice.start
        for part in slice.parts {
            begin("X", part.name)
            times(start, part.length)
            end([])
            start += part.length
        }
    }

    private mutating func chooseTrack(for slice: PerfettoSlice) {
        // A slice without duration fits inside any other one.
        let place = tracks.firstIndex { $0.end <= slice.start || slice.length == 0 } ?? tracks.count
        if place == tracks.count {
            lastThread += 1
            thread = lastThread
            tracks.append((thread, 0))
            label("thread_name", slice.part.rawValue + (place == 0 ? "" : " \(place + 1)"))
        }
        thread = tracks[place].thread
        tracks[place].end = max(tracks[place].end, slice.start + slice.length)
    }

    private mutating func label(_ kind: String, _ name: String) {
        begin("M", kind)
        end([("name", name)])
    }

    private mutating func begin(_ phase: String, _ name: String) {
        json.beginObject()
        text("ph", phase)
        text("name", name)
        json.key("pid")
        json.number(process)
        json.key("tid")
        json.number(thread)
    }

    private mutating func end(_ details: [(StaticString, String)]) {
        json.key("args")
        json.beginObject()
        for (name, value) in details { text(name, value) }
        json.endObject()
        json.endObject()
    }

    /// The format counts microseconds, and three decimals keep every nanosecond.
    private mutating func times(_ start: Int64, _ length: Int64) {
        for (name, nanoseconds) in [("ts" as StaticString, start), ("dur", length)] {
            json.key(name)
            json.raw(json: "\(nanoseconds / 1000).\(String(1000 + nanoseconds % 1000).dropFirst())")
        }
    }

    private mutating func text(_ name: StaticString, _ value: String) {
        json.key(name)
        json.string(value)
    }
}
