// BlockingOperationChecks.swift: finding the one expensive operation that made other requests wait.
//
// A member applies one log entry at a time, and its database allows one writer. An operation that ties up either delays
// every request behind it. They all finish together, and etcd logs all of them as too slow:
//
//     delete 150,000 keys   |==============================|     the cause: it touches many keys
//     put one key                 |........................=|
//     get one key                            |.............=|    these two only waited
//
// So latency alone doesn't identify the cause. We look for operations that are expensive by nature: defragmentation
// (rewriting the database file), compaction (discarding old revisions), and requests that touch many keys.
//
// READ NEXT  LeaderChangeChecks.swift

import Drawing
import Evidence

/// Where an operation starts to count as expensive. Lower values would risk blaming one that was only waiting.
private enum Threshold {
    /// A paginated read returns hundreds of keys. Thousands of keys, or megabytes of data, take real time.
    static let keyCount = 2000
    static let responseBytes = 4_000_000
    static let transactionOperations = 5
    static let transactionPuts = 100
    /// A hundred times etcd's default.
    static let compactionBatchLimit = 100_000
    /// Any disk can copy a smaller database in a moment. If that took long, something else was slow.
    static let databaseBytes = 5_000_000
}

/// A finished compaction or defragmentation.
private struct MaintenanceOperation {
    /// The line that was logged when it finished.
    let completion: LoggedEvent
    let seconds: Double
}

/// The parts of a finding that depend on the kind of expensive request.
private struct RequestDescription {
    var title: String
    var explanation: String
    let advice: String
}

extension Diagnosis {
    // MARK: - Maintenance

    /// Reports the longest compaction or defragmentation that blocked requests.
    func findBlockingMaintenance() {
        let flags = evidence[.flags].mentioning("compaction-batch-limit").last
        let batchLimit = flags?["args"]?.number(after: "compaction-batch-limit=")
        let operations = defragmentations.filter(wasDisruptive) + blockingCompactions(batchLimit: batchLimit)
        guard let longest = operations.max(by: { $0.seconds < $1.seconds }) else { return }

        let completions = operations.map(\.completion).filter { $0.kind == longest.completion.kind }.sortedByTime
        let isCompaction = longest.completion.kind == .compacted
        let name = isCompaction ? "large compaction" : "defragmentation"
        var explanation =
            "It locked the database for \(longest.seconds.asDuration), until \(longest.completion.timeOfDay), "
            + "blocking all requests."
        if let batchLimit { explanation += " The compaction batch limit was set to \(batchLimit) instead of 1000." }
        let advice =
            isCompaction
            ? "Leave the batch limit at its default, and compact often: --auto-compaction-retention=1h."
            : "Defragment only when much of the file is free, off-peak, and one member at a time."
        report(
            Finding(
                "A \(name) blocked \(completions.members.asEnglishList)",
                about: completions.members,
                explanation: explanation,
                notAtFault: "The disk, the network, and the requests that took too long.",
                citations: [citation(flags), completions, slowRequests(during: longest)],
                basis: isCompaction
                    ? .inferred("The logs show only the total time for all batches.")
                    : .stated("The logs show how long it took."),
                steps: [.text(advice)]))
    }

    /// Pairs the start of each defragmentation with the same member's next completion.
    private var defragmentations: [MaintenanceOperation] {
        let maxSeconds = 3600.0
        return evidence[.defragStarted].compactMap { start in
            let completions = evidence[.defragFinished].between(start.time, start.time + maxSeconds)
            guard let completion = completions.of(start.member).first else { return nil }
            return MaintenanceOperation(completion: completion, seconds: completion.time - start.time)
        }
    }

    /// Unlike defragmentation, compaction releases the database between batches, so a long one can be harmless. It only
    /// counts as blocking if its batches are huge, or if a request actually waited for it.
    private func blockingCompactions(batchLimit: Int?) -> [MaintenanceOperation] {
        let completions = unexplained(evidence[.compacted].lasting(Self.slowRequestThreshold))
        let compactions = completions.map { MaintenanceOperation(completion: $0, seconds: $0.seconds) }
        if let batchLimit, batchLimit >= Threshold.compactionBatchLimit { return compactions }
        return compactions.filter { wasDisruptive($0) && delayedRequests($0) }
    }

