// OptionReader.swift: a small command-line parser for this project's own tools.
//
// A tool doesn't declare its options up front. It calls `nextOption` in a loop, and asks for a value whenever an option
// takes one. All the other words are collected as positional arguments. Options and arguments can come in any order.
//
//     --seed 7    --seed=7    -o FILE     an option with a value
//     --all                               an option without one, so `--all=no` is an error
//     put -- --key                        everything after `--` is an argument
//
// Binaries that have a counterpart in etcd follow etcd's syntax instead (CommandTree.swift, ServerSettings.swift).
//
// SHOWN BY  OptionReaderTests

/// Parses a command line one option at a time. Usage errors are thrown as the tool's own error type, `Failure`.
package struct OptionReader<Failure: Error> {
    /// The words so far that are neither options nor their values. Complete once `nextOption` has returned nil.
    package private(set) var arguments: [String] = []

    /// The words we haven't parsed yet.
    private var rest: ArraySlice<String>
    /// The current option, which is the one `nextOption` returned last.
    private var option = ""
    /// The text after the `=` of the current option, until the tool has taken it.
    private var attachedValue: String?
    private let allowsDashInArguments: Bool
    /// Converts a message to the tool's error type.
    private let failure: (String) -> Failure

    /// `words` is the command line without the name of the program. With `allowsDashInArguments`, a word with a single
    /// dash, such as `-3`, is an argument; only `-h` stays an option.
    package init(
        _ words: some Sequence<String>, allowsDashInArguments: Bool = false, failure: @escaping (String) -> Failure
    ) {
        rest = ArraySlice(words)
        self.allowsDashInArguments = allowsDashInArguments
        self.failure = failure
    }

    /// The name of the next option, with its dashes; nil at the end of the command line.
    package mutating func nextOption() throws(Failure) -> String? {
        // If the tool didn't ask for the previous option's `=value`, that option doesn't take one.
        guard attachedValue == nil else { throw failure("\(option) takes no value") }
        while let word = rest.popFirst(), word != "--" {
            guard isOption(word) else {
                arguments.append(word)
                continue
            }
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            option = parts[0]
            attachedValue = parts.dropFirst().first
            return option
        }
        arguments += rest
        rest = []
        return nil
    }

    /// The value of the current option. It may begin with a dash.
    package mutating func value() throws(Failure) -> String {
        guard let value = attachedValue.take() ?? rest.popFirst() else { throw failure("\(option) needs a value") }
        return value
    }

    /// Treats the current option as an argument, for a subcommand that parses its own flags.
    package mutating func keepAsArgument() { arguments.append(option + (attachedValue.take().map { "=" + $0 } ?? "")) }

    /// Parses the current option's value as a decimal integer.
    package mutating func number<Number: FixedWidthInteger>(_: Number.Type) throws(Failure) -> Number {
        let text = try value()
        guard let number = Number(text) else { throw failure("\(option) needs a number, not `\(text)`") }
        return number
    }

    /// The values of an option that has several: all words up to the next option.
    package mutating func values() -> [String] {
        let following = rest.prefix { !isOption($0) }
        rest.removeFirst(following.count)
        return (attachedValue.take().map { [$0] } ?? []) + following
    }

    private func isOption(_ word: String) -> Bool {
        if allowsDashInArguments { return word.hasPrefix("--") || word == "-h" }
        return word.hasPrefix("-") && word != "-"
    }
}
