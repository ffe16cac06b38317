// StartupLogging.swift: what the server logs about its configuration and data directory at startup.
//
// These lines let an operator check which version and settings are in effect, whether `--data-dir` points to the right
// place, and what had to be repaired after a crash. MemberLoader.swift decides when they're written.
//
// READ NEXT  BootstrapQueries.swift

internal import Disk
internal import Files
internal import Identifiers
internal import MemberStorage
internal import Membership
internal import ProjectVersion
internal import ServerSettings
internal import Trace

extension ServerLog {
    /// Logs a repair to the data directory, such as removing a write-ahead log (WAL) record that a crash cut short.
    func reportRepair(_ repair: Repair) {
        switch repair {
        case .removedTornWrite(let offset, let reason, let copy):
            warn("repaired WAL") {
                $0.number("removed-from-byte", offset)
                $0.text("reason", reason)
                $0.text("copy", copy)
            }
        case .setSnapshotAside(let corruption): warn("set a corrupt snapshot aside") { $0.error(corruption) }
        case .deletedLeftover(let name): info("deleted an incomplete temporary file") { $0.text("filename", name) }
        }
    }

    /// Warns if `directory` doesn't look like a data directory. With the wrong `--data-dir`, the server would otherwise
    /// silently start as a new, empty member.
    func warnAboutUnexpectedFiles(in directory: String) {
        let files = (try? FileSystem().list(directory)) ?? []
        let expectedFiles = ["member", "proxy", "fixtures", "lost+found"]
        for file in files.sorted() where !expectedFiles.contains(file) {
            warn("found invalid file under data directory") {
                $0.text("filename", file)
                $0.text("data-dir", directory)
            }
        }

        // An easy mistake is to pass <data-dir>/member, which we recognize by its name and its snap subdirectory.
        guard files.contains("snap"), directory.split(separator: "/").last == "member" else { return }
        warn(
            "the data directory is one level too deep, so this server does not find its data. Stop it, and start it with "
                + "--data-dir=\(parentPath(of: directory))")
    }

    /// Logs the version and the main settings. `isInitialized` is false on a member's first start.
    func announceStart(_ settings: Settings, isInitialized: Bool) {
        info("starting an etcd server") {
            $0.text("etcd-version", ServerVersion.text)
            $0.text("etcd-swift", ProjectVersion.number)
            $0.text("git-sha", ProjectVersion.commit ?? "none")
            $0.number("max-cpu-available", ThisProcess.processors)
            $0.bool("member-initialized", isInitialized)
            $0.text("name", settings.name)
            $0.text("data-dir", settings.directory)
            $0.number("heartbeat-interval-ms", settings.heartbeatMilliseconds)
            $0.number("election-timeout-ms", settings.electionMilliseconds)
            $0.number("snapshot-count", settings.snapshotCount)
            $0.number("snapshot-catchup-entries", settings.keptEntries)
            $0.texts("initial-advertise-peer-urls", settings.advertisePeers.map(\.description))
            $0.texts("listen-peer-urls", settings.listenPeers.map(\.description))
            $0.texts("advertise-client-urls", settings.advertiseClients.map(\.description))
            $0.texts("listen-client-urls", settings.listenClients.map(\.description))
            $0.number("quota-backend-bytes", settings.quotaBytes)
            $0.texts("feature-gates", FeatureGate.allCases.filter(settings.isOn).map(\.rawValue))
        }
    }

    /// Logs where the member's data comes from. A new cluster can have the same IDs, terms and revisions as an old one,
    /// so this may be the only sign that it's new. `revision` is the database's, before the WAL is replayed.
    func announce(_ start: TraceStart, at revision: Revision) {
        let summary =
            switch start {
            case .restarted, .unknown: "it continues from where it stopped"
            case .founded: "it has no data, and is a founder of a new cluster"
            case .joined: "it has no data, and joins an existing cluster"
            case .restored: "it was restored from a snapshot, and is a founder of a new cluster"
            case .forced: "it was forced to become the only member of a new cluster"
            }
        info("loaded local member: \(summary)") {
            $0.text("start", "\(start)")
            $0.number("current-rev", revision.rawValue)
        }
    }
}
