// Graphviz.swift: renders a graph, given as DOT text, as SVG, PNG or PDF.
//
// This uses libgvc, the library that the Graphviz programs use, so no process is started for a picture.
//
//     text --agmemread--> graph --gvLayout--> graph with positions --gvRenderData--> bytes of SVG, PNG, PDF
//
// WARNINGS ARE ERRORS. If a label contains a markup mistake, Graphviz draws the node's name instead, returns
// success, and prints a warning to standard error. Since such a picture looks plausible but is wrong, this module
// throws every message from Graphviz as an error, warnings included.
//
// ONE RENDERING AT A TIME. libgvc keeps state in global variables and is not thread-safe. This module has one context,
// created at first use, and a lock that is held during each rendering. The only other lock is that of `problems`. It
// is held just to read or append a message, and no lock is taken inside it, so a deadlock is impossible.
//
// INSTALLATION. libgvc finds its output formats through a list of plugins. Debian creates that list when it installs
// the package libgvc6. Without it, every rendering fails with an error that says so.
//
// RULES    Graphviz-G1  every graph is closed and every layout is freed, also after an error.
//          Graphviz-G2  bytes returned by Graphviz are copied and freed before the lock is released.
// COST     about 20 ms for a diagram with 200 messages, half a second for 5,000. `bench` in LayoutTests measures it.

package import Bytes
internal import CGraphviz
internal import Synchronization

package enum PictureFormat: String, Hashable, Sendable, CaseIterable {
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
    package let words: String

    package var description: String {
        "Graphviz failed while \(step): \(words.isEmpty ? "it gave no reason" : words). Nothing was drawn, because a "
            + "picture with warnings may look right and be wrong."
    }
}

/// Messages since the last `check`. Graphviz passes one message in several pieces.
private let problems = Mutex<String>("")

/// The address of the only libgvc context, or 0 before its first use. Used only in `Graphviz.render`, under this lock.
private let context = Mutex<UInt>(0)

package enum Graphviz {
    /// Renders a graph in the DOT language and appends the picture to `output`. The graph's attribute `layout` chooses
    /// the layout engine; the default is `dot`.
    package static func render(
        _ graph: String, as format: PictureFormat, into output: inout ByteBuffer
    ) throws(GraphvizError) {
        // `failure` carries the error out of the closure. It is thrown after the lock has been released.
        var picture = ByteBuffer()
        var failure: GraphvizError?
        context.withLock { address in
            do throws(GraphvizError) {
                if address == 0 { address = try begin() }
                try draw(graph, format, in: address, &picture)
            } catch { failure = error }
        }
        if let failure { throw failure }
        output.append(picture.view)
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
        guard let made = unsafe gvContext() else { throw GraphvizError(step: "starting", words: "no context") }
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
        throw GraphvizError(step: step, words: words)
    }

    private static func draw(
        _ text: String, _ format: PictureFormat, in address: UInt, _ output: inout ByteBuffer
    ) throws(GraphvizError) {
        // Drop messages that an earlier rendering left.
        try? check("starting")
        // SAFETY: `address` is the context that `begin` created. It is never freed, and the lock prevents concurrent
        // use.
        guard let context = unsafe OpaquePointer(bitPattern: address) else {
            throw GraphvizError(step: "starting", words: "no context")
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
        let laid = unsafe graphviz_layout(context, graph, "dot")
        defer { if laid == 0 { _ = unsafe gvFreeLayout(context, graph) } }
        try check("laying out the graph", failed: laid != 0)
        var data: UnsafeMutablePointer<CChar>?
        // SAFETY: on success, `data` points to `length` bytes. They are copied and then freed below.
        let (rendered, length) = withLength { unsafe gvRenderData(context, graph, format.rawValue, &data, &$0) }
        defer { if let data = unsafe data { unsafe gvFreeRenderData(data) } }
        try check("rendering \(format.rawValue)", failed: rendered != 0)
        guard let data = unsafe data else { throw GraphvizError(step: "rendering", words: "no bytes") }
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
