// ReplayPage.swift: assembles the replay's HTML, CSS and JavaScript into a single page.
//
// A replay has to work offline as one file, but its JavaScript is written as separate modules. Instead of using a
// bundler, we generate an import map that maps each module's file name to a `data:` URL containing its source. The
// modules then import each other as usual. They're in JavaScript/ReplayViewer:
//
//     Start.js         reads the data and connects the parts
//     Model/           decodes the rows (ChapterRows.js) and computes the scene at any time (ClusterAnimation.js)
//     Controls/        the current event and the settings (Viewer.js), and everything that changes them
//     Views/           the overview that a replay opens with, the timeline below it, and the code beside it
//     Views/Ring/      the members in a ring, which the sandbox and the live page also use
//     Views/Details/   the detailed views of messages, logs, keys and requests (HistoryPane.js)
//
// The playground's live page is assembled here too, from the sandbox's files.
//
// READ NEXT  Start.js

import EmbeddedFiles

package enum ReplayPage {
    /// The replay's JavaScript modules, starting with the entry point. Each must also be listed in files.c.
    private static let modules = [
        "Start.js", "ChapterRows.js", "Viewer.js", "HistoryPane.js", "Elements.js", "TimeAxis.js", "MembersView.js",
        "LogsView.js", "KeysView.js", "RequestView.js", "CaptionView.js", "Controls.js", "Search.js", "URLState.js",
        "Timeline.js", "Overview.js", "ClusterAnimation.js", "Packets.js", "Ring.js", "RingLayout.js", "RingMember.js",
        "Numbers.js", "RingCard.js", "RingClient.js", "RingLog.js", "RingPacket.js", "RingPaths.js", "Symbols.js",
        "TimelineLayout.js", "FrameLoop.js", "Keyboard.js", "MessageArrows.js", "EventFilter.js", "EventReader.js",
        "CodePane.js",
    ]

    /// The base style sheet, which the Kubernetes page shares.
    package static let style = embeddedFile("Page.css")
    private static let replayMarkup = markup(
        "Page.html", styles: ["Page.css", "Ring.css", "Timeline.css", "CodePane.css"])

    /// Returns the replay page with these JSON documents embedded. They must not contain `<`.
    package static func html(data: [String]) -> String {
        let dataElements = data.map { "<script type=\"application/json\">\($0)</script>\n" }
        return replayMarkup + scripts(modules) + dataElements.joined()
    }

    /// The modules that the live page needs in addition to the replay's.
    private static let liveModules = [
        "Live.js", "LiveAnimation.js", "DiagramDialog.js", "OverlayPrompt.js", "ClusterView.js", "Player.js",
        "Prompt.js", "Menu.js", "Inspector.js",
    ]

    /// The page that shows a running playground. Its Details button opens a replay, so it includes that markup too.
    package static let live =
        markup("Cluster.html", styles: ["Ring.css", "Timeline.css", "CodePane.css", "Cluster.css"])
        + scripts(liveModules + modules)
        + "<script type=\"text/plain\" id=\"replay-page\">\(percentEncoded(replayMarkup))</script>\n"

    /// An embedded HTML file with its style sheets inlined.
    private static func markup(_ file: String, styles: [String]) -> String {
        "\(embeddedFile(file))<style>\n\(styles.map(embeddedFile).joined())</style>\n"
    }

    /// Returns the script elements that define these modules and run the first one.
    package static func scripts(_ modules: [String]) -> String {
        let imports = modules.map { name in
            let source = percentEncoded(embeddedFile(name))
            return "\"\(name)\": \"data:text/javascript;charset=utf-8,\(source)\""
        }
        return """
            <script type="importmap">{"imports": {
            \(imports.joined(separator: ",\n"))
            }}</script>
            <script type="module">import "\(modules[0])";</script>

            """
    }

    /// Percent-encodes the bytes that aren't printable ASCII, or are special in a URL, a JSON string or a script
    /// element.
    private static func percentEncoded(_ source: String) -> String {
        let special = Set("%#?\"\\<".utf8)
        let printable = UInt8(ascii: " ")...UInt8(ascii: "~")
        var bytes: [UInt8] = []
        for byte in source.utf8 {
            if printable.contains(byte), !special.contains(byte) {
                bytes.append(byte)
            } else {
                let hex = String(byte, radix: 16)
                let escape = hex.count == 1 ? "%0\(hex)" : "%\(hex)"
                bytes += escape.utf8
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
