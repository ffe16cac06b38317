// Evidence.swift: an incident's logs, metrics and data, collected into one value. START HERE.
//
// After an incident, you typically have server logs in several formats, a few metrics scrapes and perhaps a data
// directory. This module parses them into a common form and leaves the conclusions to `Diagnosis`. The values record
// the file and line they came from, so a diagnosis can cite its sources:
//
//     logs, terminal output, traces, a live cluster --> Fact          one relevant line
//     /metrics scrapes                              --> MetricsPage
//     `endpoint status`, a live cluster             --> MemberStatus
//     data directories, snapshots                   --> StoredData
//
// Facts are grouped into runs. A `ProcessRun` covers one process of one member, from startup to its last log line. We identify
// members by name, but logs refer to peers by ID or host, so `name(of:)` translates both.
//
// COST     The logs' text stays in memory, because facts point into it.
// READ NEXT  Fact.swift

import Catalogue
import Trace

/// One process of one member.
package final class ProcessRun {
    /// What we call the member of a pasted log that doesn't name it.
    package static let unnamedMember = "this member"

    package internal(set) var member = ""
    /// Empty if the process ended before it knew its ID, or if this part of the log is missing.
    package internal(set) var id = ""
    package internal(set) var facts: [Fact] = []
    /// Its warnings and errors. Some of them are among `facts`, too.
    var warnings: [Fact] = []
    /// The time of the last line, whether it is a fact or not.
    package internal(set) var end = 0.0
    /// Whether the times were written without a zone, as in the old format of 3.4.
    var isLocalTime = false

    package var start: Double { facts.first?.time ?? end }
    package var version: String { setting("etcd-version") ?? "" }
    package subscript(kind: Fact.Kind) -> [Fact] { facts.filter { $0.kind == kind } }
    package func facts(of kinds: [Fact.Kind]) -> [Fact] { facts.filter { kinds.contains($0.kind) } }

    /// A value that the process reported while it started.
    package func setting(_ name: String) -> String? {
        facts.prefix(16).lazy.filter { [.launched, .configured, .identified].contains($0.kind) }
            .compactMap { $0[name] }.first
    }

    /// The error that ended the process. If the log continues after such a line, another program wrote it.
    /// A removed member exits with the same message whether it was running at the time or started afterward. Only the
    /// second case counts as a failure.
    package var exitError: Fact? {
        facts.first { $0.kind == .fatal && $0.time >= end - 2 }
            ?? (self[.ready].isEmpty && !self[.launched].isEmpty ? self[.wasRemoved].first : nil)
    }
}

