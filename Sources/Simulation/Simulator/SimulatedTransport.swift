// SimulatedTransport.swift: carries Raft messages, snapshots and HTTP requests between simulated members.
//
// To send a Raft message, we ask the network (Network.swift) how many copies will arrive and how long each will take,
// and schedule a delivery event per copy. When that event fires, the receiver takes a turn with the message as its
// input. A snapshot travels the same way, with a copy of the leader's database attached.
//
// Real members also make a few plain HTTP requests to each other, for example to compare hashes. We model those as
// direct calls after a delay. Forwarded lease renewals are in LeaseClients.swift.
//
// READ NEXT  MemberLifecycle.swift

import BoltFile
import Bytes
import Identifiers
import MVCC
import Member
import Membership
import RaftMessages
import RandomGenerator
import Trace

extension Cluster {
    /// A message in flight.
    private struct Delivery {
        var message: Message
        /// Identifies the message in both members' traces (ClusterTrace.swift). Nil if it isn't traced.
        var name: MessageName?
        /// The database file, if the message is a snapshot.
        var database: ByteSlice?
    }

    // MARK: Sending

    /// Sends a Raft message, which the network may drop, delay or duplicate.
    func post(_ message: Message, by sender: SimulatedMember) {
        checkDurability(of: message, by: sender)
        let delivery = Delivery(message: message, name: clusterTrace?.assignName(message))

        // Raft tolerates duplicates, except for forwarded proposals, which would be appended twice. Real members are
        // safe from that because TCP never delivers anything twice, so we don't duplicate proposals either.
        let maxCopies = message.type == .prop ? 1 : 2
        for delay in drawDelays(for: message, by: sender).prefix(maxCopies) { schedule(after: delay, delivery) }
    }

    /// Sends a snapshot together with the database file. Snapshots are never duplicated.
    func sendSnapshot(_ offer: Member.Output.Offer, by sender: SimulatedMember) {
        let message = offer.message
        let database = Self.databaseFile(of: offer.version)
        let delivery = Delivery(message: message, name: clusterTrace?.assignName(message), database: database)
        let delay = drawDelays(for: message, by: sender).first
        if let delay { schedule(after: delay, delivery) }

        // The leader pauses replication to this follower during the transfer, so it needs to hear the outcome. We
        // report it just after the snapshot arrives or, if it was dropped, after even a late message would have
        // arrived.
        let isDelivered = delay != nil && members[message.to]?.isRunning == true
        let transferTime = delay ?? network.conditions.lateDelay.upperBound
        schedule(after: transferTime + 1, of: sender) { [unowned self] sender in
            turn(sender) { process, output in
                process.unpin(offer.version)
                process.snapshotReported(to: message.to, delivered: isDelivered, into: &output)
            }
        }
    }

    /// Copies a pinned version of the database into memory, as a complete file.
    static func databaseFile(of version: FrozenVersion) -> ByteSlice {
        let chunkBytes = 1 << 20
        var stream = CopyStream(version)
        var database = ByteBuffer(capacity: stream.byteCount)
        while let chunk = stream.next(upTo: chunkBytes) { database.append(chunk) }
        return database.slice()
    }

    /// Returns a delay in milliseconds for each copy of the message that will arrive. If none will, records the loss.
    private func drawDelays(for message: Message, by sender: SimulatedMember) -> [Int] {
        let isDropped = dropsOnSend?(message) == true
        let delays = isDropped ? [] : network.send(over: Link(from: sender.id, to: message.to))
        if delays.isEmpty {
            counts[.lost] += 1
            onExternalEvent?(.lost(message))
        }
        return delays
    }

    private func schedule(after delay: Int, _ delivery: Delivery) {
        let event = QueuedEvent(member: delivery.message.to, isMessage: true) { [unowned self] in deliver(delivery) }
        eventQueue.schedule(event, after: delay)
    }

    // MARK: Receiving

    /// Hands a message to its receiver. It's lost if the receiver is down.
    private func deliver(_ delivery: Delivery) {
        let link = Link(from: delivery.message.from, to: delivery.message.to)
        if dropsOnDelivery?(link) == true { return }
        guard let receiver = members[link.to], receiver.isUp else { return }

        // As in etcd, messages from a removed member are rejected, and the rejection makes that member shut down.
        if receiver.membership?.wasRemoved(link.from) == true {
            if let sender = members[link.from], sender.isUp { stopRemovedMember(sender) }
            return
        }
        counts[.messages] += 1

        // A snapshot's database has to be on the receiver's disk before its Raft hears about the snapshot.
        if let database = delivery.database, let index = delivery.message.snapshot?.metadata.index {
            do throws(FatalStorageError) {
                try receiver.storeSnapshotDatabase(database, at: index)
            } catch {
                return crash(receiver, randomCrashMode(), torn: true)
            }
            onSnapshot?(receiver)
        }
        if delivery.message.type == .app { onAppend?(receiver, delivery.message) }

        clusterTrace?.incomingMessage = delivery.name
        turn(receiver) { process, output in process.received(delivery.message, into: &output) }
        clusterTrace?.incomingMessage = nil
    }

    // MARK: HTTP requests between members

    /// The latency of hash requests and forwarded lease renewals, in milliseconds.
    static let httpLatency = 1...50

    /// The HTTP status of a request that a member forwarded to the leader.
    enum ForwardingStatus: Int {
        case noResponse = 0
        case ok = 200
        case badRequest = 400
        case notFound = 404
    }

    /// Tells a member which versions the cluster's members are running.
    func requestVersions(for id: MemberID) {
        schedule(after: 1) { [unowned self] in
            let replies = versionReplies(for: id)
            turn(member(id)) { process, output in process.versionsReported(replies, into: &output) }
        }
    }

    /// Collects the other members' hashes for the leader's corruption check. Members that are unreachable, not running
    /// or busy with a background job don't reply.
    func requestHashes(toCompareWith leaderHash: KeyspaceHash, by leader: SimulatedMember) {
        schedule(after: random.roll(Self.httpLatency), of: leader) { [unowned self] leader in
            let peers = leader.membership?.peers.map(\.id) ?? []
            var reports: [MemberID: HashReport] = [:]
            for id in peers where id != leader.id {
                guard !network.isCut(from: leader.id, to: id) else { continue }
                turn(member(id)) { process, _ in
                    if !process.isBusyWithJob { reports[id] = process.hashReport(at: leaderHash.revision) }
                }
            }

            counts[.comparisons] += reports.count
            turn(leader) { process, _ in process.hashesReported(reports, comparedWith: leaderHash) }
        }
    }

    /// Treats a forwarded learner promotion as lost. Simulated operators send promotions to the leader, but it can lose
    /// leadership while the request waits for a background job, and then tries to forward it.
    func dropForwardedPromotion(_ id: RequestID, by member: SimulatedMember) {
        let status = ForwardingStatus.noResponse.rawValue
        schedule(after: 1, of: member) { [unowned self] member in
            turn(member) { process, output in
                process.promotionForwarded(id, status: status, body: ByteView(), into: &output)
            }
        }
    }
}
