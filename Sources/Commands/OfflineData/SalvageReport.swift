// SalvageReport.swift: formats a salvage's findings as a report for the operator.
//
// The report puts the most important things first: a one-sentence result, what's known to be lost or wrong, and what
// couldn't be checked, with advice for each. Background information and the next steps follow. We never print values,
// because they can be secret.
//
// READ NEXT  StartCommand.swift

internal import Bytes
internal import CommandTree
internal import Disk
internal import Files
internal import Identifiers
internal import Kubernetes
internal import Membership
internal import Salvage
internal import SnapshotRestore

struct SalvageReport {
    /// The exit code for a salvage that finished, but may have lost data.
    static let possibleDataLossExitCode: Int32 = 6

    private let findings: SalvageFindings
    private let files: SalvageFiles
    /// Whether to print lists in full (`--list-all`).
    private let listsAll: Bool
    /// The member we created, or nil after a dry run.
    var restored: RestoredMember?

    init(_ findings: SalvageFindings, _ files: SalvageFiles, listsAll: Bool) {
        self.findings = findings
        self.files = files
        self.listsAll = listsAll
    }

    /// The report, without the next steps. Each paragraph is built as a list of lines, and empty ones are omitted.
    var findingsText: String {
        let corruption = files.remarks + findings.corruption
        let tornWriteWarning =
            findings.logTail == .interrupted
            ? " A WAL ends in an incomplete write, which means data loss unless a power failure caused it." : ""

        // Start with the result, and what we have evidence is lost or wrong.
        var paragraphs = [[headline + tornWriteWarning], lossLines]
        paragraphs += KeyWarning.allCases.filter(\.hasEvidence).map(list)
        if !keysWithWarnings(withEvidence: true).isEmpty {
            paragraphs.append(["Once the member is running, check each of these keys and rewrite or delete it."])
        }

        // Next comes what we couldn't check, and what we repaired.
        paragraphs.append(uncheckedLines)
        if listsAll { paragraphs += KeyWarning.allCases.filter { !$0.hasEvidence }.map(list) }
        paragraphs.append(leaseAndAuthLines)
        paragraphs.append(list(findings.withRestoredLease, "with a lease that was gone, and has been granted again"))
        paragraphs.append(list(findings.corrected, "wrong in a database, and corrected from another source"))
        paragraphs.append(unverifiedLines)

        // End with the background: what's wrong with the files, and what we can't detect.
        if !corruption.isEmpty {
            paragraphs.append(["Found in the sources:"] + truncatedList(corruption) { $0.exact.printable })
        }
        paragraphs.append(caveatLines)
        return paragraphs.filter { !$0.isEmpty }.map { $0.joined(separator: "\n") + "\n\n" }.joined()
    }

    /// The one-sentence result: the recovered revision, its key count, and each kind of problem.
    private var headline: String {
        let keys = keyCountText(findings.keyCount)
        let unverified = "\(findings.unverified.count) of the values could not be verified"
        if findings.isLossless {
            if findings.unverified.isEmpty { return "Everything up to revision \(findings.revision) is back: \(keys)." }
            return "Revision \(findings.revision) is back with \(keys) and no known loss, but \(unverified)."
        }
        let corruptCount = keysWithWarnings(withEvidence: true).count
        let unchecked = keysWithWarnings(withEvidence: false)
        let existingCount = unchecked.count(where: \.exists)
        var problems = findings.losses.isEmpty ? [] : ["some changes are lost"]
        if corruptCount > 0 { problems.append("corruption affects \(keyCountText(corruptCount))") }
        if existingCount > 0 { problems.append("\(keyCountText(existingCount)) cannot be checked") }
        if unchecked.count > existingCount, findings.losses.isEmpty { problems.append("keys may be missing") }
        switch findings.logTail {
        case .lost: problems.append("later entries in the WAL are lost")
        case .torn, .unknown: problems.append("later writes may be lost")
        case .intact, .interrupted, .chosen: break
        }
        if problems.isEmpty { problems.append("some doubts remain") }
        if !findings.unverified.isEmpty { problems.append(unverified) }
        return "Revision \(findings.revision) is back with \(keys), but \(problems.joined(separator: ", and "))."
    }

    /// Returns either the keys with evidence of a problem, or those that merely couldn't be checked.
    private func keysWithWarnings(withEvidence: Bool) -> [SalvageFindings.Key] {
        findings.keyWarnings.filter { $0.key.hasEvidence == withEvidence }.flatMap(\.value)
    }

