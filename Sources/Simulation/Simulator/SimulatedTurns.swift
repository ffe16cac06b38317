// SimulatedTurns.swift: runs one turn of a simulated member and carries out its effects.
//
// A member does no I/O itself. In each turn it takes an input, such as a tick or a message, and returns a list of
// effects for the surrounding code to execute. The real server uses sockets and disk threads for that. Here, anything
// that would take time becomes a future event:
//
//     1  turn                    Gives the member its input, then checks the invariants.
//     2  execute                 Sends messages, replies to clients and queues disk writes.
//     3  scheduleRemainingWork   Schedules the next fsync, the next database step and the member's next wakeup.
//
// Since a write and its fsync are separate events, anything can happen in between, including a power failure.
//
// READ NEXT  SimulatedTransport.swift

import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import Member
import MemberStorage
import RandomGenerator
import Watch
import Work

extension Cluster {
    /// How long background jobs take. Most are quick, but a few last long enough for an election to finish or a
    /// snapshot to arrive in the meantime. Both limits are exclusive.
    private enum JobDuration {
        static let slowOneIn = 40
        static let slowLimitTicks = 20
        static let quickLimitMilliseconds = 3
    }

    /// Runs one turn of a member, unless it's down or paused. The `input` closure passes it whatever has happened.
    func turn(_ member: SimulatedMember, _ input: (inout Member, inout Member.Output) -> Void) {
        guard firstViolation == nil, member.isRunning else { return }
        counts[.turns] += 1
        var output = Member.Output()
        swap(&output, &spareOutput)

        // Tell the member the time, hand it the input and collect its effects.
        let before = stateBeforeTurn(of: member)
        member.member!.advance(toMilliseconds: Int64(now), into: &output)
        input(&member.member!, &output)
        member.member!.finishTurn(into: &output)

        // Check the invariants before any effect reaches a client or another member.
        member.recordDurablePages()
        if settings.checksRules { check(member, since: before) }
        checkWork(of: member)

        // Execute the effects. As in the real server, a storage error ends the process.
        do throws(FatalStorageError) {
            for effect in output.effects { try execute(effect, of: member, output) }
            try member.writeLog()
            if member.wasRemoved { stopRemovedMember(member) } else { scheduleRemainingWork(member) }
        } catch {
            // With the checks on, only disk operations throw. Without them, so does a member that stops by itself.
            let wasUsingDisk = member.disk.isCrashed || settings.checksRules
            member.failure = error.reason
            crash(member, randomCrashMode(), torn: wasUsingDisk)
        }

        output.removeAll()
        swap(&output, &spareOutput)
    }

    /// Checks that the turn stayed within its work limit (Simulation-C10). A long turn would block the event loop.
    private func checkWork(of member: SimulatedMember) {
        let work = member.member?.lastTurnWork ?? 0
        let limit = settings.member.work.longestTurn
        if work > limit {
            fail(.turnsAreShort, "a turn of member \(member.id) did \(work) units of work, and the limit is \(limit)")
        }
    }

    // MARK: Effects

    /// Executes one effect. Replies refer to byte ranges in `output`.
    private func execute(
        _ effect: Member.Output.Effect, of member: SimulatedMember, _ output: borrowing Member.Output
    ) throws(FatalStorageError) {
        switch effect {
        // Storage.
        case .persist(let write): member.queueWrite(write)
        case .pages(let batch):
            counts[.batches] += 1
            member.databaseWork.append(.commit(batch))
        case .saveSnapshot(let snapshot):
            counts[.snapshots] += 1
            member.writes.saveSnapshot(snapshot)
        case .restore(let snapshot):
            counts[.restores] += 1
            member.databaseWork.append(.restore(snapshot))
        case .releaseLog: try member.purge()
        case .defragmented: counts[.defragmentations] += 1

        // Traffic to other members.
        case .send(let message, _): post(message, by: member)
        case .sendSnapshot(let offer): sendSnapshot(offer, by: member)
        case .requestVersions: requestVersions(for: member.id)
        case .compareHash(let hash): requestHashes(toCompareWith: hash, by: member)
        case .forwardLease(let id, _, let body): forwardRenewal(id, body, by: member)
        case .forwardPromotion(let id, _): dropForwardedPromotion(id, by: member)

        // Responses to clients.
        case .reply(let id, let from, let count):
            receiveResponse(output.bytes.view[from..<(from + count)], for: id.number)
        case .measured(let id, _, _): continueResponse(id, with: ByteView(), at: member)
        case .piece(let id, let from, let count, let isLast):
            let piece = output.bytes.view[from..<(from + count)]
            if isLast { finishResponse(id, with: piece) } else { continueResponse(id, with: piece, at: member) }
        case .pinned(let id, let version): respondWithDatabase(version, to: id, at: member)
        case .reject(let id, let error): receiveFailure(.rejected(error), for: id.number)
        case .malformed(let id, _), .unimplemented(let id): receiveFailure(.unsupported, for: id.number)
        case .watch(let stream, let message): receiveWatchResponse(message.takeWhole(), on: stream, of: member)

        // The process itself.
        case .job(let job): scheduleJob(job, of: member)
        case .removed: member.wasRemoved = true
        case .stop(let reason):
            guard settings.checksRules else { throw FatalStorageError(reason: reason) }
            fail(.correctMembersKeepRunning, "member \(member.id) stopped: \(reason)")
        case .malformedWatch, .rejectWatch, .streamMessage, .password, .signToken, .identified:
            fail(.correctMembersKeepRunning, "member \(member.id) produced an unexpected effect: \(effect)")
        case .leadership, .transfer, .membership, .ready, .compacted, .warn: break
        }
    }

