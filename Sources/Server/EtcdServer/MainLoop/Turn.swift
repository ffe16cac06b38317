// Turn.swift: one event loop iteration, which passes input to the member and executes its effects.
//
// Handling each request on its own would cost a socket write per reply and an fsync per put. Instead, we batch by turn,
// meaning one iteration of the event loop. The member takes the turn's input first, and then we execute all of its
// effects (the I/O it has asked for) together:
//
//     input ---> prepareForInput ---> member.received, request, ...            any number of times
//     end of the turn ---> member.finishTurn ---> effects ---> flush           usually once
//
// The loop never waits for the disk or the network, so a put takes several turns. Here's one sent to the leader of
// three members. It's committed once any two of them (a quorum) have its Raft log entry on disk:
//
//     member     input                     what it does                                 see
//     leader     the put                   write the entry to the WAL, and send it      Raft/Proposals.swift
//     follower   the entry                 write it to the WAL                          Raft/Replication.swift
//     leader     its fsync is done         nothing: one copy isn't a quorum             Raft/Durability.swift
//     follower   its fsync is done         acknowledge the entry                        ConsensusHalf.swift
//     leader     the acknowledgment        announce the commit, apply the put, reply    Applying.swift
//     follower   news of the commit        apply the put                                Applying.swift
//     each       a timer, after 100 ms     write the database file                      PageBatches.swift
//
// Messages from other members come in through PeerMessages.swift, and finished fsyncs through `handle` below.
//
// A turn with no input for the member skips all of this and costs nothing.
//
// READ NEXT  PendingCalls.swift

internal import Backend
internal import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import MVCC
internal import Member
internal import MemberStorage
internal import Peers
internal import Protobuf
internal import Raft
internal import RaftMessages
internal import ServerSettings
internal import StorageThreads
internal import Trace
internal import Watch

extension EtcdServer: TurnParticipant {
    /// Updates the member's clock and schedules `executeBatch`. Call it before passing any input to the member.
    package func prepareForInput() {
        // The clock can advance during a turn, so telling the member the time once per turn isn't enough. It must never
        // handle an input using a time from before that input arrived (EventLoop-L6).
        let now = now
        guard lastInputTime != now else { return }

        // Only the first input schedules `executeBatch`. Later ones join the same batch.
        if exchange(&lastInputTime, with: now) == nil {
            turnBegan = EventLoop.preciseNow
            loop.atEndOfTurn(self)
        }
        member.advance(toMilliseconds: now, into: &output)
    }

    /// Executes the member's effects. The event loop calls this at the end of any turn that called `prepareForInput`.
    func executeBatch() {
        lastInputTime = nil
        if isPaused { return }

        // Let the member act on the input it has collected, for example by proposing this turn's writes as one batch.
        peerMessages.updateLeaderConnection()
        member.finishTurn(into: &output)

        // Account for the work and memory it used. The member gets a fresh work budget on every call, and a turn can
        // make several calls, so it's up to the loop to keep the total and decide when the turn has done enough.
        loop.count(work: member.lastTurnWork)
        if let bytes = member.bytesForClients { clientMemory.sharedBytes = bytes }
        clientMemory.eventsLackMemory = member.watchersLackMemory

        // Execute the effects in order (EtcdServer-E1). An effect can cause new input: sending an error ends a stream,
        // for example, and the member then has to close its watchers. The swap gives that input an empty `output` to
        // write to. The loop will call us again for it, in this turn if there's budget left, or else in the next.
        swap(&output, &inFlight)
        for effect in inFlight.effects { execute(effect) }
        latencyMonitor.reportTurn(applying: inFlight.applied, compacting: inFlight.hasCompacted, since: turnBegan)
        inFlight.removeAll()

        // Hand the collected WAL records to the log thread together, so they share an fsync (Disks.swift). The
        // replies we just queued don't depend on these records, because the member only acknowledges writes that a
        // quorum already has on disk (Member-M2).
        disks.submitLogWrites()

        // The loop flushes the sockets after we return, so this is the last chance to hold back a reply. If another
        // process has truncated the database, we may have read zeros instead of data and must exit (EtcdServer-E2).
        shutdown.stopIfFileWasTruncated()
        reportReplies()
        scheduleNextTurn()
        shutdown.endIfClosed()
    }

