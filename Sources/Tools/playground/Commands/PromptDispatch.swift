// PromptDispatch.swift: parses a command and calls the `Session` method that implements it.
//
//     "kill leader"  --InputLine-->  ["kill", "leader"]  --Grammar-->  kill n2  -->  Session.kill
//
// The commands' syntax is defined in CommandTable.swift, which is shared with the simulated cluster in the browser.
// `Grammar` validates the arguments and resolves roles to member names, so the methods can rely on getting the right
// number of words.
//
// READ NEXT  LocalCluster.swift

import CommandTree
import Commands

/// Parses the words after `draw`.
func parseDrawCommand(_ words: [String]) throws(PlaygroundError) -> DrawGrammar.Action {
    try wrapParseErrors { () throws(PromptError) in try DrawGrammar(of: .draw, closest: closest).parse(words) }
}

extension Session {
    /// Runs a line as it was typed at a prompt.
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
        let words = command.words
        switch command.name {
        // Inspecting the cluster.
        case "help": printLine(grammar.help(words.first))
        case "status": try status(words)
        case "endpoint": try queryEndpoints(command)
        case "draw": try draw(words)
        case "replay": try draw([command.name] + words)
        case "logs": try logs(words)
        case "commands": try printCommandLines(words)

        // Using it.
        case "watch": try watch(command)
        case "data": try loadExampleData(words)
        case "load": try load(words)
        case "etcdctl": try recordRequest(line) { () throws(PlaygroundError) in try etcdctl(words) }
        case "etcdutl": try etcdutl(words)
        case "kubectl": try kubectl(words)

        // Breaking it.
        case "kill": try kill(words)
        case "wipe": try wipe(words)
        case "pause": try pause(words)
        case "resume": try resume(words)
        case "cut": try cut(words)
        case "isolate": try isolate(words)
        case "partition": try partition(words)
        case "delay": try delay(words)
        case "slow-disk": try slowDisk(words)
        case "hang-disk": try hangDisk(words)
        case "heal": try heal(words)

        // Operating it.
        case "start": try start(words)
        case "stop": try stop(words)
        case "restart": try restart(words)
        case "transfer": try transfer(words)
        case "add": try add(words)
        case "remove": try remove(words)
        case "member": try changeMembers(command)
        case "sleep": try sleep(words)

        // The terminal's prompt handles `exit` itself, before it gets here.
        case "exit": throw PlaygroundError("`exit` leaves a prompt; `stop` shuts down the members")

        // Everything else, such as `put` and `get`, is a single etcd request.
        default: try runRequest(command, typedAs: line)
        }
    }

    /// The parser and tab completer for this session, set up with the cluster's current members.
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
