// BlockingOperationChecks.swift: one large piece of work that made all other requests wait.
//
// A member applies one entry at a time, and its database has one writer. Whatever holds either of them delays every
// request that arrives meanwhile. All of them then end together, and all are logged as too slow:
//
//     delete 150,000 keys   |==============================|     the cause: it began first, and touches many keys
//     put one key                 |........................=|
//     get one key                            |.............=|    innocent: they only waited
//
// READ NEXT  LeaderChangeChecks.swift

import Evidence

extension Diagnosis {
    /// The requests that ended while this operation ran, or with it.
    private func victims(of operation: Fact, lasting seconds: Double) -> [Fact] {
        let start = operation.time - seconds
        let end = operation.time + Self.slowRequestThreshold
        // At the level `debug`, the log has the fast calls, too.
        let calls = evidence[.slowCall].between(start, end).lasting(0.1).mentioning("KV/Put", "KV/Txn", "KV/Range")
        return (evidence[.slowRequest].between(start, end) + calls).sortedByTime.filter { $0 !== operation }
    }

    // MARK: Maintenance

    /// A defragmentation holds the database throughout. A compaction pauses between batches, so it blocked only if one
    /// request waited for much of it, or if its batches are a hundred times as large as the default.
    func findBlockingMaintenance() {
        let defragmentations = evidence[.defragStarted].compactMap { start in
            evidence[.defragFinished].between(start.time, start.time + 3600).of(start.member).first
                .map { (end: $0, seconds: $0.time - start.time) }
        }
        let flags = evidence[.flags].mentioning("compaction-batch-limit").last
        let limit = flags?["args"]?.number(after: "compaction-batch-limit=")
        let compactions = unexplained(evidence[.compacted].lasting(Self.slowRequestThreshold)).filter {
            limit ?? 0 >= 100_000 || (blocks($0, for: $0.seconds) && isWaitedFor($0, $0.seconds))
        }
        let blocking =
            defragmentations.filter { blocks($0.end, for: $0.seconds) } + compactions.map { ($0, $0.seconds) }
        guard let (end, seconds) = blocking.max(by: { $0.1 < $1.1 }) else { return }
        let same = blocking.map(\.0).filter { $0.kind == end.kind }.sortedByTime
        let isCompaction = end.kind == .compacted
        report(
            Finding(
                "A \(isCompaction ? "large compaction" : "defragmentation") blocked \(same.members.asEnglishList)",
                about: same.members,
                story:
                    "It locked the database for \(seconds.asDuration), until \(end.timeOfDay), blocking all requests."
                    + (limit.map { " The compaction batch limit was set to \($0) instead of 1000." } ?? ""),
                innocent: "The disk, the network, and the requests that took too long.",
                clues: [citation(flags), same, victims(of: end, lasting: seconds)],
                isCompaction
                    ? .inferred("The logs show only the total time for all batches.")
                    : .stated("The logs show how long it took."),
                steps: [
                    isCompaction
                        ? .text(
                            "Leave the batch limit at its default, and compact often: --auto-compaction-retention=1h.")
                        : .text("Defragment only when much of the file is free, off-peak, and one member at a time.")
                ]))
    }

    private func blocks(_ end: Fact, for seconds: Double) -> Bool {
        // Any disk copies a few megabytes in a moment. If that took long, something else was slow.
        guard seconds >= Self.slowRequestThreshold, end.number("current-db-size-bytes") ?? .max > 5_000_000,
            !isExplained(end)
        else { return false }
        return seconds >= Self.electionTimeout || isWaitedFor(end, seconds)
    }

    private func isWaitedFor(_ end: Fact, _ seconds: Double) -> Bool {
        !victims(of: end, lasting: seconds).lasting(min(seconds / 2, Self.electionTimeout)).isEmpty
    }

    // MARK: Requests

    /// A page of a list has hundreds of keys. Replies with thousands, or with megabytes, cost real time.
    func largeReads(in facts: [Fact]) -> [Fact] {
        facts.filter { fact in
            guard let response = fact["response"], let count = response.number(after: "range_response_count:") else {
                return false
            }
            return count >= 2000 || response.number(after: "size:") ?? 0 >= 4_000_000
        }
    }

    private func prefix(of fact: Fact) -> String {
        let request = fact["request"] ?? ""
        return request.text(after: "key:\"", until: "\"") ?? request.text(after: "key:\\\"", until: "\\\"")
            ?? "a prefix"
    }

