// ScriptFile.swift: reads and writes scripts.
//
//     # A comment says why.
//     propose n1 x=1                 a command with its arguments
//     more                           further input, for some commands
//     ----
//     n1: ...                        the expected output, until the next empty line
//
// The public scripts of etcd's Raft library have the same format.
//
// READ NEXT  ConformanceTests.swift: running those public scripts.

import Foundation

/// A command with its expected output.
struct ScriptStep {
    var line: Int
    var command: String
    var arguments: [String]
    var input: [String]
    var expected: [String]

    /// The value of the argument `key=value` or `key=(a,b)`.
    func value(_ key: String) -> String? {
        arguments.first { $0.hasPrefix(key + "=") }.map { String($0.dropFirst(key.count + 1)) }
    }

    /// The parts of the argument `key=(a,b)`.
    func list(_ key: String) -> [String]? {
        value(key)?.trimmingCharacters(in: CharacterSet(charactersIn: "()")).split { $0 == "," || $0 == " " }.map(
            String.init)
    }

    /// The arguments that are numbers.
    var numbers: [UInt64] { arguments.compactMap { UInt64($0) } }
}

/// A script. It can be written again with different output.
struct ScriptFile {
    /// The commands. `before` contains the comments and empty lines before a command.
    var steps: [(before: [String], commandLines: [String], step: ScriptStep)] = []
    /// The lines after the last command.
    var rest: [String] = []

    init(_ text: String) {
        let lines = text.components(separatedBy: "\n")
        var cursor = 0
        var before: [String] = []
        while cursor < lines.count {
            let line = lines[cursor]
            if line.isEmpty || line.hasPrefix("#") || line.allSatisfy(\.isWhitespace) {
                before.append(line)
                cursor += 1
                continue
            }

            // The command and its input run up to the separator, and the expected output up to the next empty line.
            let start = cursor
            while cursor < lines.count, lines[cursor] != "----" { cursor += 1 }
            let commandLines = Array(lines[start..<min(cursor, lines.count)])
            cursor += 1
            var expected: [String] = []
            while cursor < lines.count, !lines[cursor].isEmpty {
                expected.append(lines[cursor])
                cursor += 1
            }
            let words = ScriptFile.words(commandLines[0])
            let step = ScriptStep(
                line: start + 1, command: words[0], arguments: Array(words.dropFirst()),
                input: Array(commandLines.dropFirst()), expected: expected)
            steps.append((before, commandLines, step))
            before = []
        }
        rest = before
    }

    /// Splits a line at spaces, except in parentheses and quotes.
    static func words(_ line: String) -> [String] {
        var words: [String] = []
        var word = ""
        var depth = 0
        var isQuoted = false
        for character in line {
            if character == "\"" { isQuoted.toggle() }
            if character == "(" { depth += 1 }
            if character == ")" { depth -= 1 }
            if character == " ", depth == 0, !isQuoted {
                if !word.isEmpty { words.append(word) }
                word = ""
            } else {
                word.append(character)
            }
        }
        if !word.isEmpty { words.append(word) }
        return words
    }

    /// The text of the script with new output.
    func text(with transcripts: [[String]]) -> String {
        var lines: [String] = []
        for (index, part) in steps.enumerated() {
            lines += part.before + part.commandLines + ["----"] + transcripts[index]
        }
        lines += rest
        return lines.joined(separator: "\n")
    }
}
