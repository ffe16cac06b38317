// CommandTable.swift: lists the commands of the playground's prompt and the browser sandbox's prompt.
//
// A command's row determines what `help` prints, what Tab completes and which arguments are accepted. It consists of a
// usage string (CommandSyntax.swift explains the notation), a line of help and an example.
//
// Most commands work at both prompts. Those marked `onlyAt` need something that the other cluster lacks, such as real
// files or a clock that can be stopped. To add a command, add its row here, then implement it in PromptDispatch.swift
// for the playground and in CommandDispatch.swift for the sandbox.
//
// READ NEXT  Grammar.swift

extension CommandSyntax {
    /// A section of the help.
    struct Group: Sendable {
        let title: String
        let commands: [CommandSyntax]
    }

    /// The only commands that the playground's live web page may send. None of them runs another program or takes a
    /// path, except for `draw`, which refuses to save a file there. A new command stays off the page until it's added
    /// here.
    static let allowedOnPage: Set<String> = [
        "status", "endpoint", "draw", "logs", "help",
        "put", "get", "del", "watch", "txn", "lease", "compact", "data", "load",
        "kill", "pause", "resume", "cut", "isolate", "partition", "delay", "slow-disk", "hang-disk", "heal",
        "fill", "defrag",
        "start", "stop", "restart", "transfer", "add", "remove", "member",
    ]

    /// Former command names. They still work in scripts and saved URLs, but help and completion don't list them.
    static let aliases = ["mend": "heal", "mend-disk": "heal"]

    /// What to try instead of a command that the user's prompt doesn't have.
    static let alternatives = [
        "drop": "`cut` and `heal`",
        "timeout": "`transfer` or `pause leader`",
        "power-cut": "`kill`",
        "disk": "`etcdutl wal dump n1` in the terminal",
        "snapshot": "`etcdctl snapshot` and `etcdutl snapshot` in the terminal",
        "sleep": "waiting before you enter the next command, since the cluster keeps running",
    ]

    /// The valid range of each numeric placeholder. All but NUMBER must fit an `Int`, which has 32 bits in the browser.
    static let numberRanges: [String: ClosedRange<Int64>] = [
        "SECONDS": 1...1_000_000,
        "MILLISECONDS": 1...60_000,
        "TIME": 0...Int64(Int32.max),
        "NUMBER": 0...Int64.max,
        "SIZE": 1...4000,
        "BYTE": 0...100_000_000,
        "SECTOR": 0...200_000,
    ]

    static let groups = [
        Group(title: "Look", commands: inspectionCommands),
        Group(title: "Use", commands: clientCommands),
        Group(title: "Break", commands: faultCommands),
        Group(title: "Disks", commands: diskCommands),
        Group(title: "Operate", commands: operatorCommands),
    ]

    static var all: [CommandSyntax] { groups.flatMap(\.commands) }

    private static let inspectionCommands = [
        CommandSyntax("status", "show all members", example: "status"),
        CommandSyntax(
            "endpoint status|health", "query each member, as with etcdctl", example: "endpoint status -w table",
            requestFlags: "--cluster --write-out=simple|table"),
        CommandSyntax(
            "draw [ARGUMENT]...", "show the timeline; `draw 3` opens an episode, and a FILE saves it", example: "draw"),
        CommandSyntax(
            "replay [ARGUMENT]...", "write a web page that steps through what happened", example: "replay run.html"),
        CommandSyntax("logs [MEMBER] [follow]", "show the last lines of the logs, or follow them", example: "logs n1"),
        CommandSyntax("commands", "show how to start these members by hand", example: "commands", onlyAt: .playground),
        CommandSyntax("help [COMMAND]", "show a command's arguments", example: "help get"),
    ]

    private static let clientCommands = [
        CommandSyntax(
            "put KEY VALUE...", "write a key", example: "put color blue", requestFlags: "--lease=ID --prev-kv"),
        CommandSyntax(
            "get KEY [END]", "read a key, or all keys with a prefix", example: "get /config/*",
            requestFlags: "--prefix --rev=NUMBER --limit=NUMBER --keys-only --consistency=l|s"),
        CommandSyntax(
            "del KEY [END]", "delete a key, or all keys with a prefix", example: "del color",
            requestFlags: "--prefix --prev-kv"),
        CommandSyntax(
            "watch KEY [END]", "print each change, until `watch stop`", example: "watch /config/*",
            requestFlags: "--prefix --rev=NUMBER"),
        CommandSyntax(
            "txn CLAUSE...", "compare keys, and `then` or `else` change them", example: "txn mod(x) = 0 then put x 1",
            requestFlags: ""),
        CommandSyntax(
            "lease grant|keep-alive|timetolive|revoke|list [TTL|ID]", "use leases; the ID `last` is the newest one",
            example: "lease grant 5", requestFlags: "--keys --once"),
        CommandSyntax("compact NUMBER", "discard earlier revisions", example: "compact 1", requestFlags: ""),
        CommandSyntax("data kubernetes|config", "write realistic example keys", example: "data kubernetes"),
        CommandSyntax(
            "load [SECONDS|stop]", "write and read steadily, and check that no write is lost", example: "load 10"),
        CommandSyntax(
            "etcdctl ARGUMENT...", "run etcdctl on this cluster", example: "etcdctl member list", onlyAt: .playground),
        CommandSyntax(
            "etcdutl ARGUMENT...", "run etcdutl on a member's files", example: "etcdutl wal dump n1",
            onlyAt: .playground),
        CommandSyntax(
            "kubectl ARGUMENT...", "run kubectl; needs `--kubernetes`", example: "kubectl get pods", onlyAt: .playground
        ),
    ]

