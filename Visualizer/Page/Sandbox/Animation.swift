// Animation.swift: what the page shows of a run: the data of a replay, and what the client has sent and printed.
//
// A run can last for hours, so the trace keeps only the last seconds completely. Of older events it keeps those that
// still matter for the diagram. Their number depends on the entries of the log and on the elections, not on the time.
//
// This is the last file of the module.

import Bytes
import Diagrams
import Identifiers
import JSON
import Member
import Raft
import Replay
import Simulation
import Trace
import TraceModel

extension Sandbox {
    /// For how many milliseconds all events are kept.
    static let fullTraceMilliseconds = 12_000

    var history: CausalHistory {
        var loader = HistoryLoader()
        loader.isComplete = true
        loader.isExcerpt = true
        for record in trace.records { loader.add(record) }
        return loader.finish()
    }

    package var animation: String {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        json.key("replay")
        var request = DiagramRequest(history, title: "The cluster in this tab")
        request.history.promptRequests = typedRequests
        request.history.detailedRange = Int64(cluster.now - Self.fullTraceMilliseconds) * 1_000_000...Int64.max
        json.raw(json: Replay(request).json)
        json.list("columns", request.names.members) { json, id in
            json.field("id", "\(id)")
            json.field("name", cluster.name(of: id))
        }
        inventoryRecorder.write(to: &json)
        json.field("end", cluster.now)
        json.field("latency", Self.latency)
        diskAnimation.write(to: &json)
        json.list("lines", lines) { json, line in
            json.field("text", line.text)
            json.field("time", line.time)
            json.field("member", line.member.map(cluster.name) ?? "")
            json.field("isAutomatic", line.isAutomatic ? 1 : 0)
            json.list("outputs", line.outputs) { json, output in
                json.field("time", output.time)
                json.field("kind", output.kind.rawValue)
                json.field("text", output.text)
                json.field("detail", output.detail)
                json.field("isTable", output.isTable ? 1 : 0)
                json.field("isError", output.isError ? 1 : 0)
            }
        }
        json.list("labels", labels) { json, label in
            json.field("entry", "\(label.position.term)/\(label.position.index)")
            json.field("text", label.text)
        }
        json.list("losses", lostWriteDetector.loss.map { [$0] } ?? []) { json, loss in
            json.field("time", loss.time)
            json.field("text", loss.message)
        }
        json.endObject()
        let buffer = json.finish()
        return buffer.view.lossyText
    }

    /// An entry about a lease that no client has asked for is the leader's revocation of an expired one.
    private var labels: [(position: Raft.Position, text: String)] {
        let asked = entries.map { (position: $0.position, text: lines[$0.line].label) }
        let leases = trace.records.compactMap { EntryApplied.payload(of: $0.event) }.filter { $0.method == .lease }
        let positions = Set(leases.map { Raft.Position(index: $0.index, term: $0.term) }).subtracting(
            asked.map(\.position))
        return asked + positions.sorted { $0.index < $1.index }.map { ($0, "revoke") }
    }

    /// The entry that each request has become. A follower that forwards a request learns this when it applies the entry.
    var entries: [(line: Int, position: Raft.Position)] {
        var asked: [MemberID: [EventSequence: Int]] = [:]
        var proposed: [UInt64: Int] = [:]
        var positions: [Int: Raft.Position] = [:]
        for record in trace.records {
            switch record.event {
            case .requestReceived(let request):
                asked[record.member, default: [:]][record.sequence] = requests[request.call]
            case .requestProposed(let proposal):
                guard let line = asked[record.member]?[proposal.request] else { continue }
                proposed[proposal.id] = line
                if proposal.index > .zero {
                    positions[line] = Raft.Position(index: proposal.index, term: proposal.term)
                }
            case .entryApplied(let entry):
                if let line = proposed[entry.id] {
                    positions[line] = Raft.Position(index: entry.index, term: entry.term)
                }
            default: break
            }
        }
        return positions.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    func pruneOldEvents() {
        let limit = Int64(cluster.now - Self.fullTraceMilliseconds) * 1_000_000
        var newest: [MemberID: Set<UInt8>] = [:]
        var followed: Set<Link> = []
        // The timeline needs every change of role, but not each new attempt of a member that keeps campaigning.
        var roles: [MemberID: TraceRole] = [:]
        let isNewRole = trace.records.map { record in
            if case .raftStarted = record.event { roles[record.member] = nil }
            guard case .roleChanged(let change) = record.event else { return false }
            return roles.updateValue(change.role, forKey: record.member) != change.role || change.role == .follower
        }
        let isKept = zip(trace.records, isNewRole).reversed().map { record, isNewRole in
            guard let time = record.time, time.wall < limit, !isNewRole else { return true }
            switch record.event {
            case .raftMessageSent, .raftMessageReceived, .timeoutFired, .voteCounted, .voteIgnored, .writeIssued,
                .applyIssued, .readIndexRequested, .readRoundStarted, .proposalRejected, .quorumLost:
                return false
            case .progressChanged(let change):
                return followed.insert(Link(from: record.member, to: change.peer)).inserted
            // Each of these replaces the earlier ones of its kind.
            case .roleChanged, .timeoutDrawn, .voteDecided, .commitAdvanced, .writeDurable,
                .logSynced, .entriesApplied, .pagesIssued, .pagesDurable, .diskOverdue:
                return newest[record.member, default: []].insert(record.event.kind.number).inserted
            default: return true
            }
        }
        trace.filterRecords(isKept.reversed())
    }
}
