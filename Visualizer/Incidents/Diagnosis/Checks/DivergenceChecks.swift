// DivergenceChecks.swift: members whose keys differ, although they have applied the same log.
//
// Most of them log nothing, so their state is compared:
//
//     two databases        the first revision in which they differ
//     two statuses         an entry of the log adds at most one revision, so the same index means the same revision
//     two hashes           of the same revisions
//
// A member is blamed only if the others agree with each other, and only if LastCopyCheck.swift has found that they did not
// simply lose more.
//
// READ NEXT  LastCopyCheck.swift

import Catalogue
import Evidence

/// Two members whose data differ. Each pair occurs in both orders.
struct DataDivergence {
    let member: String
    let other: String
    let explanation: String
    let citations: [[Fact]]
    /// What is missing to rule out that one of them only lags.
    var missingEvidence: [String] = []
}

extension Diagnosis {
    /// The first change in which two copies differ, among the revisions that both must have.
    func firstDifference(_ one: StoredData, _ other: StoredData) -> StoredData.Change? {
        let compacted = max(one.compacted, other.compacted)
        let newest = min(one.revision, other.revision)
        // Up to a compaction, only the last change of each key is certain to be there.
        func comparable(_ store: StoredData) -> [StoredData.Change] {
            var last: [String: StoredData.Change] = [:]
            for change in store.changes where change.revision <= compacted {
                last[change.key] = change.value == nil ? nil : change
            }
            return store.changes.filter { $0.revision <= compacted ? last[$0.key] == $0 : $0.revision <= newest }
        }
        guard compacted <= newest else { return nil }
        let left = comparable(one)
        let right = comparable(other)
        if let (a, b) = zip(left, right).first(where: { $0 != $1 }) { return a.revision <= b.revision ? a : b }
        return left.dropFirst(right.count).first ?? right.dropFirst(left.count).first
    }

    private func difference(_ one: StoredData, _ other: StoredData) -> DataDivergence? {
        guard one.cluster == other.cluster, one.member != other.member, let change = firstDifference(one, other) else {
            return nil
        }
        var story =
            "The databases on \(one.member) and \(other.member) first differ at revision \(change.revision), in the "
            + "key \(change.key)."
        var clues: [[Fact]] = []
        if let request = requests(behind: change.key, in: other)[change.revision] {
            clues.append(other.cite("entry \(request.index) of term \(request.term) wrote it: \(request.summary)"))
            if one.requests.contains(where: { $0.index == request.index && $0.summary == request.summary }) {
                story += " Both WALs have entry \(request.index), which wrote it, so the fault is in the database."
            }
        }
        let hasChange = one.changes.contains { $0.revision == change.revision && $0.key == change.key }
        clues.append(
            one.cite("revision \(change.revision) " + (hasChange ? "has different contents" : "lacks this change")))
        return DataDivergence(member: one.member, other: other.member, explanation: story, citations: clues)
    }

    private func difference(_ one: MemberStatus, _ other: MemberStatus) -> DataDivergence? {
        // A restore may lie between two different terms.
        guard one.cluster == other.cluster, one.term == other.term, one.id != other.id else { return nil }
        let clues = [[one.fact], [other.fact]]
        if let own = one.hash, let theirs = other.hash {
            guard own.revisions == theirs.revisions, own.value != theirs.value else { return nil }
            let story = "\(one.member) and \(other.member) have different hashes for the same revisions."
            return DataDivergence(member: one.member, other: other.member, explanation: story, citations: clues)
        }
        guard let own = one.revision, let ownIndex = one.applied ?? one.index,
            let theirs = other.revision, let theirIndex = other.applied ?? other.index
        else { return nil }
        let revisions = own - theirs
        let entries = ownIndex - theirIndex
        let excess = max(revisions - max(entries, 0), min(entries, 0) - revisions)
        // A busy member applies a few entries between reading the two numbers. A live one also tells its hash.
        let isClear = excess >= 10
        guard isClear || (excess > 0 && !one.isLive) else { return nil }
        return DataDivergence(
            member: one.member, other: other.member,
            explanation:
                "\(one.member) has revision \(own) at entry \(ownIndex) of the Raft log, but \(other.member) has "
                + "revision \(theirs) at entry \(theirIndex). Applying the same entries must produce the same "
                + "revision.",
            citations: clues,
            missingEvidence: (isClear ? [] : ["a second status", "the hashes"])
                + (one.applied == nil || other.applied == nil ? ["the applied index"] : []))
    }