    /// The paragraph about keys whose latest state no source can confirm.
    private var uncheckedLines: [String] {
        let keys = keysWithWarnings(withEvidence: false)
        guard !keys.isEmpty else { return [] }
        let existingCount = keys.count(where: \.exists)
        var questions =
            existingCount > 0 ? ["whether the result has the last change of \(keyCountText(existingCount))"] : []
        if keys.count > existingCount {
            questions.append("whether \(keyCountText(keys.count - existingCount)) that the result lacks should exist")
        }
        return [
            "No source shows \(questions.joined(separator: ", or ")).",
            "Add a backup or another member's directory if you have one. Otherwise, have the clients write their data "
                + "again, for example with `kubectl apply`. `etcdutl salvage --list-all` names these keys.",
        ]
    }

    /// The paragraph about values that no checksum covers.
    private var unverifiedLines: [String] {
        let meaning = "not verified, because only pages without a checksum have the value"
        if listsAll || findings.unverified.count <= Self.maxListLength { return list(findings.unverified, meaning) }
        return [
            "\(findings.unverified.count) keys are \(meaning). A backup can verify them, and --list-all names them."
        ]
    }

    private static func describe(_ loss: LostRevisions) -> String {
        if let entries = loss.entries {
            return "\(Self.entryRangeText(entries)) of the WAL, after revision \(loss.after)"
        }
        guard let lastRevision = loss.upTo else { return "changes after revision \(loss.after)" }
        return "changes after revision \(loss.after), up to revision \(lastRevision)"
    }

    /// The paragraph about gaps in the history, and about how the WAL ends.
    private var lossLines: [String] {
        var lines = findings.losses.map { loss in
            let gap = Self.describe(loss)
            return "Lost: \(gap). Keys that were written only there are missing, even if this report cannot name them."
        }
        if !listsAll, lines.count > Self.maxListLength {
            lines = lines.prefix(Self.maxListLength) + ["Lost: \(lines.count - Self.maxListLength) more such ranges."]
        }
        switch findings.logTail {
        case .lost(let entries):
            lines.append("Lost: \(Self.entryRangeText(entries)) at the end of the WAL, which may have changed any key.")
        case .interrupted:
            lines.append(
                "The incomplete write is discarded, as it would be at startup. After a power failure this is safe, "
                    + "because the member had not acknowledged it. If there was no power failure, or if the disk "
                    + "ignores fsync, this write and any after it are lost.")
            lines += truncatedList(findings.interruptedKeys) { "it names " + $0.printable }
        case .torn:
            lines.append(
                "The end of the WAL is truncated or corrupt. If a power failure interrupted this write, it was never "
                    + "acknowledged. Otherwise it is lost, and so is any write after it.")
        case .unknown:
            lines.append("No WAL reaches as far as the database, so later writes are lost, if there were any.")
        case .intact, .chosen: break
        }
        for backup in findings.unmatchedBackups {
            lines.append(
                "Not verified: that the WAL continues \(backup). If the cluster was restored since, or is a different "
                    + "cluster, this store never existed.")
        }
        if let entries = findings.uncommitted {
            lines.append(
                "Not known to be committed, but applied: \(Self.entryRangeText(entries)). It's possible that no client saw "
                    + "them succeed. WALs from a majority of the members would settle that."
            )
        }
        if let revision = findings.renumberedAfter {
            lines.append("The changes after revision \(revision) may have had different revisions and versions.")
        }
        return lines
    }

    /// The paragraph about how far the recovered leases, users and roles can be trusted.
    private var leaseAndAuthLines: [String] {
        var lines: [String] = []
        if findings.logTail == .chosen {
            lines.append("Leases, users and roles have no revisions, so they come from the newest source.")
        }
        if findings.hasUnverifiedLeasesOrAuth {
            lines.append("Leases, users and roles come from pages without a checksum.")
        }
        if findings.hasLostLeases { lines.append("Leases may be missing, or may have been revoked.") }
        if findings.hasLostUsers {
            lines.append("Users, roles and whether auth is on may be outdated. Check them before clients connect.")
        }
        if findings.hasDisabledAuth {
            lines.append(
                "AUTH IS OFF, although it was on. Give the user root the role root, and enable auth again.")
        }
        return lines
    }

