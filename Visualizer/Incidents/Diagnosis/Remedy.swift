// Remedy.swift: the only source of advice that can lose data or the quorum.
//
// People type what `explain` prints, and they are in a hurry. A rule therefore cannot word such advice. It names a
// remedy, and this file decides whether the evidence allows it:
//
//     always                      the finding is more than possible, and the cluster's ID and voters are known
//     replace, remove, rejoin     all other voters are seen, healthy and unblamed since the fault, and are a majority
//     compact                     all voters are seen and healthy
//     continue alone              all voters are seen, and none is healthy
//
// Then the steps begin with a backup. Otherwise the advice is a command that finds out what is missing. Deleting keys
// is no remedy at all, because only their owner knows whether they are needed.
//
// READ NEXT  Placeholders.swift

import Catalogue
import Evidence

enum Remedy {
    /// A new identity and a fresh copy of the data, for a member that is not healthy.
    case replace(String)
    /// The same for a member that may be running, but has other data than the majority.
    case replaceDiverged(String)
    case remove(String)
    /// For a member that was removed.
    case rejoin(String)
    /// Discards the history before this revision.
    case compact(revision: Int?)
    /// Discards all other members, and whatever only they have.
    case forceNewCluster(String)

    fileprivate var member: String? {
        switch self {
        case .replace(let name), .replaceDiverged(let name), .remove(let name), .rejoin(let name): name
        case .compact, .forceNewCluster: nil
        }
    }
}

extension Diagnosis {
    /// All steps of a finding. Call it when the findings are complete.
    func advice(for finding: Finding) -> [Advice] {
        let harmless = finding.steps.map {
            $0.fillingPlaceholders(with: Placeholders(diagnosis: self, finding: finding).value)
        }
        guard let remedy = finding.remedy else { return harmless }
        guard let objection = objection(to: remedy, for: finding) else { return harmless + steps(of: remedy) }
        let paths = evidence.paths.filter { $0 != "-" }.map(\.shellQuoted)
        let sources =
            paths
            + (!clusterOverview.missingEvidence.isEmpty ? ["LOGS-OF-\(paths.isEmpty ? "ALL" : "OTHER")-MEMBERS"] : [])
        return harmless + [
            .text(
                "Leave all members and data directories as they are, because \(objection). The next step depends on "
                    + "whether a healthy majority still has the data. If not, these files and your backups are the only "
                    + "copies. Run this to find out and get the next step:"),
            .command(
                (["visualizer explain"] + sources).joined(separator: " ")
                    + " --endpoints=\(allEndpoints?.shellQuoted ?? "URLS-OF-ALL-MEMBERS")"),
        ] + lastResort(for: finding)
    }

    /// For damaged files, if nothing shows a healthy majority that could replace them.
    private func lastResort(for finding: Finding) -> [Advice] {
        let corruption = ["log-missing", "log-damaged", "database-old", "database-damaged"]
        guard corruption.contains(finding.entry?.name ?? ""), clusterOverview.healthy.count < 2 else { return [] }
        return [
            .text("If no healthy member is left, this read-only command shows what the files still contain:"),
            .command("etcdutl salvage DATA-DIR --dry-run").fillingPlaceholders(
                with: Placeholders(diagnosis: self, finding: finding).value),
        ]
    }

