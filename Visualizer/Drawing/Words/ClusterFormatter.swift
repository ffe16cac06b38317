// ClusterFormatter.swift: the sentences about a run that has several clusters.
//
// Only the timeline can show several clusters (ClusterGrouping.swift). Any other diagram shows one, and if that was
// restored or forced, or the run has others, the reader has to know. So it says how its cluster began, what came after
// it, and how to see the rest:
//
//     Cluster 2 was restored to revision 12. Cluster 1 had acknowledged 50 later writes, which are lost.
//     This is cluster 2 of 2. Draw the other with --cluster 1 (n1, n2, n3).
//
// READ NEXT  RequestFormatter.swift

package import History
import Identifiers
import Trace

extension RunCluster {
    /// How the cluster began and what that cost. Nil for a first cluster with an ordinary start.
    package var boundary: String? {
        guard let beginning else { return nil }
        return [beginning, loss, doubt, overlap].compactMap(\.self).joined(separator: " ")
    }

    fileprivate var founders: String { founderNames.map { Typography.printable($0) }.asEnglishList }

    private var beginning: String? {
        let subject = number == 1 ? "The cluster" : "Cluster \(number)"
        switch start {
        case .restored: return "\(subject) was \(restoration)."
        case .forced: return "\(subject) was forced from \(founders)'s data with --force-new-cluster."
        case .founded: return number == 1 ? nil : "\(subject) started over, without any data."
        case .joined, .restarted, .unknown:
            if number == 1 { return nil }
            let rollback = lostWrites == nil ? nil : backupRevisions.first.map { "went back to revision \($0)" }
            return "The histories before and after \(Typography.printable(firstName)) started don't fit together. "
                + "\(subject) \(rollback ?? "has other data"), and the traces don't say how."
        }
    }

    /// How the cluster began, in few enough words for a flag. Nil for a first cluster with an ordinary start.
    var shortBeginning: String? {
        switch start {
        case .restored: "\(founders) \(restoration)"
        case .forced: "forced from \(founders)'s data"
        case .founded: number == 1 ? nil : "\(founders) started without data"
        case .joined, .restarted, .unknown:
            number == 1 ? nil : "\(founders) started on \(lostWrites == nil ? "other" : "older") data"
        }
    }

    private var restoration: String {
        let revisions = backupRevisions.map { "\($0)" }.asEnglishList
        if backupRevisions.isEmpty { return "restored from a backup" }
        if backupRevisions.count > 1 { return "restored from different backups, at revisions \(revisions)" }
        guard let bumpedRevision else { return "restored to revision \(revisions)" }
        return "restored to revision \(revisions), and bumped to \(bumpedRevision)"
    }

    /// Names the old cluster, so that nobody takes this to be about the request in the diagram.
    private var loss: String? {
        // What a cluster lacked no longer matters once the operator has gone back to the old one.
        if isAbandoned, !isBesideOldCluster { return nil }
        if hasLostNothing, concurrentClusters.isEmpty { return "It has all of the old cluster's writes to keys." }

        guard let lost = lostWrites else { return nil }
        let count = lost.acknowledged
        let extent = lost.isExact && count > 0 ? "" : ", up to revision \(lost.lastRevision)"
        let owners = Self.list(lost.revisions.keys.sorted())

        // The writes aren't lost for certain if an old member outlived the start of this cluster.
        if lost.mayRemainElsewhere {
            if count == 0 { return "It lacks changes of the old cluster\(extent)." }
            return "It lacks \(lost.amount("acknowledged write")) of \(owners)\(extent)."
        }
        if count == 0 { return "The old cluster's later changes are lost\(extent)." }
        let writes = lost.amount(start == .founded ? "write" : "later write")
        return "C\(owners.dropFirst()) had acknowledged \(writes)\(extent), which \(count == 1 ? "is" : "are") lost."
    }

    private var doubt: String? {
        guard possibleSources.count > 1 else { return nil }
        return "The backup could be from any of \(Self.list(possibleSources)), so other writes may be lost too."
    }

    /// Says which earlier clusters were running too, or ran again afterward. Nil if none did.
    var overlap: String? {
        if concurrentClusters.isEmpty {
            return isAbandoned && !isBesideOldCluster ? "The old cluster ran again after cluster \(number)." : nil
        }
        let contact = hadContact ? ", and even exchanged messages" : ""
        return "Members of \(Self.list(concurrentClusters + [number])) ran at the same time\(contact)."
    }

