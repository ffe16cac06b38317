// KeyReports.swift: what happened to one key, and how two snapshots differ.
//
// The database has the revisions of a key, and the log has the requests, but nothing links them. They are matched by
// content: a put by its key and value, a deletion by its range or by the lease that it revokes. Neither file has
// times. Those are known only if a trace or a slow request mentions the change.
//
// READ NEXT  IncidentReport.swift

import Evidence

extension Diagnosis {
    /// The entry of the log that explains each revision of a key, if the log still has it.
    func requests(behind key: String, in store: StoredData) -> [Int: StoredData.Request] {
        let changes = store.changes.filter { $0.key == key }
        var found: [Int: StoredData.Request] = [:]
        // Both files have lost their beginning, so puts are matched from the end.
        var earlier = store.requests.prefix { $0.index <= store.applied }
        for change in changes.reversed() where change.value != nil {
            let index = earlier.lastIndex { request in
                request.effects.contains { if case .put(key, change.value) = $0 { true } else { false } }
            }
            guard let index else { continue }
            found[change.revision] = earlier[index]
            earlier = earlier[..<index]
        }
        for (put, deletion) in zip(changes, changes.dropFirst()) where deletion.value == nil {
            found[deletion.revision] = store.requests.first { request in
                request.index > found[put.revision]?.index ?? 0 && request.effects.contains { deletes(put, $0) }
            }
        }
        return found
    }

    private func deletes(_ put: StoredData.Change, _ effect: StoredData.Request.Effect) -> Bool {
        switch effect {
        case .put: false
        case .revoke(let lease): lease == put.lease
        case .delete(let start, let end):
            end.isEmpty ? start == put.key : put.key >= start && (end == "\0" || put.key < end)
        }
    }

    package func keyReport(ofKey key: String) -> IncidentReport {
        var page = IncidentReport()
        let traced = evidence[.keyChanged].filter { $0["key"] == key }
        let store = evidence.stores.filter { $0.changes.contains { $0.key == key } }.max { $0.revision < $1.revision }
        page.heading("THE KEY \(key)")
        if let store {
            let changes = store.changes.filter { $0.key == key }
            let requests = requests(behind: key, in: store)
            let state = changes[changes.count - 1].value == nil ? "no longer exists" : "exists"
            page.paragraph("At revision \(store.revision) of \(store.file), it \(state).")
            for (before, change) in zip([nil] + changes, changes) {
                let verb =
                    change.value == nil
                    ? "deleted"
                    : before?.value != nil ? "changed" : change.revision > store.compacted ? "created" : "written"
                let size = change.value == nil ? "" : ", \((change.bytes - key.utf8.count).asSize)"
                let time = traced.first { $0.number("revision") == change.revision }.map { " at \($0.timeOfDay)" } ?? ""
                page.item(
                    "revision \(change.revision): "
                        + "\(verb)\(time)\(size)\(change.lease.map { ", with lease \($0)" } ?? "")",
                    requests[change.revision].map(describe) ?? "")
            }
        }
        let mentions = (evidence[.slowRequest] + evidence[.slowCall]).mentioning("key:\\\"\(key)\\\"").mentioning(
            "put:", "delete_range:", "KV/Put", "KV/Txn", "KV/Delete")
        let typed = evidence[.command].filter {
            $0.message.split(separator: " ").contains(key[...]) && $0.mentions([" put ", " del "])
        }
        let others = (store == nil ? traced.grouped { $0["revision"] }.map { $0.facts[0] } : []) + mentions + typed
        if store == nil, others.isEmpty { page.paragraph("No source shows a change to this key.") }
        if !others.isEmpty { page.heading("TIMESTAMPED CHANGES") }
        for fact in others.sortedByTime { page.cite([fact]) }
        page.heading("NOT SEEN")
        page.paragraph(
            store == nil
                ? "None of the sources is a database with this key, and server logs mention only slow requests."
                : "A data directory doesn't record timestamps or client addresses, and it records users only when "
                    + "authentication is enabled."
        )
        if let store, store.compacted > 0 {
            page.paragraph("The changes before revision \(store.compacted) were compacted.")
        }
        for problem in evidence.sourceErrors { page.paragraph(problem) }
        return page
    }

    private func describe(_ request: StoredData.Request) -> String {
        let receiver = evidence.members.first { evidence.id(of: $0)?.hasSuffix(request.receiver) == true }
        return "entry \(request.index) of term \(request.term): \(request.summary)"
            + (request.user.isEmpty ? "" : ", by user \(request.user)")
            + (receiver.map { ", through \($0)" } ?? "")
    }

    /// Nil unless the sources are two intact snapshots and nothing else.
    package var snapshotDiff: IncidentReport? {
        guard evidence.runs.isEmpty, evidence.metrics.isEmpty, evidence.warnings.isEmpty, evidence.stores.count == 2,
            evidence.stores.allSatisfy({ $0.isSnapshot && $0.databaseCorruption == nil })
        else { return nil }
        let old = evidence.stores[0]
        let new = evidence.stores[1]
        let before = old.liveKeys
        let after = new.liveKeys
        let groups = [
            ("ONLY IN \(new.file)", after.values.filter { before[$0.key] == nil }),
            ("ONLY IN \(old.file)", before.values.filter { after[$0.key] == nil }),
            ("CHANGED", after.values.filter { before[$0.key] != nil && before[$0.key]?.value != $0.value }),
        ]
        var page = IncidentReport()
        page.heading("THE DIFFERENCE")
        page.paragraph(
            "\(old.file) has \(pluralized(before.count, "key")) at revision \(old.revision), and \(new.file) has "
                + "\(after.count) at revision \(new.revision): \(groups[0].1.count) added, \(groups[1].1.count) "
                + "deleted, \(groups[2].1.count) changed."
        )
        if let fork = firstDifference(old, new) {
            page.paragraph(
                "Their histories diverge at revision \(fork.revision), so either they come from different clusters or "
                    + "one was restored."
            )
        }
        for (title, changes) in groups where !changes.isEmpty {
            page.heading(title)
            for change in changes.sorted(by: { $0.key < $1.key }) {
                page.item("\(change.key), revision \(change.revision)", "")
            }
        }
        return page
    }
}
