// PerfettoExport.swift: a history as processes, tracks, slices and flows, for ui.perfetto.dev.
//
//     n1   role           [ leader in term 2                                              ]
//          writes           [ put x                                                   ]
//                           [ check ][ network to n2 and back ][ n2: log write + sync ]
//          messages                  |                                               ^
//          log                        [ sync ]                                       |       flows
//     n2   messages                  '-------->                         -------------'
//
// Each member is a process, and each of its parts a track. Every event is a slice without duration on the track of its
// part. Roles, syncs and writes also have a duration. The slices inside a write are the parts that `draw write` lists:
// their lengths are measured, but they are placed one after the other, so both directions of the network are one slice.
//
// TIME begins at the first event. The clocks of the members are corrected so that no message arrives before it was sent
// (DisplayOrder.swift). A trace without times has one microsecond per step.
//
// READ NEXT  PerfettoFile.swift

package import Bytes
package import Diagrams
import Identifiers
import Trace
import TraceModel

package struct PerfettoExport {
    /// The history in the JSON form of the Trace Event Format.
    package static func file(_ request: PictureRequest) -> ByteBuffer {
        var export = PerfettoExport(request)
        for lane in request.history.lanes {
            export.addRoles(of: lane)
            for event in lane.events {
                export.addEvent(event, of: lane.member)
                export.addSync(event, of: lane.member)
                export.addWrite(event, of: lane.member)
            }
        }
        let processes = request.names.members.map { member in
            (member, request.names[member] + (request.history.isInferred(member) ? " (inferred)" : ""))
        }
        return PerfettoFile.write(export.slices, processes: processes)
    }

    private let request: PictureRequest
    private var history: CausalHistory { request.history }
    /// The moment of the first event.
    private let origin: Int64
    private var slices: [PerfettoSlice] = []

    private init(_ request: PictureRequest) {
        self.request = request
        origin = (0..<request.history.count).lazy.map(request.history.moment(of:)).min() ?? 0
    }

    private func time(of event: Int) -> Int64 {
        PerfettoSlice.bounded((history.moment(of: event) &- origin) &* (history.hasTimes ? 1 : 1000))
    }

    private mutating func addEvent(_ event: Int, of member: MemberID) {
        let record = history.record(at: event)
        let kind = type(of: record.event.payload).kind
        var slice = PerfettoSlice(request.words(for: event), member, Part(kind), at: time(of: event))
        slice.details = [("event", "\(kind.name)"), ("epoch", "\(record.epoch.rawValue)")]
        slice.details.append(("seq", "\(record.sequence.rawValue)"))
        if let message = history.message(sentAt: event) {
            // A message that waits for the disk leaves later than Raft creates it.
            slice.start = time(of: message.departure ?? event)
            slice.details.append(("fate", "\(message.fate)"))
            if message.receipt != nil { slice.flow = (event, isStart: true) }
        } else if history.content(event) != nil, let sending = history.partner(of: event), !history.isSuspended(event) {
            slice.flow = (sending, isStart: false)
        }
        slices.append(slice)
    }

    /// A role lasts until the next one, or until the last event of the boot.
    private mutating func addRoles(of lane: Lane) {
        let roles: [(event: Int, name: String)] = lane.events.compactMap { event in
            if let started = history.payload(RaftStarted.self, at: event) {
                return (event, "follower in term \(started.term)")
            }
            return history.payload(RoleChanged.self, at: event).map { (event, "\($0.role) in term \($0.term)") }
        }
        for (role, end) in zip(roles, roles.dropFirst().map(\.event) + [lane.events.upperBound - 1]) {
            let start = time(of: role.event)
            slices.append(PerfettoSlice(role.name, lane.member, .role, at: start, for: time(of: end) - start))
        }
    }

    /// The thread that writes measures a sync, and the member reports it afterwards.
    private mutating func addSync(_ event: Int, of member: MemberID) {
        let log = history.payload(LogSynced.self, at: event)?.nanoseconds
        guard let measured = log ?? history.payload(PagesDurable.self, at: event)?.nanoseconds, measured > 0 else {
            return
        }
        let (end, length) = (time(of: event), PerfettoSlice.bounded(Int64(clamping: measured)))
        let (name, part) = log == nil ? ("write + sync", Part.pages) : ("sync", .log)
        slices.append(PerfettoSlice(name, member, part, at: end - length, for: length))
    }

    private mutating func addWrite(_ event: Int, of member: MemberID) {
        guard let received = history.payload(RequestReceived.self, at: event),
            WritePicture.methods.contains(received.method), let path = history.writePath(from: event)
        else { return }
        let parts = WritePicture.waterfall(request, path).stretches.map {
            (name: $0.name, length: PerfettoSlice.bounded($0.nanoseconds))
        }
        if parts.isEmpty { return }
        let name = "\(received.method)" + (received.key.isEmpty ? "" : " \(received.key.slice.lossyText)")
        var slice = PerfettoSlice(name, member, .writes, at: time(of: event), for: parts.reduce(0) { $0 + $1.length })
        slice.details = [("request", "\(history.record(at: event).sequence.rawValue)"), ("index", "\(path.index)")]
        slice.parts = parts
        slices.append(slice)
    }
}

/// The tracks of a member, from top to bottom.
enum Part: String, CaseIterable {
    case role, process, writes, requests, raft, messages, log, store, watches
    case pages = "B+tree file"

    private static let prefixes: [(part: Part, prefixes: [String])] = [
        (.process, ["gap", "member-st", "fault-"]), (.messages, ["raft-message-"]),
        (.log, ["write-", "log-", "snapshot-stored"]), (.pages, ["pages-"]), (.watches, ["watch"]),
        (.requests, ["request-", "responses-", "connection-", "read-queued", "read-index-"]),
    ]

    init(_ kind: EventKind) {
        let name = kind.name.description
        // The numbers of Raft's events are lower than those of the disk and the store.
        let other = kind.number < LogSynced.kind.number ? Part.raft : .store
        self = Self.prefixes.first { $0.prefixes.contains(where: name.hasPrefix) }?.part ?? other
    }
}
