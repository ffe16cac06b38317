// EventListJSON.swift: writes the event list as JSON lines (`timeline --details --format ndjson`).
//
// The labs show a student a few lines of the event list. So that they don't have to search its wording, this format
// pairs each line, as a terminal would show it, with the trace record that it describes. A header comes first:
//
//     {"lanes":"n1  n2  ","names":{"1":"n1","2":"n2"}}
//     {"nanoseconds":9000000,"time":"9","lanes":"✕   │   ","text":"n1 crashes","major":true,"record":{...}}
//
// A message also has "delivery", which is its `DeliveryStatus`, and "outcome", the usual wording for that status.

package import Bytes
import History
import Identifiers
import JSON
import Trace

extension EventList {
    /// Returns the header and a line per event. The summaries of collapsed events are left out.
    package static func jsonLines(_ request: DiagramRequest) throws(DiagramError) -> ByteBuffer {
        let list = try EventList(request)
        let laneWidth = list.laneWidth
        var output = ByteBuffer()
        appendObject(to: &output) { list.writeHeader(to: &$0) }
        for line in list.lines {
            guard let event = line.event else { continue }
            appendObject(to: &output) { list.write(line, of: event, laneWidth: laneWidth, to: &$0) }
        }
        return output
    }

    private static func appendObject(to output: inout ByteBuffer, writeFields: (inout JSONWriter) -> Void) {
        var json = JSONWriter(into: consume output)
        json.object(writeFields)
        output = json.finish()
        output.append("\n")
    }

    private func writeHeader(to json: inout JSONWriter) {
        json.key("lanes")
        json.string(laneHeader)
        json.key("names")
        json.object { json in
            for member in members {
                json.key(text: String(member.rawValue, radix: 16))
                json.string(names[member])
            }
        }
    }

    private func write(_ line: Line, of event: Int, laneWidth: Int, to json: inout JSONWriter) {
        if history.hasTimes {
            json.key("nanoseconds")
            json.number(line.moment &- firstMoment)
        }
        json.key("time")
        json.string(timeLabel(line))
        json.key("lanes")
        json.string(laneSpans(for: line, laneWidth: laneWidth, showsEvent: true).map(\.text).joined())
        json.key("text")
        json.string(line.text)
        json.key("major")
        json.bool(line.isMajor)
        if let delivery = line.delivery {
            json.key("delivery")
            json.string(delivery.rawValue)
            json.key("outcome")
            json.string(MessageFormatter.outcome(delivery))
        }

        // Embed the record as it appears in a trace file, minus the newline.
        let traceLine = LineTranscoder.lines([history.record(at: event)]).slice().lossyText
        json.key("record")
        json.raw(json: String(traceLine.dropLast()))
    }
}