    /// Stores one piece of a large response and asks the member for the next. An empty piece starts a new response.
    private func continueResponse(_ id: RequestID, with piece: ByteView, at member: SimulatedMember) {
        partialResponses[id] = piece.isEmpty ? [] : partialResponses[id, default: []] + piece.array
        schedule(after: 1, of: member) { [unowned self] member in
            turn(member) { process, _ in process.continueStream(id) }
        }
    }

    /// Joins the pieces of a large response and hands it to the client.
    private func finishResponse(_ id: RequestID, with lastPiece: ByteView) {
        let earlierPieces = partialResponses.removeValue(forKey: id) ?? []
        let response = ByteSlice(earlierPieces + lastPiece.array)
        withExtendedLifetime(response) { receiveResponse(response.view, for: id.number) }
    }

    /// Answers a client's snapshot request with a copy of the database, then releases the version pinned for it.
    private func respondWithDatabase(_ version: FrozenVersion, to id: RequestID, at member: SimulatedMember) {
        let database = Self.databaseFile(of: version)
        withExtendedLifetime(database) { receiveResponse(database.view, for: id.number) }
        schedule(after: 0, of: member) { [unowned self] member in
            turn(member) { process, _ in process.unpin(version) }
        }
    }

    /// Runs a job (an expensive background write) after a random delay, and returns the result to the member.
    private func scheduleJob(_ job: Job, of member: SimulatedMember) {
        counts[.jobs] += 1
        let isSlow = random.once(in: JobDuration.slowOneIn)
        let limit = isSlow ? JobDuration.slowLimitTicks * settings.tickTime : JobDuration.quickLimitMilliseconds
        schedule(after: random.roll(limit), of: member) { [unowned self] member in
            job.run()
            turn(member) { process, output in process.takeBack(job, into: &output) }
        }
    }

    // MARK: Work left after a turn

    private func scheduleRemainingWork(_ member: SimulatedMember) {
        scheduleLogSync(of: member)
        scheduleDatabaseStep(of: member)
        scheduleWakeup(of: member)
    }

    /// Schedules an fsync if the write-ahead log (WAL) needs one. Only one runs at a time.
    private func scheduleLogSync(of member: SimulatedMember) {
        guard member.needsSync, !member.isSyncing else { return }
        guard !member.isDiskHanging, !member.isLogStalled else { return }

        member.isSyncing = true
        schedule(after: random.roll(member.syncTime), of: member) { [unowned self] member in
            member.isSyncing = false
            useDisk(of: member, member.syncLog)
        }
    }

    /// Schedules the next step of a database commit or restore, if there is one. Only one runs at a time.
    private func scheduleDatabaseStep(of member: SimulatedMember) {
        guard !member.databaseWork.isEmpty, !member.isWritingPages, !member.isDatabaseStalled else { return }

        // Members with odd IDs keep their database on a separate disk, which still works when the WAL's disk hangs.
        let sharesDiskWithLog = member.id.rawValue % 2 == 0
        if member.isDiskHanging, sharesDiskWithLog { return }

        member.isWritingPages = true
        let delay = random.roll(member.isDiskHanging ? settings.syncTime : member.syncTime)
        schedule(after: delay, of: member) { [unowned self] member in
            member.isWritingPages = false
            useDisk(of: member, member.performDatabaseStep)
        }
    }

    /// Schedules a turn with no input for the time the member asked for, unless one is already due by then.
    private func scheduleWakeup(of member: SimulatedMember) {
        guard let requestedTime = member.member?.nextWakeMilliseconds else { return }
        let time = max(now, Int(clamping: requestedTime))
        if let scheduledTime = member.nextTurnTime, scheduledTime <= time { return }

        member.nextTurnTime = time
        schedule(after: time - now, of: member) { [unowned self] member in
            member.nextTurnTime = nil
            turn(member) { _, _ in }
        }
    }

    /// Runs a turn that performs a disk operation. If the operation fails, the process crashes after the turn.
    private func useDisk(
        of member: SimulatedMember, _ operation: (inout Member, inout Member.Output) throws(FatalStorageError) -> Void
    ) {
        var failed = false
        turn(member) { process, output in
            do throws(FatalStorageError) {
                try operation(&process, &output)
            } catch {
                failed = true
            }
        }
        if failed, member.isUp { crash(member, randomCrashMode(), torn: true) }
    }
}
