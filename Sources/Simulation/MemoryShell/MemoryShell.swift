// MemoryShell.swift: a minimal shell that runs a member entirely in memory. START HERE.
//
// A member does no I/O itself. It returns effects, such as "write these entries", and the code around it, the shell,
// carries them out. This shell queues disk writes in a backlog. The caller decides when each write completes, or can
// crash the member while the write is still pending:
//
//     member ---> output ---execute---> backlog ---finish---> MemoryDisks, and the member is notified
//                                 +---> all other effects go to the caller
//
// It's used by the `Member` tests and by the disaster search (Disasters.swift), which starts thousands of clusters per
// second. The simulator's shell is slower but closer to the real server, because it writes etcd's file formats to a
// simulated disk that can fail (SimulatedMember.swift).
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

/// One boot of a member on `MemoryDisks`. Discarding the shell simulates a crash.
package final class MemoryShell {
    /// A disk write that the member has requested.
    package enum DiskWork {
        /// Appends to the write-ahead log (WAL).
        case log(Raft.Write)
        /// Writes a database transaction.
        case pages(PageBatch)
        /// Stores the member's own snapshot.
        case save(Snapshot)
        /// Replaces the database with `MemoryDisks.receivedDatabase`.
        case restore(Snapshot)
    }

    /// The arbitrary cluster ID that all in-memory members share.
    package static let cluster = ClusterID(rawValue: 0xC1)
    private static let copyChunkBytes = 1 << 20

    package let disks: MemoryDisks
    package var member: Member
    /// Collects the member's effects until `execute` handles them.
    package var output = Member.Output()
    /// The pending disk writes, oldest first.
    package var backlog: [DiskWork] = []
    /// The pending job, if any. A job is an expensive write that the real server runs on a background thread.
    package private(set) var job: Job?
    private let limits: Backend.Limits

    /// Restores a member from the disks. Call its `start` next. `prepare` can modify the restored membership.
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

    /// Queues the output's disk work in `backlog`, passes every effect to `observe`, and clears the output.
    package func execute(_ observe: (Member.Output.Effect) -> Void) {
        for effect in output.effects {
            switch effect {
            case .persist(let write): backlog.append(.log(write))
            case .pages(let batch): backlog.append(.pages(batch))
            case .saveSnapshot(let snapshot): backlog.append(.save(snapshot))
            case .restore(let snapshot): backlog.append(.restore(snapshot))
            case .job(let newJob): job = newJob
            default: break
            }
            observe(effect)
        }
        output.removeAll()
    }

    /// Completes work taken from the backlog and notifies the member. Its WAL writes share one simulated fsync.
    package func finish(_ completed: [DiskWork]) throws {
        var lastSynced: Raft.Ticket?
        for work in completed {
            switch work {
            case .log(let write):
                disks.write(write)
                if write.mustSync { lastSynced = write.ticket }
            case .pages(let batch):
                disks.write(batch)
                member.pagesDurable(batch.transaction, into: &output)
            case .save(let snapshot):
                disks.snapshot = snapshot
                member.snapshotStored(snapshot.metadata.index, into: &output)
            case .restore(let snapshot):
                guard let file = disks.receivedDatabase else { continue }
                let oldImage = disks.replaceDatabase(by: file)
                let state = try member.restorer.restore(disks.openDatabase(limits), snapshot)
                member.adopt(state, keeping: Retained(oldImage), into: &output)
            }
        }

        // WAL writes become durable in order, so reporting the last one covers those before it.
        if let lastSynced { member.logDurable(lastSynced, into: &output) }
    }

    /// Runs the pending job, if any, then returns the state machine that it borrowed to the member.
    package func finishJob() {
        guard let job = job.take() else { return }
        job.run()
        member.takeBack(job, into: &output)
    }

    /// Returns the database for a follower that needs a snapshot, and reports it as delivered.
    package func database(for offer: Member.Output.Offer) -> ByteSlice {
        var copy = CopyStream(offer.version)
        var file = ByteBuffer(capacity: copy.byteCount)
        while let chunk = copy.next(upTo: Self.copyChunkBytes) { file.append(chunk) }

        member.unpin(offer.version)
        member.snapshotReported(to: offer.message.to, delivered: true, into: &output)
        return file.slice()
    }
}
