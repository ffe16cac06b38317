// DrawHelp.swift: help and Tab completion for `visualizer` and `draw`.
//
// Both are generated from the tables in DrawTable.swift, plus the fixed paragraphs at the end of this file. The
// overview only lists the subcommands. Each subcommand has its own help, with just the options that it accepts.
//
// READ NEXT  EtcdctlCalls.swift

import Drawing

extension DrawGrammar {
    /// A subcommand or an option in a two-column list.
    private struct HelpRow {
        let term: String
        let description: String
    }

    /// The number of spaces between the longest term and its description.
    private static let columnGap = 2

    /// The top-level help.
    var overview: String {
        var rows = subcommands.map { HelpRow(term: $0.name, description: $0.helpText) }
        rows.append(HelpRow(term: "EPISODE", description: "open a numbered episode of the timeline"))

        let footer = "`\(tool.rawValue) COMMAND --help` lists a command's arguments and options."
        let sections =
            switch tool {
            case .draw: [Self.drawIntroduction, columns(rows), footer]
            case .visualizer: [Self.visualizerIntroduction, columns(rows), Self.traceSources, footer, Self.exitCodes]
            }
        return sections.joined(separator: "\n\n")
    }

    func help(for subcommand: DrawSubcommand) -> String {
        // To keep these two short, a sentence covers `demo`'s drawing options and `mvcc`'s credentials.
        let unlisted: [DrawOption] =
            switch subcommand {
            case .demo: DrawOption.drawing
            case .diagram(.mvcc): DrawOption.credentials
            default: []
            }
        let listedOptions = options(of: subcommand).filter { !unlisted.contains($0) }
        let rows = listedOptions.map { HelpRow(term: usage(of: $0), description: $0.helpText(in: subcommand)) }

        var sections = ["usage: \(usage(of: subcommand))\n    \(subcommand.helpText)", columns(rows)]
        if tool == .visualizer { sections.append(notes(on: subcommand)) }
        if tool == .draw, subcommand == .replay { sections.append("example: replay run.html") }
        return sections.joined(separator: "\n\n")
    }

    /// Describes `draw` as an ordinary prompt command, so that the prompt's Tab completion can handle it. The syntax
    /// depends on the subcommand, which is the first of the `words` entered after `draw`.
    func syntax(after words: [String]) -> CommandSyntax {
        let subcommand = words.first.flatMap { DrawSubcommand(named: $0) } ?? .diagram(.timeline)
        let names = (subcommands.map(\.name) + [DrawSubcommand.mvccAlias]).joined(separator: "|")
        var syntax = CommandSyntax("draw \(names) \(subcommand.argument ?? "")", subcommand.helpText, example: "draw")
        syntax.flags = options(of: subcommand).map { option in
            guard let placeholder = option.syntax.placeholder else { return FlagWord(option.flag) }
            return FlagWord("\(option.flag)=\(placeholder)")
        }
        return syntax
    }

    private func usage(of subcommand: DrawSubcommand) -> String {
        // At a prompt, the user types `replay` without `draw` in front.
        let isStandalone = tool == .draw && subcommand == .replay
        var words = isStandalone ? [subcommand.name] : [tool.rawValue, subcommand.name]
        if let argument = subcommand.argument { words.append(argument) }
        switch (tool, subcommand) {
        case (.draw, _): words.append("[FILE]")
        case (_, .demo): break
        case (_, .storage), (_, .kubernetes): words.append("SOURCE")
        default: words.append("SOURCE...")
        }
        return words.joined(separator: " ") + " [OPTIONS]"
    }

    private func usage(of option: DrawOption) -> String {
        var text = option.flag
        if let shortFlag = option.shortFlag { text = "\(shortFlag), \(text)" }
        if let placeholder = option.syntax.placeholder { text += " \(placeholder)" }
        return text
    }

    private func columns(_ rows: [HelpRow]) -> String {
        let longestTerm = rows.map(\.term.count).max() ?? 0
        let width = longestTerm + Self.columnGap
        return rows.map { "  " + TextPage.fitted($0.term, width) + $0.description }.joined(separator: "\n")
    }

    /// The text that follows a subcommand's options in the help of `visualizer`.
    private func notes(on subcommand: DrawSubcommand) -> String {
        switch subcommand {
        case .diagram(.timeline): Self.traceSources + "\nThe ordinary logs of any etcd work too, but only show roles."
        case .diagram(.mvcc): Self.traceSources + "\n" + Self.mvccNotes
        case .diagram(.replication):
            Self.traceSources + "\nGive the data directories of any etcd's stopped members to compare their logs."
        case .diagram, .replay: Self.traceSources
        case .kubernetes: "The SOURCE is a snapshot, a data directory or the URL of any etcd."
        case .storage:
            "The SOURCE is a snapshot or a stopped member's data directory. With --tag, it's a member's name."
        case .demo: "The diagram's own options work too, such as --episode, --lecture, --details and --code."
        case .explain: Self.explainNotes
        case .export: Self.traceSources + "\n\n" + Self.specificationNotes
        }
    }

    private static let drawIntroduction = """
        usage: draw [COMMAND] [KEY|MEMBER] [FILE] [OPTIONS]
            show the timeline, or the latest episode of one kind; a FILE saves it
        example: draw 3 --lecture
                 draw 10-20
                 draw write color -o write.svg
        """

    private static let visualizerIntroduction = """
        visualizer: draws what happened in a cluster

        usage: visualizer COMMAND SOURCE... [-o FILE] [OPTIONS]
               visualizer demo SCENARIO [-o FILE] [OPTIONS]
               visualizer --version
        """

    private static let traceSources =
        "A SOURCE is a member's `--trace-dir`, a file in it, or a playground's directory."

    private static let mvccNotes =
        "It can also be any etcd's snapshot or stopped data directory. A KEY that ends in * is a prefix."

    private static let exitCodes = "Exit codes: 0 success, 1 no output (the reason is printed), 2 usage error."

    private static let explainNotes = """
        A SOURCE is a log from etcd 3.3 to 3.7, saved metrics, terminal output, a trace, a data directory
        or a snapshot. `-` reads pasted text; one line is enough.

        Exit codes: 0 healthy, 4 cause found, 5 inconclusive.
        """

    private static let specificationNotes = """
        The tla format is for the public TLA+ specification of etcd's Raft, which checks whether the history
        is allowed. If the specification can't express the history, the exit code is 3. The reply to a leader
        of an earlier term becomes a rejection, and a snapshot becomes an append of its entries. Events that
        a killed member or Go etcd didn't record are added if the other members' messages explain them.
        To check FILE.ndjson, get https://github.com/etcd-io/raft and run this in its tla directory. It needs
        Java and about a minute per 1000 lines:
          ./validate.sh -s ./Traceetcdraft.tla -c ./Traceetcdraft.cfg FILE.ndjson
        """
}
