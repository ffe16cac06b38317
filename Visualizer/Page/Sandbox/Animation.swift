// Animation.swift: encodes a sandbox run as the JSON that the page animates.
//
// Most of it is an ordinary `Replay` of the members' trace. We add what a trace doesn't have: the commands and their
// output, readable labels for the log entries, the operator's inventory, the disk being viewed, and any lost write.
// SandboxData.js documents the format.
//
// READ NEXT  TracePruning.swift

import Bytes
import Drawing
import History
import Identifiers
import JSON
import Member
import Raft
import Replay
import Simulator
import Trace

extension Sandbox {
    /// The Raft log entry that a client request turned into.
    struct RequestEntry {
        /// The request's index in `lines`.
        let line: Int
        let position: Raft.Position
    }

    private struct EntryLabel {
        let position: Raft.Position
        let text: String
    }

    /// The members' events in causal order. This is rebuilt from the trace on every call.
    func history(of cluster: ClusterChoice) -> CausalHistory {
        var loader = HistoryLoader()
        loader.cluster = cluster
        loader.isComplete = true
        loader.isExcerpt = true
        for record in trace.records { loader.add(record) }
        var history = loader.finish()
        history.promptRequests = promptRequests
        return history
    }

    /// The run so far, as JSON.
    package var animation: String {
        // The ring shows machines, so it keeps going through a restore. The timeline draws conclusions from the events,
        // so it needs each cluster's own history.
        var request = DiagramRequest(history(of: .all), title: "The cluster in this tab")
        request.history.detailedRange = fullTraceStart...Int64.max
        let overview = request.history.clusters.count > 1 ? history(of: .latest) : nil
        let losses = lostWriteDetector.loss.map { [$0] } ?? []

        return jsonObject { json in
            json.key("replay")
            json.raw(json: Replay(request, overview: overview).json)
            json.list("members", request.names.members) { json, id in
                json.field("id", "\(id)")
                json.field("name", cluster.name(of: id))
            }
            inventoryRecorder.write(to: &json)
            json.field("end", cluster.now)
            json.field("latency", Self.latency)
            diskAnimation.write(to: &json)
            writeLines(to: &json)
            json.list("entryLabels", entryLabels) { json, label in
                json.field("entry", "\(label.position.index)@\(label.position.term)")
                json.field("text", label.text)
            }
            json.list("lostWrites", losses) { json, loss in
                json.field("time", loss.time)
                json.field("text", loss.message)
            }
        }
    }

    private func writeLines(to json: inout JSONWriter) {
        json.list("commands", lines) { json, line in
            json.field("text", line.text)
            json.field("time", line.time)
            json.field("member", line.member.map(cluster.name) ?? "")
            json.field("pendingUntil", line.pendingUntil)
            json.field("isAutomatic", line.isAutomatic ? 1 : 0)
            json.field("isRecovery", line.isRecovery ? 1 : 0)
            json.list("outputs", line.outputs) { json, output in
                json.field("time", output.time)
                json.field("kind", output.kind.rawValue)
                json.field("text", output.text)
                json.field("detail", output.detail)
                json.field("isTable", output.isTable ? 1 : 0)
                json.field("isError", output.isError ? 1 : 0)
            }
        }
    }

    /// The text to show on each log entry, such as "x=1".
    private var entryLabels: [EntryLabel] {
        let requested = requestEntries.map { EntryLabel(position: $0.position, text: lines[$0.line].label) }

        // If no client asked for a lease entry, it's the leader revoking a lease that has expired.
        var leasePositions: Set<Raft.Position> = []
        for record in trace.records {
            guard let entry = EntryApplied.payload(of: record.event), entry.method == .lease else { continue }
            leasePositions.insert(Raft.Position(index: entry.index, term: entry.term))
        }
        let revocations = leasePositions.subtracting(requested.map(\.position)).sorted { $0.index < $1.index }
        return requested + revocations.map { EntryLabel(position: $0, text: "revoke") }
    }

    /// Finds each request's log entry by following it through the trace: received, proposed, applied. Sorted by line.
    var requestEntries: [RequestEntry] {
        var lineByReceiveEvent: [MemberID: [EventSequence: Int]] = [:]
        var lineByProposalID: [UInt64: Int] = [:]
        var positionByLine: [Int: Raft.Position] = [:]

        for record in trace.records {
            switch record.event {
            case .requestReceived(let request):
                lineByReceiveEvent[record.member, default: [:]][record.sequence] = lineByRequestID[request.call]
            case .requestProposed(let proposal):
                guard let line = lineByReceiveEvent[record.member]?[proposal.request] else { continue }
                lineByProposalID[proposal.id] = line

                // A leader knows the index right away. A follower forwards the proposal and records index 0, so we
                // only find the entry once it's applied.
                if proposal.index > .zero {
                    positionByLine[line] = Raft.Position(index: proposal.index, term: proposal.term)
                }
            case .entryApplied(let entry):
                guard let line = lineByProposalID[entry.id] else { continue }
                positionByLine[line] = Raft.Position(index: entry.index, term: entry.term)
            default: break
            }
        }
        return positionByLine.sorted { $0.key < $1.key }.map { RequestEntry(line: $0.key, position: $0.value) }
    }
}

/// Returns the text of a JSON object with the fields that the closure writes.
func jsonObject(_ writeFields: (inout JSONWriter) -> Void) -> String {
    var json = JSONWriter(escaping: .asGo)
    json.beginObject()
    writeFields(&json)
    json.endObject()
    let buffer = json.finish()
    return buffer.view.lossyText
}

extension JSONWriter {
    /// Writes a field whose value is an array of numbers.
    mutating func numbers(_ name: StaticString, _ numbers: [Int]) {
        key(name)
        beginArray()
        for value in numbers { number(value) }
        endArray()
    }
}