    /// The paragraph about kinds of data loss that a salvage can't detect.
    private var caveatLines: [String] {
        guard findings.logTail != .chosen else { return [] }
        var lines = ["A WAL that has lost its last records looks complete, so such a loss would leave no trace here."]
        if !findings.unverified.isEmpty {
            lines.append(
                "Neither would a key that is older than the WAL, if the disk has reverted its page to an older version."
            )
        }
        if findings.members.count > 1 {
            lines.append(
                "The cluster had \(findings.members.count) members. One that is not among the sources may have later writes."
            )
        }
        return lines
    }

    /// Instructions for putting the new directory into service, with commands that the operator can paste.
    var nextSteps: String {
        guard let restored else { return "This was a dry run, so nothing was written.\n" }
        let settings = restored.settings
        let oldDirectory = files.dataDirectory ?? "/var/lib/etcd"
        let newDirectory = commandLine([settings.directory])
        let member = joinPath(oldDirectory, "member")
        let start = startCommand(settings.name, in: settings.directory, log: settings.logDirectory, urls: restored.urls)
        let owner = files.dataDirectory == nil ? "etcd:" : "--reference=\(member)"
        let directories = [settings.directory, settings.logDirectory].compactMap { $0 }
        let logFlag =
            settings.logDirectory.map { "Put \(commandLine(["--wal-dir=\($0)"])) in" } ?? "Remove --wal-dir from"
        return """
            \(newDirectory) has revision \(restored.revision), marked as compacted, so that watchers and caches read everything again.
            It is a new cluster. Keep the sources, and stop all old members, which would go on serving the old data.
            Only you can read the new files. If etcd runs as another user, change their owner:
                \(commandLine(["chown", "-R", owner] + directories))
            An old WAL in a separate directory would undo the salvage. \(logFlag) the member's flags or manifest.
            Start the member with its usual flags and this directory, or with:
                \(start)
            If etcd is a Kubernetes static pod with its data in \(commandLine([oldDirectory])):
                mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/    # then wait until `crictl ps` shows no etcd
                \(commandLine(["mv", "-T", member, Self.unusedPath(like: sibling(of: oldDirectory, ".old-member"))]))
                \(commandLine(["mv", "-T", joinPath(settings.directory, "member"), member]))
                mv /etc/kubernetes/etcd.yaml /etc/kubernetes/manifests/

            """ + stepsForOthers(than: restored)
    }

    /// Returns `path`, with a number appended if it already exists, for example from an earlier salvage.
    private static func unusedPath(like path: String) -> String {
        guard FileSystem().contains(path) else { return path }
        var number = 2
        while FileSystem().contains("\(path)-\(number)") { number += 1 }
        return "\(path)-\(number)"
    }

    /// Instructions for bringing back the other members. Empty if there are none.
    private func stepsForOthers(than restored: RestoredMember) -> String {
        guard restored.data.members.peers.count == 1 else {
            return "Salvage the same sources with the same token for each other member of --initial-cluster.\n"
        }
        guard findings.members.count > 1 else { return "" }
        let additions = findings.members.filter { $0.peerURLs != restored.urls }.map { peer in
            let name = peer.name.isEmpty ? "NAME" : peer.name.exact.printable
            let urls = peer.peerURLs.joined(separator: ",").exact.printable
            return commandLine(["etcdctl", "member", "add", name, "--peer-urls=\(urls)", "--learner"])
        }
        return """
            The result is for the machine of \(restored.settings.name.exact.printable). For another member, salvage again with its --name.
            The other members must join without their data, one at a time. Stop each one (for a static pod, move its
            manifest away), and empty its own data directory, and its --wal-dir if it has one. For example:
                mv -T /var/lib/etcd/member /var/lib/etcd.old-member
            Then add it, and start it with the --initial-cluster and --initial-cluster-state that this prints:
                \(additions.joined(separator: "\n    "))
            Once it has caught up, make it a voter with `etcdctl member promote ID`.
            The cluster accepts the next member when all have been connected for five seconds.

            """
    }

