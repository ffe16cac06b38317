// ExplainCommand.swift: the subcommands that work from ordinary server logs instead of traces.
//
// `explain` diagnoses an incident in any etcd cluster. It gathers evidence from files or live endpoints, and writes the
// diagnosis as a report or a diagram. `timeline` falls back on the same evidence when it finds no traces.
//
//     sources, --endpoints --> Evidence --> Diagnosis --+--> text, or html with the diagram
//                                                       '--> canvas --Graphviz--> svg, png, pdf
//
// The exit code of `explain` reflects its outcome, so that a script can't mistake "cannot tell" for "healthy".

import Bytes
import Commands
import Diagnosis
import Drawing
import Evidence
import Files
import History

extension Visualizer {
    /// Limits on a text report's width, in columns. `--width` can override the maximum.
    private static let minReportWidth = 40
    private static let maxReportWidth = 120

    private static func gatherEvidence(_ command: DrawCommand) throws(Failure) -> Evidence {
        do {
            return try Evidence(paths: command.sources, endpoints: command.endpoints)
        } catch {
            throw Failure(reason: error.description)
        }
    }

    /// Draws a timeline from server logs. If the sources aren't logs either, throws `traceFailure`, the error from
    /// trying to read them as traces.
    static func drawServerLogs(_ command: DrawCommand, else traceFailure: Failure) throws(Failure) {
        guard let evidence = try? gatherEvidence(command), evidence.hasTimeline else { throw traceFailure }

        // Logs have no keys, so the subject can only be a member.
        var filter = command.filter
        if let member = command.subject { filter.members = [member] }

        var timeline = try mappingDiagramErrors { try evidence.timeline(filter) }
        timeline.title = command.title ?? timeline.title
        try write(timeline.diagram(width: textWidth(command), isFigureOnly: command.has(.figure)), command)
    }

    /// Runs `explain`. Exits the process with a nonzero code if a diagnosis doesn't find the cluster healthy.
    static func explain(_ command: DrawCommand) throws(Failure) {
        let diagnosis = Diagnosis(try gatherEvidence(command))
        let format = command.format ?? .txt

        // With `--key`, the user is asking about the data, so there's no health verdict to exit with.
        if let key = command[.key] {
            guard format == .txt else { throw Failure(reason: "a key history is only available as text", code: .usage) }
            return try write(text: diagnosis.keyReport(ofKey: key).text(width: reportWidth(command)), command)
        }

        switch format {
        case .txt: try write(text: diagnosis.incidentReport.text(width: reportWidth(command)), command)
        case .html:
            let svg = try encoded(mappingDiagramErrors(diagnosis.diagram), as: .svg)
            try write(text: diagnosis.incidentReport.html(title: diagnosis.title, svg: svg.view.lossyText), command)
        default: try write(mappingDiagramErrors(diagnosis.diagram), as: format, command)
        }

        switch diagnosis.outcome {
        case .healthy: break
        case .cause: exit(.causeFound)
        case .cannotTell: exit(.inconclusive)
        }
    }

    private static func reportWidth(_ command: DrawCommand) -> Int {
        let terminalWidth = StandardStream.output.columns ?? defaultTextWidth
        let width = command.width ?? min(terminalWidth, maxReportWidth)
        return max(width, minReportWidth)
    }
}
