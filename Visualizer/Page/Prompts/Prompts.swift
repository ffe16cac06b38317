// Prompts.swift: what the prompt of `playground` shares with the one in a browser tab. START HERE.
//
// One controls real processes and the other a simulated cluster, but both have the same grammar and help, send the same
// requests, draw the same diagrams, and print their results in the same words.
//
// This file parses `draw`. Its arguments can come in any order after the diagram's name:
//
//     draw                         the timeline               draw 10-20               seconds 10 to 20 of it
//     draw 3 --lecture             episode 3                  draw replication n1      the latest episode of a member
//     draw write color out.svg     the latest write of a key, saved to a file
//
// READ NEXT  TypedLine.swift

package import Diagrams
package import TraceModel

package struct DrawCommand {
    package private(set) var kind = PictureKind.timeline
    package private(set) var level = PictureLevel.plain
    package private(set) var file: String?
    /// A member or a key.
    package private(set) var subject: String?
    package private(set) var number: Int?
    private var time: ClosedRange<Int64>?
    private var isFigureOnly = false

    package init(_ arguments: [String]) throws(Mistake) {
        let named = arguments.first.flatMap { $0 == "key" ? .mvcc : PictureKind(rawValue: $0) }
        kind = named ?? .timeline
        for word in arguments.dropFirst(named == nil ? 0 : 1) { try take(word, isNamed: named != nil) }
        if arguments.first == "key", subject == nil { throw Mistake("name a key, such as `draw key color`") }
        if number != nil, subject != nil { throw Mistake("choose an episode by its number or by name, not both") }
    }

    private mutating func take(_ word: String, isNamed: Bool) throws(Mistake) {
        // A key can look like a file name, so the first unknown word goes to the subject if the diagram takes keys.
        let mayBeKey = [.write, .read, .mvcc].contains(kind) && subject == nil && number == nil
        if let option = PictureLevel(rawValue: word) {
            level = option
        } else if word == "--figure" {
            isFigureOnly = true
        } else if word.hasPrefix("--") {
            throw Mistake("\(word) is not valid here; `draw` has --lecture, --details and --figure")
        } else if OutputFormat(ofFile: word) != nil, file == nil {
            file = word
        } else if let episode = Int(word), kind != .mvcc, number == nil {
            number = episode
        } else if let range = Filter.timeRange(word), !mayBeKey {
            time = range
        } else if mayBeKey || isNamed && subject == nil && !word.contains("." as Character) {
            subject = word
        } else if word.contains("." as Character) {
            throw Mistake("can't save as `\(word)`; give one file that ends in \(OutputFormat.diagramExtensions)")
        } else {
            let kinds = PictureKind.allCases.map(\.rawValue).joined(separator: ", ")
            throw Mistake("`\(word)` is not an episode number, a time range such as 10-20, or one of \(kinds)")
        }
    }

    /// Applies the choice to a run. If it's a number, this also decides `kind`.
    package mutating func request(in history: CausalHistory) throws(PictureError) -> PictureRequest {
        var request = PictureRequest(history)
        (request.level, request.isAtPrompt, request.isFigureOnly) = (level, true, isFigureOnly)
        (request.filter.hiddenKeys, request.filter.time) = ([LoadRequest.prefix], time)
        if let number { kind = try request.choose(episode: number, as: kind) }
        if let subject { try request.choose(subject: subject, for: kind) }
        if let reason = kind.rejection(of: request.filter) { throw PictureError(reason) }
        return request
    }
}
