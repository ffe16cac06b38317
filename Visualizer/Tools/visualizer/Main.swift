// Main.swift: from the command line to the output.
//
//     trace files -----.                                   .--DiagramKind--> text (txt)
//                      +--HistoryLoader--> CausalHistory --+            '--> canvas --> dot --Graphviz--> svg, png, pdf
//     demo --Scenario--'                                   |--Replay--> html
//                                                          '--> trace lines (ndjson), TLAExport (tla), Exports
//
// EXIT CODES   0  success
//              1  no output, for example because there was nothing to draw
//              2  the command line is wrong
//              3  the TLA+ specification cannot express this history
//              4  `explain` has found a cause
//              5  `explain` cannot tell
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

    /// Ends the program with a message and an exit code.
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

    /// Turns a `DiagramError` into a failure of the program.
    static func mappingDiagramErrors<Value>(_ body: () throws -> Value) throws(Failure) -> Value {
        do {
            return try body()
        } catch {
            throw Failure(reason: "\(error)")
        }
    }
}
