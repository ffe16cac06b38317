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
// context on first use, and hold its lock while rendering. The only other lock protects `pendingMessages`. It's held
// just long enough to read or append a message, and no other lock is acquired meanwhile, so the two can't deadlock.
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

/// An image format, by its name in Graphviz.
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
        let reason = message.isEmpty ? "it gave no reason" : message
        return "Graphviz failed while \(step): \(reason). Nothing was drawn, because a diagram with warnings may look "
            + "right but be wrong."
    }
}

/// The warnings and errors that Graphviz has reported since the last `takeMessages`.
private let pendingMessages = Mutex<String>("")

/// The address of the libgvc context, or 0 until it's created. `Graphviz.render` holds this lock while using it.
private let contextAddress = Mutex<UInt>(0)

package enum Graphviz {
    /// Two pixels per point, which looks sharp on high-resolution screens.
    private static let pngDotsPerInch = "144"

    /// The layout engine for graphs that don't set the `layout` attribute. Graphviz loads the default either way, so we
    /// pick one that shares a plugin with `nop`, the engine that our diagrams use.
    private static let defaultEngine = "neato"

    /// Renders DOT source and appends the image to `output`. If it throws, `output` is unchanged.
    package static func render(
        _ source: String, as format: DiagramFormat, into output: inout ByteBuffer
    ) throws(GraphvizError) {
        // `failure` carries an error out of the closure, to be thrown once the lock is released.
        var image = ByteBuffer()
        var failure: GraphvizError?
        contextAddress.withLock { address in
            do throws(GraphvizError) {
                if address == 0 { address = try createContext() }
                try renderLocked(source, as: format, contextAt: address, into: &image)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        output.append(image.view)
    }

    /// Redirects Graphviz's warnings and errors to `pendingMessages`, then creates a context and returns its address.
    private static func createContext() throws(GraphvizError) -> UInt {
        // Graphviz delivers a message in several fragments, so the callback concatenates them.
        // SAFETY: the callback captures nothing and only reads the C string during the call.
        agseterr(AGWARN)
        _ = unsafe agseterrf { cString in
            guard let cString = unsafe cString else { return 0 }
            let fragment = unsafe String(cString: cString)
            pendingMessages.withLock { $0 += fragment }
            return 0
        }

        guard let context = unsafe gvContext() else { throw GraphvizError(step: "starting", message: "no context") }
        try checkForErrors(while: "starting")
        return UInt(bitPattern: context)
    }

    /// Returns the pending messages and clears them.
    private static func takeMessages() -> String {
        pendingMessages.withLock { exchange(&$0, with: "") }
    }

    /// Throws if Graphviz has reported anything since the last check, or if `failed` is true.
    private static func checkForErrors(while step: String, failed: Bool = false) throws(GraphvizError) {
        let messages = takeMessages()
        guard failed || !messages.isEmpty else { return }
        let singleLine = messages.split(whereSeparator: \.isNewline).joined(separator: " | ")
        throw GraphvizError(step: step, message: singleLine)
    }

    /// Parses, lays out and renders a graph. The caller must hold the context's lock.
    private static func renderLocked(
        _ source: String, as format: DiagramFormat, contextAt address: UInt, into output: inout ByteBuffer
    ) throws(GraphvizError) {
        // Discard any messages left over from an earlier graph, so they aren't blamed on this one.
        _ = takeMessages()

        // SAFETY: `address` came from `createContext`. It is never freed, and the lock prevents concurrent use.
        guard let context = unsafe OpaquePointer(bitPattern: address) else {
            throw GraphvizError(step: "starting", message: "no context")
        }

        // Parse the source.
        // SAFETY: agmemread copies the text. It returns nil for a syntax error, and reports it through the callback.
        guard let graph = unsafe agmemread(source) else {
            try checkForErrors(while: "reading the graph", failed: true)
            return
        }
        defer { _ = unsafe agclose(graph) }
        try checkForErrors(while: "reading the graph")
        if format == .png { unsafe graphviz_set(graph, "dpi", pngDotsPerInch) }

        // Lay out the graph. Graphviz requires this step even if the source already gives every position.
        // SAFETY: graph and context are valid until the end of this function; the layout is freed before the graph.
        let hasLayout = unsafe graphviz_layout(context, graph, defaultEngine) == 0
        defer { if hasLayout { _ = unsafe gvFreeLayout(context, graph) } }
        try checkForErrors(while: "laying out the graph", failed: !hasLayout)

        // Render into a buffer that Graphviz allocates, and copy the image out of it.
        // SAFETY: on success, `data` points to `length` bytes. They are copied before they're freed.
        var data: UnsafeMutablePointer<CChar>?
        let (status, length) = withLength { unsafe gvRenderData(context, graph, format.rawValue, &data, &$0) }
        defer { if let data = unsafe data { unsafe gvFreeRenderData(data) } }
        try checkForErrors(while: "rendering \(format.rawValue)", failed: status != 0)
        guard let data = unsafe data else { throw GraphvizError(step: "rendering", message: "no bytes") }
        unsafe output.appendUnsafely(upTo: length) { destination in
            unsafe destination.baseAddress?.copyMemory(from: UnsafeRawPointer(data), byteCount: length)
            return length
        }
    }

    /// Calls a function that reports a length through a pointer. The length is an `unsigned int` in older versions of
    /// Graphviz and a `size_t` in newer ones, so we let the compiler infer its type.
    private static func withLength<Length: BinaryInteger>(_ call: (inout Length) -> Int32) -> (
        status: Int32, length: Int
    ) {
        var length: Length = 0
        let status = call(&length)
        return (status, Int(length))
    }
}
