// Graphviz.swift: renders a graph written in the DOT language as SVG, PNG or PDF.
//
// Rather than start a process for every diagram, we call libgvc, the C library behind Graphviz's command-line tools:
//
//     text --agmemread--> graph --gvLayout--> graph with positions --gvRenderData--> bytes of SVG, PNG, PDF
//
// We treat warnings as errors. If a label contains invalid markup, Graphviz draws the node's name instead, prints a
// warning to standard error and reports success. The diagram would look plausible but be wrong, so any message from
// Graphviz makes this module throw.
//
// Only one graph is rendered at a time, because libgvc keeps global state and isn't thread-safe. We create a single
// context on first use, and hold its lock while rendering. The only other lock protects `problems`. It's held just long
// enough to read or append a message, and no other lock is acquired meanwhile, so the two can't deadlock.
//
// libgvc finds its output formats through a plugin list, which Debian creates when it installs the libgvc6 package. If
// the list is missing, rendering always fails with an error that says so.
//
// RULES    Graphviz-G1  Every graph is closed and every layout is freed, even after an error.
//          Graphviz-G2  Bytes returned by Graphviz are copied and freed before the lock is released.
// COST     About 20 ms for a diagram with 200 messages, and half a second for one with 5,000.

package import Bytes
internal import CGraphviz
internal import Synchronization

package enum DiagramFormat: String, Hashable, Sendable, CaseIterable {
    case svg
    /// 144 dots per inch.
    case png
    case pdf
}

/// A message from Graphviz, either an error or a warning.
package struct GraphvizError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What Graphviz was doing.
    package let step: String
    /// Graphviz's own message.
    package let message: String

    package var description: String {
        "Graphviz failed while \(step): \(message.isEmpty ? "it gave no reason" : message). Nothing was drawn, because a "
            + "diagram with warnings may look right but be wrong."
    }
}

/// Messages since the last `check`. Graphviz passes one message in several pieces.
private let problems = Mutex<String>("")

/// The address of the only libgvc context, or 0 before its first use. Used only in `Graphviz.render`, under this lock.
private let context = Mutex<UInt>(0)

package enum Graphviz {
    /// Renders a graph in the DOT language and appends the diagram to `output`. The graph's attribute `layout` chooses
    /// the layout engine; the default is `neato`. Graphviz always loads the default, and this one shares a plugin
    /// with `nop`, the engine that our diagrams use.
    package static func render(
        _ graph: String, as format: DiagramFormat, into output: inout ByteBuffer
    ) throws(GraphvizError) {
        // `failure` carries the error out of the closure. It is thrown after the lock has been released.
        var diagram = ByteBuffer()
        var failure: GraphvizError?
        context.withLock { address in
            do throws(GraphvizError) {
                if address == 0 { address = try begin() }
                try draw(graph, format, in: address, &diagram)
            } catch { failure = error }
        }
        if let failure { throw failure }
        output.append(diagram.view)
    }

    private static func begin() throws(GraphvizError) -> UInt {
        // SAFETY: the callback captures nothing and only reads the C string during the call.
        agseterr(AGWARN)
        _ = unsafe agseterrf { piece in
            guard let piece = unsafe piece else { return 0 }
            let words = unsafe String(cString: piece)
            problems.withLock { $0 += words }
            return 0
        }
        guard let made = unsafe gvContext() else { throw GraphvizError(step: "starting", message: "no context") }
        try check("starting")
        return UInt(bitPattern: made)
    }

    /// Throws if Graphviz has reported anything since the last call, or if `failed` is true.
    private static func check(_ step: String, failed: Bool = false) throws(GraphvizError) {
        let messages = problems.withLock { text in
            let messages = text
            text = ""
            return messages
        }
        guard failed || !messages.isEmpty else { return }
        // Graphviz's messages contain line breaks. Join them into one line.
        let words = messages.split(whereSeparator: \.isNewline).joined(separator: " | ")
        throw GraphvizError(step: step, message: words)
    }

    private static func draw(
        _ text: String, _ format: DiagramFormat, in address: UInt, _ output: inout ByteBuffer
    ) throws(GraphvizError) {
        // Drop messages that an earlier rendering left.
        try? check("starting")
        // SAFETY: `address` is the context that `begin` created. It is never freed, and the lock prevents concurrent
        // use.
        guard let context = unsafe OpaquePointer(bitPattern: address) else {
            throw GraphvizError(step: "starting", message: "no context")
        }
        // SAFETY: agmemread copies the text. It returns nil for a syntax error, and reports it through the callback.
        guard let graph = unsafe agmemread(text) else {
            try check("reading the graph", failed: true)
            return
        }
        defer { _ = unsafe agclose(graph) }
        try check("reading the graph")
        // Sharp on high-resolution screens. This affects only PNG.
        if format == .png { unsafe graphviz_set(graph, "dpi", "144") }
        // SAFETY: graph and context are valid until the end of this function; the layout is freed before the graph.
        let laid = unsafe graphviz_layout(context, graph, "neato")
        defer { if laid == 0 { _ = unsafe gvFreeLayout(context, graph) } }
        try check("laying out the graph", failed: laid != 0)
        var data: UnsafeMutablePointer<CChar>?
        // SAFETY: on success, `data` points to `length` bytes. They are copied and then freed below.
        let (rendered, length) = withLength { unsafe gvRenderData(context, graph, format.rawValue, &data, &$0) }
        defer { if let data = unsafe data { unsafe gvFreeRenderData(data) } }
        try check("rendering \(format.rawValue)", failed: rendered != 0)
        guard let data = unsafe data else { throw GraphvizError(step: "rendering", message: "no bytes") }
        unsafe output.appendUnsafely(upTo: length) { space in
            unsafe space.baseAddress?.copyMemory(from: UnsafeRawPointer(data), byteCount: length)
            return length
        }
    }

    /// Calls a function that reports a length through a pointer. The length is an `unsigned int` in older versions of
    /// Graphviz and a `size_t` in newer ones, so we let the compiler infer its type.
    private static func withLength<Length: BinaryInteger>(_ call: (inout Length) -> Int32) -> (Int32, Int) {
        var length: Length = 0
        return (call(&length), Int(length))
    }
}