    /// Routes an effect to the component that carries it out. MemberOutput.swift describes each effect. A put needs
    /// four: `persist` (write the WAL), `send` (to a peer), `reply`, and later `pages` (write the database file).
    private func execute(_ effect: Member.Output.Effect) {
        switch effect {
        case .reply(let id, let from, let count): reply(id, inFlight.bytes.view[from..<(from + count)])
        case .streamMessage(let id, let from, let count): calls[id]?.send(inFlight.bytes.view[from..<(from + count)])
        case .measured(let id, let byteCount, let pieceBytes):
            longReplies.begin(id, byteCount: byteCount, pieceBytes: pieceBytes)
        case .piece(let id, let from, let count, let isLast):
            longReplies.receive(inFlight.bytes.view[from..<(from + count)], of: id, isLast: isLast)
        case .persist(let write): disks.logWrites.add(write)
        case .reject(let id, let error): fail(id, status(of: error))
        case .watch(let stream, let message): send(message, on: stream)
        case .pages(let batch): disks.pageThread.submit(.commit(batch))
        case .send(let message, let event): peerMessages.send(message, reportedBy: event)
        case .malformed(let id, let error): fail(id, .malformed(error))
        case .unimplemented(let id): fail(id, GRPCStatus(.unimplemented, "this server does not support this request"))
        case .malformedWatch(let stream, let error):
            handlers.watches[stream.rawValue]?.fail(.malformed(error))
        case .rejectWatch(let stream, let error): handlers.watches[stream.rawValue]?.fail(error.status)
        case .job(let job): jobThread.run(job)
        case .saveSnapshot(let snapshot): save(snapshot)
        case .pinned(let id, let version): SnapshotCall.begin(id, version, on: self)
        case .releaseLog: removeOldFiles()
        case .leadership(let leadership):
            peers.discardReplication(before: leadership.term)
            report(leadership)
        case .transfer(let leader, let target, let term): reportTransfer(from: leader, to: target, in: term)
        case .ready: becomeReady()
        case .stop(let reason): shutdown.stopNow(because: reason)
        case .restore(let snapshot): disks.pageThread.submit(.restore(snapshot))
        case .sendSnapshot(let offer): peerMessages.snapshots.send(offer)
        case .membership: peerMessages.updatePeers()
        case .requestVersions: peerMessages.requestVersions()
        case .compareHash(let localHash): peerMessages.requestHashes(localHash)
        case .forwardPromotion(let id, let learner): peerMessages.forwardPromotion(id, of: learner)
        case .compacted(let revision, let milliseconds): reportCompaction(at: revision, milliseconds)
        case .defragmented(let before, let after, let milliseconds):
            reportDefragmentation(from: before, to: after, milliseconds)
        case .password(let id, let task): authenticator.execute(task, for: id)
        case .signToken(let id, let logIn): authenticator.reply(to: id, signing: logIn)
        case .identified(let id, let user): calls[id]?.localCall?.user = user
        case .forwardLease(let id, let isRenewal, let body): peerMessages.forwardLease(id, isRenewal, body)
        case .warn(let warning): log.warn(warning)
        case .removed: shutdown.exitAfterRemoval()
        }
    }

    /// Sends a watch response to the stream's owner, which is either a gRPC call or the v2 API.
    private func send(_ message: WatchReply.Message, on stream: WatchStreamID) {
        switch message {
        case .short(let bytes):
            metrics.watchResponses.count(bytes.view)
            handlers.watches[stream.rawValue]?.send(bytes)
            v2Service?.receive(.whole(bytes), on: stream)
        case .long(let parts):
            metrics.watchResponses.countLong()
            handlers.watches[stream.rawValue]?.send(parts)
            v2Service?.receive(.parts(Handover(parts)), on: stream)
        }
    }

    // MARK: Log lines

    private func report(_ leadership: Raft.Leadership) {
        if leadership.leader != .none {
            metrics.leaderChanges += 1
            metrics.leaderSince = EventLoop.preciseNow
        }
        log.info("leadership changed") {
            $0.text("role", "\(leadership.role)")
            $0.text("leader", "\(leadership.leader)")
            $0.number("term", leadership.term.rawValue)
        }

        // Keep etcd's wording here, because scripts wait for this line.
        if leadership.role == .leader {
            log.info("\(leadership.leader) became leader at term \(leadership.term.rawValue)")
        }
    }

