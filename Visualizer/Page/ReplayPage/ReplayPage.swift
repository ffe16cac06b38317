// ReplayPage.swift: the page of a replay, assembled from the files in this folder. START HERE.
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
// Package.swift lists the files, and the package manager turns them into arrays of bytes.
//
// READ NEXT  Start.js

package enum ReplayPage {
    private static let modules: KeyValuePairs<String, [UInt8]> = [
        "Start.js": PackageResources.Start_js, "Chapter.js": PackageResources.Chapter_js,
        "Viewer.js": PackageResources.Viewer_js, "Stage.js": PackageResources.Stage_js,
        "Elements.js": PackageResources.Elements_js, "Axis.js": PackageResources.Axis_js,
        "MembersView.js": PackageResources.MembersView_js, "LogsView.js": PackageResources.LogsView_js,
        "KeysView.js": PackageResources.KeysView_js, "RequestView.js": PackageResources.RequestView_js,
        "SentenceView.js": PackageResources.SentenceView_js, "Controls.js": PackageResources.Controls_js,
        "Search.js": PackageResources.Search_js, "Address.js": PackageResources.Address_js,
        "Live.js": PackageResources.Live_js, "Overview.js": PackageResources.Overview_js,
        "Film.js": PackageResources.Film_js, "Flights.js": PackageResources.Flights_js,
        "Ring.js": PackageResources.Ring_js, "RingLayout.js": PackageResources.RingLayout_js,
        "RingMember.js": PackageResources.RingMember_js,
    ]

    /// For other pages with the same look.
    package static let style = String(decoding: PackageResources.Page_css, as: UTF8.self)
    package static let elements = String(decoding: PackageResources.Elements_js, as: UTF8.self)

    /// Everything before the data.
    private static let head = """
        \(String(decoding: PackageResources.Page_html, as: UTF8.self))<style>
        \(String(decoding: PackageResources.Page_css + PackageResources.Ring_css, as: UTF8.self))</style>
        <script type="importmap">{"imports": {
        \(modules.map { "\"\($0)\": \"data:text/javascript;charset=utf-8,\(escaped($1))\"" }.joined(separator: ",\n"))
        }}</script>
        <script type="module">import "Start.js";</script>

        """

    /// The page with these JSON texts, which must not contain `<`.
    package static func html(data: [String]) -> String {
        head + data.map { "<script type=\"application/json\">\($0)</script>\n" }.joined()
    }

    /// Escapes the bytes that have a meaning in an address, in a JSON string or in a script element.
    private static func escaped(_ source: [UInt8]) -> String {
        let special = Set("%#?\"\\<".utf8)
        var bytes: [UInt8] = []
        for byte in source {
            if (32..<127).contains(byte), !special.contains(byte) {
                bytes.append(byte)
            } else {
                bytes += ((byte < 16 ? "%0" : "%") + String(byte, radix: 16)).utf8
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
