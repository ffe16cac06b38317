// RecoveryReport.swift: what `recover` prints.
//
// The report has a table of the intact directories, a line for each one that needs attention, and then the advice.
// People will paste its commands in the middle of an outage, so they're quoted for the shell and never overwrite a
// file. If a command needs something that no directory records, such as the path of a certificate, we say so.
//
// READ NEXT  SalvageCommand.swift

internal import Bytes
internal import CommandTree
internal import Disk
internal import Files
internal import Identifiers
internal import Membership
internal import Salvage
internal import WriteAheadLog

/// Describes the surviving directories, and what to do with them.
struct RecoveryReport {
    private let directories: [ExaminedDirectory]
    private let advice: RecoveryAdvice
    /// The members that can start. The newest log comes first, unless they can't be ranked.
    private let members: [IntactMember]

    init(_ directories: [ExaminedDirectory]) {
        self.directories = directories
        let evidence = directories.map(\.evidence)
        advice = RecoveryAdvice(evidence)
        switch LogRanking(evidence) {
        case .ranked(let newestFirst): members = newestFirst
        case .unranked: members = evidence.compactMap(\.member)
        }
    }

    /// Whether we can't name any directory to continue from.
    var isFailure: Bool {
        if case .chooseHistory = advice { return true }
        return members.isEmpty
    }

    private var hasCorruption: Bool { members.count < directories.count }

    private func directory(of member: IntactMember) -> ExaminedDirectory {
        directories.first { $0.path == member.directory }!
    }

    func write(to output: inout OutputBuffer) {
        writeDirectories(to: &output)

        // Rebuilding a database loses nothing and may restore the quorum, so that comes before any other advice.
        let databases = directories.compactMap(\.rebuildableDatabase)
        guard databases.isEmpty else { return writeRebuild(of: databases, to: &output) }

        switch advice {
        case .chooseHistory(let splits): writeSplits(splits, to: &output)
        case .nothingToRecover:
            output.line(
                "There's no log to recover. If this cluster is new or was just restored, start all of its members.")
            output.line("Otherwise, look for another member's directory, or restore a backup.")
        case .restart(let participants):
            writeVoters(to: &output)
            writeRestart(of: participants, to: &output)
        case .force(let member, let keepsThrough):
            writeVoters(to: &output)
            writeForcedStart(of: member, keepsThrough: keepsThrough, to: &output)
        case .salvage:
            writeVoters(to: &output)
            writeSalvage(to: &output)
        }
    }

    // MARK: What we found

    private func writeDirectories(to output: inout OutputBuffer) {
        if !members.isEmpty {
            output.table(["directory", "member", "last entry", "committed", "revision"], members.map(row))
        }
        for directory in directories {
            guard let reason = directory.corruption else { continue }
            output.line("\(directory.path) is corrupt. Keep it, but do not start a member with it: \(reason)")
        }
        for directory in directories where directory.hasTornWrite {
            output.line(
                "The WAL in \(directory.path) ends in an incomplete write, which is discarded at startup. If its "
                    + "machine didn't crash, suspect the disk: that write may have been acknowledged.")
        }
        for member in members where !member.hasKnownLeader {
            output.line("\(member.directory) has no entry from a leader, so it's new, wiped or just restored.")
        }
    }

    /// A member that has been removed or has never published its name is listed by its ID.
    private func row(for member: IntactMember) -> [String] {
        let name = member.peer?.name ?? ""
        let revision = directory(of: member).evidence.revision
        return [
            member.directory, name.isEmpty ? "\(member.id)" : name, "\(member.last)", "\(member.committed)",
            "\(revision)",
        ]
    }

