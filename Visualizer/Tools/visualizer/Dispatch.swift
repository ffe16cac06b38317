// Dispatch.swift: parses the command line and calls the function for its subcommand.
//
// The grammar is in DrawGrammar.swift, because the playground's `draw` command shares it. Parsing produces either help
// text or a `DrawCommand`, which holds the subcommand, its input paths and its options. This file adds the parts that
// need a file system, such as resolving `--tag` to the directory of a local playground cluster.
//
// READ NEXT  SourceRouting.swift

import CommandTree
import Commands
import Disk
import Drawing
import Files
import KnownMessages
import ProjectVersion

extension Visualizer {
    /// Runs a command line, given without the program name.
    static func run(_ arguments: [String]) throws(Failure) {
        let argumentsBeforeSeparator = arguments.prefix(while: { $0 != "--" })
        if argumentsBeforeSeparator.contains("--version") {
            StandardStream.output.write(ProjectVersion.line)
            return
        }

        switch try parse(arguments) {
        case .help(let text): StandardStream.output.write(text + "\n")
        case .run(var command):
            if let tag = command[.tag] { command.sources = [try source(inPlayground: tag, for: command)] }
            try run(command)
        }
    }

    private static func parse(_ arguments: [String]) throws(Failure) -> DrawGrammar.Action {
        let grammar = DrawGrammar(of: .visualizer, closest: closest, isPath: exists)
        do {
            return try grammar.parse(arguments)
        } catch {
            throw Failure(reason: error.description, code: .usage)
        }
    }

    private static func run(_ command: DrawCommand) throws(Failure) {
        switch command.subcommand {
        case .diagram(let kind): try drawDiagram(kind, command)
        case .replay:
            let history = try loadHistory(command)
            try replay(DiagramRequest(history, filter: command.filter, title: command.title), command)
        case .explain where command.has(.list): StandardStream.output.write(KnownMessages.referencePage)
        case .explain: try explain(command)
        case .kubernetes: try drawKubernetes(command)
        case .storage: try drawStorage(command)
        case .export: try export(try loadHistory(command), command.format ?? .ndjson, command)
        case .demo where command.has(.list): listScenarios()
        case .demo where command.has(.listRules): listRules()
        case .demo: try runDemo(command)
        }
    }

    /// Runs `demo`, which takes either a scenario's name or `--without-rule`, but not both.
    private static func runDemo(_ command: DrawCommand) throws(Failure) {
        switch (command.subject, command[.withoutRule]) {
        case (let name?, nil): try showScenario(named: name, command)
        case (nil, let rule?): try showDisaster(without: rule, command)
        case (let name?, _):
            throw Failure(reason: "--without-rule finds its own run; leave out `\(name)`", code: .usage)
        case (nil, nil): throw Failure(reason: "demo needs a scenario; `demo --list` lists them", code: .usage)
        }
    }

    /// Returns the input path that `--tag` stands for. LocalCluster.swift describes a playground's directory layout.
    private static func source(inPlayground tag: String, for command: DrawCommand) throws(Failure) -> String {
        let directory = joinPath(playgroundRoot(environment: ThisProcess.environment), tag)
        guard exists(joinPath(directory, "flags")) else {
            throw Failure(reason: "there is no cluster `\(tag)`; `playground start --tag \(tag)` creates it")
        }

        // `storage` reads one member's data directory. The other subcommands take the whole playground.
        guard command.subcommand == .storage else { return directory }
        guard let member = command.subject else {
            throw Failure(reason: "name a member, such as `visualizer storage n1 --tag \(tag)`", code: .usage)
        }
        return joinPath(directory, "\(member)/data")
    }

    private static func exists(_ path: String) -> Bool { (try? FileSystem().status(of: path)) != nil }
}
