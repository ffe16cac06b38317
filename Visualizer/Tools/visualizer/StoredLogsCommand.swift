// StoredLogsCommand.swift: `visualizer replication` with data directories, which draws their Raft logs side by side.
//
// This works for any etcd, since it needs no traces. But files have no episodes, messages or times, so we reject the
// options that select those. Ignoring one would draw something that the user didn't ask for.
//
// READ NEXT  ProgressMeter.swift

import Commands
import Drawing
import Evidence
import History

extension Visualizer {
    private static let storedLogOptions: [DrawOption] = [
        .from, .output, .format, .width, .color, .title, .figure, .details,
    ]

    /// Draws the logs in the command's sources, which must all be data directories.
    static func drawStoredLogs(_ command: DrawCommand) throws(Failure) {
        try checkStoredLogArguments(of: command)
        let logs: StoredLogs
        do {
            let meter = ProgressMeter()
            defer { meter.finish() }
            logs = try StoredLogs(reading: command.sources, progress: meter.update)
        } catch {
            throw Failure(reason: error.reason)
        }
        let figure = StoredLogFigure(logs, isDetailed: command.level == .details, width: textWidth(command))
        try write(figure.diagram(title: command.title, isFigureOnly: command.has(.figure)), command)
    }

    private static func checkStoredLogArguments(of command: DrawCommand) throws(Failure) {
        if let subject = command.subject {
            throw Failure(
                reason: "`\(subject)` is not a data directory. To choose members, pass only their directories",
                code: .usage)
        }
        if let option = DrawOption.allCases.first(where: { command.has($0) && !storedLogOptions.contains($0) }) {
            throw Failure(
                reason: "\(option.flag) needs traces. Data directories only show the logs as they were last saved",
                code: .usage)
        }
    }
}
