// ExplainCommand.swift: the commands that read server logs: `explain`, and `timeline` for a cluster without traces.
//
//     sources, --endpoints --> Evidence --> Diagnosis --+--> text, or html with the diagram
//                                                       '--> canvas --Graphviz--> svg, png, pdf
//
// The exit code is the outcome, so that a script cannot mistake "cannot tell" for "healthy".

import Bytes
import Diagnosis
import Diagrams
import Evidence
import Files
import Prompts
import TraceModel

extension Visualizer {
    private static func evidence(_ command: DrawCommand) throws(Failure) -> Evidence {
        do { return try Evidence(paths: command.sources, endpoints: command.endpoints) } catch {
            throw Failure(reason: error.description)
        }
    }

    /// `timeline`, when the sources are server logs. If they aren't logs either, fails with `failure`.
    static func drawServerLogs(_ command: DrawCommand, else failure: Failure) throws(Failure) {
        guard let evidence = try? evidence(command), evidence.hasTimeline else { throw failure }
        // Logs have no keys, so the subject can only be a member.
        var filter = command.filter
        if let member = command.subject { filter.members = [member] }
        var timeline = try mappingDiagramErrors { try evidence.timeline(filter) }
        timeline.title = command.title ?? timeline.title
        try write(timeline.diagram(width: textWidth(command), isFigureOnly: command.has(.figure)), command)
    }

    static func explain(_ command: DrawCommand) throws(Failure) {
        let diagnosis = Diagnosis(try evidence(command))
        let special = command[.key].map(diagnosis.keyReport(ofKey:)) ?? diagnosis.snapshotDiff
        var output = ByteBuffer()
        switch command.format ?? .txt {
        case .txt:
            let width = command.width ?? min(StandardStream.output.columns ?? 100, 120)
            output.append((special ?? diagnosis.incidentReport).text(width: max(width, 40)))
        case _ where special != nil:
            throw Failure(reason: "a key history or snapshot diff is only available as text", code: 2)
        case .html:
            let diagram = try encoded(mappingDiagramErrors(diagnosis.diagram), as: .svg)
            output.append(diagnosis.incidentReport.html(title: diagnosis.title, svg: diagram.view.lossyText))
        case let format: output = try encoded(mappingDiagramErrors(diagnosis.diagram), as: format)
        }
        try write(output.view, command)
        guard special == nil else { return }
        switch diagnosis.outcome {
        case .healthy: break
        case .cause: ThisProcess.exit(4)
        case .cannotTell: ThisProcess.exit(5)
        }
    }
}
