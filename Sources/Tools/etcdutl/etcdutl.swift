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
internal import ToolConnection
internal import V2Commands

@main
enum Etcdutl {
    private static let version = "etcdutl version: \(EtcdVersion.text)\nAPI version: \(EtcdVersion.minor)\n"

    private static let tool = Tool(
        "etcdutl", "A command line tool for etcd's data files", version: version, variablePrefix: "ETCDCTL_",
        nonFlagVariables: ["ETCDCTL_API", "ETCDCTL_HEX"],
        variableAliases: ["ETCDCTL_SKIP_VERIFY": "insecure-skip-tls-verify"],
        flags: Connection.flags + [.lockTimeout],
        commands: [
            Command(
                group: "snapshot", "Checks, restores and compares snapshots",
                [.snapshotStatus, .snapshotRestore, .snapshotDiff, .snapshotObject]),
            .recover, .salvage, .backup(withV3: true).removed(in: "3.6", use: "etcdctl snapshot save"),
            .defragment(online: OnlineCommands.defragment), .migrate, .hashKeys,
            Command(group: "wal", "Shows a member's write-ahead log (WAL)", [.dumpLog]), .database,
        ] + OnlineCommands.all + [
            .completion(of: "etcdutl"),
            Command(
                "version", "Prints the version of etcdutl", formats: OutputFormat.etcdFormats,
                example: "etcdutl version"
            ) { (invocation) throws(CommandFailure) in OutputBuffer.write { $0.bytes.append(invocation.tool.version) }
            },
        ],
        replacementHint: { word in
            switch word {
            case "snapshot save": "etcdutl works on files. To save a snapshot: etcdctl snapshot save FILE"
            case "--no-ttl", "--transformer": Command.v2ImportAdvice
            default: nil
            }
        })

    static func main() { tool.main() }
}
