// Completion.swift: tab completion for bash, zsh and fish.
//
// The shell script asks the tool itself for the completions, so it doesn't need to change when we add a command:
//
//     $ etcdctl lease gr<Tab>     shell: etcdctl __complete lease gr     tool: grant
//
// READ NEXT  OutputFormat.swift

internal import Files

extension Command {
    /// The command that prints the script for a shell.
    package static func completion(of tool: String) -> Command {
        Command(
            "completion", taking: "bash|zsh|fish", "Prints a script that completes commands and flags in a shell",
            formats: [.simple], example: "source <(\(tool) completion bash)",
            details: "Add this line to your shell's startup file, such as ~/.bashrc."
        ) { (invocation) throws(CommandFailure) in
            guard invocation.arguments.count == 1, let script = scripts[invocation.arguments[0]] else {
                throw CommandFailure("completion command needs the name of a shell: bash, zsh or fish", .arguments)
            }
            StandardStream.output.write(script.split(separator: "TOOL").joined(separator: tool))
        }
    }

    /// The script for each shell, with TOOL standing for the tool's name. A script can be sourced or installed in the
    /// shell's completions directory. In the second case, zsh runs the whole file as the function `_TOOL` on the first
    /// Tab, so the script must also perform that first completion.
    private static let scripts = [
        "bash": """
        _TOOL() { COMPREPLY=($(TOOL __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)); }
        complete -o default -F _TOOL TOOL

        """,
        "zsh": """
        #compdef TOOL
        _TOOL() { compadd -- $(TOOL __complete "${(@)words[2,CURRENT]}" 2>/dev/null); }
        if [[ $funcstack[1] == _TOOL ]]; then _TOOL; else compdef _TOOL TOOL; fi

        """,
        "fish": """
        complete -c TOOL -f -a '(TOOL __complete (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'

        """,
    ]
}

extension Tool {
    /// Returns the possible completions of the last word.
    package func completions(of words: [String]) -> [String] {
        guard let last = words.last, let invocation = try? invocation(Array(words.dropLast())) else { return [] }
        let choices =
            last.hasPrefix("-")
            ? (invocation.path.flatMap(\.flags) + flags).map { "--" + $0.name }
            : (invocation.command?.subcommands ?? commands).map(\.name)
        return choices.filter { $0.hasPrefix(last) }
    }
}
