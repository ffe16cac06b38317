// AcknowledgedWrites.swift: finding the changes that a client saw succeed.
//
// These are what etcd makes promises about. A later read must see them (StaleReadDetector.swift), and only a restore or
// a forced cluster may lose them (ClusterBoundary.swift). A member applies a write before acknowledging it, so its own
// trace has everything we need.
//
// READ NEXT  ReadEvents.swift

package import Identifiers
package import Trace

/// A change to a key that a member acknowledged to its client.
package struct AcknowledgedWrite: Sendable {
    package let change: RevisionWritten
    /// The Raft log entry that made the change.
    let entry: EntryApplied
    /// The member that acknowledged it, and the event at which it did.
    package let member: MemberID
    package let reply: Int
}

extension CausalHistory {
    /// The changes that a member acknowledged during one boot.
    func acknowledgedWrites(in boot: Boot) -> [AcknowledgedWrite] {
        let kinds = EventKinds(RequestProposed.kind, RevisionWritten.kind, EntryApplied.kind, RequestCompleted.kind)
        var requestsByProposalID: [UInt64: EventSequence] = [:]
        var currentEntryChanges: [RevisionWritten] = []
        var resultsByRequest: [EventSequence: (entry: EntryApplied, changes: [RevisionWritten])] = [:]
        var writes: [AcknowledgedWrite] = []

        // Each write goes through these four cases in order. Entries that other members proposed match no request here.
        for event in events(of: kinds, in: boot.events) {
            switch record(at: event).event {
            case .requestProposed(let proposal): requestsByProposalID[proposal.id] = proposal.request
            case .revisionWritten(let change): currentEntryChanges.append(change)
            case .entryApplied(let entry):
                if let request = requestsByProposalID.removeValue(forKey: entry.id) {
                    resultsByRequest[request] = (entry, currentEntryChanges.filter { $0.main == entry.revision })
                }
                currentEntryChanges = []
            case .requestCompleted(let reply):
                let isAcknowledgment = reply.code == 0 && !isSuspended(event)
                guard isAcknowledgment, let result = resultsByRequest.removeValue(forKey: reply.request) else {
                    continue
                }
                for change in result.changes {
                    writes.append(
                        AcknowledgedWrite(change: change, entry: result.entry, member: boot.member, reply: event))
                }
            default: break
            }
        }
        return writes
    }
}
