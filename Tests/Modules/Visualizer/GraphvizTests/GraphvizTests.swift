// GraphvizTests.swift: rendering works, and every warning of Graphviz is an error.

import Bytes
import Graphviz
import Testing

private func render(_ graph: String, _ format: DiagramFormat) throws -> [UInt8] {
    var output = ByteBuffer()
    try Graphviz.render(graph, as: format, into: &output)
    let view = output.view
    return (0..<view.count).map { view[$0] }
}

/// Returns the error from rendering `graph`, or nil if it renders.
private func renderError(_ graph: String) -> String? {
    do {
        _ = try render(graph, .svg)
        return nil
    } catch { return "\(error)" }
}

@Suite(.serialized) struct GraphvizTests {
    @Test("each format can be rendered")
    func rendersEveryFormat() throws {
        let graph = "digraph { a -> b }"
        #expect(try String(decoding: render(graph, .svg), as: UTF8.self).contains("<svg"))
        #expect(try render(graph, .png).prefix(4) == [0x89, 0x50, 0x4E, 0x47], "the PNG signature")
        #expect(try render(graph, .pdf).prefix(4) == [0x25, 0x50, 0x44, 0x46], "the PDF signature")
    }

    @Test("rendering twice gives the same diagram, even after an error")
    func renderingIsDeterministic() throws {
        let graph = #"digraph pair { graph [layout=nop]; a [pos="0,0"]; b [pos="90,0"]; a -> b }"#
        let first = try render(graph, .svg)
        #expect(renderError("digraph { a [label=<<B>>] }") != nil)
        #expect(try render(graph, .svg) == first)
    }

    @Test(
        "a warning is an error that contains Graphviz's message",
        arguments: [
            // Graphviz draws the node's name instead of this label and reports success.
            ("digraph { a [label=<<FONT></FONT>>] }", "label of node a"),
            ("digraph { a [label=<<B>x</I>>] }", "mismatched tag"),
            (
                "digraph { a [label=<<TABLE><TR><TD FIXEDSIZE=\"TRUE\" WIDTH=\"4\" HEIGHT=\"4\">wide</TD></TR></TABLE>>] }",
                "too small"
            ),
            ("digraph { a [width=0.1, fixedsize=true, label=\"much too wide\"] }", "too small"),
            ("digraph { a [shape=hexahedron] }", "hexahedron"), ("digraph { a -> }", "syntax error"),
            ("digraph { graph [layout=astrology]; a }", "astrology"), ("", "gave no reason"),
            ("digraph { graph [layout=nop]; a [pos=\"0,0\"]; b }", "no position"),
        ])
    func warningsBecomeErrors(graph: String, words: String) {
        let messages = renderError(graph)
        #expect(messages?.contains(words) == true, "\(graph): \(messages ?? "nothing")")
    }

    @Test("labels can contain non-Latin text and escaped characters")
    func unicodeLabels() throws {
        let text = try String(
            decoding: render(#"digraph { a [label="ключ 鍵 ✕ \"q\" &amp;lt;"] }"#, .svg), as: UTF8.self)
        #expect(text.contains("ключ 鍵 ✕"))
        #expect(text.contains("&amp;lt;"))
    }
}
