// TraceLoading.swift: loads the traces that a subcommand works on.
//
// Each member records its events in its own trace. `HistoryLoader` merges them into one `CausalHistory`, and this file
// supplies its input: trace files or directories named on the command line, a playground cluster's directory, or the
// in-memory trace of a simulated run.
//
// READ NEXT  TraceSubcommands.swift

import Bytes
import Commands
import Disk
import Files
import History
import Simulator

extension Visualizer {
    private static let maxRequestsFileBytes = 4 << 20

    /// Loads and merges every event of the cluster that a command asks for, and fails if there are none.
    static func loadHistory(_ command: DrawCommand) throws(Failure) -> CausalHistory {
        try load(command, outlinesLongTraces: false).history
    }

    /// With `outlinesLongTraces`, long traces are only read in part, and the result has a reader for fetching more. The
    /// playground does the same (RunReader.swift), so both tools give an episode, such as an election, the same number.
    static func load(_ command: DrawCommand, outlinesLongTraces: Bool) throws(Failure)
        -> (history: CausalHistory, reader: RunReader<FileSystem>?)
    {
        let disk = FileSystem()
        let sources = command.sources
        let playground = sources.first { isPlaygroundDirectory($0, on: disk) }

        var history: CausalHistory
        var reader: RunReader<FileSystem>?
        do throws(DiskError) {
            var files: [String] = []
            for source in sources {
                let tracePath = source == playground ? joinPath(source, "trace") : source
                files += try HistoryLoader.files(at: tracePath, on: disk)
            }
            if outlinesLongTraces { reader = try RunReader.outlining(files, on: disk) }
            reader?.cluster = command.cluster
            if let reader {
                history = try reader.overview()
            } else {
                history = try HistoryLoader.fullHistory(of: command.cluster, in: files, on: disk)
            }
        } catch {
            throw Failure(reason: "\(error)")
        }
        guard history.count > 0 else {
            let path = playground.map { joinPath($0, "trace") } ?? sources.first ?? ""
            throw wrongSourceFailure(path, command, problem: history.problems.list.first)
        }
        do { try command.checkCluster(of: history) } catch { throw Failure(reason: error.description) }

        if let playground, let requests = promptRequests(inPlayground: playground, on: disk) {
            history.promptRequests = requests
        }
        return (history, reader)
    }

    /// Loads a simulated run's trace. We encode it as lines and parse them again, so that it takes the same path as the
    /// traces of real members.
    static func history(of trace: ClusterTrace, named name: String) -> CausalHistory {
        var loader = HistoryLoader()
        loader.isComplete = true
        let lines = trace.lines()
        loader.load(lines.view, named: name)
        return loader.finish()
    }

    private static func isPlaygroundDirectory(_ path: String, on disk: FileSystem) -> Bool {
        ["trace", "flags"].allSatisfy { name in (try? disk.status(of: joinPath(path, name))) != nil }
    }

    /// Returns the requests that the user entered at the playground's prompt, or nil if their file can't be read.
    private static func promptRequests(inPlayground directory: String, on disk: FileSystem) -> [PromptRequest]? {
        let path = joinPath(directory, "requests")
        guard let contents = try? disk.contents(of: path, limit: maxRequestsFileBytes) else { return nil }
        return contents.lossyText.split(separator: "\n").compactMap { PromptRequest(line: String($0)) }
    }
}