    private func differences(among statuses: [MemberStatus]) -> [DataDivergence] {
        statuses.flatMap { one in statuses.compactMap { difference(one, $0) } }
    }

    /// The last statuses. If they neither show nor refute a difference that an earlier round has shown, that round.
    var statusesToCompare: [MemberStatus] {
        let last = evidence.statuses
        guard !last.contains(where: \.isLive), !differences(among: last).contains(where: \.missingEvidence.isEmpty)
        else {
            return last
        }
        let earlier = evidence.statusRounds.last { round in
            differences(among: round).contains { difference in
                let pair = last.filter {
                    $0.kind == round[0].kind && [difference.member, difference.other].contains($0.member)
                }
                let states = pair.map { $0.hash.map { [$0.value, $0.revisions] } ?? ["\($0.revision ?? 0)"] }
                return difference.missingEvidence.isEmpty && Set(states).count > 1
            }
        }
        return earlier ?? last
    }

    /// The doubtful ones count only if there is no clear one.
    var differences: [DataDivergence] {
        let stores = evidence.stores.filter { !$0.isSnapshot && $0.databaseCorruption == nil }
        let all =
            stores.flatMap { one in stores.compactMap { difference(one, $0) } }
            + differences(among: statusesToCompare)
        let clear = all.filter(\.missingEvidence.isEmpty)
        return clear.isEmpty ? all : clear
    }

    /// The lines in which members report different hashes.
    var hashMismatches: [Fact] { (evidence[.hashMismatch] + fatalErrors.mentioning("data inconsistency")).sortedByTime }

    /// The member that differs from all others, while they agree with each other.
    var divergedMember: String? {
        let opponents = Dictionary(grouping: differences, by: \.member).mapValues { Set($0.map(\.other)).count }
        let compared = opponents.filter { $0.value > 1 }.keys
        // A member that fails its check at a start, or has no majority for its hash, is the odd one. A periodic check
        // only says that the leader and another member differ.
        let odd =
            compared.isEmpty ? hashMismatches.filter { $0.kind == .fatal || $0["own"] != nil }.members : Array(compared)
        return odd.count == 1 ? odd[0] : nil
    }

    func findDivergedData() {
        let differences = self.differences
        let reports = hashMismatches
        let odd = divergedMember
        guard !differences.isEmpty || !reports.isEmpty, !isReported(Catalogue["different-data"]) else { return }
        let difference = differences.first { $0.member == odd } ?? differences.first
        let missing = reports.isEmpty ? difference?.missingEvidence ?? [] : []
        let accused = odd ?? reports.first.map { evidence.name(of: $0["from"] ?? $0.peer) }
        let name = accused.flatMap { evidence.members.contains($0) ? $0 : nil } ?? "a member"
        report(
            Finding(
                odd.map { "\($0) has different data than the other members" } ?? "The members have different data",
                about: odd.map { [$0] } ?? [],
                story: difference?.explanation ?? "The key-value hash on \(name) differs from another member's.",
                innocent: odd == nil ? "" : "The members that agree with each other.",
                clues: [reports] + (difference?.citations ?? []),
                missing.isEmpty ? .stated("The copies were compared.") : .inferred("A busy member can look the same."),
                missing: missing,
                steps: [.command("etcdctl endpoint hashkv --cluster -w json")], remedy: .replaceDiverged(odd ?? ""),
                entry: Catalogue["different-data"]))
    }
}