    /// Whether the operation took long enough to matter, and no other fault accounts for that.
    private func wasDisruptive(_ operation: MaintenanceOperation) -> Bool {
        guard operation.seconds >= Self.slowRequestThreshold, !isExplained(operation.completion) else { return false }
        if let size = operation.completion.number("current-db-size-bytes"), size <= Threshold.databaseBytes {
            return false
        }
        return operation.seconds >= Self.electionTimeout || delayedRequests(operation)
    }

    /// Whether some request waited for at least half of the operation, or for a whole election timeout.
    private func delayedRequests(_ operation: MaintenanceOperation) -> Bool {
        let significantWait = min(operation.seconds / 2, Self.electionTimeout)
        return !slowRequests(during: operation).lasting(significantWait).isEmpty
    }

    /// The slow requests that finished during the operation or right after it.
    private func slowRequests(during operation: MaintenanceOperation) -> [LoggedEvent] {
        let start = operation.completion.time - operation.seconds
        let end = operation.completion.time + Self.slowRequestThreshold

        // With debug logging, etcd logs fast calls too, so we have to filter by latency ourselves.
        let minCallSeconds = 0.1
        let calls = evidence[.slowCall].between(start, end).lasting(minCallSeconds)
        let keyValueCalls = calls.mentioning("KV/Put", "KV/Txn", "KV/Range")
        return (evidence[.slowRequest].between(start, end) + keyValueCalls).sortedByTime
    }

    // MARK: - Expensive requests

    /// Reports large transactions, deletions or reads, whichever kind took the most time in total.
    func findHeavyRequests() {
        let slow = evidence[.slowRequest].lasting(Self.slowRequestThreshold).mentioning("range_end:", "request_put:")
        let transactions = unexplained(slow.mentioning("request_range:", "request_put:").filter(isLargeTransaction))
        let deletions = unexplained(
            slow.mentioning("delete_range:").mentioning("range_end:").filter(mayBeLargeDeletion))
        let reads = unexplained(slow.filter(\.isLargeRead))

        let heaviest = [transactions, deletions, reads].max { $0.totalSeconds < $1.totalSeconds }
        guard let heaviest, let slowest = heaviest.longest else { return }
        reportHeavyRequests(heaviest, slowest: slowest)
    }

    private func isLargeTransaction(_ transaction: LoggedEvent) -> Bool {
        let request = transaction.requestText
        if request.occurrences(of: "range_end:") >= Threshold.transactionOperations { return true }
        if request.containsAny("sort_target:VALUE") { return true }

        // Bulk writes are fast unless the machine is busy, so we only blame them at a much higher latency.
        return transaction.seconds >= Self.electionTimeout
            && request.occurrences(of: "request_put:") >= Threshold.transactionPuts
    }

    private func mayBeLargeDeletion(_ deletion: LoggedEvent) -> Bool {
        guard let count = deletedKeyCount(of: deletion) else { return true }
        return count >= Threshold.keyCount
    }

    /// Only the member that the client contacted logs this count, in a separate line. Nil if we don't have that line.
    private func deletedKeyCount(of deletion: LoggedEvent) -> Int? {
        let toleranceSeconds = 2.0
        let calls = evidence[.slowCall].between(deletion.time - toleranceSeconds, deletion.time + toleranceSeconds)
        return calls.mentioning("DeleteRange").first?.number("response count")
    }

