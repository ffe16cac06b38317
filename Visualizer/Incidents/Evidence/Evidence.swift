// Evidence.swift: an incident's logs, metrics and data, collected into one value. START HERE.
//
// After an incident, you typically have server logs in several formats, a few metrics scrapes and perhaps a data
// directory. This module parses them into a common form and leaves the conclusions to `Diagnosis`. The values record
// the file and line they came from, so a diagnosis can cite its sources:
//
//     logs, terminal output, traces, a live cluster --> LoggedEvent   one relevant line
//     /metrics scrapes                              --> MetricsScrape
//     `endpoint status`, a live cluster             --> MemberStatus
//     data directories, snapshots                   --> StoredData
//
// SourceLoader.swift reads each source separately, and `finish` then reconciles them. It corrects for time zones and
// gives each member a single name, since the sources may refer to it by name, ID, host or endpoint.
//
// KeyReader.swift and KeyWatcher.swift read the same files and clusters for the MVCC diagram, which needs far less.
//
// COST     The logs' text stays in memory, because events point into it.
// READ NEXT  LoggedEvent.swift

import KnownMessages

/// Everything that the sources tell us about an incident.
package struct Evidence {
    /// The events grouped by the server process that reported them, sorted by start time.
    package internal(set) var processes: [LoggedProcess] = []
    /// The same processes grouped by the history that they share, oldest first. The first cluster may have none.
    package internal(set) var clusters = [LoggedCluster(origin: .kept)]
    /// Each member's scrapes are in the order in which they were taken.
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
    /// The sorted names of the members that have a process or a scrape, or that appear in a member list.
    package internal(set) var members: [String] = []
    /// The URL at which the other members reach each member, by member name.
    package internal(set) var peerURLs: [String: String] = [:]
    /// The URL at which clients reach each member, by member name.
    package internal(set) var clientURLs: [String: String] = [:]
    /// The warnings and errors of all sources, sorted by time.
    package internal(set) var warnings: [LoggedEvent] = []
    /// Whether every member's trace records symptoms, and none has gaps. Nil if there are no traces.
    package internal(set) var areTracesComplete: Bool?
    /// The paths from which another command can read the same traces. Those from an archive are left out.
    package internal(set) var tracePaths: [String] = []
    var traceFiles: [String] = []
    /// One process can write many trace files, which all add to the same `LoggedProcess`.
    var tracedProcesses: [TracedProcess: LoggedProcess] = [:]
    /// Where archives were unpacked. They're removed once everything has been read.
    var temporaryDirectories: [String] = []
    /// What clients and kernels reported. It belongs to no process.
    var externalEvents: [LoggedEvent] = []
    /// Member names, keyed by both member ID and host.
    private var names: [String: String] = [:]
    private var eventsByKind: [LoggedEvent.Kind: [LoggedEvent]] = [:]

    /// The events of one kind from all sources, sorted by time.
    package subscript(kind: LoggedEvent.Kind) -> [LoggedEvent] { eventsByKind[kind] ?? [] }

    /// Returns the name of the member with this ID or host, or the argument itself if it's unknown.
    package func name(of idOrHost: String) -> String { names[idOrHost] ?? idOrHost }

    /// Returns the named member's ID in hex, preferring the one that it reported itself.
    package func id(of member: String) -> String? {
        if let process = processes.first(where: { $0.member == member && !$0.id.isEmpty }) { return process.id }

        let idsAndHosts = names.filter { $0.value == member }.keys
        return idsAndHosts.filter { UInt64($0, radix: 16) != nil }.min()
    }

    /// Reconciles and indexes the sources. Call this once, after the last one has been read.
    mutating func finish() {
        // Put all events on one timeline.
        processes.removeAll { $0.events.isEmpty }
        alignTimeZones()
        processes.sort { $0.start < $1.start }
        for event in processes.flatMap(\.events) + externalEvents {
            eventsByKind[event.kind, default: []].append(event)
        }
        eventsByKind = eventsByKind.mapValues(\.sortedByTime)

        // Label everything with the name of the member it came from.
        learnNames()
        nameProcesses()
        for index in stores.indices { stores[index].member = name(of: stores[index].member) }
        nameStatuses()
        nameScrapes()
        assignClusters()

        groupStatusesIntoRounds()
        keepLatestStatuses()
        metrics.sort { $0.sortKey < $1.sortKey }

        // Include members that we only know from the others' membership lists.
        let listedIDs = self[.memberAdded].map(\.peer) + stores.flatMap(\.voters)
        members = Set(processes.map(\.member) + metrics.map(\.member) + listedIDs.map(name(of:))).sorted()
        warnings = (warnings + processes.flatMap(\.warnings) + inferredWarnings).sortedByTime
    }

    // MARK: - Member names

    /// Matches member names to IDs, hosts and URLs.
    private mutating func learnNames() {
        // The --initial-cluster flag ("name=URL,...") maps names to peer URLs, and "added member" lines map IDs to the
        // same URLs. These take priority, since a member running on a copy of another's data reports the wrong ID.
        let initialClusters = Set(self[.configured].compactMap { $0["initial-cluster"] })
        for initialCluster in initialClusters.sorted() {
            for assignment in initialCluster.split(separator: ",") {
                let nameAndURL = assignment.split(separator: "=")
                if nameAndURL.count == 2 { peerURLs[String(nameAndURL[0])] = String(nameAndURL[1]) }
            }
        }
        for event in self[.memberAdded] where names[event.peer] == nil {
            let urls = event["added-peer-peer-urls"] ?? ""
            names[event.peer] = event["name"] ?? peerURLs.filter { urls.containsAny($0.value) }.keys.min()
        }

        // Fill the gaps with what the members logged about themselves and stored in their databases.
        for process in processes {
            guard let name = process.setting("name") else { continue }
            if !process.id.isEmpty, names[process.id] == nil { names[process.id] = name }
            clientURLs[name] = clientURLs[name] ?? process.setting("advertise-client-urls")?.firstURL
        }
        for store in stores { names.merge(store.names) { known, _ in known } }
        for event in self[.memberAdded] where peerURLs[name(of: event.peer)] == nil {
            peerURLs[name(of: event.peer)] = event["added-peer-peer-urls"]?.firstURL
        }

        // A host that several members share, as on a laptop, identifies none of them.
        for (host, owners) in Dictionary(grouping: peerURLs, by: \.value.host) where owners.count == 1 {
            names[host] = owners[0].key
        }
    }

    private mutating func nameProcesses() {
        for process in processes {
            process.member = process.setting("name") ?? names[process.id] ?? process.member
            for event in process.events + process.warnings { event.member = process.member }
        }

        // A log that's missing its startup lines gives us the member's ID but not its name.
        for process in processes where !process.id.isEmpty && names[process.id] == nil {
            names[process.id] = process.member
        }
    }

    private mutating func nameScrapes() {
        for (index, scrape) in metrics.enumerated() {
            // A log with only warnings has no member ID or name, so we match it to a scrape by file name.
            let fileName = scrape.file.split(separator: "/").last ?? ""
            let matchingProcess = processes.first { $0.id.isEmpty && fileName.hasPrefix($0.member + "-") }
            let fallbackName = matchingProcess?.member ?? scrape.member
            metrics[index].member = names[scrape.member] ?? fallbackName
        }
    }

    private mutating func nameStatuses() {
        for status in statuses {
            // An endpoint doesn't always identify a member, since each one may have been queried as `localhost`.
            let hasUniqueEndpoint =
                !status.endpoint.isEmpty && !statuses.contains { $0.endpoint == status.endpoint && $0.id != status.id }
            let fallbackName = hasUniqueEndpoint ? status.endpoint : status.id
            status.event.member = names[status.id] ?? fallbackName
            if hasUniqueEndpoint, clientURLs[status.member] == nil { clientURLs[status.member] = status.endpoint }
        }
    }

    // MARK: - Statuses and warnings

    /// An operator may have queried the cluster several times. A repeated member or a change of kind starts a round.
    private mutating func groupStatusesIntoRounds() {
        for status in statuses {
            if let round = statusRounds.last, round.allSatisfy({ $0.kind == status.kind && $0.id != status.id }) {
                statusRounds[statusRounds.count - 1].append(status)
            } else {
                statusRounds.append([status])
            }
        }
    }

    private mutating func keepLatestStatuses() {
        statuses = statuses.filter { status in
            let latest = statuses.last { $0.id == status.id && $0.cluster == status.cluster && $0.kind == status.kind }
            return latest?.event === status.event
        }
    }

    /// The fraction of the file descriptor limit at which etcd itself logs a warning.
    private static let openFilesThreshold = 0.8

    /// The errors and warnings that a server would log, given these data directories and metrics.
    private var inferredWarnings: [LoggedEvent] {
        var inferred: [LoggedEvent] = []
        for store in stores {
            for problem in store.problems {
                inferred += store.cite(problem.reason).map { $0.classified(as: KnownMessages[problem.entryName]) }
            }
        }
        for scrape in metrics {
            let limit = max(scrape["process_max_fds"], 1)
            guard scrape["process_open_fds"] > Self.openFilesThreshold * limit else { continue }
            inferred += scrape.cite("process_open_fds").joined().map { $0.classified(as: KnownMessages["open-files"]) }
        }
        return inferred
    }

    // MARK: - Time zones

    /// Time zone offsets are multiples of 15 minutes.
    private static let zoneStepSeconds = 900.0
    /// How much of a time difference we put down to clock skew and message delays.
    private static let zoneToleranceSeconds = 60.0

    /// Corrects the timestamps in logs that have no time zone.
    private func alignTimeZones() {
        let shiftsByFile = timeZoneShifts()
        for process in processes where process.isLocalTime {
            guard let shift = shiftsByFile[process.events[0].file] else { continue }
            process.end += shift

            // Warnings of other kinds are also in `events`, and mustn't be shifted twice.
            for event in process.events + process.warnings.filter({ $0.kind == .warning }) { event.time += shift }
        }
    }

    /// Returns the seconds to add to each file's timestamps. All members learn of a new leader within moments, so if
    /// two reports of the same election are a multiple of 15 minutes apart, we treat that as a time zone offset.
    private func timeZoneShifts() -> [String: Double] {
        var electionTimes: [String: Double] = [:]
        var shiftsByFile: [String: Double] = [:]

        // The first report of an election sets its reference time, so logs that have a time zone go first.
        for process in processes.filter({ !$0.isLocalTime }) + processes.filter(\.isLocalTime) {
            let file = process.events[0].file
            for event in process[.leaderSeen] {
                let election = "\(event.peer) \(event.number("term") ?? 0)"
                let referenceTime = electionTimes[election] ?? event.time + shiftsByFile[file, default: 0]
                electionTimes[election] = referenceTime
                guard process.isLocalTime, shiftsByFile[file] == nil else { continue }

                let difference = referenceTime - event.time
                let nearestOffset = (difference / Self.zoneStepSeconds).rounded() * Self.zoneStepSeconds
                if abs(difference - nearestOffset) < Self.zoneToleranceSeconds { shiftsByFile[file] = nearestOffset }
            }
        }
        return shiftsByFile
    }
}
