// Remedy.swift: deciding whether it's safe to recommend a repair that could lose data or quorum.
//
// During an incident, people run whatever `explain` prints. Replacing a member is routine in a healthy cluster, but a
// disaster if that member had the last copy of the data. So checks never write such advice themselves. They only name a
// remedy, and this file checks that the evidence meets its preconditions:
//
//     every remedy                the finding is at least likely, and we know the cluster's ID and voters
//     replace, remove, rejoin     all other voters are healthy since the fault, aren't blamed, and form a majority
//     compact                     all voters are healthy
//     force a new cluster         we have logs from all voters, and none is healthy
//
// If it does, we print the steps, starting with a backup. Otherwise we print a command that collects the missing
// evidence. We never recommend deleting keys, because only their owner knows whether they're needed.
//
// READ NEXT  Placeholders.swift

import Drawing
import Evidence
import KnownMessages

/// A risky repair. The strings are member names, and are empty if the check couldn't identify the member.
enum Remedy {
    /// Gives an unhealthy member a new identity and a fresh copy of the data.
    case replace(String)
    /// Replaces a member that may look healthy, but whose data differs from the majority's.
    case replaceDiverged(String)
    case remove(String)
    /// Adds a removed member back.
    case rejoin(String)
    /// Discards the history before this revision. If it's nil, the user has to fill it in.
    case compact(revision: Int?)
    /// Restarts the cluster from this member alone, losing any writes that only the others have.
    case forceNewCluster(String)

    /// The member whose data the remedy discards. Nil if it applies to the whole cluster.
    fileprivate var targetMember: String? {
        switch self {
        case .replace(let name), .replaceDiverged(let name), .remove(let name), .rejoin(let name): name
        case .compact, .forceNewCluster: nil
        }
    }
}

extension Diagnosis {
    /// Returns all the advice for a finding. Call it after all checks have run, since any finding can veto a remedy.
    func advice(for finding: Finding) -> [Advice] {
        let placeholders = Placeholders(diagnosis: self, finding: finding)
        var advice = finding.steps.map { $0.fillingPlaceholders(with: placeholders.value) }
        guard let remedy = finding.remedy else { return advice }

        if let objection = objection(to: remedy, for: finding) {
            advice += stepsToCollectEvidence(because: objection)
            advice += salvageSteps(for: finding).map { $0.fillingPlaceholders(with: placeholders.value) }
        } else {
            advice += steps(of: remedy)
        }
        return advice
    }

    // MARK: - Preconditions

    /// Returns the reason why the remedy may be unsafe, worded to follow "because". Nil means that it's safe.
    private func objection(to remedy: Remedy, for finding: Finding) -> String? {
        guard clusterOverview.clusterID != nil, !clusterOverview.voterIDs.isEmpty, statusesByCluster.count < 2 else {
            return "the sources don't identify a single cluster and its size"
        }
        guard finding.confidence != .possible else { return "this cause is only a possibility" }
        guard remedy.targetMember != "" else { return "it's unclear which member is at fault" }

        let otherMembers = clusterOverview.members.filter { $0 != remedy.targetMember }
        let unseenMembers = clusterOverview.membersWithoutLogs.filter(otherMembers.contains)
        guard unseenMembers.isEmpty else { return "the state of \(unseenMembers.asEnglishList) is unknown" }

        // Forcing a new cluster while the old one still works would leave two clusters accepting writes.
        if case .forceNewCluster(let member) = remedy {
            guard clusterOverview.healthyProcesses.isEmpty else { return "some members have a leader" }
            return voterID(of: member) == nil ? "it's unclear which voter has the newest data" : nil
        }

        // The other remedies rely on the remaining members. A log that ends more than a second before the fault doesn't
        // show that its member survived it.
        let faultTime = finding.citations.joined().map(\.time).filter { $0 > 0 }.min() ?? 0
        let unconfirmedMembers = otherMembers.filter { member in
            let lastHealthyTime = clusterOverview.healthyProcesses[member]?.end ?? -1
            return lastHealthyTime < faultTime - 1 || isBlamed(member)
        }
        guard unconfirmedMembers.isEmpty else {
            return "nothing shows that \(unconfirmedMembers.asEnglishList) is healthy"
        }
        guard let member = remedy.targetMember else { return nil }

        // One remaining voter isn't enough. It isn't a majority of two, either before a removal or after an addition.
        guard otherMembers.count >= 2 else { return "the cluster has too few other members" }
        return objection(toApplying: remedy, to: member)
    }

    /// Checks that the member itself is in the state that the remedy expects.
    private func objection(toApplying remedy: Remedy, to member: String) -> String? {
        let isVoter = voterID(of: member) != nil
        switch remedy {
        case .rejoin: return isVoter ? "\(member) is a member" : nil
        case .replace, .remove:
            if clusterOverview.healthyProcesses[member] != nil { return "\(member) is healthy now" }
        case .replaceDiverged, .compact, .forceNewCluster: break
        }
        return isVoter ? nil : "the cluster has no voter named \(member)"
    }

