// PromptDispatch.swift: the method that runs each command.
//
// The commands and their arguments are listed in CommandTable.swift, because the prompt in the browser has them too.
//
// READ NEXT  LocalCluster.swift

import CommandTree
import Prompts

/// Parses the words after `draw`.
func parseDrawCommand(_ words: [String]) throws(PlaygroundError) -> DrawGrammar.Action {
    try wrapParseErrors { () throws(PromptError) in try DrawGrammar(of: .draw, closest: closest).parse(words) }
}

extension Session {
    func run(line: String) throws(PlaygroundError) {
        try run(wrapParseErrors { () throws(PromptError) in try InputLine(line).completeWords() })
    }

    /// Runs a command line that has been split into words.
    func run(_ words: [String]) throws(PlaygroundError) {
        guard !words.isEmpty else { return }
        let command = try wrapParseErrors { () throws(PromptError) in try grammar.parse(words) }
        try run(command, typedAs: words)
        printLine(command.confirmation ?? "")
    }

    private func run(_ command: PromptCommand, typedAs line: [String]) throws(PlaygroundError) {
        switch command.name {
        case "help": printLine(grammar.help(command.words.first))
        case "member": try changeMembers(command)
        case "endpoint": try queryEndpoints(command)
        case "etcdctl": try recordRequest(line) { () throws(PlaygroundError) in try etcdctl(command.words) }
        case "replay": try draw([command.name] + command.words)
        case "watch": try watch(command)
        case "exit": throw PlaygroundError("`exit` leaves a prompt; `stop` shuts down the members")
        default:
            if let method = methods[command.name] {
                try method(command.words)
            } else {
                try runRequest(command, typedAs: line)
            }
        }
    }

    private var methods: [String: ([String]) throws(PlaygroundError) -> Void] {
        [
            "status": status, "draw": draw, "logs": logs, "commands": printCommandLines,
            "data": loadExampleData, "load": load(_:), "etcdutl": etcdutl, "kubectl": kubectl,
            "kill": kill, "pause": pause, "cut": cut, "isolate": isolate, "partition": partition,
            "slow-disk": slowDisk, "hang-disk": hangDisk, "heal": heal, "delay": delay,
            "resume": resume, "wipe": wipe,
            "start": start, "stop": stop, "restart": restart, "transfer": transfer, "add": add, "remove": remove,
        ]
    }

    var grammar: Grammar {
        var grammar = Grammar(of: pageCommand == nil ? .playground : .page, members: cluster.members.map(\.name))
        grammar.closestMatch = closest
        grammar.keys = keysForCompletion
        grammar.memberInRole = { role throws(PromptError) in
            do throws(PlaygroundError) { return try self.member(role).name } catch {
                throw PromptError(error.description)
            }
        }
        return grammar
    }
}