package struct Evidence {
    /// Sorted by their start.
    package internal(set) var runs: [ProcessRun] = []
    /// The pages of one member are in the order in which they were saved.
    package internal(set) var metrics: [MetricsScrape] = []
    package internal(set) var stores: [StoredData] = []
    /// The last reply of each kind from each member.
    package internal(set) var statuses: [MemberStatus] = []
    /// All status replies in order, grouped into rounds. A round's replies are of one kind, at most one per member.
    package internal(set) var statusRounds: [[MemberStatus]] = []
    /// The source paths, as the user gave them.
    package internal(set) var paths: [String] = []
    /// The sources that could not be used, and why.
    package internal(set) var sourceErrors: [String] = []
    /// The members that any source mentions, sorted.
    package internal(set) var members: [String] = []
    package internal(set) var peerURLs: [String: String] = [:]
    package internal(set) var clientURLs: [String: String] = [:]
    /// The warnings and errors of all sources, sorted by time.
    package internal(set) var warnings: [Fact] = []
    /// Whether every member's trace records symptoms, and none has gaps. Nil if there are no traces.
    package internal(set) var areTracesComplete: Bool?
    var traceFiles: [String] = []
    /// One process can write many trace files, which all add to the same run.
    var tracedRuns: [TraceOrigin: ProcessRun] = [:]
    /// Where archives were unpacked. They're removed once everything has been read.
    var temporaryDirectories: [String] = []
    /// What clients and kernels reported. It belongs to no run.
    var externalFacts: [Fact] = []
    var names: [String: String] = [:]
    private var kinds: [Fact.Kind: [Fact]] = [:]

    /// The facts of one kind from all sources, sorted by time.
    package subscript(kind: Fact.Kind) -> [Fact] { kinds[kind] ?? [] }

    /// The name of the member with this ID or host. An unknown one is returned as it is.
    package func name(of idOrHost: String) -> String { names[idOrHost] ?? idOrHost }

    package func id(of member: String) -> String? {
        runs.first { $0.member == member && !$0.id.isEmpty }?.id
            ?? names.filter { $0.value == member && UInt64($0.key, radix: 16) != nil }.keys.min()
    }

    /// Call this once, after the last source was read.
    mutating func finish() {
        runs.removeAll { $0.facts.isEmpty }
        alignTimeZones()
        runs.sort { $0.start < $1.start }
        for fact in runs.flatMap(\.facts) + externalFacts { kinds[fact.kind, default: []].append(fact) }
        kinds = kinds.mapValues(\.sortedByTime)
        learnNames()
        for run in runs {
            run.member = run.setting("name") ?? names[run.id] ?? run.member
            for fact in run.facts + run.warnings { fact.member = run.member }
        }

        // A log that's missing its startup lines gives us the member's ID but not its name.
        for run in runs where !run.id.isEmpty && names[run.id] == nil { names[run.id] = run.member }
        for index in stores.indices { stores[index].member = name(of: stores[index].member) }
        nameStatuses()
        for (index, page) in metrics.enumerated() {
            // A log with only warnings has no member ID or name, so we match it to a scrape by file name.
            let file = page.file.split(separator: "/").last ?? ""
            let namesake = runs.first { $0.id.isEmpty && file.hasPrefix($0.member + "-") }
            metrics[index].member = names[page.member] ?? namesake?.member ?? page.member
        }
        metrics.sort { $0.sortKey < $1.sortKey }
        let listed = self[.memberAdded].map { name(of: $0.peer) } + stores.flatMap(\.voters).map(name(of:))
        members = Set(runs.map(\.member) + metrics.map(\.member) + listed).sorted()
        warnings = (warnings + runs.flatMap(\.warnings) + measuredComplaints).sortedByTime
    }

    /// Assigns each status reply a member name and a round. An endpoint only identifies a member if no other member
    /// shares it, since each one may have been queried as `localhost`.
    private mutating func nameStatuses() {
        for status in statuses {
            let isOwn =
                !status.endpoint.isEmpty && statuses.allSatisfy { $0.endpoint != status.endpoint || $0.id == status.id }
            status.fact.member = names[status.id] ?? (isOwn ? status.endpoint : status.id)
            if isOwn { clientURLs[status.member] = clientURLs[status.member] ?? status.endpoint }
            if let round = statusRounds.last, round.allSatisfy({ $0.kind == status.kind && $0.id != status.id }) {
                statusRounds[statusRounds.count - 1].append(status)
            } else {
                statusRounds.append([status])
            }
        }
        statuses = statuses.filter { status in
            statuses.last { $0.id == status.id && $0.cluster == status.cluster && $0.kind == status.kind }?.fact
                === status.fact
        }
    }

    /// The errors and warnings that a server would log, given these data directories and metrics.
    private var measuredComplaints: [Fact] {
        let refusals = stores.flatMap { store in
            [store.databaseProblem, store.startProblem].compactMap { problem in
                problem.map { store.cite($0.reason)[0].classified(as: Catalogue[$0.entry]) }
            }
        }
        // etcd itself warns at 80%.
        let full = metrics.filter { $0["process_open_fds"] > 0.8 * max($0["process_max_fds"], 1) }
        return refusals + full.map { $0.cite("process_open_fds")[0][0].classified(as: Catalogue["open-files"]) }
    }

    /// Matches member names to IDs and URLs. The initial cluster list takes priority, because a member that runs on a
    /// copy of another's data directory reports the wrong ID.
    private mutating func learnNames() {
        for list in Set(self[.configured].compactMap { $0["initial-cluster"] }).sorted() {
            for pair in list.split(separator: ",").map({ $0.split(separator: "=") }) where pair.count == 2 {
                peerURLs[String(pair[0])] = String(pair[1])
            }
        }
        for fact in self[.memberAdded] where names[fact.peer] == nil {
            let urls = fact["added-peer-peer-urls"] ?? ""
            names[fact.peer] = fact["name"] ?? peerURLs.filter { urls.containsAny($0.value) }.keys.min()
        }
        for run in runs {
            guard let name = run.setting("name") else { continue }
            if !run.id.isEmpty, names[run.id] == nil { names[run.id] = name }
            clientURLs[name] = clientURLs[name] ?? run.setting("advertise-client-urls")?.firstURL
        }
        for store in stores { names.merge(store.names) { known, _ in known } }
        for fact in self[.memberAdded] where peerURLs[name(of: fact.peer)] == nil {
            peerURLs[name(of: fact.peer)] = fact["added-peer-peer-urls"]?.firstURL
        }
        // An address that several members share, as on a laptop, identifies none of them.
        for (host, owners) in Dictionary(grouping: peerURLs, by: \.value.host) where owners.count == 1 {
            names[host] = owners[0].key
        }
    }

    /// Corrects the timestamps in logs that have no time zone. All members learn of a new leader within moments, so if
    /// two reports of the same election are a multiple of 15 minutes apart, we treat that as a time zone offset.
    private func alignTimeZones() {
        var elections: [String: Double] = [:]
        var shifts: [String: Double] = [:]
        for run in runs.filter({ !$0.isLocalTime }) + runs.filter(\.isLocalTime) {
            let file = run.facts[0].file
            for fact in run[.leaderSeen] {
                let election = "\(fact.peer) \(fact.number("term") ?? 0)"
                let time = elections[election] ?? fact.time + shifts[file, default: 0]
                elections[election] = time
                let quarters = ((time - fact.time) / 900).rounded()
                if run.isLocalTime, shifts[file] == nil, abs(time - fact.time - quarters * 900) < 60 {
                    shifts[file] = quarters * 900
                }
            }
        }
        for run in runs where run.isLocalTime {
            guard let shift = shifts[run.facts[0].file] else { continue }
            run.end += shift
            for fact in run.facts + run.warnings.filter({ $0.kind == .warning }) { fact.time += shift }
        }
    }
}
