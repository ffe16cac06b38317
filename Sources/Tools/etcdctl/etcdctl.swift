// etcdctl.swift: the command line client of a cluster. START HERE.
//
//     etcdctl put color blue                                      etcdctl watch color
//     etcdctl --endpoints=10.0.0.1:2379,10.0.0.2:2379 get color   etcdctl endpoint status --cluster -w table
//
// It accepts the commands of the original etcdctl 3.5 to 3.7, so scripts and guides work unchanged. Where these print
// different lines or columns, the version of the server decides. A command that etcd has removed works, with a warning.
//
// Each group of commands is a file with a table of its commands (see Command in the module CommandTree):
//
//     command line --> Invocation --> a function such as `lock` --> Connection --> EtcdCaller --> cluster
//                                                  '--> Replies.swift --> output
//
// Where the original does not help, ours does: it explains errors, suggests the command that was meant, and has
// commands of its own, which show the history of a key or restore deleted keys.
//
// With ETCDCTL_API=2, it has the commands of the old API instead (V2Commands.swift).
//
// SHOWN BY  Tests/Processes/Tools/test_etcdctl_output.py, which runs hundreds of command lines with both tools
// READ NEXT  Replies.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import Files
internal import OfflineData
internal import ToolConnection
internal import V2Commands

@main
enum Etcdctl {
    static let tool = Tool(
        "etcdctl", "A command line client for etcd",
        version: "etcdctl version: \(EtcdVersion.text)\nAPI version: \(EtcdVersion.minor)\n",
        variablePrefix: "ETCDCTL_",
        otherVariables: ["ETCDCTL_API", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"],
        otherNames: ["ETCDCTL_SKIP_VERIFY": "insecure-skip-tls-verify"],
        flags: Connection.flags + [
            Flag("hex", "print byte strings as hex encoded strings"),
            Flag("api-version", .text, initial: "3", "only 3 is supported"),
        ],
        commands: keyCommands + [txnCommand, watchCommand] + historyCommands + leaseCommands + lockCommands
            + clusterCommands + [snapshotCommands, mirrorCommand, checkCommands] + userCommands + [
                .completion(of: "etcdctl"), optionsCommand, versionCommand,
            ],
        replacement: { word in
            if word == "migrate" { return "`migrate` was removed. " + Command.importAdvice }
            return former[word].map {
                let kind = word.hasPrefix("--") ? "flag" : "command"
                return "`\(word)` is a \(kind) of the old API, version 2. Use this instead: \($0)"
            }
        })

    static func main() {
        switch ThisProcess.environment.first(where: { $0.name == "ETCDCTL_API" })?.value ?? "" {
        case "", "3": tool.main()
        case "2":
            let typed = ThisProcess.arguments.map { Words.text($0) }.filter { !$0.hasPrefix("-") }
            let today = typed.lazy.compactMap { former[$0] }.first ?? "etcdctl --help"
            Command.warn(of: "ETCDCTL_API=2", removedIn: "3.6", use: "ETCDCTL_API=3 " + today)
            V2Commands.main()
        case let version:
            StandardStream.error.write(
                "Error: unsupported API version: \(version)\nRemove the variable ETCDCTL_API, or set it to 2 or 3.\n")
            ThisProcess.exit(1)
        }
    }

    private static let optionsCommand = Command(
        "options", "Prints the flags that all commands have", formats: OutputFormat.ofEtcd, example: "etcdctl options"
    ) { (invocation) throws(CommandFailure) in Printout.write { $0.bytes.append(invocation.tool.options) } }

    private static let versionCommand = Command(
        "version", "Prints the version of etcdctl", formats: OutputFormat.ofEtcd, example: "etcdctl version"
    ) { (invocation) throws(CommandFailure) in
        Printout.write { output in
            output.line("etcdctl version: \(EtcdVersion.text)")
            output.line("API version: \(EtcdVersion.minor)")
        }
    }

    /// The commands and flags of etcd's old API, version 2. Some guides still show them.
    private static let former: [String: String] = [
        "set": "etcdctl put KEY VALUE", "mk": "etcdctl put KEY VALUE", "update": "etcdctl put KEY VALUE",
        "ls": "etcdctl get PREFIX --prefix --keys-only",
        "rm": "etcdctl del KEY, or for a directory: etcdctl del PREFIX --prefix",
        "rmdir": "etcdctl del PREFIX --prefix",
        "exec-watch": "etcdctl watch KEY -- COMMAND", "cluster-health": "etcdctl endpoint health --cluster",
        "backup": "etcdctl snapshot save FILE", "mkdir": "etcdctl put DIRECTORY/KEY VALUE",
        "setdir": "etcdctl put DIRECTORY/KEY VALUE", "updatedir": "etcdctl put DIRECTORY/KEY VALUE",
        "user remove": "etcdctl user delete NAME", "role remove": "etcdctl role delete NAME",
        "--recursive": "--prefix", "--quorum": "--consistency=l, which is the default", "--output": "--write-out",
        "--no-sync": "--endpoints, because etcdctl no longer looks for other members", "--after-index": "--rev",
        "--ttl": "etcdctl lease grant SECONDS, and then etcdctl put KEY VALUE --lease=ID", "--peers": "--endpoints",
        "--username": "--user", "--ca-file": "--cacert", "--cert-file": "--cert", "--key-file": "--key",
    ]
}
