// ReplayFile.swift: packages a replay as a standalone HTML file.
//
// This is separate from Replay.swift so that the WebAssembly build can omit it, along with the embedded HTML, CSS and
// JavaScript. That build runs inside a page that already has them, and only needs `Replay.json`.

extension Replay {
    /// The complete page. Each chapter gets its own script element, so the page can parse it on demand.
    package var html: String { ReplayPage.html(data: data) }
}
