// StoredLogReader.swift: reads the Raft logs in stopped members' data directories, for the replication diagram.
//
// The diagram is the picture behind the choice that `etcdutl recover` makes, so the two must never disagree. That's why
// we decide nothing here. We examine and rank the directories with that command's own code, and translate the result:
//
//     data directories --> ExaminedDirectory --> LogRanking --+--> RecoveryAdvice     `etcdutl recover`
//                                                             '--> StoredLogs         `visualizer replication`
//
// COST     That of `etcdutl recover`: each log's entries since its snapshot are in memory, plus a few dozen bytes for
//          every older entry in its WAL.
// READ NEXT  TracedEvents.swift

import Bytes
import CommandTree
import Disk
import EtcdAPI
import Files
package import History
import Identifiers
import Membership
import OfflineData
import Protobuf
import RaftMessages
import Salvage
import WriteAheadLog

extension StoredLogs {
    /// Why a directory can't be read, and what to do about it.
    package struct ReadError: Error {
        package let reason: String
    }

    /// Reads and ranks the logs in these data directories, without changing any file.
    package init(reading paths: [String], progress: ProgressHandler) throws(ReadError) {
        var directories: [ExaminedDirectory] = []
        for path in paths {
            progress("reading \(path)", nil)

            // The ranking knows directories by their paths, and one that is repeated has nothing to add.
            let directory = try Self.examine(path)
            if !directories.contains(where: { $0.evidence.name == directory.evidence.name }) {
                directories.append(directory)
            }
        }
        let evidence = directories.map(\.evidence)

        switch LogRanking(evidence) {
        case .unranked(let splits):
            self.init(
                directories.map { StoredRaftLog($0, among: evidence) }, .differentHistories(splits.map(Split.init)))

        case .ranked(let newestFirst):
            let intact = newestFirst.flatMap { member in directories.filter { $0.evidence.name == member.directory } }
            let corrupt = directories.filter { $0.evidence.member == nil }
            let logs = (intact + corrupt).map { StoredRaftLog($0, among: evidence) }
            let newestCount = newestFirst.count { !newestFirst[0].hasNewerLog(than: $0) }
            let isUnused = newestFirst.first?.hasKnownLeader == false
            self.init(logs, isUnused ? .unused : .ranked(newestCount: newestCount))
        }
    }

    private static func examine(_ path: String) throws(ReadError) -> ExaminedDirectory {
        let directory = try dataDirectory(at: path)
        let wal = joinPath(directory, "member/wal")
        guard (try? FileSystem().status(of: wal)) != nil else {
            throw ReadError(
                reason: "there is no WAL in \(wal), so \(path) has no Raft log to draw. If the server ran with "
                    + "--wal-dir, copy both directories and put the WAL there")
        }

        do {
            return try ExaminedDirectory(directory)
        } catch {
            guard case SavedDatabase.Fault.inUse? = error.underlyingError else {
                throw ReadError(reason: "\(error.message). For advice, run `etcdutl recover \(directory)`")
            }
            throw ReadError(
                reason: "\(path) is in use by a running server, so its log is still changing. Stop the member first, "
                    + "or compare the running members' last entries with `etcdctl endpoint status --cluster -w table`")
        }
    }

    /// Accepts a data directory, or the `member` directory inside one.
    private static func dataDirectory(at path: String) throws(ReadError) -> String {
        // Without its trailing slash, a path that's given twice is recognized as the same.
        let path = path.count > 1 && path.hasSuffix("/") ? String(path.dropLast()) : path
        guard SourceKind(of: path) == .dataDirectory(member: path) else { return path }
        if path.split(separator: "/").last == "member" { return parentPath(of: path) }
        throw ReadError(
            reason: "\(path) has the contents of a `member` directory. Pass the data directory above it, or if it's "
                + "a renamed copy, move it to NEW-DIRECTORY/member and pass NEW-DIRECTORY")
    }
}

extension StoredLogs.Split {
    fileprivate init(_ split: HistorySplit) {
        let index: LogIndex? =
            switch split.sign {
            case .forced(_, let index), .conflictingEntry(let index): index
            case .differentClusters, .forgottenRemoval, .conflictingRevisions, .restored: nil
            }
        self.init("\(split.one) and \(split.other): \(split.sign).", at: index)
    }
}

extension StoredRaftLog {
    fileprivate init(_ directory: ExaminedDirectory, among all: [SurvivingDirectory]) {
        let evidence = directory.evidence

        // The closure holds on to `directory`, which keeps the WAL's files mapped.
        self.init(in: evidence.name) { index in
            withExtendedLifetime(directory) {
                evidence.entry(at: index).map { Entry(term: $0.term, command: Command($0)) }
            }
        }
        last = (evidence.lastReadable.index, evidence.lastReadable.term)
        snapshot = (evidence.snapshot.index, evidence.snapshot.term)
        commit = evidence.commitInLog
        firstGap = evidence.firstGap
        if directory.hasTornWrite { ending = .torn }
        if evidence.hasCorruptEnd { ending = .corrupt }

        // A member that's corrupt, removed or still joining can't tell us its name, but the others may know it.
        let cluster = all.filter { $0.owner?.clusterID == evidence.owner?.clusterID }.compactMap(\.member)
        if let id = evidence.member?.id ?? evidence.owner?.nodeID {
            let peers = [evidence.member?.peer].compactMap(\.self) + cluster.flatMap(\.committedMembers.peers)
            name = peers.first { $0.id == id && $0.hasStarted }?.name ?? "\(id)"
        }
        status = Self.status(of: evidence.member, in: cluster)
    }

    private static func status(of member: IntactMember?, in cluster: [IntactMember]) -> Status {
        guard let member else { return .corrupt }
        if cluster.contains(where: { $0.committedMembers.wasRemoved(member.id) }) { return .removed }
        return member.committedMembers.own?.isLearner == true ? .learner : .voter
    }
}

extension StoredRaftLog.Command {
    fileprivate init(_ entry: Entry) {
        if entry.type != .normal {
            self = .membership
            return
        }
        self =
            switch try? InternalRaftRequest(logged: entry.data).command {
            case .put(let put)?: .put(put.key)
            case .deleteRange(let range)?: .delete(range.key, end: range.rangeEnd)
            case .txn(let txn)?: .transaction(Self.firstWrittenKey(of: txn))
            case .leaseGrant?: .leaseGrant
            case .leaseRevoke?: .leaseRevoke
            case .compaction?: .compaction
            default: entry.data.isEmpty ? .noOp : .other
            }
    }

    private static func firstWrittenKey(of txn: TxnRequest) -> ByteSlice? {
        for operation in txn.success + txn.failure {
            if case .requestPut(let put)? = operation.request { return put.key }
            if case .requestDeleteRange(let range)? = operation.request { return range.key }
        }
        return nil
    }
}
