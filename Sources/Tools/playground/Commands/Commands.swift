// Commands.swift: the method that runs each command.
//
// The commands and their arguments are listed in CommandTable.swift, because the prompt in the browser has them too.
//
// READ NEXT  LocalCluster.swift

import CommandTree
import Prompts

/// Parses the words after `draw`.
func parseDrawing(_ words: [String]) throws(Problem) -> DrawGrammar.Action {
    try checking { () throws(Mistake) in try DrawGrammar(of: .draw, closest: closest).parse(words) }
}

extension Session {
    func run(line: String) throws(Problem) {
        try run(checking { () throws(Mistake) in try TypedLine(line).completeWords() })
    }

    /// Runs a command line that has been split into words.
    func run(_ words: [String]) throws(Problem) {
        guard !words.isEmpty else { return }
        let command = try checking { () throws(Mistake) in try grammar.parse(words) }
        try run(command, typedAs: words)
        say(command.confirmation ?? "")
    }

    private func run(_ command: TypedCommand, typedAs line: [String]) throws(Problem) {
        switch command.name {
        case "help": say(grammar.help(command.words.first))
        case "member": try changeMembers(command)
        case "endpoint": try askEndpoints(command)
        case "etcdctl": try remembering(line) { () throws(Problem) in try etcdctl(command.words) }
        case "replay": try draw([command.name] + command.words)
        case "watch": try watch(command)
        case "exit": throw Problem("`exit` leaves a prompt; `stop` shuts down the members")
        default:
            if let method = methods[command.name] {
                try method(command.words)
            } else {
                try request(command, typedAs: line)
            }
        }
    }

    private var methods: [String: ([String]) throws(Problem) -> Void] {
        [
            "status": status, "draw": draw, "logs": logs, "commands": commands,
            "data": data, "load": load(_:), "etcdutl": etcdutl, "kubectl": kubectl,
            "kill": kill, "pause": pause, "cut": cut, "isolate": isolate, "partition": partition,
            "slow-disk": slowDisk, "hang-disk": hangDisk, "heal": heal, "delay": delay,
            "resume": resume, "wipe": wipe,
            "start": start, "stop": stop, "restart": restart, "transfer": transfer, "add": add, "remove": remove,
        ]
    }

    var grammar: Grammar {
        var grammar = Grammar(of: page == nil ? .playground : .page, members: cluster.members.map(\.name))
        grammar.closest = closest
        grammar.keys = keys
        grammar.memberInRole = { role throws(Mistake) in
            do throws(Problem) { return try self.member(role).name } catch { throw Mistake(error.description) }
        }
        return grammar
    }
}
