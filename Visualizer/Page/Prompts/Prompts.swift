// Prompts.swift: the command prompt code shared by `playground` and the browser sandbox. START HERE.
//
// `playground` controls real processes and the sandbox controls a simulated cluster, but what you learn at one prompt
// should carry over to the other. This module gives them the same grammar and help, and has them send the same
// requests, draw the same diagrams and word their results the same way.
//
// This file parses the `draw` command, which shows either a run's timeline or one episode from it, such as an election
// or a write. After the diagram's name, the arguments can come in any order:
//
//     draw                         the timeline               draw 10-20               seconds 10 to 20 of it
//     draw 3 --lecture             episode 3                  draw replication n1      the latest episode of a member
//     draw write color out.svg     the latest write of a key, saved to a file
//
// READ NEXT  TypedLine.swift

package import Diagrams
package import TraceModel

package struct DrawCommand {
    package private(set) var kind = DiagramKind.timeline
    package private(set) var level = DiagramLevel.plain
    package private(set) var file: String?
    /// A member or a key.
    package private(set) var subject: String?
    package private(set) var number: Int?
    private var time: ClosedRange<Int64>?
    private var isFigureOnly = false

    package init(_ arguments: [String]) throws(Mistake) {
        let named = arguments.first.flatMap { $0 == "key" ? .mvcc : DiagramKind(rawValue: $0) }
        kind = named ?? .timeline
        for word in arguments.dropFirst(named == nil ? 0 : 1) { try take(word, isNamed: named != nil) }
        if arguments.first == "key", subject == nil { throw Mistake("name a key, such as `draw key color`") }
        if number != nil, subject != nil { throw Mistake("choose an episode by its number or by name, not both") }
    }

    private mutating func take(_ word: String, isNamed: Bool) throws(Mistake) {
        // A key can look like a file name, so the first unknown word goes to the subject if the diagram takes keys.
        let mayBeKey = [.write, .read, .mvcc].contains(kind) && subject == nil && number == nil
        if let option = DiagramLevel(rawValue: word) {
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
            let kinds = DiagramKind.allCases.map(\.rawValue).joined(separator: ", ")
            throw Mistake("`\(word)` is not an episode number, a time range such as 10-20, or one of \(kinds)")
        }
    }

    /// Builds the request to draw this diagram from `history`. Choosing an episode by number also sets `kind`.
    package mutating func request(in history: CausalHistory) throws(DiagramError) -> DiagramRequest {
        var request = DiagramRequest(history)
        (request.level, request.isAtPrompt, request.isFigureOnly) = (level, true, isFigureOnly)
        (request.filter.hiddenKeys, request.filter.time) = ([LoadRequest.prefix], time)
        if let number { kind = try request.choose(episode: number, as: kind) }
        if let subject { try request.choose(subject: subject, for: kind) }
        if let reason = kind.rejection(of: request.filter) { throw DiagramError(reason) }
        return request
    }
}
