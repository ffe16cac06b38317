// Turn.swift: one turn of the event loop, which passes input to the member and executes its effects.
//
//     input ---> enter() ---> member.received, request, ...                    any number of times
//     end of the turn ---> member.finishTurn ---> effects ---> flush           once
//
// Call `enter` before passing input to the member. It tells the member the time, and asks the event loop to call
// `finishTurn` at the end of the turn. A turn without input for the member costs nothing.
//
// Executing an effect can cause new input. For example, sending an error ends a stream, and the member must close its
// watchers. The effects of such input are collected in a second output, and the loop calls `finishTurn` again before
// the turn ends, unless the turn has done enough work.
//
// LOG WRITES are collected while the effects are executed, and then passed to the log thread together
// (MemberStorage/LogWriter.swift).
//
// REPLIES ARE SENT BEFORE THAT, which is safe because they belong to other requests. A put needs at least two turns.
// The first one passes its entry to the log thread. A later one begins with the report that the entry is durable, or
// with a follower's acknowledgement. Only then can the member commit and apply the entry, and return the reply.
//
// READ NEXT  Calls.swift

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
    /// Call this before passing input to the member.
    package func enter() {
        // The time advances within a turn, and the member must not judge an input by an earlier one (EventLoop-L6).
        guard enteredAt != loop.now else { return }
        if exchange(&enteredAt, with: loop.now) == nil {
            turnBegan = EventLoop.preciseNow
            loop.atEndOfTurn(self)
        }
        member.advance(toMilliseconds: now, into: &output)
    }

    /// Called by the event loop at the end of a turn with input. Executes the member's effects.
    func finishTurn() {
        enteredAt = nil
        if isPaused { return }
        peerMessages.describeLeaderConnection()
        member.finishTurn(into: &output)
        // The member has new budgets for each call, so the loop must know when its own turn has had enough.
        loop.count(work: member.lastTurnWork)
        if let bytes = member.bytesForClients { clientMemory.sharedBytes = bytes }
        clientMemory.eventsLackMemory = member.watchersLackMemory
        swap(&output, &inFlight)
        for effect in inFlight.effects { execute(effect) }
        slowRequests.reportTurn(applying: inFlight.applied, compacting: inFlight.hasCompacted, since: turnBegan)
        inFlight.removeAll()
        disks.submitLogWrites()
        shutdown.stopIfFileWasTruncated()
        reportReplies()
        scheduleNextTurn()
        shutdown.endIfClosed()
    }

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
        case .job(let job): jobs.run(job)
        case .saveSnapshot(let snapshot): save(snapshot)
        case .pinned(let id, let version): SnapshotCall.begin(id, version, on: self)
        case .releaseLog: removeOldFiles()
        case .leadership(let leadership): report(leadership)
        case .ready: becomeReady()
        case .stop(let reason): shutdown.stopNow(because: reason)
        case .restore(let snapshot): disks.pageThread.submit(.restore(snapshot))
        case .sendSnapshot(let offer): peerMessages.snapshots.send(offer)
        case .membership: peerMessages.updatePeers()
        case .requestVersions: peerMessages.requestVersions()
        case .compareHash(let own): peerMessages.compare(own)
        case .forwardPromotion(let id, let learner): peerMessages.forwardPromotion(id, of: learner)
        case .compacted(let revision, let milliseconds): reportCompaction(at: revision, milliseconds)
        case .defragmented(let before, let after, let milliseconds):
            reportDefragmentation(from: before, to: after, milliseconds)
        case .password(let id, let task): logIns.execute(task, for: id)
        case .signToken(let id, let logIn): logIns.reply(to: id, signing: logIn)
        case .forwardLease(let id, let isRenewal, let body): peerMessages.forwardLease(id, isRenewal, body)
        case .warn(let warning): log.warn(warning)
        case .removed: shutdown.exitAfterRemoval()
        }
    }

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
        // Scripts wait for this line of etcd's log.
        if leadership.role == .leader {
            log.info("\(leadership.leader) became leader at term \(leadership.term.rawValue)")
        }
    }

    private func reportCompaction(at revision: Revision, _ milliseconds: Int64) {
        metrics.compactions.add(UInt64(milliseconds) * 1_000_000)
        metrics.lastCompaction = SystemClock.wallNanoseconds
        log.info("finished scheduled compaction") {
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

    private func reply(_ id: RequestID, _ message: ByteView) {
        countReply(message.count)
        guard let call = calls.take(id) else { return finishOwnCall(id, .success(.whole(ByteSlice(copying: message)))) }
        if message.count > 512, isRefused(call) { return call.finish(.tooManyRequests) }
        call.send { $0.append(message) }
        if call.method.takesOneMessage {
            call.finish(.ok)
        } else {
            handlers.keepAlives[ObjectIdentifier(call)]?.responded()
        }
    }

    /// Whether there is no memory for a response. Only a range can still be refused, because it has changed nothing.
    private func isRefused(_ call: GRPCServerCall) -> Bool {
        call.method.path.view.equals("/etcdserverpb.KV/Range") && call.exchange.isRefusedMemory()
    }

    /// Asks the member for the next message or piece of a response.
    func continueStream(_ id: RequestID) {
        enter()
        member.continueStream(id)
    }

    /// Rejects a call. The trace counts rejections as replies, because they are sent together.
    func fail(_ id: RequestID, _ status: GRPCStatus) {
        countReply(status.message.utf8.count)
        if status.code == .unavailable { metrics.failedProposals += 1 }
        longReplies.forget(id)
        if let call = calls.take(id) { call.abort(status) } else { finishOwnCall(id, .failure(status)) }
    }

    func countReply(_ bytes: Int) {
        replied.count += 1
        replied.bytes += bytes
    }

    private func reportReplies() {
        guard replied.count > 0 else { return }
        if member.trace.isOn {
            let (count, bytes) = replied
            member.trace.emit(ResponsesSent(responses: count, sizeBytes: bytes))
        }
        replied = (0, 0)
    }

    // MARK: Disks

    private func save(_ snapshot: Snapshot) {
        log.info("saving a snapshot") {
            $0.number("snapshot-index", snapshot.metadata.index.rawValue)
            $0.number("snapshot-term", snapshot.metadata.term.rawValue)
        }
        metrics.snapshotBegan = loop.now
        disks.logWrites.saveSnapshot(snapshot)
    }

    func removeOldFiles() { disks.removeOldFiles(settings, applied: member.durableApplied) }

    /// Passes a report of a storage thread to the member.
    func take(_ report: StorageReport) {
        enter()
        switch report {
        case .logDurable(let writes, let times): take(writes, times)
        case .pagesDurable(let transaction, let bytes, let nanoseconds):
            metrics.commits.add(nanoseconds)
            member.pagesDurable(transaction, bytes: bytes, nanoseconds: nanoseconds, into: &output)
        // `Peers` now passes the message to the member, unless there is a failure, and responds to the leader.
        case .databaseReceived(let nanoseconds, let failure):
            metrics.receivedDatabaseSyncs.add(nanoseconds)
            if let failure { log.warn("rejected a database snapshot") { $0.text("error", failure) } }
            disks.databaseKept(failure: failure)
        case .databaseRestored(let database, let snapshot): restore(database, snapshot)
        case .purged(let names): log.info("removed files that are no longer needed") { $0.texts("files", names) }
        case .failed(let why): member.storageFailed(why, into: &output)
        }
    }

    private func take(_ writes: DurableWrites, _ times: LogTimes) {
        metrics.logBytes += writes.bytes
        metrics.logWrites.add(times.writing)
        metrics.logSyncs.add(times.syncing)
        if times.snapshotFiles > 0 { metrics.snapshotFiles.add(times.snapshotFiles) }
        slowRequests.reportSync(times.syncing)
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

    /// Restores the state from the database that came with a leader's snapshot, and then continues with it. With
    /// millions of keys, this takes seconds.
    private func restore(_ new: DatabaseFile<FileSystem>, _ snapshot: Snapshot) {
        let (restorer, limits) = (member.restorer, settings.backendLimits)
        loop.offload {
            Result { Handover(try restorer.restore(new.backend(limits), snapshot)) }
        } then: { [self] result in
            enter()
            switch result {
            case .success(let restored): adopt(restored, new, snapshot)
            case .failure(let error):
                let index = snapshot.metadata.index
                member.storageFailed(
                    "\(new.file.path), of the leader's snapshot at entry \(index): \(error)", into: &output)
            }
        }
    }

    private func adopt(_ restored: Handover<RestoredState>, _ new: DatabaseFile<FileSystem>, _ snapshot: Snapshot) {
        guard let state = restored.take() else { return }
        disks.replacedStates.add(state)
        guard member.needs(snapshot) else { return disks.replacedFiles.add(new.mapping) }
        disks.replacedFiles.add(disks.database.mapping)
        member.adopt(state, keeping: Retained(exchange(&disks.database, with: new)), into: &output)
        log.info("applied the leader's snapshot") { $0.number("snapshot-index", snapshot.metadata.index.rawValue) }
    }

    // MARK: The next turn

    private func scheduleNextTurn() {
        if let next = member.nextWakeMilliseconds { timers.scheduleTurn(at: max(now, next)) }
    }
}
