// KeyReports.swift: reports on what happened to one key.
//
// To answer "who deleted my key?", we need both parts of a data directory. The database has the key's revisions, and
// the write-ahead log (WAL) has the requests that caused them. Nothing links the two, so we match them by content: a
// put by its key and value, and a deletion by its key range or the lease it revokes.
//
// Neither file has timestamps. We only know when a change happened if another source, such as a trace or a slow
// request warning, mentions it.
//
// READ NEXT  IncidentReport.swift

import Evidence

// MARK: - Matching revisions to requests

extension StoredData {
    /// Maps each revision of `key` to the request that caused it, if the WAL still has that request.
    func requestsByRevision(ofKey key: String) -> [Int: Request] {
        let keyChanges = changes.filter { $0.key == key }
        var matches: [Int: Request] = [:]

        // The database and the WAL discard old history independently, but they line up at the last applied entry. So we
        // match puts backward from there, using each request at most once.
        var candidates = requests.prefix { $0.index <= appliedIndex }
        for put in keyChanges.reversed() where put.value != nil {
            guard let position = candidates.lastIndex(where: { $0.writes(put) }) else { continue }
            matches[put.revision] = candidates[position]
            candidates = candidates[..<position]
        }

        // A deletion came from the first request after the preceding put that would have removed the key.
        for (put, deletion) in zip(keyChanges, keyChanges.dropFirst()) where deletion.value == nil {
            let putIndex = matches[put.revision]?.index ?? 0
            matches[deletion.revision] = requests.first { $0.index > putIndex && $0.deletes(put) }
        }
        return matches
    }
}

extension StoredData.Request {
    fileprivate func writes(_ change: StoredData.Change) -> Bool {
        effects.contains { effect in
            guard case .put(let key, let value) = effect else { return false }
            return key == change.key && value == change.value
        }
    }

    fileprivate func deletes(_ put: StoredData.Change) -> Bool {
        effects.contains { effect in
            switch effect {
            case .put: return false
            case .revoke(let lease): return lease == put.lease
            case .delete(let start, let end):
                // In etcd's API, an empty range end means a single key, and a zero byte means no upper bound.
                if end.isEmpty { return start == put.key }
                return put.key >= start && (end == "\0" || put.key < end)
            }
        }
    }
}

extension Diagnosis {
    // MARK: - One key

    /// Lists the changes to `key`, based on the most recent database that has it and on any logs that mention it.
    package func keyReport(ofKey key: String) -> IncidentReport {
        let tracedChanges = evidence[.keyChanged].filter { $0["key"] == key }
        let storesWithKey = evidence.stores.filter { store in store.changes.contains { $0.key == key } }
        let store = storesWithKey.max { $0.revision < $1.revision }

        var report = IncidentReport()
        report.heading("THE KEY \(key)")
        var timedChanges = loggedWrites(toKey: key)
        if let store {
            addRevisions(ofKey: key, in: store, tracedChanges: tracedChanges, to: &report)
        } else {
            // Every member traces the same change, so keep one for each revision of each cluster.
            let groups = tracedChanges.grouped { "\($0.cluster ?? 0) \($0["revision"] ?? "")" }
            let distinctChanges = groups.map { $0.events[0] }
            timedChanges = distinctChanges + timedChanges
            if timedChanges.isEmpty { report.paragraph("No source shows a change to this key.") }
        }

        if !timedChanges.isEmpty { report.heading("TIMESTAMPED CHANGES") }
        for event in timedChanges.sortedByTime { report.cite([event]) }

        report.heading("NOT SEEN")
        if let store {
            report.paragraph(
                "A data directory doesn't record timestamps or client addresses, and it records users only when "
                    + "authentication is enabled.")
            if store.compactRevision > 0 {
                report.paragraph("The changes before revision \(store.compactRevision) were compacted.")
            }
        } else {
            report.paragraph(
                "None of the sources is a database with this key, and server logs mention only slow requests.")
        }
        for error in evidence.sourceErrors { report.paragraph(error) }
        return report
    }

    /// The slow request warnings and shell commands that wrote or deleted `key`.
    private func loggedWrites(toKey key: String) -> [LoggedEvent] {
        let slowRequests = (evidence[.slowRequest] + evidence[.slowCall]).mentioning("key:\\\"\(key)\\\"")
        let slowWrites = slowRequests.mentioning("put:", "delete_range:", "KV/Put", "KV/Txn", "KV/Delete")
        let commands = evidence[.command].filter {
            $0.message.split(separator: " ").contains(key[...]) && $0.mentions([" put ", " del "])
        }
        return slowWrites + commands
    }

    private func addRevisions(
        ofKey key: String, in store: StoredData, tracedChanges: [LoggedEvent], to report: inout IncidentReport
    ) {
        let changes = store.changes.filter { $0.key == key }
        let requests = store.requestsByRevision(ofKey: key)
        let state = changes[changes.count - 1].value == nil ? "no longer exists" : "exists"
        report.paragraph("At revision \(store.revision) of \(store.file), it \(state).")

        for (previous, change) in zip([nil] + changes, changes) {
            var line = "revision \(change.revision): \(verb(for: change, after: previous, in: store))"

            // If several clusters used this revision, we can't tell which of them the database belongs to.
            let traced = tracedChanges.filter { $0.number("revision") == change.revision }
            if Set(traced.map(\.cluster)).count == 1 { line += " at \(traced[0].timeOfDay)" }
            if change.value != nil { line += ", \((change.bytes - key.utf8.count).asSize)" }
            if let lease = change.lease { line += ", with lease \(lease)" }
            report.item(line, details: requests[change.revision].map(describe) ?? "")
        }
    }

    private func verb(
        for change: StoredData.Change, after previous: StoredData.Change?, in store: StoredData
    ) -> String {
        if change.value == nil { return "deleted" }
        if previous?.value != nil { return "changed" }

        // If compaction may have discarded an earlier revision, we can't tell whether this one created the key.
        return change.revision > store.compactRevision ? "created" : "written"
    }

    private func describe(_ request: StoredData.Request) -> String {
        var description = "entry \(request.index) of term \(request.term): \(request.summary)"
        if !request.user.isEmpty { description += ", by user \(request.user)" }

        // The WAL only has the last digits of the receiving member's ID.
        let receiver = evidence.members.first { evidence.id(of: $0)?.hasSuffix(request.receiver) == true }
        if let receiver { description += ", through \(receiver)" }
        return description
    }
}