    /// The ID that the cluster has for this member, which its own log may contradict. Nil if it's missing or ambiguous.
    private func voterID(of member: String) -> String? {
        let ids = clusterOverview.voterIDs.filter { evidence.name(of: $0) == member }
        return ids.count == 1 ? ids[0] : nil
    }

    // MARK: - When the remedy may be unsafe

    /// Tells the user to run the diagnosis again, against the live cluster and with any missing logs.
    private func stepsToCollectEvidence(because objection: String) -> [Advice] {
        let paths = evidence.paths.filter { $0 != "-" }.map(\.shellQuoted)
        var command = ["visualizer explain"] + paths
        if !clusterOverview.missingEvidence.isEmpty {
            command.append(paths.isEmpty ? "LOGS-OF-ALL-MEMBERS" : "LOGS-OF-OTHER-MEMBERS")
        }
        command.append("--endpoints=\(allEndpoints?.shellQuoted ?? "URLS-OF-ALL-MEMBERS")")
        return [
            .text(
                "Leave all members and data directories as they are, because \(objection). The next step depends on "
                    + "whether a healthy majority still has the data. If not, these files and your backups are the "
                    + "only copies. Run this to find out and get the next step:"),
            .command(command.joined(separator: " ")),
        ]
    }

    /// Suggests salvaging corrupt files if we haven't seen enough healthy members to replace them from.
    private func salvageSteps(for finding: Finding) -> [Advice] {
        let corruptionEntries = ["log-missing", "log-damaged", "database-old", "database-damaged"]
        let isCorruption = corruptionEntries.contains(finding.entry?.name ?? "")
        guard isCorruption, clusterOverview.healthyProcesses.count < 2 else { return [] }
        return [
            .text("If no healthy member is left, this read-only command shows what the files still contain:"),
            .command("etcdutl salvage DATA-DIR --dry-run"),
        ]
    }

    // MARK: - When the remedy is safe

    private func steps(of remedy: Remedy) -> [Advice] {
        let otherMembers = clusterOverview.members.filter { $0 != remedy.targetMember }
        let etcdctl = "etcdctl \(endpointsFlag(otherMembers[0]))"
        let name = remedy.targetMember ?? ""
        let peerURL = evidence.peerURLs[name]?.shellQuoted ?? "URL"

        let backup = backupSteps(healthyMembers: otherMembers)
        let stop = Advice.text("Stop \(name), move its data directory aside, and keep it. Then:")
        let remove = Advice.command("\(etcdctl) member remove \(voterID(of: name) ?? "")")
        let add = Advice.command("\(etcdctl) member add \(name.shellQuoted) --peer-urls=\(peerURL)")
        let start = Advice.text(
            "Start it with an empty directory, the printed --initial-cluster, and --initial-cluster-state=existing.")
        let disarm = Advice.command("\(etcdctl) alarm disarm")

        switch remedy {
        case .replace: return backup + [stop, remove, add, start]
        case .replaceDiverged: return backup + [stop, remove, add, start, disarm]
        case .rejoin: return backup + [stop, add, start]
        case .remove: return backup + [.text("Only if \(name) is gone for good:"), remove]
        case .compact(let revision):
            return backup + [
                .text("Compaction discards history, so watchers that have fallen behind will have to start over:"),
                .command("\(etcdctl) compact \(revision.map(String.init) ?? "REVISION")"),
                .command("\(etcdctl) defrag --cluster"),
                disarm,
            ]
        case .forceNewCluster(let member): return stepsToForceNewCluster(from: member)
        }
    }

    private func backupSteps(healthyMembers: [String]) -> [Advice] {
        let endpoints = endpointsFlag(healthyMembers[0])
        return [
            .text(
                "\(clusterSummary) The sources show \(healthyMembers.asEnglishList) as healthy. Check that this is "
                    + "still true, then take a backup:"),
            .command("etcdctl endpoint status --cluster -w table \(endpoints)"),
            .command("etcdctl \(endpoints) snapshot save backup.db"),
        ]
    }

    private func stepsToForceNewCluster(from member: String) -> [Advice] {
        let directory = evidence.dataDirectory(of: member)
        return [
            .text(
                "\(clusterSummary) Continue only if a majority of them are gone for good. Stop all members and back up "
                    + "every remaining data directory."),
            .command("cp -a DATA-DIR DATA-DIR.backup").fillingPlaceholders { _ in directory },
            .text(
                "Then start \(member) alone, using this flag only once. Add new members one at a time as learners, "
                    + "and promote each once it has caught up. Never start the old ones again."),
            .command("etcd --name \(member.shellQuoted) --force-new-cluster ..."),
        ]
    }

    private var clusterSummary: String {
        "Cluster \(clusterOverview.clusterID ?? "") has \(Typography.pluralized(clusterOverview.voterIDs.count, "voter"))."
    }
}
