// AppliedState.swift: how much of the Raft log has been applied to this database.
//
// A member that restarts needs to know which log entry to apply next. So does one that receives a snapshot, which
// contains a copy of the database but no log. The database therefore records its own position in the log, using three
// keys in the `meta` bucket:
//
//     meta / consistent_index   8 bytes, big-endian: the index of the last applied entry
//     meta / term               8 bytes, big-endian: that entry's term                          (since 3.5)
//     meta / confState          JSON: the Raft configuration as of that entry                   (since 3.5)
//
// A database written by etcd 3.4 only has the first key. We read its term as 0 and its configuration as nil, and the
// member recovers the configuration from its WAL instead.
//
// The configuration lists member IDs as decimal numbers of up to 64 bits. Many JSON parsers would round them, but ours
// and Go's don't:
//
//     {"voters":[11810759541557361439],"learners":[77],"auto_leave":false}
//
// IN ETCD    server/etcdserver/cindex/cindex.go: ConsistentIndexer. etcd calls this index the consistent index.
// READ NEXT  DatabaseHash.swift: comparing two members' databases.

import BoltFile
package import Bytes
package import Identifiers
import JSON
package import RaftMessages

/// What's wrong with the data in a member's WAL or database.
package enum StorageFault: Sendable {
    case logCorrupt
    /// WAL segments or entries are missing, or the WAL belongs to a different database.
    case logMissing
    /// The database is so far behind that the log no longer has the entries it needs to catch up.
    case databaseOld
    /// The database is unreadable or invalid. The error message doesn't name the file, so whoever reports it has to add
    /// the path.
    case databaseCorrupt
    /// The database is intact, but comes from another cluster than the WAL.
    case databaseForeign
}

/// The last applied log entry, and the Raft configuration as of that entry.
package struct AppliedState: Hashable, Sendable {
    /// The applied index: the last entry whose changes are in the database.
    package var index: LogIndex = .zero
    package var term: Term = .zero
    /// The cluster's voters and learners as of that entry, or nil if the database doesn't record them.
    package var confState: ConfState?

    package init() {}

    /// Checks whether a member can resume from this state, given a log that starts after `snapshot` and ends at `last`.
    /// Returns nil if it can, or else an explanation for the operator.
    package func mismatch(
        withLogAfter snapshot: LogIndex, upTo last: LogIndex
    ) -> (fault: StorageFault, reason: String, advice: String)? {
        let problem = "the WAL and the database in this directory do not match: the database contains"
        let replace =
            "Were files copied by hand? Restore this member from a snapshot, or remove it and add it again with an "
            + "empty directory."

        // The database must not be ahead of the log. If it has applied entry 120 but the log ends at 100, the member
        // has lost entries that it may have acknowledged, and Raft relies on it to keep those.
        if index > last {
            let force =
                "To continue with this database and without the other members, start once with --force-new-cluster."
            return (.logMissing, "\(problem) entry \(index), but the log ends at entry \(last).", "\(force) \(replace)")
        }

        // It's normal for the database to be behind, as long as replaying the log closes the gap. But if it stops at
        // entry 50 and the log starts after 80, entries 51 to 80 are in neither.
        guard index < snapshot else { return nil }
        let reason = "\(problem) entries up to \(index) only, but the log begins after the snapshot at \(snapshot)."
        return (.databaseOld, reason, replace)
    }
}

private enum MetaKey {
    static let index: ByteSlice = "consistent_index"
    static let term: ByteSlice = "term"
    static let confState: ByteSlice = "confState"
}

extension AppliedState {
    init(readingFrom file: borrowing BoltFile, _ meta: BucketHandle) throws(BackendError) {
        self.init()
        index = LogIndex(rawValue: try Self.number(MetaKey.index, in: file, meta))
        term = Term(rawValue: try Self.number(MetaKey.term, in: file, meta))
        guard let text = try Self.value(MetaKey.confState, in: file, meta) else { return }
        let json: JSONValue
        do throws(JSONError) {
            json = try JSONValue(parsing: text)
        } catch {
            throw .unreadable(key: MetaKey.confState, why: error.description)
        }
        confState = ConfState(json: json)
        if confState == nil { throw .unreadable(key: MetaKey.confState, why: "it is not a configuration") }
    }

    private static func value(
        _ key: ByteSlice, in file: borrowing BoltFile, _ meta: BucketHandle
    ) throws(BackendError) -> ByteView? {
        do throws(BoltError) {
            return try file.get(key.view, in: meta)
        } catch {
            throw .file(error)
        }
    }

    private static func number(
        _ key: ByteSlice, in file: borrowing BoltFile, _ meta: BucketHandle
    ) throws(BackendError) -> UInt64 {
        guard let value = try value(key, in: file, meta) else { return 0 }
        guard value.count == 8 else {
            throw .unreadable(key: key, why: "it should be a number of 8 bytes, but has \(value.count)")
        }
        return value.bigEndian(at: 0)
    }

    /// Stores the fields that differ from `before` in the `meta` bucket, as part of the current transaction.
    func write(
        ifDifferentFrom before: AppliedState, to file: inout BoltFile, _ meta: BucketHandle
    ) throws(BoltError) {
        if index != before.index { try Self.put(index.rawValue, MetaKey.index, to: &file, meta) }
        if term != before.term { try Self.put(term.rawValue, MetaKey.term, to: &file, meta) }
        if let confState, confState != before.confState {
            let text = confState.json
            try file.put(MetaKey.confState.view, text.view, in: meta)
        }
    }

    private static func put(
        _ number: UInt64, _ key: ByteSlice, to file: inout BoltFile, _ meta: BucketHandle
    ) throws(BoltError) {
        var bytes = ByteBuffer(capacity: 8)
        bytes.append(bigEndian: number)
        try file.put(key.view, bytes.view, in: meta)
    }
}

extension ConfState {
    /// The configuration in etcd's JSON format, which omits empty lists.
    package var json: ByteSlice {
        func list(_ name: StaticString, _ members: [MemberID], _ json: inout JSONWriter) {
            guard !members.isEmpty else { return }
            json.key(name)
            json.beginArray()
            for member in members { json.number(member.rawValue) }
            json.endArray()
        }
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        list("voters", voters, &json)
        list("learners", learners, &json)
        list("voters_outgoing", votersOutgoing, &json)
        list("learners_next", learnersNext, &json)
        json.key("auto_leave")
        json.bool(autoLeave)
        json.endObject()
        let buffer = json.finish()
        return buffer.slice()
    }

    /// Returns nil if the JSON is not a Raft configuration.
    init?(json: JSONValue) {
        func list(_ name: String) -> [MemberID]? {
            guard let value = json[name], value != .null else { return [] }
            guard let elements = value.elements else { return nil }
            let members = elements.compactMap { $0.integer(UInt64.self).map(MemberID.init(rawValue:)) }
            return members.count == elements.count ? members : nil
        }
        guard json.members != nil, let voters = list("voters"), let learners = list("learners"),
            let outgoing = list("voters_outgoing"), let next = list("learners_next")
        else { return nil }
        self.init(
            voters: voters, learners: learners, votersOutgoing: outgoing, learnersNext: next,
            autoLeave: json["auto_leave"]?.bool ?? false)
    }
}
