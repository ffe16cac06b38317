// etcdutl.swift: the offline tool for data directories and snapshots. START HERE.
//
// `etcdctl` needs a running server. `etcdutl` works directly on files, so you can use it even when no server will
// start:
//
//     snapshot status|restore|diff     check, restore and compare backups
//     snapshot object                  extract one Kubernetes object from a backup
//     recover, backup                  after losing members, find the newest data directory and copy it
//     salvage                          recover data from corrupt files, or from an earlier revision
//     defrag, migrate, hashkv          do offline maintenance
//     check v2store                    check whether later etcd versions can read a data directory
//     wal dump, db                     inspect the write-ahead log (WAL) and the database
//
// This file only lists the commands. Most are implemented in the OfflineData module, and the few that do need a running
// server are in OnlineCommands.swift.
//
// READ NEXT  ObjectCommand.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import OfflineData
internal import V2Commands

@main
enum Etcdutl {
    static func main() {
        // We read etcdctl's environment variables, so a shell that's set up for one tool works for both. The two in
        // `nonFlagVariables` have no effect here, and are only listed so that they don't cause a warning.
        let tool = Tool(
            "etcdutl", "A command line tool for etcd's data files",
            version: "etcdutl version: \(EtcdVersion.text)\nAPI version: \(EtcdVersion.minor)\n",
            variablePrefix: "ETCDCTL_",
            nonFlagVariables: ["ETCDCTL_API", "ETCDCTL_HEX"],
            variableAliases: ["ETCDCTL_SKIP_VERIFY": "insecure-skip-tls-verify"],
            flags: Connection.flags + [.lockTimeout],
            commands: offlineCommands + OnlineCommands.all + [.completion(of: "etcdutl"), versionCommand],
            replacementHint: replacementHint)
        tool.main()
    }

    private static let offlineCommands: [Command] = [
        Command(
            group: "snapshot", "Checks, restores and compares snapshots",
            [
                .snapshotStatus.withoutFlagsInGo(Connection.flags), .snapshotRestore.withoutFlagsInGo(Connection.flags),
                .snapshotDiff, .snapshotObject,
            ]),
        .recover,
        .salvage,
        // etcd has removed this command. Ours still works, but prints a warning.
        .backup(withV3: true).removed(in: "3.6", use: "etcdctl snapshot save"),
        .defragment(online: OnlineCommands.defragment),
        .migrate,
        .hashKeys,
        Command(group: "wal", "Shows a member's write-ahead log (WAL)", [.dumpLog]),
        .database,
    ]

    private static let versionCommand = Command(
        "version", "Prints the version of etcdutl",
        formats: OutputFormat.etcdFormats,
        example: "etcdutl version",
        run: printVersion)

    private static func printVersion(_ invocation: Invocation) throws(CommandFailure) {
        OutputBuffer.write { $0.bytes.append(invocation.tool.version) }
    }

    /// Says what to do instead when the user tries a command or flag that they know from etcdctl.
    private static func replacementHint(for commandOrFlag: String) -> String? {
        switch commandOrFlag {
        case "snapshot save": "etcdutl works on files. To save a snapshot: etcdctl snapshot save FILE"
        // These flags belong to etcdctl 3.4's `migrate`, an unrelated command that imported v2 keys.
        case "--no-ttl", "--transformer": Command.v2ImportAdvice
        default: nil
        }
    }
}
