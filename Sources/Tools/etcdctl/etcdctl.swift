// etcdctl.swift: etcd's command-line client. START HERE.
//
// Use `etcdctl` to read, write and watch keys, and to administer a running cluster:
//
//     etcdctl put color blue                                      etcdctl watch color
//     etcdctl --endpoints=10.0.0.1:2379,10.0.0.2:2379 get color   etcdctl endpoint status --cluster -w table
//
// It accepts the same commands as the original etcdctl 3.5 to 3.7, so existing scripts and guides work unchanged. Where
// those versions print different lines or columns, we match the server's version. Commands that etcd has removed still
// work, as do a few common slips, but they print a warning. Setting ETCDCTL_API=2 switches to the v2 API's commands
// (V2Commands.swift).
//
// Each group of commands is declared as a table in its own file (see `Command` in the CommandTree module). The parsed
// command line selects a function, which calls the cluster and prints the response:
//
//     command line --> Invocation --> a function such as `lock` --> Connection --> EtcdCaller --> cluster
//                                                  '--> Replies.swift --> output
//
// Our version adds a few things to the original. It explains errors, suggests the command you probably meant, and has
// extra commands for showing a key's history and restoring deleted keys.
//
// SHOWN BY  Tests/Processes/Tools/test_etcdctl_output.py, which compares the two tools on hundreds of command lines
// READ NEXT  Replies.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import Files
internal import OfflineData
internal import V2Commands

@main
enum Etcdctl {
    static let tool = Tool(
        "etcdctl", "A command line client for etcd",
        version: "etcdctl version: \(EtcdVersion.text)\nAPI version: \(EtcdVersion.minor)\n",
        variablePrefix: "ETCDCTL_",
        nonFlagVariables: ["ETCDCTL_API", "ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"],
        variableAliases: ["ETCDCTL_SKIP_VERIFY": "insecure-skip-tls-verify"], warnsOfLeniency: true,
        flags: Connection.flags + [
            Flag("hex", "print byte strings as hex encoded strings"),
            Flag("api-version", .text, initial: "3", "only 3 is supported"),
        ],
        commands: keyCommands + [txnCommand, watchCommand] + historyCommands + leaseCommands + lockCommands
            + clusterCommands + [snapshotCommands, mirrorCommand, checkCommands] + userCommands + [
                .completion(of: "etcdctl"), optionsCommand, versionCommand,
            ],
        replacementHint: { word in
            if word == "migrate" { return "`migrate` was removed. " + Command.v2ImportAdvice }
            return v2Replacements[word].map {
                let kind = word.hasPrefix("--") ? "flag" : "command"
                return "`\(word)` is a \(kind) from the v2 API. Use this instead: \($0)"
            }
        })

    static func main() {
        switch ThisProcess.environment.first(where: { $0.name == "ETCDCTL_API" })?.value ?? "" {
        case "", "3": tool.main()
        case "2":
            // Run the v2 command, but first warn about it and suggest the v3 equivalent, if we know one.
            let words = ThisProcess.arguments.map { ShellWords.text($0) }.filter { !$0.hasPrefix("-") }
            let replacement = words.lazy.compactMap { v2Replacements[$0] }.first ?? "etcdctl --help"
            Command.warn(of: "ETCDCTL_API=2", removedIn: "3.6", use: "ETCDCTL_API=3 " + replacement)
            V2Commands.main()
        case let version:
            StandardStream.error.write(
                "Error: unsupported API version: \(version)\nUnset ETCDCTL_API, or set it to 2 or 3.\n")
            ThisProcess.exit(1)
        }
    }

    private static let optionsCommand = Command(
        "options", "Prints the global flags", formats: OutputFormat.etcdFormats, example: "etcdctl options"
    ) { (invocation) throws(CommandFailure) in OutputBuffer.write { $0.bytes.append(invocation.tool.options) } }

    private static let versionCommand = Command(
        "version", "Prints the version of etcdctl", formats: OutputFormat.etcdFormats, example: "etcdctl version"
    ) { (invocation) throws(CommandFailure) in OutputBuffer.write { $0.bytes.append(invocation.tool.version) } }

    /// Maps the v2 API's commands and flags, which some guides still show, to their v3 replacements.
    private static let v2Replacements: [String: String] = [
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
