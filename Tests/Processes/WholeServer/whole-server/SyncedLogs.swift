// SyncedLogs.swift: reads what a member has really fsynced, for the simulator's durability checks.
//
// The log thread reports to the member what is durable, and could be wrong. The rules therefore take their facts from
// the disk: after each sync of the write-ahead log, this file reads the records that were added to it.
//
// READ NEXT  Clients.swift

import Bytes
import Disk
import Identifiers
import Protobuf
import Raft
import RaftMessages
import Simulator
import WriteAheadLog

/// Tracks what's durable in one member's write-ahead log (WAL).
final class SyncedLog {
    private(set) var synced = SyncedState()
    /// Where the latest fsyncs ended, for the fault that corrupts the WAL.
    private(set) var lastSyncs = LastSyncs()
    /// The name of the newest file, and how far it was read.
    private var name: Substring?
    private var offset = 0

    /// Makes the next `read` start from the beginning of its segment, because a restart may truncate a torn tail.
    func rewind() {
        name = nil
        lastSyncs = LastSyncs()
    }

    /// Reads the records added to a segment since the last call. Call it right after the segment's fsync.
    func read(_ path: String, on disk: SimulatedDisk) {
        if exchange(&name, with: path.split(separator: "/").last) != name { offset = 0 }
        let file = try! disk.open(path, .reading)
        do { while let record = try nextRecord(in: file) { try apply(record) } } catch { fail("\(path): \(error)") }
        if let segment = SegmentName(String(name ?? "")) { lastSyncs.add((segment, offset)) }
    }

    /// Reads one frame: a length word, the record and its padding. Returns nil at the end of the file, or at the zeros
    /// of its preallocated space.
    private func nextRecord(in file: SimulatedFile) throws -> Record? {
        var bytes = ByteBuffer()
        guard try file.read(Frame.wordBytes, at: offset, into: &bytes) == Frame.wordBytes else { return nil }
        let (length, padding) = Frame.split(bytes.view.littleEndian(at: 0))
        guard length > 0 else { return nil }
        bytes.removeAll()
        _ = try file.read(length, at: offset + Frame.wordBytes, into: &bytes)
        offset += Frame.wordBytes + length + padding
        return try Record(decoding: bytes.slice())
    }

    private func apply(_ record: Record) throws {
        switch record.type {
        case .state: synced.recordDurable(try HardState(decoding: record.data))
        case .entry:
            let entry = try Entry(decoding: record.data)
            synced.last = Raft.Position(index: entry.index, term: entry.term)
        case .snapshot:
            // A member's own snapshot is within its log. One from the leader replaces the log.
            let snapshot = try SnapshotRecord(decoding: record.data)
            if snapshot.index > synced.last.index || snapshot.term > synced.last.term {
                synced.last = Raft.Position(index: snapshot.index, term: snapshot.term)
            }
        default: break
        }
    }
}

extension History {
    /// Checks that everything this member relies on has been fsynced, by itself or by its peers.
    func checkDurability(of raft: Raft, since before: DurabilityRules.PreviousState) {
        let rules = DurabilityRules { [self] in logs[$0]?.synced }
        do throws(RuleViolation) {
            try rules.check(raft, since: before)

            // The network only carries bytes here, so we infer messages from their effects. A vote for another member
            // implies that member's vote request, and a leader's match index implies an acknowledgment.
            if raft.vote != .none, raft.vote != raft.id {
                try rules.check(Message(type: .vote, to: raft.id, term: raft.term), by: raft.vote)
            }
            for member in raft.configuration.allMembers where raft.role == .leader {
                let reply = Message(type: .appResp, to: raft.id, term: raft.term, index: raft.tracker.match(of: member))
                try rules.check(reply, by: member)
            }
        } catch { fail("\(error)") }
    }
}
