// RequestHistory.swift: records the user's recent requests, so that `draw` can show them as they were typed.
//
// Each shell command is a separate process, so the history is kept in the cluster's `requests` file. There's one line
// per request, with tab-separated fields that `PromptRequest` parses:
//
//     start time    end time    outcome    put    color    blue
//
// The times are wall-clock nanoseconds. The outcome is "ok", an error message, or empty if the error is unknown.
//
// READ NEXT  KubernetesDiagrams.swift

import Disk
import Drawing
import Files
import History
import Synchronization

extension LocalCluster {
    // The whole file is rewritten for every request, so these limits keep it small.
    private static let maxRequests = 100
    private static let maxWordsPerRequest = 20
    private static let maxFieldLength = 500

    /// Serializes this process's access to the file. The live page runs commands concurrently, and keeps reading it.
    private static let requestsLock = Mutex(())
    private var requestsFile: String { joinPath(directory, "requests") }

    /// The recorded requests, in the order they finished.
    var typedRequests: [PromptRequest] {
        let lines = Self.requestsLock.withLock { _ in FileSystem().lines(of: requestsFile) ?? [] }
        return lines.compactMap { PromptRequest(line: $0) }
    }

    /// Records a request that has just finished, dropping the oldest one if the history is full.
    fileprivate func appendRequest(_ words: [String], startTime: Int64, outcome: String) {
        let endTime = SystemClock.wallNanoseconds
        let fields = ["\(startTime)", "\(endTime)", outcome] + words.prefix(Self.maxWordsPerRequest)
        let line = fields.map { Typography.printable($0.prefix(Self.maxFieldLength)) }.joined(separator: "\t")

        Self.requestsLock.withLock { _ in
            let oldLines = FileSystem().lines(of: requestsFile) ?? []
            // Ignore errors, because a full disk mustn't make an acknowledged write look as if it had failed.
            try? FileSystem().write(oldLines.suffix(Self.maxRequests - 1) + [line], to: requestsFile)
        }
    }
}

extension Session {
    /// Calls `run` to execute the command in `line`, and records it if it reads or changes keys or leases.
    func recordRequest(_ line: [String], _ run: () throws(PlaygroundError) -> Void) throws(PlaygroundError) {
        // Parse the line to find out whether it's such a request. The end time and reply are only placeholders.
        let startTime = SystemClock.wallNanoseconds
        guard let request = PromptRequest(line, from: startTime, to: startTime, reply: .missing) else {
            return try run()
        }
        var words = request.arguments
        if let endpoints = request.endpoints { words.insert("--endpoints=\(endpoints)", at: 0) }

        do {
            try run()
            cluster.appendRequest(words, startTime: startTime, outcome: "ok")
        } catch {
            // etcdctl prints its own errors. All we get is its exit code, which explains nothing.
            let message = line[0] == "etcdctl" ? "" : String(error.description.prefix { $0 != "\n" })
            cluster.appendRequest(words, startTime: startTime, outcome: message)
            throw error
        }
    }
}
