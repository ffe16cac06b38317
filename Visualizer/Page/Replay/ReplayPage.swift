// ReplayPage.swift: the page of a replay, assembled from the files in the folder ReplayPage.
//
// The JavaScript is not translated or bundled. Each file is a module, and an import map gives the browser its text as a
// `data:` address, so the modules import each other by their file names although there is only one file.
//
//     Start.js --> Viewer.js: the moment and the settings <-- Controls.js, Search.js, Address.js, Live.js
//                     |
//                     v
//                  Stage.js: one history, read with Chapter.js
//                     |
//                     v
//                  SentenceView.js, MembersView.js (with Axis.js), LogsView.js, KeysView.js, RequestView.js
//
// Those views are the DETAILS. A replay opens with a simpler one, which the cluster in a browser tab uses, too:
//
//     Overview.js --> Film.js (with Flights.js): the scene at any time --> Ring.js (with RingLayout.js, RingMember.js)
//
// READ NEXT  Start.js

import EmbeddedFiles

package enum ReplayPage {
    private static let modules = [
        "Start.js", "Chapter.js", "Viewer.js", "Stage.js", "Elements.js", "Axis.js", "MembersView.js", "LogsView.js",
        "KeysView.js", "RequestView.js", "SentenceView.js", "Controls.js", "Search.js", "Address.js", "Live.js",
        "Overview.js", "Film.js", "Flights.js", "Ring.js", "RingLayout.js", "RingMember.js",
    ]

    /// For other pages with the same look.
    package static let style = embeddedFile("Page.css")
    package static let elements = embeddedFile("Elements.js")

    /// Everything before the data.
    private static let head = """
        \(embeddedFile("Page.html"))<style>
        \(style)\(embeddedFile("Ring.css"))</style>
        <script type="importmap">{"imports": {
        \(modules.map { "\"\($0)\": \"data:text/javascript;charset=utf-8,\(escaped(embeddedFile($0)))\"" }.joined(separator: ",\n"))
        }}</script>
        <script type="module">import "Start.js";</script>

        """

    /// The page with these JSON texts, which must not contain `<`.
    package static func html(data: [String]) -> String {
        head + data.map { "<script type=\"application/json\">\($0)</script>\n" }.joined()
    }

    /// Escapes the bytes that have a meaning in an address, in a JSON string or in a script element.
    private static func escaped(_ source: String) -> String {
        let special = Set("%#?\"\\<".utf8)
        var bytes: [UInt8] = []
        for byte in source.utf8 {
            if (32..<127).contains(byte), !special.contains(byte) {
                bytes.append(byte)
            } else {
                bytes += ((byte < 16 ? "%0" : "%") + String(byte, radix: 16)).utf8
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
