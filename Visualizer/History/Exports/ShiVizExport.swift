// ShiVizExport.swift: a history as a log with vector clocks, for ShiViz.
//
// The vector clock of an event says how many events of each member could have influenced it. ShiViz draws an arrow
// wherever a member learns of more events of another one:
//
//     n1 {"n1":7} sends to n2: Vote
//     n2 {"n2":4} sets its election timeout to 12 ticks
//     n2 {"n1":7,"n2":5} receives from n1: Vote            the maximum of both clocks, and one more of its own
//
// ShiViz requires that each member counts from 1 without gaps. Sequence numbers begin again after a restart and can
// have gaps, so the events are counted anew.
//
// The file begins with the two lines that ShiViz expects of an upload: the regular expression for an event, and the one
// that separates runs, which is empty here.
//
// This is the last file of the module.

package import Bytes
package import Diagrams
import Identifiers
import TraceModel

package enum ShiVizExport {
    private static let expression = #"(?<host>\S+) (?<clock>{[^}]*}) (?<event>.*)"#

    package static func file(_ request: PictureRequest) -> ByteBuffer {
        let (history, members) = (request.history, request.names.members)
        let hosts = members.map { host($0, request.names) }
        var current = members.map { _ in members.map { _ in 0 } }
        var clocks = [[Int]](repeating: [], count: history.count)
        var output = ByteBuffer()
        output.append(expression + "\n\n")
        for event in history.order.lazy.map(Int.init) {
            guard let own = members.firstIndex(of: history.lanes[history.lane(of: event)].member) else { continue }
            // A message that waits for the disk leaves with the sync. A sending has a partner too, but a later one.
            if let partner = history.partner(of: event), !clocks[partner].isEmpty {
                let departure = history.departure(of: partner) ?? partner
                for (other, count) in clocks[departure].enumerated() {
                    current[own][other] = max(current[own][other], count)
                }
            }
            current[own][own] += 1
            clocks[event] = current[own]
            let clock = zip(hosts, current[own]).filter { $1 > 0 }.map { "\"\($0)\":\($1)" }.joined(separator: ",")
            let words = String(request.words(for: event).map { $0.isNewline ? " " : $0 })
            output.append("\(hosts[own]) {\(clock)} \(words)\n")
        }
        return output
    }

    /// The name of a member, or its ID if the name would confuse the regular expression or the clock.
    private static func host(_ member: MemberID, _ names: MemberNames) -> String {
        let isPlain = names[member].allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.:".contains($0)) }
        return isPlain ? names[member] : "\(member)"
    }
}
