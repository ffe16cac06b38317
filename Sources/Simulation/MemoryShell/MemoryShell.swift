// MemoryShell.swift: the smallest shell around a member. START HERE.
//
// A member only asks for writes. This shell collects them, and its owner decides when each one is finished, or lets the
// member crash before:
//
//     member ---> output ---execute---> backlog ---finish---> MemoryDisks, and a report to the member
//                                 +---> all other effects go to the owner
//
// The tests of `Member` use it, and so does the search for disasters, which starts thousands of clusters per second.
// The simulator is slower and closer to the server: it writes etcd's files to a disk with faults
// (SimulatedMember.swift).
//
// READ NEXT  MemoryDisks.swift

package import Backend
package import BoltFile
package import Bytes
import Containers
package import Identifiers
package import Member
package import Membership
package import Raft
package import RaftMessages
package import Trace

package final class MemoryShell {
    package enum DiskWork {
        case log(Raft.Write)
        case pages(PageBatch)
        /// Stores the member's own snapshot.
        case save(Snapshot)
        /// Replaces the database by `MemoryDisks.receivedDatabase`.
        case restore(Snapshot)
    }

    package static let cluster = ClusterID(rawValue: 0xC1)

    package let disks: MemoryDisks
    package var member: Member
    package var output = Member.Output()
    /// The work that the disks have not finished, in order.
    package var backlog: [DiskWork] = []
    /// The job that has not run yet.
    package private(set) var job: Job?
    private let limits: Backend.Limits

    /// Restores a member from the disks. Call its `start` next. `prepare` may change the members that it finds.
    package init(
        _ disks: MemoryDisks, id: MemberID, options: Member.Options, limits: Backend.Limits, requestSeed: UInt64,
        trace: Tracer, prepare: (inout Membership) throws -> Void = { _ in }
    ) throws {
        var membership =
            disks.snapshot.data.isEmpty
            ? Membership(clusterID: Self.cluster, ownID: id)
            : try Membership(clusterID: Self.cluster, ownID: id, snapshot: disks.snapshot.data.view)
        try prepare(&membership)
        self.disks = disks
        self.limits = limits
        member = try Member(
            id: id, cluster: Self.cluster, options: options, persistentState: disks.persistentState,
            backend: disks.openDatabase(limits),
            membership: membership, requestSeed: requestSeed, trace: trace)
    }

    /// Takes the work for the disks from the output, shows every effect to `observe`, and empties the output.
    package func execute(_ observe: (Member.Output.Effect) -> Void) {
        for effect in output.effects {
            switch effect {
            case .persist(let write): backlog.append(.log(write))
            case .pages(let batch): backlog.append(.pages(batch))
            case .saveSnapshot(let snapshot): backlog.append(.save(snapshot))
            case .restore(let snapshot): backlog.append(.restore(snapshot))
            case .job(let new): job = new
            default: break
            }
            observe(effect)
        }
        output.removeAll()
    }

    /// Finishes work from the backlog, and reports it to the member. One sync covers all of its writes to the log.
    package func finish(_ works: [DiskWork]) throws {
        var synced: Raft.Ticket?
        for work in works {
            switch work {
            case .log(let write):
                disks.write(write)
                if write.mustSync { synced = write.ticket }
            case .pages(let batch):
                disks.write(batch)
                member.pagesDurable(batch.transaction, into: &output)
            case .save(let snapshot):
                disks.snapshot = snapshot
                member.snapshotStored(snapshot.metadata.index, into: &output)
            case .restore(let snapshot):
                guard let file = disks.receivedDatabase else { continue }
                let old = disks.replaceDatabase(by: file)
                let state = try member.restorer.restore(disks.openDatabase(limits), snapshot)
                member.adopt(state, keeping: Retained(old), into: &output)
            }
        }
        if let synced { member.logDurable(synced, into: &output) }
    }

    /// Runs the job, and gives the serving half back.
    package func finishJob() {
        guard let job = job.take() else { return }
        job.run()
        member.takeBack(job, into: &output)
    }

    /// Returns the database for a follower that needs a snapshot, and reports it as delivered.
    package func database(for offer: Member.Output.Offer) -> ByteSlice {
        var copy = CopyStream(offer.version)
        var file = ByteBuffer(capacity: copy.byteCount)
        while let piece = copy.next(upTo: 1 << 20) { file.append(piece) }
        member.unpin(offer.version)
        member.snapshotReported(to: offer.message.to, delivered: true, into: &output)
        return file.slice()
    }
}