    /// Without these lines, a transfer would look like a failover. They use etcd's wording, for tools that read logs.
    private func reportTransfer(from leader: MemberID, to target: MemberID, in term: Term) {
        if leader == member.id {
            log.info("\(leader) [term \(term.rawValue)] starts to transfer leadership to \(target)")
        } else {
            log.info("\(target) [term \(term.rawValue)] received MsgTimeoutNow from \(leader), and campaigns at once")
        }
    }

    private func reportCompaction(at revision: Revision, _ milliseconds: Int64) {
        metrics.compactions.add(UInt64(milliseconds) * 1_000_000)
        metrics.lastCompaction = SystemClock.wallNanoseconds
        log.info(ServerLog.compactionFinished) {
            $0.number("compact-revision", revision.rawValue)
            $0.text("took", "\(milliseconds)ms")
        }
    }

    private func reportDefragmentation(from before: Int, to after: Int, _ milliseconds: Int64) {
        metrics.defragmentations.add(UInt64(milliseconds) * 1_000_000)
        log.info("finished defragmenting directory") {
            $0.text("path", disks.database.file.path)
            $0.number("size-before", before)
            $0.number("size-after", after)
            $0.text("took", "\(milliseconds)ms")
        }
    }

    // MARK: Replies

    /// Delivers a reply to the client call or internal call that's waiting for it. Drops it if the call has ended.
    private func reply(_ id: RequestID, _ message: ByteView) {
        countReply(message.count)
        guard let call = calls.take(id) else {
            return finishInternalCall(id, .success(.whole(ByteSlice(copying: message))))
        }
        if message.count > 512, isRefused(call) { return call.finish(.tooManyRequests) }
        call.send { $0.append(message) }
        if call.method.takesOneMessage {
            call.finish(.ok)
        } else {
            handlers.keepAlives[ObjectIdentifier(call)]?.responded()
        }
    }

    /// Whether to refuse a response because its connection holds too much memory. Only a range request can be refused
    /// this late, because it hasn't changed anything.
    private func isRefused(_ call: GRPCServerCall) -> Bool {
        call.method.path.view.equals("/etcdserverpb.KV/Range") && call.exchange.isRefusedMemory()
    }

    /// Asks the member for the next message or piece of a response.
    func continueStream(_ id: RequestID) {
        prepareForInput()
        member.continueStream(id)
    }

    /// Fails a call with an error. The trace counts errors as replies, since they go out in the same batch.
    func fail(_ id: RequestID, _ status: GRPCStatus) {
        countReply(status.message.utf8.count)
        if status.code == .unavailable { metrics.failedProposals += 1 }
        longReplies.forget(id)
        if let call = calls.take(id) { call.abort(status) } else { finishInternalCall(id, .failure(status)) }
    }

    func countReply(_ bytes: Int) {
        replied.count += 1
        replied.bytes += bytes
    }

    /// Emits a single trace event for all of this turn's replies.
    private func reportReplies() {
        guard replied.count > 0 else { return }
        if member.trace.isOn {
            let (count, bytes) = replied
            member.trace.emit(ResponsesSent(responses: count, sizeBytes: bytes))
        }
        replied = (0, 0)
    }

    // MARK: Disks

    /// Queues the member's own snapshot for the log thread.
    private func save(_ snapshot: Snapshot) {
        log.info("saving a snapshot") {
            $0.number("snapshot-index", snapshot.metadata.index.rawValue)
            $0.number("snapshot-term", snapshot.metadata.term.rawValue)
        }
        metrics.snapshotBegan = loop.now
        disks.logWrites.saveSnapshot(snapshot)
    }

    func removeOldFiles() { disks.removeOldFiles(settings, applied: member.durableApplied) }

