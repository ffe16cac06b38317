// ClusterFormatter.swift: the sentences about a run that has several clusters.
//
// A diagram shows one cluster (ClusterGrouping.swift). If that one was restored or forced, or the run has others, the
// reader has to know. So a diagram says how its cluster began, what came after it, and how to see the rest:
//
//     Restored to revision 12. The 50 writes that were acknowledged after that revision are lost.
//     This is cluster 2 of 2. Draw the other with --cluster 1 (n1, n2, n3).
//
// READ NEXT  RequestFormatter.swift

import Identifiers
import Trace
package import TraceModel

extension RunCluster {
    /// How the cluster began and what that cost. Nil for a first cluster with an ordinary start.
    package var boundary: String? {
        guard let beginning else { return nil }
        return [beginning, loss, overlap].compactMap(\.self).joined(separator: " ")
    }

    private var beginning: String? {
        switch start {
        case .restored: return restoration
        case .forced: return "Forced from \(Typography.printable(firstName))'s data with --force-new-cluster."
        case .founded: return number == 1 ? nil : "Founded as a new cluster, without any data."
        case .joined, .restarted, .unknown:
            if number == 1 { return nil }
            return "The histories before and after \(Typography.printable(firstName)) started don't fit together, "
                + "and the traces don't say whether the cluster was restored, forced or wiped."
        }
    }

    private var restoration: String {
        let revisions = CaptionFormatter.list(backupRevisions.map { "\($0)" })
        if backupRevisions.isEmpty { return "Restored from a backup." }
        if backupRevisions.count > 1 { return "Restored from different backups, at revisions \(revisions)." }
        guard let bumpedRevision else { return "Restored to revision \(revisions)." }
        return "Restored to revision \(revisions), and bumped to \(bumpedRevision)."
    }

    private var loss: String? {
        guard let lost = lostWrites else { return nil }
        let count = lost.acknowledged
        let extent = lost.isExact && count > 0 ? "" : ", up to revision \(lost.lastRevision)"

        // The writes aren't lost for certain if an old member outlived the start of this cluster.
        if lost.mayRemainElsewhere {
            if count == 0 { return "It lacks changes of the old cluster\(extent)." }
            let qualifier = lost.isExact ? "" : "at least "
            let writes = Typography.pluralized(count, "acknowledged write")
            return "It lacks \(qualifier)\(writes) of the old cluster\(extent)."
        }
        if count == 0 { return "The old cluster's later changes are lost\(extent)." }
        let opening = lost.isExact ? "The" : "At least"
        let verb = count == 1 ? "is" : "are"
        return "\(opening) \(describeWrites(count)) \(verb) lost\(extent)."
    }

    /// Says which of the old cluster's writes were lost.
    private func describeWrites(_ count: Int) -> String {
        let writes = count == 1 ? "1 write that was" : "\(count) writes that were"
        let backup = bumpedRevision == nil ? "that revision" : "revision \(backupRevisions[0])"
        return switch start {
        case .restored: "\(writes) acknowledged after \(backup)"
        case .forced: "\(Typography.pluralized(count, "acknowledged write")) that it didn't have"
        default: "\(writes) acknowledged before"
        }
    }

    private var overlap: String? {
        if concurrentClusters.isEmpty { return isAbandoned ? "The old cluster ran again afterward." : nil }
        let others = CaptionFormatter.list(concurrentClusters.map { "\($0)" })
        let subject = concurrentClusters.count == 1 ? "cluster \(others)" : "clusters \(others)"
        let count = concurrentClusters.count == 1 ? "two" : "several"
        let contact = hadContact ? ", and even exchanged messages" : ""
        return "Members of \(subject) were running too, so \(count) clusters ran at once\(contact)."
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
            sentences.append("Then came cluster \(cluster.number + 1): \(next)")
        }
        return sentences
    }

    /// Names the run's other clusters and says how to draw them. Nil if there are none.
    package var otherClusters: String? {
        guard let cluster, clusters.count > 1 else { return nil }
        let others = clusters.filter { $0.number != cluster.number }
        var options = others.suffix(Self.maxListedClusters).map { other in
            "--cluster \(other.number) (\(other.names.map { Typography.printable($0) }.joined(separator: ", ")))"
        }
        if others.count > options.count { options.insert("an earlier number", at: 0) }
        let draw = others.count == 1 ? "Draw the other with" : "Draw another with"
        return "This is cluster \(cluster.number) of \(clusters.count). \(draw) \(options.joined(separator: " or "))."
    }

    /// What we say about a member whose events are inferred. It may have a trace that belongs to another cluster.
    var missingTrace: String { clusters.count > 1 ? "recorded no trace in this cluster" : "recorded no trace" }

    /// The boundaries and the other clusters, for a diagram's footnotes.
    var clusterNotes: [String] { boundaries + [otherClusters].compactMap(\.self) }
}