    /// Explains who counts toward a quorum, going by the newest log.
    private func writeVoters(to output: inout OutputBuffer) {
        guard let newest = members.first, newest.hasKnownLeader else { return }
        for member in members where members.contains(where: { $0.committedMembers.wasRemoved(member.id) }) {
            output.line("\(member.directory) belongs to a member that was removed from the cluster.")
        }

        let election = PaperElection(members)
        let now = election.count(of: newest.committedMembers)
        let state = hasCorruption ? "intact" : "here"
        output.line("\(now.present) of \(now.total) voting members are \(state), and \(now.needed) are needed.")
        let later = election.count(of: newest.latestMembers)
        if later != now {
            output.line(
                "A membership change in \(newest.directory) may not have been committed. After it, \(later.present) of "
                    + "\(later.total) are \(state), and \(later.needed) are needed.")
        }

        if case .restart = advice { return }
        guard now.isQuorum, later.isQuorum else { return }
        output.line(
            "Even so, don't restart them as they are. They could fail to elect a leader, or elect one that lacks "
                + "committed entries. One of them may be an old copy.")
    }

    private func writeSplits(_ splits: [HistorySplit], to output: inout OutputBuffer) {
        output.line("A restore or a forced cluster may lie between these directories, so their logs can't be ranked:")
        for split in splits { output.line("     \(split.one) and \(split.other): \(split.sign)") }
        output.line("Find out which ones your clients used last, and run this command again with only those.")
        output.line("Keep the others, which may have writes of their own, but don't start them.")
    }

    // MARK: What to do

    private func writeRebuild(of databases: [String], to output: inout OutputBuffer) {
        output.line(
            "At startup, a member can rebuild its database from a complete WAL. Do this, then run this command again:")
        for path in databases { output.line("     " + commandLine(["mv", "-n", path, unusedPath(path + ".broken")])) }
    }

    private func writeRestart(of participants: [IntactMember], to output: inout OutputBuffer) {
        var whichMembers = hasCorruption ? "only the intact ones" : "them as usual"
        if participants.count < members.count {
            whichMembers = "only " + participants.map(\.directory).joined(separator: ", ")
        }
        let newest = members[0]
        let voters = PaperElection(members).count(of: newest.latestMembers)
        let followUp = voters.present < voters.total ? ", and then replace the others one by one" : ""
        let majority = directories.contains(where: \.hasTornWrite) ? "Apart from that, a majority" : "A majority"
        output.line("\(majority) has every acknowledged write. Start \(whichMembers)\(followUp).")
        output.line(
            "This assumes that none of them is an old copy, such as a VM snapshot, or was left behind by a restore or")
        output.line("a forced cluster. No directory can prove that.")
        guard members.count > 1, newest.peer != nil else { return }
        output.line("If you can only keep one, keep \(newest.directory). No intact log is newer.")
    }

    private func writeSalvage(to output: inout OutputBuffer) {
        let sources = directories.flatMap { [$0.path, $0.log].compactMap(\.self) }
        if !members.isEmpty { output.line("No member here can continue alone with all the data in these directories.") }
        output.line("If no other member can come back, salvage the data from the files. Add your newest backup to")
        output.line("the directories, if you have one. This changes no existing file, and reports what is lost:")
        output.line(
            "     " + commandLine(["etcdutl", "salvage"] + sources + ["--data-dir", unusedPath("salvaged.etcd")]))
    }

    /// Prints the steps to back up a survivor, restart it as a one-member cluster, and add the others back.
    private func writeForcedStart(of survivor: IntactMember, keepsThrough: LogIndex, to output: inout OutputBuffer) {
        guard let peer = survivor.peer else { preconditionFailure("a member that its log doesn't list was chosen") }
        let kind = hasCorruption ? "intact log" : "log"
        output.line(
            "If the others cannot come back, continue with \(survivor.directory), which has the newest \(kind).")
        output.line("It has every write up to entry \(keepsThrough). Later ones are lost unless they're in its log.")
        if hasCorruption { output.line("A corrupt WAL may contain later ones, which `etcdutl salvage` can extract.") }
        output.line("Go etcd's --force-new-cluster also drops entries it doesn't know are committed.")
        output.line()

        // With -L, we copy what a symbolic link points to. A copy of the link would change along with the original.
        let log = directory(of: survivor).log
        output.line("1. Make sure the other members stay stopped, and keep a copy:")
        for path in [survivor.directory, log].compactMap(\.self) {
            output.line("     " + commandLine(["cp", "-RLp", path, backupPath(for: path)]))
        }

        output.line("2. Start this member alone. Use --force-new-cluster only this one time:")
        let start = startCommand(
            peer.name, in: survivor.directory, log: log, urls: peer.peerURLs, clientURLs: peer.clientURLs)
        let learnerFlag = directory(of: survivor).maxLearners.map { " --max-learners=\($0)" } ?? ""
        output.line("     \(start)\(learnerFlag) --force-new-cluster")
        output.line("   The listen URLs are a guess. If you have its usual command line, add the flag to that instead.")
        writeMissingFlags(of: peer, to: &output)
        writeGrowth(from: peer, adding: survivor.latestMembers.peers.filter { $0.id != peer.id }, to: &output)
    }

