// CommandTreeTests.swift: command-line parsing, tested with a small example tool.

import Bytes
import CommandTree
import Testing

private let tool = Tool(
    "tool", "A tool for this test", version: "1\n", variablePrefix: "TOOL_", nonFlagVariables: ["TOOL_OTHER"],
    flags: [
        Flag("endpoints", .list, initial: "here", "where"), Flag("timeout", .duration, initial: "5s", "how long"),
        Flag("debug", "more output"),
    ],
    commands: [
        Command(
            "get", taking: "<key>", "Gets a key",
            flags: [
                Flag("limit", .integer, "how many"), Flag("prefix", short: "p", "all"), Flag("all", short: "a", "all"),
            ], example: "tool get color"
        ) { (invocation) throws(CommandFailure) in
            if invocation.arguments.isEmpty { throw CommandFailure("get needs a key", .arguments) }
        },
        Command(
            group: "lease", "Leases", flags: [Flag("cluster", "everywhere")],
            [
                Command("grant", "Grants", example: "tool lease grant 7") { _ in },
                Command("keep-alive", "Keeps", formats: [.simple], example: "tool lease keep-alive 7") { _ in },
            ]), Command("lock", "Locks", example: "tool lock a") { _ in },
    ], replacementHint: { $0 == "ls" ? "use `tool get`" : nil })

@Suite struct CommandTreeTests {
    /// Parses a command line and summarizes it as "command : arguments flag=value".
    private func summary(_ line: String) throws -> String {
        let invocation = try tool.invocation(line.split(separator: " ").map(String.init))
        let isGet = invocation.command?.name == "get"
        let flags =
            (isGet ? ["limit", "prefix", "all"] : []) + ["endpoints", "timeout", "debug", "write-out"]
        return
            (invocation.path.map(\.name) + [":"] + invocation.arguments
            + flags.filter(invocation.isGiven).map { "\($0)=\(invocation[$0])" }).joined(separator: " ")
    }

    @Test(
        "flags and arguments are parsed in any order, and commands can be abbreviated",
        arguments: [
            ("get a", "get : a"), ("get --limit=3 a", "get : a limit=3"), ("get a --limit 3", "get : a limit=3"),
            ("--limit 3 get a", "get : a limit=3"), ("--prefix get a", "get : a prefix=true"),
            ("get -pa x", "get : x prefix=true all=true"), ("get --prefix=false x", "get : x prefix=false"),
            ("-w json get a", "get : a write-out=json"), ("get -wjson a", "get : a write-out=json"),
            ("get -w=json a", "get : a write-out=json"), ("get a -- -3 --prefix", "get : a -3 --prefix"),
            ("--endpoints a,b --endpoints c lease grant 7", "lease grant : 7 endpoints=a,b,c"),
            ("lea g 7", "lease grant : 7"), ("get - b", "get : - b"), ("--timeout 1m lock", "lock : timeout=1m"),
        ])
    func parsesFlagsAndArguments(line: String, meaning: String) throws { #expect(try summary(line) == meaning) }

    @Test(
        "an invalid command line fails with exit code 1, a message and, where possible, a hint",
        arguments: [
            ("gte a", "unknown command \"gte\" for \"tool\"", "get"), ("l", "unknown command", "--help"),
            ("lease garnt", "unknown command \"garnt\" for \"tool lease\"", "grant"), ("ls", "use `tool get`", ""),
            ("get --limt 3", "unknown flag: --limt", "--limit"), ("get -x", "unknown shorthand flag: 'x' in -x", ""),
            ("get --pre", "unknown flag: --pre", "--prefix"), ("getting a", "unknown command", "\tget\n"),
            ("grant 7", "unknown command", "\tlease grant\n"),
            ("get --limit", "flag needs an argument: --limit", ""), ("get -w", "flag needs an argument: 'w' in -w", ""),
            ("get --=1", "bad flag syntax: --=1", ""),
            (
                "get --limit=x",
                #"invalid argument "x" for "--limit" flag: strconv.ParseInt: parsing "x": invalid syntax"#, ""
            ), ("get -p=7", #"invalid argument "7" for "-p, --prefix" flag"#, ""),
            ("lock --timeout=3", #"time: invalid duration "3""#, ""),
        ])
    func explainsInvalidCommandLines(line: String, message: String, hint: String) {
        #expect { try summary(line) } throws: { error in
            let failure = error as? CommandFailure
            return failure?.exitCode == 1 && failure?.message.contains(message) == true
                && (hint.isEmpty || failure?.hint?.contains(hint) == true)
        }
    }

    @Test("the exit code depends on the kind of failure")
    func exitCodeReflectsFailure() {
        func run(_ words: String...) -> Int32 { tool.run(words, environment: []) }
        // The code is 4 for an unsupported output format, 128 for bad arguments, and 1 for an unknown command.
        #expect(run("lock") == 0)
        #expect(run("lock", "-w", "table") == 4)
        #expect(run("lock", "-w", "yaml") == 4)
        #expect(run("lease", "keep-alive", "-w", "json") == 4)
        #expect(run("get") == 128)
        #expect(run("nothing") == 1)
    }

    @Test("shell completion suggests matching commands, subcommands and flags")
    func completesCommandsAndFlags() {
        #expect(tool.completions(of: ["le"]) == ["lease"])
        #expect(tool.completions(of: ["lease", ""]) == ["grant", "keep-alive"])
        #expect(tool.completions(of: ["get", "--li"]) == ["--limit"])
        #expect(tool.completions(of: ["--endpoints", "a", "lo"]) == ["lock"])
    }
}

@Suite struct WordsTests {
    @Test(
        "an argument can hold any bytes, including invalid UTF-8",
        arguments: [[0x6B, 0xFF, 0x80, 0xC3], Array("é😀".utf8), [0xED, 0xA0, 0x80]])
    func arbitraryBytesRoundTrip(_ bytes: [UInt8]) {
        #expect(ShellWords.bytes(ShellWords.text(ByteSlice(bytes))).array == bytes)
    }

    @Test("a line is split into words with shell-style quoting")
    func splitsLinesLikeShell() {
        #expect(
            ShellWords.split(#"put  key1 "two words\n" 'a "b"' --lease=7"#) == [
                "put", "key1", "two words\n", "a \"b\"", "--lease=7",
            ])
        // A form feed separates words, but a no-break space or a vertical tab doesn't.
        #expect(ShellWords.split("\u{C}put \u{A0}a\u{B}b\r\n") == ["put", "\u{A0}a\u{B}b"])
        #expect(ShellWords.split("put \"a") == nil)
        #expect(ShellWords.split("put 'a") == nil)
    }
}
