// Prompts.swift: the command prompt code shared by `playground` and the browser sandbox. START HERE.
//
// `playground` controls real processes and the sandbox controls a simulated cluster, but what you learn at one prompt
// should carry over to the other. This module gives them the same grammar and help, and has them send the same
// requests, draw the same diagrams and word their results the same way.
//
// The `draw` command has subcommands and options of its own, which `visualizer` shares (DrawTable.swift).
//
// READ NEXT  InputLine.swift

/// The directory that holds every playground, each in a subdirectory named after its `--tag`.
package func playgroundRoot(environment: [(name: String, value: String)]) -> String {
    func variable(_ name: String) -> String? { environment.first { $0.name == name }?.value }
    if let directory = variable("PLAYGROUND_DIR") { return directory }

    let home = variable("HOME") ?? "/tmp"
    let separator = home.hasSuffix("/") ? "" : "/"
    return home + separator + ".etcd-playground"
}