    private func objection(to remedy: Remedy, for finding: Finding) -> String? {
        guard clusterOverview.cluster != nil, !clusterOverview.voters.isEmpty, liveClusters.count < 2 else {
            return "the sources don't identify a single cluster and its size"
        }
        guard finding.confidence != .possible else { return "this cause is only a possibility" }
        guard remedy.member != "" else { return "it's unclear which member is at fault" }
        let others = clusterOverview.members.filter { $0 != remedy.member }
        let unseen = clusterOverview.membersWithoutLogs.filter(others.contains)
        guard unseen.isEmpty else { return "the state of \(unseen.asEnglishList) is unknown" }
        if case .forceNewCluster(let member) = remedy {
            guard clusterOverview.healthy.isEmpty else { return "some members have a leader" }
            return voter(named: member) == nil ? "it's unclear which voter has the newest data" : nil
        }

        let since = finding.citations.joined().map(\.time).filter { $0 > 0 }.min() ?? 0
        let doubtful = others.filter { clusterOverview.healthy[$0]?.end ?? -1 < since - 1 || isBlamed($0) }
        guard doubtful.isEmpty else { return "nothing shows that \(doubtful.asEnglishList) is healthy" }
        guard let member = remedy.member else { return nil }
        // Of two voters, one is not a majority. A single voter that adds another needs it for every write.
        guard others.count >= 2 else { return "the cluster has too few other members" }
        switch remedy {
        case .rejoin: return voter(named: member) == nil ? nil : "\(member) is a member"
        case .replace where clusterOverview.healthy[member] != nil,
            .remove where clusterOverview.healthy[member] != nil:
            return "\(member) is healthy now"
        default: return voter(named: member) == nil ? "the cluster has no voter named \(member)" : nil
        }
    }

    /// The ID under which the cluster knows this member. Its own log may claim another one.
    private func voter(named member: String) -> String? {
        let ids = clusterOverview.voters.filter { evidence.name(of: $0) == member }
        return ids.count == 1 ? ids[0] : nil
    }

    private func steps(of remedy: Remedy) -> [Advice] {
        let witnesses = clusterOverview.members.filter { $0 != remedy.member }
        let etcdctl = "etcdctl \(endpointsFlag(witnesses[0]))"
        let backup: [Advice] = [
            .text(
                "Cluster \(clusterOverview.cluster ?? "") has \(pluralized(clusterOverview.voters.count, "voter")). The sources show "
                    + "\(witnesses.asEnglishList) as healthy. Check that this is still true, then take a backup:"),
            .command("etcdctl endpoint status --cluster -w table \(endpointsFlag(witnesses[0]))"),
            .command("\(etcdctl) snapshot save backup.db"),
        ]
        let name = remedy.member ?? ""
        let remove = Advice.command("\(etcdctl) member remove \(voter(named: name) ?? "")")
        let add: [Advice] = [
            .command(
                "\(etcdctl) member add \(name.shellQuoted) --peer-urls=\(evidence.peerURLs[name]?.shellQuoted ?? "URL")"
            ),
            .text(
                "Start it with an empty directory, the printed --initial-cluster, and --initial-cluster-state=existing."
            ),
        ]
        let aside = Advice.text("Stop \(name), move its data directory aside, and keep it. Then:")
        switch remedy {
        case .replace: return backup + [aside, remove] + add
        case .replaceDiverged: return backup + [aside, remove] + add + [.command("\(etcdctl) alarm disarm")]
        case .rejoin: return backup + [aside] + add
        case .remove: return backup + [.text("Only if \(name) is gone for good:"), remove]
        case .compact(let revision):
            return backup + [
                .text("Compaction discards history, so watchers that have fallen behind will have to start over:"),
                .command("\(etcdctl) compact \(revision.map(String.init) ?? "REVISION")"),
                .command("\(etcdctl) defrag --cluster"),
                .command("\(etcdctl) alarm disarm"),
            ]
        case .forceNewCluster(let member):
            return [
                .text(
                    "Cluster \(clusterOverview.cluster ?? "") has \(pluralized(clusterOverview.voters.count, "voter")). Continue only if a "
                        + "majority of them are gone for good. Stop all members and back up every remaining data "
                        + "directory."),
                .command("cp -a DATA-DIR DATA-DIR.backup").fillingPlaceholders { _ in evidence.dataDirectory(of: member)
                },
                .text(
                    "Then start \(member) alone, using this flag only once, and add new members one at a time. Never start "
                        + "the old ones again."),
                .command("etcd --name \(member.shellQuoted) --force-new-cluster ..."),
            ]
        }
    }
}