    /// Prints one line per change, for `--history`.
    func writeHistory(_ changes: [SalvageFindings.Key], to output: inout OutputBuffer) {
        for key in changes {
            var line = "\(key.revision)  \(key.exists ? "put" : "delete")  \(Self.name(of: key))"
            let object = Self.object(of: key)
            if let time = object?.deletionTime {
                line += "  is being deleted, as of \(time.exact.printable)"
            } else if let time = object?.lastRecordedTime {
                line += "  at \(time.exact.printable) or later"
            }
            output.line(line)
        }
        if changes.isEmpty {
            output.line("The sources have no changes to this key or the keys under it. --history '' shows all keys.")
        }
        if !findings.isLossless { output.line("Changes may be missing here. --dry-run says why.") }
    }

    // MARK: Lists

    /// How many items a list shows without `--list-all`.
    private static let maxListLength = 20

    /// Lists the keys that have this warning, with details or advice for those whose values are corrupt.
    private func list(_ warning: KeyWarning) -> [String] {
        list(findings.keyWarnings[warning] ?? [], warning.meaning) { key in
            switch warning {
            case .refuted: replacementRemark(of: key)
            case .corrupt: Self.deleteCommand(of: key).map { "  (to remove it: \($0))" }
            default: nil
            }
        }
    }

    private func list(
        _ keys: [SalvageFindings.Key], _ meaning: String, remark: (SalvageFindings.Key) -> String? = { _ in nil }
    )
        -> [String]
    {
        guard !keys.isEmpty else { return [] }
        return ["\(keyCountText(keys.count)) \(keys.count == 1 ? "is" : "are") \(meaning):"]
            + truncatedList(keys) {
                "\(Self.name(of: $0))\($0.exists ? "" : "  (not in the result)")\(remark($0) ?? "")"
            }
    }

    /// Says which version has replaced a wrong value, and where the wrong bytes are saved.
    private func replacementRemark(of key: SalvageFindings.Key) -> String? {
        guard let index = findings.corruptValues.firstIndex(where: { $0.name == key.name }) else { return nil }
        var text = "wrong at revision \(findings.corruptValues[index].revision)"
        if key.exists { text += "; now as at revision \(key.revision)" }
        if let directoryPath = restored?.settings.wrongValuesDirectory {
            text += "; the wrong bytes are in \(joinPath(directoryPath, "\(index + 1)"))"
        }
        return "  (\(text))"
    }

    /// Returns a command that deletes the key. Nil if it doesn't exist, or if its name isn't printable, since the
    /// command would then delete a different key.
    private static func deleteCommand(of key: SalvageFindings.Key) -> String? {
        guard key.exists, let name = key.name.utf8Text, name == key.name.printable else { return nil }
        return commandLine(["etcdctl", "del", "--", name])
    }

    /// Formats an indented list, which is truncated unless the user passed `--list-all`.
    private func truncatedList<Item>(_ items: [Item], _ text: (Item) -> String) -> [String] {
        let shown = items.prefix(listsAll ? .max : Self.maxListLength).map { "    " + text($0) }
        return shown
            + (items.count > shown.count ? ["    and \(items.count - shown.count) more, which --list-all shows"] : [])
    }

    /// Decodes the key's value as a Kubernetes object, if it is one.
    private static func object(of key: SalvageFindings.Key) -> KubernetesObject? {
        key.value.flatMap { StoredValue(ByteSlice(copying: $0)).object }
    }

    /// The key's printable name, followed by a summary of its Kubernetes object if it has one.
    private static func name(of key: SalvageFindings.Key) -> String {
        key.name.printable + (object(of: key).map { "  \($0.summary)" } ?? "")
    }

    private static func entryRangeText(_ range: ClosedRange<LogIndex>) -> String {
        range.lowerBound == range.upperBound
            ? "entry \(range.lowerBound)" : "entries \(range.lowerBound) to \(range.upperBound)"
    }

    private func keyCountText(_ keys: Int) -> String { keys == 1 ? "1 key" : "\(keys) keys" }
}

extension KeyWarning {
    /// Completes a list heading such as "3 keys are ...".
    fileprivate var meaning: String {
        switch self {
        case .refuted: "proven wrong, and replaced by the newest intact version if there is one"
        case .lost: "known to have lost a change"
        case .corrupt: "probably corrupt, and no source has a better value"
        case .outdated: "possibly outdated, or may have been deleted"
        case .guessed: "named by an entry that may have had another effect, such as the other branch of a transaction"
        case .uncommitted: "changed by entries that are not known to be committed"
        case .stray: "changed after that revision, according to free pages"
        case .recounted: "correct, but may have a different version"
        }
    }
}