    /// Lists the flags that the start command needs but the directory doesn't record.
    private func writeMissingFlags(of peer: ClusterPeer, to output: inout OutputBuffer) {
        func usesTLS(_ urls: [String]) -> Bool { urls.contains { (try? MemberURL($0))?.isTLS == true } }
        if peer.name.isEmpty {
            output.line("   It never published its name and client URLs. To replace the defaults, add --name,")
            output.line("   --listen-client-urls and --advertise-client-urls.")
        }
        if usesTLS(peer.peerURLs) {
            output.line("   Its peers use TLS, so add the flags that it ran with: --peer-cert-file, --peer-key-file,")
            output.line("   --peer-trusted-ca-file and --peer-client-cert-auth, or --peer-auto-tls.")
        }
        if usesTLS(peer.clientURLs) {
            output.line("   Its clients use TLS, so add the flags that it ran with: --cert-file, --key-file,")
            output.line(
                "   --trusted-ca-file and --client-cert-auth, or --auto-tls. etcdctl needs --cacert, --cert and --key.")
        }
    }

    private func writeGrowth(from survivor: ClusterPeer, adding others: [ClusterPeer], to output: inout OutputBuffer) {
        guard !others.isEmpty else { return }
        var etcdctl = ["etcdctl"]
        if !survivor.clientURLs.isEmpty { etcdctl.append("--endpoints=" + survivor.clientURLs.joined(separator: ",")) }

        // A second voter would count toward quorum at once, so a typo in its URL would take the cluster down again.
        output.line(
            "3. Add one of the others as a learner. Start it with an empty directory and the flags that this prints:")

        // List them by name. A member that was added later has an unpredictable ID, so that order would vary.
        for other in others.sorted(by: { $0.name < $1.name }) {
            // A member without a name has never been started.
            let name = other.name.isEmpty ? "member-\(other.id)" : other.name
            let urls = "--peer-urls=" + other.peerURLs.joined(separator: ",")
            output.line("     " + commandLine(etcdctl + ["member", "add", name, urls, "--learner"]))
        }
        output.line("   If authentication is enabled, first set ETCDCTL_USER=root:PASSWORD in your environment.")

        // The last column of the member list says whether a member is a learner.
        let member = commandLine(etcdctl + ["member"])
        output.line("4. Promote it once it has caught up, and only then add the next one:")
        output.line("     \(member) promote $(\(member) list | grep 'true$' | cut -d, -f1)")
    }

    /// A new path next to a directory. We can't append a suffix to "." or "..", so those get a name of their own.
    private func backupPath(for directory: String) -> String {
        let hasName = ![".", ".."].contains(directory.split(separator: "/").last ?? ".")
        return unusedPath(hasName ? sibling(of: directory, ".backup") : joinPath(directory, "../etcd.backup"))
    }

    /// Returns `path`, or adds a number if an earlier attempt has left something there.
    private func unusedPath(_ path: String) -> String {
        var candidate = path
        var number = 1
        while FileSystem().contains(candidate) {
            number += 1
            candidate = "\(path).\(number)"
        }
        return candidate
    }
}
