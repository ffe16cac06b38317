// Main.swift: the visualizer's entry point, error handling and exit codes.
//
// Most subcommands build a `CausalHistory`, which merges all members' trace events so that causes come before their
// effects, and then convert it to the requested format:
//
//     trace files -----.                                   .--DiagramKind--> text (txt)
//                      +--HistoryLoader--> CausalHistory --+            '--> canvas --> dot --Graphviz--> svg, png, pdf
//     demo --Scenario--'                                   |--Replay--> html
//                                                          '--> trace lines (ndjson), TLAExport (tla)
//
// The subcommands are extensions of `Visualizer` in the neighboring files. They report errors by throwing a `Failure`,
// which `main` prints before exiting.
//
// READ NEXT  Dispatch.swift

import Files

@main
enum Visualizer {
    /// The nonzero exit codes.
    enum ExitCode: Int32 {
        /// The output couldn't be produced, for example because there was nothing to draw.
        case noOutput = 1
        /// The command line is invalid.
        case usage = 2
        /// The TLA+ specification can't express this history.
        case unsupportedHistory = 3
        /// `explain` found the cause of a problem.
        case causeFound = 4
        /// `explain` can't tell from the evidence.
        case inconclusive = 5
    }

    /// An error that ends the program with a message and an exit code.
    struct Failure: Error {
        var reason: String
        var code = ExitCode.noOutput
    }

    static func main() {
        StandardStream.ignoreClosedPipes()
        do throws(Failure) {
            try run(Array(ThisProcess.commandLine.dropFirst()))
        } catch {
            StandardStream.error.write("visualizer: \(error.reason)\n")
            exit(error.code)
        }
    }

    static func exit(_ code: ExitCode) -> Never { ThisProcess.exit(code.rawValue) }

    /// Runs `body`, and rethrows its error, normally a `DiagramError`, as a `Failure`.
    static func mappingDiagramErrors<Value>(_ body: () throws -> Value) throws(Failure) -> Value {
        do {
            return try body()
        } catch {
            throw Failure(reason: "\(error)")
        }
    }
}
