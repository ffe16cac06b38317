// Commands.swift: the commands that you type at a prompt or give to `visualizer`. START HERE.
//
// `playground` controls real processes and the browser's sandbox controls a simulated cluster, but what you learn at
// one prompt should carry over to the other. So they share this module, which has two directories:
//
//     Prompt   the grammar and help of both prompts, the requests that they send, and how they word the results
//     Draw     the subcommands and options of `draw`, which are also the command line of `visualizer`
//
// READ NEXT  InputLine.swift for the prompts, or DrawGrammar.swift for how a drawing command is parsed

/// The directory that holds every playground, each in a subdirectory named after its `--tag`.
package func playgroundRoot(environment: [(name: String, value: String)]) -> String {
    func variable(_ name: String) -> String? { environment.first { $0.name == name }?.value }
    if let directory = variable("PLAYGROUND_DIR") { return directory }

    let home = variable("HOME") ?? "/tmp"
    let separator = home.hasSuffix("/") ? "" : "/"
    return home + separator + ".etcd-playground"
}
