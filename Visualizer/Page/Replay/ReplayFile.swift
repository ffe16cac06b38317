// ReplayFile.swift: the data of a replay together with its page.
//
// The cluster in a browser tab is compiled without this file, because it has the page already.

extension Replay {
    /// The whole page. Each chapter is an element of its own, which the page parses when it needs it.
    package var html: String { ReplayPage.html(data: data) }
}
