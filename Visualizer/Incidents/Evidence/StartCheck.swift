// StartCheck.swift: whether a server would start from a data directory, without changing it.
//
// A start repairs and deletes files, so it cannot be tried on evidence. This file takes the same steps with the same
// reader: choose the newest snapshot that the log records, read the log from there, and compare it with the database.
// Only the first sentence of an error is kept. The rest is advice for an operator who knows the state of the cluster.
//
// READ NEXT  TraceFacts.swift

import CommandTree
import Disk
import Files
import Identifiers
import RaftMessages
import WriteAheadLog

struct StartCheck {
    /// The folder `member`.
    let folder: String
    /// The last entry that the database contains. Nil if it cannot be read.
    let applied: Int?

    /// The reason, and the name of its entry in the catalogue. Throws if the files cannot be read.
    func problem() throws(CommandFailure) -> (reason: String, entry: String)? {
        let (disk, log) = (FileSystem(), joinPath(folder, "wal"))
        guard ((try? disk.status(of: log)) ?? nil) != nil, (try? disk.list(log))?.isEmpty != true else {
            guard let applied, applied > 0 else { return nil }
            return ("the database contains everything up to entry \(applied), but there is no log", "log-missing")
        }
        do throws(LogError) {
            let start = try newestSnapshot(among: LogReader.survey(log, on: disk), on: disk)
            return mismatch(with: try LogReader.read(log, on: disk, from: start))
        } catch {
            let sentence = "\(error)".split(separator: " ").split(maxSplits: 1) { $0.first?.isUppercase == true }
            let reason = sentence.first?.joined(separator: " ") ?? ""
            switch error {
            case .damaged: return (reason, "log-damaged")
            case .disordered, .noLog: return (reason, "log-missing")
            case .disk, .inUse, .stopped: throw CommandFailure(reason)
            }
        }
    }

    private func newestSnapshot(among recorded: [LogPosition], on disk: FileSystem) -> LogPosition {
        let snapshots = joinPath(folder, "snap")
        let newest = ((try? SnapshotFiles.list(in: snapshots, on: disk)) ?? []).first {
            recorded.contains($0) && (try? SnapshotFiles.read($0, in: snapshots, on: disk).get()) != nil
        }
        return newest ?? LogPosition()
    }

    private func mismatch(with log: LogContents) -> (reason: String, entry: String)? {
        let (first, last) = (Int(clamping: log.start.index.rawValue), Int(clamping: log.last.index.rawValue))
        if let applied, applied > last {
            return ("the database contains entry \(applied), but the log ends at entry \(last)", "log-missing")
        }
        // A start completes the installation of a database that a leader has sent.
        let digits = String(first, radix: 16)
        let received = joinPath(
            folder, "snap/" + String(repeating: "0", count: 16 - digits.count) + digits + ".snap.db")
        if let applied, applied < first, ((try? FileSystem().status(of: received)) ?? nil) == nil {
            let reason = "the database contains entries up to \(applied) only, but the log begins after the snapshot at"
            return ("\(reason) \(first)", "database-old")
        }
        guard log.end.row.verdict == .repair else { return nil }
        return ("\(log.end.segment) ends in a torn record at byte \(log.end.offset)", "log-torn")
    }
}