    /// Formats numbers as "cluster 1" or "clusters 1 and 2".
    private static func list(_ numbers: [Int]) -> String {
        (numbers.count == 1 ? "cluster " : "clusters ") + numbers.map { "\($0)" }.asEnglishList
    }
}

extension LostWrites {
    /// Counts the writes, as in "at least 2 writes".
    fileprivate func amount(_ noun: String) -> String {
        (isExact ? "" : "at least ") + Typography.pluralized(acknowledged, noun)
    }
}

extension [RunCluster] {
    /// The title of a timeline that shows all these clusters. It says what `subject` did, and what the run lost.
    func headline(about subject: RunCluster, hadOutage: Bool) -> String {
        let newCluster =
            switch subject.start {
            case .restored: "restored cluster"
            case .forced: "forced cluster"
            case .founded: "new, empty cluster"
            case .joined, .restarted, .unknown: "cluster with other data"
            }
        if subject.isBesideOldCluster, !subject.hadLeader {
            return "\(subject.founders) started a \(newCluster), which found no leader. The old one carried on."
        }
        if subject.isBesideOldCluster {
            return "A \(newCluster) ran beside the old one\(hadOutage ? "" : ", which kept serving")."
        }
        if subject.isAbandoned { return "A \(newCluster) was given up, and the old one carried on." }

        guard let lost = lostWrites else {
            let hasLostNothing = lineage.allSatisfy { $0.hasLostNothing || $0.number == 1 }
            return
                "A \(newCluster) replaced the old one\(hasLostNothing ? ", and no write to a key was lost" : "")."
        }
        let writes = lost.acknowledged > 0 ? lost.amount("acknowledged write") : "the old cluster's later changes"
        if lost.mayRemainElsewhere { return "The \(newCluster) lacks \(writes)." }

        let culprits = lineage.filter { $0.lostWrites != nil }
        guard culprits.count == 1 else { return "\(culprits.count) recoveries lost \(writes) in all." }
        let cause =
            switch culprits[0].start {
            case .restored: "A restore"
            case .forced: "Forcing a new cluster"
            case .founded: "Starting over without data"
            case .joined, .restarted, .unknown: "Going back to older data"
            }
        return "\(cause) lost \(writes)."
    }
}

extension CausalHistory {
    /// Any further clusters are only counted, so that they can't crowd out the diagram.
    private static let maxListedClusters = 4

    /// How this history's cluster began, and how the next one did. Empty for a run with one ordinary cluster.
    var boundaries: [String] {
        guard let cluster else { return [] }
        var sentences = [cluster.boundary].compactMap(\.self)
        if cluster.number < clusters.count, let next = clusters[cluster.number].boundary {
            sentences.append(next)
        }
        return sentences
    }

    /// Names the run's other clusters and says how to draw them. Nil if there are none.
    package var otherClusters: String? {
        guard let clusterPosition, let clusterHint else { return nil }
        return "\(clusterPosition) \(clusterHint)"
    }

    /// Says which of the run's clusters this is. Nil if there's only one.
    var clusterPosition: String? {
        guard let cluster, clusters.count > 1 else { return nil }
        return "This is cluster \(cluster.number) of \(clusters.count)."
    }

    /// Says how to draw the run's other clusters, which doesn't belong in an image. Nil if there are none.
    var clusterHint: String? {
        guard let cluster, clusters.count > 1 else { return nil }
        let others = clusters.filter { $0.number != cluster.number }
        var options = others.suffix(Self.maxListedClusters).map { other in
            "--cluster \(other.number) (\(other.names.map { Typography.printable($0) }.joined(separator: ", ")))"
        }
        if others.count > options.count { options.insert("an earlier number", at: 0) }
        let draw = others.count == 1 ? "Draw the other with" : "Draw another with"
        return "\(draw) \(options.joined(separator: " or "))."
    }

    /// What we say about a member whose events are inferred. It may have a trace that belongs to another cluster.
    var missingTrace: String { clusters.count > 1 ? "recorded no trace in this cluster" : "recorded no trace" }

    /// The boundaries and this cluster's position among the others, for a diagram's footnotes.
    var clusterNotes: [String] { boundaries + [clusterPosition].compactMap(\.self) }
}