    private func reportHeavyRequests(_ requests: [LoggedEvent], slowest: LoggedEvent) {
        // Any other slow request, up to a second after the last heavy one, was only waiting.
        let heavyIDs = Set(requests.map(ObjectIdentifier.init))
        let concurrent = evidence[.slowRequest].between(requests[0].start, requests[requests.count - 1].time + 1)
        let delayed = concurrent.filter { !heavyIDs.contains(ObjectIdentifier($0)) }
        let example = delayed.longest.map { ", such as the one for \($0.requestedKey)" } ?? ""

        var description = describeHeavyRequest(slowest, on: requests.members.asEnglishList)
        var steps: [Advice] = [
            .text(description.advice),
            .text("The `remote` field shows the client's address:"),
            .command("grep 'request stats' \(slowest.file.shellQuoted)"),
        ]
        let rejections = evidence[.output].mentioning("too many requests")
        if !rejections.isEmpty {
            description.title += ", and writes were rejected"
            description.explanation +=
                " Writes piled up, and with over 5000 entries waiting, etcd rejected new ones with "
                + "\"too many requests\"."
            steps.append(.text("Have the other clients limit their concurrent writes and retry with backoff."))
        }
        report(
            Finding(
                description.title,
                about: requests.members,
                explanation: description.explanation,
                notAtFault: "The disk, the network, and the small requests that only waited\(example).",
                citations: [requests, delayed, rejections],
                basis: .inferred("This request touches many keys, and it ran while the others waited."),
                steps: steps))
    }

    private func describeHeavyRequest(_ event: LoggedEvent, on members: String) -> RequestDescription {
        let request = event.requestText
        let prefix = event.requestedKey
        let latency = event.seconds.asDuration
        if event.isLargeRead {
            return RequestDescription(
                title: "Large range reads of \(prefix) slowed down \(members)",
                explanation: "Clients read \(event.readSummary), which took up to \(latency). Reads this large starve "
                    + "other requests of CPU and memory.",
                advice: "Have these clients paginate (--limit), or read once and then watch for changes.")
        }

        let operationCount = request.occurrences(of: "request_")
        if request.containsAny("delete_range:"), operationCount < Threshold.transactionOperations {
            let count = deletedKeyCount(of: event).map(String.init) ?? "all"
            return RequestDescription(
                title: "One large deletion under \(prefix) blocked \(members)",
                explanation: "At \(event.timeOfDay), one request deleted \(count) keys under \(prefix). That took "
                    + "\(latency), and every member has to finish the whole deletion before it can "
                    + "apply anything else.",
                advice: "Delete in small batches with pauses in between, or attach these keys to leases.")
        }

        let kind = costliestOperations(in: request)
        var explanation =
            "A transaction of \(operationCount) operations, with \(kind) under \(prefix), took \(latency). "
        if request.containsAny("request_put:") {
            explanation += "Because it includes writes, it is applied in log order and blocks every later entry."
        }
        return RequestDescription(
            title: "A large transaction with many \(kind) blocked \(members)",
            explanation: explanation,
            advice: "Change that client: read outside the transaction and without sorting, and send fewer operations "
                + "(--max-txn-ops).")
    }

    private func costliestOperations(in transaction: String) -> String {
        if transaction.containsAny("sort_target:") { return "sorted reads" }
        return transaction.containsAny("request_range:") ? "range reads" : "writes"
    }
}

// MARK: - Reading etcd's slow request warnings

extension LoggedEvent {
    /// Whether this warning is about a read that returned many keys or a lot of data.
    var isLargeRead: Bool {
        guard let response = self["response"], let keyCount = response.number(after: "range_response_count:") else {
            return false
        }
        return keyCount >= Threshold.keyCount || (response.number(after: "size:") ?? 0) >= Threshold.responseBytes
    }

    var readSummary: String {
        let response = self["response"] ?? ""
        let keyCount = response.number(after: "range_response_count:") ?? 0
        let bytes = response.number(after: "size:") ?? 0
        return "\(keyCount) keys under \(requestedKey), \(bytes.asSize) in one response"
    }

    /// The request as etcd logged it, in protobuf text format.
    fileprivate var requestText: String { self["request"] ?? "" }

    /// The first key in the request, whose quotes may or may not be escaped.
    fileprivate var requestedKey: String {
        if let key = requestText.text(after: "key:\"", until: "\"") { return key }
        return requestText.text(after: "key:\\\"", until: "\\\"") ?? "a prefix"
    }
}