    private static let faultCommands = [
        CommandSyntax("kill MEMBER", "crash a member (kill -9)", example: "kill leader"),
        CommandSyntax("pause MEMBER", "pause a member, like a long GC pause", example: "pause leader"),
        CommandSyntax("resume MEMBER", "resume a paused member", example: "resume n1"),
        CommandSyntax("cut MEMBER MEMBER", "cut a network link, until `heal n1 n2`", example: "cut n1 n2"),
        CommandSyntax("isolate MEMBER", "partition a member from the rest", example: "isolate leader"),
        CommandSyntax("partition MEMBER...", "split the network into groups", example: "partition n1 | n2 n3"),
        CommandSyntax(
            "delay MEMBER MILLISECONDS|0", "delay its messages (ms each way); 0 ends it", example: "delay n3 200"),
        CommandSyntax(
            "drop MEMBER MEMBER [TIME]", "drop the next message on this link", example: "drop n1 n2", onlyAt: .sandbox),
        CommandSyntax("timeout MEMBER", "make a member start an election now", example: "timeout n2", onlyAt: .sandbox),
        CommandSyntax("slow-disk MEMBER [MILLISECONDS]", "make each fsync take longer", example: "slow-disk n1 200"),
        CommandSyntax("hang-disk MEMBER", "make every fsync hang", example: "hang-disk follower"),
        CommandSyntax(
            "heal [MEMBER] [MEMBER]", "end all faults except `kill`, or one member's or link's", example: "heal"),
    ]

    private static let diskCommands = [
        CommandSyntax("disk MEMBER|close", "show a member's WAL and database", example: "disk n1", onlyAt: .sandbox),
        CommandSyntax(
            "fill KEY SIZE", "write a value of this many bytes", example: "fill photo 1200", requestFlags: ""),
        CommandSyntax("defrag", "release a database's free pages", example: "defrag", requestFlags: ""),
        CommandSyntax(
            "power-cut MEMBER [log|db] [BYTE]", "lose unsynced data: at random, or from an offset",
            example: "power-cut n1",
            onlyAt: .sandbox),
        CommandSyntax(
            "flip MEMBER log|db BYTE", "stop a member and flip a bit", example: "flip n1 log 100", onlyAt: .sandbox),
        CommandSyntax(
            "zero MEMBER log|db SECTOR", "stop a member and zero a sector", example: "zero n1 db 0", onlyAt: .sandbox),
        CommandSyntax("wipe MEMBER", "kill a member and delete all its files", example: "wipe n3"),
    ]

    private static let operatorCommands = [
        CommandSyntax(
            "start [MEMBER] [--force-new-cluster]", "start a member, or all that are not running", example: "start n1"),
        CommandSyntax("stop [MEMBER]", "gracefully stop a member, or all of them", example: "stop n1"),
        CommandSyntax("restart MEMBER", "stop a member and start it again", example: "restart n1"),
        CommandSyntax("transfer [MEMBER]", "make another member the leader", example: "transfer n2"),
        CommandSyntax("add", "add a member: first a learner, then a voter", example: "add"),
        CommandSyntax("remove MEMBER", "remove a member from the cluster", example: "remove n3"),
        CommandSyntax(
            "member add|promote|remove|list [NAME|ID]", "change membership step by step, as with etcdctl",
            example: "member list",
            requestFlags: "--learner --peer-urls=URL --write-out=simple|table"),
        CommandSyntax(
            "snapshot save|status|restore FILE", "save, check or restore a backup; $CLUSTER lists all machines",
            example: "snapshot save backup.db",
            requestFlags: "--name=NAME --initial-cluster=LIST --initial-cluster-token=WORD --data-dir=DIRECTORY "
                + "--bump-revision=NUMBER --mark-compacted --write-out=simple|table", onlyAt: .sandbox),
        CommandSyntax(
            "sleep DURATION", "wait this many seconds before a script's next command", example: "sleep 2.5",
            onlyAt: .playground),
        CommandSyntax("exit", "leave the prompt", example: "exit"),
    ]
}

extension PromptCommand {
    /// What both prompts print once a fault has begun or ended. Nil for commands with output of their own.
    package var confirmation: String? {
        let member = words.first ?? ""
        let arguments = words.joined(separator: " ")
        return switch name {
        case "kill": "\(member) was killed."
        case "wipe": "\(member) was killed, and its data was deleted."
        case "stop":
            words.isEmpty ? "All members stopped. `start` restarts them with the same data." : "\(member) stopped."
        case "pause": "\(member) is paused until `resume \(member)`."
        case "resume": "\(member) is not paused now."
        case "cut": "\(member) and \(words[1]) can't reach each other until `heal \(arguments)`."
        case "isolate": "\(member) is isolated from the others until `heal`."
        case "partition": "The network is split into \(arguments) until `heal`."
        case "delay" where words[1] == "0": "\(member) adds no delay now."
        case "delay": "Messages to and from \(member) take \(words[1]) ms longer."
        case "slow-disk": "Each fsync on \(member) takes at least \(words[1]) ms, until `heal \(member)`."
        case "hang-disk": "No fsync on \(member) completes until `heal \(member)`."
        case "heal" where words.count == 2: "The link between \(member) and \(words[1]) works."
        case "heal" where words.count == 1: "All faults on \(member) have ended."
        case "heal": "All faults have ended."
        default: nil
        }
    }
}
