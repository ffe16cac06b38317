// Commands.swift: the table of all commands.
//
// Everything that the user sees about a command comes from its row: what `help` prints, what Tab completes, and how
// many arguments are accepted.
//
// THE ARGUMENTS are written as in a manual: `MEMBER` stands for the name of a member, `a|b` for one of these words, and
// any other word in capitals for a value of your choice. An argument in brackets can be omitted. After `...`, more
// words may follow.
//
// READ NEXT  LocalCluster.swift

import CommandTree
import Diagrams

struct Command: Sendable {
    let name: String
    let arguments: [String]
    let about: String
    let example: String
    /// The method of `Session` that runs the command. It receives the arguments.
    let run: Method

    typealias Method = @Sendable (Session) -> ([String]) throws(Problem) -> Void

    init(
        _ name: String, _ arguments: String, _ about: String, _ example: String, _ run: @escaping Method
    ) {
        self.name = name
        self.arguments = arguments.split(separator: " ").map(String.init)
        self.about = about
        self.example = example
        self.run = run
    }

    static let groups: [(title: String, commands: [Command])] = [
        ("Look", look), ("Use", use), ("Break", destroy), ("Operate", operate),
    ]

    private static let look = [
        Command("status", "", "show all members", "status", Session.status),
        Command(
            "draw", "election|replication|write|read|mvcc|key|timeline|kubernetes [KEY] [FILE]",
            "draw what just happened; with a FILE, as .svg, .png or .pdf", "draw election", Session.draw),
        Command(
            "replay", "[FILE]", "write a web page that steps through what happened", "replay run.html", Session.replay),
        Command(
            "logs", "[MEMBER] [follow]", "show the last lines of the logs, or follow them", "logs n1", Session.logs),
        Command("commands", "", "show how to start these members by hand", "commands", Session.commands),
    ]

    private static let use = [
        Command("put", "KEY VALUE...", "write a key", "put color blue", Session.put),
        Command("get", "KEY", "read a key, or all keys with a prefix", "get /config/*", Session.get),
        Command("del", "KEY", "delete a key, or all keys with a prefix", "del color", Session.delete),
        Command("watch", "KEY", "print each change, until `watch stop`", "watch /config/*", Session.watch(_:)),
        Command("data", "kubernetes|config", "write realistic example keys", "data kubernetes", Session.data),
        Command(
            "kubectl", "ARGUMENT...", "run kubectl, after `playground --kubernetes`", "kubectl get pods",
            Session.kubectl),
        Command(
            "load", "[SECONDS|stop]", "write and read steadily, and check that no write is lost", "load 10",
            Session.load(_:)),
    ]

    private static let destroy = [
        Command("kill", "MEMBER", "end a member as a crash would (kill -9)", "kill leader", Session.kill),
        Command("pause", "MEMBER", "freeze a member", "pause leader", Session.pause),
        Command("cut", "MEMBER MEMBER", "cut the network between two members", "cut n1 n2", Session.cut),
        Command("isolate", "MEMBER", "cut a member off from all others", "isolate leader", Session.isolate),
        Command(
            "partition", "MEMBER...", "split the network into groups", "partition n1 | n2 n3", Session.partition),
        Command(
            "slow-disk", "MEMBER [MILLISECONDS]", "make each disk sync take longer", "slow-disk n1 200",
            Session.slowDisk),
        Command("hang-disk", "MEMBER", "let no disk sync end", "hang-disk follower", Session.hangDisk),
        Command("heal", "", "end all these faults, except `kill`", "heal", Session.heal),
    ]

    private static let operate = [
        Command("start", "[MEMBER]", "start a member, or all that are not running", "start n1", Session.start),
        Command("stop", "[MEMBER]", "end a member normally, or all of them", "stop n1", Session.stop),
        Command("restart", "MEMBER", "stop a member and start it again", "restart n1", Session.restart),
        Command("transfer", "[MEMBER]", "make another member the leader", "transfer n2", Session.transfer),
        Command("add", "", "add a member: first a learner, then a voter", "add", Session.add),
        Command("remove", "MEMBER", "remove a member from the cluster", "remove n3", Session.remove),
    ]

    static let all = groups.flatMap(\.commands)

    // MARK: Running

    var usage: String { ([name] + arguments).joined(separator: " ") }

    /// Runs a command line that has been split into words.
    static func run(_ words: [String], in session: Session) throws(Problem) {
        guard let name = words.first else { return }
        if name == "help" { return session.say(help(words.dropFirst().first)) }
        guard let command = all.first(where: { $0.name == name }) else {
            let others = all.map(\.name) + ["help", "exit"]
            throw Problem("there is no command `\(name)`; \(suggestion(for: name, among: others))`help` lists all")
        }
        let given = Array(words.dropFirst())
        let required = command.arguments.count { !$0.hasPrefix("[") }
        let most = command.arguments.last?.hasSuffix("...") == true ? Int.max : command.arguments.count
        guard (required...most).contains(given.count) else {
            throw Problem("usage: \(command.usage)\nexample: \(command.example)")
        }
        for (argument, word) in zip(command.arguments, given) {
            let choices = argument.split(separator: "|").map(String.init)
            guard choices.count == 1 || argument.hasPrefix("[") || choices.contains(word) else {
                let list = choices.joined(separator: ", ")
                throw Problem(
                    "\(suggestion(for: word, among: choices))\(command.name) needs one of \(list), not `\(word)`")
            }
        }
        try command.run(session)(given)
    }

    /// A question that another sentence can follow. Empty if no word is similar.
    static func suggestion(for word: String, among words: [String]) -> String {
        closest(to: word, of: words).map { "did you mean `\($0)`? " } ?? ""
    }

    // MARK: Help

    /// About one command, or a list of all.
    static func help(_ name: String?) -> String {
        if let command = all.first(where: { $0.name == name }) {
            return "\(command.usage)\n    \(command.about)\nexample: \(command.example)"
        }
        let list = groups.map { group in
            group.title + "\n"
                + group.commands.map { "  \(TextPage.fitted($0.example, 26))\($0.about)" }.joined(separator: "\n")
        }
        return list.joined(separator: "\n") + "\n`leader` and `follower` stand for the name of a member. `exit` ends."
    }

    // MARK: Completing

    /// What the last word of an incomplete line could become.
    static func completions(of line: String, members: [String]) -> [String] {
        let words = line.split(separator: " ", omittingEmptySubsequences: false).map(String.init)
        guard words.count > 1 else {
            return (all.map(\.name) + ["help", "exit"]).filter { $0.hasPrefix(line) }.sorted()
        }
        if words[0] == "help" { return all.map(\.name).filter { $0.hasPrefix(words[1]) } }
        guard let command = all.first(where: { $0.name == words[0] }), let final = command.arguments.last,
            words.count - 2 < command.arguments.count || final.hasSuffix("...")
        else { return [] }
        let last = words[words.count - 1]
        let argument = (command.arguments.dropFirst(words.count - 2).first ?? final).filter { !"[].".contains($0) }
        let choices =
            argument == "MEMBER" ? members + ["leader", "follower"] : argument.split(separator: "|").map(String.init)
        return choices.filter { $0.hasPrefix(last) && $0 != $0.uppercased() }
    }
}
