// Pictures.swift: draws what has just happened, from the traces of the members.
//
// Prompts.swift chooses what a picture shows. Only the part of the traces that it needs is read (RecentTraces.swift).
//
// READ NEXT  TypedRequests.swift

import Bytes
import Diagrams
import Disk
import Files
import Graphviz
import Prompts
import Trace
import TraceModel

extension Session {
    /// `draw election`, `draw election FILE.svg`, `draw write KEY`, and each of them with `--lecture` or `--details`.
    func draw(_ arguments: [String]) throws(Problem) {
        var words = arguments
        if words[0] == "kubernetes" { return try drawKubernetes(words.dropFirst()) }
        let kind = PictureKind(rawValue: words[0]) ?? .mvcc
        let level = PictureLevel(takenFrom: &words)
        var rest = words.dropFirst()
        let file = rest.last.flatMap { Self.format(of: $0) == nil ? nil : rest.popLast() }
        let key = rest.first
        if key != nil, ![.write, .read, .mvcc].contains(kind) {
            throw Problem("the name of the file must end in .svg, .png or .pdf")
        }
        if words[0] == "key", key == nil { throw Problem("name a key, such as `draw key color`") }
        var history = try readTraces(for: kind, about: key)
        // If no log was repaired, the picture follows the last write, which may be in another part of long traces.
        if kind == .replication, history.isExcerpt, LogStates(history).repairs.isEmpty {
            history = try readTraces(for: .write, about: nil)
        }
        history.typedRequests = cluster.typedRequests
        let request = PictureRequest(latest: kind, in: history, key: key, level: level)
        let width = StandardStream.output.columns ?? 80
        let picture: Picture
        do { picture = try kind.draw(request, width: width) } catch {
            let isCut = request.history.isExcerpt && key != nil
            throw Problem(error.reason + (isCut ? ". Under `load`, only recent requests can be drawn" : ""))
        }
        if let file { return try save(picture.canvas, file) }
        StandardStream.output.write(Self.isColored ? picture.text.colored : picture.text.plain)
    }

    private func part(for kind: PictureKind, about key: String?) -> RecentPart {
        switch kind {
        case .election, .timeline: return .election
        case .replication: return .repair
        case .mvcc: return .write(of: nil)
        case .read, .write:
            let isRead = kind == .read
            if key == nil, let typed = cluster.typedRequests.last(where: { ($0.method == .range) == isRead }),
                typed.reply.isFailure || [.lease, .compact].contains(typed.method)
            {
                return .request(typed)
            }
            return isRead ? .read(of: key) : .write(of: key)
        }
    }

    /// The members write their events a few milliseconds later, so the last command may be missing in their traces at
    /// first, and a message may be in the receiver's trace before it is in the sender's.
    private func readTraces(for kind: PictureKind, about key: String?) throws(Problem) -> CausalHistory {
        let part = part(for: kind, about: key)
        let end = SystemClock.monotonicNanoseconds + 400_000_000
        while true {
            _ = wait(upTo: 60_000_000) { false }
            var loader = HistoryLoader()
            loader.running = cluster.running
            do {
                if kind == .mvcc {
                    try loader.loadKeys(of: cluster.traceDirectory, except: LoadReport.prefix, on: FileSystem())
                }
                try loader.load(
                    part, of: cluster.traceDirectory, except: LoadReport.prefix, on: FileSystem(), bytes: Self.readBytes
                )
            } catch { throw Problem("cannot read the traces: \(error)") }
            let history = loader.finish()
            let isComplete = history.cutOff.isEmpty && history.problems.count == 0
            // While clients write all the time, some events are always missing.
            if isComplete || history.isExcerpt || SystemClock.monotonicNanoseconds > end { return history }
        }
    }

    /// How much of the traces is read, so that a picture takes less than a second.
    private static let readBytes = 6_000_000

    static func format(of path: String) -> PictureFormat? {
        path.contains(".") ? path.split(separator: ".").last.flatMap { PictureFormat(rawValue: String($0)) } : nil
    }

    func save(_ canvas: Canvas, _ path: String) throws(Problem) {
        guard let format = Self.format(of: path) else {
            throw Problem("the name of the file must end in .svg, .png or .pdf")
        }
        let output = try Self.rendered(canvas, as: format)
        try FileSystem().publish(output.view, as: path)
        say("The picture is \(path).")
    }

    static func rendered(_ canvas: Canvas, as format: PictureFormat) throws(Problem) -> ByteBuffer {
        var output = ByteBuffer()
        do { try Graphviz.render(canvas.dot, as: format, into: &output) } catch { throw Problem("\(error)") }
        if format == .svg {
            let page = canvas.svg(finishing: output.view.lossyText)
            output.removeAll()
            output.append(page)
        }
        return output
    }
}