    /// Handles a report from a storage thread. This is how the member learns that its writes are durable.
    func handle(_ report: StorageReport) {
        prepareForInput()
        switch report {
        case .logDurable(let writes, let times): handle(writes, times)
        case .pagesDurable(let transaction, let bytes, let nanoseconds):
            metrics.commits.add(nanoseconds)
            member.pagesDurable(transaction, bytes: bytes, nanoseconds: nanoseconds, into: &output)

        // The page thread is done with a database that the leader sent. If it was stored, `Peers` now passes the
        // snapshot message to the member. Either way, the leader gets a response.
        case .databaseReceived(let nanoseconds, let failure):
            metrics.receivedDatabaseSyncs.add(nanoseconds)
            if let failure { log.warn("rejected a database snapshot") { $0.text("error", failure) } }
            disks.databaseKept(failure: failure)
        case .databaseRestored(let database, let snapshot): restore(database, snapshot)
        case .purged(let names): log.info("removed files that are no longer needed") { $0.texts("files", names) }
        case .purgeDenied(let reason): log.warn("failed to remove an obsolete file") { $0.text("error", reason) }
        case .failed(let reason): member.storageFailed(reason, into: &output)
        }
    }

    /// Tells the member what a WAL fsync has made durable.
    private func handle(_ writes: DurableWrites, _ times: GroupCommitDurations) {
        metrics.walBytes += writes.bytes
        metrics.walWrites.add(times.writing)
        metrics.walFsyncs.add(times.syncing)
        if times.snapshotFiles > 0 { metrics.snapshotFiles.add(times.snapshotFiles) }
        latencyMonitor.reportSync(times.syncing)

        // A ticket is a WAL write's sequence number, and reporting one covers all earlier writes too. Raft can now send
        // the messages it deferred until this fsync, such as votes and append acknowledgments.
        if let ticket = writes.ticket {
            member.logDurable(
                ticket, last: writes.last, bytes: writes.bytes, records: writes.records, nanoseconds: times.syncing,
                into: &output)
        }
        if let index = writes.ownSnapshot {
            metrics.snapshots.add(loop.now - metrics.snapshotBegan)
            log.info("saved snapshot") { $0.number("snapshot-index", index.rawValue) }
            member.snapshotStored(index, into: &output)
        }
    }

    /// Rebuilds the in-memory state from the database in a leader's snapshot, then switches the member over to it. With
    /// millions of keys the rebuild takes seconds, so it runs on a pool thread.
    private func restore(_ new: DatabaseFile<FileSystem>, _ snapshot: Snapshot) {
        let restorer = member.restorer
        let limits = settings.backendLimits
        loop.offload {
            Result { Handover(try restorer.restore(new.backend(limits), snapshot)) }
        } then: { [self] result in
            prepareForInput()
            switch result {
            case .success(let restored): adopt(restored, new, snapshot)
            case .failure(let error):
                let index = snapshot.metadata.index
                member.storageFailed(
                    "\(new.file.path), of the leader's snapshot at entry \(index): \(error)", into: &output)
            }
        }
    }

    /// Switches the member to a restored state and its database, unless a newer snapshot has superseded them.
    private func adopt(_ restored: Handover<RestoredState>, _ new: DatabaseFile<FileSystem>, _ snapshot: Snapshot) {
        guard let state = restored.take() else { return }

        // Adopting is a swap, so `state` ends up holding whichever state we no longer need. Freeing that is too slow
        // for the event loop, and so is closing the unneeded file (BackgroundReleaser.swift).
        disks.replacedStates.add(state)

        // Raft kept running during the rebuild and may have accepted a newer snapshot. The Raft log then no longer
        // continues from this one, so we discard it.
        guard member.needs(snapshot) else { return disks.replacedFiles.add(new.mapping) }

        // If a background job is running, the member can't switch until it finishes. The job is still reading the old
        // database, so the member gets a reference that keeps it open.
        disks.replacedFiles.add(disks.database.mapping)
        member.adopt(state, keeping: Retained(exchange(&disks.database, with: new)), into: &output)
        log.info(ServerLog.snapshotApplied) { $0.number("snapshot-index", snapshot.metadata.index.rawValue) }
    }

    // MARK: The next turn

    /// Makes sure the member gets a turn for its next deadline or leftover work, even if no input arrives.
    private func scheduleNextTurn() {
        if let next = member.nextWakeMilliseconds { timers.scheduleTurn(at: max(now, next)) }
    }
}
