// DrawArguments.swift: decides what each argument of a drawing command means.
//
// Arguments can come in any order, so we recognize them by their form. The first match wins:
//
//     out.svg     the output file, like `-o out.svg`
//     traces/     a source, if that path exists (only in `visualizer`, and only without `--from` or `--tag`)
//     3           an episode (a numbered election, write, read or log repair), like `--episode 3`
//     10-20       part of the timeline, like `--time 10-20`
//     n1, color   the subject: a member or a key to draw
//
// If this guesses wrong, say because a directory is named after a member, the user can give explicit options instead.
//
// READ NEXT  DrawCommand.swift

import Drawing
import History

extension DrawGrammar {
    /// Adds the positional arguments to a command whose options have already been set.
    func parseArguments(_ arguments: [String], into command: inout DrawCommand) throws(PromptError) {
        let needsSources = tool == .visualizer && command.subcommand != .demo && !command.hasInput
        for word in arguments {
            if isOutputFile(word, of: command.subcommand) {
                // Don't overwrite a file that may have come from a wildcard, as in `visualizer timeline incident/*`.
                if needsSources, isPath(word) { throw PromptError("`\(word)` exists; to replace it, use `-o \(word)`") }
                try command.set(.output, to: word)
            } else if needsSources, isPath(word) {
                command.sources.append(word)
            } else if needsSources, command.subcommand == .diagram(.mvcc), isURL(word),
                !arguments.contains(where: isPath)
            {
                // A key can be a URL too, but then there has to be a file to read it from.
                try command.set(.endpoints, to: word)
            } else {
                try parseArgument(word, into: &command)
            }
        }

        if needsSources, !command.hasInput, !command.has(.list) {
            // No source was found, so the subject may be a mistyped path. Trying to read it gives the better error.
            guard let path = command.subject.take() else {
                throw PromptError(
                    "`\(command.subcommand.name)` needs a SOURCE to read; \(helpHint(for: command.subcommand))")
            }
            command.sources = [path]
        }

        if tool == .draw, command.subcommand == .replay, command.output == nil {
            try command.set(.output, to: "replay.html")
        }
    }

    /// Whether the word's extension marks it as the file to write.
    private func isOutputFile(_ word: String, of subcommand: DrawSubcommand) -> Bool {
        guard subcommand != .explain, let format = OutputFormat(ofFile: word) else { return false }
        if tool == .draw { return true }

        // A text file or a trace could just as well be input for `visualizer`, so writing one takes an explicit `-o`.
        return format.isDiagram && format != .txt
    }

    /// Interprets a word that wasn't recognized as the output file or as an existing source.
    private func parseArgument(_ word: String, into command: inout DrawCommand) throws(PromptError) {
        switch command.subcommand {
        case .diagram(let kind): try parseDiagramArgument(word, of: kind, into: &command)
        case .kubernetes where tool == .visualizer && isURL(word), .explain where isURL(word):
            try command.set(.endpoints, to: word)
        case .demo where Int(word) != nil: try command.set(.episode, to: word)
        case .kubernetes, .demo: try setSubject(word, of: &command)
        case .storage where command.has(.tag): try setSubject(word, of: &command)
        case .replay where tool == .draw: throw PromptError("the file name must end in .html")
        case .replay, .storage, .explain, .export: command.sources.append(word)
        }
    }

    /// Interprets an argument of a diagram subcommand as an episode, a time range, a source or the subject.
    private func parseDiagramArgument(
        _ word: String, of kind: DiagramKind, into command: inout DrawCommand
    ) throws(PromptError) {
        // A key can look like a time range or a file name, so it takes priority while the diagram still expects one.
        let takesKey = [.write, .read, .mvcc].contains(kind)
        let mayBeKey = takesKey && command.subject == nil && command.episode == nil

        // The MVCC diagram has no episodes, so even a number is a key there.
        if Int(word) != nil, kind != .mvcc {
            try command.set(.episode, to: word)
        } else if Filter.timeRange(word) != nil, !mayBeKey {
            try command.set(.time, to: word)
        } else if tool == .draw, !mayBeKey, word.contains("." as Character) {
            throw PromptError("can't save as `\(word)`; give one file that ends in \(OutputFormat.diagramExtensions)")
        } else if tool == .visualizer, OutputFormat(ofFile: word) == .txt, !isPath(word) {
            throw PromptError("there is no file `\(word)` to read; to write it, use `-o \(word)`")
        } else if tool == .visualizer, kind == .timeline, looksLikeSource(word) {
            command.sources.append(word)
        } else {
            try setSubject(word, of: &command)
        }
    }

    private func setSubject(_ word: String, of command: inout DrawCommand) throws(PromptError) {
        guard command.subject == nil else {
            let mayBeSource = tool == .visualizer && command.subcommand != .demo
            let reason = mayBeSource && !isPath(word) ? " (no such file or directory)" : ""
            throw PromptError("unexpected argument `\(word)`\(reason); \(helpHint(for: command.subcommand))")
        }
        command.subject = word
    }

    /// Whether a timeline's argument was probably meant as a file. A timeline can be drawn for any key prefix, so
    /// without this check it would silently accept a mistyped or misplaced source as one.
    private func looksLikeSource(_ word: String) -> Bool {
        if word.contains("." as Character) { return true }

        // Keys often contain slashes too, so the path has to exist, and a leading slash alone doesn't count.
        return word.dropFirst().contains("/" as Character) && isPath(word)
    }

    private func isURL(_ word: String) -> Bool { word.drop { $0 != ":" }.starts(with: "://") }
}
