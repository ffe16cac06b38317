// RequestHistory.swift: records the user's last reads and writes with their replies, for `draw`.
//
// They are in the file `requests` of the cluster, because each command from a shell is a process of its own. A line has the
// two times, the reply and the words, with tabs between them.
//
// READ NEXT  KubernetesDiagrams.swift

import Diagrams
import Disk
import Files
import Synchronization
import TraceModel

extension LocalCluster {
    /// The live page runs several commands at once, and reads the file all the time.
    fileprivate static let requestsLock = Mutex(())
    fileprivate var requestsFile: String { joinPath(directory, "requests") }

    var typedRequests: [PromptRequest] {
        Self.requestsLock.withLock { _ in FileSystem().lines(of: requestsFile) ?? [] }.compactMap {
            PromptRequest(line: $0)
        }
    }
}

extension Session {
    /// Runs a command, and records it if it reads or changes keys or leases.
    func recordRequest(_ line: [String], _ run: () throws(PlaygroundError) -> Void) throws(PlaygroundError) {
        let start = SystemClock.wallNanoseconds
        guard let typed = PromptRequest(line, from: start, to: start, reply: .missing) else { return try run() }
        let words = (typed.endpoints.map { ["--endpoints=\($0)"] } ?? []) + typed.arguments
        var reply = "ok"
        defer {
            let fields = ["\(start)", "\(SystemClock.wallNanoseconds)", reply] + words.prefix(20)
            let new = fields.map { Typography.printable($0.prefix(500)) }.joined(separator: "\t")
            LocalCluster.requestsLock.withLock { _ in
                let old = FileSystem().lines(of: cluster.requestsFile) ?? []
                // A full disk must not turn a confirmed write into an error.
                try? FileSystem().write(old.suffix(99) + [new], to: cluster.requestsFile)
            }
        }
        do { try run() } catch {
            // etcdctl has printed its error itself, and its exit code explains nothing.
            reply = line[0] == "etcdctl" ? "" : String(error.description.prefix { $0 != "\n" })
            throw error
        }
    }
}