    func describe(read: Fact) -> String {
        let response = read["response"] ?? ""
        let size = (response.number(after: "size:") ?? 0).asSize
        return
            "\(response.number(after: "range_response_count:") ?? 0) keys under \(prefix(of: read)), \(size) in one "
            + "response"
    }

    func findHeavyRequests() {
        let slow = evidence[.slowRequest].lasting(Self.slowRequestThreshold).mentioning("range_end:", "request_put:")
        let transactions = slow.mentioning("request_range:", "request_put:").filter { fact in
            let request = fact["request"] ?? ""
            // Bulk writes are fast unless the machine is busy, so they must have taken much longer.
            return request.occurrences(of: "range_end:") >= 5 || request.containsAny("sort_target:VALUE")
                || (fact.seconds >= Self.electionTimeout && request.occurrences(of: "request_put:") >= 100)
        }
        let deletions = slow.mentioning("delete_range:").mentioning("range_end:").filter {
            deletedKeys($0) ?? .max >= 2000
        }
        let groups = [transactions, deletions, largeReads(in: slow)].map(unexplained)
        let refused = evidence[.output].mentioning("too many requests")
        guard let heavy = groups.max(by: { $0.totalSeconds < $1.totalSeconds }), let worst = heavy.longest else {
            return
        }
        let (title, story, remedy) = describe(
            heavy: worst, isRead: groups[2].contains { $0 === worst }, on: heavy.members.asEnglishList)
        let others = Set(heavy.map(ObjectIdentifier.init))
        let waiting = evidence[.slowRequest].between(heavy[0].time - heavy[0].seconds, heavy[heavy.count - 1].time + 1)
            .filter { !others.contains(ObjectIdentifier($0)) }
        let example = waiting.longest.map { ", such as the one for \(prefix(of: $0))" } ?? ""
        let pile =
            " Writes piled up, and with over 5000 entries waiting, etcd rejected new ones with \"too many requests\"."
        report(
            Finding(
                title + (refused.isEmpty ? "" : ", and writes were rejected"), about: heavy.members,
                story: story + (refused.isEmpty ? "" : pile),
                innocent: "The disk, the network, and the small requests that only waited\(example).",
                clues: [heavy, waiting, refused],
                .inferred("This request touches many keys, and it ran while the others waited."),
                steps: [
                    .text(remedy), .text("The `remote` field shows the client's address:"),
                    .command("grep 'request stats' \(worst.file.shellQuoted)"),
                ]
                    + (refused.isEmpty
                        ? [] : [.text("Have the other clients limit their concurrent writes and retry with backoff.")]))
        )
    }

    /// Only the member that the client called logs this number.
    private func deletedKeys(_ deletion: Fact) -> Int? {
        evidence[.slowCall].between(deletion.time - 2, deletion.time + 2).mentioning("DeleteRange").first?.number(
            "response count")
    }

    private func describe(heavy fact: Fact, isRead: Bool, on members: String) -> (String, String, String) {
        let request = fact["request"] ?? ""
        let keys = prefix(of: fact)
        let time = fact.seconds.asDuration
        if isRead {
            return (
                "Large range reads of \(keys) slowed down \(members)",
                "Clients read \(describe(read: fact)), which took up to \(time). Reads this large starve other "
                    + "requests of CPU and memory.",
                "Have these clients paginate (--limit), or read once and then watch for changes."
            )
        }
        let operations = request.occurrences(of: "request_")
        if request.containsAny("delete_range:"), operations < 5 {
            return (
                "One large deletion under \(keys) blocked \(members)",
                "At \(fact.timeOfDay), one request deleted \(deletedKeys(fact).map { "\($0) " } ?? "all ")keys under "
                    + "\(keys). That took \(time), and every member has to finish the whole deletion before it can "
                    + "apply anything else.",
                "Delete in small batches with pauses in between, or attach these keys to leases."
            )
        }
        let kind =
            request.containsAny("sort_target:")
            ? "sorted reads" : request.containsAny("request_range:") ? "range reads" : "writes"
        return (
            "A large transaction with many \(kind) blocked \(members)",
            "A transaction of \(operations) operations, with \(kind) under \(keys), took \(time). "
                + (request.containsAny("request_put:")
                    ? "Because it includes writes, it is applied in log order and blocks every later entry." : ""),
            "Change that client: read outside the transaction and without sorting, and send fewer operations "
                + "(--max-txn-ops)."
        )
    }
}
