// Prompts.swift: what the prompt of `playground` shares with the one in a browser tab. START HERE.
//
// One controls real processes and the other a simulated cluster, but both have the same grammar and help, draw the same
// pictures, write the same example keys, and report a load in the same words.
//
// A picture is about the last thing that the user did or broke, so a prompt passes on the requests that were typed, and hides
// the keys of `load`. A timeline shows the part around the last election.
//
// READ NEXT  TypedLine.swift

package import Diagrams
package import TraceModel

extension PictureLevel {
    /// Removes the option from the arguments of `draw`.
    package init(takenFrom words: inout [String]) {
        self = words.compactMap { PictureLevel(rawValue: $0) }.last ?? .plain
        if words[0] == "timeline" { self = .details }
        words.removeAll { PictureLevel(rawValue: $0) != nil }
    }
}

extension PictureRequest {
    /// Chooses what the command `draw` shows of a history.
    package init(latest kind: PictureKind, in history: CausalHistory, key: String?, level: PictureLevel) {
        self.init(history)
        self.level = level
        prefersLatest = true
        if let key { filter.keys = [key] }
        filter.hiddenKeys = [LoadReport.prefix]
        if kind == .timeline { filter.window = history.elections.last { $0.election != nil }?.window }
    }
}
