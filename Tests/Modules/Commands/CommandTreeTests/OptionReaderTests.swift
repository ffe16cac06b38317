// OptionReaderTests.swift: command-line parsing for this project's own tools.

import CommandTree
import Testing

@Suite("Options")
struct OptionReaderTests {
    private struct OptionFailure: Error { let text: String }

    /// Reads the line as a small tool would, and returns "option(value) | arguments", or the error message.
    private func read(_ line: String, allowsDashInArguments: Bool = false) -> String {
        let words = line.split(separator: " ").map(String.init)
        var reader = OptionReader(words, allowsDashInArguments: allowsDashInArguments, failure: OptionFailure.init)
        var options: [String] = []
        do throws(OptionFailure) {
            while let option = try reader.nextOption() {
                switch option {
                case "--title", "-o": options.append("\(option)(\(try reader.value()))")
                case "--seed": options.append("\(option)(\(try reader.number(UInt8.self)))")
                case "--from": options.append("\(option)(\(reader.values().joined(separator: ",")))")
                default: options.append(option)
                }
            }
        } catch { return error.text }
        return (options + ["|"] + reader.arguments).joined(separator: " ")
    }

    @Test(
        "options, their values and arguments are recognized",
        arguments: [
            ("", "|"),
            ("demo --seed 7 one --all -o -", "--seed(7) --all -o(-) | demo one"),
            ("--title=a=b --title= --title --all -", "--title(a=b) --title() --title(--all) | -"),
            ("--from a b --all c --from=d e", "--from(a,b) --all --from(d,e) | c"),
            ("--from a -- --all -- b", "--from(a) | --all -- b"),
            ("put -3", "-3 | put"),
            ("demo --title", "--title needs a value"),
            ("--seed 256", "--seed needs a number, not `256`"),
            ("--all=no", "--all takes no value"),
        ])
    func parsesOptionsAndArguments(line: String, expected: String) { #expect(read(line) == expected) }

    @Test("a tool can accept arguments that begin with a dash")
    func allowsArgumentsWithLeadingDash() {
        #expect(read("put -3 -h --all", allowsDashInArguments: true) == "-h --all | put -3")
    }
}
